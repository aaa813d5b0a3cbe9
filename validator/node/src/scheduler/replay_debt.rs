//! The work in blocks that are not confirmed yet, which the followers may still be replaying.
//!
//! A leader cannot time its followers, but their votes show how far they are. If it kept adding work while they fall
//! behind, confirmations would trail by as long as the load lasts.

use std::{collections::BTreeSet, time::Duration};
use sundog_types::{
    Now, Slot,
    bounded::{BoundedMap, Evict},
};

/// The most blocks whose work is counted. When full, the oldest is forgotten.
pub(crate) const BLOCKS_MAX: usize = 256;
/// A block is no longer waited for once followers this many times slower would have replayed it, and had
/// [`VOTING_SLOTS`] to vote. Something else then holds up the votes, such as a partition, and less work would not help.
const SLOWDOWN_MAX: u32 = 32;
const VOTING_SLOTS: u32 = 8;

pub(crate) struct ReplayDebt {
    /// How long each block's transactions took here, and when the last of them finished.
    blocks: BoundedMap<Slot, (Duration, Now)>,
    /// Those of them that the leader's block does not build on. No vote for that block would ever confirm them.
    abandoned: BTreeSet<Slot>,
}

impl Default for ReplayDebt {
    fn default() -> Self {
        Self {
            blocks: BoundedMap::new(BLOCKS_MAX, Evict::Lowest),
            abandoned: BTreeSet::new(),
        }
    }
}

impl ReplayDebt {
    pub(crate) fn add(&mut self, now: Now, slot: Slot, took: Duration) {
        if let Some((total, finished)) = self.blocks.get_or_insert_with(slot, Default::default) {
            *total += took;
            *finished = now;
        }
    }

    pub(crate) fn set_fork(&mut self, root: Slot, is_on_fork: impl Fn(Slot) -> bool) {
        let unrooted = self.blocks.range(root.next()..).map(|(slot, _)| *slot);
        self.abandoned = unrooted.filter(|slot| !is_on_fork(*slot)).collect();
    }

    /// The blocks that are still waited for, with the time that their work took here.
    fn unconfirmed(&self, now: Now, confirmed: Slot, slot_time: Duration) -> impl Iterator<Item = (Slot, Duration)> {
        // The followers replay one block after the other.
        let mut replayed_by = Now::default();
        self.blocks
            .range(confirmed.next()..)
            .filter_map(move |(slot, (took, finished))| {
                replayed_by = replayed_by.max(*finished).after(*took * SLOWDOWN_MAX);
                let has_expired = now.reached(replayed_by.after(slot_time * VOTING_SLOTS));
                (!has_expired).then_some((*slot, *took))
            })
    }

    /// Whether a leader that builds on `parent` must wait for the followers before it adds more work.
    pub(crate) fn is_too_high(&self, now: Now, confirmed: Slot, parent: Slot, slot_time: Duration) -> bool {
        let mut before_parent = Duration::ZERO;
        let mut total = Duration::ZERO;
        for (slot, took) in self.unconfirmed(now, confirmed, slot_time) {
            if self.abandoned.contains(&slot) {
                continue;
            }

            // The votes for the parent are normally still on their way.
            if slot < parent {
                before_parent += took;
            }
            // A call that is longer than a slot must not leave the next block empty.
            total += slot_time.min(took);
        }
        before_parent > slot_time / 2 || total > slot_time * 3 / 2
    }
}
