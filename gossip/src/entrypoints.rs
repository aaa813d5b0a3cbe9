//! The ways into a cluster: entrypoints, and peers of an earlier run that these do not lead to.
//!
//! An entrypoint is an address; we learn who listens there by asking it. It is asked at once, often at first, then less
//! and less often. It is asked again when its node falls silent or moves, or when another node answers there.

use crate::{
    config::{GossipConfig, KnownPeer},
    table::Table,
    trouble::Trouble,
    wire::contact::ContactInfo,
};
use std::{net::SocketAddr, time::Duration};
use sundog_types::{Now, Pubkey};

/// Known peers kept, the first ones of those given: enough that some are still at their old addresses.
pub const KNOWN_MAX: usize = 512;

/// At first an entrypoint is asked this often,
const ASK_FIRST: Duration = Duration::from_millis(200);
/// so many times,
const ASK_EAGER: u32 = 25;
/// and then less and less often, down to this (Agave's figure).
const ASK_LAST: Duration = Duration::from_millis(7_500);
/// How often an entrypoint is asked during a fast start: it may not have bound its port yet.
const ASK_FAST: Duration = Duration::from_millis(15);
/// How often a missing peer is asked when we need to reach every validator directly.
const ASK_MISSED_EAGER: Duration = Duration::from_secs(1);

/// An entrypoint is asked again when its node was silent for this long: a node publishes every 7.5 s, and values may
/// get lost.
const SILENT_AFTER: Duration = Duration::from_secs(20);

/// How long entrypoints may take to answer before known peers are asked too.
const KNOWN_AFTER: Duration = Duration::from_secs(2);
/// Known peers asked at a time.
const KNOWN_AT_ONCE: usize = 4;

/// How long entrypoints may be silent before the operator is told: by then, known peers have been asked.
const SILENCE_REPORTED_AFTER: Duration = Duration::from_secs(5);

/// An address whose node we learn by asking it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Entrypoint {
    address: SocketAddr,
    /// The node that listens there, once known.
    identity: Option<Pubkey>,
    asked: u32,
    next: Now,
    pinged: Option<Now>,
}

impl Entrypoint {
    /// Whether to ask it now. If so, this counts as an attempt.
    fn ask(&mut self, now: Now) -> bool {
        if self.identity.is_some() || !now.reached(self.next) {
            return false;
        }
        self.next = now.after(back_off(self.asked.saturating_sub(ASK_EAGER)));
        self.asked += 1;
        true
    }
}

fn back_off(doublings: u32) -> Duration {
    ASK_FIRST.saturating_mul(1 << doublings.min(10)).min(ASK_LAST)
}

fn next_in_turn(known: &[KnownPeer], turn: &mut usize) -> KnownPeer {
    let peer = known[*turn % known.len()];
    *turn = turn.wrapping_add(1);
    peer
}

/// The addresses to ask for nodes that are not in the table.
pub struct Entrypoints {
    pub(crate) entrypoints: Vec<Entrypoint>,
    pub(crate) known: Vec<KnownPeer>,
    /// The next known peer to ask while no other node is known, counted over all passes of the list.
    turn: usize,
    /// The next known peer to look for in the table otherwise.
    missed_turn: usize,
    known_next: Now,
    /// How often one that is not in the table is asked, while other nodes are known.
    missed_every: Duration,
    /// The known peer that was asked last because it is not in the table, until it pings.
    missed: Option<SocketAddr>,
    /// Since when no entrypoint's node is known.
    silent_since: Option<Now>,
}

impl Entrypoints {
    /// The entrypoints and known peers of the settings, except ourselves.
    #[must_use]
    pub fn new(config: &GossipConfig, me: &Pubkey, now: Now) -> Self {
        let own = config.contact.addresses.gossip;
        let mut entrypoints: Vec<Entrypoint> = Vec::new();
        for address in &config.entrypoints {
            if Some(*address) != own && entrypoints.iter().all(|e| e.address != *address) {
                entrypoints.push(Entrypoint { address: *address, identity: None, asked: 0, next: now, pinged: None });
            }
        }
        let known = config.known.iter().filter(|peer| peer.identity != *me && Some(peer.gossip) != own);
        let known: Vec<KnownPeer> = known.copied().take(KNOWN_MAX).collect();
        Self {
            entrypoints,
            known,
            turn: 0,
            missed_turn: 0,
            known_next: now,
            missed_every: ASK_LAST,
            missed: None,
            silent_since: Some(now),
        }
    }

    /// Sets whether known peers that are missing from the table are asked more often.
    pub(crate) const fn set_eager(&mut self, is_eager: bool) {
        self.missed_every = if is_eager { ASK_MISSED_EAGER } else { ASK_LAST };
    }

    /// Brings the next request to each silent entrypoint forward.
    pub(crate) fn hurry(&mut self, now: Now) {
        for entrypoint in &mut self.entrypoints {
            entrypoint.next = entrypoint.next.min(now.after(ASK_FAST));
            entrypoint.asked = 0;
        }
    }

