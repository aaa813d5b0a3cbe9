//! Alpenglow's state as RPC clients see it.

use crate::replay::bank_forks::BankForks;
use sundog_cheats::Timeline;
use sundog_runtime::Bank;
use sundog_types::{
    Hash, Slot,
    alpenglow::Vote,
    consensus_report::{BLOCKS_MAX, ForkBlock, ForksFacts, LastDecision, Round, TowerFacts},
    schedule::Leaders,
};
use sundog_votor::Votor;

/// A report has the votes of at most this many of the newest slots.
const ROUNDS_MAX: usize = 16;

/// A node's votes, certificates and blocks at one moment.
#[derive(Clone)]
pub(crate) struct AlpenglowReport {
    pub(crate) rounds: Vec<Round>,
    /// The newest replayed blocks, each with its parent and its bank hash.
    blocks: Vec<(Slot, Slot, Hash)>,
    left_out: usize,
    last_vote: Option<Vote>,
}

impl AlpenglowReport {
    pub(super) fn new(votor: &Votor, forks: &BankForks) -> Self {
        let mut newest = forks
            .iter()
            .rev()
            .map(|(slot, frozen)| (slot, frozen.bank.parent_slot(), frozen.bank.hash()));
        Self {
            rounds: votor.rounds().take(ROUNDS_MAX).collect(),
            blocks: newest.by_ref().take(BLOCKS_MAX).collect(),
            left_out: newest.count(),
            last_vote: votor.history().votes().next_back(),
        }
    }

    /// There is no tower, so this has only the root and the last vote.
    pub(crate) fn votes(&self, tip: Slot, root: Slot, timeline: &Timeline) -> TowerFacts {
        let tip = tip.get();
        let cast = self.last_vote.map(|vote| {
            format!(
                "its last vote is {} in slot {}",
                vote.name(),
                timeline.rpc_slot(vote.slot())
            )
        });
        let decision = LastDecision {
            heaviest: tip,
            verdict: "alpenglow".to_owned(),
            why: format!(
                "Alpenglow has no tower or lockouts; {}",
                cast.as_deref().unwrap_or("this node has not voted")
            ),
            builds_on: tip,
            builds_because: "notarized".to_owned(),
        };
        TowerFacts {
            root: Some(root.get()),
            decision: Some(decision),
            ..TowerFacts::default()
        }
    }

    pub(crate) fn forks(&self, tip: Slot, confirmed: Slot, finalized: &Bank, leaders: &Leaders) -> ForksFacts {
        let root = finalized.slot();
        let total_stake = finalized.current_epoch_stakes().total();
        let block = |&(slot, parent, hash): &(Slot, Slot, Hash)| {
            let notarized_per_mille = self
                .rounds
                .iter()
                .find(|round| round.slot == slot.get())
                .map_or(0, |round| round.notarize);
            let stake = (u128::from(total_stake) * u128::from(notarized_per_mille) / 1_000) as u64;
            ForkBlock {
                slot: slot.get(),
                bank_hash: hash.to_string(),
                parent: if slot > root { Some(parent.get()) } else { None },
                leader: leaders.leader(slot).map(|leader| leader.to_string()),
                stake_at: stake,
                stake_above: stake,
                voters: Vec::new(),
                valid: true,
                settled: slot <= confirmed,
            }
        };

        ForksFacts {
            root: root.get(),
            confirmed: confirmed.get(),
            finalized: root.get(),
            heaviest: tip.get(),
            own_vote: self.last_vote.map(|vote| vote.slot().get()),
            total_stake,
            blocks: self.blocks.iter().rev().map(block).collect(),
            left_out: self.left_out,
            tower_unreadable: None,
        }
    }
}
