//! Compares our decision with Agave's after every input of a history.
//!
//! The two must be equal, except where a [`Difference`] applies.

use super::node::Node;
use super::recording::{Event, History, Outcome, Refusal, Step};
use std::{collections::BTreeMap, time::Duration};
use sundog_tower::{Lockouts, switch::Switch};
use sundog_types::{Now, Slot};

/// After a failed switch check, gossip votes do not trigger another for this long.
const SWITCH_RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// What a comparison counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    History,
    DividedHistory,
    Restart,
    Input,
    /// An input that changed Agave's decision. The kinds from `Reset` to `FailedPropagation` count among these.
    Decision,
    Reset,
    ResetToLighterFork,
    FailedSwitchThreshold,
    LockedOut,
    FailedVoteThreshold,
    FailedPropagation,
    Vote,
    Switch,
    Excused(Difference),
}

/// The rows of protocol/differences.md#consensus that show without duplicate blocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Difference {
    VoteWaitsForSave,
    SwitchWaitsForRetry,
    RootFollowsSupermajority,
    ResetAfterStrayVote,
    RootIsPropagated,
    LandedVotesPropagate,
}

/// How often each kind occurred.
pub(crate) type Counts = BTreeMap<Kind, u64>;

/// Replays a history and adds it to the counts. Returns the first difference that is not documented.
pub(crate) fn compare(history: &History, counts: &mut Counts) -> Result<(), String> {
    let node = Node::new(history);
    let mut comparison = Comparison {
        node,
        agave: None,
        agave_root: Slot::ZERO,
        behind_since: None,
        counts,
    };
    for (number, step) in history.steps.iter().enumerate() {
        let result = match step {
            Step::Start { root, saved_vote } => {
                comparison.start(*root, *saved_vote);
                Ok(())
            }
            Step::Input { after, event, agave } => {
                let is_vote_next = matches!(history.steps.get(number + 1), Some(Step::Vote(_)));
                comparison.input(*after, event, *agave, is_vote_next)
            }
            Step::Vote(tower) => comparison.tower(tower),
        };
        result.map_err(|why| format!("seed {}, node {}, step {number}: {why}", history.seed, history.node))?;
    }

    comparison.count(Kind::History);
    if history.is_divided {
        comparison.count(Kind::DividedHistory);
    }
    Ok(())
}

struct Comparison<'a> {
    node: Node,
    /// Agave's latest decision in this run of the node.
    agave: Option<Outcome>,
    agave_root: Slot,
    /// When Agave counted a gossip vote toward a switch proof that we have not checked again yet.
    behind_since: Option<Now>,
    counts: &'a mut Counts,
}

