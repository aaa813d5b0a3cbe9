//! What goes into block production, and what comes out.

use crate::{
    config::Config,
    outbox::Outbox,
    replay::{bank_forks::BankForks, progress::NewBlock},
    slot_clock::SlotClock,
};
use std::time::Duration;
use sundog_gulfstream::VerifiedTransaction;
use sundog_poh::RecorderEffect;
use sundog_runtime::{Bank, Executed};
use sundog_turbine::{FecSet, Shredder};
use sundog_types::{Hash, Now, Slot, alpenglow::Footer, schedule::Leaders};

/// What block production reads.
pub(crate) struct ProducerView<'a> {
    pub(crate) now: Now,
    /// A clock for timing jobs, which stands still while the node is stalled.
    pub(crate) running_time: Duration,
    pub(crate) config: &'a Config,
    pub(crate) clock: &'a SlotClock,
    pub(crate) leaders: &'a Leaders,
    pub(crate) forks: &'a BankForks,
    /// The root of this node's consensus, which events report.
    pub(crate) root: Slot,
    pub(crate) confirmed: Slot,
    /// The block height from which the whole cluster has restarted.
    pub(crate) resumed_at: Option<u64>,
    /// A block above this slot takes only votes.
    pub(crate) vote_only_above: Slot,
}

/// The block that consensus wants next.
pub(crate) struct LeaderSlot {
    pub(crate) slot: Slot,
    pub(crate) parent: Slot,
    /// When the block should end.
    pub(crate) ends: Now,
    /// Whether it begins ahead of the slot clock, so that the ticks of the skipped slots are needed at once.
    pub(crate) is_early: bool,
}

/// A batch that is executed, but not yet committed.
pub(crate) struct ExecutedBatch {
    pub(crate) bank: Box<Bank>,
    pub(crate) transactions: Vec<VerifiedTransaction>,
    pub(crate) executed: Box<Executed>,
    /// The transactions that exceeded the block's cost limits.
    pub(crate) left: Vec<VerifiedTransaction>,
    /// The end of the batch, which was not executed and goes back to Gulf Stream.
    pub(crate) untried: Vec<VerifiedTransaction>,
}

pub(crate) enum Input {
    /// Mark our slots up to this one as led. None of their shreds leaves before that is durable.
    MarkLed(Slot),
    /// The mark is durable.
    Marked(Slot),
    /// Start the PoH recorder for this slot, unless it already ticks toward it.
    Prepare {
        slot: Slot,
        parent: Slot,
    },
    /// The slot clock has jumped, so the recorder's ticks are of no use.
    StopRecorder,
    /// The slot clock has waited.
    ClockWaited,
    Begin(LeaderSlot),
    /// Take the first batch, now that Gulf Stream knows of the block.
    FirstBatch,
    /// Take a batch, if the block is ready for one.
    Fill,
    Executed(Box<ExecutedBatch>),
    Poh(RecorderEffect),
    /// The response to [`Effect::NeedsFooter`].
    Seal(Box<Footer>),
    EndEarlyIfDue,
    Frozen(Box<Bank>),
    /// Hand over our block if it is frozen and has its id.
    Complete,
    /// Leave this slot to replay, even if we produced a block in it.
    LeaveToReplay(Slot),
    /// Blocks have left the forks, perhaps our block's parent among them.
    Pruned,
    Shredded {
        shredder: Box<Shredder>,
        sets: Vec<FecSet>,
        last_in_slot: bool,
    },
    Timeout,
}

pub(crate) enum Effect {
    /// Write the mark durably, then respond with [`Input::Marked`].
    MarkLed(Slot),
    /// Our block is ready to end with a footer. Respond with [`Input::Seal`].
    NeedsFooter,
    /// Add our block to the forks.
    Completed(Box<NewBlock>),
    /// The last FEC set of our block has this Merkle root. It may be made after the block has joined the forks.
    BlockId { slot: Slot, id: Hash },
    /// We have given up our block, because its parent has left the forks.
    Abandoned { slot: Slot, why: String },
    /// Our block's parent was replaced after the block had ended. Peers may still have the block.
    Orphaned(Slot),
}

pub(crate) type Out = Outbox<Effect>;
