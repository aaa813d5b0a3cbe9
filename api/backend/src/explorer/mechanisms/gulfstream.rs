//! Which leaders this node forwarded transactions to, and when those leaders were due.

use crate::explorer::numbers;
use sundog_node::View;
use sundog_reports::queries::gulfstream::{Forwards, GulfStreamReport, Totals, Window};
use sundog_types::{Pubkey, Slot, schedule::LEADER_WINDOW_SLOTS};

/// The leader schedule is reported this far back, which covers the time that a transaction takes to be finalized.
const PAST_SLOTS: u64 = 13 * LEADER_WINDOW_SLOTS;
const UPCOMING_SLOTS: u64 = 3 * LEADER_WINDOW_SLOTS;
/// How far ahead the schedule is searched for the slot of a leader that got a transaction.
const LOOKAHEAD_SLOTS: u64 = 256;

/// The leader schedule around the current slot, the recent forwards, and the totals since the node started.
pub(super) fn describe(view: &View) -> GulfStreamReport {
    let numbering = numbers::numbering(view);
    let current_slot = view.clock_slot.get();
    let window_start = current_slot - current_slot % LEADER_WINDOW_SLOTS;

    let mut schedule = Vec::new();
    for first in
        (window_start.saturating_sub(PAST_SLOTS)..window_start + UPCOMING_SLOTS).step_by(LEADER_WINDOW_SLOTS as usize)
    {
        if let Some(leader) = view.leaders.leader(Slot::new(first)) {
            schedule.push(Window {
                first_slot: numbering.rpc_slot(Slot::new(first)),
                last_slot: numbering.rpc_slot(Slot::new(first + LEADER_WINDOW_SLOTS - 1)),
                ledger_first_slot: Some(Slot::new(first)),
                leader: leader.to_string(),
            });
        }
    }

    let mut forwards = Vec::new();
    for forward in view.activity.forwards() {
        let leader_slot = view.leaders.next_slot_of(&forward.to, forward.slot, LOOKAHEAD_SLOTS);
        forwards.push(Forwards {
            at: forward.at,
            slot: numbering.rpc_slot(forward.slot),
            ledger_slot: Some(forward.slot),
            to: forward.to.to_string(),
            leader_slot: leader_slot.map(|slot| numbering.rpc_slot(slot)),
            ledger_leader_slot: leader_slot,
            transactions: forward.transactions,
        });
    }

    let metrics = &view.gulfstream;
    let totals = Totals {
        submitted: metrics.submitted,
        forwarded: view.activity.forwarded(),
        retried: metrics.retried,
        landed: metrics.landed,
        lost: metrics.lost.total(),
        waiting: view.backlog.waiting,
    };

    GulfStreamReport {
        slot: numbering.rpc_slot(view.clock_slot),
        ledger_slot: view.clock_slot,
        confirmed_height: view.confirmed.block_height(),
        numbering,
        schedule,
        forwards,
        totals,
    }
}

/// Finds the last forward to `leader` at or before `unix_ms`, and returns that leader's next slot from then on.
pub(crate) fn leader_slot_at_forward(view: &View, leader: &Pubkey, unix_ms: u64) -> Option<Slot> {
    let forward = view
        .activity
        .forwards()
        .iter()
        .rfind(|forward| forward.to == *leader && forward.at <= unix_ms)?;
    view.leaders.next_slot_of(leader, forward.slot, LOOKAHEAD_SLOTS)
}
