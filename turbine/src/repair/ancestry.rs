//! Asks several peers for the bank hashes of a slot and its ancestors, and accepts what a majority reports
//! (protocol/turbine.md#repair). Agave: `AncestorHashesService`.
//!
//! ```text
//!   our dead block --request--> up to 21 peers, sampled by stake
//!                                 |  A: 9 = x, 8 = y, 7 = z     B: 9 = x, 8 = y     C: nothing     D: 9 = q
//!                                 v
//!             once a majority reports one hash for slot 9, emit it with every ancestor that also has a majority
//! ```
//!
//! No leader signs the list, so a response is only as credible as its sender. As in Agave, over half of the sampled
//! peers must agree. They must also have over half of the sample's stake, so that many nodes with little stake cannot
//! decide in a small cluster.

use crate::{
    metrics::{DropReason, Metrics},
    ports::{Effect, RepairKind},
    repair::peers::{RepairPeer, same_host},
    repair::wire::{AncestorHashes, RepairType, Request},
    small_map::SmallMap,
};
use rand::{Rng as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use std::{net::SocketAddr, sync::Arc, time::Duration};
use sundog_types::{Hash, Now, Pubkey, Slot, sign::Sign};

/// The most peers that are asked about one slot, as in Agave.
pub const SAMPLE: usize = 21;
/// The most queries in flight: two start per second, and each lasts up to five. When full, new ones are refused.
pub(crate) const QUERIES_MAX: usize = 16;
/// How long a query accepts responses.
pub const ANSWERED_WITHIN: Duration = Duration::from_secs(5);
/// How long after our pong we repeat a request, so that the pong arrives first.
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// A peer that was asked.
#[derive(Clone, Copy, Debug)]
struct Recipient {
    peer: Pubkey,
    address: SocketAddr,
    weight: u64,
    retry: Retry,
}

/// A server that has not verified our address drops the request and sends a ping. We then repeat the request once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Retry {
    NotNeeded,
    At(Now),
    Done,
}

/// A number of peers, and their total weight.
#[derive(Clone, Copy, Debug, Default)]
struct Support {
    peers: usize,
    weight: u128,
}

impl Support {
    fn add(&mut self, weight: u64) {
        self.peers += 1;
        self.weight += u128::from(weight);
    }

    fn is_majority_of(&self, all: &Self) -> bool {
        self.peers * 2 > all.peers && self.weight * 2 > all.weight
    }
}

/// The requests about one slot, and the tally of their responses.
#[derive(Debug, Default)]
struct Query {
    deadline: Now,
    /// The peers that have not responded yet, by nonce.
    outstanding: SmallMap<u32, Recipient>,
    /// All peers that were asked.
    sample: Support,
    /// The peers that reported each bank hash.
    tally: SmallMap<(Slot, Hash), Support>,
}

impl Query {
    /// The bank hashes that have a majority by both count and stake, the highest slot first.
    fn majority_hashes(&self) -> Vec<(Slot, Hash)> {
        self.tally
            .iter()
            .rev()
            .filter(|(_, support)| support.is_majority_of(&self.sample))
            .map(|(block, _)| *block)
            .collect()
    }
}

/// The ancestor hashes queries in flight.
pub(crate) struct AncestorQueries {
    signer: Arc<dyn Sign>,
    rng: ChaCha8Rng,
    queries: SmallMap<Slot, Query>,
    pub(crate) metrics: Metrics,
}

impl AncestorQueries {
    pub(crate) fn new(signer: Arc<dyn Sign>, seed: [u8; 32]) -> Self {
        Self {
            signer,
            rng: ChaCha8Rng::from_seed(seed),
            queries: SmallMap::default(),
            metrics: Metrics::default(),
        }
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.queries.is_empty()
    }

