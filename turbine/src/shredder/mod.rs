//! Cuts a leader's entry batches into chained FEC sets (protocol/turbine.md#fec-sets).
//!
//! ```text
//!   batch:        | 30,816 bytes | 30,816 bytes | rest, padded with empty shreds |
//!   last batch:   | 30,816 bytes | rest, padded | the last 28,768 bytes, resigned |
//! ```
//!
//! A block's last set is *resigned*: its shreds leave room for a retransmitter's signature, and so carry less data.
//! [`recover`] is the way back, from any half of a set to the whole.

mod erasure;
pub(crate) mod padding;
pub mod recover;

use bytes::BytesMut;
use sundog_types::{
    FecSetIndex, Hash, ShredIndex, Slot,
    shred::{
        CodeHeader, CommonHeader, DataHeader, Kind, MAX_SHREDS_PER_SLOT, SHREDS_PER_KIND, Shred, Signed, Variant, seal,
        variant::{CODE_SHRED_SIZE, DATA_HEADERS, DATA_SHRED_SIZE},
        wire::{DATA_COMPLETE, LAST_IN_SLOT, REFERENCE_TICK_MASK},
    },
    sign::Sign,
};

/// The number of data shreds in an FEC set, and so the step from one set's index to the next.
pub(crate) const SET_LEN: u32 = SHREDS_PER_KIND as u32;

/// 32 data shreds, their 32 coding shreds, and the root that the leader signed.
#[derive(Clone, Debug)]
pub struct FecSet {
    /// Root of the Merkle tree over all 64 shreds.
    pub root: Hash,
    /// The data shreds by index.
    pub data: Vec<Shred<Signed>>,
    /// The coding shreds by position.
    pub code: Vec<Shred<Signed>>,
}

/// Why a batch cannot be shredded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ShredderError {
    /// The slot has too few indexes left for the batch.
    #[error("the batch needs {sets} more FEC sets, slot {slot} has room for {left}; end the block before")]
    SlotFull { slot: Slot, sets: usize, left: usize },
    /// The parent is not earlier than the slot, or too far back for the 16 bits of its field.
    #[error("slot {slot} cannot name {parent} as its parent; lead a slot at most 65,535 after it")]
    Parent { slot: Slot, parent: Slot },
}

/// Shreds a leader's block for one slot. It tracks the next shred indexes, and the root that the next set chains to.
#[derive(Clone, Debug)]
pub struct Shredder {
    slot: Slot,
    parent_offset: u16,
    version: u16,
    pub(crate) next_data: u32,
    next_code: u32,
    chained_root: Hash,
}

impl Shredder {
    /// Starts a slot. `first_chained_root` is the root of the last FEC set of the parent's block, or zero if that is
    /// not known.
    ///
    /// # Errors
    /// [`ShredderError::Parent`].
    pub fn new(slot: Slot, parent: Slot, version: u16, first_chained_root: Hash) -> Result<Self, ShredderError> {
        // Only slot 0 may name itself as its parent.
        let parent_offset = match slot.get().checked_sub(parent.get()).map(u16::try_from) {
            Some(Ok(offset)) if offset > 0 || slot == Slot::ZERO => offset,
            _ => return Err(ShredderError::Parent { slot, parent }),
        };

        Ok(Self {
            slot,
            parent_offset,
            version,
            next_data: 0,
            next_code: 0,
            chained_root: first_chained_root,
        })
    }

    /// Continues in the middle of a slot, at these indexes. Other nodes accept the coding shreds only if the two are
    /// equal (protocol/turbine.md#fec-sets).
    #[must_use]
    pub fn continue_at(mut self, data: ShredIndex, code: ShredIndex) -> Self {
        self.next_data = data.get();
        self.next_code = code.get();
        self
    }

    /// The slot.
    #[must_use]
    pub fn slot(&self) -> Slot {
        self.slot
    }

    /// The parent slot.
    #[must_use]
    pub fn parent(&self) -> Slot {
        self.slot.saturating_sub(self.parent_offset.into())
    }

    /// The root of the last set made.
    #[must_use]
    pub fn chained_root(&self) -> Hash {
        self.chained_root
    }