    /// The addresses to ask now. Each counts as asked. `alone`: no other node is known.
    pub fn due(&mut self, now: Now, alone: bool, table: &Table) -> Vec<SocketAddr> {
        let mut due: Vec<SocketAddr> = Vec::new();
        due.extend(self.entrypoints.iter_mut().filter_map(|e| e.ask(now).then_some(e.address)));
        if self.known.is_empty() || !now.reached(self.known_next) {
            return due;
        }
        if !alone {
            // Two halves of a cluster may not know of each other, although every entrypoint answers: each node may have
            // been restarted during a partition, through a node on its own side.
            self.known_next = now.after(self.missed_every);
            let mut peers = (0..self.known.len()).map(|_| next_in_turn(&self.known, &mut self.missed_turn));
            self.missed = peers.find(|peer| table.contact(&peer.identity).is_none()).map(|peer| peer.gossip);
            due.extend(self.missed);
        } else if self.entrypoints.is_empty() || self.silent_for(now).is_some_and(|silent| silent >= KNOWN_AFTER) {
            // A node that is alone goes through the whole list fast.
            let passes = u32::try_from(self.turn / self.known.len()).unwrap_or(u32::MAX);
            self.known_next = now.after(back_off(passes));
            let count = KNOWN_AT_ONCE.min(self.known.len());
            due.extend((0..count).map(|_| next_in_turn(&self.known, &mut self.turn).gossip));
        }
        due
    }

    /// Handles a ping from `from`, since a node first answers a request with a ping. Returns whether to ask it again at
    /// once; nobody can make us do that more often than we would ask anyway.
    pub fn ask_after_ping(&mut self, now: Now, from: SocketAddr) -> bool {
        if self.missed.take_if(|missed| *missed == from).is_some() {
            return true;
        }
        self.entrypoints.iter_mut().any(|entrypoint| {
            let soon = entrypoint.pinged.is_some_and(|at| now.since(at) < ASK_FIRST);
            if entrypoint.address != from || soon || entrypoint.identity.is_some() {
                return false;
            }
            entrypoint.pinged = Some(now);
            true
        })
    }

    /// Handles a contact info that was taken in. Returns whether it is that of an entrypoint.
    pub fn note_contact(&mut self, contact: &ContactInfo) -> bool {
        let address = contact.gossip();
        let mut met = false;
        for entrypoint in self.entrypoints.iter_mut().filter(|e| Some(e.address) == address) {
            entrypoint.identity = Some(contact.from);
            met = true;
        }
        if met {
            self.silent_since = None;
        }
        met
    }

    /// Whether an entrypoint has this address.
    #[must_use]
    pub fn has_address(&self, address: SocketAddr) -> bool {
        self.entrypoints.iter().any(|e| e.address == address)
    }

    /// Whether this node is an entrypoint.
    #[must_use]
    pub fn has_node(&self, node: &Pubkey) -> bool {
        self.entrypoints.iter().any(|e| e.identity == Some(*node))
    }

    /// Forgets the nodes of entrypoints that have been silent for a while, or that listen elsewhere now.
    pub fn forget_silent(&mut self, now: Now, table: &Table) {
        for entrypoint in &mut self.entrypoints {
            let Some(node) = entrypoint.identity else { continue };
            let there = table.contact(&node).is_some_and(|contact| contact.gossip() == Some(entrypoint.address));
            let alive = table.seen(&node).is_some_and(|seen| now.since(seen) < SILENT_AFTER);
            if !there || !alive {
                (entrypoint.identity, entrypoint.asked, entrypoint.next) = (None, 0, now);
            }
        }
        if self.silent_since.is_none() && self.entrypoints.iter().all(|e| e.identity.is_none()) {
            self.silent_since = Some(now);
        }
    }

    /// How long no entrypoint has answered; `None` if one has, or there are none.
    #[doc(hidden)]
    pub fn silent_for(&self, now: Now) -> Option<Duration> {
        self.silent_since.filter(|_| !self.entrypoints.is_empty()).map(|since| now.since(since))
    }

