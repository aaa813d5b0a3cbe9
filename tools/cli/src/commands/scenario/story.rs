//! What `sundog scenario run` prints for people: the background, the timeline, the lesson and the verdict.

use sundog_reports::queries::text::counted;
use sundog_scenario::{Report, Scenario, Verdict};
use sundog_terminal::{say, text};
use sundog_types::quote::printable;

/// The width to which paragraphs are wrapped.
const COLUMNS: usize = 100;

/// Prints the title and the background, before the run.
pub(crate) fn introduce(scenario: &Scenario) {
    let (background, _) = scenario.background_and_lesson();
    for paragraph in [scenario.title.as_str()].into_iter().chain(background.split("\n\n")) {
        if !paragraph.is_empty() {
            say(format_args!("{}\n", wrapped(paragraph)));
        }
    }
}

/// Prints one line of the timeline.
pub(crate) fn moment(slot: u64, line: &str) {
    say(format_args!("slot {slot:>4}  {}", printable(line)));
}

/// Prints the timeline of a consensus-only run, whose log has only its ending.
pub(crate) fn steps(scenario: &Scenario, report: &Report) {
    for step in &scenario.steps {
        let slot = step.at.map_or(0, |at| at.0.into());
        if let Some(narration) = step.narration()
            && slot <= report.slot
        {
            moment(slot, &narration);
        }
    }
    for (slot, line) in &report.log {
        moment(*slot, line);
    }
}

/// Prints the lesson, if the scenario has one.
pub(crate) fn lesson(scenario: &Scenario) {
    let (_, lesson) = scenario.background_and_lesson();
    if !lesson.is_empty() {
        say(format_args!("\n{}\n", wrapped(lesson)));
    }
}

/// The verdict, with the title below it unless that is empty.
pub(crate) fn verdict(report: &Report, title: &str) -> String {
    let word = match report.broken {
        Some(_) => "FAILED",
        None if report.has_allowed_halt() => "halted",
        None => "ok",
    };
    format!("{word:<8}{}\n        {}", summary(report), printable(title))
        .trim_end()
        .to_owned()
}

/// The result of a run, in one line.
pub(crate) fn summary(report: &Report) -> String {
    let on = report
        .seed
        .map_or_else(|| format!("on a {}", report.on), |seed| format!("with seed {seed}"));
    let held = format!(
        "{} held in {}",
        counted(report.count(Verdict::Held), "rule"),
        counted(report.slot, "slot")
    );
    let unchecked = report.rules.iter().find(|check| check.verdict == Verdict::Unchecked);
    let result = match (&report.broken, unchecked) {
        (Some(broken), _) => format!("slot {} breaks {broken}", report.slot),
        _ if report.has_allowed_halt() => format!("{held}; the cluster halted, which the file allows"),
        (None, Some(check)) => format!("{held}; `{}` has no verdict", check.rule),
        (None, None) => held,
    };
    printable(&format!("{} {on}: {result}", report.name))
}

fn wrapped(paragraph: &str) -> String {
    text::wrapped(&printable(paragraph), COLUMNS, "").join("\n")
}
