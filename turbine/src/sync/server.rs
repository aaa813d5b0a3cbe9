//! Serves blocks from the ledger, and announces new roots to clients.
//!
//! This part owns the request queue and the bandwidth budget, which keep a syncing peer from starving our own replay.

use super::{
    StoredBlock,
    config::{FRAME_BYTES_AIM, RANGE_SLOTS_MAX, SyncConfig},
    connections::Connections,
    context::Context,
    links::Links,
    ports::{Effect, LinkId, Load, LoadWhat, Loaded},
    refusal::Refusal,
    wire::{Held, Message},
};
use crate::small_map::SmallMap;
use std::{
    collections::{BTreeSet, VecDeque},
    time::Duration,
};
use sundog_types::{Now, Slot, compact::CompactCollect};

/// Requests that one link may have open here: two ranges, as many as this node itself requests, plus disputed blocks
/// and some single wanted ones. Any more are refused with [`Refusal::TooManyMessages`].
pub const OPEN_PER_LINK: usize = 8;
/// Reads from the ledger at a time. Each may bring some 16 MB. Other requests wait.
pub const LOADS_MAX: usize = 8;
/// How long a request waits for the budget before it is refused with [`Refusal::Busy`]. Shorter than the requester's
/// timeout.
const WAIT: Duration = Duration::from_secs(4);
/// The shortest time between announcements. Skipping one is harmless, because keepalives carry the root too.
const ANNOUNCE_INTERVAL: Duration = Duration::from_millis(250);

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
    response_bytes_max: usize,
    last_announcement: Option<Now>,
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
            response_bytes_max: config.answer_bytes,
            last_announcement: None,
            waiting: VecDeque::new(),
            loading: SmallMap::default(),
            next_id: 0,
            spent: None,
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
                self.enqueue(
                    cx.now,
                    link,
                    id,
                    LoadWhat::Range {
                        from,
                        count,
                        bytes_max: self.response_bytes_max,
                    },
                )?;
            }
            Message::GetBlock { id, slot, block_id } => {
                self.enqueue(cx.now, link, id, LoadWhat::Block { slot, block_id })?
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
            messages.iter().for_each(|message| cx.send(link, message));
        }
        self.start_reads(cx);
    }

    /// Tells clients about a new root, so that their target moves with the cluster.
    pub(super) fn announce_root(&mut self, cx: &mut Context, links: &Links) {
        if self
            .last_announcement
            .is_some_and(|last| !cx.now.reached(last.after(ANNOUNCE_INTERVAL)))
        {
            return;
        }
        self.last_announcement = Some(cx.now);

        for (id, _) in links
            .open
            .iter()
            .filter(|(_, link)| !link.dialed && link.held.is_some())
        {
            cx.send(
                *id,
                &Message::Announce {
                    slot: cx.chain.root,
                    block_id: cx.chain.root_id,
                },
            );
        }
    }

    fn enqueue(&mut self, now: Now, link: LinkId, id: u64, what: LoadWhat) -> Result<(), Refusal> {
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
            at: now,
        });
        Ok(())
    }

    /// Starts the reads for which there is room and budget.
    pub(super) fn start_reads(&mut self, cx: &mut Context) {
        while self.loading.len() < LOADS_MAX
            && self.spent.is_none_or(|spent| cx.now.reached(spent))
            && let Some(request) = self.waiting.pop_front()
        {
            let id = self.next_id;
            self.next_id += 1;
            self.loading.insert(id, request);
            cx.effects.push(Effect::Load(Load { id, what: request.what }));
        }
    }

    /// Takes the blocks that were read and cuts them into messages for the link that asked.
    fn finish_read(&mut self, now: Now, loaded: Loaded) -> Option<(LinkId, Vec<Message>)> {
        let Loaded {
            id,
            blocks,
            next,
            lowest,
        } = loaded;
        let Incoming { link, id, what, .. } = self.loading.remove(&id)?;
        let bytes: u64 = blocks
            .iter()
            .flat_map(|block| &block.shreds)
            .map(|shred| shred.len() as u64)
            .sum();
        let micros = bytes.saturating_mul(1_000_000) / self.bytes_per_second;
        self.spent = Some(
            self.spent
                .map_or(now, |spent| spent.max(now))
                .after(Duration::from_micros(micros)),
        );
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
        self.waiting
            .iter()
            .filter(late)
            .map(|request| request.link)
            .collect_set()
    }

    pub(crate) fn deadline(&self, now: Now) -> Option<Now> {
        let first = self.waiting.front()?;
        let late = first.at.after(WAIT);
        let budget = self
            .spent
            .filter(|spent| !now.reached(*spent) && self.loading.len() < LOADS_MAX);
        Some(budget.map_or(late, |spent| spent.min(late)))
    }
}

/// Cuts an answer into messages of some 4 MB, in the middle of a block if necessary.
fn cut(id: u64, blocks: Vec<StoredBlock>, next: Slot) -> Vec<Message> {
    let (mut messages, mut part, mut bytes) = (Vec::new(), Vec::<StoredBlock>::new(), 0);
    let shreds = |StoredBlock { slot, shreds }| shreds.into_iter().map(move |shred| (slot, shred));
    for (slot, shred) in blocks.into_iter().flat_map(shreds) {
        if bytes >= FRAME_BYTES_AIM {
            messages.push(Message::Blocks {
                id,
                blocks: std::mem::take(&mut part),
                next: slot,
                more: true,
            });
            bytes = 0;
        }
        bytes += shred.len();
        match part.last_mut().filter(|block| block.slot == slot) {
            Some(block) => block.shreds.push(shred),
            None => part.push(StoredBlock {
                slot,
                shreds: vec![shred],
            }),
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
