//! What goes into a node and what comes out of it.

use crate::{
    config::Restrictions,
    job::{Done, Job},
    view::View,
};
use bytes::Bytes;
use std::{net::SocketAddr, sync::Arc, time::Duration};
use sundog_gulfstream::{Source, bundles::Submission};
use sundog_ledger::FrozenBlock;
use sundog_poh::{RecorderEffect, RecorderInput};
use sundog_types::{
    Hash, Pubkey, Signature, Slot,
    entry::DeshreddedBatch,
    peer::Socket,
    shred::{Parsed, Shred},
    store::Batch,
};

pub use crate::event::Event;

/// An input to a node.
#[derive(Debug)]
pub enum Input {
    /// A datagram on the gossip socket.
    Gossip { from: SocketAddr, bytes: Bytes },
    /// A shred from Turbine, over QUIC or UDP.
    Shred { from: sundog_turbine::Sender, bytes: Bytes },
    /// A datagram on the repair socket.
    RepairResponse { from: SocketAddr, bytes: Bytes },
    /// A datagram on the serve-repair socket.
    RepairRequest { from: SocketAddr, bytes: Bytes },
    /// Transactions from clients, RPC or other validators, one in each packet.
    Transactions { source: Source, packets: Vec<Bytes> },
    /// A transaction submitted by RPC. It cannot land after the last valid block height, and is sent again at most
    /// `retries_max` times.
    Submit {
        packet: Bytes,
        last_valid_block_height: Option<u64>,
        retries_max: Option<u64>,
    },
    /// Offers of bundles, and rejections of ours, as they arrived on the TPU port.
    BundleMessages { source: Source, messages: Vec<Bytes> },
    /// A bundle submitted by RPC.
    SubmitBundle(Submission),
    /// The result of a job.
    Done(Done),
    /// Output of the Proof of History recorder.
    Poh(RecorderEffect),
    /// A durable write is on disk.
    Durable { id: u64 },
    /// An event on a bulk-sync link.
    Sync(sundog_turbine::sync::Input),
    /// This node serves a snapshot with this hash in its name, and tells others in gossip.
    Snapshot { slot: Slot, hash: Hash },
    /// The oldest root that this node serves. A node that starts from it needs the blocks after it.
    Serves { oldest: Slot },
    /// Payloads of shreds from the ledger directory, in order, after a restart.
    Stored { shreds: Vec<Bytes> },
    /// An Alpenglow vote or certificate, from the peer that its connection has authenticated.
    Vote { from: Pubkey, bytes: Bytes },
    /// Something that changes how the node treats later inputs.
    Notice(Notice),
}

/// An input that has no effects, and whose time the node ignores.
#[derive(Debug)]
pub enum Notice {
    /// The user has paused this node since its last input. The node misses the slots of a pause, whereas its slot clock
    /// waits during an involuntary stall.
    Paused,
    /// The [clock that the node shares](crate::machine_clock) was stopped for this long since its last input.
    ClockStopped(Duration),
    /// The entrypoints' host names have resolved to these addresses.
    Entrypoints(Vec<SocketAddr>),
    /// The shreds of the next inputs with their Merkle roots, which spares the node's thread the hashing.
    ParsedShreds(Vec<Shred<Parsed>>),
    /// Replaces the node's restrictions.
    Restrictions(Restrictions),
    /// Whether this transaction from RPC goes only to other leaders, and not into our own blocks. The sender bounds the
    /// number of those.
    ForwardOnly { signature: Signature, is_set: bool },
    /// This bundle from RPC fails without being offered, as if it had lost its auction.
    BundleLost(Submission),
}

/// What a node asks its driver to do.
#[derive(Debug)]
pub enum Effect {
    /// Send a datagram.
    SendUdp {
        socket: Socket,
        to: SocketAddr,
        bytes: Bytes,
    },
    /// Send a shred to a peer: a QUIC datagram if it takes that, else UDP.
    SendShred {
        to: Pubkey,
        addresses: sundog_turbine::Route,
        shred: Bytes,
        priority: sundog_turbine::backlog::Priority,
    },
    /// Copy a shred to the receivers of a shred feed.
    MirrorShred {
        shred: Bytes,
        kind: sundog_turbine::MirrorKind,
    },
    /// Tell subscribers that shreds have formed an entry batch. It has not been executed, and may be invalid.
    Deshredded(DeshreddedBatch),
    /// Send transactions to a peer, each on a QUIC stream of its own.
    SendTransactions {
        to: Pubkey,
        address: SocketAddr,
        transactions: Vec<Bytes>,
    },
    /// Send the offer or the rejection of a bundle to a peer's TPU. It needs QUIC, which proves who sent it.
    SendBundleMessage {
        to: Pubkey,
        address: SocketAddr,
        bytes: Bytes,
    },
    /// Dial, send or close a link of bulk sync.
    Sync(sundog_turbine::sync::Effect),
    /// Do heavy work somewhere else; its [`Done`] comes back as an input.
    Run(Job),
    /// Tell the Proof of History recorder.
    Poh(RecorderInput),
    /// Change the ledger, all at once or not at all. If `durable` is set, make the changes durable, then respond with
    /// [`Input::Durable`] with this id.
    Write { batch: Batch, durable: Option<u64> },
    /// Write the transactions and details of a block into the ledger, in order with the other writes: [`transactions_batch`].
    WriteTransactions(Arc<FrozenBlock>),
    /// Replace the tower file durably, then respond with [`Input::Durable`] with this id.
    SaveTower { id: u64, bytes: Vec<u8> },
    /// Give RPC clients a new view of the node.
    Publish(Arc<View>),
    /// Tell subscribers and the log what happened.
    Event(Event),
    /// End this node, and tell the operator why: another instance has its identity, or it lacks a feature gate.
    Stop { why: String },
    /// Send an Alpenglow vote or certificate to a peer, as a QUIC datagram.
    SendVote {
        to: Pubkey,
        address: SocketAddr,
        bytes: Bytes,
    },
}

impl Effect {
    /// A write that need not be durable yet. `None` if `fill` adds nothing to the batch.
    pub(crate) fn write(fill: impl FnOnce(&mut Batch)) -> Option<Self> {
        let mut batch = Batch::default();
        fill(&mut batch);
        if batch.is_empty() {
            return None;
        }
        Some(Self::Write { batch, durable: None })
    }
}

/// The changes that [`Effect::WriteTransactions`] asks for. They take milliseconds to make, too long for the node itself.
/// A writer that can read the ledger makes far fewer with `Ledger::block_batch`.
#[must_use]
pub fn transactions_batch(block: &FrozenBlock) -> Batch {
    let mut batch = Batch::default();
    sundog_ledger::put_block(&mut batch, block.slot, &block.transactions, &block.details);
    batch
}
