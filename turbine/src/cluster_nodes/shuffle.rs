//! The stake-weighted shuffle that orders the nodes of a shred's tree (protocol/turbine.md#shuffle).
//!
//! Every validator must get the same order from the same seed, so this consumes random numbers exactly like Agave's
//! `WeightedShuffle`. A binary tree of partial sums makes each draw logarithmic.

use rand::RngCore;
use std::sync::Arc;

/// Draws indexes without replacement, in proportion to their weights. Indexes with zero weight come last, in uniformly
/// random order.
#[derive(Clone, Debug)]
pub struct WeightedShuffle {
    /// The weight of each index. Never changes, and is shared by all copies.
    weights: Arc<[u64]>,
    /// The tree's inner nodes, each with the weight that remains in its left subtree. The root is node 1, and node `i`
    /// has the children `2 * i` and `2 * i + 1`.
    left_sums: Vec<u64>,
    /// The number of leaves. Index `i` is node `width + i`.
    width: usize,
    /// The sum of the remaining weights.
    total: u64,
    /// The remaining indexes with zero weight.
    zeros: Vec<u32>,
    removed: Vec<usize>,
}

impl WeightedShuffle {
    /// Shuffles the indexes of `weights`. A weight with which the sum would exceed 64 bits counts as zero.
    ///
    /// # Panics
    /// If there are more weights than 32 bits can count.
    #[must_use]
    pub fn new(weights: impl IntoIterator<Item = u64>) -> Self {
        let mut weights: Vec<u64> = weights.into_iter().collect();
        let mut total = 0_u64;
        let mut zeros = Vec::new();
        for (index, weight) in weights.iter_mut().enumerate() {
            if *weight == 0 || total.checked_add(*weight).is_none() {
                *weight = 0;
                zeros.push(u32::try_from(index).expect("a cluster has fewer nodes"));
            }
            total += *weight;
        }

        // Sum the weights from the leaves upward.
        let width = weights.len().next_power_of_two();
        let mut sums = vec![0; 2 * width];
        sums[width..width + weights.len()].copy_from_slice(&weights);
        let mut left_sums = vec![0; width];
        for parent in (1..width).rev() {
            left_sums[parent] = sums[2 * parent];
            sums[parent] = sums[2 * parent] + sums[2 * parent + 1];
        }

        Self {
            weights: weights.into(),
            left_sums,
            width,
            total,
            zeros,
            removed: Vec::new(),
        }
    }

    /// Removes an index before anything is drawn. Does nothing if it is already removed.
    pub fn remove(&mut self, index: usize) {
        let Some(&weight) = self.weights.get(index) else { return };
        if self.removed.contains(&index) {
            return;
        }

        self.removed.push(index);
        if weight > 0 {
            self.subtract(index, weight);
        } else {
            self.zeros.retain(|other| *other as usize != index);
        }
    }

    /// Draws the remaining indexes one by one.
    pub fn shuffle<R: RngCore>(mut self, mut rng: R) -> impl Iterator<Item = usize> {
        std::iter::from_fn(move || {
            if self.total > 0 {
                let index = self.find(sample_below(&mut rng, self.total));
                self.subtract(index, self.weights[index]);
                return Some(index);
            }

            if self.zeros.is_empty() {
                return None;
            }
            let drawn = sample_below(&mut rng, self.zeros.len() as u64) as usize;
            Some(self.zeros.swap_remove(drawn) as usize)
        })
    }

    /// What [`Self::shuffle`] would draw first after [`Self::remove`] of `without`, but with no copy of the tree.
    /// `None` if no other index has weight.
    pub(crate) fn first<R: RngCore>(&self, without: Option<usize>, mut rng: R) -> Option<usize> {
        assert!(self.removed.is_empty(), "the first draw is from a whole shuffle");
        let removed_weight = without.map_or(0, |index| self.weights[index]);
        let total = self.total - removed_weight;
        if total == 0 {
            return None;
        }

        let sum = sample_below(&mut rng, total);
        let index = self.find(sum);

        // From the removed index on, the running total is too high by its weight.
        if without.is_some_and(|without| index >= without) {
            return Some(self.find(sum + removed_weight));
        }
        Some(index)
    }

