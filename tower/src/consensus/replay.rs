//! The order in which each input visits the parts. Agave's `ReplayStage` polls for the same events in a loop.

use super::Consensus;
use super::hash_mismatch::{Evidence, MismatchDetector};
use super::select::{View, select_vote_and_reset_forks};
use crate::{Block, DropReason, Effect, Input, Verdict};
use crate::{commitment::Level, fork_choice::BlockKey, switch::Switch, tower::Ballot};
use std::sync::Arc;
use sundog_types::{Effects, Hash, Now, Pubkey, Slot, stakes::EpochStakes};

impl Consensus {
    /// Routes an input, or returns why it was dropped.
    pub(super) fn route(&mut self, now: Now, input: Input, out: &mut Effects<Effect>) -> Result<(), DropReason> {
        match input {
            Input::Dead(slot) | Input::Duplicate(slot) | Input::Dumped { slot, .. } if slot <= self.root() => {
                return Err(DropReason::BelowRoot);
            }
            Input::Frozen(block) => {
                self.insert_block(now, &block)?;
                self.count_votes(&block, out);
                self.advance(now, out);
            }
            Input::Saved { id } => {
                if let Some(vote_state) = self.voting.on_saved(id, out)? {
                    self.voting.adopt(&vote_state, &self.progress, &mut self.metrics);
                }
                self.advance(now, out);
            }
            Input::VoteSeen {
                vote_account,
                slot,
                hash,
                block_id,
            } => {
                self.commitment.add_vote(vote_account, (slot, hash), block_id)?;
                self.on_gossip_vote(now, vote_account, (slot, hash), out);
            }
            Input::Announced { node, slot } => self.on_epoch_slots(now, node, slot, out),
            Input::Epoch { first, stakes } => self.set_epoch_stakes(first, &stakes),

            Input::Dead(slot) => self.on_dead(slot, out)?,
            Input::Duplicate(slot) => self.on_duplicate(now, slot, out)?,
            Input::Dumped { slot, proven } => self.on_dumped(now, slot, proven, out)?,

            Input::OwnVote(vote_state) => self.voting.observe(&vote_state, &self.progress, &mut self.metrics),
            Input::CaughtUp => {
                self.voting.history.on_caught_up();
                self.decide(now, out);
            }
            Input::LedgerReplayed => {
                self.voting.history.on_ledger_replayed();
                self.decide(now, out);
            }
        }
        Ok(())
    }

    fn insert_block(&mut self, now: Now, block: &Block) -> Result<(), DropReason> {
        self.progress.check_insert(block)?;
        if self.progress.forks().len() >= self.config.max_blocks {
            let in_use = [block.parent, self.reset_block().0];
            self.progress.evict_leaf(self.voting.tower(), in_use)?;
            self.metrics.evicted += 1;
        }

        self.progress.insert(now, block, self.our_account_in(block));
        self.metrics.blocks += 1;
        self.set_epoch_stakes(block.slot, &block.epoch_stakes);

        // The duplicate proof may have arrived before the block.
        if self.duplicates.slots().contains(&block.slot) {
            self.progress.mark_duplicate((block.slot, block.hash));
        }
        Ok(())
    }

    /// Our vote account, unless this bank gives it to another identity.
    fn our_account_in(&self, block: &Block) -> Option<Pubkey> {
        if block.is_hot_spare {
            None
        } else {
            self.voting.vote_account()
        }
    }

