//! Requests the shreds that Turbine did not bring from other nodes (protocol/repair.md#when).
//!
//! A response is matched to its request by the nonce: 32 random bits that only the asked peer has seen. Agave
//! accepts it from any address; here it must also come from the host that was asked, so that an attacker who guesses
//! nonces also has to know that peer's address and forge it. The port is not compared: address translation may change
//! it. Nothing else in a response is read before both checks pass.

pub mod ancestry;
pub mod announced;
pub mod by_id;
pub mod pace;
pub mod peers;
pub mod quota;
pub mod serve;
pub mod wire;

pub use crate::config::REPAIR_BUDGET as BUDGET;
use crate::{
    config::TurbineConfig,
    gather::Assembler,
    gather::block::{Block, Due, Status},
    metrics::{DropReason, Metrics},
    ports::{Effect, RepairKind},
    repair::pace::{pause, rest},
    repair::peers::{RepairPeers, same_host},
    repair::wire::{Ask, Request, encode_pong},
};
use bytes::Bytes;
use rand::{Rng as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use std::{net::SocketAddr, sync::Arc, time::Duration};
use sundog_types::{
    Now, Pubkey, Slot,
    bounded::{BoundedMap, Evict, Recent, before},
    machine::earliest,
    ping::{Ping, Pong},
    rate::{Bucket, Rate},
    shred::{Shred, Signed},
    sign::Sign,
};

#[doc(hidden)]
pub use crate::compat::repair::PING_CHECKS_PER_SECOND;

/// How often repair looks for missing shreds while there is work.
pub const TICK: Duration = Duration::from_millis(10);
/// Requests that may be open. Full: the oldest is given up, and answers to it are refused.
pub const OPEN_MAX: usize = 16_384;
/// Requests that are remembered so that they are not repeated too soon. Full: the oldest is forgotten.
pub const RECENT_MAX: usize = 32_768;
/// Slots that the node may name as most important. Any beyond that are ignored.
pub const WANTED_MAX: usize = 64;
/// Signatures of pings that are checked. Pings beyond that are dropped; their servers send others.
const PING_CHECKS: Rate = Rate::new(500, 50);
/// Slots for which requests are made in one tick. Others wait until these have what they lack.
const WINDOW: usize = 64;
/// Slots examined in one tick.
const LOOKED_AT: usize = 512;
/// Missing shreds listed for one slot in one tick.
const LISTED: usize = 2_048;
/// Searches for unknown ancestors started in one tick.
const SEARCHES: usize = 8;
/// How long an answer is accepted. Agave accepts it for a minute; by then the shred was requested elsewhere.
const OPEN_LIFE: Duration = Duration::from_secs(10);
/// How long it is remembered that a request was made.
const RECENT_LIFE: Duration = Duration::from_secs(5);
/// When a slot is examined again if nothing could be requested for it, or if more of it will become due.
const GLANCE: Duration = Duration::from_millis(50);

#[derive(Debug)]
struct Open {
    ask: Ask,
    answers_left: u8,
    server: Pubkey,
    address: SocketAddr,
}

impl Open {
    fn unanswered(&self) -> bool {
        self.answers_left == self.ask.answers()
    }
}

/// The last time that a request was made.
#[derive(Debug)]
struct Attempt {
    /// The request is not repeated before this time.
    until: Now,
    /// How many attempts came before.
    earlier: u32,
    server: Pubkey,
}

pub(crate) struct Repair {
    signer: Arc<dyn Sign>,
    config: TurbineConfig,
    rng: ChaCha8Rng,
    /// The peers to ask, and how they have answered.
    pub(crate) peers: RepairPeers,
    ping_checks: Bucket,
    /// Requests by nonce.
    open: Recent<u32, Open>,
    /// When open requests should have been answered.
    deadlines: BoundedMap<(Now, u32), ()>,
    recent: Recent<Ask, Attempt>,
    wanted: Vec<Slot>,
    /// Slots below this one are not repaired, since others fetch them.
    pub(crate) from: Slot,
    /// The slot that the clock says is current.
    tip: Slot,
    pub(crate) metrics: Metrics,
}

impl Repair {
    pub(crate) fn new(signer: Arc<dyn Sign>, config: TurbineConfig, seed: [u8; 32]) -> Self {
        Self {
            signer,
            config,
            rng: ChaCha8Rng::from_seed(seed),
            peers: RepairPeers::new(),
            ping_checks: Bucket::new(),
            open: Recent::new(OPEN_MAX),
            deadlines: BoundedMap::new(OPEN_MAX, Evict::Lowest),
            recent: Recent::new(RECENT_MAX),
            wanted: Vec::new(),
            from: Slot::ZERO,
            tip: Slot::ZERO,
            metrics: Metrics::default(),
        }
    }

    /// Notes that a peer did not answer a request in time.
    pub(crate) fn note_silent(&mut self, peer: &Pubkey) {
        self.peers.unanswered(peer);
        self.metrics.repair_unanswered += 1;
    }

    pub(crate) fn set_wanted(&mut self, slots: Vec<Slot>) {
        self.wanted = slots;
        self.wanted.truncate(WANTED_MAX);
    }

    pub(crate) fn set_root(&mut self, root: Slot) {
        self.wanted.retain(|slot| *slot > root);
        self.peers.set_root(root);
    }

    /// Whether a tick could find anything to request.
    pub(crate) fn has_work(&self, assembler: &Assembler) -> bool {
        let unknown = |slot: &Slot| *slot >= self.from && !assembler.blocks.contains_key(slot);
        !self.peers.is_empty() && (assembler.lacks_something_from(self.from) || self.wanted.iter().any(unknown))
    }

    /// When a block is next examined, if all that repair does is watch recent blocks arrive.
    pub(crate) fn next_glance(&self, tip: Slot, assembler: &Assembler) -> Option<Now> {
        let is_searching =
            !assembler.orphans.is_empty() || self.wanted.iter().any(|slot| !assembler.blocks.contains_key(slot));
        if is_searching || !self.deadlines.is_empty() {
            return None;
        }

        let mut next = None;
        for slot in assembler.open_from(self.from).take(LOOKED_AT) {
            if slot.saturating_add(self.config.late_slots()) <= tip {
                return None;
            }
            next = earliest(next, Some(assembler.blocks.get(&slot)?.retry_at));
        }
        next
    }

    /// Makes the requests that are due. `tip` is the slot that the clock says is current.
    pub(crate) fn tick(&mut self, now: Now, tip: Slot, assembler: &mut Assembler, out: &mut Vec<Effect>) {
        self.tip = tip;
        self.expire(now);
        let searches = self.searches(now, assembler);
        let mut room = self.config.repair_budget.saturating_sub(searches.len());
        for ask in searches {
            self.send(now, ask, out);
        }
        let mut slots: Vec<Slot> = self.wanted.iter().copied().filter(|slot| *slot >= self.from).collect();
        slots.extend(assembler.open_from(self.from).take(LOOKED_AT));
        for share in [self.config.share(), self.config.repair_budget] {
            let mut window = 0;
            for slot in &slots {
                let asks = self.lacks_of(now, *slot, assembler, room.min(share));
                window += usize::from(!asks.is_empty());
                room -= asks.len();
                for ask in asks {
                    self.send(now, ask, out);
                }
                if room == 0 || window >= WINDOW {
                    break;
                }
            }
        }
        self.metrics.repair_over_budget += u64::from(room == 0);
    }

    /// Searches for unknown ancestors, and for wanted slots of which nothing is here.
    fn searches(&mut self, now: Now, assembler: &Assembler) -> Vec<Ask> {
        let late = self.config.late_slots();
        let due = |(slot, since): &(&Slot, &Now)| {
            slot.saturating_add(late) <= self.tip || now.since(**since) >= self.config.patience
        };
        let orphans = assembler.orphans.range(self.from..).filter(due).map(|(slot, _)| *slot);
        let lowest = self.from.max(assembler.root.next());
        let unknown = |slot: &Slot| *slot >= lowest && !assembler.blocks.contains_key(slot);
        let wanted = self.wanted.iter().copied().filter(unknown);
        let mut asks = Vec::new();
        for slot in wanted.chain(orphans.take(LOOKED_AT)) {
            let ask = Ask::Orphan { slot };
            if !self.may_ask(now, &ask) || asks.contains(&ask) {
                continue;
            }
            if asks.len() >= SEARCHES.min(self.config.repair_budget) {
                self.metrics.repair_searches_over_budget += 1;
                break;
            }
            asks.push(ask);
        }
        asks
    }

    /// The requests that may be made for what a slot lacks, at most `room`.
    fn lacks_of(&self, now: Now, slot: Slot, assembler: &mut Assembler, room: usize) -> Vec<Ask> {
        let late = slot.saturating_add(self.config.late_slots()) <= self.tip;
        let open = |block: &&mut Block| {
            block.status == Status::Gathering && (now.reached(block.retry_at) || late && block.idle == 0)
        };
        let Some(block) = assembler.blocks.get_mut(&slot).filter(open) else { return Vec::new() };
        let due = if late { Some(Due::All) } else { self.config.due(now.since(block.started)) };
        let (indexes, tail) = due.map(|due| block.missing(due, LISTED)).unwrap_or_default();
        let window = indexes.iter().map(|index| Ask::Window { slot, index: index.get().into() });
        let tail = tail.map(|index| Ask::Highest { slot, index: index.get().into() });
        let mut askable = tail.into_iter().chain(window).filter(|ask| self.may_ask(now, ask));
        let asks: Vec<Ask> = askable.by_ref().take(room).collect();
        let left_over = askable.next().is_some();
        block.turn = block.turn.wrapping_add(u32::from(!asks.is_empty()));
        block.retry_at = if left_over {
            now
        } else if asks.is_empty() || !matches!(due, Some(Due::All)) {
            now.after(GLANCE)
        } else {
            block.idle += 1;
            now.after(pause(block.idle - 1))
        };
        asks
    }

    fn may_ask(&self, now: Now, ask: &Ask) -> bool {
        self.recent.get(ask).is_none_or(|(_, last)| now.reached(last.until))
    }

    fn send(&mut self, now: Now, ask: Ask, out: &mut Vec<Effect>) {
        let last = self.recent.get(&ask).map(|(_, last)| (last.server, last.earlier + 1));
        let Some(peer) = self.peers.pick(now, &mut self.rng, ask.slot(), last.map(|(server, _)| server)) else {
            return;
        };
        let (server, address) = (peer.identity, peer.address);
        let mut nonces = std::iter::repeat_with(|| self.rng.r#gen());
        let nonce = nonces.find(|nonce| self.open.get(nonce).is_none()).expect("there are always more");
        let timeout = self.peers.timeout(&server);
        let given_up = self.open.note(now, nonce, Open { ask, answers_left: ask.answers(), server, address });
        self.metrics.repair_given_up += u64::from(given_up.is_some());
        self.deadlines.insert((now.after(timeout), nonce), ());
        let earlier = last.map_or(0, |(_, earlier)| earlier);
        self.recent.note(now, ask, Attempt { until: now.after(rest(earlier, timeout)), earlier, server });
        let sender = self.signer.identity();
        let request = Request { sender, recipient: server, timestamp_ms: now.unix_ms, nonce, ask };
        let kind = match ask {
            Ask::Window { .. } => RepairKind::Window,
            Ask::Highest { .. } => RepairKind::Highest,
            Ask::Orphan { .. } => RepairKind::Orphan,
            Ask::AncestorHashes { .. } => RepairKind::Ancestors,
            Ask::Parent { .. } | Ask::SetRoot { .. } | Ask::WindowById { .. } => RepairKind::ById,
        };
        out.push(Effect::SendRepair { to: address, bytes: request.sign(&*self.signer), kind });
    }

    /// Whether a response answers an open request. If so, it counts against that request. Returns the peer that was
    /// asked.
    ///
    /// # Errors
    /// Why it is refused. Nothing of the shred is read before nonce and host are checked.
    pub(crate) fn answered(
        &mut self,
        now: Now,
        from: SocketAddr,
        nonce: u32,
        shred: &[u8],
    ) -> Result<Pubkey, DropReason> {
        let (sent, open) = self.open.get_mut(&nonce).ok_or(DropReason::UnknownNonce)?;
        if !same_host(open.address, from) {
            return Err(DropReason::OtherAddress);
        }
        let server = open.server;
        if !open.ask.answered_by(shred) {
            self.peers.answered_wrongly(&server);
            return Err(DropReason::WrongAnswer);
        }
        if open.unanswered() {
            self.peers.answered(&server, now.since(sent));
        }
        open.answers_left -= 1;
        if open.answers_left == 0 {
            self.open.remove(&nonce);
        }
        Ok(server)
    }

    /// Notes that a server answered with a shred of another version of the slot than the chosen one. It is not asked
    /// for this slot for a while, and what it was asked for may be requested from others at once.
    pub(crate) fn has_other_version(&mut self, now: Now, server: Pubkey, shred: &Shred<Signed>) {
        let slot = shred.slot();
        self.peers.has_other_version(now, server, slot);
        let window = Ask::Window { slot, index: shred.index().get().into() };
        let highest = Ask::Highest { slot, index: 0 }..=Ask::Highest { slot, index: u64::MAX };
        let highest: Vec<Ask> = self.recent.range(highest).map(|(ask, _)| *ask).collect();
        for ask in highest.into_iter().chain([window, Ask::Orphan { slot }]) {
            if let Some((_, last)) = self.recent.get_mut(&ask).filter(|(_, last)| last.server == server) {
                last.until = now;
            }
        }
    }

    /// Answers a server's ping, and lets what that server was asked for be requested again at once.
    pub(crate) fn pong(&mut self, now: Now, from: SocketAddr, ping: &Ping) -> Result<Bytes, DropReason> {
        if !self.peers.may_ping(now, &ping.from, from) {
            return Err(DropReason::UnaskedPing);
        }
        if !self.ping_checks.take(now, PING_CHECKS) {
            return Err(DropReason::PingBudget);
        }
        if !self.signer.signed(&ping.from, &ping.token, &ping.signature) {
            return Err(DropReason::BadPing);
        }
        self.peers.ponged(now, &ping.from);
        let recent = &mut self.recent;
        self.open.retain(|_, open| {
            let unserved = open.server == ping.from && open.unanswered();
            if unserved && recent.get(&open.ask).is_some_and(|(_, last)| last.server == ping.from) {
                recent.remove(&open.ask);
            }
            !unserved
        });
        Ok(encode_pong(&Pong::answer(&ping.token, &*self.signer)))
    }

    fn expire(&mut self, now: Now) {
        while self.deadlines.first_key_value().is_some_and(|((due, _), ())| now.reached(*due))
            && let Some(((_, nonce), ())) = self.deadlines.pop_first()
        {
            if let Some((_, open)) = self.open.get(&nonce).filter(|(_, open)| open.unanswered()) {
                let server = open.server;
                self.note_silent(&server);
            }
        }
        self.open.forget_before(before(now, OPEN_LIFE));
        self.recent.forget_before(before(now, RECENT_LIFE));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use solana_keypair::Keypair;
    use sundog_types::{
        peer::{Addresses, Peer, Version},
        sign::Identity,
    };

    const NOW: Now = Now { mono_us: 1_000_000, unix_ms: 1_000_000 };

    fn address(host: u8) -> SocketAddr {
        SocketAddr::from(([127, 0, 0, host], 1_000))
    }

    fn peer(number: u8, stake: u64) -> Peer {
        Peer {
            identity: Pubkey::from([number; 32]),
            addresses: Addresses { serve_repair: Some(address(number)), ..Addresses::default() },
            stake,
            last_seen: NOW,
            shred_version: 7,
            version: Version::default(),
            outset_us: 0,
            lowest_slot: Slot::ZERO,
        }
    }

    fn repair(peers: &[Peer]) -> Repair {
        let signer = Arc::new(Identity::new(Keypair::new_from_array([1; 32])));
        let mut repair = Repair::new(signer, TurbineConfig::new(7), [1; 32]);
        repair.peers.set(peers, repair.signer.identity(), 7);
        repair
    }

    fn window(index: u64) -> Ask {
        Ask::Window { slot: Slot::new(1), index }
    }

    fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    fn send_all(repair: &mut Repair, now: Now, ask: Ask) -> Option<(SocketAddr, u32)> {
        let mut out = Vec::new();
        repair.send(now, ask, &mut out);
        match out.pop() {
            Some(Effect::SendRepair { to, bytes, .. }) => {
                Some((to, u32::from_le_bytes(bytes[140..144].try_into().unwrap())))
            }
            _ => None,
        }
    }

    fn send(repair: &mut Repair, now: Now, ask: Ask) -> Option<SocketAddr> {
        send_all(repair, now, ask).map(|(to, _)| to)
    }

    /// The part of a shred by which an answer is recognised: slot 1 and this index.
    fn shred(index: u32) -> [u8; 88] {
        let mut bytes = [0; 88];
        bytes[65] = 1;
        bytes[73..77].copy_from_slice(&index.to_le_bytes());
        bytes
    }

    #[test]
    fn full_tables_give_up_their_oldest_requests() {
        let mut repair = repair(&[peer(1, 1)]);
        for index in 0..(RECENT_MAX + 100) as u64 {
            assert!(send(&mut repair, NOW, window(index)).is_some());
        }
        assert_eq!(repair.open.len(), OPEN_MAX);
        assert_eq!(repair.deadlines.len(), OPEN_MAX);
        assert_eq!(repair.metrics.repair_given_up, (RECENT_MAX + 100 - OPEN_MAX) as u64);
        repair.expire(NOW);
        assert_eq!(repair.recent.len(), RECENT_MAX);
        assert!(repair.may_ask(NOW, &window(0)), "forgotten");
        assert!(!repair.may_ask(NOW, &window(RECENT_MAX as u64)));
        repair.expire(NOW.after(OPEN_LIFE + ms(1)));
        assert!(repair.open.is_empty() && repair.recent.is_empty());
        repair.set_wanted((0..1_000).map(Slot::new).collect());
        assert_eq!(repair.wanted.len(), WANTED_MAX);
    }

    #[test]
    fn a_request_is_repeated_after_a_while_and_elsewhere() {
        let mut repair = repair(&[peer(1, 1_000), peer(2, 1)]);
        let first = send(&mut repair, NOW, window(1));
        assert!(!repair.may_ask(NOW.after(ms(249)), &window(1)), "nothing is known of the peer's answer time");
        let later = NOW.after(ms(250));
        assert!(repair.may_ask(later, &window(1)));
        assert_ne!(send(&mut repair, later, window(1)), first);
        assert!(!repair.may_ask(later.after(ms(499)), &window(1)));
    }

    #[test]
    fn the_pause_is_150_ms_at_a_fast_peer_and_longer_at_a_slow_one() {
        let mut repair = repair(&[peer(1, 1)]);
        let answer_after = |repair: &mut Repair, index: u32, took| {
            let (to, nonce) = send_all(repair, NOW, window(index.into())).unwrap();
            assert!(repair.answered(NOW.after(took), to, nonce, &shred(index)).is_ok());
        };
        answer_after(&mut repair, 1, ms(10));
        send(&mut repair, NOW, window(2));
        assert!(!repair.may_ask(NOW.after(ms(149)), &window(2)) && repair.may_ask(NOW.after(ms(150)), &window(2)));
        for index in 3..40 {
            answer_after(&mut repair, index, ms(300));
        }
        send(&mut repair, NOW, window(50));
        assert!(!repair.may_ask(NOW.after(ms(600)), &window(50)) && repair.may_ask(NOW.after(ms(650)), &window(50)));
    }

    #[test]
    fn an_answer_is_believed_for_its_nonce_and_host_before_it_is_read() {
        let mut repair = repair(&[peer(1, 1)]);
        let (to, nonce) = send_all(&mut repair, NOW, window(3)).unwrap();
        let now = NOW.after(ms(30));
        for garbage in [&[][..], &[1], &shred(3)] {
            assert_eq!(repair.answered(now, to, nonce.wrapping_add(1), garbage), Err(DropReason::UnknownNonce));
            assert_eq!(repair.answered(now, address(2), nonce, garbage), Err(DropReason::OtherAddress));
        }
        assert_eq!(repair.answered(now, to, nonce, &shred(4)), Err(DropReason::WrongAnswer));
        let moved = SocketAddr::from(([127, 0, 0, 1], 9));
        assert_eq!(repair.answered(now, moved, nonce, &shred(3)), Ok(peer(1, 1).identity), "ports may change");
        assert_eq!(repair.answered(now, to, nonce, &shred(3)), Err(DropReason::UnknownNonce), "answered once");
        let seen = *repair.peers.iter().next().unwrap();
        assert_eq!((seen.asked, seen.answered, seen.wrong), (1, 1, 1));
        assert_eq!(seen.answer_time, Some(ms(30)));
    }

    #[test]
    fn an_orphan_request_takes_eleven_answers() {
        let mut repair = repair(&[peer(1, 1)]);
        let (to, nonce) = send_all(&mut repair, NOW, Ask::Orphan { slot: Slot::new(5) }).unwrap();
        for index in 0..11 {
            assert!(repair.answered(NOW.after(ms(10 + 40 * u64::from(index))), to, nonce, &shred(index)).is_ok());
        }
        assert_eq!(repair.answered(NOW, to, nonce, &shred(11)), Err(DropReason::UnknownNonce));
        let seen = *repair.peers.iter().next().unwrap();
        assert_eq!((seen.answered, seen.answer_time), (1, Some(ms(10))), "the first answer is the measure");
    }

    #[test]
    fn a_peer_that_does_not_answer_in_time_is_asked_rarely() {
        let mut repair = repair(&[peer(1, 1_000_000), peer(2, 1)]);
        let mut now = NOW;
        let mut asked = [0; 3];
        for index in 0..400 {
            repair.expire(now);
            let (to, nonce) = send_all(&mut repair, now, window(index)).unwrap();
            let host = to.ip().to_string().ends_with('2');
            asked[1 + usize::from(host)] += 1;
            if host {
                repair.answered(now.after(ms(5)), to, nonce, &shred(index as u32)).unwrap();
            }
            now = now.after(ms(20));
        }
        assert!(asked[1] < 60 && asked[2] > 340, "{asked:?}");
        assert!(repair.metrics.repair_unanswered > 20);
    }

    #[test]
    fn a_ping_is_answered_only_for_a_peer_and_makes_its_requests_askable() {
        let server = Identity::new(Keypair::new_from_array([9; 32]));
        let known = Peer { identity: server.identity(), ..peer(1, 1) };
        let mut repair = repair(&[known]);
        let ask = window(1);
        assert!(send(&mut repair, NOW, ask).is_some());
        let ping = Ping::new([3; 32], &server);
        assert_eq!(repair.pong(NOW, address(2), &ping), Err(DropReason::UnaskedPing));
        let forged = Ping { token: [4; 32], ..ping };
        assert_eq!(repair.pong(NOW, address(1), &forged), Err(DropReason::BadPing));
        assert!(!repair.may_ask(NOW, &ask));
        while repair.pong(NOW, address(1), &forged) != Err(DropReason::PingBudget) {}
        let now = NOW.after(ms(2));
        assert!(repair.pong(now, address(1), &forged) == Err(DropReason::BadPing), "the budget fills");
        let now = NOW.after(ms(4));
        assert!(repair.pong(now, address(1), &ping).is_ok());
        assert!(repair.may_ask(now, &ask));
        assert_eq!(repair.pong(now, address(1), &ping), Err(DropReason::UnaskedPing), "too soon");
        let long_after = NOW.after(Duration::from_secs(10));
        assert_eq!(repair.pong(long_after, address(1), &ping), Err(DropReason::UnaskedPing), "asked nothing since");
    }
}
