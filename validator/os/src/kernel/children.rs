//! What the children of this process have used.
#![allow(unsafe_code)]

use std::mem::MaybeUninit;

/// The CPU time of all children that have ended and been waited for, in seconds.
#[must_use]
pub fn cpu_seconds() -> f64 {
    let mut usage = MaybeUninit::<libc::rusage>::zeroed();
    // SAFETY: the pointer is valid for the one write that the call makes, and zeros are a valid `rusage` too.
    let usage = unsafe {
        libc::getrusage(libc::RUSAGE_CHILDREN, usage.as_mut_ptr());
        usage.assume_init()
    };
    let seconds = |time: libc::timeval| time.tv_sec as f64 + time.tv_usec as f64 / 1e6;
    seconds(usage.ru_utime) + seconds(usage.ru_stime)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_child_counts_once_it_has_ended() {
        let before = cpu_seconds();
        std::process::Command::new("sh").args(["-c", ":"]).status().unwrap();
        assert!(cpu_seconds() > before);
    }
}