    /// What an operator should know when no entrypoint has answered for a while.
    #[must_use]
    pub fn trouble(&self, now: Now) -> Option<Trouble> {
        let silent = self.silent_for(now).filter(|silent| *silent >= SILENCE_REPORTED_AFTER)?;
        Some(Trouble::EntrypointsSilent { entrypoints: self.entrypoints.len(), silent, known: self.known.len() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        config::Contact,
        table::Limits,
        wire::value::{CrdsData, CrdsValue},
    };
    use solana_keypair::Keypair;
    use sundog_types::{
        peer::Addresses,
        sign::{Identity, Sign as _},
    };

    const START: Now = Now { mono_us: 0, unix_ms: 1_760_000_000_000 };
    const ME: Pubkey = Pubkey::new_from_array([9; 32]);

    fn at(port: u16) -> SocketAddr {
        SocketAddr::from(([127, 0, 0, 1], port))
    }

    fn entrypoints(ports: &[u16], known: &[u16]) -> Entrypoints {
        let mut config = GossipConfig::new(1, Contact::default());
        config.entrypoints = ports.iter().map(|port| at(*port)).collect();
        let peer = |port: &u16| KnownPeer { identity: Pubkey::new_from_array([1; 32]), gossip: at(*port) };
        config.known = known.iter().map(peer).collect();
        Entrypoints::new(&config, &ME, START)
    }

    /// The addresses asked in `seconds` seconds, with the tenths of seconds since the start.
    fn asked(entrypoints: &mut Entrypoints, seconds: u64, alone: bool) -> Vec<(u64, u16)> {
        let tick = |tenth: u64| START.after(Duration::from_millis(100 * tenth));
        let table = Table::new(ME, Limits::default());
        (0..seconds * 10)
            .flat_map(|tenth| entrypoints.due(tick(tenth), alone, &table).into_iter().map(move |a| (tenth, a.port())))
            .collect()
    }

    fn contact(secret: u8, port: u16) -> (ContactInfo, CrdsValue) {
        let signer = Identity::new(Keypair::new_from_array([secret; 32]));
        let addresses = Addresses { gossip: Some(at(port)), ..Addresses::default() };
        let mut info = ContactInfo::new(signer.identity(), 1, 1, &addresses);
        info.wallclock = START.unix_ms + u64::from(port);
        let value = CrdsValue::sign(CrdsData::ContactInfo(Box::new(info.clone())), &signer);
        (info, value)
    }

    #[test]
    fn a_silent_entrypoint_is_asked_often_at_first_and_each_seven_and_a_half_seconds_at_last() {
        let mut one = entrypoints(&[1], &[]);
        let times: Vec<u64> = asked(&mut one, 60, true).into_iter().map(|(tenth, _)| tenth).collect();
        assert_eq!(times[..4], [0, 2, 4, 6]);
        assert_eq!(times[times.len() - 1] - times[times.len() - 2], 75);
    }

    #[test]
    fn known_peers_are_asked_at_once_without_entrypoints_and_after_two_seconds_of_their_silence() {
        let first = |mut entrypoints: Entrypoints| {
            asked(&mut entrypoints, 5, true).into_iter().find(|(_, port)| *port >= 10).map(|(tenth, _)| tenth)
        };
        assert_eq!(first(entrypoints(&[], &[10, 11])), Some(0));
        assert_eq!(first(entrypoints(&[1, 2], &[10, 11])), Some(20));
        let mut met = entrypoints(&[1, 2], &[10, 11]);
        assert!(met.note_contact(&contact(5, 2).0));
        assert_eq!(first(met), None, "one entrypoint is enough");
    }

    #[test]
    fn a_node_alone_goes_through_all_known_peers_and_one_in_company_asks_one_now_and_then() {
        let ports: Vec<u16> = (10..110).collect();
        let mut alone = entrypoints(&[], &ports);
        let met: Vec<u16> = asked(&mut alone, 5, true).into_iter().map(|(_, port)| port).take(100).collect();
        assert_eq!(met, ports);
        assert_eq!(asked(&mut entrypoints(&[], &ports), 60, false).len(), 8);
    }

    #[test]
    fn although_an_entrypoint_answers_known_peers_that_are_not_in_the_table_are_asked_in_turn() {
        let mut table = Table::new(ME, Limits::default());
        let mut node = entrypoints(&[1], &[10, 11, 12]);
        let (met, value) = contact(5, 1);
        node.known[1].identity = met.from;
        node.note_contact(&met);
        table.offer(START, value);
        let asked = [0, 1, 2].map(|turn| node.due(START.after(ASK_LAST * turn), false, &table));
        assert_eq!(asked, [[at(10)], [at(12)], [at(10)]]);
        assert_eq!([12, 10, 10].map(|port| node.ask_after_ping(START, at(port))), [false, true, false]);
    }

    #[test]
    fn more_known_peers_than_the_capacity_are_left_out() {
        let ports: Vec<u16> = (10..2_000).collect();
        assert_eq!(entrypoints(&[], &ports).known.len(), KNOWN_MAX);
    }

    #[test]
    fn an_entrypoint_that_fell_silent_or_moved_is_asked_again() {
        let mut table = Table::new(ME, Limits::default());
        let mut one = entrypoints(&[1], &[]);
        let (info, value) = contact(5, 1);
        table.offer(START, value);
        assert!(one.note_contact(&info) && one.has_node(&info.from));
        one.forget_silent(START, &table);
        assert!(one.due(START, false, &table).is_empty(), "it answered");
        let later = START.after(SILENT_AFTER);
        one.forget_silent(later, &table);
        assert_eq!(one.due(later, false, &table), [at(1)], "not heard of for long");

        one.note_contact(&info);
        table.offer(later, contact(5, 2).1);
        one.forget_silent(later, &table);
        assert_eq!(
            one.due(later.after(ASK_LAST), false, &table),
            [at(1)],
            "it listens elsewhere, so who listens there?"
        );
        one.note_contact(&contact(6, 1).0);
        assert!(one.has_node(&contact(6, 1).0.from), "another node took the address over");
    }
}