    /// The first index at which the running total of the remaining weights exceeds `sum`.
    fn find(&self, mut sum: u64) -> usize {
        let mut node = 1;
        while node < self.width {
            let left = self.left_sums[node];
            let goes_right = sum >= left;
            sum -= if goes_right { left } else { 0 };
            node = 2 * node + usize::from(goes_right);
        }
        node - self.width
    }

    /// Takes an index's weight out of the tree. Left children have even numbers.
    fn subtract(&mut self, index: usize, weight: u64) {
        let mut node = self.width + index;
        while node > 1 {
            let parent = node / 2;
            self.left_sums[parent] -= if node.is_multiple_of(2) { weight } else { 0 };
            node = parent;
        }
        self.total -= weight;
    }
}

/// A uniform random number below `range`. This is the rejection sampling of rand 0.8, which is part of the protocol.
fn sample_below<R: RngCore>(rng: &mut R, range: u64) -> u64 {
    let zone = (range << range.leading_zeros()).wrapping_sub(1);
    loop {
        let wide = u128::from(rng.next_u64()) * u128::from(range);
        if wide as u64 <= zone {
            return (wide >> 64) as u64;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand_chacha::{ChaCha8Rng, rand_core::SeedableRng as _};

    #[test]
    fn weights_that_overflow_the_sum_count_as_zero() {
        let shuffle = WeightedShuffle::new([u64::MAX, 1, 0, 5]);
        let order = shuffle.shuffle(ChaCha8Rng::from_seed([1; 32])).collect::<Vec<_>>();
        assert_eq!(order.first(), Some(&0));
        assert_eq!(order.len(), 4);
    }

    #[test]
    fn shuffle_matches_a_linear_scan_of_the_remaining_weights() {
        let weights: Vec<u64> = (0..77).map(|index| (index * 7_919) % 31).collect();
        for (seed, without) in [
            (1, None),
            (2, Some(0)),
            (3, Some(40)),
            (4, Some(76)),
            (5, Some(31)),
            (6, Some(99)),
        ] {
            let mut rng = ChaCha8Rng::from_seed([seed; 32]);
            let mut shuffle = WeightedShuffle::new(weights.clone());
            if let Some(index) = without {
                // The second removal must change nothing.
                shuffle.remove(index);
                shuffle.remove(index);
            }
            let drawn: Vec<usize> = shuffle.shuffle(rng.clone()).collect();

            let mut left: Vec<(usize, u64)> = weights.iter().copied().enumerate().collect();
            left.retain(|(index, _)| Some(*index) != without);
            for index in &drawn {
                let total: u64 = left.iter().map(|(_, weight)| weight).sum();
                if total == 0 {
                    break;
                }
                let mut at = sample_below(&mut rng, total);
                let chosen = left.iter().position(|(_, weight)| {
                    let here = at < *weight;
                    at = at.saturating_sub(*weight);
                    here
                });
                assert_eq!(left.remove(chosen.expect("below the total")).0, *index);
            }
            let mut all = drawn;
            all.sort_unstable();
            assert_eq!(all, (0..77).filter(|index| Some(*index) != without).collect::<Vec<_>>());
        }
    }

    #[test]
    fn empty_shuffle_yields_nothing() {
        let shuffle = WeightedShuffle::new([]);
        assert_eq!(shuffle.shuffle(ChaCha8Rng::from_seed([1; 32])).count(), 0);
    }

    #[test]
    fn the_first_draw_alone_equals_that_of_the_shuffle() {
        let whole = WeightedShuffle::new((0..13).map(|index| (index * 7) % 5));
        for (seed, without) in (0..40).flat_map(|seed| (0..13).map(Some).chain([None]).map(move |index| (seed, index)))
        {
            let rng = ChaCha8Rng::from_seed([seed; 32]);
            let mut shuffle = whole.clone();
            if let Some(index) = without {
                shuffle.remove(index);
            }
            assert_eq!(
                whole.first(without, rng.clone()),
                shuffle.shuffle(rng).next(),
                "{seed} without {without:?}"
            );
        }
        assert_eq!(
            WeightedShuffle::new([0, 5, 0]).first(Some(1), ChaCha8Rng::from_seed([1; 32])),
            None
        );
    }
}
