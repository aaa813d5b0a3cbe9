//! Settings for RPC, snapshots and tracing that depend on whether the genesis selects instant mode.
//!
//! Only this file knows what instant mode means outside the node (protocol/poh.md#instant-slots).

use sundog_runtime::Bank;

/// For how many blocks a blockhash is valid on Solana.
const STANDARD_BLOCKHASH_BLOCKS: u64 = 150;

/// The choices that differ between a standard chain and an instant one, which ends a block as soon as it has executed
/// the waiting transactions.
#[derive(Clone, Copy)]
pub struct Policies {
    /// Status lookups fall back to the ledger, because a transaction can leave the status cache within seconds.
    pub always_searches_history: bool,
    /// A status request for a transaction that was just sent waits briefly for its confirmation.
    pub awaits_sent_transactions: bool,
    /// Leaders can be asked to finalize at once.
    pub may_request_finality: bool,
    /// RPC threads run at a lower priority, so that they cannot starve consensus. This delays responses on a busy machine.
    pub lowers_rpc_priority: bool,
    /// Snapshots wait while slots pass faster than the slot time.
    pub defers_snapshots: bool,
    /// The record of the accounts that each block changed includes SlotHashes and SlotHistory, at the cost of hashing 150 KB.
    pub traces_slot_sysvars: bool,
}

impl Policies {
    /// A public cluster, whose slots keep their length.
    pub const STANDARD: Self = Self {
        always_searches_history: false,
        awaits_sent_transactions: false,
        may_request_finality: false,
        lowers_rpc_priority: true,
        defers_snapshots: false,
        traces_slot_sysvars: true,
    };

    /// A few nodes on one machine, with a test that waits for each response.
    const INSTANT: Self = Self {
        always_searches_history: true,
        awaits_sent_transactions: true,
        may_request_finality: true,
        lowers_rpc_priority: false,
        defers_snapshots: true,
        traces_slot_sysvars: false,
    };

    /// The policies of the chain that a bank belongs to.
    pub fn of(bank: &Bank) -> Self {
        if bank.is_instant() {
            return Self::INSTANT;
        }
        // A client polls for a status for as long as its blockhash is valid. If that is longer than usual, the status
        // cache may have dropped the transaction by then.
        Self {
            always_searches_history: bank.blockhash_age_max() > STANDARD_BLOCKHASH_BLOCKS,
            ..Self::STANDARD
        }
    }
}
