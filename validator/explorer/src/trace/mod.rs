//! One transaction's path through this node: its steps in Gulf Stream, and each block that holds it.

pub(crate) mod steps;

use crate::explain::details::{InstructionDetails, instruction_details};
use crate::explain::{explain, explain_with};
use crate::forks::{Forks, LostFork, Standing};
use crate::mechanisms::shreds::{ArrivedBy, ShredKind, SlotShreds};
use crate::mechanisms::{poh, turbine};
use crate::{failures::is_instruction_error, numbers};
use serde::Serialize;
use steps::TracedStep;
use sundog_gulfstream::{Mark, Step};
use sundog_ledger::{Ledger, LedgerError};
use sundog_node::View;
use sundog_telemetry::trace::{BlockVotes, PohPosition};
use sundog_telemetry::{FailureKind, Failures, Who, explanation::Explanation};
use sundog_types::{Signature, Slot, shred::Shred};

/// What a node knows of a transaction.
#[derive(Debug, Serialize)]
pub struct Trace {
    steps: Vec<TracedStep>,
    blocks: Vec<TracedBlock>,
    rejection: Option<Rejection>,
    /// What holds up the node's queue, if it has queued the transaction and no block has it.
    queue: Option<sundog_telemetry::trace::LeaderQueue>,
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

/// A block that holds the transaction.
#[derive(Debug, Serialize)]
struct TracedBlock {
    /// The number that apps see, which is ahead of `ledger_slot` after time travel.
    slot: u64,
    ledger_slot: u64,
    /// A coarser form of `standing`: finalized, confirmed, abandoned or open.
    fate: &'static str,
    standing: Standing,
    /// The same as `slot`, if that differs from the ledger's.
    app_slot: Option<u64>,
    /// The competing forks, if the block was rolled back.
    fork: Option<LostFork>,
    /// The data shred in which it begins.
    shred: Option<u32>,
    /// When this node broadcast that shred as the leader, in milliseconds since the Unix epoch.
    left_at: Option<u64>,
    fec_set: Option<u32>,
    leader: Option<Who>,
    /// Whether the chain runs Alpenglow.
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
    /// Builds the trace from the ledger, and from the `marks` that Gulf Stream recorded for the transaction.
    ///
    /// # Errors
    /// If the ledger cannot be read.
    pub fn read(signature: &Signature, marks: &[Mark], ledger: &Ledger, view: &View) -> Result<Self, LedgerError> {
        let forks = Forks::new(ledger, view)?;
        let numbering = numbers::numbering(view);
        let first_slot = forks.first_slot()?;
        let mut is_purged = marks.iter().any(|mark| matches!(mark.step, Step::Executed(slot) if slot < first_slot));

        // A transaction can be in several blocks, one on each fork.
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
            let votes = view.activity().votes().votes_on(slot.get(), &stakes);

            blocks.push(TracedBlock {
                slot: forks.number(slot),
                ledger_slot: slot.get(),
                fate: fate(forks.standing(slot)?),
                standing: forks.standing(slot)?,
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
                explanation: explain_with(&executed, Some(&view.processed)),
                error: executed.meta.status.err().map(|error| error.to_string()),
                logs: executed.meta.logs.unwrap_or_default(),
            });
        }

        let dead_slots =
            view.activity().dead_slots().keys().filter_map(|slot| numbering.reachable(slot.get())).collect();
        let is_queued = blocks.is_empty() && marks.iter().any(|mark| mark.step == Step::Held);
        let queue = is_queued.then(|| view.leader_queue());
        Ok(Self { steps: steps::list(marks, &forks), blocks, rejection: None, queue, dead_slots, is_purged })
    }

    /// Adds what the node's list of failures says about the transaction: its preflight rejection, or why it was dropped.
    #[must_use]
    pub fn with_rejection(mut self, signature: &Signature, failures: &Failures) -> Self {
        for failure in failures.iter().filter(|failure| failure.signature == *signature) {
            if let Some(simulated) = &failure.simulated {
                // Errors about fees and rent were explained at the time, while the balances were still the same.
                let mut explanation = explain(simulated);
                if let Some(error) = &mut explanation.error
                    && !is_instruction_error(simulated)
                {
                    error.message = Some(failure.why.clone());
                }
                self.rejection =
                    Some(Rejection { at: failure.at, explanation, details: instruction_details(simulated) });
            } else if failure.kind == FailureKind::Dropped {
                steps::restore_drop(&mut self.steps, failure);
            }
        }
        self
    }
}

const fn fate(standing: Standing) -> &'static str {
    match standing {
        Standing::Finalized => "finalized",
        Standing::Confirmed => "confirmed",
        Standing::RolledBack => "abandoned",
        Standing::Processed | Standing::OtherFork => "open",
    }
}

/// The leader of a slot. The ledger remembers it for longer than the schedule does.
fn leader(ledger: &Ledger, view: &View, slot: Slot) -> Option<Who> {
    let recorded = || SlotShreds::read(ledger, slot).ok()?.leader.parse().ok();
    view.leaders.leader(slot).or_else(recorded).as_ref().map(Who::of)
}

/// The data shred in which a signature begins. It may span two shreds, so this searches their joined payloads.
fn shred_with(ledger: &Ledger, slot: Slot, signature: &Signature) -> Result<Option<u32>, LedgerError> {
    let mut block = Vec::new();
    let mut ends = Vec::new();
    for shred in ledger.data_shreds(slot)?.into_iter().map_while(|payload| Shred::raw(payload).parse().ok()) {
        block.extend_from_slice(shred.data());
        ends.push(block.len());
    }

    let offset = block.windows(size_of::<Signature>()).position(|bytes| bytes == signature.as_ref());
    Ok(offset.map(|offset| ends.partition_point(|end| *end <= offset) as u32))
}

fn broadcast_time(ledger: &Ledger, slot: Slot, index: u32) -> Option<u64> {
    let shreds = SlotShreds::read(ledger, slot).ok()?;
    let mut ours = shreds.arrivals.iter().filter(|shred| shred.how == ArrivedBy::Own);
    let shred = ours.find(|shred| shred.kind == ShredKind::Data && shred.index == index)?;
    Some(shreds.first_unix_ms + u64::from(shred.at_ms))
}
