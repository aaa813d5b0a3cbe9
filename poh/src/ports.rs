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
    /// Hashes from tick to tick, at least 2. `None` is low-power mode: ticks follow the clock, and take one hash each.
    pub hashes_per_tick: Option<u64>,
}

/// An input of a recorder.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RecorderInput {
    /// Stop ticking, and discard the chain.
    Sleep,
    /// Start ticking from the end of a block, replacing any current chain.
    Start {
        /// Identifies this start, so that requests meant for an earlier one can be refused.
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
    /// Make one entry for each mixin, if the chain is in `slot`.
    Record {
        /// The generation of the start that this is meant for.
        generation: u64,
        /// Identifies the request in [`RecorderEffect::Recorded`] or [`RecorderEffect::Refused`].
        id: u64,
        /// The slot of the block that the entries are for.
        slot: Slot,
        /// At most `MIXINS_PER_RECORD_MAX`.
        mixins: Vec<Hash>,
    },
    /// Stop ticking, and use this configuration from the next start on.
    SetConfig(RecorderConfig),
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
        /// Each entry's hash count and hash, in the order of the mixins.
        entries: Vec<(u64, Hash)>,
    },
    /// The mixins are not part of the chain, and never will be.
    Refused { generation: u64, id: u64, why: Refusal },
}

sundog_types::reasons! {
    /// Why mixins were not recorded. This is a normal outcome, and the leader requeues the transactions.
    pub enum Refusal {
        /// The recorder is not ticking.
        Asleep = "asleep",
        /// The recorder was restarted after the request was made.
        OtherGeneration = "other_generation",
        /// The slot's last tick was made, or the mixins do not fit before it.
        SlotOver = "slot_over",
        /// The ticks have not reached the slot yet.
        SlotNotBegun = "slot_not_begun",
        /// More mixins than one record may have, or than fit between two ticks.
        TooManyMixins = "too_many_mixins",
    }
}
