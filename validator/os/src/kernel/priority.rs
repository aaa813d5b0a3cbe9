//! Thread priority.

use super::{Backend as _, System};

/// Lowers the calling thread's priority, so that it yields to consensus threads. Calling it again changes nothing.
pub fn give_way() {
    System::lower_thread_priority();
}
