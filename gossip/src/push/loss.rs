//! Tells a lossy network from an occasional lost push.

/// The average covers about this many values.
const VALUES: u32 = 32;
/// The fixed-point unit of a share.
const WHOLE: u32 = 1 << 16;
/// At 10 % loss, most origins' relayers have a gap in their record. Without loss, hardly any have.
const LOSSY_FROM: u32 = WHOLE / 8;

/// The share of recent values whose origin has a relayer that left out a value.
#[derive(Default)]
pub(super) struct LossEstimate {
    share: u32,
}

impl LossEstimate {
    pub(super) const fn note(&mut self, has_gap: bool) {
        self.share -= self.share / VALUES;
        if has_gap {
            self.share += WHOLE / VALUES;
        }
    }

    pub(super) const fn is_lossy(&self) -> bool {
        self.share >= LOSSY_FROM
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_origin_in_sixteen_with_a_gap_is_no_loss_but_half_of_them_are_until_they_stop() {
        let mut estimate = LossEstimate::default();
        for (values, gap_every, is_lossy) in [(1_000, 16, false), (16, 2, true), (1_000, 1, true), (100, 1_000, false)]
        {
            (1..=values).for_each(|number| estimate.note(number % gap_every == 0));
            assert_eq!(estimate.is_lossy(), is_lossy, "a gap in every {gap_every}");
        }
    }
}
