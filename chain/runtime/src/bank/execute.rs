//! Loads and executes transactions without changing the bank, and commits the result.
//!
//! First, each transaction is prepared with its checks, which are put off if they depend on an earlier transaction (see
//! `deferral`). Then the transactions are executed, on several threads if that pays (see `batch`).

use super::{
    Bank,
    batch::{Batch, ExecuteOptions, Indexed, LIGHT_CHUNK_MIN, Prepared, Ready},
    capture, deferral,
};
use crate::{
    rules::gates,
    svm::{self, Checked, Cost, FastTransfer, Outcome, Quote, Source, TransactionView},
    transaction,
};
use rayon::prelude::*;
use solana_account::{AccountSharedData, ReadableAccount};
use solana_message::{
    AddressLoader, VersionedMessage,
    compiled_instruction::CompiledInstruction,
    v0::{LoadedAddresses, MessageAddressTableLookup},
};
use solana_nonce::{state::DurableNonce, versions::Versions as NonceVersions};
use solana_sdk_ids::{address_lookup_table, system_program, sysvar};
use solana_transaction::versioned::VersionedTransaction;
use solana_transaction_error::{AddressLoaderError, TransactionError};
use std::borrow::Cow;
use sundog_types::{
    Hash, Pubkey, Signature,
    executed::{ExecutedTransaction, StatusMeta},
};

/// The most instructions in a transaction, with the gate static_instruction_limit.
const INSTRUCTIONS_MAX: usize = 64;
/// The most accounts of an instruction, with the gate limit_instruction_accounts.
const INSTRUCTION_ACCOUNTS_MAX: usize = 255;
/// With this many transactions, verification takes a few milliseconds, and gets threads of its own.
const OVERLAP_TRANSACTIONS_MIN: usize = 64;

/// Executed transactions, in order, not yet committed. The bank has not changed, so this can simply be dropped.
pub struct Executed {
    pub(super) slot: u64,
    pub(super) generation: u64,
    pub(super) chunks: usize,
    pub(super) items: Vec<Item>,
}

/// What transactions did that their owner has only lent to the bank.
pub struct Outcomes {
    slot: u64,
    generation: u64,
    chunks: usize,
    message_hashes: Vec<Hash>,
    results: Vec<Result<Outcome, TransactionError>>,
}

impl Outcomes {
    /// Joins the outcomes with their transactions, which must be the same and in the same order.
    ///
    /// # Panics
    /// If there are too few transactions. Further ones are left in the iterator.
    #[must_use]
    pub fn with_transactions(self, mut transactions: impl Iterator<Item = VersionedTransaction>) -> Executed {
        let mut items = Vec::with_capacity(self.results.len());
        for (message_hash, result) in self.message_hashes.into_iter().zip(self.results) {
            items.push(Item {
                transaction: transactions.next().expect("every outcome has a transaction"),
                message_hash,
                result,
            });
        }
        Executed {
            slot: self.slot,
            generation: self.generation,
            chunks: self.chunks,
            items,
        }
    }
}

/// The transactions of a batch after their checks.
pub(super) struct CheckedBatch<'a> {
    pub(super) message_hashes: Vec<Hash>,
    pub(super) ready: Vec<Indexed<'a>>,
    /// The error of each transaction that was refused, and a placeholder for the others.
    results: Vec<Result<Outcome, TransactionError>>,
}

/// A transaction and its outcome.
pub(super) struct Item {
    pub(super) transaction: VersionedTransaction,
    pub(super) message_hash: Hash,
    pub(super) result: Result<Outcome, TransactionError>,
}

impl Item {
    pub(super) fn into_simulation(self) -> Simulation {
        match self.result {
            Ok(outcome) => Simulation {
                outcome: Ok(outcome.meta),
                loaded_bytes: outcome.loaded_bytes,
                accounts: outcome.after,
            },
            Err(error) => Simulation::refused(error),
        }
    }
}

