//! What must recover once all faults are over, and by when.

use sundog_types::Slot;

/// All nodes must have a new root within this many slots after the longest lockout that keeps them apart.
pub(super) const SLOTS_MORE: u64 = 64;

/// Lockouts created after the faults prolong the wait by at most this many slots. No deeper one keeps nodes apart.
pub(super) const LONGEST_SLOTS: u64 = 1 << 9;

/// Stalls that come and go prolong the wait up to this many slots after the faults.
pub(super) const STALLS_MAX_SLOTS: u64 = 4 * LONGEST_SLOTS;

/// Slots between two checks of the lockouts.
pub(super) const LOOKED_SLOTS: u32 = 4;

/// How a cluster recovered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Recovery {
    /// The newest root of any node when the faults were over.
    pub root: Slot,
    /// Slots until every running node had a newer root, or `None` if that never happened.
    pub slots: Option<u64>,
    /// How many slots the longest lockout still had to run, counted from the slot that the slowest node had reached.
    /// Only votes above the newest common block count: the newest that every node had voted for, directly or through a
    /// descendant.
    pub promised: u64,
    /// The same, counted from the end of the faults and including lockouts created since. A node that does not know yet
    /// that the faults are over may vote on its own fork once more, which doubles its lockout (tools/sim/README.md).
    pub promised_since: u64,
}

impl Recovery {
    /// Slots that recovery was allowed to take.
    #[must_use]
    pub const fn allowed(&self) -> u64 {
        self.promised + SLOTS_MORE
    }

    /// Slots after which nothing explains the lack of a new root.
    #[must_use]
    pub(crate) const fn explained(&self) -> u64 {
        self.promised_since + SLOTS_MORE
    }

    /// Whether the new root came in time.
    #[must_use]
    pub fn in_time(&self) -> bool {
        self.slots.is_some_and(|slots| slots <= self.allowed())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_root_is_in_time_until_64_slots_after_the_longest_lockout() {
        let came = |slots| {
            Recovery {
                root: Slot::new(9),
                slots,
                promised: 30,
                promised_since: 50,
            }
            .in_time()
        };
        assert_eq!(
            [Some(1), Some(94), Some(95), None].map(came),
            [true, true, false, false]
        );
    }
}
