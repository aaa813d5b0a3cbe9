//! The priority of threads and processes.
#![allow(unsafe_code)]

use super::{Backend as _, System};
use std::{os::unix::process::CommandExt as _, process::Command};

/// A process that is this much nicer gets a ninth of the CPU time of one that is not.
const CHILD_NICER: i32 = 10;

/// Makes the command's process yield to this one, and to the user's other programs.
pub fn start_lowered(command: &mut Command) {
    // SAFETY: between fork and exec the closure only makes system calls, and allocates nothing.
    unsafe {
        command.pre_exec(|| {
            // The process is no less useful at its usual priority.
            let _ = rustix::process::nice(CHILD_NICER);
            Ok(())
        });
    }
}

/// Lowers the calling thread's priority, so that it yields to consensus threads. Calling it again changes nothing.
pub fn give_way() {
    System::lower_thread_priority();
}

/// Gives the threads with this name mostly the CPU time that others leave. A name also reaches a library's threads.
/// Does nothing on macOS.
pub fn move_to_background(thread_name: &str) {
    System::move_to_background(thread_name);
}
