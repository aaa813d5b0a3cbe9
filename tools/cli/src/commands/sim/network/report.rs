//! The results as tables, JSON and CSV.

use super::model::Model;
use crate::plural::counted;
use serde::Serialize;
use serde_json::Value;
use sundog_network::{Latency, Outcome, Plan, Protocol};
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

#[derive(Serialize)]
pub(super) struct Report {
    pub(super) model: Model,
    pub(super) runs: Vec<Row>,
}

#[derive(Serialize)]
pub(super) struct Row {
    pub(super) label: String,
    #[serde(flatten)]
    pub(super) plan: Plan,
    #[serde(flatten)]
    pub(super) outcome: Outcome,
}

/// A stage's name, and where an outcome has its times.
pub(super) type Stage = (&'static str, fn(&Outcome) -> &[Latency]);

/// A table for the terminal and the page.
pub(super) struct Section<const N: usize> {
    pub(super) caption: &'static str,
    pub(super) heads: [&'static str; N],
    pub(super) rows: Vec<[String; N]>,
}

impl<const N: usize> Section<N> {
    fn text(self) -> String {
        let column =
            |head| if matches!(head, "run" | "block") { Column::left(head, 0) } else { Column::right(head, 0) };
        format!("{}\n{}", self.caption, Table::new(self.heads.map(column), self.rows).lines(usize::MAX).join("\n"))
    }
}

pub(super) fn megabytes(bytes: u64) -> f64 {
    bytes as f64 / 1e6
}

impl Report {
    pub(super) fn stages(&self) -> Vec<Stage> {
        let mut stages: Vec<Stage> = vec![("received", |outcome| &outcome.received)];
        if self.model.protocol != Protocol::TurbineOnly {
            let confirmed = if self.model.protocol == Protocol::Alpenglow { "notarized" } else { "confirmed" };
            stages.push((confirmed, |outcome| &outcome.confirmed));
            stages.push(("finalized", |outcome| &outcome.finalized));
        }
        stages
    }

    pub(super) fn times(&self) -> Section<8> {
        let mut rows = Vec::new();
        for run in &self.runs {
            for (stage, latencies) in self.stages() {
                let median = |share: usize| latencies(&run.outcome)[share - 1].median_ms;
                rows.push(std::array::from_fn(|column| match column {
                    0 => run.label.clone(),
                    1 => stage.to_owned(),
                    _ => median(SHARES[column - 2]).map_or("never".to_owned(), |ms| ms.to_string()),
                }));
            }
        }
        let caption = "Median milliseconds from the leader's last shred, by share of the online stake";
        Section { caption, heads: ["run", "block", "33%", "50%", "67%", "80%", "95%", "100%"], rows }
    }

    pub(super) fn slots(&self) -> Section<6> {
        let percent = |share: Option<f64>| share.map_or("-".to_owned(), |share| format!("{share:.1}%"));
        let row = |Row { label, plan, outcome }: &Row| {
            [
                label.clone(),
                outcome.offline_nodes.to_string(),
                percent(Some(outcome.offline_stake_percent)),
                format!("{} of {}", outcome.skipped_slots, plan.slots - outcome.undecided_slots),
                percent(outcome.without_repair_percent),
                percent(outcome.fast_finalized_percent),
            ]
        };
        let heads = ["run", "offline nodes", "their stake", "skipped", "without repair", "fast path"];
        Section { caption: "Slots", heads, rows: self.runs.iter().map(row).collect() }
    }

    pub(super) fn traffic(&self) -> Section<8> {
        let row = |run: &Row| {
            let (sent, received) = (run.outcome.sent_bytes_per_second, run.outcome.received_bytes_per_second);
            let rates =
                [received.mean, sent.median, sent.max, sent.mean, sent.mean_turbine, sent.mean_repair, sent.mean_votes];
            std::array::from_fn(|column| match column {
                0 => run.label.clone(),
                _ => format!("{:.2}", megabytes(rates[column - 1])),
            })
        };
        let heads = ["run", "mean in", "median out", "max out", "mean out", "Turbine", "repair", "votes"];
        Section { caption: "MB per second per node", heads, rows: self.runs.iter().map(row).collect() }
    }

    /// Explains the runs that went badly.
    pub(super) fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        for Row { label, plan, outcome } in &self.runs {
            if outcome.stalled {
                let seconds = outcome.virtual_ms / 1_000;
                warnings.push(format!("{label}: stalled; slot {} was not finalized in {seconds} s.", plan.slots));
            }
            if outcome.queue_drops > 0 {
                warnings
                    .push(format!("{label}: full upload queues dropped {}.", counted(outcome.queue_drops, "packet")));
            }
        }
        warnings
    }

    pub(super) fn text(&self, columns: usize) -> String {
        let fact = |(name, text)| folded(&format!("{name:<9}  {text}"), columns.min(PROSE_COLUMNS)).join("\n");
        let mut paragraphs = vec![
            self.model.title.clone(),
            self.model.facts().map(fact).join("\n"),
            self.times().text(),
            self.slots().text(),
            self.traffic().text(),
            self.warnings().join("\n"),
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
        for statistic in ["median_ms", "p90_ms"] {
            for stage in ["received", "confirmed", "finalized"] {
                for share in SHARES {
                    columns
                        .push((format!("{stage}_{share}_{statistic}"), format!("/{stage}/{}/{statistic}", share - 1)));
                }
            }
        }

        let mut writer = csv::Writer::from_writer(Vec::new());
        writer.write_record(columns.iter().map(|(name, _)| name))?;
        for run in &self.runs {
            let json = serde_json::to_value(run)?;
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
