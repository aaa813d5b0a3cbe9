//! Leading under Tower BFT: which block to build on, and which of our slots to lead on it.
//!
//! ```text
//!   the tower chooses a parent -> BuildOn -> plan our next slot -> Prepare -> Begin, or skip the slot and plan again
//! ```
//!
//! A block that was begun is finished, even if the tower would build on another by then: that costs only the rest of
//! its slot, and the block may still win. It is abandoned only when its parent has left the forks.

use super::leader_plan::{Parent, Plan, Stage};
use crate::{
    consensus::{chain_view::ChainView, ports::LeaderStep},
    producer::ports::LeaderSlot,
    slot_clock::lap::ROTATION_SLOTS,
};
use std::time::Duration;
use sundog_marks::Mark;
use sundog_types::{Now, Slot};

/// What the leader needs next.
pub(super) enum Next {
    Step(LeaderStep),
    /// The time of this slot has come. Respond with [`Leader::begin`] or [`Leader::skip`].
    Due(Slot),
}

pub(crate) struct Leader {
    parent: Parent,
    /// The tower's latest choice. It replaces `parent` as soon as no block of ours is in production.
    next_parent: Option<Slot>,
    plan: Option<Plan>,
    /// Set if a new plan is needed, from this slot on.
    plan_from: Option<Slot>,
    /// Whether the next poll compares the plan with the time. A timeout or a new plan sets this. Other inputs do not
    /// begin a slot, because after a stall the previous leader's block may be among the inputs that are still queued.
    is_awake: bool,
    /// The block that the whole cluster has restarted from, if we lead first. Cleared when our slot is due.
    resumed_from: Option<Slot>,
}

impl Leader {
    pub(super) const fn new(root: Slot) -> Self {
        Self {
            parent: Parent {
                slot: root,
                is_ours: false,
            },
            next_parent: Some(root),
            plan: None,
            plan_from: None,
            is_awake: false,
            resumed_from: None,
        }
    }

    /// The block that the tower has chosen, whether or not we build on it yet.
    pub(super) fn chosen(&self, chain: &ChainView<'_>) -> Slot {
        match self.next_parent {
            Some(chosen) if chain.forks.get(chosen).is_some() => chosen,
            Some(_) | None => self.parent.slot,
        }
    }

    /// The parent of our current block, or else of our next one.
    pub(super) fn tip(&self, chain: &ChainView<'_>) -> Slot {
        if chain.producer.is_busy() {
            self.parent.slot
        } else {
            self.chosen(chain)
        }
    }

    pub(crate) const fn build_on(&mut self, parent: Slot) {
        self.next_parent = Some(parent);
    }

    /// Starts again on the tip after the whole cluster has restarted. Only the first leader after the interrupted one
    /// begins at once, because several would fork.
    pub(super) fn resume(&mut self, chain: &ChainView<'_>) {
        let parent = self.tip(chain);
        let mut leaders = (1..=ROTATION_SLOTS).filter_map(|ahead| chain.leaders.leader(parent.saturating_add(ahead)));
        let interrupted = leaders.next();
        let first = leaders.find(|leader| Some(*leader) != interrupted).or(interrupted);

        let we_lead_first = first == Some(chain.config.identity);
        self.resumed_from = if we_lead_first { Some(parent) } else { None };
        self.build_on(parent);
    }

    /// Plans our next slot if none is planned. A dump can free a slot, or bring the parent back.
    pub(super) fn replan(&mut self) {
        if self.plan.is_none() {
            self.plan_from.get_or_insert(self.parent.slot.next());
            self.is_awake = true;
        }
    }

    pub(super) fn postpone(&mut self, delay: Duration) {
        if let Some(plan) = &mut self.plan {
            plan.postpone(delay);
        }
    }

    pub(super) const fn wake(&mut self) {
        self.is_awake = true;
    }

    pub(super) fn poll_timeout(&self, chain: &ChainView<'_>) -> Option<Now> {
        let plan = self.plan?;
        // A slot that waits only for the recorder needs no timer, because each tick wakes the node.
        if chain.is_producing() || self.awaits_hashes_since(chain).is_some() {
            return None;
        }
        match plan.stage {
            Stage::Planned => Some(plan.prepare),
            Stage::Prepared | Stage::Due => Some(plan.start),
        }
    }

