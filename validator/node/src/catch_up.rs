//! Decides whether a node that trails the cluster's votes is still catching up.
//!
//! A node that is catching up skips its leader slots and does not send stale votes. But the votes ahead may be on a fork
//! that it can never replay, and then the cluster needs its blocks. So the wait lasts only while the gap shrinks, or
//! while a supermajority makes progress without this node.

use super::Node;
use std::time::Duration;
use sundog_types::Now;

/// A node is behind when more than a third of the stake votes this far beyond its highest replayed block.
const BEHIND_SLOTS: u64 = 32;
/// The gap must shrink at least once in this many slots.
const TIMEOUT_SLOTS: u32 = 16;
/// Repair and bulk sync need this long to deliver their first block, however short slots are.
const TIMEOUT_MIN: Duration = Duration::from_secs(3);

/// A node's progress in closing the gap to the cluster's votes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum CatchUp {
    #[default]
    NotBehind,
    /// The smallest gap so far, in slots, and when it was reached.
    Closing { gap: u64, at: Now },
    /// The gap stopped shrinking. This lasts until the gap is closed, since our own new blocks shrink it too.
    TimedOut,
}

impl CatchUp {
    fn next(self, gap: u64, now: Now, timeout: Duration) -> Self {
        match self {
            _ if gap <= BEHIND_SLOTS => Self::NotBehind,
            Self::NotBehind => Self::Closing { gap, at: now },
            Self::Closing { gap: smallest, .. } if gap < smallest => Self::Closing { gap, at: now },
            Self::Closing { at, .. } if now.since(at) >= timeout => Self::TimedOut,
            _ => self,
        }
    }
}

impl Node {
    /// The gap starts at the highest replayed block, not at the reset block: lockouts may keep us on a shorter fork.
    fn gap(&self) -> u64 {
        self.voted_beyond(1).unwrap_or_default().get().saturating_sub(self.slots.highest().get())
    }

    pub(super) fn track_catch_up(&mut self) {
        let timeout = TIMEOUT_MIN.max(self.config.slot * TIMEOUT_SLOTS);
        self.cluster.catch_up = self.cluster.catch_up.next(self.gap(), self.now, timeout);
    }

    /// Whether the node has stopped waiting for the fork ahead, and works on the forks that it has.
    pub(super) fn gave_up_catching_up(&self) -> bool {
        self.cluster.catch_up == CatchUp::TimedOut
            && !self.startup.first_vote.others_advance(self.now, self.config.slot)
            && !self.config.replays_v2_recording
    }

    /// How many slots the node is behind, while it is catching up.
    pub(super) fn slots_behind(&self) -> Option<u64> {
        Some(self.gap()).filter(|gap| *gap > BEHIND_SLOTS && !self.gave_up_catching_up())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Feeds one gap a second, with a timeout of three.
    fn times_out(gaps: &[u64]) -> bool {
        let step = |state: CatchUp, (second, gap): (u64, &u64)| {
            state.next(*gap, Now::default().after(Duration::from_secs(second)), TIMEOUT_MIN)
        };
        (0..).zip(gaps).fold(CatchUp::default(), step) == CatchUp::TimedOut
    }

    #[test]
    fn the_wait_lasts_only_while_the_gap_shrinks() {
        assert!(!times_out(&[900, 900, 900, 800, 800, 800, 700]));
        assert!(times_out(&[40, 40, 40, 40]));
        assert!(times_out(&[40, 50, 45, 41]), "it never got below its first value");
    }

    #[test]
    fn a_new_wait_starts_only_after_the_gap_was_closed() {
        assert!(times_out(&[90, 90, 90, 90, 80, 33]));
        assert!(!times_out(&[90, 90, 90, 90, 32, 90]));
    }
}
