//! Measures what an operation costs a server: its CPU time beyond the idle load, and the time until it responds.

use serde::Serialize;
use std::time::{Duration, Instant};
use sundog_os::usage::cpu_seconds;

/// An operation is repeated this often, however slow it is, and no more often than that, however fast.
const REPEATS_MIN: usize = 3;
const REPEATS_MAX: usize = 20_000;
/// The idle load is the lowest of these periods, since a database still merges its tables just after it was filled.
const IDLE_PERIODS: usize = 4;
const IDLE_PERIOD: Duration = Duration::from_millis(800);

/// The cost of one operation, in milliseconds.
#[derive(Clone, Copy, Debug, Serialize)]
pub(super) struct Cost {
    /// The mean. `None` if the server's processes are not known.
    pub(super) cpu_ms: Option<f64>,
    /// The median.
    pub(super) latency_ms: f64,
    /// The latency of the warm-up, which the other figures leave out. It shows what is cached on first use.
    pub(super) first_ms: f64,
}

impl Cost {
    /// The cost of something that ran once.
    pub(super) fn once(cpu_seconds: Option<f64>, elapsed: Duration) -> Self {
        Self {
            cpu_ms: cpu_seconds.map(|seconds| seconds * 1e3),
            latency_ms: milliseconds(elapsed),
            first_ms: milliseconds(elapsed),
        }
    }

    /// The cost of `unit` items, if the operation handled `items`.
    pub(super) fn per(self, unit: usize, items: usize) -> Self {
        let share = unit as f64 / items.max(1) as f64;
        Self {
            cpu_ms: self.cpu_ms.map(|ms| ms * share),
            latency_ms: self.latency_ms * share,
            first_ms: self.first_ms * share,
        }
    }
}

pub(super) struct Meter {
    /// For how long an operation is repeated.
    stretch: Duration,
    /// The server's processes.
    pub(super) pids: Vec<u32>,
    /// The CPU seconds that they use in a second without requests.
    idle_load: f64,
}

impl Meter {
    pub(super) const fn new(stretch: Duration, pids: Vec<u32>) -> Self {
        Self {
            stretch,
            pids,
            idle_load: 0.0,
        }
    }

    /// Measures the idle load of all servers at once.
    pub(super) fn calibrate(mut meters: Vec<&mut Self>) {
        for period in 0..IDLE_PERIODS {
            let started = Instant::now();
            let before: Vec<_> = meters.iter().map(|meter| meter.cpu_seconds()).collect();
            std::thread::sleep(IDLE_PERIOD);

            for (meter, before) in meters.iter_mut().zip(before) {
                let used = meter.cpu_seconds().unwrap_or(0.0) - before.unwrap_or(0.0);
                let load = used / started.elapsed().as_secs_f64();
                meter.idle_load = if period == 0 { load } else { load.min(meter.idle_load) };
            }
        }
    }

    /// Repeats an operation after a warm-up.
    pub(super) fn repeat(&self, operation: &mut dyn FnMut() -> anyhow::Result<()>) -> anyhow::Result<Cost> {
        let warm_up = self.once(operation)?;

        let mut latencies = Vec::new();
        let all = self.once(&mut || {
            let started = Instant::now();
            while latencies.len() < REPEATS_MIN || (latencies.len() < REPEATS_MAX && started.elapsed() < self.stretch) {
                let asked = Instant::now();
                operation()?;
                latencies.push(asked.elapsed());
            }
            Ok(())
        })?;

        latencies.sort_unstable();
        Ok(Cost {
            cpu_ms: all.per(1, latencies.len()).cpu_ms,
            latency_ms: milliseconds(latencies[latencies.len() / 2]),
            first_ms: warm_up.latency_ms,
        })
    }

    /// Measures an operation that cannot be repeated.
    pub(super) fn once(&self, operation: &mut dyn FnMut() -> anyhow::Result<()>) -> anyhow::Result<Cost> {
        let started = Instant::now();
        let before = self.cpu_seconds();
        operation()?;
        let elapsed = started.elapsed();

        let idle = self.idle_load * elapsed.as_secs_f64();
        let used = self.cpu_seconds().zip(before).map(|(after, before)| after - before);
        Ok(Cost::once(used.map(|used| (used - idle).max(0.0)), elapsed))
    }

    /// What the server's processes have used since they started.
    pub(super) fn cpu_seconds(&self) -> Option<f64> {
        if self.pids.is_empty() {
            return None;
        }
        self.pids.iter().map(|pid| cpu_seconds(*pid)).sum()
    }
}

fn milliseconds(duration: Duration) -> f64 {
    duration.as_secs_f64() * 1e3
}
