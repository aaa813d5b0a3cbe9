//! What goes into consensus, and what comes out. Each protocol lists the inputs that it ignores, so that a new one
//! fails to compile until both have considered it.

use super::{alpenglow::step::AlpenglowStep, late_leaders::TimedBlock, tower::step::TowerStep};
use crate::{
    job::Job,
    outbox::Outbox,
    ports::Event,
    producer::ports::{self as producer, Progress},
    replay::{self, progress::Frozen},
    stalls::Passed,
};
use bytes::Bytes;
use solana_keypair::Keypair;
use solana_transaction::versioned::VersionedTransaction;
use std::{collections::BTreeMap, net::SocketAddr, sync::Arc, time::Duration};
use sundog_poh::RecorderEffect;
use sundog_runtime::Bank;
use sundog_types::{
    Epoch, Hash, Pubkey, Slot,
    alpenglow::{BlockRef, Message, Outline, Signature, Vote},
    shred::{Shred, Signed},
    vote::VoteOnWire,
};

pub(crate) enum Input<'a> {
    /// The node starts from the root, whose epochs are known.
    Start,
    /// The chain's clock starts on the root: at boot, and again once enough stake is online.
    StartClock,
    /// All validators have just restarted, so no block is coming for the slots that were open.
    Resumed,
    /// A rooted bank has fixed the stakes of an epoch.
    Epoch(&'a Bank, Epoch),
    /// Turbine can now verify the shreds of that epoch.
    ScheduleExtended,
    /// An earlier run stored shreds of this slot.
    Stored(Slot),
    /// The blocks of that run have been replayed.
    LedgerReplayed,

    /// A block's first batch has arrived. Under Alpenglow it holds the header.
    FirstBatch(Slot, &'a [u8]),
    /// A block has all its shreds.
    Arrived(Slot),
    /// A block that was requested by its id has arrived.
    Fetched(BlockRef, &'a Outline, &'a [Bytes]),
    /// A block has joined the forks.
    Frozen(&'a Frozen),
    Dead(Slot),
    /// The leader of a slot provably signed two blocks.
    Duplicate(Slot),
    /// Peers agree on these bank hashes of a slot and its ancestors.
    Ancestors(&'a [(Slot, Hash)]),
    /// Bulk sync offers another version of a slot. Consensus passes it to Turbine if it may replace ours.
    Offered {
        from: Pubkey,
        slot: Slot,
        shreds: Vec<Shred<Signed>>,
    },
    /// The forks were pruned to a new root.
    RootMoved,

    /// A vote transaction from gossip, not verified yet.
    GossipVote(Pubkey, Box<VersionedTransaction>),
    /// A vote transaction from gossip, after [`Effect::Verify`].
    VerifiedVote(&'a VersionedTransaction),
    /// A verified vote transaction that was sent straight to this node.
    DirectVote(&'a VersionedTransaction),
    /// A peer says that it has these slots.
    Announced(Pubkey, &'a [Slot]),
    /// A datagram on the vote port.
    Message(Pubkey, &'a [u8]),
    /// Messages from the vote port after verification, each with its sender and whether it is valid.
    VerifiedMessages(Vec<(Pubkey, Message, bool)>),
    /// The peers have changed, and these have a vote port.
    Peers(BTreeMap<Pubkey, SocketAddr>),
    /// The response to [`Effect::Vote`]: sign and send it.
    Cast(OurVote),
    /// The worker pool has signed our Alpenglow vote.
    Signed(Vote, Box<Signature>),
    /// The response to [`Effect::Save`].
    Saved(u64),

    /// Mix a batch into our block's hash chain.
    Record {
        id: u64,
        slot: Slot,
        mixin: Hash,
    },
    Poh(RecorderEffect),
    OurBlock(Progress),

    /// Time has passed. This precedes the input that woke the node.
    TimePassed(Passed),
    /// A batch of transactions took this long to execute or replay.
    Timed(Duration),
    /// How long a block took. This precedes [`Self::Frozen`].
    BlockTimed(&'a TimedBlock<'a>),
    /// The node has been told how fast its machine hashes.
    HashRate,
    Timeout,
    LeaderTimeout,
    /// Do the periodic work that no input triggers.
    Maintain,
    Phase(Phase),
    Step(Step),
}

/// The turns that consensus gets after each of the node's inputs. Each sees the full outcome of the one before.
#[derive(Clone, Copy)]
pub(crate) enum Phase {
    /// The input is handled, but the effects that it has queued are not.
    Received,
    StartVoting,
    FetchBlocks,
    CompleteBlock,
    BeginBlock,
}

impl Phase {
    pub(crate) const ALL: [Self; 5] = [
        Self::Received,
        Self::StartVoting,
        Self::FetchBlocks,
        Self::CompleteBlock,
        Self::BeginBlock,
    ];
}

pub(crate) enum Effect {
    /// Make our votes durable, after the blocks that they are for.
    Save {
        id: u64,
        bytes: Vec<u8>,
    },
    /// Consensus has decided on a vote.
    Vote(OurVote),
    /// Run a check of something from gossip, unless the pool is too far behind.
    Verify(Job),
    Confirmed(Slot),
    Rooted(Slot),
    Finalized(Slot),
    /// The clock has jumped to this slot.
    ClockMoved(Slot),
    /// The clock has stood still for this long.
    ClockHeld(Duration),
    /// Take the leader schedules from this bank, although it is not rooted yet.
    FixSchedule(Arc<Bank>),
    Produce(producer::Input),
    Replay(replay::Input),
    /// The block that bulk sync offered contradicts the cluster's votes.
    Rejected(Slot),
    /// Consensus has forgotten the blocks that it dumped, so nothing should wait for them.
    Forgotten,
    /// Give this back as an input as soon as the effects before it have been carried out.
    Then(Step),
    /// Give this back as an input in its turn among the queued effects of all protocols.
    Queue(Step),
}

/// Work that a protocol leaves for itself.
pub(crate) enum Step {
    Tower(TowerStep),
    Alpenglow(AlpenglowStep),
}

/// A vote of this node that is not signed yet.
pub(crate) enum OurVote {
    Tower(Box<TowerVote>),
    Alpenglow(Vote),
}

pub(crate) struct TowerVote {
    pub(crate) vote: VoteOnWire,
    pub(crate) slot: Slot,
    pub(crate) blockhash: Hash,
    pub(crate) key: Arc<Keypair>,
}

impl TowerVote {
    pub(crate) fn event(&self) -> Event {
        let root = self.vote.root.map_or(Slot::ZERO, Slot::new);
        Event::Voted {
            slot: self.slot,
            root,
            vote: Arc::new(self.vote.clone()),
        }
    }
}

pub(crate) type Out = Outbox<Effect>;

impl Out {
    pub(super) fn produce(&mut self, input: producer::Input) {
        self.push(Effect::Produce(input));
    }

    pub(super) fn replay(&mut self, input: replay::Input) {
        self.push(Effect::Replay(input));
    }
}
