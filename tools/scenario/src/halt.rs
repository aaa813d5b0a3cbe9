//! Whether a scenario may end with a halted cluster.

use crate::{Broken, Operation, RECOVERS, Report, Rule, Scenario, Verdict, rule::Fact};

/// The cluster still confirms and finalizes blocks when the run ends.
pub const NO_HALT: &str = "no halt";

impl Scenario {
    /// Whether the file allows a halt, or asserts after its last action that voting or confirmation has stopped.
    pub(crate) fn expects_halt(&self) -> bool {
        let last_action = self
            .steps
            .iter()
            .rposition(|step| step.verb().is_some() || step.operation().is_some_and(changes_nodes))
            .unwrap_or_default();
        let expected = self.steps[last_action..].iter().flat_map(|step| &step.expect);
        let is_stall = |rule: &Rule| {
            rule.is_denied
                && matches!(
                    rule.fact,
                    Fact::Stirs(_) | Fact::Advances(_) | Fact::NewBlock(_) | Fact::Votes
                )
        };
        self.rules.allow_halt || expected.chain(&self.rules.end).any(is_stall)
    }
}

const fn changes_nodes(operation: &Operation) -> bool {
    !operation.is_remote()
        && !matches!(
            operation,
            Operation::Logs { .. } | Operation::Save { .. } | Operation::Client { .. }
        )
}

impl Broken {
    /// The cluster halted instead of recovering, and the file does not allow that.
    #[must_use]
    pub fn halted(why: &str) -> Self {
        Self::new(
            RECOVERS,
            format!("the cluster halted: {why}; if you expect that, set `allow-halt = true` in [rules]"),
        )
    }
}

impl Report {
    /// Records a halt that the file allows: [`NO_HALT`] neither held nor fails the run.
    pub fn note_allowed_halt(&mut self) {
        self.note(NO_HALT, Verdict::Unchecked);
    }

    /// Whether the cluster halted and the file allows that.
    #[must_use]
    pub fn has_allowed_halt(&self) -> bool {
        self.rules
            .iter()
            .any(|check| check.rule == NO_HALT && check.verdict == Verdict::Unchecked)
    }
}

#[cfg(test)]
mod tests {
    use crate::Scenario;

    #[test]
    fn allow_halt_is_off_by_default_and_survives_a_round_trip() {
        for (line, allowed) in [("", false), ("allow-halt = false", false), ("allow-halt = true", true)] {
            let scenario: Scenario = format!("slots = 9\n[rules]\n{line}").parse().unwrap();
            assert_eq!(scenario.rules.allow_halt, allowed);
            assert_eq!(scenario.to_string().contains("halt"), allowed);
            assert_eq!(scenario.to_string().parse(), Ok(scenario));
        }
    }
}
