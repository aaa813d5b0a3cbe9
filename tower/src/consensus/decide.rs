//! Where to build, and whether to vote: the heaviest block is checked against every promise.

use super::{Consensus, MAX_LANDING_BLOCKS, Purged};
use crate::decision::{Decision, Reset, Verdict};
use crate::fork_choice::BlockKey;
use crate::metrics::DropReason;
use crate::ports::Effect;
use crate::saved::SavedTower;
use crate::switch::{self, Switch};
use crate::tower::{Abstain, Ballot};
use std::{cell::LazyCell, cmp::Reverse};
use sundog_types::{Effects, Hash, Now, Pubkey, Slot};

impl Consensus {
    /// Chooses the block to build on, and votes for the heaviest block if every promise allows it.
    pub(super) fn decide(&mut self, now: Now, out: &mut Effects<Effect>) {
        self.judge(out);
        let best = self.choice.best_overall();
        let switch = self.switch_to(best);
        let (build_on, reset) = self.build_on(best, switch);
        let revives = self.revives(build_on, reset);
        let (candidate, proof) = if revives { (build_on, Switch::SameFork) } else { (best, switch) };
        let vote = self.verdict(candidate.0, proof);
        self.decision = Some((now, Decision { best, switch, vote, build_on, reset }));
        if self.reset != build_on {
            self.reset = build_on;
            self.metrics.resets[reset] += 1;
            out.push(Effect::Reset { slot: build_on.0 });
        }
        match (vote, self.vote_account) {
            (Verdict::Vote(_), Some(account)) => {
                self.metrics.super_refreshed += u64::from(revives);
                self.cast(now, account, candidate, proof == Switch::Proven);
                let bytes = SavedTower::of(&self.tower).encode(&*self.signer);
                out.push(Effect::Save { id: self.last_save, bytes });
            }
            (Verdict::Abstain(Abstain::NotNewer { .. }), _) => {}
            (Verdict::Abstain(why), _) => self.abstain(candidate.0, why, out),
            (Verdict::Nothing | Verdict::Saving, _) | (Verdict::Vote(_), None) => {}
        }
    }

    fn verdict(&self, slot: Slot, switch: Switch) -> Verdict {
        if self.pending.is_some() {
            return Verdict::Saving;
        }
        let has_account = self.forks.get(slot).is_some_and(|kept| kept.own.is_some());
        if slot <= self.forks.root() || self.vote_account.is_none() || !has_account {
            return Verdict::Nothing;
        }
        self.may_vote(slot, switch).map_or_else(Verdict::Abstain, |()| Verdict::Vote(slot))
    }

    fn abstain(&mut self, slot: Slot, why: Abstain, out: &mut Effects<Effect>) {
        if self.abstained.replace((slot, why.name())) != Some((slot, why.name())) {
            *self.metrics.abstained.entry(why.name()).or_default() += 1;
            out.push(Effect::Abstained { slot, why });
        }
    }

    /// The block to build on, and why: the table is at [`Reset`].
    fn build_on(&self, best: BlockKey, switch: Switch) -> (BlockKey, Reset) {
        let lost = self.last_vote().filter(|_| self.last_vote_is_lost());
        match switch {
            Switch::SameFork => (best, Reset::Heaviest),
            Switch::Proven if lost == Some(best.0) => (best, Reset::OtherVersion),
            Switch::Proven if lost.is_some() => (best, Reset::Purged),
            Switch::Proven => (best, Reset::Switched),
            Switch::Rollback { .. } => (best, Reset::Rollback),
            Switch::Failed { .. } => match self.last_vote_key().and_then(|key| self.choice.get(&key)) {
                Some(status) if status.is_candidate() => (status.best, Reset::OwnFork),
                Some(status) => (status.deepest, Reset::Deepest),
                // The reference builds on nothing new in this case, but building on the heaviest fork breaks no
                // promise.
                None => (best, Reset::Stray),
            },
        }
    }

    /// Whether the last vote's block was thrown away because the cluster chose another version of it.
    fn last_vote_is_lost(&self) -> bool {
        let Some(last) = self.last_vote().filter(|_| self.last_vote_key().is_none()) else { return false };
        self.purged.as_ref().is_some_and(|purged| purged.slot == last) || self.is_chosen_elsewhere(last)
    }

    /// Whether the cluster chose the version of the slot that is in the tree, which is not the one voted for.
    fn is_chosen_elsewhere(&self, last: Slot) -> bool {
        self.key_of(last).is_some_and(|key| self.choice.is_confirmed(&key))
    }

    /// Whether a block gives up no more than the version that lost: it builds on that one's parent, or on the version
    /// that won. The parent may be confirmed, with this node's vote, so to leave it takes a proof like any switch.
    fn leaves_only(&self, purged: &Purged, block: Slot) -> bool {
        let builds_on = |slot: Slot| slot == block || self.forks.is_ancestor(slot, block);
        builds_on(purged.duplicate)
            || purged.under.last().is_none_or(|parent| *parent <= self.forks.root() || builds_on(*parent))
    }

