//! Backpressure for QUIC clients: how many of their transactions we read in a slot, which we call the pace.
//!
//! The TPU protocol has no response with which to refuse a transaction. We therefore read no faster than the cluster
//! confirms, and flow control makes clients wait before we spend any work on them.
//!
//! Followers that fall behind the leader confirm its blocks later. The pace is thus the recent confirmation rate, raised
//! while confirmations come early and lowered while they come late. A very late confirmation would be a very late
//! signal, so a leader also throttles clients while one is overdue.

use std::{collections::VecDeque, time::Duration};
use sundog_types::Now;

/// The pace of a cluster with spare capacity, however empty its recent blocks were.
const INITIAL_PACE: u64 = 3_072;
/// The initial pace of a node that is not the leader.
const INITIAL_NON_LEADER_PACE: u64 = 768;
/// The pace under overload. Even the slowest machine executes far more transfers in a slot.
pub(crate) const THROTTLED_PACE: u64 = 64;
/// The pace of a node with a backlog. A cluster may confirm fewer than [`THROTTLED_PACE`] heavy transactions in a slot.
pub(crate) const BACKLOG_PACE: u64 = 8;

/// A block with at most this many transactions is nearly empty. Any other block is busy.
const NEARLY_EMPTY_MAX: u64 = 2 * THROTTLED_PACE;
/// A leader's queue may always hold this many transactions: a few batches.
const QUEUE_MIN: u64 = 256;
/// A queue is a backlog if it holds more than the cluster confirms in this many slots, and its oldest transaction has
/// waited half as long.
const BACKLOG_SLOTS: u32 = 8;

/// The confirmation delay at which the pace holds steady, in percent of a slot. Followers are then always busy, and far
/// from the two slots of delay after which the next leader forks.
const TARGET_PERCENT: u64 = 40;
/// With this much delay beyond the target, the pace is half the confirmed rate.
const HALVING_PERCENT: u64 = 150;
/// How many samples the confirmed rate is averaged over.
const SAMPLES_MAX: usize = 3;

/// We stop waiting for a confirmation after this many slots, because load is not what delays it.
const CONFIRMATION_TIMEOUT_SLOTS: u32 = 5;
/// The most blocks of ours whose confirmation is awaited. When full, new blocks are not tracked, because the oldest is
/// overdue first.
const AWAITED_MAX: usize = 8;

/// The transactions that were confirmed in one span of time.
#[derive(Clone, Copy, Default)]
struct Sample {
    span: Duration,
    landed: u64,
}

/// The number of transactions to read from clients in a slot.
pub(crate) struct IngressPacer {
    slot: Duration,
    /// How long confirmations take without load. Distant nodes make blocks late too, and less load does not fix that.
    baseline: Duration,
    /// The smoothed delay above the baseline, in percent of a slot.
    delay_percent: u64,
    /// Whether the newest delay was at least the smoothed one.
    is_delay_growing: bool,
    /// The pace before the newest confirmation.
    previous_pace: u64,
    /// When the newest confirmation arrived.
    confirmed_at: Option<Now>,
    /// Oldest first.
    samples: VecDeque<Sample>,
    /// The end times of our busy blocks that are not confirmed yet, oldest first.
    awaited: VecDeque<Now>,
}

impl IngressPacer {
    pub(crate) fn new(slot: Duration) -> Self {
        Self {
            slot: slot.max(Duration::from_micros(1)),
            baseline: Duration::ZERO,
            delay_percent: 0,
            is_delay_growing: false,
            previous_pace: INITIAL_PACE,
            confirmed_at: None,
            samples: VecDeque::new(),
            awaited: VecDeque::new(),
        }
    }

    pub(crate) fn set_slot_time(&mut self, slot: Duration) {
        self.slot = slot.max(Duration::from_micros(1));
    }

    /// Notes that we finished a block with this many transactions.
    pub(crate) fn on_produced(&mut self, now: Now, transactions: u64) {
        if transactions > NEARLY_EMPTY_MAX && self.awaited.len() < AWAITED_MAX {
            self.awaited.push_back(now);
        }
    }

