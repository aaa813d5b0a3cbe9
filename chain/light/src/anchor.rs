//! Ties a block to the trusted chain (protocol/snapshots.md#anchors).
//!
//! A vote does not name its genesis, so validators that run two chains with the same keys sign valid certificates for
//! both. Only the chain of bank hashes tells the two apart.

use crate::{Checkpoint, HEADERS_MAX};
use sundog_types::{Hash, Slot, compact::CompactSort, header::Header};

/// Marks a checkpoint that holds an anchor instead of a hash of stakes.
const TAG: [u8; 4] = *b"bank";
/// As much of a bank hash as fits in a checkpoint beside the tag and the slot.
const PREFIX_BYTES: usize = 20;

/// Consecutive blocks in ascending order, at most [`HEADERS_MAX`].
pub type HeaderPage = Vec<(Slot, Header)>;

/// A block that is known to be on the trusted chain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Anchor {
    slot: Slot,
    prefix: [u8; PREFIX_BYTES],
}

/// Why a block could not be tied to an anchor.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum AncestryError {
    /// The headers do not connect the block with the anchor at this slot.
    #[error("the block is on a different chain from the trusted block at slot {0}")]
    OtherChain(Slot),
    /// The node did not send all headers between the block and the anchor at this slot.
    #[error("the node does not serve the headers that link the block to the trusted block at slot {0}")]
    Unavailable(Slot),
    /// The caller trusts no block.
    #[error("no block is trusted")]
    NoAnchor,
}

impl Anchor {
    /// The block with this slot and bank hash.
    #[must_use]
    pub fn new(slot: Slot, bank_hash: Hash) -> Self {
        Self {
            slot,
            prefix: std::array::from_fn(|index| bank_hash.as_ref()[index]),
        }
    }

    /// The block's slot.
    #[must_use]
    pub const fn slot(&self) -> Slot {
        self.slot
    }

    /// The anchor in a checkpoint, or `None` if the checkpoint stands for stakes.
    #[must_use]
    pub fn from_checkpoint(checkpoint: &Checkpoint) -> Option<Self> {
        let (slot, prefix) = checkpoint.hash.as_ref().strip_prefix(&TAG)?.split_first_chunk()?;
        Some(Self {
            slot: Slot::new(u64::from_le_bytes(*slot)),
            prefix: prefix.try_into().ok()?,
        })
    }

    /// The checkpoint to hand out beside the stakes of `epoch`. Verifiers that predate anchors accept and ignore it.
    #[must_use]
    pub fn checkpoint(&self, epoch: u64) -> Checkpoint {
        let mut bytes = [0; 32];
        bytes.copy_from_slice(&[&TAG[..], &self.slot.get().to_le_bytes(), &self.prefix].concat());
        Checkpoint {
            epoch,
            hash: Hash::new_from_array(bytes),
        }
    }

    fn matches(&self, bank_hash: &Hash) -> bool {
        bank_hash.as_ref().starts_with(&self.prefix)
    }

    fn connect(
        self,
        block: Self,
        fetch: &mut dyn FnMut(Slot, Slot) -> Option<HeaderPage>,
    ) -> Result<(), AncestryError> {
        let mut reached = self.min(block);
        let goal = self.max(block);
        while reached.slot < goal.slot {
            let page = fetch(reached.slot, goal.slot).ok_or(AncestryError::Unavailable(self.slot))?;
            for (slot, header) in &page {
                if *slot <= reached.slot || !reached.matches(&header.parent_hash) {
                    return Err(AncestryError::OtherChain(self.slot));
                }
                reached = Self::new(*slot, header.hash());
            }
            // Only the last page may be short, which bounds the requests that a node can cause.
            if page.len() < HEADERS_MAX && reached.slot < goal.slot {
                return Err(AncestryError::Unavailable(self.slot));
            }
        }
        if reached == goal {
            Ok(())
        } else {
            Err(AncestryError::OtherChain(self.slot))
        }
    }
}

