//! Asks several nodes for the bank hashes of a slot and its ancestors, and accepts what over half of them say
//! (protocol/repair.md#requests).
//!
//! ```text
//!   a block that is dead here --ask--> up to 21 peers, drawn by stake
//!                                        |  A: 9 = x, 8 = y, 7 = z     B: 9 = x, 8 = y     C: nothing     D: 9 = q
//!                                        v
//!                   over half of those asked, and of their stake, say 9 = x: agreed, with all that has such a majority
//! ```
//!
//! An answer is only as credible as the node that gives it: no leader signs the list. So over half of the peers must
//! agree, as in Agave, and they must also have over half of the stake in the sample, which keeps many nodes
//! with little stake from deciding in a small cluster.

use crate::{
    metrics::{DropReason, Metrics},
    ports::{Effect, RepairKind},
    repair::peers::{RepairPeer, same_host},
    repair::wire::{AncestorHashes, Ask, Request},
    small_map::SmallMap,
};
use rand::{Rng as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use std::{net::SocketAddr, sync::Arc, time::Duration};
use sundog_types::{Hash, Now, Pubkey, Slot, sign::Sign};

/// Peers asked about one slot, as in Agave.
pub const SAMPLE: usize = 21;
/// Slots that may be asked about at a time: two start in a second, and each ends after five. Full: new ones are
/// refused.
pub(crate) const QUERIES_MAX: usize = 16;
/// How long answers are accepted.
pub const ANSWERED_WITHIN: Duration = Duration::from_secs(5);
/// How long after its pong a server is asked again: the pong must arrive first.
const AFTER_PONG: Duration = Duration::from_millis(50);

/// A peer that was asked.
#[derive(Clone, Copy, Debug)]
struct Recipient {
    peer: Pubkey,
    address: SocketAddr,
    weight: u64,
    retry: Retry,
}

/// Whether a server is asked again. One that sends a ping answers nothing before it has the pong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Retry {
    Unpinged,
    At(Now),
    Done,
}

/// Peers that agree, and their weight.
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

/// The state of the question about one slot.
#[derive(Debug, Default)]
struct Query {
    until: Now,
    /// The peers that have not answered yet, by nonce.
    open: SmallMap<u32, Recipient>,
    sample: Support,
    answers: SmallMap<(Slot, Hash), Support>,
}

impl Query {
    /// What over half of the peers and of their stake agree on, the highest slot first.
    fn agreed(&self) -> Vec<(Slot, Hash)> {
        let agreed = self
            .answers
            .iter()
            .rev()
            .filter(|(_, support)| support.is_majority_of(&self.sample));
        agreed.map(|(block, _)| *block).collect()
    }
}

pub(crate) struct Ancestry {
    signer: Arc<dyn Sign>,
    rng: ChaCha8Rng,
    queries: SmallMap<Slot, Query>,
    pub(crate) metrics: Metrics,
}

impl Ancestry {
    pub(crate) fn new(signer: Arc<dyn Sign>, seed: [u8; 32]) -> Self {
        Self {
            signer,
            rng: ChaCha8Rng::from_seed(seed),
            queries: SmallMap::default(),
            metrics: Metrics::default(),
        }
    }

    /// Whether no answer is awaited.
    pub(crate) fn is_idle(&self) -> bool {
        self.queries.is_empty()
    }

