//! The five voting rules (protocol/alpenglow.md#voting).

use crate::{
    Effect, Votor,
    pool::{Pool, fits},
    timers::{each, window_of},
};
use sundog_types::{
    Slot,
    alpenglow::{BYZANTINE_PERCENT, BlockRef, CERTIFICATE_PERCENT, Claim, FAST_FINALIZE_PERCENT, Ranks, Vote},
};

/// Votes from this percentage of the stake rule out the fast finalization of any other block, even if all Byzantine
/// validators also vote for that one.
const FALLBACK_PERCENT: u8 = 100 - FAST_FINALIZE_PERCENT + BYZANTINE_PERCENT;

impl Votor {
    /// Casts every vote that has become due in a slot, and in the slots after it that waited for those.
    pub(crate) fn review(&mut self, first: Slot, out: &mut Vec<Effect>) {
        for slot in each(first..window_of(first).end) {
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
        if self.may_vote(vote.slot()) && fits(vote, self.history.in_slot(vote.slot())).is_ok() {
            self.history.add(vote);
            self.queue(vote, out);
        }
    }

    fn try_notarize(&mut self, slot: Slot, out: &mut Vec<Effect>) -> bool {
        if self.history.has_voted(slot) {
            return false;
        }
        let in_slot = self.blocks.range(
            BlockRef {
                slot,
                ..BlockRef::default()
            }..,
        );
        let mut replayed = in_slot
            .take_while(|(block, _)| block.slot == slot)
            .filter(|(_, known)| known.is_replayed);
        let Some((&block, _)) = replayed.find(|(block, known)| self.is_acceptable(**block, known.parent)) else {
            return false;
        };
        self.cast(Vote::Notarize(block), out);
        true
    }

    fn is_acceptable(&self, block: BlockRef, parent: BlockRef) -> bool {
        let follows = if self.begins_window(block.slot) {
            self.ready_parents(block.slot).any(|ready| ready == parent)
        } else {
            let is_trusted = self.history.notarized(parent.slot) == Some(parent) || self.is_final(parent);
            parent.slot.next() == block.slot && is_trusted
        };
        // A node that replays late still votes for what the others chose, so that it earns its reward.
        follows || self.has_certificate(Claim::Notarize(block)) || self.is_final(block)
    }

    fn try_finalize(&mut self, slot: Slot, out: &mut Vec<Effect>) {
        if self
            .history
            .notarized(slot)
            .is_some_and(|block| self.has_certificate(Claim::Notarize(block)))
        {
            self.cast(Vote::Finalize(slot), out);
        }
    }

    /// Skips the slots of a window that have no vote yet.
    fn skip_window(&mut self, slot: Slot, out: &mut Vec<Effect>) {
        for slot in each(window_of(slot)) {
            if slot > self.finalized.slot && !self.history.has_voted(slot) {
                self.cast(Vote::Skip(slot), out);
            }
        }
    }

    fn try_fallbacks(&mut self, slot: Slot, out: &mut Vec<Effect>) {
        let Some((pool, epoch)) = self.pools.get(&slot).zip(self.epoch(slot)) else {
            return;
        };
        if !self.history.has_voted(slot) {
            return;
        }
        let own = self.history.notarized(slot);
        let others = pool.notarized().filter(|(block, _)| Some(*block) != own);
        let safe = others.filter(|(_, stake)| is_safe_to_notarize(*stake, pool.stake(Vote::Skip(slot)), &epoch.ranks));
        let mut due = Vec::new();
        for (block, _) in safe {
            match self.blocks.get(&block) {
                _ if self.begins_window(slot) => due.push(Vote::NotarizeFallback(block)),
                Some(known) if self.is_certified(known.parent) => due.push(Vote::NotarizeFallback(block)),
                Some(_) => {}
                None => out.push(Effect::Fetch(block)),
            }
        }
        if own.is_some() && is_safe_to_skip(pool, slot, &epoch.ranks) {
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
    let has_correct_voter = ranks.reaches(notarize, BYZANTINE_PERCENT);
    ranks.reaches(notarize, FALLBACK_PERCENT)
        || has_correct_voter && ranks.reaches(notarize + skip, CERTIFICATE_PERCENT)
}

/// The paper's SafeToSkip: so much stake has voted against the strongest block that none can be fast-finalized.
fn is_safe_to_skip(pool: &Pool, slot: Slot, ranks: &Ranks) -> bool {
    let stakes = || pool.notarized().map(|(_, stake)| stake);
    let against = pool.stake(Vote::Skip(slot)) + stakes().sum::<u64>() - stakes().max().unwrap_or(0);
    ranks.reaches(against, FALLBACK_PERCENT)
}
