//! Takes in blocks, marks and votes, each bounded and checked against what a bug or a dishonest node could do.

use super::{Consensus, MAX_MARKED_SLOTS};
use crate::commitment::{DUPLICATE, Level, exceeds};
use crate::consensus::kept::Kept;
use crate::fork_choice::BlockKey;
use crate::lockouts::Lockouts;
use crate::metrics::DropReason;
use crate::ports::{Block, Effect, VoterState};
use crate::switch::Switch;
use crate::tower::Tower;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use sundog_types::{Effects, Hash, Now, Pubkey, Slot, stakes::EpochStakes, vote::VoteOnWire};

/// How often newly seen votes lead to a new decision while the last vote's fork may not be left: any of them may
/// complete the missing switch proof.
const DECIDE_AGAIN: Duration = Duration::from_millis(100);

impl Consensus {
    pub(super) fn frozen(&mut self, now: Now, block: Block, out: &mut Effects<Effect>) {
        if let Err(why) = self.admit(&block) {
            return self.metrics.drop(why);
        }
        let key = (block.slot, block.hash);
        let parent = self.forks.get_mut(block.parent).expect("admitted");
        let parent_key = (block.parent, parent.hash);
        let parent_own = parent.newest_own;
        let kept = Kept::new(&block, parent, self.vote_account);
        parent.intervals = Vec::new();
        self.forks.insert(block.slot, block.parent, kept);
        self.choice.add(key, parent_key);
        let below = parent_own.filter(|own| *own > self.forks.root());
        self.metrics.blocks += 1;
        self.epoch(block.slot, &block.epoch_stakes);
        if self.duplicates.contains(&block.slot) {
            self.choice.mark_invalid(&key);
        }
        self.spread(now, &block, below);
        self.count_landed(&block, out);
        self.confirm_under(block.slot);
        self.weigh(key, out);
        if let Some(chosen) = self.commitment.settled(block.slot).filter(|hash| *hash != block.hash) {
            // The votes for that other version arrived before this block.
            self.weigh((block.slot, chosen), out);
        }
        if let Some(own) = block.votes.iter().find(|v| Some(v.vote_account) == self.vote_account) {
            self.own_vote(own);
        }
        self.note_roots(&block);
        self.settle(out);
        self.decide(now, out);
        self.refresh(now, out);
    }

    /// Sets whose votes count for slots from `first` on, and for how much.
    pub(super) fn epoch(&mut self, first: Slot, stakes: &Arc<EpochStakes>) {
        if self.commitment.set_electorate(first, stakes) {
            self.forget_unstaked();
        }
    }

    /// Removes the votes of voters that have no stake from the root on.
    pub(super) fn forget_unstaked(&mut self) {
        let Self { commitment, newest_votes, choice, .. } = self;
        newest_votes.retain(|voter, _| commitment.has_stake(voter));
        choice.retain_voters(|voter| commitment.has_stake(voter));
    }

    /// Watches the propagation of an own block, and counts the voters that voted for the block before it was executed
    /// here.
    fn spread(&mut self, now: Now, block: &Block, below: Option<Slot>) {
        let mut voters: Vec<Pubkey> = self.commitment.voters(block.slot, block.hash).map(|(voter, _)| *voter).collect();
        if !self.quirks.records_votes_before_replay {
            voters.iter().for_each(|voter| self.record_gossip_vote(*voter, (block.slot, block.hash)));
        }
        if block.mine {
            self.propagation.watch(now, block.slot, below);
            voters.extend(self.vote_account);
        }
        for voter in &voters {
            self.has_block(block.slot, voter);
        }
    }

    /// Notes that a voter has the block of `slot`, and so the own blocks below it. Returns whether that makes one
    /// propagated.
    fn has_block(&mut self, slot: Slot, voter: &Pubkey) -> bool {
        let Some(own) = self.newest_own(slot).filter(|own| self.propagation.lacking(*own).is_some()) else {
            return false;
        };
        self.propagation.support(own, voter, self.commitment.electorate(own));
        self.propagation.lacking(own).is_none()
    }

    pub(super) fn announced(&mut self, now: Now, node: Pubkey, slot: Slot, out: &mut Effects<Effect>) {
        if self.is_propagated(slot) {
            return;
        }
        let accounts = self.commitment.electorate(slot).by_vote_account.iter().filter(|(_, vote)| vote.node == node);
        let accounts: Vec<Pubkey> = accounts.map(|(account, _)| *account).collect();
        // Once that is enough, the remaining accounts do not matter.
        if accounts.iter().any(|account| self.has_block(slot, account)) {
            self.decide(now, out);
        }
    }

