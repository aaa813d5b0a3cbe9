//! What goes into a node and what comes out of it.

use crate::{
    consensus::tower::report::Divergence,
    job::{Done, Job, replay::Tally},
    view::View,
    waiting::Attendance,
};
use bytes::Bytes;
use std::{net::SocketAddr, sync::Arc};
use sundog_gulfstream::Source;
use sundog_ledger::FrozenBlock;
use sundog_poh::{RecorderEffect, RecorderInput};
use sundog_turbine::sync::Progress;
use sundog_types::{
    Hash, Pubkey, Signature, Slot,
    alpenglow::{BlockRef, Vote},
    health::Leaderless,
    store::Batch,
    vote::VoteOnWire,
};

pub use sundog_types::peer::Socket;

/// What may happen to a node.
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
    Submit { packet: Bytes, last_valid_block_height: Option<u64>, retries_max: Option<u64> },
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
    /// The oldest root that this node serves. Whoever starts from it needs the blocks after it.
    Serves { oldest: Slot },
    /// Payloads of shreds from the ledger directory, in order, after a restart.
    Stored { shreds: Vec<Bytes> },
    /// An Alpenglow vote or certificate, from the peer that its connection has authenticated.
    Vote { from: Pubkey, bytes: Bytes },
}

/// What a node asks of the world.
#[derive(Debug)]
pub enum Effect {
    /// Send a datagram.
    SendUdp { socket: Socket, to: SocketAddr, bytes: Bytes },
    /// Send a shred to a peer: a QUIC datagram if it takes that, else UDP.
    SendShred { to: Pubkey, addresses: sundog_turbine::Route, shred: Bytes },
    /// Send transactions to a peer, each on a QUIC stream of its own.
    SendTransactions { to: Pubkey, address: SocketAddr, transactions: Vec<Bytes> },
    /// Dial, send or close a link of bulk sync.
    Sync(sundog_turbine::sync::Effect),
    /// Do heavy work somewhere else; its [`Done`] comes back as an input.
    Run(Job),
    /// Tell the Proof of History recorder.
    Poh(RecorderInput),
    /// Change the ledger, all at once or not at all. If `durable` is set, make the changes durable, then answer
    /// [`Input::Durable`] with this id.
    Write { batch: Batch, durable: Option<u64> },
    /// Write the transactions and details of a block into the ledger, in order with the other writes: [`transactions_batch`].
    WriteTransactions(Arc<FrozenBlock>),
    /// Replace the tower file durably, then answer [`Input::Durable`] with this id.
    SaveTower { id: u64, bytes: Vec<u8> },
    /// Give readers a new view of the node.
    Publish(Arc<View>),
    /// Tell subscribers and the log what happened.
    Event(Event),
    /// End this node, and tell the operator why: another instance runs with the same identity.
    Stop { why: String },
    /// Send an Alpenglow vote or certificate to a peer, as a QUIC datagram.
    SendVote { to: Pubkey, address: SocketAddr, bytes: Bytes },
}

