//! The steps that wait for something outside the nodes' own progress: the user's command, and a feature gate.

use super::{PATIENCE_SLOTS, Run};
use crate::{Activation, Broken, CommandStep, NO_COMMAND_FAILS, Verdict, runs::Reaction};
use sundog_cheats::gate_schedule::{GATE_SCHEDULE, GateSchedule};

impl Run<'_> {
    /// `slots` is the step's `for`.
    pub(super) fn command(&mut self, step: &CommandStep, slots: Option<u64>) -> Result<(), Broken> {
        let (name, arguments) = match step {
            CommandStep::Run { name, arguments } | CommandStep::Start { name, arguments } => (name, arguments),
            CommandStep::Stop { name } => return self.stop_command(name),
        };
        if self.facts.runs.is_running(name) {
            return Err(Broken::new(
                step,
                format!("{name} is still running; stop it first, or use another name"),
            ));
        }

        self.facts
            .stage
            .start_command(name, arguments)
            .map_err(|why| Broken::new(step, why))?;
        if let CommandStep::Start { .. } = step {
            self.facts
                .runs
                .note_start(name, slots.map(|slots| self.clock.slot + slots));
            return Ok(());
        }

        self.facts.runs.note_start(name, None);
        let limit = slots.unwrap_or(PATIENCE_SLOTS);
        let end = self.clock.slot + limit;
        while self.facts.runs.is_running(name) {
            if self.clock.slot > end {
                return Err(Broken::new(
                    step,
                    format!("{name} has not exited within {limit} slots; `for` sets that limit"),
                ));
            }
            self.look()?;
        }
        Ok(())
    }

    fn stop_command(&mut self, name: &str) -> Result<(), Broken> {
        self.ask_to_stop(name);
        while self.facts.runs.is_running(name) {
            self.look()?;
        }
        Ok(())
    }

    /// A run that has just failed by itself is not excused by a stop that comes too late.
    fn ask_to_stop(&mut self, name: &str) {
        if self.facts.runs.needs_stop(name) && self.facts.stage.stop_command(name) {
            self.facts.runs.note_stop(name);
        }
    }

    /// Logs what the commands have printed, and stops those whose time is over.
    pub(super) fn follow_commands(&mut self) -> Result<(), Broken> {
        let mut first_failure = None;
        for (name, event) in self.facts.stage.command_events() {
            let Reaction { log, failure } = self.facts.runs.take(&name, event);
            log.into_iter().for_each(|line| self.log(line));
            first_failure = first_failure.or(failure);
        }

        for (name, end) in self.facts.runs.timed() {
            if self.clock.slot >= end {
                self.ask_to_stop(&name);
            }
        }
        first_failure.map_or(Ok(()), |why| Err(Broken::new(NO_COMMAND_FAILS, why)))
    }

    /// Waits for the commands that were started for a time.
    pub(super) fn finish_timed_commands(&mut self) -> Result<(), Broken> {
        while !self.facts.runs.timed().is_empty() {
            self.look()?;
        }
        Ok(())
    }

    /// Stops the commands that still run, so that the rules and the report get their last output.
    pub(super) fn finish_commands(&mut self) -> Result<(), Broken> {
        for name in self.facts.runs.running() {
            self.log(format!("stop {name}: the scenario is over"));
            self.stop_command(&name)?;
        }
        if self.scenario.runs_command() {
            self.report.note(NO_COMMAND_FAILS, Verdict::Held);
        }
        Ok(())
    }

    /// Waits until a confirmed block has a requested gate's whole effect.
    pub(super) fn await_gate(&mut self, activation: &Activation) -> Result<(), Broken> {
        let refused = |why: String| Broken::new(format!("activate-feature {}", activation.gate), why);
        let gate = activation.address().map_err(|why| refused(why.0))?;
        let epochs = if activation.travel { 0 } else { 2 };
        let end = self.clock.slot + epochs * self.scenario.cluster.slots_per_epoch + PATIENCE_SLOTS;
        loop {
            let node = self.facts.best();
            let confirmed = self.facts.picture.nodes[node].state.confirmed;
            if self.facts.is_gate_active(node, &gate) == Some(true) {
                let schedule = self
                    .facts
                    .stage
                    .account(node, &GATE_SCHEDULE)
                    .map(|(_, data)| GateSchedule::decode(&data));
                if schedule
                    .unwrap_or_default()
                    .get(&gate)
                    .is_none_or(|entry| confirmed >= entry.effective_at())
                {
                    self.log(format!("{} is in effect", activation.gate));
                    return Ok(());
                }
            }
            if self.clock.slot > end {
                return Err(refused(
                    "the gate has not taken effect; the cheat was lost, or the cluster has halted".into(),
                ));
            }
            self.look()?;
        }
    }
}
