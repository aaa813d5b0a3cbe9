//! From votes to certificates, and from certificates to ready parents and finality.

use crate::{
    Effect, Refusal, Votor,
    pool::{Pool, claims_of},
    timers::window_of,
};
use sundog_types::{
    Now, Slot,
    alpenglow::{BlockRef, Certificate, Claim, Message, REWARD_DELAY_SLOTS, Rank, Signature, Vote},
};

/// Votes are taken this far beyond the newest ready window, as in Agave. Later ones are refused.
pub(crate) const VOTES_AHEAD_SLOTS: u64 = 40;
/// Votes are kept this far behind it, which is enough for the rewards in its blocks.
pub(crate) const VOTES_BEHIND_SLOTS: u64 = 2 * REWARD_DELAY_SLOTS;
/// Certificates are taken this far beyond the finalized slot, as in Agave. Later ones are refused.
pub(crate) const CERTIFICATES_AHEAD_SLOTS: u64 = 30_000;

impl Votor {
    /// Whether a vote is worth verifying.
    ///
    /// # Errors
    /// Why it is not.
    pub fn wants_vote(&self, rank: Rank, vote: Vote) -> Result<(), Refusal> {
        let slot = vote.slot();
        let earns_reward = matches!(vote, Vote::Notarize(_) | Vote::Skip(_));
        let decided = if earns_reward {
            self.last_proven_final.saturating_sub(REWARD_DELAY_SLOTS)
        } else {
            self.last_proven_final
        };
        if slot <= decided.max(self.current.saturating_sub(VOTES_BEHIND_SLOTS)) {
            return Err(Refusal::Stale);
        }
        if slot > self.current.saturating_add(VOTES_AHEAD_SLOTS) || self.epoch(slot).is_none() {
            return Err(Refusal::Early);
        }
        self.pools.get(&slot).map_or(Ok(()), |pool| pool.admits(rank, vote))
    }

    /// Whether a certificate is worth verifying.
    ///
    /// # Errors
    /// Why it is not.
    pub fn wants_certificate(&self, claim: Claim) -> Result<(), Refusal> {
        let slot = claim.slot();
        if slot <= self.last_proven_final {
            Err(Refusal::Stale)
        } else if slot > self.finalized.slot.saturating_add(CERTIFICATES_AHEAD_SLOTS) {
            Err(Refusal::Early)
        } else if self.pools.get(&slot).is_some_and(|pool| pool.covers(claim)) {
            Err(Refusal::Duplicate)
        } else {
            Ok(())
        }
    }

    pub(crate) fn tally(&mut self, now: Now, ballot: (Rank, Vote, Signature), out: &mut Vec<Effect>) {
        let (rank, vote, signature) = ballot;
        let slot = vote.slot();
        let ranks = self.epoch(slot).map(|epoch| epoch.ranks.clone());
        let Some(ranks) = ranks.filter(|_| self.wants_vote(rank, vote).is_ok()) else {
            return;
        };
        let Some(member) = ranks.get(rank) else { return };
        self.pools
            .entry(slot)
            .or_default()
            .count(rank, member.stake, vote, signature);
        for claim in claims_of(vote) {
            let pool = self.pools.get(&slot).filter(|_| self.wants_certificate(claim).is_ok());
            if let Some(certificate) = pool.and_then(|pool| pool.certify(claim, &ranks, self.config.scheme)) {
                self.certify(now, certificate, true, out);
            }
        }
        self.review(slot, out);
    }

    pub(crate) fn certify(&mut self, now: Now, certificate: Certificate, relay: bool, out: &mut Vec<Effect>) {
        let claim = certificate.claim;
        let slot = claim.slot();
        if self.wants_certificate(claim).is_err() {
            return;
        }
        out.extend(relay.then(|| Effect::Send(Message::Certificate(certificate.clone()).into())));
        let pool = self.pools.entry(slot).or_default();
        pool.certificates.insert(claim, certificate);
        if let Some((block, fast)) = pool.finalized() {
            pool.fast = Some(fast);
            self.finalize(now, block, fast, out);
        }
        self.extend_ready(now, slot, out);
        self.review(slot, out);
        self.review(slot.next(), out);
    }

