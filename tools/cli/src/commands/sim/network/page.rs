//! The results as one HTML file, with SVG plots and no scripts.

use super::report::{Report, Row, Section, Stage, megabytes};

const STYLE: &str = include_str!("page.css");
/// Visible on light and dark backgrounds. Dashes tell runs apart once the colors repeat.
const COLORS: [&str; 6] = ["#3f8fd2", "#d9822b", "#2fa36b", "#b45fc6", "#c94f5d", "#858585"];
const DASHES: [&str; 4] = ["none", "7 4", "2 3", "9 3 2 3"];
/// The plot area within a picture of 380 by 270.
const LEFT: f64 = 42.0;
const RIGHT: f64 = 358.0;
const TOP: f64 = 12.0;
const BOTTOM: f64 = 228.0;

pub(super) fn render(report: &Report) -> String {
    let title = escape(&report.model.title);
    let mut body = format!("<h1>{title}</h1>\n");
    for warning in report.warnings() {
        body += &format!("<p><strong>{}</strong></p>\n", escape(&warning));
    }

    let runs = &report.runs;
    let curves: String = report.stages().into_iter().map(|stage| plot(stage, runs)).collect();
    body += &section(&report.times(), &legend(runs), &curves);
    let skipped = bars("Skipped slots", runs, |run| run.outcome.skipped_slots as f64);
    body += &section(&report.slots(), "", &skipped);
    let median = bars("Upload of the median node", runs, |run| megabytes(run.outcome.sent_bytes_per_second.median));
    let busiest = bars("Upload of the busiest node", runs, |run| megabytes(run.outcome.sent_bytes_per_second.max));
    body += &section(&report.traffic(), "", &(median + &busiest));

    let facts = report.model.facts().map(|(name, text)| format!("<dt>{name}</dt><dd>{}</dd>\n", escape(text))).concat();
    format!(
        "<!doctype html>\n<html lang='en'>\n<meta charset='utf-8'>\n\
         <meta name='viewport' content='width=device-width, initial-scale=1'>\n\
         <title>sundog sim network: {title}</title>\n<style>\n{STYLE}</style>\n\
         <main>\n{body}<h2>What was simulated</h2>\n<dl>\n{facts}</dl>\n</main>\n</html>\n"
    )
}

fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('\'', "&#39;")
}

fn section<const N: usize>(table: &Section<N>, legend: &str, plots: &str) -> String {
    let caption = escape(table.caption);
    let heads = table.heads.map(|head| format!("<th>{head}</th>")).concat();
    let mut rows = String::new();
    for row in &table.rows {
        rows += &format!("<tr>{}</tr>\n", row.each_ref().map(|cell| format!("<td>{}</td>", escape(cell))).concat());
    }
    format!(
        "<h2>{caption}</h2>\n{legend}<div class='plots'>\n{plots}</div>\n<div class='table' tabindex='0'>\
         <table aria-label='{caption}'><thead><tr>{heads}</tr></thead><tbody>\n{rows}</tbody></table></div>\n"
    )
}

fn stroke(run: usize) -> String {
    format!("stroke='{}' stroke-dasharray='{}'", COLORS[run % COLORS.len()], DASHES[run / COLORS.len() % DASHES.len()])
}

fn legend(runs: &[Row]) -> String {
    let mut items = String::new();
    for (number, run) in runs.iter().enumerate() {
        let line = format!("<polyline {} points='0,5 28,5'/>", stroke(number));
        items +=
            &format!("<li><svg width='28' height='10' aria-hidden='true'>{line}</svg> {}</li>", escape(&run.label));
    }
    format!("<ul class='legend'>{items}</ul>\n")
}

/// Round ticks that span the times. They start at zero, unless that would squeeze the curves into a corner.
fn ticks(min: u32, max: u32) -> Vec<u32> {
    let min = if min > max - max / 8 { min } else { 0 };
    let mut steps = (0..9).flat_map(|power| [1, 2, 5].map(|digit| digit * 10_u32.pow(power)));
    let step = steps.find(|step| step * 5 >= max - min).unwrap_or(max);
    (min / step..=max / step + 1).map(|tick| tick * step).collect()
}

/// The share of the stake that has reached a stage over time, with one line for each run.
fn plot((stage, latencies): Stage, runs: &[Row]) -> String {
    let times = || runs.iter().flat_map(|run| latencies(&run.outcome)).filter_map(|latency| latency.median_ms);
    let caption = format!("Stake that has {stage} the block");
    let Some((min, max)) = times().min().zip(times().max()) else {
        return format!("<figure><figcaption>{caption}</figcaption>The median block was never {stage}.</figure>\n");
    };
    let ticks = ticks(min, max);
    let (first, last) = (ticks[0], ticks[ticks.len() - 1]);
    let x = |ms: u32| LEFT + (RIGHT - LEFT) * f64::from(ms - first) / f64::from(last - first);
    let y = |percent: u8| BOTTOM - (BOTTOM - TOP) * f64::from(percent) / 100.0;

    let mut svg = "<text x='200' y='264' text-anchor='middle'>milliseconds</text>".to_owned();
    for ms in ticks {
        svg += &format!(
            "<path d='M{0:.1} {TOP}V{BOTTOM}'/><text x='{0:.1}' y='245' text-anchor='middle'>{ms}</text>",
            x(ms)
        );
    }
    for percent in (0..=100).step_by(20) {
        let y = y(percent);
        svg += &format!(
            "<path d='M{LEFT} {y:.1}H{RIGHT}'/><text x='36' y='{y:.1}' dy='4' text-anchor='end'>{percent}%</text>"
        );
    }

    for (number, run) in runs.iter().enumerate() {
        let mut points = String::new();
        for latency in latencies(&run.outcome) {
            let Some(x) = latency.median_ms.map(x) else { break };
            points += &format!("{x:.1},{:.1} {x:.1},{:.1} ", y(latency.stake_percent - 1), y(latency.stake_percent));
        }
        svg += &format!(
            "<polyline {} points='{points}'><title>{}</title></polyline>\n",
            stroke(number),
            escape(&run.label)
        );
    }
    format!(
        "<figure><figcaption>{caption}</figcaption>\
         <svg viewBox='0 0 380 270' role='img' aria-label='{caption}'>{svg}</svg></figure>\n"
    )
}

fn bars(caption: &str, runs: &[Row], value: fn(&Row) -> f64) -> String {
    let max = runs.iter().map(value).fold(f64::MIN_POSITIVE, f64::max);
    let mut bars = String::new();
    for (run, color) in runs.iter().zip(COLORS.iter().cycle()) {
        let (label, width, shown) =
            (escape(&run.label), value(run) / max * 100.0, (value(run) * 100.0).round() / 100.0);
        bars +=
            &format!("<span>{label}</span><i style='width:{width:.1}%;background:{color}'></i><span>{shown}</span>\n");
    }
    format!("<figure><figcaption>{caption}</figcaption><div class='bars'>{bars}</div></figure>\n")
}
