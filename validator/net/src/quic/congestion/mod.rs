//! Congestion control that tells a full link from a lossy one (protocol/turbine.md#congestion).
//!
//! quinn's controllers start slowly and shrink their window at every lost packet. Turbine sends in bursts and expects
//! loss, so both habits delay blocks. This window starts fully open, and shrinks only if packets queue up in the
//! network, or if more are lost than erasure coding can replace.
//!
//! The window is *open* while it has its maximum size. It is adjusted at the end of each *round*, a period in which
//! acknowledgments are collected. A round's *queueing delay* is how far its lowest round trip exceeds that of the path.

use quinn::congestion::{Controller, ControllerFactory};
use quinn_proto::RttEstimator;
use std::{
    any::Any,
    sync::Arc,
    time::{Duration, Instant},
};

const PACKET_BYTES: u64 = 1_280;
/// An open window holds 6,500 shreds, so a block of 3 MB fits into one round trip.
const WINDOW_MAX: u64 = 8 << 20;
const WINDOW_MIN: u64 = 8 * PACKET_BYTES;
/// A link is full if every packet of a round queues for longer than this. It is twice a peer's delay of acknowledgments.
const QUEUE_MAX: Duration = Duration::from_millis(50);
/// Bursts make a queue rise and fall. A delay that changes by less than this between two rounds is part of the path.
const STEADY_MAX: Duration = Duration::from_millis(25);
/// The shortest round. It is long enough to measure a rate, and to outlast most stalls of a busy machine.
const ROUND_MIN: Duration = Duration::from_millis(100);
/// The fewest packets in a round. A lone packet's round trip includes the time that the peer waits for a second one.
const ROUND_PACKETS_MIN: u32 = 8;
/// A link is also full if it loses over a third of a sample, plus this much, which rules out bad luck in a small one.
const LOSS_MARGIN_BYTES: u64 = 8 * PACKET_BYTES;
/// The window opens fully once it has held nothing back for this long. Until then, the link may be as slow as it was.
const REOPEN_AFTER: Duration = Duration::from_secs(30);

/// Gives each connection a [`Window`].
pub(super) struct WindowFactory;

impl ControllerFactory for WindowFactory {
    fn build(self: Arc<Self>, now: Instant, _mtu: u16) -> Box<dyn Controller> {
        Box::new(Window::new(now))
    }
}

/// How many bytes a connection may have in flight. It is adjusted once in each round.
#[derive(Clone)]
struct Window {
    bytes: u64,
    /// The round trip without any queue.
    path_rtt: Duration,
    /// The round trip of the last round.
    last_rtt: Duration,
    /// Packets that were sent before the last adjustment say nothing about its effect.
    adjusted_at: Instant,
    /// When the window last held a packet back.
    limited_at: Instant,
    /// The queueing delay that made the last round shrink the window.
    queue_to_drain: Option<Duration>,
    round: Option<Round>,
    loss_sample: Option<LossSample>,
    /// Whether the link has lost too much since the last round, or a router has reported congestion with ECN.
    is_overloaded: bool,
}

/// What the acknowledgments have shown since a round began.
#[derive(Clone, Copy)]
struct Round {
    began: Instant,
    /// The lowest sample, because jitter and lost acknowledgments only make a sample longer.
    rtt: Duration,
    delivered_packets: u32,
    delivered_bytes: u64,
}

impl Round {
    fn is_over(&self, now: Instant) -> bool {
        now.saturating_duration_since(self.began) >= ROUND_MIN && self.delivered_packets >= ROUND_PACKETS_MIN
    }

    /// The bytes that the link delivers in this time, at the rate of the round.
    fn bytes_delivered_in(&self, time: Duration, now: Instant) -> u64 {
        (self.delivered_bytes as f64 * time.div_duration_f64(now - self.began)) as u64
    }
}

/// The packets that were sent within [`ROUND_MIN`]. quinn reports their losses a round trip after their acknowledgments,
/// so a round would weigh the losses of one burst against the deliveries of another.
#[derive(Clone, Copy)]
struct LossSample {
    began: Instant,
    sent_bytes: u64,
    delivered_bytes: u64,
}

impl LossSample {
    fn covers(&self, sent: Instant) -> bool {
        (self.began..self.began + ROUND_MIN).contains(&sent)
    }

    /// Whether the sample's missing packets count as lost, once a packet that was sent at this time is acknowledged.
    fn is_complete_after(&self, sent: Instant) -> bool {
        sent >= self.began + ROUND_MIN + QUEUE_MAX
    }

    /// A sample that was lost whole shows an outage, which says nothing about the link's capacity.
    const fn shows_overload(&self) -> bool {
        let lost_bytes = self.sent_bytes.saturating_sub(self.delivered_bytes);
        self.delivered_bytes > 0 && lost_bytes > self.sent_bytes / 3 + LOSS_MARGIN_BYTES
    }
}

impl Window {
    const fn new(now: Instant) -> Self {
        Self {
            bytes: WINDOW_MAX,
            path_rtt: Duration::MAX,
            last_rtt: Duration::ZERO,
            adjusted_at: now,
            limited_at: now,
            queue_to_drain: None,
            round: None,
            loss_sample: None,
            is_overloaded: false,
        }
    }

