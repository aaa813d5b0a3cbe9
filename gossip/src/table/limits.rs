//! How much the table holds, and how much memory that takes.

use super::{History, KindAndIndex, Origin, VersionedCrdsValue};
use crate::wire::value::CrdsValue;
use std::time::Duration;
use sundog_types::{
    Hash, Now, Pubkey,
    bounded::{Recent, held_by},
};

/// How many origins the table holds: Agave's figure, several times the largest known cluster.
pub const ORIGINS_MAX: usize = 8_192;

/// How many values the table holds: 32 for each of [`ORIGINS_MAX`], though one origin may have [`VALUES_PER_ORIGIN`].
pub(crate) const VALUES_MAX: usize = 262_144;

/// The memory for the values themselves, in bytes. A typical decoded value takes about 1.2 kB, so `VALUES_MAX` is
/// reached first. This limit is for crafted values, which can take many times as much.
pub const BYTES_MAX: usize = 400_000_000;

/// How many labels one origin can have: 32 votes, 255 `EpochSlots`, 512 duplicate proof chunks, and one each of contact
/// info, lowest slot, snapshot hashes and the two restart kinds. [`crate::check()`] rejects any other label.
pub const VALUES_PER_ORIGIN: usize = 32 + 255 + 512 + 5;

/// How many values an unstaked origin may have once the stakes are known, which is enough for its votes and the rest.
/// Without this limit, one machine could run a few hundred nodes with [`VALUES_PER_ORIGIN`] each, fill the table, and
/// keep out other unstaked nodes.
pub const UNSTAKED_VALUES_MAX: usize = 64;

/// How many hashes of purged values we keep in our pull filters, so that peers do not send those values back. The
/// oldest is evicted, and its value may then return.
pub(crate) const PURGED_MAX: usize = 65_536;

/// How many hashes of refused pulled values we keep. The oldest is evicted, and its value may then be sent again.
pub(crate) const REFUSED_MAX: usize = 16_384;

/// Bytes of memory that a table with the default limits takes at most.
#[cfg(test)]
pub(crate) const HELD_BYTES_MAX: usize = Limits::DEFAULT.held_bytes_max();

/// The most memory that one of our own values takes, in bytes. They are exempt from the limits.
const OWN_VALUE_BYTES: usize = 4_096;

/// How much the table holds, and for how long.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The most origins.
    pub origins: usize,
    /// The most values.
    pub values: usize,
    /// The most memory for the values themselves, in bytes.
    pub bytes: usize,
    /// How long the values of a silent staked node are kept: about an epoch, and never less than an unstaked node's.
    pub staked_lasts: Duration,
}

impl Limits {
    const DEFAULT: Self = Self {
        origins: ORIGINS_MAX,
        values: VALUES_MAX,
        bytes: BYTES_MAX,
        staked_lasts: Duration::from_millis(432_000 * 400),
    };

    /// The most memory that a table with these limits takes, in bytes: peers' values, our own, the indexes, and the
    /// hashes of purged and refused values.
    #[must_use]
    pub const fn held_bytes_max(&self) -> usize {
        self.bytes
            + VALUES_PER_ORIGIN * OWN_VALUE_BYTES
            + maps_bytes(self.origins + 1, self.values + VALUES_PER_ORIGIN)
            + PURGED_MAX * size_of::<(Now, Hash)>()
            + Recent::<Hash, ()>::held_bytes_at(REFUSED_MAX)
    }
}

/// The most memory that the table's indexes take for this many origins and values, in bytes. Each origin has its own
/// map, which costs as much as five more values.
pub(super) const fn maps_bytes(origins: usize, values: usize) -> usize {
    // An `IndexMap` stores a hash and an index with each entry, and may have twice the capacity that it needs.
    2 * origins * size_of::<(Pubkey, Origin, [usize; 3])>()
        + held_by::<Pubkey, ()>(origins)
        + held_by::<(u64, Pubkey), ()>(origins)
        + held_by::<KindAndIndex, VersionedCrdsValue>(values + 5 * origins)
        + History::held_bytes_at(values)
        + held_by::<(u64, u64), CrdsValue>(values)
}

impl Default for Limits {
    fn default() -> Self {
        Self::DEFAULT
    }
}
