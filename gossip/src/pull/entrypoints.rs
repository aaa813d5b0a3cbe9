//! Decides when to pull from nodes that are not in our table yet (protocol/gossip.md#entrypoints).
//!
//! An *entrypoint* is an address that the operator gave us. We pull from it, with backoff, until a contact info tells
//! us which node listens there. If that node goes silent or moves, we start over.
//!
//! A *known peer* was saved by our previous run. Known peers get us into the cluster when the entrypoints are down, and
//! reconnect its halves after a partition. While we are alone, the *fallback* tries them in batches. Otherwise, we
//! occasionally *probe* one that is missing from the table, by pulling from it.

use crate::config::{GossipConfig, KnownPeer};
use crate::{health::HealthWarning, table::Table, wire::contact::ContactInfo};
use std::{net::SocketAddr, time::Duration};
use sundog_types::{Now, Pubkey};

/// How many known peers we keep, which is enough that some still have their old address. Any beyond this
/// limit are ignored.
pub const KNOWN_MAX: usize = 512;

/// The retry interval starts here, and doubles up to [`RETRY_MAX`].
const RETRY_MIN: Duration = Duration::from_millis(200);
/// Agave's retry interval.
const RETRY_MAX: Duration = Duration::from_millis(7_500);
/// How many requests an entrypoint gets before the interval starts to double.
const ATTEMPTS_BEFORE_BACKOFF: u32 = 25;
/// The wait after [`Entrypoints::retry_soon`]. While a test cluster starts, its entrypoint is just about to bind its
/// port.
const FAST_START_RETRY: Duration = Duration::from_millis(15);
/// How often we probe a missing peer under Alpenglow. Votes go directly to each validator, so that peer misses ours.
const EAGER_PROBE_INTERVAL: Duration = Duration::from_secs(1);

/// When an entrypoint's node counts as gone. It publishes every 7.5 s, so this allows for a lost value.
pub(super) const SILENT_AFTER: Duration = Duration::from_secs(20);

/// How long we wait for the entrypoints before we fall back on known peers.
const FALLBACK_AFTER: Duration = Duration::from_secs(2);
/// How many known peers the fallback tries at a time.
const FALLBACK_BATCH: usize = 4;

/// How long we wait for the entrypoints before we warn the operator. The fallback has had its chance by then.
const WARN_AFTER: Duration = Duration::from_secs(5);

/// Schedules pull requests to entrypoints and known peers.
pub struct Entrypoints {
    our_address: Option<SocketAddr>,
    entrypoints: Vec<Entrypoint>,
    /// `None` while at least one entrypoint is responding.
    silent_since: Option<Now>,
    known: Vec<KnownPeer>,
    /// When the next fallback or probe is due.
    next_known_pull: Now,
    /// The fallback's position in `known`. It keeps counting past the end, so it also gives the number of passes.
    fallback_cursor: usize,
    /// Where in `known` the search for a missing peer continues.
    probe_cursor: usize,
    probe_interval: Duration,
    /// The missing peer that we probed last, until it pings us.
    probed: Option<SocketAddr>,
}

#[derive(Clone, Copy)]
struct Entrypoint {
    address: SocketAddr,
    /// `None` until we learn which node listens there.
    identity: Option<Pubkey>,
    attempts: u32,
    next_pull: Now,
    /// When a ping from it last made us repeat our request.
    last_ping: Option<Now>,
}

impl Entrypoints {
    /// Takes the entrypoints and known peers from the configuration, leaving out this node itself.
    #[must_use]
    pub fn new(config: &GossipConfig, our_id: &Pubkey, now: Now) -> Self {
        let our_address = config.contact.addresses.gossip;
        let known = config
            .known
            .iter()
            .filter(|peer| peer.identity != *our_id && Some(peer.gossip) != our_address);
        let mut entrypoints = Self {
            our_address,
            entrypoints: Vec::new(),
            silent_since: Some(now),
            known: known.copied().take(KNOWN_MAX).collect(),
            next_known_pull: now,
            fallback_cursor: 0,
            probe_cursor: 0,
            probe_interval: RETRY_MAX,
            probed: None,
        };
        entrypoints.set_addresses(now, &config.entrypoints);
        entrypoints
    }

