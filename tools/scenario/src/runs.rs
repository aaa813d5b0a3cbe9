//! What the runs of the user's command have printed, and how they ended.

use crate::{
    CommandEvent, Rule,
    rule::{Fact, Finding, RunFact},
};
use std::collections::{BTreeMap, BTreeSet};

/// A run that exits by itself with a failure breaks this, unless one of the file's rules expects that.
pub(crate) const NO_COMMAND_FAILS: &str = "no command fails";
/// The most lines of output in a report. Rules still see those that follow.
const LOGGED_LINES_MAX: usize = 10_000;

/// The latest run under one name.
#[derive(Default)]
struct Run {
    /// `Some(None)` once a signal has ended it.
    exit: Option<Option<i32>>,
    is_stopped: bool,
    /// The slot in which its `for` stops it.
    stop_at: Option<u64>,
    /// Those of the rules' phrases that it has printed.
    printed: BTreeSet<String>,
    last_line: Option<String>,
}

/// All runs of a scenario. It has at most one entry for each step.
#[derive(Default)]
pub(crate) struct Runs {
    runs: BTreeMap<String, Run>,
    /// The rules about runs, each with its run's name and whether it is negated.
    rules: Vec<(String, RunFact, bool)>,
    logged_lines: usize,
}

/// What to do about an event.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Reaction {
    pub log: Option<String>,
    /// Why [`NO_COMMAND_FAILS`] is broken.
    pub failure: Option<String>,
}

impl Runs {
    /// No runs yet. It will watch for what these rules ask about.
    pub(crate) fn new<'a>(rules: impl Iterator<Item = &'a Rule>) -> Self {
        let about_run = |rule: &Rule| match &rule.fact {
            Fact::Run(name, fact) => Some((name.clone(), fact.clone(), rule.is_denied)),
            _ => None,
        };
        Self {
            rules: rules.filter_map(about_run).collect(),
            ..Self::default()
        }
    }

    /// Begins a run, which replaces an earlier one of that name.
    pub(crate) fn note_start(&mut self, name: &str, stop_at: Option<u64>) {
        self.runs.insert(
            name.to_owned(),
            Run {
                stop_at,
                ..Run::default()
            },
        );
    }

    /// Notes that a run is being stopped. Returns whether it had to be told.
    pub(crate) fn note_stop(&mut self, name: &str) -> bool {
        let Some(run) = self.runs.get_mut(name).filter(|run| run.exit.is_none()) else {
            return false;
        };
        !std::mem::replace(&mut run.is_stopped, true)
    }

    /// Whether it has started and not exited.
    pub(crate) fn is_running(&self, name: &str) -> bool {
        self.runs.get(name).is_some_and(|run| run.exit.is_none())
    }

    /// The names of the runs that have not exited.
    pub(crate) fn running(&self) -> Vec<String> {
        self.runs.keys().filter(|name| self.is_running(name)).cloned().collect()
    }

    /// The runs that are to be stopped at some slot, each with that slot.
    pub(crate) fn timed(&self) -> Vec<(String, u64)> {
        let timed = |name: String| Some((name.clone(), self.runs[&name].stop_at?));
        self.running().into_iter().filter_map(timed).collect()
    }

    /// Records a line or an exit.
    pub(crate) fn take(&mut self, name: &str, event: CommandEvent) -> Reaction {
        match event {
            CommandEvent::Printed(line) => Reaction {
                log: self.take_line(name, line),
                failure: None,
            },
            CommandEvent::Exited(status) => self.take_exit(name, status),
        }
    }

    fn take_line(&mut self, name: &str, line: String) -> Option<String> {
        let run = self.runs.get_mut(name)?;
        let plain = Vec::from_iter(line.split_whitespace()).join(" ");
        for (_, fact, _) in self.rules.iter().filter(|(about, ..)| about == name) {
            if let RunFact::Prints(phrase) = fact
                && plain.contains(phrase)
            {
                run.printed.insert(phrase.clone());
            }
        }
        if !plain.is_empty() {
            run.last_line = Some(plain);
        }

        self.logged_lines += 1;
        match self.logged_lines.saturating_sub(LOGGED_LINES_MAX) {
            0 => Some(format!("{name} | {line}")),
            1 => Some(format!(
                "further output is left out after {LOGGED_LINES_MAX} lines; rules still see it"
            )),
            _ => None,
        }
    }

    fn take_exit(&mut self, name: &str, status: Option<i32>) -> Reaction {
        let Some(run) = self.runs.get_mut(name) else {
            return Reaction::default();
        };
        run.exit = Some(status);

        let run = &self.runs[name];
        let expects_it = |(about, fact, is_denied): &(String, RunFact, bool)| {
            about == name && matches!(fact, RunFact::Exits(_) | RunFact::Fails) && run.meets(fact) != *is_denied
        };
        let is_failure = status != Some(0) && !run.is_stopped && !self.rules.iter().any(expects_it);
        Reaction {
            log: Some(format!("{name} {}", run.state())),
            failure: is_failure.then(|| run.finding(name)),
        }
    }

    /// Why a rule about a run says nothing now.
    pub(crate) fn missing_evidence(&self, name: &str, fact: &RunFact, is_denied: bool) -> Option<&'static str> {
        match self.runs.get(name) {
            None => Some("the command has not been started"),
            Some(run) if run.is_stopped && *fact == RunFact::Running && !is_denied => Some("the command was stopped"),
            Some(_) => None,
        }
    }

    /// Whether a fact about a run is true now.
    pub(crate) fn find(&self, name: &str, fact: &RunFact) -> Finding {
        self.runs
            .get(name)
            .map_or((false, format!("{name} has not started")), |run| {
                (run.meets(fact), run.finding(name))
            })
    }
}

