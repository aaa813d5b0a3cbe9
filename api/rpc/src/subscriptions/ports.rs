//! The inputs and effects of the subscriptions.

use crate::{RpcError, text::Text};
use std::sync::Arc;
use sundog_types::{Signature, Slot, vote::VoteOnWire};

use sundog_ledger::FrozenBlock;

/// What happened on the chain.
#[derive(Clone, Debug)]
pub enum ChainEvent {
    /// The first shred of a slot arrived.
    FirstShred(Slot),
    /// All shreds of a slot have arrived.
    Completed(Slot),
    /// Execution of a block began.
    Created {
        slot: Slot,
        /// The slot of the block before it.
        parent: Slot,
        /// The node's root at that moment.
        root: Slot,
    },
    /// A block was executed to its end.
    Frozen(Arc<FrozenBlock>),
    /// A block can never become valid.
    Dead {
        slot: Slot,
        /// Why, for people.
        why: String,
    },
    /// A validator with stake cast a new vote, in the transaction with this signature.
    Vote {
        vote: Arc<VoteOnWire>,
        signature: Signature,
    },
    /// A block was optimistically confirmed.
    Confirmed(Slot),
    /// The node's root moved to this slot.
    Rooted(Slot),
    /// One of the three banks of [`Chain::bank`](crate::chain::Chain::bank) may have changed.
    Moved,
}

/// An input to [`Subscriptions`](super::Subscriptions).
#[derive(Clone, Debug)]
pub enum SubscriptionInput {
    /// A WebSocket was opened. The caller numbers them and never reuses a number.
    Opened(u64),
    /// A text message arrived over a WebSocket.
    Text {
        /// Which WebSocket.
        connection: u64,
        /// The message.
        text: String,
    },
    /// A text message arrived that cannot be served. Each of its calls gets this error.
    Refused {
        connection: u64,
        text: String,
        error: RpcError,
    },
    /// A WebSocket was closed.
    Closed(u64),
    /// Something happened on the chain.
    Event(ChainEvent),
}

/// An effect that [`Subscriptions`](super::Subscriptions) asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SubscriptionEffect {
    /// Send a text message. Close a connection that does not read fast enough; do not wait for it.
    Send {
        /// To which WebSocket.
        connection: u64,
        /// The message. Subscribers that get the same notification share most of its memory.
        text: Text,
    },
    /// Close a WebSocket: there are too many, or a notification for it was lost.
    Close { connection: u64 },
    /// There is no memory for a notification. Close the connection that has gone longest without reading.
    Full,
}
