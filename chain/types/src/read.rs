//! Reads untrusted bytes from front to back: fixed-width numbers in little-endian order, and compact integers.
//!
//! A length from the wire never decides how much memory is reserved: lists grow as their items are really read.

use crate::{Hash, Pubkey, Signature};

/// Why bytes cannot be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// The bytes end too early.
    #[error("the data ends too early")]
    Truncated,
    /// Bytes are left after the end.
    #[error("{0} bytes follow the end of the data")]
    Trailing(usize),
    /// A compact integer is longer than necessary, or does not fit its type.
    #[error("a compact integer is longer than necessary or too large")]
    Compact,
    /// A byte that must be 0 or 1 has another value.
    #[error("a flag must be 0 or 1, not {0}")]
    Flag(u8),
}

/// Memory is reserved for at most this many items of a list before they are read.
const ITEMS_AT_ONCE: usize = 16;

/// The bytes that are still to be read.
#[derive(Clone, Debug)]
pub struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    /// Starts at the first of `bytes`.
    #[must_use]
    pub const fn new(bytes: &'a [u8]) -> Self {
        Self(bytes)
    }

    /// The bytes that have not been read yet.
    #[must_use]
    pub const fn rest(&self) -> &'a [u8] {
        self.0
    }

    /// Finishes reading.
    ///
    /// # Errors
    /// [`ReadError::Trailing`] if bytes are left.
    pub const fn finish(self) -> Result<(), ReadError> {
        if self.0.is_empty() {
            Ok(())
        } else {
            Err(ReadError::Trailing(self.0.len()))
        }
    }

    /// Reads `count` bytes.
    ///
    /// # Errors
    /// [`ReadError::Truncated`] if there are fewer, as for every fixed-width value below.
    pub fn bytes(&mut self, count: usize) -> Result<&'a [u8], ReadError> {
        let (head, rest) = self.0.split_at_checked(count).ok_or(ReadError::Truncated)?;
        self.0 = rest;
        Ok(head)
    }

    /// Reads `N` bytes.
    ///
    /// # Errors
    /// [`ReadError::Truncated`].
    pub fn array<const N: usize>(&mut self) -> Result<[u8; N], ReadError> {
        let (head, rest) = self.0.split_first_chunk::<N>().ok_or(ReadError::Truncated)?;
        self.0 = rest;
        Ok(*head)
    }

    /// Reads a byte that is 0 or 1: a truth value, or what comes before an optional value.
    ///
    /// # Errors
    /// [`ReadError::Flag`] for any other byte.
    pub fn flag(&mut self) -> Result<bool, ReadError> {
        match self.u8()? {
            0 => Ok(false),
            1 => Ok(true),
            other => Err(ReadError::Flag(other)),
        }
    }

    /// Reads a compact-u16 (protocol/banks.md#compact-u16): at most three bytes, one valid encoding for each
    /// number.
    ///
    /// # Errors
    /// [`ReadError::Compact`] for another encoding, or a number over 65,535.
    pub fn compact_u16(&mut self) -> Result<u16, ReadError> {
        let number = self.varint(16)?;
        u16::try_from(number).map_err(|_| ReadError::Compact)
    }

    /// Reads a varint of at most `bits` bits: seven bits a byte, the least significant first, one valid encoding for
    /// each number.
    ///
    /// # Errors
    /// [`ReadError::Compact`] for another encoding, or a number of more bits.
    pub fn varint(&mut self, bits: u32) -> Result<u64, ReadError> {
        let mut value = 0;
        for shift in (0..bits).step_by(7) {
            let byte = self.u8()?;
            let group = u64::from(byte & 0x7f);
            let room = bits - shift;
            if (room < 7 && group >> room != 0) || (byte == 0 && shift > 0) {
                return Err(ReadError::Compact);
            }
            value |= group << shift;
            if byte & 0x80 == 0 {
                return Ok(value);
            }
        }
        Err(ReadError::Compact)
    }

    /// Reads `count` items, each of at least one byte.
    ///
    /// # Errors
    /// The first error of an item, or [`ReadError::Truncated`] if there cannot be that many.
    pub fn items<T, E: From<ReadError>>(
        &mut self,
        count: u64,
        mut item: impl FnMut(&mut Self) -> Result<T, E>,
    ) -> Result<Vec<T>, E> {
        if count > self.0.len() as u64 {
            return Err(ReadError::Truncated.into());
        }
        let mut items = Vec::with_capacity(usize::try_from(count).map_or(ITEMS_AT_ONCE, |n| n.min(ITEMS_AT_ONCE)));
        for _ in 0..count {
            items.push(item(self)?);
        }
        items.shrink_to_fit();
        Ok(items)
    }
}

