//! Tracks our outstanding requests, and reassembles responses that arrive in several parts.

use super::{
    StoredBlock,
    config::{FRAME_BYTES_AIM, RANGE_SLOTS_MAX, SyncConfig},
    context::Context,
    links::Source,
    ports::LinkId,
    refusal::Refusal,
    wire::Message,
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
/// The timeout for a whole response, in multiples of the timeout for one part. It is shorter than the stall timeout.
const RESPONSE_TIMEOUT_FACTOR: u32 = 3;
/// The fewest bytes of blocks in any part but the last, so that a peer cannot trickle its response.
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
    /// The slots `from..end`.
    Range { from: Slot, end: Slot },
    /// A single block that the node wants.
    Want(BlockKey),
    /// The parent of a block that does not build on the released chain.
    Dispute(BlockKey),
}

/// An outstanding request, and the parts of its response that have arrived.
#[derive(Clone, Debug)]
pub(crate) struct Request {
    pub(crate) link: LinkId,
    pub(crate) peer: Pubkey,
    pub(crate) purpose: Purpose,
    /// The root that the peer claimed when we sent the request.
    pub(crate) root: Slot,
    pub(crate) blocks: Vec<StoredBlock>,
    pub(crate) bytes: usize,
    part_deadline: Now,
    response_deadline: Now,
}

impl Request {
    fn deadline(&self) -> Now {
        self.part_deadline.min(self.response_deadline)
    }
}

/// All outstanding requests, by id. The limits on links and on requests per link bound their number.
#[derive(Debug)]
pub(crate) struct Requests {
    part_timeout: Duration,
    /// The size at which a server ends its response.
    response_bytes: usize,
    /// The limit for all responses together.
    bytes_max: usize,
    last_id: u64,
    /// Bytes of blocks from finished requests that are still in memory. They count against `bytes_max` too.
    pub(crate) buffered_bytes: usize,
    pub(crate) open: SmallMap<u64, Request>,
}

