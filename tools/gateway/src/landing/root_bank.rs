//! Leaders that resolve lookup tables in their root bank, as Agave's do.
//!
//! Such a leader discards a transaction whose table entries are not rooted yet, although preflight passes. Sundog's
//! leaders would take it, so the gateway keeps it from them, and retries it as the node would.

use super::{preflight, submit};
use crate::{Commitment, call::Call, pool::Pool, shared::Shared, tables};
use solana_message::VersionedMessage;
use std::sync::Arc;
use sundog_types::Signature;

/// The time between a node's retries, in blocks.
const RETRY_BLOCKS: u32 = 5;
/// A node retries until the blockhash expires.
const RETRIES_MAX: u64 = 150 / RETRY_BLOCKS as u64;

/// A table that has the entries which a message needs, but not yet at the root.
pub(crate) fn unrooted_table(pool: &Pool, message: &VersionedMessage) -> Option<String> {
    for lookup in message.address_table_lookups()? {
        let table = lookup.account_key.to_string();
        let highest = usize::from(*lookup.writable_indexes.iter().chain(&lookup.readonly_indexes).max()?);
        if highest >= rooted_entries(pool, &table)? && highest < tables::fetch(pool, &table)?.len() {
            return Some(table);
        }
    }
    None
}

fn rooted_entries(pool: &Pool, table: &str) -> Option<usize> {
    let (root, Some(table)) = tables::read(pool.ledger(), table, Commitment::Finalized)? else {
        return Some(0);
    };
    // Entries cannot be used in the slot that added them.
    let is_new = table.last_extended_slot == root.to_string();
    Some(if is_new {
        table.last_extended_slot_start_index
    } else {
        table.addresses.len()
    })
}

/// Accepts a transaction that leaders would discard now, and retries it as often as the call allows. Returns its
/// signature, or `None` if a node has to respond: to refuse it, or to sign it.
pub(crate) fn accept_unrooted(shared: &Arc<Shared>, call: &Call) -> Option<String> {
    let transaction = call.decode()?;
    if transaction.signatures[0] == Signature::default() {
        return None;
    }
    let params = preflight(&shared.pool, call)?;
    let permit = shared.try_fault_permit()?;
    let max_retries = call.option("maxRetries").as_u64();
    let retries = max_retries.unwrap_or(RETRIES_MAX).min(RETRIES_MAX);

    let shared = Arc::clone(shared);
    let message = transaction.message;
    let try_submit = move |shared: &Arc<Shared>| {
        let may_land = shared.clock.has_app_ended() || unrooted_table(&shared.pool, &message).is_none();
        may_land && submit(&shared.pool, shared.pool.primary, &params).is_some()
    };
    tokio::spawn(async move {
        for _ in 0..retries {
            shared.clock.reach(shared.clock.deadline(RETRY_BLOCKS)).await;
            match shared.blocking(try_submit.clone()).await {
                Some(false) => {}
                Some(true) | None => break,
            }
        }
        drop(permit);
    });
    Some(transaction.signatures[0].to_string())
}
