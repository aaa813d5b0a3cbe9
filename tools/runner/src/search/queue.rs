//! Orders the experiments, so that the time goes to different bugs.

use super::experiment::{Experiment, Priority};
use crate::report::{coverage::Site, findings::Verdict};
use std::collections::{BTreeMap, BTreeSet};

/// After this many equal results through the same library code, a fault's other sites go last.
const LESSON_RESULTS: usize = 2;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Round {
    /// Its site has a finding that is to be accepted, and the entry should have all the faults that lead to that.
    Related,
    /// No site has had this kind of fault yet.
    Debut,
    Repeat,
    /// Its result can be foreseen.
    Foreseen,
    /// A repeat that no shortcut helps, and that costs as much as dozens of the others.
    Costly,
}

/// The faults, the method that they hit, its place in its call, and the library code.
type Lesson = (String, String, bool, String);

fn lesson_of(experiment: &Experiment) -> Lesson {
    (
        experiment.label(),
        experiment.site.method.clone(),
        experiment.follows_send,
        experiment.library.clone(),
    )
}

/// The planner's limit bounds its collections.
#[derive(Default)]
pub(super) struct Queue {
    waiting: Vec<Experiment>,
    /// How often each kind of fault has been taken.
    taken: BTreeMap<String, usize>,
    results: BTreeMap<Lesson, BTreeMap<Option<Verdict>, usize>>,
    favored: BTreeSet<Site>,
}

impl Queue {
    pub(crate) fn extend(&mut self, experiments: Vec<Experiment>) {
        self.waiting.extend(experiments);
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Returns an experiment that got no result.
    pub(crate) fn put_back(&mut self, experiment: Experiment) {
        self.taken.entry(experiment.label()).and_modify(|count| *count -= 1);
        self.waiting.push(experiment);
    }

    /// Puts a site's other faults first, apart from the slow ones.
    pub(crate) fn favor(&mut self, site: &Site) {
        self.favored.insert(site.clone());
    }

    pub(crate) fn learn(&mut self, experiment: &Experiment, verdict: Option<Verdict>) {
        *self
            .results
            .entry(lesson_of(experiment))
            .or_default()
            .entry(verdict)
            .or_default() += 1;
    }

    /// Removes the most promising experiment that fits. A kind's debut is kept for its likeliest site.
    pub(crate) fn take(&mut self, fits: impl Fn(&Experiment) -> bool) -> Option<Experiment> {
        let mut order = Vec::from_iter(0..self.waiting.len());
        order.sort_by_cached_key(|index| self.rank(&self.waiting[*index]));

        let mut likeliest = BTreeMap::new();
        let index = order.into_iter().find(|index| {
            let experiment = &self.waiting[*index];
            let best = *likeliest.entry(experiment.label()).or_insert(experiment.priority);
            let is_due = experiment.priority == best || self.round(experiment) != Round::Debut;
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
        let results = self.results.get(&lesson_of(experiment));
        if self.favored.contains(&experiment.site) && !experiment.is_costly() {
            Round::Related
        } else if self.times_taken(experiment) == 0 && !is_minor_pair && !experiment.needs_real_time() {
            Round::Debut
        } else if experiment.is_costly() {
            Round::Costly
        } else if results.is_some_and(|results| results.values().any(|count| *count >= LESSON_RESULTS)) {
            Round::Foreseen
        } else {
            Round::Repeat
        }
    }

    fn rank(&self, experiment: &Experiment) -> (Round, bool, Priority, usize, bool) {
        let is_on_read = !experiment.faults[0].trigger.is_first_send();
        (
            self.round(experiment),
            experiment.is_costly(),
            experiment.priority,
            self.times_taken(experiment),
            is_on_read,
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        samples::{asked, read, record, sent},
        search::planner::Planner,
        trial::Trial,
    };
    use serde_json::json;
    use std::{path::Path, sync::Arc};
    use sundog_gateway::{Commitment::Confirmed, Profile, Trigger};

    #[test]
    fn a_lost_notification_is_among_the_first_five_faults_and_is_not_put_off_as_costly() {
        let record = record(&[sent("a", true), asked("a"), read(3, Confirmed)], &[("a", 1)]);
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