    /// Replaces the entrypoints. One that stays keeps its identity and its backoff, and a new one is due at once.
    pub(crate) fn set_addresses(&mut self, now: Now, addresses: &[SocketAddr]) {
        let previous = std::mem::take(&mut self.entrypoints);
        for &address in addresses {
            if Some(address) == self.our_address || self.has_address(address) {
                continue;
            }
            let new = Entrypoint {
                address,
                identity: None,
                attempts: 0,
                next_pull: now,
                last_ping: None,
            };
            let kept = previous.iter().copied().find(|kept| kept.address == address);
            self.entrypoints.push(kept.unwrap_or(new));
        }
    }

    pub(crate) const fn set_eager_probes(&mut self, is_eager: bool) {
        self.probe_interval = if is_eager { EAGER_PROBE_INTERVAL } else { RETRY_MAX };
    }

    /// Resets each entrypoint's backoff, and brings its next request forward.
    pub(crate) fn retry_soon(&mut self, now: Now) {
        for entrypoint in &mut self.entrypoints {
            entrypoint.next_pull = entrypoint.next_pull.min(now.after(FAST_START_RETRY));
            entrypoint.attempts = 0;
        }
    }

    /// Returns the addresses to pull from now, and schedules their retries. `is_alone` says that the table has no other
    /// node.
    pub fn due(&mut self, now: Now, is_alone: bool, table: &Table) -> Vec<SocketAddr> {
        let mut due = Vec::new();
        for entrypoint in &mut self.entrypoints {
            if entrypoint.identity.is_none() && now.reached(entrypoint.next_pull) {
                entrypoint.next_pull = now.after(backoff(entrypoint.attempts.saturating_sub(ATTEMPTS_BEFORE_BACKOFF)));
                entrypoint.attempts += 1;
                due.push(entrypoint.address);
            }
        }

        if self.known.is_empty() || !now.reached(self.next_known_pull) {
            return due;
        }
        if !is_alone {
            due.extend(self.probe_missing_peer(now, table));
        } else if self.is_empty() || self.silent_for(now).is_some_and(|silence| silence >= FALLBACK_AFTER) {
            due.extend(self.next_fallback_batch(now));
        }
        due
    }

    /// Picks the next known peer that is not in the table. If every node restarts during a partition, through an
    /// entrypoint on its own side, this is the only way for the two sides to find each other again.
    fn probe_missing_peer(&mut self, now: Now, table: &Table) -> Option<SocketAddr> {
        self.next_known_pull = now.after(self.probe_interval);

        self.probed = None;
        for _ in 0..self.known.len() {
            let peer = round_robin(&self.known, &mut self.probe_cursor);
            if table.contact(&peer.identity).is_none() {
                self.probed = Some(peer.gossip);
                break;
            }
        }
        self.probed
    }

    /// The next known peers to try. Any peer will do for an isolated node, so it goes through the list quickly and
    /// backs off only after each pass.
    fn next_fallback_batch(&mut self, now: Now) -> Vec<SocketAddr> {
        let passes = u32::try_from(self.fallback_cursor / self.known.len()).unwrap_or(u32::MAX);
        self.next_known_pull = now.after(backoff(passes));

        let batch_size = FALLBACK_BATCH.min(self.known.len());
        (0..batch_size)
            .map(|_| round_robin(&self.known, &mut self.fallback_cursor).gossip)
            .collect()
    }

    /// Whether to repeat our request to a node that has just pinged us. It dropped the first one, because it had not
    /// verified our address yet.
    pub(crate) fn should_retry_after_ping(&mut self, now: Now, from: SocketAddr) -> bool {
        if self.probed.take_if(|probed| *probed == from).is_some() {
            return true;
        }
        let Some(entrypoint) = self.entrypoints.iter_mut().find(|each| each.address == from) else {
            return false;
        };

        // Pings can be spoofed, so they must not trigger requests faster than our own retries do.
        if entrypoint.identity.is_some() || entrypoint.last_ping.is_some_and(|at| now.since(at) < RETRY_MIN) {
            return false;
        }
        entrypoint.last_ping = Some(now);
        true
    }

    /// Learns an entrypoint's identity from a newly inserted contact info. Returns whether it belongs to an entrypoint.
    pub(crate) fn note_contact(&mut self, contact: &ContactInfo) -> bool {
        let Some(address) = contact.gossip() else { return false };
        let Some(entrypoint) = self.entrypoints.iter_mut().find(|each| each.address == address) else {
            return false;
        };

        entrypoint.identity = Some(contact.from);
        self.silent_since = None;
        true
    }

