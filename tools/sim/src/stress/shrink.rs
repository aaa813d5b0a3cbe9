//! Removes the episodes that a failure does not need.

use super::{outcome::Finding, plan::Plan, run::run};

/// The indexes of the fewest episodes with which the plan still breaks the same rule for the same cause, found by leaving
/// out one at a time. `goes_on` is asked before each run.
#[must_use]
pub fn shrink(plan: &Plan, finding: &Finding, goes_on: &dyn Fn() -> bool) -> Vec<usize> {
    fewest(plan.episodes.len(), |kept| {
        goes_on()
            && run(&plan.with_episodes(kept))
                .violations
                .iter()
                .any(|found| found.is_like(finding))
    })
}

fn fewest(count: usize, mut fails: impl FnMut(&[usize]) -> bool) -> Vec<usize> {
    let mut kept = Vec::from_iter(0..count);
    // An episode may become needless only once another is gone.
    let mut has_shrunk = true;
    while std::mem::take(&mut has_shrunk) {
        for index in kept.clone().into_iter().rev() {
            let without = Vec::from_iter(kept.iter().copied().filter(|other| *other != index));
            if fails(&without) {
                kept = without;
                has_shrunk = true;
            }
        }
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        stress::Rule,
        votes::{Cause, checker::Blocker},
    };

    #[test]
    fn an_episode_stays_if_the_rule_would_break_for_another_cause_without_it() {
        let stuck = |blocker| Finding::new(Rule::Finality, String::new()).caused_by(Cause::Stuck(blocker));
        let finding = |kept: &[usize]| match (kept.contains(&1), kept.contains(&4)) {
            (true, true) => Some(stuck(Blocker::WrongParent)),
            (true, false) => Some(stuck(Blocker::ConfirmedDuplicate)),
            (false, _) => None,
        };
        let fails = |kept: &[usize]| finding(kept).is_some_and(|found| found.is_like(&stuck(Blocker::WrongParent)));
        assert_eq!(fewest(6, fails), [1, 4]);
    }
}
