//! How shreds of one slot conflict, and what all of them must agree on: the parent and the last index.

use super::duplicate_proof::{erasure_config, is_provable};
use crate::{DropReason, DuplicateReason};
use bytes::{Bytes, BytesMut};
use sundog_types::{
    Signature, Slot,
    shred::{Kind, Shred, Signed},
};

/// The result of checking a shred against its block. The default accepts it.
#[derive(Default)]
pub(super) struct Verdict {
    /// Why the shred must not be inserted.
    pub(super) rejection: Option<DropReason>,
    /// The evidence of equivocation. Even an accepted shred can have some.
    pub(super) conflicts: Vec<Conflict>,
    /// Whether our FEC set at the shred's index is from the wrong block of a duplicate slot, and must be removed.
    pub(super) replaces_set: bool,
}

impl Verdict {
    pub(super) fn reject(why: DropReason, conflict: Option<Conflict>) -> Self {
        Self {
            rejection: Some(why),
            conflicts: conflict.into_iter().collect(),
            replaces_set: false,
        }
    }
}

/// Two shreds that an honest leader would never both sign: Agave's `PossibleDuplicateShred`.
pub(super) struct Conflict {
    pub(super) first: Bytes,
    pub(super) second: Bytes,
    pub(super) why: DuplicateReason,
    /// Whether other nodes accept the pair as a duplicate proof (protocol/gossip.md#duplicate-proofs).
    pub(super) is_provable: bool,
}

impl Conflict {
    pub(super) fn between(first: &Shred<Signed>, second: &Shred<Signed>, why: DuplicateReason) -> Self {
        let is_provable = is_provable(first, second);
        Self {
            first: first.payload().clone(),
            second: second.payload().clone(),
            why,
            is_provable,
        }
    }

    /// Compares the Merkle roots and erasure configs of two shreds with the same FEC set index.
    pub(super) fn within_set(first: &Shred<Signed>, second: &Shred<Signed>) -> Option<Self> {
        if first.merkle_root() != second.merkle_root() {
            return Some(Self::between(first, second, DuplicateReason::ForkedSet));
        }

        let are_coding_shreds = first.kind() == Kind::Code && second.kind() == Kind::Code;
        if are_coding_shreds && erasure_config(first.view()) != erasure_config(second.view()) {
            return Some(Self::between(first, second, DuplicateReason::ErasureLayout));
        }
        None
    }

    /// The leader signed one Merkle root twice. A proof needs the same shred under both signatures, so we make the
    /// other one by putting the `first` signature on a copy.
    pub(super) fn signed_twice(first: &Signature, second: &Shred<Signed>) -> Self {
        let mut copy = BytesMut::from(&second.payload()[..]);
        copy[..first.as_ref().len()].copy_from_slice(first.as_ref());

        let why = DuplicateReason::SameIndex;
        Self {
            first: copy.freeze(),
            second: second.payload().clone(),
            why,
            is_provable: true,
        }
    }
}

/// A slot's parent and length. Each fact is kept as the shred that stated it. That shred is a *witness*: our evidence
/// of equivocation if a later one disagrees.
#[derive(Default)]
pub(crate) struct SlotBounds {
    /// The data shred that is flagged as last in the slot.
    last: Option<Shred<Signed>>,
    /// The data shred with the highest index. Every accepted shred has the same parent as this one.
    highest: Option<Shred<Signed>>,
    /// The first shred that we rejected for its erasure layout. It is signed, so it can still prove equivocation.
    nonstandard: Option<Shred<Signed>>,
}

impl SlotBounds {
    pub(crate) fn parent(&self) -> Option<Slot> {
        self.highest.as_ref()?.parent()
    }

    /// Known once the last shred has arrived.
    pub(crate) fn num_data_shreds(&self) -> Option<u32> {
        self.last.as_ref().map(|last| last.index().get() + 1)
    }

    /// One more than the highest index that has arrived, as in `SlotMeta::received`.
    pub(crate) fn received(&self) -> u32 {
        self.highest.as_ref().map_or(0, |shred| shred.index().get() + 1)
    }

    /// Accepts a shred if it has the slot's parent, and agrees on where the slot ends.
    pub(super) fn check_conflicts(&self, shred: &Shred<Signed>) -> Verdict {
        // Coding shreds name no parent, and are numbered separately.
        if shred.kind() == Kind::Code {
            if let Some(end) = self.num_data_shreds()
                && shred.fec_set_index().get() >= end
            {
                return Verdict::reject(DropReason::BeyondLast, None);
            }
            return Verdict::default();
        }

        let Some(highest) = &self.highest else {
            return Verdict::default();
        };
        if highest.parent() != shred.parent() {
            let conflict = Conflict::between(highest, shred, DuplicateReason::Parent);
            return Verdict::reject(DropReason::ParentConflict, Some(conflict));
        }
        if let Some(last) = &self.last
            && shred.index() > last.index()
        {
            let conflict = Conflict::between(last, shred, DuplicateReason::BeyondLast);
            return Verdict::reject(DropReason::BeyondLast, Some(conflict));
        }
        if shred.last_in_slot() && highest.index() > shred.index() {
            let conflict = Conflict::between(highest, shred, DuplicateReason::BeyondLast);
            return Verdict::reject(DropReason::LastTooEarly, Some(conflict));
        }
        Verdict::default()
    }

    /// How a shred conflicts with the nonstandard one, if they claim the same FEC set.
    pub(super) fn layout_conflict(&self, shred: &Shred<Signed>) -> Option<Conflict> {
        let witness = self.nonstandard.as_ref()?;
        if witness.fec_set_index() != shred.fec_set_index() {
            return None;
        }
        Conflict::within_set(witness, shred)
    }

    /// Records an accepted data shred.
    pub(super) fn record(&mut self, shred: &Shred<Signed>) {
        if shred.last_in_slot() {
            self.last = Some(shred.clone());
        }
        if shred.index().get() >= self.received() {
            self.highest = Some(shred.clone());
        }
    }

    pub(super) fn record_nonstandard(&mut self, shred: &Shred<Signed>) {
        self.nonstandard.get_or_insert_with(|| shred.compact());
    }

    /// Copies the witnesses, so that they do not keep their whole receive buffers alive.
    pub(super) fn compact(&mut self) {
        for shred in [&mut self.last, &mut self.highest, &mut self.nonstandard]
            .into_iter()
            .flatten()
        {
            *shred = shred.compact();
        }
    }

    pub(super) fn num_witnesses(&self) -> usize {
        [&self.last, &self.highest, &self.nonstandard]
            .into_iter()
            .flatten()
            .count()
    }
}
