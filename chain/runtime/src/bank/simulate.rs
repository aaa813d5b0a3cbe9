//! Simulates transactions.

use super::{Bank, execute::ExecuteOptions};
use crate::svm::{self, Quote};
use solana_account::AccountSharedData;
use solana_message::VersionedMessage;
use solana_transaction::{sanitized::SanitizedTransaction, versioned::VersionedTransaction};
use solana_transaction_error::TransactionError;
use sundog_types::{Hash, Pubkey, Signature, executed::StatusMeta};

/// What a transaction would do if it landed now.
#[derive(Clone, Debug, PartialEq)]
pub struct Simulation {
    /// Its outcome, or `Err` if it could not be part of a block.
    pub outcome: Result<StatusMeta, TransactionError>,
    pub loaded_bytes: u32,
    /// The transaction's accounts afterwards, if it succeeded.
    pub accounts: Vec<(Pubkey, AccountSharedData)>,
}

impl Bank {
    /// Executes a transaction and discards the result. Signatures are not checked. If `blockhash` is given, it replaces
    /// the transaction's own.
    #[must_use]
    pub fn simulate(&self, mut transaction: VersionedTransaction, blockhash: Option<Hash>) -> Simulation {
        if let Some(blockhash) = blockhash {
            transaction.message.set_recent_blockhash(blockhash);
        }
        let mut executed = self.execute_with(vec![transaction], ExecuteOptions { after: true, plain: true });
        match executed.items.remove(0).result {
            Ok(outcome) => {
                Simulation { outcome: Ok(outcome.meta), loaded_bytes: outcome.loaded_bytes, accounts: outcome.after }
            }
            Err(error) => Simulation { outcome: Err(error), loaded_bytes: 0, accounts: Vec::new() },
        }
    }

    /// The fee of a message, in lamports. `None` if it is malformed, or if its blockhash is neither recent nor a usable
    /// nonce.
    #[must_use]
    pub fn fee_for_message(&self, message: &VersionedMessage) -> Option<u64> {
        let tx = self.around(message).ok()?;
        let quote = svm::quote(&tx, &self.features).ok()?;
        let (_, price) = self.price(&tx)?;
        Some(if self.features.is_free(price) { 0 } else { quote.base_fee.saturating_add(quote.priority_fee) })
    }

    /// What a message requests and pays, assuming that its blockhash is not free of charge.
    ///
    /// # Errors
    /// If the message or its compute budget instructions are malformed.
    pub fn quote(&self, message: &VersionedMessage) -> Result<Quote, TransactionError> {
        svm::quote(&self.around(message)?, &self.features)
    }

    /// Prepares an unsigned transaction around a message.
    fn around(&self, message: &VersionedMessage) -> Result<SanitizedTransaction, TransactionError> {
        let signers = usize::from(message.header().num_required_signatures);
        self.prepare(VersionedTransaction { signatures: vec![Signature::default(); signers], message: message.clone() })
    }
}