/// Defines how values of a fixed width are read: what makes a value of its bytes.
macro_rules! fixed {
    ($($(#[$what:meta])* $name:ident: $value:ty = $make:expr;)+) => {
        impl Reader<'_> {$(
            $(#[$what])*
            ///
            /// # Errors
            /// [`ReadError::Truncated`].
            pub fn $name(&mut self) -> Result<$value, ReadError> {
                self.array().map($make)
            }
        )+}
    };
}

fixed! {
    /// Reads one byte.
    u8: u8 = u8::from_le_bytes;
    /// Reads a number of two bytes.
    u16: u16 = u16::from_le_bytes;
    /// Reads a number of four bytes.
    u32: u32 = u32::from_le_bytes;
    /// Reads a number of eight bytes.
    u64: u64 = u64::from_le_bytes;
    /// Reads a signed number of eight bytes.
    i64: i64 = i64::from_le_bytes;
    /// Reads a public key.
    pubkey: Pubkey = Pubkey::new_from_array;
    /// Reads a hash.
    hash: Hash = Hash::new_from_array;
    /// Reads a signature.
    signature: Signature = <Signature as From<[u8; 64]>>::from;
}

/// Appends a varint, as [`Reader::varint`] reads it. For a number below 2^16 this is also its compact-u16.
#[inline]
pub fn write_varint(mut value: u64, out: &mut Vec<u8>) {
    while value >= 0x80 {
        out.push(value as u8 | 0x80);
        value >>= 7;
    }
    out.push(value as u8);
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn numbers_are_read_in_order_and_the_end_is_noticed() {
        let mut reader = Reader::new(&[7, 1, 2, 0, 0, 0, 1, 9]);
        assert_eq!(
            (reader.u8(), reader.u16(), reader.u32()),
            (Ok(7), Ok(513), Ok(0x0100_0000))
        );
        assert_eq!(reader.clone().finish(), Err(ReadError::Trailing(1)));
        assert_eq!(reader.flag(), Err(ReadError::Flag(9)));
        assert_eq!(reader.u8(), Err(ReadError::Truncated));
        assert_eq!(reader.finish(), Ok(()));
    }

    #[test]
    fn a_compact_integer_has_one_encoding() {
        let read = |bytes: &[u8], bits| Reader::new(bytes).varint(bits);
        assert_eq!(read(&[0x80, 0x01], 16), Ok(128));
        assert_eq!(
            read(&[0x80, 0x00], 16),
            Err(ReadError::Compact),
            "longer than necessary"
        );
        assert_eq!(read(&[0xff, 0xff, 0x03], 16), Ok(65_535));
        assert_eq!(read(&[0xff, 0xff, 0x04], 16), Err(ReadError::Compact), "too large");
        assert_eq!(read(&[0x80], 16), Err(ReadError::Truncated));
    }

    #[test]
    fn a_false_count_reserves_no_memory() {
        let all = Reader::new(&[1; 100]).items(u64::MAX, Reader::u8);
        assert_eq!(all, Err(ReadError::Truncated));
        let some = Reader::new(&[1; 100]).items(30, Reader::u32);
        assert_eq!(some, Err(ReadError::Truncated), "100 bytes are 25 numbers");
    }

    proptest! {
        #[test]
        fn every_number_reads_back(number: u64) {
            let (mut bytes, mut rest) = (Vec::new(), number);
            while rest >= 0x80 {
                bytes.push(rest as u8 | 0x80);
                rest >>= 7;
            }
            bytes.push(rest as u8);
            let mut reader = Reader::new(&bytes);
            prop_assert_eq!(reader.varint(64), Ok(number));
            prop_assert_eq!(reader.finish(), Ok(()));
        }
    }
}
