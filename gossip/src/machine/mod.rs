//! The gossip machine: what comes in, what goes out, and when.
//!
//! [`Gossip`] holds the parts and connects them. None of them knows it, or another part that it can do without.

pub mod held;
mod ingest;
mod publishing;
mod pushing;
mod slots;
mod watch;

use crate::{
    clocks::Clocks,
    config::{ConfigError, GossipConfig, YOUNG_FOR},
    duplicates::Duplicates,
    entrypoints::Entrypoints,
    filters::{self, FilterSize, STRICT_ITEMS_MIN},
    limits::Intake,
    metrics::Metrics,
    peer_slots::PeerSlots,
    ping::Pings,
    prompt::Promptness,
    publish::Publisher,
    pull::{Pull, choose_peer},
    push::{Push, StakeGate},
    registry::{AddressSpace, Outdated, Registry},
    table::{Stakes, Table},
    trouble::Reports,
    wire::{Protocol, value::CrdsValue},
};
use bytes::Bytes;
use rand::{Rng as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use std::{net::SocketAddr, sync::Arc, time::Duration};
use sundog_types::{
    ConsensusKind, Effects, Machine, Now, Pubkey,
    bounded::{Recent, before},
    machine::earliest,
    peer::Peer,
    ping::{Ping, Place},
    sign::Sign,
};

#[doc(hidden)]
pub use crate::ports::{Effect, Input};

/// Contact infos that wait for their address to answer a ping: twice what one sender may name in that time. Full: the
/// oldest is dropped; it comes again with the next push or pull.
pub const WAITING_MAX: usize = 2_048;

/// How long they wait before they are dropped.
const WAITING_LASTS: Duration = Duration::from_secs(5);

/// How often silent nodes are looked for.
const EXPIRE_EVERY: Duration = Duration::from_secs(1);

/// The time between rounds during a fast start.
const FAST_ROUND_EVERY: Duration = Duration::from_millis(5);

/// The longest fast start. Staked nodes that are still missing then are not waited for.
const FAST_START_MAX: Duration = Duration::from_millis(400);

/// Learns which nodes exist and what they publish, and publishes our own values.
pub struct Gossip {
    pub(crate) config: GossipConfig,
    pub(crate) signer: Arc<dyn Sign>,
    pub(crate) me: Pubkey,
    pub(crate) space: AddressSpace,
    pub(crate) shred_version: u16,
    pub(crate) rng: ChaCha8Rng,
    pub(crate) table: Table,
    pub(crate) registry: Registry,
    pub(crate) pings: Pings,
    pub(crate) push: Push,
    pub(crate) pull: Pull,
    pub(crate) publisher: Publisher,
    pub(crate) peer_slots: PeerSlots,
    pub(crate) duplicates: Duplicates,
    pub(crate) entrypoints: Entrypoints,
    pub(crate) clocks: Clocks,
    pub(crate) prompt: Promptness,
    pub(crate) reports: Reports,
    pub(crate) waiting: Recent<Place, CrdsValue>,
    pub(crate) gate: StakeGate,
    pub(crate) metrics: Metrics,
    pub(crate) intake: Intake,
    started: Now,
    is_starting_fast: bool,
    due: Due,
    /// Our contact info, if nobody keeps our values according to the roster.
    pub(crate) untracked: Option<CrdsValue>,
}

/// When each recurring task is due next.
#[derive(Clone, Copy, Debug)]
struct Due {
    round: Now,
    refresh: Now,
    pull: Now,
    expire: Now,
    /// When received values that wait to be passed on are pushed.
    push: Option<Now>,
}

impl Gossip {
    /// A machine that knows nobody. It sends its first messages at the first [`Machine::handle_timeout`], which is due
    /// at once.
    ///
    /// # Errors
    /// [`ConfigError`] when settings contradict each other.
    pub fn new(config: GossipConfig, signer: Arc<dyn Sign>, seed: [u8; 32], now: Now) -> Result<Self, ConfigError> {
        let config = config.validate()?;
        let mut rng = ChaCha8Rng::from_seed(seed);
        let me = signer.identity();
        let space = if config.allow_private { AddressSpace::Private } else { AddressSpace::Public };
        let mut pings = Pings::new(signer.clone(), rng.r#gen());
        pings.trusting = config.roster.is_some();
        let peers = config.roster.as_ref().map(|roster| roster.peers.clone()).unwrap_or_default();
        Ok(Self {
            space,
            shred_version: config.shred_version,
            table: Table::new(me, config.limits),
            registry: Registry::new(space, now, peers),
            pings,
            push: Push::new(config.fanout),
            pull: Pull::default(),
            publisher: Publisher::new(&config, signer.clone(), now),
            peer_slots: PeerSlots::new(config.limits.origins),
            duplicates: Duplicates::default(),
            entrypoints: Entrypoints::new(&config, &me, now),
            clocks: Clocks::default(),
            prompt: Promptness::default(),
            reports: Reports::default(),
            waiting: Recent::new(WAITING_MAX),
            gate: StakeGate::new(Stakes::default()),
            metrics: Metrics::default(),
            intake: Intake::new(config.packet_limits),
            started: now,
            is_starting_fast: false,
            due: Due { round: now, refresh: now, pull: now, expire: now, push: None },
            untracked: None,
            config,
            signer,
            me,
            rng,
        })
    }

    /// Like [`Self::new`], for a node whose vote port takes Alpenglow's messages.
    ///
    /// # Errors
    /// As for [`Self::new`].
    pub fn for_alpenglow(
        config: GossipConfig,
        signer: Arc<dyn Sign>,
        seed: [u8; 32],
        now: Now,
    ) -> Result<Self, ConfigError> {
        let mut gossip = Self::new(config, signer, seed, now)?;
        gossip.publisher.consensus = ConsensusKind::Alpenglow;
        // Votes go directly to each validator, so one that is missing here gets none of ours.
        gossip.entrypoints.missed_every = Duration::from_secs(1);
        Ok(gossip)
    }

    /// Prepares for a cluster that starts all at once while a test suite waits. Rounds run more often until every
    /// staked node is known. No peers are reported before that, so that no node misses the first block.
    #[doc(hidden)]
    pub const fn set_fast_start(&mut self, is_fast: bool) {
        self.is_starting_fast = is_fast;
    }

    /// Where a node takes Alpenglow's messages.
    #[must_use]
    pub fn alpenglow_socket(&self, node: &Pubkey) -> Option<std::net::SocketAddr> {
        self.table.contact(node)?.socket(crate::wire::contact::ALPENGLOW_KEY).filter(|socket| self.space.allows(socket))
    }

    /// The peers as of the last round, ourselves included, by identity.
    #[must_use]
    pub const fn peers(&self) -> &Arc<Vec<Peer>> {
        self.registry.peers()
    }

    /// The counters.
    #[must_use]
    pub const fn metrics(&self) -> &Metrics {
        &self.metrics
    }

    /// The counters, for counting drops that [`crate::check()`] reports.
    pub const fn metrics_mut(&mut self) -> &mut Metrics {
        &mut self.metrics
    }

    /// The newest values of all known nodes.
    #[must_use]
    pub const fn table(&self) -> &Table {
        &self.table
    }

    /// How many contact infos wait for their address to answer a ping; at most [`WAITING_MAX`].
    #[must_use]
    pub fn waiting_len(&self) -> usize {
        self.waiting.len()
    }

    /// The chain we are on; 0 while none is adopted.
    #[must_use]
    pub const fn shred_version(&self) -> u16 {
        self.shred_version
    }

    pub(crate) fn send(&mut self, to: SocketAddr, bytes: Bytes, out: &mut Effects<Effect>) {
        self.metrics.sent += 1;
        self.metrics.sent_bytes += bytes.len() as u64;
        out.push(Effect::Send { to, bytes });
    }

    pub(crate) fn send_ping(&mut self, now: Now, to: SocketAddr, ping: Ping, out: &mut Effects<Effect>) {
        self.intake.pinged.note(now, to, ());
        self.metrics.pings_out += 1;
        self.send(to, Protocol::PingMessage(ping).encode().into(), out);
    }

    /// Ensures that what is new in the table is pushed within `delay`.
    pub(crate) fn push_within(&mut self, now: Now, delay: Duration) {
        self.due.push = earliest(self.due.push, Some(now.after(delay)));
    }

    fn round(&mut self, now: Now, out: &mut Effects<Effect>) {
        self.prompt.note(now, now.since(self.due.round));
        self.is_starting_fast = self.is_starting_fast
            && now.since(self.started) < FAST_START_MAX
            && self.gate.staked().any(|node| *node != self.me && self.table.contact(node).is_none());
        self.due.round = now.after(if self.is_starting_fast { FAST_ROUND_EVERY } else { self.config.round_every });
        if self.is_starting_fast {
            self.entrypoints.hurry(now);
        }
        let refresh = now.reached(self.due.refresh);
        if refresh || now.reached(self.due.expire) {
            self.republish_after_clock_change(now, out);
        }
        if refresh {
            self.due.refresh = now.after(self.config.refresh_every);
            let contact = self.publisher.contact(self.shred_version);
            self.publish(now, contact);
            self.registry.outdate(Outdated::Peers);
        }
        if now.reached(self.due.expire) {
            self.due.expire = now.after(EXPIRE_EVERY);
            self.expire(now);
            self.report_troubles(now, out);
        }
        self.ask_entrypoints(now, out);
        if now.reached(self.due.pull) {
            let young = now.since(self.started) < YOUNG_FOR;
            let every = if young { self.config.pull_every_young } else { self.config.pull_every };
            self.due.pull = now.after(every);
            self.ask_peers(now, out);
        }
        self.publish_due(now);
        self.reread_slots(out);
        self.due.push = None;
        self.flush_push(now, out);
        self.send_prunes(now, out);
        if self.config.roster.is_none()
            && !self.is_starting_fast
            && let Some(peers) = self.registry.refresh(now, &self.table, self.shred_version)
        {
            out.push(Effect::Peers(peers));
        }
        if refresh {
            self.rotate_active(now, out);
        }
    }

    fn expire(&mut self, now: Now) {
        let expired = self.table.expire(now);
        self.metrics.expired += expired as u64;
        self.metrics.evicted = self.table.evicted;
        if expired > 0 {
            self.registry.outdate(Outdated::Peers);
        }
        self.pings.proofs.forget_old(now);
        self.intake.forget_old(now);
        self.waiting.forget_before(before(now, WAITING_LASTS));
    }

    /// Sends one address a single pull request, with one of the filters.
    pub(crate) fn send_pull(&mut self, now: Now, to: SocketAddr, out: &mut Effects<Effect>) {
        // Its client is not known yet. Ours answers the small filter with all that it has, and Agave 4 answers only the
        // large one.
        let usual = self.config.pull_items_min;
        let strict = Some(STRICT_ITEMS_MIN).filter(|strict| self.may_meet_strict_peers() && usual < *strict);
        for items_min in [usual].into_iter().chain(strict) {
            if let Some(request) = self.pull_requests(now, items_min).into_iter().next() {
                self.send_request(now, to, request, out);
            }
        }
    }

    fn ask_peers(&mut self, now: Now, out: &mut Effects<Effect>) {
        let is_foreign = |peer: &Peer| peer.version.client != self.config.contact.version.client;
        let is_strict = self.may_meet_strict_peers() && self.registry.peers().iter().any(is_foreign);
        let items_min = self.config.pull_items_min.max(if is_strict { STRICT_ITEMS_MIN } else { 0 });
        for bytes in self.pull_requests(now, items_min) {
            let peers = self.registry.peers().clone();
            let Some(peer) = choose_peer(now, &self.me, &peers, &mut self.rng) else { return };
            let Some(address) = peer.addresses.gossip else { continue };
            if self.prove_place(now, (peer.identity, address), out) {
                self.send_request(now, address, bytes, out);
            }
        }
    }

    /// Whether other clients on this chain refuse small pull filters.
    fn may_meet_strict_peers(&self) -> bool {
        self.config.contact.version.number[0] >= 4
    }

    fn send_request(&mut self, now: Now, to: SocketAddr, request: Bytes, out: &mut Effects<Effect>) {
        self.metrics.pull_requests_out += 1;
        self.intake.requested.note(now, to, ());
        self.send(to, request, out);
    }

    /// The pull requests of one round. Shortly after the start our contact info is signed anew for them, because an
    /// answer holds nothing newer than it.
    fn pull_requests(&mut self, now: Now, items_min: usize) -> Vec<Bytes> {
        let young = now.since(self.started) < YOUNG_FOR && self.config.roster.is_none();
        let caller = match self.own_contact().or_else(|| self.untracked.clone()) {
            Some(value) if !young => value,
            filed => {
                let contact = self.publisher.contact(self.shred_version);
                let signed = self.publisher.sign(now, contact, filed.map(|value| value.wallclock()));
                signed.expect("others accept our contact info")
            }
        };
        let size = FilterSize { items_min, caller_bytes: caller.bytes().len() };
        let filters = filters::build(&self.table, size, &mut self.rng);
        let request = |filter| Protocol::PullRequest(filter, Box::new(caller.clone()));
        filters.into_iter().map(|filter| request(filter).encode().into()).collect()
    }

    fn set_stakes(&mut self, stakes: Stakes) {
        self.pull.set_staked(stakes.values().filter(|stake| **stake > 0).count());
        self.gate = StakeGate::new(stakes.clone());
        self.publisher.set_stakes(&stakes);
        self.table.set_stakes(stakes);
        self.push.active.set_own_stake(self.table.stake(&self.me));
        self.peer_slots.forget_unstaked(&self.table);
        self.registry.outdate(Outdated::Peers);
    }
}

impl Machine for Gossip {
    type Input = Input;
    type Effect = Effect;

    fn handle(&mut self, now: Now, input: Input, out: &mut Effects<Effect>) {
        match input {
            Input::Packet { from, packet } => {
                self.metrics.packets += 1;
                self.take_message(now, from, packet.message, out);
            }
            Input::PublishVote { transaction, slot } => {
                if let Some(vote) = self.publisher.vote(now, transaction, slot) {
                    self.publish(now, vote);
                }
            }
            Input::PublishDuplicate { slot, proof } => self.publish_proof(now, slot, &proof),
            Input::Publish(data) => self.publish(now, *data),
            Input::Completed(slots) => {
                self.publisher.slots.complete(&slots);
                self.publish_due(now);
            }
            Input::Lowest(slot) => self.publisher.lowest.slot = slot,
            Input::Root { slot, window } => self.set_root(slot, window),
            Input::Addresses(addresses) => {
                self.publisher.move_to(&addresses);
                let contact = self.publisher.contact(self.shred_version);
                self.publish(now, contact);
                self.registry.outdate(Outdated::Peers);
            }
            Input::Stakes(stakes) => self.set_stakes(stakes),
        }
    }

    fn handle_timeout(&mut self, now: Now, out: &mut Effects<Effect>) {
        if now.reached(self.due.round) {
            self.round(now, out);
        } else if self.due.push.is_some_and(|due| now.reached(due)) {
            self.due.push = None;
            self.flush_push(now, out);
        }
    }

    fn poll_timeout(&self) -> Option<Now> {
        earliest(Some(self.due.round), self.due.push)
    }

    fn check_invariants(&self) {
        self.table.check_invariants();
        self.push.check_invariants(&self.table);
        assert!(self.waiting.len() <= WAITING_MAX, "gossip: too many contact infos wait for a pong");
    }
}
