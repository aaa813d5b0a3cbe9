//! Bulk sync as a state machine: inputs are counted, checked, and passed to its server or its client.

use super::{
    book::{Book, Offence},
    check::{Expect, RangeCheck},
    client::{Fetch, Phase, Search},
    config::{RANGE_SLOTS_MAX, SyncConfig},
    links::{Due, Link, Links, Source},
    metrics::Metrics,
    ports::{ChainState, Effect, Input, LinkId, LoadWhat, Loaded},
    ranges::{Mismatch, Ranges},
    refusal::Refusal,
    requests::{BlockKey, Purpose, Request, Requests, Want},
    server::Server,
    wire::{Held, Hello, Message, PROTOCOL, PeerEntry},
};
use crate::{config::Versions, ports::EpochInfo, small_map::SmallMap};
use bytes::Bytes;
use std::time::Duration;
use sundog_types::{
    Effects, Machine, Now, Pubkey, Slot,
    bounded::{BoundedMap, Evict},
    schedule::SCHEDULES_MAX,
};

/// Minimum time between two announcements. They only tell the newest root, and so do keepalives.
const ANNOUNCE_EVERY: Duration = Duration::from_millis(250);
/// The machine never asks to be woken sooner than this.
const WAKE_LEAST: Duration = Duration::from_millis(1);

/// Serves finalised blocks to others, and fetches them when this node is far behind.
#[derive(Debug)]
pub struct Sync {
    pub(super) config: SyncConfig,
    versions: Versions,
    pub(super) links: Links,
    pub(super) book: Book,
    pub(super) server: Server,
    pub(super) requests: Requests,
    pub(super) ranges: Ranges,
    pub(super) phase: Phase,
    pub(super) fetch: Fetch,
    pub(super) dispute: Option<Mismatch>,
    /// Requests whose answers the pool is checking, by id.
    pub(super) checks: SmallMap<u64, Request>,
    /// Single blocks to fetch, at most [`super::WANTED_MAX`].
    pub(super) wants: SmallMap<BlockKey, Want>,
    /// The known epochs by first slot. Full: the oldest is forgotten.
    pub(super) epochs: BoundedMap<Slot, EpochInfo>,
    pub(super) chain: ChainState,
    pub(super) search: Search,
    pub(super) metrics: Metrics,
    next_id: u64,
    announced: Option<Now>,
    wake: Option<Now>,
}

impl Sync {
    /// A node without known peers, epochs or chain. `seed` feeds the choice of peers.
    #[must_use]
    pub fn new(config: SyncConfig, me: Pubkey, seed: [u8; 32]) -> Self {
        Self {
            versions: Versions::new(config.shred_version, Vec::new()),
            config,
            links: Links::new(config),
            book: Book::new(me, config.shred_version, config.ban, seed),
            server: Server::new(&config),
            requests: Requests::new(&config),
            ranges: Ranges::default(),
            phase: Phase::Idle,
            fetch: Fetch::default(),
            dispute: None,
            checks: SmallMap::default(),
            wants: SmallMap::default(),
            epochs: BoundedMap::new(SCHEDULES_MAX, Evict::Lowest),
            chain: ChainState::default(),
            search: Search::default(),
            metrics: Metrics::default(),
            next_id: 0,
            announced: None,
            wake: None,
        }
    }

    /// The counters since the start.
    #[must_use]
    pub fn metrics(&self) -> &Metrics {
        &self.metrics
    }

    /// Whether blocks are being fetched at the moment.
    #[must_use]
    pub fn is_syncing(&self) -> bool {
        self.phase == Phase::Syncing
    }

    /// The number of open links: those that this node dialed, and those that others opened.
    #[must_use]
    pub fn links(&self) -> (usize, usize) {
        let dialed = self.links.dialed().count();
        (dialed, self.links.open.len() - dialed)
    }

