//! The tower and the fork choice, as RPC clients and the log see them.

pub(crate) use sundog_tower::Divergence;

use crate::{consensus::obstacle::Obstacle, replay::bank_forks::BankForks};
use std::sync::Arc;
use sundog_cheats::Timeline;
use sundog_reports::telemetry::Cause;
use sundog_runtime::Bank;
use sundog_tower::{Abstain, Consensus, Decision, ForkChoice, Tower, Verdict};
use sundog_types::{
    Hash, Pubkey, Slot,
    compact::CompactSort,
    consensus_report::{Abstention, BLOCKS_MAX, ForkBlock, ForksFacts, LastDecision, TowerFacts, TowerVote},
    schedule::Leaders,
};

/// The longest lockout that is worth waiting for. Those made without a supermajority last at most half as long.
const LOCKOUT_SLOTS_MAX: u64 = 1_024;

#[derive(Clone)]
pub(crate) struct TowerReport {
    tower: Tower,
    pub(crate) choice: ForkChoice,
    pub(crate) decision: Option<Decision>,
    abstained: Option<(Slot, Abstain)>,
    /// The bank of the heaviest block, which shows which of our votes have landed.
    heaviest: Option<Arc<Bank>>,
    confirmed: Slot,
}

impl TowerReport {
    pub(super) fn new(
        tower: &Consensus,
        abstained: Option<(Slot, Abstain)>,
        forks: &BankForks,
        confirmed: Slot,
    ) -> Self {
        let choice = tower.fork_choice().clone();
        let heaviest = forks
            .get(choice.best_overall().0)
            .map(|frozen| Arc::clone(&frozen.bank));
        Self {
            tower: tower.tower().clone(),
            choice,
            decision: tower.decision().copied(),
            abstained,
            heaviest,
            confirmed,
        }
    }

    pub(crate) fn votes(&self, account: Option<Pubkey>, timeline: &Timeline) -> TowerFacts {
        let mut accounts = self.heaviest.iter().flat_map(|bank| bank.vote_accounts());
        let ours = accounts.find(|known| Some(known.pubkey) == account);
        TowerFacts {
            landed: ours.and_then(|ours| ours.lockouts.last().map(|(slot, _)| *slot)),
            decision: self.decision.as_ref().map(|decision| last_decision(decision, timeline)),
            abstained: self.abstained.map(|(slot, why)| Abstention {
                slot: slot.get(),
                reason: why.name().to_owned(),
                why: reason(&why, timeline),
            }),
            ..votes_of(&self.tower)
        }
    }

    pub(crate) fn forks(&self, finalized: &Bank, leaders: &Leaders) -> ForksFacts {
        let (blocks, left_out) = fork_blocks(&self.choice, leaders);
        ForksFacts {
            root: self.choice.root().0.get(),
            confirmed: self.confirmed.get(),
            finalized: finalized.slot().get(),
            heaviest: self.choice.best_overall().0.get(),
            own_vote: self.tower.lockouts().last_voted().map(Slot::get),
            total_stake: finalized.current_epoch_stakes().total(),
            blocks,
            left_out,
            tower_unreadable: None,
        }
    }
}

/// The blocks of a tree with the stake behind each, the newest [`BLOCKS_MAX`], and how many are left out.
#[must_use]
pub fn fork_blocks(choice: &ForkChoice, leaders: &Leaders) -> (Vec<ForkBlock>, usize) {
    let left_out = choice.len().saturating_sub(BLOCKS_MAX);
    let mut known: Vec<_> = choice.iter().collect();
    known.drain(..left_out);
    let mut blocks: Vec<ForkBlock> = known
        .iter()
        .map(|((slot, hash), status)| ForkBlock {
            slot: slot.get(),
            bank_hash: hash.to_string(),
            parent: status.parent.map(|(parent, _)| parent.get()),
            leader: leaders.leader(*slot).map(|leader| leader.to_string()),
            stake_at: status.stake_at,
            stake_above: status.stake_subtree,
            voters: Vec::new(),
            valid: status.is_candidate(),
            settled: status.duplicate_confirmed,
        })
        .collect();

    for (voter, voted, _) in choice.latest_votes() {
        if let Ok(index) = known.binary_search_by_key(&voted, |(key, _)| *key) {
            blocks[index].voters.push(voter.to_string());
        }
    }
    for block in &mut blocks {
        block.voters.compact_sort();
    }
    (blocks, left_out)
}