    /// Checks that a block may enter the tree; evicts a leaf if the tree is full.
    fn admit(&mut self, block: &Block) -> Result<(), DropReason> {
        if block.slot <= self.forks.root() {
            return Err(DropReason::BelowRoot);
        }
        if let Some(known) = self.forks.get(block.slot) {
            let same = known.hash == block.hash;
            return Err(if same { DropReason::Known } else { DropReason::OtherVersion });
        }
        let parent = self.forks.get(block.parent).filter(|parent| parent.hash == block.parent_hash);
        if parent.is_none() || block.parent >= block.slot {
            return Err(DropReason::UnknownParent);
        }
        if self.forks.len() < self.config.max_blocks {
            return Ok(());
        }
        let needed =
            [block.parent, self.choice.best_overall().0, self.reset.0, self.last_vote().unwrap_or(self.forks.root())];
        let mut leaves = self.forks.leaves().map(|(slot, _)| slot);
        let leaf = leaves.find(|slot| !needed.contains(slot)).ok_or(DropReason::TreeFull)?;
        drop(leaves);
        self.remove_leaf(leaf);
        self.metrics.evicted += 1;
        Ok(())
    }

    /// Removes a block that nothing is built on. If its parent becomes a tip, the parent takes over the lockouts of
    /// votes for itself and for older blocks: they bind whichever block they were seen in, and may be what allows a
    /// fork to be left.
    pub(super) fn remove_leaf(&mut self, leaf: Slot) {
        let parent_slot = self.forks.parent(leaf);
        let Some((mut kept, parent)) = self.forks.remove_leaf(leaf) else { return };
        self.choice.remove_leaf(&(leaf, kept.hash));
        if let Some(parent) = parent {
            kept.intervals.retain(|vote| Some(vote.start) <= parent_slot);
            parent.intervals = kept.intervals;
        }
    }

    /// Counts the newest vote of every account in the block: for the fork choice and as confirmation. Votes in a bank
    /// carry no hash; they were checked against the block's own ancestors.
    fn count_landed(&mut self, block: &Block, out: &mut Effects<Effect>) {
        let voters = || block.votes.iter().filter(|voter| voter.stake > 0);
        let newest = |voter: &VoterState| {
            let slot = Slot::new(voter.lockouts.last()?.0);
            Some((voter.vote_account, self.key_of(slot)?))
        };
        // The ancestors are walked once, not once per voter: the votes of voters that are offline lie deep.
        let mut votes: Vec<(Pubkey, BlockKey)> = voters().filter_map(newest).collect();
        let oldest = votes.iter().map(|(_, key)| key.0).min().unwrap_or(block.slot);
        let line: Vec<Slot> = self.forks.ancestors(block.slot).take_while(|slot| *slot >= oldest).collect();
        votes.retain(|(_, key)| line.binary_search_by(|slot| key.0.cmp(slot)).is_ok());
        let Self { choice, commitment, .. } = &mut *self;
        choice.vote(votes.iter().copied(), |voter, slot| commitment.electorate(slot).of_vote_account(voter));
        for (voter, key) in votes {
            self.has_block(key.0, &voter);
            if self.commitment.add_vote(voter, key, Hash::default()).is_ok() {
                self.weigh(key, out);
            }
        }
    }

    /// Takes over the account's tower if it holds unknown votes and the operator said to.
    pub(super) fn own_vote(&mut self, own: &VoterState) {
        if !self.promises.seen(&Lockouts::from_parts(&own.lockouts, own.root)) {
            return;
        }
        if self.pending.is_some() {
            self.unclaimed = Some(own.clone());
        } else {
            self.take_over(own);
        }
    }

    /// Replaces this node's tower with the account's if that one is newer. The shallow lockouts of the replaced tower
    /// are waited out.
    pub(super) fn take_over(&mut self, own: &VoterState) {
        let mut stack = Lockouts::from_parts(&own.lockouts, own.root);
        if stack.last_voted() <= self.tower.lockouts().last_voted() {
            return;
        }
        self.promises.wait_for(self.tower.lockouts());
        let floor = self.tower.lockouts().root().max(Some(self.forks.root()));
        stack.raise_root(floor.expect("the tree has a root"), |vote| self.root_fork.has(vote));
        self.durable_root = stack.root();
        let last_slot = stack.last_voted().unwrap_or_default();
        // Without its hash the vote cannot be resent, but it has landed, so it need not be.
        let last_vote = self.key_of(last_slot).map(|(_, hash)| VoteOnWire {
            vote_account: own.vote_account,
            slots: stack.to_parts(),
            root: stack.root().map(Slot::get),
            hash,
            block_id: Hash::default(),
            timestamp: Some(own.last_timestamp),
            switch: false,
        });
        let timestamp = own.last_timestamp.max(self.tower.last_timestamp());
        self.tower = Tower::restore(stack, last_vote, timestamp);
        self.metrics.adopted += 1;
    }

    pub(super) fn dead(&mut self, slot: Slot, out: &mut Effects<Effect>) {
        if self.forks.contains(slot) || !mark(&mut self.dead, slot) {
            return self.metrics.drop(DropReason::Known);
        }
        if let Some(hash) = self.commitment.settled(slot) {
            self.report_other_version((slot, hash), out);
        }
    }

