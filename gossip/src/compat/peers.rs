//! Released methods for pings, entrypoints and rate limits.

use crate::{
    entrypoints::Entrypoints,
    limits::{Intake, Sender, is_expected},
    ping::Pings,
    wire::{contact::ContactInfo, value::Kind},
};
use std::net::SocketAddr;
use sundog_types::{
    Now, Pubkey,
    ping::{Ping, Place},
};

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
    /// Treats every address as verified. Only simulations may call this.
    pub const fn trust_everybody(&mut self) {
        self.trusting = true;
    }

    /// Checks an address that a packet came from.
    pub fn meet(&mut self, now: Now, place: Place) -> Standing {
        Standing { proven: self.is_proven(now, &place), ping: self.ping_if_due(now, place) }
    }

    /// Checks an address that another node named.
    pub fn hear_of(&mut self, now: Now, place: Place, staked: bool) -> Standing {
        Standing { proven: self.is_proven(now, &place), ping: self.ping_if_named(now, place, staked) }
    }

    /// Whether a pong is outstanding.
    pub fn is_asked(&self, place: &Place) -> bool {
        self.proofs.is_pinged(place)
    }

    /// Forgets expired pings and pongs.
    pub fn forget_old(&mut self, now: Now) {
        self.proofs.forget_old(now);
    }

    /// How many addresses are verified.
    pub fn proven_len(&self) -> usize {
        self.proofs.len()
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

    /// How many peers are known from an earlier run.
    pub fn known_len(&self) -> usize {
        self.known.len()
    }

    /// The number of entrypoints.
    pub fn len(&self) -> usize {
        self.entrypoints.len()
    }

    /// Whether there is no entrypoint.
    pub fn is_empty(&self) -> bool {
        self.entrypoints.is_empty()
    }
}

#[doc(hidden)]
impl Intake {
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

    /// Records a pull request to an address.
    pub fn note_asked(&mut self, now: Now, address: SocketAddr) {
        self.requested.note(now, address, ());
    }

    /// Records a ping to an address.
    pub fn note_pinged(&mut self, now: Now, address: SocketAddr) {
        self.pinged.note(now, address, ());
    }

    /// The earlier name of `was_requested`.
    pub fn was_asked(&self, now: Now, address: &SocketAddr) -> bool {
        self.was_requested(now, address)
    }

    /// Whether an address was pinged recently.
    pub fn was_pinged(&self, now: Now, address: &SocketAddr) -> bool {
        is_expected(&self.pinged, now, address)
    }
}
