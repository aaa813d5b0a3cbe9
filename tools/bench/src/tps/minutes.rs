//! Measures each minute of a long run, to show whether cost and memory grow with the chain.

use super::{latencies::Latencies, nodes::Reading};
use serde::Serialize;
use std::{
    fmt,
    time::{Duration, Instant},
};
use sundog_console::cluster::ClusterNode;
use sundog_terminal::say;

const MINUTE: Duration = Duration::from_secs(60);

/// One minute of a run. The nodes' figures are `None` unless they run on this machine.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Minute {
    minute: usize,
    confirmed_per_second: f64,
    latency_ms_p50: u64,
    latency_ms_p99: u64,
    node_us_per_transaction: Option<f64>,
    /// Of the largest node.
    memory_bytes: Option<u64>,
    /// Of all ledgers together.
    disk_bytes: Option<u64>,
}

impl fmt::Display for Minute {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "minute {:>2}  {:>6.0} confirmed/s",
            self.minute, self.confirmed_per_second
        )?;
        write!(
            f,
            "  p50 {:>4} ms  p99 {:>4} ms",
            self.latency_ms_p50, self.latency_ms_p99
        )?;
        if let Some(us) = self.node_us_per_transaction {
            write!(f, "  CPU {us:>4.0} µs/tx")?;
        }
        if let Some((memory, disk)) = self.memory_bytes.zip(self.disk_bytes) {
            write!(
                f,
                "  largest node {:>4} MiB  ledgers {:>5} MiB",
                memory >> 20,
                disk >> 20
            )?;
        }
        Ok(())
    }
}

/// The whole minutes of a run's sending time.
pub(super) struct Minutes<'a> {
    nodes: &'a [ClusterNode],
    started: Instant,
    sending: Duration,
    is_printed: bool,
    /// When the current minute began, and the totals at that time.
    previous: (Instant, Reading, Latencies),
    pub ended: Vec<Minute>,
}

impl<'a> Minutes<'a> {
    pub(super) fn new(nodes: &'a [ClusterNode], started: Instant, sending: Duration, is_printed: bool) -> Self {
        let previous = (started, Reading::of(nodes), Latencies::default());
        Self {
            nodes,
            started,
            sending,
            is_printed,
            previous,
            ended: Vec::new(),
        }
    }

    /// Ends the current minute if its time is up. `latencies` covers the whole run so far.
    pub(super) fn update(&mut self, now: Instant, latencies: &Latencies) {
        let number = self.ended.len() + 1;
        if (now - self.started).min(self.sending) < MINUTE * number as u32 {
            return;
        }

        let (began, before, earlier) = &self.previous;
        let (reading, confirmed) = (Reading::of(self.nodes), latencies.since(earlier));
        let minute = Minute {
            minute: number,
            confirmed_per_second: confirmed.count() as f64 / (now - *began).as_secs_f64(),
            latency_ms_p50: confirmed.percentile_ms(50),
            latency_ms_p99: confirmed.percentile_ms(99),
            node_us_per_transaction: reading.us_per_transaction_since(before, confirmed.count()),
            memory_bytes: reading.memory_bytes,
            disk_bytes: reading.disk_bytes,
        };
        if self.is_printed {
            say(&minute);
        }
        self.ended.push(minute);
        self.previous = (now, reading, latencies.clone());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_whole_minute_of_sending_has_only_its_own_transactions() {
        let (started, mut latencies) = (Instant::now(), Latencies::default());
        let mut minutes = Minutes::new(&[], started, Duration::from_secs(150), false);
        for second in 1..=200 {
            latencies.add(Duration::from_millis(second));
            minutes.update(started + Duration::from_secs(second), &latencies);
        }
        let expected = [
            "minute  1       1 confirmed/s  p50   31 ms  p99   60 ms",
            "minute  2       1 confirmed/s  p50   91 ms  p99  120 ms",
        ];
        assert_eq!(Vec::from_iter(minutes.ended.iter().map(Minute::to_string)), expected);
    }
}
