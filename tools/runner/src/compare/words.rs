//! The sentences and cells that the terminal and the Markdown report share.

use std::path::Path;
use sundog_debug::compare::report::{Cause, Comparison, Difference, Units, Values};
use sundog_reports::queries::text::counted;

/// The causes that a report lists. The JSON has them all.
pub(crate) const CAUSES_SHOWN: usize = 20;
/// How many changed accounts of a transaction a report lists.
const ACCOUNTS_SHOWN: usize = 4;
/// How many characters of return data a report shows.
const RETURNED_SHOWN: usize = 130;

/// A comparison, with the arguments that its report depends on.
pub(crate) struct Findings<'a> {
    pub comparison: &'a Comparison,
    /// The file of `--program`. `None` if feature gates were compared.
    pub other_build: Option<&'a Path>,
    /// The allowed growth of compute units, in percent.
    pub limit: Option<f64>,
}

impl<'a> Findings<'a> {
    pub(crate) fn headline(&self) -> String {
        let Comparison {
            transactions,
            changed,
            program,
            ..
        } = self.comparison;
        let change = match (self.other_build, program) {
            (Some(file), Some(program)) => format!("from {} to the suite's build of {}", file.display(), program.name),
            (Some(file), None) => format!("from {} to the suite's build", file.display()),
            (None, _) => "under the upcoming feature gates".to_owned(),
        };
        format!(
            "{changed} of {} changed {change}",
            counted(*transactions, "transaction")
        )
    }

    fn is_over_limit(&self, units: &Units) -> bool {
        self.limit.is_some_and(|limit| units.growth_max > limit)
    }

    /// The instructions whose compute units grew by more than the limit.
    pub(crate) fn over_limit(&self) -> Vec<&'a str> {
        let over = self.comparison.units.iter().filter(|units| self.is_over_limit(units));
        over.map(|units| units.instruction.as_str()).collect()
    }

    /// For each instruction whose units changed: its name, calls, mean units before and after, and largest growth.
    pub(crate) fn unit_rows(&self) -> Vec<[String; 5]> {
        let mut rows = Vec::new();
        for units in self
            .comparison
            .units
            .iter()
            .filter(|units| units.before != units.after || units.growth_max > 0.0)
        {
            let [before, after] = [units.before, units.after].map(|total| (total / units.calls).to_string());
            let mark = if self.is_over_limit(units) {
                ", over the limit"
            } else {
                ""
            };
            let growth = format!("{:+.2}%{mark}", units.growth_max);
            rows.push([
                units.instruction.clone(),
                units.calls.to_string(),
                before,
                after,
                growth,
            ]);
        }
        rows
    }

    /// Where a cause is in the program: its file and line, or else its function or address.
    pub(crate) fn location(&self, cause: &Cause) -> Option<String> {
        let location = cause.location.as_ref()?;
        let place = match (&location.file, location.line) {
            (Some(file), Some(line)) => format!("{file}:{line}"),
            _ => format!(
                "{} in {}",
                location.function.as_ref().or(location.address.as_ref())?,
                location.program
            ),
        };
        if location.is_before
            && let Some(other_build) = self.other_build
        {
            return Some(format!("{place} of {}", other_build.display()));
        }
        Some(place)
    }

    /// What the reader must know to judge the result.
    pub(crate) fn notes(&self) -> Vec<String> {
        let mut notes = Vec::new();
        if let Some(hidden @ 1..) = self.comparison.causes.len().checked_sub(CAUSES_SHOWN) {
            notes.push(format!(
                "This leaves out {}; --json lists all.",
                counted(hidden, "cause")
            ));
        }
        if let Some(gates) = &self.comparison.gates {
            let tried = counted(gates.tried.len(), "gate");
            notes.push(format!(
                "Tried {tried} together, from the table of feature gates of {}.",
                gates.mainnet_date
            ));
            for untried in &gates.not_tried {
                notes.push(format!("Not tried: {} ({}).", untried.gates.join(", "), untried.reason));
            }
        }
        notes.push(
            "Each transaction was replayed from the state that it saw, so a difference does not carry over to later \
             ones. Transactions that call only builtin programs are not compared."
                .to_owned(),
        );
        notes
    }
}

/// Each change of a transaction: what changed, and how.
pub(crate) fn changes(difference: &Difference) -> Vec<(&'static str, String)> {
    let mut changes = Vec::new();
    if let Some(Values { before, after, .. }) = &difference.error {
        let [before, after] = [before, after].map(|error| error.as_deref().unwrap_or("success"));
        changes.push(("result", format!("{before} -> {after}")));
    }

    for account in difference.accounts.iter().take(ACCOUNTS_SHOWN) {
        changes.push((
            "account",
            format!("{} {}", account.address, account.changes.text().unwrap_or_default()),
        ));
    }
    if let Some(hidden @ 1..) = difference.accounts.len().checked_sub(ACCOUNTS_SHOWN) {
        changes.push(("account", format!("and {hidden} more")));
    }

    if let Some(Values { before, after, .. }) = &difference.return_data {
        let [before, after] = [before, after].map(|data| match data.as_deref() {
            Some(data) if data.len() > RETURNED_SHOWN => format!("{data:.RETURNED_SHOWN$}…"),
            data => data.unwrap_or("nothing").to_owned(),
        });
        changes.push(("returned", format!("{before} -> {after}")));
    }
    changes
}

pub(crate) fn example(difference: &Difference) -> String {
    let signature = difference.signature.as_deref().unwrap_or("an unsigned transaction");
    let how = if difference.landed { "in" } else { "simulated on" };
    format!("{signature} {how} slot {}", difference.slot)
}
