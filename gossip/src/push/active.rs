//! Chooses the peers that we push to: Agave's `PushActiveSet` (protocol/gossip.md#push).
//!
//! High-stake nodes need each other's values most, and can be trusted to relay them. So stakes are divided into
//! *buckets* by their logarithm, and each bucket has its own *active* peers. A value uses the bucket of the smaller of
//! our stake and its origin's. Buckets above our own are never used, so we do not keep them. A periodic *rotation*
//! replaces a few of each bucket's peers.
//!
//! If peers were drawn by stake alone, hardly one in a hundred would be unstaked. Values would then reach unstaked
//! nodes over so few links that some would arrive late. So, unlike Agave, we draw a quarter of the peers uniformly.
//! This needs no support from peers, and adds no traffic.

use crate::table::ORIGINS_MAX;
use rand::Rng as _;
use rand_chacha::ChaCha8Rng;
use std::{collections::BTreeMap, net::SocketAddr, time::Duration};
use sundog_types::{LAMPORTS_PER_SOL, Now, Pubkey, bounded::held_by, peer::Peer};

/// How many buckets stakes are divided into.
pub(crate) const BUCKETS: usize = 25;
const HIGHEST_BUCKET: u32 = BUCKETS as u32 - 1;

/// Peers of one bucket: a few more than [`crate::config::FANOUT`], because peers may have pruned some origins.
pub const ACTIVE_MAX: usize = 12;

/// How many of a bucket's peers are drawn uniformly rather than by stake.
const UNIFORM_PEERS: usize = ACTIVE_MAX / 4;

/// The most peers that one rotation replaces, while some are active only because we discovered them first. All nodes
/// discover the same peers first, so if they kept them for long, few others would get pushes.
const DISCOVERED_REPLACED_MAX: usize = 4;

/// How many pruned origins a bucket remembers. Only known origins can be pruned, but they stay here while the table
/// changes, so this is twice its capacity. Further prunes are ignored, and those values are still pushed.
///
/// Agave keeps a Bloom filter of up to 4 KB for each of the 300 peers. An exact map withholds no origin by mistake,
/// costs nothing before the first prune, and finds all peers that pruned an origin in one lookup.
pub(crate) const PRUNED_MAX: usize = 2 * ORIGINS_MAX;

/// A peer that has been silent for this long is drawn rarely, or never if it is unstaked.
const SILENT_AFTER: Duration = Duration::from_secs(60);

/// How many times likelier a live peer is to be drawn than a silent one with the same stake.
const LIVE_WEIGHT: u64 = 16;

/// How long we use the active peers' addresses before we look them up again, unless we know that one has changed.
const ADDRESS_TTL: Duration = Duration::from_secs(1);

/// How often rejection sampling may fail before we weigh every candidate.
const SAMPLING_ATTEMPTS: usize = 64;

/// The most candidates that one rotation draws for a bucket. Unverified ones are pinged and skipped.
const DRAWS_MAX: usize = 4 * ACTIVE_MAX;

/// One of a bucket's peers.
#[derive(Clone, Debug)]
struct Active {
    peer: Pubkey,
    /// Its gossip address, or `None` while that is unknown or unverified.
    address: Option<SocketAddr>,
    /// Values pushed to it since it became active.
    pushed: u64,
    chosen: Chosen,
}

/// Why a peer is active.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Chosen {
    /// The bucket had room when we discovered the peer.
    OnDiscovery,
    /// Drawn uniformly.
    Uniformly,
    /// Drawn by stake.
    ByStake,
}

/// The peers of one bucket, the oldest first.
#[derive(Clone, Debug, Default)]
pub(super) struct Entry {
    peers: Vec<Active>,
    /// For each origin, the peers that pruned it. Bit `i` stands for `peers[i]`.
    pub(super) pruned: BTreeMap<Pubkey, u16>,
    /// When we last looked up the peers' addresses. `None` forces a lookup.
    looked_up: Option<Now>,
}

