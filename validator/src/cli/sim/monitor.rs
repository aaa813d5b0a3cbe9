//! Shows how far a search has come, and notices Ctrl-C.

use crate::cli::plural::counted;
use indicatif::{ProgressBar, ProgressStyle};
use std::{
    fmt::Display,
    ops::Range,
    time::{Duration, Instant},
};
use sundog_cluster::Interrupt;
use sundog_terminal::tell;

/// How often a line of progress is printed where there is no terminal for the bar.
const LINE_EVERY: Duration = Duration::from_secs(10);

/// The progress of a search, on standard error.
pub(super) struct Monitor {
    pub interrupt: Interrupt,
    bar: ProgressBar,
    first_seed: u64,
    last_line: Instant,
}

impl Monitor {
    /// Starts at the seed `next`.
    pub fn start(seeds: &Range<u64>, next: u64) -> anyhow::Result<Self> {
        let interrupt = Interrupt::listen(|| {})?;
        let style = ProgressStyle::with_template("{bar:30} {pos}/{len} seeds, {eta} left  {msg}")?;
        let bar = ProgressBar::new(seeds.end - seeds.start).with_style(style).with_position(next - seeds.start);
        bar.reset_eta();
        bar.enable_steady_tick(Duration::from_millis(250));
        Ok(Self { interrupt, bar, first_seed: seeds.start, last_line: Instant::now() })
    }

    /// Counts a seed that has been run.
    pub fn advance(&self) {
        self.bar.inc(1);
    }

    /// All seeds before `next` are done, and so many runs have broken a rule.
    pub fn end_round(&mut self, next: u64, broken: u64) {
        self.bar.set_position(next - self.first_seed);
        self.bar.set_message(format!("{broken} broken"));
        if self.bar.is_hidden() && self.last_line.elapsed() >= LINE_EVERY {
            self.last_line = Instant::now();
            tell(format_args!("searching: {} done, {broken} broken", counted(next - self.first_seed, "seed")));
        }
    }

    /// Prints a line above the bar.
    pub fn tell(&self, line: impl Display) {
        self.bar.suspend(|| tell(line));
    }

    /// Removes the bar.
    pub fn finish(&self) {
        self.bar.finish_and_clear();
    }
}
