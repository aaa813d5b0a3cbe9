//! Counts the recent slots that have no block on the confirmed chain, for the cluster's diagnosis.

use crate::replay::bank_forks::BankForks;
use std::collections::VecDeque;
use sundog_reports::telemetry::{Cause, Hold, SKIP_WINDOW_SLOTS};
use sundog_types::Slot;

#[derive(Default)]
pub(crate) struct SkipRate {
    /// The slot and height of confirmed blocks, ascending. Only the first is older than the window, which bounds them.
    blocks: VecDeque<(Slot, u64)>,
}

impl SkipRate {
    pub(crate) fn follow(&mut self, confirmed: Slot, forks: &BankForks) {
        if let Some(block) = forks.get(confirmed) {
            self.add(confirmed, block.bank.block_height());
        }
    }

    /// Reports the skipped slots if they are over a third, once the node has seen a whole window.
    pub(crate) fn diagnosis(&self) -> Option<Hold> {
        let (first, first_height) = self.blocks.front()?;
        let (last, last_height) = self.blocks.back()?;
        if last.get() - first.get() < SKIP_WINDOW_SLOTS {
            return None;
        }

        // A gap that began before the window counts only as far as it reaches into it.
        let blocks = last_height.saturating_sub(*first_height);
        let skipped = SKIP_WINDOW_SLOTS.saturating_sub(blocks);
        if skipped * 3 <= SKIP_WINDOW_SLOTS {
            return None;
        }
        let text = format!("sees no block in {skipped} of the last {SKIP_WINDOW_SLOTS} slots");
        Some(Hold::new(Cause::SkippedSlots, text))
    }

    fn add(&mut self, slot: Slot, height: u64) {
        if self.blocks.back().is_none_or(|(last, _)| slot > *last) {
            self.blocks.push_back((slot, height));
        }

        // Keep the last block before the window, from whose height the blocks inside it are counted.
        while self
            .blocks
            .get(1)
            .is_some_and(|(next, _)| next.saturating_add(SKIP_WINDOW_SLOTS) <= slot)
        {
            self.blocks.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(slots: impl Iterator<Item = u64>) -> Option<String> {
        let mut skips = SkipRate::default();
        for (slot, height) in slots.zip(0..) {
            skips.add(Slot::new(slot), height);
            assert!(skips.blocks.len() as u64 <= SKIP_WINDOW_SLOTS + 1);
        }
        skips.diagnosis().map(|hold| hold.text)
    }

    #[test]
    fn skips_in_over_a_third_of_the_window_are_reported_until_they_age_out() {
        assert_eq!(
            report((0..200).step_by(2)).as_deref(),
            Some("sees no block in 24 of the last 48 slots")
        );
        assert_eq!(report((0..200).filter(|slot| slot % 3 > 0)), None);
        assert_eq!(report((0..40).step_by(4)), None, "the node has just started");
        assert!(report((0..100).chain(900..931)).is_some());
        assert_eq!(report((0..100).chain(900..932)), None);
    }
}
