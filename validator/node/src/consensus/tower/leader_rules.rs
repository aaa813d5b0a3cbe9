//! When our leader slots may begin: the grace period for the previous leader, and the wait after a start until one of
//! our votes has landed.

use std::time::Duration;
use sundog_types::{
    Now, Pubkey, Slot,
    schedule::{LEADER_WINDOW_SLOTS, Leaders},
};

/// A block farther than this from the root holds only votes. That lets others catch up cheaply, and leaves room for the
/// votes that will move the root (protocol/tower.md#levels).
const VOTE_ONLY_BEYOND: u64 = 400;
/// If the other validators' votes have not advanced for this many slots, the cluster is stalled without this node.
const STALLED_SLOTS: u32 = 32;

/// A block above this slot holds only votes.
pub(crate) const fn vote_only_above(root: Slot) -> Slot {
    root.saturating_add(VOTE_ONLY_BEYOND)
}

/// The previous leader's grace period, in half slots (protocol/poh.md#grace).
///
/// It counts from the start of `first`, our first slot after `parent`, and is one half slot for each of our consecutive
/// slots, at most four. There is none if the parent is ours, is the previous leader's last block, or is more than a
/// window back.
pub(super) fn grace_half_slots(leaders: &Leaders, me: &Pubkey, parent: Slot, is_parent_ours: bool, first: Slot) -> u32 {
    let is_ours = |slot: Slot| leaders.leader(slot) == Some(*me);
    let is_short_gap = parent.next() < first && first.get() <= parent.get() + LEADER_WINDOW_SLOTS;
    let preceding = first.get().saturating_sub(LEADER_WINDOW_SLOTS)..first.get();
    let previous_leaders_last = preceding.map(Slot::new).rfind(|slot| !is_ours(*slot));
    if is_parent_ours || !is_short_gap || previous_leaders_last == Some(parent) {
        return 0;
    }

    let consecutive = (0..LEADER_WINDOW_SLOTS).take_while(|ahead| is_ours(first.saturating_add(*ahead)));
    u32::try_from(consecutive.count()).expect("at most four")
}

/// Tracks whether a vote of this node has landed since it started (protocol/tower.md#levels).
///
/// A node that receives nothing, sends nothing or is far behind must not lead while the cluster advances without it.
/// Agave requires a rooted vote, and its operator waives that when a whole cluster starts. Here the vote only has to be
/// in a block, and the node detects a stalled cluster itself.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct FirstVote {
    /// Whether a vote of this run is in a block.
    pub(super) landed: bool,
    /// The first vote of this run.
    pub(super) cast: Option<Slot>,
    /// The newest slot that was on disk at the start.
    stored: Slot,
    /// The highest slot that more than two thirds of the stake, not counting ours, have voted for, and when it last
    /// rose.
    others: Option<(Slot, Now)>,
}

impl FirstVote {
    pub(super) fn after(root: Slot) -> Self {
        Self {
            stored: root,
            ..Self::default()
        }
    }

    /// Notes that shreds of this slot were on disk at the start.
    pub(super) fn was_stored(&mut self, slot: Slot) {
        self.stored = self.stored.max(slot);
    }

    /// Notes the slot that the others vote for.
    pub(super) fn others_voted(&mut self, now: Now, voted: Slot) {
        if self.others.is_none_or(|(before, _)| voted > before) {
            self.others = Some((voted, now));
        }
    }

    /// Our first vote, if we should look for it in the bank of `slot`. A newer vote of ours counts too.
    pub(super) fn awaited_vote(&self, slot: Slot) -> Option<Slot> {
        if self.landed || slot <= self.stored {
            return None;
        }
        self.cast
    }

    /// Whether to skip our leader slot, because none of our votes has landed and the cluster advances without us.
    pub(super) fn must_wait(&self, now: Now, slot_time: Duration) -> bool {
        !self.landed && self.others_advance(now, slot_time)
    }

