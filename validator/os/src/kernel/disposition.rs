//! What this process does with a signal.
#![allow(unsafe_code)]

use super::process::Signal;
use std::{mem, ptr};

/// Whether the process ignores a signal. It inherits that from its parent, which is how `nohup` works.
#[must_use]
pub(crate) fn is_ignored(signal: Signal) -> bool {
    // SAFETY: all zeros are a valid `sigaction`. With a null pointer for the new action, the call only writes `current`.
    unsafe {
        let mut current: libc::sigaction = mem::zeroed();
        libc::sigaction(signal.as_raw(), ptr::null(), &raw mut current) == 0 && current.sa_sigaction == libc::SIG_IGN
    }
}
