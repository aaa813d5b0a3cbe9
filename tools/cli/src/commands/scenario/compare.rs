//! `sundog scenario run --compare`: one failure under both protocols, as a table and a plot.

use super::library::Found;
use serde::Serialize;
use std::fmt::Write as _;
use sundog_scenario::{Measures, Protocol, Report};
use sundog_types::quote::printable;

/// The width of a plot, in characters.
const COLUMNS: u64 = 60;
const BARS: [char; 8] = ['▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];

/// One run of a scenario.
#[derive(Serialize)]
pub(super) struct Row {
    scenario: String,
    protocol: Protocol,
    /// The rule that it broke.
    broken: Option<String>,
    #[serde(flatten)]
    measures: Measures,
}

pub(super) fn rows(found: &[Found], reports: &[Report]) -> Vec<Row> {
    let row = |(one, report): (&Found, &Report)| Row {
        scenario: one.name.clone(),
        protocol: one.scenario.rules.protocol.unwrap_or(Protocol::Tower),
        broken: report.broken.as_ref().map(ToString::to_string),
        measures: report.measures.clone(),
    };
    found.iter().zip(reports).map(row).collect()
}

/// A table and a plot for each scenario.
pub(super) fn text(rows: &[Row]) -> String {
    let mut text = String::new();
    for runs in rows.chunk_by(|one, other| one.scenario == other.scenario) {
        if runs.iter().all(|run| run.measures.period_ms == 0) {
            let _ = writeln!(
                text,
                "\n{}: nothing was measured; --compare needs full validators",
                printable(&runs[0].scenario)
            );
            continue;
        }
        let mut line = |label: &str, cell: &dyn Fn(&Row) -> String| {
            let cells: String = runs.iter().map(|run| format!("{:>12}", cell(run))).collect();
            let _ = writeln!(text, "{label:<28}{cells}");
        };
        line(&format!("\n{:<28}", printable(&runs[0].scenario)), &|run| {
            run.protocol.to_string()
        });
        line("period measured", &|run| time(Some(run.measures.period_ms)));
        line("time to finality, median", &|run| time(run.measures.finality_median_ms));
        line("time to finality, longest", &|run| time(run.measures.finality_max_ms));
        line("skipped slots", &|run| run.measures.skipped_slots.to_string());
        line("rolled-back blocks", &|run| run.measures.rolled_back_blocks.to_string());
        if runs.iter().any(|run| run.measures.undecided_blocks > 0) {
            line("blocks never finalized", &|run| {
                run.measures.undecided_blocks.to_string()
            });
        }
        line("recovery time", &|run| time(run.measures.recovery_ms));
        text += &plot(runs);
    }
    text.trim_end().to_owned()
}

fn time(ms: Option<u64>) -> String {
    match ms {
        None => "-".to_owned(),
        Some(ms @ ..1_000) => format!("{ms} ms"),
        Some(ms) => format!("{:.1} s", ms as f64 / 1e3),
    }
}

/// The time to finality of the blocks made at each moment, on one scale for both protocols.
fn plot(runs: &[Row]) -> String {
    let blocks = || runs.iter().flat_map(|run| &run.measures.blocks);
    let end = runs.iter().map(|run| run.measures.period_ms + 1).max();
    let Some((end, longest)) = end.zip(blocks().map(|(_, ms)| *ms).max()) else {
        return String::new();
    };
    let mut text = format!(
        "\nTime to finality over {} of the run. A full bar is {}, and a gap has no block that was finalized.\n",
        time(Some(end)),
        time(Some(longest))
    );
    for run in runs {
        let mut columns = [None; COLUMNS as usize];
        for (at, ms) in &run.measures.blocks {
            let column = &mut columns[(at * COLUMNS / end) as usize];
            *column = Some(*ms).max(*column);
        }
        let bar = |ms: u64| BARS[(ms * (BARS.len() as u64 - 1) / longest.max(1)) as usize];
        let bars: String = columns.iter().map(|column| column.map_or(' ', bar)).collect();
        let _ = writeln!(text, "{:<10}|{bars}|", run.protocol);
    }
    text
}
