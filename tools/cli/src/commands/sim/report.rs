//! Runs simulations in parallel, and writes their figures to a page of the documentation.

use crate::heartbeat::Heartbeat;
use anyhow::Context as _;
use clap::Args;
use rayon::prelude::*;
use serde::Serialize;
use std::{
    path::{Path, PathBuf},
    sync::atomic::{AtomicUsize, Ordering},
};
use sundog_sim::page::{self, Column, TableMarkers};
use sundog_storage::files;
use sundog_terminal::{say, say_json};

/// Runs all plans, at most `at_once` in parallel; the rows are in the order of the plans.
fn run_all<P: Sync, R: Send>(
    plans: &[P],
    at_once: usize,
    run: impl Fn(&P) -> R + Sync + Send,
) -> anyhow::Result<Vec<R>> {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let pool = rayon::ThreadPoolBuilder::new()
        .num_threads(at_once.min(cores))
        .build()?;
    let status = |done| format!("simulating: {done} of {} runs done", plans.len());
    let heartbeat = Heartbeat::start(status(0));
    let done = AtomicUsize::new(0);
    let run = |plan| {
        let row = run(plan);
        heartbeat.set(status(done.fetch_add(1, Ordering::Relaxed) + 1));
        row
    };
    Ok(pool.install(|| plans.par_iter().with_max_len(1).map(run).collect()))
}

/// How a simulation is measured, and where its figures go.
pub(super) struct Measurement<P, R: 'static> {
    /// The place in a document.
    pub(super) markers: TableMarkers,
    /// Maximum number of parallel runs.
    pub(super) at_once: usize,
    pub(super) run: fn(&P) -> R,
    pub(super) columns: &'static [Column<R>],
}

/// Options shared by all measurements.
#[derive(Args)]
pub(super) struct Output {
    /// Seed for all randomness.
    #[arg(long, default_value_t = 1)]
    pub(super) seed: u64,
    /// Print JSON.
    #[arg(long)]
    json: bool,
    /// Also write the table between the markers in this document.
    #[arg(long, value_name = "FILE")]
    pub(super) write: Option<PathBuf>,
}

impl Output {
    /// Runs all plans, prints their rows and writes the document; returns the rows.
    pub(super) fn make<P: Sync, R: Send + Serialize>(
        &self,
        measurement: &Measurement<P, R>,
        plans: &[P],
    ) -> anyhow::Result<Vec<R>> {
        sundog_shell::log_to_stderr("info");
        let page = self
            .write
            .as_deref()
            .map(|path| Page::open(path, measurement.markers))
            .transpose()?;
        let rows = run_all(plans, measurement.at_once, measurement.run)?;
        let table = page::table(measurement.columns, &rows);
        if self.json {
            say_json(&rows);
        } else {
            say(table.trim_end());
        }
        if let Some(page) = page {
            page.write(&table)?;
        }
        Ok(rows)
    }
}

/// A page that a table is written to.
struct Page {
    path: PathBuf,
    text: String,
    markers: TableMarkers,
}

/// The largest document that takes a table.
const PAGE_BYTES_MAX: u64 = 16 << 20;

impl Page {
    /// Opens the page and checks that it has a place for the table before the runs, which take long.
    fn open(path: &Path, markers: TableMarkers) -> anyhow::Result<Self> {
        let unreadable = || format!("cannot read {}; pass an existing document", path.display());
        let text = String::from_utf8(files::read_bytes(path, PAGE_BYTES_MAX).with_context(unreadable)?)
            .with_context(unreadable)?;
        let no_markers = || {
            format!(
                "{} is missing the lines `{}` and `{}`; add them",
                path.display(),
                markers.begin,
                markers.end
            )
        };
        markers.insert(&text, "").with_context(no_markers)?;
        Ok(Self {
            path: path.to_owned(),
            text,
            markers,
        })
    }

    /// Writes the page with this table.
    fn write(&self, table: &str) -> anyhow::Result<()> {
        let text = self
            .markers
            .insert(&self.text, table)
            .expect("it was opened with its markers");
        Ok(files::write_whole(&self.path, text.as_bytes())?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_document_without_a_place_for_the_table_is_refused_before_anything_runs() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("page.md");
        let markers = TableMarkers {
            begin: "<!-- begin -->",
            end: "<!-- end -->",
        };
        let refused = |path: &Path| Page::open(path, markers).err().expect("refused").to_string();
        assert!(refused(&path).contains("cannot read"), "it is not there");
        std::fs::write(&path, "# A page\n").expect("written");
        assert!(refused(&path).contains("add them"));
        std::fs::write(&path, "<!-- end -->\n<!-- begin -->\n").expect("written");
        assert!(
            refused(&path).contains("add them"),
            "the markers are in the wrong order"
        );
        std::fs::write(&path, "<!-- begin -->\nold\n<!-- end -->\n").expect("written");
        Page::open(&path, markers)
            .expect("good")
            .write("new\n")
            .expect("written");
        assert_eq!(
            std::fs::read_to_string(&path).expect("read"),
            "<!-- begin -->\nnew\n<!-- end -->\n"
        );
    }

    #[test]
    fn rows_come_in_the_order_of_their_plans() {
        assert_eq!(run_all(&[3, 1, 2], 2, |plan| plan * 10).expect("threads"), [30, 10, 20]);
    }
}
