//! How long a node on its own host waits for a leader's window (protocol/poh.md#slow-blocks).
//!
//! Every leader gets the same extra time, whatever it sends. That time is set by the lateness that over a third of the
//! stake has shown, so a smaller group cannot raise it. Silence is not lateness, so stake that stays offline or cut off
//! does not raise it either.
//!
//! A leader's *lateness* is how much longer than a slot its blocks take, apart from their time in transit. The extra
//! time for each window is the *allowance*.

use std::{cmp::Reverse, time::Duration};
use sundog_types::{
    Now, Pubkey, Slot, StakeThreshold,
    bounded::{BoundedMap, Evict},
    compact::CompactSort,
    schedule::LEADER_WINDOW_SLOTS,
    stakes::EpochStakes,
};

/// From one window to its next, a leader's lateness grows or shrinks by at most this factor. One long pause in the middle
/// of a block then does not slow the cluster for long.
const CHANGE_FACTOR_MAX: u32 = 4;
/// The most that a punctual leader's first late window counts for. Any outage makes one, and afterward every window of an
/// offline leader costs the whole allowance.
const FIRST_STEP_SLOTS: u32 = 2;
/// A window gets twice the lateness of each of its blocks. The margin covers the handover from the previous leader, which
/// cannot be measured, because either of the two could make the other look late.
const BLOCKS_ALLOWED: u32 = 2 * LEADER_WINDOW_SLOTS as u32;
/// The protocols' own timeouts already allow a window this many slots.
const MARGIN_SLOTS: u32 = 2;
/// Any node in the Turbine tree can hold shreds back for this long before repair begins.
const RELAY_TIME: Duration = Duration::from_millis(150);
/// Repair takes up to this long for shreds that an offline node should have retransmitted, which is not their leader's
/// fault.
const REPAIR_TIME: Duration = Duration::from_millis(500);
/// A leader that makes no more blocks stops counting after this long, plus [`MEMORY_WINDOWS`] windows as late as its own.
const MEMORY: Duration = Duration::from_secs(300);
const MEMORY_WINDOWS: u32 = 64;
/// The most late leaders that are kept. Any others count as punctual.
const LEADERS_MAX: usize = sundog_gulfstream::VOTERS_MAX;
/// The most blocks whose time of freezing is kept. A child of an older one counts from its first shred.
const BLOCKS_MAX: usize = 64;

/// A block that has just been frozen.
pub(crate) struct TimedBlock<'a> {
    pub(crate) slot: Slot,
    pub(crate) parent: Slot,
    pub(crate) leader: Pubkey,
    /// The time since its first shred arrived, or since we began to produce it.
    pub(crate) took: Duration,
    pub(crate) was_repaired: bool,
    /// This node's time since its start, less its stalls.
    pub(crate) running_time: Duration,
    pub(crate) stakes: &'a EpochStakes,
}

#[derive(Clone, Copy, Default)]
struct Lateness {
    /// The leader's newest window that has a block.
    window: u64,
    /// The leader's lateness before that window.
    before: Duration,
    /// Its lateness including that window's blocks so far.
    current: Duration,
    noted: Now,
}

/// When a block was frozen, by both of the node's clocks.
#[derive(Clone, Copy)]
struct FrozenAt {
    now: Now,
    running_time: Duration,
}

pub(super) struct LateLeaders {
    leaders: BoundedMap<Pubkey, Lateness>,
    frozen: BoundedMap<Slot, FrozenAt>,
    allowance: Duration,
}

impl Default for LateLeaders {
    fn default() -> Self {
        Self {
            leaders: BoundedMap::new(LEADERS_MAX, Evict::Highest),
            frozen: BoundedMap::new(BLOCKS_MAX, Evict::Lowest),
            allowance: Duration::ZERO,
        }
    }
}

impl LateLeaders {
    /// How long the clock may stand still in each leader window.
    pub(super) const fn allowance(&self) -> Duration {
        self.allowance
    }