    pub(super) fn duplicate(&mut self, now: Now, slot: Slot, out: &mut Effects<Effect>) {
        if !mark(&mut self.duplicates, slot) {
            return self.metrics.drop(DropReason::Known);
        }
        if let Some(key) = self.key_of(slot) {
            self.choice.mark_invalid(&key);
            self.decide(now, out);
        }
    }

    /// Keeps a vote as switch evidence. A vote for an unknown block proves nothing, so it must not replace an older one
    /// until that block is replayed.
    fn record_gossip_vote(&mut self, voter: Pubkey, key: BlockKey) {
        let newest = self.newest_votes.entry(voter).or_insert(key);
        *newest = key.max(*newest);
    }

    /// Acts on a vote that was seen outside of blocks and is counted.
    pub(super) fn heard(&mut self, now: Now, voter: Pubkey, key: BlockKey, out: &mut Effects<Effect>) {
        self.metrics.votes_heard += 1;
        if self.key_of(key.0) == Some(key) || self.quirks.records_votes_before_replay {
            self.record_gossip_vote(voter, key);
        }
        let spread = self.has_block(key.0, &voter);
        let again = self.decision.is_some_and(|(at, decision)| {
            matches!(decision.switch, Switch::Failed { .. }) && now.since(at) >= DECIDE_AGAIN
        });
        if self.weigh(key, out) || spread || again || !self.suspects.is_empty() {
            self.decide(now, out);
        }
    }

    /// Acts on a new vote for a block, or on the block itself: settles which version is the real one and whether it is
    /// confirmed. Returns whether the fork choice changed.
    pub(super) fn weigh(&mut self, key: BlockKey, out: &mut Effects<Effect>) -> bool {
        let (slot, hash) = key;
        let level = self.commitment.level(slot, hash);
        if level < Level::Propagated || slot <= self.forks.root() {
            return false;
        }
        let own = self.key_of(slot);
        let diverges = own.is_some_and(|own| own != key) && self.suspect(slot);
        if level == Level::Optimistic {
            mark(&mut self.optimistic, key);
        }
        if diverges || level < Level::Duplicate {
            return false;
        }
        if own != Some(key) {
            let is_chosen = self.commitment.settled(slot) == Some(hash);
            if is_chosen && (own.is_some() || self.dead.contains(&slot)) {
                self.report_other_version(key, out);
            }
            return false;
        }
        if level == Level::Optimistic && slot > self.confirmed {
            self.confirmed = slot;
            out.push(Effect::Confirmed { slot, hash });
        }
        // Once the block is confirmed, marking it again on every further vote would walk its whole subtree for nothing.
        !self.choice.is_confirmed(&key) && !self.choice.mark_valid(&key).is_empty()
    }

    /// Confirms the newest block under a tip that more than 52 % of the stake supports according to the tip's bank,
    /// whichever of its descendants each voter voted for (protocol/votes.md#duplicates). Voters that move up a fork one
    /// after another may never vote for the same slot, and without this a duplicate deep under all their votes would
    /// stay out of the fork choice.
    fn confirm_under(&mut self, tip: Slot) {
        let Some(kept) = self.forks.get(tip) else { return };
        let settled = kept.weights.keys().rfind(|slot| exceeds(kept.voted(**slot), kept.total, DUPLICATE));
        let bound = settled.and_then(|settled| self.forks.ancestors(tip).find(|slot| slot <= settled));
        // A bank drops expired votes. When blocks are rare, all votes may expire before the next block comes, and a
        // block that everybody built on would never be confirmed. So the newest landed vote of every voter counts here
        // too.
        let behind = |slot: &Slot| {
            self.key_of(*slot).is_some_and(|key| exceeds(self.choice.stake_behind(&key), kept.total, DUPLICATE))
        };
        let open = self.duplicates.range(bound.unwrap_or_default()..tip).rev();
        // Both go downwards, so the fork is walked once.
        let mut line = self.forks.ancestors(tip).peekable();
        let is_on_fork = |slot: &Slot| {
            while line.next_if(|ancestor| ancestor > slot).is_some() {}
            line.peek() == Some(slot)
        };
        let latest = open.copied().filter(is_on_fork).find(behind);
        let Some(key) = bound.max(latest).and_then(|slot| self.key_of(slot)) else { return };
        if !self.choice.is_confirmed(&key) {
            self.choice.mark_valid(&key);
        }
    }

    fn report_other_version(&mut self, (slot, hash): BlockKey, out: &mut Effects<Effect>) {
        if mark(&mut self.reported_versions, slot) {
            out.push(Effect::OtherVersion { slot, hash });
        }
    }
}

/// Remembers a slot or a block; `false` if it is already known. When full, the oldest is evicted.
fn mark<T: Ord>(marked: &mut BTreeSet<T>, new: T) -> bool {
    let new = marked.insert(new);
    if marked.len() > MAX_MARKED_SLOTS {
        marked.pop_first();
    }
    new
}
