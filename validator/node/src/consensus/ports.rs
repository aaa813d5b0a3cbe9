//! What goes into either consensus protocol, and what comes out. Each protocol's folder has the inputs that only it takes.

use crate::{
    job::Job,
    outbox::Outbox,
    producer::ports::{self as producer, LeaderSlot},
    replay::{self, progress::Frozen},
};
use std::{sync::Arc, time::Duration};
use sundog_runtime::Bank;
use sundog_types::{
    Epoch, Hash, Now, Pubkey, Slot,
    shred::{Shred, Signed},
};

pub(crate) enum Input<'a> {
    /// The node starts from the root, whose epochs are known.
    Start,
    /// All validators have just restarted, so no block is coming for the slots that were open.
    Resumed,
    /// A rooted bank has fixed the stakes of an epoch.
    Epoch(&'a Bank, Epoch),
    /// A block has joined the forks.
    Frozen(&'a Frozen),
    Dead(Slot),
    /// Bulk sync offers another version of a slot. Consensus passes it to Turbine if it may replace ours.
    Offered {
        from: Pubkey,
        slot: Slot,
        shreds: Vec<Shred<Signed>>,
    },
    /// The forks were pruned to a new root.
    RootMoved,
    /// The response to [`Effect::Save`].
    Saved(u64),
    /// The slot clock has waited this long, so every deadline moves.
    ClockWaited(Duration),
    Timeout,
    /// Do the periodic work that no input triggers.
    Maintain,
}

pub(crate) enum Effect {
    /// Make our votes durable, after the blocks that they are for.
    Save {
        id: u64,
        bytes: Vec<u8>,
    },
    /// Run a check of something from gossip, unless the pool is too far behind.
    Verify(Job),
    Confirmed(Slot),
    Rooted(Slot),
    Finalized(Slot),
    /// Take the leader schedules from this bank, although it is not rooted yet.
    ExtendSchedule(Arc<Bank>),
    /// The slot at the anchor of the slot clock begins again now.
    RestartClock,
    Produce(producer::Input),
    Replay(replay::Input),
    /// Dump a block once Turbine's queued effects are carried out. They may still belong to that version.
    Dump(Dump),
    /// Dump a block at once, because its replacement follows.
    DumpNow(Dump),
    /// The block that bulk sync offered contradicts the cluster's votes.
    Rejected(Slot),
}

/// Which block to dump, and what to repair in its place.
#[derive(Clone, Copy)]
pub(crate) enum Dump {
    /// Dump the block with its descendants, and repair the version with this id, or any other if the id is unknown.
    Replace {
        slot: Slot,
        block_id: Option<Hash>,
        /// Whether votes prove that the cluster chose another version.
        is_proven: bool,
    },
    /// Dump a block that was never frozen, and repair any version.
    Refetch(Slot),
}

/// The next step toward a block of ours. The node carries it out before it asks for another.
pub(crate) enum LeaderStep {
    /// The slots after this frozen block begin now.
    BuildOn(Slot),
    /// Certificates have opened `slot`. The clock may run up to `limit`.
    Enter {
        slot: Slot,
        limit: Slot,
    },
    /// The cluster has not waited for this node, and is this many slots ahead.
    CatchUp(u64),
    /// Our slot is near. It lies in the lap of the slot clock that began at `lap`.
    Prepare {
        slot: Slot,
        parent: Slot,
        lap: Now,
    },
    Begin(LeaderSlot),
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