    /// Counts the votes for a new bank, and the votes in it: Agave's `compute_bank_stats`.
    fn count_votes(&mut self, block: &Block, out: &mut Effects<Effect>) {
        let Block { slot, hash, .. } = *block;
        let our_account = self.our_account_in(block);

        // Faster validators voted for this block while we were still replaying it.
        for (voter, _) in self.commitment.voters(slot, hash) {
            self.gossip_votes.record(*voter, (slot, hash));
            self.progress.update_propagation(slot, voter, &self.commitment);
        }
        // We have our own block without voting for it, so our stake counts toward its propagation at once. A temporary
        // node counts that of its validator, whose EpochSlots are ignored while the new identity has no stake.
        if block.mine
            && let Some(our_account) = our_account.or_else(|| self.followed_voter(slot))
        {
            self.progress.update_propagation(slot, &our_account, &self.commitment);
        }

        // A block that we dumped or evicted regains the weight of its votes.
        self.progress.restore_votes((slot, hash), &self.commitment);

        // The votes that landed in the bank are for its ancestors.
        for (voter, voted) in self.progress.add_landed_votes(block, &self.commitment) {
            self.progress.update_propagation(voted.0, &voter, &self.commitment);
            if self.commitment.add_vote(voter, voted, Hash::default()).is_ok() {
                self.check_slot_agrees_with_cluster(voted, out);
            }
        }

        let duplicates = self.duplicates.slots();
        if let Some(ancestor) = self.progress.duplicate_confirmed_ancestor(slot, duplicates) {
            self.progress.mark_duplicate_confirmed(ancestor);
        }

        // The cluster may already have confirmed this block, or another version of it.
        self.check_slot_agrees_with_cluster((slot, hash), out);
        if let Some(other_hash) = self.commitment.duplicate_confirmed_hash(slot)
            && other_hash != hash
        {
            self.check_slot_agrees_with_cluster((slot, other_hash), out);
        }

        // Our vote account reveals any votes that our tower has lost.
        if let Some(vote_state) = block.votes.iter().find(|voter| Some(voter.vote_account) == our_account) {
            self.voting.observe(vote_state, &self.progress, &mut self.metrics);
        }

        let our_root = our_account.zip(self.voting.durable_root());
        self.commitment_cache.aggregate(block, self.progress.forks(), our_root);
    }

    fn on_gossip_vote(&mut self, now: Now, voter: Pubkey, block @ (slot, _): BlockKey, out: &mut Effects<Effect>) {
        self.metrics.votes_heard += 1;
        // A vote replaces its voter's earlier one in switch proofs only once we have replayed its block.
        if self.progress.key_of(slot) == Some(block) {
            self.gossip_votes.record(voter, block);
        }

        let is_latest = self.latest_confirmation.is_none_or(|(latest, _)| slot > latest);
        if is_latest && self.commitment.level(slot, block.1) >= Level::Duplicate {
            self.latest_confirmation = Some((slot, now));
        }

        // Gossip votes carry no weight in fork choice, so only a few of them can change our decision.
        let has_propagated = self.progress.update_propagation(slot, &voter, &self.commitment);
        let has_confirmed = self.check_slot_agrees_with_cluster(block, out);
        let is_due = self.decision.is_switch_retry_due(now) || self.mismatch.has_disputes();
        if has_propagated || has_confirmed || is_due || self.fills_slots_of(&voter, slot) {
            self.decide(now, out);
        }
    }

    /// Whether this is a temporary node, to whose identity the epoch of `slot` gives the leader slots of `voter`.
    fn fills_slots_of(&self, voter: &Pubkey, slot: Slot) -> bool {
        let account = self.commitment.electorate(slot).by_vote_account.get(voter);
        self.is_temporary && account.is_some_and(|account| account.node == self.voting.identity())
    }

    /// The vote account whose leader slots we fill in the epoch of `slot`.
    fn followed_voter(&self, slot: Slot) -> Option<Pubkey> {
        let mut voters = self.commitment.electorate(slot).by_vote_account.keys().copied();
        voters.find(|voter| self.fills_slots_of(voter, slot))
    }

    /// The latest vote of the validator whose leader slots we fill, if its block is above the root.
    fn followed_vote(&self) -> Option<BlockKey> {
        if !self.is_temporary {
            return None;
        }

        let (heaviest, _) = self.progress.fork_choice().best_overall();
        let block @ (slot, _) = self.gossip_votes.of(&self.followed_voter(heaviest)?)?;
        (slot > self.root() && self.progress.key_of(slot) == Some(block)).then_some(block)
    }

