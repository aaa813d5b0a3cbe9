//! Tracks who relays which origins to us, and who need not (protocol/gossip.md#push).
//!
//! Every relayer of an origin's values has a score: how often it was the first or second to bring one. After twenty
//! values that arrived first by push, the best relayers stay and the others are asked to stop.
//!
//! How many stay: Agave keeps two, or more until they have enough stake. Where datagrams are lost, two are too
//! few: at 30 % loss both miss one value in eleven, which then comes by pull, seconds later. So we also count how many
//! of the values a relayer brought at all, late or not, and keep further ones until hardly any value is missed by all
//! of them: two without loss, three at 10 %, four at 30 %. Each node decides for itself whom it prunes, and a relayer
//! that is not pruned just continues, so this needs no support from others.
//!
//! Where nothing is lost, twenty values are more than it takes to see that. We rank the relayers as soon as they have
//! brought enough values between them, and none has left one out.

use crate::table::ORIGINS_MAX;
use std::{cmp::Reverse, collections::BTreeMap, time::Duration};
use sundog_types::{
    Now, Pubkey,
    bounded::{Recent, held_by},
};

/// Origins whose relayers are watched: twice the nodes of a full table, as in Agave. Full: the origin that has
/// been silent longest is forgotten.
pub(crate) const WATCHED_MAX: usize = 2 * ORIGINS_MAX;

/// Relayers watched for one origin. Full: a relayer that brings a value in time replaces one that never did; others are
/// not noted and continue.
pub(crate) const RELAYERS_MAX: usize = 50;

/// Origins that wait to be named in prunes, for all relayers together. Full: a relayer is not asked to stop this time,
/// but after twenty more values.
pub(crate) const DUE_MAX: usize = 8_192;

/// Origins named in one prune message: Agave's figure, and as many as fit in a datagram.
pub(crate) const PRUNES_PER_MESSAGE: usize = 32;

/// Prune messages signed in one round. The rest is sent in the next.
pub(crate) const PRUNES_PER_ROUND: usize = 64;

/// The relayers of an origin are ranked after this many first copies.
const FIRST_COPIES: u32 = 20;

/// The relayers are ranked sooner once they have brought this many consecutive values between them without a gap, which
/// happens one time in twelve at 10 % loss. They must also have raced for [`RACES_MIN`] values.
const GAPLESS_COPIES: u32 = 24;
const RACES_MIN: u32 = 4;

/// A copy counts for its relayer's score if fewer copies than this came before.
const TIMELY: u8 = 2;

/// This many of the best relayers always stay.
const KEPT: usize = 2;

/// Further relayers stay until the better ones have this share of min(own stake, origin's stake), in percent.
const KEPT_STAKE_PERCENT: u128 = 15;

/// Further relayers stay until the share of values that all better ones miss is no more than this, assuming that they
/// miss values independently.
const MISSED_BY_ALL: f64 = 0.01;

/// No more relayers than this stay because of missed values: if that is not enough, more pushes do not help.
const KEPT_FOR_MISSED: usize = 6;

/// How precisely the time of an origin's last value is noted: contact infos come every 7.5 s.
const SPAN: Duration = Duration::from_secs(16);

/// Tracks who relays which origins' values.
#[doc(alias = "ReceivedCache")]
pub(crate) struct Received {
    pub(super) origins: Recent<Pubkey, Watched>,
}

impl Default for Received {
    fn default() -> Self {
        Self {
            origins: Recent::new(WATCHED_MAX),
        }
    }
}

/// What an origin's relayers have shown since they were last ranked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Record {
    /// One of them has left out a value.
    Gap,
    Gapless,
    /// They have been gapless for long enough to be ranked, and some of them are not needed.
    Prunable,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Watched {
    first_copies: u32,
    pub(super) relayers: Vec<Relayer>,
}

#[derive(Clone, Debug)]
pub(super) struct Relayer {
    node: Pubkey,
    /// Values that it was the first or second to bring.
    score: u32,
    /// Values that it brought at all.
    brought: u32,
    /// The origin's count of first copies when it brought its first value, and its last.
    first_at: u32,
    last_at: u32,
}

