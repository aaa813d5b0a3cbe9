//! Stake-weighted quality of service: a token bucket for each peer. Agave throttles streams in its QUIC server.
//!
//! Identities cost nothing to create, so all unstaked peers also share one bucket.

use crate::{IngressConfig, Source};
use std::collections::BTreeMap;
use sundog_types::{
    Now, Pubkey,
    bounded::Recent,
    rate::{Bucket, Rate},
};

/// How many staked peers, and how many unstaked ones, have a bucket of their own. When full, the peer that has been
/// silent for longest is evicted, and starts with a full bucket when it sends again.
pub(crate) const BUCKETS_MAX: usize = 4_096;

/// Decides which packets are accepted.
pub(crate) struct Ingress {
    config: IngressConfig,
    stakes: BTreeMap<Pubkey, u64>,
    total_stake: u64,
    staked: Recent<Pubkey, Bucket>,
    unstaked: Recent<Pubkey, Bucket>,
    all_unstaked: Bucket,
    votes: Bucket,
}

impl Ingress {
    pub(crate) fn new(config: IngressConfig) -> Self {
        Self {
            config,
            stakes: BTreeMap::new(),
            total_stake: 0,
            staked: Recent::new(BUCKETS_MAX),
            unstaked: Recent::new(BUCKETS_MAX),
            all_unstaked: Bucket::new(),
            votes: Bucket::new(),
        }
    }

    /// Sets the stakes of the nodes.
    pub(crate) fn set_stakes(&mut self, stakes: BTreeMap<Pubkey, u64>) {
        self.total_stake = stakes.values().fold(0, |sum: u64, stake| sum.saturating_add(*stake));
        self.stakes = stakes;
    }

    /// The stake of a node, or 0 if it is unknown.
    pub(crate) fn stake(&self, node: &Pubkey) -> u64 {
        self.stakes.get(node).copied().unwrap_or(0)
    }

    /// Whether one more packet from this source is accepted.
    pub(crate) fn admit(&mut self, now: Now, source: Source) -> bool {
        match source {
            Source::Vote => self
                .votes
                .take(now, with_one_second_burst(self.config.votes_per_second)),
            Source::Client(None) => self.admit_unstaked(now),
            Source::Staked { identity, .. } => self.admit_staked(now, identity),
            Source::Client(Some(peer)) | Source::Forwarded(peer) => self.admit_peer(now, peer),
        }
    }

    /// A client that has its stake from an override is not among the nodes, and gets the minimum rate.
    fn admit_staked(&mut self, now: Now, peer: Pubkey) -> bool {
        let per_second = self.staked_rate(self.stake(&peer));
        take_token(&mut self.staked, now, peer, per_second)
    }

    fn admit_peer(&mut self, now: Now, peer: Pubkey) -> bool {
        if self.stake(&peer) > 0 {
            return self.admit_staked(now, peer);
        }

        if !self.admit_unstaked(now) {
            return false;
        }
        take_token(&mut self.unstaked, now, peer, self.config.peer_per_second)
    }

    /// Takes a token from the bucket that all unstaked peers share.
    fn admit_unstaked(&mut self, now: Now) -> bool {
        self.all_unstaked
            .take(now, with_one_second_burst(self.config.unstaked_per_second))
    }

    /// Packets per second for a staked peer: its share by stake, but never less than an unstaked peer gets.
    fn staked_rate(&self, stake: u64) -> u32 {
        let total_rate = u128::from(self.config.staked_per_second);
        let share = total_rate * u128::from(stake) / u128::from(self.total_stake.max(1));
        u32::try_from(share)
            .unwrap_or(u32::MAX)
            .max(self.config.peer_per_second)
    }
}

/// A rate that allows a burst of one second's worth of packets.
const fn with_one_second_burst(per_second: u32) -> Rate {
    Rate::new(per_second, per_second)
}

/// Takes a token from a peer's bucket, and marks the peer as recently active.
fn take_token(buckets: &mut Recent<Pubkey, Bucket>, now: Now, peer: Pubkey, per_second: u32) -> bool {
    let mut bucket = buckets.remove(&peer).unwrap_or_default();
    let taken = bucket.take(now, with_one_second_burst(per_second));
    buckets.note(now, peer, bucket);
    taken
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    const T0: Now = Now { mono_us: 0, unix_ms: 0 };

    fn key(number: u64) -> Pubkey {
        let mut bytes = [0; 32];
        bytes[..8].copy_from_slice(&number.to_be_bytes());
        Pubkey::from(bytes)
    }

    fn ingress() -> Ingress {
        let mut ingress = Ingress::new(IngressConfig {
            staked_per_second: 1_000,
            unstaked_per_second: 300,
            peer_per_second: 100,
            votes_per_second: 40,
        });
        ingress.set_stakes([(key(1), 600), (key(2), 399), (key(3), 1)].into());
        ingress
    }

    #[track_caller]
    fn check(ingress: &mut Ingress, now: Now, source: Source, expected: usize) {
        let admitted = (0..5_000).filter(|_| ingress.admit(now, source)).count();
        assert_eq!(admitted, expected);
    }

    #[test]
    fn staked_peers_and_votes_have_separate_rate_limits() {
        let mut ingress = ingress();
        check(&mut ingress, T0, Source::Client(Some(key(1))), 600);
        check(&mut ingress, T0, Source::Forwarded(key(2)), 399);
        check(&mut ingress, T0, Source::Client(Some(key(3))), 100);
        check(&mut ingress, T0, Source::Vote, 40);
    }

    #[test]
    fn unstaked_peers_have_a_shared_and_an_individual_limit() {
        let mut ingress = ingress();
        for peer in 10..12 {
            let admitted = (0..120).filter(|_| ingress.admit(T0, Source::Client(Some(key(peer)))));
            assert_eq!(admitted.count(), 100);
        }
        check(&mut ingress, T0, Source::Client(None), 60);
    }

    #[test]
    fn a_bucket_refills_with_time_up_to_one_second() {
        let mut ingress = ingress();
        check(&mut ingress, T0, Source::Vote, 40);
        check(&mut ingress, T0.after(Duration::from_millis(500)), Source::Vote, 20);
        check(&mut ingress, T0.after(Duration::from_secs(60)), Source::Vote, 40);
    }

    #[test]
    fn a_full_table_evicts_the_least_recently_active_peer() {
        let mut buckets = Recent::new(BUCKETS_MAX);
        for peer in 0..=BUCKETS_MAX as u64 {
            let now = T0.after(Duration::from_micros(peer));
            assert!(take_token(&mut buckets, now, key(peer), 1));
        }
        assert_eq!(buckets.len(), BUCKETS_MAX);
        let now = T0.after(Duration::from_micros(BUCKETS_MAX as u64));
        assert!(!take_token(&mut buckets, now, key(1), 1), "its bucket is still empty");
        assert!(take_token(&mut buckets, now, key(0), 1), "forgotten, so it starts anew");
    }
}