    /// Whether a supermajority is making progress without this node.
    pub(super) fn others_advance(&self, now: Now, slot_time: Duration) -> bool {
        let Some((voted, advanced_at)) = self.others else {
            return false;
        };
        // Votes for slots that we had stored may date from before a restart of the whole cluster.
        voted > self.stored && now.since(advanced_at) < slot_time * STALLED_SLOTS
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{collections::BTreeMap, sync::Arc};
    use sundog_types::{
        Epoch,
        schedule::{EpochSchedule, LeaderSchedule},
        stakes::{EpochStakes, VoteStake},
    };

    const SLOT: Duration = Duration::from_millis(400);

    fn key(number: u8) -> Pubkey {
        Pubkey::new_from_array([number; 32])
    }

    /// Two nodes of equal stake.
    fn leaders() -> Leaders {
        let voter = |number: u8| {
            (
                key(number),
                VoteStake {
                    node: key(number),
                    authorized_voter: key(number),
                    stake: 1,
                },
            )
        };
        let stakes = EpochStakes {
            by_vote_account: BTreeMap::from([voter(1), voter(2)]),
        };
        let mut leaders = Leaders::new(EpochSchedule::custom(8_192, 8_192, false));
        leaders.insert(Arc::new(LeaderSchedule::new(Epoch::ZERO, 8_192, &stakes)));
        leaders
    }

    /// The first slot of a window of `me` that follows the other node's window.
    fn first_slot_after_handover(leaders: &Leaders, me: &Pubkey) -> Slot {
        let own = |slot: u64| leaders.leader(Slot::new(slot)) == Some(*me);
        let mut windows = (8..8_000).step_by(4);
        Slot::new(
            windows
                .find(|slot| own(*slot) && !own(slot - 4))
                .expect("two take turns"),
        )
    }

    #[test]
    fn grace_ticks_go_only_to_a_leader_whose_blocks_may_still_arrive() {
        let leaders = leaders();
        let me = key(1);
        let first = first_slot_after_handover(&leaders, &me);
        let on = |below: u64, mine| grace_half_slots(&leaders, &me, first.saturating_sub(below), mine, first);
        assert_eq!(on(1, false), 0, "it has finished");
        assert_eq!(
            [2, 3, 4].map(|below| on(below, false)),
            [4, 4, 4],
            "its last blocks may be on their way"
        );
        assert_eq!(
            [2, 3, 4].map(|below| on(below, true)),
            [0, 0, 0],
            "nobody is waited for on our block"
        );
        assert_eq!(
            [5, 6, 400].map(|below| on(below, false)),
            [0, 0, 0],
            "it made nothing at all"
        );
    }

    #[test]
    fn the_grace_period_is_at_most_half_of_the_remaining_leader_window() {
        let leaders = leaders();
        let me = key(1);
        let own = |slot: u64| leaders.leader(Slot::new(slot)) == Some(me);
        let mut windows = (8..8_000).step_by(4);
        let alone = windows
            .find(|slot| own(*slot) && !own(slot - 4) && !own(slot + 4))
            .expect("a single window");
        for (taken, halves) in [(1, 3), (2, 2), (3, 1)] {
            // Our first slots were built on another block, and then the previous leader's block arrives late.
            let first = Slot::new(alone + taken);
            assert_eq!(
                grace_half_slots(&leaders, &me, Slot::new(alone - 1), false, first),
                0,
                "its last one"
            );
            let parent = Slot::new(alone - 1 - (3 - taken).min(1));
            let near = first.get() <= parent.get() + 4 && parent.get() != alone - 1;
            assert_eq!(
                grace_half_slots(&leaders, &me, parent, false, first),
                if near { halves } else { 0 },
                "{taken} taken"
            );
        }
    }

    #[test]
    fn blocks_more_than_400_slots_above_the_root_are_vote_only() {
        let root = Slot::new(1_000);
        assert_eq!(
            [1_001, 1_400, 1_401].map(|slot| Slot::new(slot) > vote_only_above(root)),
            [false, false, true]
        );
    }

    #[test]
    fn a_node_without_a_landed_vote_does_not_lead_while_the_cluster_advances() {
        let start = Now { mono_us: 0, unix_ms: 0 };
        let mut first = FirstVote::default();
        assert!(!first.must_wait(start, SLOT), "nobody votes");
        first.was_stored(Slot::new(90));
        first.others_voted(start, Slot::new(90));
        assert!(
            !first.must_wait(start, SLOT),
            "all stopped together: what they voted for was on disk here"
        );
        first.others_voted(start.after(SLOT), Slot::new(120));
        assert!(first.must_wait(start.after(SLOT), SLOT), "they went on");
        assert!(!first.must_wait(start.after(SLOT * 33), SLOT), "and stopped");

        first.others_voted(start.after(SLOT * 40), Slot::new(160));
        assert_eq!(first.awaited_vote(Slot::new(161)), None, "nothing was voted for yet");
        first.cast = Some(Slot::new(158));
        assert_eq!(
            first.awaited_vote(Slot::new(90)),
            None,
            "what was there before shows nothing"
        );
        assert_eq!(first.awaited_vote(Slot::new(161)), Some(Slot::new(158)));
        first.landed = true;
        assert_eq!(
            (
                first.awaited_vote(Slot::new(162)),
                first.must_wait(start.after(SLOT * 40), SLOT)
            ),
            (None, false)
        );
    }
}
