//! The messages of the gossip socket, byte for byte (protocol/gossip.md#messages).

pub mod bits;
pub mod bloom;
pub mod codec;
pub mod contact;
pub mod duplicate;
pub mod kinds;
mod memory;
pub(crate) mod retired;
pub mod slots;
pub mod value;

use bloom::Bloom;
use bytes::Bytes;
use codec::{DecodeError, Wire, layout};
use std::ops::Range;
use sundog_types::{
    Hash, Pubkey, Signature,
    ping::{Ping, Pong},
    read::Reader,
    sign::{Sign, SignRole, Verify},
};
use value::CrdsValue;

/// Largest datagram. The socket truncates longer ones, which then do not decode.
pub const PACKET_BYTES: usize = 1_232;

/// Bytes of a push or pull response message before its values: tag, sender, count.
pub(crate) const ENVELOPE_BYTES: usize = 4 + 32 + 8;

const PRUNE_PREFIX: &[u8] = b"\xffSOLANA_PRUNE_DATA";

/// One datagram.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Protocol {
    /// Asks for values that the filter lacks: the filter, and the caller's contact info.
    PullRequest(CrdsFilter, Box<CrdsValue>),
    /// The answer to a pull request. Its sender is not authenticated.
    PullResponse(Pubkey, Vec<CrdsValue>),
    /// New values. Its sender is not authenticated.
    PushMessage(Pubkey, Vec<CrdsValue>),
    /// Asks the receiver to stop pushing values of some origins.
    PruneMessage(Pubkey, Prune),
    /// Asks a node to prove that it listens at its address.
    PingMessage(Ping),
    /// The answer to a ping.
    PongMessage(Pong),
}

/// Which hashes a pull request covers, and which of them the caller has (protocol/gossip.md#filters).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CrdsFilter {
    /// The hashes that the caller has.
    pub bloom: Bloom,
    /// The partition: its number in the top bits, and ones in all lower bits.
    pub mask: u64,
    /// How many top bits hold the partition's number.
    pub mask_bits: u32,
}

layout!(struct CrdsFilter { bloom, mask, mask_bits });

impl CrdsFilter {
    /// The mask of partition `number` of 2^`mask_bits`.
    #[must_use]
    pub fn mask_of(number: u64, mask_bits: u32) -> u64 {
        let top = number.checked_shl(64u32.saturating_sub(mask_bits)).unwrap_or(0);
        top | low_bits(mask_bits)
    }

    /// Whether the filter covers this hash. Only the bits of the mask that hold the partition's number matter, as in
    /// Agave.
    #[must_use]
    pub fn covers(&self, hash: &Hash) -> bool {
        let ignored = low_bits(self.mask_bits);
        (hash_prefix(hash) | ignored) == (self.mask | ignored)
    }

    /// The lowest and highest [`hash_prefix`] for which [`Self::covers`] can be true.
    #[must_use]
    pub fn range(&self) -> (u64, u64) {
        let ignored = low_bits(self.mask_bits);
        (self.mask & !ignored, self.mask | ignored)
    }
}

/// Ones in all bits below the partition's number.
fn low_bits(mask_bits: u32) -> u64 {
    u64::MAX.checked_shr(mask_bits).unwrap_or(0)
}

/// The first eight bytes of a hash as a number. It decides the hash's partition.
#[must_use]
pub fn hash_prefix(hash: &Hash) -> u64 {
    let (head, _) = hash.as_bytes().split_first_chunk::<8>().expect("a hash has 32 bytes");
    u64::from_le_bytes(*head)
}

/// Asks a node to stop pushing values of some origins (protocol/gossip.md#prune).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Prune {
    /// The node that asks.
    pub pubkey: Pubkey,
    /// The origins whose values it does not want.
    pub prunes: Vec<Pubkey>,
    pub signature: Signature,
    /// The node that is asked.
    pub destination: Pubkey,
    /// When it was sent, in milliseconds since the Unix epoch.
    pub wallclock: u64,
}

layout!(struct Prune { pubkey, prunes, signature, destination, wallclock });

impl Prune {
    /// Signs a prune for `destination` without the prefix, as Agave 3.1 does.
    #[must_use]
    pub fn sign(destination: Pubkey, prunes: Vec<Pubkey>, wallclock: u64, signer: &dyn Sign) -> Self {
        let mut prune = Self {
            pubkey: signer.identity(),
            prunes,
            signature: Signature::default(),
            destination,
            wallclock,
        };
        prune.signature = signer.sign(SignRole::Gossip, &prune.signed_bytes(false));
        prune
    }

