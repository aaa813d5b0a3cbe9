//! Converts between the ledger's slots and the numbers in questions and answers, which are those of RPC.

use crate::run::api::{cheats::bank_at, history::winning_level};
use std::sync::Arc;
use sundog_cheats::Timeline;
use sundog_net::page::numbering_of;
use sundog_node::View;
use sundog_telemetry::{Failure, Note, Numbering, What};

/// How clients number the blocks. A fork that has lost may lack a confirmed time travel.
pub(crate) fn timeline(view: &View) -> Arc<Timeline> {
    bank_at(view, winning_level(view)).cheats().timeline().cloned().unwrap_or_default()
}

/// The same, in the form that readers get.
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
