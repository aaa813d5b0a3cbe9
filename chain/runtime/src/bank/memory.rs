//! Estimates what holds a node's memory, for its metrics.

use super::{Bank, state::Origin};
use crate::accounts::ENTRY_BYTES;

/// The bytes that a fork's state holds, by owner. An account that two owners share counts for both.
#[must_use]
pub fn by_owner(bank: &Bank) -> [(&'static str, u64); 5] {
    let mut unrooted = 0;
    for layer in bank.layers_since_root() {
        unrooted += layer.accounts.len() * (ENTRY_BYTES + size_of::<Origin>()) + layer.data_bytes;
    }
    let rooted = &bank.state.rooted_accounts;
    let owner_index = rooted.owners().memory_bytes();
    [
        ("account_cache", rooted.cached_bytes() as u64),
        ("database", rooted.store().memory_bytes()),
        ("owner_index", owner_index as u64),
        ("status_cache", bank.recent.statuses().memory_bytes() as u64),
        ("unrooted_banks", unrooted as u64),
    ]
}
