//! How many more transactions RPC may accept: as many as land within a few blocks, and before their blockhash expires.

use std::collections::VecDeque;

/// The capacity of the retry pool: as many transactions as one leader holds, about 50 MB at most. RPC refuses any more
/// ([`Backlog::takes`]), and those that arrive anyway are dropped.
pub const SUBMISSIONS_MAX: usize = 16_384;

/// For how many blocks a blockhash is valid: Agave's `MAX_PROCESSING_AGE`.
pub const VALID_BLOCKS: u64 = 150;

/// How many transactions may be pending however slowly they land: 14 for each of 150 blocks, which any machine can
/// execute.
const BASE_ALLOWANCE: u64 = 2_048;

/// How many transactions may be pending however few blocks they have left, because they may land in the next one.
const ALLOWANCE_MIN: u64 = 64;

/// How many blocks' worth of transactions may be pending while the cluster has spare capacity. A little more than one
/// is in flight at any load, and the rest lets the load grow.
const PENDING_BLOCKS: u64 = 3;

/// At this [`Backlog::delay_percent`], the cluster has no spare capacity. One block's worth may then be pending, so the
/// load stops growing. With a longer delay, it shrinks.
pub(crate) const LATE_PERCENT: u64 = 15;

/// How many recent blocks the landing rate is averaged over.
const AVERAGED_BLOCKS: u64 = 2;

/// The transactions from RPC that are pending, and how fast they land.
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
    /// Whether to accept one more transaction, which has `blocks_left` blocks left to land in. `submitted_now` is
    /// RPC's own count of submissions, which includes those that were in flight when this backlog was recorded.
    ///
    /// Only half of the recent landing rate is assumed for the blocks to come, so that accepted transactions still land
    /// when other clients send more or the machine is busy.
    #[must_use]
    pub fn takes(&self, submitted_now: u64, blocks_left: u64) -> bool {
        let in_flight = submitted_now.saturating_sub(self.submitted);
        let pending = self.waiting.saturating_add(in_flight);

        // The landing rate sets the limit, unless the blockhash expires soon or confirmations are late.
        let blocks_ahead = blocks_left.min(2 * PENDING_BLOCKS);
        let limit_by_expiry = self.landed_per_block.saturating_mul(blocks_ahead) / 2;
        let limit_by_delay = self.landed_per_block.saturating_mul(LATE_PERCENT) / self.delay_percent.max(1);
        let limit_by_rate = limit_by_expiry.min(limit_by_delay);

        // An idle cluster has a landing rate of zero, and must still accept a burst.
        let base_allowance = BASE_ALLOWANCE * blocks_left.min(VALID_BLOCKS) / VALID_BLOCKS;
        let limit = limit_by_rate.max(base_allowance);
        pending < limit.clamp(ALLOWANCE_MIN, SUBMISSIONS_MAX as u64)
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
            Some((height, count)) if *height >= block_height => *count += landed,
            _ => self.blocks.push_back((block_height, landed)),
        }

        while let Some((height, _)) = self.blocks.front()
            && height + AVERAGED_BLOCKS <= block_height
        {
            self.blocks.pop_front();
        }
    }

    /// How many land in a block, on average.
    pub(crate) fn per_block(&self) -> u64 {
        self.blocks.iter().map(|(_, landed)| landed).sum::<u64>() / AVERAGED_BLOCKS
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check((waiting, landed_per_block): (u64, u64), blocks_left: u64, accepted: u64) {
        let backlog = Backlog {
            submitted: 100,
            waiting,
            landed_per_block,
            delay_percent: 0,
        };
        let submitted_now = (100..)
            .find(|submitted_now| !backlog.takes(*submitted_now, blocks_left))
            .expect("there is an end");
        assert_eq!(submitted_now - 100, accepted);
    }

    #[test]
    fn rpc_accepts_no_more_transactions_than_can_land() {
        check((0, 0), 150, BASE_ALLOWANCE);
        check((2_000, 0), 150, 48);
        check((2_000, 80), 150, 48);
        check((2_000, 2_000), 150, 4_000);
        check((2_000, 2_000), 3, 1_000);
        check((9_000, 80), 150, 0);
        check((0, 80), 1, ALLOWANCE_MIN);
        check((0, 0), 0, ALLOWANCE_MIN);
        check((0, 100_000), 150, SUBMISSIONS_MAX as u64);
    }

    #[test]
    fn rpc_accepts_fewer_transactions_as_confirmations_get_later() {
        let accepted = |delay_percent| {
            let backlog = Backlog {
                landed_per_block: 5_000,
                delay_percent,
                ..Backlog::default()
            };
            (0..)
                .take_while(|submitted_now| backlog.takes(*submitted_now, VALID_BLOCKS))
                .count()
        };
        assert_eq!(
            [1, LATE_PERCENT, 2 * LATE_PERCENT, 999].map(accepted),
            [15_000, 5_000, 2_500, 2_048]
        );
    }

    #[test]
    fn the_landing_rate_ignores_old_blocks() {
        let mut landings = Landings::default();
        for height in 1..=32 {
            landings.note(height, 100);
        }
        assert_eq!(landings.per_block(), 100);
        landings.note(33, 0);
        assert_eq!(landings.per_block(), 50);
        landings.note(90, 4);
        assert_eq!(landings.per_block(), 2);
    }

    #[test]
    fn reports_for_the_same_height_share_one_entry() {
        let mut landings = Landings::default();
        for _ in 0..1_000 {
            landings.note(1, 16);
        }
        assert_eq!((landings.blocks.len(), landings.per_block()), (1, 8_000));
    }
}