    pub(super) fn note_block(&mut self, now: Now, block: &TimedBlock<'_>, slot_time: Duration) {
        let took = self.time_attributed_to_leader(now, block);
        let frozen_at = FrozenAt {
            now,
            running_time: block.running_time,
        };
        self.frozen.insert(block.slot, frozen_at);

        // Lateness within the protocols' margin can never add to the allowance.
        let ignored = slot_time * MARGIN_SLOTS / BLOCKS_ALLOWED;
        let relaying = if block.was_repaired { REPAIR_TIME } else { RELAY_TIME };
        let late = took.saturating_sub(slot_time + relaying);
        if late > ignored || self.leaders.contains_key(&block.leader) {
            self.note_lateness(now, block, late, slot_time);
        }
        self.leaders.retain(|_, leader| {
            leader.current > ignored && now.since(leader.noted) < MEMORY + leader.current * MEMORY_WINDOWS
        });

        let needed = self.common_lateness(block.stakes) * BLOCKS_ALLOWED;
        self.allowance = needed.saturating_sub(slot_time * MARGIN_SLOTS);
    }

    /// The part of a block's time that its leader is responsible for, which excludes this node's own stalls.
    fn time_attributed_to_leader(&self, now: Now, block: &TimedBlock<'_>) -> Duration {
        let Some(parent) = self.frozen.get(&block.parent) else {
            return block.took;
        };
        let since_parent = block.running_time.saturating_sub(parent.running_time);

        // The leader is responsible for the time before a block's first shred only within its window, and only if that
        // shred was not lost.
        let continues_window =
            block.parent.next() == block.slot && !block.slot.get().is_multiple_of(LEADER_WINDOW_SLOTS);
        if continues_window && !block.was_repaired {
            return since_parent;
        }
        let stalled = now.since(parent.now).saturating_sub(since_parent);
        since_parent.min(block.took.saturating_sub(stalled))
    }

    fn note_lateness(&mut self, now: Now, block: &TimedBlock<'_>, late: Duration, slot_time: Duration) {
        let Some(leader) = self.leaders.get_or_insert_with(block.leader, Lateness::default) else {
            return;
        };
        let window = block.slot.get() / LEADER_WINDOW_SLOTS;
        if window > leader.window {
            *leader = Lateness {
                window,
                before: leader.current,
                current: leader.current / CHANGE_FACTOR_MAX,
                noted: now,
            };
        }

        let limit = (slot_time * FIRST_STEP_SLOTS).max(leader.before * CHANGE_FACTOR_MAX);
        leader.current = leader.current.max(late.min(limit));
        leader.noted = now;
    }

