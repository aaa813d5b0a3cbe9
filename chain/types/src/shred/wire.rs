//! The fields of a shred at their fixed offsets.

use super::{DropReason, Kind, ShredId, Variant};
use crate::{FecSetIndex, Hash, ShredIndex, Signature, Slot};
use std::ops::Range;

const VARIANT: usize = 64;
const SLOT: usize = 65;
const INDEX: usize = 73;
const VERSION: usize = 77;
const FEC_SET: usize = 79;
const PARENT_OFFSET: usize = 83;
const FLAGS: usize = 85;
const SIZE: usize = 86;
const NUM_DATA: usize = 83;
const NUM_CODE: usize = 85;
const POSITION: usize = 87;

/// The flag of the last data shred of an entry batch.
pub const DATA_COMPLETE: u8 = 0x40;
/// The flags of the last data shred of a slot: it also ends its batch.
pub const LAST_IN_SLOT: u8 = 0xc0;
/// The bits of the flags that hold the reference tick.
pub const REFERENCE_TICK_MASK: u8 = 0x3f;

/// The header fields that both kinds have, as a leader writes them.
#[derive(Clone, Copy, Debug)]
pub struct CommonHeader {
    pub variant: Variant,
    pub slot: Slot,
    /// Its index among the shreds of its kind in the slot.
    pub index: ShredIndex,
    /// The chain it belongs to.
    pub version: u16,
    pub fec_set_index: FecSetIndex,
}

impl CommonHeader {
    /// Writes the fields at their offsets.
    ///
    /// # Panics
    /// If `payload` is shorter than 83 bytes.
    pub fn write(&self, payload: &mut [u8]) {
        payload[VARIANT] = self.variant.byte();
        payload[SLOT..INDEX].copy_from_slice(&self.slot.get().to_le_bytes());
        payload[INDEX..VERSION].copy_from_slice(&self.index.get().to_le_bytes());
        payload[VERSION..FEC_SET].copy_from_slice(&self.version.to_le_bytes());
        payload[FEC_SET..PARENT_OFFSET].copy_from_slice(&self.fec_set_index.get().to_le_bytes());
    }
}

/// The additional header fields of a data shred, as a leader writes them.
#[derive(Clone, Copy, Debug)]
pub struct DataHeader {
    /// The distance to the parent, in slots.
    pub parent_offset: u16,
    pub flags: u8,
    /// Where the data ends, counted from the start of the shred.
    pub end: u16,
}

impl DataHeader {
    /// Writes the fields at their offsets.
    ///
    /// # Panics
    /// If `payload` is shorter than 88 bytes.
    pub fn write(&self, payload: &mut [u8]) {
        payload[PARENT_OFFSET..FLAGS].copy_from_slice(&self.parent_offset.to_le_bytes());
        payload[FLAGS] = self.flags;
        payload[SIZE..SIZE + 2].copy_from_slice(&self.end.to_le_bytes());
    }
}

/// The additional header fields of a code shred, as a leader writes them.
#[derive(Clone, Copy, Debug)]
pub struct CodeHeader {
    /// The number of data shreds in the set.
    pub num_data: u16,
    /// The number of code shreds in the set.
    pub num_code: u16,
    /// Its number among the code shreds of the set.
    pub position: u16,
}

impl CodeHeader {
    /// Writes the fields at their offsets.
    ///
    /// # Panics
    /// If `payload` is shorter than 89 bytes.
    pub fn write(&self, payload: &mut [u8]) {
        payload[NUM_DATA..NUM_CODE].copy_from_slice(&self.num_data.to_le_bytes());
        payload[NUM_CODE..POSITION].copy_from_slice(&self.num_code.to_le_bytes());
        payload[POSITION..POSITION + 2].copy_from_slice(&self.position.to_le_bytes());
    }
}

/// The fields of bytes that are as long as their variant says. Nothing else about them need have been checked.
#[derive(Clone, Copy, Debug)]
pub struct Fields<B> {
    pub(super) bytes: B,
    pub(super) variant: Variant,
}

/// The fields of bytes that belong to somebody else.
pub type View<'a> = Fields<&'a [u8]>;

impl<'a> View<'a> {
    /// Views a datagram as a shred. Bytes after the shred, such as a nonce, are left out of the view.
    ///
    /// # Errors
    /// `TooShort` or `BadVariant`.
    pub fn read(datagram: &'a [u8]) -> Result<Self, DropReason> {
        let byte = *datagram.get(VARIANT).ok_or(DropReason::TooShort)?;
        let variant = Variant::of_byte(byte).ok_or(DropReason::BadVariant)?;
        let bytes = datagram.get(..variant.size()).ok_or(DropReason::TooShort)?;
        Ok(Self { bytes, variant })
    }

    /// The shred's bytes, without what follows it in the datagram.
    #[must_use]
    pub fn bytes(self) -> &'a [u8] {
        self.bytes
    }
}

impl<B: AsRef<[u8]>> Fields<B> {
    fn range(&self, range: Range<usize>) -> &[u8] {
        &self.bytes.as_ref()[range]
    }

    fn array<const N: usize>(&self, at: usize) -> [u8; N] {
        self.range(at..at + N).try_into().expect("as many bytes")
    }

    /// A number of a header that only shreds of this kind have; 0 for the other kind.
    fn number(&self, kind: Kind, at: usize) -> u16 {
        if self.kind() == kind {
            u16::from_le_bytes(self.array(at))
        } else {
            0
        }
    }