    /// Asks a sample of the peers about a slot. Returns those that were asked.
    pub(crate) fn ask(&mut self, now: Now, slot: Slot, peers: Vec<RepairPeer>, out: &mut Vec<Effect>) -> Vec<Pubkey> {
        let sample = self.sample(peers.into_iter().filter(|peer| peer.lowest_slot <= slot).collect());
        if self.queries.contains_key(&slot) || self.queries.len() >= QUERIES_MAX || sample.is_empty() {
            self.metrics.ancestors_refused += 1;
            return Vec::new();
        }
        let mut query = Query {
            until: now.after(ANSWERED_WITHIN),
            ..Query::default()
        };
        let mut asked = Vec::new();
        for (peer, weight) in sample {
            let free = |nonce: &u32| {
                self.queries
                    .values()
                    .chain([&query])
                    .all(|query| !query.open.contains_key(nonce))
            };
            let nonce = std::iter::repeat_with(|| self.rng.r#gen())
                .find(free)
                .expect("there are always more");
            query.sample.add(weight);
            let to = Recipient {
                peer: peer.identity,
                address: peer.address,
                weight,
                retry: Retry::Unpinged,
            };
            query.open.insert(nonce, to);
            asked.push(peer.identity);
            out.push(self.request(now, slot, nonce, to));
        }
        self.queries.insert(slot, query);
        asked
    }

    /// Draws peers by stake, each at most once. Peers without stake are asked only if none has any.
    fn sample(&mut self, mut peers: Vec<RepairPeer>) -> Vec<(RepairPeer, u64)> {
        let staked = peers.iter().any(|peer| peer.stake > 0);
        let weigh = |peer: &RepairPeer| if staked { peer.stake } else { 1 };
        peers.retain(|peer| weigh(peer) > 0);
        let mut total: u128 = peers.iter().map(|peer| u128::from(weigh(peer))).sum();
        let mut sample = Vec::new();
        while sample.len() < SAMPLE && !peers.is_empty() {
            let mut ticket = self.rng.gen_range(0..total.max(1));
            let hit = peers.iter().position(|peer| {
                let weight = u128::from(weigh(peer));
                let hit = ticket < weight;
                ticket = ticket.saturating_sub(weight);
                hit
            });
            let peer = peers.swap_remove(hit.unwrap_or_default());
            total -= u128::from(weigh(&peer));
            sample.push((peer, weigh(&peer)));
        }
        sample
    }

    fn request(&self, now: Now, slot: Slot, nonce: u32, to: Recipient) -> Effect {
        let ask = Ask::AncestorHashes { slot };
        let sender = self.signer.identity();
        let request = Request {
            sender,
            recipient: to.peer,
            timestamp_ms: now.unix_ms,
            nonce,
            ask,
        };
        Effect::SendRepair {
            to: to.address,
            bytes: request.sign(&*self.signer),
            kind: RepairKind::Ancestors,
        }
    }

    /// Whether a request with this nonce is open.
    pub(crate) fn is_awaited(&self, nonce: u32) -> bool {
        self.queries.values().any(|query| query.open.contains_key(&nonce))
    }

    /// Notes that a server sent a ping and gets its pong. It will soon be asked once more.
    pub(crate) fn ponged(&mut self, now: Now, server: &Pubkey) {
        let open = self.queries.values_mut().flat_map(|query| query.open.values_mut());
        for recipient in open.filter(|open| open.peer == *server && open.retry == Retry::Unpinged) {
            recipient.retry = Retry::At(now.after(AFTER_PONG));
        }
    }

    /// Asks those servers once more that should have their pong by now.
    pub(crate) fn ask_again(&mut self, now: Now, out: &mut Vec<Effect>) {
        let mut due = Vec::new();
        for (slot, query) in self.queries.iter_mut() {
            for (nonce, recipient) in query.open.iter_mut() {
                if matches!(recipient.retry, Retry::At(at) if now.reached(at)) {
                    recipient.retry = Retry::Done;
                    due.push((*slot, *nonce, *recipient));
                }
            }
        }
        out.extend(
            due.into_iter()
                .map(|(slot, nonce, to)| self.request(now, slot, nonce, to)),
        );
    }

    /// Takes an answer. `bytes` ends with a nonce for which [`Self::is_awaited`] holds. Returns the result once a
    /// majority agrees.
    ///
    /// # Errors
    /// Why the answer is not counted.
    pub(crate) fn answered(&mut self, from: SocketAddr, bytes: &[u8]) -> Result<Option<Effect>, DropReason> {
        let nonce = bytes
            .last_chunk()
            .map(|nonce| u32::from_le_bytes(*nonce))
            .ok_or(DropReason::ResponseTooShort)?;
        let asked = |(slot, query): (&Slot, &Query)| Some((*slot, *query.open.get(&nonce)?));
        let (slot, recipient) = self.queries.iter().find_map(asked).ok_or(DropReason::UnknownNonce)?;
        if !same_host(recipient.address, from) {
            return Err(DropReason::OtherAddress);
        }
        let answer = AncestorHashes::decode(bytes).ok_or(DropReason::AncestorsMalformed);
        let fits = |AncestorHashes { hashes, .. }: &AncestorHashes| {
            let descends = hashes.windows(2).all(|pair| pair[1].0 < pair[0].0);
            descends && hashes.first().is_none_or(|(first, _)| *first == slot)
        };
        let outcome = answer.and_then(|answer| {
            if fits(&answer) {
                Ok(answer)
            } else {
                Err(DropReason::AncestorsWrong)
            }
        });
        if let Some(query) = self.queries.get_mut(&slot) {
            // Each peer has one answer, and a bad one counts as such.
            query.open.remove(&nonce);
            for block in outcome.iter().flat_map(|answer| &answer.hashes) {
                query
                    .answers
                    .get_or_insert_with(*block, Support::default)
                    .add(recipient.weight);
            }
        }
        let agreed = self.find_agreement(slot);
        outcome.map(|_| agreed)
    }

    /// Ends a query if over half agree about its slot, or nobody is left to answer.
    fn find_agreement(&mut self, slot: Slot) -> Option<Effect> {
        let query = self.queries.get(&slot)?;
        let hashes = query.agreed();
        let agreed = hashes.first().is_some_and(|(first, _)| *first == slot);
        if agreed || query.open.is_empty() {
            let query = self.queries.remove(&slot)?;
            self.count(&query, agreed);
        }
        agreed.then_some(Effect::Ancestors { slot, hashes })
    }

    fn count(&mut self, ended: &Query, agreed: bool) {
        let known = !ended.answers.is_empty();
        self.metrics.ancestors_agreed += u64::from(agreed);
        self.metrics.ancestors_split += u64::from(!agreed && known);
        self.metrics.ancestors_unknown += u64::from(!agreed && !known);
    }

    /// Ends the queries that have timed out. Returns the peers that did not answer.
    pub(crate) fn expire(&mut self, now: Now) -> Vec<Pubkey> {
        let mut silent = Vec::new();
        for (_, query) in self.queries.remove_if(|_, query| now.reached(query.until)) {
            self.count(&query, false);
            silent.extend(query.open.values().map(|recipient| recipient.peer));
        }
        silent
    }

    /// Drops queries about slots at or below the root.
    pub(crate) fn set_root(&mut self, root: Slot) {
        self.queries.remove_if(|slot, _| *slot <= root);
    }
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
        RepairPeer::unasked(Pubkey::from([number; 32]), address, stake, Slot::ZERO)
    }

