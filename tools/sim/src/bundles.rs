//! Checks that bundles are atomic in every block that any node executes, on any fork.
//!
//! It knows only what clients sent and what blocks hold, and shares no code with the leader.

use std::collections::BTreeMap;
use sundog_types::{Signature, executed::ExecutedTransaction};

/// The bundles that clients have sent. None of their transactions may be sent alone, or in a second bundle.
#[derive(Default)]
pub(super) struct AtomicityChecker {
    bundles: Vec<Vec<Signature>>,
    numbers: BTreeMap<Signature, usize>,
}

impl AtomicityChecker {
    /// Watches a bundle from now on, and returns its number.
    pub(super) fn watch(&mut self, signatures: Vec<Signature>) -> usize {
        let number = self.bundles.len();
        self.numbers.extend(signatures.iter().map(|signature| (*signature, number)));
        self.bundles.push(signatures);
        number
    }

    /// The first bundle that a block holds in part, out of order, with gaps, or with a failed transaction.
    pub(super) fn first_broken(&self, mut block: &[ExecutedTransaction]) -> Option<usize> {
        while let Some(first) = block.first() {
            let Some(&number) = self.numbers.get(&first.transaction.signatures[0]) else {
                block = &block[1..];
                continue;
            };

            let bundle = &self.bundles[number];
            let succeeded = block.iter().take(bundle.len()).filter(|executed| executed.meta.status.is_ok());
            if !succeeded.map(|executed| &executed.transaction.signatures[0]).eq(bundle) {
                return Some(number);
            }
            block = &block[bundle.len()..];
        }
        None
    }
}
