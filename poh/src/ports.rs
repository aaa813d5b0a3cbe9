//! The settings, inputs and effects of a recorder.

use std::time::Duration;
use sundog_types::{Hash, Now, Slot, TickHeight};

/// How fast to tick.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecorderConfig {
    /// Ticks in a slot. At least 1.
    pub ticks_per_slot: u64,
    /// Time from tick to tick. More than zero.
    pub tick: Duration,
    /// Hashes from tick to tick, at least 2; `None`: the clock alone decides, a tick is one hash.
    pub hashes_per_tick: Option<u64>,
}

/// An input of a recorder.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RecorderInput {
    /// Stop ticking, forget the chain.
    Sleep,
    /// Start ticking from the end of a block, in place of whatever was going on.
    Start {
        /// Tells requests from before this start from those after it.
        generation: u64,
        /// Height of that block's last tick.
        tick_height: TickHeight,
        /// Hash of that block's last tick.
        hash: Hash,
        /// When that tick was due: the `i`-th tick after it is due `i` tick times later.
        since: Now,
        /// Stop after the tick at this height.
        until: TickHeight,
    },
    /// Make one entry for each mixin, if they fall into `slot`.
    Record {
        /// The generation of the start that this is meant for.
        generation: u64,
        /// Comes back with the answer.
        id: u64,
        /// The slot of the block that the entries are for.
        slot: Slot,
        /// At most `MIXINS_PER_RECORD_MAX`.
        mixins: Vec<Hash>,
    },
    /// Stop ticking, and use this pace from the next start on.
    Pace(RecorderConfig),
    /// Make the remaining ticks of `slot` now. Those of the next slot are due at the usual pace from then on.
    Finish { generation: u64, slot: Slot },
}

/// An effect of a recorder.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RecorderEffect {
    /// A tick was made.
    Tick {
        /// The generation of the start that it belongs to.
        generation: u64,
        height: TickHeight,
        /// Hashes since the entry before it.
        num_hashes: u64,
        /// State of the chain after it.
        hash: Hash,
    },
    /// The mixins are part of the chain.
    Recorded {
        generation: u64,
        id: u64,
        /// Number of hashes and hash of each entry, in the order of the mixins.
        entries: Vec<(u64, Hash)>,
    },
    /// The mixins are not part of the chain, and never will be.
    Refused { generation: u64, id: u64, why: Refusal },
}

sundog_types::reasons! {
    /// Why mixins were not recorded. A normal outcome: the transactions go back to where they came from.
    pub enum Refusal {
        /// The recorder is not ticking.
        Asleep = "asleep",
        /// The recorder was started again since.
        OtherGeneration = "other_generation",
        /// The slot's last tick was made, or only that is left to make.
        SlotOver = "slot_over",
        /// The ticks have not reached the slot yet.
        SlotNotBegun = "slot_not_begun",
        /// More mixins than one record may have, or than fit between two ticks.
        TooManyMixins = "too_many_mixins",
    }
}
