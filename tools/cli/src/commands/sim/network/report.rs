//! The results as tables, JSON and CSV.

use super::{
    model::Model,
    stage::{PRECISE_PERCENT, Stage},
};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;
use sundog_network::{Outcome, Plan, RegionShare};
use sundog_reports::queries::text::counted;
use sundog_terminal::{
    screen::folded,
    table::{Column, Table},
};

/// The percentages of the online stake that tables and CSV show. JSON and plots have every percentage.
const SHARES: [usize; 6] = [33, 50, 67, 80, 95, 100];
const PROSE_COLUMNS: usize = 100;
/// The CSV columns that are plain JSON fields.
const CSV_FIELDS: &str = "label protocol nodes slots seed fanout erasure/data erasure/coding block_shreds loss_percent \
    bandwidth_mbps jitter_ms replay_ms repair relay_recovered exact_votes offline_nodes offline_stake_percent \
    skipped_slots undecided_slots stalled without_repair_percent fast_finalized_percent queue_drops";
/// These follow the medians, so that scripts which read columns by position keep working.
const CSV_LATER_FIELDS: &str = "slot_ms stratified_leaders too_few_leaders produced/blocks produced/leaders \
    produced/confidence_percent chosen/blocks chosen/leaders chosen/confidence_percent";
/// How many regions the text and the page name. JSON has all of them.
const REGIONS_SHOWN_MAX: usize = 12;

#[derive(Serialize, Deserialize)]
pub(super) struct Report {
    pub(super) model: Model,
    pub(super) runs: Vec<Row>,
    /// Such as `2/8`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) shard: Option<String>,
    /// The shards that a merge did not find.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) missing_shards: Vec<String>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct Row {
    pub(super) label: String,
    /// Whether the median of any stage is rough.
    too_few_leaders: bool,
    #[serde(flatten)]
    pub(super) plan: Plan,
    #[serde(flatten)]
    pub(super) outcome: Outcome,
}

impl Row {
    pub(super) fn new(label: String, plan: Plan, outcome: Outcome) -> Self {
        let too_few_leaders = Stage::of(plan.protocol).iter().any(|stage| stage.is_rough(&outcome));
        Self {
            label,
            too_few_leaders,
            plan,
            outcome,
        }
    }
}

/// A table for the terminal and the page.
pub(super) struct Section<const N: usize> {
    pub(super) caption: &'static str,
    pub(super) heads: [&'static str; N],
    pub(super) rows: Vec<[String; N]>,
}

impl<const N: usize> Section<N> {
    fn text(self) -> String {
        let column = |head| {
            if matches!(head, "run" | "block" | "result") {
                Column::left(head, 0)
            } else {
                Column::right(head, 0)
            }
        };
        format!(
            "{}\n{}",
            self.caption,
            Table::new(self.heads.map(column), self.rows)
                .lines(usize::MAX)
                .join("\n")
        )
    }
}

pub(super) fn megabytes(bytes: u64) -> f64 {
    bytes as f64 / 1e6
}

fn milliseconds(time: Option<u32>) -> String {
    time.map_or("never".to_owned(), |ms| ms.to_string())
}

fn stake_by_region(regions: &[RegionShare]) -> String {
    let (shown, rest) = regions.split_at(regions.len().min(REGIONS_SHOWN_MAX));
    let mut parts = Vec::from_iter(
        shown
            .iter()
            .map(|region| format!("{} {:.1}%", region.name, region.stake_percent)),
    );
    if !rest.is_empty() {
        let percent: f64 = rest.iter().map(|region| region.stake_percent).sum();
        parts.push(format!("{} {percent:.1}%", counted(rest.len(), "other")));
    }
    parts.join(", ")
}

impl Report {
    /// Which cluster was simulated.
    pub(super) fn setup(&self) -> Vec<(&'static str, String)> {
        let Model {
            settings,
            stakes,
            latency,
            version,
            ..
        } = self.model.clone();
        let mut facts = vec![("Settings", settings), ("Stakes", stakes)];
        let by_size = BTreeMap::from_iter(self.runs.iter().map(|run| (run.outcome.nodes, &run.outcome.regions)));
        for (nodes, regions) in by_size {
            facts.push((
                "Regions",
                format!("stake of {nodes} validators: {}", stake_by_region(regions)),
            ));
        }
        facts.extend([("Latency", latency), ("Version", version)]);
        facts
    }