impl Effect {
    /// A write that need not be durable yet, unless it is empty.
    pub(crate) fn write(fill: impl FnOnce(&mut Batch)) -> Option<Self> {
        let mut batch = Batch::default();
        fill(&mut batch);
        (!batch.is_empty()).then_some(Self::Write { batch, durable: None })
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

/// Something that a person or a subscriber wants to know.
#[derive(Clone, Debug)]
pub enum Event {
    /// A slot began: its first shred was seen, or this node leads it, which makes it `mine`.
    SlotStarted { slot: Slot, leader: Pubkey, mine: bool },
    /// Execution of a block began, on the block of slot `parent`; `root` is the node's root then.
    BankCreated { slot: Slot, parent: Slot, root: Slot },
    /// A block is whole, executed and frozen.
    BlockComplete {
        slot: Slot,
        parent: Slot,
        /// How it arrived, and how long it took from its first shred to frozen.
        tally: Tally,
        transactions: u64,
        bank_hash: Hash,
        /// The node's root then.
        root: Slot,
        /// What subscribers are told of it.
        block: Arc<FrozenBlock>,
    },
    /// A slot has no block on the chosen fork.
    Skipped { slot: Slot, leader: Pubkey },
    /// An executed block with this bank hash was thrown away, because the cluster chose another version of it or of one
    /// of its ancestors.
    Lost { slot: Slot, hash: Hash },
    /// A block can never become valid.
    Dead { slot: Slot, why: String },
    /// A vote for a slot left this node; `root` is the tower's.
    Voted { slot: Slot, root: Slot, vote: Arc<VoteOnWire> },
    /// A validator with stake cast a newer vote than was known of it, in the transaction with this signature.
    VoteSeen { vote: Arc<VoteOnWire>, signature: Signature },
    /// The tower's root moved.
    Rooted { slot: Slot },
    /// Two thirds of the stake voted for this very block.
    Confirmed { slot: Slot },
    /// Two thirds of the stake rooted this slot.
    Finalized { slot: Slot },
    /// This node is far behind and fetches blocks in bulk.
    CatchingUp { progress: Progress },
    /// This node is near its peers' roots and has executed up to this slot; Turbine and repair do the rest.
    CaughtUp { slot: Slot },
    /// No peer still has the blocks that this node needs next: it has executed up to `applied`, and the lowest slot that
    /// any of them has is higher.
    Stranded { lowest: Slot, applied: Slot },
    /// This node skips a slot of its own: too few nodes have its last block, and building on that alone would help
    /// nobody.
    Unpropagated { slot: Slot, last: Slot },
    /// This node executes a block differently from the others, and stops voting.
    Diverged(Box<Divergence>),
    /// A block with this bank hash, which two thirds of the stake had confirmed, was left behind by the root.
    Abandoned { slot: Slot, hash: Hash, root: Slot },
    /// The cluster is restarting, and too little of the stake is online yet.
    Waiting(Box<Attendance>),
    /// Enough of the stake is online: the cluster goes on.
    GoesOn(Box<Attendance>),
    /// Nobody can make another block.
    Leaderless(Leaderless),
    /// Gossip found a problem that keeps this node apart from others.
    Gossip(sundog_gossip::Trouble),
    /// The leader of a slot signed two versions of it, as this contradiction shows.
    Duplicate { slot: Slot, why: String },
    /// Under Alpenglow, this node cast a vote, which makes it `mine`, or verified a peer's.
    Ballot { voter: Pubkey, vote: Vote, mine: bool },
    /// Under Alpenglow, certificates finalized a block on the fast or the slow path. It may not be replayed yet.
    Certified { block: BlockRef, fast: bool },
}

impl Event {
    /// Writes the log line that operators search for.
    pub fn log(&self) {
        match self {
            Self::SlotStarted { slot, leader, mine } => tracing::info!(%slot, %leader, mine, "slot started"),
            Self::BankCreated { slot, parent, .. } => tracing::debug!(%slot, %parent, "bank created"),
            Self::BlockComplete { slot, parent, tally, transactions, bank_hash, block, .. } => {
                crate::block_work::log_production(block, tally.shreds);
                let (Tally { shreds, recovered, repaired, ms }, txs) = (tally, transactions);
                tracing::info!(%slot, %parent, shreds, recovered, repaired, txs, ms, %bank_hash, "block complete");
            }
            Self::Skipped { slot, leader } => tracing::info!(%slot, %leader, "skipped"),
            Self::Lost { slot, hash } => tracing::warn!(%slot, %hash, "duplicate block dumped"),
            Self::Dead { slot, why } => tracing::warn!(%slot, why, "dead"),
            Self::Voted { slot, root, .. } => tracing::info!(%slot, %root, "vote"),
            Self::VoteSeen { vote, .. } => {
                tracing::trace!(account = %vote.vote_account, slot = vote.last_slot(), "vote seen")
            }
            Self::Rooted { slot } => tracing::info!(%slot, "root"),
            Self::Confirmed { slot } => tracing::debug!(%slot, "confirmed"),
            Self::Finalized { slot } => tracing::debug!(%slot, "finalized"),
            Self::CatchingUp { progress } => tracing::info!(
                at = %progress.at,
                target = %progress.target,
                slots_to_go = progress.slots_left(),
                slots_per_second = progress.milli_slots_per_second / 1_000,
                seconds_left = progress.left.map(|left| left.as_secs()),
                "catching up"
            ),
            Self::CaughtUp { slot } => tracing::info!(%slot, "caught up"),
            Self::Stranded { lowest, applied } => tracing::error!(
                %applied,
                "no peer still has the next block, and the oldest available is slot {lowest}; stop this node, move its \
                 ledger aside with `sundog ledger renew`, and restart it to fetch a recent snapshot; or use --from to \
                 copy the ledger of a stopped node that has caught up"
            ),
            Self::Unpropagated { slot, last } => tracing::warn!(
                %slot,
                %last,
                "skipped our leader slot: our last block has not propagated; if this continues, check that this node's \
                 shreds reach its peers"
            ),
            Self::Diverged(found) => log_divergence(found),
            Self::Abandoned { slot, hash, root } => tracing::error!(
                %slot, %hash, %root,
                "an optimistically confirmed block was not rooted: more than a third of the stake violated the voting \
                 rules"
            ),
            Self::Waiting(who) => {
                tracing::info!(slot = %who.slot, percent = who.percent(), "waiting for supermajority: {who}")
            }
            Self::GoesOn(who) => {
                tracing::info!(slot = %who.slot, percent = who.percent(), "the cluster goes on: {who}")
            }
            Self::Leaderless(leaderless) => tracing::error!("{leaderless}"),
            Self::Gossip(trouble) => tracing::warn!(kind = trouble.kind().name(), "{trouble}"),
            Self::Duplicate { slot, why } => tracing::warn!(%slot, why, "duplicate"),
            Self::Ballot { vote, mine: true, .. } => tracing::info!(slot = %vote.slot(), kind = %vote.name(), "vote"),
            Self::Ballot { voter, vote, .. } => tracing::trace!(%voter, ?vote, "vote seen"),
            Self::Certified { block, fast } => {
                let path = if *fast { "fast" } else { "slow" };
                tracing::info!(slot = %block.slot, %path, block_id = %block.id, "finalization certificate");
            }
        }
    }
}

fn log_divergence(found: &Divergence) {
    let voters: Vec<String> = found.voters.iter().map(ToString::to_string).collect();
    tracing::error!(
        slot = %found.slot, ours = %found.ours, theirs = %found.theirs, stake = found.stake, total = found.total,
        voters = voters.join(" "),
        "bank hash mismatch: this node has stopped voting until the cluster agrees with its result; \
         compare its version and genesis with the other nodes, and restart the faulty side; if this node \
         still diverges, move its ledger aside with `sundog ledger renew`, and start it with \
         --fetch-snapshot true"
    );
}
