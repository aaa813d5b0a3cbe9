//! How many more transactions RPC may accept: as many as land within a few blocks, and before their blockhash expires.

use std::collections::VecDeque;

/// Transactions that are kept: as many as one leader holds, some 50 MB at most. RPC refuses any beyond that
/// ([`Backlog::takes`]); those that arrive all the same are dropped.
pub const SUBMISSIONS_MAX: usize = 16_384;

/// Blocks within which a transaction must land, counted from the one whose hash it names: MAX_PROCESSING_AGE.
pub const VALID_BLOCKS: u64 = 150;

/// Transactions accepted however slowly they land: 14 in each of 150 blocks, which any machine can execute.
const TAKEN_AT_FIRST: u64 = 2_048;

/// Transactions accepted however few blocks they have left: they may well land in the next one.
const TAKEN_AT_LEAST: u64 = 64;

/// How many blocks' worth of transactions may wait while the cluster has time to spare. A little more than one is under
/// way at any load, and the rest lets the load grow.
const WAITING_BLOCKS: u64 = 3;

/// With this [`Backlog::delay_percent`] the nodes have no time to spare. One block's worth may wait then, so the load
/// stops growing, and with a longer delay it shrinks.
pub(crate) const LATE_PERCENT: u64 = 15;

/// Number of recent blocks over which landed transactions are averaged.
const COUNTED_BLOCKS: u64 = 2;

/// The transactions from RPC that wait to land, and how fast they do.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Backlog {
    /// Transactions that RPC has submitted since the node started.
    pub submitted: u64,
    /// How many of them still wait to land.
    pub waiting: u64,
    /// How many of them land in a block, averaged over the newest blocks.
    pub landed_per_block: u64,
    /// How much later than without load the newest blocks were confirmed, in percent of a slot.
    pub delay_percent: u64,
}

impl Backlog {
    /// Whether to accept one more transaction, which has `blocks_left` blocks left to land in. `handed_in` is how many
    /// RPC has submitted by now: some may have been on their way when this backlog was recorded.
    ///
    /// Only half of the recent landing rate is assumed for the blocks to come, so that accepted transactions still land
    /// when other clients send more or the machine is busy.
    #[must_use]
    pub fn takes(&self, handed_in: u64, blocks_left: u64) -> bool {
        let waiting = self.waiting.saturating_add(handed_in.saturating_sub(self.submitted));
        let lands = self
            .landed_per_block
            .saturating_mul(blocks_left.min(2 * WAITING_BLOCKS))
            / 2;
        let lands = lands.min(self.landed_per_block.saturating_mul(LATE_PERCENT) / self.delay_percent.max(1));
        let at_first = TAKEN_AT_FIRST * blocks_left.min(VALID_BLOCKS) / VALID_BLOCKS;
        waiting < lands.max(at_first).clamp(TAKEN_AT_LEAST, SUBMISSIONS_MAX as u64)
    }
}

/// How many transactions landed recently.
#[derive(Default)]
pub(crate) struct Landings {
    /// Block height and number landed, ascending.
    blocks: VecDeque<(u64, u64)>,
}

impl Landings {
    /// Records that `landed` transactions are in the blocks after the last reported height, up to this one.
    pub(crate) fn note(&mut self, block_height: u64, landed: u64) {
        match self.blocks.back_mut() {
            Some((height, before)) if *height >= block_height => *before += landed,
            _ => self.blocks.push_back((block_height, landed)),
        }
        while self
            .blocks
            .front()
            .is_some_and(|(height, _)| height + COUNTED_BLOCKS <= block_height)
        {
            self.blocks.pop_front();
        }
    }

    /// How many land in a block, on average.
    pub(crate) fn per_block(&self) -> u64 {
        self.blocks.iter().map(|(_, landed)| landed).sum::<u64>() / COUNTED_BLOCKS
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check((waiting, landed_per_block): (u64, u64), blocks_left: u64, taken: u64) {
        let backlog = Backlog {
            submitted: 100,
            waiting,
            landed_per_block,
            delay_percent: 0,
        };
        let handed_in = (100..)
            .find(|handed_in| !backlog.takes(*handed_in, blocks_left))
            .expect("there is an end");
        assert_eq!(handed_in - 100, taken);
    }

    #[test]
    fn no_more_is_taken_than_can_land() {
        check((0, 0), 150, TAKEN_AT_FIRST);
        check((2_000, 0), 150, 48);
        check((2_000, 80), 150, 48);
        check((2_000, 2_000), 150, 4_000);
        check((2_000, 2_000), 3, 1_000);
        check((9_000, 80), 150, 0);
        check((0, 80), 1, TAKEN_AT_LEAST);
        check((0, 0), 0, TAKEN_AT_LEAST);
        check((0, 100_000), 150, SUBMISSIONS_MAX as u64);
    }

    #[test]
    fn the_later_blocks_are_confirmed_the_less_is_taken() {
        let taken = |delay_percent| {
            let backlog = Backlog {
                landed_per_block: 5_000,
                delay_percent,
                ..Backlog::default()
            };
            (0..)
                .take_while(|handed_in| backlog.takes(*handed_in, VALID_BLOCKS))
                .count()
        };
        assert_eq!(
            [1, LATE_PERCENT, 2 * LATE_PERCENT, 999].map(taken),
            [15_000, 5_000, 2_500, 2_048]
        );
    }

    #[test]
    fn what_landed_long_ago_says_nothing() {
        let mut landings = Landings::default();
        (1..=32).for_each(|height| landings.note(height, 100));
        assert_eq!(landings.per_block(), 100);
        landings.note(33, 0);
        assert_eq!(landings.per_block(), 50);
        landings.note(90, 4);
        assert_eq!(landings.per_block(), 2);
    }

    #[test]
    fn however_often_it_is_told_the_same_height_little_is_kept() {
        let mut landings = Landings::default();
        (0..1_000).for_each(|_| landings.note(1, 16));
        assert_eq!((landings.blocks.len(), landings.per_block()), (1, 8_000));
    }
}