impl Executed {
    /// The first transaction that cannot be part of a block, and why. In another leader's block, it makes the block
    /// invalid.
    #[must_use]
    pub fn first_rejected(&self) -> Option<(usize, TransactionError)> {
        let rejected = |(index, item): (usize, &Item)| Some((index, item.result.as_ref().err()?.clone()));
        self.items.iter().enumerate().find_map(rejected)
    }

    /// The transactions that can be part of a block, in order.
    #[must_use]
    pub fn processed(&self) -> Vec<VersionedTransaction> {
        let processed = self.items.iter().filter(|item| item.result.is_ok());
        processed.map(|item| item.transaction.clone()).collect()
    }

    /// For each transaction, why it cannot be part of a block. `None` for those that can, even if they failed.
    #[must_use]
    pub fn rejections(&self) -> Vec<Option<TransactionError>> {
        self.items
            .iter()
            .map(|item| item.result.as_ref().err().cloned())
            .collect()
    }

    /// Drops the transactions that cannot be part of a block.
    pub fn remove_rejected(&mut self) {
        self.items.retain(|item| item.result.is_ok());
    }

    /// Splits off the first `count` transactions. They must be committed before the rest.
    #[must_use]
    pub fn split_first(&mut self, count: usize) -> Self {
        let items = if count == self.items.len() {
            std::mem::take(&mut self.items)
        } else {
            self.items.drain(..count).collect()
        };
        let first = Self { items, ..*self };
        self.generation += 1;
        first
    }

    /// The number of transactions.
    #[must_use]
    pub fn len(&self) -> usize {
        self.items.len()
    }

    /// Whether there are no transactions.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.items.is_empty()
    }

    /// What each transaction costs of the block. `None` for those that cannot be part of it.
    #[must_use]
    pub fn costs(&self) -> Vec<Option<Cost>> {
        self.items
            .iter()
            .map(|item| item.result.as_ref().ok().map(|outcome| outcome.cost))
            .collect()
    }

    /// Compute units used by all transactions together.
    #[must_use]
    pub fn units(&self) -> u64 {
        self.items
            .iter()
            .filter_map(|item| item.result.as_ref().ok()?.meta.compute_units)
            .sum()
    }
}

/// What a transaction would do if it landed now.
#[derive(Clone, Debug, PartialEq)]
pub struct Simulation {
    /// Its outcome, or `Err` if it could not be part of a block.
    pub outcome: Result<StatusMeta, TransactionError>,
    pub loaded_bytes: u32,
    /// The transaction's accounts afterwards, if it succeeded.
    pub accounts: Vec<(Pubkey, AccountSharedData)>,
}

impl Simulation {
    pub(super) const fn refused(error: TransactionError) -> Self {
        Self {
            outcome: Err(error),
            loaded_bytes: 0,
            accounts: Vec::new(),
        }
    }
}

