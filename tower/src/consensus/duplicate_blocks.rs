//! Blocks that lost: this node's version of a slot is thrown away with all that was built on it, because the cluster
//! chose another one.

use super::{Consensus, Purged};
use crate::metrics::DropReason;
use crate::ports::Effect;
use std::collections::{BTreeMap, BTreeSet};
use sundog_types::{Effects, Hash, Now, Slot};

impl Consensus {
    /// Removes this node's version of `slot` and everything built on it. If the last vote's block goes with it, its
    /// known ancestors are remembered; the promise itself stays in the tower.
    pub(super) fn forgotten(&mut self, now: Now, (slot, proven): (Slot, bool), out: &mut Effects<Effect>) {
        self.dead.remove(&slot);
        // The replacement may be wrong as well.
        self.reported_versions.remove(&slot);
        if !self.forks.contains(slot) {
            return self.metrics.drop(DropReason::Known);
        }
        let under = |other: &Slot| *other == slot || self.forks.is_ancestor(slot, *other);
        let gone: BTreeSet<Slot> = self.forks.slots().filter(under).collect();
        if let Some(last) = self.last_vote_key().map(|key| key.0).filter(|last| gone.contains(last)) {
            let under = self.forks.ancestors(slot).collect();
            self.purged = Some(Purged { slot: last, under, duplicate: slot, proven });
        } else if let Some(purged) = self.purged.as_mut().filter(|purged| purged.under.contains(&slot)) {
            purged.under.retain(|under| *under < slot);
            (purged.duplicate, purged.proven) = (slot, purged.proven || proven);
        }
        for &gone in gone.iter().rev() {
            self.remove_leaf(gone);
        }
        self.propagation.retain(|own| !gone.contains(&own));
        self.suspects.retain(|suspect| !gone.contains(suspect));
        self.decide(now, out);
    }

    /// The version of a slot's block that more than 52 % of the stake voted for: its bank hash, and the block id that
    /// votes of more than a third of the stake named with it, so that at least one honest node did.
    #[must_use]
    pub fn chosen_version(&self, slot: Slot) -> Option<(Hash, Option<Hash>)> {
        let hash = self.commitment.settled(slot)?;
        let mut votes = BTreeMap::<Hash, u64>::new();
        for (voter, block_id) in self.commitment.voters(slot, hash).filter(|(_, id)| *id != Hash::default()) {
            let stake = votes.entry(block_id).or_default();
            *stake = stake.saturating_add(self.commitment.electorate(slot).of_vote_account(voter));
        }
        let most = votes.into_iter().max_by_key(|(_, stake)| *stake);
        let enough = |stake: u64| u128::from(stake) * 3 > u128::from(self.commitment.total(slot));
        Some((hash, most.filter(|(_, stake)| enough(*stake)).map(|(id, _)| id)))
    }

    /// The block ids in the votes for another bank hash than ours in `slot`. A leader's own vote has the default id.
    pub fn rival_votes(&self, slot: Slot) -> impl Iterator<Item = Hash> {
        let is_rival = move |hash: &Hash| self.key_of(slot).is_some_and(|(_, ours)| ours != *hash);
        let rivals = self.commitment.versions(slot).filter(is_rival);
        rivals.flat_map(move |hash| self.commitment.voters(slot, hash).map(|(_, block_id)| block_id))
    }

    /// The newest slot that has a chosen version, whether or not that block is here.
    #[must_use]
    pub fn newest_chosen(&self) -> Option<Slot> {
        self.commitment.newest_settled()
    }

    /// The newest descendant of a slot's block that is the chosen version of its own slot.
    #[must_use]
    pub fn newest_chosen_on(&self, slot: Slot) -> Option<Slot> {
        let is_chosen =
            |above: &Slot| self.key_of(*above).is_some_and(|key| self.commitment.settled(*above) == Some(key.1));
        let above = self.forks.slots().rev().take_while(|above| *above > slot);
        above.filter(is_chosen).find(|above| self.forks.is_ancestor(slot, *above))
    }
}
