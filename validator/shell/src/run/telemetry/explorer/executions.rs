//! The executions whose state the node retains. Clients trace them, so no trace can delay a vote.

use super::standing::Forks;
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::{Value, json};
use solana_message::AccountKeys;
use std::{collections::BTreeSet, sync::Arc};
use sundog_ledger::LedgerError;
use sundog_runtime::{
    Rules,
    bank::retained::{self, Execution, Kind},
};
use sundog_types::{Pubkey, Signature, executed::ExecutedTransaction};

/// The most executions in a response. A client asks again from the next ID.
const LISTED_MAX: usize = 4_096;
/// How far back a writer is looked for: the life of a blockhash, which separates a preflight from its block at most.
const BLOCKS_MAX: usize = 150;

/// The newest executions of a transaction.
pub(super) fn of_transaction(forks: &Forks<'_>, signature: &Signature) -> Value {
    let found = retained::of(&forks.view.processed).find(signature);
    list(forks, &found[found.len().saturating_sub(LISTED_MAX)..])
}

/// The oldest executions from an ID on.
pub(super) fn since(forks: &Forks<'_>, next: u64) -> Value {
    list(forks, &retained::of(&forks.view.processed).since(next))
}

fn list(forks: &Forks<'_>, executions: &[(u64, Arc<Execution>)]) -> Value {
    let mut rows = Vec::new();
    for (id, execution) in executions.iter().take(LISTED_MAX) {
        rows.push(json!({
            "id": id,
            "signature": execution.signature.to_string(),
            "message_hash": execution.message_hash.to_string(),
            "kind": execution.kind,
            "slot": forks.number(execution.slot()),
            "parent_hash": execution.parent_hash().to_string(),
            "error": execution.verdict.status.as_ref().err().map(ToString::to_string),
            "units": execution.verdict.units,
        }));
    }
    json!({"executions": rows, "is_supported": forks.view.processed.rules() != Rules::V3_1})
}

/// The state that an execution saw, or null if it was evicted.
pub(super) fn recording(forks: &Forks<'_>, id: u64) -> Value {
    let execution = retained::of(&forks.view.processed).get(id);
    json!({"recording": execution.map(|execution| BASE64_STANDARD.encode(execution.recording().encode()))})
}

/// What last changed an account before an execution, on its fork. There is no signature if a cheatcode or the runtime did.
pub(super) fn writer(forks: &Forks<'_>, id: u64, address: &Pubkey) -> Result<Value, LedgerError> {
    let retained = retained::of(&forks.view.processed);
    let Some(reader) = retained.get(id) else { return Ok(Value::Null) };
    let mut landed = retained.since(0);
    landed.retain(|(_, execution)| execution.kind == Kind::Block);

    let mut stored_in = reader.written_slot(address);
    let mut slot = stored_in.unwrap_or(reader.slot());
    for _ in 0..BLOCKS_MAX {
        let Some(block) = forks.ledger.block(slot)? else { break };
        let own = block.transactions.iter().position(|each| each.transaction.signatures[0] == reader.signature);
        for earlier in block.transactions[..own.unwrap_or(block.transactions.len())].iter().rev() {
            let Some(index) = write_lock(earlier, address) else { continue };
            let (signature, meta) = (earlier.transaction.signatures[0], &earlier.meta);
            let known = landed.iter().rfind(|(_, known)| known.signature == signature && known.slot() == slot);
            // A write lock proves nothing, so it only counts where nothing better is known.
            let has_changed =
                known.map_or(meta.status.is_ok() && stored_in.is_some(), |(_, known)| known.has_changed(address));
            if has_changed || meta.pre_balances.get(index) != meta.post_balances.get(index) {
                return Ok(json!({"slot": forks.number(slot), "signature": signature.to_string()}));
            }
            if let Some((_, known)) = known.filter(|_| meta.status.is_ok()) {
                stored_in = known.written_slot(address);
            }
        }
        if stored_in == Some(slot) {
            return Ok(json!({"slot": forks.number(slot), "signature": null}));
        }
        slot = stored_in.unwrap_or(block.meta.parent);
    }
    Ok(Value::Null)
}

/// The index of an account that a transaction asks to write.
fn write_lock(ExecutedTransaction { transaction, meta }: &ExecutedTransaction, address: &Pubkey) -> Option<usize> {
    let keys = AccountKeys::new(transaction.message.static_account_keys(), Some(&meta.loaded_addresses));
    let index = keys.iter().position(|key| key == address)?;
    transaction.message.is_maybe_writable_with_reserved_addresses(index, None::<&BTreeSet<Pubkey>>).then_some(index)
}
