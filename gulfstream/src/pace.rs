//! How fast clients may send over QUIC. It has no response with which to refuse a transaction, so clients are read no
//! faster than the cluster confirms, and flow control makes them wait before any work is spent.
//!
//! Followers that fall behind the leader confirm its blocks later. So the pace is the rate of recent confirmations,
//! raised while they come early and lowered while they come late. A confirmation that is
//! very late would report that too late, so a leader also pauses while one is overdue.

use std::{collections::VecDeque, time::Duration};
use sundog_types::Now;

/// Transactions per slot that a cluster with time to spare reads, however empty its blocks were.
const AT_FIRST: u64 = 3_072;
/// The same for a node that does not lead.
const AT_FIRST_FOR_OTHERS: u64 = 768;
/// A leader's queue may always hold this many transactions: a few batches.
const QUEUE_MIN: u64 = 256;
/// Transactions per slot that are read while confirmations are late. The slowest machine executes far more transfers.
pub(crate) const AT_LEAST: u64 = 64;
/// A node has a backlog if it holds more than the cluster confirms in this many slots, and has for half as long.
const BACKLOG_SLOTS: u32 = 8;
/// Transactions per slot that it then reads. A cluster may confirm fewer than [`AT_LEAST`] heavy ones.
pub(crate) const WITH_BACKLOG: u64 = 8;
/// The delay of confirmations at which the pace holds steady, in percent of a slot. Followers are then always busy, and
/// far from the two slots of delay after which the next leader forks.
const TARGET_PERCENT: u64 = 40;
/// With this much delay beyond the target, the pace is half the confirmed rate.
const HALVING_PERCENT: u64 = 150;
/// Confirmations over which the rate is averaged.
const SAMPLES_MAX: usize = 3;
/// A leader stops waiting for a block's confirmation after this many slots: load is not what delays it.
const AWAITED_SLOTS: u32 = 5;
/// Blocks whose confirmations are awaited. When full, no more are: the oldest decides anyway.
const AWAITED_MAX: usize = 8;

/// The transactions that were confirmed in one span of time.
#[derive(Clone, Copy, Default)]
struct Sample {
    span: Duration,
    landed: u64,
}

/// The number of transactions to read from clients in a slot.
pub(crate) struct Pace {
    slot: Duration,
    /// How long confirmations take without load. Distant nodes make blocks late too, and less load does not fix that.
    baseline: Duration,
    /// The smoothed delay above the baseline, in percent of a slot.
    delay_percent: u64,
    is_delay_growing: bool,
    /// The pace before the newest confirmation.
    previous: u64,
    confirmed_at: Option<Now>,
    /// Oldest first.
    samples: VecDeque<Sample>,
    /// When our busy blocks ended that are not confirmed yet, oldest first.
    awaited: VecDeque<Now>,
}

impl Pace {
    pub(crate) fn new(slot: Duration) -> Self {
        Self {
            slot: slot.max(Duration::from_micros(1)),
            baseline: Duration::ZERO,
            delay_percent: 0,
            is_delay_growing: false,
            previous: AT_FIRST,
            confirmed_at: None,
            samples: VecDeque::new(),
            awaited: VecDeque::new(),
        }
    }

    pub(crate) fn set_slot_time(&mut self, slot: Duration) {
        self.slot = slot.max(Duration::from_micros(1));
    }

    /// Notes the end of our own block with so many transactions.
    pub(crate) fn produced(&mut self, now: Now, transactions: u64) {
        if transactions > 2 * AT_LEAST && self.awaited.len() < AWAITED_MAX {
            self.awaited.push_back(now);
        }
    }

    /// Whether the followers are more than half a slot late with one of our busy blocks.
    pub(crate) fn is_ahead_of_followers(&self, now: Now) -> bool {
        let overdue = self.slot / 2..self.slot * AWAITED_SLOTS;
        self.awaited
            .iter()
            .any(|ended| overdue.contains(&now.since(*ended).saturating_sub(self.baseline)))
    }

