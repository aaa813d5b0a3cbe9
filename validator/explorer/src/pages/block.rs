//! One slot: its block and a page of the block's transactions, or why there is none.

use super::row::{PAGE_ROWS, Row, RowBlock};
use crate::{forks::Forks, mechanisms::poh};
use serde_json::{Value, json};
use sundog_ledger::{Block, LedgerError};
use sundog_types::{Slot, executed::ExecutedTransaction, vote::is_simple_vote};

/// The most rewards that are listed. The first blocks of an epoch pay thousands.
const REWARDS_MAX: usize = 25;

/// What the node knows about the slot with this number. The page starts after `skip` transactions.
pub(super) fn describe(forks: &Forks<'_>, number: Slot, skip: usize, show_votes: bool) -> Result<Value, LedgerError> {
    let slot = forks.timeline.ledger_slot(number);

    // The user may have copied the number from a log, which has ledger slots. `namesake_slot` links to that block.
    let is_ledger_slot = (forks.first_slot()?..=forks.tip()).contains(&number);
    let mut facts = json!({
        "slot": number.get(),
        "ledger_slot": slot.map(Slot::get),
        "app_slot": slot.and_then(|slot| forks.app_slot(slot)),
        "namesake_slot": forks.app_slot(number).filter(|_| is_ledger_slot),
        "leader": slot.and_then(|slot| forks.view.leaders.leader(slot)).map(|leader| leader.to_string()),
        "invalid": null,
    });

    // A number has no slot if time travel jumped over it, or if it is too old to convert.
    let Some(slot) = slot else {
        let is_purged = number.get() < forks.number(forks.first_slot()?);
        facts["absence"] = if is_purged { "purged" } else { "skipped" }.into();
        return Ok(facts);
    };

    facts["invalid"] = json!(poh::flaw(forks, slot)?);
    let Some(block) = forks.ledger.block(slot)? else {
        facts["absence"] = absence(forks, slot)?.into();
        return Ok(facts);
    };

    let row_block = RowBlock { number: number.get(), standing: forks.standing(slot)?, time: block.meta.block_time };
    let is_listed = |(_, executed): &(u32, &ExecutedTransaction)| show_votes || !is_simple_vote(&executed.transaction);
    let listed = (0..).zip(&block.transactions).filter(is_listed).skip(skip).take(PAGE_ROWS);
    let rows: Vec<Row> = listed.map(|(index, executed)| Row::new(row_block, index, executed, None)).collect();

    facts["rows"] = json!(rows);
    facts["standing"] = json!(row_block.standing);
    facts["fork"] = json!(forks.lost_fork(slot)?);
    facts["block"] = summary(forks, &block);
    Ok(facts)
}

/// Why the node has no executed block in a slot.
fn absence(forks: &Forks<'_>, slot: Slot) -> Result<&'static str, LedgerError> {
    Ok(match forks.ledger.slot_meta(slot)? {
        Some(meta) if meta.dead => "dead",
        _ if Some(slot) < forks.ledger.lowest_slot()? => "purged",
        _ if slot < forks.view.confirmed.slot() => "skipped",
        Some(_) => "incomplete",
        None if slot > forks.view.clock_slot => "future",
        None => "missing",
    })
}

fn summary(forks: &Forks<'_>, Block { meta, transactions, .. }: &Block) -> Value {
    let (votes, others): (Vec<_>, Vec<_>) = transactions.iter().partition(|each| is_simple_vote(&each.transaction));
    let failed = others.iter().filter(|each| each.meta.status.is_err()).count();
    let fees = transactions.iter().map(|each| each.meta.fee).fold(0, u64::saturating_add);
    let compute_units = transactions.iter().filter_map(|each| each.meta.compute_units).fold(0, u64::saturating_add);

    let mut rewards = Vec::new();
    for reward in meta.rewards.iter().take(REWARDS_MAX) {
        rewards.push(json!({"address": reward.pubkey.to_string(), "kind": reward.kind, "lamports": reward.lamports}));
    }

    json!({
        "parent": forks.number(meta.parent),
        "blockhash": meta.blockhash.to_string(),
        "bank_hash": meta.bank_hash.to_string(),
        "height": meta.block_height,
        "time": meta.block_time,
        "transactions": others.len(),
        "votes": votes.len(),
        "failed": failed,
        "fees": fees,
        "compute_units": compute_units,
        "rewards": rewards,
        "reward_count": meta.rewards.len(),
    })
}
