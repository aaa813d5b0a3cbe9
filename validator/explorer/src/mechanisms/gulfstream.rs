//! Which leaders this node forwarded transactions to, and when those leaders were due.

use crate::numbers;
use serde_json::{Value, json};
use sundog_node::View;
use sundog_types::{Pubkey, Slot, schedule::LEADER_WINDOW_SLOTS};

/// The leader schedule is reported this far back, which covers the time that a transaction takes to be finalized.
const PAST_SLOTS: u64 = 13 * LEADER_WINDOW_SLOTS;
const UPCOMING_SLOTS: u64 = 3 * LEADER_WINDOW_SLOTS;
/// How far ahead the schedule is searched for the slot of a leader that got a transaction.
const LOOKAHEAD_SLOTS: u64 = 256;

/// The leader schedule around the current slot, the recent forwards, and the totals since the node started.
///
/// After time travel, apps see higher slot numbers than the ledger has. Keys that start with `ledger_` hold the ledger's
/// numbers, and the others hold the apps'.
pub(super) fn describe(view: &View) -> Value {
    let numbering = numbers::numbering(view);
    let current_slot = view.clock_slot.get();
    let window_start = current_slot - current_slot % LEADER_WINDOW_SLOTS;

    let mut schedule = Vec::new();
    for first in
        (window_start.saturating_sub(PAST_SLOTS)..window_start + UPCOMING_SLOTS).step_by(LEADER_WINDOW_SLOTS as usize)
    {
        if let Some(leader) = view.leaders.leader(Slot::new(first)) {
            schedule.push(json!({
                "first_slot": numbering.number(first),
                "last_slot": numbering.number(first + LEADER_WINDOW_SLOTS - 1),
                "ledger_first_slot": first,
                "leader": leader.to_string(),
            }));
        }
    }

    let mut forwards = Vec::new();
    for forward in view.activity().forwards() {
        let leader_slot = view.leaders.next_slot_of(&forward.to, forward.slot, LOOKAHEAD_SLOTS).map(Slot::get);
        forwards.push(json!({
            "at": forward.at,
            "slot": numbering.number(forward.slot.get()),
            "ledger_slot": forward.slot.get(),
            "to": forward.to.to_string(),
            "leader_slot": leader_slot.map(|slot| numbering.number(slot)),
            "ledger_leader_slot": leader_slot,
            "transactions": forward.transactions,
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

    json!({
        "slot": numbering.number(current_slot),
        "ledger_slot": current_slot,
        "confirmed_height": view.confirmed.block_height(),
        "numbering": numbering,
        "schedule": schedule,
        "forwards": forwards,
        "totals": totals,
    })
}

/// Finds the last forward to `leader` at or before `unix_ms`, and returns that leader's next slot from then on.
pub(crate) fn leader_slot_at_forward(view: &View, leader: &Pubkey, unix_ms: u64) -> Option<Slot> {
    let forward = view.activity().forwards().iter().rfind(|forward| forward.to == *leader && forward.at <= unix_ms)?;
    view.leaders.next_slot_of(leader, forward.slot, LOOKAHEAD_SLOTS)
}