impl Requests {
    pub(crate) fn new(config: &SyncConfig) -> Self {
        Self {
            part_timeout: config.answer_timeout,
            response_bytes: config.answer_bytes,
            bytes_max: config.bytes_max,
            last_id: 0,
            buffered_bytes: 0,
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
        let request = Request {
            link: source.link,
            peer: source.peer,
            purpose,
            root: source.held.root,
            blocks: Vec::new(),
            bytes: 0,
            part_deadline: now.after(self.part_timeout),
            response_deadline: now.after(self.part_timeout * RESPONSE_TIMEOUT_FACTOR),
        };
        self.open.insert(id, request);
    }

    /// The number of outstanding requests on a link.
    pub(crate) fn count_on(&self, link: LinkId) -> usize {
        self.open.values().filter(|request| request.link == link).count()
    }

    /// The memory to budget for the outstanding requests. A range counts as a full response even before it arrives.
    pub(crate) fn bytes(&self) -> usize {
        let expected = |request: &Request| match request.purpose {
            Purpose::Range { .. } => request.bytes.max(self.response_bytes),
            Purpose::Want(..) | Purpose::Dispute(..) => request.bytes,
        };
        self.open.values().map(expected).sum()
    }

    /// Adds a part of a response. After the last part, it removes the request and returns it with all its blocks.
    pub(crate) fn add_part(
        &mut self,
        now: Now,
        id: u64,
        blocks: Vec<StoredBlock>,
        more: bool,
    ) -> Result<Option<Request>, Refusal> {
        let total_bytes = self.bytes() + self.buffered_bytes;
        let request = self.open.get_mut(&id).ok_or(Refusal::Unexpected)?;
        let shreds: usize = blocks.iter().map(|block| block.shreds.len()).sum();
        if more && shreds * DATA_SHRED_SIZE < PART_BYTES_MIN {
            return Err(Refusal::Malformed);
        }

        // A block that did not fit into the previous part continues under the same slot.
        for mut block in blocks {
            request.bytes += block.shreds.len() * DATA_SHRED_SIZE;
            match request.blocks.last_mut() {
                Some(last) if last.slot == block.slot => last.shreds.append(&mut block.shreds),
                _ => request.blocks.push(block),
            }
        }

        let largest = request.blocks.iter().map(|block| block.shreds.len()).max().unwrap_or(0);
        if request.blocks.len() as u64 > RANGE_SLOTS_MAX || largest > MAX_SHREDS_PER_SLOT as usize {
            return Err(Refusal::Malformed);
        }

        // A server stops after the block that reaches its limit, so an honest response can exceed it by one block.
        let is_too_long = request.bytes > self.response_bytes + BLOCK_BYTES_MAX;
        if is_too_long || total_bytes > self.bytes_max + 2 * BLOCK_BYTES_MAX {
            return Err(Refusal::FrameTooLarge);
        }

        if more {
            request.part_deadline = now.after(self.part_timeout);
            return Ok(None);
        }
        Ok(self.open.remove(&id))
    }

    pub(crate) fn link(&self, id: u64) -> Option<LinkId> {
        self.open.get(&id).map(|request| request.link)
    }

    /// Removes and returns the requests on a link that has closed.
    pub(crate) fn remove_link(&mut self, link: LinkId) -> Vec<(u64, Request)> {
        self.open.remove_if(|_, open| open.link == link)
    }

    /// The links on which a response has timed out.
    pub(crate) fn timed_out(&self, now: Now) -> BTreeSet<LinkId> {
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
    use crate::sync::{Held, Role};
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
    fn block_split_across_parts_is_reassembled() {
        let (mut requests, now) = requests(1_000_000);
        assert!(matches!(
            requests.add_part(now, 7, vec![block(1, 32), block(4, 1_000)], true),
            Ok(None)
        ));
        let whole = requests
            .add_part(now, 7, vec![block(4, 24), block(5, 32)], false)
            .unwrap()
            .unwrap();
        let sizes: Vec<_> = whole
            .blocks
            .iter()
            .map(|block| (block.slot.get(), block.shreds.len()))
            .collect();
        assert_eq!(sizes, [(1, 32), (4, 1_024), (5, 32)]);
        assert!(
            matches!(requests.add_part(now, 7, vec![], false), Err(Refusal::Unexpected)),
            "it is answered"
        );
    }

    #[test]
    fn trickled_oversized_and_unsolicited_responses_are_refused() {
        let (mut few, now) = requests(1_000_000);
        assert_eq!(
            few.add_part(now, 7, vec![block(1, 32)], true).err(),
            Some(Refusal::Malformed)
        );
        assert_eq!(few.add_part(now, 8, vec![], false).err(), Some(Refusal::Unexpected));
        let many = (0..101).map(|slot| block(slot, 32)).collect();
        assert_eq!(few.add_part(now, 7, many, false).err(), Some(Refusal::Malformed));
        let (mut long, _) = requests(1_000_000);
        let too_long = vec![block(1, MAX_SHREDS_PER_SLOT as usize + 1)];
        assert_eq!(long.add_part(now, 7, too_long, false).err(), Some(Refusal::Malformed));
        let (mut large, _) = requests(1_000_000);
        let two = vec![block(1, MAX_SHREDS_PER_SLOT as usize), block(2, 1_000)];
        assert_eq!(large.add_part(now, 7, two, false).err(), Some(Refusal::FrameTooLarge));
        let (mut full, _) = requests(1_000_000);
        full.buffered_bytes = 1_000_000 + 2 * BLOCK_BYTES_MAX;
        assert_eq!(full.add_part(now, 7, vec![], false).err(), Some(Refusal::FrameTooLarge));
    }

    #[test]
    fn response_times_out_after_five_seconds_per_part_or_fifteen_in_total() {
        let (mut requests, now) = requests(1_000_000_000);
        let at = |seconds| now.after(Duration::from_secs(seconds));
        assert_eq!(requests.deadline(), Some(at(5)));
        for seconds in [4, 8, 12] {
            assert!(requests.timed_out(at(seconds)).is_empty());
            let part = requests.add_part(at(seconds), 7, vec![block(seconds, 1_024)], true);
            assert!(part.is_ok());
        }
        assert_eq!(requests.timed_out(at(15)), [LinkId::new(3)].into());
        assert_eq!(requests.remove_link(LinkId::new(3)).len(), 1);
        assert_eq!((requests.deadline(), requests.bytes()), (None, 0));
    }
}
