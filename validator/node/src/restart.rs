//! Rolls the ledger back to the block that the operators agreed on for a coordinated restart. This runs during boot.
//!
//! ```text
//!   ledger: root R --- blocks --- S --- blocks above          --hard-fork S
//!                                 |          +--> purged, with the votes for them
//!                                 +--> replayed, hashed with the hard fork, and made the root
//! ```
//!
//! Everything above the slot is forgotten: blocks, and the votes in the tower file. Both matter only on the old chain,
//! which the operators agreed to leave. The shreds of blocks made after the restart have another shred version, so that
//! nobody can mistake a slot that was led before for the same slot led again.

use super::{
    boot_error::{BootError, RestartError},
    job::{
        load::last_shred,
        replay::{Replay, Start, meta_of},
    },
    roots::schedules::schedule_of,
};
use sha2::{Digest as _, Sha256};
use std::{collections::BTreeMap, sync::Arc};
use sundog_ledger::{Ledger, Restarts, SlotMeta};
use sundog_runtime::Bank;
use sundog_types::{
    HardForks, Hash, Pubkey, ShredIndex, Slot,
    alpenglow::Scheme,
    schedule::Leaders,
    shred::Shred,
    sign::Verifier,
    store::{Batch, Store},
};

/// The most blocks above the root that are looked at: more than half an hour of them.
const BLOCKS_MAX: usize = 8_192;
/// Rows purged at once.
const PURGE_MAX: usize = 4_096;
/// The most slots that an error message names.
const LISTED_SLOTS_MAX: usize = 8;

/// The operator's settings for coordinated restarts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RestartOrder {
    /// The slots at which the cluster was restarted, in any order; the ledger remembers those that it has gone through.
    pub hard_forks: Vec<Slot>,
    /// Wait at this slot for 80 % of the stake before going on.
    pub wait_at: Option<Slot>,
    /// The bank hash that the block of that slot must have.
    pub bank_hash: Option<Hash>,
}

impl RestartOrder {
    /// The shred version of a chain once its ledger has followed this order.
    ///
    /// # Errors
    /// If the ledger cannot be read, or contradicts the order.
    pub fn shred_version(&self, ledger: &Ledger, genesis: Hash) -> Result<u16, BootError> {
        let root = ledger.root()?.unwrap_or_default();
        let (forks, _) = agree(&ledger.restarts()?.forks, &self.hard_forks, root)?;
        Ok(forks.shred_version(&genesis))
    }
}

/// Merges the operator's hard forks into those that the ledger has stored. Also returns the first new one, which is the
/// slot to roll back to.
pub fn agree(stored: &HardForks, requested: &[Slot], root: Slot) -> Result<(HardForks, Option<Slot>), RestartError> {
    let mut merged = stored.clone();
    let mut first_new = None;
    for (slot, count) in HardForks::new(requested).iter() {
        // A cluster can restart at one slot several times, so only the repetitions beyond the stored count are new.
        for _ in stored.count(slot)..count {
            if slot < root || stored.last().is_some_and(|last| slot < last) {
                return Err(RestartError::Conflict {
                    slot,
                    root,
                    kept: stored.clone(),
                });
            }
            merged.add(slot);
            first_new = first_new.or(Some(slot));
        }
    }
    Ok((merged, first_new))
}

/// The hash by which the ledger recognizes a *void* tower file: one whose votes a cluster restart has canceled.
pub(super) fn fingerprint(tower: &[u8]) -> Hash {
    Hash::new_from_array(Sha256::digest(tower).into())
}

/// A prepared rollback of the ledger. Nothing is written until [`Self::commit`].
pub struct Rollback {
    /// The block that will be the root, hashed with the hard forks.
    pub bank: Arc<Bank>,
    /// The slots from the old root to it.
    pub chain: Vec<Slot>,
    forks: HardForks,
    batch: Batch,
}

/// The complete blocks that descend from a root, each with its parent.
///
/// # Errors
/// If the storage fails.
pub fn blocks_above(ledger: &Ledger, root: Slot) -> Result<BTreeMap<Slot, Slot>, BootError> {
    let mut blocks = BTreeMap::new();
    for slot in ledger.shred_slots(root.next(), BLOCKS_MAX)? {
        let first = ledger
            .data_shred(slot, ShredIndex::ZERO)?
            .and_then(|bytes| Shred::raw(bytes).parse().ok());
        let (Some(first), Some(last)) = (first, last_shred(ledger, slot)?) else {
            continue;
        };

        let is_complete = ledger.data_shreds(slot)?.len() == last.index().get() as usize + 1;
        let Some(parent) = first.parent() else { continue };
        // Slots ascend, so a parent that descends from the root is already in the map.
        let descends_from_root = parent == root || blocks.contains_key(&parent);
        if is_complete && descends_from_root {
            blocks.insert(slot, parent);
        }
    }
    Ok(blocks)
}