/// Checks that a block is one of the anchors, or an ancestor or descendant of one. The nearest anchor is tried first.
///
/// `fetch(after, last)` returns the result of `sundog_getHeaders` from any node. One page is in memory at a time.
///
/// # Errors
/// If no anchor connects: the error for the nearest one.
pub fn verify_ancestry(
    anchors: &[Anchor],
    (slot, bank_hash): (Slot, Hash),
    fetch: &mut dyn FnMut(Slot, Slot) -> Option<HeaderPage>,
) -> Result<(), AncestryError> {
    let mut anchors = anchors.to_vec();
    anchors.compact_sort_by_key(|anchor| (anchor.slot.get().abs_diff(slot.get()), *anchor));
    anchors.dedup();
    let mut nearest = None;
    for anchor in anchors {
        let Err(error) = anchor.connect(Anchor::new(slot, bank_hash), fetch) else {
            return Ok(());
        };
        nearest.get_or_insert(error);
    }
    Err(nearest.unwrap_or(AncestryError::NoAnchor))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A chain longer than two pages, with every other slot skipped.
    fn chain(genesis: u64) -> HeaderPage {
        let first = Header {
            signature_count: genesis,
            ..Header::default()
        };
        let child = |parent: &Header| {
            Some(Header {
                parent_hash: parent.hash(),
                ..Header::default()
            })
        };
        (0..1_100)
            .map(|height| Slot::new(2 * height))
            .zip(std::iter::successors(Some(first), child))
            .collect()
    }

    fn verify(anchor: &(Slot, Header), block: &(Slot, Header), served: &[(Slot, Header)]) -> Result<(), AncestryError> {
        verify_ancestry(
            &[Anchor::new(anchor.0, anchor.1.hash())],
            (block.0, block.1.hash()),
            &mut |after, last| {
                let wanted = served.iter().filter(|(slot, _)| after < *slot && *slot <= last);
                Some(wanted.take(HEADERS_MAX).cloned().collect())
            },
        )
    }

    #[test]
    fn ancestors_and_descendants_connect_and_another_chain_does_not_whichever_headers_are_served() {
        let trusted = chain(1);
        let other = chain(2);
        let spliced = [&trusted[..513], &other[513..]].concat();
        for (anchor, block) in [(0, 1_099), (1_099, 3), (0, 512), (0, 513), (7, 7), (7, 8)] {
            let anchor = &trusted[anchor];
            assert_eq!(verify(anchor, &trusted[block], &trusted), Ok(()));
            for served in [&trusted, &other, &spliced] {
                assert_eq!(
                    verify(anchor, &other[block], served),
                    Err(AncestryError::OtherChain(anchor.0))
                );
            }
        }
    }

    #[test]
    fn withheld_headers_and_missing_anchors_prove_nothing() {
        let chain = chain(1);
        for served in [0, 1, 512, 600] {
            assert_eq!(
                verify(&chain[0], &chain[600], &chain[..served]),
                Err(AncestryError::Unavailable(Slot::ZERO))
            );
        }
        assert_eq!(
            verify_ancestry(&[], Default::default(), &mut |_, _| None),
            Err(AncestryError::NoAnchor)
        );
    }

    #[test]
    fn an_anchor_travels_as_a_checkpoint_in_the_documented_layout() {
        let hash = Hash::new_from_array([3; 32]);
        let anchor = Anchor::new(Slot::new(258), hash);
        let checkpoint: Checkpoint = anchor.checkpoint(7).to_string().parse().expect("EPOCH:HASH");
        assert_eq!(
            checkpoint.hash.as_ref(),
            [&b"bank"[..], &[2, 1, 0, 0, 0, 0, 0, 0], &[3; 20]].concat()
        );
        assert_eq!(Anchor::from_checkpoint(&checkpoint), Some(anchor));
        assert_eq!(Anchor::from_checkpoint(&Checkpoint { epoch: 7, hash }), None);
    }
}
