//! Verifies and executes consecutive entry batches of another leader's block as one piece of work.
//!
//! Transactions do not wait for the end of their entry or batch, nor for the hashes and signatures. Nothing is committed
//! before those are verified, and an error in them comes first, so the result does not depend on the threads.

use solana_transaction::versioned::VersionedTransaction;
use std::fmt::Display;
use sundog_runtime::{Bank, Outcomes, bank::memory};
use sundog_types::{
    Hash,
    entry::{Entry, WireTransaction},
    executed::ExecutedTransaction,
    sign::Verifier,
    transaction::{first_signature, size_limit},
};

/// A decoded batch whose hashes are not verified yet.
pub(super) struct EntryBatch {
    /// The hash before its first entry.
    pub(super) start: Hash,
    pub(super) entries: Vec<Entry>,
}

/// Entry batches between two block markers, or between the ends of a segment.
#[derive(Default)]
pub(super) struct EntryRun<'a> {
    batches: Vec<EntryBatch>,
    /// The bytes of their transactions, in order.
    wire: Vec<WireTransaction<'a>>,
}

impl<'a> EntryRun<'a> {
    pub(super) fn push(&mut self, batch: EntryBatch, wire: Vec<WireTransaction<'a>>) {
        self.batches.push(batch);
        self.wire.extend(wire);
    }

    /// Commits the transactions and registers the ticks, unless something makes the block invalid.
    pub(super) fn replay(self, bank: &mut Bank, verifier: &Verifier) -> Result<Vec<ExecutedTransaction>, String> {
        let wire = &self.wire;
        if let Some(index) = wire.iter().position(|wire| wire.bytes.len() > size_limit(wire.bytes)) {
            return Err(invalid_transaction(
                wire,
                index,
                &"it is longer than its version allows",
            ));
        }
        let hashes = sundog_runtime::message_hashes(wire);

        // A piece is usually everything. Its limit bounds the memory that uncommitted account writes take.
        let piece_length = |bank: &Bank, first: usize| (hashes.len() - first).min(memory::batch_transactions_max(bank));
        let first_outcomes = self.verify_and_execute(bank, &hashes[..piece_length(bank, 0)], verifier)?;

        let mut ticks = Vec::new();
        let mut transactions = Vec::with_capacity(hashes.len());
        for entry in self.batches.into_iter().flat_map(|batch| batch.entries) {
            if entry.is_tick() {
                ticks.push(entry.hash);
            }
            transactions.extend(entry.transactions);
        }

        let mut transactions = transactions.into_iter();
        let mut committed = Vec::new();
        let mut next = first_outcomes;
        while let Some(outcomes) = next.take() {
            let executed = outcomes.with_transactions(&mut transactions);
            if let Some((index, error)) = executed.first_rejected() {
                return Err(invalid_transaction(wire, committed.len() + index, &error));
            }
            committed.extend(bank.commit(executed));

            let length = piece_length(bank, committed.len());
            if length > 0 {
                let piece = Vec::from_iter(&transactions.as_slice()[..length]);
                next = Some(bank.execute_hashed(&piece, &hashes[committed.len()..][..length]));
            }
        }
        if let Some(error) = bank.overfull() {
            return Err(format!(
                "a transaction is not valid in this block: the batch as a whole: {error}"
            ));
        }

        // Only the block's last tick changes what transactions see, and no entry follows it.
        for hash in &ticks {
            bank.register_tick(hash);
        }
        Ok(committed)
    }

    /// Verifies everything, and executes the first transactions, whose message hashes are given. `None` if there are none.
    fn verify_and_execute(
        &self,
        bank: &Bank,
        hashes: &[Hash],
        verifier: &Verifier,
    ) -> Result<Option<Outcomes>, String> {
        let entries = self.batches.iter().flat_map(|batch| &batch.entries);
        let transactions: Vec<&VersionedTransaction> = entries.flat_map(|entry| &entry.transactions).collect();
        let verify = || {
            self.verify_hashes(bank.hashes_per_tick())?;
            self.verify_signatures(bank, &transactions, verifier)
        };
        if transactions.is_empty() {
            return verify().map(|()| None);
        }
        bank.execute_while_verifying(&transactions[..hashes.len()], hashes, verify)
            .map(Some)
    }

    /// Each batch has a budget of its own, so that a block's validity does not depend on which batches arrived together.
    fn verify_hashes(&self, hashes_per_tick: Option<u64>) -> Result<(), String> {
        for EntryBatch { start, entries } in &self.batches {
            let ticks = entries.iter().filter(|entry| entry.is_tick()).count() as u64;
            let budget = sundog_poh::hash_budget(ticks + 1, hashes_per_tick);
            sundog_poh::verify_entries(*start, entries, budget).map_err(|error| invalid_poh(&error))?;
        }
        Ok(())
    }

    fn verify_signatures(
        &self,
        bank: &Bank,
        transactions: &[&VersionedTransaction],
        verifier: &Verifier,
    ) -> Result<(), String> {
        let messages: Vec<&[u8]> = self.wire.iter().map(|wire| wire.message).collect();
        sundog_runtime::verify_messages(bank.cheat_authority(), transactions, &messages, verifier)
            .map_err(|index| invalid_transaction(&self.wire, index, &"it failed signature verification"))
    }
}

pub(super) fn invalid_poh(why: &dyn Display) -> String {
    format!("proof of history is invalid: {why}")
}

fn invalid_transaction(wire: &[WireTransaction<'_>], index: usize, why: &dyn Display) -> String {
    // The signature lets `sundog poh` find the entry at fault.
    let signature = first_signature(wire[index].bytes).unwrap_or_default();
    format!("a transaction is not valid in this block: number {index} ({signature}): {why}")
}