    /// Asks a sample of the peers about a slot. Returns those that were asked.
    pub(crate) fn ask(&mut self, now: Now, slot: Slot, peers: Vec<RepairPeer>, out: &mut Vec<Effect>) -> Vec<Pubkey> {
        let candidates = peers.into_iter().filter(|peer| peer.lowest_slot <= slot).collect();
        let sample = self.sample(candidates);
        if self.queries.contains_key(&slot) || self.queries.len() >= QUERIES_MAX || sample.is_empty() {
            self.metrics.ancestors_refused += 1;
            return Vec::new();
        }

        let mut query = Query {
            deadline: now.after(ANSWERED_WITHIN),
            ..Query::default()
        };
        let mut asked = Vec::new();
        for (peer, weight) in sample {
            // A response is matched by its nonce alone, so the nonce must be unique across all queries.
            let mut nonce = self.rng.r#gen();
            while self.expects(nonce) || query.outstanding.contains_key(&nonce) {
                nonce = self.rng.r#gen();
            }

            let recipient = Recipient {
                peer: peer.identity,
                address: peer.address,
                weight,
                retry: Retry::NotNeeded,
            };
            query.sample.add(weight);
            query.outstanding.insert(nonce, recipient);
            asked.push(peer.identity);
            out.push(self.request(now, slot, nonce, recipient));
        }

        self.queries.insert(slot, query);
        asked
    }

    /// Samples peers by stake without replacement, and returns them with their weights. Unstaked peers are sampled only
    /// if no peer is staked.
    fn sample(&mut self, mut peers: Vec<RepairPeer>) -> Vec<(RepairPeer, u64)> {
        let any_staked = peers.iter().any(|peer| peer.stake > 0);
        let weight_of = |peer: &RepairPeer| if any_staked { peer.stake } else { 1 };
        peers.retain(|peer| weight_of(peer) > 0);

        let mut total: u128 = peers.iter().map(|peer| u128::from(weight_of(peer))).sum();
        let mut sample = Vec::new();
        while sample.len() < SAMPLE && !peers.is_empty() {
            let target = self.rng.gen_range(0..total.max(1));
            let mut cumulative = 0;
            let index = peers.iter().position(|peer| {
                cumulative += u128::from(weight_of(peer));
                target < cumulative
            });

            let peer = peers.swap_remove(index.unwrap_or_default());
            total -= u128::from(weight_of(&peer));
            sample.push((peer, weight_of(&peer)));
        }
        sample
    }

    fn request(&self, now: Now, slot: Slot, nonce: u32, to: Recipient) -> Effect {
        let request = Request {
            sender: self.signer.identity(),
            recipient: to.peer,
            timestamp_ms: now.unix_ms,
            nonce,
            repair_type: RepairType::AncestorHashes { slot },
        };
        Effect::SendRepair {
            to: to.address,
            bytes: request.sign(&*self.signer),
            kind: RepairKind::Ancestors,
        }
    }

    /// Whether a request with this nonce is outstanding.
    pub(crate) fn expects(&self, nonce: u32) -> bool {
        self.queries
            .values()
            .any(|query| query.outstanding.contains_key(&nonce))
    }

    /// Schedules a retry of our requests to a server whose ping we have just answered.
    pub(crate) fn on_pong_sent(&mut self, now: Now, server: &Pubkey) {
        for query in self.queries.values_mut() {
            for recipient in query.outstanding.values_mut() {
                if recipient.peer == *server && recipient.retry == Retry::NotNeeded {
                    recipient.retry = Retry::At(now.after(RETRY_DELAY));
                }
            }
        }
    }

    /// Repeats the requests to the servers that should have our pong by now.
    pub(crate) fn send_retries(&mut self, now: Now, out: &mut Vec<Effect>) {
        let mut due = Vec::new();
        for (slot, query) in self.queries.iter_mut() {
            for (nonce, recipient) in query.outstanding.iter_mut() {
                if matches!(recipient.retry, Retry::At(at) if now.reached(at)) {
                    recipient.retry = Retry::Done;
                    due.push((*slot, *nonce, *recipient));
                }
            }
        }

        for (slot, nonce, recipient) in due {
            out.push(self.request(now, slot, nonce, recipient));
        }
    }

