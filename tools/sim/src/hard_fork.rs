//! `restart --hard-fork` in a world of full validators. It reads the ledgers and chooses the block as a localnet does.

use super::{Host, World};
use solana_signer::Signer as _;
use std::sync::Arc;
use sundog_faults::{Refusal, hard_fork::HardFork};
use sundog_ledger::MemoryStore;
use sundog_node::RestartOrder;
use sundog_types::{Pubkey, Slot, store::Store};

fn store(host: &Host) -> Arc<dyn Store> {
    Arc::<MemoryStore>::clone(&host.store)
}

/// Prepares the stopped hosts of a world for a hard fork. `running` lists those that start again.
pub(super) fn prepare(world: &mut World, running: &[usize], requested: Option<u64>) -> Result<HardFork, Refusal> {
    let identities: Vec<Pubkey> = world.hosts.iter().map(|host| host.identity.pubkey()).collect();
    let mut nodes = Vec::new();
    for (number, host) in world.hosts.iter().enumerate() {
        let found = sundog_node::survey(store(host), host.tower.as_deref(), &identities, number);
        let mut node = found.expect("a simulated disk holds what a node wrote");
        node.was_running = running.contains(&number);
        node.confirmed = host.view.as_ref().filter(|_| node.was_running).map(|view| view.confirmed.slot().get());
        nodes.push(node);
    }
    let fork = HardFork::plan(&nodes, world.genesis.consensus(), requested)?;
    let slot = Slot::new(fork.slot);
    for (number, host) in world.hosts.iter_mut().enumerate() {
        let is_holder = fork.holders.contains(&number);
        if !is_holder {
            sundog_node::discard_unrooted(&store(host)).expect("memory does not fail");
        }
        let newest_kept = if is_holder { slot } else { Slot::new(nodes[number].root.unwrap_or_default()) };
        host.blocks.retain(|at, _| *at <= newest_kept);
        host.parents.retain(|at, _| *at <= newest_kept);
        let hard_forks = [&host.restart.hard_forks[..], &[slot]].concat();
        host.restart = RestartOrder { hard_forks, wait_at: is_holder.then_some(slot), bank_hash: None };
    }
    Ok(fork)
}
