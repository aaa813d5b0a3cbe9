//! From votes to certificates, and from certificates to ready parents and finality.
//!
//! A *ready parent* is a certified block that a leader window may build on, because every slot in between has a skip
//! certificate. A *claim* is what a certificate proves.

use crate::{
    Effect, Refusal, Votor,
    pool::{Pool, claims_of},
    timers::window_of,
};
use sundog_types::{
    Now, Slot,
    alpenglow::{BlockRef, Certificate, Claim, Message, REWARD_DELAY_SLOTS, Rank, Signature, Vote},
};

/// Votes are accepted this far beyond the newest ready window, as in Agave.
pub(crate) const VOTES_AHEAD_SLOTS: u64 = 40;
/// Votes are kept this far behind the newest ready window, which is enough for the reward proofs in its blocks.
pub(crate) const VOTES_BEHIND_SLOTS: u64 = 2 * REWARD_DELAY_SLOTS;
/// Certificates are accepted this far beyond the finalized slot, as in Agave.
pub(crate) const CERTIFICATES_AHEAD_SLOTS: u64 = 30_000;

impl Votor {
    /// Whether a vote is worth verifying.
    ///
    /// # Errors
    /// Why it is not.
    pub fn wants_vote(&self, rank: Rank, vote: Vote) -> Result<(), Refusal> {
        let slot = vote.slot();

        // Notarize and skip votes still matter after finality, until a footer has rewarded them.
        let earns_reward = matches!(vote, Vote::Notarize(_) | Vote::Skip(_));
        let last_stale = if earns_reward {
            self.last_proven_final.saturating_sub(REWARD_DELAY_SLOTS)
        } else {
            self.last_proven_final
        };
        if slot <= last_stale.max(self.current.saturating_sub(VOTES_BEHIND_SLOTS)) {
            return Err(Refusal::Stale);
        }
        if slot > self.current.saturating_add(VOTES_AHEAD_SLOTS) || self.epoch(slot).is_none() {
            return Err(Refusal::Early);
        }

        match self.pools.get(&slot) {
            Some(pool) => pool.check_vote(rank, vote),
            None => Ok(()),
        }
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

    /// Counts a verified vote, and builds the certificates that it completes.
    pub(crate) fn add_vote(&mut self, now: Now, rank: Rank, vote: Vote, signature: Signature, out: &mut Vec<Effect>) {
        // The vote may have become stale or a duplicate while it was being verified.
        if self.wants_vote(rank, vote).is_err() {
            return;
        }
        let slot = vote.slot();
        let Some(epoch) = self.epoch(slot) else { return };
        let ranks = epoch.ranks.clone();
        let Some(member) = ranks.get(rank) else { return };

        let pool = self.pools.entry(slot).or_default();
        pool.count(rank, member.stake, vote, signature);

        // The strongest claim comes first, and its certificate may make the weaker ones unnecessary.
        for claim in claims_of(vote) {
            if self.wants_certificate(claim).is_ok()
                && let Some(pool) = self.pools.get(&slot)
                && let Some(certificate) = pool.build_certificate(claim, &ranks, self.config.scheme)
            {
                self.add_certificate(now, certificate, true, out);
            }
        }
        self.try_vote(slot, out);
    }

    /// Stores a certificate that we built or verified, and acts on it.
    pub(crate) fn add_certificate(&mut self, now: Now, certificate: Certificate, relay: bool, out: &mut Vec<Effect>) {
        let claim = certificate.claim;
        let slot = claim.slot();
        if self.wants_certificate(claim).is_err() {
            return;
        }
        if relay {
            out.push(Effect::Send(Message::Certificate(certificate.clone()).into()));
        }

        let pool = self.pools.entry(slot).or_default();
        pool.certificates.insert(claim, certificate);
        if let Some((block, fast)) = pool.finalized() {
            pool.fast = Some(fast);
            self.finalize(now, block, fast, out);
        }
        self.extend_ready(now, slot, out);

        // A vote in the next slot may have been waiting for its parent's certificate.
        self.try_vote(slot, out);
        self.try_vote(slot.next(), out);
    }

    fn finalize(&mut self, now: Now, block: BlockRef, fast: bool, out: &mut Vec<Effect>) {
        self.last_proven_final = block.slot;

        // Keep the last few final slots, because their votes have yet to be rewarded.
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

        // After a restart, the root may already be ahead of this block.
        if block.slot > self.finalized.slot {
            self.finalized = block;
            self.timers.on_finalized(now, block.slot);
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
        if parents.is_empty() {
            return;
        }

        // The parents are ready for every window that follows `slot` with only skipped slots in between.
        let mut next = slot.next();
        loop {
            if self.begins_window(next) {
                let ready = self.ready.entry(next).or_default();
                for &parent in &parents {
                    if ready.insert(parent) {
                        out.push(Effect::Ready { slot: next, parent });
                    }
                }
                self.advance(now, next);
                self.try_vote(next, out);
            }
            if !self.has_certificate(Claim::Skip(next)) {
                break;
            }
            next = next.next();
        }
    }

    /// The blocks that the slot after `last` may build on: certified ones that only skipped slots follow.
    fn parents_after(&self, last: Slot) -> Vec<BlockRef> {
        let mut parents = Vec::new();
        let mut slot = last;
        while slot > self.finalized.slot {
            if let Some(pool) = self.pools.get(&slot) {
                parents.extend(pool.certified());
            }
            if !self.has_certificate(Claim::Skip(slot)) {
                return parents;
            }
            slot = slot.saturating_sub(1);
        }
        parents.push(self.finalized);
        parents
    }

    /// Makes `slot` the current slot and starts its window's timers, unless we are already past it.
    pub(crate) fn advance(&mut self, now: Now, slot: Slot) {
        if slot < self.current {
            return;
        }

        // Only the votes go. The certificates stay until finality, because ready parents are derived from them.
        let forgotten = self.current.saturating_sub(VOTES_BEHIND_SLOTS)..=slot.saturating_sub(VOTES_BEHIND_SLOTS);
        for (_, pool) in self.pools.range_mut(forgotten) {
            pool.forget_votes();
        }

        self.current = slot;
        if self.is_started {
            self.timers.start_window(now, slot, self.slot_time(slot));
            self.postpone_repeats(now);
        }
    }

    pub(crate) fn begins_window(&self, slot: Slot) -> bool {
        window_of(slot).start == slot || slot == self.config.first_slot.next()
    }

    pub(crate) fn has_certificate(&self, claim: Claim) -> bool {
        self.pools.get(&claim.slot()).is_some_and(|pool| pool.has(claim))
    }

    /// Whether a block has a certificate that lets others build on it, or is the latest final block.
    pub(crate) fn is_certified(&self, block: BlockRef) -> bool {
        let pool = self.pools.get(&block.slot);
        block == self.finalized || pool.is_some_and(|pool| pool.certified().any(|certified| certified == block))
    }

    /// Whether this block was finalized directly, rather than as an ancestor of a final block.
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