/// The peers of all buckets up to that of our own stake.
pub struct ActiveSet {
    pub(super) entries: Vec<Entry>,
    pub(super) own_stake: u64,
}

/// The peers that a rotation may choose from.
pub struct Candidates<'a> {
    pub now: Now,
    /// Our own identity, never chosen.
    pub me: Pubkey,
    /// The peers, sorted by identity.
    pub peers: &'a [Peer],
    /// The stake bucket of the highest-staked node.
    pub top: u32,
}

impl Candidates<'_> {
    /// A peer's weight in a draw for `bucket`. It is zero if the peer must not be drawn.
    fn weight(&self, peer: &Peer, bucket: u32, taken: &[Active]) -> u64 {
        let Some(address) = peer.addresses.gossip else { return 0 };
        let is_same_node = |active: &Active| active.peer == peer.identity || active.address == Some(address);
        let is_silent = self.now.since(peer.last_seen) > SILENT_AFTER;
        if peer.identity == self.me || (is_silent && peer.stake == 0) || taken.iter().any(is_same_node) {
            return 0;
        }

        let weight = stake_weight(stake_bucket(peer.stake), bucket);
        if is_silent { weight } else { LIVE_WEIGHT * weight }
    }

    /// Draws a peer that is not in `taken`, by weight. Both methods below give the same distribution.
    fn draw(&self, bucket: u32, taken: &[Active], rng: &mut ChaCha8Rng) -> Option<&Peer> {
        // In a large cluster, rejection sampling usually finds a peer without weighing all of them.
        if self.peers.len() > SAMPLING_ATTEMPTS {
            let weight_max = LIVE_WEIGHT * stake_weight(self.top, bucket);
            for _ in 0..SAMPLING_ATTEMPTS {
                let peer = &self.peers[rng.gen_range(0..self.peers.len())];
                if rng.gen_range(0..weight_max) < self.weight(peer, bucket, taken) {
                    return Some(peer);
                }
            }
        }

        // Fall back on weighted reservoir sampling.
        let mut total = 0;
        let mut chosen = None;
        for peer in self.peers {
            let weight = self.weight(peer, bucket, taken);
            total += weight;
            if weight > 0 && rng.gen_range(0..total) < weight {
                chosen = Some(peer);
            }
        }
        chosen
    }

    fn contains(&self, peer: &Pubkey) -> bool {
        self.peers.binary_search_by_key(peer, |known| known.identity).is_ok()
    }
}

/// Stake above the bucket that we are filling adds no weight, so in bucket 0 all stakes weigh the same.
fn stake_weight(peer_bucket: u32, bucket: u32) -> u64 {
    (u64::from(peer_bucket.min(bucket)) + 1).pow(2)
}

impl Entry {
    /// Removes a peer, along with its prunes.
    fn remove(&mut self, index: usize) -> Active {
        // The later peers move down by one, so their bits must too.
        let earlier_peers = (1u16 << index) - 1;
        self.pruned.retain(|_, bits| {
            *bits = (*bits & earlier_peers) | ((*bits >> 1) & !earlier_peers);
            *bits != 0
        });
        self.peers.remove(index)
    }

    /// The index of the peer that a new one would replace, or `None` if the bucket has room. Peers that were added on
    /// discovery go first, and otherwise the oldest does.
    fn next_to_replace(&self) -> Option<usize> {
        if self.peers.len() != ACTIVE_MAX {
            return None;
        }
        let discovered = self
            .peers
            .iter()
            .position(|active| active.chosen == Chosen::OnDiscovery);
        Some(discovered.unwrap_or(0))
    }

    /// Whether too few uniformly drawn peers are left once the peer at index `replaced` is gone.
    fn needs_uniform_peer(&self, replaced: Option<usize>) -> bool {
        let mut uniform_peers = 0;
        for (index, active) in self.peers.iter().enumerate() {
            if active.chosen == Chosen::Uniformly && Some(index) != replaced {
                uniform_peers += 1;
            }
        }
        uniform_peers < UNIFORM_PEERS
    }