    /// Notes that a block was confirmed this long after its end. Returns the part of that delay that is due to load.
    pub(crate) fn confirmed(&mut self, now: Now, delay: Duration) -> Duration {
        // Only blocks that ended after this one are still awaited. The clock counts microseconds.
        self.awaited
            .retain(|ended| now.since(*ended).as_micros() < delay.as_micros());
        self.previous = self.per_slot();
        let confirmed = self.confirmed_per_slot();
        if delay < self.baseline {
            self.baseline = delay;
        } else if confirmed <= 2 * AT_LEAST {
            // Only nearly empty blocks show how slow the network is.
            self.baseline += (delay - self.baseline) / 8;
        }
        let excess = delay - self.baseline;
        let percent = u64::from(u16::try_from(100 * excess.as_micros() / self.slot.as_micros()).unwrap_or(u16::MAX));
        self.is_delay_growing = percent >= self.delay_percent;
        self.delay_percent = self.delay_percent.midpoint(percent);

        let span = self
            .confirmed_at
            .replace(now)
            .map_or(self.slot, |before| now.since(before));
        match self.samples.back_mut() {
            // Blocks that are confirmed in quick succession say little about the rate one by one.
            Some(newest) if newest.span < self.slot / 2 => newest.span += span,
            _ => self.samples.push_back(Sample { span, landed: 0 }),
        }
        if self.samples.len() > SAMPLES_MAX {
            self.samples.pop_front();
        }
        excess
    }

    /// Counts transactions of the newest confirmed block.
    pub(crate) fn landed(&mut self, transactions: u64) {
        if let Some(newest) = self.samples.back_mut() {
            newest.landed += transactions;
        }
    }

    /// The current pace.
    pub(crate) fn per_slot(&self) -> u64 {
        let confirmed = self.confirmed_per_slot();
        let pace = if let Some(spare) = TARGET_PERCENT.checked_sub(self.delay_percent) {
            // Up to three times the confirmed rate, but hardly more than it near the target.
            let grown = confirmed + confirmed * 2 * spare.pow(2) / TARGET_PERCENT.pow(2) + confirmed / 16;
            let is_unused = confirmed < self.previous / 2 || confirmed <= 2 * AT_LEAST;
            let kept = if is_unused {
                (2 * self.previous).min(AT_FIRST)
            } else {
                self.previous
            };
            grown.max(kept)
        } else {
            let lowered = |pace: u64| pace * HALVING_PERCENT / (HALVING_PERCENT + self.delay_percent - TARGET_PERCENT);
            // Clients of other nodes add to the load, so one step may not be enough.
            if self.is_delay_growing {
                lowered(confirmed.min(self.previous))
            } else {
                lowered(confirmed)
            }
        };
        pace.max(AT_LEAST)
    }

    /// The pace of a node that does not lead. It cannot see the queue that it adds to, so it stays near the confirmed rate.
    pub(crate) fn per_slot_for_others(&self) -> u64 {
        self.per_slot()
            .min(AT_FIRST_FOR_OTHERS.max(self.confirmed_per_slot() * 5 / 4))
    }

    /// How many transactions may wait for the leader: a quarter of a slot's work.
    pub(crate) fn queue_max(&self) -> u64 {
        QUEUE_MIN.max(self.confirmed_per_slot() / 4)
    }

    /// Whether so many held transactions, the oldest from this time, are more than a working cluster will soon land.
    ///
    /// Leaders take the transactions that pay most for a unit. The longer their queue, the more of their time goes to
    /// the fixed cost of small ones, while large ones wait until they expire. A halt is no reason to stop reading.
    pub(crate) fn is_backlog(&self, now: Now, held: u64, oldest: Now) -> bool {
        let is_confirming = self
            .confirmed_at
            .is_some_and(|at| now.since(at) < self.slot * AWAITED_SLOTS);
        let is_long = held > QUEUE_MIN.max(self.confirmed_per_slot() * u64::from(BACKLOG_SLOTS));
        is_confirming && is_long && now.since(oldest) >= self.slot * BACKLOG_SLOTS / 2
    }