    /// A validator that is locked out of our fork cannot vote for it, but its EpochSlots still prove propagation.
    fn on_epoch_slots(&mut self, now: Now, node: Pubkey, slot: Slot, out: &mut Effects<Effect>) {
        if self.is_propagated(slot) {
            return;
        }

        // One identity may have several vote accounts.
        for (voter, account) in &self.commitment.electorate(slot).by_vote_account {
            if account.node == node && self.progress.update_propagation(slot, voter, &self.commitment) {
                self.decide(now, out);
                return;
            }
        }
    }

    fn on_dead(&mut self, slot: Slot, out: &mut Effects<Effect>) -> Result<(), DropReason> {
        if self.progress.forks().contains(slot) || !self.duplicates.mark_dead(slot) {
            return Err(DropReason::Known);
        }

        // If the cluster could replay this slot, we must have received a bad version.
        if let Some(hash) = self.commitment.duplicate_confirmed_hash(slot) {
            self.duplicates.dump_then_repair((slot, hash), out);
        }
        Ok(())
    }

    fn on_duplicate(&mut self, now: Now, slot: Slot, out: &mut Effects<Effect>) -> Result<(), DropReason> {
        if !self.duplicates.mark_duplicate(slot) {
            return Err(DropReason::Known);
        }

        if let Some(block) = self.progress.key_of(slot) {
            self.progress.mark_duplicate(block);
            self.decide(now, out);
        }
        Ok(())
    }

    fn on_dumped(&mut self, now: Now, slot: Slot, proven: bool, out: &mut Effects<Effect>) -> Result<(), DropReason> {
        // The tracker reads our last vote's fork from the tree, so it runs before the purge.
        let voted_block = self.progress.last_vote(self.tower()).and_then(|vote| vote.block);
        let voted_slot = voted_block.map(|(slot, _)| slot);
        self.duplicates
            .on_dumped(slot, proven, voted_slot, self.progress.forks());
        if !self.progress.forks().contains(slot) {
            return Err(DropReason::Known);
        }

        let purged = self.progress.purge(slot);
        self.mismatch.retain(|slot| !purged.contains(&slot));
        self.decide(now, out);
        Ok(())
    }

    /// Compares a block that has votes with our version of its slot, like Agave's function of this name. Returns
    /// whether our version has just become duplicate-confirmed.
    fn check_slot_agrees_with_cluster(&mut self, block @ (slot, hash): BlockKey, out: &mut Effects<Effect>) -> bool {
        let level = self.commitment.level(slot, hash);
        if level < Level::Propagated || slot <= self.root() {
            return false;
        }
        if level == Level::Optimistic {
            self.optimistic_verifier.add(block);
        }

        let our_version = self.progress.key_of(slot);
        if our_version == Some(block) {
            if level == Level::Optimistic {
                self.commitment_cache.confirm(block, out);
            }
            return level >= Level::Duplicate && self.progress.mark_duplicate_confirmed(block);
        }

        // If the voters replayed the same block to another bank hash, repair would only fetch it again.
        let (detector, evidence) = self.mismatch_with_evidence();
        if our_version.is_some() && detector.watch_if_disputed(slot, &evidence) {
            return false;
        }

        let is_confirmed = level >= Level::Duplicate && self.commitment.duplicate_confirmed_hash(slot) == Some(hash);
        if is_confirmed && (our_version.is_some() || self.duplicates.is_dead(slot)) {
            self.duplicates.dump_then_repair(block, out);
        }
        false
    }

    /// Roots, votes and refreshes, after a new bank or a saved tower.
    fn advance(&mut self, now: Now, out: &mut Effects<Effect>) {
        // No fork can be rooted against a supermajority's root, so we follow it if we lag behind or do not vote.
        let roots = [
            self.voting.durable_root(),
            Some(self.commitment_cache.supermajority_root()),
        ];
        for slot in roots.into_iter().flatten() {
            if slot > self.root()
                && let Some(root) = self.progress.key_of(slot)
            {
                self.set_root(root, out);
            }
        }
        self.commitment_cache.finalize(self.root(), out);

        self.decide(now, out);
        self.refresh_last_vote(now, out);
    }

