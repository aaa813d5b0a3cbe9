//! Chooses the block from which a stopped cluster restarts.

use super::Survey;
use std::collections::{BTreeMap, BTreeSet};
use sundog_types::{Hash, Slot};

/// Percentage of the stake whose ledgers must hold the restart block: the restarted nodes wait for this much stake.
pub const HELD_PERCENT: u64 = 80;

/// One version of a slot's block.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Block {
    pub slot: Slot,
    /// The block id rather than the bank hash: the restart replays the block, which corrects a wrong bank hash.
    id: Option<Hash>,
}

/// A stopped node's blocks and last vote.
pub struct NodeLedger {
    pub survey: Survey,
    /// A root from genesis or from a snapshot has no block id.
    pub ids: BTreeMap<Slot, Hash>,
}

impl NodeLedger {
    fn blocks(&self) -> impl Iterator<Item = Block> {
        let slots = self.survey.blocks.keys().chain([&self.survey.root]);
        slots.map(|slot| Block { slot: *slot, id: self.ids.get(slot).copied() })
    }

    pub fn holds(&self, Block { slot, id }: Block) -> bool {
        let has_slot = slot == self.survey.root || self.survey.blocks.contains_key(&slot);
        has_slot && self.ids.get(&slot).is_none_or(|ours| Some(*ours) == id)
    }

    /// Whether its last vote is for this block or a descendant.
    fn supports(&self, block: Block) -> bool {
        let mut fork = std::iter::successors(self.survey.voted, |slot| self.survey.blocks.get(slot).copied());
        self.holds(block) && fork.find(|slot| *slot <= block.slot) == Some(block.slot)
    }
}

fn stake_of(ledgers: &[NodeLedger], counts: impl Fn(&NodeLedger) -> bool) -> u64 {
    ledgers.iter().filter(|ledger| counts(ledger)).map(|ledger| ledger.survey.stake).sum()
}

/// The blocks at which enough of the stake could restart, ascending.
pub fn possible(ledgers: &[NodeLedger]) -> Vec<Block> {
    let total = stake_of(ledgers, |_| true);
    let all: BTreeSet<Block> = ledgers.iter().flat_map(NodeLedger::blocks).collect();
    let held = |block: &Block| stake_of(ledgers, |ledger| ledger.holds(*block)) * 100 >= total * HELD_PERCENT;
    all.into_iter().filter(held).collect()
}

/// The newest block that the last votes of enough stake to confirm it support: no confirmed block is above it or on
/// another fork. If the votes are divided, the newest of the blocks with the most stake behind them.
pub fn newest(ledgers: &[NodeLedger], is_alpenglow: bool) -> Option<Block> {
    let total = stake_of(ledgers, |_| true);
    possible(ledgers).into_iter().max_by_key(|block| {
        let stake = stake_of(ledgers, |ledger| ledger.supports(*block));
        let enough = if is_alpenglow { stake * 5 >= total * 3 } else { stake * 3 > total * 2 };
        (enough, if enough { 0 } else { stake }, *block)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A ledger with root 10 that holds these blocks, as (slot, parent), and whose tower last voted for `voted`.
    fn survey(stake: u64, blocks: &[(u64, u64)], voted: u64) -> NodeLedger {
        let blocks = blocks.iter().map(|(slot, parent)| (Slot::new(*slot), Slot::new(*parent))).collect();
        let survey = Survey { stake, root: Slot::new(10), blocks, voted: Some(Slot::new(voted)) };
        NodeLedger { survey, ids: BTreeMap::new() }
    }

    fn newest(ledgers: &[NodeLedger]) -> Option<Slot> {
        super::newest(ledgers, false).map(|block| block.slot)
    }

    const CHAIN: [(u64, u64); 4] = [(11, 10), (12, 11), (13, 12), (14, 13)];

    #[test]
    fn the_newest_block_that_two_thirds_stand_behind_is_chosen() {
        let surveys = [survey(1_000, &CHAIN, 14), survey(600, &CHAIN, 13), survey(400, &CHAIN, 12)];
        assert_eq!(newest(&surveys), Some(Slot::new(13)), "80 % voted for 13 or above, half for 14");
    }

    #[test]
    fn under_alpenglow_three_fifths_finalize_a_block_so_it_is_kept() {
        let surveys = [survey(600, &CHAIN, 14), survey(400, &CHAIN, 11)];
        let chosen =
            [false, true].map(|is_alpenglow| super::newest(&surveys, is_alpenglow).map(|block| block.slot.get()));
        assert_eq!(chosen, [Some(11), Some(14)]);
    }

    #[test]
    fn a_block_beside_the_confirmed_ones_is_not_chosen_however_new() {
        let fork = [&CHAIN[..], &[(20, 11)]].concat();
        let surveys = [survey(1_000, &fork, 14), survey(600, &fork, 14), survey(400, &fork, 20)];
        assert_eq!(newest(&surveys), Some(Slot::new(14)));
    }

    #[test]
    fn divided_votes_go_back_to_where_they_parted() {
        let fork = [&CHAIN[..], &[(20, 11)]].concat();
        let surveys = [survey(1_000, &fork, 14), survey(600, &fork, 20), survey(400, &fork, 20)];
        assert_eq!(newest(&surveys), Some(Slot::new(11)));
    }

    #[test]
    fn a_fifth_of_the_stake_may_lack_the_block_and_more_may_not() {
        let surveys = [survey(1_000, &CHAIN, 14), survey(600, &CHAIN, 14), survey(400, &CHAIN[..1], 11)];
        assert_eq!(newest(&surveys), Some(Slot::new(14)));
        let surveys = [survey(1_000, &CHAIN, 14), survey(600, &CHAIN[..2], 12), survey(400, &CHAIN[..1], 11)];
        assert_eq!(newest(&surveys), Some(Slot::new(12)));
        assert!(possible(&surveys).iter().all(|block| block.slot != Slot::new(13)));
    }

    #[test]
    fn votes_for_two_versions_of_a_slot_do_not_add_up() {
        let with_version = |(stake, version)| NodeLedger {
            ids: [(Slot::new(14), Hash::new_from_array([version; 32]))].into(),
            ..survey(stake, &CHAIN, 14)
        };
        assert_eq!(newest(&[(1_000, 1), (600, 2), (400, 2)].map(with_version)), Some(Slot::new(13)));
        let ledgers = [(1_000, 1), (600, 1), (400, 2)].map(with_version);
        let block = super::newest(&ledgers, false).expect("80 % agree");
        assert_eq!((block.slot.get(), ledgers.map(|ledger| ledger.holds(block))), (14, [true, true, false]));
    }
}
