//! Colors for standard output. They are left out in a pipe, and with `NO_COLOR`.

use console::style;
use sundog_reports::telemetry::trace::Tone;

/// A heading.
#[must_use]
pub fn bold(text: &str) -> String {
    style(text).bold().to_string()
}

/// A side remark.
#[must_use]
pub fn dim(text: &str) -> String {
    style(text).dim().to_string()
}

/// A step of a trace, in the color of its tone.
#[must_use]
pub fn toned(text: &str, tone: Tone) -> String {
    match tone {
        Tone::Good => style(text).green().to_string(),
        Tone::Waiting => style(text).yellow().to_string(),
        Tone::Bad => style(text).red().to_string(),
        _ => text.to_owned(),
    }
}
