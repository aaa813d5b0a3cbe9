//! How far a run's medians can be trusted.
//!
//! The blocks of one leader window take nearly the same time, so the sample size is the number of windows.

use crate::{calendar::Ms, leaders::ROOTING_WINDOWS, world::World};
use serde::{Deserialize, Serialize};
use sundog_types::{Slot, schedule::LEADER_WINDOW_SLOTS};

/// Student's t at 95%, for the fewest leaders that can root a block.
const STUDENT_T: f64 = 2.31;
/// The standard error of a median, relative to that of a mean.
const MEDIAN_ERROR_RATIO: f64 = 1.25;

/// The blocks that a stage's times were measured on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sample {
    pub blocks: usize,
    /// A validator counts once for each window in which it produced any of the blocks.
    pub leaders: usize,
    /// The confidence level of the intervals. Fewer than six leaders cannot reach 95%, and one gives no interval.
    pub confidence_percent: Option<u8>,
}

impl Sample {
    /// The confidence level of an interval, given enough leaders.
    pub const CONFIDENCE_PERCENT: u8 = 95;

    /// The slots must be sorted, in either direction.
    pub(crate) fn of(slots: &[Slot]) -> Self {
        let leaders = slots.chunk_by(share_window).count();
        // Even the whole range misses the true median if every leader falls on the same side of it.
        let attainable = 100.0 * (1.0 - 2.0 * 0.5_f64.powi(leaders as i32));
        let confidence_percent = (leaders > 1).then_some(Self::CONFIDENCE_PERCENT.min(attainable as u8));
        Self {
            blocks: slots.len(),
            leaders,
            confidence_percent,
        }
    }

    /// The ranks of the two blocks whose times bound the median.
    ///
    /// This is the sign test, which assumes nothing about the distribution. Each leader is faster than the true median
    /// with a chance of one half, so the number of faster leaders is binomial.
    pub(crate) fn interval_ranks(self) -> Option<[usize; 2]> {
        self.confidence_percent?;
        let tail_max = f64::from(100 - Self::CONFIDENCE_PERCENT) / 200.0;

        // Without logarithms, the chances underflow at about a thousand leaders.
        let mut log_chance = -(self.leaders as f64);
        let (mut tail, mut trimmed) = (log_chance.exp2(), 0);
        loop {
            log_chance += ((self.leaders - trimmed) as f64 / (trimmed + 1) as f64).log2();
            tail += log_chance.exp2();
            if tail > tail_max {
                let low = trimmed * self.blocks / self.leaders;
                return Some([low, self.blocks - 1 - low]);
            }
            trimmed += 1;
        }
    }
}

fn share_window(one: &Slot, other: &Slot) -> bool {
    one.get() / LEADER_WINDOW_SLOTS == other.get() / LEADER_WINDOW_SLOTS
}

/// The margin of error of Tower's median time to finality, on the fork that ends at `tip`.
///
/// Neighboring leaders wait for mostly the same later leaders, so their times agree far better than two runs do. The
/// margin therefore comes from how much each leader of the whole run held up the chain.
pub(crate) fn rooting_margin(world: &World<'_>, tip: Slot, sample: Sample) -> Ms {
    let delay = |slot: &Slot| {
        let block = world.blocks.get(*slot);
        f64::from(block.ends - world.blocks.get(block.parent).ends) - f64::from(world.plan.slot_ms)
    };
    let fork: Vec<Slot> = world.blocks.fork(tip).collect();
    let delays: Vec<f64> = fork
        .chunk_by(share_window)
        .map(|window| window.iter().map(delay).sum())
        .collect();
    if delays.len() < 2 || sample.leaders == 0 {
        return 0;
    }

    // A remote leader delays both its own window and the next, so neighbors are correlated.
    let mean = delays.iter().sum::<f64>() / delays.len() as f64;
    let covariance = |lag: usize| {
        let products = delays
            .iter()
            .zip(&delays[lag..])
            .map(|(one, other)| (one - mean) * (other - mean));
        products.sum::<f64>() / (delays.len() - 1) as f64
    };
    let variance = covariance(0) + 2.0 * covariance(1).max(0.0);

    // A window's delay is weighted by the share of the measured leaders that wait for it.
    let mut squared_weights = 0.0;
    for window in 1..sample.leaders + ROOTING_WINDOWS {
        let waiting = window.min(sample.leaders) - window.saturating_sub(ROOTING_WINDOWS);
        squared_weights += (waiting as f64 / sample.leaders as f64).powi(2);
    }
    (STUDENT_T * MEDIAN_ERROR_RATIO * (variance * squared_weights).sqrt()).ceil() as Ms
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample(leaders: u64, blocks_each: u64) -> Sample {
        let slots = (0..leaders * LEADER_WINDOW_SLOTS).filter(|slot| slot % LEADER_WINDOW_SLOTS < blocks_each);
        Sample::of(&Vec::from_iter(slots.map(Slot::new)))
    }

    #[test]
    fn the_ranks_are_those_of_the_sign_test() {
        for (leaders, ranks) in [
            (6, [1, 6]),
            (9, [2, 8]),
            (20, [6, 15]),
            (100, [40, 61]),
            (2_500, [1_201, 1_300]),
        ] {
            assert_eq!(sample(leaders, 1).interval_ranks(), Some(ranks.map(|rank| rank - 1)));
        }
    }

    #[test]
    fn more_blocks_from_the_same_leaders_do_not_narrow_the_interval() {
        assert_eq!(
            [6, 20].map(|leaders| sample(leaders, 4).interval_ranks()),
            [Some([0, 23]), Some([20, 59])]
        );
    }

    #[test]
    fn few_leaders_lower_the_confidence_and_one_gives_no_interval() {
        let levels = [0, 1, 2, 5, 6].map(|leaders| sample(leaders, 4).confidence_percent);
        assert_eq!(levels, [None, None, Some(50), Some(93), Some(95)]);
        assert_eq!(sample(1, 4).interval_ranks(), None);
    }
}