    /// Starts over with each entrypoint whose node has gone silent or moved to another address.
    pub(crate) fn forget_silent(&mut self, now: Now, table: &Table) {
        for entrypoint in &mut self.entrypoints {
            let Some(node) = entrypoint.identity else { continue };
            let has_moved = table.contact(&node).and_then(ContactInfo::gossip) != Some(entrypoint.address);
            let is_silent = table.seen(&node).is_none_or(|seen| now.since(seen) >= SILENT_AFTER);
            if has_moved || is_silent {
                *entrypoint = Entrypoint {
                    identity: None,
                    attempts: 0,
                    next_pull: now,
                    ..*entrypoint
                };
            }
        }

        if self.silent_since.is_none() && self.entrypoints.iter().all(|entrypoint| entrypoint.identity.is_none()) {
            self.silent_since = Some(now);
        }
    }

    /// How long all entrypoints have been silent. Returns `None` if one is responding, or if there are none.
    pub(crate) fn silent_for(&self, now: Now) -> Option<Duration> {
        if self.is_empty() {
            return None;
        }
        self.silent_since.map(|since| now.since(since))
    }

    /// The warning for the operator, if no entrypoint has responded for a while.
    #[must_use]
    pub fn warning(&self, now: Now) -> Option<HealthWarning> {
        let silent = self.silent_for(now)?;
        if silent < WARN_AFTER {
            return None;
        }
        Some(HealthWarning::EntrypointsSilent {
            entrypoints: self.len(),
            silent,
            known: self.known_len(),
        })
    }

    /// Whether an entrypoint has this address.
    #[must_use]
    pub(crate) fn has_address(&self, address: SocketAddr) -> bool {
        self.entrypoints.iter().any(|entrypoint| entrypoint.address == address)
    }

    /// Whether an entrypoint has this identity.
    #[must_use]
    pub fn has_node(&self, node: &Pubkey) -> bool {
        self.entrypoints
            .iter()
            .any(|entrypoint| entrypoint.identity == Some(*node))
    }

    /// The number of entrypoints.
    pub fn len(&self) -> usize {
        self.entrypoints.len()
    }

    /// Whether there is no entrypoint.
    pub fn is_empty(&self) -> bool {
        self.entrypoints.is_empty()
    }

    /// The number of known peers.
    pub(crate) fn known_len(&self) -> usize {
        self.known.len()
    }
}

fn backoff(doublings: u32) -> Duration {
    RETRY_MIN.saturating_mul(1 << doublings.min(10)).min(RETRY_MAX)
}