    /// Applies the voting rules, and acts on the outcome.
    fn decide(&mut self, now: Now, out: &mut Effects<Effect>) {
        let (detector, evidence) = self.mismatch_with_evidence();
        detector.check_bank_hashes(&evidence, out);

        let selection = select_vote_and_reset_forks(&View {
            identity: self.voting.identity(),
            progress: &self.progress,
            gossip_votes: &self.gossip_votes,
            tower: self.voting.tower(),
            followed_vote: self.followed_vote(),
            history: &self.voting.history,
            purged_vote: self.duplicates.purged_vote(),
            is_saving: self.voting.is_saving(),
            mismatch: self.mismatch.slot(),
            checks: self.config.checks,
            keeps_lockouts_short: self.keeps_lockouts_short,
        });
        self.decision.update(now, &selection, &mut self.metrics, out);
        let Verdict::Vote(slot) = selection.decision.vote else {
            return;
        };

        // As in Agave, a leader votes without a block ID, which is not known until its last shreds are made.
        let stats = self.progress.forks().get(slot).expect("the candidate is in the tree");
        let block_id = if stats.is_our_block {
            Hash::default()
        } else {
            stats.block_id
        };
        let switch = selection.decision.switch == Switch::Proven;
        let ballot = Ballot {
            slot,
            hash: stats.bank_hash,
            block_id,
            switch,
        };
        self.voting.cast(now, ballot, out);
        self.duplicates.on_voted();

        self.metrics.votes += 1;
        self.metrics.switches += u64::from(switch);
        self.metrics.super_refreshed += u64::from(selection.is_super_refresh);
    }

    pub(super) fn refresh_last_vote(&mut self, now: Now, out: &mut Effects<Effect>) {
        if let Some(vote) = self.voting.poll_refresh(now, &self.progress, self.mismatch.slot()) {
            self.metrics.refreshed += 1;
            out.push(vote);
        }
    }

    /// Prunes every part: Agave's `handle_new_root`.
    fn set_root(&mut self, block @ (root, _): BlockKey, out: &mut Effects<Effect>) {
        // These two read the new root's ancestors, so they run before the tree is pruned.
        for (slot, hash) in self.optimistic_verifier.verify(root, &self.progress) {
            self.metrics.abandoned += 1;
            out.push(Effect::Abandoned { slot, hash, root });
        }
        self.voting.set_root(block, self.progress.forks());

        self.progress.set_root(block);
        if self.commitment.set_root(root) {
            self.drop_unstaked_voters();
        }
        self.duplicates.set_root(root);
        self.mismatch
            .retain(|slot| slot > root && self.progress.forks().contains(slot));
        self.gossip_votes.retain(|_, slot| slot >= root);

        self.metrics.roots += 1;
        out.push(Effect::Root { slot: root });
    }

    fn set_epoch_stakes(&mut self, first_slot: Slot, stakes: &Arc<EpochStakes>) {
        if self.commitment.set_electorate(first_slot, stakes) {
            self.drop_unstaked_voters();
        }
    }

    /// Keeps the tables of latest votes from growing as validators come and go.
    fn drop_unstaked_voters(&mut self) {
        self.gossip_votes.retain(|voter, _| self.commitment.has_stake(voter));
        self.progress.retain_voters(|voter| self.commitment.has_stake(voter));
    }

    /// Borrows the detector together with the other parts that it reads.
    fn mismatch_with_evidence(&mut self) -> (&mut MismatchDetector, Evidence<'_>) {
        let evidence = Evidence {
            progress: &self.progress,
            commitment: &self.commitment,
            gossip_votes: &self.gossip_votes,
            vote_account: self.voting.vote_account(),
        };
        (&mut self.mismatch, evidence)
    }
}
