//! The definition of a block's result, and the controls with which a search compares the faster ways to it.

use super::{
    Bank, Executed,
    batch::{self, Batch, Division, ExecuteOptions, graph::Graph},
    execute::Item,
};
use crate::svm::Outcome;
use solana_account::AccountSharedData;
use solana_transaction::versioned::VersionedTransaction;
use solana_transaction_error::TransactionError;
use sundog_types::{Hash, Pubkey, executed::StatusMeta};

/// All that a transaction does to a block.
#[derive(Clone, Debug, PartialEq)]
pub struct Effect {
    pub meta: StatusMeta,
    pub loaded_bytes: u32,
    pub writes: Vec<(Pubkey, AccountSharedData)>,
}

/// What a transaction does, or why it cannot be part of a block.
pub type Verdict = Result<Effect, TransactionError>;

/// Gives one transaction to the SVM, on the bank's own accounts: without the fast path, batches or threads. A block's
/// result is that of doing this and committing, for each transaction in order.
#[must_use]
pub fn execute_alone(bank: &Bank, transaction: VersionedTransaction) -> Executed {
    let message_hash = transaction.message.hash();
    let result = outcome(bank, &transaction, &message_hash);
    Executed {
        slot: bank.state.position.slot,
        generation: bank.generation,
        chunks: 0,
        items: vec![Item {
            transaction,
            message_hash,
            result,
        }],
    }
}

fn outcome(bank: &Bank, transaction: &VersionedTransaction, message_hash: &Hash) -> Result<Outcome, TransactionError> {
    let tx = bank.sanitize(transaction)?;
    let checked = bank.check(&bank.state, &tx, message_hash)?;
    let clock = &bank.cheats.clock;
    let own = clock.svm_for(&bank.state, &bank.svm, clock.view_of(&tx), false);
    let environment = batch::environment(bank, ExecuteOptions::BLOCK);

    let svm = own.as_ref().unwrap_or(&bank.svm);
    let mut outcome = svm.execute(&bank.state, &environment, &[tx], &[checked]).remove(0)?;
    outcome.before = outcome.writes.iter().map(|(key, _)| bank.state.account(key)).collect();
    Ok(outcome)
}

/// Like [`Bank::execute`] on a machine that divides its work in this way.
#[must_use]
pub fn execute_divided(bank: &Bank, transactions: Vec<VersionedTransaction>, division: Division) -> Executed {
    let options = ExecuteOptions {
        division: Some(division),
        ..ExecuteOptions::BLOCK
    };
    bank.execute_with(transactions, options)
}

/// The dependencies that a bank finds among transactions.
///
/// # Panics
/// If one of them fails its checks, or can be checked only after an earlier one has run.
#[must_use]
pub fn dependencies(bank: &Bank, transactions: &[VersionedTransaction]) -> Graph {
    let options = ExecuteOptions::BLOCK;
    let transactions = Vec::from_iter(transactions);
    let checked = bank.check_batch(&transactions, &[], options);
    assert_eq!(checked.ready.len(), transactions.len(), "all pass their checks");
    Batch::new(bank, &transactions, &checked.message_hashes, &checked.ready, options).graph(&checked.ready)
}

impl Executed {
    /// The verdict on each transaction.
    #[must_use]
    pub fn effects(&self) -> Vec<Verdict> {
        let effect = |outcome: &Outcome| Effect {
            meta: outcome.meta.clone(),
            loaded_bytes: outcome.loaded_bytes,
            writes: outcome.writes.clone(),
        };
        let results = self.items.iter().map(|item| item.result.as_ref());
        results.map(|result| result.map(effect).map_err(Clone::clone)).collect()
    }

    /// How many pieces of the batch were handed to threads. Zero if it ran in order.
    #[must_use]
    pub const fn chunks(&self) -> usize {
        self.chunks
    }

    /// How many transactions bypassed the SVM.
    #[must_use]
    pub fn fast_transfers(&self) -> usize {
        let outcomes = self.items.iter().filter_map(|item| item.result.as_ref().ok());
        outcomes.filter(|outcome| outcome.fast).count()
    }
}
