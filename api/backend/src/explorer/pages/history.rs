//! The transactions that name an address, and the blocks that hold a transaction.

use super::row::RowBlock;
use crate::explorer::forks::{Forks, is_listed_at};
use sundog_ledger::{LedgerError, Order, Window};
use sundog_reports::queries::{
    pages::{ListPage, Placement},
    subject::{PAGE_ROWS, Position},
};
use sundog_rpc::Commitment;
use sundog_types::{Pubkey, Signature, Slot};

/// A page of the transactions that name an address, newest first.
pub(super) fn page(
    forks: &Forks<'_>,
    address: &Pubkey,
    before: Option<Position>,
    commitment: Commitment,
) -> Result<ListPage, LedgerError> {
    let is_listed = |slot| {
        slot >= forks.timeline.first_slot()
            && forks
                .standing(slot)
                .is_ok_and(|standing| is_listed_at(standing, commitment))
    };

    // One extra record tells whether there is another page.
    let window = Window {
        after: None,
        before: before.map(|before| in_ledger(forks, before)),
        order: Order::NewestFirst,
        limit: PAGE_ROWS + 1,
    };
    let records = forks.ledger.history(address, &window, &is_listed)?;

    let mut rows = Vec::new();
    for record in records.iter().take(PAGE_ROWS) {
        let Some(executed) = forks.ledger.transaction_at(record.slot, record.index)? else {
            continue;
        };
        let block = RowBlock {
            number: forks.number(record.slot),
            standing: forks.standing(record.slot)?,
            time: record.block_time.unwrap_or_default(),
        };
        rows.push(block.row(record.index, &executed, Some(address)));
    }
    Ok(ListPage {
        rows,
        has_older: records.len() > PAGE_ROWS,
        coverage: None,
    })
}

/// A position in a slot that time travel jumped over comes just before the next block.
fn in_ledger(forks: &Forks<'_>, position: Position) -> (Slot, u32) {
    let slot = forks.timeline.ledger_slot_from(Slot::new(position.slot.get()));
    let is_exact = forks.number(slot) == position.slot;
    (slot, if is_exact { position.index } else { 0 })
}

/// Every block in which the node has executed one of these transactions.
pub(super) fn placements(forks: &Forks<'_>, signatures: &[Signature]) -> Result<Vec<Placement>, LedgerError> {
    let mut placements = Vec::new();
    for signature in signatures {
        for (slot, _) in forks.ledger.positions(signature)? {
            if slot >= forks.timeline.first_slot() {
                placements.push(Placement {
                    signature: signature.to_string(),
                    slot: forks.number(slot),
                    standing: forks.standing(slot)?,
                });
            }
        }
    }
    Ok(placements)
}
