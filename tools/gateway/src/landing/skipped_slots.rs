//! The `skip` fault: leaders miss their slots, so that an app finds gaps between blocks.

use super::{FINALITY_WAIT_BLOCKS, leaders::ORDER_SLOTS};
use crate::{Commitment, call::Call, fault::SEND, shared::Shared};
use std::sync::atomic::Ordering;

/// Makes leaders skip slots just before and soon after the slot that a call is about to learn. Returns the first
/// leader's node.
pub(super) fn skip_around(shared: &Shared, call: &Call, slots: u32) -> Option<usize> {
    // These calls return no slot, so they need not wait for a gap to appear.
    if matches!(call.method.as_str(), SEND | "getBlock") {
        return skip(shared, slots);
    }

    // One gap goes before the slot that the call returns.
    let leaders = &shared.leaders;
    let _gap = leaders.gap.blocking_lock();
    let skipped_before = leaders.skipped(Commitment::Confirmed);
    let node = skip(shared, slots)?;
    shared.clock.wait_until(slots + ORDER_SLOTS as u32, || {
        leaders.skipped(Commitment::Confirmed) > skipped_before
    });

    // A second gap goes after it.
    skip(shared, slots);
    if call.commitment() == Commitment::Finalized && !call.method.starts_with("slot") {
        shared.clock.wait_until(FINALITY_WAIT_BLOCKS, || {
            leaders.skipped(Commitment::Finalized) > skipped_before
        });
    }
    Some(node)
}

/// Makes the next leader skip its slots for a while. Returns its node.
fn skip(shared: &Shared, slots: u32) -> Option<usize> {
    let Shared {
        pool, control, leaders, ..
    } = shared;
    if leaders.is_busy.load(Ordering::Relaxed) {
        return None;
    }

    let leader = leaders.leader_in(ORDER_SLOTS)?;
    let node = pool
        .nodes
        .iter()
        .position(|node| node.identity == leader && node.takes_faults)?;
    control.order(&format!("skip {node} --for {slots}slots")).ok()?;
    Some(node)
}
