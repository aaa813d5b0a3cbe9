//! Released items that the node no longer uses.

#![allow(deprecated)]

use std::time::Duration;
use sundog_ledger::TransactionRecord;
use sundog_rpc::subscriptions::ExecutedTransaction;
use sundog_runtime::Committed;
use sundog_types::{
    executed::{InnerInstruction, InnerInstructions, ReturnData, StatusMeta, TokenBalance},
    vote,
};

/// The former limit on blocks that wait for replay.
#[deprecated(note = "it has no effect")]
pub const PENDING_MAX: usize = 4_096;

/// The former limit on the size of those blocks.
#[deprecated(note = "it has no effect")]
pub const PENDING_BYTES_MAX: usize = 32 << 20;

/// The former limit on blocks whose replay is deferred.
#[deprecated(note = "it has no effect")]
pub const PUT_OFF_MAX: usize = 16_384;

/// Why a block is invalid. Replay now reports this as text.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[deprecated(note = "nothing returns it; `Event::Dead` has the reason")]
pub enum DeadBlock {
    #[error("an entry batch does not decode: {0}")]
    Entries(String),
    #[error("proof of history is wrong: {0}")]
    PoH(String),
    #[error("a transaction is not valid in this block: {0}")]
    Transaction(String),
    #[error("executing it panicked; the log says where; please report it with the ledger directory")]
    Panicked,
    #[error("the last FEC set is incomplete")]
    LastSet,
}

/// A node's timing and limits. `Boot` now derives them.
#[derive(Clone, Debug)]
#[deprecated(note = "nothing reads it; use `Boot`")]
pub struct NodeConfig {
    pub slot: Duration,
    pub ticks_per_slot: u64,
    pub shred_version: u16,
    pub lead_after: Duration,
    pub health_distance_slots: u64,
    pub ledger_slots: u64,
}

/// The metadata of a transaction, as the ledger stores it.
pub fn status_meta(committed: &Committed) -> StatusMeta {
    let mut inner = Vec::new();
    for (index, calls) in (0..=u8::MAX).zip(&committed.inner).filter(|(_, calls)| !calls.is_empty()) {
        let instructions = calls.iter().map(|call| InnerInstruction {
            program_id_index: call.instruction.program_id_index,
            accounts: call.instruction.accounts.clone(),
            data: call.instruction.data.clone(),
            stack_height: Some(u32::from(call.stack_height)),
        });
        inner.push(InnerInstructions { index, instructions: instructions.collect() });
    }

    StatusMeta {
        status: committed.status.clone(),
        fee: committed.fee,
        pre_balances: committed.balances.before.clone(),
        post_balances: committed.balances.after.clone(),
        inner_instructions: Some(inner),
        logs: Some(committed.logs.clone()),
        pre_token_balances: committed.balances.tokens_before.iter().map(token_balance).collect(),
        post_token_balances: committed.balances.tokens_after.iter().map(token_balance).collect(),
        loaded_addresses: committed.loaded_addresses.clone(),
        return_data: committed.return_data.clone().map(|(program_id, data)| ReturnData { program_id, data }),
        compute_units: Some(committed.units),
        cost_units: None,
    }
}

/// A transaction with its metadata.
pub fn record(committed: Committed) -> TransactionRecord {
    let meta = status_meta(&committed);
    TransactionRecord { transaction: committed.transaction, meta }
}

/// The summary of a transaction for subscribers.
pub fn told(committed: &Committed) -> ExecutedTransaction {
    let loaded = &committed.loaded_addresses;
    let accounts = committed.transaction.message.static_account_keys().iter();
    ExecutedTransaction {
        signature: committed.signature,
        status: committed.status.clone(),
        logs: committed.logs.clone(),
        accounts: accounts.chain(&loaded.writable).chain(&loaded.readonly).copied().collect(),
        vote: vote::is_simple_vote(&committed.transaction),
    }
}

fn token_balance(balance: &sundog_runtime::TokenBalance) -> TokenBalance {
    TokenBalance {
        account_index: balance.account_index,
        mint: balance.mint,
        owner: balance.owner,
        program_id: balance.program,
        amount: balance.amount,
        decimals: balance.decimals,
    }
}
