//! Why a rule was broken, without the nodes, slots and stakes that shrinking changes.

use super::checker::{Blocker, Violation};
use std::{
    hash::{DefaultHasher, Hash as _, Hasher as _},
    mem::{Discriminant, discriminant},
};

/// What tells two failures of the same rule apart. It is only for comparing runs of one build.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// The kind of [`Violation`] that the invariant checker reported.
    Violation(Discriminant<Violation>),
    /// What kept the cluster from recovering.
    Stuck(Blocker),
    /// A hash of a message's wording, which identifies the assertion or check that failed.
    Message(u64),
}

impl Cause {
    /// The cause that a violation shows by itself. For a cluster that is stuck, [`Self::Stuck`] says more.
    #[must_use]
    pub(crate) fn of_violation(violation: &Violation) -> Self {
        match violation {
            Violation::Alpenglow { why, .. } => Self::of_message(why),
            _ => Self::Violation(discriminant(violation)),
        }
    }

    /// The cause of a failure that has only a message, such as a panic. Words with digits do not count, and neither do
    /// the details after the first clause.
    #[must_use]
    pub(crate) fn of_message(message: &str) -> Self {
        let first_clause = message.split([';', '\n']).next().unwrap_or_default();
        let mut hasher = DefaultHasher::new();
        for word in first_clause.split_whitespace() {
            if !word.contains(|character: char| character.is_ascii_digit()) {
                word.hash(&mut hasher);
            }
        }
        Self::Message(hasher.finish())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_types::Slot;

    #[test]
    fn a_cause_ignores_nodes_and_slots_but_not_the_check_that_failed() {
        let twice = |node, slot| {
            Cause::of_violation(&Violation::VotedTwice {
                node,
                slot: Slot::new(slot),
            })
        };
        let no_tower = Violation::NoTower {
            node: 1,
            voted: Slot::new(7),
            slots: Vec::new(),
        };
        assert_eq!(twice(1, 7), twice(0, 90));
        assert_ne!(twice(1, 7), Cause::of_violation(&no_tower));

        let cause = Cause::of_message("node-1 cast skip 7 and then finalize 7");
        assert_eq!(
            cause,
            Cause::of_message("node-0 cast skip 112 and then finalize 112; it had restarted")
        );
        assert_ne!(cause, Cause::of_message("node-1 cast skip 7 and then notarize 7"));
    }
}
