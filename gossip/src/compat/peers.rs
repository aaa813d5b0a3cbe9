//! Released methods for pulls, entrypoints and rate limits.

use crate::config::{Contact, GossipConfig};
use crate::ingress::rate_limiter::{RateLimiter, Sender};
use crate::pull::{Pull, entrypoints::Entrypoints};
use crate::wire::{contact::ContactInfo, value::Kind};
use std::net::SocketAddr;
use sundog_types::{Now, Pubkey};

impl Default for Pull {
    fn default() -> Self {
        Self::from_config(&GossipConfig::new(0, Contact::default()), Now::default())
    }
}

#[doc(hidden)]
impl Pull {
    /// Starts with full budgets.
    pub fn new() -> Self {
        Self::default()
    }
}

#[doc(hidden)]
impl Entrypoints {
    /// The earlier name of `note_contact`.
    pub fn meet(&mut self, contact: &ContactInfo) -> bool {
        self.note_contact(contact)
    }

    /// The earlier name of `has_address`.
    pub fn has(&self, address: SocketAddr) -> bool {
        self.has_address(address)
    }

    /// The earlier name of `has_node`.
    pub fn is(&self, node: &Pubkey) -> bool {
        self.has_node(node)
    }
}

#[doc(hidden)]
impl RateLimiter {
    /// The earlier name of `allows_ping`.
    pub fn answers_ping(&mut self, now: Now, sender: Sender) -> bool {
        self.allows_ping(now, sender)
    }

    /// The earlier name of `allows_introduction`.
    pub fn heeds_introduction(&mut self, now: Now, sender: Sender) -> bool {
        self.allows_introduction(now, sender)
    }

    /// The earlier name of `allows_pull`.
    pub fn answers_pull(&mut self, now: Now, caller: Pubkey) -> bool {
        self.allows_pull(now, caller)
    }

    /// The earlier name of `allows_prune`.
    pub fn heeds_prune(&mut self, now: Now, peer: Pubkey) -> bool {
        self.allows_prune(now, peer)
    }

    /// The earlier name of `allows_value`.
    pub fn takes_value(&mut self, now: Now, origin: Pubkey, kind: Kind) -> bool {
        self.allows_value(now, origin, kind)
    }

    /// The earlier name of `was_requested`.
    pub fn was_asked(&self, now: Now, address: &SocketAddr) -> bool {
        self.was_requested(now, address)
    }
}