    /// Whether the followers are more than half a slot late with one of our busy blocks.
    pub(crate) fn is_ahead_of_followers(&self, now: Now) -> bool {
        let overdue = self.slot / 2..self.slot * CONFIRMATION_TIMEOUT_SLOTS;
        self.awaited
            .iter()
            .any(|ended| overdue.contains(&now.since(*ended).saturating_sub(self.baseline)))
    }

    /// Notes that a block was confirmed this long after its end. Returns the part of that delay that is due to load.
    pub(crate) fn on_confirmed(&mut self, now: Now, delay: Duration) -> Duration {
        // Only blocks that ended after this one are still awaited. The clock counts microseconds.
        self.awaited
            .retain(|ended| now.since(*ended).as_micros() < delay.as_micros());
        self.previous_pace = self.per_slot();

        let confirmed = self.confirmed_rate();
        if delay < self.baseline {
            self.baseline = delay;
        } else if confirmed <= NEARLY_EMPTY_MAX {
            // Only nearly empty blocks show how slow the network is. Each moves the baseline an eighth of the way.
            self.baseline += (delay - self.baseline) / 8;
        }

        let load_delay = delay - self.baseline;
        let percent = 100 * load_delay.as_micros() / self.slot.as_micros();
        let percent = u64::from(u16::try_from(percent).unwrap_or(u16::MAX));
        self.is_delay_growing = percent >= self.delay_percent;
        self.delay_percent = self.delay_percent.midpoint(percent);

        self.begin_sample(now);
        load_delay
    }

    /// Prepares the sample that counts the transactions of a block that was confirmed `now`.
    fn begin_sample(&mut self, now: Now) {
        let span = match self.confirmed_at {
            Some(previous) => now.since(previous),
            None => self.slot,
        };
        self.confirmed_at = Some(now);

        match self.samples.back_mut() {
            // Blocks that are confirmed in quick succession share a sample, because each alone says little about the rate.
            Some(newest) if newest.span < self.slot / 2 => newest.span += span,
            _ => self.samples.push_back(Sample { span, landed: 0 }),
        }
        if self.samples.len() > SAMPLES_MAX {
            self.samples.pop_front();
        }
    }

    /// Counts transactions of the newest confirmed block.
    pub(crate) fn on_landed(&mut self, transactions: u64) {
        if let Some(newest) = self.samples.back_mut() {
            newest.landed += transactions;
        }
    }

    /// The current pace.
    pub(crate) fn per_slot(&self) -> u64 {
        let confirmed = self.confirmed_rate();
        let pace = if self.delay_percent <= TARGET_PERCENT {
            self.raised_pace(confirmed)
        } else {
            self.lowered_pace(confirmed)
        };
        pace.max(THROTTLED_PACE)
    }

    /// The pace while the confirmation delay is within the target.
    fn raised_pace(&self, confirmed: u64) -> u64 {
        // About three times the confirmed rate without any delay, but hardly more than that rate near the target.
        let headroom = TARGET_PERCENT - self.delay_percent;
        let raised = confirmed + confirmed * 2 * headroom.pow(2) / TARGET_PERCENT.pow(2) + confirmed / 16;

        // If clients do not use the pace, the confirmed rate says nothing about capacity. Return to the initial pace.
        let is_underused = confirmed < self.previous_pace / 2 || confirmed <= NEARLY_EMPTY_MAX;
        let floor = if is_underused {
            (2 * self.previous_pace).min(INITIAL_PACE)
        } else {
            self.previous_pace
        };
        raised.max(floor)
    }

    /// The pace while the confirmation delay exceeds the target.
    fn lowered_pace(&self, confirmed: u64) -> u64 {
        // Clients of other nodes add to the load, so one reduction may not be enough. They compound while the delay grows.
        let base = if self.is_delay_growing {
            confirmed.min(self.previous_pace)
        } else {
            confirmed
        };
        let excess_percent = self.delay_percent - TARGET_PERCENT;
        base * HALVING_PERCENT / (HALVING_PERCENT + excess_percent)
    }

