//! When this node and the others disagree: about what a block does, or about what was confirmed.
//!
//! Two bank hashes for one slot are either two versions of the block, which fetching the other one resolves, or two
//! results of the same block, which lasts until the faulty side replays it. Votes name the version by its block id, so
//! that the two can be told apart.

use super::Consensus;
use crate::commitment::Level;
use crate::ports::{Divergence, Effect};
use sundog_types::{Effects, Hash, Pubkey, Slot};

/// How many slots to wait for the votes for a block before more than a third for another result counts as final: the
/// two thirds that have this node's result may only be slower.
const SETTLING_SLOTS: u64 = 8;

/// Share of stake for another result above which too little is left to settle this node's result.
const HOPELESS: f64 = 0.48;

impl Consensus {
    /// The result that more than a third of the stake has for the very block that was executed here, if it differs from
    /// this node's. With `blind`, votes that name no block id count too.
    fn dissent(&self, slot: Slot, blind: bool) -> Option<Divergence> {
        let kept = self.forks.get(slot).filter(|kept| kept.block_id != Hash::default())?;
        let same = |id: Hash| id == kept.block_id || (blind && id == Hash::default());
        let (electorate, total) = (self.commitment.electorate(slot), self.commitment.total(slot));
        let others = self.commitment.versions(slot).filter(|hash| *hash != kept.hash);
        let dissents = others.map(|theirs| {
            // A leader's vote names no block id. It counts once another voter has its result for this version: if that is
            // false, both are faulty, and so less than a third together.
            let is_named = self.commitment.voters(slot, theirs).any(|(_, id)| id == kept.block_id);
            let leads = |voter| electorate.by_vote_account.get(voter).is_some_and(|stake| stake.node == kept.leader);
            let voters =
                self.commitment.voters(slot, theirs).filter(|(voter, id)| same(*id) || is_named && leads(*voter));
            let voters: Vec<Pubkey> =
                voters.map(|(voter, _)| *voter).filter(|voter| !self.has_retracted(voter, slot)).collect();
            let stake = voters.iter().map(|voter| electorate.of_vote_account(voter)).fold(0, u64::saturating_add);
            Divergence { slot, ours: kept.hash, theirs, stake, total, voters }
        });
        let most = dissents.max_by_key(|dissent| dissent.stake);
        most.filter(|most| u128::from(most.stake) * 3 > u128::from(total))
    }

    /// Whether others executed the block of `slot` with another result. If so, it is judged once votes have had time to
    /// arrive.
    pub(super) fn suspect(&mut self, slot: Slot) -> bool {
        let suspicious = self.dissent(slot, false).is_some();
        if suspicious {
            self.suspects.insert(slot);
        }
        suspicious
    }

    /// Whether a vote for another bank hash in `slot` is outdated. That is so if the voter has since voted for one of our
    /// bank hashes, or if it is our own vote from before a restart.
    fn has_retracted(&self, voter: &Pubkey, slot: Slot) -> bool {
        let agrees_since = self.newest_votes.get(voter).is_some_and(|(agreed, _)| *agreed > slot);
        (agrees_since || Some(*voter) == self.vote_account) && !self.quirks.ignores_retractions
    }

    /// Whether more than a third of the stake still has another bank hash.
    fn still_disputed(&self, found: &Divergence) -> bool {
        let electorate = self.commitment.electorate(found.slot.max(self.forks.root()));
        let retracted = found.voters.iter().filter(|voter| self.has_retracted(voter, found.slot));
        let left = retracted.map(|voter| electorate.of_vote_account(voter)).fold(found.stake, u64::saturating_sub);
        u128::from(left) * 3 > u128::from(found.total)
    }

    /// Stops voting while the others have another result for a block than this node. The fault may be theirs, so voting
    /// resumes once they agree with us.
    pub(super) fn judge(&mut self, out: &mut Effects<Effect>) {
        self.diverged = self.diverged.take().filter(|found| self.still_disputed(found));
        for slot in std::mem::take(&mut self.suspects) {
            let Some(dissent) = self.dissent(slot, false).filter(|_| self.diverged.is_none()) else {
                continue;
            };
            if self.commitment.level(slot, dissent.ours) >= Level::Duplicate {
                continue;
            }
            let had_time = self.forks.slots().next_back() >= Some(slot.saturating_add(SETTLING_SLOTS));
            if had_time || dissent.stake as f64 > dissent.total as f64 * HOPELESS {
                self.diverge(slot, out);
            } else {
                self.suspects.insert(slot);
            }
        }
    }

