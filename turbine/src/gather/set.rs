//! One FEC set while it is assembled, and the mark that remains of it afterwards.

use crate::{
    gather::conflict::{Conflict, has_other_layout},
    metrics::DropReason,
    ports::DuplicateReason,
};
use std::collections::BTreeMap;
use sundog_types::{
    FecSetIndex, Hash, Signature,
    shred::{Kind, SHREDS_PER_KIND, Shred, Signed, View, variant::CODE_SHRED_SIZE},
};

/// The number of data shreds in a set.
pub(crate) const SET: u32 = SHREDS_PER_KIND as u32;
const DATA_MASK: u64 = u32::MAX as u64;
/// Bytes of a set without its shreds, but with its witness.
pub(crate) const MARK_BYTES: usize = size_of::<Set>() + 64 + CODE_SHRED_SIZE;
/// Bytes of the shred table of a set that holds bytes.
pub(crate) const TABLE_BYTES: usize = 2 * SHREDS_PER_KIND * size_of::<Option<Shred<Signed>>>();

#[derive(Debug)]
struct Second {
    root: Hash,
    signature: Signature,
    seen: u64,
}

/// The shreds of one FEC set. Once their bytes are released, the set is a mark: it only remembers which were seen.
#[derive(Debug)]
pub(crate) struct Set {
    /// One of its shreds, to prove that there is a second version.
    pub(crate) witness: Shred<Signed>,
    /// One bit for each leaf: data in the low half, code in the high.
    seen: u64,
    second: Option<Second>,
    /// A second signature of the same root.
    twice: Option<Signature>,
    shreds: Vec<Option<Shred<Signed>>>,
    /// The slot's tick when its batch was made, if a data shred is known.
    pub(crate) tick: Option<u8>,
    /// Whether its code shreds do not fit its data shreds. Only those complete it then.
    pub(crate) has_bad_code: bool,
}

impl Set {
    /// An empty set of the version that `shred` belongs to.
    pub(crate) fn new(shred: &Shred<Signed>) -> Self {
        Self {
            witness: shred.clone(),
            seen: 0,
            second: None,
            twice: None,
            shreds: Vec::new(),
            tick: None,
            has_bad_code: false,
        }
    }

    /// Judges a shred of this set: the set may lack it, have it, or be another version. A second version is noted.
    /// Contradictions of the leader go to `found`.
    pub(crate) fn offer(&mut self, shred: &Shred<Signed>, found: &mut Vec<Conflict>) -> Result<(), DropReason> {
        let (bit, root, signature) = (1_u64 << shred.leaf_index(), shred.merkle_root(), shred.signature());
        if root == self.root() {
            if signature != self.witness.signature() && self.twice.is_none() {
                self.twice = Some(signature);
                found.push(Conflict::signed_twice(&self.witness.signature(), shred));
            }
            return if self.seen & bit == 0 { Ok(()) } else { Err(DropReason::Seen) };
        }
        let second = self.second.get_or_insert(Second { root, signature, seen: 0 });
        if second.root != root {
            return Err(DropReason::TooManyVersions);
        }
        if second.seen & bit != 0 {
            return Err(DropReason::Seen);
        }
        second.seen |= bit;
        found.push(Conflict::between(&self.witness, shred, DuplicateReason::ForkedSet));
        Err(DropReason::OtherVersion)
    }

    /// Whether the shred's place was already seen under the signature that it carries. Costs no hashing.
    pub(crate) fn has_seen(&self, shred: View<'_>) -> bool {
        let Some(place) = shred.leaf_index().filter(|place| *place < 2 * SHREDS_PER_KIND) else { return false };
        let (bit, signature) = (1_u64 << place, shred.signature());
        let own = signature == self.witness.signature() || self.twice == Some(signature);
        let second = self.second.as_ref().filter(|second| second.signature == signature);
        own && self.seen & bit != 0 || second.is_some_and(|second| second.seen & bit != 0)
    }

    /// Takes a shred that the set lacks. `hold`: whether to keep its bytes.
    pub(crate) fn take(&mut self, shred: &Shred<Signed>, hold: bool) {
        let place = shred.leaf_index();
        let had_all = self.has_all_data();
        self.seen |= 1 << place;
        if shred.kind() == Kind::Data {
            self.tick = Some(shred.reference_tick());
        } else if had_all {
            return;
        }
        if !hold {
            return;
        }
        self.shreds.resize(2 * SHREDS_PER_KIND, None);
        self.shreds[place] = Some(shred.clone());
        if self.has_all_data() {
            self.shreds.truncate(SHREDS_PER_KIND);
        }
    }

