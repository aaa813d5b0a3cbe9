//! What a node tells `sundog poh`, `gulfstream` and `trace`. It is worked out on request.

use super::{explorer::standing::Forks, numbers, poh, shreds::SlotShreds};
use serde_json::{Value, json};
use sundog_ledger::{Ledger, LedgerError};
use sundog_net::page::Subject;
use sundog_node::View;
use sundog_telemetry::Who;
use sundog_types::{Pubkey, Slot, schedule::LEADER_WINDOW_SLOTS};

/// The leader schedule is reported this far back, which covers the time that a transaction takes to be finalized.
const PAST_SLOTS: u64 = 52;
const UPCOMING_SLOTS: u64 = 12;
/// How far ahead the schedule is searched for the slot of a leader that got a transaction.
const LOOKAHEAD_SLOTS: u64 = 256;

/// A node's answer about Proof of History, Gulf Stream or gossip. Other subjects, and slots without a block, have none.
///
/// # Errors
/// If the ledger cannot be read.
pub fn describe(subject: &Subject, ledger: &Ledger, view: &View) -> Result<Option<Value>, LedgerError> {
    match subject {
        Subject::Poh(number) => poh::describe(&Forks::new(ledger, view)?, *number),
        Subject::GulfStream => Ok(Some(gulfstream(view))),
        Subject::Gossip { until_ms, limit } => Ok(Some(super::gossip_messages::describe(view, *until_ms, *limit))),
        _ => Ok(None),
    }
}

fn gulfstream(view: &View) -> Value {
    let numbering = numbers::numbering(view);
    let clock = view.clock_slot.get();
    let window = clock - clock % LEADER_WINDOW_SLOTS;
    let mut schedule = Vec::new();
    for first in (window.saturating_sub(PAST_SLOTS)..window + UPCOMING_SLOTS).step_by(LEADER_WINDOW_SLOTS as usize) {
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
    for row in view.activity().forwards() {
        let leader_slot = view.leaders.next_slot_of(&row.to, row.slot, LOOKAHEAD_SLOTS).map(Slot::get);
        forwards.push(json!({
            "at": row.at,
            "slot": numbering.number(row.slot.get()),
            "ledger_slot": row.slot.get(),
            "to": row.to.to_string(),
            "leader_slot": leader_slot.map(|slot| numbering.number(slot)),
            "ledger_leader_slot": leader_slot,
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
    json!({
        "slot": numbering.number(clock),
        "ledger_slot": clock,
        "confirmed_height": view.confirmed.block_height(),
        "numbering": numbering,
        "schedule": schedule,
        "forwards": forwards,
        "totals": totals,
    })
}

/// The next slot of a leader, as of the time at which the node forwarded something to it.
pub(super) fn leader_slot(view: &View, leader: &Pubkey, unix_ms: u64) -> Option<Slot> {
    let row = view.activity().forwards().iter().rfind(|row| row.to == *leader && row.at <= unix_ms)?;
    view.leaders.next_slot_of(leader, row.slot, LOOKAHEAD_SLOTS)
}

/// The leader of a slot. The ledger remembers it for longer than the schedule does.
pub(super) fn leader(ledger: &Ledger, view: &View, slot: Slot) -> Option<Who> {
    let recorded = || SlotShreds::read(ledger, slot).ok()?.leader.parse().ok();
    view.leaders.leader(slot).or_else(recorded).as_ref().map(Who::of)
}
