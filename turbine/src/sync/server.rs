//! Serves blocks from the ledger, and announces new roots to clients.
//!
//! This part owns the request queue and the bandwidth budget, which keep a syncing peer from starving our own replay.

use super::{
    StoredBlock,
    config::{FRAME_BYTES_AIM, RANGE_SLOTS_MAX, SyncConfig},
    connections::Connections,
    context::Context,
    links::Links,
    ports::{Effect, LinkId, Load, LoadTarget, Loaded},
    refusal::Refusal,
    wire::{Held, Message},
};
use crate::small_map::SmallMap;
use std::{
    collections::{BTreeSet, VecDeque},
    time::Duration,
};
use sundog_types::{Now, Slot, compact::CompactCollect};

/// The most requests that we accept from one link at a time: the two ranges that our own client would request, plus
/// some disputed and wanted blocks. Any more are refused with [`Refusal::TooManyMessages`].
pub const OPEN_PER_LINK: usize = 8;
/// The most ledger reads in flight, each of about 16 MB. Other requests wait.
pub const LOADS_MAX: usize = 8;
/// How long a request waits for the budget before it is refused with [`Refusal::Busy`]. Shorter than the requester's
/// timeout.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(4);
/// The shortest time between announcements. Skipping one is harmless, because keepalives carry the root too.
const ANNOUNCE_INTERVAL: Duration = Duration::from_millis(250);

/// A client's request.
#[derive(Clone, Copy, Debug)]
struct Incoming {
    link: LinkId,
    /// The client's id for the request.
    id: u64,
    what: LoadTarget,
    received_at: Now,
}

#[derive(Debug)]
pub(crate) struct Server {
    bytes_per_second: u64,
    response_bytes_max: usize,
    last_announcement: Option<Now>,
    waiting: VecDeque<Incoming>,
    /// The requests whose ledger read is in flight, by the id of that read.
    loading: SmallMap<u64, Incoming>,
    next_read_id: u64,
    /// When the bandwidth budget will have covered every response so far. No read starts before then.
    throttled_until: Option<Now>,
}

impl Server {
    pub(crate) fn new(config: &SyncConfig) -> Self {
        Self {
            bytes_per_second: config.served_bytes_per_second,
            response_bytes_max: config.answer_bytes,
            last_announcement: None,
            waiting: VecDeque::new(),
            loading: SmallMap::default(),
            next_read_id: 0,
            throttled_until: None,
        }
    }

    /// Handles a message from a client.
    pub(super) fn handle_request(
        &mut self,
        cx: &mut Context,
        net: &mut Connections,
        link: LinkId,
        message: Message,
    ) -> Result<(), Refusal> {
        match message {
            Message::Ping(held) => {
                net.link_mut(link)?.held = Some(held);
                cx.send(link, &Message::Pong(cx.held()));
            }
            Message::GetPeers => cx.send(link, &Message::Peers(net.recommend_peers())),
            Message::GetBlocks { id, from, count } => {
                if count == 0 || count > RANGE_SLOTS_MAX {
                    return Err(Refusal::Malformed);
                }

                // A range holds only finalized blocks, so it ends at our root.
                let Held { root, lowest, .. } = cx.held();
                if from > root || from < lowest {
                    cx.send(link, &Message::NotHeld { id, lowest });
                    return Ok(());
                }
                let count = count.min((root.get() - from.get()).saturating_add(1));
                let bytes_max = self.response_bytes_max;
                self.enqueue(cx.now, link, id, LoadTarget::Range { from, count, bytes_max })?;
            }
            Message::GetBlock { id, slot, block_id } => {
                self.enqueue(cx.now, link, id, LoadTarget::Block { slot, block_id })?
            }
            _ => return Err(Refusal::Unexpected),
        }

        self.start_reads(cx);
        Ok(())
    }

    /// Sends what the ledger returned, unless the client has left.
    pub(super) fn respond(&mut self, cx: &mut Context, links: &Links, loaded: Loaded) {
        let blocks = loaded.blocks.len() as u64;
        let Some((link, messages)) = self.finish_read(cx.now, loaded) else {
            return;
        };

        if links.open.contains_key(&link) {
            cx.metrics.served_blocks += blocks;
            for message in &messages {
                cx.send(link, message);
            }
        }
        self.start_reads(cx);
    }