/// Whether `slot` is the root, or has a complete block that descends from it.
pub(super) fn has_block(ledger: &Ledger, root: &Bank, slot: Slot) -> Result<bool, BootError> {
    Ok(slot == root.slot() || blocks_above(ledger, root.slot())?.contains_key(&slot))
}

/// Prepares a rollback to `slot`, by replaying the blocks up to there on the root bank.
///
/// # Errors
/// If there is no such block, or it is not valid.
pub fn prepare_rollback(
    scheme: Scheme,
    ledger: &Ledger,
    root: Arc<Bank>,
    forks: &HardForks,
    slot: Slot,
) -> Result<Rollback, BootError> {
    let mut rollback = Rollback::none(root, forks.clone());
    let old_root = rollback.bank.slot();
    let blocks = if slot == old_root {
        BTreeMap::new()
    } else {
        blocks_above(ledger, old_root)?
    };

    let mut ancestor = slot;
    while ancestor > old_root {
        let Some(parent) = blocks.get(&ancestor) else {
            let possible = list_restart_slots(old_root, &blocks);
            return Err(RestartError::NotHere { slot, possible }.into());
        };
        rollback.chain.push(ancestor);
        ancestor = *parent;
    }
    rollback.chain.reverse();

    let verifier = Verifier::of_keys().with_scheme(scheme);
    let mut leaders = Leaders::new(rollback.bank.epoch_schedule().clone());
    for slot in rollback.chain.clone() {
        let leader =
            leader_of(&mut leaders, &rollback.bank, slot).ok_or_else(|| invalid(slot, "its leader is unknown"))?;
        rollback.execute(ledger, slot, leader, &verifier)?;
    }

    // Replay mixes the hard fork into a block's bank hash. The root is not replayed, so it is hashed again in place.
    if rollback.chain.is_empty() {
        Arc::get_mut(&mut rollback.bank)
            .expect("nobody else has it yet")
            .restart_here();
        sundog_ledger::put_header(&mut rollback.batch, old_root, &rollback.bank.header());
        let bank_hash = rollback.bank.hash();
        if let Some(meta) = ledger.slot_meta(old_root)? {
            sundog_ledger::put_meta(&mut rollback.batch, old_root, &SlotMeta { bank_hash, ..meta });
        }
    }
    Ok(rollback)
}

impl Rollback {
    /// Keeps the present root, for a node that lacks the block of the restart and fetches it.
    pub fn none(mut root: Arc<Bank>, forks: HardForks) -> Self {
        Arc::get_mut(&mut root)
            .expect("nobody else has it yet")
            .set_hard_forks(forks.clone());
        Self {
            bank: root,
            chain: Vec::new(),
            forks,
            batch: Batch::default(),
        }
    }

    /// Executes the next block, and keeps its results.
    fn execute(&mut self, ledger: &Ledger, slot: Slot, leader: Pubkey, verifier: &Verifier) -> Result<(), BootError> {
        let batches = ledger.batches(slot)?;
        let start = Start::Child {
            parent: Arc::clone(&self.bank),
            leader,
        };
        let replay = Replay {
            slot,
            attempt: 0,
            start,
            batches,
            last: true,
        };
        let replayed = replay.run(verifier);
        let (bank, _) = replayed.outcome.map_err(|why| invalid(slot, why))?;

        sundog_ledger::put_block(
            &mut self.batch,
            slot,
            &replayed.committed,
            &bank.details(replayed.entries),
        );
        let known = ledger.slot_meta(slot)?.unwrap_or_default();
        let meta = SlotMeta {
            last_index: known.last_index,
            ..meta_of(&bank, super::BlockStats::default())
        };
        sundog_ledger::put_meta(&mut self.batch, slot, &meta);
        self.bank = Arc::from(bank);
        Ok(())
    }

    /// Adds a frozen child that has no transactions and no shreds.
    pub(super) fn append(&mut self, bank: Bank) {
        let slot = bank.slot();
        sundog_ledger::put_block(&mut self.batch, slot, &[], &bank.details(Vec::new()));
        sundog_ledger::put_meta(&mut self.batch, slot, &meta_of(&bank, super::BlockStats::default()));
        self.chain.push(slot);
        self.bank = Arc::new(bank);
    }

