//! Parses the text of a node's metrics endpoint.

use sundog_types::stages::{Counts, Stage};

/// The prefix of every metric's name.
pub const PREFIX: &str = "sundog";

/// Finds a metric without labels on a node's page, by the name that the node registers it with. The page adds a prefix,
/// a suffix to counters, and braces for the absent labels.
#[must_use]
pub fn value(page: &str, name: &str) -> Option<u64> {
    number(page, name)
}

/// The same for a number of any type, such as a fraction.
#[must_use]
pub fn number<T: std::str::FromStr>(page: &str, name: &str) -> Option<T> {
    page.lines().find_map(|line| {
        let (series, value) = line.strip_prefix(PREFIX)?.strip_prefix('_')?.split_once(' ')?;
        let series = series.strip_suffix("{}").unwrap_or(series);
        let series = series.strip_suffix("_total").unwrap_or(series);
        if series != name {
            return None;
        }
        value.parse().ok()
    })
}

/// Adds up a counter's values on a node's page: all, or those with this value of any label. `None` if it is not there.
#[must_use]
pub fn count(page: &str, name: &str, label: Option<&str>) -> Option<u64> {
    let series = format!("{PREFIX}_{name}_total");

    // OpenMetrics declares a counter without its suffix, and the Prometheus text format with it.
    let is_declared = page.contains(&format!("# TYPE {PREFIX}_{name} ")) || page.contains(&format!("# TYPE {series} "));
    if !is_declared {
        return None;
    }

    // Without a label, the pattern is empty and matches every line.
    let label_pattern = label.map(|label| format!("=\"{label}\"")).unwrap_or_default();
    let samples = page
        .lines()
        .filter_map(|line| line.strip_prefix(&series))
        .filter(|rest| rest.contains(&label_pattern));
    Some(samples.filter_map(sample_value).sum())
}

/// A gauge's values on a node's page, each with the value of its only label.
pub fn gauges<'a>(page: &'a str, name: &'a str) -> impl Iterator<Item = (&'a str, u64)> {
    page.lines().filter_map(move |line| {
        let labeled = line
            .strip_prefix(PREFIX)?
            .strip_prefix('_')?
            .strip_prefix(name)?
            .strip_prefix('{')?;
        let (label, value) = labeled.split_once("=\"")?.1.split_once("\"} ")?;
        Some((label, value.parse().ok()?))
    })
}

/// The name of the histograms of the stages.
pub const STAGES: &str = "transaction_stage_seconds";

/// Finds the histogram of a stage on a node's page. All zero if it is not there.
#[must_use]
pub fn stage_counts(page: &str, stage: Stage) -> Counts {
    let series = format!("{PREFIX}_{STAGES}_bucket");
    let label = format!("stage=\"{}\"", stage.name());
    let lines = page
        .lines()
        .filter(|line| line.starts_with(&series) && line.contains(&label));

    // Prometheus buckets are cumulative, so each count is the difference from the previous bucket.
    let mut totals = lines.filter_map(sample_value);
    let mut previous_total = 0;
    std::array::from_fn(|_| {
        let Some(total) = totals.next() else { return 0 };
        let count = total.saturating_sub(previous_total);
        previous_total = total;
        count
    })
}

/// The integer at the end of a sample's line.
fn sample_value(line: &str) -> Option<u64> {
    let (_, value) = line.rsplit_once(' ')?;
    value.parse().ok()
}