    /// The greatest lateness that over a third of the stake has reached.
    fn common_lateness(&self, stakes: &EpochStakes) -> Duration {
        if self.leaders.is_empty() {
            return Duration::ZERO;
        }

        let by_node = stakes.by_node();
        let mut late = Vec::new();
        for (leader, lateness) in self.leaders.iter() {
            let stake = by_node.get(leader).copied().unwrap_or_default();
            late.push((Reverse(lateness.current), stake));
        }
        late.compact_sort();

        let mut late_stake = 0;
        for (Reverse(lateness), stake) in late {
            late_stake += u128::from(stake);
            if StakeThreshold::OverOneThird.is_met(late_stake, stakes.total()) {
                return lateness;
            }
        }
        Duration::ZERO
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_types::stakes::VoteStake;

    const SLOT: Duration = Duration::from_millis(400);

    struct Cluster {
        late: LateLeaders,
        stakes: EpochStakes,
        now: Now,
        slot: Slot,
        needs_repair: bool,
    }

    fn key(number: usize) -> Pubkey {
        Pubkey::try_from([number.to_be_bytes(); 4].concat()).expect("32 bytes")
    }

    impl Cluster {
        fn new(stakes: &[u64]) -> Self {
            let voter = |(number, stake): (usize, &u64)| {
                (
                    key(number),
                    VoteStake {
                        node: key(number),
                        authorized_voter: key(number),
                        stake: *stake,
                    },
                )
            };
            let stakes = EpochStakes {
                by_vote_account: stakes.iter().enumerate().map(voter).collect(),
            };
            Self {
                late: LateLeaders::default(),
                stakes,
                now: Now::default(),
                slot: Slot::ZERO,
                needs_repair: false,
            }
        }

        /// Adds a window whose only block is `late_ms` late. Returns the allowance in milliseconds.
        fn window(&mut self, leader: usize, late_ms: u64) -> u128 {
            let took = SLOT + RELAY_TIME + Duration::from_millis(late_ms);
            let parent = self.slot;
            self.slot = parent.saturating_add(LEADER_WINDOW_SLOTS);
            self.now = self.now.after(took);
            let leader = key(leader);
            let stakes = &self.stakes;
            let running_time = self.now.since(Now::default());
            let block = TimedBlock {
                slot: self.slot,
                parent,
                leader,
                took,
                was_repaired: self.needs_repair,
                running_time,
                stakes,
            };
            self.late.note_block(self.now, &block, SLOT);
            self.late.allowance().as_millis()
        }
    }

    #[test]
    fn a_third_of_the_stake_gets_no_extra_time_however_late_it_is() {
        let mut cluster = Cluster::new(&[4, 1, 1]);
        for _ in 0..10 {
            assert_eq!([1, 2].map(|leader| cluster.window(leader, 20_000)), [0, 0]);
        }
    }

    #[test]
    fn a_minority_cannot_raise_the_allowance_beyond_what_another_leader_needed() {
        let mut cluster = Cluster::new(&[60, 30, 10]);
        cluster.window(1, 20_000);
        assert_eq!(cluster.window(2, 300), 8 * 300 - 800);
        assert_eq!(cluster.window(1, 20_000), 8 * 300 - 800);
    }

    #[test]
    fn the_allowance_grows_until_it_covers_the_blocks_and_shrinks_afterward() {
        let mut cluster = Cluster::new(&[1]);
        assert_eq!(
            [20_000; 4].map(|ms| cluster.window(0, ms)),
            [5_600, 24_800, 101_600, 159_200]
        );
        assert_eq!([0; 4].map(|ms| cluster.window(0, ms)), [39_200, 9_200, 1_700, 0]);
        assert!(cluster.late.leaders.is_empty());
    }

    #[test]
    fn a_block_is_not_late_by_the_time_that_it_waited_for_its_parent() {
        let mut cluster = Cluster::new(&[1]);
        cluster.window(0, 0);
        let parent = cluster.slot;
        let took = Duration::from_secs(60);
        let stakes = &cluster.stakes;
        let running_time = cluster.now.after(SLOT).since(Now::default());
        let block = TimedBlock {
            slot: parent.next(),
            parent,
            leader: key(0),
            took,
            was_repaired: false,
            running_time,
            stakes,
        };
        cluster.late.note_block(cluster.now.after(SLOT), &block, SLOT);
        assert_eq!(cluster.late.allowance(), Duration::ZERO);
    }

    #[test]
    fn a_stall_of_this_node_makes_no_leader_late() {
        for slots_after_parent in [1, LEADER_WINDOW_SLOTS] {
            let mut cluster = Cluster::new(&[1]);
            cluster.window(0, 0);
            let took = SLOT + Duration::from_secs(5);
            let block = TimedBlock {
                slot: cluster.slot.saturating_add(slots_after_parent),
                parent: cluster.slot,
                leader: key(0),
                took,
                was_repaired: false,
                running_time: cluster.now.after(SLOT).since(Now::default()),
                stakes: &cluster.stakes,
            };
            cluster.late.note_block(cluster.now.after(took), &block, SLOT);
            assert_eq!(cluster.late.allowance(), Duration::ZERO);
        }
    }

    #[test]
    fn a_round_of_repair_does_not_make_a_leader_late() {
        let mut cluster = Cluster::new(&[1]);
        cluster.needs_repair = true;
        assert_eq!([350, 1_350].map(|ms| cluster.window(0, ms)), [0, 5_600]);
    }

    #[test]
    fn a_late_leader_that_has_left_is_forgotten() {
        let mut cluster = Cluster::new(&[1, 1]);
        assert_eq!(
            [(0, 1_000), (1, 0)].map(|(leader, ms)| cluster.window(leader, ms)),
            [5_600, 5_600]
        );
        cluster.now = cluster.now.after(MEMORY + Duration::from_secs(64));
        assert_eq!(cluster.window(1, 0), 0);
    }

    #[test]
    fn full_tables_take_no_more_leaders_and_forget_the_oldest_blocks() {
        let mut cluster = Cluster::new(&[1]);
        for leader in 1..=LEADERS_MAX {
            let lateness = Lateness {
                current: Duration::from_secs(60),
                ..Lateness::default()
            };
            cluster.late.leaders.insert(key(leader), lateness);
        }
        for _ in 0..=BLOCKS_MAX {
            cluster.window(LEADERS_MAX + 1, 1_000);
        }
        assert_eq!(
            (cluster.late.leaders.len(), cluster.late.frozen.len()),
            (LEADERS_MAX, BLOCKS_MAX)
        );
        assert!(!cluster.late.frozen.contains_key(&Slot::new(LEADER_WINDOW_SLOTS)));
    }
}
