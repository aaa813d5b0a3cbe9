//! Gives a stranded node a recent state, as the shell does. A snapshot in memory stands in for the download and its proofs.

use crate::World;
use std::{error::Error, sync::Arc};
use sundog_faults::{Act, Verb};
use sundog_ledger::MemoryStore;
use sundog_node::rejoin::{self, Descent, DescentError};
use sundog_runtime::{
    Bank, GenesisConfig,
    snapshot::{self, Import, VERSION, VERSION_FILE},
};

/// Restarts a node from the newest finalized bank if it asks for that, and returns whether it did.
pub(super) fn rejoin_if_stranded(world: &mut World, index: usize) -> bool {
    let host = &world.hosts[index];
    if !host.is_up() || !host.view.as_deref().is_some_and(rejoin::is_needed) {
        return false;
    }
    let banks = world.hosts.iter().filter_map(|peer| Some(Arc::clone(&peer.view.as_ref()?.finalized)));
    // As in a validator, no snapshot is taken while an epoch's rewards are being paid.
    let is_usable = |bank: &Arc<Bank>| !bank.rewards_pending() && !bank.rewards_previous_epoch();
    let Some(bank) = banks.max_by_key(|bank| bank.slot()).filter(is_usable) else { return false };

    offer_state(world, index, &bank).is_ok()
}

/// Offers a running node the state of a rooted bank, which may be from another world with the same genesis. If the node
/// accepts it, it restarts from that state.
///
/// # Errors
/// If the state does not descend from the node's root. The node then keeps running on its old ledger.
///
/// # Panics
/// If the node is down, or the bank has another genesis or is paying rewards.
pub fn offer_state(world: &mut World, index: usize, bank: &Bank) -> Result<Descent, DescentError> {
    let store = import(bank, &world.genesis).expect("a node's own snapshot loads");
    let fetched = rejoin::stored_root(store.clone()).expect("the snapshot has a bank");
    let root = rejoin::stored_root(world.hosts[index].store.clone()).expect("a running node has a root");
    let descent = rejoin::check_descent(&root, &fetched)?;

    let stop = Verb::Act(index, Act::Stop);
    world.act(&stop).expect("the node is running");
    let host = &mut world.hosts[index];
    rejoin::carry_over(&host.ledger(), store.clone()).expect("memory does not fail");
    host.store = store;
    host.blocks.insert(bank.slot(), bank.hash());
    world.undo(&stop);
    Ok(descent)
}

fn import(bank: &Bank, genesis: &GenesisConfig) -> Result<Arc<MemoryStore>, Box<dyn Error>> {
    let mut accounts = Vec::new();
    let parts = snapshot::parts(bank, &bank.write_accounts(&mut accounts)?);
    let files = snapshot::files(bank.slot().get()).into_iter().zip([parts.bank, parts.statuses, accounts]);

    let store = Arc::new(MemoryStore::new());
    let mut import = Import::of_genesis(store.clone(), genesis);
    for (name, bytes) in std::iter::once((VERSION_FILE.to_owned(), VERSION.into())).chain(files) {
        import.file(&name, &mut bytes.as_slice(), bytes.len() as u64)?;
    }
    rejoin::begin_ledger(store.clone(), import.finish()?)?;
    Ok(store)
}
