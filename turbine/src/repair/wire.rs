//! Repair's wire format (protocol/turbine.md#repair): requests, responses, ping and pong.

use crate::metrics::DropReason;
use bytes::Bytes;
use sundog_types::{
    Hash, Pubkey, Signature, Slot,
    alpenglow::{BlockRef, RootPrefix},
    ping::{Ping, Pong},
    read::{ReadError, Reader},
    sign::{Sign, SignRole},
};

/// Length of a ping that comes in place of a shred. The length tells the two apart.
pub(crate) const PING_RESPONSE_BYTES: usize = 132;
/// A server ignores datagrams shorter than this.
pub(crate) const REQUEST_BYTES_MIN: usize = 128;
/// How far a request's timestamp may be from the server's clock, in milliseconds.
pub(crate) const TIMESTAMP_SLACK_MS: u64 = 10 * 60 * 1_000;
/// The most responses to one orphan request, one for each slot.
pub(crate) const ORPHAN_RESPONSES_MAX: u8 = 11;
/// The most slots in one ancestor hashes response.
pub const ANCESTORS_MAX: usize = 30;

const SIGNATURE_BYTES: usize = 64;
/// Where a shred's slot begins, after its signature and variant byte. Its index follows.
const SHRED_SLOT_OFFSET: usize = SIGNATURE_BYTES + 1;
const TAG_BYTES: usize = 4;
const PONG_TAG: u32 = 7;
// A ping takes the place of a response, so its tag depends on the request.
const SHRED_PING_TAG: u32 = 0;
const ANCESTORS_PING_TAG: u32 = 1;
const BY_ID_PING_TAG: u32 = 2;
const NONCE_BYTES: usize = 4;

/// What a repair request asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RepairType {
    /// The data shred at this index, which has 64 bits on the wire.
    Window { slot: Slot, index: u64 },
    /// The data shred with the highest index held, if that is at least `index`.
    Highest { slot: Slot, index: u64 },
    /// The highest data shreds of the slot and of its ancestors, up to `ORPHAN_RESPONSES_MAX`.
    Orphan { slot: Slot },
    /// Bank hashes of the slot and its ancestors.
    AncestorHashes { slot: Slot },
    /// The parent of the block with this id, and its number of FEC sets.
    Parent { block: BlockRef },
    /// The Merkle root of that block's FEC set that begins at this shred index.
    SetRoot { block: BlockRef, index: u32 },
    /// That block's data shred at this index.
    WindowById { block: BlockRef, index: u32 },
}

impl RepairType {
    /// The slot that the request is about.
    #[must_use]
    pub const fn slot(&self) -> Slot {
        match *self {
            Self::Window { slot, .. }
            | Self::Highest { slot, .. }
            | Self::Orphan { slot }
            | Self::AncestorHashes { slot } => slot,
            Self::Parent { block } | Self::SetRoot { block, .. } | Self::WindowById { block, .. } => block.slot,
        }
    }

    /// How many datagrams may answer the request.
    #[must_use]
    pub const fn answers(&self) -> u8 {
        match self {
            Self::Orphan { .. } => ORPHAN_RESPONSES_MAX,
            _ => 1,
        }
    }

    /// Whether a shred (without its nonce) answers this request. Only slot and index are compared, at their fixed
    /// offsets, as in Agave.
    #[must_use]
    pub fn verify_response(&self, shred: &[u8]) -> bool {
        let mut fields = Reader::new(shred.get(SHRED_SLOT_OFFSET..).unwrap_or_default());
        let slot = fields.u64().ok().map(Slot::new);
        let index = fields.u32().ok().map(u64::from);

        match *self {
            Self::Window {
                slot: asked,
                index: wanted,
            } => slot == Some(asked) && index == Some(wanted),
            Self::Highest {
                slot: asked,
                index: least,
            } => slot == Some(asked) && index >= Some(least),
            Self::Orphan { slot: asked } => slot.is_some_and(|slot| slot <= asked),
            Self::WindowById { block, index: wanted } => slot == Some(block.slot) && index == Some(wanted.into()),
            Self::AncestorHashes { .. } | Self::Parent { .. } | Self::SetRoot { .. } => false,
        }
    }

