//! Estimates what holds a node's memory, for its metrics and for the size of its batches.

use super::{Bank, state::LargestWrite};

/// What the copies of written accounts may take in a batch.
pub(super) const BATCH_BYTES_MAX: usize = 64 << 20;

/// How many transactions to execute at a time. Each keeps its own copy of what it wrote until the batch is committed, so
/// batches are short while transactions write large accounts.
#[must_use]
pub fn batch_transactions_max(bank: &Bank) -> usize {
    let LargestWrite { bytes, parent_bytes } = bank.state.largest_write;
    (BATCH_BYTES_MAX / bytes.max(parent_bytes).max(1)).max(1)
}

/// The bytes that a fork's state holds, by owner. An account that two owners share counts for both.
#[must_use]
pub(crate) fn by_owner(bank: &Bank) -> [(&'static str, u64); 5] {
    let mut unrooted = 0;
    for layer in bank.layers_since_root() {
        unrooted += layer.entry_bytes() + layer.data_bytes;
    }
    let rooted = &bank.state.rooted_accounts;
    let rankings = rooted.rankings().memory_bytes();
    [
        ("account_cache", rooted.cached_bytes() as u64),
        ("database", rooted.store().memory_bytes()),
        ("largest_accounts", rankings as u64),
        ("status_cache", bank.recent.statuses().memory_bytes() as u64),
        ("unrooted_banks", unrooted as u64),
    ]
}

/// The owners of `by_owner`, and those that it has no room for.
#[must_use]
pub fn by_every_owner(bank: &Bank) -> Vec<(&'static str, u64)> {
    let rooted = &bank.state.rooted_accounts;
    let mut owners = by_owner(bank).to_vec();
    owners.push(("retained_executions", rooted.retained.bytes() as u64));
    owners.push(("undo_log", rooted.undo.bytes() as u64));
    owners.push(("unwritten_roots", rooted.unwritten_bytes() as u64));
    owners
}
