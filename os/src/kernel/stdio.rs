//! Changes where standard error goes while the process runs.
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
