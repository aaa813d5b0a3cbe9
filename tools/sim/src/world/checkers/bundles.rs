//! Checks that bundles are atomic in every block that any node executes, on any fork.
//!
//! It knows only what clients sent and what blocks hold, and shares no code with the leader.

use std::collections::BTreeMap;
use sundog_types::{Signature, executed::ExecutedTransaction};

/// The bundles that clients have sent. None of their transactions may be sent alone, or in a second bundle.
#[derive(Default)]
pub(crate) struct AtomicityChecker {
    bundles: Vec<Vec<Signature>>,
    /// The index in `bundles` of each transaction's bundle.
    bundle_of: BTreeMap<Signature, usize>,
}

impl AtomicityChecker {
    /// Watches a bundle from now on, and returns its index.
    pub(crate) fn watch(&mut self, signatures: Vec<Signature>) -> usize {
        let index = self.bundles.len();
        self.bundle_of
            .extend(signatures.iter().map(|signature| (*signature, index)));
        self.bundles.push(signatures);
        index
    }

    /// The first bundle that a block holds in part, out of order, with gaps, or with a failed transaction.
    pub(super) fn first_broken(&self, mut block: &[ExecutedTransaction]) -> Option<usize> {
        while let Some(first) = block.first() {
            let Some(&index) = self.bundle_of.get(&first.transaction.signatures[0]) else {
                block = &block[1..];
                continue;
            };

            // The whole bundle must start here.
            let bundle = &self.bundles[index];
            let succeeded = block
                .iter()
                .take(bundle.len())
                .filter(|executed| executed.meta.status.is_ok());
            if !succeeded.map(|executed| &executed.transaction.signatures[0]).eq(bundle) {
                return Some(index);
            }
            block = &block[bundle.len()..];
        }
        None
    }
}