    const fn tag(&self) -> u32 {
        match self {
            Self::Window { .. } => 8,
            Self::Highest { .. } => 9,
            Self::Orphan { .. } => 10,
            Self::AncestorHashes { .. } => 11,
            Self::Parent { .. } => 12,
            Self::SetRoot { .. } => 13,
            Self::WindowById { .. } => 14,
        }
    }
}

/// A repair request without its signature.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Request {
    /// The node that asks.
    pub sender: Pubkey,
    /// The node that is asked.
    pub recipient: Pubkey,
    /// When it was made, in milliseconds since the Unix epoch.
    pub timestamp_ms: u64,
    /// Returned with the response.
    pub nonce: u32,
    pub repair_type: RepairType,
}

impl Request {
    /// Signs and encodes it. The signature covers the tag and everything after the signature.
    #[must_use]
    pub fn sign(&self, signer: &dyn Sign) -> Bytes {
        let Self {
            sender,
            recipient,
            timestamp_ms,
            nonce,
            repair_type,
        } = self;
        let head = (
            repair_type.tag(),
            sender,
            recipient,
            timestamp_ms,
            nonce,
            repair_type.slot(),
        );
        let mut bytes = bincode::serialize(&head).expect("numbers and keys");
        match repair_type {
            RepairType::Window { index, .. } | RepairType::Highest { index, .. } => bytes.extend(index.to_le_bytes()),
            RepairType::Orphan { .. } | RepairType::AncestorHashes { .. } => {}
            RepairType::Parent { block } => bytes.extend(block.id.to_bytes()),
            RepairType::SetRoot { block, index } => bytes.extend([block.id.as_ref(), &index.to_le_bytes()].concat()),
            RepairType::WindowById { block, index } => bytes.extend([&index.to_le_bytes(), block.id.as_ref()].concat()),
        }

        // On the wire, the signature sits between the tag and the other fields.
        let signature = signer.sign(SignRole::Repair, &bytes);
        bytes.splice(TAG_BYTES..TAG_BYTES, signature.as_ref().iter().copied());
        bytes.into()
    }
}

/// Encodes a ping that is sent in place of the response to a request.
#[must_use]
pub fn encode_ping(ping: &Ping, repair_type: RepairType) -> Bytes {
    let tag = match repair_type {
        RepairType::AncestorHashes { .. } => ANCESTORS_PING_TAG,
        RepairType::Parent { .. } | RepairType::SetRoot { .. } => BY_ID_PING_TAG,
        _ => SHRED_PING_TAG,
    };
    encode_ping_pong(tag, &ping.from, &ping.token, &ping.signature)
}

/// Reads a ping that was sent in place of a response. Its signature is not checked.
#[must_use]
pub fn decode_ping(bytes: &[u8]) -> Option<Ping> {
    let (tag, from, token, signature) = read_ping_pong(bytes).ok()?;
    if tag > BY_ID_PING_TAG {
        return None;
    }
    Some(Ping { from, token, signature })
}

/// Encodes the response to a ping, as it is sent to the server's socket.
#[must_use]
pub fn encode_pong(pong: &Pong) -> Bytes {
    encode_ping_pong(PONG_TAG, &pong.from, &pong.hash.to_bytes(), &pong.signature)
}

impl From<ReadError> for DropReason {
    fn from(_: ReadError) -> Self {
        Self::RequestMalformed
    }
}

/// A decoded datagram to the repair server. Nothing is checked yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Packet {
    /// A request and its signature.
    Request(Request, Signature),
    /// The response to a ping.
    Pong(Pong),
}