    /// How many sets a batch of `bytes` takes.
    #[must_use]
    pub fn sets_for(bytes: usize, last_in_slot: bool) -> usize {
        let plain_capacity = set_capacity(false);
        if last_in_slot {
            let resigned_capacity = set_capacity(true);
            bytes.saturating_sub(resigned_capacity).div_ceil(plain_capacity) + 1
        } else {
            bytes.div_ceil(plain_capacity).max(1)
        }
    }

    /// The largest batch, in bytes, that still fits in the slot.
    #[must_use]
    pub fn room(&self, last_in_slot: bool) -> usize {
        let Some(sets_before_last) = self.sets_left().checked_sub(1) else {
            return 0;
        };
        // Only the set that ends the block is resigned.
        sets_before_last * set_capacity(false) + set_capacity(last_in_slot)
    }

    /// Shreds one serialized entry batch. `reference_tick` is the number of ticks recorded in the slot so far.
    ///
    /// # Errors
    /// [`ShredderError::SlotFull`]; no set is made then.
    pub fn shred(
        &mut self,
        batch: &[u8],
        reference_tick: u8,
        last_in_slot: bool,
        signer: &dyn Sign,
    ) -> Result<Vec<FecSet>, ShredderError> {
        let num_sets = Self::sets_for(batch.len(), last_in_slot);
        if num_sets > self.sets_left() {
            return Err(ShredderError::SlotFull {
                slot: self.slot,
                sets: num_sets,
                left: self.sets_left(),
            });
        }

        let resigned_bytes = if last_in_slot {
            batch.len().min(set_capacity(true))
        } else {
            0
        };
        let (plain, resigned) = batch.split_at(batch.len() - resigned_bytes);
        let mut chunks = plain.chunks(set_capacity(false));
        let tick = reference_tick.min(REFERENCE_TICK_MASK);

        let mut sets = Vec::with_capacity(num_sets);
        for _ in 1..num_sets {
            sets.push(self.make_set(chunks.next().unwrap_or_default(), tick, 0, signer));
        }

        if last_in_slot {
            sets.push(self.make_set(resigned, tick, LAST_IN_SLOT, signer));
        } else {
            sets.push(self.make_set(chunks.next().unwrap_or_default(), tick, DATA_COMPLETE, signer));
        }
        Ok(sets)
    }

    /// Builds and signs one FEC set. Its last data shred gets `end_flags`, which say whether a batch or the block ends.
    fn make_set(&mut self, body: &[u8], tick: u8, end_flags: u8, signer: &dyn Sign) -> FecSet {
        let data_variant = Variant::standard(Kind::Data, end_flags == LAST_IN_SLOT);
        let code_variant = data_variant.other_kind();

        // All 64 shreds share one allocation.
        let mut payloads = BytesMut::zeroed(SHREDS_PER_KIND * (DATA_SHRED_SIZE + CODE_SHRED_SIZE));
        let (data, code) = payloads.split_at_mut(SHREDS_PER_KIND * DATA_SHRED_SIZE);
        let (data_payloads, _) = data.as_chunks_mut::<DATA_SHRED_SIZE>();
        let (code_payloads, _) = code.as_chunks_mut::<CODE_SHRED_SIZE>();

        let mut chunks = body.chunks(data_variant.capacity());
        let mut data_shards = Vec::with_capacity(SHREDS_PER_KIND);
        for (position, payload) in (0..SET_LEN).zip(data_payloads) {
            let chunk = chunks.next().unwrap_or_default();
            let end = DATA_HEADERS + chunk.len();
            let flags = if position == SET_LEN - 1 {
                tick | end_flags
            } else {
                tick
            };
            self.write_common(payload, data_variant, self.next_data + position);
            let header = DataHeader {
                parent_offset: self.parent_offset,
                flags,
                end: end as u16,
            };
            header.write(payload);
            payload[DATA_HEADERS..end].copy_from_slice(chunk);
            data_shards.push(&payload[data_variant.shard_range()]);
        }

        let count = SHREDS_PER_KIND as u16;
        let mut code_shards = Vec::with_capacity(SHREDS_PER_KIND);
        for (position, payload) in (0..count).zip(code_payloads) {
            self.write_common(payload, code_variant, self.next_code + u32::from(position));
            let header = CodeHeader {
                num_data: count,
                num_code: count,
                position,
            };
            header.write(payload);
            code_shards.push(&mut payload[code_variant.shard_range()]);
        }
        erasure::encode(&data_shards, &mut code_shards);

        // The Merkle tree covers the coding shreds too, so signing comes last.
        let sizes = [[DATA_SHRED_SIZE; SHREDS_PER_KIND], [CODE_SHRED_SIZE; SHREDS_PER_KIND]];
        let unsigned = sizes
            .into_iter()
            .flatten()
            .map(|size| payloads.split_to(size))
            .collect();
        let mut data = seal::sign(unsigned, signer).expect("a shredder makes well-formed sets");
        let code = data.split_off(SHREDS_PER_KIND);

        self.chained_root = data[0].merkle_root();
        self.next_data += SET_LEN;
        self.next_code += SET_LEN;
        FecSet {
            root: self.chained_root,
            data,
            code,
        }
    }

