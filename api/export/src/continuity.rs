//! Decides which of the node's blocks a destination may take.

use crate::{
    ExportError,
    rows::{Cursor, Rows},
};

/// Keeps the blocks that continue the cursor up to slot `end`. Returns the export's result if it ends after them.
pub(crate) fn trim(blocks: &mut Vec<Rows>, cursor: Option<&Cursor>, end: u64) -> Option<Result<(), ExportError>> {
    let mut last = cursor;
    let mut kept = 0;
    let mut result = None;
    for Rows { block, parent, .. } in blocks.iter() {
        // A block beyond the end is checked too, because only its parent proves that the last slots were skipped.
        if let Some(last) = last.filter(|last| !last.is_same_block(parent)) {
            result = Some(Err(ExportError::OtherChain(last.slot)));
            break;
        }
        kept += usize::from(block.slot <= end);
        if block.slot >= end {
            result = Some(Ok(()));
            break;
        }
        last = Some(block);
    }
    blocks.truncate(kept);
    result
}

#[cfg(test)]
mod tests {
    use super::*;
    use yellowstone_grpc_proto::prelude::SubscribeUpdateBlock;

    /// The slots that are kept of a chain, which starts with a parent, and whether the export then succeeds.
    fn trimmed(cursor: Option<(u64, &str)>, chain: &[u64], end: u64) -> (Vec<u64>, Option<bool>) {
        let cursor = cursor.map(|(slot, hash)| Cursor {
            slot,
            blockhash: hash.to_owned(),
            genesis_hash: None,
        });
        let block = |pair: &[u64]| SubscribeUpdateBlock {
            parent_slot: pair[0],
            slot: pair[1],
            ..Default::default()
        };
        let mut blocks = chain.windows(2).map(block).map(Rows::new).collect();
        let result = trim(&mut blocks, cursor.as_ref(), end);
        (
            blocks.iter().map(|rows| rows.block.slot).collect(),
            result.map(|result| result.is_ok()),
        )
    }

    #[test]
    fn an_export_fails_where_slots_stop_growing_and_keeps_the_blocks_before() {
        assert_eq!(
            trimmed(None, &[1, 2, 90, 91, 5, 6], 500),
            (vec![2, 90, 91], Some(false))
        );
        assert_eq!(trimmed(Some((4, "")), &[4, 4, 5], 500), (vec![], Some(false)));
        assert_eq!(
            trimmed(None, &[91, 5, 6], 500),
            (vec![5, 6], None),
            "a new destination starts at the reset"
        );
    }

    #[test]
    fn an_export_is_complete_at_its_last_slot_or_when_its_own_chain_skips_it() {
        assert_eq!(trimmed(Some((1, "")), &[1, 2, 3, 4], 3), (vec![2, 3], Some(true)));
        assert_eq!(trimmed(Some((1, "")), &[1, 2, 90], 3), (vec![2], Some(true)));
        assert_eq!(trimmed(Some((2, "another chain")), &[2, 90], 3), (vec![], Some(false)));
    }
}
