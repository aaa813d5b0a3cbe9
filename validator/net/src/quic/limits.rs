//! The limits of a QUIC port.

use super::TpuCapacity;
use crate::inbox::PeerStake;
use std::time::Duration;
use sundog_turbine::backlog::STALE_AFTER;
use sundog_types::rate::Rate;

/// The limits of a port. Each has a counter in the metrics that shows when it applied.
#[derive(Clone, Copy, Debug)]
pub struct QuicLimits {
    /// Incoming connections, including handshakes.
    pub connections_max: usize,
    /// Incoming connections from unstaked peers. The remaining capacity is reserved for staked peers.
    pub unstaked_connections_max: usize,
    /// Incoming connections from one IP address, including handshakes.
    pub per_address_max: usize,
    /// Incoming connections from one identity.
    pub per_identity_max: usize,
    /// With this many handshakes pending, a new peer must first validate its address, which costs it a round trip.
    pub unproven_handshakes_max: usize,
    /// Entries in the cache of outgoing connections, including pending and failed ones.
    pub links_max: usize,
    /// Outgoing connections that are opened before they are needed, and kept open.
    pub warm_max: usize,
    /// Messages that may wait for the handshake of one connection.
    pub waiting_per_link_max: usize,
    /// Messages that may wait for handshakes, over all connections.
    pub waiting_max: usize,
    /// How long a datagram may wait for a full link.
    pub stale_after: Duration,
    /// How long a transaction may wait for a stream (protocol/gulfstream.md#tpu).
    pub stream_wait: Duration,
    /// The first and the longest delay before a failed peer is dialed again. The delay doubles with every failure.
    pub backoff: (Duration, Duration),
    /// A connection that lasts this long is stable, and resets its peer's backoff.
    pub settled: Duration,
    /// Datagrams per second from an unstaked peer.
    pub unstaked_per_second: u32,
    /// Datagrams per second from a peer with minimal stake.
    pub staked_per_second: u32,
    /// Datagrams per second from a peer with all the stake. In between, the rate grows linearly with the stake.
    pub line_per_second: u32,
    /// How long a TPU client may be silent (protocol/gulfstream.md#tpu).
    pub client_idle_timeout: Duration,
    /// Set on a TPU port that follows Agave's rules.
    pub capacity: Option<TpuCapacity>,
}

impl QuicLimits {
    /// The limits of a public node.
    ///
    /// - Connections: Agave allows 2,500 for clients and validators together, and 8 per identity. A cluster has a few
    ///   thousand nodes, and each hears from a few hundred of them.
    /// - Connections per address: enough for all nodes of a localnet, or for a site behind one router.
    /// - Warm connections: enough for the 200 children in one Turbine tree. Children that change from slot to slot are
    ///   dialed on demand, which takes one round trip.
    /// - Queued messages: during one handshake, a child gets 1,024 shreds of a full block of today's size. All queues
    ///   together take 20 MB.
    /// - Rates: an unstaked peer is rarely a parent in a tree. A staked one may lead a slot and send all of it to this
    ///   node, and 20,000 per second carry a block of 4,000 data shreds, or 4 MB, in 400 ms. 163,840 per second carry the
    ///   largest possible block: 32,768 data shreds (protocol/turbine.md#fec-sets) and as many coding shreds.
    pub const DEFAULT: Self = Self {
        connections_max: 2_048,
        unstaked_connections_max: 1_536,
        per_address_max: 256,
        per_identity_max: 8,
        unproven_handshakes_max: 256,
        links_max: 1_024,
        warm_max: 256,
        waiting_per_link_max: 1_024,
        waiting_max: 16_384,
        stale_after: STALE_AFTER,
        stream_wait: Duration::from_secs(2),
        backoff: (Duration::from_millis(100), Duration::from_secs(5)),
        settled: Duration::from_secs(1),
        unstaked_per_second: 2_000,
        staked_per_second: 20_000,
        line_per_second: 163_840,
        client_idle_timeout: Duration::from_secs(60),
        capacity: None,
    };

    /// The limits of a TPU port. Agave accepts eight new connections per minute from an IP address, so this backoff
    /// dials a peer at most seven times in any minute.
    pub const TPU: Self = Self {
        backoff: (Duration::from_secs(1), Duration::from_secs(60)),
        settled: Duration::from_secs(10),
        ..Self::DEFAULT
    };

    /// For Alpenglow's votes. Every validator is a peer, consensus may be waiting for it, and old votes are worthless.
    pub const VOTES: Self = Self {
        connections_max: 4_608,
        unstaked_connections_max: 512,
        per_identity_max: 2,
        links_max: 2_560,
        waiting_per_link_max: 32,
        backoff: (Duration::from_millis(100), Duration::from_secs(1)),
        unstaked_per_second: 1_000,
        staked_per_second: 5_000,
        line_per_second: 5_000,
        ..Self::DEFAULT
    };

    /// The limits of a TPU port that follows Agave's rules. Like Agave, it leaves a quarter more room for handshakes, and
    /// limits how often an address connects, but not how many connections it has.
    #[must_use]
    pub const fn agave_tpu(capacity: TpuCapacity) -> Self {
        let connections = capacity
            .staked_connections
            .saturating_add(capacity.unstaked_connections);
        Self {
            connections_max: connections.saturating_add(connections.div_ceil(4)),
            unstaked_connections_max: capacity.unstaked_connections,
            per_address_max: usize::MAX,
            per_identity_max: capacity.connections_per_unstaked_peer,
            client_idle_timeout: Duration::from_secs(30),
            capacity: Some(capacity),
            ..Self::TPU
        }
    }

    /// A peer's stake, as far as this port counts it.
    pub(super) fn counted_stake(&self, peer: PeerStake) -> PeerStake {
        match self.capacity {
            Some(capacity) => capacity.counted_stake(peer),
            None => peer,
        }
    }

    /// The stake-weighted rate of a peer's datagrams. A burst is a tenth of a second's worth, but at least one.
    #[must_use]
    pub fn rate(&self, peer: PeerStake) -> Rate {
        let per_second = if peer.stake == 0 {
            self.unstaked_per_second
        } else {
            let range = u128::from(self.line_per_second.saturating_sub(self.staked_per_second));
            let share = range * u128::from(peer.stake) / u128::from(peer.total.max(peer.stake));
            self.staked_per_second + u32::try_from(share).expect("a share of 32 bits")
        };
        Rate::new(per_second, (per_second / 10).max(1))
    }
}

impl Default for QuicLimits {
    fn default() -> Self {
        Self::DEFAULT
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rate_grows_with_the_share_of_the_stake_up_to_the_line_rate() {
        let rate = |stake, total| {
            QuicLimits::DEFAULT
                .rate(PeerStake {
                    stake,
                    total,
                    ..PeerStake::default()
                })
                .per_second
        };
        assert_eq!(rate(0, 1_000_000), 2_000);
        assert_eq!(rate(1, 1_000_000_000), 20_000);
        assert_eq!(rate(500, 1_000), 20_000 + (163_840 - 20_000) / 2);
        assert_eq!(rate(u64::MAX, u64::MAX), 163_840);
        assert_eq!(rate(7, 0), 163_840, "a registry that is behind");
    }
}
