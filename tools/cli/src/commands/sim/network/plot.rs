//! The figures of the page. A run keeps its color in all of them.

use super::{report::Row, stage::Stage};
use sundog_network::{Latency, Protocol};
use sundog_reports::queries::text::counted;
use sundog_terminal::text::escape_xml;

/// Visible on light and dark backgrounds. Dashes tell runs apart once the colors repeat.
const COLORS: [&str; 6] = ["#3f8fd2", "#d9822b", "#2fa36b", "#b45fc6", "#c94f5d", "#858585"];
const DASHES: [&str; 4] = ["none", "7 4", "2 3", "9 3 2 3"];
/// The plot area within a picture of 380 by 270.
const LEFT: f64 = 42.0;
const RIGHT: f64 = 358.0;
const TOP: f64 = 12.0;
const BOTTOM: f64 = 228.0;

pub(super) fn escape(text: &str) -> String {
    // These pages put their attributes in single quotes.
    escape_xml(text).replace('\'', "&#39;")
}

fn stroke(run: usize) -> String {
    format!(
        "stroke='{}' stroke-dasharray='{}'",
        COLORS[run % COLORS.len()],
        DASHES[run / COLORS.len() % DASHES.len()]
    )
}

pub(super) fn legend(runs: &[Row]) -> String {
    let mut items = String::new();
    for (number, Row { label, outcome, .. }) in runs.iter().enumerate() {
        let line = format!("<polyline {} points='0,5 28,5'/>", stroke(number));
        let note = if outcome.stalled {
            "stalled".to_owned()
        } else {
            counted(outcome.chosen.leaders, "leader")
        };
        items += &format!(
            "<li><svg width='28' height='10' aria-hidden='true'>{line}</svg> {} ({note})</li>",
            escape(label)
        );
    }
    format!("<p>Lines are medians, and bands are their confidence intervals.</p>\n<ul class='legend'>{items}</ul>\n")
}

/// One plot for each stage.
pub(super) fn stages(runs: &[Row]) -> String {
    let Some(first) = runs.first().map(|run| run.plan.protocol) else {
        return String::new();
    };
    let all = Vec::from_iter(runs.iter().enumerate());
    if runs.iter().all(|run| run.plan.protocol == first) {
        return Stage::of(first)
            .iter()
            .map(|stage| plot(*stage, stage.name(first), "", &all))
            .collect();
    }

    // Tower's finality takes a hundred times longer than Alpenglow's, so they cannot share an axis.
    let mut plots = plot(Stage::Received, "received", "", &all);
    plots += &plot(Stage::Confirmed, "confirmed or notarized", "", &all);
    for protocol in [Protocol::Tower, Protocol::Alpenglow] {
        let own = Vec::from_iter(all.iter().copied().filter(|(_, run)| run.plan.protocol == protocol));
        plots += &plot(Stage::Finalized, "finalized", &format!(" under {protocol}"), &own);
    }
    plots
}

/// Round ticks that span the times. They start at zero, unless that would squeeze the curves into a corner.
fn ticks(min: u32, max: u32) -> Vec<u32> {
    let min = if min > max - max / 8 { min } else { 0 };
    let mut steps = (0..9).flat_map(|power| [1, 2, 5].map(|digit| digit * 10_u32.pow(power)));
    let step = steps.find(|step| step * 5 >= max - min).unwrap_or(max);
    (min / step..=max / step + 1)
        .map(|tick| tick.saturating_mul(step))
        .collect()
}

fn y(percent: u8) -> f64 {
    BOTTOM - (BOTTOM - TOP) * f64::from(percent) / 100.0
}

/// The share of the stake that has reached a stage over time, with a line and a band for each numbered run.
fn plot(stage: Stage, verb: &str, qualifier: &str, runs: &[(usize, &Row)]) -> String {
    let caption = format!("Stake that has {verb} the block{qualifier}");
    let stalled = Vec::from_iter(
        runs.iter()
            .filter(|(_, run)| run.outcome.stalled)
            .map(|(_, run)| escape(&run.label)),
    );
    let note = if stalled.is_empty() {
        String::new()
    } else {
        format!("<p class='stall'>Stalled: {}</p>", stalled.join("; "))
    };

    let latencies = runs.iter().flat_map(|(_, run)| stage.latencies(&run.outcome));
    let times = latencies
        .flat_map(|latency| [latency.low_ms, latency.median_ms, latency.high_ms])
        .flatten();
    let Some((min, max)) = times.clone().min().zip(times.max()) else {
        return format!(
            "<figure><figcaption>{caption}</figcaption>The median block was never {verb}.{note}</figure>\n"
        );
    };
    let ticks = ticks(min, max);
    let (first, last) = (ticks[0], ticks[ticks.len() - 1]);
    let x = |ms: u32| LEFT + (RIGHT - LEFT) * f64::from(ms - first) / f64::from(last - first);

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

    for (number, run) in runs {
        let edge = |time| staircase(stage.latencies(&run.outcome), time, &x);
        let line = edge(|latency| latency.median_ms).join(" ");
        let mut band = edge(|latency| latency.low_ms);
        band.extend(edge(|latency| latency.high_ms).into_iter().rev());
        svg += &format!(
            "<g><title>{}</title><polygon fill='{}' points='{}'/><polyline {} points='{line}'/></g>\n",
            escape(&run.label),
            COLORS[number % COLORS.len()],
            band.join(" "),
            stroke(*number),
        );
    }
    format!(
        "<figure><figcaption>{caption}</figcaption>\
         <svg viewBox='0 0 380 270' role='img' aria-label='{caption}'>{svg}</svg>{note}</figure>\n"
    )
}

/// The corners of a curve. Where no more stake ever arrives, it runs flat to the right edge.
fn staircase(latencies: &[Latency], time: fn(&Latency) -> Option<u32>, x: &dyn Fn(u32) -> f64) -> Vec<String> {
    let (mut points, mut reached) = (Vec::new(), LEFT);
    for latency in latencies {
        let (below, above) = (y(latency.stake_percent - 1), y(latency.stake_percent));
        let Some(ms) = time(latency) else {
            points.extend([(reached, below), (RIGHT, below)]);
            break;
        };
        reached = x(ms);
        points.extend([(reached, below), (reached, above)]);
    }
    points.iter().map(|(x, y)| format!("{x:.1},{y:.1}")).collect()
}

/// A stalled run skips few slots and sends little, which would look like the best result, so its bar has no value.
pub(super) fn bars(caption: &str, runs: &[Row], value: fn(&Row) -> f64) -> String {
    let max = runs
        .iter()
        .filter(|run| !run.outcome.stalled)
        .map(value)
        .fold(f64::MIN_POSITIVE, f64::max);
    let mut bars = String::new();
    for (run, color) in runs.iter().zip(COLORS.iter().cycle()) {
        bars += &format!("<span>{}</span>", escape(&run.label));
        if run.outcome.stalled {
            bars += "<i class='stall'></i><span class='stall'>stalled</span>\n";
        } else {
            let (width, shown) = (value(run) / max * 100.0, (value(run) * 100.0).round() / 100.0);
            bars += &format!("<i style='width:{width:.1}%;background:{color}'></i><span>{shown}</span>\n");
        }
    }
    format!("<figure><figcaption>{caption}</figcaption><div class='bars'>{bars}</div></figure>\n")
}
