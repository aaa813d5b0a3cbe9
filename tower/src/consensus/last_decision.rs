//! The latest outcome of vote selection: `last_reset` and the heaviest fork failures in Agave's replay loop.
//!
//! Selection runs after most inputs and usually repeats itself, so the node only hears about changes.

use super::{progress_map::ProgressMap, select::Selection};
use crate::{Abstain, Decision, Effect, Metrics, Verdict, fork_choice::BlockKey, switch::Switch};
use std::time::Duration;
use sundog_types::{Effects, Now, Slot};

/// Any gossip vote may complete a failed switch proof, but the check visits every fork, so we limit its rate.
const SWITCH_RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// What we last decided and reported.
pub(super) struct LastDecision {
    decision: Option<(Now, Decision)>,
    reset_block: BlockKey,
    /// The slot and the [`Abstain::name`] that were last reported.
    abstained: Option<(Slot, &'static str)>,
}

impl LastDecision {
    pub(super) fn new(root: BlockKey) -> Self {
        Self {
            decision: None,
            reset_block: root,
            abstained: None,
        }
    }

    pub(super) fn get(&self) -> Option<&Decision> {
        self.decision.as_ref().map(|(_, decision)| decision)
    }

    pub(super) fn reset_block(&self) -> BlockKey {
        self.reset_block
    }

    pub(super) fn is_switch_retry_due(&self, now: Now) -> bool {
        let Some((decided_at, decision)) = &self.decision else {
            return false;
        };
        matches!(decision.switch, Switch::Failed { .. }) && now.since(*decided_at) >= SWITCH_RETRY_INTERVAL
    }

    /// Stores a decision, and reports a new block to build on or a new reason not to vote.
    pub(super) fn update(&mut self, now: Now, selection: &Selection, metrics: &mut Metrics, out: &mut Effects<Effect>) {
        let Selection {
            decision, candidate, ..
        } = *selection;
        self.decision = Some((now, decision));

        if self.reset_block != decision.build_on {
            self.reset_block = decision.build_on;
            metrics.resets[decision.reset] += 1;
            out.push(Effect::Reset {
                slot: decision.build_on.0,
            });
        }

        let why = match decision.vote {
            Verdict::Vote(_) | Verdict::Saving | Verdict::Nothing => return,
            // Having already voted for the heaviest block is the normal state between two slots.
            Verdict::Abstain(Abstain::NotNewer { .. }) => return,
            Verdict::Abstain(why) => why,
        };
        let abstained = Some((candidate, why.name()));
        if self.abstained != abstained {
            self.abstained = abstained;
            *metrics.abstained.entry(why.name()).or_default() += 1;
            out.push(Effect::Abstained { slot: candidate, why });
        }
    }

    pub(super) fn check_invariants(&self, progress: &ProgressMap) {
        let in_tree = progress.key_of(self.reset_block.0);
        assert_eq!(
            in_tree,
            Some(self.reset_block),
            "tower: the block to build on must be in the tree"
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Reset;
    use crate::consensus::samples::{T0, key, slot};

    #[test]
    fn a_failed_switch_is_reported_once_and_retried_after_an_interval() {
        let mut last = LastDecision::new(key(0));
        let mut out = Vec::new();
        let why = |stake| Abstain::Switch { stake, total: 100 };
        for stake in [10, 20] {
            let decision = Decision {
                best: key(9),
                switch: Switch::Failed { stake, total: 100 },
                vote: Verdict::Abstain(why(stake)),
                build_on: key(3),
                reset: Reset::OwnFork,
            };
            let selection = Selection {
                decision,
                candidate: slot(9),
                is_super_refresh: false,
            };
            last.update(T0, &selection, &mut Metrics::default(), &mut out);
        }

        assert_eq!(
            out,
            [
                Effect::Reset { slot: slot(3) },
                Effect::Abstained {
                    slot: slot(9),
                    why: why(10)
                }
            ]
        );
        assert!(!last.is_switch_retry_due(T0));
        assert!(last.is_switch_retry_due(T0.after(SWITCH_RETRY_INTERVAL)));
    }
}
