//! Signals to other processes.

use super::{Backend as _, System};
use rustix::process::{Pid, WaitId, WaitIdOptions, kill_process, waitid};
use std::io;

pub use rustix::process::Signal;

/// Sends a signal to one process.
///
/// # Errors
/// If there is no such process, or it belongs to another user.
pub fn signal(pid: u32, signal: Signal) -> io::Result<()> {
    // Zero and negative ids would address whole process groups.
    let pid = i32::try_from(pid)
        .ok()
        .and_then(Pid::from_raw)
        .ok_or(io::ErrorKind::InvalidInput)?;
    Ok(kill_process(pid, signal)?)
}

/// Stops a child process, and returns once all of its threads have stopped or it has ended.
///
/// # Errors
/// If it is no child of this process.
pub fn suspend(pid: u32) -> io::Result<()> {
    signal(pid, Signal::STOP)?;
    let pid = i32::try_from(pid)
        .ok()
        .and_then(Pid::from_raw)
        .ok_or(io::ErrorKind::InvalidInput)?;
    // NOWAIT leaves an exit status for whoever owns the child.
    let options = WaitIdOptions::STOPPED | WaitIdOptions::EXITED | WaitIdOptions::NOWAIT;
    Ok(rustix::io::retry_on_intr(|| waitid(WaitId::Pid(pid), options)).map(drop)?)
}

/// Whether a process exists and has not ended.
#[must_use]
pub fn is_running(pid: u32) -> bool {
    System::is_running(pid)
}

/// Whether a process exists, has not ended, and is not stopped by a signal or a debugger.
#[must_use]
pub fn is_awake(pid: u32) -> bool {
    System::is_awake(pid)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_is_awake_until_it_is_stopped_and_runs_until_it_is_killed() {
        let mut child = std::process::Command::new("sleep")
            .arg("600")
            .spawn()
            .expect("there is `sleep`");
        assert!(is_awake(child.id()));
        suspend(child.id()).expect("it is ours");
        assert!(is_running(child.id()) && !is_awake(child.id()));

        signal(child.id(), Signal::KILL).expect("it runs");
        child.wait().expect("it is ours");
        assert!(!is_running(child.id()) && !is_awake(child.id()));
    }

    #[test]
    fn ids_of_process_groups_are_refused() {
        for pid in [0, u32::MAX] {
            assert_eq!(
                signal(pid, Signal::CONT).map_err(|error| error.kind()),
                Err(io::ErrorKind::InvalidInput)
            );
        }
    }
}
