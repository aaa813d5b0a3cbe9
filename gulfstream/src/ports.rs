//! The machine's settings, inputs and effects.

use crate::bundles::{Message, Submission};
use crate::{DropReason, ForwardingPolicy, TpuRules, VerifiedTransaction};
use bytes::Bytes;
use std::net::SocketAddr;
use std::{sync::Arc, time::Duration};
use sundog_types::{Pubkey, Signature, Slot, peer::Peer};

/// Where transactions come from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
    /// A client without stake. It has an identity over QUIC, and none over UDP.
    Client(Option<Pubkey>),
    /// A QUIC client whose identity has stake.
    Staked { identity: Pubkey, port: Port },
    /// Another Sundog node, which has already chosen us as a leader.
    Forwarded(Pubkey),
    /// A vote, from the vote port or from gossip.
    Vote,
}

impl Source {
    /// Whether the sender has already forwarded the transaction. We never forward it again, so that it cannot loop.
    #[must_use]
    pub const fn is_forwarded(self) -> bool {
        match self {
            Self::Forwarded(_) => true,
            Self::Staked { port, .. } => matches!(port, Port::TpuForwards),
            Self::Client(_) | Self::Vote => false,
        }
    }
}

/// One of a leader's QUIC ports. Under [`TpuRules::Open`], a Sundog node serves both on one socket.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Port {
    /// For clients, and for the transactions of a node's RPC.
    Tpu,
    /// For relayed transactions.
    TpuForwards,
}

/// The inputs of Gulf Stream.
#[derive(Clone, Debug)]
pub enum Input {
    /// Packets, one transaction each.
    Packets { source: Source, packets: Vec<Bytes> },
    /// A transaction that this node's RPC accepted: it is kept until it lands or can no longer land.
    Submit {
        packet: Bytes,
        /// Block height after which it cannot land; `None` if that is not known.
        last_valid_block_height: Option<u64>,
        /// How many times to send it again at most.
        retries_max: Option<u64>,
    },
    /// The response to [`Effect::Check`].
    Checked {
        /// The id of the batch.
        id: u64,
        /// One for each packet, in order.
        results: Vec<Result<VerifiedTransaction, DropReason>>,
    },
    /// Encoded [`Message`]s about bundles. Only those from [`Source::Forwarded`] are accepted.
    BundleMessages { source: Source, messages: Vec<Bytes> },
    /// A bundle that this node's RPC accepted: it is offered to leaders until it lands, fails or expires.
    SubmitBundle(Submission),
    /// The response to [`Effect::CheckBundle`].
    BundleChecked {
        /// The id of the check.
        id: u64,
        /// One for each packet, in order.
        results: Vec<Result<VerifiedTransaction, DropReason>>,
    },
    /// Leaders of the coming slots, by slot.
    Leaders(Arc<Vec<(Slot, Pubkey)>>),
    /// The known peers changed.
    Peers(Arc<Vec<Peer>>),
    /// The current slot by the clock, and the height of the chain.
    Tip {
        slot: Slot,
        /// Block height of the rooted chain, by which transactions expire.
        block_height: u64,
    },
    /// A feature gate has changed how long a slot lasts.
    SlotTime(Duration),
    /// We have begun to produce a block, or have finished one.
    Leading {
        /// The slot; `None` if this node has stopped leading.
        slot: Option<Slot>,
    },
    /// A block was confirmed, this long after its end.
    Confirmed { after: Duration },
    /// Transactions that are in confirmed blocks.
    Landed {
        /// Height of the newest of these blocks.
        block_height: u64,
        /// The transactions' first signatures.
        signatures: Vec<Signature>,
    },
    /// A new block has moved the tip. Transactions that are still held for a slot of ours that is over go to the next
    /// leaders: blocks can end early, and an overloaded leader has more leftovers than it forwards at once.
    ForwardLeftovers,
}

/// What Gulf Stream asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Run [`crate::check_packets`] on the packets, and respond with [`Input::Checked`].
    Check {
        /// Identifies the batch in the response.
        id: u64,
        /// At most `CHECK_BATCH_MAX`.
        packets: Vec<Bytes>,
    },
    /// Send transactions to a leader, by QUIC, one stream each.
    Forward {
        /// The leader's identity, or [`UNKNOWN_PEER`].
        to: Pubkey,
        /// The address at which it accepts them.
        addr: SocketAddr,
        /// Checked packets, as they were received.
        transactions: Vec<Bytes>,
    },
    /// Run [`crate::check_packets`] on a bundle's transactions, and respond with [`Input::BundleChecked`].
    CheckBundle {
        /// Identifies the check in the response.
        id: u64,
        packets: Vec<Bytes>,
    },
    /// Send an offer or a rejection to a Sundog node, on one QUIC stream.
    SendBundleMessage {
        /// The node's identity.
        to: Pubkey,
        /// The address of its TPU.
        addr: SocketAddr,
        message: Message,
    },
}

/// Stands for the identity of a TPU peer whose address gossip does not list. Whoever listens there is accepted.
pub const UNKNOWN_PEER: Pubkey = Pubkey::new_from_array([0; 32]);

/// How Gulf Stream is set up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GulfstreamConfig {
    /// Limits on how much is accepted.
    pub ingress: IngressConfig,
    /// The most client transactions that we relay to leaders in a second.
    pub relays_per_second: u64,
    /// The initial slot duration. The retry, deduplication and holding periods are counted in slots.
    pub slot: Duration,
    /// Which leaders get a transaction.
    pub forwarding: ForwardingPolicy,
    /// Which clients' transactions are relayed.
    pub rules: TpuRules,
}

impl Default for GulfstreamConfig {
    /// The limit on relays is Agave's 12 MB/s, in packets of full size.
    fn default() -> Self {
        Self {
            ingress: IngressConfig::default(),
            relays_per_second: 10_000,
            slot: Duration::from_millis(400),
            forwarding: ForwardingPolicy::NEXT_LEADERS,
            rules: TpuRules::Open,
        }
    }
}

/// How many transactions per second are accepted, before any signature is checked. Each bucket holds one second's
/// worth. Anything above that is dropped; a client sends again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IngressConfig {
    /// For all staked peers together. Each gets a share in proportion to its stake.
    pub staked_per_second: u32,
    /// For all unstaked peers together.
    pub unstaked_per_second: u32,
    /// For one unstaked peer. It is also the minimum for a staked peer.
    pub peer_per_second: u32,
    /// For votes from all senders: transactions do not use up this budget.
    pub votes_per_second: u32,
}

impl Default for IngressConfig {
    /// Staked peers may send more than a few cores can verify. Unstaked peers together may send as much, because a
    /// localnet's clients are unstaked. Each of them may send about what a laptop confirms.
    fn default() -> Self {
        Self {
            staked_per_second: 40_000,
            unstaked_per_second: 40_000,
            peer_per_second: 20_000,
            votes_per_second: 4_000,
        }
    }
}
