//! What a node knows of the way of a transaction.

use crate::run::telemetry::{
    delivery,
    explain::{
        details::{InstructionDetails, instruction_details},
        explain, explain_with,
    },
    explorer::standing::{Forks, LostFork, Standing},
    mechanisms, numbers, poh,
    shreds::{ArrivedBy, ShredKind, SlotShreds},
};
use serde::Serialize;
use solana_transaction_error::TransactionError;
use sundog_gulfstream::{DropReason, Mark, Source, Step};
use sundog_ledger::{Ledger, LedgerError};
use sundog_node::{View, fee_payer_problem};
use sundog_telemetry::{
    Failure, FailureKind, Failures, Who,
    explanation::Explanation,
    trace::{BlockVotes, PohPosition},
};
use sundog_types::{Signature, Slot, executed::ExecutedTransaction, shred::Shred};

/// What a node knows of a transaction.
#[derive(Debug, Serialize)]
pub struct Trace {
    steps: Vec<TracedStep>,
    blocks: Vec<TracedBlock>,
    rejection: Option<Rejection>,
    /// The recent slots whose blocks this node rejected. Only their leaders know which transactions they hold.
    dead_slots: Vec<u64>,
    /// Whether it was in a block that has been purged, or undone by a network reset.
    is_purged: bool,
}

/// The simulation for which the RPC's preflight last refused it.
#[derive(Debug, Serialize)]
struct Rejection {
    at: u64,
    explanation: Explanation,
    details: Vec<InstructionDetails>,
}

#[derive(Debug, Serialize)]
struct TracedStep {
    at: u64,
    kind: &'static str,
    /// The slot in which it was executed, or the next slot of the leader that it was forwarded to.
    slot: Option<u64>,
    /// They stand between the names of the node and of the peer.
    words: String,
    peer: Option<Who>,
    /// How well this explains that it did not land, from 0 for not at all. Among equals the first step is the cause, and
    /// later ones come from retries.
    blame: u8,
    /// The later times at which the same happened.
    repeats: Vec<Repeat>,
}

#[derive(Debug, Serialize)]
struct Repeat {
    at: u64,
    slot: Option<u64>,
}

/// A block that holds the transaction.
#[derive(Debug, Serialize)]
struct TracedBlock {
    slot: u64,
    ledger_slot: u64,
    fate: &'static str,
    /// Unlike the fate, it tells this node's own fork from the others.
    standing: Standing,
    /// The same as `slot`, if that differs from the ledger's.
    app_slot: Option<u64>,
    fork: Option<LostFork>,
    /// The data shred in which it begins, and when that left if this node made it.
    shred: Option<u32>,
    left_at: Option<u64>,
    fec_set: Option<u32>,
    leader: Option<Who>,
    has_certificates: bool,
    poh: Option<PohPosition>,
    turbine: Option<serde_json::Value>,
    consensus: Option<BlockVotes>,
    error: Option<String>,
    logs: Vec<String>,
    explanation: Explanation,
    details: Vec<InstructionDetails>,
}

