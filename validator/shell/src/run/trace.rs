//! What a node knows of the way of a transaction.

use crate::run::{
    explain::explain,
    shreds::{ArrivedBy, ShredKind, SlotShreds},
};
use serde::Serialize;
use sundog_gulfstream::{DropReason, Mark, Source, Step};
use sundog_ledger::{Ledger, LedgerError};
use sundog_node::View;
use sundog_types::{Signature, Slot, shred::Shred};
use sundog_watch::{Failure, FailureKind, Failures, Who, explanation::Explanation};

/// What a node knows of a transaction.
#[derive(Debug, Serialize)]
pub struct Trace {
    steps: Vec<TracedStep>,
    blocks: Vec<TracedBlock>,
    rejection: Option<Rejection>,
}

/// The simulation for which the RPC's preflight last refused it.
#[derive(Debug, Serialize)]
struct Rejection {
    at: u64,
    explanation: Explanation,
}

#[derive(Debug, Serialize)]
struct TracedStep {
    at: u64,
    /// They stand between the names of the node and of the peer.
    words: String,
    peer: Option<Who>,
    /// How well this explains that it did not land, from 0 for not at all. What a bank refuses expires too, later.
    blame: u8,
}

/// A block that holds the transaction.
#[derive(Debug, Serialize)]
struct TracedBlock {
    slot: u64,
    fate: &'static str,
    /// The data shred in which it begins, and when that left if this node made it.
    shred: Option<u32>,
    left_at: Option<u64>,
    error: Option<String>,
    logs: Vec<String>,
    explanation: Explanation,
}

impl Trace {
    /// The trace from a transaction's marks and the ledger. A step that is repeated stands once.
    ///
    /// # Errors
    /// If the ledger cannot be read.
    pub fn read(signature: &Signature, marks: &[Mark], ledger: &Ledger, view: &View) -> Result<Self, LedgerError> {
        let mut firsts: Vec<&Mark> = Vec::new();
        for mark in marks {
            if firsts.iter().all(|first| first.step != mark.step) {
                firsts.push(mark);
            }
        }
        let mut blocks = Vec::new();
        for (slot, index) in ledger.positions(signature)? {
            let Some(executed) = ledger.transaction_at(slot, index)? else { continue };
            let shred = shred_with(ledger, slot, signature)?;
            blocks.push(TracedBlock {
                slot: slot.get(),
                fate: fate(ledger, view, slot)?,
                shred,
                left_at: shred.and_then(|shred| left_at(ledger, slot, shred)),
                explanation: explain(&executed),
                error: executed.meta.status.err().map(|error| error.to_string()),
                logs: executed.meta.logs.unwrap_or_default(),
            });
        }
        Ok(Self { steps: firsts.into_iter().map(step).collect(), blocks, rejection: None })
    }

    /// The same trace with the transaction's preflight rejection, if it is among these failures.
    #[must_use]
    pub fn with_rejection(self, signature: &Signature, failures: &Failures) -> Self {
        let rejection =
            |failure: &Failure| Some(Rejection { at: failure.at, explanation: explain(failure.simulated.as_ref()?) });
        Self {
            rejection: failures.iter().filter(|failure| failure.signature == *signature).find_map(rejection),
            ..self
        }
    }
}

/// The failures to list: a transaction that was dropped or rejected once, and landed anyway, is none.
#[must_use]
pub fn lasting_failures(failures: &Failures, ledger: &Ledger) -> Vec<Failure> {
    let has_landed =
        |failure: &Failure| ledger.positions(&failure.signature).is_ok_and(|positions| !positions.is_empty());
    failures.iter().filter(|failure| failure.kind == FailureKind::Failed || !has_landed(failure)).cloned().collect()
}

fn step(mark: &Mark) -> TracedStep {
    let (words, peer, blame) = match &mark.step {
        Step::Submitted => ("received it over RPC".into(), None, 0),
        Step::Received(Source::Forwarded(peer)) => ("received it from".into(), Some(peer), 0),
        Step::Received(_) => ("received it from a client".into(), None, 0),
        Step::Forwarded(leader) => ("forwarded it to the leader".into(), Some(leader), 0),
        Step::Held => ("queued it for its own block".into(), None, 0),
        Step::Executed(slot) => (format!("executed it in slot {slot}"), None, 0),
        Step::Rejected(why) => (format!("could not include it in its block: {}", why.trim_end_matches('.')), None, 3),
        Step::Dropped(DropReason::Duplicate) => ("ignored a copy of it".into(), None, 0),
        Step::Dropped(why) => {
            let is_incidental = matches!(why, DropReason::Expired | DropReason::Stale | DropReason::NotLeadingSoon);
            (format!("dropped it: {}", why.words()), None, if is_incidental { 1 } else { 2 })
        }
    };
    TracedStep { at: mark.unix_ms, words, peer: peer.map(Who::of), blame }
}

fn fate(ledger: &Ledger, view: &View, slot: Slot) -> Result<&'static str, LedgerError> {
    let confirmed = view.confirmed.slot();
    Ok(if slot <= view.finalized.slot() {
        if view.unwritten_roots.contains(&slot) || ledger.is_rooted(slot)? { "finalized" } else { "abandoned" }
    } else if slot <= confirmed && view.fork.contains(&confirmed) {
        if view.fork.contains(&slot) { "confirmed" } else { "abandoned" }
    } else {
        "open"
    })
}

/// The data shred in which a signature begins.
fn shred_with(ledger: &Ledger, slot: Slot, signature: &Signature) -> Result<Option<u32>, LedgerError> {
    let (mut block, mut ends) = (Vec::new(), Vec::new());
    for shred in ledger.data_shreds(slot)?.into_iter().map_while(|payload| Shred::raw(payload).parse().ok()) {
        block.extend_from_slice(shred.data());
        ends.push(block.len());
    }
    let place = block.windows(size_of::<Signature>()).position(|bytes| bytes == signature.as_ref());
    Ok(place.map(|place| ends.partition_point(|end| *end <= place) as u32))
}

fn left_at(ledger: &Ledger, slot: Slot, index: u32) -> Option<u64> {
    let shreds = SlotShreds::read(ledger, slot).ok()?;
    let own = shreds
        .arrivals
        .iter()
        .find(|one| (one.how, one.kind, one.index) == (ArrivedBy::Own, ShredKind::Data, index))?;
    Some(shreds.first_unix_ms + u64::from(own.at_ms))
}