impl Packet {
    /// Decodes a datagram. Trailing bytes are refused.
    ///
    /// # Errors
    /// [`DropReason::RequestTooShort`] or [`DropReason::RequestMalformed`].
    pub fn decode(bytes: &[u8]) -> Result<Self, DropReason> {
        if bytes.len() < REQUEST_BYTES_MIN {
            return Err(DropReason::RequestTooShort);
        }

        let mut reader = Reader::new(bytes);
        let tag = reader.u32()?;
        if tag == PONG_TAG {
            let (_, from, hash, signature) = read_ping_pong(bytes)?;
            return Ok(Self::Pong(Pong {
                from,
                hash: Hash::new_from_array(hash),
                signature,
            }));
        }

        let signature = reader.signature()?;
        let sender = reader.pubkey()?;
        let recipient = reader.pubkey()?;
        let timestamp_ms = reader.u64()?;
        let nonce = reader.u32()?;
        let slot = Slot::new(reader.u64()?);
        let repair_type = match tag {
            8 => RepairType::Window {
                slot,
                index: reader.u64()?,
            },
            9 => RepairType::Highest {
                slot,
                index: reader.u64()?,
            },
            10 => RepairType::Orphan { slot },
            11 => RepairType::AncestorHashes { slot },
            12 => RepairType::Parent {
                block: BlockRef {
                    slot,
                    id: reader.hash()?,
                },
            },
            13 => RepairType::SetRoot {
                block: BlockRef {
                    slot,
                    id: reader.hash()?,
                },
                index: reader.u32()?,
            },
            14 => RepairType::WindowById {
                index: reader.u32()?,
                block: BlockRef {
                    slot,
                    id: reader.hash()?,
                },
            },
            _ => return Err(DropReason::RequestMalformed),
        };
        reader.finish()?;

        let request = Request {
            sender,
            recipient,
            timestamp_ms,
            nonce,
            repair_type,
        };
        Ok(Self::Request(request, signature))
    }

    /// The node that claims to have sent it.
    #[must_use]
    pub const fn sender(&self) -> Pubkey {
        match self {
            Self::Request(request, _) => request.sender,
            Self::Pong(pong) => pong.from,
        }
    }

    /// Checks the recipient, sender and timestamp, which costs far less than the signature.
    ///
    /// # Errors
    /// The first check that fails.
    pub fn check_header(&self, me: &Pubkey, unix_ms: u64) -> Result<(), DropReason> {
        match self {
            Self::Request(request, _) if request.recipient != *me => Err(DropReason::RequestOtherRecipient),
            _ if self.sender() == *me => Err(DropReason::RequestFromSelf),
            Self::Request(request, _) if request.timestamp_ms.abs_diff(unix_ms) > TIMESTAMP_SLACK_MS => {
                Err(DropReason::RequestTimeSkew)
            }
            _ => Ok(()),
        }
    }

    /// Checks the signature as `me` would. `bytes` is the datagram that this was decoded from.
    ///
    /// # Errors
    /// [`DropReason::RequestBadSignature`].
    pub fn check_signature(&self, bytes: &[u8], me: &dyn Sign) -> Result<(), DropReason> {
        let valid = match self {
            Self::Pong(pong) => me.signed(&pong.from, pong.hash.as_ref(), &pong.signature),
            Self::Request(request, signature) => {
                let mut message = bytes.get(..TAG_BYTES).unwrap_or_default().to_vec();
                message.extend_from_slice(bytes.get(TAG_BYTES + SIGNATURE_BYTES..).unwrap_or_default());
                me.signed(&request.sender, &message, signature)
            }
        };
        if valid {
            Ok(())
        } else {
            Err(DropReason::RequestBadSignature)
        }
    }
}

/// A shred and the nonce of the request that it answers, as one datagram.
#[must_use]
pub fn encode_shred_response(shred: &[u8], nonce: u32) -> Bytes {
    [shred, &nonce.to_le_bytes()].concat().into()
}

/// Splits the nonce off a shred response. `None`: it is too short to hold one.
#[must_use]
pub fn split_shred_response(bytes: &Bytes) -> Option<(Bytes, u32)> {
    let (shred, nonce) = bytes.split_last_chunk::<NONCE_BYTES>()?;
    Some((bytes.slice_ref(shred), u32::from_le_bytes(*nonce)))
}