    pub(super) fn intervals(&self) -> Section<8> {
        let mut rows = Vec::new();
        for Row {
            label, plan, outcome, ..
        } in &self.runs
        {
            for stage in Stage::of(plan.protocol) {
                let (half, sample) = (stage.half(outcome), stage.sample(outcome));
                let [interval, confidence] = match half.low_ms.zip(sample.confidence_percent) {
                    Some((low, percent)) => [
                        format!("{low} to {}", milliseconds(half.high_ms)),
                        format!("{percent}%"),
                    ],
                    None => ["-", "-"].map(str::to_owned),
                };
                let result = if outcome.stalled {
                    "stalled"
                } else if stage.is_rough(outcome) {
                    "rough"
                } else {
                    "steady"
                };
                rows.push([
                    label.clone(),
                    stage.name(plan.protocol).to_owned(),
                    milliseconds(half.median_ms),
                    interval,
                    confidence,
                    sample.leaders.to_string(),
                    sample.blocks.to_string(),
                    result.to_owned(),
                ]);
            }
        }
        let heads = [
            "run",
            "block",
            "median",
            "interval",
            "confidence",
            "leaders",
            "blocks",
            "result",
        ];
        Section {
            caption: "Precision of the medians for 50% of the stake, in milliseconds",
            heads,
            rows,
        }
    }

    pub(super) fn times(&self) -> Section<8> {
        let mut rows = Vec::new();
        for run in &self.runs {
            for stage in Stage::of(run.plan.protocol) {
                let median = |share: usize| stage.latencies(&run.outcome)[share - 1].median_ms;
                rows.push(std::array::from_fn(|column| match column {
                    0 => run.label.clone(),
                    1 => stage.name(run.plan.protocol).to_owned(),
                    _ => milliseconds(median(SHARES[column - 2])),
                }));
            }
        }
        let caption = "Median milliseconds from the leader's last shred, by share of the online stake";
        Section {
            caption,
            heads: ["run", "block", "33%", "50%", "67%", "80%", "95%", "100%"],
            rows,
        }
    }

    pub(super) fn slots(&self) -> Section<6> {
        let percent = |share: Option<f64>| share.map_or("-".to_owned(), |share| format!("{share:.1}%"));
        let row = |Row {
                       label, plan, outcome, ..
                   }: &Row| {
            [
                label.clone(),
                outcome.offline_nodes.to_string(),
                percent(Some(outcome.offline_stake_percent)),
                if outcome.stalled {
                    "stalled".to_owned()
                } else {
                    format!("{} of {}", outcome.skipped_slots, plan.slots - outcome.undecided_slots)
                },
                percent(outcome.without_repair_percent),
                percent(outcome.fast_finalized_percent),
            ]
        };
        let heads = [
            "run",
            "offline nodes",
            "their stake",
            "skipped",
            "without repair",
            "fast path",
        ];
        Section {
            caption: "Slots",
            heads,
            rows: self.runs.iter().map(row).collect(),
        }
    }

    pub(super) fn traffic(&self) -> Section<8> {
        let row = |run: &Row| {
            let (sent, received) = (run.outcome.sent_bytes_per_second, run.outcome.received_bytes_per_second);
            let rates = [
                received.mean,
                sent.median,
                sent.max,
                sent.mean,
                sent.mean_turbine,
                sent.mean_repair,
                sent.mean_votes,
            ];
            std::array::from_fn(|column| match column {
                0 => run.label.clone(),
                _ => format!("{:.2}", megabytes(rates[column - 1])),
            })
        };
        let heads = [
            "run",
            "mean in",
            "median out",
            "max out",
            "mean out",
            "Turbine",
            "repair",
            "votes",
        ];
        Section {
            caption: "MB per second per node",
            heads,
            rows: self.runs.iter().map(row).collect(),
        }
    }