    /// Tallies a response, which ends with a nonce that we [expect](Self::expects). Returns the result once a majority
    /// agrees.
    ///
    /// # Errors
    /// Why the response is not counted.
    pub(crate) fn handle_response(&mut self, from: SocketAddr, bytes: &[u8]) -> Result<Option<Effect>, DropReason> {
        let nonce = u32::from_le_bytes(*bytes.last_chunk().ok_or(DropReason::ResponseTooShort)?);
        let (slot, recipient) = self
            .queries
            .iter()
            .find_map(|(slot, query)| Some((*slot, *query.outstanding.get(&nonce)?)))
            .ok_or(DropReason::UnknownNonce)?;
        if !same_host(recipient.address, from) {
            return Err(DropReason::OtherAddress);
        }

        // An invalid response also uses up the peer's one response, so it can end the query.
        let hashes = decode_hashes(slot, bytes);
        if let Some(query) = self.queries.get_mut(&slot) {
            query.outstanding.remove(&nonce);
            if let Ok(hashes) = &hashes {
                for block in hashes {
                    query
                        .tally
                        .get_or_insert_with(*block, Support::default)
                        .add(recipient.weight);
                }
            }
        }
        let agreement = self.try_finish(slot);

        hashes?;
        Ok(agreement)
    }

    /// Ends a query if a majority agrees on its slot's hash, or if every peer has responded.
    fn try_finish(&mut self, slot: Slot) -> Option<Effect> {
        let query = self.queries.get(&slot)?;
        let hashes = query.majority_hashes();
        let has_majority = hashes.first().is_some_and(|(first, _)| *first == slot);
        if !has_majority && !query.outstanding.is_empty() {
            return None;
        }

        let query = self.queries.remove(&slot)?;
        if !has_majority {
            self.count_failure(&query);
            return None;
        }
        self.metrics.ancestors_agreed += 1;
        Some(Effect::Ancestors { slot, hashes })
    }

    /// Counts a query that ended without a majority.
    fn count_failure(&mut self, query: &Query) {
        if query.tally.is_empty() {
            self.metrics.ancestors_unknown += 1;
        } else {
            self.metrics.ancestors_split += 1;
        }
    }

    /// Ends the queries that have timed out. Returns the peers that did not respond.
    pub(crate) fn expire(&mut self, now: Now) -> Vec<Pubkey> {
        let mut unresponsive = Vec::new();
        for (_, query) in self.queries.remove_if(|_, query| now.reached(query.deadline)) {
            self.count_failure(&query);
            unresponsive.extend(query.outstanding.values().map(|recipient| recipient.peer));
        }
        unresponsive
    }

    /// Drops queries about slots at or below the root.
    pub(crate) fn set_root(&mut self, root: Slot) {
        self.queries.remove_if(|slot, _| *slot <= root);
    }
}