impl Watched {
    fn note(&mut self, relayer: &Pubkey, copies_before: u8) {
        if copies_before == 0 {
            self.first_copies = self.first_copies.saturating_add(1);
        }
        let timely = copies_before < TIMELY;
        let (score, brought) = (u32::from(timely), u32::from(copies_before < u8::MAX));
        if let Some(known) = self.relayers.iter_mut().find(|known| known.node == *relayer) {
            known.score = known.score.saturating_add(score);
            known.brought = known.brought.saturating_add(brought);
            known.last_at = self.first_copies;
            return;
        }

        let new = Relayer {
            node: *relayer,
            score,
            brought,
            first_at: self.first_copies,
            last_at: self.first_copies,
        };
        if self.relayers.len() < RELAYERS_MAX {
            self.relayers.push(new);
        } else if timely && let Some(useless) = self.relayers.iter_mut().find(|known| known.score == 0) {
            *useless = new;
        }
    }

    fn record(&self) -> Record {
        let mut gapless_copies = 0_u32;
        for relayer in &self.relayers {
            let later_values = relayer.last_at - relayer.first_at;
            if relayer.brought <= later_values {
                return Record::Gap;
            }
            gapless_copies = gapless_copies.saturating_add(later_values);
        }

        let active = self
            .relayers
            .iter()
            .filter(|relayer| relayer.is_active(self.first_copies))
            .count();
        let is_conclusive = self.first_copies > RACES_MIN && gapless_copies >= GAPLESS_COPIES;
        if is_conclusive && active > KEPT {
            Record::Prunable
        } else {
            Record::Gapless
        }
    }
}

impl Relayer {
    /// Whether it brought the last of `values` values, or the one before: its copy of the last may be on its way.
    const fn is_active(&self, values: u32) -> bool {
        self.last_at.saturating_add(1) >= values
    }
}

/// How many relayers stay by Agave's rule, the best first: two, and more until those before them have enough
/// stake.
fn kept_for_stake(ranked: &[Relayer], enough: u128, stake: impl Fn(&Pubkey) -> u64) -> usize {
    let mut before = 0;
    let stays = |(place, relayer): &(usize, &Relayer)| {
        let needed = *place < KEPT || before < enough;
        before += u128::from(stake(&relayer.node));
        needed
    };
    ranked.iter().enumerate().take_while(stays).count()
}

/// How many relayers must stay, the best first, so that hardly any of `values` values is missed by all of them.
fn kept_for_missed(ranked: &[Relayer], values: u32) -> usize {
    let mut missed_by_all = 1.0;
    let stays = |relayer: &&Relayer| {
        let needed = missed_by_all > MISSED_BY_ALL;
        // After so few values no relayer is assumed to be perfect.
        let missed = values.saturating_sub(relayer.brought);
        missed_by_all *= (f64::from(missed) + 0.5) / (f64::from(values) + 1.0);
        needed
    };
    ranked.iter().take(KEPT_FOR_MISSED).take_while(stays).count()
}

impl Received {
    /// Notes that `relayer` brought a value of `origin` after `copies_before` other pushed copies. Returns whether it
    /// is time to prune the origin's relayers.
    pub(crate) fn note(&mut self, now: Now, origin: &Pubkey, relayer: &Pubkey, copies_before: u8) -> bool {
        if self.origins.get(origin).is_none_or(|(at, _)| now.since(at) >= SPAN) {
            let watched = self.origins.remove(origin).unwrap_or_default();
            self.origins.note(now, *origin, watched);
        }
        let (_, watched) = self.origins.get_mut(origin).expect("just noted");
        watched.note(relayer, copies_before);
        copies_before == 0 && watched.first_copies >= FIRST_COPIES
    }

    /// How the relayers of `origin` have done. Ask right after a first copy, when the copies of the value before it have
    /// arrived.
    pub(super) fn record(&self, origin: &Pubkey) -> Record {
        self.origins
            .get(origin)
            .map_or(Record::Gapless, |(_, watched)| watched.record())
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
        let Some((_, watched)) = self.origins.get_mut(origin) else {
            return Vec::new();
        };
        let is_early = watched.first_copies < FIRST_COPIES && watched.record() == Record::Prunable;
        let values = std::mem::take(&mut watched.first_copies);
        let mut ranked = std::mem::take(&mut watched.relayers);
        ranked.retain(|relayer| !is_early || relayer.is_active(values));
        ranked.sort_by_cached_key(|relayer| Reverse((relayer.score, stake(&relayer.node))));

        // Speed alone would let a few fast, unstaked nodes become our only path to the origin, and then censor it.
        let min_ingress_stake = u128::from(own_stake.min(stake(origin))) * KEPT_STAKE_PERCENT / 100;
        let needed_for_stake = kept_for_stake(&ranked, min_ingress_stake, stake);

        // On a lossy network, two relayers often miss the same value, and a pull takes seconds to fetch it.
        let needed_for_loss = if is_early { 0 } else { kept_for_missed(&ranked, values) };
        ranked.drain(..needed_for_stake.max(needed_for_loss));

        // The origin ignores prunes of its own values.
        ranked
            .into_iter()
            .map(|relayer| relayer.node)
            .filter(|node| node != origin)
            .collect()
    }