    /// The pace of a node that is not the leader. It cannot see the leader's queue, so it stays near the confirmed rate.
    pub(crate) fn per_slot_for_non_leader(&self) -> u64 {
        let limit = INITIAL_NON_LEADER_PACE.max(self.confirmed_rate() * 5 / 4);
        self.per_slot().min(limit)
    }

    /// How many transactions may wait for the leader: a quarter of a slot's work.
    pub(crate) fn queue_max(&self) -> u64 {
        QUEUE_MIN.max(self.confirmed_rate() / 4)
    }

    /// Whether `held` transactions, the first of which arrived at `oldest`, are more than the cluster will soon land.
    ///
    /// Leaders take the transactions that pay most per compute unit. The longer their queue, the more of their time goes
    /// to the fixed cost of small ones, while large ones wait until they expire. A halted cluster has no backlog, so we
    /// keep reading during a halt.
    pub(crate) fn is_backlog(&self, now: Now, held: u64, oldest: Now) -> bool {
        let is_confirming = self
            .confirmed_at
            .is_some_and(|at| now.since(at) < self.slot * CONFIRMATION_TIMEOUT_SLOTS);
        let is_long = held > QUEUE_MIN.max(self.confirmed_rate() * u64::from(BACKLOG_SLOTS));
        let is_old = now.since(oldest) >= self.slot * BACKLOG_SLOTS / 2;
        is_confirming && is_long && is_old
    }