    /// Requests something from a peer. Returns the id of the request.
    pub(super) fn request(&mut self, now: Now, source: Source, purpose: Purpose, out: &mut Vec<Effect>) -> u64 {
        self.next_id += 1;
        let id = self.next_id;
        self.requests.start(now, id, source, purpose);
        let message = match purpose {
            Purpose::Range { from, end } => Message::GetBlocks { id, from, count: end.get() - from.get() },
            Purpose::Want(BlockKey { slot, id: block_id }) | Purpose::Dispute(BlockKey { slot, id: block_id }) => {
                Message::GetBlock { id, slot, block_id }
            }
        };
        self.send(source.link, &message, out);
        id
    }

    fn held(&self) -> Held {
        Held { root: self.chain.root, highest: self.chain.highest, lowest: self.chain.lowest }
    }

    fn hello(&self) -> Message {
        Message::Hello(Hello {
            protocol: PROTOCOL,
            genesis_hash: self.config.genesis_hash,
            shred_version: self.config.shred_version,
            held: self.held(),
            role: self.config.role,
        })
    }

    pub(super) fn send(&mut self, link: LinkId, message: &Message, out: &mut Vec<Effect>) {
        let frame = message.encode();
        self.metrics.frames_sent += 1;
        self.metrics.bytes_sent += frame.len() as u64;
        out.push(Effect::Send { link, frame });
    }

    /// Closes a link and says why. A peer that was dialed is then avoided for a while.
    pub(super) fn refuse(&mut self, now: Now, id: LinkId, why: Refusal, out: &mut Vec<Effect>) {
        if let Some(link) = self.lose(now, id, out) {
            self.say_refused(id, &link, why, out);
            self.avoid(now, &link, why);
        }
    }

    /// Avoids the peer of a link that one side refused, if this node dialed it.
    fn avoid(&mut self, now: Now, link: &Link, why: Refusal) {
        let offence = match why {
            _ if !link.dialed => return,
            why if why.is_final() => Offence::Foreign,
            why if why.is_lack_of_room() => Offence::Unhelpful,
            _ => Offence::Bad,
        };
        self.book.mark(now, link.peer, offence);
    }

    fn say_refused(&mut self, id: LinkId, link: &Link, why: Refusal, out: &mut Vec<Effect>) {
        self.metrics.refused[why] += 1;
        self.send(id, &Message::Refuse { why, detail: self.detail(why) }, out);
        out.push(Effect::Close { link: id });
        out.push(Effect::Refused { peer: link.peer, address: link.address, why });
    }

    /// What the other side needs to know to fix the problem.
    fn detail(&self, why: Refusal) -> String {
        let SyncConfig { genesis_hash, shred_version, .. } = self.config;
        match why {
            Refusal::OtherProtocol => format!("version {PROTOCOL} is spoken here"),
            Refusal::OtherGenesis => format!("the genesis hash here is {genesis_hash}"),
            Refusal::OtherShredVersion => format!("the shred version here is {shred_version}"),
            Refusal::FrameTooLarge => format!("frames may have {} bytes", self.config.frame_bytes_max),
            Refusal::TooManyMessages => format!("{} messages a second are taken", self.config.messages_per_second),
            Refusal::TooManyConnections => {
                format!("{} links from an address are taken", self.config.connections_per_address)
            }
            _ => String::new(),
        }
    }

    /// Forgets a link. What was requested over it is requested from others.
    pub(super) fn lose(&mut self, now: Now, id: LinkId, out: &mut Vec<Effect>) -> Option<Link> {
        let link = self.links.open.remove(&id)?;
        self.server.gone(id);
        for (request, what) in self.requests.gone(id) {
            self.unanswered(request, what.purpose);
        }
        self.settle_if_alone(now, out);
        Some(link)
    }

    fn opened(&mut self, now: Now, id: LinkId, link: Link, out: &mut Vec<Effect>) {
        self.metrics.links_opened += 1;
        let dialed = link.dialed;
        if dialed && !self.book.arrived(now, &link.peer, link.address) {
            return self.say_refused(id, &link, Refusal::NotIdentified, out);
        }
        if let Err(why) = self.links.has_room(&link) {
            return self.say_refused(id, &link, why, out);
        }
        self.links.open.insert(id, link);
        if dialed {
            let hello = self.hello();
            self.send(id, &hello, out);
        }
    }

