//! The transactions that wait for the next call of the SVM.

use crate::{
    bank::footprint::{Footprint, References},
    svm::{Checked, Features, TransactionView},
};
use sundog_types::Pubkey;

/// The filter has two to the power of this many bits: a leader's batch sets about a twentieth of them. A fuller filter
/// only makes the SVM run sooner.
const FILTER_LOG2: u32 = 12;

/// Transactions in order, and a filter over their footprints.
pub(super) struct SvmQueue<'a> {
    /// The index of each transaction in its batch.
    pub(super) indexes: Vec<usize>,
    pub(super) transactions: Vec<TransactionView<'a>>,
    pub(super) checks: Vec<Checked>,
    filter: [u64; (1 << FILTER_LOG2) / 64],
    /// How many of the transactions are in the filter. The rest enter it only if a transfer wants to overtake them.
    noted: usize,
}

impl Default for SvmQueue<'_> {
    fn default() -> Self {
        Self {
            indexes: Vec::new(),
            transactions: Vec::new(),
            checks: Vec::new(),
            filter: [0; _],
            noted: 0,
        }
    }
}

impl<'a> SvmQueue<'a> {
    pub(super) fn push(&mut self, index: usize, transaction: TransactionView<'a>, checked: Checked) {
        self.indexes.push(index);
        self.transactions.push(transaction);
        self.checks.push(checked);
    }

    /// Brings the filter up to date. `references` looks up an account as it is before the waiting transactions.
    pub(super) fn note_footprints(&mut self, features: &Features, references: impl Fn(&Pubkey) -> Option<References>) {
        for tx in &self.transactions[self.noted..] {
            Footprint::General(tx).for_each(features, &references, |key, _| {
                let (word, mask) = filter_bit(key);
                self.filter[word] |= mask;
            });
        }
        self.noted = self.transactions.len();
    }

    /// False only if no waiting transaction reads or writes this account.
    pub(super) fn may_use(&self, key: &Pubkey) -> bool {
        assert_eq!(self.noted, self.transactions.len(), "the filter is up to date");
        let (word, mask) = filter_bit(key);
        self.filter[word] & mask != 0
    }

    /// Empties the queue and keeps its buffers.
    pub(super) fn clear(&mut self) {
        self.indexes.clear();
        self.transactions.clear();
        self.checks.clear();
        self.filter.fill(0);
        self.noted = 0;
    }
}

fn filter_bit(key: &Pubkey) -> (usize, u64) {
    let mut mixed = 0;
    for word in key.as_array().as_chunks().0 {
        mixed = (mixed ^ u64::from_le_bytes(*word)).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    }
    let bit = (mixed >> (u64::BITS - FILTER_LOG2)) as usize;
    (bit / 64, 1 << (bit % 64))
}
