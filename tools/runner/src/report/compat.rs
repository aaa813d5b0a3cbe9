//! Reads the shard reports of earlier releases.

use super::Report;

/// Marks the findings of a report that has only their verdicts' names as the runs' failures.
pub(super) fn mark_findings(report: &mut Report) {
    for run in &mut report.runs {
        if let Some(check) = &mut run.check
            && let Some((verdict, _)) = &check.verdict
        {
            check.is_finding |= run.failure.as_deref() == Some(verdict.name());
        }
    }
}