    /// Reports the first block with two results: everything built on it has two as well.
    fn diverge(&mut self, slot: Slot, out: &mut Effects<Effect>) {
        let below = self.forks.ancestors(slot).filter(|slot| *slot > self.forks.root());
        let first = below.filter_map(|slot| self.dissent(slot, true)).last();
        if let Some(found) = first.or_else(|| self.dissent(slot, false)) {
            self.diverged = Some(found.clone());
            out.push(Effect::Diverged(found));
        }
    }

    /// Reports confirmed blocks that a new root leaves behind. Must be called while the tree still holds the blocks
    /// below that root.
    pub(super) fn abandon(&mut self, root: Slot, out: &mut Effects<Effect>) {
        let above = self.optimistic.split_off(&(root.next(), Hash::default()));
        for (slot, hash) in std::mem::replace(&mut self.optimistic, above) {
            let on_chain = slot == root || self.forks.is_ancestor(slot, root);
            if slot > self.forks.root() && !(on_chain && self.key_of(slot) == Some((slot, hash))) {
                self.metrics.abandoned += 1;
                out.push(Effect::Abandoned { slot, hash, root });
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::consensus::ConsensusConfig;
    use crate::ports::{Block, Input, VoterState};
    use std::sync::Arc;
    use sundog_types::stakes::{EpochStakes, VoteStake};
    use sundog_types::{Machine as _, Now, sign};

    const NOW: Now = Now { mono_us: 0, unix_ms: 0 };

    fn hash(version: u8, slot: u64) -> Hash {
        let mut bytes = [version; 32];
        bytes[..8].copy_from_slice(&slot.to_le_bytes());
        Hash::new_from_array(bytes)
    }

    fn account(number: u8) -> Pubkey {
        Pubkey::new_from_array([number; 32])
    }

    /// However many blocks have another result elsewhere, only recent ones in the tree wait to be judged.
    #[test]
    fn suspects_are_no_more_than_the_slots_that_votes_are_waited_for() {
        let stakes = [40, 60];
        let voters = (1_u8..).zip(stakes).map(|(number, stake)| {
            (account(number), VoteStake { node: account(number), authorized_voter: account(number), stake })
        });
        let stakes = Arc::new(EpochStakes { by_vote_account: voters.collect() });
        let root = (Slot::ZERO, hash(0, 0));
        let signer = Arc::new(sign::Identity::new(solana_keypair::Keypair::new_from_array([7; 32])));
        let mut machine = Consensus::new(ConsensusConfig::default(), None, root, None, signer);
        let mut out = Vec::new();
        let mut most = 0;
        for slot in 1..=400 {
            let state = |(vote_account, vote): (&Pubkey, &VoteStake)| VoterState {
                vote_account: *vote_account,
                stake: vote.stake,
                lockouts: Vec::new(),
                root: None,
                last_timestamp: 0,
            };
            let block = Block {
                slot: Slot::new(slot),
                parent: Slot::new(slot - 1),
                parent_hash: hash(0, slot - 1),
                hash: hash(0, slot),
                block_id: hash(1, slot),
                leader: Default::default(),
                mine: false,
                votes: stakes.by_vote_account.iter().map(state).collect(),
                total_stake: 100,
                epoch_stakes: Arc::clone(&stakes),
            };
            machine.handle(NOW, Input::Frozen(block), &mut out);
            let (vote_account, slot) = (account(1), Slot::new(slot));
            let vote = Input::VoteSeen { vote_account, slot, hash: hash(9, slot.get()), block_id: hash(1, slot.get()) };
            machine.handle(NOW, vote, &mut out);
            most = most.max(machine.suspects.len() as u64);
            if slot.get() == SETTLING_SLOTS {
                assert_eq!(machine.diverged(), None, "the others may only be slower");
            }
        }
        assert_eq!(most, SETTLING_SLOTS);
        assert_eq!(machine.diverged(), Some(Slot::new(1)));
        assert!(machine.suspects.is_empty(), "once it is known, nothing more is suspected: {:?}", machine.suspects);
    }
}
