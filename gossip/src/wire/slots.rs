//! The slots that a node has, packed as bitmaps (protocol/gossip.md#kinds).

use super::{
    bits::BitVec,
    codec::{DecodeError, Wire, layout},
};
use flate2::{Compression, Decompress, FlushDecompress, write::DeflateEncoder};
use std::{io::Write as _, ops::RangeInclusive};
use sundog_types::{Pubkey, read::Reader};

/// One bitmap must cover fewer slots than this, which is 2,048 bytes of bits.
pub(crate) const SLOTS_PER_PART: u64 = 2_048 * 8;

/// Bytes that a bitmap may decompress to beyond those that its count needs; they are ignored.
const INFLATE_SPARE: usize = 32;

/// The bitmap of a part.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Bitmap {
    /// Raw DEFLATE of the bitmap's bytes.
    Deflated(Vec<u8>),
    /// The bits themselves.
    Plain(BitVec<1>),
}

/// A range of slots as a bitmap: if bit `k` is set, the node has slot `first_slot + k`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CompressedSlots {
    /// The slot of bit 0.
    pub first_slot: u64,
    /// How many slots the bitmap covers.
    pub count: u64,
    pub bitmap: Bitmap,
}

impl CompressedSlots {
    /// Packs ascending slots that span fewer than `SLOTS_PER_PART`, and compresses the bitmap if that makes it
    /// shorter. `None` if there are no slots, or they do not fit.
    #[must_use]
    pub fn pack(slots: &[u64]) -> Option<Self> {
        let first_slot = *slots.first()?;
        let last = *slots.last()?;
        let count = last.checked_sub(first_slot)?.checked_add(1)?;
        if count >= SLOTS_PER_PART {
            return None;
        }
        let mut bytes = vec![0u8; usize::try_from(count.div_ceil(8)).ok()?];
        for slot in slots {
            let offset = usize::try_from(slot.checked_sub(first_slot)?).ok()?;
            *bytes.get_mut(offset / 8)? |= 1 << (offset % 8);
        }
        Some(Self::of_bitmap(first_slot, count, bytes))
    }

    /// Packs a bitmap of `count` slots whose bit 0 is `first_slot`, compressed if that makes it shorter.
    #[must_use]
    pub(crate) fn of_bitmap(first_slot: u64, count: u64, bytes: Vec<u8>) -> Self {
        let mut encoder = DeflateEncoder::new(Vec::new(), Compression::best());
        encoder.write_all(&bytes).expect("a vector takes all bytes");
        let deflated = encoder.finish().expect("a vector takes all bytes");
        let bitmap = if deflated.len() < bytes.len() {
            Bitmap::Deflated(deflated)
        } else {
            Bitmap::Plain(BitVec::from_blocks(bytes))
        };
        Self {
            first_slot,
            count,
            bitmap,
        }
    }

    /// The slots within a range, in ascending order.
    ///
    /// The bitmap is decompressed only if it overlaps the range, and only up to the range's end. Those bytes are
    /// charged to `budget_bytes`, and the result is `None` if they exceed it. Truncated data yields the slots up to its
    /// end, and corrupt data yields none.
    #[must_use]
    pub(crate) fn slots_within(&self, range: &RangeInclusive<u64>, budget_bytes: &mut usize) -> Option<Vec<u64>> {
        let count = self.count.min(SLOTS_PER_PART);
        let end = self.first_slot.saturating_add(count).min(range.end().saturating_add(1));
        let start = self.first_slot.max(*range.start());
        if start >= end {
            return Some(Vec::new());
        }
        let offsets = start - self.first_slot..end - self.first_slot;

        let inflated;
        let (bytes, bit_count) = match &self.bitmap {
            Bitmap::Plain(bits) => (bits.bytes(), bits.len()),
            Bitmap::Deflated(bytes) => {
                let needed_bytes = usize::try_from(offsets.end.div_ceil(8)).ok()?;
                *budget_bytes = budget_bytes.checked_sub(needed_bytes)?;
                inflated = inflate(bytes, offsets.end).unwrap_or_default();
                // Compressed data has no bit count, so only its length limits it.
                (inflated.as_slice(), u64::MAX)
            }
        };

        let is_set = |offset: &u64| {
            let byte = usize::try_from(offset / 8).ok().and_then(|at| bytes.get(at));
            *offset < bit_count && byte.is_some_and(|byte| (byte >> (offset % 8)) & 1 == 1)
        };
        Some(offsets.filter(is_set).map(|offset| self.first_slot + offset).collect())
    }

    /// All slots in the bitmap, ascending. Bits beyond `count` are ignored. If the compressed data ends early, the
    /// slots up to there are returned; if it is broken, none are.
    #[must_use]
    pub fn slots(&self) -> Vec<u64> {
        let mut budget_bytes = usize::MAX;
        self.slots_within(&(0..=u64::MAX), &mut budget_bytes)
            .unwrap_or_default()
    }
}

/// The tag of the bitmap comes first.
impl Wire for CompressedSlots {
    fn read(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let tag = reader.u32()?;
        let first_slot = reader.u64()?;
        let count = reader.u64()?;
        let bitmap = match tag {
            0 => Bitmap::Deflated(Wire::read(reader)?),
            1 => Bitmap::Plain(Wire::read(reader)?),
            tag => return Err(DecodeError::Tag(tag)),
        };
        Ok(Self {
            first_slot,
            count,
            bitmap,
        })
    }

    fn write(&self, out: &mut Vec<u8>) {
        u32::from(matches!(self.bitmap, Bitmap::Plain(_))).write(out);
        (self.first_slot, self.count).write(out);
        match &self.bitmap {
            Bitmap::Deflated(bytes) => bytes.write(out),
            Bitmap::Plain(bits) => bits.write(out),
        }
    }
}

/// Decompresses a bitmap of `count` bits, as far as the data goes. `None` if it is not DEFLATE.
fn inflate(deflated: &[u8], count: u64) -> Option<Vec<u8>> {
    // Output beyond this size is dropped, as in Agave.
    let capacity = usize::try_from(count.div_ceil(8)).ok()? + INFLATE_SPARE;
    let mut plain = Vec::with_capacity(capacity);
    Decompress::new(false)
        .decompress_vec(deflated, &mut plain, FlushDecompress::Finish)
        .ok()?;
    Some(plain)
}

/// Slots that a node has complete, used by repair and by the propagation check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EpochSlots {
    pub from: Pubkey,
    /// Bitmaps, each with its first slot.
    pub parts: Vec<CompressedSlots>,
    /// When it was published, in milliseconds since the Unix epoch.
    pub wallclock: u64,
}

layout!(struct EpochSlots { from, parts, wallclock });

impl EpochSlots {
    /// All slots of all parts, in the order of the parts.
    #[must_use]
    pub fn slots(&self) -> Vec<u64> {
        self.parts.iter().flat_map(CompressedSlots::slots).collect()
    }
}
