//! The `slow-cpu` fault: after each piece of work, a thread sleeps for as long as a slower CPU would still have needed.
//!
//! Sleeping leaves the cores to the other nodes of a localnet. The sleep is based on the thread's CPU time, because
//! elapsed time includes waiting for a core, which must not be multiplied.

use rayon::{ThreadPool, ThreadPoolBuilder};
use std::{
    cell::OnceCell,
    time::{Duration, Instant},
};
use sundog_net::faults::Faults;
use sundog_os::kernel::thread::cpu_time;

/// A sleeping thread notices this soon that the fault has ended.
const SLEEP_MAX: Duration = Duration::from_millis(20);

/// Slows one thread.
pub(crate) struct Throttle {
    faults: Faults,
    /// A pool of one thread, which starts when it is first needed.
    pool: OnceCell<Option<ThreadPool>>,
}

impl Throttle {
    pub(crate) const fn new(faults: Faults) -> Self {
        Self {
            faults,
            pool: OnceCell::new(),
        }
    }

    pub(crate) fn is_on(&self) -> bool {
        factor(&self.faults).is_some()
    }

    /// Runs work that stays on this thread.
    pub(crate) fn run<T>(&self, work: impl FnOnce() -> T) -> T {
        run_slowly(&self.faults, work)
    }

    /// Runs work that may use rayon on a pool of one thread, so that this one thread's CPU time covers all of it.
    pub(crate) fn run_single_threaded<T: Send>(&self, work: impl FnOnce() -> T + Send) -> T {
        let build = || {
            ThreadPoolBuilder::new()
                .num_threads(1)
                .thread_name(|_| "slow-cpu".to_owned())
                .build()
                .ok()
        };
        let faults = &self.faults;
        match self.pool.get_or_init(build) {
            Some(pool) => pool.install(|| run_slowly(faults, work)),
            None => run_slowly(faults, work),
        }
    }
}

fn factor(faults: &Faults) -> Option<u32> {
    faults.node_faults()?.cpu_factor()
}

fn run_slowly<T>(faults: &Faults, work: impl FnOnce() -> T) -> T {
    if factor(faults).is_none() {
        return work();
    }

    let before = cpu_time();
    let result = work();
    let used = cpu_time().saturating_sub(before);

    let finished = Instant::now();
    while let Some(sleep) = next_sleep(used, factor(faults), finished.elapsed()) {
        std::thread::sleep(sleep);
    }
    result
}

/// How long to sleep next for work that `used` this much CPU time. `None` once it has taken long enough.
fn next_sleep(used: Duration, factor: Option<u32>, slept: Duration) -> Option<Duration> {
    let extra = used.saturating_mul(factor?.saturating_sub(1));
    let left = extra.saturating_sub(slept);
    if left.is_zero() {
        return None;
    }
    Some(left.min(SLEEP_MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn work_takes_its_cpu_time_times_the_factor_unless_the_fault_ends() {
        let used = Duration::from_millis(3);
        let total = |factor_after: &dyn Fn(Duration) -> Option<u32>| {
            let mut slept = Duration::ZERO;
            while let Some(sleep) = next_sleep(used, factor_after(slept), slept) {
                slept += sleep;
            }
            used + slept
        };
        assert_eq!(total(&|_| Some(200)), used * 200);
        assert_eq!(total(&|_| None), used);
        assert_eq!(
            total(&|slept| if slept.is_zero() { Some(200) } else { None }),
            used + SLEEP_MAX
        );
    }
}
