//! What the runs of the user's command have printed, and how they ended.

use crate::{
    CommandEvent, CommandStep, Rule, Scenario,
    rule::{Fact, Finding, RunFact},
};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// A run that exits by itself with a failure breaks this, unless a rule about that run expects it.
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
    /// What the rules that are checked against this run ask of it.
    expected: Vec<RunFact>,
    /// Those of the rules' phrases that it has printed.
    printed: BTreeSet<String>,
    last_line: Option<String>,
    /// The last part of a line that goes on. A phrase or a color code may begin in it.
    previous_part: String,
}

/// All runs of a scenario. It has at most one entry for each step.
#[derive(Default)]
pub(crate) struct Runs {
    runs: BTreeMap<String, Run>,
    /// By name, for each run that is still to start: what its rules ask of it.
    upcoming: BTreeMap<String, VecDeque<Vec<RunFact>>>,
    /// The phrases that any rule looks for, by the name of its run.
    phrases: BTreeMap<String, BTreeSet<String>>,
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
    /// No runs yet. It will watch for what the scenario's rules ask about.
    pub(crate) fn new(scenario: &Scenario) -> Self {
        // In the order of play, each rule is about the latest run of its name.
        let mut runs = Self::default();
        for step in &scenario.steps {
            step.when.iter().for_each(|rule| runs.watch(rule, 1));
            if let Some(CommandStep::Run { name, .. } | CommandStep::Start { name, .. }) = step.command() {
                runs.upcoming.entry(name.clone()).or_default().push_back(Vec::new());
            }
            step.expect.iter().for_each(|rule| runs.watch(rule, 1));
        }
        scenario.rules.end.iter().for_each(|rule| runs.watch(rule, 1));
        scenario
            .rules
            .always
            .iter()
            .for_each(|rule| runs.watch(rule, usize::MAX));
        runs
    }

    /// Notes a rule that is checked against so many of the latest runs of its name.
    fn watch(&mut self, rule: &Rule, latest_runs: usize) {
        let Fact::Run(name, fact) = &rule.fact else { return };
        if let RunFact::Prints(phrase) = fact {
            self.phrases.entry(name.clone()).or_default().insert(phrase.clone());
        }

        // Ruling out one status does not ask for any other.
        if matches!(fact, RunFact::Exits(_) | RunFact::Fails) && !rule.is_denied {
            let runs = self.upcoming.entry(name.clone()).or_default();
            for expected in runs.iter_mut().rev().take(latest_runs) {
                expected.push(fact.clone());
            }
        }
    }

    /// Begins the next run of a name, which replaces an earlier one.
    pub(crate) fn note_start(&mut self, name: &str, stop_at: Option<u64>) {
        let expected = self.upcoming.get_mut(name).and_then(VecDeque::pop_front);
        let run = Run {
            stop_at,
            expected: expected.expect("a step starts this run"),
            ..Run::default()
        };
        self.runs.insert(name.to_owned(), run);
    }

    /// Whether a run has neither exited nor been asked to.
    pub(crate) fn needs_stop(&self, name: &str) -> bool {
        self.is_running(name) && !self.runs[name].is_stopped
    }

    /// Notes that a run was still under way when it was asked to exit.
    pub(crate) fn note_stop(&mut self, name: &str) {
        if let Some(run) = self.runs.get_mut(name) {
            run.is_stopped = true;
        }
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
                log: self.take_line(name, &line),
                failure: None,
            },
            CommandEvent::PrintedPart(part) => {
                let log = self.take_line(name, &part);
                if let Some(run) = self.runs.get_mut(name) {
                    run.previous_part = part;
                }
                Reaction { log, failure: None }
            }
            CommandEvent::Exited(status) => self.take_exit(name, status),
        }
    }

    fn take_line(&mut self, name: &str, line: &str) -> Option<String> {
        let run = self.runs.get_mut(name)?;
        // Some tools color their output even in a pipe, as Vitest does in CI.
        let joined = std::mem::take(&mut run.previous_part) + line;
        let plain = Vec::from_iter(console::strip_ansi_codes(&joined).split_whitespace()).join(" ");
        for phrase in self.phrases.get(name).into_iter().flatten() {
            if plain.contains(phrase) {
                run.printed.insert(phrase.clone());
            }
        }
        if !plain.is_empty() {
            run.last_line = Some(plain);
        }

        self.logged_lines += 1;
        match self.logged_lines.saturating_sub(LOGGED_LINES_MAX) {
            0 => Some(format!("{name} | {}", console::strip_ansi_codes(line))),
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

        let is_expected = run.expected.iter().any(|fact| run.meets(fact));
        let is_failure = status != Some(0) && !run.is_stopped && !is_expected;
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

    /// Two runs of `app` are planned, the rules are about the first, and that one has started.
    fn started(rules: &[&str]) -> Runs {
        let rules: String = rules.iter().map(|rule| format!("{{ expect = \"{rule}\" }},")).collect();
        let file = format!("step = [{{ do = 'start other' }}, {{ do = 'start app' }}, {rules} {{ do = 'run app' }}]");
        let mut runs = Runs::new(&file.parse().unwrap());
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
        for denial in [
            "app does not fail",
            "app does not exit with 0",
            "app does not exit with 2",
        ] {
            assert!(fails(&[denial], Some(1)), "{denial}");
        }
        assert!(!fails(&["app exits with 1"], Some(1)) && !fails(&["app fails"], None));

        let mut runs = started(&[]);
        assert!(runs.needs_stop("app"));
        runs.note_stop("app");
        assert!(!runs.needs_stop("app"));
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

    #[test]
    fn a_rule_excuses_only_the_run_that_it_is_checked_against() {
        // What follows `do = 'run app'` in each of two steps, and whether each run's failure is excused.
        for (first, second, excused) in [
            ("expect = 'app fails'", "", [true, false]),
            ("", "expect = 'app fails'", [false, true]),
            ("", "when = 'app fails'", [true, false]),
            ("", "[rules]\nend = ['app exits with 1']", [false, true]),
            ("", "[rules]\nalways = ['app fails within 9 slots']", [true, true]),
        ] {
            let file = format!("[[step]]\ndo = 'run app'\n{first}\n[[step]]\ndo = 'run app'\n{second}");
            let mut runs = Runs::new(&file.parse().unwrap());
            let is_excused = |()| {
                runs.note_start("app", None);
                runs.take("app", CommandEvent::Exited(Some(1))).failure.is_none()
            };
            assert_eq!([(); 2].map(is_excused), excused, "{file}");
        }
    }

    #[test]
    fn output_is_matched_and_logged_without_its_colors() {
        let mut runs = started(&["app prints 'Tests 1 passed'"]);
        let logged = print(
            &mut runs,
            "\u{1b}[2m Tests \u{1b}[22m \u{1b}[1m\u{1b}[32m1 passed\u{1b}[39m",
        );
        assert_eq!(logged.unwrap(), "app |  Tests  1 passed");
        assert!(runs.find("app", &RunFact::Prints("Tests 1 passed".to_owned())).0);
    }

    #[test]
    fn a_phrase_may_span_the_parts_of_a_long_line_but_not_two_lines() {
        let mut runs = started(&["app prints 'All done'"]);
        let phrase = RunFact::Prints("All done".to_owned());
        runs.take("app", CommandEvent::PrintedPart("All".to_owned()));
        print(&mut runs, " d");
        print(&mut runs, "one");
        assert!(!runs.find("app", &phrase).0);

        runs.take("app", CommandEvent::PrintedPart("All d\x1b[3".to_owned()));
        print(&mut runs, "2mone");
        assert!(runs.find("app", &phrase).0);
    }
}
