//! Accessors of counters and sizes.

use crate::{
    DropReason, Metrics, TroubleKind,
    drops::ChunkDrop,
    health::trouble::Reports,
    metrics::Copies,
    table::{Offered, Table},
    wire::value::Kind,
};
use sundog_types::{Now, metrics::Tally};

/// Dropped chunks of duplicate proofs, by reason. Convert [`Metrics::chunks`] to get them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ChunkDrops([u64; ChunkDrop::COUNT]);

impl ChunkDrops {
    /// The count for a reason.
    pub const fn of(&self, why: ChunkDrop) -> u64 {
        self.0[why as usize]
    }
}

impl From<&Tally<ChunkDrop>> for ChunkDrops {
    fn from(tally: &Tally<ChunkDrop>) -> Self {
        Self(ChunkDrop::ALL.map(|why| tally[why]))
    }
}

#[doc(hidden)]
impl Metrics {
    /// Counts a warning.
    pub fn trouble(&mut self, kind: TroubleKind) {
        self.troubles[kind] += 1;
    }

    /// The warnings of a kind.
    pub fn troubles(&self, kind: TroubleKind) -> u64 {
        self.troubles[kind]
    }

    /// Counts a drop.
    pub fn drop_one(&mut self, why: DropReason) {
        self.dropped[why] += 1;
    }

    /// The drops for a reason.
    pub fn dropped(&self, why: DropReason) -> u64 {
        self.dropped[why]
    }
}

#[doc(hidden)]
impl Copies {
    /// Counts a pushed value.
    pub fn count(&mut self, kind: Kind, is_new: bool) {
        let tally = if is_new { &mut self.first } else { &mut self.more };
        tally[kind] += 1;
    }

    /// The pushed values that were new.
    pub fn first(&self, kind: Kind) -> u64 {
        self.first[kind]
    }

    /// The pushed values that were redundant.
    pub fn more(&self, kind: Kind) -> u64 {
        self.more[kind]
    }
}

#[doc(hidden)]
impl Table {
    /// How many nodes were evicted.
    pub const fn evicted(&self) -> u64 {
        self.evicted
    }
}

#[doc(hidden)]
impl Offered {
    /// Why the value was not inserted.
    pub const fn refusal(self) -> Option<DropReason> {
        if let Err(why) = self.taken() { Some(why) } else { None }
    }
}

#[doc(hidden)]
impl Reports {
    /// The earlier name of `allow`.
    pub fn tell(&mut self, now: Now, kind: TroubleKind) -> bool {
        self.allow(now, kind)
    }
}
