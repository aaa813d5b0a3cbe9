//! The named copies of all nodes' ledgers that a localnet keeps in its directory.

pub(crate) mod disk;
pub(crate) mod manifest;
mod store;
#[cfg(test)]
mod tests;
mod without_checksums;

pub use store::Store;

use disk::Step;
use std::io;
use sundog_console::Interrupt;

const NAME_CHARS_MAX: usize = 64;

/// Parses the name of a save, which becomes a directory's.
pub fn name(text: &str) -> Result<String, String> {
    let is_plain = text.chars().all(|c| c.is_alphanumeric() || "-_".contains(c));
    let is_valid = is_plain && (1..=NAME_CHARS_MAX).contains(&text.len());
    is_valid
        .then(|| text.to_owned())
        .ok_or_else(|| format!("use 1 to {NAME_CHARS_MAX} letters, digits, `-` or `_`"))
}

/// A fault point that ends a copy once the localnet is asked to stop. Cleaning up still works, as it writes nothing.
pub(crate) fn stop_on(interrupt: Interrupt) -> impl Fn(Step) -> io::Result<()> {
    move |step| {
        if step == Step::Write && interrupt.is_asked() {
            return Err(io::Error::new(
                io::ErrorKind::ConnectionAborted,
                "the localnet is stopping",
            ));
        }
        Ok(())
    }
}
