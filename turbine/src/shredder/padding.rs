//! Lets a small cluster leave out the empty shreds that pad an FEC set (protocol/poh.md#instant-slots).
//!
//! A leader fills a set's data shreds in order, so all that follow a *short* one, which is not full, are empty. A
//! receiver can write those itself. They count as known shards of the erasure code, and the signed Merkle root shows
//! whether they are right.

use super::{
    erasure,
    recover::{RecoverError, SetHeader, borrowed, by_leaf, missing_shards, received_shards},
};
use sundog_types::{
    ShredIndex,
    shred::{
        CommonHeader, DataHeader, Kind, SHREDS_PER_KIND, Shred, Signed, seal,
        variant::{DATA_HEADERS, DATA_SHRED_SIZE},
        wire::{DATA_COMPLETE, LAST_IN_SLOT},
    },
};

const LAST_DATA_LEAF: usize = SHREDS_PER_KIND - 1;

/// Whether this is a data shred that is not full.
fn is_short(shred: &Shred<Signed>) -> bool {
    shred.kind() == Kind::Data && shred.data().len() < shred.variant().capacity()
}

/// The shreds that a receiver needs, with spares. The data goes up to one shred beyond the first short one, so that
/// either marks where the padding begins. Half as many coding shreds follow. A set without padding is sent whole.
pub(crate) fn shreds_to_send<'a>(
    data: &'a [Shred<Signed>],
    code: &'a [Shred<Signed>],
) -> impl Iterator<Item = &'a Shred<Signed>> {
    let (num_data, num_code) = match data.iter().position(is_short) {
        Some(short) if short + 1 < LAST_DATA_LEAF => (short + 2, (short + 2).div_ceil(2)),
        _ => (SHREDS_PER_KIND, SHREDS_PER_KIND),
    };
    data.iter().take(num_data).chain(code.iter().take(num_code))
}

/// Whether these shreds of one set, in leaf order, make 32 together with the padding that they imply.
pub(crate) fn is_recoverable<'a>(shreds: impl Iterator<Item = &'a Shred<Signed>>) -> bool {
    let mut known = 0;
    let mut has_padding = false;
    for shred in shreds {
        if !has_padding && is_short(shred) {
            // This shred gives us all later data shreds too, so those are not counted again.
            has_padding = true;
            known += SHREDS_PER_KIND - shred.leaf_index();
        } else if !has_padding || shred.kind() == Kind::Code {
            known += 1;
        }
    }
    known >= SHREDS_PER_KIND
}

/// Returns the missing data shreds of a padded set, from fewer than 32 shreds.
pub(crate) fn restore(shreds: &[Shred<Signed>]) -> Result<Vec<Shred<Signed>>, RecoverError> {
    let short = shreds
        .iter()
        .filter(|shred| is_short(shred))
        .min_by_key(|shred| shred.leaf_index());
    let short = short.ok_or(RecoverError::TooFew(shreds.len()))?;

    // The last data shred is padding too, so we have to work out its flags. Only the last set of a block is resigned.
    if short.resigned() {
        return restore_with(shreds, short, LAST_IN_SLOT);
    }

    // A padded set ends its batch, unless the resigned set of the same batch follows it.
    restore_with(shreds, short, DATA_COMPLETE).or_else(|_| restore_with(shreds, short, 0))
}

/// Restores the set on the assumption that its last data shred has the flags `end`. A wrong guess fails the Merkle
/// check.
fn restore_with(shreds: &[Shred<Signed>], short: &Shred<Signed>, end: u8) -> Result<Vec<Shred<Signed>>, RecoverError> {
    let set = SetHeader::new(shreds, short.fec_set_index().get())?;
    let known = by_leaf(shreds)?;
    let shard_range = short.variant().shard_range();

    let mut empty_shreds = Vec::new();
    for leaf in (short.leaf_index()..SHREDS_PER_KIND).filter(|leaf| known[*leaf].is_none()) {
        let flags = if leaf == LAST_DATA_LEAF { end } else { 0 };
        empty_shreds.push((leaf, empty_shred(short, leaf, flags)));
    }
    let padding = empty_shreds
        .iter()
        .map(|(leaf, shred)| (*leaf, &shred[shard_range.clone()]));

    // Gaps before the short shred held real data, so they need the erasure code.
    if padding.len() + received_shards(&known).count() < SHREDS_PER_KIND {
        return Err(RecoverError::TooFew(shreds.len()));
    }
    let mut lost = missing_shards(&known, 0..short.leaf_index(), shard_range.len());
    erasure::decode(padding.clone().chain(received_shards(&known)), &mut lost);

    let bytes = (lost.len() + padding.len()) * DATA_SHRED_SIZE;
    let parts = set.fill_gaps(&known[..SHREDS_PER_KIND], borrowed(&lost).chain(padding), bytes);
    seal::adopt_data(parts, short).map_err(RecoverError::NotOfTree)
}