    /// Fills the bucket with eligible candidates. Then replaces the oldest peer, or several that were added on
    /// discovery.
    fn rotate(
        &mut self,
        bucket: u32,
        candidates: &Candidates<'_>,
        is_eligible: &mut dyn FnMut(&Peer) -> bool,
        rng: &mut ChaCha8Rng,
    ) {
        for index in (0..self.peers.len()).rev() {
            if !candidates.contains(&self.peers[index].peer) {
                self.remove(index);
            }
        }

        let discovered = self
            .peers
            .iter()
            .filter(|active| active.chosen == Chosen::OnDiscovery)
            .count();
        let mut replacements_left = discovered.clamp(1, DISCOVERED_REPLACED_MAX);
        let mut has_new_peer = false;
        for _ in 0..DRAWS_MAX {
            if replacements_left == 0 {
                break;
            }

            let replaced = self.next_to_replace();
            let chosen = if self.needs_uniform_peer(replaced) {
                Chosen::Uniformly
            } else {
                Chosen::ByStake
            };
            // All stakes weigh the same in bucket 0, so its weights give a uniform draw.
            let weight_bucket = if chosen == Chosen::Uniformly { 0 } else { bucket };
            let Some(peer) = candidates.draw(weight_bucket, &self.peers, rng) else {
                break;
            };
            if !is_eligible(peer) {
                continue;
            }

            self.peers.push(Active {
                peer: peer.identity,
                address: peer.addresses.gossip,
                pushed: 0,
                chosen,
            });
            has_new_peer = true;
            if let Some(index) = replaced {
                self.remove(index);
                replacements_left -= 1;
            }
        }

        if !has_new_peer && !self.peers.is_empty() {
            // With no other peer to rotate in, the oldest starts over without its prunes. Otherwise, a small cluster
            // would never recover from prunes that were made in favor of a relayer that has left.
            let oldest = self.remove(0);
            self.peers.push(oldest);
        }
        self.looked_up = None;
    }
}

impl Default for ActiveSet {
    /// No peers yet, and no stake of our own.
    fn default() -> Self {
        Self {
            entries: vec![Entry::default()],
            own_stake: 0,
        }
    }
}

impl ActiveSet {
    /// Sets our own stake. New buckets start with the peers of the highest one so far.
    pub(crate) fn set_own_stake(&mut self, lamports: u64) {
        self.own_stake = lamports;
        let buckets = stake_bucket(lamports) as usize + 1;
        assert!(buckets <= BUCKETS);
        let mut highest = self.entries.last().cloned().unwrap_or_default();
        highest.pruned.clear();
        self.entries.resize(buckets, highest);
    }

    /// The bucket for values of an origin with this stake.
    #[must_use]
    pub const fn bucket(&self, origin_stake: u64) -> usize {
        let smaller_stake = if origin_stake < self.own_stake {
            origin_stake
        } else {
            self.own_stake
        };
        stake_bucket(smaller_stake) as usize
    }

    /// Adds a new or moved peer to each bucket that has room. Returns whether it is now active in any bucket.
    pub(crate) fn add_peer(&mut self, peer: Pubkey, address: SocketAddr) -> bool {
        let mut is_active = false;
        for entry in &mut self.entries {
            if let Some(known) = entry.peers.iter_mut().find(|active| active.peer == peer) {
                // Its address may have changed, so look it up again before the next push.
                known.address = None;
                entry.looked_up = None;
                is_active = true;
            } else if entry.peers.len() < ACTIVE_MAX {
                entry.peers.push(Active {
                    peer,
                    address: Some(address),
                    pushed: 0,
                    chosen: Chosen::OnDiscovery,
                });
                entry.looked_up = None;
                is_active = true;
            }
        }
        is_active
    }

    /// Fills each bucket with peers that are drawn by weight and pass `is_eligible`, and replaces its oldest peer if
    /// another is available.
    pub fn rotate(
        &mut self,
        candidates: &Candidates<'_>,
        is_eligible: &mut dyn FnMut(&Peer) -> bool,
        rng: &mut ChaCha8Rng,
    ) {
        for (bucket, entry) in (0..).zip(&mut self.entries) {
            entry.rotate(bucket, candidates, is_eligible, rng);
        }
    }

