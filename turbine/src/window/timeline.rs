//! When, how and from whom each shred of a slot arrived. This is for people who trace a block, and no decision depends
//! on it.
//!
//! The ledger stores a [`ShredTimeline`] as a version byte, a header, a table of senders and a list of arrivals.
//! Numbers are varints, so an arrival takes about 7 bytes. An optional number is stored as 0 for `None`, or as its
//! value plus one.

use crate::sender::Sender;
use std::net::{IpAddr, SocketAddr};
use sundog_types::{
    Pubkey, Slot,
    compact::CompactSort,
    read::{ReadError, Reader, write_varint},
    shred::Kind,
};

/// The most arrivals that one timeline lists; others are only counted. Enough for 64 FEC sets with their coding shreds,
/// the size of blocks on the public network.
pub(crate) const ARRIVALS_MAX: usize = 4_096;
/// The version of the encoding.
const VERSION: u8 = 1;

/// How a shred reached this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ArrivalPath {
    /// Made by this node as leader.
    Own,
    /// Through Turbine.
    Turbine {
        /// Our distance from the root of the shred's tree.
        layer: u8,
        /// The node that sent it to us.
        from: Sender,
    },
    /// In response to our repair request.
    Repair { from: Pubkey },
    /// By erasure decoding.
    Recovered,
    /// Read from this node's ledger.
    Stored,
    /// Through bulk sync, from the peer that served the block.
    Synced { from: Pubkey },
}

/// A shred that the window accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Arrival {
    /// Milliseconds since [`ShredTimeline::first_unix_ms`], at most `u32::MAX`.
    pub at_ms: u32,
    /// Whether it is a data or a coding shred.
    pub kind: Kind,
    /// Its index among the shreds of its kind in the slot.
    pub index: u32,
    /// How it arrived.
    pub how: ArrivalPath,
}

/// How the shreds of a slot arrived, in order of arrival.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShredTimeline {
    pub slot: Slot,
    /// Its parent slot, if a data shred named it.
    pub parent: Option<Slot>,
    pub leader: Pubkey,
    /// When the first shred arrived, in milliseconds since the Unix epoch by this node's clock.
    pub first_unix_ms: u64,
    /// When all data shreds were here, in milliseconds since the first shred. `None`: not yet.
    pub complete_ms: Option<u32>,
    /// The first `ARRIVALS_MAX` shreds that were accepted.
    pub arrivals: Vec<Arrival>,
    /// How many more shreds were accepted.
    pub left_out: u32,
}

/// Why bytes are not a timeline.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ShredTimelineError {
    /// The bytes cannot be read.
    #[error("the timeline is damaged: {0}; try a later slot")]
    Read(#[from] ReadError),
    /// The version of the encoding is not known.
    #[error("unknown timeline encoding {0}; read it with the version that wrote it")]
    Version(u8),
    /// It contains a number, tag or reference that no timeline has.
    #[error("the timeline is damaged; try a later slot")]
    Malformed,
}

impl ShredTimeline {
    /// Encodes it for the ledger. Arrivals beyond `ARRIVALS_MAX` are only counted.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let arrivals = &self.arrivals[..self.arrivals.len().min(ARRIVALS_MAX)];
        let left_out = self
            .left_out
            .saturating_add((self.arrivals.len() - arrivals.len()) as u32);

        let mut senders: Vec<Sender> = arrivals.iter().filter_map(|arrival| arrival.how.sender()).collect();
        senders.compact_sort();
        senders.dedup();

        let mut out = vec![VERSION];
        write_varint(self.slot.get(), &mut out);
        write_varint(self.parent.map_or(0, |parent| parent.get().saturating_add(1)), &mut out);
        out.extend_from_slice(self.leader.as_ref());
        write_varint(self.first_unix_ms, &mut out);
        write_varint(self.complete_ms.map_or(0, |ms| u64::from(ms) + 1), &mut out);
        write_varint(left_out.into(), &mut out);

        write_varint(senders.len() as u64, &mut out);
        for sender in &senders {
            write_sender(&mut out, sender);
        }

        write_varint(arrivals.len() as u64, &mut out);
        let index_of = |sender| senders.binary_search(&sender).expect("every sender is in the table");
        for arrival in arrivals {
            write_arrival(&mut out, arrival, index_of);
        }
        out
    }

    /// Decodes what [`ShredTimeline::encode`] wrote.
    ///
    /// # Errors
    /// What is wrong with the bytes.
    pub fn decode(bytes: &[u8]) -> Result<Self, ShredTimelineError> {
        let mut reader = Reader::new(bytes);
        let input = &mut reader;
        let version = input.u8()?;
        if version != VERSION {
            return Err(ShredTimelineError::Version(version));
        }

        let slot = Slot::new(input.varint(64)?);
        let parent = input.varint(64)?.checked_sub(1).map(Slot::new);
        let leader = input.pubkey()?;
        let first_unix_ms = input.varint(64)?;
        let complete_ms = input.varint(64)?.checked_sub(1).map(to_u32).transpose()?;
        let left_out = to_u32(input.varint(64)?)?;

        let senders = read_list(input, read_sender)?;
        let arrivals = read_list(input, |input| read_arrival(input, &senders))?;
        reader.finish()?;
        Ok(Self {
            slot,
            parent,
            leader,
            first_unix_ms,
            complete_ms,
            arrivals,
            left_out,
        })
    }
}

