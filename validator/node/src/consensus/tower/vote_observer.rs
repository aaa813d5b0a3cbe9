//! Turns a voter's blocks, votes, fork switches and abstentions into telemetry notes.

use super::report::abstention;
use std::sync::Arc;
use sundog_cheats::Timeline;
use sundog_reports::{
    queries::NodeId,
    telemetry::{Meter, Note, NoteKind, State, Totals, Vote, event::Code},
};
use sundog_tower::{Abstain, Decision, ForkChoice, Verdict};
use sundog_types::{Hash, Slot, vote::VoteOnWire};

/// Records telemetry notes about one voter. Both a full validator and the consensus-only simulation use it.
#[derive(Default)]
pub struct VoteObserver {
    pub me: NodeId,
    /// The time that new notes get, in milliseconds since the Unix epoch.
    pub at: u64,
    /// The notes so far, which the owner drains.
    pub notes: Vec<Note>,
    /// Numbers the slots in the notes' text.
    pub(crate) timeline: Arc<Timeline>,
    voted: Option<(Slot, Hash)>,
    /// The name of the last abstention reason that was noted since the last vote.
    abstains: Option<&'static str>,
    state: Option<State>,
    meter: Meter,
}

impl VoteObserver {
    /// An observer of this node's votes.
    #[must_use]
    pub fn new(me: NodeId) -> Self {
        Self { me, ..Self::default() }
    }

    /// Adds a note with the current time.
    pub fn note(&mut self, what: NoteKind) {
        self.notes.push(Note {
            at: self.at,
            node: self.me,
            what,
        });
    }

    /// Notes the slots that our block skipped, if any.
    pub fn made(&mut self, slot: Slot, parent: Slot) {
        if slot > parent.next() {
            let skipped = slot.get() - parent.get() - 1;
            let slot = self.timeline.rpc_slot(slot);
            let parent = self.timeline.rpc_slot(parent);
            self.note(Code::SlotsSkipped.event(format!("built slot {slot} on {parent}, skipping {skipped}")));
        }
    }

    /// Notes our vote, and whether it switches forks or ends an abstention.
    pub fn voted(&mut self, vote: &VoteOnWire, choice: &ForkChoice, total_stake: u64) {
        let block = (Slot::new(vote.last_slot().unwrap_or_default()), vote.hash);
        let before = self.voted.replace(block);
        if before == Some(block) {
            return;
        }
        self.note(NoteKind::Vote(Vote::new(self.me, vote)));
        let abstained = self.abstains.take().is_some();

        // We switched forks if the previous vote is above the root and is not an ancestor of this one.
        let ancestry = |block| {
            let known = |key| Some((key, choice.get(&key)?));
            std::iter::successors(known(block), move |(_, status)| known(status.parent?))
        };
        let left_vote =
            before.filter(|before| before.0 > choice.root().0 && ancestry(block).all(|(key, _)| key != *before));
        let old_fork: Vec<_> = left_vote
            .into_iter()
            .flat_map(ancestry)
            .map(|(key, _)| key)
            .chain([choice.root()])
            .collect();

        // `first` is the lowest block of the new fork that the old fork does not share.
        if let Some((left, _)) = left_vote
            && let Some(((first, _), status)) = ancestry(block).take_while(|(key, _)| !old_fork.contains(key)).last()
        {
            let percent = u128::from(status.stake_subtree) * 100 / u128::from(total_stake.max(1));
            let left = self.timeline.rpc_slot(left);
            let first = self.timeline.rpc_slot(first);
            self.note(Code::ForkSwitch.event(format!(
                "switched away from the fork of slot {left}: {percent} % voted for {first} or above"
            )));
        } else if abstained {
            self.note(Code::VotingResumed.event(format!("resumed voting at slot {}", self.timeline.rpc_slot(block.0))));
        }
    }

    /// Notes changes in the node's state and pace, and a new reason to abstain.
    pub fn reached(&mut self, mut state: State, totals: Totals, decision: Option<&Decision>) {
        if let Some(decision) = decision
            && let Verdict::Abstain(why) = &decision.vote
            && let Some(obstacle) = abstention(decision, Slot::new(state.clock), &self.timeline)
        {
            let hold = obstacle.diagnosis();
            if state.holds.is_empty() {
                state.holds.push(hold.clone());
            }
            if self.abstains.replace(why.name()) != Some(why.name()) {
                let is_switch = matches!(why, Abstain::Switch { .. });
                let code = if is_switch {
                    Code::SwitchThreshold
                } else {
                    Code::Hold(hold.cause)
                };
                self.note(code.event(hold.text));
            }
        }

        if let Some(pace) = self.meter.note(self.at, &state, totals) {
            self.note(NoteKind::Pace(pace));
        }
        if self.state.as_ref() != Some(&state) {
            self.note(NoteKind::State(state.clone()));
            self.state = Some(state);
        }
    }
}
