//! A rate limit that no single peer, and no crowd of unstaked peers, can use up.

use sundog_types::{
    Now,
    rate::{Bucket, Buckets, Rate},
};

/// The most peers with a bucket of their own. When full, newcomers share one, but the total runs out long before that.
const PEERS_MAX: usize = 4_096;

/// The three limits of a [`Quota`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct QuotaRates {
    /// For all peers together.
    pub(crate) total: Rate,
    /// For all unstaked peers together, because their identities cost nothing to create.
    pub(crate) unstaked: Rate,
    pub(crate) per_peer: Rate,
}

/// The token buckets that enforce [`QuotaRates`]. `K` identifies a peer.
#[derive(Debug)]
pub(crate) struct Quota<K> {
    rates: QuotaRates,
    total: Bucket,
    unstaked: Bucket,
    peers: Buckets<K>,
}

impl<K: Ord + Copy> Quota<K> {
    pub(crate) const fn new(rates: QuotaRates) -> Self {
        Self {
            rates,
            total: Bucket::new(),
            unstaked: Bucket::new(),
            peers: Buckets::new(PEERS_MAX),
        }
    }

    /// Takes `amount` from every bucket that applies to the peer, or from none. Returns whether it did.
    pub(crate) fn take(&mut self, now: Now, peer: K, is_staked: bool, amount: u32) -> bool {
        let QuotaRates {
            total,
            unstaked,
            per_peer,
        } = self.rates;

        // Only peek at the shared buckets, so that a peer over its own limit cannot drain them.
        let has_room = self.total.has(now, total, amount) && (is_staked || self.unstaked.has(now, unstaked, amount));
        if !has_room || !self.peers.bucket(now, peer).take_many(now, per_peer, amount) {
            return false;
        }

        self.total.take_many(now, total, amount) && (is_staked || self.unstaked.take_many(now, unstaked, amount))
    }

    /// Refunds tokens that were not used.
    pub(crate) fn refund(&mut self, now: Now, peer: K, is_staked: bool, amount: u32) {
        let QuotaRates {
            total,
            unstaked,
            per_peer,
        } = self.rates;
        self.total.give_back(total, amount);
        if !is_staked {
            self.unstaked.give_back(unstaked, amount);
        }
        self.peers.bucket(now, peer).give_back(per_peer, amount);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RATES: QuotaRates = QuotaRates {
        total: Rate::new(1_000, 100),
        unstaked: Rate::new(500, 50),
        per_peer: Rate::new(250, 25),
    };

    fn at(ms: u64) -> Now {
        Now {
            mono_us: ms * 1_000,
            unix_ms: ms,
        }
    }

    fn taken(quota: &mut Quota<u32>, now: Now, peer: u32, is_staked: bool) -> usize {
        std::iter::repeat_with(|| quota.take(now, peer, is_staked, 1))
            .take_while(|taken| *taken)
            .count()
    }

    #[test]
    fn per_peer_unstaked_and_total_limits_all_apply() {
        let mut quota = Quota::new(RATES);
        assert_eq!(taken(&mut quota, at(0), 1, false), 25);
        assert_eq!(taken(&mut quota, at(0), 2, false), 25);
        assert_eq!(taken(&mut quota, at(0), 3, false), 0, "half of all is kept for stake");
        assert_eq!(taken(&mut quota, at(0), 4, true), 25);
        assert_eq!(taken(&mut quota, at(0), 5, true), 25);
        assert_eq!(taken(&mut quota, at(0), 6, true), 0, "all are given out");
        quota.refund(at(0), 5, true, 3);
        assert_eq!(taken(&mut quota, at(0), 5, true), 3);
        assert_eq!(taken(&mut quota, at(100), 1, false), 25);
    }
}
