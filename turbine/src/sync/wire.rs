//! The messages and their encoding: the layout of bincode 1.3.3. Every length is checked against the bytes that are
//! there.
//!
//! ```text
//!   TCP:      | length u32 LE | frame | length u32 LE | frame | ...
//!   frame:    | tag u32 LE | fields: integers LE, counts u64 LE, option = 1 byte |
//! ```

use super::refusal::Refusal;
use bytes::Bytes;
use serde::{Serialize, Serializer};
use std::net::{IpAddr, SocketAddr};
use sundog_types::{
    Hash, Pubkey, Slot,
    read::{ReadError, Reader},
    shred::{MAX_SHREDS_PER_SLOT, variant::DATA_SHRED_SIZE},
};
use thiserror::Error;

/// The version of this protocol. Nodes with different versions refuse each other.
pub const PROTOCOL: u16 = 1;
/// The most slots in one request.
pub(crate) const RANGE_SLOTS_MAX: u64 = 100;
/// The most peers that one message names.
pub const PEERS_MAX: usize = 64;
/// The most bytes of text that go with a refusal.
pub(crate) const DETAIL_BYTES_MAX: usize = 256;

/// A node's role in its cluster. It is informational, and no decision depends on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Role {
    /// It votes.
    Voting,
    /// It follows the chain without voting.
    Following,
}

/// The slots that a node holds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Held {
    /// Its root: the last slot that it serves.
    pub root: Slot,
    /// The highest slot with a complete block.
    pub highest: Slot,
    /// The first slot that it serves.
    pub lowest: Slot,
}

/// The first message of each side: who it is, and what it holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Hello {
    pub protocol: u16,
    pub genesis_hash: Hash,
    /// Identifies the latest restart of the chain (protocol/turbine.md#shred-version).
    pub shred_version: u16,
    pub held: Held,
    pub role: Role,
}

/// A node that may serve blocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct PeerEntry {
    /// Its identity, which its certificate must prove.
    pub identity: Pubkey,
    /// The address at which it listens.
    pub address: SocketAddr,
    /// Its root if known, otherwise 0.
    pub root: Slot,
    /// Its highest slot if known, otherwise 0.
    pub highest: Slot,
}

/// A block read from a ledger: all of its data shreds, by index.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct StoredBlock {
    pub slot: Slot,
    #[serde(serialize_with = "serialize_shreds")]
    pub shreds: Vec<Bytes>,
}

/// A message. A response has the id of its request. The variants are in the order of their tags.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum Message {
    /// The handshake: the first message from each side.
    Hello(Hello),
    /// The last message on a link, with an explanation for the log of at most `DETAIL_BYTES_MAX` bytes.
    Refuse {
        why: Refusal,
        #[serde(serialize_with = "serialize_detail")]
        detail: String,
    },
    /// A keepalive from the side that dialed, with what it holds.
    Ping(Held),
    /// The response to [`Message::Ping`], with what the server holds.
    Pong(Held),
    /// Asks for the peers that the server knows.
    GetPeers,
    /// The response to [`Message::GetPeers`].
    Peers(Vec<PeerEntry>),
    /// Requests the finalized blocks of 1 to 100 slots.
    GetBlocks { id: u64, from: Slot, count: u64 },
    /// A part of the response to [`Message::GetBlocks`], or the response to [`Message::GetBlock`]. A block that does
    /// not fit continues in the next part, under the same slot.
    Blocks {
        id: u64,
        /// The blocks, in order.
        blocks: Vec<StoredBlock>,
        /// In the last part: the first slot that the response does not cover.
        next: Slot,
        /// Whether another part follows.
        more: bool,
    },
    /// Tells that the server's root moved to this slot, with its block id if that is known.
    Announce { slot: Slot, block_id: Option<Hash> },
    /// Requests one block.
    GetBlock { id: u64, slot: Slot, block_id: Hash },
    /// The server does not hold what was requested. `lowest` is the first slot that it has.
    NotHeld { id: u64, lowest: Slot },
}