    /// Whether the last vote's fork may be left for the heaviest block.
    fn switch_to(&self, best: BlockKey) -> Switch {
        let (Some(last_vote), Some(kept)) = (self.last_vote(), self.forks.get(best.0)) else { return Switch::SameFork };
        let key = self.last_vote_key();
        if key.is_some() && (best.0 == last_vote || self.forks.is_ancestor(last_vote, best.0)) {
            return Switch::SameFork;
        }
        if self.last_vote_is_lost() {
            let purged = self.purged.as_ref();
            if let Some(purged) = purged.filter(|purged| purged.under.contains(&best.0)) {
                return Switch::Rollback { duplicate: purged.duplicate };
            }
            // The version voted for can never be confirmed, so leaving it is safe (protocol/votes.md#switching). If
            // only peers say so, the promise stands until enough stake is seen to be locked out of its fork.
            let has_lost = purged.is_none_or(|purged| purged.proven) || self.is_chosen_elsewhere(last_vote);
            if has_lost && purged.is_none_or(|purged| self.leaves_only(purged, best.0)) {
                return Switch::Proven;
            }
        }
        let status = key.and_then(|key| self.choice.get(&key));
        let duplicate = status.and_then(|status| status.latest_invalid_ancestor);
        let known = |(_, key): &(_, &BlockKey)| self.key_of(key.0) == Some(**key);
        let newest_votes = self.newest_votes.iter().filter(known).map(|(v, key)| (*v, key.0)).collect();
        let tips = self.forks.leaves().map(|(slot, kept)| (slot, kept.intervals.as_slice()));
        switch::check(&switch::Question {
            parents: &self.forks.parents(),
            root: self.forks.root(),
            last_vote,
            known: key.is_some(),
            purged: self.purged.as_ref().filter(|purged| purged.slot == last_vote).map(|purged| &purged.under),
            candidate: best.0,
            duplicate,
            tips: tips.collect(),
            heard: &newest_votes,
            stakes: &kept.stakes,
            total: kept.total,
        })
    }

    /// Whether the last vote can no longer land, even if it is resent, while its fork may not be left. The tip of that
    /// fork is then voted for instead, which binds no longer than what was promised (protocol/votes.md#held-back).
    fn revives(&self, tip: BlockKey, reset: Reset) -> bool {
        let on_own_fork =
            reset == Reset::OwnFork || reset == Reset::Deepest && !self.quirks.keeps_expired_vote_on_duplicate_fork;
        let Some(last) = self.last_vote().filter(|last| on_own_fork && *last < tip.0) else { return false };
        let landed = self.landed_in(tip.0);
        let expired = self.height(tip.0).saturating_sub(self.height(last)) > MAX_LANDING_BLOCKS;
        expired && landed.is_some_and(|landed| landed < last)
    }

    /// The newest own vote recorded in a block's bank.
    pub(super) fn landed_in(&self, tip: Slot) -> Option<Slot> {
        let own = self.forks.get(tip)?.own.as_ref()?;
        own.lockouts.last().map(|(slot, _)| Slot::new(*slot))
    }

    /// How many blocks a known block is above the one that this node started from; 0 for an unknown one.
    pub(super) fn height(&self, slot: Slot) -> u64 {
        self.forks.get(slot).map_or(0, |kept| kept.height)
    }

    fn may_vote(&self, slot: Slot, switch: Switch) -> Result<(), Abstain> {
        self.promises.allows(slot)?;
        if let Switch::Rollback { duplicate } = switch {
            // The tower would refuse an ancestor of the last vote as not newer; this reason says why it is the
            // candidate.
            return Err(Abstain::Rollback { duplicate });
        }
        let checks = self.config.checks;
        let ancestors = LazyCell::new(|| self.forks.ancestors(slot).map(Reverse).collect::<Vec<_>>());
        let is_ancestor = |old| !checks.lockout || ancestors.binary_search(&Reverse(old)).is_ok();
        self.tower.allows(slot, is_ancestor)?;
        if let Some(slot) = self.diverged() {
            return Err(Abstain::Diverged { slot });
        }
        if let (Switch::Failed { stake, total }, true) = (switch, checks.switch) {
            return Err(Abstain::Switch { stake, total });
        }
        let kept = self.forks.get(slot).expect("the candidate is in the tree");
        if checks.threshold {
            self.tower.supported(slot, |voted| kept.voted(voted), kept.total)?;
        }
        let own = self.newest_own(slot).filter(|_| checks.propagation && !kept.mine);
        match own.and_then(|own| Some((own, self.propagation.lacking(own)?))) {
            Some((own, (stake, total))) => Err(Abstain::Propagation { own, stake, total }),
            None => Ok(()),
        }
    }

    /// Casts a vote, which waits for its tower to be durable.
    fn cast(&mut self, now: Now, account: Pubkey, block: BlockKey, switch: bool) {
        let kept = self.forks.get(block.0).expect("the candidate is in the tree");
        let block_id = if kept.mine { Hash::default() } else { kept.block_id };
        let ballot = Ballot { slot: block.0, hash: block.1, block_id, switch };
        let seconds = i64::try_from(now.unix_ms / 1_000).unwrap_or(i64::MAX);
        let vote = self.tower.cast(account, ballot, seconds);
        self.promises.voted(self.tower.lockouts());
        self.purged = None;
        self.metrics.votes += 1;
        self.metrics.switches += u64::from(switch);
        self.last_save += 1;
        self.pending = Some((block.0, vote));
    }

    /// The tower is durable: sends the vote, and lets the root that it made take effect.
    pub(super) fn saved(&mut self, now: Now, id: u64, out: &mut Effects<Effect>) {
        let Some((slot, vote)) = self.pending.take_if(|_| id == self.last_save) else {
            return self.metrics.drop(DropReason::Known);
        };
        out.push(Effect::Vote { vote, blockhash_of: slot, last_slot: slot });
        self.sent_on = Some(slot);
        self.durable_root = self.tower.lockouts().root();
        if let Some(own) = self.unclaimed.take() {
            self.take_over(&own);
        }
        self.settle(out);
        self.decide(now, out);
        self.refresh(now, out);
    }
}
