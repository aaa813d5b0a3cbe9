//! Shows that a slow command is still working.

use indicatif::{ProgressBar, ProgressStyle};
use std::{borrow::Cow, time::Duration};

const TICK: Duration = Duration::from_millis(100);

/// A line on standard error with the current step and the elapsed time. It disappears when dropped.
///
/// Only a terminal shows it, because scripts and the client packages read standard error as the error message.
pub struct Spinner(ProgressBar);

impl Spinner {
    /// Shows the first step.
    pub fn start(step: impl Into<Cow<'static, str>>) -> Self {
        let style = ProgressStyle::with_template("{spinner} {elapsed} {wide_msg}");
        let bar = ProgressBar::new_spinner().with_style(style.unwrap_or_else(|_| ProgressStyle::default_spinner()));
        bar.set_message(step);
        if !bar.is_hidden() {
            bar.enable_steady_tick(TICK);
        }
        Self(bar)
    }

    /// Shows the next step.
    pub fn step(&self, step: impl Into<Cow<'static, str>>) {
        self.0.set_message(step);
    }

    /// Prints a line to standard output, above the spinner.
    pub fn say(&self, line: impl std::fmt::Display) {
        self.0.suspend(|| crate::say(line));
    }

    /// Prints a line to standard error, above the spinner.
    pub fn tell(&self, line: impl std::fmt::Display) {
        self.0.suspend(|| crate::tell(line));
    }
}

impl Drop for Spinner {
    fn drop(&mut self) {
        self.0.finish_and_clear();
    }
}

/// Shows a spinner while `work` runs. The work must not print.
pub fn during<T>(step: impl Into<Cow<'static, str>>, work: impl FnOnce() -> T) -> T {
    let _spinner = Spinner::start(step);
    work()
}