    fn write_common(&self, payload: &mut [u8], variant: Variant, index: u32) {
        let header = CommonHeader {
            variant,
            slot: self.slot,
            index: ShredIndex::new(index),
            version: self.version,
            fec_set_index: FecSetIndex::new(self.next_data),
        };
        header.write(payload);
        payload[variant.root_range()].copy_from_slice(self.chained_root.as_ref());
    }

    fn sets_left(&self) -> usize {
        let used = self.next_data.max(self.next_code);
        (MAX_SHREDS_PER_SLOT.saturating_sub(used) / SET_LEN) as usize
    }
}

/// Entry bytes that an FEC set carries.
#[must_use]
pub fn set_capacity(resigned: bool) -> usize {
    SHREDS_PER_KIND * Variant::standard(Kind::Data, resigned).capacity()
}

#[cfg(test)]
mod tests {
    use super::*;
    use solana_keypair::Keypair;
    use sundog_types::sign::Identity;

    fn shredder(slot: u64, parent: u64) -> Result<Shredder, ShredderError> {
        Shredder::new(Slot::new(slot), Slot::new(parent), 7, Hash::default())
    }

    #[test]
    fn a_parent_that_does_not_fit_its_field_is_refused() {
        for (slot, parent, fits) in [
            (0, 0, true),
            (5, 4, true),
            (5, 5, false),
            (4, 5, false),
            (65_535, 0, true),
            (65_536, 0, false),
        ] {
            assert_eq!(shredder(slot, parent).is_ok(), fits, "slot {slot} on {parent}");
        }
    }

    #[test]
    fn a_slot_takes_1024_sets_and_no_more() {
        let signer = Identity::new(Keypair::new_from_array([1; 32]));
        let at = ShredIndex::new(1_022 * SET_LEN);
        let mut shredder = shredder(5, 4).expect("parent").continue_at(at, at);
        let too_long = vec![3; shredder.room(false) + 1];
        let full = ShredderError::SlotFull {
            slot: Slot::new(5),
            sets: 3,
            left: 2,
        };
        assert_eq!(shredder.shred(&too_long, 1, false, &signer).err(), Some(full));
        let fits = &too_long[1..];
        assert_eq!(shredder.shred(fits, 1, false, &signer).map(|sets| sets.len()), Ok(2));
        assert_eq!(shredder.room(true), 0);
        assert!(shredder.shred(&[], 1, true, &signer).is_err());
    }

    #[test]
    fn sets_are_chained_and_the_data_round_trips() {
        let signer = Identity::new(Keypair::new_from_array([1; 32]));
        let mut shredder = shredder(5, 4).expect("parent");
        let batch = (0..90_000_u32).map(|i| (i % 251) as u8).collect::<Vec<_>>();
        let mut sets = shredder.shred(&batch, 9, false, &signer).expect("room");
        sets.extend(shredder.shred(&batch, 200, true, &signer).expect("room"));
        let mut root = Hash::default();
        for set in &sets {
            assert!(
                set.data
                    .iter()
                    .chain(&set.code)
                    .all(|s| s.chained_merkle_root() == root)
            );
            root = set.root;
        }
        let bytes = sets.iter().flat_map(|s| &s.data).flat_map(Shred::data).copied();
        assert!(bytes.eq(batch.iter().chain(&batch).copied()));
        let last = sets.last().and_then(|set| set.data.last()).expect("shreds");
        assert!(last.last_in_slot() && last.resigned() && last.reference_tick() == 63);
    }
}
