//! What we have received of one FEC set: Agave's `ErasureMeta` and `MerkleRootMeta`, together with the shreds.
//!
//! A shred is identified by its leaf in the set's Merkle tree. Data shreds are leaves 0 to 31, and coding shreds 32 to
//! 63, so a `u64` has one bit for each.
//!
//! A set is *buffered* while we hold its shreds, and *released* once we have freed all but the first, its *witness*.

use super::conflict::{Conflict, Verdict};
use crate::shredder::{SET_LEN, padding};
use crate::{DropReason, DuplicateReason};
use std::collections::BTreeMap;
use sundog_types::{
    FecSetIndex, Hash, Signature,
    shred::{Kind, SHREDS_PER_KIND, Shred, Signed, View, seal::SHREDS_PER_SET, variant::CODE_SHRED_SIZE},
};

const DATA_LEAVES: u64 = u32::MAX as u64;

// Memory estimates, for a released set with its witness, and for a buffered set's table of shreds.
pub(super) const RELEASED_BYTES: usize = size_of::<FecSetState>() + 64 + CODE_SHRED_SIZE;
pub(super) const TABLE_BYTES: usize = SHREDS_PER_SET * size_of::<Option<Shred<Signed>>>();

pub(crate) struct FecSetState {
    /// The first shred to arrive. It fixes the Merkle root, and is our half of a duplicate proof.
    witness: Shred<Signed>,
    /// The leaves that have arrived under the witness's Merkle root, whether or not we still hold their shreds.
    seen: u64,
    /// The shreds by leaf. Empty once the set is released.
    shreds: Vec<Option<Shred<Signed>>>,
    rival: Option<Rival>,
    /// Another valid signature of the same Merkle root.
    second_signature: Option<Signature>,
    /// The leader's tick when it made the set. Only data shreds carry it.
    reference_tick: Option<u8>,
    /// Whether recovery failed, so that only the data shreds themselves can complete the set.
    has_bad_coding_shreds: bool,
}

/// A conflicting version of the set. We keep none of its shreds, but track them so that each is handled only once.
struct Rival {
    merkle_root: Hash,
    signature: Signature,
    seen: u64,
}

impl FecSetState {
    /// An empty set. The witness still has to be inserted.
    pub(super) fn new(witness: Shred<Signed>) -> Self {
        Self {
            witness,
            seen: 0,
            shreds: Vec::new(),
            rival: None,
            second_signature: None,
            reference_tick: None,
            has_bad_coding_shreds: false,
        }
    }

    pub(crate) fn merkle_root(&self) -> Hash {
        self.witness.merkle_root()
    }

    /// The Merkle root of the previous set. For a block's first set, that is the parent's block id.
    pub(crate) fn chained_root(&self) -> Hash {
        self.witness.chained_merkle_root()
    }

    pub(super) const fn reference_tick(&self) -> Option<u8> {
        self.reference_tick
    }

    /// Accepts a shred if it is new and has our Merkle root.
    pub(super) fn check_conflicts(&self, shred: &Shred<Signed>) -> Verdict {
        let bit = 1 << shred.leaf_index();
        if shred.merkle_root() != self.merkle_root() {
            let conflict = || Conflict::between(&self.witness, shred, DuplicateReason::ForkedSet);
            return match &self.rival {
                Some(rival) if rival.merkle_root != shred.merkle_root() => {
                    Verdict::reject(DropReason::TooManyVersions, None)
                }
                Some(rival) if rival.seen & bit != 0 => Verdict::reject(DropReason::Seen, None),
                _ => Verdict::reject(DropReason::OtherVersion, Some(conflict())),
            };
        }

        // A second signature counts as equivocation, but the contents are the same, so the shred is still usable.
        let mut verdict = Verdict::default();
        if self.seen & bit != 0 {
            verdict.rejection = Some(DropReason::Seen);
        }
        if shred.signature() != self.witness.signature() && self.second_signature.is_none() {
            let conflict = Conflict::signed_twice(&self.witness.signature(), shred);
            verdict.conflicts.push(conflict);
        }
        verdict
    }

    /// Remembers the first other Merkle root, and the first other signature, that a shred of this set carries.
    pub(super) fn record_equivocation(&mut self, shred: &Shred<Signed>) {
        let merkle_root = shred.merkle_root();
        if merkle_root != self.merkle_root() {
            let rival = self.rival.get_or_insert(Rival {
                merkle_root,
                signature: shred.signature(),
                seen: 0,
            });
            if rival.merkle_root == merkle_root {
                rival.seen |= 1 << shred.leaf_index();
            }
        } else if shred.signature() != self.witness.signature() {
            self.second_signature.get_or_insert(shred.signature());
        }
    }

    /// How a shred with a nonstandard layout conflicts with this set.
    pub(super) fn layout_conflict(&self, shred: &Shred<Signed>) -> Option<Conflict> {
        // Only a coding shred states the erasure config, so that is what to compare if the roots agree.
        if self.merkle_root() == shred.merkle_root()
            && let Some(coding_shred) = self.shreds().find(|ours| ours.kind() == Kind::Code)
        {
            return Conflict::within_set(coding_shred, shred);
        }
        Conflict::within_set(&self.witness, shred)
    }