    fn ancestry() -> Ancestry {
        Ancestry::new(Arc::new(Identity::new(Keypair::new_from_array([1; 32]))), [7; 32])
    }

    /// Asks these peers. Returns the nonce that each got, by the last byte of its address.
    fn asked(ancestry: &mut Ancestry, peers: &[RepairPeer]) -> BTreeMap<u8, u32> {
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
            assert_eq!(request.ask, Ask::AncestorHashes { slot: SLOT });
            (to.ip().octets()[3], request.nonce)
        };
        out.iter().map(nonce).collect()
    }

    fn chain(fill: u8, length: u64) -> Vec<(Slot, Hash)> {
        (0..length)
            .map(|back| (SLOT.saturating_sub(back), Hash::new_from_array([fill; 32])))
            .collect()
    }

    fn answer(
        ancestry: &mut Ancestry,
        from: u8,
        nonce: u32,
        hashes: Vec<(Slot, Hash)>,
    ) -> Result<Option<Effect>, DropReason> {
        let bytes = AncestorHashes { hashes, nonce }.encode();
        ancestry.answered(SocketAddr::from(([10, 0, 0, from], 99)), &bytes)
    }

    /// The outcome if these peers give these answers in this order, until the query ends.
    fn outcome(peers: &[RepairPeer], answers: &[(u8, Vec<(Slot, Hash)>)]) -> (Option<Vec<(Slot, Hash)>>, Metrics) {
        let mut ancestry = ancestry();
        let nonces = asked(&mut ancestry, peers);
        let mut agreed = None;
        for (from, hashes) in answers {
            if let Ok(Some(Effect::Ancestors { hashes, .. })) =
                answer(&mut ancestry, *from, nonces[from], hashes.clone())
            {
                agreed = Some(hashes);
            }
        }
        ancestry.expire(NOW.after(ANSWERED_WITHIN));
        assert!(ancestry.is_idle());
        (agreed, ancestry.metrics)
    }

    #[test]
    fn what_over_half_say_is_believed_as_soon_as_they_do() {
        let peers = [1, 2, 3, 4, 5].map(|number| peer(number, 100));
        let answers = [(1, chain(7, 4)), (2, chain(7, 2)), (3, chain(7, 3)), (4, chain(8, 4))];
        let (agreed, metrics) = outcome(&peers, &answers);
        assert_eq!(agreed, Some(chain(7, 2)), "only so far back as over half go");
        assert_eq!((metrics.ancestors_agreed, metrics.ancestors_split), (1, 0));
    }

    #[test]
    fn liars_below_half_decide_nothing_and_neither_do_the_silent() {
        let peers = [1, 2, 3, 4, 5].map(|number| peer(number, 100));
        let lies = [(1, chain(8, 4)), (2, chain(8, 4)), (3, chain(7, 4)), (4, chain(7, 4))];
        let (agreed, metrics) = outcome(&peers, &lies);
        assert_eq!(
            (agreed, metrics.ancestors_split),
            (None, 1),
            "two against two, and one silent"
        );
        let (agreed, metrics) = outcome(&peers, &[(1, Vec::new()), (2, Vec::new())]);
        assert_eq!((agreed, metrics.ancestors_unknown), (None, 1), "nobody knows");
    }

    #[test]
    fn many_with_little_stake_do_not_outvote_few_with_much() {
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
        let strangers = asked(&mut self::ancestry(), &[peer(1, 0), peer(2, 0)]);
        assert_eq!(strangers.len(), 2, "where nobody has stake, all are asked");
    }

    #[test]
    fn each_peer_answers_once_from_where_it_was_asked_and_what_is_wrong_is_named() {
        let mut ancestry = ancestry();
        let nonces = asked(&mut ancestry, &[1, 2, 3, 4].map(|number| peer(number, 100)));
        assert_eq!(
            answer(&mut ancestry, 2, nonces[&1], chain(7, 2)).unwrap_err(),
            DropReason::OtherAddress
        );
        assert!(answer(&mut ancestry, 1, nonces[&1], chain(7, 2)).is_ok());
        assert_eq!(
            answer(&mut ancestry, 1, nonces[&1], chain(7, 2)).unwrap_err(),
            DropReason::UnknownNonce
        );
        let mut rising = chain(7, 3);
        rising.swap(1, 2);
        assert_eq!(
            answer(&mut ancestry, 2, nonces[&2], rising).unwrap_err(),
            DropReason::AncestorsWrong
        );
        let other = chain(7, 3)[1..].to_vec();
        assert_eq!(
            answer(&mut ancestry, 3, nonces[&3], other).unwrap_err(),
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
            ancestry.answered(from, &long).unwrap_err(),
            DropReason::AncestorsMalformed
        );
        assert!(ancestry.is_idle(), "nobody is left to answer");
    }

    #[test]
    fn a_server_that_pings_is_asked_once_more_and_no_more() {
        let mut ancestry = ancestry();
        let first = asked(&mut ancestry, &[peer(1, 5)]);
        let mut out = Vec::new();
        ancestry.ponged(NOW, &Pubkey::from([1; 32]));
        ancestry.ponged(NOW, &Pubkey::from([2; 32]));
        ancestry.ask_again(NOW, &mut out);
        assert!(out.is_empty(), "not before its pong can be there");
        ancestry.ask_again(NOW.after(AFTER_PONG), &mut out);
        ancestry.ponged(NOW.after(AFTER_PONG), &Pubkey::from([1; 32]));
        ancestry.ask_again(NOW.after(AFTER_PONG * 3), &mut out);
        let [Effect::SendRepair { bytes, .. }] = &out[..] else {
            panic!("one request, not {out:?}")
        };
        let Ok(Packet::Request(request, _)) = Packet::decode(bytes) else {
            panic!("it decodes")
        };
        assert_eq!(Some(&request.nonce), first.get(&1));
    }

    #[test]
    fn no_more_is_asked_than_may_be_under_way() {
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
