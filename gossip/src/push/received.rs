//! Scores the relayers of each origin, and decides which to prune: Agave's `ReceivedCache` (protocol/gossip.md#push).
//!
//! A *relayer* is a peer that pushes an origin's values to us. Its score is how often its copy was *timely*: the first
//! or second to arrive. After twenty new values, we rank the relayers, keep the best and prune the rest.
//!
//! Agave keeps two, or more until they have enough stake. Under packet loss, two are too few: at 30% loss, both miss
//! one value in eleven, which then arrives seconds later by pull. So we also count how many values each relayer
//! delivered at all, and keep relayers until hardly any value is missed by all of them: two without loss, three at 10%,
//! and four at 30%. A relayer that we do not prune simply continues, so this needs no support from peers.
//!
//! Without loss, we do not need twenty values. We prune as soon as the relayers have delivered enough copies between
//! them without a *gap*: a value that a relayer missed between two that it delivered.

use crate::table::{ORIGINS_MAX, UNCOUNTED_COPY};
use std::{cmp::Reverse, collections::BTreeMap, time::Duration};
use sundog_types::{
    Now, Pubkey,
    bounded::{Recent, held_by},
};

/// How many origins we track: twice the table's capacity, as in Agave. The one that has been silent longest is evicted.
pub(crate) const TRACKED_ORIGINS_MAX: usize = 2 * ORIGINS_MAX;

/// How many relayers we track for one origin. At capacity, a timely relayer replaces one with no score. Any other is
/// not tracked, and so not pruned.
pub(crate) const RELAYERS_MAX: usize = 50;

/// How many prunes may be queued, for all relayers together. Further ones are dropped, so those relayers continue until
/// they are ranked again.
pub(crate) const QUEUED_PRUNES_MAX: usize = 8_192;

/// How many origins one prune message lists: Agave's figure, and as many as fit into a datagram.
pub(crate) const PRUNES_PER_MESSAGE: usize = 32;

/// How many prune messages one round signs. The rest wait for the next round.
pub(crate) const PRUNES_PER_ROUND: usize = 64;

/// An origin's relayers are ranked after this many new values.
const VALUES_PER_RANKING: u32 = 20;

/// They are ranked early once they have delivered this many copies between them without a gap, which happens one time
/// in twelve at 10% loss.
const GAPLESS_COPIES: u32 = 24;

/// An early ranking also needs this many values before the newest, whose copies may still be on their way.
const EARLY_VALUES_MIN: u32 = 4;

/// The first this many copies of a value score for their relayers.
const TIMELY_COPIES: u8 = 2;

/// We always keep this many of the best relayers.
const KEPT_MIN: usize = 2;

/// We keep more relayers until they have this percentage of the smaller of our stake and the origin's.
const KEPT_STAKE_PERCENT: u128 = 15;

/// We also keep more until at most this share of values is missed by all of them, assuming independent losses.
const MISS_RATE_MAX: f64 = 0.01;

/// The most relayers that we keep because of packet loss. If that is not enough, more pushes would not help.
const KEPT_FOR_LOSS_MAX: usize = 6;

/// How often we update an origin's position in the eviction order. Its contact info alone arrives every 7.5 s.
const TOUCH_INTERVAL: Duration = Duration::from_secs(16);

/// The scores of each origin's relayers.
#[doc(alias = "ReceivedCache")]
pub(crate) struct Received {
    pub(super) origins: Recent<Pubkey, OriginScores>,
}

impl Default for Received {
    fn default() -> Self {
        Self {
            origins: Recent::new(TRACKED_ORIGINS_MAX),
        }
    }
}

/// How reliable an origin's relayers have been since they were last ranked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reliability {
    /// One of them has missed a value.
    Gap,
    /// None has missed a value, but it is too early to prune, or all of them are needed.
    Gapless,
    /// They have been gapless for long enough to be ranked, and some of them are not needed.
    Prunable,
}