    /// The bytes that are signed; `with_prefix` adds the prefix that later versions put before them.
    #[must_use]
    pub fn signed_bytes(&self, with_prefix: bool) -> Vec<u8> {
        let mut bytes = Vec::new();
        if with_prefix {
            PRUNE_PREFIX.to_vec().write(&mut bytes);
        }
        self.pubkey.write(&mut bytes);
        self.prunes.write(&mut bytes);
        self.destination.write(&mut bytes);
        self.wallclock.write(&mut bytes);
        bytes
    }

    /// Whether the signature is valid in either form.
    #[must_use]
    pub fn verify(&self, verifier: &impl Verify) -> bool {
        let holds = |with_prefix| verifier.holds_once(&self.pubkey, &self.signed_bytes(with_prefix), &self.signature);
        holds(false) || holds(true)
    }
}

layout!(enum Protocol {
    0 = PullRequest(filter, caller),
    1 = PullResponse(from, values),
    2 = PushMessage(from, values),
    3 = PruneMessage(from, prune),
    4 = PingMessage(ping),
    5 = PongMessage(pong),
});

impl Protocol {
    /// The values that the message carries.
    #[must_use]
    pub fn values(&self) -> &[CrdsValue] {
        match self {
            Self::PullRequest(_, caller) => std::slice::from_ref(&**caller),
            Self::PullResponse(_, values) | Self::PushMessage(_, values) => values,
            Self::PruneMessage(..) | Self::PingMessage(_) | Self::PongMessage(_) => &[],
        }
    }

    /// Reads a whole datagram.
    ///
    /// # Errors
    /// [`DecodeError`] if the bytes are not exactly one message.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut reader = Reader::new(&bytes[..bytes.len().min(PACKET_BYTES)]);
        let message = Self::read(&mut reader)?;
        reader.finish()?;
        Ok(message)
    }

    /// Like [`Self::decode`], but asks `known` for the value that the remaining bytes start with before it decodes one.
    pub(crate) fn decode_with(bytes: &[u8], known: impl Fn(&[u8]) -> Option<CrdsValue>) -> Result<Self, DecodeError> {
        let mut reader = Reader::new(&bytes[..bytes.len().min(PACKET_BYTES)]);
        let new_message = match reader.u32()? {
            tag if tag == Carrier::PullResponse as u32 => Self::PullResponse,
            tag if tag == Carrier::Push as u32 => Self::PushMessage,
            _ => return Self::decode(bytes),
        };

        let from = reader.pubkey()?;
        let count = reader.u64()?;
        let values = reader.items(count, |reader| {
            let Some(value) = known(reader.rest()) else {
                return CrdsValue::read(reader);
            };
            reader.bytes(value.bytes().len())?;
            Ok(value)
        })?;
        reader.finish()?;
        Ok(new_message(from, values))
    }

    /// Encodes the message as a datagram.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let mut datagram = Vec::new();
        self.write(&mut datagram);
        datagram
    }
}

/// The kind of message that carries values. The discriminant is its tag on the wire.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Carrier {
    /// A [`Protocol::PullResponse`].
    PullResponse = 1,
    /// A [`Protocol::PushMessage`].
    Push = 2,
}

/// Packs encoded values into as few datagrams as their order allows.
#[must_use]
pub fn pack(carrier: Carrier, from: &Pubkey, values: &[Bytes]) -> Vec<Bytes> {
    let datagram = |range: Range<usize>| {
        let payload_bytes: usize = values[range.clone()].iter().map(Bytes::len).sum();
        let mut datagram = Vec::with_capacity(ENVELOPE_BYTES + payload_bytes);
        (carrier as u32).write(&mut datagram);
        from.write(&mut datagram);
        (range.len() as u64).write(&mut datagram);
        for value in &values[range] {
            datagram.extend_from_slice(value);
        }
        Bytes::from(datagram)
    };
    split(values.iter().map(Bytes::len)).map(datagram).collect()
}

/// Whether an encoded value is a contact info. Its tag follows its signature.
pub(crate) fn is_contact_info(value: &[u8]) -> bool {
    const TAG: [u8; 4] = 11_u32.to_le_bytes();
    value
        .get(size_of::<sundog_types::Signature>()..)
        .is_some_and(|data| data.starts_with(&TAG))
}

/// Splits values of these lengths into datagrams, in order. Each item is the range of values in one datagram.
pub(crate) fn split(lengths: impl Iterator<Item = usize>) -> impl Iterator<Item = Range<usize>> {
    let mut lengths = lengths.peekable();
    let mut start = 0;
    std::iter::from_fn(move || {
        // Every datagram takes its first value, however long, so that the iterator always advances.
        let mut bytes = ENVELOPE_BYTES + lengths.next()?;
        let mut end = start + 1;
        while let Some(length) = lengths.next_if(|length| bytes + length <= PACKET_BYTES) {
            bytes += length;
            end += 1;
        }

        let range = start..end;
        start = end;
        Some(range)
    })
}
