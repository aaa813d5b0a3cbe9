//! Which faults each of the product's call sites met, and which it did not.

use serde::{Deserialize, Serialize};
use std::{collections::BTreeSet, fmt};
use sundog_gateway::journal::Event;
use sundog_reports::queries::text::counted;

/// A call site: a line of the product, which is the code under test, and the RPC method that it requests.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Site {
    /// As `file:line`.
    pub line: String,
    pub method: String,
}

impl Site {
    pub(crate) fn of(request: &Event) -> Self {
        let line = request.origin.as_ref().and_then(|origin| origin.site.clone());
        Self {
            line: line.unwrap_or_else(|| "(unknown line)".to_owned()),
            method: request.method.clone(),
        }
    }
}

impl fmt::Display for Site {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.line, self.method)
    }
}

/// The faults of one site, by name. Each fault is in one set only, for the furthest that any of its runs has come.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct SiteCoverage {
    pub site: Site,
    /// The fault happened, and its run was judged.
    tried: BTreeSet<String>,
    /// A run was made, but the fault did not happen or the run could not be judged.
    not_reached: BTreeSet<String>,
    /// The time ran out first, or the search left it out.
    not_tried: BTreeSet<String>,
}

impl SiteCoverage {
    pub(crate) fn note_planned(&mut self, fault: &str) {
        if !self.tried.contains(fault) && !self.not_reached.contains(fault) {
            self.not_tried.insert(fault.to_owned());
        }
    }

    pub(crate) fn note_not_reached(&mut self, fault: &str) {
        self.not_tried.remove(fault);
        if !self.tried.contains(fault) {
            self.not_reached.insert(fault.to_owned());
        }
    }

    /// Stops counting a fault as tried, even if other runs passed, because one that looked like a bug was never
    /// confirmed or refuted.
    pub(crate) fn note_unsettled(&mut self, fault: &str) {
        self.tried.remove(fault);
        self.note_planned(fault);
    }

    pub(crate) fn note_tried(&mut self, fault: &str) {
        self.not_tried.remove(fault);
        self.not_reached.remove(fault);
        self.tried.insert(fault.to_owned());
    }
}

/// The coverage of every site, sorted by site. The limits of a run's record and of the planner bound its size.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Coverage(Vec<SiteCoverage>);

impl Coverage {
    /// A site's coverage. A new site is added to the list.
    pub(crate) fn at(&mut self, site: &Site) -> &mut SiteCoverage {
        let index = match self.0.binary_search_by(|known| known.site.cmp(site)) {
            Ok(index) => index,
            Err(index) => {
                let new = SiteCoverage {
                    site: site.clone(),
                    ..SiteCoverage::default()
                };
                self.0.insert(index, new);
                index
            }
        };
        &mut self.0[index]
    }

    pub(crate) fn merge(&mut self, other: Self) {
        for theirs in other.0 {
            let ours = self.at(&theirs.site);
            for fault in &theirs.tried {
                ours.note_tried(fault);
            }
            for fault in &theirs.not_reached {
                ours.note_not_reached(fault);
            }
            for fault in &theirs.not_tried {
                ours.note_planned(fault);
            }
        }
    }

    /// How many faults were tried, and how many were planned.
    pub(crate) fn totals(&self) -> (usize, usize) {
        let tried: usize = self.0.iter().map(|each| each.tried.len()).sum();
        let left: usize = self
            .0
            .iter()
            .map(|each| each.not_reached.len() + each.not_tried.len())
            .sum();
        (tried, tried + left)
    }

    /// How many faults had no run.
    pub(crate) fn untried(&self) -> usize {
        self.0.iter().map(|each| each.not_tried.len()).sum()
    }

    /// The share of the planned faults that were tried, rounded down. It is 100 for a shard with nothing to try.
    pub(crate) fn percent(&self) -> usize {
        let (tried, planned) = self.totals();
        (100 * tried).checked_div(planned).unwrap_or(100)
    }

    /// A headline, and a line for each site.
    pub(crate) fn lines(&self) -> Vec<String> {
        let Some(width) = self.0.iter().map(|each| each.site.to_string().chars().count()).max() else {
            return Vec::new();
        };
        let (tried, planned) = self.totals();
        let mut lines = Vec::new();
        for each in &self.0 {
            let mut parts = Vec::new();
            if !each.tried.is_empty() {
                parts.push(listed(&each.tried));
            }
            if !each.not_reached.is_empty() {
                parts.push(format!("not reached: {}", listed(&each.not_reached)));
            }
            if !each.not_tried.is_empty() {
                parts.push(format!("{} not tried", each.not_tried.len()));
            }
            if parts.is_empty() {
                parts.push("no fault planned".to_owned());
            }
            lines.push(format!("  {:<width$}  {}", each.site.to_string(), parts.join("; ")));
        }

        let reached = self.0.iter().filter(|each| !each.tried.is_empty()).count();
        let sites = counted(self.0.len(), "call site");
        lines.insert(
            0,
            format!(
                "coverage: {tried} of {}, at {reached} of {sites}",
                counted(planned, "fault")
            ),
        );
        lines
    }
}

/// Joins names with commas.
pub(super) fn listed(names: &BTreeSet<String>) -> String {
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    names.join(", ")
}