    /// Whether we have seen this leaf of either version. It goes by the signature, because the root would cost hashing.
    pub(super) fn has_seen(&self, shred: View<'_>) -> bool {
        let Some(leaf) = shred.leaf_index() else { return false };
        if leaf >= SHREDS_PER_SET {
            return false;
        }

        let signature = shred.signature();
        let is_ours = signature == self.witness.signature() || self.second_signature == Some(signature);
        if is_ours && self.has_leaf(leaf as u32) {
            return true;
        }
        self.rival
            .as_ref()
            .is_some_and(|rival| rival.signature == signature && rival.seen & (1 << leaf) != 0)
    }

    pub(super) fn mark_seen(&mut self, shred: &Shred<Signed>) {
        self.seen |= 1 << shred.leaf_index();
    }

    /// Buffers a shred. Coding shreds are kept only while data is missing.
    pub(super) fn insert(&mut self, shred: &Shred<Signed>) {
        self.mark_seen(shred);
        if shred.kind() == Kind::Data {
            self.reference_tick = Some(shred.reference_tick());
        } else if self.has_all_data() {
            return;
        }

        self.shreds.resize(SHREDS_PER_SET, None);
        self.shreds[shred.leaf_index()] = Some(shred.clone());
        if self.has_all_data() {
            self.shreds.truncate(SHREDS_PER_KIND);
        }
    }

    pub(super) fn has_all_data(&self) -> bool {
        self.seen & DATA_LEAVES == DATA_LEAVES
    }

    pub(crate) fn has_leaf(&self, leaf: u32) -> bool {
        self.seen & (1 << leaf) != 0
    }

    pub(super) fn is_buffered(&self) -> bool {
        !self.shreds.is_empty()
    }

    pub(super) fn data_shred(&self, leaf: u32) -> Option<&Shred<Signed>> {
        self.shreds
            .get(leaf as usize)?
            .as_ref()
            .filter(|shred| shred.kind() == Kind::Data)
    }

    /// The buffered shreds, in leaf order.
    pub(super) fn shreds(&self) -> impl Iterator<Item = &Shred<Signed>> {
        self.shreds.iter().flatten()
    }

    /// How many more shreds it takes to complete or recover the set.
    pub(crate) fn num_needed(&self) -> u32 {
        let usable = if self.has_bad_coding_shreds {
            self.seen & DATA_LEAVES
        } else {
            self.seen
        };
        SET_LEN.saturating_sub(usable.count_ones())
    }

    /// Whether data is missing, and we have enough shreds to recover it. With `restores_padding`, the empty shreds that
    /// pad the set count too, because we can rebuild them.
    pub(super) fn is_recoverable(&self, restores_padding: bool) -> bool {
        if self.has_all_data() || self.has_bad_coding_shreds {
            return false;
        }
        let has_enough = self.num_needed() == 0 && self.shreds().count() >= SHREDS_PER_KIND;
        has_enough || (restores_padding && padding::is_recoverable(self.shreds()))
    }

    pub(super) const fn distrust_coding_shreds(&mut self) {
        self.has_bad_coding_shreds = true;
    }

    /// Frees the shreds. The witness is copied, or it would keep its whole receive buffer alive.
    pub(super) fn release(&mut self) {
        if self.is_buffered() {
            self.shreds = Vec::new();
            self.witness = self.witness.compact();
        }
    }

    /// Whether this set does not chain to a neighbor among its block's `sets`.
    pub(super) fn breaks_chain(&self, sets: &BTreeMap<FecSetIndex, Self>) -> bool {
        chain_conflict(sets, &self.witness).is_some()
    }

    pub(super) fn held_bytes(&self) -> usize {
        let table = if self.is_buffered() { TABLE_BYTES } else { 0 };
        RELEASED_BYTES + table + self.shreds().map(|shred| shred.payload().len()).sum::<usize>()
    }
}

/// Checks that a shred chains to the previous set, and that the next set chains to it (protocol/turbine.md#merkle-tree).
pub(super) fn chain_conflict(sets: &BTreeMap<FecSetIndex, FecSetState>, shred: &Shred<Signed>) -> Option<Conflict> {
    let index = shred.fec_set_index().get();
    let set_at = |index: Option<u32>| sets.get(&FecSetIndex::new(index?));

    if let Some(previous) = set_at(index.checked_sub(SET_LEN))
        && previous.merkle_root() != shred.chained_merkle_root()
    {
        return Some(Conflict::between(
            &previous.witness,
            shred,
            DuplicateReason::ChainedRoot,
        ));
    }
    if let Some(next) = set_at(index.checked_add(SET_LEN))
        && next.chained_root() != shred.merkle_root()
    {
        return Some(Conflict::between(&next.witness, shred, DuplicateReason::ChainedRoot));
    }
    None
}
