//! Requests to peers that are not fully answered yet.

use super::{
    StoredBlock,
    config::{FRAME_BYTES_AIM, RANGE_SLOTS_MAX, SyncConfig},
    context::Context,
    links::Source,
    ports::LinkId,
    refusal::Refusal,
    wire::{Held, Message},
};
use crate::small_map::SmallMap;
use std::{collections::BTreeSet, time::Duration};
use sundog_types::{
    Hash, Now, Pubkey, Slot,
    compact::CompactCollect,
    shred::{MAX_SHREDS_PER_SLOT, variant::DATA_SHRED_SIZE},
};

/// The most bytes that the shreds of one block can have.
pub(crate) const BLOCK_BYTES_MAX: usize = MAX_SHREDS_PER_SLOT as usize * DATA_SHRED_SIZE;
/// How long all parts of an answer may take together, in multiples of the time allowed for one part. Shorter than a
/// stall.
const PARTS_TIMES: u32 = 3;
/// The fewest bytes of blocks in a part that is not the last, so that no peer can answer in a trickle.
const PART_BYTES_MIN: usize = FRAME_BYTES_AIM / 4;

/// A block by its slot and id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct BlockKey {
    pub(crate) slot: Slot,
    pub(crate) id: Hash,
}

/// What a request is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// The span `from..end`.
    Range { from: Slot, end: Slot },
    /// A single block that the node wants.
    Want(BlockKey),
    /// The parent that a block names which does not link to what was released.
    Dispute(BlockKey),
}

/// A request under way, and the parts of its answer that have arrived.
#[derive(Clone, Debug)]
pub(crate) struct Request {
    pub(crate) link: LinkId,
    pub(crate) peer: Pubkey,
    pub(crate) purpose: Purpose,
    /// The root that the peer claimed when it was asked.
    pub(crate) root: Slot,
    pub(crate) blocks: Vec<StoredBlock>,
    pub(crate) bytes: usize,
    next_part: Now,
    last_part: Now,
}

impl Request {
    fn deadline(&self) -> Now {
        self.next_part.min(self.last_part)
    }
}

/// All requests under way, by id. Limited by the number of links and of requests per link.
#[derive(Debug)]
pub(crate) struct Requests {
    patience: Duration,
    answer_bytes: usize,
    bytes_max: usize,
    last_id: u64,
    /// Bytes of blocks that arrived earlier and are still held.
    pub(crate) elsewhere: usize,
    pub(crate) open: SmallMap<u64, Request>,
}

impl Requests {
    pub(crate) fn new(config: &SyncConfig) -> Self {
        let SyncConfig {
            answer_timeout,
            answer_bytes,
            bytes_max,
            ..
        } = *config;
        Self {
            patience: answer_timeout,
            answer_bytes,
            bytes_max,
            last_id: 0,
            elsewhere: 0,
            open: SmallMap::default(),
        }
    }

    /// Sends a request, and returns its id.
    pub(super) fn send(&mut self, cx: &mut Context, source: Source, purpose: Purpose) -> u64 {
        self.last_id += 1;
        let id = self.last_id;
        self.start(cx.now, id, source, purpose);

        let message = match purpose {
            Purpose::Range { from, end } => Message::GetBlocks {
                id,
                from,
                count: end.get() - from.get(),
            },
            Purpose::Want(BlockKey { slot, id: block_id }) | Purpose::Dispute(BlockKey { slot, id: block_id }) => {
                Message::GetBlock { id, slot, block_id }
            }
        };
        cx.send(source.link, &message);
        id
    }

    fn start(&mut self, now: Now, id: u64, source: Source, purpose: Purpose) {
        let Source {
            link,
            peer,
            held: Held { root, .. },
        } = source;
        let (next_part, last_part) = (now.after(self.patience), now.after(self.patience * PARTS_TIMES));
        let (blocks, bytes) = (Vec::new(), 0);
        self.open.insert(
            id,
            Request {
                link,
                peer,
                purpose,
                root,
                blocks,
                bytes,
                next_part,
                last_part,
            },
        );
    }

    pub(crate) fn on(&self, link: LinkId) -> usize {
        self.open.values().filter(|request| request.link == link).count()
    }

    /// Bytes of blocks that have arrived or must be expected.
    pub(crate) fn bytes(&self) -> usize {
        let expected = |request: &Request| match request.purpose {
            Purpose::Range { .. } => request.bytes.max(self.answer_bytes),
            Purpose::Want(..) | Purpose::Dispute(..) => request.bytes,
        };
        self.open.values().map(expected).sum()
    }

