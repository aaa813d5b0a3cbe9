//! Votor's inputs and effects.

use std::{ops::Range, sync::Arc, time::Duration};
use sundog_types::{
    Slot,
    alpenglow::{BlockRef, Certificate, Message, Rank, Ranks, Signature, Vote},
};

/// The validators that vote in an epoch.
#[derive(Clone, Debug)]
pub struct EpochRanks {
    pub slots: Range<Slot>,
    pub ranks: Arc<Ranks>,
    /// This node's rank, if it has one and holds its key.
    pub own: Option<Rank>,
    pub slot_time: Duration,
}

/// An input to Votor.
#[derive(Debug)]
pub enum Input {
    /// An epoch's stakes are fixed.
    Epoch(EpochRanks),
    /// The node may vote from now on, and its timers start.
    Start,
    /// The node casts no votes until the next [`Input::Start`].
    Pause,
    /// Votes up to this slot may have been cast by an earlier run whose history is lost.
    AbstainThrough(Slot),
    /// A block was replayed, and is valid.
    Block { block: BlockRef, parent: BlockRef },
    /// We have all of a block's data, but have not replayed it.
    Parent { block: BlockRef, parent: BlockRef },
    /// A vote with a valid signature.
    Vote {
        rank: Rank,
        vote: Vote,
        signature: Signature,
    },
    /// A valid certificate. `relay` is false if it came in a block, which peers get anyway.
    Certificate { certificate: Certificate, relay: bool },
    /// The response to [`Effect::Sign`].
    Signed { vote: Vote, signature: Signature },
    /// The response to [`Effect::Save`].
    Saved { id: u64 },
}

/// What Votor asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Sign this vote. The signature comes back as [`Input::Signed`], and goes nowhere else.
    Sign(Vote),
    /// Replace the vote history durably. The next one comes only after [`Input::Saved`].
    Save { id: u64, bytes: Vec<u8> },
    /// Send this to every peer.
    Send(Box<Message>),
    /// A new vote of ours is durable and was sent.
    Voted(Vote),
    /// The window that begins at `slot` may build on `parent`.
    Ready { slot: Slot, parent: BlockRef },
    /// A block is final, with all its ancestors.
    Finalized { block: BlockRef, fast: bool },
    /// A fallback vote waits for this block's data. Respond with [`Input::Parent`].
    Fetch(BlockRef),
}

/// Why a vote or a certificate is not worth verifying.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// Its slot is decided.
    Stale,
    /// Its slot is too far ahead, or in an epoch whose stakes are unknown.
    Early,
    /// We already have it, or something stronger.
    Duplicate,
    /// It conflicts with an earlier vote of the same sender, so an honest validator would not have cast it.
    Conflict,
}
