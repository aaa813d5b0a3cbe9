//! Gives a stranded node a recent state, as the shell does. A snapshot in memory stands in for the download and its proofs.

use crate::World;
use solana_signer::Signer as _;
use std::{error::Error, io::Write as _, sync::Arc, time::Duration};
use sundog_faults::{Act, FaultCommand};
use sundog_ledger::MemoryStore;
use sundog_node::rejoin::{self, Descent, DescentError};
use sundog_runtime::{
    Bank, GenesisConfig,
    snapshot::{self, Import, VERSION, VERSION_FILE},
};
use sundog_types::{Slot, payments, transaction::encode_transaction};

/// How long another cluster gets to finalize a fork that is newer than a stranded node's root.
const FORK_TIME: Duration = Duration::from_secs(3_600);
/// The two forks differ in a transfer, which has landed by this slot.
const FORKED_BY: Slot = Slot::new(16);

/// The states that a run's nodes have fetched.
#[derive(Default)]
pub(super) struct Rejoins {
    pub(super) done: u32,
    pub(super) refused: u32,
    /// Set if a node accepted a state from another fork.
    pub(super) complaint: Option<String>,
}

impl Rejoins {
    /// Calls [`rejoin_if_stranded`], and counts the rejoin.
    pub(super) fn rejoin_if_stranded(&mut self, world: &mut World, index: usize) -> bool {
        let has_rejoined = rejoin_if_stranded(world, index);
        self.done += u32::from(has_rejoined);
        has_rejoined
    }

    /// Offers a stranded node a state that the same validators finalize in an `other` world, which is still at time zero.
    pub(super) fn offer_foreign_state(&mut self, world: &mut World, index: usize, mut other: World) {
        let root = world.hosts[index]
            .ledger()
            .root()
            .expect("memory does not fail")
            .unwrap_or_default();
        if root < FORKED_BY {
            return;
        }

        let finalized = |other: &World| {
            other.hosts[0]
                .observed
                .view
                .as_ref()
                .map(|view| Arc::clone(&view.finalized))
        };
        other.run_until(FORK_TIME, |other| finalized(other).is_some());
        let Some(first) = finalized(&other) else { return };
        let faucet = World::faucet(other.config.seed);
        let transfer = payments::transfer(&faucet, &other.hosts[0].identity.pubkey(), 1, first.last_blockhash());
        other.submit(0, vec![encode_transaction(&transfer).into()]);
        let is_newer = |bank: &Arc<Bank>| bank.slot() > root && is_usable(bank);
        other.run_until(FORK_TIME, |other| finalized(other).as_ref().is_some_and(is_newer));
        let Some(foreign) = finalized(&other).filter(is_newer) else {
            return;
        };

        if offer_state(world, index, &foreign).is_ok() {
            self.complaint = Some(format!(
                "node-{index} left its root {root} for a state from another fork"
            ));
        } else {
            self.refused += 1;
        }
    }
}

/// Restarts a node from the newest finalized bank if it asks for that, and returns whether it did.
pub fn rejoin_if_stranded(world: &mut World, index: usize) -> bool {
    if !is_stranded(world, index) {
        return false;
    }
    let banks = world
        .hosts
        .iter()
        .filter_map(|peer| Some(Arc::clone(&peer.observed.view.as_ref()?.finalized)));
    let Some(bank) = banks.max_by_key(|bank| bank.slot()).filter(|bank| is_usable(bank)) else {
        return false;
    };

    offer_state(world, index, &bank).is_ok()
}

pub(super) fn is_stranded(world: &World, index: usize) -> bool {
    let host = &world.hosts[index];
    host.is_up() && host.observed.view.as_deref().is_some_and(|view| view.needs_state)
}

/// As in a validator, no snapshot is taken while an epoch's rewards are being paid.
fn is_usable(bank: &Bank) -> bool {
    !bank.rewards_pending() && !bank.rewards_previous_epoch()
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

    let stop = FaultCommand::Act(index, Act::Stop);
    world.act(&stop).expect("the node is running");
    let host = &mut world.hosts[index];
    rejoin::copy_local_records(&host.ledger(), store.clone()).expect("memory does not fail");
    host.store = store;
    host.observed.blocks.insert(bank.slot(), bank.hash());
    world.undo(&stop);
    Ok(descent)
}

fn import(bank: &Bank, genesis: &GenesisConfig) -> Result<Arc<MemoryStore>, Box<dyn Error>> {
    let mut accounts = Vec::new();
    let written = snapshot::write_parts(bank, snapshot::PART_BYTES, &mut |_, bytes| accounts.write_all(bytes))?;
    let parts = snapshot::parts(bank, &written);
    let files = snapshot::files(bank.slot().get())
        .into_iter()
        .zip([parts.bank, parts.statuses, accounts]);

    let store = Arc::new(MemoryStore::new());
    let mut import = Import::of_genesis(store.clone(), genesis);
    for (name, bytes) in std::iter::once((VERSION_FILE.to_owned(), VERSION.into())).chain(files) {
        import.file(&name, &mut bytes.as_slice(), bytes.len() as u64)?;
    }
    rejoin::begin_ledger(store.clone(), import.finish()?)?;
    Ok(store)
}
