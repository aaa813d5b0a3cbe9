//! What all shreds of a slot must agree on, and how two of them can contradict each other.

use crate::{
    gather::proof::{layout, proves},
    metrics::DropReason,
    ports::DuplicateReason,
};
use bytes::{Bytes, BytesMut};
use sundog_types::{
    Signature, Slot,
    shred::{Kind, Shred, Signed},
};

/// Two shreds of a slot that an honest leader would never both sign.
#[derive(Debug)]
pub(crate) struct Conflict {
    pub(crate) first: Bytes,
    pub(crate) second: Bytes,
    pub(crate) why: DuplicateReason,
    /// Whether the pair convinces other nodes (protocol/gossip.md#duplicate-proofs).
    pub(crate) proves: bool,
}

impl Conflict {
    pub(crate) fn between(first: &Shred<Signed>, second: &Shred<Signed>, why: DuplicateReason) -> Self {
        let proves = proves(first, second);
        Self { first: first.payload().clone(), second: second.payload().clone(), why, proves }
    }

    /// For a root that its leader signed twice. Each shred under it exists with both signatures, so the other shred is
    /// made from this one and the `first` signature.
    pub(crate) fn signed_twice(first: &Signature, second: &Shred<Signed>) -> Self {
        let mut other = BytesMut::from(&second.payload()[..]);
        other[..first.as_ref().len()].copy_from_slice(first.as_ref());
        let why = DuplicateReason::SameIndex;
        Self { first: other.freeze(), second: second.payload().clone(), why, proves: true }
    }
}

/// What the shreds of a slot claim about it: for each claim, a shred that makes it.
#[derive(Debug, Default)]
pub(crate) struct Claims {
    /// The last shred of the slot.
    last: Option<Shred<Signed>>,
    /// The data shred with the highest index. It names the same parent as all others that were taken.
    highest: Option<Shred<Signed>>,
    /// The first shred that is not part of an aligned set of 32 data and 32 code shreds.
    odd: Option<Shred<Signed>>,
}

impl Claims {
    pub(crate) fn parent(&self) -> Option<Slot> {
        self.highest.as_ref().and_then(|shred| shred.parent())
    }

    /// The number of data shreds, once the end is known.
    pub(crate) fn length(&self) -> Option<u32> {
        self.last.as_ref().map(|last| last.index().get() + 1)
    }

    /// The first index past all data shreds that have arrived.
    pub(crate) fn end(&self) -> u32 {
        self.highest.as_ref().map_or(0, |shred| shred.index().get() + 1)
    }

    pub(crate) fn note(&mut self, shred: &Shred<Signed>) {
        if shred.last_in_slot() {
            self.last = Some(shred.clone());
        }
        if self.highest.as_ref().is_none_or(|highest| highest.index() < shred.index()) {
            self.highest = Some(shred.clone());
        }
    }

    /// Copies the shreds, so that they do not keep larger buffers alive.
    pub(crate) fn compact(&mut self) {
        for shred in [&mut self.last, &mut self.highest, &mut self.odd].into_iter().flatten() {
            *shred = shred.compact();
        }
    }

    pub(crate) fn held(&self) -> usize {
        [&self.last, &self.highest, &self.odd].into_iter().flatten().count()
    }

    /// Checks a shred's parent and index against the claims. What contradicts them goes to `found`.
    pub(crate) fn check_conflicts(&self, shred: &Shred<Signed>, found: &mut Vec<Conflict>) -> Result<(), DropReason> {
        let last = self.last.as_ref();
        if shred.kind() == Kind::Code {
            let beyond = last.is_some_and(|last| shred.fec_set_index().get() > last.index().get());
            return if beyond { Err(DropReason::BeyondLast) } else { Ok(()) };
        }
        let Some(highest) = &self.highest else { return Ok(()) };
        let (other, how, why) = if highest.parent() != shred.parent() {
            (highest, DuplicateReason::Parent, DropReason::ParentConflict)
        } else if let Some(last) = last.filter(|last| shred.index() > last.index()) {
            (last, DuplicateReason::BeyondLast, DropReason::BeyondLast)
        } else if shred.last_in_slot() && highest.index() > shred.index() {
            (highest, DuplicateReason::BeyondLast, DropReason::LastTooEarly)
        } else {
            return Ok(());
        };
        found.push(Conflict::between(other, shred, how));
        Err(why)
    }

    /// How a shred contradicts the odd shred that arrived before it in the same set.
    pub(crate) fn judge_odd(&self, shred: &Shred<Signed>) -> Option<Conflict> {
        let odd = self.odd.as_ref().filter(|odd| odd.fec_set_index() == shred.fec_set_index())?;
        let why = if odd.merkle_root() != shred.merkle_root() {
            DuplicateReason::ForkedSet
        } else if has_other_layout(odd, shred) {
            DuplicateReason::ErasureLayout
        } else {
            return None;
        };
        Some(Conflict::between(odd, shred, why))
    }

    /// Keeps an odd shred if it is the first.
    pub(crate) fn note_odd(&mut self, shred: &Shred<Signed>) {
        self.odd.get_or_insert_with(|| shred.compact());
    }
}

pub(super) fn has_other_layout(first: &Shred<Signed>, second: &Shred<Signed>) -> bool {
    let both_code = first.kind() == Kind::Code && second.kind() == Kind::Code;
    both_code && layout(first.view()) != layout(second.view())
}
