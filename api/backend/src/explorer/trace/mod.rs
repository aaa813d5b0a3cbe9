//! One transaction's path through this node: its steps in Gulf Stream, and each block that holds it.

pub(crate) mod expiry;
pub(crate) mod steps;

use crate::explorer::{
    explain::{details::instruction_details, explain, explain_with},
    failures::is_instruction_error,
    forks::Forks,
    mechanisms::{
        poh,
        shreds::{ArrivedBy, SlotShreds},
        turbine,
    },
    numbers,
};
use sundog_gulfstream::{Mark, Step};
use sundog_ledger::{Ledger, LedgerError};
use sundog_node::View;
use sundog_reports::{
    queries::{
        NodeId,
        failures::FailureKind,
        forks::Standing,
        shreds::ShredKind,
        transaction::{BlockReport, Fate, Rejection, TransactionReport},
    },
    telemetry::Failures,
};
use sundog_types::{RpcSlot, Signature, Slot, shred::Shred};

/// Builds the trace from the ledger, and from the `marks` that Gulf Stream recorded for the transaction.
pub(crate) fn read(
    signature: &Signature,
    marks: &[Mark],
    ledger: &Ledger,
    view: &View,
) -> Result<TransactionReport, LedgerError> {
    let forks = Forks::new(ledger, view)?;
    let numbering = numbers::numbering(view);
    let first_slot = forks.first_slot()?;
    let mut is_purged = marks
        .iter()
        .any(|mark| matches!(mark.step, Step::Executed(slot) if slot < first_slot));

    // A transaction can be in several blocks, one on each fork.
    let mut blocks = Vec::new();
    for (slot, index) in ledger.positions(signature)? {
        if slot < first_slot {
            is_purged = true;
            continue;
        }

        let Some(executed) = ledger.transaction_at(slot, index)? else {
            continue;
        };
        let shred = shred_with(ledger, slot, signature)?;
        let stakes = view.processed.epoch_stakes(view.leaders.epoch(slot));
        let stakes = stakes.unwrap_or_else(|| view.processed.current_epoch_stakes());
        let votes = view.activity.votes().votes_on(slot.get(), &stakes);

        blocks.push(BlockReport {
            slot: forks.number(slot),
            ledger_slot: Some(slot),
            fate: fate(forks.standing(slot)?),
            standing: Some(forks.standing(slot)?),
            app_slot: forks.app_slot(slot),
            fork: forks.lost_fork(slot)?,
            details: instruction_details(&executed),
            shred,
            left_at: shred.and_then(|shred| broadcast_time(ledger, slot, shred)),
            fec_set: shred.map(turbine::fec_set),
            leader: leader(ledger, view, slot),
            has_certificates: view.processed.consensus().has_certificates(),
            poh: poh::position(ledger, slot, index)?,
            turbine: shred.and_then(|shred| turbine::of_shred(ledger, view, slot, shred)),
            consensus: votes.map(|votes| votes.numbered(&numbering)),
            explanation: Some(explain_with(&executed, Some(&view.processed))),
            error: executed.meta.status.err().map(|error| error.to_string()),
            logs: executed.meta.logs.unwrap_or_default(),
        });
    }

    let dead_slots = view
        .activity
        .dead_slots()
        .keys()
        .filter_map(|slot| numbering.reachable(slot.get()))
        .map(RpcSlot::new)
        .collect();
    let mut steps = steps::list(marks, &forks);
    let is_expired = blocks.iter().all(|block| block.fate == Fate::Abandoned) && expiry::has_expired(marks, view);
    if is_expired {
        steps::add_expiry(&mut steps, marks);
    }

    let is_queued = blocks.is_empty() && !is_expired && marks.iter().any(|mark| mark.step == Step::Held);
    let queue = is_queued.then(|| view.leader_queue());
    Ok(TransactionReport {
        bundle: None,
        steps,
        blocks,
        rejection: None,
        queue,
        dead_slots,
        is_purged,
    })
}

/// Adds what the node's list of failures says about the transaction: why it was rejected or dropped.
pub(crate) fn add_failures(report: &mut TransactionReport, signature: &Signature, marks: &[Mark], failures: &Failures) {
    for failure in failures.iter().filter(|failure| failure.signature == *signature) {
        if let Some(simulated) = &failure.simulated {
            // Errors about fees and rent were explained at the time, while the balances were still the same.
            let mut explanation = explain(simulated);
            if let Some(error) = &mut explanation.error
                && !is_instruction_error(simulated)
            {
                error.message = Some(failure.why.clone());
            }
            report.rejection = Some(Rejection {
                at: failure.at,
                why: None,
                is_expiry: failure.is_expiry,
                explanation: Some(explanation),
                details: instruction_details(simulated),
            });
        } else if failure.kind == FailureKind::Rejected {
            report.rejection = Some(Rejection {
                at: failure.at,
                why: Some(failure.why.clone()),
                ..Rejection::default()
            });
        } else if failure.kind == FailureKind::Dropped {
            steps::restore_drop(&mut report.steps, marks, failure);
        }
    }
}

const fn fate(standing: Standing) -> Fate {
    match standing {
        Standing::Finalized => Fate::Finalized,
        Standing::Confirmed => Fate::Confirmed,
        Standing::RolledBack => Fate::Abandoned,
        Standing::Processed | Standing::OtherFork => Fate::Open,
    }
}

/// The leader of a slot. The ledger remembers it for longer than the schedule does.
fn leader(ledger: &Ledger, view: &View, slot: Slot) -> Option<NodeId> {
    let recorded = || SlotShreds::read(ledger, slot).ok()?.leader.parse().ok();
    view.leaders.leader(slot).or_else(recorded).as_ref().map(NodeId::of)
}

/// The data shred in which a signature begins. It may span two shreds, so this searches their joined payloads.
fn shred_with(ledger: &Ledger, slot: Slot, signature: &Signature) -> Result<Option<u32>, LedgerError> {
    let mut block = Vec::new();
    let mut ends = Vec::new();
    for shred in ledger
        .data_shreds(slot)?
        .into_iter()
        .map_while(|payload| Shred::raw(payload).parse().ok())
    {
        block.extend_from_slice(shred.data());
        ends.push(block.len());
    }

    let offset = block
        .windows(size_of::<Signature>())
        .position(|bytes| bytes == signature.as_ref());
    Ok(offset.map(|offset| ends.partition_point(|end| *end <= offset) as u32))
}

fn broadcast_time(ledger: &Ledger, slot: Slot, index: u32) -> Option<u64> {
    let shreds = SlotShreds::read(ledger, slot).ok()?;
    let mut ours = shreds.arrivals.iter().filter(|shred| shred.how == ArrivedBy::Own);
    let shred = ours.find(|shred| shred.kind == ShredKind::Data && shred.index == index)?;
    Some(shreds.first_unix_ms + u64::from(shred.at_ms))
}
