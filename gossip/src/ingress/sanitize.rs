//! Rejects messages that decode, but that no honest node would send: Agave's `Sanitize` (protocol/gossip.md#kinds).
//!
//! The table keys a value by its origin, kind and index, so bounding the index bounds what one origin can store.

use crate::wire::slots::{Bitmap, CompressedSlots, SLOTS_PER_PART};
use crate::wire::{Protocol, retired::LEGACY_CONTACT_INFO, value::CrdsData};

/// Wallclocks and slots must be below this, so that later arithmetic on them cannot overflow.
pub(crate) const BOUND: u64 = 1_000_000_000_000_000;

/// How many indexes an origin may use for its votes.
pub(crate) const VOTE_INDEXES: u8 = 32;

/// How many indexes an origin may use for its `EpochSlots`.
pub(crate) const EPOCH_SLOTS_INDEXES: u8 = 255;

/// How many indexes an origin may use for the chunks of its duplicate block proofs.
pub(crate) const DUPLICATE_INDEXES: u16 = 512;

/// Whether a message and all of its values are well formed.
pub(super) fn is_sane_message(message: &Protocol) -> bool {
    let is_well_formed = match message {
        Protocol::PullRequest(filter, caller) => {
            let is_legacy_contact = matches!(caller.data(), CrdsData::Retired(old) if old.tag == LEGACY_CONTACT_INFO);
            (caller.contact().is_some() || is_legacy_contact) && !filter.bloom.bits().is_empty()
        }
        Protocol::PruneMessage(from, prune) => *from == prune.pubkey && prune.wallclock < BOUND,
        _ => true,
    };
    is_well_formed && message.values().iter().all(|value| is_sane(value))
}

/// Whether a value's fields are within bounds and consistent with each other.
#[must_use]
pub(crate) fn is_sane(data: &CrdsData) -> bool {
    let is_well_formed = match data {
        // The decoder has already checked the vote's transaction.
        CrdsData::Vote(index, _) => *index < VOTE_INDEXES,
        CrdsData::LowestSlot(index, value) => {
            let uses_deprecated_fields = value.root != 0 || !value.slots.is_empty() || !value.stash.is_empty();
            *index == 0 && value.lowest < BOUND && !uses_deprecated_fields
        }
        CrdsData::EpochSlots(index, value) => *index < EPOCH_SLOTS_INDEXES && value.parts.iter().all(is_sane_bitmap),
        CrdsData::DuplicateShred(index, chunk) => *index < DUPLICATE_INDEXES && chunk.chunk_index < chunk.num_chunks,
        CrdsData::SnapshotHashes(hashes) => {
            // An incremental snapshot builds on the full one, so it must be for a later slot.
            let (full_slot, _) = hashes.full;
            let is_sane_incremental = |slot: u64| full_slot < slot && slot < BOUND;
            full_slot < BOUND && hashes.incremental.iter().all(|(slot, _)| is_sane_incremental(*slot))
        }
        CrdsData::Retired(value) => value.highest_slot < BOUND,
        CrdsData::ContactInfo(_) | CrdsData::RestartLastVotedForkSlots(_) | CrdsData::RestartHeaviestFork(_) => true,
    };
    is_well_formed && data.wallclock() < BOUND
}

fn is_sane_bitmap(slots: &CompressedSlots) -> bool {
    let fills_its_bytes = match &slots.bitmap {
        Bitmap::Deflated(_) => true,
        Bitmap::Plain(bits) => bits.len() == bits.bytes().len() as u64 * 8,
    };
    fills_its_bytes && slots.first_slot < BOUND && slots.count < SLOTS_PER_PART
}
