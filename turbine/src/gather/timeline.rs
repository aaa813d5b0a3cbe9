//! How the shreds of a slot arrived: when, in which way, and from whom. For people who trace a block through the
//! network; the node decides nothing by it.
//!
//! A [`Timeline`] is kept in the ledger as its [`Timeline::encode`] bytes: a version byte, the slot's facts, a table
//! of senders, and the arrivals with variable-length numbers (7 bits in a byte, low first): some 7 bytes each.

use crate::sender::Sender;
use std::net::{IpAddr, SocketAddr};
use sundog_types::{
    Pubkey, Slot,
    read::{ReadError, Reader, write_varint},
    shred::Kind,
};

/// The most arrivals that one timeline lists; others are only counted. Enough for 64 FEC sets with their code shreds,
/// the size of blocks on the public network.
pub const ARRIVALS_MAX: usize = 4_096;
/// The version of the encoding.
const VERSION: u8 = 1;

/// How a shred reached this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum How {
    /// Made by this node as leader.
    Own,
    /// Through Turbine.
    Turbine {
        /// This node's place in the shred's tree: 0 for the root, otherwise the number of hops from it.
        layer: u8,
        /// Who passed it on.
        from: Sender,
    },
    /// As a peer's answer to a repair request.
    Repair { from: Pubkey },
    /// By erasure decoding.
    Recovered,
    /// Read from this node's ledger.
    Stored,
    /// Through bulk sync, from the peer that served the block.
    Synced { from: Pubkey },
}

/// A shred that was taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Arrival {
    /// Milliseconds since [`Timeline::first_unix_ms`], at most `u32::MAX`.
    pub at_ms: u32,
    /// Whether it is a data or a code shred.
    pub kind: Kind,
    /// Its index among the shreds of its kind in the slot.
    pub index: u32,
    /// How it arrived.
    pub how: How,
}

/// How the shreds of a slot arrived, in order of arrival.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Timeline {
    pub slot: Slot,
    /// Its parent slot, if a data shred named it.
    pub parent: Option<Slot>,
    pub leader: Pubkey,
    /// When the first shred arrived, in milliseconds since the Unix epoch by this node's clock.
    pub first_unix_ms: u64,
    /// When all data shreds were here, in milliseconds since the first shred. `None`: not yet.
    pub complete_ms: Option<u32>,
    /// The first [`ARRIVALS_MAX`] shreds that were taken.
    pub arrivals: Vec<Arrival>,
    /// How many more shreds were taken.
    pub left_out: u32,
}

/// Why bytes are not a timeline.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TimelineError {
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

impl Timeline {
    /// Encodes it for the ledger. Arrivals beyond [`ARRIVALS_MAX`] are only counted.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let arrivals = &self.arrivals[..self.arrivals.len().min(ARRIVALS_MAX)];
        let left_out = self.left_out.saturating_add((self.arrivals.len() - arrivals.len()) as u32);
        let mut senders: Vec<Sender> = arrivals.iter().filter_map(|arrival| arrival.how.sender()).collect();
        senders.sort_unstable();
        senders.dedup();
        let mut out = vec![VERSION];
        write_varint(self.slot.get(), &mut out);
        write_varint(self.parent.map_or(0, |parent| parent.get().saturating_add(1)), &mut out);
        out.extend_from_slice(self.leader.as_ref());
        write_varint(self.first_unix_ms, &mut out);
        write_varint(self.complete_ms.map_or(0, |ms| u64::from(ms) + 1), &mut out);
        write_varint(left_out.into(), &mut out);
        write_varint(senders.len() as u64, &mut out);
        senders.iter().for_each(|sender| put_sender(&mut out, sender));
        write_varint(arrivals.len() as u64, &mut out);
        let place = |sender| senders.binary_search(&sender).expect("every sender is in the table");
        arrivals.iter().for_each(|arrival| put_arrival(&mut out, arrival, place));
        out
    }

    /// Decodes what [`Timeline::encode`] wrote.
    ///
    /// # Errors
    /// What is wrong with the bytes.
    pub fn decode(bytes: &[u8]) -> Result<Self, TimelineError> {
        let mut reader = Reader::new(bytes);
        let input = &mut reader;
        let version = input.u8()?;
        if version != VERSION {
            return Err(TimelineError::Version(version));
        }
        let slot = Slot::new(input.varint(64)?);
        let parent = input.varint(64)?.checked_sub(1).map(Slot::new);
        let leader = input.pubkey()?;
        let first_unix_ms = input.varint(64)?;
        let complete_ms = input.varint(64)?.checked_sub(1).map(small).transpose()?;
        let left_out = small(input.varint(64)?)?;
        let senders = read_list(input, read_sender)?;
        let arrivals = read_list(input, |input| read_arrival(input, &senders))?;
        reader.finish()?;
        Ok(Self { slot, parent, leader, first_unix_ms, complete_ms, arrivals, left_out })
    }
}

impl How {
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