    /// The Merkle root of the version that arrived first.
    pub(crate) fn root(&self) -> Hash {
        self.witness.merkle_root()
    }

    /// The Merkle root of the set before, as this set names it.
    pub(crate) fn chained(&self) -> Hash {
        self.witness.chained_merkle_root()
    }

    /// One of its code shreds, if any is held.
    pub(crate) fn code(&self) -> Option<&Shred<Signed>> {
        let held = self.shreds.iter().skip(SHREDS_PER_KIND).flatten();
        held.chain([&self.witness]).find(|shred| shred.kind() == Kind::Code)
    }

    pub(crate) fn has_all_data(&self) -> bool {
        self.seen & DATA_MASK == DATA_MASK
    }

    /// Whether the data shred at this place was seen.
    pub(crate) fn has_data(&self, place: u32) -> bool {
        self.seen & (1 << place) != 0
    }

    pub(crate) fn holds_bytes(&self) -> bool {
        !self.shreds.is_empty()
    }

    /// The data shred at this place, if its bytes are held.
    pub(crate) fn data(&self, place: u32) -> Option<&Shred<Signed>> {
        self.shreds.get(place as usize)?.as_ref().filter(|shred| shred.kind() == Kind::Data)
    }

    /// The shreds whose bytes are held.
    pub(crate) fn held(&self) -> impl Iterator<Item = &Shred<Signed>> {
        self.shreds.iter().flatten()
    }

    /// How many more shreds of any kind are needed to complete it.
    pub(crate) fn lacks(&self) -> u32 {
        let data_missing = (!self.seen & DATA_MASK).count_ones();
        if self.has_bad_code { data_missing } else { SET.saturating_sub(self.seen.count_ones()).min(data_missing) }
    }

    /// The shreds to decode it from, if it lacks data shreds and there are enough.
    pub(crate) fn recoverable(&self, infers_padding: bool) -> Option<Vec<Shred<Signed>>> {
        self.is_recoverable(infers_padding).then(|| self.held().cloned().collect())
    }

    /// Whether it lacks data shreds and has enough shreds to be decoded.
    pub(crate) fn is_recoverable(&self, infers_padding: bool) -> bool {
        if infers_padding && !self.has_all_data() && !self.has_bad_code && crate::recover::padding::suffice(self.held())
        {
            return true;
        }
        let enough = || self.held().count() >= SHREDS_PER_KIND;
        !self.has_all_data() && self.lacks() == 0 && enough()
    }

    pub(crate) fn held_bytes(&self) -> usize {
        let table = if self.holds_bytes() { TABLE_BYTES } else { 0 };
        MARK_BYTES + table + self.held().map(|shred| shred.payload().len()).sum::<usize>()
    }

    pub(crate) fn release(&mut self) {
        if self.holds_bytes() {
            self.shreds = Vec::new();
            self.witness = self.witness.compact();
        }
    }
}

/// How the first shred of an FEC set breaks the chain of roots to the sets beside it (protocol/shreds.md#merkle-tree).
pub(crate) fn chain_conflict(sets: &BTreeMap<FecSetIndex, Set>, shred: &Shred<Signed>) -> Option<Conflict> {
    let index = shred.fec_set_index().get();
    let before = index.checked_sub(SET).and_then(|before| sets.get(&FecSetIndex::new(before)));
    let after = index.checked_add(SET).and_then(|after| sets.get(&FecSetIndex::new(after)));
    let broken = before.filter(|set| set.root() != shred.chained_merkle_root());
    let broken = broken.or(after.filter(|set| set.chained() != shred.merkle_root()))?;
    Some(Conflict::between(&broken.witness, shred, DuplicateReason::ChainedRoot))
}

/// How a shred that does not fit the aligned set at its index contradicts that set.
pub(crate) fn layout_conflict(set: &Set, shred: &Shred<Signed>) -> Option<Conflict> {
    if set.root() != shred.merkle_root() {
        return Some(Conflict::between(&set.witness, shred, DuplicateReason::ForkedSet));
    }
    let code = set.code().filter(|code| has_other_layout(code, shred))?;
    Some(Conflict::between(code, shred, DuplicateReason::ErasureLayout))
}
