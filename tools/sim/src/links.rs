//! The links of bulk sync: reliable, ordered, and cut when either machine dies.

use std::collections::BTreeMap;
use sundog_turbine::sync::{LinkId, Message};
use sundog_types::Now;

/// How a machine misbehaves towards nodes that fetch blocks from it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SyncFault {
    /// It accepts links and never answers.
    Silent,
    /// It serves blocks with one wrong byte.
    Forges,
    /// It omits the last block from what it serves.
    CutsOff,
    /// It claims to be a thousand slots further than it is.
    Boasts,
}

/// One end of a link.
#[derive(Clone, Copy, Debug)]
struct End {
    host: usize,
    other: LinkId,
    /// When the data sent last from this end arrives.
    arrives: Now,
}

/// All open links.
#[derive(Debug, Default)]
pub(super) struct Links {
    made: u64,
    ends: BTreeMap<LinkId, End>,
}

/// An end that something arrives at: its machine, its number, and when.
pub(super) type Arrival = (usize, LinkId, Now);

impl Links {
    /// Opens a link between two machines. Returns the numbers of the two ends, in the same order.
    pub(super) fn open(&mut self, now: Now, hosts: [usize; 2]) -> [LinkId; 2] {
        let ends = [self.made, self.made + 1].map(LinkId::new);
        self.made += 2;
        for (place, host) in hosts.into_iter().enumerate() {
            self.ends.insert(ends[place], End { host, other: ends[1 - place], arrives: now });
        }
        ends
    }

    /// Sends data that is due at the other end at `due`. It arrives there then or later, since nothing overtakes earlier
    /// data.
    pub(super) fn send(&mut self, from: LinkId, due: Now) -> Option<Arrival> {
        let end = self.ends.get_mut(&from)?;
        end.arrives = end.arrives.max(due);
        let (other, arrives) = (end.other, end.arrives);
        Some((self.ends.get(&other)?.host, other, arrives))
    }

    /// Cuts a link. Returns when each end learns of it.
    pub(super) fn close(&mut self, link: LinkId, due: Now) -> Vec<Arrival> {
        let Some(far) = self.send(link, due) else { return Vec::new() };
        let near = self.ends.remove(&link).map(|near| (near.host, link, far.2));
        self.ends.remove(&far.1);
        [far].into_iter().chain(near).collect()
    }

    /// One end of each link whose two machines satisfy `pair`.
    pub(super) fn between(&self, mut pair: impl FnMut(&[usize; 2]) -> bool) -> Vec<LinkId> {
        let ends = self.ends.iter().filter(|(link, end)| **link < end.other);
        let of_pair = ends.filter(|(_, end)| self.ends.get(&end.other).is_some_and(|far| pair(&[end.host, far.host])));
        of_pair.map(|(link, _)| *link).collect()
    }

    /// The links of a machine.
    pub(super) fn of(&self, host: usize) -> Vec<LinkId> {
        self.ends.iter().filter(|(_, end)| end.host == host).map(|(link, _)| *link).collect()
    }
}

impl SyncFault {
    /// The frame that is sent instead of this one, if any.
    pub(super) fn tamper(self, frame: bytes::Bytes) -> Option<bytes::Bytes> {
        let Ok(mut message) = Message::decode(&frame) else { return Some(frame) };
        match (self, &mut message) {
            (Self::Silent, _) => return None,
            (Self::Forges, Message::Blocks { blocks, .. }) => {
                for shred in blocks.iter_mut().flat_map(|block| block.shreds.last_mut()) {
                    let mut bytes = shred.to_vec();
                    bytes[100] ^= 1;
                    *shred = bytes.into();
                }
            }
            (Self::CutsOff, Message::Blocks { blocks, more: false, .. }) => {
                blocks.pop();
            }
            (Self::Boasts, Message::Hello(hello)) => boast(&mut hello.held),
            (Self::Boasts, Message::Ping(held) | Message::Pong(held)) => boast(held),
            _ => return Some(frame),
        }
        Some(message.encode())
    }
}

fn boast(held: &mut sundog_turbine::sync::Held) {
    held.root = held.root.saturating_add(1_000);
    held.highest = held.highest.saturating_add(1_000);
}