impl Run {
    fn meets(&self, fact: &RunFact) -> bool {
        match fact {
            RunFact::Running => self.exit.is_none(),
            RunFact::Exits(status) => self.exit == Some(Some(*status)),
            RunFact::Fails => self.exit.is_some_and(|status| status != Some(0)) && !self.is_stopped,
            RunFact::Prints(phrase) => self.printed.contains(phrase),
        }
    }

    fn state(&self) -> String {
        match self.exit {
            None => "is running".to_owned(),
            Some(Some(status)) => format!("exited with status {status}"),
            Some(None) if self.is_stopped => "was stopped".to_owned(),
            Some(None) => "was ended by a signal".to_owned(),
        }
    }

    fn finding(&self, name: &str) -> String {
        let output = self
            .last_line
            .as_ref()
            .map_or("has printed nothing".to_owned(), |line| format!("last printed: {line}"));
        format!("{name} {}, and {output}", self.state())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn started(rules: &[&str]) -> Runs {
        let rules = Vec::from_iter(rules.iter().map(|rule| rule.parse::<Rule>().unwrap()));
        let mut runs = Runs::new(rules.iter());
        runs.note_start("app", None);
        runs
    }

    fn print(runs: &mut Runs, line: &str) -> Option<String> {
        runs.take("app", CommandEvent::Printed(line.to_owned())).log
    }

    #[test]
    fn a_failure_breaks_the_run_unless_a_rule_expects_it_or_a_step_caused_it() {
        let fails = |rules: &[&str], status| {
            started(rules)
                .take("app", CommandEvent::Exited(status))
                .failure
                .is_some()
        };
        assert!(!fails(&[], Some(0)) && fails(&[], Some(1)) && fails(&[], None));
        assert!(fails(
            &[
                "app exits with 0",
                "app exits with 2",
                "app is not running",
                "other fails"
            ],
            Some(1)
        ));
        assert!(fails(&["app does not fail"], Some(1)));
        assert!(!fails(&["app exits with 1"], Some(1)) && !fails(&["app fails"], None));

        let mut runs = started(&[]);
        assert!(runs.note_stop("app") && !runs.note_stop("app"));
        let stopped = Reaction {
            log: Some("app was stopped".to_owned()),
            failure: None,
        };
        assert_eq!(runs.take("app", CommandEvent::Exited(None)), stopped);
    }

    #[test]
    fn rules_see_the_output_that_a_full_report_leaves_out_and_a_new_run_starts_afresh() {
        let mut runs = started(&["app prints 'All  done'"]);
        let phrase = RunFact::Prints("All done".to_owned());
        for _ in 0..LOGGED_LINES_MAX {
            assert_eq!(print(&mut runs, "all done").unwrap(), "app | all done");
        }
        assert!(!runs.find("app", &phrase).0, "case matters");

        assert!(print(&mut runs, "more").unwrap().contains("left out"));
        assert_eq!(print(&mut runs, "-> All\tdone!"), None);
        assert_eq!(
            runs.find("app", &phrase),
            (true, "app is running, and last printed: -> All done!".to_owned())
        );
        runs.note_start("app", None);
        assert!(!runs.find("app", &phrase).0);
    }
}
