//! `sundog localnet restart --hard-fork`: does for a localnet what the operators of a stopped cluster do together.

mod destake;
mod losses;

use super::{launcher::Boot, ledgers::Ledgers, localnet::Localnet, registry::Registry};
use anyhow::Context as _;
use losses::Losses;
use std::{collections::BTreeMap, time::Duration};
use sundog_client::Client;
use sundog_console::control::Restart;
use sundog_faults::hard_fork::{HardFork, HardForkOrder, start_command};
use sundog_reports::queries::Numbering;
use sundog_rpc::Commitment;
use sundog_storage::files;
use sundog_types::{HardForks, Hash, Slot};

/// How long a node may take to report its confirmed slot.
const REPORT_TIMEOUT: Duration = Duration::from_secs(2);

/// A node's confirmed slot, and how it numbers slots. The ledger of a node that does not respond is still read.
fn report(rpc: &str) -> Option<(Slot, Numbering)> {
    let client = Client::with_timeout(rpc, REPORT_TIMEOUT);
    Some((
        client.ledger_slot(Commitment::Confirmed).ok()?,
        client.numbering().ok()?,
    ))
}

/// Stops all nodes, and starts them again from one block on another shred version.
///
/// # Errors
/// If no slot is suitable, or a node does not start; then the nodes can be started again as they were.
pub(super) fn restart(localnet: &mut Localnet, ledgers: &dyn Ledgers, order: HardForkOrder) -> anyhow::Result<Restart> {
    let registry = &localnet.registry;
    registry.needs_own_nodes("it cannot roll back to the restart slot")?;
    let mut running = BTreeMap::new();
    for node in registry.nodes().filter(|node| registry.is_running(*node)) {
        running.insert(node, registry.cluster.awake(node).and_then(|awake| report(&awake.rpc)));
    }
    localnet.check_startable(running.keys().copied())?;
    let registry = &mut localnet.registry;
    localnet.processes.stop_all(registry);

    let prepared = prepare(registry, ledgers, &running, order);
    let running = Vec::from_iter(running.into_keys());
    let (fork, hash, mut message) = match prepared {
        Ok(prepared) => prepared,
        Err(error) if running.is_empty() => return Err(error.context("nothing was changed")),
        Err(error) => {
            localnet.start(running, Boot::Normal)?;
            localnet.spread_addresses()?;
            return Err(error.context("nothing was changed, and the nodes are running again"));
        }
    };

    let (holders, late): (Vec<usize>, Vec<usize>) = running.iter().partition(|node| fork.holders.contains(node));
    localnet.start(holders, Boot::AwaitSupermajority(fork.slot, hash))?;
    localnet.start(late.clone(), Boot::Normal)?;
    localnet.spread_addresses()?;

    for node in late {
        message += &format!("\nnode-{node} lacks that block and will catch up");
    }
    Ok(Restart {
        summary: message,
        remedy: (!fork.awaited.is_empty()).then(|| start_command(&fork.awaited)),
    })
}

/// Chooses the block and records the hard fork. `running` has the nodes that start again, with their
/// reports. Also returns the bank hash, and what to tell the user.
fn prepare(
    registry: &mut Registry,
    ledgers: &dyn Ledgers,
    running: &BTreeMap<usize, Option<(Slot, Numbering)>>,
    order: HardForkOrder,
) -> anyhow::Result<(HardFork, Hash, String)> {
    let ledger = |node| registry.layout.of_node(node, "ledger");
    let mut members = Vec::new();
    for node in &registry.cluster.nodes {
        members.push((
            node.identity.parse().context("an identity of cluster.json")?,
            node.stake,
        ));
    }
    let mut nodes = Vec::new();
    for number in 0..members.len() {
        let mut node = ledgers.stopped_node(&ledger(number), &members, number)?;
        node.was_running = running.contains_key(&number);
        node.confirmed = running
            .get(&number)
            .and_then(Option::as_ref)
            .map(|(slot, _)| slot.get());
        nodes.push(node);
    }

    // A node that is behind may have missed a time travel.
    let newest_report = running.values().flatten().max_by_key(|(slot, _)| *slot);
    let newest_ledger = nodes
        .iter()
        .enumerate()
        .filter_map(|(number, node)| Some((node.root?, number)))
        .max();
    let numbering = match (newest_report, newest_ledger) {
        (Some((_, numbering)), _) => numbering.clone(),
        (None, Some((_, number))) => ledgers.numbering(&ledger(number))?,
        (None, None) => Numbering::default(),
    };
    let mut fork = HardFork::plan_numbered(&nodes, registry.plan.features.consensus(), order, &|slot| {
        numbering.rpc_slot(slot)
    })?;
    let mut outcome = Losses::read(&registry.layout, &fork.lost, &numbering)?.to_string();
    if order.destakes {
        let identities = Vec::from_iter(members.iter().map(|(identity, _)| *identity));
        outcome += &destake::apply(&registry.layout, ledgers, &nodes, &identities, &mut fork)?;
    }

    let slot = Slot::new(fork.slot);
    let mut forks = HardForks::new(&Vec::from_iter(registry.plan.hard_forks.iter().copied().map(Slot::new)));
    forks.add(slot);
    let hash = ledgers.bank_hash(&ledger(fork.holders[0]), &forks, slot)?;
    let version = forks.shred_version(&files::read_genesis(&registry.layout.genesis())?.hash());
    for (number, node) in nodes.iter().enumerate() {
        if node.root.is_some() && !fork.holders.contains(&number) {
            ledgers.discard_unrooted(&ledger(number))?;
        }
    }

    let mut plan = registry.plan.clone();
    plan.hard_forks.push(fork.slot);
    plan.destakes.extend(order.destakes.then_some(fork.slot));
    registry.write_plan(plan)?;
    let slot = numbering.rpc_slot(slot);
    Ok((
        fork,
        hash,
        format!("restarted at slot {slot}: bank hash {hash}, shred version {version}\n{outcome}"),
    ))
}