impl Comparison<'_> {
    fn start(&mut self, root: Slot, saved_vote: Slot) {
        if self.agave.take().is_some() {
            self.count(Kind::Restart);
        }
        self.agave_root = root;
        self.behind_since = None;
        self.node.start(root, saved_vote);
    }

    fn input(
        &mut self,
        after: Duration,
        event: &Event,
        new: Option<Outcome>,
        is_vote_next: bool,
    ) -> Result<(), String> {
        let votes_heard = self.node.machine.metrics().votes_heard;
        let has_voted = self.node.deliver(after, event);
        let is_new_gossip = self.node.machine.metrics().votes_heard > votes_heard;

        self.count(Kind::Input);
        if let Some(outcome) = new {
            self.count_decision(outcome);
            self.agave = new;
        }

        // Until a block arrives, there is only the root to choose from.
        let Some(ours) = self.node.outcome() else { return Ok(()) };
        let agave = self.agave.expect("Agave decides after every input");
        let (expected, differences) = self.apply_differences(ours, agave, has_voted);
        if new.is_some() {
            differences
                .into_iter()
                .for_each(|difference| self.count(Kind::Excused(difference)));
        }

        if ours == expected {
            self.behind_since = None;
        } else if !self.is_waiting_to_retry(ours, expected, event, is_new_gossip) {
            return Err(format!("Agave decided {agave:?}, and we decided {ours:?}"));
        }

        // Later blocks hold the recorded votes, so the rest of the history would mean nothing.
        if has_voted != is_vote_next {
            return Err(format!(
                "Agave decided {agave:?}, but we no longer vote after the same input"
            ));
        }
        Ok(())
    }

    /// What we should have decided, given Agave's decision, and the documented differences that applied.
    fn apply_differences(&self, ours: Outcome, agave: Outcome, has_voted: bool) -> (Outcome, Vec<Difference>) {
        let (mut expected, mut differences) = (agave, Vec::new());
        let machine = &self.node.machine;

        if agave.reset.is_none() && matches!(agave.switch, Switch::Failed { .. }) {
            expected.reset = Some(agave.heaviest);
            differences.push(Difference::ResetAfterStrayVote);
        }

        // We decide no vote during a save, so only the heaviest block and the reset can be compared.
        if self.node.is_saving() && !has_voted {
            (expected.switch, expected.vote) = (ours.switch, ours.vote);
            differences.extend(agave.vote.is_ok().then_some(Difference::VoteWaitsForSave));
            return (expected, differences);
        }

        // Once the root has passed our last vote, we have no fork to leave.
        if agave.switch != Switch::SameFork && self.node.previous_vote <= machine.root() {
            (expected.switch, expected.reset) = (Switch::SameFork, Some(agave.heaviest));
            differences.push(Difference::RootFollowsSupermajority);
        }

        if self.lacks_pruned_lockouts(ours.switch, agave.switch) {
            if agave.switch == Switch::Proven {
                expected.reset = ours.reset;
                expected.vote = Err(agave.vote.err().map_or(Refusal::Switch, |why| why.min(Refusal::Switch)));
            }
            expected.switch = ours.switch;
            differences.push(Difference::RootFollowsSupermajority);
        }

        if agave.vote == Err(Refusal::Propagation)
            && let Some(leader_slot) = self.node.latest_leader_slot(agave.heaviest)
        {
            if leader_slot <= machine.root() {
                expected.vote = Ok(agave.heaviest);
                differences.push(Difference::RootIsPropagated);
            } else if self.node.landed_votes_show_propagation(leader_slot, agave.heaviest) {
                expected.vote = Ok(agave.heaviest);
                differences.push(Difference::LandedVotesPropagate);
            }
        }

        (expected, differences)
    }

    /// Whether the forks that only our higher root has pruned hold the stake that our switch check lacks.
    fn lacks_pruned_lockouts(&self, ours: Switch, agave: Switch) -> bool {
        let Switch::Failed { stake, total } = ours else {
            return false;
        };
        let at_most = || stake + self.node.stake_locked_on_pruned_forks(self.agave_root);
        match agave {
            Switch::Failed { stake: more, .. } => stake < more && more <= at_most(),
            Switch::Proven => at_most() * 100 > total * 38,
            _ => false,
        }
    }

    /// Whether Agave only has more stake for a switch proof, from gossip votes that need not have triggered our check.
    fn is_waiting_to_retry(&mut self, ours: Outcome, agave: Outcome, event: &Event, is_new_gossip: bool) -> bool {
        let is_behind = match (ours.switch, agave.switch) {
            (Switch::Failed { .. }, Switch::Proven) => ours.heaviest == agave.heaviest,
            (Switch::Failed { stake, .. }, Switch::Failed { stake: more, .. }) => {
                stake < more
                    && Outcome {
                        switch: agave.switch,
                        ..ours
                    } == agave
            }
            _ => false,
        };
        if !is_behind || matches!(event, Event::Block { .. } | Event::Saved) {
            return false;
        }

        let Some(since) = self.behind_since else {
            self.behind_since = Some(self.node.now);
            self.count(Kind::Excused(Difference::SwitchWaitsForRetry));
            return is_new_gossip;
        };
        !is_new_gossip || self.node.now.since(since) < SWITCH_RETRY_INTERVAL
    }

    /// Compares the towers after a vote.
    fn tower(&mut self, agave: &Lockouts) -> Result<(), String> {
        self.count(Kind::Vote);
        if self.agave.is_some_and(|agave| agave.switch == Switch::Proven) {
            self.count(Kind::Switch);
        }

        self.agave_root = agave.root().expect("Agave's tower always has a root");
        let mut expected = agave.clone();
        if self.agave_root < self.node.supermajority_root {
            expected.raise_root(self.node.supermajority_root, |_| true);
            self.count(Kind::Excused(Difference::RootFollowsSupermajority));
        }

        let ours = self.node.machine.tower().lockouts();
        if *ours == expected {
            Ok(())
        } else {
            Err(format!("Agave's tower is {agave:?}, and ours is {ours:?}"))
        }
    }

    fn count_decision(&mut self, agave: Outcome) {
        self.count(Kind::Decision);
        match agave.vote {
            Ok(_) | Err(Refusal::NotNewer | Refusal::Switch) => {}
            Err(Refusal::LockedOut) => self.count(Kind::LockedOut),
            Err(Refusal::Threshold { .. }) => self.count(Kind::FailedVoteThreshold),
            Err(Refusal::Propagation) => self.count(Kind::FailedPropagation),
        }
        if matches!(agave.switch, Switch::Failed { .. }) {
            self.count(Kind::FailedSwitchThreshold);
        }

        if agave.reset.is_some() && agave.reset != self.agave.and_then(|before| before.reset) {
            self.count(Kind::Reset);
            if agave.reset != Some(agave.heaviest) {
                self.count(Kind::ResetToLighterFork);
            }
        }
    }

    fn count(&mut self, kind: Kind) {
        *self.counts.entry(kind).or_default() += 1;
    }
}