/// Decodes a response about `slot`. Its list must be empty, or start at that slot and strictly descend, so that a peer
/// cannot count twice for one hash.
fn decode_hashes(slot: Slot, bytes: &[u8]) -> Result<Vec<(Slot, Hash)>, DropReason> {
    let hashes = AncestorHashes::decode(bytes)
        .ok_or(DropReason::AncestorsMalformed)?
        .hashes;

    let descends = hashes.windows(2).all(|pair| pair[1].0 < pair[0].0);
    let starts_at_slot = hashes.first().is_none_or(|(first, _)| *first == slot);
    if !descends || !starts_at_slot {
        return Err(DropReason::AncestorsWrong);
    }
    Ok(hashes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::repair::wire::Packet;
    use solana_keypair::Keypair;
    use std::collections::BTreeMap;
    use sundog_types::sign::Identity;

    const NOW: Now = Now {
        mono_us: 1_000_000,
        unix_ms: 1_000_000,
    };
    const SLOT: Slot = Slot::new(9);

    fn peer(number: u8, stake: u64) -> RepairPeer {
        let address = SocketAddr::from(([10, 0, 0, number], 7));
        RepairPeer::new(Pubkey::from([number; 32]), address, stake, Slot::ZERO)
    }

    fn ancestry() -> AncestorQueries {
        AncestorQueries::new(Arc::new(Identity::new(Keypair::new_from_array([1; 32]))), [7; 32])
    }

    /// Asks these peers. Returns the nonce that each got, by the last byte of its address.
    fn asked(ancestry: &mut AncestorQueries, peers: &[RepairPeer]) -> BTreeMap<u8, u32> {
        let mut out = Vec::new();
        ancestry.ask(NOW, SLOT, peers.to_vec(), &mut out);
        let nonce = |effect: &Effect| {
            let Effect::SendRepair {
                to: SocketAddr::V4(to),
                bytes,
                kind: RepairKind::Ancestors,
            } = effect
            else {
                panic!("a request, not {effect:?}")
            };
            let Ok(Packet::Request(request, _)) = Packet::decode(bytes) else {
                panic!("it decodes")
            };
            assert_eq!(request.repair_type, RepairType::AncestorHashes { slot: SLOT });
            (to.ip().octets()[3], request.nonce)
        };
        out.iter().map(nonce).collect()
    }

    fn chain(fill: u8, length: u64) -> Vec<(Slot, Hash)> {
        (0..length)
            .map(|back| (SLOT.saturating_sub(back), Hash::new_from_array([fill; 32])))
            .collect()
    }

    fn respond(
        ancestry: &mut AncestorQueries,
        from: u8,
        nonce: u32,
        hashes: Vec<(Slot, Hash)>,
    ) -> Result<Option<Effect>, DropReason> {
        let bytes = AncestorHashes { hashes, nonce }.encode();
        ancestry.handle_response(SocketAddr::from(([10, 0, 0, from], 99)), &bytes)
    }

    /// The outcome if these peers give these responses in this order, until the query ends.
    fn outcome(peers: &[RepairPeer], responses: &[(u8, Vec<(Slot, Hash)>)]) -> (Option<Vec<(Slot, Hash)>>, Metrics) {
        let mut ancestry = ancestry();
        let nonces = asked(&mut ancestry, peers);
        let mut agreed = None;
        for (from, hashes) in responses {
            if let Ok(Some(Effect::Ancestors { hashes, .. })) =
                respond(&mut ancestry, *from, nonces[from], hashes.clone())
            {
                agreed = Some(hashes);
            }
        }
        ancestry.expire(NOW.after(ANSWERED_WITHIN));
        assert!(ancestry.is_idle());
        (agreed, ancestry.metrics)
    }

    #[test]
    fn query_ends_as_soon_as_a_majority_agrees() {
        let peers = [1, 2, 3, 4, 5].map(|number| peer(number, 100));
        let responses = [(1, chain(7, 4)), (2, chain(7, 2)), (3, chain(7, 3)), (4, chain(8, 4))];
        let (agreed, metrics) = outcome(&peers, &responses);
        assert_eq!(agreed, Some(chain(7, 2)), "only two slots have a majority");
        assert_eq!((metrics.ancestors_agreed, metrics.ancestors_split), (1, 0));
    }

    #[test]
    fn split_or_empty_responses_give_no_result() {
        let peers = [1, 2, 3, 4, 5].map(|number| peer(number, 100));
        let responses = [(1, chain(8, 4)), (2, chain(8, 4)), (3, chain(7, 4)), (4, chain(7, 4))];
        let (agreed, metrics) = outcome(&peers, &responses);
        assert_eq!(
            (agreed, metrics.ancestors_split),
            (None, 1),
            "two against two, and one silent"
        );
        let (agreed, metrics) = outcome(&peers, &[(1, Vec::new()), (2, Vec::new())]);
        assert_eq!((agreed, metrics.ancestors_unknown), (None, 1), "nobody knows");
    }

    #[test]
    fn majority_is_required_by_both_count_and_stake() {
        let peers = [(1, 1), (2, 1), (3, 1), (4, 1_000), (5, 1_000)].map(|(number, stake)| peer(number, stake));
        let small = [
            (1, chain(8, 4)),
            (2, chain(8, 4)),
            (3, chain(8, 4)),
            (4, chain(7, 4)),
            (5, chain(7, 4)),
        ];
        assert_eq!(outcome(&peers, &small).0, None, "three of five, with hardly any stake");
        let both = [(1, chain(7, 4)), (4, chain(7, 4)), (5, chain(7, 4))];
        assert_eq!(outcome(&peers, &both).0, Some(chain(7, 4)));
    }

    #[test]
    fn a_sample_is_drawn_by_stake_and_has_each_peer_once() {
        let mut ancestry = ancestry();
        let mut peers: Vec<_> = (1..=200).map(|number| peer(number, 1)).collect();
        peers.extend((201..=220).map(|number| peer(number, 1_000_000)));
        peers.push(peer(221, 0));
        let nonces = asked(&mut ancestry, &peers);
        assert_eq!(nonces.len(), SAMPLE);
        assert!(
            nonces.keys().filter(|number| **number > 200).count() >= 19,
            "{nonces:?}"
        );
        assert!(!nonces.contains_key(&221), "it has no stake");
        let unstaked = asked(&mut self::ancestry(), &[peer(1, 0), peer(2, 0)]);
        assert_eq!(unstaked.len(), 2, "where nobody has stake, all are asked");
    }

    #[test]
    fn invalid_responses_are_dropped_with_their_reason() {
        let mut ancestry = ancestry();
        let nonces = asked(&mut ancestry, &[1, 2, 3, 4].map(|number| peer(number, 100)));
        assert_eq!(
            respond(&mut ancestry, 2, nonces[&1], chain(7, 2)).unwrap_err(),
            DropReason::OtherAddress
        );
        assert!(respond(&mut ancestry, 1, nonces[&1], chain(7, 2)).is_ok());
        assert_eq!(
            respond(&mut ancestry, 1, nonces[&1], chain(7, 2)).unwrap_err(),
            DropReason::UnknownNonce
        );
        let mut rising = chain(7, 3);
        rising.swap(1, 2);
        assert_eq!(
            respond(&mut ancestry, 2, nonces[&2], rising).unwrap_err(),
            DropReason::AncestorsWrong
        );
        let other = chain(7, 3)[1..].to_vec();
        assert_eq!(
            respond(&mut ancestry, 3, nonces[&3], other).unwrap_err(),
            DropReason::AncestorsWrong
        );
        let mut long = AncestorHashes {
            hashes: chain(7, 3),
            nonce: nonces[&4],
        }
        .encode()
        .to_vec();
        long.splice(4..4, [0]);
        let from = SocketAddr::from(([10, 0, 0, 4], 7));
        assert_eq!(
            ancestry.handle_response(from, &long).unwrap_err(),
            DropReason::AncestorsMalformed
        );
        assert!(ancestry.is_idle(), "nobody is left to respond");
    }

    #[test]
    fn request_is_retried_once_after_a_ping() {
        let mut ancestry = ancestry();
        let first = asked(&mut ancestry, &[peer(1, 5)]);
        let mut out = Vec::new();
        ancestry.on_pong_sent(NOW, &Pubkey::from([1; 32]));
        ancestry.on_pong_sent(NOW, &Pubkey::from([2; 32]));
        ancestry.send_retries(NOW, &mut out);
        assert!(out.is_empty(), "not before its pong can be there");
        ancestry.send_retries(NOW.after(RETRY_DELAY), &mut out);
        ancestry.on_pong_sent(NOW.after(RETRY_DELAY), &Pubkey::from([1; 32]));
        ancestry.send_retries(NOW.after(RETRY_DELAY * 3), &mut out);
        let [Effect::SendRepair { bytes, .. }] = &out[..] else {
            panic!("one request, not {out:?}")
        };
        let Ok(Packet::Request(request, _)) = Packet::decode(bytes) else {
            panic!("it decodes")
        };
        assert_eq!(Some(&request.nonce), first.get(&1));
    }

    #[test]
    fn queries_in_flight_are_bounded() {
        let mut ancestry = ancestry();
        let mut out = Vec::new();
        for slot in 1..=QUERIES_MAX as u64 + 3 {
            ancestry.ask(NOW, Slot::new(slot), vec![peer(1, 5)], &mut out);
        }
        assert_eq!((out.len(), ancestry.metrics.ancestors_refused), (QUERIES_MAX, 3));
        ancestry.set_root(Slot::new(4));
        ancestry.ask(NOW, Slot::new(50), vec![peer(1, 5)], &mut out);
        assert_eq!(out.len(), QUERIES_MAX + 1);
        assert_eq!(ancestry.expire(NOW.after(ANSWERED_WITHIN)).len(), QUERIES_MAX - 3);
    }
}