    /// Stops pushing the values of `origin` to a peer. Returns `false` if the peer is not active, has already pruned
    /// the origin, or the bucket can remember no more origins.
    pub fn prune(&mut self, peer: &Pubkey, origin: &Pubkey, origin_stake: u64) -> bool {
        let bucket = self.bucket(origin_stake);
        let entry = &mut self.entries[bucket];
        let Some(index) = entry.peers.iter().position(|active| active.peer == *peer) else {
            return false;
        };
        if entry.pruned.len() >= PRUNED_MAX && !entry.pruned.contains_key(origin) {
            return false;
        }

        let bits = entry.pruned.entry(*origin).or_default();
        let is_new = *bits & (1 << index) == 0;
        *bits |= 1 << index;
        is_new
    }

    /// Calls `push` with the address of each peer that a value of `origin` goes to, at most `fanout` times.
    pub fn receivers(&mut self, bucket: usize, origin: &Pubkey, fanout: usize, mut push: impl FnMut(SocketAddr)) {
        let entry = &mut self.entries[bucket];
        let pruned_by = entry.pruned.get(origin).copied().unwrap_or(0);

        let mut receivers = 0;
        for (index, active) in entry.peers.iter_mut().enumerate() {
            if receivers == fanout {
                return;
            }
            let has_pruned = pruned_by & (1 << index) != 0;
            if has_pruned || active.peer == *origin {
                continue;
            }
            let Some(address) = active.address else { continue };

            receivers += 1;
            active.pushed += 1;
            push(address);
        }
    }

    /// Looks up the addresses of a bucket's peers, unless that was done recently.
    pub fn look_up(&mut self, now: Now, bucket: usize, address_of: impl Fn(&Pubkey) -> Option<SocketAddr>) {
        let entry = &mut self.entries[bucket];
        if entry.looked_up.is_some_and(|at| now.since(at) < ADDRESS_TTL) {
            return;
        }

        entry.looked_up = Some(now);
        for active in &mut entry.peers {
            active.address = address_of(&active.peer);
        }
    }

    /// The peers of each bucket, with the number of values pushed to each since it became active there.
    pub fn peers(&self) -> impl Iterator<Item = (usize, Pubkey, u64)> {
        let entries = self.entries.iter().enumerate();
        entries.flat_map(|(bucket, entry)| {
            entry
                .peers
                .iter()
                .map(move |active| (bucket, active.peer, active.pushed))
        })
    }

    /// An upper bound on the memory in use, in bytes.
    #[must_use]
    pub fn held_bytes(&self) -> usize {
        let mut bytes = self.entries.capacity() * size_of::<Entry>();
        for entry in &self.entries {
            bytes += entry.peers.capacity() * size_of::<Active>() + held_by::<Pubkey, u16>(entry.pruned.len());
        }
        bytes
    }
}

/// The maximum of [`ActiveSet::held_bytes`]. A `Vec` may have twice the capacity that it needs.
pub(crate) const ACTIVE_BYTES_MAX: usize = BUCKETS
    * (2 * size_of::<Entry>() + 2 * (ACTIVE_MAX + 1) * size_of::<Active>() + held_by::<Pubkey, u16>(PRUNED_MAX));

