//! Finds the transactions of a batch that cannot be checked before those ahead of them have run.
//!
//! A batch is checked against the bank, all at once. That is wrong for a transaction whose lookup table or nonce an
//! earlier one changes, and for a second copy of a transaction. Both are rare, so they are simply checked again in their
//! turn, while nothing else runs.

use super::{
    Bank,
    batch::{Prepared, Ready},
    footprint,
};
use crate::layers::Seeded;
use indexmap::IndexSet;
use solana_transaction::versioned::VersionedTransaction;
use solana_transaction_error::TransactionError;
use std::collections::BTreeSet;
use sundog_types::{Hash, Pubkey};

/// Replaces each verdict that an earlier transaction may change with [`Ready::Deferred`].
pub(super) fn defer_dependent(bank: &Bank, transactions: &[&VersionedTransaction], prepared: &mut [Prepared<'_>]) {
    let mut prerequisites = BTreeSet::new();
    for (transaction, (_, checked)) in transactions.iter().zip(&*prepared) {
        for_each_prerequisite(bank, transaction, checked, |key| {
            prerequisites.insert(*key);
        });
    }

    let mut seen = IndexSet::with_capacity_and_hasher(prepared.len(), Seeded::new(&bank.state.position.parent_hash));
    let mut written = BTreeSet::new();
    // What a deferred transaction writes is not known yet.
    let mut has_deferred = false;
    for (transaction, (message_hash, checked)) in transactions.iter().zip(prepared) {
        let mut is_dependent = checked.is_ok() && !seen.insert(*message_hash);
        if has_deferred || !written.is_empty() {
            for_each_prerequisite(bank, transaction, checked, |key| {
                is_dependent |= has_deferred || written.contains(key);
            });
        }

        if is_dependent {
            if *message_hash == Hash::default() {
                *message_hash = transaction.message.hash();
            }
            *checked = Ok(Ready::Deferred);
            has_deferred = true;
        } else if !prerequisites.is_empty()
            && let Some(footprint) = checked.as_ref().ok().and_then(|ready| ready.footprint(transaction))
        {
            written.extend(footprint.writes().filter(|key| prerequisites.contains(key)).copied());
        }
    }
}

fn for_each_prerequisite(
    bank: &Bank,
    transaction: &VersionedTransaction,
    checked: &Result<Ready<'_>, TransactionError>,
    visit: impl FnMut(&Pubkey),
) {
    let features = &bank.state.features;
    let nonce = match checked {
        Ok(Ready::Svm(_, checked)) => checked.nonce,
        Ok(Ready::Fast(..) | Ready::Deferred) => return,
        Err(_) if transaction.sanitize().is_err() => return,
        Err(_) => bank
            .sanitize(transaction)
            .ok()
            .and_then(|tx| features.engine.durable_nonce(&tx)),
    };
    footprint::for_each_prerequisite(&transaction.message, nonce.as_ref(), features, visit);
}