/// The headers and the body of an empty data shred in the set of `sibling`.
fn empty_shred(sibling: &Shred<Signed>, leaf: usize, flags: u8) -> Vec<u8> {
    let mut bytes = vec![0; DATA_SHRED_SIZE];
    let fec_set_index = sibling.fec_set_index();
    let index = ShredIndex::new(fec_set_index.get() + leaf as u32);
    CommonHeader {
        variant: sibling.variant(),
        slot: sibling.slot(),
        index,
        version: sibling.version(),
        fec_set_index,
    }
    .write(&mut bytes);

    let flags = flags | sibling.reference_tick();
    let parent = sibling.parent().expect("parsing checks the parent of a data shred");
    let parent_offset = u16::try_from(sibling.slot().get() - parent.get()).expect("it comes from such a field");
    DataHeader {
        parent_offset,
        flags,
        end: DATA_HEADERS as u16,
    }
    .write(&mut bytes);
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{FecSet, Shredder, shredder::set_capacity};
    use bytes::BytesMut;
    use solana_keypair::Keypair;
    use sundog_types::{Hash, Slot, shred::seal::SHREDS_PER_SET, sign::Identity};

    fn leader() -> Identity {
        Identity::new(Keypair::new_from_array([1; 32]))
    }

    fn sets(bytes: usize, last_in_slot: bool) -> Vec<FecSet> {
        let batch: Vec<u8> = (0..bytes).map(|at| (at % 251) as u8).collect();
        let shredder = Shredder::new(Slot::new(9), Slot::new(6), 7, Hash::new_from_array([5; 32])).unwrap();
        let at = ShredIndex::new(64);
        shredder
            .continue_at(at, at)
            .shred(&batch, 3, last_in_slot, &leader())
            .unwrap()
    }

    #[track_caller]
    fn assert_restores(set: &FecSet, received: &[Shred<Signed>]) {
        assert!(is_recoverable(received.iter()));
        let mut data = restore(received).unwrap();
        data.extend(received.iter().filter(|shred| shred.kind() == Kind::Data).cloned());
        data.sort_by_key(|shred| shred.leaf_index());
        assert!(data.iter().map(Shred::payload).eq(set.data.iter().map(Shred::payload)));
    }

    #[test]
    fn a_padded_set_is_restored_byte_for_byte_whichever_shred_is_lost() {
        for last_in_slot in [false, true] {
            let full = set_capacity(last_in_slot) / SHREDS_PER_KIND;
            for bytes in [
                0,
                1,
                full - 1,
                full,
                full + 1,
                5 * full,
                set_capacity(last_in_slot) + 100,
            ] {
                for set in sets(bytes, last_in_slot)
                    .iter()
                    .filter(|set| set.data.iter().any(is_short))
                {
                    let sent: Vec<_> = shreds_to_send(&set.data, &set.code).cloned().collect();
                    assert!(sent.len() <= 11, "{bytes} bytes take {} shreds", sent.len());
                    assert_restores(set, &sent);
                    for lost in 0..sent.len() {
                        assert_restores(set, &[&sent[..lost], &sent[lost + 1..]].concat());
                    }
                }
            }
        }
    }

    #[test]
    fn a_full_set_is_sent_whole_and_too_few_shreds_restore_nothing() {
        let full = &sets(set_capacity(false), false)[0];
        assert_eq!(shreds_to_send(&full.data, &full.code).count(), SHREDS_PER_SET);
        let set = &sets(3_000, false)[0];
        let without_an_end = [&set.data[..3], &set.code[..3]].concat();
        let two_lost = [&set.data[2..5], &set.code[..1]].concat();
        for received in [without_an_end, two_lost] {
            assert!(!is_recoverable(received.iter()));
            assert_eq!(restore(&received).err(), Some(RecoverError::TooFew(received.len())));
        }
    }

    #[test]
    fn data_that_a_leader_puts_after_a_short_shred_is_never_taken_for_padding() {
        let set = &sets(10, false)[0];
        let mut shreds: Vec<_> = set
            .data
            .iter()
            .chain(&set.code)
            .map(|each| BytesMut::from(&each.payload()[..]))
            .collect();
        shreds[20][DATA_HEADERS] = 1;
        let signed = seal::sign(shreds, &leader()).unwrap();
        assert!(matches!(restore(&signed[..2]), Err(RecoverError::NotOfTree(_))));
    }
}