/// A stake's bucket: its bit length in SOL, up to [`HIGHEST_BUCKET`].
#[must_use]
pub(crate) const fn stake_bucket(lamports: u64) -> u32 {
    let sol = lamports / LAMPORTS_PER_SOL;
    let bits = u64::BITS - sol.leading_zeros();
    if bits < HIGHEST_BUCKET { bits } else { HIGHEST_BUCKET }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::SeedableRng as _;
    use sundog_types::{
        Slot,
        peer::{Addresses, Version},
    };

    const NOW: Now = Now {
        mono_us: 1_000_000_000,
        unix_ms: 1_760_000_000_000,
    };
    const SOL: u64 = 1_000_000_000;

    fn key(number: usize) -> Pubkey {
        let mut bytes = [0; 32];
        bytes[..8].copy_from_slice(&(number as u64).to_be_bytes());
        Pubkey::new_from_array(bytes)
    }

    fn address(number: usize) -> SocketAddr {
        SocketAddr::new(
            (0x0a00_0000 + u32::try_from(number).expect("small"))
                .to_be_bytes()
                .into(),
            8_000,
        )
    }

    fn peer(number: usize, stake: u64) -> Peer {
        Peer {
            identity: key(number),
            addresses: Addresses {
                gossip: Some(address(number)),
                ..Addresses::default()
            },
            stake,
            last_seen: NOW,
            shred_version: 7,
            version: Version::default(),
            outset_us: 1,
            lowest_slot: Slot::ZERO,
        }
    }

    /// How many origins are noted as pruned, in all buckets.
    fn pruned_len(set: &ActiveSet) -> usize {
        set.entries.iter().map(|entry| entry.pruned.len()).sum()
    }

    fn candidates(peers: &[Peer]) -> Candidates<'_> {
        Candidates {
            now: NOW,
            me: key(0),
            peers,
            top: 20,
        }
    }

    /// Compares how often each bucket's peers are drawn, in 20,000 draws, with what the weights predict.
    fn assert_drawn_by_weight(each: usize) {
        let stakes = [0, 5 * SOL, 100 * SOL, 1_000_000 * SOL];
        let peers: Vec<Peer> = stakes
            .iter()
            .flat_map(|stake| vec![*stake; each])
            .zip(1..)
            .map(|(stake, n)| peer(n, stake))
            .collect();
        let candidates = candidates(&peers);
        let mut rng = ChaCha8Rng::from_seed([3; 32]);
        for k in [0, 2, 5, 20] {
            let mut drawn = [0u64; 4];
            for _ in 0..20_000 {
                let peer = candidates.draw(k, &[], &mut rng).expect("there are some");
                let group = stakes
                    .iter()
                    .position(|stake| *stake == peer.stake)
                    .expect("one of them");
                drawn[group] += 1;
            }
            let weights = [0, 3, 7, 20].map(|bucket: u32| u64::from(bucket.min(k) + 1).pow(2));
            for (drawn, weight) in drawn.into_iter().zip(weights) {
                let expected = 20_000 * weight / weights.iter().sum::<u64>();
                assert!(
                    drawn.abs_diff(expected) < 60 + expected / 10,
                    "k {k}: {drawn} drawn, {expected} expected"
                );
            }
        }
    }

    #[test]
    fn a_peer_weighs_the_square_of_its_capped_stake_bucket() {
        assert_drawn_by_weight(5);
        assert_drawn_by_weight(100);
    }

    #[test]
    fn we_never_draw_ourselves_a_silent_unstaked_peer_or_an_active_address() {
        let silent = Now { mono_us: 0, ..NOW };
        let mut rng = ChaCha8Rng::from_seed([3; 32]);
        let peers = [
            peer(0, SOL),
            Peer {
                last_seen: silent,
                ..peer(1, 0)
            },
            peer(2, SOL),
        ];
        let mut taken = vec![Active {
            peer: key(9),
            address: Some(address(2)),
            pushed: 0,
            chosen: Chosen::OnDiscovery,
        }];
        assert!(candidates(&peers).draw(3, &taken, &mut rng).is_none());
        taken[0].address = None;
        assert_eq!(
            candidates(&peers).draw(3, &taken, &mut rng).map(|peer| peer.identity),
            Some(key(2))
        );
        let nobody = [Peer {
            addresses: Addresses::default(),
            ..peer(4, SOL)
        }];
        assert!(candidates(&nobody).draw(3, &[], &mut rng).is_none());
        let staked = [Peer {
            last_seen: silent,
            ..peer(1, SOL)
        }];
        assert!(
            candidates(&staked).draw(3, &[], &mut rng).is_some(),
            "a staked peer may come back"
        );
    }

    fn receivers(set: &mut ActiveSet, origin: usize) -> Vec<SocketAddr> {
        let mut to = Vec::new();
        set.receivers(0, &key(origin), 9, |address| to.push(address));
        to
    }

    #[test]
    fn a_full_set_rejects_new_peers_and_pushes_to_the_fanout() {
        let mut set = ActiveSet::default();
        for number in 1..=ACTIVE_MAX {
            assert!(set.add_peer(key(number), address(number)));
        }
        assert!(!set.add_peer(key(99), address(99)), "full");
        assert_eq!(set.peers().count(), ACTIVE_MAX);
        assert_eq!(receivers(&mut set, 50), (1..=9).map(address).collect::<Vec<_>>());
        assert_eq!(
            receivers(&mut set, 3),
            [1, 2, 4, 5, 6, 7, 8, 9, 10].map(address),
            "never the origin itself"
        );
        set.look_up(NOW, 0, |peer| if *peer == key(1) { None } else { Some(address(1)) });
        assert_eq!(receivers(&mut set, 50).len(), 9, "an unverified peer is skipped");
        assert_eq!(set.peers().map(|(_, _, pushed)| pushed).sum::<u64>(), 27);
    }

    #[test]
    fn prunes_stay_with_the_peer_that_sent_them_when_others_leave() {
        let mut set = ActiveSet::default();
        for number in 1..=4 {
            set.add_peer(key(number), address(number));
        }
        assert!(set.prune(&key(1), &key(50), 0) && set.prune(&key(3), &key(50), 0));
        assert!(!set.prune(&key(3), &key(50), 0), "known");
        assert!(!set.prune(&key(7), &key(50), 0), "not active");
        assert_eq!(receivers(&mut set, 50), [2, 4].map(address));
        set.entries[0].remove(1);
        assert_eq!(receivers(&mut set, 50), [4].map(address));
        set.entries[0].remove(0);
        assert_eq!(receivers(&mut set, 50), [4].map(address));
        set.entries[0].remove(0);
        assert_eq!(pruned_len(&set), 0, "a removed peer leaves no prunes behind");
    }

    #[test]
    fn pruned_origins_are_bounded() {
        let mut set = ActiveSet::default();
        set.add_peer(key(1), address(1));
        set.add_peer(key(2), address(2));
        for origin in 0..PRUNED_MAX + 10 {
            assert_eq!(set.prune(&key(1), &key(100 + origin), 0), origin < PRUNED_MAX);
        }
        assert!(set.prune(&key(2), &key(100), 0), "the origin already has an entry");
        assert_eq!(pruned_len(&set), PRUNED_MAX);
    }

    #[test]
    fn memory_at_capacity_is_within_the_stated_bound() {
        let mut set = ActiveSet::default();
        set.set_own_stake(u64::MAX);
        for number in 1..=ACTIVE_MAX + 1 {
            set.add_peer(key(number), address(number));
        }
        for bucket in 0..BUCKETS {
            let stake = (1 << bucket >> 1) * SOL;
            for origin in 0..PRUNED_MAX + 10 {
                set.prune(&key(1), &key(100 + origin), stake);
            }
        }
        assert_eq!(pruned_len(&set), BUCKETS * PRUNED_MAX);
        let held = set.held_bytes();
        assert!(
            held <= ACTIVE_BYTES_MAX && held > ACTIVE_BYTES_MAX / 2,
            "{held} of {ACTIVE_BYTES_MAX}"
        );
    }

    #[test]
    fn a_rotation_drops_unknown_peers_fills_the_bucket_and_replaces_the_oldest() {
        let mut rng = ChaCha8Rng::from_seed([3; 32]);
        let peers: Vec<Peer> = (1..=40).map(|number| peer(number, SOL)).collect();
        let mut set = ActiveSet::default();
        set.add_peer(key(77), address(77));
        let odd = |peer: &Peer| peer.identity.as_array()[7] % 2 == 1;
        set.rotate(&candidates(&peers), &mut { odd }, &mut rng);
        let first: Vec<Pubkey> = set.peers().map(|(_, peer, _)| peer).collect();
        assert!(
            first.len() == ACTIVE_MAX && first.iter().all(|peer| peer.as_array()[7] % 2 == 1),
            "{first:?}"
        );
        set.rotate(&candidates(&peers), &mut |_| true, &mut rng);
        let second: Vec<Pubkey> = set.peers().map(|(_, peer, _)| peer).collect();
        assert_eq!(second[..ACTIVE_MAX - 1], first[1..]);
        assert!(!first.contains(&second[ACTIVE_MAX - 1]));
        set.prune(&second[0], &key(50), SOL);
        set.rotate(&candidates(&peers), &mut |_| false, &mut rng);
        let third: Vec<Pubkey> = set.peers().map(|(_, peer, _)| peer).collect();
        assert_eq!(
            (third.last(), pruned_len(&set)),
            (second.first(), 0),
            "with no other candidate, the oldest starts over"
        );
    }

    #[test]
    fn a_quarter_of_the_peers_are_drawn_uniformly() {
        let mut rng = ChaCha8Rng::from_seed([4; 32]);
        let stake = |number| if number <= 50 { 1_000_000 * SOL } else { 0 };
        let peers: Vec<Peer> = (1..=200).map(|number| peer(number, stake(number))).collect();
        let mut set = ActiveSet::default();
        set.set_own_stake(u64::MAX);
        let mut unstaked = 0;
        for rotation in 0..120 {
            set.rotate(&candidates(&peers), &mut |_| true, &mut rng);
            let entry = &set.entries[BUCKETS - 1];
            assert_eq!(entry.peers.len(), ACTIVE_MAX);
            let uniform = entry
                .peers
                .iter()
                .filter(|active| active.chosen == Chosen::Uniformly)
                .count();
            assert_eq!(uniform, UNIFORM_PEERS, "rotation {rotation}");
            let without = |active: &&Active| peers.iter().any(|peer| peer.identity == active.peer && peer.stake == 0);
            unstaked += entry.peers.iter().filter(without).count();
        }
        let expected = 120 * UNIFORM_PEERS * 3 / 4;
        assert!(
            unstaked.abs_diff(expected) < expected / 4,
            "{unstaked} of {expected}: by stake it would be one in 100"
        );
    }

    #[test]
    fn peers_added_on_discovery_are_replaced_sooner() {
        let mut rng = ChaCha8Rng::from_seed([3; 32]);
        let peers: Vec<Peer> = (1..=60).map(|number| peer(number, SOL)).collect();
        let mut set = ActiveSet::default();
        for number in 1..=ACTIVE_MAX {
            assert!(set.add_peer(key(number), address(number)));
        }
        let first = |set: &ActiveSet| {
            set.entries[0]
                .peers
                .iter()
                .filter(|peer| peer.chosen == Chosen::OnDiscovery)
                .count()
        };
        for left in [8, 4, 0] {
            set.rotate(&candidates(&peers), &mut |_| true, &mut rng);
            assert_eq!((first(&set), set.peers().count()), (left, ACTIVE_MAX));
        }
    }

    #[test]
    fn buckets_follow_our_own_stake_and_new_ones_have_peers_at_once() {
        let mut set = ActiveSet::default();
        set.add_peer(key(1), address(1));
        assert_eq!(set.bucket(u64::MAX), 0);
        set.set_own_stake(u64::MAX);
        assert_eq!(set.entries.len(), BUCKETS);
        assert_eq!((set.bucket(u64::MAX), set.bucket(3 * SOL), set.bucket(0)), (24, 2, 0));
        assert!(set.entries.iter().all(|entry| entry.peers.len() == 1));
        set.set_own_stake(SOL);
        assert_eq!((set.entries.len(), set.bucket(u64::MAX)), (2, 1));
    }
}