impl Trace {
    /// The trace from a transaction's marks and the ledger. A step that is repeated stands once.
    ///
    /// # Errors
    /// If the ledger cannot be read.
    pub fn read(signature: &Signature, marks: &[Mark], ledger: &Ledger, view: &View) -> Result<Self, LedgerError> {
        let forks = Forks::new(ledger, view)?;
        let numbering = numbers::numbering(view);
        let first_slot = forks.first_slot()?;
        let mut is_purged = marks.iter().any(|mark| matches!(mark.step, Step::Executed(slot) if slot < first_slot));

        let mut blocks = Vec::new();
        for (slot, index) in ledger.positions(signature)? {
            if slot < first_slot {
                is_purged = true;
                continue;
            }
            let Some(executed) = ledger.transaction_at(slot, index)? else { continue };
            let shred = shred_with(ledger, slot, signature)?;
            let stakes = view.processed.epoch_stakes(view.leaders.epoch(slot));
            let stakes = stakes.unwrap_or_else(|| view.processed.current_epoch_stakes());
            blocks.push(TracedBlock {
                slot: forks.number(slot),
                ledger_slot: slot.get(),
                fate: fate(forks.standing(slot)?),
                standing: forks.standing(slot)?,
                app_slot: forks.app_slot(slot),
                fork: forks.lost_fork(slot)?,
                details: instruction_details(&executed),
                shred,
                left_at: shred.and_then(|shred| left_at(ledger, slot, shred)),
                fec_set: shred.map(delivery::fec_set),
                leader: mechanisms::leader(ledger, view, slot),
                has_certificates: view.processed.consensus().has_certificates(),
                poh: poh::position(ledger, slot, index)?,
                turbine: shred.and_then(|shred| delivery::of_shred(ledger, view, slot, shred)),
                consensus: view
                    .activity()
                    .votes()
                    .votes_on(slot.get(), &stakes)
                    .map(|votes| votes.numbered(&numbering)),
                explanation: explain_with(&executed, Some(&view.processed)),
                error: executed.meta.status.err().map(|error| error.to_string()),
                logs: executed.meta.logs.unwrap_or_default(),
            });
        }

        let dead_slots =
            view.activity().dead_slots().keys().filter_map(|slot| numbering.reachable(slot.get())).collect();
        Ok(Self { steps: steps(marks, &forks), blocks, rejection: None, dead_slots, is_purged })
    }

    /// The same trace with what these failures say about the transaction: its preflight rejection, and why it was dropped
    /// if that step has been evicted since.
    #[must_use]
    pub fn with_rejection(mut self, signature: &Signature, failures: &Failures) -> Self {
        for failure in failures.iter().filter(|failure| failure.signature == *signature) {
            if let Some(simulated) = &failure.simulated {
                let mut explanation = explain(simulated);
                if let Some(error) = explanation.error.as_mut().filter(|_| !is_instruction_error(simulated)) {
                    error.message = Some(failure.why.clone());
                }
                self.rejection =
                    Some(Rejection { at: failure.at, explanation, details: instruction_details(simulated) });
            } else if failure.kind == FailureKind::Dropped {
                let why = failure.why.trim_end_matches('.');
                if self.steps.iter().all(|step| !step.words.ends_with(why)) {
                    let blame = if Failure::is_expiry(why) { 1 } else { 2 };
                    self.steps.insert(
                        0,
                        TracedStep {
                            at: failure.at,
                            kind: "dropped",
                            slot: None,
                            words: format!("dropped it: {why}"),
                            peer: None,
                            blame,
                            repeats: Vec::new(),
                        },
                    );
                }
            }
        }
        self
    }
}

fn is_instruction_error(executed: &ExecutedTransaction) -> bool {
    matches!(executed.meta.status, Err(TransactionError::InstructionError(..)))
}

/// The failure of a transaction that preflight refused. Details that depend on the chain's state are worked out now,
/// since the sender will probably fund the account and try again.
pub(crate) fn rejection(at: u64, simulated: ExecutedTransaction, view: &View) -> Failure {
    // The client chose which of these banks to simulate on.
    let banks = [&view.finalized, &view.confirmed, &view.processed];
    let why = match &simulated.meta.status {
        Err(error) if !is_instruction_error(&simulated) => banks
            .into_iter()
            .find_map(|bank| fee_payer_problem(bank, &simulated.transaction, error))
            .or_else(|| explain_with(&simulated, Some(&view.processed)).error?.message),
        _ => None,
    };
    let payer = simulated.transaction.message.static_account_keys().first();
    let is_newly_funded = simulated.meta.status == Err(TransactionError::AccountNotFound)
        && payer.is_some_and(|payer| view.processed.balance(payer) > 0);
    let mut failure = Failure::rejected(at, simulated);
    failure.why = why.unwrap_or(failure.why);
    if is_newly_funded {
        failure.why += "; a newer block funds it, so wait or use a lower `preflightCommitment`";
    }
    failure
}

