//! Limits the bandwidth and CPU time that we spend on serving pull requests (protocol/gossip.md#pull).
//!
//! One small request can ask for the whole table. A single limit for all callers would protect us, but would let one
//! of them starve the others. So a host may use only a quarter of a budget, and all unstaked callers together half.

use std::net::SocketAddr;
use sundog_types::Now;
use sundog_types::rate::{Bucket, Buckets, Host, Rate};

/// How many values we test against filters. This costs at most a quarter of a core, and is three times what a cluster
/// of 5,000 needs.
pub(super) const SCAN_RATE: Rate = Rate {
    per_second: 500_000,
    burst: 131_072,
};

/// How many hosts get their own token bucket. The rest share one.
pub(crate) const CALLERS_MAX: usize = 4_096;

/// The maximum of [`Budget::held_bytes`].
pub(super) const BUDGET_BYTES_MAX: usize = Buckets::<Host>::held_bytes_at(CALLERS_MAX);

/// The node that sent a pull request.
#[derive(Clone, Copy, Debug)]
pub struct Caller {
    /// The request's source address.
    pub address: SocketAddr,
    pub staked: bool,
    /// The wallclock of its contact info, in milliseconds since the Unix epoch.
    pub wallclock: u64,
}

/// Token buckets for one resource. A token is a byte that we send, or a value that we scan.
pub(super) struct Budget {
    rate: Rate,
    total: Bucket,
    unstaked: Bucket,
    by_host: Buckets<Host>,
}

impl Budget {
    pub(super) const fn new(rate: Rate) -> Self {
        Self {
            rate,
            total: Bucket::new(),
            unstaked: Bucket::new(),
            by_host: Buckets::new(CALLERS_MAX),
        }
    }

    pub(super) fn set_rate(&mut self, rate: Rate) {
        self.rate = rate;
    }

    /// How many tokens this caller may spend now.
    pub(super) fn available(&self, now: Now, caller: &Caller) -> u64 {
        let for_host = self
            .by_host
            .left(now, &Host::of(&caller.address), host_share(self.rate));
        let available = self.total.left(now, self.rate).min(for_host);
        if caller.staked {
            available
        } else {
            available.min(self.unstaked.left(now, unstaked_share(self.rate)))
        }
    }

    /// Takes tokens from every bucket that applies to the caller. If one has too few, takes none and returns `false`.
    pub(super) fn try_spend(&mut self, now: Now, caller: &Caller, tokens: u64) -> bool {
        let tokens = saturating_u32(tokens);
        let is_within_share = caller.staked || self.unstaked.has(now, unstaked_share(self.rate), tokens);
        if !is_within_share || !self.total.has(now, self.rate, tokens) {
            return false;
        }
        let host_bucket = self.by_host.bucket(now, Host::of(&caller.address));
        if !host_bucket.take_many(now, host_share(self.rate), tokens) {
            return false;
        }

        self.total.take_many(now, self.rate, tokens);
        if !caller.staked {
            self.unstaked.take_many(now, unstaked_share(self.rate), tokens);
        }
        true
    }

    pub(super) fn held_bytes(&self) -> usize {
        self.by_host.held_bytes()
    }
}

/// How many bytes of responses we send: 1 KiB for each staked node every 100 ms, saved up for at most half a second.
pub(super) fn response_rate(staked_nodes: usize) -> Rate {
    let bytes_per_100_ms = 1_024 * staked_nodes.max(2) as u64;
    Rate {
        per_second: saturating_u32(10 * bytes_per_100_ms),
        burst: saturating_u32(5 * bytes_per_100_ms),
    }
}

const fn host_share(total: Rate) -> Rate {
    Rate {
        per_second: total.per_second / 4,
        burst: total.burst / 2,
    }
}

const fn unstaked_share(total: Rate) -> Rate {
    Rate {
        per_second: total.per_second / 2,
        burst: total.burst / 2,
    }
}

fn saturating_u32(number: u64) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}
