//! The end of a run: recovery, `always` rules that have no verdict yet, and the check for a halt.

use super::{PATIENCE_SLOTS, Run};
use crate::{Broken, NO_HALT, Period, Rule, Verdict, check::SLOTS_MAX, measures::Gauge};
use std::time::Duration;
use sundog_faults::{Act, FaultCommand, Timers};
use sundog_reports::telemetry::{Batch, Cause};

/// A halt that is expected or certain is reported after so many slots without a confirmed block.
const STALL_SLOTS: u64 = 64;
/// Votes cast before the last fault took effect can still confirm so many slots.
const IN_FLIGHT_SLOTS: u64 = 2;

impl Run<'_> {
    /// Ends all faults and waits for a new root. Returns `false` if the cluster has halted instead.
    pub(super) fn recover(&mut self, rule: &Rule) -> Result<bool, Broken> {
        self.timers = Timers::default();
        self.act(&FaultCommand::Heal, None)?;
        if self.facts.running().len() < self.failed.len() {
            self.gauge.faults_changed();
        }
        for verb in
            (0..self.failed.len()).flat_map(|node| [Act::Pause, Act::Kill].map(|act| FaultCommand::Act(node, act)))
        {
            self.undo(&verb)?;
        }
        let began = self.facts.stage.now();
        if let Some(judged) = self.facts.stage.recover() {
            self.review(began)?;
            return self.look().and(judged);
        }
        match self.wait_for(rule) {
            Err(broken) if broken.rule == rule.to_string() && !self.confirms_within(STALL_SLOTS)? => Ok(false),
            waited => waited.map(|()| true),
        }
    }

    /// Checks the `always` rules against the notes of a period in which the stage ran by itself.
    fn review(&mut self, began: Duration) -> Result<(), Broken> {
        let mut first_ms = None;
        loop {
            let batch = self.facts.stage.wait(Duration::ZERO)?;
            let step_ms = (self.scenario.cluster.slot_ms / 4).max(1);
            for notes in batch.notes.chunk_by(|a, b| a.at / step_ms == b.at / step_ms) {
                let passed = Duration::from_millis(notes[0].at.saturating_sub(*first_ms.get_or_insert(notes[0].at)));
                let now = (began + passed).clamp(self.clock.mark.1, self.facts.stage.now());
                self.take(Batch {
                    about: batch.about.clone(),
                    notes: notes.to_vec(),
                    ..batch
                })?;
                self.clock.advance(self.facts.clock(), now, self.scenario.slot());
                self.check_always()?;
            }
            if !batch.more {
                return Ok(());
            }
        }
    }

    /// Gives each `always` rule its verdict. A run that was too short to check one goes on until it can.
    pub(super) fn settle_always(&mut self) -> Result<(), Broken> {
        while self.always.iter().any(|always| always.is_pending(self.clock.slot)) {
            self.look()?;
        }
        // No time may have passed since the last step.
        self.check_always()?;
        for always in std::mem::take(&mut self.always) {
            if !always.has_held {
                return Err(Broken::unchecked(
                    always.rule,
                    self.facts.missing_evidence(always.rule).unwrap_or("no data"),
                ));
            }
            self.report.note(&always.rule.to_string(), Verdict::Held);
        }
        Ok(())
    }

    /// Checks that the cluster still confirms and finalizes blocks, with the faults that the steps have left in place.
    pub(super) fn check_progress(&mut self) -> Result<(), Broken> {
        let is_expected = self.scenario.expects_halt();
        let mut confirms = self.confirms_within(STALL_SLOTS)?;
        if !confirms && !is_expected && self.may_resume() {
            self.log(format!(
                "nothing is confirmed; waiting up to {PATIENCE_SLOTS} slots for lockouts to expire"
            ));
            confirms = self.confirms_within(PATIENCE_SLOTS)?;
        }
        if !confirms {
            return self
                .halted(is_expected, "")
                .map_err(|broken| Broken::new(NO_HALT, broken.why));
        }
        if !self.finalizes_within(if is_expected { STALL_SLOTS } else { PATIENCE_SLOTS })? {
            let detail = format!(", but nothing was finalized after slot {}", self.finalized());
            return self
                .halted(is_expected, &detail)
                .map_err(|broken| Broken::new(NO_HALT, broken.why));
        }
        self.report.note(NO_HALT, Verdict::Held);
        Ok(())
    }

    /// Waits for a new root if finalization has stalled, or if the stage has yet to show that it can finalize.
    fn finalizes_within(&mut self, slots: u64) -> Result<bool, Broken> {
        let before = self.finalized();
        let is_unproven = before == 0 && self.facts.stage.runs_in_real_time();
        if !is_unproven && !self.glance.diagnosis().has(Cause::NoProgress) {
            return Ok(true);
        }
        self.log(format!("waiting up to {slots} slots for a block to be finalized"));
        let end = self.clock.slot + slots;
        while self.finalized() <= before && self.clock.slot < end {
            self.look()?;
        }
        Ok(self.finalized() > before)
    }

    fn finalized(&self) -> u64 {
        self.facts.picture.nodes[self.facts.best()].state.finalized
    }

    /// Runs on as long as `period` requires, and returns the time to measure, in milliseconds.
    pub(super) fn finish_period(&mut self, period: Period) -> Result<u64, Broken> {
        let ended = self.gauge.now();
        let Period::Decided { min_ms } = period else {
            return Ok(ended);
        };
        // Skipped slots are counted with the next finalized block, so the period must include that one.
        let period = |gauge: &Gauge| gauge.first_finalized_from(ended).unwrap_or(ended).max(min_ms);
        let patience = if self.report.has_allowed_halt() {
            0
        } else {
            PATIENCE_SLOTS
        };
        let deadline = self.facts.stage.now()
            + Duration::from_millis(min_ms.saturating_sub(ended))
            + self.scenario.slot() * patience as u32;
        while !self.gauge.has_decided(period(&self.gauge))
            && self.facts.stage.now() < deadline
            && self.clock.slot < SLOTS_MAX
        {
            self.look()?;
        }
        Ok(period(&self.gauge))
    }

    /// Whether a supermajority is running, or a fault is still due to end.
    fn may_resume(&self) -> bool {
        let stakes = &self.scenario.cluster.stakes;
        let running: u64 = self
            .facts
            .running()
            .into_iter()
            .filter_map(|node| stakes.get(node))
            .sum();
        let total: u64 = stakes.iter().sum();
        self.scenario.consensus_kind().quorum().is_met(running, total) || !self.timers.waiting().is_empty()
    }

    /// Waits until any node confirms a block that does not exist yet.
    fn confirms_within(&mut self, slots: u64) -> Result<bool, Broken> {
        self.look()?;
        let newest = self
            .facts
            .picture
            .nodes
            .iter()
            .map(|node| node.state.tip)
            .max()
            .unwrap_or_default();
        let end = self.clock.slot + slots;
        while self.confirmed() <= newest + IN_FLIGHT_SLOTS {
            if self.clock.slot >= end {
                return Ok(false);
            }
            self.look()?;
        }
        Ok(true)
    }

    fn confirmed(&self) -> u64 {
        self.facts.picture.nodes[self.facts.best()].state.confirmed
    }

    /// Reports a halt, which fails the run unless it is allowed.
    pub(super) fn halted(&mut self, is_allowed: bool, detail: &str) -> Result<(), Broken> {
        let reason = self
            .facts
            .stage
            .halt_reason()
            .map(|reason| format!(" ({reason})"))
            .unwrap_or_default();
        let why = format!("the last confirmed slot is {}{detail}{reason}", self.confirmed());
        if !is_allowed {
            return Err(Broken::halted(&why));
        }
        self.report.note_allowed_halt();
        self.log(format!("the cluster halted, which the file allows: {why}"));
        Ok(())
    }
}
