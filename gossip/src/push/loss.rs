//! Tells a lossy network from an occasional lost push.

/// The moving average covers about this many values.
const WINDOW_VALUES: u32 = 32;
/// A share of 100%, in fixed point.
const ONE: u32 = 1 << 16;
/// At 10% loss, most origins have a relayer that missed a value. Without loss, hardly any do.
const LOSSY_SHARE_MIN: u32 = ONE / 8;

/// An exponential moving average: the share of recent values whose origin has a relayer that missed a value.
#[derive(Default)]
pub(super) struct LossEstimate {
    share: u32,
}

impl LossEstimate {
    pub(super) const fn note(&mut self, has_gap: bool) {
        self.share -= self.share / WINDOW_VALUES;
        if has_gap {
            self.share += ONE / WINDOW_VALUES;
        }
    }

    pub(super) const fn is_lossy(&self) -> bool {
        self.share >= LOSSY_SHARE_MIN
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_network_counts_as_lossy_only_while_gaps_are_frequent() {
        let mut estimate = LossEstimate::default();
        for (values, gap_every, is_lossy) in [(1_000, 16, false), (16, 2, true), (1_000, 1, true), (100, 1_000, false)]
        {
            for number in 1..=values {
                estimate.note(number % gap_every == 0);
            }
            assert_eq!(estimate.is_lossy(), is_lossy, "a gap in every {gap_every}");
        }
    }
}