    fn dial_failed(&mut self, now: Now, peer: Pubkey) {
        if self.book.dial_failed(&peer) {
            self.metrics.dials_failed += 1;
            self.book.mark(now, peer, Offence::Bad);
        }
    }

    fn closed(&mut self, now: Now, id: LinkId, out: &mut Vec<Effect>) {
        if let Some(link) = self.lose(now, id, out) {
            self.metrics.links_lost += 1;
            if link.dialed {
                self.book.mark(now, link.peer, Offence::Bad);
            }
        }
    }

    fn frame(&mut self, now: Now, id: LinkId, bytes: &Bytes, out: &mut Vec<Effect>) {
        if self.links.open.contains_key(&id) {
            self.metrics.frames_received += 1;
            self.metrics.bytes_received += bytes.len() as u64;
            self.take(now, id, bytes, out).unwrap_or_else(|why| self.refuse(now, id, why, out));
        }
    }

    fn take(&mut self, now: Now, id: LinkId, bytes: &Bytes, out: &mut Vec<Effect>) -> Result<(), Refusal> {
        if bytes.len() > self.config.frame_bytes_max {
            return Err(Refusal::FrameTooLarge);
        }
        self.links.note_message(now, id)?;
        let message = Message::decode(bytes).map_err(|_| Refusal::Malformed)?;
        let link = self.links.open.get(&id).ok_or(Refusal::Unexpected)?;
        match message {
            Message::Refuse { why, detail } => {
                if let Some(link) = self.lose(now, id, out) {
                    self.metrics.refused_by[why] += 1;
                    self.avoid(now, &link, why);
                    out.push(Effect::Close { link: id });
                    out.push(Effect::RefusedBy { peer: link.peer, address: link.address, why, detail });
                }
                Ok(())
            }
            Message::Hello(hello) if link.held.is_none() => self.greeted(id, &hello, out),
            _ if link.held.is_none() => Err(Refusal::Unexpected),
            message if link.dialed => self.answer(now, id, message, out),
            message => self.question(now, id, message, out),
        }
    }

    fn greeted(&mut self, id: LinkId, hello: &Hello, out: &mut Vec<Effect>) -> Result<(), Refusal> {
        if hello.protocol != PROTOCOL {
            return Err(Refusal::OtherProtocol);
        }
        if hello.genesis_hash != self.config.genesis_hash {
            return Err(Refusal::OtherGenesis);
        }
        if hello.shred_version != self.config.shred_version {
            return Err(Refusal::OtherShredVersion);
        }
        let ours = self.hello();
        let link = self.links.open.get_mut(&id).ok_or(Refusal::Unexpected)?;
        link.held = Some(hello.held);
        link.asked_peers = link.dialed;
        let answer = if link.dialed { Message::GetPeers } else { ours };
        self.send(id, &answer, out);
        Ok(())
    }

    /// Handles a message from a node that dialed this one.
    fn question(&mut self, now: Now, id: LinkId, message: Message, out: &mut Vec<Effect>) -> Result<(), Refusal> {
        match message {
            Message::Ping(held) => {
                self.links.open.get_mut(&id).ok_or(Refusal::Unexpected)?.held = Some(held);
                let pong = Message::Pong(self.held());
                self.send(id, &pong, out);
            }
            Message::GetPeers => {
                let peers = self.name_peers();
                self.send(id, &Message::Peers(peers), out);
            }
            Message::GetBlocks { id: request, from, count } => {
                if count == 0 || count > RANGE_SLOTS_MAX {
                    return Err(Refusal::Malformed);
                }
                let Held { root, lowest, .. } = self.held();
                if from > root || from < lowest {
                    self.send(id, &Message::NotHeld { id: request, lowest }, out);
                    return Ok(());
                }
                let count = count.min((root.get() - from.get()).saturating_add(1));
                let what = LoadWhat::Range { from, count, bytes_max: self.config.answer_bytes };
                self.server.ask(now, id, request, what)?;
            }
            Message::GetBlock { id: request, slot, block_id } => {
                self.server.ask(now, id, request, LoadWhat::Block { slot, block_id })?;
            }
            _ => return Err(Refusal::Unexpected),
        }
        self.server.pump(now, out);
        Ok(())
    }

