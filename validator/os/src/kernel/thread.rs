//! What the calling thread has used.
#![allow(unsafe_code)]

use std::time::Duration;

/// The CPU time that the calling thread has used so far.
#[must_use]
pub fn cpu_time() -> Duration {
    let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: `time` is valid for the one write that the call makes. Linux and macOS both have this clock.
    unsafe { libc::clock_gettime(libc::CLOCK_THREAD_CPUTIME_ID, &raw mut time) };
    Duration::from_secs(time.tv_sec.unsigned_abs()) + Duration::from_nanos(time.tv_nsec.unsigned_abs())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_thread_is_charged_for_its_own_work_only() {
        const WORK: Duration = Duration::from_millis(100);
        let before = cpu_time();
        std::thread::spawn(|| while cpu_time() < WORK {})
            .join()
            .expect("it ends");
        assert!(cpu_time() - before < WORK);
    }
}
