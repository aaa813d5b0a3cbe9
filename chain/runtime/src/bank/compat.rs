//! Released methods of [`Bank`] that the validator itself does not need.

use super::{
    Bank, Executed, Fees,
    alpenglow::markers,
    gates,
    snapshot::{self, AccountsPart, PART_BYTES, Parts, SnapshotError, TakePart},
};
use crate::{
    accounts::RootedAccounts,
    compat::Tx,
    stakes::StakeHistory,
    svm::{Cost, cost},
};
use solana_account::{AccountSharedData, ReadableAccount as _};
use solana_transaction::versioned::VersionedTransaction;
use solana_transaction_error::TransactionError;
use std::{io::Write, sync::Arc};
use sundog_types::{ConsensusKind, Hash, Pubkey, Slot};

impl Bank {
    /// The rooted accounts, which all forks share.
    #[must_use]
    pub fn rooted_accounts(&self) -> &Arc<RootedAccounts> {
        &self.state.rooted_accounts
    }

    /// Fees of this block.
    #[must_use]
    pub fn fees(&self) -> Fees {
        self.fees
    }

    /// The lamports per signature registered with this block's blockhash.
    #[must_use]
    pub fn lamports_per_signature(&self) -> u64 {
        self.state.position.lamports_per_signature
    }

    /// Compute units that the transactions of this block have cost.
    #[must_use]
    pub fn cost(&self) -> u64 {
        self.cost_tracker.units
    }

    /// The slot in which a feature gate became active, or `None` if it is not active.
    #[must_use]
    pub fn feature_activation(&self, gate: &Pubkey) -> Option<u64> {
        gates::feature_activation(&self.state, gate)
    }

    /// The most that a transaction can cost of a block.
    ///
    /// # Errors
    /// If it is malformed.
    pub fn cost_before(&self, transaction: &VersionedTransaction) -> Result<Cost, TransactionError> {
        Ok(cost::before(&self.sanitize(transaction)?, &self.state.features))
    }

    /// Whether the chain runs Alpenglow instead of Tower BFT.
    #[must_use]
    pub fn is_alpenglow(&self) -> bool {
        self.consensus() == ConsensusKind::Alpenglow
    }

    /// What a vote account pays for each epoch that it is admitted to, in lamports. Under Tower BFT it is free.
    #[must_use]
    pub fn ticket_lamports(&self) -> u64 {
        self.state.limits.ticket_lamports
    }

    /// The shred version that the votes and the block of a slot have, which later restarts do not change.
    #[must_use]
    pub fn shred_version_at(&self, of: Slot) -> u16 {
        markers::shred_version_at(&self.state, of)
    }

    /// Writes every account, as [`Self::write_parts`] does, into one file.
    ///
    /// # Errors
    /// If `out` fails, or the root has passed this bank.
    pub fn write_accounts(&self, out: &mut dyn Write) -> Result<AccountsPart, SnapshotError> {
        self.write_parts(PART_BYTES, &mut |_, bytes| out.write_all(bytes))
    }

    /// Writes every account by address, in parts of about `length` bytes. That takes a while; the root may move
    /// meanwhile, but not beyond this bank.
    ///
    /// # Errors
    /// If `out` fails, or the root has passed this bank.
    pub fn write_parts(&self, length: usize, out: &mut TakePart<'_>) -> Result<AccountsPart, SnapshotError> {
        snapshot::write_parts(self, length, out)
    }

    /// The other files of a snapshot with these accounts.
    ///
    /// # Panics
    /// If the bank is not frozen.
    #[must_use]
    pub fn snapshot_parts(&self, accounts: &AccountsPart) -> Parts {
        snapshot::parts(self, accounts)
    }
}

#[doc(hidden)]
impl Bank {
    /// Sanitizes a transaction, and resolves its lookup tables.
    pub fn prepare(&self, transaction: VersionedTransaction) -> Result<Tx, TransactionError> {
        let view = self.sanitize(&transaction)?;
        let accounts = view.keys().enumerate().map(|(index, key)| (*key, view.writes(index))).collect();
        Ok(Tx { message_hash: transaction.message.hash(), signature: transaction.signatures[0], accounts })
    }

    /// The cluster's stake in past epochs.
    pub fn stake_history(&self) -> &StakeHistory {
        &self.state.stakes.history
    }

    /// At most `limit` accounts that a program owns.
    pub fn program_accounts(&self, program: &Pubkey, limit: usize) -> Vec<(Pubkey, AccountSharedData)> {
        self.scan(limit, &|_, account| account.owner() == program)
    }

    /// How many blocks old a recent blockhash is.
    pub fn blockhash_age(&self, hash: &Hash) -> Option<u64> {
        self.recent.queue().age(hash)
    }
}

#[doc(hidden)]
impl Executed {
    /// How many transactions can be part of a block.
    pub fn processed_count(&self) -> usize {
        self.items.iter().filter(|item| item.result.is_ok()).count()
    }
}
