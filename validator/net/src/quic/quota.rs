//! Agave's stake-weighted quality of service: how many streams and connections each sender gets on a TPU port
//! (protocol/gulfstream.md#agaves-rules).
//!
//! A sender's *quota* is the number of streams that are read from it in one *window* of 100 ms. A sender over its quota
//! waits for the next window, and loses nothing.

use super::peer_key::PeerKey;
use crate::inbox::PeerStake;
use std::{collections::HashMap, time::Duration};
use sundog_types::{
    Now,
    rate::{Buckets, Rate},
};

const WINDOW_MS: u64 = 100;
const WINDOW: Duration = Duration::from_millis(WINDOW_MS);

// Streams per window: for an unstaked sender, for the same under load, and at least for a staked one.
const UNSTAKED_QUOTA: u64 = 40;
const UNSTAKED_QUOTA_UNDER_LOAD: u64 = 10;
const STAKED_QUOTA_MIN: u64 = 21;
const STAKED_QUOTA_MIN_WITHOUT_UNSTAKED: u64 = 1;

// The shares of the capacity at which the quotas shrink. All load counts for unstaked senders, and only staked load
// for staked ones.
const UNSTAKED_THRESHOLD: f64 = 0.70;
const STAKED_THRESHOLD: f64 = 0.76;
const STAKED_THRESHOLD_WITHOUT_UNSTAKED: f64 = 0.95;

/// Load is an exponential moving average of the streams in each step, over 40 steps.
const LOAD_STEP_MS: u64 = 5;
const LOAD_SMOOTHING: f64 = 2.0 / 41.0;

// The streams that a connection may have open, before the round trip multiplies them.
const STREAMS_MIN: u64 = 128;
const STREAMS_MAX: u64 = 512;
/// The stake divides this many streams among the staked senders.
const STREAMS_OF_ALL_STAKE: u64 = 100_000;
const RTT_MS_MIN: u64 = 50;
const RTT_MS_MAX: u64 = 350;

/// A host may open the connections of this many minutes at once.
const BURST_MINUTES: u32 = 10;
/// A `Rate` counts per second. Charging 60 for each connection makes it count per minute.
const CONNECTION_COST: u32 = 60;
/// The hosts whose new connections are counted. When it is full, further hosts share one allowance.
const HOSTS_MAX: usize = 100_000;

/// The limits that Agave's `--tpu-max-*` flags set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TpuCapacity {
    /// From all senders together.
    pub streams_per_ms: u64,
    /// New connections from one IP address.
    pub connections_per_minute: u32,
    pub staked_connections: usize,
    /// With 0, unstaked senders are refused.
    pub unstaked_connections: usize,
    pub connections_per_staked_peer: usize,
    pub connections_per_unstaked_peer: usize,
}

impl TpuCapacity {
    /// Agave's defaults.
    pub const DEFAULT: Self = Self {
        streams_per_ms: 500,
        connections_per_minute: 8,
        staked_connections: 2_000,
        unstaked_connections: 3_000,
        connections_per_staked_peer: 16,
        connections_per_unstaked_peer: 8,
    };

    const fn streams_per_window(&self) -> u64 {
        self.streams_per_ms.saturating_mul(WINDOW_MS)
    }

    /// A sender's stake, or none if its share of the capacity is less than one stream in a window.
    pub(super) fn counted_stake(&self, peer: PeerStake) -> PeerStake {
        if share_of(self.streams_per_window(), peer) == 0 {
            PeerStake { stake: 0, ..peer }
        } else {
            peer
        }
    }
}

/// How many streams a connection may have open. A distant sender gets more, so that it can send as fast as a near one.
pub(super) fn concurrent_streams(peer: PeerStake, rtt: Duration) -> u32 {
    let streams = (STREAMS_MIN + share_of(STREAMS_OF_ALL_STAKE - STREAMS_MIN, peer)).min(STREAMS_MAX);
    let rtt_ms = (rtt.as_millis() as u64).clamp(RTT_MS_MIN, RTT_MS_MAX);
    (streams * rtt_ms / RTT_MS_MIN) as u32
}

fn share_of(amount: u64, peer: PeerStake) -> u64 {
    let total = peer.total.max(peer.stake).max(1);
    (u128::from(amount) * u128::from(peer.stake) / u128::from(total)) as u64
}

/// What the senders of one port have used.
pub(super) struct Quotas {
    capacity: TpuCapacity,
    /// The open windows. The connection table bounds their number, because an ended one is soon removed.
    windows: HashMap<PeerKey, Window>,
    swept_at: Now,
    staked_load: Load,
    unstaked_load: Load,
    new_connections: Buckets<PeerKey>,
}

#[derive(Clone, Copy)]
struct Window {
    ends: Now,
    streams: u64,
}