impl ArrivalPath {
    /// Its name, as one word.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        ["own", "turbine", "repair", "recovered", "stored", "synced"][self.tag() as usize]
    }

    /// Who sent it, if it came from outside.
    #[must_use]
    pub const fn sender(&self) -> Option<Sender> {
        match *self {
            Self::Turbine { from, .. } => Some(from),
            Self::Repair { from } | Self::Synced { from } => Some(Sender::Peer(from)),
            Self::Own | Self::Recovered | Self::Stored => None,
        }
    }

    /// Fills in our layer, which is known only once the shred's tree has been computed.
    pub(crate) const fn in_layer(self, layer: u8) -> Self {
        if let Self::Turbine { from, .. } = self {
            Self::Turbine { layer, from }
        } else {
            self
        }
    }

    /// Its tag in the encoding.
    const fn tag(&self) -> u8 {
        match self {
            Self::Own => 0,
            Self::Turbine { .. } => 1,
            Self::Repair { .. } => 2,
            Self::Recovered => 3,
            Self::Stored => 4,
            Self::Synced { .. } => 5,
        }
    }
}

/// Writes an arrival. `index_of` finds its sender in the table. The lowest bit of the shred's index holds its kind.
pub(crate) fn write_arrival(out: &mut Vec<u8>, arrival: &Arrival, index_of: impl FnOnce(Sender) -> usize) {
    write_varint(arrival.at_ms.into(), out);
    let index_and_kind = (u64::from(arrival.index) << 1) | u64::from(arrival.kind == Kind::Code);
    write_varint(index_and_kind, out);
    out.push(arrival.how.tag());
    if let ArrivalPath::Turbine { layer, .. } = arrival.how {
        out.push(layer);
    }
    if let Some(sender) = arrival.how.sender() {
        write_varint(index_of(sender) as u64, out);
    }
}

/// Writes a tag, which is 0 for an identity or else the IP version, and then the sender.
fn write_sender(out: &mut Vec<u8>, sender: &Sender) {
    match sender {
        Sender::Peer(key) => {
            out.push(0);
            out.extend_from_slice(key.as_ref());
        }
        Sender::Address(address) => {
            match address.ip() {
                IpAddr::V4(ip) => out.extend([&[4][..], &ip.octets()].concat()),
                IpAddr::V6(ip) => out.extend([&[6][..], &ip.octets()].concat()),
            }
            out.extend_from_slice(&address.port().to_le_bytes());
        }
    }
}

fn to_u32(number: u64) -> Result<u32, ShredTimelineError> {
    u32::try_from(number).map_err(|_| ShredTimelineError::Malformed)
}

fn read_sender(input: &mut Reader<'_>) -> Result<Sender, ShredTimelineError> {
    let ip = match input.u8()? {
        0 => return Ok(Sender::Peer(input.pubkey()?)),
        4 => IpAddr::from(input.array::<4>()?),
        6 => IpAddr::from(input.array::<16>()?),
        _ => return Err(ShredTimelineError::Malformed),
    };
    Ok(Sender::Address(SocketAddr::new(ip, input.u16()?)))
}

