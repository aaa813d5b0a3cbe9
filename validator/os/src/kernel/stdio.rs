//! The standard streams of this process.
#![allow(unsafe_code)]

/// Redirects this process's standard error to a file. No line is lost or cut, whichever thread or library writes it:
/// the system switches between two writes.
///
/// # Errors
/// If the system refuses, or has no such call.
pub fn redirect_stderr(file: &std::fs::File) -> std::io::Result<()> {
    #[cfg(unix)]
    {
        use std::os::fd::AsRawFd as _;
        // SAFETY: both are open: the file is borrowed, and nothing in this process closes standard error. What the second
        // number named before is closed by the system; nothing else owns it.
        if unsafe { libc::dup2(file.as_raw_fd(), libc::STDERR_FILENO) } < 0 {
            return Err(std::io::Error::last_os_error());
        }
        Ok(())
    }
    #[cfg(not(unix))]
    {
        let _ = file;
        Err(std::io::Error::from(std::io::ErrorKind::Unsupported))
    }
}

/// Whether standard input is a terminal that this process may read. The system halts one that tries from the background.
#[must_use]
pub fn is_in_foreground() -> bool {
    #[cfg(unix)]
    // SAFETY: both take and return numbers. The first fails with -1, which is no group's number.
    return unsafe { libc::tcgetpgrp(libc::STDIN_FILENO) == libc::getpgrp() };
    #[cfg(not(unix))]
    return std::io::IsTerminal::is_terminal(&std::io::stdin());
}
