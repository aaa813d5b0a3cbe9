//! Tables and the live terminal view.
//!
//! # Design
//! Commands hand over lines, tables and facts. A table drops the columns that matter least until it fits. The [`live`]
//! view follows a cluster as its page does.
//!
//! # Invariants
//! - A reader that has gone is no error.
//!
//! # What this crate does not know
//! The node, and the commands.

pub mod invocation;
pub mod json;
pub mod live;
pub mod progress;
pub mod screen;
pub mod style;
pub mod table;
pub mod text;

use std::{
    fmt::Display,
    io::{self, Write as _},
    sync::atomic::{AtomicBool, Ordering},
};

static IS_MUTED: AtomicBool = AtomicBool::new(false);

/// Discards what [`say`] and [`tell`] print from now on. A test calls this before it provokes a warning or a failure,
/// because the test harness captures only `println!`, which panics on a closed pipe.
pub fn mute() {
    IS_MUTED.store(true, Ordering::Relaxed);
}

/// Prints a line for the user. If the reader has gone, that is no error.
pub fn say(line: impl Display) {
    if !IS_MUTED.load(Ordering::Relaxed) {
        let _ = writeln!(io::stdout().lock(), "{line}");
    }
}

/// Tells the user something on standard error, apart from the output of a command.
pub fn tell(line: impl Display) {
    if !IS_MUTED.load(Ordering::Relaxed) {
        let _ = writeln!(io::stderr().lock(), "{line}");
    }
}

/// Prints facts as JSON.
pub fn say_json(facts: &impl serde::Serialize) {
    say(json::page(facts));
}
