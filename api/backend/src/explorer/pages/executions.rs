//! Serves recent executions to the debugger.
//!
//! The node retains the accounts that a transaction saw, whether in a simulation or in a block. A client downloads that
//! *recording* and runs it again with tracing, so no trace can delay a vote.

use crate::explorer::forks::Forks;
use base64::{Engine as _, prelude::BASE64_STANDARD};
use solana_message::AccountKeys;
use std::{collections::BTreeSet, sync::Arc};
use sundog_ledger::LedgerError;
use sundog_reports::queries::executions::{self as reply, ExecutionKind, Executions, LastWrite, RecordingReport};
use sundog_runtime::{
    Rules,
    bank::retained::{self, Execution, Kind},
};
use sundog_types::{Pubkey, Signature, executed::ExecutedTransaction};

/// The most executions in a response. A client asks again from the next ID.
const LISTED_MAX: usize = 4_096;
/// The most blocks that are searched for an account's last writer. It is the lifetime of a blockhash.
const BLOCKS_MAX: usize = 150;

/// The newest executions of a transaction.
pub(super) fn of_transaction(forks: &Forks<'_>, signature: &Signature) -> Executions {
    let found = retained::of(&forks.view.processed).find(signature);
    list(forks, &found[found.len().saturating_sub(LISTED_MAX)..])
}

/// The oldest executions from an ID on.
pub(super) fn since(forks: &Forks<'_>, next: u64) -> Executions {
    list(forks, &retained::of(&forks.view.processed).since(next))
}

fn list(forks: &Forks<'_>, executions: &[(u64, Arc<Execution>)]) -> Executions {
    let mut rows = Vec::new();
    for (id, execution) in executions.iter().take(LISTED_MAX) {
        rows.push(reply::Execution {
            id: *id,
            signature: Some(execution.signature.to_string()),
            message_hash: execution.message_hash.to_string(),
            kind: if execution.kind == Kind::Block {
                ExecutionKind::Block
            } else {
                ExecutionKind::Simulation
            },
            slot: forks.number(execution.slot()),
            parent_hash: execution.parent_hash().to_string(),
            error: execution.verdict.status.as_ref().err().map(ToString::to_string),
            units: execution.verdict.units,
        });
    }
    Executions {
        executions: rows,
        is_supported: Some(forks.view.processed.rules() != Rules::V3_1),
    }
}

/// The state that an execution saw.
pub(super) fn recording(forks: &Forks<'_>, id: u64) -> RecordingReport {
    let execution = retained::of(&forks.view.processed).get(id);
    RecordingReport {
        recording: execution.map(|execution| BASE64_STANDARD.encode(execution.recording().encode())),
    }
}

/// What last changed an account before an execution, on its fork. There is no signature if a cheatcode or the runtime did.
pub(super) fn writer(forks: &Forks<'_>, id: u64, address: &Pubkey) -> Result<Option<LastWrite>, LedgerError> {
    let retained = retained::of(&forks.view.processed);
    let Some(reader) = retained.get(id) else {
        return Ok(None);
    };
    let mut landed = retained.since(0);
    landed.retain(|(_, execution)| execution.kind == Kind::Block);

    // Start in the slot of the last write if the execution recorded it, and otherwise in its own block.
    let mut written_slot = reader.written_slot(address);
    let mut slot = written_slot.unwrap_or(reader.slot());
    for _ in 0..BLOCKS_MAX {
        let Some(block) = forks.ledger.block(slot)? else { break };
        let before_reader = block
            .transactions
            .iter()
            .take_while(|each| each.transaction.signatures[0] != reader.signature);

        for earlier in Vec::from_iter(before_reader).into_iter().rev() {
            let Some(index) = write_lock(earlier, address) else {
                continue;
            };
            let signature = earlier.transaction.signatures[0];
            let meta = &earlier.meta;
            let known = landed
                .iter()
                .rfind(|(_, known)| known.signature == signature && known.slot() == slot);

            // A write lock does not prove a change, so rely on it only if that execution is no longer retained.
            let has_changed = match known {
                Some((_, known)) => known.has_changed(address),
                None => meta.status.is_ok() && written_slot.is_some(),
            };
            if has_changed || meta.pre_balances.get(index) != meta.post_balances.get(index) {
                return Ok(Some(LastWrite {
                    slot: forks.number(slot),
                    signature: Some(signature.to_string()),
                }));
            }

            // It stored the account unchanged, so continue with the write that it saw.
            if let Some((_, known)) = known.filter(|_| meta.status.is_ok()) {
                written_slot = known.written_slot(address);
            }
        }

        // The write was in this block, but none of its transactions made it.
        if written_slot == Some(slot) {
            return Ok(Some(LastWrite {
                slot: forks.number(slot),
                signature: None,
            }));
        }
        slot = written_slot.unwrap_or(block.meta.parent);
    }
    Ok(None)
}

/// The index of an account that a transaction asks to write.
fn write_lock(ExecutedTransaction { transaction, meta }: &ExecutedTransaction, address: &Pubkey) -> Option<usize> {
    let keys = AccountKeys::new(transaction.message.static_account_keys(), Some(&meta.loaded_addresses));
    let index = keys.iter().position(|key| key == address)?;
    transaction
        .message
        .is_maybe_writable_with_reserved_addresses(index, None::<&BTreeSet<Pubkey>>)
        .then_some(index)
}
