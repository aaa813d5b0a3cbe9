//! Released items that Sundog itself no longer uses. They are here because they need private fields.

use super::{Pings, Place};
use sundog_types::{Now, ping::Ping};

pub use super::{ADVERTISED_ADDRESS_RATE as HEARSAY_OF_ADDRESS, ADVERTISED_HOST_RATE as HEARSAY_OF_HOST};
pub use super::{ADVERTISED_MAX as HEARSAY_MAX, NODES_PER_HOST_MAX as HOST_PROVEN_MAX};
pub use sundog_types::ping::PROOF_LASTS;

/// Whether an address is verified, and the ping to send to it.
#[derive(Debug)]
pub struct Standing {
    pub proven: bool,
    pub ping: Option<Ping>,
}

/// Why a pong was refused. [`Pings::pong`] now returns a `DropReason` instead.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PongError {
    Unasked,
    HostFull,
}

#[doc(hidden)]
impl Pings {
    /// The earlier name of `is_verified`.
    pub fn is_proven(&self, now: Now, node: &Place) -> bool {
        self.is_verified(now, node)
    }

    /// Treats every address as verified. Only simulations may call this.
    pub const fn trust_everybody(&mut self) {
        self.trusts_everyone = true;
    }

    /// Checks an address that a packet came from.
    pub fn meet(&mut self, now: Now, node: Place) -> Standing {
        Standing { proven: self.is_verified(now, &node), ping: self.ping_if_due(now, node) }
    }

    /// Checks an address that another node named.
    pub fn hear_of(&mut self, now: Now, node: Place, staked: bool) -> Standing {
        Standing { proven: self.is_verified(now, &node), ping: self.ping_if_named(now, node, staked) }
    }

    /// Whether a pong is outstanding.
    pub fn is_asked(&self, node: &Place) -> bool {
        self.proofs.is_pinged(node)
    }

    /// How many addresses are verified.
    pub fn proven_len(&self) -> usize {
        self.proofs.len()
    }
}