    /// The same way, for a shred in whose tree this node is in this layer.
    pub(crate) const fn in_layer(self, layer: u8) -> Self {
        if let Self::Turbine { from, .. } = self { Self::Turbine { layer, from } } else { self }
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

/// Writes an arrival whose sender has this place in the table.
pub(crate) fn put_arrival(out: &mut Vec<u8>, arrival: &Arrival, place: impl FnOnce(Sender) -> usize) {
    write_varint(arrival.at_ms.into(), out);
    write_varint(u64::from(arrival.index) << 1 | u64::from(arrival.kind == Kind::Code), out);
    out.push(arrival.how.tag());
    if let How::Turbine { layer, .. } = arrival.how {
        out.push(layer);
    }
    if let Some(sender) = arrival.how.sender() {
        write_varint(place(sender) as u64, out);
    }
}

fn put_sender(out: &mut Vec<u8>, sender: &Sender) {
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

fn small(number: u64) -> Result<u32, TimelineError> {
    u32::try_from(number).map_err(|_| TimelineError::Malformed)
}

fn read_sender(input: &mut Reader<'_>) -> Result<Sender, TimelineError> {
    let ip = match input.u8()? {
        0 => return Ok(Sender::Peer(input.pubkey()?)),
        4 => IpAddr::from(input.array::<4>()?),
        6 => IpAddr::from(input.array::<16>()?),
        _ => return Err(TimelineError::Malformed),
    };
    Ok(Sender::Address(SocketAddr::new(ip, input.u16()?)))
}

/// Reads a list after its length.
fn read_list<T>(
    input: &mut Reader<'_>,
    item: impl FnMut(&mut Reader<'_>) -> Result<T, TimelineError>,
) -> Result<Vec<T>, TimelineError> {
    let count = input.varint(64)?;
    if count > ARRIVALS_MAX as u64 { Err(TimelineError::Malformed) } else { input.items(count, item) }
}

/// Reads what [`put_arrival`] wrote.
pub(crate) fn read_arrival(input: &mut Reader<'_>, senders: &[Sender]) -> Result<Arrival, TimelineError> {
    let at_ms = small(input.varint(64)?)?;
    let place = input.varint(64)?;
    let kind = if place & 1 == 0 { Kind::Data } else { Kind::Code };
    let index = small(place >> 1)?;
    let how = match input.u8()? {
        0 => How::Own,
        1 => How::Turbine { layer: input.u8()?, from: read_known(input, senders)? },
        2 => How::Repair { from: read_known_peer(input, senders)? },
        3 => How::Recovered,
        4 => How::Stored,
        5 => How::Synced { from: read_known_peer(input, senders)? },
        _ => return Err(TimelineError::Malformed),
    };
    Ok(Arrival { at_ms, kind, index, how })
}

/// Reads a reference to the table of senders.
fn read_known(input: &mut Reader<'_>, senders: &[Sender]) -> Result<Sender, TimelineError> {
    let place = usize::try_from(input.varint(64)?).map_err(|_| TimelineError::Malformed)?;
    senders.get(place).copied().ok_or(TimelineError::Malformed)
}

fn read_known_peer(input: &mut Reader<'_>, senders: &[Sender]) -> Result<Pubkey, TimelineError> {
    let Sender::Peer(key) = read_known(input, senders)? else { return Err(TimelineError::Malformed) };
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

    fn how() -> impl Strategy<Value = How> {
        let key = any::<[u8; 32]>().prop_map(Pubkey::from);
        prop_oneof![
            Just(How::Own),
            (any::<u8>(), sender()).prop_map(|(layer, from)| How::Turbine { layer, from }),
            key.clone().prop_map(|from| How::Repair { from }),
            Just(How::Recovered),
            Just(How::Stored),
            key.prop_map(|from| How::Synced { from }),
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
        ) -> Timeline {
            let parent = parent.map(Slot::new);
            Timeline {
                slot: Slot::new(slot), parent, leader: leader.into(), first_unix_ms, complete_ms, arrivals, left_out
            }
        }
    }

    #[test]
    fn what_does_not_fit_is_counted() {
        let one = Arrival { at_ms: 5, kind: Kind::Data, index: 3, how: How::Own };
        let full = Timeline {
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
        let read = Timeline::decode(&bytes).expect("its own bytes");
        assert_eq!((read.arrivals.len(), read.left_out), (ARRIVALS_MAX, 11));
    }

    proptest! {
        #[test]
        fn bytes_lead_back_to_the_timeline(timeline in timeline()) {
            let bytes = timeline.encode();
            let mut longer = bytes.clone();
            longer.push(0);
            prop_assert_eq!(Timeline::decode(&bytes), Ok(timeline));
            prop_assert_eq!(Timeline::decode(&longer), Err(ReadError::Trailing(1).into()));
        }

        #[test]
        fn a_cut_timeline_is_refused(timeline in timeline(), keep in any::<prop::sample::Index>()) {
            let bytes = timeline.encode();
            prop_assert!(Timeline::decode(&bytes[..keep.index(bytes.len())]).is_err());
        }

        #[test]
        fn no_bytes_make_the_decoder_panic(
            timeline in timeline(),
            place in any::<prop::sample::Index>(),
            byte: u8,
            noise in prop::collection::vec(any::<u8>(), 0..200),
        ) {
            let mut bytes = timeline.encode();
            let place = place.index(bytes.len());
            bytes[place] = byte;
            let _ = Timeline::decode(&bytes);
            let _ = Timeline::decode(&noise);
        }
    }
}
