//! A monotonic clock whose readings different processes can compare, which `Instant` does not offer.
#![allow(unsafe_code)]

/// Microseconds since a moment that is the same for every process on this machine.
#[must_use]
pub fn uptime_us() -> u64 {
    let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: the call writes only to `time`. It cannot fail, because both systems have this clock.
    unsafe { libc::clock_gettime(libc::CLOCK_MONOTONIC, &raw mut time) };
    time.tv_sec.cast_unsigned() * 1_000_000 + time.tv_nsec.cast_unsigned() / 1_000
}
