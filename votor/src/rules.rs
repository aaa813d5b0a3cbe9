//! The five voting rules (protocol/alpenglow.md#voting).

use crate::{
    Effect, Votor,
    pool::{Pool, check_conflicts},
    timers::{slots_in, window_of},
};
use sundog_types::{
    Slot,
    alpenglow::{BYZANTINE_PERCENT, BlockRef, CERTIFICATE_PERCENT, Claim, FAST_FINALIZE_PERCENT, Ranks, Vote},
};

/// Votes from this percentage of the stake rule out the fast finalization of any other block, even if all Byzantine
/// validators also vote for that one.
const FALLBACK_PERCENT: u8 = 100 - FAST_FINALIZE_PERCENT + BYZANTINE_PERCENT;

impl Votor {
    /// Casts every vote that has become due in slot `first`, and in the later slots of its window that waited for
    /// those.
    pub(crate) fn try_vote(&mut self, first: Slot, out: &mut Vec<Effect>) {
        for slot in slots_in(first..window_of(first).end) {
            if !self.may_vote(slot) {
                continue;
            }

            let has_notarized = self.try_notarize(slot, out);
            if self.expired.contains(&slot) && !self.history.has_voted(slot) {
                self.skip_window(slot, out);
            }
            if slot > self.finalized.slot {
                self.try_finalize(slot, out);
                self.try_fallbacks(slot, out);
            }

            // The next slot's block may already be replayed, and waiting for our notarize vote in this one.
            if !has_notarized {
                break;
            }
        }
    }

    fn may_vote(&self, slot: Slot) -> bool {
        self.is_started && slot > self.history.floor && self.own_rank(slot).is_some()
    }

    /// Casts a vote unless it repeats or contradicts an earlier one.
    fn cast(&mut self, vote: Vote, out: &mut Vec<Effect>) {
        if self.may_vote(vote.slot()) && check_conflicts(vote, self.history.in_slot(vote.slot())).is_ok() {
            self.history.add(vote);
            self.queue(vote, out);
        }
    }

    /// Notarizes a replayed block, unless we have voted in its slot. Returns whether it did.
    fn try_notarize(&mut self, slot: Slot, out: &mut Vec<Effect>) -> bool {
        if self.history.has_voted(slot) {
            return false;
        }

        let first_in_slot = BlockRef {
            slot,
            ..BlockRef::default()
        };
        let votable = self
            .blocks
            .range(first_in_slot..)
            .take_while(|(block, _)| block.slot == slot)
            .find(|(block, known)| known.is_replayed && self.may_notarize(**block, known.parent));
        let Some((&block, _)) = votable else { return false };

        self.cast(Vote::Notarize(block), out);
        true
    }

    fn may_notarize(&self, block: BlockRef, parent: BlockRef) -> bool {
        let has_valid_parent = if self.begins_window(block.slot) {
            self.ready_parents(block.slot).any(|ready| ready == parent)
        } else {
            let is_trusted = self.history.notarized(parent.slot) == Some(parent) || self.is_final(parent);
            parent.slot.next() == block.slot && is_trusted
        };

        // A node that replays late still votes for what the others chose, so that it earns its reward.
        has_valid_parent || self.has_certificate(Claim::Notarize(block)) || self.is_final(block)
    }

    /// Votes to finalize once the block that we notarized has a notarize certificate. If we have cast a fallback vote
    /// in the slot, [`Self::cast`] refuses this one as a conflict.
    fn try_finalize(&mut self, slot: Slot, out: &mut Vec<Effect>) {
        let our_block = self.history.notarized(slot);
        if our_block.is_some_and(|block| self.has_certificate(Claim::Notarize(block))) {
            self.cast(Vote::Finalize(slot), out);
        }
    }

    /// Skips the slots of a window that have no vote yet.
    fn skip_window(&mut self, slot: Slot, out: &mut Vec<Effect>) {
        for slot in slots_in(window_of(slot)) {
            if slot > self.finalized.slot && !self.history.has_voted(slot) {
                self.cast(Vote::Skip(slot), out);
            }
        }
    }

    /// Casts the notarize fallback and skip fallback votes that have become safe. They only follow our initial vote.
    fn try_fallbacks(&mut self, slot: Slot, out: &mut Vec<Effect>) {
        let Some(pool) = self.pools.get(&slot) else { return };
        let Some(epoch) = self.epoch(slot) else { return };
        if !self.history.has_voted(slot) {
            return;
        }

        let our_block = self.history.notarized(slot);
        let skip_stake = pool.stake(Vote::Skip(slot));
        let mut due = Vec::new();
        for (block, stake) in pool.notarized() {
            if Some(block) == our_block || !is_safe_to_notarize(stake, skip_stake, &epoch.ranks) {
                continue;
            }
            if self.begins_window(slot) {
                due.push(Vote::NotarizeFallback(block));
                continue;
            }

            // Past a window's first slot, the parent needs a certificate, and only the block's data names its parent.
            let Some(known) = self.blocks.get(&block) else {
                out.push(Effect::Fetch(block));
                continue;
            };
            if self.is_certified(known.parent) {
                due.push(Vote::NotarizeFallback(block));
            }
        }
        if our_block.is_some() && is_safe_to_skip(pool, slot, &epoch.ranks) {
            due.push(Vote::SkipFallback(slot));
        }

        for vote in due {
            self.skip_window(slot, out);
            self.cast(vote, out);
        }
    }
}

/// The paper's SafeToNotar: so much stake has voted for a block, or to skip, that no other block can be fast-finalized.
fn is_safe_to_notarize(notarize: u64, skip: u64, ranks: &Ranks) -> bool {
    let has_honest_voter = ranks.reaches(notarize, BYZANTINE_PERCENT);
    ranks.reaches(notarize, FALLBACK_PERCENT)
        || (has_honest_voter && ranks.reaches(notarize + skip, CERTIFICATE_PERCENT))
}

/// The paper's SafeToSkip: so much stake has voted against the strongest block that none can be fast-finalized.
fn is_safe_to_skip(pool: &Pool, slot: Slot, ranks: &Ranks) -> bool {
    let notarize_stakes = || pool.notarized().map(|(_, stake)| stake);
    let strongest = notarize_stakes().max().unwrap_or(0);
    let against = pool.stake(Vote::Skip(slot)) + notarize_stakes().sum::<u64>() - strongest;
    ranks.reaches(against, FALLBACK_PERCENT)
}
