//! What goes into block production, and what comes out.

use crate::{
    config::Config,
    outbox::Outbox,
    replay::{progress::NewBlock, slots::Slots},
};
use std::time::Duration;
use sundog_gulfstream::VerifiedTransaction;
use sundog_runtime::{Bank, Executed};
use sundog_turbine::{FecSet, Shredder};
use sundog_types::{
    Hash, Now, Slot, TickHeight,
    alpenglow::{BlockRef, Footer},
};

/// What block production reads.
pub(crate) struct ProducerView<'a> {
    pub(crate) now: Now,
    /// A clock for timing jobs, which stands still while the node is stalled.
    pub(crate) running_time: Duration,
    pub(crate) config: &'a Config,
    pub(crate) forks: &'a Slots,
    /// The root of this node's consensus, which events report.
    pub(crate) root: Slot,
    pub(crate) confirmed: Slot,
    /// The block height from which the whole cluster has restarted.
    pub(crate) resumed_at: Option<u64>,
    /// A block above this slot takes only votes.
    pub(crate) vote_only_above: Slot,
}

pub(crate) struct Tick {
    pub(crate) height: TickHeight,
    pub(crate) num_hashes: u64,
    pub(crate) hash: Hash,
}

/// A batch that is executed, but not yet committed.
pub(crate) struct ExecutedBatch {
    pub(crate) bank: Box<Bank>,
    pub(crate) transactions: Vec<VerifiedTransaction>,
    pub(crate) executed: Box<Executed>,
    /// The transactions that exceeded the block's cost limits.
    pub(crate) left: Vec<VerifiedTransaction>,
}

pub(crate) enum Input {
    /// Mark our slots up to this one as led. None of their shreds leaves before that is durable.
    MarkLed(Slot),
    /// The mark is durable.
    Marked(Slot),
    Begin {
        slot: Slot,
        parent: Slot,
        /// When the block should end.
        ends: Now,
    },
    /// Open the block with a header that names its parent.
    Header(BlockRef),
    /// Add these ticks, then take a batch or, after the slot's last tick, end the block.
    Ticks(Vec<Tick>),
    /// This many ticks would have passed, in a block that has none.
    VirtualTick(u64),
    /// Take a batch, if the block is ready for one.
    Fill,
    /// The slot is over. Take a batch only if the scheduler still owes one, and otherwise respond with
    /// [`Progress::Filled`].
    TimeUp,
    Executed(Box<ExecutedBatch>),
    /// The response to [`Effect::Record`], with the new entry's hashes.
    Recorded {
        num_hashes: u64,
        hash: Hash,
    },
    /// The response to [`Effect::Record`] if the slot was already over.
    Refused,
    /// End the block with a footer and a single tick.
    Seal {
        footer: Box<Footer>,
        tick: Hash,
    },
    EndEarlyIfDue,
    Frozen(Box<Bank>),
    /// Hand over the frozen block, with its id if that is not the Merkle root of its last FEC set.
    Complete {
        id: Option<Hash>,
    },
    /// Drop the frozen block, so that the next may begin.
    Release,
    /// Leave this slot to replay, even if we produced a block in it.
    Disown(Slot),
    /// Blocks have left the forks, perhaps our block's parent among them.
    Pruned,
    Shredded {
        shredder: Box<Shredder>,
        sets: Vec<FecSet>,
        last_in_slot: bool,
    },
    /// Shred and send what is due.
    Flush,
}

pub(crate) enum Effect {
    /// Write the mark durably, then respond with [`Input::Marked`].
    MarkLed(Slot),
    /// Mix a batch into the block's hash chain.
    Record {
        slot: Slot,
        mixin: Hash,
    },
    Progress(Progress),
    /// A batch took this long to execute.
    Timed(Duration),
    /// Add our block to the forks, then respond with [`Input::Release`].
    Completed(Box<NewBlock>),
    Invalid {
        slot: Slot,
        why: String,
    },
    /// Tell consensus that the block is gone, then respond with [`Input::Flush`].
    Abandoned,
}

/// What consensus learns about our block, in order to pace it.
pub(crate) enum Progress {
    /// No batch is being executed or recorded any more.
    Idle,
    /// The block is idle and takes no more batches, so it can end.
    Filled,
    /// The block should end now, before its slot is over.
    EndEarly(Slot),
    /// A batch became FEC sets with these Merkle roots.
    Shredded {
        slot: Slot,
        roots: Vec<Hash>,
    },
    /// Its bank is frozen, and it waits for [`Input::Complete`].
    Frozen,
    /// It was completed and released.
    Released(Slot),
    Abandoned,
}

pub(crate) type Out = Outbox<Effect>;
