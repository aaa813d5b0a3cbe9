//! What a node tells `sundog poh`, `gulfstream` and `trace`. It is worked out on request.

use super::shreds::{ShredKind, SlotShreds};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use sundog_ledger::{Ledger, LedgerError};
use sundog_net::page::Subject;
use sundog_node::View;
use sundog_telemetry::{
    Who,
    trace::{PohPosition, PohSlot},
};
use sundog_types::{Hash, Pubkey, Slot, entry::Entry, schedule::LEADER_WINDOW_SLOTS, shred::SHREDS_PER_KIND};

/// The leader schedule is reported this far back, which covers the time that a transaction takes to be finalized.
const PAST_SLOTS: u64 = 52;
const UPCOMING_SLOTS: u64 = 12;
/// How far ahead the schedule is searched for the slot of a leader that got a transaction.
const LOOKAHEAD_SLOTS: u64 = 256;

/// A node's answer about Proof of History or Gulf Stream. Other subjects, and slots without a block, have none.
///
/// # Errors
/// If the ledger cannot be read.
pub fn describe(subject: &Subject, ledger: &Ledger, view: &View) -> Result<Option<Value>, LedgerError> {
    match subject {
        Subject::Poh(slot) => poh(ledger, view, *slot),
        Subject::GulfStream => Ok(Some(gulfstream(view))),
        _ => Ok(None),
    }
}

/// The entries of a replayed block, with its parent's slot and blockhash. `None` until all its shreds are stored.
fn chain(ledger: &Ledger, slot: Slot) -> Result<Option<(Slot, Hash, Vec<Entry>)>, LedgerError> {
    let Some(meta) = ledger.slot_meta(slot)?.filter(|meta| !meta.dead) else { return Ok(None) };
    let entries = ledger.entries(slot)?;
    let is_whole = entries.last().is_some_and(|last| last.hash == meta.blockhash);
    Ok(is_whole.then_some((meta.parent, meta.previous_blockhash, entries)))
}

fn poh(ledger: &Ledger, view: &View, slot: Slot) -> Result<Option<Value>, LedgerError> {
    let Some((parent, start, entries)) = chain(ledger, slot)? else { return Ok(None) };
    let mut facts = json!(PohSlot::new(start, &entries));
    facts["slot"] = slot.get().into();
    facts["parent"] = parent.get().into();
    facts["leader"] = view.leaders.leader(slot).map(|leader| leader.to_string()).into();
    facts["keeps_time"] = (!view.processed.consensus().has_certificates()).into();
    Ok(Some(facts))
}

/// The entry of the block's transaction with this index.
pub(super) fn poh_position(ledger: &Ledger, slot: Slot, index: u32) -> Result<Option<PohPosition>, LedgerError> {
    Ok(chain(ledger, slot)?.and_then(|(_, start, entries)| PohPosition::find(start, &entries, index as usize)))
}

fn gulfstream(view: &View) -> Value {
    let clock = view.clock_slot.get();
    let window = clock - clock % LEADER_WINDOW_SLOTS;
    let mut schedule = Vec::new();
    for first in (window.saturating_sub(PAST_SLOTS)..window + UPCOMING_SLOTS).step_by(LEADER_WINDOW_SLOTS as usize) {
        if let Some(leader) = view.leaders.leader(Slot::new(first)) {
            let last = first + LEADER_WINDOW_SLOTS - 1;
            schedule.push(json!({"first_slot": first, "last_slot": last, "leader": leader.to_string()}));
        }
    }

    let mut forwards = Vec::new();
    for row in view.activity().forwards() {
        forwards.push(json!({
            "at": row.at,
            "slot": row.slot.get(),
            "to": row.to.to_string(),
            "leader_slot": view.leaders.next_slot_of(&row.to, row.slot, LOOKAHEAD_SLOTS).map(Slot::get),
            "transactions": row.transactions,
        }));
    }

    let metrics = &view.gulfstream;
    let totals = json!({
        "submitted": metrics.submitted,
        "forwarded": view.activity().forwarded(),
        "retried": metrics.retried,
        "landed": metrics.landed,
        "lost": metrics.lost.total(),
        "waiting": view.backlog.waiting,
    });
    json!({"slot": clock, "schedule": schedule, "forwards": forwards, "totals": totals})
}

/// The next slot of a leader, as of the time at which the node forwarded something to it.
pub(super) fn leader_slot(view: &View, leader: &Pubkey, unix_ms: u64) -> Option<Slot> {
    let row = view.activity().forwards().iter().rfind(|row| row.to == *leader && row.at <= unix_ms)?;
    view.leaders.next_slot_of(leader, row.slot, LOOKAHEAD_SLOTS)
}

/// A shred's FEC set, which is named after its first index.
pub(super) const fn fec_set(index: u32) -> u32 {
    index - index % SHREDS_PER_KIND as u32
}

/// How a data shred and the rest of its FEC set reached this node.
pub(super) fn delivery(ledger: &Ledger, slot: Slot, index: u32) -> Option<Value> {
    let shreds = SlotShreds::read(ledger, slot).ok()?;
    let mut found = None;
    let mut set = BTreeMap::<_, u32>::new();
    let mut senders = BTreeMap::<&str, u32>::new();
    for arrival in shreds.arrivals.iter().filter(|arrival| fec_set(arrival.index) == fec_set(index)) {
        if arrival.kind == ShredKind::Data {
            *set.entry(arrival.how).or_default() += 1;
            found = found.or((arrival.index == index).then_some(arrival));
        }
        if let (None, Some(sender)) = (found, &arrival.from) {
            *senders.entry(sender).or_default() += 1;
        }
    }

    let shred = found?;
    let at = shreds.first_unix_ms + u64::from(shred.at_ms);
    Some(json!({"at": at, "how": shred.how, "from": shred.from, "layer": shred.layer, "set": set, "senders": senders}))
}

/// The leader of a slot. The ledger remembers it for longer than the schedule does.
pub(super) fn leader(ledger: &Ledger, view: &View, slot: Slot) -> Option<Who> {
    let recorded = || SlotShreds::read(ledger, slot).ok()?.leader.parse().ok();
    view.leaders.leader(slot).or_else(recorded).as_ref().map(Who::of)
}