/// One origin's relayers since they were last ranked.
#[derive(Clone, Debug, Default)]
pub(super) struct OriginScores {
    /// How many new values they have delivered. This count also numbers the values.
    values: u32,
    pub(super) relayers: Vec<Relayer>,
}

#[derive(Clone, Debug)]
pub(super) struct Relayer {
    node: Pubkey,
    /// How many values it was the first or second to deliver.
    score: u32,
    /// How many values it delivered, timely or not.
    delivered: u32,
    /// The number of the origin's newest value at this relayer's first delivery.
    first_value: u32,
    /// The number of the origin's newest value at this relayer's latest delivery.
    last_value: u32,
}

impl OriginScores {
    fn note(&mut self, relayer: &Pubkey, copies_before: u8) {
        if copies_before == 0 {
            self.values = self.values.saturating_add(1);
        }

        let is_timely = copies_before < TIMELY_COPIES;
        let score = u32::from(is_timely);
        let delivered = u32::from(copies_before != UNCOUNTED_COPY);
        if let Some(known) = self.relayers.iter_mut().find(|known| known.node == *relayer) {
            known.score = known.score.saturating_add(score);
            known.delivered = known.delivered.saturating_add(delivered);
            known.last_value = self.values;
            return;
        }

        let new = Relayer {
            node: *relayer,
            score,
            delivered,
            first_value: self.values,
            last_value: self.values,
        };
        if self.relayers.len() < RELAYERS_MAX {
            self.relayers.push(new);
        } else if is_timely && let Some(unscored) = self.relayers.iter_mut().find(|known| known.score == 0) {
            *unscored = new;
        }
    }

    fn reliability(&self) -> Reliability {
        let mut gapless_copies = 0_u32;
        for relayer in &self.relayers {
            // A relayer without a gap has delivered its first value and every later one, up to its last.
            let later_values = relayer.last_value - relayer.first_value;
            if relayer.delivered <= later_values {
                return Reliability::Gap;
            }
            gapless_copies = gapless_copies.saturating_add(later_values);
        }

        let active = self
            .relayers
            .iter()
            .filter(|relayer| relayer.is_active(self.values))
            .count();
        let is_conclusive = self.values > EARLY_VALUES_MIN && gapless_copies >= GAPLESS_COPIES;
        if is_conclusive && active > KEPT_MIN {
            Reliability::Prunable
        } else {
            Reliability::Gapless
        }
    }
}

impl Relayer {
    /// Whether it delivered one of the last two of `values` values. Its copy of the last may still be on its way.
    const fn is_active(&self, values: u32) -> bool {
        self.last_value.saturating_add(1) >= values
    }
}

/// How many of the best relayers Agave would keep: two, and more until they have `stake_min` together.
fn kept_for_stake(ranked: &[Relayer], stake_min: u128, stake: impl Fn(&Pubkey) -> u64) -> usize {
    let mut kept_stake = 0;
    for (kept, relayer) in ranked.iter().enumerate() {
        if kept >= KEPT_MIN && kept_stake >= stake_min {
            return kept;
        }
        kept_stake += u128::from(stake(&relayer.node));
    }
    ranked.len()
}

/// How many of the best relayers we must keep, so that hardly any value is missed by all of them. `values` is how many
/// each could have delivered.
fn kept_for_loss(ranked: &[Relayer], values: u32) -> usize {
    let mut kept = 0;
    let mut miss_rate = 1.0;
    for relayer in ranked.iter().take(KEPT_FOR_LOSS_MAX) {
        if miss_rate <= MISS_RATE_MAX {
            break;
        }

        // Add half a miss, because so few values cannot show that a relayer is perfect.
        let missed = values.saturating_sub(relayer.delivered);
        miss_rate *= (f64::from(missed) + 0.5) / (f64::from(values) + 1.0);
        kept += 1;
    }
    kept
}