    fn name_peers(&mut self) -> Vec<PeerEntry> {
        let named = self.book.known().into_iter().map(|(identity, address)| {
            let held = self.links.open.values().find(|link| link.peer == identity).and_then(|link| link.held);
            let Held { root, highest, .. } = held.unwrap_or_default();
            PeerEntry { identity, address, root, highest }
        });
        named.collect()
    }

    /// Handles a message from a node that this one dialed.
    fn answer(&mut self, now: Now, id: LinkId, message: Message, out: &mut Vec<Effect>) -> Result<(), Refusal> {
        match message {
            Message::Blocks { id: request, .. } | Message::NotHeld { id: request, .. }
                if self.requests.link(request) != Some(id) =>
            {
                return Err(Refusal::Unexpected);
            }
            Message::Pong(held) => self.links.open.get_mut(&id).ok_or(Refusal::Unexpected)?.held = Some(held),
            Message::Announce { slot, .. } => {
                if let Some(held) = self.links.open.get_mut(&id).and_then(|link| link.held.as_mut()) {
                    held.root = held.root.max(slot);
                    held.highest = held.highest.max(slot);
                }
            }
            Message::Peers(peers) => {
                let link = self.links.open.get_mut(&id).ok_or(Refusal::Unexpected)?;
                if !std::mem::take(&mut link.asked_peers) {
                    return Err(Refusal::Unexpected);
                }
                self.book.learn(peers);
            }
            Message::Blocks { id: request, blocks, next, more } => {
                self.requests.elsewhere = self.ranges.bytes();
                if let Some(whole) = self.requests.part(now, request, blocks, more)? {
                    self.answered(request, whole, next, out)?;
                }
            }
            Message::NotHeld { id: request, lowest } => self.not_held(now, request, lowest, out)?,
            _ => return Err(Refusal::Unexpected),
        }
        Ok(())
    }

    /// Sets the shred versions, so that blocks from before a restart of the cluster are accepted, too.
    pub fn set_versions(&mut self, versions: Versions) {
        self.versions = versions;
    }

    /// Has the pool check an answer.
    pub(super) fn check(&mut self, id: u64, expect: Expect, mut request: Request, out: &mut Vec<Effect>) {
        let overlaps = |epoch: &&EpochInfo| epoch.first_slot < expect.end && expect.from < epoch.end();
        let epochs = self.epochs.values().filter(overlaps).cloned().collect();
        let (versions, blocks) = (self.versions.clone(), std::mem::take(&mut request.blocks));
        self.checks.insert(id, request);
        out.push(Effect::Check(Box::new(RangeCheck { id, versions, expect, epochs, blocks })));
    }

    fn moved(&mut self, now: Now, chain: ChainState, out: &mut Vec<Effect>) {
        let old = std::mem::replace(&mut self.chain, chain);
        self.advanced(now, old);
        let due = self.announced.is_none_or(|last| now.reached(last.after(ANNOUNCE_EVERY)));
        if chain.root > old.root && due {
            self.announced = Some(now);
            let greeted = self.links.open.iter().filter(|(_, link)| !link.dialed && link.held.is_some());
            for link in greeted.map(|(id, _)| *id).collect::<Vec<_>>() {
                self.send(link, &Message::Announce { slot: chain.root, block_id: chain.root_id }, out);
            }
        }
    }

    fn loaded(&mut self, now: Now, loaded: Loaded, out: &mut Vec<Effect>) {
        let blocks = loaded.blocks.len() as u64;
        let Some((link, messages)) = self.server.loaded(now, loaded) else { return };
        if self.links.open.contains_key(&link) {
            self.metrics.served_blocks += blocks;
            messages.iter().for_each(|message| self.send(link, message, out));
        }
        self.server.pump(now, out);
    }

