//! A validator's PoH clock, which says when its leader slots begin.

use crate::{calendar::Ms, world::World};
use sundog_types::{Slot, schedule::LEADER_WINDOW_SLOTS};

#[derive(Default)]
pub(super) struct PohClock {
    /// The block that fork choice last reset to, and when.
    pub(super) parent: Slot,
    pub(super) reset_at: Ms,
    /// The last leader slot that was produced or passed over.
    pub(super) led: Slot,
    pub(super) is_producing: bool,
}

impl PohClock {
    pub(super) fn current_slot(&self, world: &World<'_>) -> Slot {
        self.parent
            .next()
            .saturating_add(((world.now() - self.reset_at) / world.plan.slot_ms).into())
    }

    /// The node's next leader slot, and when it begins.
    pub(super) fn next_block(&self, node: usize, world: &World<'_>) -> Option<(Slot, Ms)> {
        if self.is_producing {
            return None;
        }
        let first = world.next_leader_slot(node, self.parent.max(self.led).next())?;

        // The previous leader may still be producing (protocol/poh.md#grace).
        let is_near = (2..=LEADER_WINDOW_SLOTS).contains(&(first.get() - self.parent.get()));
        let follows_another = [self.parent, first.saturating_sub(1)]
            .iter()
            .all(|slot| world.leader(*slot) != Some(node));
        let grace = if is_near && follows_another {
            LEADER_WINDOW_SLOTS / 2
        } else {
            0
        };

        let slot = world.next_leader_slot(node, first.saturating_add(grace).max(self.current_slot(world)))?;
        Some((
            slot,
            self.reset_at + (slot.get() - self.parent.next().get()) as Ms * world.plan.slot_ms,
        ))
    }
}