impl Bank {
    /// Loads and executes transactions with the same result as in order, one after another. The bank does not change.
    /// Signatures are not checked. A second copy of a transaction that landed is refused.
    ///
    /// Commit the result before executing anything that should see it.
    #[must_use]
    pub fn execute<'a>(&self, transactions: impl Into<Cow<'a, [VersionedTransaction]>>) -> Executed {
        self.execute_with(transactions.into().into_owned(), ExecuteOptions::BLOCK)
    }

    /// Like [`Self::execute`], for a caller that has hashed each message from its wire bytes. The transactions stay with
    /// the caller, so that other threads can verify them meanwhile.
    ///
    /// A long batch that writes large accounts ends early, and has fewer outcomes than transactions.
    ///
    /// # Panics
    /// If there is not one hash for each transaction.
    #[must_use]
    pub fn execute_hashed(&self, transactions: &[&VersionedTransaction], message_hashes: &[Hash]) -> Outcomes {
        assert_eq!(
            transactions.len(),
            message_hashes.len(),
            "every transaction has a message hash"
        );
        let options = ExecuteOptions {
            bounds_memory: true,
            ..ExecuteOptions::BLOCK
        };
        self.outcomes(transactions, message_hashes, options)
    }

    /// Like [`Self::execute_hashed`], unless `verify` fails. If there is enough to do, other threads run it meanwhile.
    ///
    /// # Errors
    /// That of `verify`.
    pub fn execute_while_verifying<E: Send>(
        &self,
        transactions: &[&VersionedTransaction],
        message_hashes: &[Hash],
        verify: impl FnOnce() -> Result<(), E> + Send,
    ) -> Result<Outcomes, E> {
        if transactions.len() < OVERLAP_TRANSACTIONS_MIN || rayon::current_num_threads() == 1 {
            verify()?;
            return Ok(self.execute_hashed(transactions, message_hashes));
        }

        let mut verdict = None;
        let outcomes = rayon::in_place_scope(|scope| {
            scope.spawn(|_| verdict = Some(verify()));
            self.execute_hashed(transactions, message_hashes)
        });
        verdict.expect("a scope waits for its tasks")?;
        Ok(outcomes)
    }

    pub(super) fn execute_with(&self, transactions: Vec<VersionedTransaction>, options: ExecuteOptions) -> Executed {
        let outcomes = self.outcomes(&Vec::from_iter(&transactions), &[], options);
        outcomes.with_transactions(transactions.into_iter())
    }

    /// `known_hashes` is empty if the messages are not hashed yet.
    fn outcomes(
        &self,
        transactions: &[&VersionedTransaction],
        known_hashes: &[Hash],
        options: ExecuteOptions,
    ) -> Outcomes {
        let CheckedBatch {
            mut message_hashes,
            ready,
            mut results,
        } = self.check_batch(transactions, known_hashes, options);

        let finished = Batch::new(self, transactions, &message_hashes, &ready, options).run(ready);
        for (index, result) in finished.results {
            results[index] = result;
        }
        results.truncate(finished.end);
        message_hashes.truncate(finished.end);
        Outcomes {
            slot: self.state.position.slot,
            generation: self.generation,
            chunks: finished.chunks,
            message_hashes,
            results,
        }
    }

    pub(super) fn check_batch<'a>(
        &self,
        transactions: &[&'a VersionedTransaction],
        known_hashes: &[Hash],
        options: ExecuteOptions,
    ) -> CheckedBatch<'a> {
        let count = transactions.len();
        let prepare = |index: usize| self.make_ready(transactions[index], known_hashes.get(index), options);
        let mut prepared: Vec<Prepared<'_>> = if count < 2 * LIGHT_CHUNK_MIN || rayon::current_num_threads() == 1 {
            (0..count).map(prepare).collect()
        } else {
            (0..count)
                .into_par_iter()
                .with_min_len(LIGHT_CHUNK_MIN)
                .map(prepare)
                .collect()
        };
        deferral::defer_dependent(self, transactions, &mut prepared);

        let mut batch = CheckedBatch {
            message_hashes: Vec::with_capacity(count),
            ready: Vec::with_capacity(count),
            results: Vec::with_capacity(count),
        };
        for (index, (message_hash, checked)) in prepared.into_iter().enumerate() {
            batch.message_hashes.push(message_hash);
            let error = match checked {
                Ok(ready) => {
                    batch.ready.push((index, ready));
                    TransactionError::CommitCancelled
                }
                Err(error) => error,
            };
            batch.results.push(Err(error));
        }
        batch
    }

    fn make_ready<'a>(
        &self,
        transaction: &'a VersionedTransaction,
        known_hash: Option<&Hash>,
        options: ExecuteOptions,
    ) -> Prepared<'a> {
        let hash = || known_hash.copied().unwrap_or_else(|| transaction.message.hash());
        let may_bypass = options.fast && self.state.parameters.settings.allows_fast_transfers();
        let fast = may_bypass
            .then(|| FastTransfer::read(transaction, &self.state.features))
            .flatten();
        if let Some(fast) = fast {
            let message_hash = hash();
            if let Some(price) = self
                .recent
                .price_if_new(transaction.message.recent_blockhash(), &message_hash)
            {
                return (message_hash, Ok(Ready::Fast(fast, self.state.features.is_free(price))));
            }
        }
        match self.sanitize(transaction) {
            Ok(tx) => {
                let message_hash = hash();
                (
                    message_hash,
                    self.check(&self.state, &tx, &message_hash)
                        .map(|checked| Ready::Svm(tx, checked)),
                )
            }
            Err(error) => (Hash::default(), Err(error)),
        }
    }

    /// Sanitizes a transaction and resolves its address lookup tables.
    ///
    /// # Errors
    /// If it is malformed, uses too many accounts, or a lookup fails.
    pub(super) fn sanitize<'a>(
        &self,
        transaction: &'a VersionedTransaction,
    ) -> Result<TransactionView<'a>, TransactionError> {
        self.sanitize_on(&self.state, transaction)
    }

    /// Like [`Self::sanitize`], with the tables among `accounts`.
    pub(super) fn sanitize_on<'a>(
        &self,
        accounts: &dyn Source,
        transaction: &'a VersionedTransaction,
    ) -> Result<TransactionView<'a>, TransactionError> {
        let active = |gate| self.state.features.has(gate);
        let message = &transaction.message;
        let is_wide = |called: &CompiledInstruction| called.accounts.len() > INSTRUCTION_ACCOUNTS_MAX;
        if (message.instructions().len() > INSTRUCTIONS_MAX && active(&gates::static_instruction_limit::ID))
            || (message.instructions().iter().any(is_wide) && active(&gates::limit_instruction_accounts::ID))
        {
            return Err(TransactionError::SanitizeFailure);
        }
        if matches!(message, VersionedMessage::V1(_)) && !self.state.features.accepts_v1 {
            return Err(TransactionError::UnsupportedVersion);
        }
        let tables = Tables { bank: self, accounts };
        TransactionView::new(transaction, tables, &self.state.features.locks)
    }

    /// Checks its budget and age, and that it has not landed yet. Its nonce is read from `accounts`.
    pub(super) fn check(
        &self,
        accounts: &dyn Source,
        tx: &TransactionView<'_>,
        message_hash: &Hash,
    ) -> Result<Checked, TransactionError> {
        let price = || self.price(accounts, tx).ok_or(TransactionError::BlockhashNotFound);
        let checked = svm::check(
            tx,
            &self.state.features,
            self.state.parameters.settings.compute_unit_limit,
            price,
        )?;
        let blockhash = tx.message().recent_blockhash();
        let is_new = !self.recent.has_landed(blockhash, message_hash);
        if !is_new {
            return Err(TransactionError::AlreadyProcessed);
        }
        if self
            .cheats
            .rejects(tx, self.cheats.view(&self.state, self.protected()), self.is_frozen())
        {
            return Err(TransactionError::InvalidProgramForExecution);
        }
        Ok(checked)
    }

    /// The lamports per signature that apply to a transaction, if its blockhash or nonce is usable, and the nonce's
    /// account in that case.
    fn price(&self, accounts: &dyn Source, tx: &TransactionView<'_>) -> Option<(Option<Pubkey>, u64)> {
        let blockhash = tx.message().recent_blockhash();
        if self.recent.is_recent(blockhash) {
            return Some((None, self.recent.queue().lamports_per_signature(blockhash)?));
        }
        if self.recent.accepts_old(blockhash) && self.state.features.engine.durable_nonce(tx).is_none() {
            return Some((None, self.state.position.lamports_per_signature));
        }
        self.nonce(accounts, tx).map(|(account, price)| (Some(account), price))
    }

    /// The nonce account whose stored nonce replaces the blockhash, and its lamports per signature
    /// (protocol/banks.md#age). The SVM checks that its authority has signed.
    fn nonce(&self, accounts: &dyn Source, tx: &TransactionView<'_>) -> Option<(Pubkey, u64)> {
        let address = self.state.features.engine.durable_nonce(tx)?;
        let blockhash = tx.message().recent_blockhash();
        if *blockhash == *DurableNonce::from_blockhash(&self.recent.queue().last()).as_hash() {
            return None;
        }
        let (account, _) = accounts
            .account(&address)
            .filter(|(account, _)| system_program::check_id(account.owner()))?;
        let versions: NonceVersions = bincode::deserialize(account.data()).ok()?;
        Some((
            address,
            versions
                .verify_recent_blockhash(blockhash)?
                .get_lamports_per_signature(),
        ))
    }

    /// Commits executed transactions to this bank, leaving out those that were rejected.
    ///
    /// # Panics
    /// If the bank has changed since they were executed.
    pub fn commit(&mut self, executed: Executed) -> Vec<ExecutedTransaction> {
        assert_eq!(
            (executed.slot, executed.generation, self.is_frozen()),
            (self.state.position.slot, self.generation, false),
            "committed (slot, batch, frozen) on another state than it was executed on",
        );
        self.generation += 1;
        executed
            .items
            .into_iter()
            .filter_map(|item| self.commit_one(item))
            .collect()
    }

    fn commit_one(&mut self, item: Item) -> Option<ExecutedTransaction> {
        let Item {
            transaction,
            message_hash,
            result,
        } = item;
        let outcome = result.ok()?;
        let meta = outcome.meta;
        self.state.position.transaction_count += 1;
        self.state.position.signature_count += transaction.signatures.len() as u64;
        self.fees.accumulate(meta.fee, outcome.priority_fee);

        let blockhash = transaction.message.recent_blockhash();
        let position = self
            .recent
            .insert(blockhash, message_hash, transaction.signatures[0], meta.status.clone());
        self.state.committing = Some(position);
        assert_eq!(
            outcome.writes.len(),
            outcome.before.len(),
            "every write has a previous state"
        );
        if outcome.fast {
            self.cost_tracker.commit(
                &outcome.cost,
                &self.state.limits,
                outcome.writes.iter().map(|(key, _)| key),
            );
            for ((key, account), before) in outcome.writes.into_iter().zip(outcome.before) {
                self.state.put(key, account, before.into());
            }
        } else {
            let keys = transaction
                .message
                .static_account_keys()
                .iter()
                .chain(&meta.loaded_addresses.writable);
            let locked = keys.enumerate().filter(|(index, _)| outcome.locked >> index & 1 == 1);
            self.cost_tracker
                .commit(&outcome.cost, &self.state.limits, locked.map(|(_, key)| key));
            let protected = self.protected();
            self.cheats
                .spread_detachment(&mut self.state, protected, &outcome.writes);
            for ((key, account), before) in outcome.writes.into_iter().zip(outcome.before) {
                self.state.largest_write.bytes = self.state.largest_write.bytes.max(account.data().len());
                self.state.replace(key, account, before.into());
            }
        }
        self.state.committing = None;

        if meta.status.is_ok() {
            self.cheats.commit(&transaction);
        }
        self.svm.learn(outcome.programs);
        if let Some(execution) = outcome.retained {
            capture::retained(self).push(execution);
        }
        Some(ExecutedTransaction { transaction, meta })
    }

    /// Executes a transaction and discards the result. Signatures are not checked. If `blockhash` is given, it replaces
    /// the transaction's own.
    #[must_use]
    pub fn simulate(&self, mut transaction: VersionedTransaction, blockhash: Option<Hash>) -> Simulation {
        if let Some(blockhash) = blockhash {
            transaction.message.set_recent_blockhash(blockhash);
        }
        let mut executed = self.execute_with(vec![transaction], ExecuteOptions::SIMULATION);
        executed.items.remove(0).into_simulation()
    }

    /// For each transaction on its own, whether [`Self::simulate`] would succeed. One call of the SVM serves all, and
    /// records no logs, balances or inner instructions.
    ///
    /// The answer is `None` for a transaction that conflicts with an earlier one, or that would make the batch cost more
    /// than a single transaction can. The first always has an answer.
    #[must_use]
    pub fn would_succeed(&self, transactions: &[VersionedTransaction]) -> Vec<Option<bool>> {
        let options = ExecuteOptions::PREFLIGHT;
        let mut answers = vec![None; transactions.len()];
        let (mut ready, mut hashes) = (Vec::with_capacity(answers.len()), Vec::with_capacity(answers.len()));
        for (index, transaction) in transactions.iter().enumerate() {
            let (hash, checked) = self.make_ready(transaction, None, options);
            hashes.push(hash);
            match checked {
                Ok(checked) => ready.push((index, checked)),
                Err(_) => answers[index] = Some(false),
            }
        }

        let transactions = Vec::from_iter(transactions);
        let batch = Batch::new(self, &transactions, &hashes, &ready, options);
        for (index, result) in batch.run_independent(ready) {
            let success = result.ok().filter(|outcome| outcome.meta.status.is_ok());
            answers[index] = Some(success.is_some());
            // A failure is simulated again for its logs, and retained then.
            if let Some(execution) = success.and_then(|outcome| outcome.retained) {
                capture::retained(self).push(execution);
            }
        }
        answers
    }

    /// The fee of a message, in lamports. `None` if it is malformed, or if its blockhash is neither recent nor a usable
    /// nonce.
    #[must_use]
    pub fn fee_for_message(&self, message: &VersionedMessage) -> Option<u64> {
        let transaction = unsigned(message);
        let tx = self.sanitize(&transaction).ok()?;
        let quote = svm::quote(&tx, &self.state.features).ok()?;
        let (_, price) = self.price(&self.state, &tx)?;
        Some(if self.state.features.is_free(price) {
            0
        } else {
            quote.base_fee.saturating_add(quote.priority_fee)
        })
    }

    /// What a message requests and pays, assuming that its blockhash is not free of charge.
    ///
    /// # Errors
    /// If the message or its compute budget instructions are malformed.
    pub fn quote(&self, message: &VersionedMessage) -> Result<Quote, TransactionError> {
        svm::quote(&self.sanitize(&unsigned(message))?, &self.state.features)
    }
}