/// Why bytes are not a message.
#[derive(Clone, Copy, Debug, Error, PartialEq, Eq)]
pub enum WireError {
    /// The bytes end too early or too late, or a boolean is neither 0 nor 1.
    #[error("{0}; refuse the link")]
    Read(#[from] ReadError),
    /// A tag with no meaning.
    #[error("unknown tag {0}; refuse the link")]
    Tag(u32),
    /// More items than a message may have.
    #[error("{0} items exceed the limit for a message; refuse the link")]
    Count(u64),
    /// A shred with another length than data shreds have.
    #[error("{0} bytes are not a data shred; refuse the link")]
    Shred(u64),
    /// The explanation of a refusal is not valid UTF-8.
    #[error("the refusal text is not UTF-8; refuse the link")]
    Text,
}

impl Message {
    /// Encodes it as a frame.
    ///
    /// # Panics
    /// Never: all that a message holds can be encoded.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        bincode::serialize(self)
            .expect("a message has no maps and no unknown lengths")
            .into()
    }

    /// Decodes a frame. Shreds share its buffer.
    ///
    /// # Errors
    /// The first thing that is wrong. No claimed length is trusted: nothing larger than a few times the frame is ever
    /// allocated.
    pub fn decode(frame: &Bytes) -> Result<Self, WireError> {
        let mut reader = Reader::new(frame);
        let input = &mut reader;
        let message = match input.u32()? {
            0 => Self::Hello(read_hello(input)?),
            1 => Self::Refuse {
                why: read_refusal(input)?,
                detail: read_text(input)?,
            },
            2 => Self::Ping(read_held(input)?),
            3 => Self::Pong(read_held(input)?),
            4 => Self::GetPeers,
            5 => Self::Peers(read_list(input, PEERS_MAX as u64, read_peer)?),
            6 => Self::GetBlocks {
                id: input.u64()?,
                from: read_slot(input)?,
                count: input.u64()?,
            },
            7 => Self::Blocks {
                id: input.u64()?,
                blocks: read_list(input, RANGE_SLOTS_MAX, |input| read_block(input, frame))?,
                next: read_slot(input)?,
                more: input.flag()?,
            },
            8 => Self::Announce {
                slot: read_slot(input)?,
                block_id: if input.flag()? { Some(input.hash()?) } else { None },
            },
            9 => Self::GetBlock {
                id: input.u64()?,
                slot: read_slot(input)?,
                block_id: input.hash()?,
            },
            10 => Self::NotHeld {
                id: input.u64()?,
                lowest: read_slot(input)?,
            },
            tag => return Err(WireError::Tag(tag)),
        };
        reader.finish()?;
        Ok(message)
    }
}

/// Writes the explanation of a refusal, cut between characters.
fn serialize_detail<S: Serializer>(detail: &str, to: S) -> Result<S::Ok, S::Error> {
    detail[..detail.floor_char_boundary(DETAIL_BYTES_MAX)].serialize(to)
}

impl Serialize for Refusal {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        self.tag().serialize(to)
    }
}

/// Writes each shred after its length.
pub(super) fn serialize_shreds<S: Serializer>(shreds: &[Bytes], to: S) -> Result<S::Ok, S::Error> {
    struct Blob<'a>(&'a [u8]);
    impl Serialize for Blob<'_> {
        fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
            to.serialize_bytes(self.0)
        }
    }
    to.collect_seq(shreds.iter().map(|shred| Blob(shred)))
}

fn read_slot(input: &mut Reader<'_>) -> Result<Slot, ReadError> {
    input.u64().map(Slot::new)
}

