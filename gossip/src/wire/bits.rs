//! Bit vectors in gossip's encoding: optional blocks, then the number of bits (protocol/gossip.md#kinds).

use super::codec::{DecodeError, Wire};
use sundog_types::read::{ReadError, Reader};

/// A vector of bits, the least significant bit of the first byte first. On the wire it has blocks of `BLOCK` bytes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BitVec<const BLOCK: usize> {
    /// Whole blocks. `bits` never exceeds the bits in these; there may be more blocks than needed.
    pub(crate) bytes: Vec<u8>,
    bits: u64,
}

impl<const BLOCK: usize> BitVec<BLOCK> {
    /// A vector of `bits` clear bits.
    #[must_use]
    pub fn zeros(bits: u32) -> Self {
        Self {
            bytes: vec![0; (bits as usize).div_ceil(8 * BLOCK) * BLOCK],
            bits: u64::from(bits),
        }
    }

    /// A vector of all bits of these blocks.
    #[must_use]
    pub const fn from_blocks(bytes: Vec<u8>) -> Self {
        let bits = bytes.len() as u64 * 8;
        Self { bytes, bits }
    }

    /// The number of bits.
    #[must_use]
    pub const fn len(&self) -> u64 {
        self.bits
    }

    /// Whether there are no bits.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.bits == 0
    }

    /// Whether bit `index` is set; bits beyond the end count as clear.
    #[must_use]
    pub fn get(&self, index: u64) -> bool {
        let byte = usize::try_from(index / 8).ok().and_then(|at| self.bytes.get(at));
        index < self.bits && byte.is_some_and(|byte| (byte >> (index % 8)) & 1 == 1)
    }

    /// Sets bit `index`. Returns whether it was clear before.
    ///
    /// # Panics
    /// If there is no such bit: callers must reduce the index modulo the length first.
    pub fn set(&mut self, index: u64) -> bool {
        assert!(index < self.bits, "bit {index} of {}", self.bits);
        let was_clear = !self.get(index);
        self.bytes[usize::try_from(index / 8).expect("bytes are in memory")] |= 1 << (index % 8);
        was_clear
    }

    /// The indexes of the set bits, ascending.
    pub fn ones(&self) -> impl Iterator<Item = u64> + '_ {
        (0..self.bits).filter(|&index| self.get(index))
    }

    /// The bytes of the blocks.
    #[must_use]
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }
}

/// Decoding fails if blocks are announced but missing, or if there are more bits than the blocks hold.
impl<const BLOCK: usize> Wire for BitVec<BLOCK> {
    fn read(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let mut bytes = Vec::new();
        if reader.flag()? {
            let blocks = usize::try_from(reader.u64()?).map_err(|_| ReadError::Truncated)?;
            let length = blocks.checked_mul(BLOCK).ok_or(ReadError::Truncated)?;
            bytes = reader.bytes(length)?.to_vec();
            if bytes.is_empty() {
                return Err(DecodeError::Bits);
            }
        }

        let bits = reader.u64()?;
        if bits > bytes.len() as u64 * 8 {
            return Err(DecodeError::Bits);
        }
        Ok(Self { bytes, bits })
    }

    fn write(&self, out: &mut Vec<u8>) {
        out.push(u8::from(!self.bytes.is_empty()));
        if !self.bytes.is_empty() {
            Wire::write(&((self.bytes.len() / BLOCK) as u64), out);
            out.extend(&self.bytes);
        }
        Wire::write(&self.bits, out);
    }
}
