//! The duties of process 1 in a container.
//!
//! The kernel gives that process every orphan, and drops each signal for which it has no handler. A command cannot reap
//! orphans itself without taking the exit statuses of its own children. So process 1 runs the command as its child, and
//! does nothing but reap and forward signals.
#![allow(unsafe_code)]

use super::process::{self, Signal};
use rustix::process::{WaitOptions, wait};
use std::{
    env, io, mem,
    os::unix::process::CommandExt as _,
    process::{Command, ExitCode},
    ptr,
};

/// The signals that are meant for the command.
const FORWARDED: [Signal; 6] = [
    Signal::TERM,
    Signal::INT,
    Signal::HUP,
    Signal::QUIT,
    Signal::USR1,
    Signal::USR2,
];
/// A shell adds this to the number of the signal that ended a process.
const SIGNALED: i32 = 128;

/// Runs this program again as a child, with the same arguments, and returns its exit code once it has ended.
///
/// # Errors
/// If the child cannot be started. Nothing has changed then, so the caller can run the command itself.
pub fn supervise() -> io::Result<ExitCode> {
    let mut arguments = env::args_os();
    let mut command = Command::new(env::current_exe()?);
    command.arg0(arguments.next().unwrap_or_default()).args(arguments);

    // A blocked signal stays pending even for process 1, so none is lost while the child starts.
    let awaited = signal_set(FORWARDED.into_iter().chain([Signal::CHILD]));
    let inherited = change_mask(libc::SIG_BLOCK, &awaited);
    // SAFETY: between fork and exec the closure makes one system call, and allocates nothing.
    unsafe {
        command.pre_exec(move || {
            change_mask(libc::SIG_SETMASK, &inherited);
            Ok(())
        });
    }
    let child = command
        .spawn()
        .inspect_err(|_| _ = change_mask(libc::SIG_SETMASK, &inherited))?
        .id();

    loop {
        if let Some(code) = reap(child) {
            return Ok(code);
        }
        if let Some(signal) = next_to_forward(&awaited) {
            // If the child has just ended, the next round reaps it.
            let _ = process::signal(child, signal);
        }
    }
}

/// Reaps every process that has ended, and returns the exit code of `child` if it is among them.
fn reap(child: u32) -> Option<ExitCode> {
    while let Ok(Some((pid, status))) = wait(WaitOptions::NOHANG) {
        if pid.as_raw_nonzero().get().unsigned_abs() == child {
            let code = status
                .exit_status()
                .or(status.terminating_signal().map(|signal| SIGNALED + signal));
            return Some(
                code.and_then(|code| u8::try_from(code).ok())
                    .map_or(ExitCode::FAILURE, ExitCode::from),
            );
        }
    }
    None
}

/// Waits for one of the `awaited` signals, and returns it if the child needs it.
fn next_to_forward(awaited: &libc::sigset_t) -> Option<Signal> {
    // SAFETY: all zeros are a valid `siginfo_t`, and both pointers are valid for the length of the call.
    let (number, info) = unsafe {
        let mut info: libc::siginfo_t = mem::zeroed();
        (libc::sigwaitinfo(awaited, &raw mut info), info)
    };
    let signal = FORWARDED.into_iter().find(|signal| signal.as_raw() == number)?;

    // A terminal sends Ctrl-C to the child too, which would take our copy for a second one. It sends a hangup only to us.
    let has_reached_child = info.si_code == libc::SI_KERNEL && signal != Signal::HUP;
    (!has_reached_child).then_some(signal)
}

fn signal_set(signals: impl Iterator<Item = Signal>) -> libc::sigset_t {
    // SAFETY: `sigemptyset` initializes the set, and every `Signal` is a valid number.
    unsafe {
        let mut set = mem::zeroed();
        libc::sigemptyset(&raw mut set);
        for signal in signals {
            libc::sigaddset(&raw mut set, signal.as_raw());
        }
        set
    }
}

/// Changes which signals this thread blocks, and returns those that it blocked before.
fn change_mask(how: libc::c_int, set: &libc::sigset_t) -> libc::sigset_t {
    // SAFETY: all zeros are a valid `sigset_t`, and both pointers are valid for the length of the call.
    unsafe {
        let mut before = mem::zeroed();
        libc::pthread_sigmask(how, ptr::from_ref(set), &raw mut before);
        before
    }
}
