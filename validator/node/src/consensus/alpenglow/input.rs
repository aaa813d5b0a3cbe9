//! The inputs that only Alpenglow takes.

use bytes::Bytes;
use std::{collections::BTreeMap, net::SocketAddr};
use sundog_types::{
    Pubkey, Slot,
    alpenglow::{BlockRef, Message, Outline, Signature, Vote},
};

pub(crate) enum Input<'a> {
    /// A block's first batch has arrived, which holds its header.
    FirstBatch(Slot, &'a [u8]),
    /// A block has all its shreds.
    Arrived(Slot),
    /// A block that was requested by its id has arrived.
    Fetched(BlockRef, &'a Outline, &'a [Bytes]),

    /// A datagram on the vote port.
    Message(Pubkey, &'a [u8]),
    /// Messages from the vote port after verification, each with its sender and whether it is valid.
    VerifiedMessages(Vec<(Pubkey, Message, bool)>),
    /// The worker pool has signed our vote.
    Signed(Vote, Box<Signature>),
    /// The peers have changed, and these have a vote port.
    Peers(BTreeMap<Pubkey, SocketAddr>),
}
