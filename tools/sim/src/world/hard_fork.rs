//! `restart --hard-fork` in a world of full validators. It reads the ledgers and chooses the block as a localnet does.

use super::host::Host;
use solana_signer::Signer as _;
use std::sync::Arc;
use sundog_faults::{
    Refusal,
    hard_fork::{HardFork, HardForkOrder},
};
use sundog_node::Gone;
use sundog_types::{ConsensusKind, Pubkey, Slot, alpenglow::Scheme, store::Store};

/// Chooses the block to restart from, and prepares the stopped hosts for it. `running` lists those that start again.
pub(super) fn prepare(
    hosts: &mut [Host],
    consensus: ConsensusKind,
    scheme: Scheme,
    running: &[usize],
    order: HardForkOrder,
) -> Result<HardFork, Refusal> {
    let identities: Vec<Pubkey> = hosts.iter().map(|host| host.identity.pubkey()).collect();
    let mut surveys = Vec::new();
    for (index, host) in hosts.iter().enumerate() {
        let survey = sundog_node::survey(host.store.clone(), host.tower.as_deref(), &identities, index);
        let mut survey = survey.expect("a simulated disk holds what a node wrote");
        survey.was_running = running.contains(&index);
        // An operator could have asked only a running node for its confirmed slot.
        survey.confirmed = host
            .observed
            .view
            .as_ref()
            .filter(|_| survey.was_running)
            .map(|view| view.confirmed.slot().get());
        surveys.push(survey);
    }

    let newest = hosts
        .iter()
        .filter_map(|host| host.observed.view.as_ref())
        .max_by_key(|view| view.confirmed.slot());
    let timeline = newest.map(|view| view.timeline()).unwrap_or_default();
    let mut fork = HardFork::plan_numbered(&surveys, consensus, order, &|slot| timeline.rpc_slot(slot))?;
    let last_kept = Slot::new(fork.slot);
    if order.destakes {
        destake(hosts, running, scheme, &mut fork)?;
    }
    let fork_slot = Slot::new(fork.slot);

    for (index, host) in hosts.iter_mut().enumerate() {
        // A node without the chosen block goes back to its root, and catches up from there.
        let has_block = fork.holders.contains(&index);
        if !has_block {
            let store: Arc<dyn Store> = host.store.clone();
            sundog_node::discard_unrooted(&store).expect("memory does not fail");
        }

        // Later slots will get new blocks, which must not count as conflicts with the old ones.
        let newest_kept = if has_block {
            last_kept
        } else {
            Slot::new(surveys[index].root.unwrap_or_default())
        };
        host.observed.blocks.retain(|slot, _| *slot <= newest_kept);
        host.observed.parents.retain(|slot, _| *slot <= newest_kept);

        if order.destakes {
            host.observed.parents.insert(fork_slot, last_kept);
        }

        host.restart.hard_forks.push(fork_slot);
        host.restart.wait_at = has_block.then_some(fork_slot);
        host.restart.bank_hash = None;
    }
    Ok(fork)
}

/// Each host's stake in the epoch of the first host's root.
pub(super) fn stakes_at_root(hosts: &[Host]) -> Vec<u64> {
    let identities: Vec<Pubkey> = hosts.iter().map(|host| host.identity.pubkey()).collect();
    let survey = sundog_node::survey(hosts[0].store.clone(), None, &identities, 0);
    survey
        .expect("a simulated disk holds what a node wrote")
        .stakes
        .into_values()
        .collect()
}

/// Adds the block that removes the stake of the stopped hosts to every ledger, and moves `fork` to that block.
fn destake(hosts: &mut [Host], running: &[usize], scheme: Scheme, fork: &mut HardFork) -> Result<(), Refusal> {
    let kept = Vec::from_iter(running.iter().map(|host| hosts[*host].identity.pubkey()));
    let source = &hosts[fork.holders[0]];
    let (store, blocks, parents) = (
        source.store.copy(),
        source.observed.blocks.clone(),
        source.observed.parents.clone(),
    );

    let last_kept = Slot::new(fork.slot);
    for (index, host) in hosts.iter_mut().enumerate() {
        if !fork.holders.contains(&index) {
            host.store = Arc::new(store.copy());
            host.observed.blocks.clone_from(&blocks);
            host.observed.parents.clone_from(&parents);
            fork.holders.push(index);
        }

        let store: Arc<dyn Store> = host.store.clone();
        let destaked = sundog_node::destake(scheme, &store, last_kept, Gone::AllBut(&kept));
        fork.slot = destaked.map_err(|error| Refusal(error.to_string()))?.slot.get();
    }
    Ok(())
}