    /// Does everything that is due, then decides what to do next and when to wake up.
    fn turn(&mut self, now: Now, out: &mut Vec<Effect>) {
        for (id, due) in self.links.due(now) {
            match due {
                Due::Silent => self.refuse(now, id, Refusal::Silent, out),
                Due::Ping => {
                    let ping = Message::Ping(self.held());
                    self.send(id, &ping, out);
                }
            }
        }
        for peer in self.book.overdue(now) {
            self.dial_failed(now, peer);
        }
        for link in self.requests.late(now) {
            self.refuse(now, link, Refusal::Silent, out);
        }
        for link in self.server.late(now) {
            self.refuse(now, link, Refusal::Busy, out);
        }
        self.server.pump(now, out);
        self.steer(now, out);
        let server = self.server.deadline(now);
        let times = [self.links.deadline(), self.book.deadline(), self.requests.deadline(), server, self.wake_up(now)];
        self.wake = times.into_iter().flatten().min().map(|wake| wake.max(now.after(WAKE_LEAST)));
    }
}

impl Machine for Sync {
    type Input = Input;
    type Effect = Effect;

    fn handle(&mut self, now: Now, input: Input, out: &mut Effects<Effect>) {
        match input {
            Input::Opened { link, peer, address, dialed } => {
                self.opened(now, link, Link::new(now, peer, address, dialed), out);
            }
            Input::DialFailed { peer, .. } => self.dial_failed(now, peer),
            Input::Frame { link, bytes } => self.frame(now, link, &bytes, out),
            Input::Oversized { link, .. } => self.refuse(now, link, Refusal::FrameTooLarge, out),
            Input::Closed { link } => self.closed(now, link, out),
            Input::Peers(peers) => self.book.set_registry(peers),
            Input::Epoch(epoch) => drop(self.epochs.insert(epoch.first_slot, epoch)),
            Input::Chain(chain) => self.moved(now, chain, out),
            Input::Loaded(loaded) => self.loaded(now, loaded, out),
            Input::Checked(checked) => self.checked(now, *checked, out),
            Input::Dead { slot } => self.dead(now, slot, out),
            Input::Wanted { slot, block_id } => self.want(BlockKey { slot, id: block_id }),
        }
        self.turn(now, out);
    }

    fn handle_timeout(&mut self, now: Now, out: &mut Effects<Effect>) {
        self.turn(now, out);
    }

    fn poll_timeout(&self) -> Option<Now> {
        self.wake
    }

    fn check_invariants(&self) {
        assert!(self.wants.len() <= super::WANTED_MAX, "sync: too many single blocks are wanted");
        for (id, request) in self.requests.open.iter() {
            assert!(self.links.open.contains_key(&request.link), "sync: request {id} must be on an open link");
            assert!(!self.checks.contains_key(id), "sync: request {id} must end before its response is verified");
        }
        assert!(self.wake.is_some() || self.requests.open.is_empty(), "sync: an open request must be able to time out");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sync::Role;
    use std::sync::Arc;
    use sundog_types::{Epoch, Hash, schedule::LeaderSchedule, shred::Gates, stakes::EpochStakes};

    #[test]
    fn epochs_are_bounded_and_the_oldest_is_forgotten() {
        let config = SyncConfig::new(Hash::default(), 7, Role::Voting);
        let mut sync = Sync::new(config, Pubkey::default(), [0; 32]);
        let now = Now { mono_us: 0, unix_ms: 0 };
        let stakes = Arc::new(EpochStakes::default());
        for number in 0..SCHEDULES_MAX as u64 + 5 {
            let (epoch, first_slot, gates) = (Epoch::new(number), Slot::new(number * 32), Gates::NONE);
            let leaders = Arc::new(LeaderSchedule::new(epoch, 32, &stakes));
            let stakes = Arc::clone(&stakes);
            let epoch = EpochInfo { epoch, first_slot, slots: 32, leaders, stakes, gates };
            sync.handle(now, Input::Epoch(epoch), &mut Vec::new());
        }
        assert_eq!(sync.epochs.len(), SCHEDULES_MAX);
        assert_eq!(sync.epochs.first_key_value().map(|(slot, _)| slot.get()), Some(5 * 32));
        assert_eq!(sync.poll_timeout(), None);
    }
}
