//! Answers requests from the ledger, within a budget.

use super::{
    StoredBlock,
    config::{FRAME_BYTES_AIM, SyncConfig},
    ports::{Effect, LinkId, Load, LoadWhat, Loaded},
    refusal::Refusal,
    wire::Message,
};
use crate::small_map::SmallMap;
use std::{
    collections::{BTreeSet, VecDeque},
    time::Duration,
};
use sundog_types::{Now, Slot};

/// Requests that one link may have open here: two ranges, as many as this node itself requests, plus disputed blocks
/// and some single wanted ones. Any more are refused with [`Refusal::TooManyMessages`].
pub const OPEN_PER_LINK: usize = 8;
/// Reads from the ledger at a time. Each may bring some 16 MB. Other requests wait.
pub const LOADS_MAX: usize = 8;
/// How long a request waits for the budget before it is refused with [`Refusal::Busy`]. Shorter than the requester's
/// timeout.
const WAIT: Duration = Duration::from_secs(4);

/// A request of another node.
#[derive(Clone, Copy, Debug)]
struct Incoming {
    link: LinkId,
    id: u64,
    what: LoadWhat,
    at: Now,
}

/// Requests of other nodes: those that wait, and those that are being read.
#[derive(Debug)]
pub(crate) struct Server {
    bytes_per_second: u64,
    waiting: VecDeque<Incoming>,
    loading: SmallMap<u64, Incoming>,
    next_id: u64,
    /// When the budget will have covered everything that was sent.
    spent: Option<Now>,
}

impl Server {
    pub(crate) fn new(config: &SyncConfig) -> Self {
        Self {
            bytes_per_second: config.served_bytes_per_second,
            waiting: VecDeque::new(),
            loading: SmallMap::default(),
            next_id: 0,
            spent: None,
        }
    }

    pub(crate) fn ask(&mut self, now: Now, link: LinkId, id: u64, what: LoadWhat) -> Result<(), Refusal> {
        let open = self.waiting.iter().chain(self.loading.values()).filter(|request| request.link == link).count();
        if open >= OPEN_PER_LINK {
            return Err(Refusal::TooManyMessages);
        }
        self.waiting.push_back(Incoming { link, id, what, at: now });
        Ok(())
    }

    /// Starts the reads for which there is room and budget.
    pub(crate) fn pump(&mut self, now: Now, out: &mut Vec<Effect>) {
        while self.loading.len() < LOADS_MAX
            && self.spent.is_none_or(|spent| now.reached(spent))
            && let Some(request) = self.waiting.pop_front()
        {
            let id = self.next_id;
            self.next_id += 1;
            self.loading.insert(id, request);
            out.push(Effect::Load(Load { id, what: request.what }));
        }
    }

    /// Takes the blocks that were read and cuts them into messages for the link that asked.
    pub(crate) fn loaded(&mut self, now: Now, loaded: Loaded) -> Option<(LinkId, Vec<Message>)> {
        let Loaded { id, blocks, next, lowest } = loaded;
        let Incoming { link, id, what, .. } = self.loading.remove(&id)?;
        let bytes: u64 = blocks.iter().flat_map(|block| &block.shreds).map(|shred| shred.len() as u64).sum();
        let micros = bytes.saturating_mul(1_000_000) / self.bytes_per_second;
        self.spent = Some(self.spent.map_or(now, |spent| spent.max(now)).after(Duration::from_micros(micros)));
        let end = match what {
            LoadWhat::Range { from, count, .. } if next > from => next.min(from.saturating_add(count)),
            LoadWhat::Block { slot, .. } if !blocks.is_empty() => slot.saturating_add(1),
            _ => return Some((link, vec![Message::NotHeld { id, lowest }])),
        };
        Some((link, cut(id, blocks, end)))
    }

    /// Forgets the requests of a link that is gone. What is being read for it is discarded when it arrives.
    pub(crate) fn gone(&mut self, link: LinkId) {
        self.waiting.retain(|request| request.link != link);
    }

    /// Links with a request that has waited for the budget too long.
    pub(crate) fn late(&self, now: Now) -> BTreeSet<LinkId> {
        let late = |request: &&Incoming| now.reached(request.at.after(WAIT));
        self.waiting.iter().filter(late).map(|request| request.link).collect()
    }

    pub(crate) fn deadline(&self, now: Now) -> Option<Now> {
        let first = self.waiting.front()?;
        let late = first.at.after(WAIT);
        let budget = self.spent.filter(|spent| !now.reached(*spent) && self.loading.len() < LOADS_MAX);
        Some(budget.map_or(late, |spent| spent.min(late)))
    }
}

/// Cuts an answer into messages of some 4 MB, in the middle of a block if necessary.
fn cut(id: u64, blocks: Vec<StoredBlock>, next: Slot) -> Vec<Message> {
    let (mut messages, mut part, mut bytes) = (Vec::new(), Vec::<StoredBlock>::new(), 0);
    let shreds = |StoredBlock { slot, shreds }| shreds.into_iter().map(move |shred| (slot, shred));
    for (slot, shred) in blocks.into_iter().flat_map(shreds) {
        if bytes >= FRAME_BYTES_AIM {
            messages.push(Message::Blocks { id, blocks: std::mem::take(&mut part), next: slot, more: true });
            bytes = 0;
        }
        bytes += shred.len();
        match part.last_mut().filter(|block| block.slot == slot) {
            Some(block) => block.shreds.push(shred),
            None => part.push(StoredBlock { slot, shreds: vec![shred] }),
        }
    }
    messages.push(Message::Blocks { id, blocks: part, next, more: false });
    messages
}
