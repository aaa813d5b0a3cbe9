//! Chooses the experiments of a search without `--budget` or `--accept`.
//!
//! The choice depends only on the plan. If the clock made it, a fast machine would find bugs that a slow one passes.

use super::experiment::{Experiment, Priority};
use std::collections::BTreeMap;

/// How many experiments a minor fault gets.
const USUAL_MAX: usize = 8;
/// The same for one that needs real slots, or is similar to a better one.
const UNPROMISING_MAX: usize = 2;
/// The same for one that lasts half a minute.
const LENGTHY_MAX: usize = 1;

/// Removes and returns the experiments to leave out. Every essential one stays, and the best few of each minor fault.
pub(super) fn leave_out(experiments: &mut Vec<Experiment>) -> Vec<Experiment> {
    let mut minor: Vec<usize> = (0..experiments.len()).collect();
    minor.retain(|index| !experiments[*index].is_essential());
    // The plan's own order follows the timing of the calm run.
    minor.sort_by_key(|index| {
        let experiment = &experiments[*index];
        let is_on_read = !experiment.faults[0].trigger.is_first_send();
        (experiment.priority, is_on_read, &experiment.site, &experiment.entries)
    });

    let mut counts = BTreeMap::<String, usize>::new();
    let mut is_left_out = vec![false; experiments.len()];
    for index in minor {
        let count = counts.entry(experiments[index].label()).or_default();
        *count += 1;
        is_left_out[index] = *count > limit(&experiments[index]);
    }

    let mut is_left_out = is_left_out.into_iter();
    experiments
        .extract_if(.., |_| is_left_out.next() == Some(true))
        .collect()
}

fn limit(experiment: &Experiment) -> usize {
    if experiment.priority == Priority::Lengthy {
        LENGTHY_MAX
    } else if experiment.is_costly() || experiment.priority == Priority::Variant {
        UNPROMISING_MAX
    } else {
        USUAL_MAX
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::coverage::Site;

    /// Twenty sites, each with an essential fault and three minor ones.
    fn plan() -> Vec<Experiment> {
        let faults = [
            ("drop", Priority::LostTransaction),
            ("bad-gateway", Priority::Transport),
            ("congestion-20", Priority::ChainCondition),
            ("hang", Priority::Lengthy),
        ];
        let mut plan = Vec::new();
        for line in 10..30 {
            plan.extend(faults.map(|(fault, priority)| Experiment {
                priority,
                site: Site {
                    line: format!("pay.js:{line}"),
                    method: "sendTransaction".to_owned(),
                },
                faults: vec![format!("{fault}@sendTransaction:1").parse().expect(fault)],
                ..Experiment::default()
            }));
        }
        plan
    }

    fn kept(mut plan: Vec<Experiment>) -> Vec<(String, Site)> {
        let total = plan.len();
        assert_eq!(leave_out(&mut plan).len() + plan.len(), total);
        let mut kept = Vec::from_iter(plan.into_iter().map(|each| (each.label(), each.site)));
        kept.sort();
        kept
    }

    #[test]
    fn every_essential_fault_stays_and_a_few_of_each_minor_one() {
        let kept = kept(plan());
        let count = |fault: &str| kept.iter().filter(|(label, _)| label == fault).count();
        assert_eq!(["drop", "bad-gateway", "congestion", "hang"].map(count), [20, 8, 2, 1]);
    }

    #[test]
    fn the_choice_does_not_depend_on_the_order_of_the_plan() {
        assert_eq!(kept(plan()), kept(plan().into_iter().rev().collect()));
    }
}