/// What a sender may do now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Allowance {
    /// Send this many more streams, which is at least one.
    Streams(u64),
    /// Wait this long for its next window.
    Wait(Duration),
}

impl Quotas {
    pub(super) fn new(capacity: TpuCapacity) -> Self {
        Self {
            capacity,
            windows: HashMap::new(),
            swept_at: Now::default(),
            staked_load: Load::default(),
            unstaked_load: Load::default(),
            new_connections: Buckets::new(HOSTS_MAX),
        }
    }

    /// Whether a host may open another connection.
    pub(super) fn may_connect(&self, now: Now, host: &PeerKey) -> bool {
        self.new_connections.left(now, host, self.connection_rate()) >= CONNECTION_COST.into()
    }

    /// Counts a connection whose handshake has proved its address. Returns false if it is one too many.
    pub(super) fn count_connection(&mut self, now: Now, host: PeerKey) -> bool {
        let rate = self.connection_rate();
        self.new_connections
            .bucket(now, host)
            .take_many(now, rate, CONNECTION_COST)
    }

    const fn connection_rate(&self) -> Rate {
        let per_minute = self.capacity.connections_per_minute;
        Rate::new(per_minute, per_minute.saturating_mul(BURST_MINUTES * CONNECTION_COST))
    }

    pub(super) fn allowance(&mut self, now: Now, key: PeerKey, peer: PeerStake) -> Allowance {
        let quota = self.quota(now, peer);
        let window = self.window(now, key);
        if window.streams < quota {
            Allowance::Streams(quota - window.streams)
        } else {
            Allowance::Wait(window.ends.since(now))
        }
    }

    /// Counts streams that were read from a sender.
    pub(super) fn count_streams(&mut self, now: Now, key: PeerKey, peer: PeerStake, streams: u64) {
        self.window(now, key).streams += streams;

        let load = if peer.stake > 0 {
            &mut self.staked_load
        } else {
            &mut self.unstaked_load
        };
        load.advance(now);
        load.streams_in_step += streams;
    }

    fn window(&mut self, now: Now, key: PeerKey) -> &mut Window {
        if now.since(self.swept_at) >= WINDOW {
            self.swept_at = now;
            self.windows.retain(|_, window| !now.reached(window.ends));
        }

        let fresh = Window {
            ends: now.after(WINDOW),
            streams: 0,
        };
        let window = self.windows.entry(key).or_insert(fresh);
        if now.reached(window.ends) {
            *window = fresh;
        }
        window
    }

    fn quota(&mut self, now: Now, peer: PeerStake) -> u64 {
        let step_capacity = self.capacity.streams_per_ms.saturating_mul(LOAD_STEP_MS) as f64;
        let staked_load = self.staked_load.advance(now) / step_capacity;
        let unstaked_load = self.unstaked_load.advance(now) / step_capacity;

        if peer.stake == 0 {
            let is_loaded = staked_load + unstaked_load >= UNSTAKED_THRESHOLD;
            return if is_loaded {
                UNSTAKED_QUOTA_UNDER_LOAD
            } else {
                UNSTAKED_QUOTA
            };
        }

        let takes_unstaked = self.capacity.unstaked_connections > 0;
        let threshold = if takes_unstaked {
            STAKED_THRESHOLD
        } else {
            STAKED_THRESHOLD_WITHOUT_UNSTAKED
        };
        let whole = self.capacity.streams_per_window();
        if staked_load < threshold {
            return whole;
        }
        let least = if takes_unstaked {
            STAKED_QUOTA_MIN
        } else {
            STAKED_QUOTA_MIN_WITHOUT_UNSTAKED
        };
        share_of(whole, peer).max(least)
    }
}

/// The moving average of the streams in a step.
#[derive(Default)]
struct Load {
    average: f64,
    step: u64,
    streams_in_step: u64,
}

