//! The standard streams of this process.

use std::{fs::File, io};

/// Redirects this process's standard error to a file. No line is lost or cut, whichever thread or library writes it:
/// the system switches between two writes.
///
/// # Errors
/// If the system refuses.
pub fn redirect_stderr(file: &File) -> io::Result<()> {
    Ok(rustix::stdio::dup2_stderr(file)?)
}

/// Whether standard input is a terminal that this process may read. The system stops one that reads in the background.
#[must_use]
pub fn is_in_foreground() -> bool {
    rustix::termios::tcgetpgrp(io::stdin()).is_ok_and(|group| group == rustix::process::getpgrp())
}