/// The failures to list: a transaction that was dropped or rejected once, and landed anyway, is none. Errors have their
/// names, and instructions their numbers in the tree.
#[must_use]
pub fn lasting_failures(failures: &Failures, ledger: &Ledger) -> Vec<Failure> {
    let mut lasting = Vec::new();
    for failure in failures.iter() {
        let positions = ledger.positions(&failure.signature).unwrap_or_default();
        let line = if failure.kind == FailureKind::Failed {
            let position = positions.into_iter().find(|(slot, _)| Some(slot.get()) == failure.slot);
            let executed = position.and_then(|(slot, index)| ledger.transaction_at(slot, index).ok()?);
            executed.and_then(|executed| explain(&executed).error_line())
        } else if positions.is_empty() {
            let simulated = failure.simulated.as_deref().filter(|simulated| is_instruction_error(simulated));
            simulated.and_then(|simulated| explain(simulated).error_line())
        } else {
            continue;
        };
        lasting.push(Failure { why: line.unwrap_or_else(|| failure.why.clone()), ..failure.clone() });
    }
    lasting
}

fn steps(marks: &[Mark], forks: &Forks<'_>) -> Vec<TracedStep> {
    let mut firsts: Vec<(&Step, TracedStep)> = Vec::new();
    for mark in marks {
        let traced = step(mark, forks);
        match firsts.iter_mut().find(|(known, _)| **known == mark.step) {
            Some((_, first)) => first.repeats.push(Repeat { at: traced.at, slot: traced.slot }),
            None => firsts.push((&mark.step, traced)),
        }
    }
    firsts.into_iter().map(|(_, traced)| traced).collect()
}

fn step(mark: &Mark, forks: &Forks<'_>) -> TracedStep {
    let view = forks.view;
    let (words, peer, blame) = match &mark.step {
        Step::Submitted => ("received it over RPC".into(), None, 0),
        Step::Received(Source::Forwarded(peer)) => ("received it from".into(), Some(peer), 0),
        // A node sends the transactions from its RPC as any client does.
        Step::Received(Source::Client(Some(peer))) if view.peers.iter().any(|known| known.identity == *peer) => {
            ("received it from".into(), Some(peer), 0)
        }
        Step::Received(_) => ("received it from a client".into(), None, 0),
        Step::Forwarded(leader) => ("forwarded it to the leader".into(), Some(leader), 0),
        Step::Held => ("queued it for its own block".into(), None, 0),
        Step::Executed(slot) => (format!("executed it in slot {}", forks.number(*slot)), None, 0),
        Step::Rejected(why) => {
            let blame = if Failure::is_expiry(why) { 2 } else { 3 };
            (format!("could not include it in its block: {}", why.trim_end_matches('.')), None, blame)
        }
        Step::Dropped(DropReason::Duplicate) => ("ignored a copy of it".into(), None, 0),
        Step::Dropped(why) => {
            let is_incidental = matches!(why, DropReason::Expired | DropReason::Stale | DropReason::NotLeadingSoon);
            (format!("dropped it: {}", why.words()), None, if is_incidental { 1 } else { 2 })
        }
    };
    let (kind, slot) = match &mark.step {
        Step::Submitted => ("submitted", None),
        Step::Received(_) => ("received", None),
        Step::Forwarded(leader) => ("forwarded", mechanisms::leader_slot(view, leader, mark.unix_ms)),
        Step::Held => ("held", None),
        Step::Executed(slot) => ("executed", Some(*slot)),
        Step::Dropped(DropReason::Duplicate) => ("duplicate", None),
        Step::Rejected(_) | Step::Dropped(_) => ("dropped", None),
    };
    let slot = slot.map(|slot| forks.number(slot));
    TracedStep { at: mark.unix_ms, kind, slot, words, peer: peer.map(Who::of), blame, repeats: Vec::new() }
}

const fn fate(standing: Standing) -> &'static str {
    match standing {
        Standing::Finalized => "finalized",
        Standing::Confirmed => "confirmed",
        Standing::RolledBack => "abandoned",
        Standing::Processed | Standing::OtherFork => "open",
    }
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
