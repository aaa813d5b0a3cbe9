//! Starts a ledger from a fetched state, for a node that joins, or whose peers have purged the blocks that it needs. The
//! shell and the simulator both use this.
//!
//! A node that rejoins keeps its tower file, and so its lockouts. Only its ledger is replaced, and only by a state that
//! descends from its root.

use crate::boot_error::BootError;
use std::sync::Arc;
use sundog_ledger::{Ledger, Restarts, put_header, put_led, put_restarts, set_root};
use sundog_runtime::{Bank, RootedAccounts, snapshot::Imported};
use sundog_types::{
    Slot,
    store::{Batch, Store},
};

/// How well a fetched state is tied to a node's own root.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Descent {
    /// Its SlotHashes sysvar, which covers 512 blocks, has the root's bank hash.
    Proven,
    /// Its SlotHistory sysvar, which covers about a million slots, has blocks in the same slots up to the root. Another
    /// version of those blocks would look the same.
    SameSlots,
    /// The root is older than anything that the state remembers.
    Unknown,
}

/// Why a fetched state must not replace a node's ledger.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DescentError {
    /// The state would not move the root forward.
    #[error("the state at slot {fetched} is no newer than this node's root, slot {root}")]
    NotNewer { root: Slot, fetched: Slot },
    /// Only one of the two chains has a block in this slot, which is at or below the root.
    #[error("the state is on another fork: it disagrees with this node's rooted chain on whether slot {0} has a block")]
    OtherFork(Slot),
    /// The state descends from another block in the root's slot.
    #[error("the state is on another fork: it has a different bank hash for this node's root, slot {0}")]
    OtherBankHash(Slot),
}

/// The root bank of the ledger in `store`, with the bank hash that its hard forks give it.
///
/// # Errors
/// If the storage fails, or holds no bank.
pub fn stored_root(store: Arc<dyn Store>) -> Result<Arc<Bank>, BootError> {
    let forks = Ledger::new(Arc::clone(&store)).restarts()?.forks;
    let mut root = Bank::restore(Arc::new(RootedAccounts::new(store))).map_err(|e| BootError::Bank(e.to_string()))?;
    if let Some(root) = Arc::get_mut(&mut root) {
        root.set_hard_forks(forks);
    }
    Ok(root)
}

/// Compares a node's root with a state that it has fetched. Votes prove that the state was finalized, but not that it
/// was on our chain. Peers have purged the blocks in between, so only the state's own sysvars can tell.
///
/// # Errors
/// If the state does not descend from the root.
pub fn check_descent(root: &Bank, fetched: &Bank) -> Result<Descent, DescentError> {
    if fetched.slot() <= root.slot() {
        return Err(DescentError::NotNewer {
            root: root.slot(),
            fetched: fetched.slot(),
        });
    }

    // Both histories run backward. The fetched state is newer, so it is the first to run out.
    let mut descent = Descent::Unknown;
    let their_slots = fetched.slot_history().filter(|slot| *slot <= root.slot());
    for (ours, theirs) in root.slot_history().zip(their_slots) {
        if ours != theirs {
            return Err(DescentError::OtherFork(ours.max(theirs)));
        }
        descent = Descent::SameSlots;
    }

    let slot_hashes = fetched.slot_hashes();
    match slot_hashes.into_iter().find(|(slot, _)| *slot == root.slot().get()) {
        Some((_, hash)) if hash == root.hash() => Ok(Descent::Proven),
        Some(_) => Err(DescentError::OtherBankHash(root.slot())),
        None => Ok(descent),
    }
}

/// Makes the bank that was imported into `store` the root of its ledger.
///
/// # Errors
/// If the storage fails.
pub fn begin_ledger(store: Arc<dyn Store>, Imported { bank, hard_forks }: Imported) -> Result<(), BootError> {
    Ledger::new(Arc::clone(&store)).claim(&bank.genesis_hash())?;

    let restarts = Restarts {
        forks: hard_forks,
        void_tower: None,
    };
    let mut batch = Batch::default();
    put_restarts(&mut batch, &restarts);
    put_header(&mut batch, bank.slot(), &bank.header());
    set_root(&mut batch, bank.slot(), &[]);
    Ok(store.commit(&batch, true)?)
}

/// Copies what no peer knows into the ledger that replaces `old`: which slots this node has led, and whether a hard fork
/// has voided its tower.
///
/// # Errors
/// If the storage fails.
pub fn copy_local_records(old: &Ledger, new: Arc<dyn Store>) -> Result<(), BootError> {
    let forks = Ledger::new(Arc::clone(&new)).restarts()?.forks;
    let void_tower = old.restarts()?.void_tower;

    let mut batch = Batch::default();
    put_restarts(&mut batch, &Restarts { forks, void_tower });
    if let Some(slot) = old.last_led()? {
        put_led(&mut batch, slot);
    }
    Ok(new.commit(&batch, true)?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::Fixture;
    use sundog_types::{Hash, Pubkey};

    /// The last of a chain of empty blocks in these slots. The version decides their bank hashes.
    fn extend(parent: &Arc<Bank>, slots: impl IntoIterator<Item = u64>, version: u8) -> Arc<Bank> {
        let mut tip = Arc::clone(parent);
        for slot in slots {
            let mut bank = Bank::child(&tip, Slot::new(slot), Pubkey::new_from_array([5; 32]));
            while bank.tick_height() < bank.max_tick_height() {
                bank.register_tick(&Hash::new_from_array([version; 32]));
            }
            bank.freeze();
            tip = Arc::new(bank);
        }
        tip
    }

    /// The genesis block, and a root with blocks in slots 1, 2 and 4.
    fn genesis_and_root() -> (Arc<Bank>, Arc<Bank>) {
        let genesis = Arc::clone(Fixture::new(&[1_000]).forks.root_bank());
        let root = extend(&genesis, [1, 2, 4], 1);
        (genesis, root)
    }

    #[test]
    fn a_recent_state_must_have_the_roots_bank_hash() {
        let (genesis, root) = genesis_and_root();
        let check = |fetched: Arc<Bank>| check_descent(&root, &fetched);
        assert_eq!(check(extend(&root, [6, 7], 1)), Ok(Descent::Proven));
        assert_eq!(
            check(extend(&genesis, [1, 2, 4, 6], 2)),
            Err(DescentError::OtherBankHash(root.slot()))
        );
        assert_eq!(
            check(extend(&genesis, [1, 2, 6], 1)),
            Err(DescentError::OtherFork(root.slot()))
        );
        assert!(matches!(check(Arc::clone(&root)), Err(DescentError::NotNewer { .. })));
    }

    #[test]
    fn a_state_beyond_slot_hashes_must_have_blocks_in_the_same_slots() {
        let (genesis, root) = genesis_and_root();
        let fetched = extend(&root, 5..520, 1);
        assert_eq!(check_descent(&root, &fetched), Ok(Descent::SameSlots));

        for (slots, differing) in [(&[1, 3][..], 3), (&[1, 2, 3, 4], 3), (&[2, 4], 1)] {
            let other_root = extend(&genesis, slots.iter().copied(), 1);
            assert_eq!(
                check_descent(&other_root, &fetched),
                Err(DescentError::OtherFork(Slot::new(differing)))
            );
        }
    }
}
