//! Thread priority.

use super::{Backend as _, System};

/// Lowers the calling thread's priority, so that it yields to consensus threads. Calling it again changes nothing.
pub fn give_way() {
    System::lower_thread_priority();
}

/// Gives the threads with this name mostly the CPU time that others leave. A name also reaches a library's threads.
/// Does nothing on macOS.
pub fn move_to_background(thread_name: &str) {
    System::move_to_background(thread_name);
}