    /// Bytes held, at most.
    #[must_use]
    pub(crate) fn held_bytes(&self) -> usize {
        let relayers = self
            .origins
            .values()
            .map(|watched| watched.relayers.capacity() * RELAYER_BYTES);
        self.origins.held_bytes() + relayers.sum::<usize>()
    }
}

const RELAYER_BYTES: usize = size_of::<Relayer>();

/// What [`Received::held_bytes`] never exceeds. A growing list may have room for twice its content.
pub(crate) const RECEIVED_BYTES_MAX: usize =
    Recent::<Pubkey, Watched>::held_bytes_at(WATCHED_MAX) + WATCHED_MAX * 2 * RELAYERS_MAX * RELAYER_BYTES;

/// What [`Due::held_bytes`] never exceeds.
pub(crate) const DUE_BYTES_MAX: usize = held_by::<Pubkey, Vec<Pubkey>>(DUE_MAX) + 4 * DUE_MAX * size_of::<Pubkey>();

/// Prunes that wait to be sent.
#[derive(Default)]
pub(crate) struct Due {
    by_relayer: BTreeMap<Pubkey, Vec<Pubkey>>,
    pub(super) origins: usize,
}

impl Due {
    /// Notes that the relayer should be asked to stop relaying the origin. Returns whether there was room for that.
    pub(crate) fn note(&mut self, relayer: Pubkey, origin: Pubkey) -> bool {
        let room = self.origins < DUE_MAX;
        if room {
            self.by_relayer.entry(relayer).or_default().push(origin);
            self.origins += 1;
        }
        room
    }

    /// The next relayer, and the origins for one message to it.
    pub(crate) fn take(&mut self) -> Option<(Pubkey, Vec<Pubkey>)> {
        let mut first = self.by_relayer.first_entry()?;
        let relayer = *first.key();
        let rest = first.get().len().saturating_sub(PRUNES_PER_MESSAGE);
        let origins = first.get_mut().split_off(rest);
        first.get_mut().shrink_to(2 * rest);
        if rest == 0 {
            first.remove();
        }
        self.origins -= origins.len();
        Some((relayer, origins))
    }

    /// Bytes held, at most.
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

    /// How many relayers of an origin are watched.
    fn relayers_len(received: &Received, origin: &Pubkey) -> usize {
        received
            .origins
            .get(origin)
            .map_or(0, |(_, watched)| watched.relayers.len())
    }

    /// Twenty values of origin 100, each brought by the relayers in this order.
    fn twenty(received: &mut Received, relayers: &[usize]) {
        for number in 1..=20 {
            for (before, relayer) in (0..).zip(relayers) {
                let is_due = received.note(NOW, &key(100), &key(*relayer), before);
                assert_eq!(is_due, number == 20 && before == 0, "value {number}, copy {before}");
            }
        }
    }

    #[test]
    fn the_two_best_stay_without_stakes_and_losses_and_the_origin_always() {
        let mut received = Received::default();
        twenty(&mut received, &[1, 2, 3, 100, 4]);
        assert_eq!(relayers_len(&received, &key(100)), 5);
        assert_eq!(received.select_prunes(&key(100), 0, |_| 0), [key(3), key(4)]);
        assert_eq!(relayers_len(&received, &key(100)), 0, "begun anew");
        assert!(received.select_prunes(&key(55), 0, |_| 0).is_empty(), "never heard of");
    }

