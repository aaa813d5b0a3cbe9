//! Names for the node's rare branches, so that a test can prove that it reached one.
//!
//! # Design
//! A rare branch calls [`Mark::hit`], which sets one bit in a thread-local word. A test or a search runs inside
//! [`collect`], which returns those bits. The simulator runs a whole cluster on one thread, so it sees every node's.
//!
//! # Invariants
//! - No decision depends on a mark: only [`collect`] reads them, and a validator never calls it.
//!
//! # What this crate does not know
//! Which node hit a mark, when, or how often.

use serde::{Deserialize, Serialize, Serializer};
use std::cell::Cell;

macro_rules! marks {
    ($($(#[$doc:meta])* $variant:ident,)*) => {
        /// A rare branch. Files and reports name it as it is spelled here.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        pub enum Mark {
            $($(#[$doc])* $variant,)*
        }

        impl Mark {
            /// Every mark.
            pub const ALL: &[Self] = &[$(Self::$variant,)*];

            /// Its name in files and reports.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => stringify!($variant),)*
                }
            }
        }
    };
}

marks! {
    // Duplicate blocks.
    /// A leader sends its block again, because too little stake has it.
    BlockResent,
    /// No peer served the replacement of a dumped block in time.
    ReplacementTimedOut,
    /// The parents of a duplicate-confirmed block lead to an ancestor of which this node has another version.
    WrongAncestorTraced,
    /// A stranded node takes a block ID from the leader's own vote.
    StrandedNodeInfersBlockId,
    /// A node counts as stranded only because the cluster has halted at the end of the leader schedule.
    StrandedByHalt,
    /// A node leaves a duplicate block that has lost, without a switch proof.
    LosingDuplicateLeft,

    // The end of the leader schedule.
    /// A leader holds back, because too little stake has its last blocks.
    ReserveSaved,
    /// A leader holds back, because two forks are tied.
    ReserveTied,
    /// Two small forks are not tied, because of an absent validator's lockouts.
    AbsentLockoutsBreakTie,
    /// A node repairs a block that was announced, and that nobody has voted for.
    UnvotedBlockRepaired,
    /// The threshold at depth five refuses a vote.
    EarlyThresholdRefused,
    /// Alpenglow lengthens a window's timeouts.
    TimeoutsBackedOff,

    // Load.
    /// A batch outlasts its slot, and is recorded ahead of the last tick.
    LateBatchRecorded,
    /// A leader adds no more work, because the followers have yet to confirm its earlier blocks.
    FollowersBehind,

    // Time.
    /// A node's slot clock waits while the machine's clock is stopped.
    MachineClockStopped,
    /// A leader stops the machine's clock for its own block.
    BlockOverdue,
    /// A follower stops the machine's clock to replay a block.
    ReplayOverdue,
    /// A follower that a quorum has left behind does not stop the machine's clock.
    OverdueReplayLeftBehind,
    /// A leader's slot is due before its PoH recorder has made the ticks of the skipped slots.
    SlotAwaitsHashes,
    /// On separate hosts, a window gets extra time because over a third of the stake is late.
    LateStakeAwaited,
    /// A late leader skips its slot, because the cluster has passed it.
    LateLeaderYields,
    /// An Alpenglow node votes for or replays a block below its tip.
    OldBlockLeavesTip,

    // Catching up, and changes of identity.
    /// Only a finalization certificate shows that bulk sync has something to fetch.
    CertificateLeadsSync,
    /// Only a peer's unproven claim shows that.
    ClaimLeadsSync,
    /// A validator takes over the tower of its earlier identity.
    TowerInherited,
    /// An Alpenglow validator's new identity gets the rank of its old one.
    SuccessorRanked,
    /// A temporary node does not lead a slot that the old identity may have led.
    TemporaryNodeSkipsOldSlot,
    /// A temporary node builds on a lighter fork, because its validator cannot leave that fork.
    TemporaryNodeKeepsFork,
}

const _: () = assert!(Mark::ALL.len() <= u64::BITS as usize);

thread_local! {
    static HIT: Cell<Marks> = const { Cell::new(Marks(0)) };
}

impl Mark {
    /// Notes that this branch was taken.
    #[inline]
    pub fn hit(self) {
        HIT.set(HIT.get().with(self));
    }
}

/// A set of marks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Marks(u64);

impl Marks {
    /// This set and one more mark.
    #[must_use]
    pub const fn with(self, mark: Mark) -> Self {
        Self(self.0 | (1 << mark as u32))
    }

    /// The marks that are in either set.
    #[must_use]
    pub const fn union(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    /// Whether the set has this mark.
    #[must_use]
    pub const fn has(self, mark: Mark) -> bool {
        self.0 & (1 << mark as u32) != 0
    }

    /// The marks in the set, in the order of [`Mark::ALL`].
    pub fn iter(self) -> impl Iterator<Item = Mark> {
        Mark::ALL.iter().copied().filter(move |mark| self.has(*mark))
    }
}

impl Serialize for Marks {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.iter())
    }
}

/// Runs `work`, and also returns the marks that it hit on this thread.
///
/// An inner call keeps its marks from an outer one. A rayon worker that waits inside one seed may run another meanwhile.
pub fn collect<T>(work: impl FnOnce() -> T) -> (T, Marks) {
    let outer = HIT.take();
    let result = work();
    (result, HIT.replace(outer))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_collection_has_the_marks_of_its_own_work_and_no_others() {
        Mark::BlockResent.hit();
        let (inner, outer) = collect(|| {
            Mark::ReserveTied.hit();
            let ((), inner) = collect(|| Mark::TowerInherited.hit());
            Mark::BlockOverdue.hit();
            inner
        });

        assert_eq!(Vec::from_iter(inner.iter()), [Mark::TowerInherited]);
        assert_eq!(Vec::from_iter(outer.iter()), [Mark::ReserveTied, Mark::BlockOverdue]);
    }
}