/// Reads a list after its length.
fn read_list<T>(
    input: &mut Reader<'_>,
    item: impl FnMut(&mut Reader<'_>) -> Result<T, ShredTimelineError>,
) -> Result<Vec<T>, ShredTimelineError> {
    let count = input.varint(64)?;
    if count > ARRIVALS_MAX as u64 {
        return Err(ShredTimelineError::Malformed);
    }
    input.items(count, item)
}

/// Reads what [`write_arrival`] wrote.
pub(crate) fn read_arrival(input: &mut Reader<'_>, senders: &[Sender]) -> Result<Arrival, ShredTimelineError> {
    let at_ms = to_u32(input.varint(64)?)?;
    let index_and_kind = input.varint(64)?;
    let kind = if index_and_kind & 1 == 0 {
        Kind::Data
    } else {
        Kind::Code
    };
    let index = to_u32(index_and_kind >> 1)?;

    let how = match input.u8()? {
        0 => ArrivalPath::Own,
        1 => ArrivalPath::Turbine {
            layer: input.u8()?,
            from: look_up_sender(input, senders)?,
        },
        2 => ArrivalPath::Repair {
            from: look_up_peer(input, senders)?,
        },
        3 => ArrivalPath::Recovered,
        4 => ArrivalPath::Stored,
        5 => ArrivalPath::Synced {
            from: look_up_peer(input, senders)?,
        },
        _ => return Err(ShredTimelineError::Malformed),
    };
    Ok(Arrival {
        at_ms,
        kind,
        index,
        how,
    })
}

/// Reads a reference to the table of senders.
fn look_up_sender(input: &mut Reader<'_>, senders: &[Sender]) -> Result<Sender, ShredTimelineError> {
    let position = usize::try_from(input.varint(64)?).map_err(|_| ShredTimelineError::Malformed)?;
    senders.get(position).copied().ok_or(ShredTimelineError::Malformed)
}

fn look_up_peer(input: &mut Reader<'_>, senders: &[Sender]) -> Result<Pubkey, ShredTimelineError> {
    let Sender::Peer(key) = look_up_sender(input, senders)? else {
        return Err(ShredTimelineError::Malformed);
    };
    Ok(key)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn sender() -> impl Strategy<Value = Sender> {
        prop_oneof![
            any::<[u8; 32]>().prop_map(|key| Sender::Peer(key.into())),
            any::<([u8; 4], u16)>().prop_map(|(ip, port)| Sender::Address((ip, port).into())),
            any::<([u8; 16], u16)>().prop_map(|(ip, port)| Sender::Address((ip, port).into())),
        ]
    }

    fn how() -> impl Strategy<Value = ArrivalPath> {
        let key = any::<[u8; 32]>().prop_map(Pubkey::from);
        prop_oneof![
            Just(ArrivalPath::Own),
            (any::<u8>(), sender()).prop_map(|(layer, from)| ArrivalPath::Turbine { layer, from }),
            key.clone().prop_map(|from| ArrivalPath::Repair { from }),
            Just(ArrivalPath::Recovered),
            Just(ArrivalPath::Stored),
            key.prop_map(|from| ArrivalPath::Synced { from }),
        ]
    }

    prop_compose! {
        fn arrival()(at_ms: u32, code: bool, index: u32, how in how()) -> Arrival {
            Arrival { at_ms, kind: if code { Kind::Code } else { Kind::Data }, index, how }
        }
    }

    prop_compose! {
        fn timeline()(
            slot: u64,
            parent in prop::option::of(0..u64::MAX),
            leader: [u8; 32],
            first_unix_ms: u64,
            complete_ms: Option<u32>,
            arrivals in prop::collection::vec(arrival(), 0..40),
            left_out: u32,
        ) -> ShredTimeline {
            let parent = parent.map(Slot::new);
            ShredTimeline {
                slot: Slot::new(slot), parent, leader: leader.into(), first_unix_ms, complete_ms, arrivals, left_out
            }
        }
    }

    #[test]
    fn arrivals_beyond_the_limit_are_only_counted() {
        let one = Arrival {
            at_ms: 5,
            kind: Kind::Data,
            index: 3,
            how: ArrivalPath::Own,
        };
        let full = ShredTimeline {
            slot: Slot::new(9),
            parent: Some(Slot::new(8)),
            leader: Pubkey::default(),
            first_unix_ms: 1_700_000_000_000,
            complete_ms: Some(400),
            arrivals: vec![one; ARRIVALS_MAX + 10],
            left_out: 1,
        };
        let bytes = full.encode();
        assert!(bytes.len() < 8 * ARRIVALS_MAX);
        let read = ShredTimeline::decode(&bytes).expect("its own bytes");
        assert_eq!((read.arrivals.len(), read.left_out), (ARRIVALS_MAX, 11));
    }

    proptest! {
        #[test]
        fn timeline_round_trips(timeline in timeline()) {
            let bytes = timeline.encode();
            let mut longer = bytes.clone();
            longer.push(0);
            prop_assert_eq!(ShredTimeline::decode(&bytes), Ok(timeline));
            prop_assert_eq!(ShredTimeline::decode(&longer), Err(ReadError::Trailing(1).into()));
        }

        #[test]
        fn truncated_timeline_is_rejected(timeline in timeline(), keep in any::<prop::sample::Index>()) {
            let bytes = timeline.encode();
            prop_assert!(ShredTimeline::decode(&bytes[..keep.index(bytes.len())]).is_err());
        }

        #[test]
        fn decoder_never_panics(
            timeline in timeline(),
            position in any::<prop::sample::Index>(),
            byte: u8,
            noise in prop::collection::vec(any::<u8>(), 0..200),
        ) {
            let mut bytes = timeline.encode();
            let position = position.index(bytes.len());
            bytes[position] = byte;
            let _ = ShredTimeline::decode(&bytes);
            let _ = ShredTimeline::decode(&noise);
        }
    }
}