    /// Tells clients about a new root, so that their target moves with the cluster.
    pub(super) fn announce_root(&mut self, cx: &mut Context, links: &Links) {
        if let Some(last) = self.last_announcement
            && !cx.now.reached(last.after(ANNOUNCE_INTERVAL))
        {
            return;
        }
        self.last_announcement = Some(cx.now);

        let announcement = Message::Announce {
            slot: cx.chain.root,
            block_id: cx.chain.root_id,
        };
        for (id, link) in links.open.iter() {
            if !link.dialed && link.held.is_some() {
                cx.send(*id, &announcement);
            }
        }
    }

    fn enqueue(&mut self, now: Now, link: LinkId, id: u64, what: LoadTarget) -> Result<(), Refusal> {
        let open = self
            .waiting
            .iter()
            .chain(self.loading.values())
            .filter(|request| request.link == link)
            .count();
        if open >= OPEN_PER_LINK {
            return Err(Refusal::TooManyMessages);
        }
        self.waiting.push_back(Incoming {
            link,
            id,
            what,
            received_at: now,
        });
        Ok(())
    }

    /// Starts the reads for which there is room and budget.
    pub(super) fn start_reads(&mut self, cx: &mut Context) {
        while self.loading.len() < LOADS_MAX
            && self.throttled_until.is_none_or(|until| cx.now.reached(until))
            && let Some(request) = self.waiting.pop_front()
        {
            let id = self.next_read_id;
            self.next_read_id += 1;
            self.loading.insert(id, request);
            cx.effects.push(Effect::Load(Load { id, what: request.what }));
        }
    }

    /// Charges a finished read to the bandwidth budget, and returns the response with the link to send it on.
    fn finish_read(&mut self, now: Now, loaded: Loaded) -> Option<(LinkId, Vec<Message>)> {
        let Loaded {
            id: read_id,
            blocks,
            next,
            lowest,
        } = loaded;
        let Incoming { link, id, what, .. } = self.loading.remove(&read_id)?;

        let bytes: u64 = blocks
            .iter()
            .flat_map(|block| &block.shreds)
            .map(|shred| shred.len() as u64)
            .sum();
        let cost = Duration::from_micros(bytes.saturating_mul(1_000_000) / self.bytes_per_second);
        let start = self.throttled_until.map_or(now, |until| until.max(now));
        self.throttled_until = Some(start.after(cost));

        let end = match what {
            LoadTarget::Range { from, count, .. } if next > from => next.min(from.saturating_add(count)),
            LoadTarget::Block { slot, .. } if !blocks.is_empty() => slot.saturating_add(1),
            _ => return Some((link, vec![Message::NotHeld { id, lowest }])),
        };
        Some((link, split_response(id, blocks, end)))
    }

    /// Drops the waiting requests of a link that has closed. Its reads in flight are discarded when they finish.
    pub(crate) fn remove_link(&mut self, link: LinkId) {
        self.waiting.retain(|request| request.link != link);
    }

    /// The links with a request that has waited too long for its read to start.
    pub(crate) fn timed_out(&self, now: Now) -> BTreeSet<LinkId> {
        self.waiting
            .iter()
            .filter(|request| now.reached(request.received_at.after(QUEUE_TIMEOUT)))
            .map(|request| request.link)
            .collect_set()
    }

    /// When the oldest waiting request times out, or can start if that is earlier.
    pub(crate) fn deadline(&self, now: Now) -> Option<Now> {
        let timeout = self.waiting.front()?.received_at.after(QUEUE_TIMEOUT);

        // At the limit of reads, the end of the throttle starts nothing. The next finished read wakes us instead.
        if let Some(until) = self.throttled_until
            && !now.reached(until)
            && self.loading.len() < LOADS_MAX
        {
            return Some(until.min(timeout));
        }
        Some(timeout)
    }
}

/// Splits a response into messages of about 4 MB, in the middle of a block if necessary.
fn split_response(id: u64, blocks: Vec<StoredBlock>, next: Slot) -> Vec<Message> {
    let mut messages = Vec::new();
    let mut part: Vec<StoredBlock> = Vec::new();
    let mut part_bytes = 0;

    for StoredBlock { slot, shreds } in blocks {
        for shred in shreds {
            if part_bytes >= FRAME_BYTES_AIM {
                messages.push(Message::Blocks {
                    id,
                    blocks: std::mem::take(&mut part),
                    next: slot,
                    more: true,
                });
                part_bytes = 0;
            }

            part_bytes += shred.len();
            match part.last_mut() {
                Some(block) if block.slot == slot => block.shreds.push(shred),
                _ => part.push(StoredBlock {
                    slot,
                    shreds: vec![shred],
                }),
            }
        }
    }

    messages.push(Message::Blocks {
        id,
        blocks: part,
        next,
        more: false,
    });
    messages
}
