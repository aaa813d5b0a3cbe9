//! Counters of traffic and values.

use sundog_gossip::wire::{
    Protocol,
    value::{CrdsData, CrdsValue},
};
use sundog_types::Now;

/// The classes of datagrams whose bytes are counted.
pub(crate) const CLASSES: [&str; 5] = ["pull request", "pull response", "push", "prune", "ping, pong"];

/// The kinds of values whose copies are counted.
pub(crate) const KINDS: [&str; 4] = ["Vote", "ContactInfo", "EpochSlots", "other"];

/// Bytes of datagram payloads, by `CLASSES`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Traffic {
    /// Bytes sent.
    pub sent: [u64; CLASSES.len()],
    /// Bytes that arrived.
    pub received: [u64; CLASSES.len()],
}

/// The class of a datagram, by its tag.
pub(super) fn class(bytes: &[u8]) -> usize {
    bytes.first().map_or(0, |tag| usize::from(*tag)).min(CLASSES.len() - 1)
}

/// What arrived, for all nodes together.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tally {
    /// Values that arrived by push, including duplicates, by `KINDS`.
    pub pushed: [u64; KINDS.len()],
    /// Values that arrived in pull responses, by `KINDS`.
    pub pulled: [u64; KINDS.len()],
    /// New values that arrived by push.
    pub news_pushed: u64,
    /// New values that arrived in pull responses.
    pub news_pulled: u64,
    /// Values published, by `KINDS`.
    pub published: [u64; KINDS.len()],
}

impl Tally {
    /// Counts the values of a message that arrived.
    pub(super) fn note(&mut self, message: &Protocol) {
        let (counts, values): (_, &[CrdsValue]) = match message {
            Protocol::PushMessage(_, values) => (&mut self.pushed, values),
            Protocol::PullResponse(_, values) => (&mut self.pulled, values),
            _ => return,
        };
        for value in values {
            let kind = match value.data() {
                CrdsData::Vote(..) => 0,
                CrdsData::ContactInfo(_) => 1,
                CrdsData::EpochSlots(..) => 2,
                _ => 3,
            };
            counts[kind] += 1;
        }
    }
}

/// A vote whose spread is tracked.
#[derive(Clone, Debug)]
pub struct Probe {
    /// When it was published.
    pub at: Now,
    /// Milliseconds until it arrived, by node. [`u16::MAX`] if it has not.
    pub ms: Vec<u16>,
}
