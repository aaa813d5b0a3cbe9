//! The table of `sundog bench api`: a row for each case, and a column for each target.

use super::{meter::Cost, target::NotServed};
use serde::Serialize;
use sundog_client::RequestError;
use sundog_rpc::error::METHOD_NOT_FOUND;

/// The characters of a case's name, and of each figure.
const NAME_WIDTH: usize = 64;
const CELL_WIDTH: usize = 12;

/// A target with its chain.
#[derive(Serialize)]
pub(super) struct Column {
    pub(super) name: String,
    pub(super) accounts: u64,
    pub(super) transfers: usize,
    pub(super) is_this_build: bool,
}

/// What came of one case on one target.
#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Outcome {
    Cost(Cost),
    /// The target does not have this method or interface.
    Missing,
    /// It gave an error or a wrong response.
    Failed(String),
}

impl Outcome {
    pub(super) fn of(result: anyhow::Result<Cost>) -> Self {
        match result {
            Ok(cost) => Self::Cost(cost),
            Err(error) => {
                let code = error.downcast_ref().and_then(RequestError::code);
                if error.is::<NotServed>() || code == Some(METHOD_NOT_FOUND) {
                    Self::Missing
                } else {
                    Self::Failed(format!("{error:#}"))
                }
            }
        }
    }
}

#[derive(Serialize)]
pub(super) struct Row {
    pub(super) case: String,
    /// One for each column.
    pub(super) outcomes: Vec<Outcome>,
}

#[derive(Serialize)]
pub(super) struct Report {
    columns: Vec<Column>,
    pub(super) rows: Vec<Row>,
    #[serde(skip)]
    shows_latency: bool,
}

impl Report {
    pub(super) const fn new(columns: Vec<Column>, shows_latency: bool) -> Self {
        Self {
            columns,
            rows: Vec::new(),
            shows_latency,
        }
    }

    pub(super) fn head(&self) -> String {
        let title = if self.shows_latency {
            "latency, ms"
        } else {
            "CPU time, ms"
        };
        let mut names = format!("{title:NAME_WIDTH$}");
        let mut sizes = format!("{:NAME_WIDTH$}", "accounts");
        for column in &self.columns {
            names += &format!(" {:>CELL_WIDTH$.CELL_WIDTH$}", column.name);
            sizes += &format!(" {:>CELL_WIDTH$}", column.accounts);
        }
        if self.own_sizes().is_some() {
            names += &format!(" {:>CELL_WIDTH$}", "growth");
        }
        format!("{names}\n{sizes}")
    }

    pub(super) fn line(&self, row: &Row) -> String {
        let mut line = format!("{:NAME_WIDTH$}", row.case);
        for outcome in &row.outcomes {
            let cell = match outcome {
                Outcome::Cost(cost) => rounded(self.figure(cost)),
                Outcome::Missing => "-".to_owned(),
                Outcome::Failed(_) => "failed".to_owned(),
            };
            line += &format!(" {cell:>CELL_WIDTH$}");
        }

        if let Some([small, large]) = self.own_sizes()
            && let (Outcome::Cost(small), Outcome::Cost(large)) = (&row.outcomes[small], &row.outcomes[large])
        {
            let growth = format!("{:.1}x", self.figure(large) / self.figure(small));
            line += &format!(" {growth:>CELL_WIDTH$}");
        }
        line
    }

    /// A line for each failure.
    pub(super) fn failures(&self) -> impl Iterator<Item = String> {
        self.rows.iter().flat_map(|row| {
            self.columns.iter().zip(&row.outcomes).filter_map(|(column, outcome)| {
                let Outcome::Failed(why) = outcome else { return None };
                Some(format!("{} on {} ({}): {why}", row.case, column.name, column.accounts))
            })
        })
    }

    /// Whether a case failed on this build. Other builds and peers may differ.
    pub(super) fn has_own_failure(&self) -> bool {
        let mut outcomes = self.rows.iter().flat_map(|row| self.columns.iter().zip(&row.outcomes));
        outcomes.any(|(column, outcome)| column.is_this_build && matches!(outcome, Outcome::Failed(_)))
    }

    /// The columns of this build's smallest and largest chain, if it has several.
    fn own_sizes(&self) -> Option<[usize; 2]> {
        let first = self.columns.iter().position(|column| column.is_this_build)?;
        let last = self.columns.iter().rposition(|column| column.is_this_build)?;
        (first < last).then_some([first, last])
    }

    fn figure(&self, cost: &Cost) -> f64 {
        match cost.cpu_ms {
            Some(cpu_ms) if !self.shows_latency => cpu_ms,
            _ => cost.latency_ms,
        }
    }
}

/// Two or three significant digits.
fn rounded(ms: f64) -> String {
    let decimals = match ms {
        ..0.1 => 3,
        ..10.0 => 2,
        _ => 0,
    };
    format!("{ms:.decimals$}")
}
