//! The limits of a QUIC port.

use crate::inbox::PeerStake;
use std::time::Duration;
use sundog_types::rate::Rate;

/// Limits of a port. Each has a counter in the metrics that shows when it applied.
#[derive(Clone, Copy, Debug)]
pub struct QuicLimits {
    /// Incoming connections, handshakes included.
    pub connections_max: usize,
    /// How many of them may belong to identities without stake. The rest is reserved for those with stake.
    pub unstaked_connections_max: usize,
    /// Incoming connections from one IP address, handshakes included.
    pub per_address_max: usize,
    /// Incoming connections of one identity.
    pub per_identity_max: usize,
    /// With this many handshakes under way, a newcomer must first prove its address, which costs it a round trip.
    pub unproven_handshakes_max: usize,
    /// Outgoing connections, and attempts at them.
    pub links_max: usize,
    /// How many of them are opened before they are needed, and kept.
    pub warm_max: usize,
    /// Messages that may wait for one connection that is being opened.
    pub waiting_per_link_max: usize,
    /// Messages that may wait for all connections that are being opened.
    pub waiting_max: usize,
    /// How long a peer's send buffer may stay full before the connection is closed.
    pub slow_for: Duration,
    /// How long a transaction may wait to be sent (protocol/transport.md#transactions).
    pub stream_wait: Duration,
    /// How long a peer is left alone after its first failure, and at most. The time doubles with every failure.
    pub backoff: (Duration, Duration),
    /// A connection that lived for this long proves its peer, and the next back-off starts from the beginning.
    pub settled: Duration,
    /// Shreds a second from an identity without stake.
    pub unstaked_per_second: u32,
    /// Shreds a second from an identity with the least stake.
    pub staked_per_second: u32,
    /// Shreds a second from an identity with all the stake. In between, the limit grows with the share of the stake.
    pub line_per_second: u32,
}

impl QuicLimits {
    /// The limits of a public node.
    ///
    /// - Connections: the reference allows 2,500 for clients and validators together, and 8 of one identity. A cluster
    ///   has some thousands of nodes, of which a node hears from a few hundred.
    /// - Connections from one address: enough for all nodes of a localnet, or of a house behind one router.
    /// - Warm connections: the children of one tree (200), and as many again as change from slot to slot are opened on
    ///   demand, which takes one round trip.
    /// - Waiting: of a full block of today's size, one child is sent 1,024 shreds within a handshake. All waiting
    ///   messages together take 20 MB.
    /// - Rates: a peer without stake is hardly ever a parent in a tree. One with stake may lead a slot and send all
    ///   of it to this node: 20,000 a second are a block of 4,000 data shreds, 4 MB, in 400 ms. 163,840 a second are
    ///   the largest block that can be: 32,768 data shreds (protocol/shreds.md#limits) and as many coding shreds in 400 ms.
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
        slow_for: Duration::from_secs(2),
        stream_wait: Duration::from_secs(2),
        backoff: (Duration::from_millis(100), Duration::from_secs(5)),
        settled: Duration::from_secs(1),
        unstaked_per_second: 2_000,
        staked_per_second: 20_000,
        line_per_second: 163_840,
    };

    /// The limits of a port for transactions. The reference accepts eight new connections a minute from an IP address,
    /// so that no more than seven attempts in any minute are made at a peer.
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

    /// How many shreds an identity may send. A burst is a tenth of a second's worth, but at least one shred.
    #[must_use]
    pub fn rate(&self, peer: PeerStake) -> Rate {
        let per_second = if peer.stake == 0 {
            self.unstaked_per_second
        } else {
            let more = u128::from(self.line_per_second.saturating_sub(self.staked_per_second));
            let share = more * u128::from(peer.stake) / u128::from(peer.total.max(peer.stake));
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
        let rate = |stake, total| QuicLimits::DEFAULT.rate(PeerStake { known: true, stake, total }).per_second;
        assert_eq!(rate(0, 1_000_000), 2_000);
        assert_eq!(rate(1, 1_000_000_000), 20_000);
        assert_eq!(rate(500, 1_000), 20_000 + (163_840 - 20_000) / 2);
        assert_eq!(rate(u64::MAX, u64::MAX), 163_840);
        assert_eq!(rate(7, 0), 163_840, "a registry that is behind");
    }
}
