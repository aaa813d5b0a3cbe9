//! Saves the ledgers of all nodes under a name, and rolls the cluster back to them.
//!
//! A save copies the files of suspended processes, which is what a kill would leave behind. Ledgers and towers go back
//! together, so no node can contradict a vote that the restored cluster knows of.
//!
//! `restore` verifies the checksums before it touches a ledger, and returns once the nodes confirm a new block. The clock
//! returns to the present, plus any time travel in the save. After a kill, a power cut or a full disk, either command
//! leaves the old state or the new one, on all nodes.

use super::{clock_wait::ClockWait, lagging, launcher::Boot, localnet::Localnet, registry::Registry};
use crate::{
    directory::{
        earlier_chains, gateway,
        saves::{Store, disk::Disk, manifest::Manifest, stop_on},
    },
    genesis::plan::Plan,
};
use anyhow::{bail, ensure};
use std::time::{Duration, Instant};
use sundog_client::Client;
use sundog_console::events::{Code, Problem};
use sundog_os::kernel::process::{self, Signal};
use sundog_rpc::Commitment;

/// How long a restored cluster may take to confirm a new block, and how often it is asked.
const READY_TIMEOUT: Duration = Duration::from_secs(40);

const ASK_EVERY: Duration = Duration::from_millis(10);

const ASK_TIMEOUT: Duration = Duration::from_secs(2);

/// Saves the ledgers of all nodes.
pub(super) fn save(
    Localnet {
        registry, interrupt, ..
    }: &Localnet,
    name: &str,
) -> anyhow::Result<String> {
    registry.needs_own_nodes("its ledger cannot be saved")?;
    let fault_point = &stop_on(interrupt.clone());
    let store = Store {
        layout: &registry.layout.clone(),
        disk: Disk { fault_point },
    };
    store.finish_restore()?;

    let clients = clients(registry);
    let highest = |level| {
        clients
            .iter()
            .filter_map(|client| client.ledger_slot(level).ok())
            .max()
            .unwrap_or_default()
            .get()
    };
    let confirmed = highest(Commitment::Confirmed);
    let manifest = Manifest {
        genesis_hash: registry.cluster.genesis_hash.clone(),
        hard_forks: registry.plan.hard_forks.clone(),
        confirmed,
        finalized: highest(Commitment::Finalized),
        ledgers: None,
    };

    let suspended = suspend(registry)?;
    store.commit_save(name, manifest)?;
    drop(suspended);
    store.clean_up()?;
    let slot = number_of(confirmed, &clients);
    Ok(format!(
        "saved {name} at slot {slot}; `sundog localnet restore {name}` returns to it"
    ))
}

/// Rolls all nodes back to a save.
pub(super) fn restore(localnet: &mut Localnet, name: &str) -> anyhow::Result<String> {
    localnet.check_startable(localnet.registry.nodes())?;
    let Localnet {
        registry,
        processes,
        interrupt,
        ..
    } = localnet;
    registry.needs_own_nodes("its ledger cannot be restored")?;
    let fault_point = &stop_on(interrupt.clone());
    let store = Store {
        layout: &registry.layout.clone(),
        disk: Disk { fault_point },
    };
    if !store.names().contains(name)
        && let Some(advice) = earlier_chains::advice(&registry.layout, name)
    {
        bail!(Problem::new(Code::NoSuchSave).text(advice));
    }
    let manifest = store.manifest(name)?;
    ensure!(
        manifest.genesis_hash == registry.cluster.genesis_hash,
        "{name} is a save of another localnet; save it again"
    );

    let plan = Plan {
        hard_forks: manifest.hard_forks.clone(),
        ..registry.plan.clone()
    };
    let mut suspended = suspend(registry)?;
    store.commit_restore(name, &manifest, &plan)?;
    registry.plan = plan;

    // The old chain is abandoned, so its nodes must not confirm anything more.
    suspended.0.clear();
    for node in registry.nodes() {
        if registry.is_running(node) {
            processes.kill(registry, node)?;
        }
    }

    let started = localnet
        .start(localnet.registry.nodes(), Boot::Normal)
        .and_then(|()| localnet.spread_addresses());
    // Deleting takes time, which the nodes now use to replay.
    let cleaned = store.clean_up();
    started.and(cleaned)?;

    wait_beyond(localnet, &manifest)?;
    let slot = number_of(manifest.confirmed, &clients(&localnet.registry));
    Ok(format!("restored {name}; the cluster continues from slot {slot}"))
}

