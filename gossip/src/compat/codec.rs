//! Gossip's own reader and writer. They dereference to the types that [`Wire`] takes.

use crate::wire::codec::{DecodeError, Wire};
use std::{
    net::IpAddr,
    ops::{Deref, DerefMut},
};
use sundog_types::{Hash, Pubkey, Signature, read};

/// A cursor over untrusted bytes.
#[derive(Clone, Debug)]
pub struct Reader<'a>(read::Reader<'a>);

macro_rules! reads {
    ($($name:ident: $value:ty),*) => {$(
        /// Reads one value.
        pub fn $name(&mut self) -> Result<$value, DecodeError> {
            Ok(self.0.$name()?)
        }
    )*};
}

impl<'a> Reader<'a> {
    reads!(u8: u8, u16: u16, u32: u32, u64: u64, compact_u16: u16, flag: bool);
    reads!(pubkey: Pubkey, hash: Hash, signature: Signature);

    /// Starts at the first byte.
    pub const fn new(bytes: &'a [u8]) -> Self {
        Self(read::Reader::new(bytes))
    }

    /// The unread bytes.
    pub const fn rest(&self) -> &'a [u8] {
        self.0.rest()
    }

    /// Fails if any bytes are unread.
    pub const fn finish(self) -> Result<(), DecodeError> {
        match self.0.finish() {
            Ok(()) => Ok(()),
            Err(error) => Err(DecodeError::Read(error)),
        }
    }

    /// Reads `count` bytes.
    pub fn bytes(&mut self, count: usize) -> Result<&'a [u8], DecodeError> {
        Ok(self.0.bytes(count)?)
    }

    /// Reads `N` bytes.
    pub fn array<const N: usize>(&mut self) -> Result<[u8; N], DecodeError> {
        Ok(self.0.array()?)
    }

    /// Reads a tagged IP address.
    pub fn ip(&mut self) -> Result<IpAddr, DecodeError> {
        IpAddr::read(self)
    }

    /// Reads bytes with a 64-bit length.
    pub fn byte_vec(&mut self) -> Result<&'a [u8], DecodeError> {
        let count = self.u64()?;
        self.bytes(usize::try_from(count).unwrap_or(usize::MAX))
    }

    /// Reads a list with a 64-bit length.
    pub fn vec<T>(&mut self, item: impl FnMut(&mut Self) -> Result<T, DecodeError>) -> Result<Vec<T>, DecodeError> {
        let count = self.u64()?;
        self.list(count, item)
    }

    /// Reads a list with a compact-u16 length.
    pub fn short_vec<T>(&mut self, item: impl Fn(&mut Self) -> Result<T, DecodeError>) -> Result<Vec<T>, DecodeError> {
        let count = self.compact_u16()?;
        self.list(count.into(), item)
    }

    /// Reads a varint of at most `bits` bits.
    pub fn varint(&mut self, bits: u32) -> Result<u64, DecodeError> {
        Ok(self.0.varint(bits)?)
    }

    /// Reads a 16-bit varint.
    pub fn varint_u16(&mut self) -> Result<u16, DecodeError> {
        self.compact_u16()
    }

    fn list<T>(
        &mut self,
        count: u64,
        mut item: impl FnMut(&mut Self) -> Result<T, DecodeError>,
    ) -> Result<Vec<T>, DecodeError> {
        if count > self.rest().len() as u64 {
            return Err(read::ReadError::Truncated.into());
        }
        (0..count).map(|_| item(self)).collect()
    }
}

impl<'a> Deref for Reader<'a> {
    type Target = read::Reader<'a>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl DerefMut for Reader<'_> {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.0
    }
}

/// A message that is being encoded.
#[derive(Clone, Debug, Default)]
pub struct Writer(Vec<u8>);

macro_rules! writes {
    ($($name:ident: $value:ty),*) => {$(
        /// Appends one value.
        pub fn $name(&mut self, value: $value) {
            Wire::write(&value, self);
        }
    )*};
}

impl Writer {
    writes!(u8: u8, u16: u16, u32: u32, u64: u64, ip: IpAddr);

    /// An empty message.
    pub const fn new() -> Self {
        Self(Vec::new())
    }

    /// An empty message with this capacity.
    pub fn with_room(bytes: usize) -> Self {
        Self(Vec::with_capacity(bytes))
    }

    /// The buffer, for other encoders to append to.
    pub const fn end(&mut self) -> &mut Vec<u8> {
        &mut self.0
    }

    /// The encoded message.
    pub fn into_bytes(self) -> Vec<u8> {
        self.0
    }

    /// The length in bytes.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether nothing was written.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Appends bytes without a length.
    pub fn bytes(&mut self, bytes: impl AsRef<[u8]>) {
        self.0.extend_from_slice(bytes.as_ref());
    }

    /// Appends a 64-bit length.
    pub fn count(&mut self, count: usize) {
        self.u64(count as u64);
    }

    /// Appends bytes with a 64-bit length.
    pub fn byte_vec(&mut self, bytes: &[u8]) {
        self.count(bytes.len());
        self.bytes(bytes);
    }

    /// Appends a varint.
    pub fn varint(&mut self, value: u64) {
        read::write_varint(value, self);
    }
}

impl Deref for Writer {
    type Target = Vec<u8>;

    fn deref(&self) -> &Vec<u8> {
        &self.0
    }
}

impl DerefMut for Writer {
    fn deref_mut(&mut self) -> &mut Vec<u8> {
        &mut self.0
    }
}

/// An integer that holds bits of a bit vector.
pub trait Block: Copy + Default + PartialEq + 'static {
    /// The width in bits.
    const BITS: u64;
    /// Decodes a block.
    fn read(reader: &mut Reader<'_>) -> Result<Self, DecodeError>;
    /// Encodes the block.
    fn write(self, writer: &mut Writer);
    /// Whether a bit is set.
    fn bit(self, place: u64) -> bool;
    /// Sets a bit, and returns whether it was clear.
    fn set(&mut self, place: u64) -> bool;
}

macro_rules! block {
    ($int:ident) => {
        impl Block for $int {
            const BITS: u64 = <$int>::BITS as u64;
            fn read(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
                reader.$int()
            }
            fn write(self, writer: &mut Writer) {
                writer.$int(self);
            }
            fn bit(self, place: u64) -> bool {
                (self >> place) & 1 == 1
            }
            fn set(&mut self, place: u64) -> bool {
                let fresh = !self.bit(place);
                *self |= 1 << place;
                fresh
            }
        }
    };
}

block!(u8);
block!(u64);
