//! The table of measurements.

use super::Row;
use crate::page::{Column, TableMarkers, percent};
use sundog_reports::queries::text::grouped;

/// Where the table goes in a document.
pub const MARKERS: TableMarkers = TableMarkers {
    begin: "<!-- sundog sim gossip: begin -->",
    end: "<!-- sundog sim gossip: end -->",
};

/// Its columns.
pub const COLUMNS: [Column<Row>; 23] = [
    ("nodes", |row| grouped(row.plan.nodes as u64)),
    ("origins", |row| grouped(row.origins as u64)),
    ("loss", |row| format!("{} %", row.plan.loss_percent)),
    ("churn", |row| format!("{} %", row.plan.churn_percent)),
    ("new: 50 %", |row| rounds(row.fresh.rounds[0])),
    ("99 %", |row| rounds(row.fresh.rounds[1])),
    ("100 %", |row| rounds(row.fresh.rounds[2])),
    ("reached", |row| percent(row.fresh.reached)),
    ("settled: 50 %", |row| rounds(row.settled.rounds[0])),
    ("99 %", |row| rounds(row.settled.rounds[1])),
    ("100 %", |row| rounds(row.settled.rounds[2])),
    ("reached", |row| percent(row.settled.reached)),
    ("pushed", |row| format!("{:.1} %", row.pushed_share * 100.0)),
    ("copies: Vote", |row| copies(row, "Vote")),
    ("EpochSlots", |row| copies(row, "EpochSlots")),
    ("ContactInfo", |row| copies(row, "ContactInfo")),
    ("kB/s out", |row| kilobytes(row.sent.values())),
    ("kB/s in", |row| kilobytes(row.received.values())),
    ("pushes", |row| kilobytes(row.received.get("push"))),
    ("pull requests", |row| kilobytes(row.received.get("pull request"))),
    ("pull responses", |row| kilobytes(row.received.get("pull response"))),
    ("prunes", |row| kilobytes(row.received.get("prune"))),
    ("pings, pongs", |row| kilobytes(row.received.get("ping, pong"))),
];

fn rounds(rounds: Option<f64>) -> String {
    rounds.map_or("never".into(), |rounds| format!("{rounds:.1}"))
}

fn copies(row: &Row, kind: &str) -> String {
    row.copies.get(kind).map_or("-".into(), |copies| format!("{copies:.2}"))
}

fn kilobytes<'a>(bytes: impl IntoIterator<Item = &'a f64>) -> String {
    format!("{:.1}", bytes.into_iter().sum::<f64>() / 1e3)
}
