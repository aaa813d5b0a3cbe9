//! Notes what a voter does, and says in words when it leaves a fork or holds its vote back.

use super::report::abstention;
use std::sync::Arc;
use sundog_cheats::Timeline;
use sundog_queries::NodeId;
use sundog_telemetry::{Meter, Note, NoteKind, State, Totals, Vote, event::Code};
use sundog_tower::{Abstain, Decision, ForkChoice, Verdict};
use sundog_types::{Hash, Slot, vote::VoteOnWire};

/// Notes what a voter does. A full validator has one, and so has consensus when it is simulated alone.
#[derive(Default)]
pub struct VoteObserver {
    pub me: NodeId,
    /// The time that new notes get, in milliseconds since the Unix epoch.
    pub at: u64,
    /// For the owner to take.
    pub notes: Vec<Note>,
    /// Numbers the slots in the notes' text.
    pub(crate) timeline: Arc<Timeline>,
    voted: Option<(Slot, Hash)>,
    /// The kind of reason that was last told for not voting, since the last vote.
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

    /// Notes something.
    pub fn note(&mut self, what: NoteKind) {
        self.notes.push(Note {
            at: self.at,
            node: self.me,
            what,
        });
    }

    /// The node made a block.
    pub fn made(&mut self, slot: Slot, parent: Slot) {
        if slot > parent.next() {
            let skipped = slot.get() - parent.get() - 1;
            let [slot, parent] = [slot, parent].map(|slot| self.timeline.rpc_slot(slot));
            self.note(Code::SlotsSkipped.event(format!("built slot {slot} on {parent}, skipping {skipped}")));
        }
    }

    /// The node cast a vote, and knew these forks.
    pub fn voted(&mut self, vote: &VoteOnWire, choice: &ForkChoice, total_stake: u64) {
        let block = (Slot::new(vote.last_slot().unwrap_or_default()), vote.hash);
        let before = self.voted.replace(block);
        if before == Some(block) {
            return;
        }
        self.note(NoteKind::Vote(Vote::new(self.me, vote)));
        let abstained = self.abstains.take().is_some();
        let down_from = |block| {
            let known = |key| Some((key, choice.get(&key)?));
            std::iter::successors(known(block), move |(_, status)| known(status.parent?))
        };
        let left =
            before.filter(|before| before.0 > choice.root().0 && down_from(block).all(|(key, _)| key != *before));
        let old_fork: Vec<_> = left
            .into_iter()
            .flat_map(down_from)
            .map(|(key, _)| key)
            .chain([choice.root()])
            .collect();
        if let Some((left, _)) = left
            && let Some(((first, _), status)) = down_from(block).take_while(|(key, _)| !old_fork.contains(key)).last()
        {
            let percent = u128::from(status.stake_subtree) * 100 / u128::from(total_stake.max(1));
            let [left, first] = [left, first].map(|slot| self.timeline.rpc_slot(slot));
            self.note(Code::ForkSwitch.event(format!(
                "switched away from the fork of slot {left}: {percent} % voted for {first} or above"
            )));
        } else if abstained {
            self.note(Code::VotingResumed.event(format!("resumed voting at slot {}", self.timeline.rpc_slot(block.0))));
        }
    }

    /// The node has reached these slots, and last decided this.
    pub fn reached(&mut self, mut state: State, totals: Totals, decision: Option<&Decision>) {
        if let Some(
            decision @ Decision {
                vote: Verdict::Abstain(why),
                ..
            },
        ) = decision
            && let Some(hold) =
                abstention(decision, Slot::new(state.clock), &self.timeline).map(|obstacle| obstacle.hold())
        {
            if state.holds.is_empty() {
                state.holds.push(hold.clone());
            }
            if self.abstains.replace(why.name()) != Some(why.name()) {
                let is_switch = matches!(why, Abstain::Switch { .. });
                self.note(
                    if is_switch {
                        Code::SwitchThreshold
                    } else {
                        Code::Hold(hold.cause)
                    }
                    .event(hold.text),
                );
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
