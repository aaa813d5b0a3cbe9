//! Converts OpenMetrics to the Prometheus text format, which a client gets unless it asks for OpenMetrics.

use sundog_types::compact::CompactCollect;

/// OpenMetrics names a counter without `_total` in `HELP` and `TYPE`. A parser of the Prometheus format would see an empty
/// family, followed by untyped samples without help.
pub(crate) fn prometheus_text(open_metrics: &str) -> String {
    let counters = open_metrics
        .lines()
        .filter_map(|line| line.strip_prefix("# TYPE ")?.strip_suffix(" counter"))
        .collect_set();

    let convert = |line: &str| {
        let words: Vec<&str> = line.splitn(4, ' ').collect();
        match words[..] {
            ["#", keyword, name, rest] if counters.contains(name) => format!("# {keyword} {name}_total {rest}\n"),
            _ => format!("{line}\n"),
        }
    };
    open_metrics.lines().map(convert).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::telemetry::metrics::tests::full_page;
    use sundog_client::scrape;

    #[tokio::test]
    async fn every_sample_has_help_and_a_type_in_the_prometheus_format() {
        let open_metrics = full_page();
        let page = prometheus_text(&open_metrics);
        for sample in open_metrics.lines().filter(|line| !line.starts_with('#')) {
            assert!(page.contains(sample), "{sample}");
            let name = sample.split(['{', ' ']).next().expect("a name");
            let (stem, _) = name.rsplit_once('_').expect("a prefix");
            let family = if page.contains(&format!("# TYPE {stem} histogram")) {
                stem
            } else {
                name
            };
            for keyword in ["HELP", "TYPE"] {
                assert_eq!(
                    page.matches(&format!("# {keyword} {family} ")).count(),
                    1,
                    "{keyword} of {sample}"
                );
            }
        }
        for page in [page, open_metrics] {
            assert_eq!(scrape::count(&page, "abstained", Some("switch")), Some(1));
        }
    }
}
