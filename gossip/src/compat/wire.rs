//! Released items of the `wire` module.

use crate::{
    CrdsData, CrdsValue,
    wire::{ENVELOPE_BYTES, PACKET_BYTES, bits::BitVec, codec::Wire, contact::ContactInfo, slots::CompressedSlots},
};
use sundog_types::{peer::Addresses, sign::Verifier};

/// The bytes that a packet has for values.
pub const VALUES_BYTES: usize = PACKET_BYTES - ENVELOPE_BYTES;

/// The socket keys of a contact info.
pub mod socket {
    /// Gossip.
    pub const GOSSIP: u8 = 0;
    /// JSON-RPC.
    pub const RPC: u8 = 2;
    /// WebSocket subscriptions.
    pub const RPC_PUBSUB: u8 = 3;
    /// Repair requests.
    pub const SERVE_REPAIR: u8 = 4;
    /// Transactions over UDP.
    pub const TPU: u8 = 5;
    /// Forwarded transactions over QUIC.
    pub const TPU_FORWARDS_QUIC: u8 = 7;
    /// Transactions over QUIC.
    pub const TPU_QUIC: u8 = 8;
    /// Votes over UDP.
    pub const TPU_VOTE: u8 = 9;
    /// Shreds over UDP.
    pub const TVU: u8 = 10;
    /// Shreds over QUIC.
    pub const TVU_QUIC: u8 = 11;
    /// Votes over QUIC.
    pub const TPU_VOTE_QUIC: u8 = 12;
}

/// The deprecated kinds of CRDS values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RetiredKind {
    LegacyContactInfo,
    LegacySnapshotHashes,
    AccountsHashes,
    LegacyVersion,
    Version,
    NodeInstance,
}

impl RetiredKind {
    /// The tag on the wire.
    pub const fn tag(self) -> u32 {
        match self {
            Self::LegacyContactInfo => 0,
            Self::LegacySnapshotHashes => 3,
            Self::AccountsHashes => 4,
            Self::LegacyVersion => 6,
            Self::Version => 7,
            Self::NodeInstance => 8,
        }
    }
}

#[doc(hidden)]
impl CrdsData {
    /// The bytes that the origin signs.
    pub fn encode(&self) -> Vec<u8> {
        encode(self)
    }
}

#[doc(hidden)]
impl CrdsValue {
    /// Whether the origin signed this value.
    pub fn verify(&self, verifier: &Verifier) -> bool {
        verifier.holds(&self.origin(), self.signed_bytes(), &self.signature())
    }
}

#[doc(hidden)]
impl ContactInfo {
    /// Replaces all sockets.
    pub fn set_sockets(&mut self, sockets: &Addresses) {
        let kept = (self.wallclock, self.version);
        *self = Self::new(self.from, self.outset, self.shred_version, sockets);
        (self.wallclock, self.version) = kept;
    }

    /// The earlier name of `differs_only_in_wallclock`.
    pub fn says_the_same(&self, other: &Self) -> bool {
        self.differs_only_in_wallclock(other)
    }
}

#[doc(hidden)]
impl CompressedSlots {
    /// The size on the wire, in bytes.
    pub fn encoded_len(&self) -> usize {
        encode(self).len()
    }
}

#[doc(hidden)]
impl<const BLOCK: usize> BitVec<BLOCK> {
    /// The capacity in bits.
    pub const fn room(&self) -> u64 {
        self.bytes.len() as u64 * 8
    }
}

fn encode(value: &impl Wire) -> Vec<u8> {
    let mut bytes = Vec::new();
    value.write(&mut bytes);
    bytes
}
