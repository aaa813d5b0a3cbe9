//! Converts ledger slots to the slot numbers that apps see, which are ahead after time travel.

use sundog_backend::view::timeline;
use sundog_net::page::numbering_of;
use sundog_node::View;
use sundog_telemetry::{Failure, Note, Numbering, What};

/// The node's conversion from slots to numbers, in a form that can be sent to the dashboard.
#[must_use]
pub fn numbering(view: &View) -> Numbering {
    numbering_of(&timeline(view))
}

/// Renumbers the failures in blocks, and leaves out those that a network reset has undone.
#[must_use]
pub fn renumber_failures(mut failures: Vec<Failure>, view: &View) -> Vec<Failure> {
    let numbering = numbering(view);
    failures.retain_mut(|failure| {
        let Some(slot) = failure.slot else { return true };
        failure.slot = numbering.reachable(slot);
        failure.slot.is_some()
    });
    failures
}

/// Renumbers the text of notes. Their other fields keep the ledger's slots.
pub fn renumber_messages(notes: &mut [Note], numbering: &Numbering) {
    for note in notes {
        match &mut note.what {
            What::Event(text) => *text = numbering.message(text),
            What::State(state) => state.why = state.why.as_ref().map(|why| numbering.message(why)),
            _ => {}
        }
    }
}