/// Waits until every node shows all that the saved cluster did, and has confirmed a new block.
fn wait_beyond(
    Localnet {
        registry, interrupt, ..
    }: &Localnet,
    saved: &Manifest,
) -> anyhow::Result<()> {
    // A fault may hold the cluster up on purpose.
    if !registry.cluster.network.is_whole() {
        return Ok(());
    }

    let deadline = Instant::now() + READY_TIMEOUT;
    let mut lagging_deadline = Some(Instant::now() + lagging::READY_WAIT);
    let mut clients = clients(registry);
    let mut clock = registry
        .settings
        .clock_catches_up
        .then(|| ClockWait::new(Duration::from_millis(registry.plan.slot_ms)));
    let is_ready = |client: &Client| {
        client
            .ledger_slot(Commitment::Confirmed)
            .is_ok_and(|slot| slot.get() > saved.confirmed)
            && client
                .ledger_slot(Commitment::Finalized)
                .is_ok_and(|slot| slot.get() >= saved.finalized)
            && client.is_healthy()
    };

    while !(clients.iter().all(is_ready) && clock.as_mut().is_none_or(|clock| clock.is_over(&clients))) {
        ensure!(
            Instant::now() < deadline,
            "the ledgers were restored, but the cluster confirms no block; see `sundog localnet status`"
        );
        ensure!(
            !interrupt.is_asked(),
            "the ledgers were restored, and the localnet is stopping"
        );

        // The nodes that lag on purpose for `--conditions` get only a short time to catch up.
        if lagging_deadline.take_if(|end| Instant::now() > *end).is_some() {
            let needed = registry
                .nodes()
                .filter(|node| !gateway::owns_node(&registry.layout, *node));
            clients = needed
                .map(|node| Client::with_timeout(&registry.cluster.nodes[node].rpc, ASK_TIMEOUT))
                .collect();
        }
        std::thread::sleep(ASK_EVERY);
    }
    Ok(())
}

/// Suspended nodes, which resume when this is dropped. A node exits if a write fails, so none may run while a copy
/// might fill the disk.
struct Suspended(Vec<u32>);

impl Drop for Suspended {
    fn drop(&mut self) {
        for pid in &self.0 {
            // A node that has just ended is noticed elsewhere.
            let _ = process::signal(*pid, Signal::CONT);
        }
    }
}

fn suspend(registry: &Registry) -> anyhow::Result<Suspended> {
    let suspended = Suspended(registry.cluster.own_awake().filter_map(|node| node.pid).collect());
    for pid in &suspended.0 {
        process::suspend(*pid)?;
    }
    Ok(suspended)
}

fn clients(registry: &Registry) -> Vec<Client> {
    registry
        .cluster
        .own_awake()
        .map(|node| Client::with_timeout(&node.rpc, ASK_TIMEOUT))
        .collect()
}

/// The number that RPC gives a confirmed slot of the ledger.
fn number_of(slot: u64, clients: &[Client]) -> u64 {
    let informed = clients.iter().find(|client| {
        client
            .ledger_slot(Commitment::Confirmed)
            .is_ok_and(|confirmed| confirmed.get() >= slot)
    });
    informed
        .and_then(|client| client.numbering().ok())
        .unwrap_or_default()
        .number(slot)
}