impl Received {
    /// Records that `relayer` delivered a value of `origin` after `copies_before` other pushed copies. Returns whether
    /// it is time to prune the origin's relayers.
    pub(crate) fn note(&mut self, now: Now, origin: &Pubkey, relayer: &Pubkey, copies_before: u8) -> bool {
        // Reinserting the origin moves it to the end of the eviction order.
        if self
            .origins
            .get(origin)
            .is_none_or(|(at, _)| now.since(at) >= TOUCH_INTERVAL)
        {
            let scores = self.origins.remove(origin).unwrap_or_default();
            self.origins.note(now, *origin, scores);
        }

        let (_, scores) = self.origins.get_mut(origin).expect("just noted");
        scores.note(relayer, copies_before);
        copies_before == 0 && scores.values >= VALUES_PER_RANKING
    }

    /// How reliable the relayers of `origin` have been. Call this right after a new value, when the copies of the
    /// previous one have arrived.
    pub(super) fn reliability(&self, origin: &Pubkey) -> Reliability {
        match self.origins.get(origin) {
            Some((_, scores)) => scores.reliability(),
            None => Reliability::Gapless,
        }
    }

    /// Selects the relayers of `origin` to prune, and resets their scores. Agave: `ReceivedCache::prune`.
    ///
    /// Relayers are ranked by how often they delivered a value first or second, then by stake. We keep at least two,
    /// and more until they have 15% of the smaller of our stake and the origin's. Unlike Agave, we also keep up to six
    /// if that is needed to receive 99% of the values. The rest are pruned.
    pub(crate) fn select_prunes(
        &mut self,
        origin: &Pubkey,
        own_stake: u64,
        stake: impl Fn(&Pubkey) -> u64,
    ) -> Vec<Pubkey> {
        let Some((_, scores)) = self.origins.get_mut(origin) else {
            return Vec::new();
        };
        let is_early = scores.values < VALUES_PER_RANKING && scores.reliability() == Reliability::Prunable;
        let values = std::mem::take(&mut scores.values);
        let mut ranked = std::mem::take(&mut scores.relayers);

        // A relayer that has stopped shows no gap, but must not be one of the few that we keep.
        if is_early {
            ranked.retain(|relayer| relayer.is_active(values));
        }
        ranked.sort_by_cached_key(|relayer| Reverse((relayer.score, stake(&relayer.node))));

        // Speed alone would let a few fast, unstaked nodes become our only path to the origin, and then censor it.
        let min_ingress_stake = u128::from(own_stake.min(stake(origin))) * KEPT_STAKE_PERCENT / 100;
        let needed_for_stake = kept_for_stake(&ranked, min_ingress_stake, stake);

        // On a lossy network, two relayers often miss the same value, and a pull takes seconds to fetch it.
        let needed_for_loss = if is_early { 0 } else { kept_for_loss(&ranked, values) };
        ranked.drain(..needed_for_stake.max(needed_for_loss));

        // The origin ignores prunes of its own values.
        ranked
            .into_iter()
            .map(|relayer| relayer.node)
            .filter(|node| node != origin)
            .collect()
    }

    /// An upper bound on the memory in use, in bytes.
    #[must_use]
    pub(crate) fn held_bytes(&self) -> usize {
        let relayers = self
            .origins
            .values()
            .map(|scores| scores.relayers.capacity() * RELAYER_BYTES);
        self.origins.held_bytes() + relayers.sum::<usize>()
    }
}

const RELAYER_BYTES: usize = size_of::<Relayer>();

/// The maximum of [`Received::held_bytes`]. A `Vec` may have twice the capacity that it needs.
pub(crate) const RECEIVED_BYTES_MAX: usize = Recent::<Pubkey, OriginScores>::held_bytes_at(TRACKED_ORIGINS_MAX)
    + TRACKED_ORIGINS_MAX * 2 * RELAYERS_MAX * RELAYER_BYTES;

/// The maximum of [`PruneQueue::held_bytes`].
pub(crate) const PRUNE_QUEUE_BYTES_MAX: usize =
    held_by::<Pubkey, Vec<Pubkey>>(QUEUED_PRUNES_MAX) + 4 * QUEUED_PRUNES_MAX * size_of::<Pubkey>();