    /// Explains the runs that went badly.
    pub(super) fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        if !self.missing_shards.is_empty() {
            warnings.push(format!(
                "The sweep is incomplete. Missing shards: {}.",
                self.missing_shards.join(", ")
            ));
        }
        for Row {
            label, plan, outcome, ..
        } in &self.runs
        {
            if outcome.stalled {
                let seconds = outcome.virtual_ms / 1_000;
                warnings.push(format!(
                    "{label}: stalled; slot {} was not finalized in {seconds} s.",
                    plan.slots
                ));
            }
            if outcome.queue_drops > 0 {
                warnings.push(format!(
                    "{label}: full upload queues dropped {}.",
                    counted(outcome.queue_drops, "packet")
                ));
            }
        }
        warnings.extend(self.sample_warning());
        warnings
    }

    fn sample_warning(&self) -> Option<String> {
        // More slots would not help a run that stalled.
        let rough = self
            .runs
            .iter()
            .filter(|run| run.too_few_leaders && !run.outcome.stalled);
        let leaders = rough.map(|run| run.outcome.produced.leaders);
        let (fewest, most) = leaders.clone().min().zip(leaders.max())?;
        let sample = if fewest == most {
            counted(most, "leader")
        } else {
            format!("{fewest} to {most} leaders")
        };
        Some(format!(
            "A sample of {sample} is too small to pin the medians marked rough to within {PRECISE_PERCENT}%. \
             Quote their intervals, or raise --slots."
        ))
    }

    pub(super) fn text(&self, columns: usize) -> String {
        let fold = |line: &String| folded(line, columns.min(PROSE_COLUMNS)).join("\n");
        let facts = [self.setup(), self.model.method()].concat();
        let mut paragraphs = vec![
            self.model.title.clone(),
            Vec::from_iter(facts.iter().map(|(name, text)| fold(&format!("{name:<9}  {text}")))).join("\n"),
            self.times().text(),
            self.intervals().text(),
            self.slots().text(),
            self.traffic().text(),
            Vec::from_iter(self.warnings().iter().map(fold)).join("\n"),
        ];
        paragraphs.retain(|paragraph| !paragraph.is_empty());
        paragraphs.join("\n\n")
    }

    /// Every shard and protocol has the same columns, so their files can be concatenated.
    pub(super) fn csv(&self) -> anyhow::Result<String> {
        let field = |path: &str| (path.replace('/', "_"), format!("/{path}"));
        let mut columns: Vec<(String, String)> = CSV_FIELDS.split(' ').map(field).collect();
        for direction in ["sent", "received"] {
            for rate in ["median", "max", "mean", "mean_turbine", "mean_repair", "mean_votes"] {
                columns.push(field(&format!("{direction}_bytes_per_second/{rate}")));
            }
        }
        for statistic in ["median_ms", "p90_ms", "low_ms", "high_ms"] {
            for stage in ["received", "confirmed", "finalized"] {
                for share in SHARES {
                    columns.push((
                        format!("{stage}_{share}_{statistic}"),
                        format!("/{stage}/{}/{statistic}", share - 1),
                    ));
                }
            }
        }
        columns.extend(CSV_LATER_FIELDS.split(' ').chain(["version"]).map(field));

        let mut writer = csv::Writer::from_writer(Vec::new());
        writer.write_record(columns.iter().map(|(name, _)| name))?;
        for run in &self.runs {
            let mut json = serde_json::to_value(run)?;
            json["version"] = self.model.version.as_str().into();
            writer.write_record(columns.iter().map(
                |(_, path)| match json.pointer(path).expect("a field of a run") {
                    Value::Null => String::new(),
                    Value::String(text) => text.clone(),
                    other => other.to_string(),
                },
            ))?;
        }
        Ok(String::from_utf8(writer.into_inner()?)?)
    }
}