/// Reads a list of at most `count_max` items after its count.
fn read_list<T>(
    input: &mut Reader<'_>,
    count_max: u64,
    item: impl Fn(&mut Reader<'_>) -> Result<T, WireError>,
) -> Result<Vec<T>, WireError> {
    let count = input.u64()?;
    if count > count_max {
        Err(WireError::Count(count))
    } else {
        input.items(count, item)
    }
}

fn read_refusal(input: &mut Reader<'_>) -> Result<Refusal, WireError> {
    let tag = input.u32()?;
    Refusal::from_tag(tag).ok_or(WireError::Tag(tag))
}

fn read_text(input: &mut Reader<'_>) -> Result<String, WireError> {
    let count = input.u64()?;
    let length = usize::try_from(count).ok().filter(|length| *length <= DETAIL_BYTES_MAX);
    let bytes = input.bytes(length.ok_or(WireError::Count(count))?)?;
    String::from_utf8(bytes.to_vec()).map_err(|_| WireError::Text)
}

fn read_held(input: &mut Reader<'_>) -> Result<Held, ReadError> {
    Ok(Held {
        root: read_slot(input)?,
        highest: read_slot(input)?,
        lowest: read_slot(input)?,
    })
}

fn read_hello(input: &mut Reader<'_>) -> Result<Hello, WireError> {
    Ok(Hello {
        protocol: input.u16()?,
        genesis_hash: input.hash()?,
        shred_version: input.u16()?,
        held: read_held(input)?,
        role: match input.u32()? {
            0 => Role::Voting,
            1 => Role::Following,
            tag => return Err(WireError::Tag(tag)),
        },
    })
}

fn read_peer(input: &mut Reader<'_>) -> Result<PeerEntry, WireError> {
    let identity = input.pubkey()?;
    let ip = match input.u32()? {
        0 => IpAddr::from(input.array::<4>()?),
        1 => IpAddr::from(input.array::<16>()?),
        tag => return Err(WireError::Tag(tag)),
    };
    let address = SocketAddr::new(ip, input.u16()?);
    Ok(PeerEntry {
        identity,
        address,
        root: read_slot(input)?,
        highest: read_slot(input)?,
    })
}

/// Reads a block whose shreds share the buffer of their frame.
fn read_block(input: &mut Reader<'_>, frame: &Bytes) -> Result<StoredBlock, WireError> {
    let shred = |input: &mut Reader<'_>| match input.u64()? {
        length if length != DATA_SHRED_SIZE as u64 => Err(WireError::Shred(length)),
        _ => Ok(frame.slice_ref(input.bytes(DATA_SHRED_SIZE)?)),
    };
    Ok(StoredBlock {
        slot: read_slot(input)?,
        shreds: read_list(input, MAX_SHREDS_PER_SLOT.into(), shred)?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use rand::{Rng as _, RngCore as _, SeedableRng as _};
    use rand_chacha::ChaCha8Rng;
    use serde::Serialize;

    /// The messages with serde's derived encoding: bincode's output for them defines the layout.
    #[derive(Serialize)]
    enum Mirror {
        Hello {
            protocol: u16,
            genesis: [u8; 32],
            version: u16,
            held: [u64; 3],
            role: MirrorRole,
        },
        Refuse {
            why: u32,
            detail: String,
        },
        Ping([u64; 3]),
        Pong([u64; 3]),
        GetPeers,
        Peers(Vec<([u8; 32], SocketAddr, u64, u64)>),
        GetBlocks {
            id: u64,
            from: u64,
            count: u64,
        },
        Blocks {
            id: u64,
            blocks: Vec<(u64, Vec<Vec<u8>>)>,
            next: u64,
            more: bool,
        },
        Announce {
            slot: u64,
            block_id: Option<[u8; 32]>,
        },
        GetBlock {
            id: u64,
            slot: u64,
            block_id: [u8; 32],
        },
        NotHeld {
            id: u64,
            lowest: u64,
        },
    }

    #[derive(Serialize)]
    enum MirrorRole {
        Voting,
        Following,
    }

    fn mirror(message: &Message) -> Mirror {
        let three = |held: &Held| [held.root.get(), held.highest.get(), held.lowest.get()];
        match message {
            Message::Hello(hello) => Mirror::Hello {
                protocol: hello.protocol,
                genesis: hello.genesis_hash.to_bytes(),
                version: hello.shred_version,
                held: three(&hello.held),
                role: if hello.role == Role::Voting {
                    MirrorRole::Voting
                } else {
                    MirrorRole::Following
                },
            },
            Message::Refuse { why, detail } => Mirror::Refuse {
                why: why.tag(),
                detail: detail.clone(),
            },
            Message::Ping(held) => Mirror::Ping(three(held)),
            Message::Pong(held) => Mirror::Pong(three(held)),
            Message::GetPeers => Mirror::GetPeers,
            Message::Peers(peers) => {
                let four = |peer: &PeerEntry| {
                    (
                        peer.identity.to_bytes(),
                        peer.address,
                        peer.root.get(),
                        peer.highest.get(),
                    )
                };
                Mirror::Peers(peers.iter().map(four).collect())
            }
            Message::GetBlocks { id, from, count } => Mirror::GetBlocks {
                id: *id,
                from: from.get(),
                count: *count,
            },
            Message::Blocks { id, blocks, next, more } => {
                let plain = |block: &StoredBlock| {
                    (
                        block.slot.get(),
                        block.shreds.iter().map(|shred| shred.to_vec()).collect(),
                    )
                };
                let blocks = blocks.iter().map(plain).collect();
                Mirror::Blocks {
                    id: *id,
                    blocks,
                    next: next.get(),
                    more: *more,
                }
            }
            Message::Announce { slot, block_id } => Mirror::Announce {
                slot: slot.get(),
                block_id: block_id.map(|id| id.to_bytes()),
            },
            Message::GetBlock { id, slot, block_id } => Mirror::GetBlock {
                id: *id,
                slot: slot.get(),
                block_id: block_id.to_bytes(),
            },
            Message::NotHeld { id, lowest } => Mirror::NotHeld {
                id: *id,
                lowest: lowest.get(),
            },
        }
    }

    fn slot() -> impl Strategy<Value = Slot> {
        any::<u64>().prop_map(Slot::new)
    }

    fn hash() -> impl Strategy<Value = Hash> {
        any::<[u8; 32]>().prop_map(Hash::new_from_array)
    }

    fn held() -> impl Strategy<Value = Held> {
        (slot(), slot(), slot()).prop_map(|(root, highest, lowest)| Held { root, highest, lowest })
    }

    fn peer() -> impl Strategy<Value = PeerEntry> {
        let ip = prop_oneof![
            any::<[u8; 4]>().prop_map(IpAddr::from),
            any::<[u8; 16]>().prop_map(IpAddr::from)
        ];
        (any::<[u8; 32]>(), ip, any::<u16>(), slot(), slot()).prop_map(|(identity, ip, port, root, highest)| {
            let identity = Pubkey::new_from_array(identity);
            PeerEntry {
                identity,
                address: SocketAddr::new(ip, port),
                root,
                highest,
            }
        })
    }

    fn block() -> impl Strategy<Value = StoredBlock> {
        let shred = any::<u8>().prop_map(|byte| Bytes::from(vec![byte; DATA_SHRED_SIZE]));
        (slot(), prop::collection::vec(shred, 0..4)).prop_map(|(slot, shreds)| StoredBlock { slot, shreds })
    }

    fn message() -> impl Strategy<Value = Message> {
        let hello = (any::<u16>(), hash(), any::<u16>(), held(), any::<bool>());
        let hello = hello.prop_map(|(protocol, genesis_hash, shred_version, held, votes)| {
            let role = if votes { Role::Voting } else { Role::Following };
            Message::Hello(Hello {
                protocol,
                genesis_hash,
                shred_version,
                held,
                role,
            })
        });
        let refuse = (prop::sample::select(&Refusal::ALL[..]), "[a-zä]{0,99}");
        let blocks = (
            any::<u64>(),
            prop::collection::vec(block(), 0..5),
            slot(),
            any::<bool>(),
        );
        prop_oneof![
            hello,
            refuse.prop_map(|(why, detail)| Message::Refuse { why, detail }),
            held().prop_map(Message::Ping),
            held().prop_map(Message::Pong),
            Just(Message::GetPeers),
            prop::collection::vec(peer(), 0..=PEERS_MAX).prop_map(Message::Peers),
            (any::<u64>(), slot(), any::<u64>()).prop_map(|(id, from, count)| Message::GetBlocks { id, from, count }),
            blocks.prop_map(|(id, blocks, next, more)| Message::Blocks { id, blocks, next, more }),
            (slot(), prop::option::of(hash())).prop_map(|(slot, block_id)| Message::Announce { slot, block_id }),
            (any::<u64>(), slot(), hash()).prop_map(|(id, slot, block_id)| Message::GetBlock { id, slot, block_id }),
            (any::<u64>(), slot()).prop_map(|(id, lowest)| Message::NotHeld { id, lowest }),
        ]
    }

    proptest! {
        #[test]
        fn messages_round_trip_and_match_the_bincode_layout(message in message()) {
            let bytes = message.encode();
            prop_assert_eq!(&bytes[..], &bincode::serialize(&mirror(&message)).unwrap()[..]);
            prop_assert_eq!(Message::decode(&bytes), Ok(message));
        }

        #[test]
        fn truncated_message_is_rejected(message in message(), keep in 0.0..1.0) {
            let bytes = message.encode();
            let keep = (bytes.len() as f64 * keep) as usize;
            prop_assert_eq!(Message::decode(&bytes.slice(..keep)), Err(ReadError::Truncated.into()));
        }

        #[test]
        fn trailing_bytes_are_rejected(message in message(), tail in prop::collection::vec(any::<u8>(), 1..9)) {
            let bytes = [&message.encode()[..], &tail].concat();
            prop_assert_eq!(Message::decode(&bytes.into()), Err(ReadError::Trailing(tail.len()).into()));
        }

        #[test]
        fn changed_byte_never_decodes_to_the_same_message(message in message(), index: usize, change in 1..=255_u8) {
            let mut bytes = message.encode().to_vec();
            let index = index % bytes.len();
            bytes[index] ^= change;
            prop_assert_ne!(Message::decode(&bytes.into()), Ok(message));
        }
    }

    #[test]
    fn decoding_a_mutated_frame_allocates_no_more_than_its_length() {
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        let shreds = vec![Bytes::from(vec![1; DATA_SHRED_SIZE]); 3];
        let block = StoredBlock {
            slot: Slot::new(3),
            shreds,
        };
        let seeds = [
            Message::Blocks {
                id: 1,
                blocks: vec![block; 2],
                next: Slot::new(9),
                more: false,
            },
            Message::Refuse {
                why: Refusal::Busy,
                detail: "later".into(),
            },
            Message::Announce {
                slot: Slot::new(7),
                block_id: Some(Hash::default()),
            },
            Message::Ping(Held::default()),
        ];
        let seeds = seeds.map(|message| message.encode());
        for round in 0..1_000_000_u32 {
            let mut bytes = seeds[round as usize % seeds.len()].to_vec();
            if round % 8 == 7 {
                bytes.truncate(rng.gen_range(0..400));
                rng.fill_bytes(&mut bytes);
                if let Some(tag) = bytes.first_chunk_mut::<4>() {
                    *tag = (round % 12).to_le_bytes();
                }
            }
            for _ in 0..rng.gen_range(0..4) {
                // Mostly near the start, where the counts are.
                let end = if rng.gen_ratio(3, 4) {
                    bytes.len().min(40)
                } else {
                    bytes.len()
                };
                if end > 0 {
                    bytes[rng.gen_range(0..end)] = rng.r#gen();
                }
            }
            let length = bytes.len();
            if let Ok(Message::Blocks { blocks, .. }) = Message::decode(&bytes.into()) {
                let kept: usize = blocks.iter().map(|block| 48 + block.shreds.capacity() * 32).sum();
                assert!(kept <= 64 + length, "{length} bytes made {kept}");
            }
        }
    }

    #[test]
    fn oversized_counts_are_rejected_before_items_are_read() {
        let count = |tag: u32, before: &[u8], count: u64| {
            let bytes = [&tag.to_le_bytes(), before, &count.to_le_bytes()].concat();
            Message::decode(&bytes.into())
        };
        assert_eq!(count(5, &[], 65), Err(WireError::Count(65)));
        assert_eq!(count(5, &[], 64), Err(ReadError::Truncated.into()));
        assert_eq!(count(7, &[0; 8], 101), Err(WireError::Count(101)));
        assert_eq!(count(1, &[0; 4], 257), Err(WireError::Count(257)));
        assert_eq!(count(1, &[0; 4], u64::MAX), Err(WireError::Count(u64::MAX)));
        assert_eq!(
            Message::decode(&Bytes::from_static(&[11, 0, 0, 0])),
            Err(WireError::Tag(11))
        );
    }

    #[test]
    fn refusal_detail_is_truncated_at_a_character_boundary() {
        let message = Message::Refuse {
            why: Refusal::Malformed,
            detail: "ä".repeat(200),
        };
        let back = Message::decode(&message.encode()).unwrap();
        assert!(matches!(back, Message::Refuse { detail, .. } if detail == "ä".repeat(128)));
    }

    #[test]
    fn refusal_names_are_unique_and_tags_round_trip() {
        let names: std::collections::BTreeSet<_> = Refusal::ALL.iter().map(|why| why.name()).collect();
        assert_eq!(names.len(), Refusal::COUNT);
        assert!(
            Refusal::ALL
                .iter()
                .all(|why| Refusal::from_tag(why.tag()) == Some(*why))
        );
        assert_eq!(Refusal::from_tag(Refusal::COUNT as u32), None);
    }
}