    /// Takes a part of an answer. Returns the whole answer with the last part.
    pub(crate) fn part(
        &mut self,
        now: Now,
        id: u64,
        blocks: Vec<StoredBlock>,
        more: bool,
    ) -> Result<Option<Request>, Refusal> {
        let held = self.bytes() + self.elsewhere;
        let request = self.open.get_mut(&id).ok_or(Refusal::Unexpected)?;
        let shreds: usize = blocks.iter().map(|block| block.shreds.len()).sum();
        if more && shreds * DATA_SHRED_SIZE < PART_BYTES_MIN {
            return Err(Refusal::Malformed);
        }
        for mut block in blocks {
            request.bytes += block.shreds.len() * DATA_SHRED_SIZE;
            match request.blocks.last_mut().filter(|last| last.slot == block.slot) {
                Some(last) => last.shreds.append(&mut block.shreds),
                None => request.blocks.push(block),
            }
        }
        let largest = request.blocks.iter().map(|block| block.shreds.len()).max().unwrap_or(0);
        if request.blocks.len() as u64 > RANGE_SLOTS_MAX || largest > MAX_SHREDS_PER_SLOT as usize {
            return Err(Refusal::Malformed);
        }
        if request.bytes > self.answer_bytes + BLOCK_BYTES_MAX || held > self.bytes_max + 2 * BLOCK_BYTES_MAX {
            return Err(Refusal::FrameTooLarge);
        }
        request.next_part = now.after(self.patience);
        Ok(if more { None } else { self.open.remove(&id) })
    }

    pub(crate) fn link(&self, id: u64) -> Option<LinkId> {
        self.open.get(&id).map(|request| request.link)
    }

    /// Removes all requests of a link that is gone.
    pub(crate) fn gone(&mut self, link: LinkId) -> Vec<(u64, Request)> {
        self.open.remove_if(|_, open| open.link == link)
    }

    /// Links on which an answer is overdue.
    pub(crate) fn late(&self, now: Now) -> BTreeSet<LinkId> {
        self.open
            .values()
            .filter(|open| now.reached(open.deadline()))
            .map(|open| open.link)
            .collect_set()
    }

    pub(crate) fn deadline(&self) -> Option<Now> {
        self.open.values().map(Request::deadline).min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sync::Role;
    use bytes::Bytes;

    fn requests(answer_bytes: usize) -> (Requests, Now) {
        let config = SyncConfig::new(Hash::default(), 7, Role::Voting);
        let mut requests = Requests::new(&SyncConfig {
            answer_bytes,
            bytes_max: answer_bytes,
            ..config
        });
        let now = Now { mono_us: 0, unix_ms: 0 };
        let held = Held {
            root: Slot::new(900),
            ..Held::default()
        };
        let source = Source {
            link: LinkId::new(3),
            peer: Pubkey::default(),
            held,
        };
        requests.start(
            now,
            7,
            source,
            Purpose::Range {
                from: Slot::new(1),
                end: Slot::new(101),
            },
        );
        (requests, now)
    }

    fn block(slot: u64, shreds: usize) -> StoredBlock {
        StoredBlock {
            slot: Slot::new(slot),
            shreds: vec![Bytes::new(); shreds],
        }
    }

    #[test]
    fn parts_of_a_block_come_together() {
        let (mut requests, now) = requests(1_000_000);
        assert!(matches!(
            requests.part(now, 7, vec![block(1, 32), block(4, 1_000)], true),
            Ok(None)
        ));
        let whole = requests
            .part(now, 7, vec![block(4, 24), block(5, 32)], false)
            .unwrap()
            .unwrap();
        let sizes: Vec<_> = whole
            .blocks
            .iter()
            .map(|block| (block.slot.get(), block.shreds.len()))
            .collect();
        assert_eq!(sizes, [(1, 32), (4, 1_024), (5, 32)]);
        assert!(
            matches!(requests.part(now, 7, vec![], false), Err(Refusal::Unexpected)),
            "it is answered"
        );
    }

    #[test]
    fn an_answer_cannot_drip_grow_without_bound_or_come_from_elsewhere() {
        let (mut few, now) = requests(1_000_000);
        assert_eq!(
            few.part(now, 7, vec![block(1, 32)], true).err(),
            Some(Refusal::Malformed)
        );
        assert_eq!(few.part(now, 8, vec![], false).err(), Some(Refusal::Unexpected));
        let many = (0..101).map(|slot| block(slot, 32)).collect();
        assert_eq!(few.part(now, 7, many, false).err(), Some(Refusal::Malformed));
        let (mut long, _) = requests(1_000_000);
        let too_long = vec![block(1, MAX_SHREDS_PER_SLOT as usize + 1)];
        assert_eq!(long.part(now, 7, too_long, false).err(), Some(Refusal::Malformed));
        let (mut large, _) = requests(1_000_000);
        let two = vec![block(1, MAX_SHREDS_PER_SLOT as usize), block(2, 1_000)];
        assert_eq!(large.part(now, 7, two, false).err(), Some(Refusal::FrameTooLarge));
        let (mut full, _) = requests(1_000_000);
        full.elsewhere = 1_000_000 + 2 * BLOCK_BYTES_MAX;
        assert_eq!(full.part(now, 7, vec![], false).err(), Some(Refusal::FrameTooLarge));
    }

    #[test]
    fn an_answer_has_five_seconds_for_each_part_and_fifteen_in_all() {
        let (mut requests, now) = requests(1_000_000_000);
        let at = |seconds| now.after(Duration::from_secs(seconds));
        assert_eq!(requests.deadline(), Some(at(5)));
        for seconds in [4, 8, 12] {
            assert!(requests.late(at(seconds)).is_empty());
            let part = requests.part(at(seconds), 7, vec![block(seconds, 1_024)], true);
            assert!(part.is_ok());
        }
        assert_eq!(requests.late(at(15)), [LinkId::new(3)].into());
        assert_eq!(requests.gone(LinkId::new(3)).len(), 1);
        assert_eq!((requests.deadline(), requests.bytes()), (None, 0));
    }
}