    /// Opens the window if the route has changed, shrinks it if the link is full, and otherwise lets it grow.
    fn end_round(&mut self, round: Round, now: Instant, in_flight: u64) {
        let last_rtt = std::mem::replace(&mut self.last_rtt, round.rtt);
        self.path_rtt = self.path_rtt.min(round.rtt);
        let queueing_delay = round.rtt - self.path_rtt;
        let is_overloaded = std::mem::take(&mut self.is_overloaded);
        let delay_before_shrinking = self.queue_to_drain.take();
        let is_open = self.bytes == WINDOW_MAX;
        let is_delayed = queueing_delay > QUEUE_MAX;

        // A route can change. The new one shows as a steady delay, or else as one that stays when we send less.
        let is_steady = is_open && is_delayed && round.rtt.abs_diff(last_rtt) < STEADY_MAX;
        let has_persisted = delay_before_shrinking.is_some_and(|before| queueing_delay > before * 3 / 4);
        let is_new_route = is_steady || has_persisted;
        if is_new_route && !is_overloaded {
            self.path_rtt = round.rtt;
            self.resize(WINDOW_MAX, now);
            return;
        }

        // An open window waits for a second delayed round, which tells a queue from a new route.
        let was_delayed = last_rtt > self.path_rtt + QUEUE_MAX;
        let is_queueing = if is_open { is_delayed && was_delayed } else { is_delayed };
        let is_link_full = is_queueing || is_overloaded;

        // A short queue keeps the link busy. Unless more than that is in flight, a smaller window would change nothing.
        let target_bytes = round
            .bytes_delivered_in(self.path_rtt + QUEUE_MAX / 2, now)
            .max(WINDOW_MIN);
        if is_link_full && in_flight > target_bytes {
            self.queue_to_drain = if is_queueing { Some(queueing_delay) } else { None };
            self.limited_at = now;
            self.loss_sample = None;
            tracing::debug!(queue = ?queueing_delay, bytes = target_bytes, "a link is full");
            self.resize(target_bytes, now);
            return;
        }

        // A window that held nothing back in this round has no reason to grow.
        if self.limited_at >= round.began {
            self.resize(self.bytes + self.growth_bytes(round, last_rtt, now), now);
        }
    }

    /// How much the window may grow after `round`: by half at most. `last_rtt` is that of the round before it.
    fn growth_bytes(&self, round: Round, last_rtt: Duration, now: Instant) -> u64 {
        let growth_max = self.bytes / 2;

        // Two rounds with hardly any queue show that the link is faster than the window.
        if round.rtt.max(last_rtt) < self.path_rtt + QUEUE_MAX / 5 {
            return growth_max;
        }

        // Otherwise, add only as much as keeps the queueing delay within three quarters of its limit.
        let queueing_delay = round.rtt - self.path_rtt;
        let spare_delay = (QUEUE_MAX * 3 / 4).saturating_sub(queueing_delay);
        round.bytes_delivered_in(spare_delay, now).min(growth_max)
    }

    fn resize(&mut self, bytes: u64, now: Instant) {
        let bytes = bytes.min(WINDOW_MAX);
        if bytes != self.bytes {
            self.bytes = bytes;
            self.adjusted_at = now;
            self.round = None;
        }
    }
}

impl Controller for Window {
    fn on_sent(&mut self, now: Instant, bytes: u64, _last_packet_number: u64) {
        if now.saturating_duration_since(self.limited_at) >= REOPEN_AFTER {
            self.resize(WINDOW_MAX, now);
        }

        let sample = self.loss_sample.get_or_insert(LossSample {
            began: now,
            sent_bytes: 0,
            delivered_bytes: 0,
        });
        if sample.covers(now) {
            sample.sent_bytes += bytes;
        }
    }

    fn on_ack(&mut self, now: Instant, sent: Instant, bytes: u64, _app_limited: bool, _rtt: &RttEstimator) {
        if let Some(sample) = &mut self.loss_sample {
            if sample.covers(sent) {
                sample.delivered_bytes += bytes;
            } else if sample.is_complete_after(sent) {
                self.is_overloaded |= sample.shows_overload();
                self.loss_sample = None;
            }
        }

        if sent < self.adjusted_at {
            return;
        }
        let rtt = now.saturating_duration_since(sent);
        let first = Round {
            began: now,
            rtt,
            delivered_packets: 0,
            delivered_bytes: 0,
        };
        let round = self.round.get_or_insert(first);
        round.rtt = round.rtt.min(rtt);
        round.delivered_packets += 1;
        round.delivered_bytes += bytes;
    }

    fn on_end_acks(&mut self, now: Instant, in_flight: u64, app_limited: bool, _largest_acked: Option<u64>) {
        // quinn also spreads a burst over the round trip, which holds packets back well before the window is full.
        if !app_limited || in_flight >= self.bytes / 4 {
            self.limited_at = now;
        }
        if let Some(round) = self.round.take_if(|round| round.is_over(now)) {
            self.end_round(round, now, in_flight);
        }
    }

    fn on_congestion_event(&mut self, _now: Instant, sent: Instant, _is_persistent: bool, lost_bytes: u64) {
        // quinn reports an ECN mark as an event without loss.
        if lost_bytes == 0 && sent >= self.adjusted_at {
            self.is_overloaded = true;
        }
    }

    fn on_mtu_update(&mut self, _mtu: u16) {}

    fn window(&self) -> u64 {
        self.bytes
    }

    fn initial_window(&self) -> u64 {
        WINDOW_MAX
    }

    fn clone_box(&self) -> Box<dyn Controller> {
        Box::new(self.clone())
    }

    fn into_any(self: Box<Self>) -> Box<dyn Any> {
        self
    }
}

#[cfg(test)]
mod tests;
