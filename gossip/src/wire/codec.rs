//! The little-endian fixed-width layout of bincode 1, and the compact integers that gossip mixes into it.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use sundog_types::{
    Hash, Pubkey, Signature,
    ping::{Ping, Pong},
    read::{self, ReadError},
};

/// Why bytes are not a gossip message. The datagram is dropped; there is nothing to repair.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// A part of the message cannot be read.
    #[error("{0}; drop the datagram")]
    Read(#[from] ReadError),
    /// A tag does not belong to any variant.
    #[error("unknown variant tag {0}; drop the datagram")]
    Tag(u32),
    /// The parts of a bit vector contradict each other.
    #[error("a bit vector claims bits that it does not hold; drop the datagram")]
    Bits,
    /// The addresses and sockets of a contact info contradict each other (protocol/gossip.md#contact-info).
    #[error("addresses and sockets of a contact info contradict each other; drop the datagram")]
    Contact,
    /// The transaction of a vote value is not a vote.
    #[error("the transaction of a vote value is not a vote; drop the datagram")]
    NotAVote,
}

/// A type with a gossip wire encoding.
pub trait Wire: Sized {
    /// Decodes a value from the next bytes.
    ///
    /// # Errors
    /// [`DecodeError`] if they are not a valid encoding.
    fn read(reader: &mut read::Reader<'_>) -> Result<Self, DecodeError>;

    /// Appends the encoding to `out`.
    fn write(&self, out: &mut Vec<u8>);
}

/// Implements [`Wire`] for a struct by its fields in their order on the wire, or for an enum by the tags and fields of
/// its variants.
macro_rules! layout {
    (struct $type:ident { $($field:ident),* }) => {
        impl $crate::wire::codec::Wire for $type {
            fn read(reader: &mut sundog_types::read::Reader<'_>) -> Result<Self, $crate::wire::codec::DecodeError> {
                Ok(Self { $($field: $crate::wire::codec::Wire::read(reader)?),* })
            }

            fn write(&self, out: &mut Vec<u8>) {
                $($crate::wire::codec::Wire::write(&self.$field, out);)*
            }
        }
    };
    (enum $type:ident { $($tag:literal = $variant:ident($($field:ident),*)),* $(,)? }) => {
        impl $crate::wire::codec::Wire for $type {
            fn read(reader: &mut sundog_types::read::Reader<'_>) -> Result<Self, $crate::wire::codec::DecodeError> {
                match reader.u32()? {
                    $($tag => {
                        $(let $field = $crate::wire::codec::Wire::read(reader)?;)*
                        Ok(Self::$variant($($field),*))
                    })*
                    tag => Err($crate::wire::codec::DecodeError::Tag(tag)),
                }
            }

            fn write(&self, out: &mut Vec<u8>) {
                match self {$(
                    Self::$variant($($field),*) => {
                        out.extend(u32::to_le_bytes($tag));
                        $($crate::wire::codec::Wire::write($field, out);)*
                    }
                )*}
            }
        }
    };
}
pub(crate) use layout;

layout!(enum IpAddr { 0 = V4(ip), 1 = V6(ip) });
layout!(struct Ping { from, token, signature });
layout!(struct Pong { from, hash, signature });

/// Implements [`Wire`] for types of a fixed size.
macro_rules! fixed {
    ($($type:ty: $from:ident, $to:ident;)*) => {$(
        impl Wire for $type {
            fn read(reader: &mut read::Reader<'_>) -> Result<Self, DecodeError> {
                Ok(reader.array().map(<$type>::$from)?)
            }

            fn write(&self, out: &mut Vec<u8>) {
                out.extend_from_slice(self.$to().as_ref());
            }
        }
    )*};
}

fixed! {
    u8: from_le_bytes, to_le_bytes;
    u16: from_le_bytes, to_le_bytes;
    u32: from_le_bytes, to_le_bytes;
    u64: from_le_bytes, to_le_bytes;
    [u8; 32]: from, as_slice;
    Hash: from, as_bytes;
    Pubkey: from, as_array;
    Signature: from, as_array;
    Ipv4Addr: from, octets;
    Ipv6Addr: from, octets;
}

/// A vector is encoded as its length in a `u64`, followed by the items.
impl<T: Wire> Wire for Vec<T> {
    fn read(reader: &mut read::Reader<'_>) -> Result<Self, DecodeError> {
        let count = reader.u64()?;
        reader.items(count, T::read)
    }

    fn write(&self, out: &mut Vec<u8>) {
        (self.len() as u64).write(out);
        for item in self {
            item.write(out);
        }
    }
}

impl<A: Wire, B: Wire> Wire for (A, B) {
    fn read(reader: &mut read::Reader<'_>) -> Result<Self, DecodeError> {
        Ok((A::read(reader)?, B::read(reader)?))
    }

    fn write(&self, out: &mut Vec<u8>) {
        self.0.write(out);
        self.1.write(out);
    }
}

impl<T: Wire> Wire for Box<T> {
    fn read(reader: &mut read::Reader<'_>) -> Result<Self, DecodeError> {
        T::read(reader).map(Self::new)
    }

    fn write(&self, out: &mut Vec<u8>) {
        T::write(self, out);
    }
}
