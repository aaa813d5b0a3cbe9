//! Checks that optimistically confirmed blocks get rooted: Agave's `OptimisticConfirmationVerifier`.
//!
//! A confirmed block can only be lost if validators broke the voting rules. We cannot undo that, but clients have
//! relied on the block, so the operator must hear about it.

use super::{marked::mark, progress_map::ProgressMap};
use crate::fork_choice::BlockKey;
use std::collections::BTreeSet;
use sundog_types::{Hash, Slot};

/// The confirmed blocks above the root, whether or not we have replayed them.
#[derive(Default)]
pub(super) struct OptimisticConfirmationVerifier {
    unchecked: BTreeSet<BlockKey>,
}

impl OptimisticConfirmationVerifier {
    pub(super) fn add(&mut self, block: BlockKey) {
        mark(&mut self.unchecked, block);
    }

    /// Returns the confirmed blocks that a new root leaves behind. `progress` must still have the root's ancestors.
    pub(super) fn verify(&mut self, root: Slot, progress: &ProgressMap) -> impl Iterator<Item = BlockKey> {
        let above_root = self.unchecked.split_off(&(root.next(), Hash::default()));
        let up_to_root = std::mem::replace(&mut self.unchecked, above_root);

        up_to_root.into_iter().filter(move |&(slot, hash)| {
            let is_rooted = progress.key_of(slot) == Some((slot, hash)) && progress.forks().is_on_fork(slot, root);
            !is_rooted
        })
    }

    pub(super) fn len(&self) -> usize {
        self.unchecked.len()
    }

    pub(super) fn check_invariants(&self, root: Slot) {
        assert!(
            self.unchecked.first().is_none_or(|(slot, _)| *slot > root),
            "tower: every root must be verified"
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::consensus::samples::{OTHER_HASH, key, progress, slot};

    #[test]
    fn a_confirmed_block_on_another_fork_or_in_another_version_is_reported() {
        let mut verifier = OptimisticConfirmationVerifier::default();
        let lost = [key(2), (slot(3), OTHER_HASH)];
        for block in [key(1), key(4)].into_iter().chain(lost) {
            verifier.add(block);
        }

        assert!(verifier.verify(slot(3), &progress(&[(1, 0), (2, 1), (3, 1)])).eq(lost));
        assert_eq!(verifier.len(), 1, "slot 4 waits for a later root");
    }
}