    #[test]
    fn more_stay_until_they_have_fifteen_percent_of_the_smaller_stake() {
        // Relayers 1 to 6 have a stake of ten times their number.
        let stake = |node: &Pubkey| match u64::from_be_bytes(*node.as_array().first_chunk().expect("32 bytes")) {
            100 => 1_000,
            number => number * 10,
        };
        // Relayers 1 and 2 have the best scores, and a stake of 30 together. The others have equal scores and rank by
        // stake.
        for (own, pruned) in [(u64::MAX, &[3][..]), (500, &[5, 4, 3]), (0, &[6, 5, 4, 3])] {
            let mut received = Received::default();
            twenty(&mut received, &[1, 2, 3, 4, 5, 6]);
            let pruned: Vec<Pubkey> = pruned.iter().copied().map(key).collect();
            assert_eq!(received.select_prunes(&key(100), own, stake), pruned, "own stake {own}");
        }
    }

    /// Sends a thousand values of origin 100 through ten relayers that each lose `percent` percent. Returns how many
    /// relayers stay each time they are ranked.
    fn kept_where_lost(percent: u32) -> Vec<usize> {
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
    fn as_many_relayers_stay_as_it_takes_to_miss_one_value_in_a_hundred() {
        for (percent, stay) in [(0, 2..=2), (10, 2..=4), (30, 2..=6), (60, 6..=6)] {
            let kept = kept_where_lost(percent);
            assert!(
                kept.len() > 45 && kept.iter().all(|kept| stay.contains(kept)),
                "{percent} %: {kept:?}"
            );
        }
        let mean = |kept: Vec<usize>| kept.iter().sum::<usize>() as f64 / kept.len() as f64;
        assert!((2.0..3.5).contains(&mean(kept_where_lost(10))));
        assert!((3.5..4.6).contains(&mean(kept_where_lost(30))));
    }

    #[test]
    fn who_is_first_or_second_scores_and_later_copies_only_show_that_a_relayer_is_there() {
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
    fn fifty_relayers_are_watched_and_who_is_in_time_displaces_who_never_was() {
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
    fn the_origin_silent_for_longest_is_forgotten_when_too_many_are_watched() {
        let mut received = Received::default();
        let at = |span: usize| Now {
            mono_us: SPAN.as_micros() as u64 * span as u64,
            ..NOW
        };
        for origin in 0..WATCHED_MAX {
            received.note(at(origin), &key(origin), &key(1), 0);
        }
        received.note(at(WATCHED_MAX), &key(0), &key(1), 0);
        received.note(at(WATCHED_MAX), &key(WATCHED_MAX), &key(1), 0);
        assert_eq!(received.origins.len(), WATCHED_MAX);
        assert_eq!(relayers_len(&received, &key(0)), 1, "heard of again");
        assert_eq!(relayers_len(&received, &key(1)), 0, "forgotten");
    }

    #[test]
    fn everything_full_is_within_the_stated_bytes() {
        let (mut received, mut due) = (Received::default(), Due::default());
        for origin in 0..WATCHED_MAX + 10 {
            for relayer in 0..RELAYERS_MAX + 5 {
                received.note(NOW, &key(origin), &key(relayer), 9);
            }
        }
        for number in 0..DUE_MAX + 10 {
            due.note(key(number), key(number));
        }
        let held = received.held_bytes();
        assert!(
            held <= RECEIVED_BYTES_MAX && held > RECEIVED_BYTES_MAX / 3,
            "{held} of {RECEIVED_BYTES_MAX}"
        );
        let held = due.held_bytes();
        assert!(
            held <= DUE_BYTES_MAX && held > DUE_BYTES_MAX / 3,
            "{held} of {DUE_BYTES_MAX}"
        );
    }

    #[test]
    fn due_prunes_are_bounded_and_leave_in_messages_of_thirty_two() {
        let mut due = Due::default();
        for number in 0..DUE_MAX + 10 {
            assert_eq!(due.note(key(number % 100), key(number)), number < DUE_MAX);
        }
        let mut origins = 0;
        let mut messages = 0;
        while let Some((relayer, some)) = due.take() {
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
            (DUE_MAX, 300),
            "82 or 81 origins of each of a hundred"
        );
        assert!(due.origins == 0);
    }

    /// How many values of origin 100 it takes until its relayers are found lossless, and whom it then prunes.
    fn early_prunes(relayers: usize, is_brought: impl Fn(usize, u32) -> bool) -> Option<(u32, Vec<Pubkey>)> {
        let mut received = Received::default();
        for value in 1..FIRST_COPIES {
            for (before, relayer) in (0..).zip((1..=relayers).filter(|relayer| is_brought(*relayer, value))) {
                received.note(NOW, &key(100), &key(relayer), before);
                if before == 0 && received.record(&key(100)) == Record::Prunable {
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
