//! Finds the block that a view is about.

use anyhow::{Context as _, bail};
use sundog_console::nodes::Nodes;
use sundog_reports::queries::{
    Unanswered,
    poh::{self, PohBlock},
    query,
};
use sundog_types::RpcSlot;

/// How many slots are searched for the newest block.
const SEARCHED_SLOTS: u64 = 64;

/// The best-informed node's report on the entries of a block, and on whether it is valid.
pub(crate) fn entries(nodes: &Nodes, slot: RpcSlot) -> Result<Option<PohBlock>, Unanswered> {
    let mut reports = Vec::from_iter(
        query::poh(slot)
            .ask(nodes)?
            .into_iter()
            .map(|reply| (reply.node, reply.facts)),
    );
    poh::rank(&mut reports);
    Ok(reports.into_iter().next().map(|(_, report)| report.block))
}

/// What `read` finds about the block of a slot. Without a slot, it reads the newest block that has had time to spread.
pub(crate) fn find<T>(
    nodes: &Nodes,
    slot: Option<RpcSlot>,
    read: fn(&Nodes, RpcSlot) -> Result<Option<T>, Unanswered>,
) -> anyhow::Result<T> {
    // A node that is cut off keeps time, but may have missed a time travel.
    let clocks = query::gulfstream().ask(nodes)?;
    let clock = clocks
        .iter()
        .max_by_key(|clock| (clock.confirmed_height, clock.slot))
        .context("the nodes are starting; try again")?;

    let Some(slot) = slot else {
        let last = clock.ledger_slot.get().saturating_sub(1);
        let recent = (last.saturating_sub(SEARCHED_SLOTS)..last).rev().chain([last]);
        for number in recent.filter_map(|slot| clock.numbering.reachable(slot)) {
            if let Some(found) = read(nodes, RpcSlot::new(number))? {
                return Ok(found);
            }
        }
        bail!("there is no recent block; name a slot, or check `sundog status`");
    };

    match read(nodes, slot)? {
        Some(found) => Ok(found),
        None => bail!(why_absent(nodes, slot, clock.slot)?),
    }
}

fn why_absent(nodes: &Nodes, slot: RpcSlot, now: RpcSlot) -> Result<String, Unanswered> {
    Ok(if slot == RpcSlot::ZERO {
        "slot 0 is the genesis, which no leader produced; try a later slot".to_owned()
    } else if slot >= now {
        format!("slot {slot} has not ended yet; the cluster is in slot {now}")
    } else if let Some(number) = query::block(slot)
        .ask(nodes)?
        .iter()
        .find_map(|page| page.namesake_slot)
    {
        format!("slot {slot} was skipped; after time travel, what the logs call slot {slot} is slot {number}")
    } else {
        format!("slot {slot} was skipped or has been purged; omit the slot to see the newest block")
    })
}
