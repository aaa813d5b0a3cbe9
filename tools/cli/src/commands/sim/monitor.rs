//! Shows how far a search has come, and notices Ctrl-C.

use crate::heartbeat::Heartbeat;
use indicatif::{ProgressBar, ProgressStyle};
use std::{fmt::Display, ops::Range, time::Duration};
use sundog_console::Interrupt;
use sundog_reports::queries::text::counted;
use sundog_terminal::tell;

/// The progress of a search, on standard error.
pub(super) struct Monitor {
    pub interrupt: Interrupt,
    bar: ProgressBar,
    first_seed: u64,
    /// Replaces the bar when there is no terminal.
    heartbeat: Option<Heartbeat>,
}

impl Monitor {
    /// Starts at the seed `next`.
    pub(crate) fn start(seeds: &Range<u64>, next: u64) -> anyhow::Result<Self> {
        let interrupt = Interrupt::listen(|| {})?;
        let style = ProgressStyle::with_template("{bar:30} {pos}/{len} seeds, {eta} left  {msg}")?;
        let bar = ProgressBar::new(seeds.end - seeds.start)
            .with_style(style)
            .with_position(next - seeds.start);
        bar.reset_eta();
        bar.enable_steady_tick(Duration::from_millis(250));
        let heartbeat = bar
            .is_hidden()
            .then(|| Heartbeat::start(format!("searching from seed {next}")));
        Ok(Self {
            interrupt,
            bar,
            first_seed: seeds.start,
            heartbeat,
        })
    }

    /// Counts a seed that has been run.
    pub(crate) fn advance(&self) {
        self.bar.inc(1);
    }

    /// All seeds before `next` are done, and so many runs have broken a rule.
    pub(crate) fn end_round(&self, next: u64, broken: u64) {
        self.bar.set_position(next - self.first_seed);
        let violations = counted(broken, "violation");
        self.bar.set_message(violations.clone());
        if let Some(heartbeat) = &self.heartbeat {
            heartbeat.set(format!(
                "searching: {} done, {violations}",
                counted(next - self.first_seed, "seed")
            ));
        }
    }

    /// Prints a line above the bar.
    pub(crate) fn tell(&self, line: impl Display) {
        self.bar.suspend(|| tell(line));
    }

    /// Removes the bar.
    pub(crate) fn finish(&mut self) {
        self.heartbeat = None;
        self.bar.finish_and_clear();
    }
}
