//! Turns the steps of a journey into terminal lines, each once, while the journey is still growing.

use std::{collections::BTreeMap, time::Duration};
use sundog_reports::{
    queries::text::grouped,
    telemetry::trace::{Mechanism, Step, Tone},
};
use sundog_terminal::{
    say,
    screen::{Screen, folded},
    style,
};
use sundog_types::quote::printable;

/// Nodes publish their records at least every 500 ms, so no earlier step should appear after this long.
const SETTLE: Duration = Duration::from_millis(600);
/// That something has not happened is worth a line only after this long.
pub(crate) const OVERDUE: Duration = Duration::from_secs(2);
/// The most routine steps of a mechanism under one heading, so that a large cluster still fits on a screen.
const ROUTINE_STEPS_MAX: usize = 7;
const WIDTH_MAX: usize = 110;
/// The width of the column of times.
const MARGIN: usize = 12;

pub(crate) struct Printer {
    width: usize,
    heading: Option<[String; 2]>,
    /// When each step first appeared, or `None` once it is printed. Nodes limit the steps that they report.
    steps: BTreeMap<String, Option<Duration>>,
    routine_steps: BTreeMap<Mechanism, usize>,
}

impl Printer {
    pub(crate) fn new() -> Self {
        let width = Screen::now().columns().clamp(2 * MARGIN, WIDTH_MAX);
        Self {
            width,
            heading: None,
            steps: BTreeMap::new(),
            routine_steps: BTreeMap::new(),
        }
    }

    /// The lines of the steps that have settled by `now`. A step that has not holds back those after it.
    pub(crate) fn settled(&mut self, steps: &[Step], now: Duration) -> Vec<String> {
        let since = |step: &Step| self.steps.get(&step.text).copied().unwrap_or(Some(now));
        let is_settled = |step| since(step).is_none_or(|since| now >= since + delay(step));
        let count = steps.iter().take_while(|step| is_settled(step)).count();

        for step in steps {
            self.steps.entry(step.text.clone()).or_insert(Some(now));
        }
        self.remaining(&steps[..count])
    }

    /// The lines of all steps that are not printed yet.
    pub(crate) fn remaining(&mut self, steps: &[Step]) -> Vec<String> {
        let mut lines = Vec::new();
        for step in steps {
            if self.steps.insert(step.text.clone(), None) == Some(None) {
                continue;
            }
            let heading = step.heading();
            if self.heading.as_ref() != Some(&heading) {
                let [name, purpose] = self.heading.insert(heading);
                lines.push(format!("{} {}", style::bold(name), style::dim(purpose)));
                self.routine_steps.clear();
            }

            let routine_steps = self.routine_steps.entry(step.mechanism).or_default();
            *routine_steps += usize::from(step.tone == Tone::Plain);
            if step.tone != Tone::Plain || *routine_steps <= ROUTINE_STEPS_MAX {
                lines.extend(self.step_lines(step));
            } else if *routine_steps == ROUTINE_STEPS_MAX + 1 {
                lines.push(format!(
                    "{:MARGIN$}{}",
                    "",
                    style::dim("… --json and the dashboard have the rest")
                ));
            }
        }
        lines
    }

    fn step_lines(&self, step: &Step) -> Vec<String> {
        let room = self.width - MARGIN;
        let [text, detail] = [&step.text, &step.detail].map(|text| printable(text));
        let mut parts: Vec<String> = folded(&text, room)
            .iter()
            .map(|part| style::toned(part, step.tone))
            .collect();
        if !detail.is_empty() {
            let beside = format!(" · {detail}");
            if text.chars().count() + beside.chars().count() <= room {
                parts[0] += &style::dim(&beside);
            } else {
                parts.extend(
                    folded(&detail, room - 2)
                        .iter()
                        .map(|part| format!("  {}", style::dim(part))),
                );
            }
        }

        let mut time = step.ms.map(|ms| format!("{} ms  ", grouped(ms)));
        parts
            .iter()
            .map(|part| format!("{:>MARGIN$}{part}", time.take().unwrap_or_default()))
            .collect()
    }
}

fn delay(step: &Step) -> Duration {
    if step.tone == Tone::Waiting { OVERDUE } else { SETTLE }
}

/// Prints a mechanism's name and purpose, and then these lines.
pub(crate) fn print_page([name, purpose]: [&str; 2], lines: &[String]) {
    say(format_args!("{} {}\n", style::bold(name), style::dim(purpose)));
    let lines: Vec<String> = lines.iter().map(|line| printable(line)).collect();
    say(Screen::now().once(|_| lines.join("\n")));
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;
    use sundog_reports::{
        queries::{Answer, NodeId},
        telemetry::trace::Journey,
    };

    fn steps(count: u64) -> Vec<Step> {
        let marks = Vec::from_iter((0..count).map(|at| json!({"at": at, "words": format!("did {at}\u{7}")})));
        Journey::new(
            &[Answer {
                node: NodeId(1),
                facts: json!({"steps": marks}),
            }],
            &[],
        )
        .steps
    }

    #[test]
    fn a_step_is_printed_once_after_it_has_settled_and_an_overdue_one_holds_back_the_rest() {
        let (mut printer, mut steps) = (Printer::new(), steps(3));
        steps[1].tone = Tone::Waiting;
        let printed = [Duration::ZERO, SETTLE, SETTLE, OVERDUE].map(|now| printer.settled(&steps, now));
        assert_eq!(printed.each_ref().map(Vec::len), [0, 2, 0, 2]);
        assert_eq!(printed[1][1], "      0 ms  another node did 0");
        assert!(printer.remaining(&steps).is_empty());
    }

    #[test]
    fn a_long_section_is_cut_short_but_keeps_its_problems() {
        let mut steps = steps(30);
        steps[20].tone = Tone::Bad;
        let lines = Printer::new().remaining(&steps);
        assert!(
            lines.len() == ROUTINE_STEPS_MAX + 3 && lines[lines.len() - 1].contains("did 20"),
            "{lines:?}"
        );
    }
}
