//! What a chaos search prints at its end.

use std::{cmp::Reverse, collections::BTreeMap};
use sundog_reports::queries::text::counted;
use sundog_sim::{
    search::{MarkCounts, Outcome, Search, Sums},
    votes::checker::HaltCause,
};

/// The results of all seeds.
#[derive(serde::Serialize)]
pub(super) struct Summary<'a> {
    #[serde(flatten)]
    sums: Sums,
    halted: u64,
    halted_by_cause: &'a BTreeMap<HaltCause, u64>,
    halted_over_a_third: u64,
    slow: u64,
    branches: BTreeMap<String, bool>,
    paths: usize,
    marks: &'a MarkCounts,
    /// Runs in which a rule was broken.
    broken: u64,
    first: Option<&'a Outcome>,
}

impl<'a> Summary<'a> {
    pub(super) fn new(search: &'a Search, broken: u64, first: Option<&'a Outcome>) -> Self {
        Self {
            sums: search.sums,
            halted: search.halted,
            halted_by_cause: &search.halted_by_cause,
            halted_over_a_third: search.halted_over_a_third,
            slow: search.slow,
            branches: search.coverage.branches(),
            marks: &search.marks,
            paths: search.coverage.paths(),
            broken,
            first,
        }
    }

    pub(super) fn text(&self, lists_missed_branches: bool) -> String {
        let Sums {
            seeds,
            slots,
            votes,
            variations,
            ..
        } = self.sums;
        let mut lines = vec![[counted(seeds, "seed"), counted(slots, "slot"), counted(votes, "vote")].join("  ")];

        if self.slow > 0 {
            let slow = counted(self.slow, "seed");
            lines.push(format!(
                "{slow} recovered late, because earlier votes held validators on their forks"
            ));
        }
        lines.extend(self.halts());

        // Decisions are recorded under Tower BFT only.
        if self.paths > 0 {
            lines.extend(self.coverage(lists_missed_branches));
        }
        if variations > 0 {
            let runs = counted(variations, "extra run");
            lines.push(format!("{runs} repeated the most unusual seeds with different timing"));
        }

        lines.push(counted(self.broken, "violation"));
        lines.join("\n")
    }

    fn halts(&self) -> Vec<String> {
        if self.halted == 0 {
            return vec!["no seed halted".to_owned()];
        }
        let halted = counted(self.halted, "seed");
        let mut lines = vec![format!(
            "{halted} halted after a validator misbehaved, as the protocol permits:"
        )];

        let mut causes = Vec::from_iter(self.halted_by_cause);
        causes.sort_by_key(|(_, seeds)| Reverse(**seeds));
        let mut uncounted = self.halted;
        for (cause, seeds) in causes {
            lines.push(format!("{seeds:>6}  {cause}"));
            lines.push(format!("        {}", example_of(*cause)));
            uncounted = uncounted.saturating_sub(*seeds);
        }
        if uncounted > 0 {
            lines.push(format!(
                "{uncounted:>6}  were resumed from a file that does not list their causes"
            ));
        }

        if self.halted_over_a_third > 0 {
            lines.push(format!(
                "in {} of those, over a third of the stake misbehaved, which is more than Tower BFT tolerates",
                self.halted_over_a_third
            ));
        }
        lines
    }

    fn coverage(&self, lists_missed_branches: bool) -> Vec<String> {
        let missed = self.branches.iter().filter(|(_, is_reached)| !**is_reached);
        let missed: Vec<&str> = missed.map(|(name, _)| name.as_str()).collect();
        let all = self.branches.len();
        let reached = all - missed.len();

        let mut lines = vec![format!(
            "validators reached {reached} of the {all} cases in the fork choice and voting rules"
        )];
        if lists_missed_branches && !missed.is_empty() {
            lines.push(format!("not reached: {}", missed.join(" ")));
        }
        lines
    }
}

/// Points to the library scenario that shows a halt.
pub(super) fn example_of(cause: HaltCause) -> String {
    format!("for a small example, run `sundog scenario run {}`", cause.scenario())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_alpenglow_halt_points_to_its_scenario() {
        assert!(example_of(HaltCause::Deadlock).ends_with("`sundog scenario run halts/offline-tiebreaker`"));
    }

    #[test]
    fn the_most_common_cause_comes_first_and_the_counts_add_up_after_a_resume() {
        let mut search = Search::default();
        search.halted = 10;
        search.halted_by_cause = [(HaltCause::Divided, 2), (HaltCause::Versions, 5)].into();

        let text = Summary::new(&search, 0, None).text(false);
        let lines: Vec<&str> = text.lines().map(str::trim).collect();
        assert!(lines[1].starts_with("10 seeds halted"), "{text}");
        assert_eq!(lines[2], format!("5  {}", HaltCause::Versions));
        assert!(
            lines[3].ends_with("`sundog scenario run halts/duplicate-block`"),
            "{text}"
        );
        assert_eq!(lines[4], format!("2  {}", HaltCause::Divided));
        assert_eq!(
            lines[6..],
            [
                "3  were resumed from a file that does not list their causes",
                "0 violations"
            ]
        );
    }
}