fn round_robin(peers: &[KnownPeer], cursor: &mut usize) -> KnownPeer {
    let peer = peers[*cursor % peers.len()];
    *cursor = cursor.wrapping_add(1);
    peer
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

    const START: Now = Now {
        mono_us: 0,
        unix_ms: 1_760_000_000_000,
    };
    const ME: Pubkey = Pubkey::new_from_array([9; 32]);

    fn at(port: u16) -> SocketAddr {
        SocketAddr::from(([127, 0, 0, 1], port))
    }

    fn entrypoints(ports: &[u16], known: &[u16]) -> Entrypoints {
        let mut config = GossipConfig::new(1, Contact::default());
        config.entrypoints = ports.iter().map(|port| at(*port)).collect();
        let peer = |port: &u16| KnownPeer {
            identity: Pubkey::new_from_array([1; 32]),
            gossip: at(*port),
        };
        config.known = known.iter().map(peer).collect();
        Entrypoints::new(&config, &ME, START)
    }

    /// The ports that are pulled from in `seconds` seconds, each with its time in tenths of a second.
    fn asked(entrypoints: &mut Entrypoints, seconds: u64, is_alone: bool) -> Vec<(u64, u16)> {
        let table = Table::new(ME, Limits::default());
        let mut pulls = Vec::new();
        for tenth in 0..seconds * 10 {
            let now = START.after(Duration::from_millis(100 * tenth));
            for address in entrypoints.due(now, is_alone, &table) {
                pulls.push((tenth, address.port()));
            }
        }
        pulls
    }

    fn contact(secret: u8, port: u16) -> (ContactInfo, CrdsValue) {
        let signer = Identity::new(Keypair::new_from_array([secret; 32]));
        let addresses = Addresses {
            gossip: Some(at(port)),
            ..Addresses::default()
        };
        let mut info = ContactInfo::new(signer.identity(), 1, 1, &addresses, None);
        info.wallclock = START.unix_ms + u64::from(port);
        let value = CrdsValue::sign(CrdsData::ContactInfo(Box::new(info.clone())), &signer);
        (info, value)
    }

    #[test]
    fn pulls_from_a_silent_entrypoint_back_off() {
        let mut one = entrypoints(&[1], &[]);
        let times: Vec<u64> = asked(&mut one, 60, true).into_iter().map(|(tenth, _)| tenth).collect();
        assert_eq!(times[..4], [0, 2, 4, 6]);
        assert_eq!(times[times.len() - 1] - times[times.len() - 2], 75);
    }

    #[test]
    fn known_peers_are_the_fallback_for_missing_or_silent_entrypoints() {
        let first = |mut entrypoints: Entrypoints| {
            asked(&mut entrypoints, 5, true)
                .into_iter()
                .find(|(_, port)| *port >= 10)
                .map(|(tenth, _)| tenth)
        };
        assert_eq!(first(entrypoints(&[], &[10, 11])), Some(0));
        assert_eq!(first(entrypoints(&[1, 2], &[10, 11])), Some(20));
        let mut met = entrypoints(&[1, 2], &[10, 11]);
        assert!(met.note_contact(&contact(5, 2).0));
        assert_eq!(first(met), None, "one entrypoint is enough");
    }

    #[test]
    fn known_peers_are_tried_quickly_only_while_we_are_isolated() {
        let ports: Vec<u16> = (10..110).collect();
        let mut alone = entrypoints(&[], &ports);
        let met: Vec<u16> = asked(&mut alone, 5, true)
            .into_iter()
            .map(|(_, port)| port)
            .take(100)
            .collect();
        assert_eq!(met, ports);
        assert_eq!(asked(&mut entrypoints(&[], &ports), 60, false).len(), 8);
    }

    #[test]
    fn missing_known_peers_are_probed_in_turn_even_if_an_entrypoint_responds() {
        let mut table = Table::new(ME, Limits::default());
        let mut node = entrypoints(&[1], &[10, 11, 12]);
        let (met, value) = contact(5, 1);
        node.known[1].identity = met.from;
        node.note_contact(&met);
        table.insert(START, value);
        let asked = [0, 1, 2].map(|turn| node.due(START.after(RETRY_MAX * turn), false, &table));
        assert_eq!(asked, [[at(10)], [at(12)], [at(10)]]);
        assert_eq!(
            [12, 10, 10].map(|port| node.should_retry_after_ping(START, at(port))),
            [false, true, false]
        );
    }

    #[test]
    fn known_peers_are_bounded() {
        let ports: Vec<u16> = (10..2_000).collect();
        assert_eq!(entrypoints(&[], &ports).known.len(), KNOWN_MAX);
    }

    #[test]
    fn an_entrypoint_that_fell_silent_or_moved_is_asked_again() {
        let mut table = Table::new(ME, Limits::default());
        let mut one = entrypoints(&[1], &[]);
        let (info, value) = contact(5, 1);
        table.insert(START, value);
        assert!(one.note_contact(&info) && one.has_node(&info.from));
        one.forget_silent(START, &table);
        assert!(one.due(START, false, &table).is_empty(), "it answered");
        let later = START.after(SILENT_AFTER);
        one.forget_silent(later, &table);
        assert_eq!(one.due(later, false, &table), [at(1)], "it has gone silent");

        one.note_contact(&info);
        table.insert(later, contact(5, 2).1);
        one.forget_silent(later, &table);
        assert_eq!(
            one.due(later.after(RETRY_MAX), false, &table),
            [at(1)],
            "it has moved, so another node may have its old address"
        );
        one.note_contact(&contact(6, 1).0);
        assert!(
            one.has_node(&contact(6, 1).0.from),
            "another node took the address over"
        );
    }

    #[test]
    fn a_new_address_is_asked_at_once_and_a_replaced_one_never_again() {
        let table = Table::new(ME, Limits::default());
        let mut node = entrypoints(&[1, 2], &[]);
        node.note_contact(&contact(5, 2).0);

        node.set_addresses(START, &[at(3), at(2), at(3)]);
        assert_eq!(node.due(START, false, &table), [at(3)]);
        assert!(node.has_node(&contact(5, 2).0.from) && !node.has_address(at(1)));
    }
}