/// The fields of [`TowerFacts`] that need only the tower: its root, its lockouts and its last vote.
#[must_use]
pub fn votes_of(tower: &Tower) -> TowerFacts {
    let vote = |lockout: &sundog_tower::Lockout| TowerVote {
        slot: lockout.slot.get(),
        confirmation_count: lockout.confirmations,
        expires: lockout.last_locked_out().get(),
    };
    let hash = tower
        .last_vote()
        .map(|vote| vote.hash)
        .filter(|hash| *hash != Hash::default());
    TowerFacts {
        root: tower.lockouts().root().map(Slot::get),
        votes: tower.lockouts().votes().iter().map(vote).collect(),
        voted_hash: hash.map(|hash| hash.to_string()),
        voted_at: tower.last_timestamp(),
        ..TowerFacts::default()
    }
}

fn last_decision(decision: &Decision, timeline: &Timeline) -> LastDecision {
    let (verdict, why) = match &decision.vote {
        Verdict::Nothing => (
            "nothing",
            "there is no block above the root to vote for, or no stake to vote with".into(),
        ),
        Verdict::Saving => ("saving", "the previous vote is being written to disk".into()),
        Verdict::Vote(slot) => ("vote", format!("voted for {}", timeline.rpc_slot(*slot))),
        Verdict::Abstain(Abstain::NotNewer { last }) => (
            "not_newer",
            format!("voted for {}, waiting for a newer block", timeline.rpc_slot(*last)),
        ),
        Verdict::Abstain(why) => (why.name(), reason(why, timeline)),
    };
    LastDecision {
        heaviest: decision.best.0.get(),
        verdict: verdict.to_owned(),
        why,
        builds_on: decision.build_on.0.get(),
        builds_because: decision.reset.name().to_owned(),
    }
}

/// Why the tower refused to vote for the heaviest block, as of the slot `clock`.
pub(super) fn abstention(decision: &Decision, clock: Slot, timeline: &Timeline) -> Option<Obstacle> {
    let Verdict::Abstain(why) = decision.vote else {
        return None;
    };
    let best = decision.best.0;
    let cause = match why {
        Abstain::NotNewer { last } if last == best => return None,
        Abstain::NotNewer { last: until } | Abstain::LockedOut { until, .. } | Abstain::Waiting { until } => {
            // An expired lockout still blocks the vote if nobody builds on the heaviest fork.
            let expires = (clock..=clock.saturating_add(LOCKOUT_SLOTS_MAX)).contains(&until);
            if expires { Cause::Lockout } else { Cause::SplitVotes }
        }
        Abstain::Switch { .. } => Cause::SplitVotes,
        Abstain::Threshold { .. } => Cause::VoteThreshold,
        Abstain::Rollback { .. } => Cause::DuplicateBlock,
        Abstain::Propagation { .. } => Cause::Propagation,
        Abstain::Listening | Abstain::Reexecuting => Cause::Starting,
        Abstain::Forgotten { .. } => Cause::LostTower,
        Abstain::Diverged { .. } => Cause::BankHashMismatch,
    };
    Some(Obstacle::to_vote_for(
        timeline.rpc_slot(best),
        cause,
        reason(&why, timeline),
    ))
}

