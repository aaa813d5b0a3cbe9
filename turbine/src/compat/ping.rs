//! The ping cache of repair, on top of the one that it now shares with gossip.

use std::{net::SocketAddr, time::Duration};
pub use sundog_types::ping::{PROOF_AGES as PONG_FRESH, PROOF_LASTS as PONG_LIFE};
use sundog_types::{
    Hash, Now, Pubkey,
    ping::{AddressProofs, PingPause},
};

/// The most verified addresses. The oldest is evicted.
pub const PROVEN_MAX: usize = 16_384;

/// The most outstanding pings. The oldest is evicted.
pub const PINGED_MAX: usize = PROVEN_MAX;

/// The shortest time between two pings to one address.
pub const PING_PAUSE: Duration = Duration::from_secs(2);

/// Whether an address is verified, and the token to ping it with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Standing {
    pub proven: bool,
    pub ping: Option<[u8; 32]>,
}

/// The addresses that have passed a ping check.
#[derive(Debug)]
pub struct PingCache(AddressProofs);

impl PingCache {
    /// An empty cache, whose tokens derive from `secret`.
    pub fn new(secret: [u8; 32]) -> Self {
        Self(AddressProofs::new(secret, PingPause { first: PING_PAUSE, longest: PING_PAUSE }, PROVEN_MAX))
    }

    /// Whether an address is verified.
    pub fn proven(&self, now: Now, identity: Pubkey, address: SocketAddr) -> bool {
        self.0.status(now, &(identity, address)).proven
    }

    /// Checks an address, and records a ping if one is due.
    pub fn standing(&mut self, now: Now, identity: Pubkey, address: SocketAddr) -> Standing {
        let status = self.0.status(now, &(identity, address));
        Standing { proven: status.proven, ping: status.due.then(|| self.0.ping(now, (identity, address))) }
    }

    /// Whether a pong's hash matches a recent token.
    pub fn expects(&self, now: Now, identity: Pubkey, address: SocketAddr, hash: &Hash) -> bool {
        self.0.expects(now, &(identity, address), hash)
    }

    /// Marks an address as verified.
    pub fn prove(&mut self, now: Now, identity: Pubkey, address: SocketAddr) {
        self.0.prove(now, (identity, address));
    }

    /// How many addresses are verified.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether no address is verified.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}