/// Prunes that wait to be sent.
#[derive(Default)]
pub(crate) struct PruneQueue {
    by_relayer: BTreeMap<Pubkey, Vec<Pubkey>>,
    /// How many origins are queued, for all relayers together.
    pub(super) origins: usize,
}

impl PruneQueue {
    /// Queues a prune of `origin` for `relayer`. Returns `false` if the queue is full.
    pub(crate) fn push(&mut self, relayer: Pubkey, origin: Pubkey) -> bool {
        if self.origins >= QUEUED_PRUNES_MAX {
            return false;
        }
        self.by_relayer.entry(relayer).or_default().push(origin);
        self.origins += 1;
        true
    }

    /// Removes the origins for one prune message, and returns them with the relayer that it goes to.
    pub(crate) fn pop(&mut self) -> Option<(Pubkey, Vec<Pubkey>)> {
        let mut entry = self.by_relayer.first_entry()?;
        let relayer = *entry.key();
        let queued = entry.get_mut();
        let remaining = queued.len().saturating_sub(PRUNES_PER_MESSAGE);
        let origins = queued.split_off(remaining);

        // The memory bound counts capacity, so it has to shrink with the queue.
        queued.shrink_to(2 * remaining);
        if remaining == 0 {
            entry.remove();
        }
        self.origins -= origins.len();
        Some((relayer, origins))
    }