/// The response to [`RepairType::AncestorHashes`]: bank hashes from a slot downward.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AncestorHashes {
    /// Slots with their bank hashes, at most [`ANCESTORS_MAX`].
    pub hashes: Vec<(Slot, Hash)>,
    /// The nonce of the request.
    pub nonce: u32,
}

impl AncestorHashes {
    /// Encodes it as one datagram.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        bincode::serialize(&(0_u32, &self.hashes, self.nonce))
            .expect("a list has a length")
            .into()
    }

    /// Decodes a datagram. `None`: malformed, or more than [`ANCESTORS_MAX`] slots.
    #[must_use]
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let mut reader = Reader::new(bytes);
        let tag = reader.u32().ok()?;
        let count = reader.u64().ok()?;
        if tag != 0 || count > ANCESTORS_MAX as u64 {
            return None;
        }

        let block = |reader: &mut Reader<'_>| Ok::<_, ReadError>((Slot::new(reader.u64()?), reader.hash()?));
        let hashes = reader.items(count, block).ok()?;
        let nonce = reader.u32().ok()?;
        reader.finish().ok()?;
        Some(Self { hashes, nonce })
    }
}

/// A server's response about a block id, with the Merkle proof that ties it to that id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BlockIdResponse {
    /// The response to [`RepairType::Parent`].
    Parent {
        sets: u32,
        parent: BlockRef,
        proof: Vec<u8>,
    },
    /// The response to [`RepairType::SetRoot`].
    SetRoot { root: RootPrefix, proof: Vec<u8> },
}

impl BlockIdResponse {
    /// Encodes it as one datagram.
    #[must_use]
    pub fn encode(&self, nonce: u32) -> Bytes {
        let bytes = match self {
            Self::Parent { sets, parent, proof } => bincode::serialize(&(0_u32, sets, parent, proof, nonce)),
            Self::SetRoot { root, proof } => bincode::serialize(&(1_u32, root, proof, nonce)),
        };
        bytes.expect("a list has a length").into()
    }

    /// Decodes a datagram without its nonce. `None`: it is malformed.
    #[must_use]
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let mut reader = Reader::new(bytes);
        match reader.u32().ok()? {
            0 => Some(Self::Parent {
                sets: reader.u32().ok()?,
                parent: BlockRef {
                    slot: Slot::new(reader.u64().ok()?),
                    id: reader.hash().ok()?,
                },
                proof: read_proof(&mut reader)?,
            }),
            1 => Some(Self::SetRoot {
                root: reader.array().ok()?,
                proof: read_proof(&mut reader)?,
            }),
            _ => None,
        }
    }
}

/// Reads a Merkle proof after its length. It must fill the rest of the datagram.
fn read_proof(reader: &mut Reader<'_>) -> Option<Vec<u8>> {
    let length = reader.u64().ok()?;
    if length != reader.rest().len() as u64 {
        return None;
    }
    Some(reader.rest().to_vec())
}

/// Pings and pongs have one layout. `body` is a ping's token or a pong's hash.
fn encode_ping_pong(tag: u32, from: &Pubkey, body: &[u8; 32], signature: &Signature) -> Bytes {
    [&tag.to_le_bytes(), from.as_ref(), body, signature.as_ref()]
        .concat()
        .into()
}

