//! Alpenglow's state as readers see it.

use crate::{Node, View};
use sundog_types::{
    Hash, Slot,
    alpenglow::Vote,
    consensus_report::{BLOCKS_MAX, ForkBlock, ForksFacts, LastDecision, Round, TowerFacts},
};

/// The most slots whose votes a view has, the newest.
const ROUNDS_MAX: usize = 16;

/// A node's votes, certificates and blocks at one moment.
#[derive(Clone)]
pub(crate) struct Report {
    rounds: Vec<Round>,
    /// The newest replayed blocks, each with its parent and its bank hash.
    blocks: Vec<(Slot, Slot, Hash)>,
    left_out: usize,
    last_vote: Option<Vote>,
}

impl Report {
    pub(super) fn of(node: &Node) -> Self {
        let mut newest =
            node.slots.iter().rev().map(|(slot, frozen)| (slot, frozen.bank.parent_slot(), frozen.bank.hash()));
        Self {
            rounds: node.alpenglow.votor.rounds().take(ROUNDS_MAX).collect(),
            blocks: newest.by_ref().take(BLOCKS_MAX).collect(),
            left_out: newest.count(),
            last_vote: node.alpenglow.votor.history().votes().next_back(),
        }
    }

    /// There is no tower, so this has only the root and the last vote.
    pub(crate) fn votes(&self, view: &View) -> TowerFacts {
        let tip = view.processed.slot().get();
        let cast = self.last_vote.map(|vote| format!("its last vote is {} in slot {}", vote.name(), vote.slot()));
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
            identity: view.vote_view.identity.to_string(),
            vote_account: view.vote_view.account.map(|account| account.to_string()),
            root: Some(view.root.get()),
            decision: Some(decision),
            ..TowerFacts::default()
        }
    }

    pub(crate) fn forks(&self, view: &View) -> ForksFacts {
        let root = view.finalized.slot();
        let total_stake = view.finalized.current_epoch_stakes().total();
        let block = |&(slot, parent, hash): &(Slot, Slot, Hash)| {
            let notarized = self.rounds.iter().find(|round| round.slot == slot.get()).map_or(0, |round| round.notarize);
            let stake = (u128::from(total_stake) * u128::from(notarized) / 1_000) as u64;
            ForkBlock {
                slot: slot.get(),
                bank_hash: hash.to_string(),
                parent: (slot > root).then_some(parent.get()),
                leader: view.leaders.leader(slot).map(|leader| leader.to_string()),
                stake_at: stake,
                stake_above: stake,
                voters: Vec::new(),
                valid: true,
                settled: slot <= view.confirmed.slot(),
            }
        };
        ForksFacts {
            root: root.get(),
            confirmed: view.confirmed.slot().get(),
            finalized: root.get(),
            heaviest: view.processed.slot().get(),
            own_vote: self.last_vote.map(|vote| vote.slot().get()),
            total_stake,
            blocks: self.blocks.iter().rev().map(block).collect(),
            left_out: self.left_out,
            tower_unreadable: None,
        }
    }
}

impl View {
    /// Under Alpenglow, how far the votes on recent slots have come, the newest first.
    #[must_use]
    pub fn rounds(&self) -> &[Round] {
        self.vote_view.alpenglow.as_ref().map_or(&[], |report| &report.rounds)
    }
}
