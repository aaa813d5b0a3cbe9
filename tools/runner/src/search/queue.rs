//! Orders the experiments, so that the time goes to different bugs.
//!
//! An *experiment* is one or two faults at one call site, and its *label* is the names of those faults.

use super::experiment::{Experiment, Priority};
use crate::report::findings::Verdict;
use std::collections::BTreeMap;

/// After this many equal results through the same library code, a fault's other sites go last.
const PREDICTABLE_RESULTS: usize = 2;

/// The coarse order of the experiments, earliest first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Round {
    /// No site has had this kind of fault yet.
    FirstOfKind,
    /// This kind of fault has been tried before, or it is a minor pair of faults.
    Repeat,
    /// The same fault has given the same result several times in the same library code.
    Predictable,
    /// A repeat that no shortcut helps, and that costs as much as dozens of the others.
    Costly,
}

/// The sort key of an experiment. The fields are compared in turn, and the lowest goes first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    round: Round,
    is_costly: bool,
    priority: Priority,
    times_taken: usize,
    is_on_read: bool,
}

/// Experiments with the same key are expected to give the same result.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct ResultKey {
    label: String,
    method: String,
    follows_send: bool,
    library: String,
}

impl ResultKey {
    fn of(experiment: &Experiment) -> Self {
        Self {
            label: experiment.label(),
            method: experiment.site.method.clone(),
            follows_send: experiment.follows_send,
            library: experiment.library.clone(),
        }
    }
}

/// The experiments that are still to run, and what the results so far say about their order. The planner's limit on
/// experiments bounds its collections.
#[derive(Default)]
pub(super) struct Queue {
    waiting: Vec<Experiment>,
    /// How many experiments with each label have been taken.
    taken: BTreeMap<String, usize>,
    /// How often each verdict has occurred. `None` is a pass.
    results: BTreeMap<ResultKey, BTreeMap<Option<Verdict>, usize>>,
}

impl Queue {
    pub(crate) fn extend(&mut self, experiments: Vec<Experiment>) {
        self.waiting.extend(experiments);
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    pub(crate) fn waiting(&self) -> &[Experiment] {
        &self.waiting
    }

    /// Requeues an experiment that got no result.
    pub(crate) fn put_back(&mut self, experiment: Experiment) {
        self.taken.entry(experiment.label()).and_modify(|count| *count -= 1);
        self.waiting.push(experiment);
    }

    /// Counts an experiment's verdict, so that experiments with a predictable result can go later.
    pub(crate) fn learn(&mut self, experiment: &Experiment, verdict: Option<Verdict>) {
        let counts = self.results.entry(ResultKey::of(experiment)).or_default();
        *counts.entry(verdict).or_default() += 1;
    }

    /// Removes the most promising experiment that `fits`, which may move it to one of its alternative tests.
    pub(crate) fn take(&mut self, fits: impl Fn(&Experiment) -> bool) -> Option<Experiment> {
        let mut order: Vec<usize> = (0..self.waiting.len()).collect();
        order.sort_by_cached_key(|index| self.rank(&self.waiting[*index]));

        // A fault's first try must have its best priority. If that does not fit, the fault waits for another run.
        let mut best_priorities = BTreeMap::new();
        let index = order.into_iter().find(|index| {
            let experiment = &self.waiting[*index];
            let best = *best_priorities.entry(experiment.label()).or_insert(experiment.priority);
            let is_due = experiment.priority == best || self.round(experiment) != Round::FirstOfKind;
            is_due && self.waiting[*index].fit(&fits)
        })?;

        let experiment = self.waiting.remove(index);
        *self.taken.entry(experiment.label()).or_default() += 1;
        Some(experiment)
    }

    fn times_taken(&self, experiment: &Experiment) -> usize {
        self.taken.get(&experiment.label()).copied().unwrap_or_default()
    }

    fn round(&self, experiment: &Experiment) -> Round {
        let is_minor_pair = experiment.faults.len() > 1 && experiment.priority >= Priority::Transport;
        let results = self.results.get(&ResultKey::of(experiment));
        if self.times_taken(experiment) == 0 && !is_minor_pair && !experiment.needs_real_time() {
            Round::FirstOfKind
        } else if experiment.is_costly() {
            Round::Costly
        } else if results.is_some_and(|results| results.values().any(|count| *count >= PREDICTABLE_RESULTS)) {
            Round::Predictable
        } else {
            Round::Repeat
        }
    }

    fn rank(&self, experiment: &Experiment) -> Rank {
        Rank {
            round: self.round(experiment),
            is_costly: experiment.is_costly(),
            priority: experiment.priority,
            times_taken: self.times_taken(experiment),
            is_on_read: !experiment.faults[0].trigger.is_first_send(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        samples::{polled, read, record, sent},
        search::planner::Planner,
        trial::Trial,
    };
    use serde_json::json;
    use std::{path::Path, sync::Arc};
    use sundog_gateway::{Commitment::Confirmed, Profile, Trigger};

    #[test]
    fn silence_is_cheap_and_among_the_first_five_faults() {
        let record = record(&[sent("a", true), polled("a"), read(3, Confirmed)], &[("a", 1)]);
        let mut calm = Trial {
            record,
            ..Trial::default()
        };
        let methods = ["sendTransaction", "signatureSubscribe", "getBalance"];
        for (event, method) in calm.record.events.iter_mut().zip(methods) {
            let origin = json!({"test": "t", "role": "product", "site": "pay.js:1", "call": "1"});
            event.origin = serde_json::from_value(origin).ok().map(Arc::new);
            event.position = Some(Trigger {
                transaction: 1,
                method: method.to_owned(),
                nth: 1,
            });
            event.method = method.to_owned();
        }
        for line in [
            json!({"event": "start", "test": "t"}),
            json!({"event": "end", "test": "t", "status": "passed"}),
        ] {
            calm.results.read(format!("{line}\n").as_bytes()).expect("in memory");
        }

        let profile = Profile::load("production", Path::new("")).expect("built in");
        let mut queue = Queue::default();
        queue.extend(Planner::new(&profile, true).plan(&calm, |_| true));
        let first = [(); 5].map(|()| queue.take(|next| !next.is_costly()).expect("planned").label());
        assert!(first.contains(&"silence".to_owned()), "{first:?}");
    }
}