    /// The kind, the length of the proof, and whether it is resigned.
    #[must_use]
    pub fn variant(&self) -> Variant {
        self.variant
    }

    /// Data or code.
    #[must_use]
    pub fn kind(&self) -> Kind {
        self.variant.kind()
    }

    /// Whether it ends with a retransmitter's signature.
    #[must_use]
    pub fn resigned(&self) -> bool {
        self.variant.resigned()
    }

    /// The leader's signature of the set's Merkle root.
    #[must_use]
    pub fn signature(&self) -> Signature {
        Signature::from(self.array::<64>(0))
    }

    /// Its slot.
    #[must_use]
    pub fn slot(&self) -> Slot {
        Slot::new(u64::from_le_bytes(self.array(SLOT)))
    }

    /// Its number among the shreds of its kind in the slot.
    #[must_use]
    pub fn index(&self) -> ShredIndex {
        ShredIndex::new(u32::from_le_bytes(self.array(INDEX)))
    }

    /// The chain it belongs to (protocol/turbine.md#shred-version).
    #[must_use]
    pub fn version(&self) -> u16 {
        u16::from_le_bytes(self.array(VERSION))
    }

    /// The FEC set it belongs to.
    #[must_use]
    pub fn fec_set_index(&self) -> FecSetIndex {
        FecSetIndex::new(u32::from_le_bytes(self.array(FEC_SET)))
    }

    /// Slot, index and kind.
    #[must_use]
    pub fn id(&self) -> ShredId {
        ShredId {
            slot: self.slot(),
            index: self.index(),
            kind: self.kind(),
        }
    }

    /// Flags and reference tick; 0 for a code shred.
    #[must_use]
    pub fn flags(&self) -> u8 {
        if self.kind() == Kind::Data {
            self.bytes.as_ref()[FLAGS]
        } else {
            0
        }
    }

    /// Whether an entry batch ends here.
    #[must_use]
    pub fn data_complete(&self) -> bool {
        self.flags() & DATA_COMPLETE != 0
    }

    /// Whether the block ends here.
    #[must_use]
    pub fn last_in_slot(&self) -> bool {
        self.flags() & LAST_IN_SLOT == LAST_IN_SLOT
    }

    /// The number of ticks of the slot when the batch was shredded, at most 63.
    #[must_use]
    pub fn reference_tick(&self) -> u8 {
        self.flags() & REFERENCE_TICK_MASK
    }

    /// Where the data ends, counted from the start of the shred; 0 for a code shred.
    #[must_use]
    pub fn data_end(&self) -> usize {
        self.number(Kind::Data, SIZE).into()
    }

    /// The number of data shreds in its set, according to a code shred; 0 for a data shred.
    #[must_use]
    pub fn num_data(&self) -> u16 {
        self.number(Kind::Code, NUM_DATA)
    }

    /// The number of code shreds in its set, according to a code shred; 0 for a data shred.
    #[must_use]
    pub fn num_code(&self) -> u16 {
        self.number(Kind::Code, NUM_CODE)
    }

    /// Its number among the code shreds of its set; 0 for a data shred.
    #[must_use]
    pub fn position(&self) -> u16 {
        self.number(Kind::Code, POSITION)
    }

    /// The part of it that the erasure code covers.
    #[must_use]
    pub fn erasure_shard(&self) -> &[u8] {
        self.range(self.variant.shard_range())
    }

    /// The Merkle root of the previous FEC set.
    #[must_use]
    pub fn chained_merkle_root(&self) -> Hash {
        Hash::new_from_array(self.array(self.variant.root_range().start))
    }

    /// The Merkle proof: 20 bytes for each level, the leaf's first.
    #[must_use]
    pub fn proof(&self) -> &[u8] {
        self.range(self.variant.proof_range())
    }

    /// The signature of the node that retransmitted it; zero when it comes from the leader.
    #[must_use]
    pub fn retransmitter_signature(&self) -> Option<Signature> {
        self.resigned()
            .then(|| Signature::from(self.array::<64>(self.variant.retransmitter_range().start)))
    }

    /// The slot of the parent. `None` for a code shred, or if the parent would lie before slot 0.
    #[must_use]
    pub fn parent(&self) -> Option<Slot> {
        let before = self
            .slot()
            .get()
            .checked_sub(self.number(Kind::Data, PARENT_OFFSET).into());
        before.filter(|_| self.kind() == Kind::Data).map(Slot::new)
    }

    /// Its index among the leaves of its set's Merkle tree: data first, then code. `None` for a data shred whose index
    /// lies before its set.
    #[must_use]
    pub fn leaf_index(&self) -> Option<usize> {
        match self.kind() {
            Kind::Data => self
                .index()
                .get()
                .checked_sub(self.fec_set_index().get())
                .map(|place| place as usize),
            Kind::Code => Some(usize::from(self.num_data()) + usize::from(self.position())),
        }
    }

    /// What its leaf of the Merkle tree is a hash of.
    pub(super) fn leaf(&self) -> &[u8] {
        self.range(self.variant.leaf_range())
    }

    /// Whether two shreds differ in more than the retransmitter's signature (protocol/turbine.md#retransmitter).
    #[must_use]
    pub fn differs_from(&self, other: &Self) -> bool {
        self.range(0..self.variant.retransmitter_range().start)
            != other.range(0..other.variant.retransmitter_range().start)
    }
}
