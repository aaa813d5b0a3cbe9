//! Connects the three parts that lead: consensus says which slot and on which parent, the slot clock says when, and the
//! producer builds the block.

use super::Node;
use crate::{
    consensus::ports::{Input as Consensus, LeaderStep},
    producer::ports::Input as Produce,
    slot_clock::{Continuity, lap::ClockAnchor, stalls::Elapsed, view::Stopped},
};
use sundog_types::Slot;

impl Node {
    /// Takes every step toward our next block that is possible now.
    pub(super) fn lead(&mut self) {
        while let Some(step) = self.with_consensus(crate::consensus::Consensus::poll_leader) {
            match step {
                LeaderStep::BuildOn(parent) => self.build_on(parent),
                LeaderStep::Enter { slot, limit } => {
                    let slot_time = self.bank_forks().root_bank().slot_time(slot).duration;
                    self.clock
                        .start_at(ClockAnchor { slot, at: self.now }, limit, slot_time);
                    self.turbine(sundog_turbine::Input::Tip(slot));
                    self.announce_new_anchor();
                }
                LeaderStep::CatchUp(slots) => {
                    self.clock.catch_up(slots);
                    self.produce(Produce::StopRecorder);
                }
                LeaderStep::Prepare { slot, parent, lap } => {
                    if lap != self.clock.anchor().at {
                        self.clock.restart(lap);
                        self.produce(Produce::StopRecorder);
                    }
                    self.produce(Produce::Prepare { slot, parent });
                }
                LeaderStep::Begin(leader_slot) => {
                    self.produce(Produce::Begin(leader_slot));
                    self.produce(Produce::FirstBatch);
                }
            }
        }
    }

    /// Adds our block to the forks, if it is frozen.
    pub(super) fn complete_our_block(&mut self) {
        let Some(slot) = self.producer.freezing().map(|block| block.slot) else {
            return;
        };
        if self.consensus.defers_our_block(slot, chain_view!(self)) {
            return;
        }
        self.produce(Produce::Complete);
        self.drain();

        // Consensus may choose our block later. The next slot then begins at that moment, as it does on the other nodes.
        if !self.producer.is_busy() && self.tip() != slot {
            self.produce(Produce::StopRecorder);
        }
    }

    /// Runs the slot clock. If it has waited, so does every deadline that is counted in slots.
    pub(super) fn advance_clock(&mut self, passed: Elapsed) {
        let mut stopped = Stopped {
            time: std::mem::take(&mut self.clock_stopped),
            own_work: None,
        };
        if !stopped.time.is_zero() {
            stopped.own_work = self.work_due_before(self.now).map(|work| work.slot);
        }

        let expected = self.consensus.expected(chain_view!(self));
        let delay = self.clock.advance(passed, stopped, &expected, clock_view!(self));
        if delay.is_zero() {
            return;
        }

        self.consensus(Consensus::ClockWaited(delay));
        self.produce(Produce::ClockWaited);
        self.gulfstream.postpone_expiry(delay);
        self.announce_leaders(self.clock_slot(self.now));
    }

    fn build_on(&mut self, parent: Slot) {
        let parent = self
            .replayer
            .forks()
            .get(parent)
            .expect("consensus builds on a frozen block");
        let continuity = self.producer.recorder().continuity(parent);
        self.clock
            .start_after(&parent.bank, parent.mine, continuity, clock_view!(self));

        if continuity != Continuity::InStep {
            self.produce(Produce::StopRecorder);
        }
        self.announce_new_anchor();
    }

    /// Tells Gulf Stream that the clock has a new anchor, and so may have jumped past our slots.
    fn announce_new_anchor(&mut self) {
        self.announce_leaders(self.clock_slot(self.now));
        self.gulfstream(sundog_gulfstream::Input::ForwardLeftovers);
    }
}