    fn finalize(&mut self, now: Now, block: BlockRef, fast: bool, out: &mut Vec<Effect>) {
        self.last_proven_final = block.slot;
        let forgotten = block.slot.saturating_sub(REWARD_DELAY_SLOTS);
        self.history.forget_through(forgotten);
        self.outbox.forget_through(forgotten);
        self.pools = self.pools.split_off(&forgotten.next());
        self.ready = self.ready.split_off(&forgotten.next());
        self.blocks.keep_from(&BlockRef {
            slot: forgotten.next(),
            ..BlockRef::default()
        });
        self.expired = self.expired.split_off(&block.slot.next());
        if block.slot > self.finalized.slot {
            self.finalized = block;
            self.timers.finalized(now, block.slot);
            out.push(Effect::Finalized { block, fast });
            self.advance(now, block.slot.next());
        }
    }

    /// Finds the parents that a certificate for `slot` has made ready.
    pub(crate) fn extend_ready(&mut self, now: Now, slot: Slot, out: &mut Vec<Effect>) {
        if slot < self.finalized.slot {
            return;
        }
        let parents = self.parents_after(slot);
        let mut next = slot.next();
        while !parents.is_empty() {
            if self.begins_window(next) {
                let ready = self.ready.entry(next).or_default();
                let new = parents.iter().filter(|parent| ready.insert(**parent));
                out.extend(new.map(|parent| Effect::Ready {
                    slot: next,
                    parent: *parent,
                }));
                self.advance(now, next);
                self.review(next, out);
            }
            if !self.has_certificate(Claim::Skip(next)) {
                break;
            }
            next = next.next();
        }
    }

    /// The certified blocks up to `last` after which every slot up to `last` is skipped.
    fn parents_after(&self, last: Slot) -> Vec<BlockRef> {
        let mut parents = Vec::new();
        let mut slot = last;
        while slot > self.finalized.slot {
            parents.extend(self.pools.get(&slot).into_iter().flat_map(Pool::certified));
            if !self.has_certificate(Claim::Skip(slot)) {
                return parents;
            }
            slot = slot.saturating_sub(1);
        }
        parents.push(self.finalized);
        parents
    }

    /// Moves on to a slot, if the node is not beyond it yet.
    pub(crate) fn advance(&mut self, now: Now, slot: Slot) {
        if slot < self.current {
            return;
        }
        let forgotten = self.current.saturating_sub(VOTES_BEHIND_SLOTS)..=slot.saturating_sub(VOTES_BEHIND_SLOTS);
        self.pools
            .range_mut(forgotten)
            .for_each(|(_, pool)| pool.forget_votes());
        self.current = slot;
        if self.is_started {
            self.timers.open(now, slot, self.slot_time(slot));
            self.postpone_repeats(now);
        }
    }

    pub(crate) fn begins_window(&self, slot: Slot) -> bool {
        window_of(slot).start == slot || slot == self.config.first_slot.next()
    }

    pub(crate) fn has_certificate(&self, claim: Claim) -> bool {
        self.pools.get(&claim.slot()).is_some_and(|pool| pool.has(claim))
    }

    pub(crate) fn is_certified(&self, block: BlockRef) -> bool {
        let certified = self.pools.get(&block.slot).into_iter().flat_map(Pool::certified);
        certified.chain([self.finalized]).any(|known| known == block)
    }

    /// Whether certificates finalize this very block.
    pub(crate) fn is_final(&self, block: BlockRef) -> bool {
        let proven = self.pools.get(&block.slot).and_then(Pool::finalized);
        block == self.finalized || proven.is_some_and(|(known, _)| known == block)
    }

    /// The certificates from the latest finalization on.
    pub(crate) fn recent_certificates(&self) -> impl Iterator<Item = &Certificate> {
        self.pools
            .range(self.last_proven_final..)
            .flat_map(|(_, pool)| pool.certificates.values())
    }
}
