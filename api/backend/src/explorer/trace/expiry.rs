//! Decides whether a transaction that a node has received can still land.

use solana_transaction::versioned::VersionedTransaction;
use sundog_gulfstream::Mark;
use sundog_node::View;
use sundog_types::{Slot, transaction::decode_whole_transaction};

/// A client may know a blockhash before this node has confirmed its block, but not by this many slots.
const UNKNOWN_BLOCKHASH_SLOTS: u64 = 32;

/// Whether the blockhash of the transaction with these marks has expired. False if none of them has its packet.
pub(super) fn has_expired(marks: &[Mark], view: &View) -> bool {
    let Some((arrival, packet)) = marks.iter().find_map(|mark| Some((mark, mark.packet()?))) else {
        return false;
    };
    decode_whole_transaction(packet).is_ok_and(|decoded| is_past(&decoded.transaction, arrival.slot, view))
}

/// Whether no block after the confirmed one can hold a transaction that arrived in this slot.
pub(crate) fn is_past(transaction: &VersionedTransaction, arrived_in: Slot, view: &View) -> bool {
    if transaction.uses_durable_nonce() {
        return false;
    }

    let blockhash = transaction.message.recent_blockhash();
    match view.confirmed.last_valid_block_height(blockhash) {
        Some(last_valid) => last_valid < view.confirmed.block_height(),
        None => {
            view.processed.last_valid_block_height(blockhash).is_none()
                && view.confirmed.slot() >= arrived_in.saturating_add(UNKNOWN_BLOCKHASH_SLOTS)
        }
    }
}
