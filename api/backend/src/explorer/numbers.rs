//! Converts ledger slots to the slot numbers that apps see, which are ahead after time travel.

use crate::view::timeline;
use sundog_client::dashboard::numbering_of;
use sundog_node::View;
use sundog_reports::{queries::Numbering, telemetry::Failure};

/// The node's conversion from slots to numbers, in a form that can be sent to the dashboard.
#[must_use]
pub fn numbering(view: &View) -> Numbering {
    numbering_of(&timeline(view))
}

/// Renumbers the failures in blocks, and leaves out those that a network reset has undone.
#[must_use]
pub(crate) fn renumber_failures(mut failures: Vec<Failure>, view: &View) -> Vec<Failure> {
    let numbering = numbering(view);
    failures.retain_mut(|failure| {
        let Some(slot) = failure.slot else { return true };
        failure.slot = numbering.reachable(slot);
        failure.slot.is_some()
    });
    failures
}
