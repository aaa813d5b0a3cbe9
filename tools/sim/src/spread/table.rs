//! The table of measurements.

use super::measure::Row;
use crate::page::{Column, TableMarkers, percent};
use sundog_reports::queries::text::grouped;

/// Where the table goes in a document.
pub const MARKERS: TableMarkers = TableMarkers {
    begin: "<!-- sundog sim turbine: begin -->",
    end: "<!-- sundog sim turbine: end -->",
};

/// Its columns.
pub const COLUMNS: [Column<Row>; 16] = [
    ("nodes", |row| grouped(row.plan.nodes as u64)),
    ("fanout", |row| row.plan.fanout.to_string()),
    ("loss", |row| format!("{} %", row.plan.loss_percent)),
    ("blocks x sets", |row| format!("{} x {}", row.plan.slots, row.plan.sets)),
    ("complete without repair", |row| percent(row.complete_without_repair)),
    ("with repair", |row| percent(row.complete)),
    ("hops, mean", |row| format!("{:.1}", row.hops_mean)),
    ("max", |row| row.hops_max.to_string()),
    ("50 %", |row| milliseconds(row.ms[0])),
    ("90 %", |row| milliseconds(row.ms[1])),
    ("99 %", |row| milliseconds(row.ms[2])),
    ("100 %", |row| milliseconds(row.ms[3])),
    ("kB sent, mean", |row| format!("{:.0}", row.bytes_mean as f64 / 1e3)),
    ("max", |row| grouped(row.bytes_max / 1_000)),
    ("times the bound", |row| {
        format!("{:.2}", row.bytes_mean as f64 / row.bytes_bound.max(1) as f64)
    }),
    ("repair requests", |row| format!("{:.1}", row.requests_mean)),
];

fn milliseconds(ms: Option<u64>) -> String {
    ms.map_or("never".into(), |ms| format!("{} ms", grouped(ms)))
}
