//! How much the table holds, and how much memory that takes.

use super::{Filed, History, Origin, Place};
use crate::wire::value::CrdsValue;
use std::time::Duration;
use sundog_types::{
    Hash, Now, Pubkey,
    bounded::{Recent, held_by},
};

/// Nodes whose values are kept: Agave's figure, several times the largest known cluster.
pub const ORIGINS_MAX: usize = 8_192;

/// Values kept of all nodes together. One node may have [`VALUES_PER_ORIGIN`]; this limit leaves 32 for each of
/// [`ORIGINS_MAX`].
pub(crate) const VALUES_MAX: usize = 262_144;

/// Memory of the values themselves, in bytes. Typical values take about 1.2 kB decoded, so that `VALUES_MAX` is
/// reached first. Values crafted to be large take many times that when decoded, and then this limit is reached first.
pub const BYTES_MAX: usize = 400_000_000;

/// Labels that one node can have: 32 votes, 255 epoch slots, 512 chunks of duplicate proofs and one each of contact
/// info, lowest slot, snapshot hashes and the two kinds of a restart. [`crate::check()`] lets no others through.
pub const VALUES_PER_ORIGIN: usize = 32 + 255 + 512 + 5;

/// Values of a node without stake, once stakes are known: enough for its votes and whatever else such a node publishes.
/// More are refused. Otherwise a few hundred nodes, which one machine can run, could fill the table with
/// [`VALUES_PER_ORIGIN`] each, and keep out others without stake.
pub const UNSTAKED_VALUES_MAX: usize = 64;

/// Hashes of values that left the table; they stay in pull filters so that the values do not come back at once. Full:
/// the oldest is forgotten and its value may come back.
pub(crate) const PURGED_MAX: usize = 65_536;

/// Hashes of pulled values that were refused. Full: the oldest is forgotten and its value may be sent again.
pub(crate) const REFUSED_MAX: usize = 16_384;

/// Bytes of memory that a table with the default limits takes at most.
#[cfg(test)]
pub(crate) const HELD_BYTES_MAX: usize = Limits::USUAL.held_bytes_max();

/// Bytes of memory that one of our own values takes at most; they are not subject to the limits.
const OWN_VALUE_BYTES: usize = 4_096;

/// How much the table holds, and for how long.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// Nodes, at most.
    pub origins: usize,
    /// Values, at most.
    pub values: usize,
    /// Memory of the values themselves in bytes, at most.
    pub bytes: usize,
    /// How long the values of a silent node with stake are kept: about an epoch, at least
    /// `UNSTAKED_LASTS`.
    pub staked_lasts: Duration,
}

impl Limits {
    const USUAL: Self = Self {
        origins: ORIGINS_MAX,
        values: VALUES_MAX,
        bytes: BYTES_MAX,
        staked_lasts: Duration::from_millis(432_000 * 400),
    };

    /// Bytes of memory that a table with these limits takes at most: the values, our own values on top, the maps
    /// through which they are found, and the hashes of others.
    #[must_use]
    pub const fn held_bytes_max(&self) -> usize {
        self.bytes
            + VALUES_PER_ORIGIN * OWN_VALUE_BYTES
            + maps_bytes(self.origins + 1, self.values + VALUES_PER_ORIGIN)
            + PURGED_MAX * size_of::<(Now, Hash)>()
            + Recent::<Hash, ()>::held_bytes_at(REFUSED_MAX)
    }
}

/// Bytes that the table's maps take at most for so many nodes and values. Each node has a map of its own, which costs
/// as much as five more values.
pub(super) const fn maps_bytes(origins: usize, values: usize) -> usize {
    // A hash map has a hash and a place for each entry, and up to as much room again.
    2 * origins * size_of::<(Pubkey, Origin, [usize; 3])>()
        + held_by::<Pubkey, ()>(origins)
        + held_by::<(u64, Pubkey), ()>(origins)
        + held_by::<Place, Filed>(values + 5 * origins)
        + History::held_bytes_at(values)
        + held_by::<(u64, u64), CrdsValue>(values)
}

impl Default for Limits {
    fn default() -> Self {
        Self::USUAL
    }
}