    /// Transactions confirmed in a slot's time. Counting per block would overrate a cluster whose blocks come late.
    fn confirmed_rate(&self) -> u64 {
        let rate = |sample: Sample| {
            let per_slot = u128::from(sample.landed) * self.slot.as_micros() / sample.span.max(self.slot).as_micros();
            u64::try_from(per_slot).expect("it is at most the number that landed")
        };

        let mut total = Sample::default();
        for sample in &self.samples {
            total.span += sample.span;
            total.landed += sample.landed;
        }
        let average = rate(total);

        // The average lags behind a load that has just begun.
        let newest = self.samples.back().copied().map_or(0, rate);
        average.max(newest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SLOT: Duration = Duration::from_millis(400);

    /// Followers that replay `capacity` transactions in a slot, and a leader that is twice as fast. Each of the
    /// `ingress_nodes` has clients that send as fast as it reads.
    struct Cluster {
        capacity: u64,
        ingress_nodes: u64,
        network_delay: Duration,
        pacer: IngressPacer,
        now: Now,
        /// How far the followers trail the leader.
        lag: Duration,
        /// Blocks that have ended: when each is confirmed, its delay and its transactions.
        unconfirmed: VecDeque<(Now, Duration, u64)>,
    }

    impl Cluster {
        fn new(capacity: u64, ingress_nodes: u64) -> Self {
            Self {
                capacity,
                ingress_nodes,
                network_delay: Duration::from_millis(20),
                pacer: IngressPacer::new(SLOT),
                now: Now::default(),
                lag: Duration::ZERO,
                unconfirmed: VecDeque::new(),
            }
        }

        /// Produces one block, and returns its transactions.
        fn block(&mut self) -> u64 {
            const STEPS: u32 = 20;
            let mut transactions = 0;
            for _ in 0..STEPS {
                self.now = self.now.after(SLOT / STEPS);
                while let Some((at, delay, landed)) = self.unconfirmed.pop_front_if(|(at, ..)| self.now.reached(*at)) {
                    self.pacer.on_confirmed(at, delay);
                    self.pacer.on_landed(landed);
                }

                let pace = self.pacer.per_slot();
                let at_leader = if self.pacer.is_ahead_of_followers(self.now) {
                    THROTTLED_PACE
                } else {
                    pace
                };
                transactions += (at_leader + (self.ingress_nodes - 1) * pace).min(2 * self.capacity);
            }
            transactions /= u64::from(STEPS);
            self.pacer.on_produced(self.now, transactions);

            let work = SLOT * transactions as u32 / self.capacity as u32;
            self.lag = (self.lag + work).saturating_sub(SLOT);
            // A follower can freeze a block only after its end.
            let delay = self.network_delay + self.lag + work / 8;
            self.unconfirmed.push_back((self.now.after(delay), delay, transactions));
            transactions
        }

        /// Produces blocks. Returns their mean load in percent of the capacity, and the longest lag.
        fn run(&mut self, blocks: u64) -> (u64, Duration) {
            let mut transactions = 0;
            let mut lag = Duration::ZERO;
            for _ in 0..blocks {
                transactions += self.block();
                lag = lag.max(self.lag);
            }
            (100 * transactions / blocks / self.capacity, lag)
        }
    }

    #[test]
    fn on_slow_and_fast_machines_followers_stay_busy_and_never_trail_enough_for_a_fork() {
        for capacity in [200, 400, 1_200, 5_000, 20_000] {
            let (percent, lag) = Cluster::new(capacity, 1).run(100);
            assert!(
                percent >= 90 && lag < 2 * SLOT,
                "{capacity} a slot: {percent} %, {lag:?}"
            );
        }
    }

    #[test]
    fn two_ingress_nodes_converge_on_the_capacity() {
        for capacity in [400, 5_000] {
            let mut cluster = Cluster::new(capacity, 2);
            cluster.run(20);
            let (percent, lag) = cluster.run(100);
            assert!(
                percent >= 90 && lag < 2 * SLOT,
                "{capacity} a slot: {percent} %, {lag:?}"
            );
        }
    }

    #[test]
    fn a_leader_waits_only_for_busy_blocks_and_not_forever() {
        let mut pacer = IngressPacer::new(SLOT);
        let start = Now::default();
        pacer.on_produced(start, 3);
        assert!(!pacer.is_ahead_of_followers(start.after(SLOT)));

        for _ in 0..2 * AWAITED_MAX {
            pacer.on_produced(start, 1_000);
        }
        assert_eq!(pacer.awaited.len(), AWAITED_MAX);
        let waits = [SLOT / 4, SLOT, SLOT * CONFIRMATION_TIMEOUT_SLOTS]
            .map(|time| pacer.is_ahead_of_followers(start.after(time)));
        assert_eq!(waits, [false, true, false]);

        pacer.on_confirmed(start.after(SLOT), SLOT);
        assert!(!pacer.is_ahead_of_followers(start.after(SLOT)));
    }

    #[test]
    fn the_pace_recovers_after_network_latency_rises() {
        let mut cluster = Cluster::new(1_000, 1);
        cluster.run(20);
        cluster.network_delay = Duration::from_millis(300);
        cluster.run(60);
        let (percent, lag) = cluster.run(40);
        assert!(percent >= 90 && lag < 2 * SLOT, "{percent} %, {lag:?}");
    }

    #[test]
    fn an_idle_cluster_accepts_a_burst_whatever_happened_before() {
        let mut pacer = IngressPacer::new(SLOT);
        let mut now = Now::default();
        for (delay, landed, expected) in [
            (Duration::from_secs(3_600), 500, THROTTLED_PACE),
            (SLOT / 8, 3, INITIAL_PACE),
        ] {
            for _ in 0..30 {
                now = now.after(SLOT);
                pacer.on_confirmed(now, delay);
                pacer.on_landed(landed);
            }
            assert_eq!((pacer.per_slot(), pacer.samples.len()), (expected, SAMPLES_MAX));
        }
    }

    #[test]
    fn a_backlog_is_a_long_and_old_queue_in_a_cluster_that_confirms() {
        let slot = Duration::from_millis(400);
        let at = |slots: u32| Now::default().after(slot * slots);
        let mut pacer = IngressPacer::new(slot);
        for number in 1..=10 {
            pacer.on_confirmed(at(number), Duration::ZERO);
            pacer.on_landed(50);
        }

        assert!(pacer.is_backlog(at(10), 401, at(6)));
        assert!(!pacer.is_backlog(at(10), 400, at(6)), "eight slots land them all");
        assert!(
            !pacer.is_backlog(at(10), 4_000, at(7)),
            "a burst may still be landed quickly"
        );
        assert!(!pacer.is_backlog(at(15), 4_000, at(6)), "the cluster has halted");
    }
}