/// A transaction with this message and blank signatures.
fn unsigned(message: &VersionedMessage) -> VersionedTransaction {
    let signers = usize::from(message.header().num_required_signatures);
    VersionedTransaction {
        signatures: vec![Signature::default(); signers],
        message: message.clone(),
    }
}

impl AddressLoader for &Bank {
    fn load_addresses(self, lookups: &[MessageAddressTableLookup]) -> Result<LoadedAddresses, AddressLoaderError> {
        let tables = Tables {
            bank: self,
            accounts: &self.state,
        };
        tables.load_addresses(lookups)
    }
}

/// The lookup tables among some accounts, at a bank's slot.
#[derive(Clone, Copy)]
struct Tables<'a> {
    bank: &'a Bank,
    accounts: &'a dyn Source,
}

impl AddressLoader for Tables<'_> {
    fn load_addresses(self, lookups: &[MessageAddressTableLookup]) -> Result<LoadedAddresses, AddressLoaderError> {
        let Self { bank, accounts } = self;
        let mut loaded = LoadedAddresses::default();
        for lookup in lookups {
            let (table, _) = accounts
                .account(&lookup.account_key)
                .ok_or(AddressLoaderError::LookupTableAccountNotFound)?;
            if !address_lookup_table::check_id(table.owner()) {
                return Err(AddressLoaderError::InvalidAccountOwner);
            }
            let known = |slot| {
                bank.state
                    .sysvar::<Vec<(u64, Hash)>>(&sysvar::slot_hashes::ID)
                    .iter()
                    .any(|(known, _)| *known == slot)
            };
            let addresses = transaction::pick(table.data(), lookup, bank.cheats.clock.shown_slot(&bank.state), &known)?;
            loaded.writable.extend(addresses.writable);
            loaded.readonly.extend(addresses.readonly);
        }
        Ok(loaded)
    }
}
