//! What happens to a process when its parent ends.
#![allow(unsafe_code)]

use std::process::Command;

/// Has the system kill the process that this command starts when the thread that starts it ends, as far as the system
/// can: for programs that do not look for their parent themselves.
pub fn end_with_parent(command: &mut Command) {
    #[cfg(target_os = "linux")]
    {
        let die = || {
            // SAFETY: it takes two numbers, and allocates nothing.
            let set = unsafe { libc::prctl(libc::PR_SET_PDEATHSIG, libc::SIGKILL) };
            if set == 0 { Ok(()) } else { Err(std::io::Error::last_os_error()) }
        };
        // SAFETY: between fork and exec, only a system call is made.
        unsafe {
            std::os::unix::process::CommandExt::pre_exec(command, die);
        }
    }
    #[cfg(not(target_os = "linux"))]
    let _ = command;
}

/// Lets this process continue when its parent ends, if it is halted then: a halted process cannot notice the end of its
/// input. Unix does this by itself only where no process of the same session adopts the orphan; in a container, the
/// first process may.
pub fn continue_without_parent() {
    #[cfg(target_os = "linux")]
    {
        // SAFETY: it takes two numbers. The signal does nothing to a process that is not halted.
        unsafe {
            libc::prctl(libc::PR_SET_PDEATHSIG, libc::SIGCONT);
        }
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn a_process_ends_with_the_thread_that_started_it() {
        let started = std::thread::spawn(|| {
            let mut command = Command::new("sleep");
            end_with_parent(command.arg("600"));
            command.spawn().expect("there is `sleep`")
        });
        let status = started.join().expect("no panic").wait().expect("it is ours");
        assert_eq!(std::os::unix::process::ExitStatusExt::signal(&status), Some(libc::SIGKILL));
    }

    #[test]
    fn the_end_of_the_parent_continues_this_process() {
        continue_without_parent();
        let mut signal: libc::c_int = 0;
        // SAFETY: the system writes one number to where the pointer leads.
        let read = unsafe { libc::prctl(libc::PR_GET_PDEATHSIG, &raw mut signal) };
        assert_eq!((read, signal), (0, libc::SIGCONT));
    }
}