    /// An upper bound on the memory in use, in bytes.
    #[must_use]
    pub(crate) fn held_bytes(&self) -> usize {
        let origins: usize = self.by_relayer.values().map(Vec::capacity).sum();
        held_by::<Pubkey, Vec<Pubkey>>(self.by_relayer.len()) + origins * size_of::<Pubkey>()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::{Rng as _, SeedableRng as _};
    use rand_chacha::ChaCha8Rng;

    const NOW: Now = Now {
        mono_us: 0,
        unix_ms: 1_760_000_000_000,
    };

    fn key(number: usize) -> Pubkey {
        let mut bytes = [0; 32];
        bytes[..8].copy_from_slice(&(number as u64).to_be_bytes());
        Pubkey::new_from_array(bytes)
    }

    /// How many relayers of an origin are tracked.
    fn relayers_len(received: &Received, origin: &Pubkey) -> usize {
        received
            .origins
            .get(origin)
            .map_or(0, |(_, scores)| scores.relayers.len())
    }

    /// Twenty values of origin 100, each delivered by the relayers in this order.
    fn deliver_twenty(received: &mut Received, relayers: &[usize]) {
        for number in 1..=20 {
            for (before, relayer) in (0..).zip(relayers) {
                let is_due = received.note(NOW, &key(100), &key(*relayer), before);
                assert_eq!(is_due, number == 20 && before == 0, "value {number}, copy {before}");
            }
        }
    }

    #[test]
    fn without_stake_or_loss_we_keep_the_two_best_relayers_and_the_origin() {
        let mut received = Received::default();
        deliver_twenty(&mut received, &[1, 2, 3, 100, 4]);
        assert_eq!(relayers_len(&received, &key(100)), 5);
        assert_eq!(received.select_prunes(&key(100), 0, |_| 0), [key(3), key(4)]);
        assert_eq!(relayers_len(&received, &key(100)), 0, "the scores are reset");
        assert!(received.select_prunes(&key(55), 0, |_| 0).is_empty(), "never heard of");
    }

    #[test]
    fn relayers_are_kept_until_they_have_fifteen_percent_of_the_smaller_stake() {
        // Relayers 1 to 6 have a stake of ten times their number.
        let stake = |node: &Pubkey| match u64::from_be_bytes(*node.as_array().first_chunk().expect("32 bytes")) {
            100 => 1_000,
            number => number * 10,
        };
        // Relayers 1 and 2 have the best scores, and a stake of 30 together. The others have equal scores and rank by
        // stake.
        for (own, pruned) in [(u64::MAX, &[3][..]), (500, &[5, 4, 3]), (0, &[6, 5, 4, 3])] {
            let mut received = Received::default();
            deliver_twenty(&mut received, &[1, 2, 3, 4, 5, 6]);
            let pruned: Vec<Pubkey> = pruned.iter().copied().map(key).collect();
            assert_eq!(received.select_prunes(&key(100), own, stake), pruned, "own stake {own}");
        }
    }

    /// Sends a thousand values of origin 100 through ten relayers that each lose `percent` percent. Returns how many
    /// relayers stay each time they are ranked.
    fn kept_under_loss(percent: u32) -> Vec<usize> {
        let mut rng = ChaCha8Rng::from_seed([5; 32]);
        let mut received = Received::default();
        let mut kept = Vec::new();
        for _ in 0..1_000 {
            let mut copies = 0;
            let mut due = false;
            for relayer in 0..10 {
                if rng.gen_range(0..100) >= percent {
                    due |= received.note(NOW, &key(100), &key(relayer), copies);
                    copies += 1;
                }
            }
            if due {
                let heard = relayers_len(&received, &key(100));
                kept.push(heard - received.select_prunes(&key(100), 0, |_| 0).len());
            }
        }
        kept
    }

    #[test]
    fn relayers_are_kept_until_the_miss_rate_is_one_percent() {
        for (percent, stay) in [(0, 2..=2), (10, 2..=4), (30, 2..=6), (60, 6..=6)] {
            let kept = kept_under_loss(percent);
            assert!(
                kept.len() > 45 && kept.iter().all(|kept| stay.contains(kept)),
                "{percent} %: {kept:?}"
            );
        }
        let mean = |kept: Vec<usize>| kept.iter().sum::<usize>() as f64 / kept.len() as f64;
        assert!((2.0..3.5).contains(&mean(kept_under_loss(10))));
        assert!((3.5..4.6).contains(&mean(kept_under_loss(30))));
    }

    #[test]
    fn only_the_first_two_copies_of_a_value_score() {
        let mut received = Received::default();
        for number in 0..20 {
            let [first, second] = if number % 2 == 0 { [1, 2] } else { [2, 3] };
            received.note(NOW, &key(100), &key(first), 0);
            received.note(NOW, &key(100), &key(second), 1);
            received.note(NOW, &key(100), &key(4), 2);
            received.note(NOW, &key(100), &key(5), u8::MAX);
        }
        // Scores: 2 has 20, 1 and 3 have 10; among equals the one seen first stays. What 2 and 1 bring is not quite
        // enough, so 3 stays as well.
        assert_eq!(received.select_prunes(&key(100), 0, |_| 0), [4, 5].map(key));
    }

    #[test]
    fn at_capacity_a_timely_relayer_replaces_one_with_no_score() {
        let mut received = Received::default();
        for relayer in 0..RELAYERS_MAX + 10 {
            received.note(NOW, &key(100), &key(relayer), 9);
        }
        assert_eq!(relayers_len(&received, &key(100)), RELAYERS_MAX);
        for _ in 0..20 {
            received.note(NOW, &key(100), &key(900), 0);
            received.note(NOW, &key(100), &key(901), 1);
        }
        assert_eq!(relayers_len(&received, &key(100)), RELAYERS_MAX);
        let pruned = received.select_prunes(&key(100), 0, |_| 0);
        assert_eq!(pruned.len(), RELAYERS_MAX - 2);
        assert!(!pruned.contains(&key(900)) && !pruned.contains(&key(901)));
    }

    #[test]
    fn at_capacity_the_longest_silent_origin_is_evicted() {
        let mut received = Received::default();
        let at = |span: usize| Now {
            mono_us: TOUCH_INTERVAL.as_micros() as u64 * span as u64,
            ..NOW
        };
        for origin in 0..TRACKED_ORIGINS_MAX {
            received.note(at(origin), &key(origin), &key(1), 0);
        }
        received.note(at(TRACKED_ORIGINS_MAX), &key(0), &key(1), 0);
        received.note(at(TRACKED_ORIGINS_MAX), &key(TRACKED_ORIGINS_MAX), &key(1), 0);
        assert_eq!(received.origins.len(), TRACKED_ORIGINS_MAX);
        assert_eq!(relayers_len(&received, &key(0)), 1, "heard of again");
        assert_eq!(relayers_len(&received, &key(1)), 0, "forgotten");
    }

    #[test]
    fn memory_at_capacity_is_within_the_stated_bound() {
        let mut received = Received::default();
        let mut due = PruneQueue::default();
        for origin in 0..TRACKED_ORIGINS_MAX + 10 {
            for relayer in 0..RELAYERS_MAX + 5 {
                received.note(NOW, &key(origin), &key(relayer), 9);
            }
        }
        for number in 0..QUEUED_PRUNES_MAX + 10 {
            due.push(key(number), key(number));
        }
        let held = received.held_bytes();
        assert!(
            held <= RECEIVED_BYTES_MAX && held > RECEIVED_BYTES_MAX / 3,
            "{held} of {RECEIVED_BYTES_MAX}"
        );
        let held = due.held_bytes();
        assert!(
            held <= PRUNE_QUEUE_BYTES_MAX && held > PRUNE_QUEUE_BYTES_MAX / 3,
            "{held} of {PRUNE_QUEUE_BYTES_MAX}"
        );
    }

    #[test]
    fn the_prune_queue_is_bounded_and_yields_32_origins_per_message() {
        let mut due = PruneQueue::default();
        for number in 0..QUEUED_PRUNES_MAX + 10 {
            assert_eq!(due.push(key(number % 100), key(number)), number < QUEUED_PRUNES_MAX);
        }
        let mut origins = 0;
        let mut messages = 0;
        while let Some((relayer, some)) = due.pop() {
            assert!(!some.is_empty() && some.len() <= PRUNES_PER_MESSAGE);
            assert!(some.iter().all(|origin| {
                let number = u64::from_be_bytes(*origin.as_array().first_chunk().expect("32 bytes"));
                relayer == key(usize::try_from(number % 100).expect("small"))
            }));
            origins += some.len();
            messages += 1;
        }
        assert_eq!(
            (origins, messages),
            (QUEUED_PRUNES_MAX, 300),
            "82 or 81 origins of each of a hundred"
        );
        assert!(due.origins == 0);
    }

    /// How many values of origin 100 it takes until its relayers are found lossless, and whom it then prunes.
    fn early_prunes(relayers: usize, is_delivered: impl Fn(usize, u32) -> bool) -> Option<(u32, Vec<Pubkey>)> {
        let mut received = Received::default();
        for value in 1..VALUES_PER_RANKING {
            for (before, relayer) in (0..).zip((1..=relayers).filter(|relayer| is_delivered(*relayer, value))) {
                received.note(NOW, &key(100), &key(relayer), before);
                if before == 0 && received.reliability(&key(100)) == Reliability::Prunable {
                    return Some((value, received.select_prunes(&key(100), 0, |_| 0)));
                }
            }
        }
        None
    }

    #[test]
    fn relayers_that_lose_nothing_are_pruned_early() {
        assert_eq!(early_prunes(9, |_, _| true), Some((5, (3..=9).map(key).collect())));
        assert_eq!(early_prunes(3, |_, _| true), Some((10, vec![key(3)])));
        assert_eq!(early_prunes(2, |_, _| true), None, "both are needed");
        assert_eq!(
            early_prunes(9, |relayer, value| (relayer, value) != (7, 2)),
            None,
            "one lost copy"
        );

        let (_, pruned) = early_prunes(5, |relayer, value| relayer != 1 || value <= 4).expect("a relayer may leave");
        assert_eq!(
            pruned,
            [4, 5].map(key),
            "the fastest has left, so it is not one of the two that stay"
        );
    }
}