    pub(crate) fn planned_slot(&self) -> Option<Slot> {
        self.plan.map(|plan| plan.slot)
    }

    /// When our slot was due, if it waits for the PoH recorder. After a restart of the whole cluster it never does, because
    /// the recorder makes the missing ticks only when the slot begins.
    pub(crate) fn awaits_hashes_since(&self, chain: &ChainView<'_>) -> Option<Now> {
        let plan = self.plan?;
        let is_late = plan.stage == Stage::Due && chain.producer.recorder().is_late_for(plan.slot);
        if is_late && self.resumed_from.is_none() {
            Some(plan.start)
        } else {
            None
        }
    }

    pub(super) fn check_invariants(&self) {
        assert!(
            self.plan.is_none_or(|plan| plan.slot > self.parent.slot),
            "our next slot precedes its parent"
        );
    }

    /// The next step toward our block, if one is due. `is_saving_slots` tells whether we must not build on a given
    /// parent for now, because the leader schedule is about to run out.
    pub(super) fn poll(&mut self, chain: &ChainView<'_>, is_saving_slots: impl FnOnce(Slot) -> bool) -> Option<Next> {
        if chain.producer.is_busy() {
            return None;
        }

        if let Some(slot) = self.next_parent.take()
            && let Some(frozen) = chain.forks.get(slot)
        {
            self.parent = Parent {
                slot,
                is_ours: frozen.mine,
            };
            self.plan_again(slot.next());
            return Some(Next::Step(LeaderStep::BuildOn(slot)));
        }
        if let Some(from) = self.plan_from.take() {
            self.plan = self.make_plan(from, chain);
        }

        if !self.is_awake {
            return None;
        }
        let mut next = None;
        if !chain.is_producing() && !is_saving_slots(self.parent.slot) {
            next = self.follow_plan(chain);
        }
        self.is_awake = next.is_some();
        next
    }

    pub(super) fn begin(&mut self, slot: Slot, chain: &ChainView<'_>) -> LeaderSlot {
        let is_early = self.resumed_from.take() == Some(self.parent.slot);
        // The tower may not build on our block. Then our next slot has the same parent.
        self.plan_again(slot.next());

        let scheduled_end = chain.clock.slot_end(slot).unwrap_or(chain.now);
        LeaderSlot {
            slot,
            parent: self.parent.slot,
            ends: scheduled_end.min(chain.now.after(chain.clock.slot_time())),
            is_early,
        }
    }

    pub(super) const fn skip(&mut self, slot: Slot) {
        self.resumed_from = None;
        self.plan_again(slot.next());
    }

    const fn plan_again(&mut self, from: Slot) {
        self.plan = None;
        self.plan_from = Some(from);
        self.is_awake = true;
    }

    fn make_plan(&self, from: Slot, chain: &ChainView<'_>) -> Option<Plan> {
        if chain.cluster.wait.is_some() {
            return None;
        }
        let plan = Plan::first_from(from, self.parent, chain)?;
        if self.resumed_from == Some(self.parent.slot) {
            Some(plan.without_waiting())
        } else {
            Some(plan)
        }
    }

    /// Moves the plan to its next stage once the time for that has come.
    fn follow_plan(&mut self, chain: &ChainView<'_>) -> Option<Next> {
        let plan = self.plan.as_mut()?;
        let (deadline, next_stage) = match plan.stage {
            Stage::Planned => (plan.prepare, Stage::Prepared),
            Stage::Prepared | Stage::Due => (plan.start, Stage::Due),
        };
        if !chain.now.reached(deadline) {
            return None;
        }
        if chain.forks.get(self.parent.slot).is_none() {
            // The parent was dumped, or another fork was rooted. The tower's next choice makes a new plan.
            self.plan = None;
            return None;
        }

        // The producer prepares a second time at the start of the slot, because the clock may have waited in between.
        let slot = plan.slot;
        if plan.stage != next_stage {
            plan.stage = next_stage;
            return Some(Next::Step(LeaderStep::Prepare {
                slot,
                parent: self.parent.slot,
                lap: plan.lap,
            }));
        }

        if self.awaits_hashes_since(chain).is_some() {
            Mark::SlotAwaitsHashes.hit();
            None
        } else {
            Some(Next::Due(slot))
        }
    }
}