impl Load {
    /// Adds the steps that have ended to the average, and returns it.
    fn advance(&mut self, now: Now) -> f64 {
        let step = now.mono_us / (LOAD_STEP_MS * 1_000);
        if step > self.step {
            let streams = std::mem::take(&mut self.streams_in_step) as f64;
            let empty_steps = (step - self.step - 1) as f64;
            self.average += (streams - self.average) * LOAD_SMOOTHING;
            self.average *= (1.0 - LOAD_SMOOTHING).powf(empty_steps);
            self.step = step;
        }
        self.average
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_types::Pubkey;

    /// A laptop's capacity: 5,000 streams a second.
    const SMALL: TpuCapacity = TpuCapacity {
        streams_per_ms: 5,
        ..TpuCapacity::DEFAULT
    };

    fn at(ms: u64) -> Now {
        Now::default().after(Duration::from_millis(ms))
    }

    fn key(number: usize) -> PeerKey {
        let mut bytes = [0; 32];
        bytes[..8].copy_from_slice(&number.to_le_bytes());
        PeerKey::Identity(Pubkey::from(bytes))
    }

    fn with_stake(stake: u64) -> PeerStake {
        PeerStake {
            stake,
            total: 1_000_000,
            ..PeerStake::default()
        }
    }

    /// Each sender has a stake, and offers a number of streams every millisecond. Returns what each gets through in a
    /// second, once the load has settled.
    fn rates(capacity: TpuCapacity, senders: &[(u64, u64)]) -> Vec<u64> {
        let mut quotas = Quotas::new(capacity);
        let mut read = vec![0; senders.len()];
        for ms in 0..12_000 {
            for (number, (stake, offered)) in senders.iter().enumerate() {
                let peer = with_stake(*stake);
                if let Allowance::Streams(allowed) = quotas.allowance(at(ms), key(number), peer) {
                    let streams = allowed.min(*offered);
                    quotas.count_streams(at(ms), key(number), peer, streams);
                    read[number] += if ms >= 2_000 { streams } else { 0 };
                }
            }
        }
        read.iter().map(|streams| streams / 10).collect()
    }

    #[test]
    fn an_unstaked_sender_gets_400_a_second_and_a_staked_one_the_capacity() {
        assert_eq!(rates(TpuCapacity::DEFAULT, &[(0, 50), (100, 50)]), [400, 50_000]);
    }

    #[test]
    fn unstaked_senders_get_100_a_second_once_the_load_reaches_70_percent() {
        assert_eq!(rates(SMALL, &[(0, 1), (500_000, 2)]), [400, 2_000]);
        assert_eq!(rates(SMALL, &[(0, 1), (900_000, 4)]), [100, 4_000]);
    }

    #[test]
    fn staked_senders_get_their_share_and_at_least_210_a_second_once_their_load_reaches_76_percent() {
        let senders = [(900_000, 4), (90_000, 4), (10_000, 4)];
        assert_eq!(rates(SMALL, &senders), [4_000, 450, 210]);
    }

    #[test]
    fn a_sender_over_its_quota_waits_for_the_end_of_its_window() {
        let mut quotas = Quotas::new(TpuCapacity::DEFAULT);
        quotas.count_streams(at(30), key(0), with_stake(0), 40);
        let allowances = [60, 130].map(|ms| quotas.allowance(at(ms), key(0), with_stake(0)));
        assert_eq!(
            allowances,
            [Allowance::Wait(Duration::from_millis(70)), Allowance::Streams(40)]
        );
    }

    #[test]
    fn ended_windows_are_removed() {
        let mut quotas = Quotas::new(TpuCapacity::DEFAULT);
        for number in 0..1_000 {
            quotas.count_streams(at(number as u64), key(number), with_stake(0), 1);
        }
        assert!(quotas.windows.len() <= 200, "{}", quotas.windows.len());
    }

    #[test]
    fn less_than_a_fifty_thousandth_of_the_stake_counts_as_none() {
        let counted = [19, 20].map(|stake| TpuCapacity::DEFAULT.counted_stake(with_stake(stake)).stake);
        assert_eq!(counted, [0, 20]);
    }

    #[test]
    fn open_streams_grow_with_the_stake_and_the_round_trip() {
        let streams = |stake, rtt_ms| concurrent_streams(with_stake(stake), Duration::from_millis(rtt_ms));
        assert_eq!([streams(0, 1), streams(1_000, 1), streams(500_000, 1)], [128, 227, 512]);
        assert_eq!(
            [streams(0, 100), streams(0, 900), streams(500_000, 350)],
            [256, 896, 3_584]
        );
    }

    #[test]
    fn a_host_opens_80_connections_at_once_and_then_8_a_minute() {
        let mut quotas = Quotas::new(TpuCapacity::DEFAULT);
        let mut opened_at = |ms| (0..100).take_while(|_| quotas.count_connection(at(ms), key(0))).count();
        assert_eq!([opened_at(0), opened_at(7_000), opened_at(60_000)], [80, 0, 8]);

        assert!(!quotas.may_connect(at(60_000), &key(0)));
        assert!(quotas.may_connect(at(60_000), &key(1)));
        assert!(quotas.may_connect(at(67_500), &key(0)));
    }

    #[test]
    fn hosts_beyond_the_capacity_share_one_allowance() {
        let mut quotas = Quotas::new(TpuCapacity::DEFAULT);
        let opened = (0..HOSTS_MAX + 100).filter(|number| quotas.count_connection(at(0), key(*number)));
        assert_eq!(opened.count(), HOSTS_MAX + 80);
    }
}