    /// Purges what is above the slot of the restart, then writes all the rest at once. If it is interrupted before
    /// that, the ledger only lacks blocks that would have been purged anyway.
    pub fn commit(
        mut self,
        (store, ledger): (&dyn Store, &Ledger),
        restarted_at: Slot,
        void_tower: Option<Hash>,
    ) -> Result<Arc<Bank>, BootError> {
        let slot = self.bank.slot();
        loop {
            let purge = ledger.purge_above(restarted_at, PURGE_MAX)?;
            if purge.is_empty() {
                break;
            }
            store.commit(&purge, false)?;
        }

        let mut batch = self.bank.root_batch();
        batch.writes.append(&mut self.batch.writes);
        sundog_ledger::set_root(&mut batch, slot, &self.chain);
        // The restarted chain has another shred version, so leading those slots again is no equivocation.
        if ledger.last_led()?.is_some_and(|led| led > restarted_at) {
            sundog_ledger::put_led(&mut batch, restarted_at);
        }
        let restarts = Restarts {
            forks: self.forks,
            void_tower,
        };
        sundog_ledger::put_restarts(&mut batch, &restarts);
        store.commit(&batch, true)?;

        self.bank.squash();
        self.bank.written();
        Ok(self.bank)
    }
}

pub(super) fn invalid(slot: Slot, why: impl Into<String>) -> BootError {
    RestartError::Invalid { slot, why: why.into() }.into()
}

/// Lists the newest slots at which a ledger could be restarted, for an error message.
fn list_restart_slots(root: Slot, blocks: &BTreeMap<Slot, Slot>) -> String {
    let newest: Vec<String> = blocks
        .keys()
        .rev()
        .take(LISTED_SLOTS_MAX)
        .map(ToString::to_string)
        .collect();
    let more = if blocks.len() > LISTED_SLOTS_MAX {
        ", and earlier blocks,"
    } else {
        ""
    };
    match newest.as_slice() {
        [] => format!("{root}, its root"),
        newest => format!("{}{more} down to {root}, its root", newest.join(", ")),
    }
}

/// The leader of `slot`. If `leaders` lacks that epoch's schedule, it is computed from the bank's stakes and added.
pub(super) fn leader_of(leaders: &mut Leaders, bank: &Bank, slot: Slot) -> Option<Pubkey> {
    let epoch = leaders.epoch(slot);
    if leaders.schedule(epoch).is_none() {
        leaders.insert(schedule_of(bank, epoch, &*bank.epoch_stakes(epoch)?));
    }
    leaders.leader(slot)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn slots(slots: &[u64]) -> Vec<Slot> {
        slots.iter().map(|slot| Slot::new(*slot)).collect()
    }

    /// Checks what a ledger with these hard forks and this root makes of the flags: its new list, and the slot it goes
    /// back to.
    #[track_caller]
    fn check(kept: &[u64], root: u64, told: &[u64], expect: &str) {
        let kept = HardForks::new(&slots(kept));
        let outcome = match agree(&kept, &slots(told), Slot::new(root)) {
            Ok((all, back_to)) => format!(
                "{all}; {}",
                back_to.map_or("stay".into(), |slot| format!("back to {slot}"))
            ),
            Err(RestartError::Conflict { slot, .. }) => format!("{slot} contradicts"),
            Err(error) => error.to_string(),
        };
        assert_eq!(outcome, expect);
    }

    #[test]
    fn without_flags_a_ledger_keeps_its_hard_forks() {
        check(&[], 9, &[], "none; stay");
        check(&[100], 140, &[], "100; stay");
    }

    #[test]
    fn a_hard_fork_that_is_already_applied_changes_nothing() {
        check(&[100], 140, &[100], "100; stay");
        check(&[100, 200], 240, &[200], "100, 200; stay");
    }

    #[test]
    fn a_new_hard_fork_at_or_above_the_root_rolls_the_ledger_back() {
        check(&[], 140, &[140], "140; back to 140");
        check(&[100], 140, &[100, 150], "100, 150; back to 150");
        check(&[100], 140, &[150, 170], "100, 150, 170; back to 150");
        check(&[100], 100, &[100, 100], "100 (2 times); back to 100");
    }

    #[test]
    fn a_hard_fork_that_the_ledger_has_passed_is_a_conflict() {
        check(&[], 140, &[139], "139 contradicts");
        check(&[100], 140, &[100, 100], "100 contradicts");
        check(&[100, 200], 240, &[150], "150 contradicts");
        check(&[200], 0, &[100], "100 contradicts");
    }
}