fn read_ping_pong(bytes: &[u8]) -> Result<(u32, Pubkey, [u8; 32], Signature), ReadError> {
    let mut reader = Reader::new(bytes);
    let fields = (reader.u32()?, reader.pubkey()?, reader.array()?, reader.signature()?);
    reader.finish()?;
    Ok(fields)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use solana_keypair::Keypair;
    use sundog_types::{ping::pong_hash, sign::Identity};

    fn repair_types() -> impl Strategy<Value = RepairType> {
        (any::<u64>(), any::<u64>(), 0..4).prop_map(|(slot, index, kind)| {
            let slot = Slot::new(slot);
            match kind {
                0 => RepairType::Window { slot, index },
                1 => RepairType::Highest { slot, index },
                2 => RepairType::Orphan { slot },
                _ => RepairType::AncestorHashes { slot },
            }
        })
    }

    fn request(repair_type: RepairType, sender: &Identity) -> Request {
        let recipient = Pubkey::from([9; 32]);
        Request {
            sender: sender.identity(),
            recipient,
            timestamp_ms: 1_000,
            nonce: 7,
            repair_type,
        }
    }

    proptest! {
        #[test]
        fn request_round_trips_and_fails_if_truncated_or_corrupted(
            repair_type in repair_types(), cut in 0_usize..160, flip in 0_usize..152 * 8,
        ) {
            let sender = Identity::new(Keypair::new_from_array([3; 32]));
            let request = request(repair_type, &sender);
            let bytes = request.sign(&sender);
            let packet = Packet::decode(&bytes).unwrap();
            prop_assert!(matches!(packet, Packet::Request(back, _) if back == request));
            let check = |packet: Packet, bytes: &[u8]| {
                packet.check_header(&request.recipient, 1_000).and_then(|()| packet.check_signature(bytes, &sender))
            };
            prop_assert_eq!(check(packet, &bytes), Ok(()));
            if cut < bytes.len() {
                let cut_off = Packet::decode(&bytes[..cut]);
                prop_assert!(cut_off.is_err() || cut == 152);
            }
            let mut flipped = bytes.to_vec();
            flipped[flip / 8] ^= 1 << (flip % 8);
            let outcome = Packet::decode(&flipped).and_then(|packet| check(packet, &flipped));
            prop_assert!(outcome.is_err());
        }

        #[test]
        fn decoders_never_panic(bytes in proptest::collection::vec(any::<u8>(), 0..400), tag in 0_u8..14) {
            let mut tagged = bytes.clone();
            if let Some(first) = tagged.get_mut(..4) {
                first.copy_from_slice(&[tag, 0, 0, 0]);
            }
            let me = Identity::new(Keypair::new_from_array([3; 32]));
            for bytes in [bytes, tagged] {
                let _ = Packet::decode(&bytes).map(|packet| (packet.check_header(&Pubkey::default(), 0), packet.check_signature(&bytes, &me)));
                let _ = decode_ping(&bytes);
                let _ = AncestorHashes::decode(&bytes);
                let _ = split_shred_response(&bytes.clone().into());
                let _ = RepairType::Orphan { slot: Slot::new(1) }.verify_response(&bytes);
            }
        }

        #[test]
        fn ancestor_hashes_round_trip(slots in proptest::collection::vec(any::<u64>(), 0..=30), nonce: u32) {
            let hashes = slots.into_iter().map(|s| (Slot::new(s), Hash::new_from_array([s as u8; 32]))).collect();
            let answer = AncestorHashes { hashes, nonce };
            prop_assert_eq!(AncestorHashes::decode(&answer.encode()), Some(answer));
        }
    }

    #[test]
    fn a_pong_answers_its_ping() {
        let server = Identity::new(Keypair::new_from_array([1; 32]));
        let client = Identity::new(Keypair::new_from_array([2; 32]));
        let ping = Ping::new([5; 32], &server);
        let slot = Slot::new(1);
        let pings = [RepairType::Orphan { slot }, RepairType::AncestorHashes { slot }]
            .map(|repair_type| encode_ping(&ping, repair_type));
        assert_ne!(pings[0], pings[1]);
        for bytes in pings {
            assert_eq!((bytes.len(), decode_ping(&bytes)), (PING_RESPONSE_BYTES, Some(ping)));
        }
        let pong = Pong::answer(&ping.token, &client);
        let bytes = encode_pong(&pong);
        assert_eq!(Packet::decode(&bytes), Ok(Packet::Pong(pong)));
        assert_eq!(Packet::Pong(pong).check_signature(&bytes, &server), Ok(()));
        assert!(client.signed(&ping.from, &ping.token, &ping.signature));
        assert_eq!(pong.hash, pong_hash(&[5; 32]));
    }
}
