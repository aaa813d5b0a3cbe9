//! Reads a node's metrics page.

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
        let (written, value) = line.strip_prefix(PREFIX)?.strip_prefix('_')?.split_once(' ')?;
        let written = written.strip_suffix("{}").unwrap_or(written);
        (written.strip_suffix("_total").unwrap_or(written) == name).then(|| value.parse().ok())?
    })
}

/// Adds up a counter's values on a node's page: all, or those with this value of any label. `None` if it is not there.
#[must_use]
pub fn count(page: &str, name: &str, label: Option<&str>) -> Option<u64> {
    let (start, label) = (
        format!("{PREFIX}_{name}_total"),
        label.map(|label| format!("=\"{label}\"")).unwrap_or_default(),
    );
    let values = page
        .lines()
        .filter_map(|line| line.strip_prefix(&start))
        .filter(|rest| rest.contains(&label));
    // OpenMetrics declares a counter without its suffix, and the Prometheus text format with it.
    (page.contains(&format!("# TYPE {PREFIX}_{name} ")) || page.contains(&format!("# TYPE {start} "))).then(|| {
        values
            .filter_map(|rest| rest.rsplit_once(' ')?.1.parse::<u64>().ok())
            .sum()
    })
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
    let (name, label) = (
        format!("{PREFIX}_{STAGES}_bucket"),
        format!("stage=\"{}\"", stage.name()),
    );
    let lines = page
        .lines()
        .filter(|line| line.starts_with(&name) && line.contains(&label));
    // On the page, each bucket includes those before it.
    let mut sums = lines.filter_map(|line| line.rsplit_once(' ')?.1.parse::<u64>().ok());
    let mut below = 0;
    std::array::from_fn(|_| {
        sums.next()
            .map_or(0, |sum| sum.saturating_sub(std::mem::replace(&mut below, sum)))
    })
}
