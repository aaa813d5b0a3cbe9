//! One slot: its block and a page of the block's transactions, or why there is none.

use super::row::RowBlock;
use crate::explorer::{forks::Forks, mechanisms::poh};
use sundog_ledger::{Block, LedgerError};
use sundog_reports::queries::{
    pages::{Absence, BlockSummary, Reward, SlotContents, SlotPage},
    subject::PAGE_ROWS,
};
use sundog_types::{RpcSlot, Slot, executed::ExecutedTransaction, vote::is_simple_vote};

/// The most rewards that are listed. The first blocks of an epoch pay thousands.
const REWARDS_MAX: usize = 25;

/// What the node knows about the slot with this number. The page starts after `skip` transactions.
pub(super) fn describe(
    forks: &Forks<'_>,
    number: RpcSlot,
    skip: usize,
    show_votes: bool,
) -> Result<SlotPage, LedgerError> {
    let slot = forks.timeline.slot_of(number);

    // The user may have copied the number from a log, which has ledger slots. `namesake_slot` links to that block.
    let namesake = Slot::new(number.get());
    let is_ledger_slot = (forks.first_slot()?..=forks.tip()).contains(&namesake);
    let mut page = SlotPage {
        slot: number,
        ledger_slot: slot,
        app_slot: slot.and_then(|slot| forks.app_slot(slot)),
        namesake_slot: forks.app_slot(namesake).filter(|_| is_ledger_slot),
        leader: slot
            .and_then(|slot| forks.view.leaders.leader(slot))
            .map(|leader| leader.to_string()),
        invalid: None,
        absence: None,
        contents: None,
    };

    // A number has no slot if time travel jumped over it, or if it is too old to convert.
    let Some(slot) = slot else {
        let is_purged = number < forks.number(forks.first_slot()?);
        page.absence = Some(if is_purged { Absence::Purged } else { Absence::Skipped });
        return Ok(page);
    };

    page.invalid = poh::flaw(forks, slot)?;
    let Some(block) = forks.ledger.block(slot)? else {
        page.absence = Some(absence(forks, slot)?);
        return Ok(page);
    };

    let standing = forks.standing(slot)?;
    let row_block = RowBlock {
        number,
        standing,
        time: block.meta.block_time,
    };
    let is_listed = |(_, executed): &(u32, &ExecutedTransaction)| show_votes || !is_simple_vote(&executed.transaction);
    let listed = (0..)
        .zip(&block.transactions)
        .filter(is_listed)
        .skip(skip)
        .take(PAGE_ROWS);
    let rows = listed
        .map(|(index, executed)| row_block.row(index, executed, None))
        .collect();

    page.contents = Some(SlotContents {
        block: summary(forks, &block),
        standing,
        fork: forks.lost_fork(slot)?,
        rows,
    });
    Ok(page)
}

/// Why the node has no executed block in a slot.
fn absence(forks: &Forks<'_>, slot: Slot) -> Result<Absence, LedgerError> {
    Ok(match forks.ledger.slot_meta(slot)? {
        Some(meta) if meta.dead => Absence::Dead,
        _ if Some(slot) < forks.ledger.lowest_slot()? => Absence::Purged,
        // A node stores a block's results after its metadata.
        Some(meta) if meta.executed() => Absence::Incomplete,
        _ if slot < forks.view.confirmed.slot() => Absence::Skipped,
        Some(_) => Absence::Incomplete,
        None if slot > forks.view.clock_slot => Absence::Future,
        None => Absence::Missing,
    })
}

fn summary(forks: &Forks<'_>, Block { meta, transactions, .. }: &Block) -> BlockSummary {
    let (votes, others): (Vec<_>, Vec<_>) = transactions.iter().partition(|each| is_simple_vote(&each.transaction));
    let failed = others.iter().filter(|each| each.meta.status.is_err()).count();
    let fees = transactions
        .iter()
        .map(|each| each.meta.fee)
        .fold(0, u64::saturating_add);
    let compute_units = transactions
        .iter()
        .filter_map(|each| each.meta.compute_units)
        .fold(0, u64::saturating_add);

    let mut rewards = Vec::new();
    for reward in meta.rewards.iter().take(REWARDS_MAX) {
        rewards.push(Reward {
            address: reward.pubkey.to_string(),
            kind: reward.kind,
            lamports: reward.lamports,
        });
    }

    BlockSummary {
        parent: forks.number(meta.parent),
        blockhash: meta.blockhash.to_string(),
        bank_hash: meta.bank_hash.to_string(),
        height: meta.block_height,
        time: meta.block_time,
        transactions: others.len(),
        votes: votes.len(),
        failed,
        fees,
        compute_units,
        rewards,
        reward_count: meta.rewards.len(),
    }
}
