//! Decides what one direction of a faulty link does to each packet.

use super::{Delivery, InjectedFault, Verdict};
use std::{
    sync::Mutex,
    time::{Duration, Instant},
};
use sundog_faults::LinkFaults;
use sundog_types::lock;

/// A packet that would wait longer than this for its link's rate limit is lost, as in a router's buffer.
const BACKLOG_MAX: Duration = Duration::from_secs(1);

pub(super) struct FaultyLink {
    pub(super) faults: LinkFaults,
    /// Under a rate limit, when the link will have sent all queued packets.
    busy_until: Mutex<Option<Instant>>,
}

impl FaultyLink {
    pub(super) const fn new(faults: LinkFaults) -> Self {
        Self {
            faults,
            busy_until: Mutex::new(None),
        }
    }

    /// Decides the delivery of a packet, and returns it with the counters to increment.
    pub(super) fn delivery(&self, bytes: usize, now: Instant) -> Verdict {
        let faults = &self.faults;
        if faults.block {
            return (Delivery::Never, [Some(InjectedFault::Blocked), None]);
        }
        if by_chance(faults.loss_percent) {
            return (Delivery::Never, [Some(InjectedFault::Lost), None]);
        }

        let queueing_delay = match faults.rate_kbit {
            None => Duration::ZERO,
            Some(rate_kbit) => match self.enqueue(rate_kbit, bytes, now) {
                Some(delay) => delay,
                None => return (Delivery::Never, [Some(InjectedFault::Overflowed), None]),
            },
        };
        let draw_delay = || {
            let jitter_us = (rand::random::<f64>() * f64::from(faults.jitter_ms) * 1_000.0) as u64;
            queueing_delay + Duration::from_millis(faults.delay_ms.into()) + Duration::from_micros(jitter_us)
        };

        let delay = draw_delay();
        let delayed = if delay.is_zero() {
            None
        } else {
            Some(InjectedFault::Delayed)
        };
        if by_chance(faults.duplicate_percent) {
            // The duplicate gets its own jitter, so it may overtake the original.
            (
                Delivery::Later(delay, Some(draw_delay())),
                [delayed, Some(InjectedFault::Duplicated)],
            )
        } else if delay.is_zero() {
            (Delivery::Now, [None; 2])
        } else {
            (Delivery::Later(delay, None), [delayed, None])
        }
    }

    /// Queues a packet behind the rate limit, and returns the time until it has been sent. `None` if the backlog is too
    /// long, and the packet is dropped.
    fn enqueue(&self, rate_kbit: u32, bytes: usize, now: Instant) -> Option<Duration> {
        let mut busy_until = lock(&self.busy_until);
        let starts = busy_until.map_or(now, |until| until.max(now));
        if starts.saturating_duration_since(now) > BACKLOG_MAX {
            return None;
        }

        // At 1 kbit/s, a byte takes 8,000 microseconds.
        let transmit_us = (bytes as u64).saturating_mul(8_000) / u64::from(rate_kbit.max(1));
        let ends = starts + Duration::from_micros(transmit_us);
        *busy_until = Some(ends);
        Some(ends.saturating_duration_since(now))
    }
}

/// Returns true with a probability of `percent`.
fn by_chance(percent: f64) -> bool {
    percent > 0.0 && rand::random::<f64>() * 100.0 < percent
}
