//! When our leader slots may begin: the grace period for the previous leader, and the wait after a start until one of
//! our votes has landed.

use std::time::Duration;
use sundog_types::{
    Now, Pubkey, Slot,
    schedule::{LEADER_WINDOW_SLOTS, Leaders},
};

/// Within this many slots some leader is online, if more than a third of the stake is.
pub(crate) const ROTATION_SLOTS: u64 = 32;
/// A block farther than this from the root holds only votes, so that others catch up cheaply, and so that there is room
/// for the votes that move the root at last (protocol/votes.md#levels).
const VOTE_ONLY_BEYOND: u64 = 400;
/// If the others' votes have not moved for this many slots, the cluster stands still and does not go on without this
/// node.
const STILL_SLOTS: u32 = 32;

/// A block above this slot holds only votes.
pub(crate) const fn vote_only_above(root: Slot) -> Slot {
    root.saturating_add(VOTE_ONLY_BEYOND)
}

/// How many half slots of grace the previous leader gets. They count from the beginning of `first`, the first own slot
/// after the block that is built on. There are as many as there are own slots in a row, at most four
/// (protocol/poh.md#grace). There are none if the block built on is the previous leader's last one, is not near, or is
/// this node's own.
pub(super) fn grace_halves(leaders: &Leaders, me: &Pubkey, reset: (Slot, bool), first: Slot) -> u32 {
    let (reset, mine) = reset;
    let near = reset.next() < first && first.get() <= reset.get() + LEADER_WINDOW_SLOTS;
    let others = (first.get().saturating_sub(LEADER_WINDOW_SLOTS)..first.get())
        .rev()
        .map(Slot::new);
    let last_of_another = others.into_iter().find(|slot| leaders.leader(*slot) != Some(*me));
    if mine || !near || last_of_another == Some(reset) {
        return 0;
    }
    let row = (0..LEADER_WINDOW_SLOTS).take_while(|next| leaders.leader(first.saturating_add(*next)) == Some(*me));
    u32::try_from(row.count()).expect("at most four")
}

/// Whether this node's votes land. This is checked once after a start: a node that receives nothing, sends nothing or
/// is far behind makes no block while the cluster goes on without it (protocol/votes.md#levels). By the protocol the
/// vote must be rooted, and the operator says when a whole cluster is started. Here the vote only has to be in a block,
/// and the node sees for itself whether the cluster stands still.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct FirstVote {
    /// Whether a vote of this run is in a block.
    pub(super) landed: bool,
    /// The first vote of this run.
    pub(super) cast: Option<Slot>,
    /// The newest slot that was on disk at the start.
    stored: Slot,
    /// The slot that more than two thirds of the stake vote for, without this node, and when it last moved.
    others: Option<(Slot, Now)>,
}

impl FirstVote {
    pub(super) fn after(root: Slot) -> Self {
        Self {
            stored: root,
            ..Self::default()
        }
    }

    /// Notes that something of this slot was on disk at the start.
    pub(super) fn was_stored(&mut self, slot: Slot) {
        self.stored = self.stored.max(slot);
    }

    /// Notes the slot that the others vote for.
    pub(super) fn others_voted(&mut self, now: Now, voted: Slot) {
        if self.others.is_none_or(|(before, _)| voted > before) {
            self.others = Some((voted, now));
        }
    }

    /// The vote to look for in the bank of `slot`, or a newer one, if the node still waits for one to land.
    pub(super) fn looks_for(&self, slot: Slot) -> Option<Slot> {
        self.cast.filter(|_| !self.landed && slot > self.stored)
    }

    /// Whether our leader slot is skipped: the others voted beyond all that was on disk here, they still vote on, and
    /// no vote of this run has landed.
    pub(super) fn waits(&self, now: Now, slot: Duration) -> bool {
        !self.landed && self.others_advance(now, slot)
    }

    /// Whether a supermajority is making progress without this node.
    pub(super) fn others_advance(&self, now: Now, slot: Duration) -> bool {
        self.others
            .is_some_and(|(voted, at)| voted > self.stored && now.since(at) < slot * STILL_SLOTS)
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
    fn takes_over(leaders: &Leaders, me: &Pubkey) -> Slot {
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
        let (leaders, me) = (leaders(), key(1));
        let first = takes_over(&leaders, &me);
        let on = |below: u64, mine| grace_halves(&leaders, &me, (first.saturating_sub(below), mine), first);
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
        let (leaders, me) = (leaders(), key(1));
        let own = |slot: u64| leaders.leader(Slot::new(slot)) == Some(me);
        let mut windows = (8..8_000).step_by(4);
        let alone = windows
            .find(|slot| own(*slot) && !own(slot - 4) && !own(slot + 4))
            .expect("a single window");
        for (taken, halves) in [(1, 3), (2, 2), (3, 1)] {
            // The first slots were made on another block; the leader before comes late with a block of its own.
            let first = Slot::new(alone + taken);
            assert_eq!(
                grace_halves(&leaders, &me, (Slot::new(alone - 1), false), first),
                0,
                "its last one"
            );
            let reset = (Slot::new(alone - 1 - (3 - taken).min(1)), false);
            let near = first.get() <= reset.0.get() + 4 && reset.0.get() != alone - 1;
            assert_eq!(
                grace_halves(&leaders, &me, reset, first),
                if near { halves } else { 0 },
                "{taken} taken"
            );
        }
    }

    #[test]
    fn beyond_four_hundred_slots_from_the_root_a_block_holds_votes_alone() {
        let root = Slot::new(1_000);
        assert_eq!(
            [1_001, 1_400, 1_401].map(|slot| Slot::new(slot) > vote_only_above(root)),
            [false, false, true]
        );
    }

    #[test]
    fn a_node_whose_vote_has_not_landed_waits_while_the_others_go_on() {
        let start = Now { mono_us: 0, unix_ms: 0 };
        let mut first = FirstVote::default();
        assert!(!first.waits(start, SLOT), "nobody votes");
        first.was_stored(Slot::new(90));
        first.others_voted(start, Slot::new(90));
        assert!(
            !first.waits(start, SLOT),
            "all stopped together: what they voted for was on disk here"
        );
        first.others_voted(start.after(SLOT), Slot::new(120));
        assert!(first.waits(start.after(SLOT), SLOT), "they went on");
        assert!(!first.waits(start.after(SLOT * 33), SLOT), "and stopped");

        first.others_voted(start.after(SLOT * 40), Slot::new(160));
        assert_eq!(first.looks_for(Slot::new(161)), None, "nothing was voted for yet");
        first.cast = Some(Slot::new(158));
        assert_eq!(
            first.looks_for(Slot::new(90)),
            None,
            "what was there before shows nothing"
        );
        assert_eq!(first.looks_for(Slot::new(161)), Some(Slot::new(158)));
        first.landed = true;
        assert_eq!(
            (
                first.looks_for(Slot::new(162)),
                first.waits(start.after(SLOT * 40), SLOT)
            ),
            (None, false)
        );
    }
}