    /// Transactions confirmed in a slot's time. Counting per block would overrate a cluster whose blocks come late.
    fn confirmed_per_slot(&self) -> u64 {
        let rate = |sample: Sample| {
            let per_slot = u128::from(sample.landed) * self.slot.as_micros() / sample.span.max(self.slot).as_micros();
            u64::try_from(per_slot).expect("it is at most the number that landed")
        };
        let mut all = Sample::default();
        for sample in &self.samples {
            all.span += sample.span;
            all.landed += sample.landed;
        }
        // The average trails a load that has just begun.
        rate(all).max(self.samples.back().copied().map_or(0, rate))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SLOT: Duration = Duration::from_millis(400);

    /// Followers that replay `capacity` transactions in a slot, and a leader that is twice as fast. The clients of
    /// each of `entrances` nodes send all that is read.
    struct Cluster {
        capacity: u64,
        entrances: u64,
        network: Duration,
        pace: Pace,
        now: Now,
        /// How far the followers trail the leader.
        lag: Duration,
        /// Blocks that have ended: when each is confirmed, its delay and its transactions.
        unconfirmed: VecDeque<(Now, Duration, u64)>,
    }

    impl Cluster {
        fn new(capacity: u64, entrances: u64) -> Self {
            let (now, lag, unconfirmed) = Default::default();
            Self {
                capacity,
                entrances,
                network: Duration::from_millis(20),
                pace: Pace::new(SLOT),
                now,
                lag,
                unconfirmed,
            }
        }

        /// Produces one block, and returns its transactions.
        fn block(&mut self) -> u64 {
            const STEPS: u32 = 20;
            let mut transactions = 0;
            for _ in 0..STEPS {
                self.now = self.now.after(SLOT / STEPS);
                while let Some((at, delay, landed)) = self.unconfirmed.pop_front_if(|(at, ..)| self.now.reached(*at)) {
                    self.pace.confirmed(at, delay);
                    self.pace.landed(landed);
                }
                let pace = self.pace.per_slot();
                let at_leader = if self.pace.is_ahead_of_followers(self.now) {
                    AT_LEAST
                } else {
                    pace
                };
                transactions += (at_leader + (self.entrances - 1) * pace).min(2 * self.capacity);
            }
            transactions /= u64::from(STEPS);
            self.pace.produced(self.now, transactions);
            let work = SLOT * transactions as u32 / self.capacity as u32;
            self.lag = (self.lag + work).saturating_sub(SLOT);
            // A follower can freeze a block only after its end.
            let delay = self.network + self.lag + work / 8;
            self.unconfirmed.push_back((self.now.after(delay), delay, transactions));
            transactions
        }

        /// The mean load of so many blocks in percent of the capacity, and the longest lag.
        fn run(&mut self, blocks: u64) -> (u64, Duration) {
            let (mut transactions, mut lag) = (0, Duration::ZERO);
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
    fn two_nodes_that_both_read_clients_settle_at_the_capacity() {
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
        let (mut pace, start) = (Pace::new(SLOT), Now::default());
        pace.produced(start, 3);
        assert!(!pace.is_ahead_of_followers(start.after(SLOT)));
        (0..2 * AWAITED_MAX).for_each(|_| pace.produced(start, 1_000));
        assert_eq!(pace.awaited.len(), AWAITED_MAX);
        let waits = [SLOT / 4, SLOT, SLOT * AWAITED_SLOTS].map(|time| pace.is_ahead_of_followers(start.after(time)));
        assert_eq!(waits, [false, true, false]);
        pace.confirmed(start.after(SLOT), SLOT);
        assert!(!pace.is_ahead_of_followers(start.after(SLOT)));
    }

    #[test]
    fn a_network_that_becomes_slow_is_not_taken_for_load_for_long() {
        let mut cluster = Cluster::new(1_000, 1);
        cluster.run(20);
        cluster.network = Duration::from_millis(300);
        cluster.run(60);
        let (percent, lag) = cluster.run(40);
        assert!(percent >= 90 && lag < 2 * SLOT, "{percent} %, {lag:?}");
    }

    #[test]
    fn an_idle_cluster_accepts_a_burst_whatever_happened_before() {
        let (mut pace, mut now) = (Pace::new(SLOT), Now::default());
        for (delay, landed, expected) in [(Duration::from_secs(3_600), 500, AT_LEAST), (SLOT / 8, 3, AT_FIRST)] {
            for _ in 0..30 {
                now = now.after(SLOT);
                pace.confirmed(now, delay);
                pace.landed(landed);
            }
            assert_eq!((pace.per_slot(), pace.samples.len()), (expected, SAMPLES_MAX));
        }
    }

    #[test]
    fn a_backlog_is_a_long_and_old_queue_in_a_cluster_that_confirms() {
        let slot = Duration::from_millis(400);
        let at = |slots: u32| Now::default().after(slot * slots);
        let mut pace = Pace::new(slot);
        for number in 1..=10 {
            pace.confirmed(at(number), Duration::ZERO);
            pace.landed(50);
        }

        assert!(pace.is_backlog(at(10), 401, at(6)));
        assert!(!pace.is_backlog(at(10), 400, at(6)), "eight slots land them all");
        assert!(
            !pace.is_backlog(at(10), 4_000, at(7)),
            "a burst may still be landed quickly"
        );
        assert!(!pace.is_backlog(at(15), 4_000, at(6)), "the cluster has halted");
    }
}