/// Explains an abstention to the operator.
fn reason(why: &Abstain, timeline: &Timeline) -> String {
    let number = |slot| timeline.rpc_slot(slot);
    let share = |stake: u64, total: u64| 100.0 * stake as f64 / total.max(1) as f64;
    match *why {
        Abstain::NotNewer { last } => format!("it is not newer than the last vote, {}", number(last)),
        Abstain::LockedOut { by, until } => {
            format!(
                "the vote for {by} is locked out until {until}, and this block does not descend from {by}",
                by = number(by),
                until = number(until)
            )
        }
        Abstain::Threshold { slot, stake, total } => {
            format!(
                "it fails the vote threshold: only {:.1} % of the stake is still locked out on {} on this fork, \
                 and two thirds are needed",
                share(stake, total),
                number(slot)
            )
        }
        Abstain::Switch { stake, total } => format!(
            "it is on a different fork from the last vote, and only {:.1} % of the stake is locked out on other forks; \
             the switch threshold is more than 38 %",
            share(stake, total)
        ),
        Abstain::Rollback { duplicate } => {
            format!(
                "it would roll back past the duplicate block {}, which the last vote builds on",
                number(duplicate)
            )
        }
        Abstain::Propagation { own, stake, total } => format!(
            "it builds on our block {}, which has propagated to only {:.1} % of the stake; a third is needed",
            number(own),
            share(stake, total)
        ),
        Abstain::Listening => {
            "there is no tower file, and the node is checking for votes from an earlier run".to_owned()
        }
        Abstain::Reexecuting => "blocks from before the restart are still being replayed".to_owned(),
        Abstain::Forgotten { last } => format!(
            "our vote for {} is not in the tower: the tower file is missing or stale (see the log for what to do)",
            number(last)
        ),
        Abstain::Waiting { until } => format!("votes from an earlier run may be locked out until {}", number(until)),
        Abstain::Diverged { slot } => {
            format!(
                "more than a third of the stake has a different bank hash for {} (see the log for both)",
                number(slot)
            )
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_tower::Reset;

    const PAGE: &str = include_str!("../../../../../docs/reference/diagnosis.md");

    /// The index of a reason in [`every_reason`].
    fn index(why: &Abstain) -> usize {
        match why {
            Abstain::NotNewer { .. } => 0,
            Abstain::LockedOut { .. } => 1,
            Abstain::Threshold { .. } => 2,
            Abstain::Switch { .. } => 3,
            Abstain::Rollback { .. } => 4,
            Abstain::Propagation { .. } => 5,
            Abstain::Waiting { .. } => 6,
            Abstain::Diverged { .. } => 7,
            Abstain::Listening => 8,
            Abstain::Forgotten { .. } => 9,
            Abstain::Reexecuting => 10,
        }
    }

    fn every_reason() -> [Abstain; 11] {
        let [last, by, until, slot] = [1, 2, 3, 4].map(Slot::new);
        let stake = 381;
        let total = 1_000;
        [
            Abstain::NotNewer { last },
            Abstain::LockedOut { by, until },
            Abstain::Threshold { slot, stake, total },
            Abstain::Switch { stake, total },
            Abstain::Rollback { duplicate: slot },
            Abstain::Propagation {
                own: slot,
                stake,
                total,
            },
            Abstain::Waiting { until },
            Abstain::Diverged { slot },
            Abstain::Listening,
            Abstain::Forgotten { last },
            Abstain::Reexecuting,
        ]
    }

    #[test]
    fn every_abstention_reason_shows_its_facts_and_is_documented() {
        for (number, why) in every_reason().iter().enumerate() {
            assert_eq!(index(why), number, "each kind once");
            assert!(
                PAGE.contains(&format!("`{}`", why.name())),
                "docs/reference/diagnosis.md lacks {}",
                why.name()
            );
        }
        let text = every_reason().map(|why| reason(&why, &Timeline::default()));
        assert_eq!(
            text[1],
            "the vote for 2 is locked out until 3, and this block does not descend from 2"
        );
        assert!(
            text[2].contains("threshold: only 38.1 % of the stake is still locked out on 4 on this fork"),
            "{}",
            text[2]
        );
        assert!(
            text[3].contains("only 38.1 % of the stake is locked out on other forks"),
            "{}",
            text[3]
        );
        assert!(text[9].contains("our vote for 1 is not in the tower"), "{}", text[9]);
    }

    #[test]
    fn after_time_travel_every_slot_in_a_reason_has_its_rpc_number() {
        let jump = (None::<u64>, 0_u64, vec![(0_u64, 7_770_u64)]);
        let traveled: Timeline = bincode::deserialize(&bincode::serialize(&jump).unwrap()).unwrap();
        for why in every_reason() {
            let text = reason(&why, &traveled);
            assert!(
                !text.split([' ', ',']).any(|word| ["1", "2", "3", "4"].contains(&word)),
                "{text}"
            );
            assert_eq!(text.replace("777", ""), reason(&why, &Timeline::default()));
        }
    }

    #[test]
    fn every_reset_reason_is_documented() {
        for name in Reset::ALL.iter().map(|reset| reset.name()) {
            assert!(
                PAGE.contains(&format!("`{name}`")),
                "docs/reference/diagnosis.md lacks {name}"
            );
        }
    }

    #[test]
    fn the_fork_report_lists_the_newest_blocks_with_their_voters() {
        let key = |slot: u64| (Slot::new(slot), Hash::new_from_array([slot as u8; 32]));
        let last = BLOCKS_MAX as u64 + 2;
        let mut choice = ForkChoice::new(key(0));
        for slot in 1..=last {
            assert!(choice.add(key(slot), key(slot - 1)));
        }
        let [one, other] = [7, 8].map(|byte| Pubkey::new_from_array([byte; 32]));
        choice.vote([(one, key(last)), (other, key(last - 1))], |_, _| 10);
        let (blocks, left_out) = fork_blocks(&choice, &Leaders::new(Default::default()));
        assert_eq!((blocks.len(), left_out, blocks[0].slot), (BLOCKS_MAX, 3, 3));
        let [below, top] = &blocks[blocks.len() - 2..] else {
            panic!("two")
        };
        assert_eq!(
            (below.stake_at, below.stake_above, top.stake_at, top.stake_above),
            (10, 20, 10, 10)
        );
        assert_eq!(
            (&below.voters, &top.voters),
            (&vec![other.to_string()], &vec![one.to_string()])
        );
        assert_eq!((top.parent, top.valid), (Some(last - 1), true));
    }
}
