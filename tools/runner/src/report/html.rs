//! A report as one HTML page without scripts: each run's cause, warnings and timeline.

use super::{Report, Row, Run, escape};
use crate::warnings::short;

/// The page's title. It also marks a file as a Sundog report, which a later report may overwrite.
pub(super) const TITLE: &str = "<title>Sundog report</title>";
const STYLE: &str = "\
:root { color-scheme: light dark; --bad: light-dark(#b3261e, #ff8a80); --line: #8884 }
body { font: 15px/1.45 system-ui, sans-serif; max-width: 80rem; margin: 2rem auto; padding: 0 1rem }
details { border-top: 1px solid var(--line); padding: .5rem 0 }
summary { cursor: pointer }
pre { background: #8881; padding: .75rem; white-space: pre-wrap; overflow-wrap: anywhere }
table { border-collapse: collapse; width: 100%; font-size: 13px }
th, td { text-align: left; vertical-align: top; padding: .2rem .5rem; border-top: 1px solid var(--line) }
td { white-space: nowrap }
td:last-child { white-space: normal; overflow-wrap: anywhere }
.track { width: 20%; min-width: 6rem }
.bar { height: .7rem; min-width: 3px; margin-top: .25rem; background: #4a86c8 }
.failed, .fault b { color: var(--bad) }
.fault { background: #e5393518 }
.fault .bar { background: var(--bad) }";

pub(super) fn render(report: &Report) -> String {
    let shard = report
        .shard
        .map(|shard| format!(" (shard {shard})"))
        .unwrap_or_default();
    let unfinished = if report.is_finished { "" } else { ", not finished" };
    let runs: String = report.runs.iter().map(render_run).collect();
    let conclusion = match report.conclusion().join("\n").trim() {
        "" => String::new(),
        text => format!("<pre>{}</pre>\n", escape(text)),
    };
    format!(
        "<!doctype html>\n<html lang=\"en\">\n<meta charset=\"utf-8\">\n\
         <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n\
         {TITLE}\n<style>\n{STYLE}\n</style>\n\
         <h1>{}{unfinished}</h1>\n<p><code>{}</code>{shard}</p>\n{conclusion}{runs}</html>\n",
        report.summary(),
        escape(&report.command)
    )
}

fn render_run(run: &Run) -> String {
    let open = if run.failure.is_some() || !run.warnings.is_empty() {
        " open"
    } else {
        ""
    };
    let verdict = match &run.failure {
        Some(why) => format!("<span class=\"failed\">failed: {}</span>", escape(why)),
        None => escape(run.skip_reason().as_deref().unwrap_or("passed")),
    };
    let mut html = format!(
        "<details{open}><summary><b>{}</b> {verdict}, {:.1} s</summary>\n",
        escape(&run.name),
        run.seconds
    );
    if !run.cause.is_empty() {
        html += &format!("<pre>{}</pre>\n", escape(&run.cause.join("\n")));
    }
    for warning in &run.warnings {
        html += &format!("<p><b>Warning:</b> {}</p>\n", escape(warning));
    }
    if let Some(first) = run.timeline.first() {
        let end_ms = run.timeline.iter().map(|row| row.ended_ms).max().unwrap_or_default();
        html += "<table>\n<tr><th>time<th>slot<th class=\"track\">duration<th>request<th>node<th>response\n";
        for row in &run.timeline {
            html += &render_row(row, first.began_ms, end_ms);
        }
        html += "</table>\n";
    }
    if !run.output.is_empty() {
        html += &format!("<p>The end of the output:</p>\n<pre>{}</pre>\n", escape(&run.output));
    }
    html + "</details>\n"
}

fn render_row(row: &Row, start_ms: u64, end_ms: u64) -> String {
    let percent =
        |from: u64, to: u64| 100.0 * to.saturating_sub(from) as f64 / end_ms.saturating_sub(start_ms).max(1) as f64;
    let left = percent(start_ms, row.began_ms);
    let width = percent(row.began_ms, row.ended_ms);

    let mut request = escape(&row.method);
    if let Some(subject) = &row.subject {
        request += &format!(
            " <code title=\"{}\">{}</code>",
            escape(subject),
            escape(&short(subject))
        );
    }
    if row.times > 1 {
        request += &format!(" ×{}", row.times);
    }
    let (class, fault) = match &row.fault {
        Some((name, truth)) => (
            " class=\"fault\"",
            format!("<br><b>{}</b>: {}", escape(name), escape(truth)),
        ),
        None => ("", String::new()),
    };
    format!(
        "<tr{class}><td>{:.2} s<td>{}<td><div class=\"bar\" style=\"margin-left:{left:.1}%;width:{width:.1}%\"></div>\
         <td>{request}<td>{}<td>{}{fault}\n",
        row.began_ms as f64 / 1e3,
        row.slot,
        row.node.map(|node| node.to_string()).unwrap_or_default(),
        escape(&row.response)
    )
}
