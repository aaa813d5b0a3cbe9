//! Chooses the index for our next vote (protocol/gossip.md#kinds).

use crate::ingress::sanitize::VOTE_INDEXES;
use sundog_types::Slot;

/// How many of the [`VOTE_INDEXES`] we use at a time (protocol/gossip.md#kinds).
const VOTES_MAX: u8 = 12;

#[derive(Clone, Copy, Debug)]
struct PublishedVote {
    wallclock: u64,
    slot: Slot,
    is_from_earlier_run: bool,
}

/// The votes that peers hold for us, in a range of consecutive indexes that may wrap around.
#[derive(Debug, Default)]
pub(crate) struct OwnVotes {
    first_index: u8,
    /// The vote at each offset from `first_index`.
    votes: [Option<PublishedVote>; VOTES_MAX as usize],
}

impl OwnVotes {
    /// Records a vote for `slot` that is published at `wallclock`, and returns its index.
    pub(crate) fn assign_index(&mut self, slot: Slot, wallclock: u64) -> u8 {
        let offset = self.choose_offset(slot);
        self.votes[usize::from(offset)] = Some(PublishedVote {
            wallclock,
            slot,
            is_from_earlier_run: false,
        });
        (self.first_index + offset) % VOTE_INDEXES
    }

    fn choose_offset(&self, slot: Slot) -> u8 {
        let vote_at = |offset: u8| self.votes[usize::from(offset)];

        // A refreshed vote keeps its index.
        if let Some(offset) = (0..VOTES_MAX).find(|offset| vote_at(*offset).is_some_and(|vote| vote.slot == slot)) {
            return offset;
        }
        if let Some(offset) = (0..VOTES_MAX).find(|offset| vote_at(*offset).is_none()) {
            return offset;
        }
        if let Some(offset) = self.oldest(|vote| vote.slot < slot) {
            return offset;
        }

        // Every vote is for a later slot, which happens only if an earlier run voted further ahead.
        self.oldest(|_| true).unwrap_or(0)
    }

    /// The offset of the oldest vote that is a candidate, by wallclock and then by slot.
    fn oldest(&self, is_candidate: impl Fn(&PublishedVote) -> bool) -> Option<u8> {
        let votes = (0..VOTES_MAX).filter_map(|offset| Some((offset, self.votes[usize::from(offset)]?)));
        let candidates = votes.filter(|(_, vote)| is_candidate(vote));
        let (offset, _) = candidates.min_by_key(|(_, vote)| (vote.wallclock, vote.slot))?;
        Some(offset)
    }

    /// Moves to the next range of indexes. After our clock was set back, peers may hold votes with later wallclocks at
    /// the current ones.
    pub(crate) fn restart(&mut self) {
        *self = Self {
            first_index: (self.first_index + VOTES_MAX) % VOTE_INDEXES,
            ..Self::default()
        };
    }

    /// Records that peers hold a vote from an earlier run at this index. It never replaces a vote of this run.
    pub(crate) fn note_earlier(&mut self, index: u8, slot: Slot, wallclock: u64) {
        let offset = (index + VOTE_INDEXES - self.first_index) % VOTE_INDEXES;
        if let Some(known) = self.votes.get_mut(usize::from(offset))
            && known.is_none_or(|vote| vote.is_from_earlier_run && vote.wallclock < wallclock)
        {
            *known = Some(PublishedVote {
                wallclock,
                slot,
                is_from_earlier_run: true,
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn assign(votes: &mut OwnVotes, slot: u64, wallclock: u64) -> u8 {
        votes.assign_index(Slot::new(slot), wallclock)
    }

    #[test]
    fn a_vote_takes_its_previous_index_or_a_free_one_or_the_oldest() {
        let mut votes = OwnVotes::default();
        for slot in 0..12 {
            assert_eq!(assign(&mut votes, slot, 100 + slot), slot as u8);
        }
        assert_eq!(
            assign(&mut votes, 0, 500),
            0,
            "refreshed, so now the newest by wallclock"
        );
        assert_eq!(assign(&mut votes, 20, 501), 1);
        assert_eq!(assign(&mut votes, 21, 502), 2);
    }

    #[test]
    fn a_vote_for_a_later_slot_is_overwritten_only_as_a_last_resort() {
        let mut votes = OwnVotes::default();
        for (at, slot) in [90, 80, 70, 60, 50, 40, 30, 20, 10, 9, 8, 7].into_iter().enumerate() {
            assign(&mut votes, slot, at as u64);
        }
        assert_eq!(assign(&mut votes, 55, 100), 4, "50 is the oldest below 55");
        assert_eq!(assign(&mut votes, 5, 101), 0, "none is below 5: the oldest");
    }

    #[test]
    fn a_restart_moves_to_the_next_range_of_indexes() {
        let mut votes = OwnVotes::default();
        let mut fill_and_restart = || {
            let taken: Vec<u8> = (0..12).map(|slot| assign(&mut votes, slot, slot)).collect();
            votes.restart();
            taken
        };
        assert_eq!(fill_and_restart(), (0..12).collect::<Vec<_>>());
        assert_eq!(fill_and_restart(), (12..24).collect::<Vec<_>>());
        assert_eq!(fill_and_restart(), (24..32).chain(0..4).collect::<Vec<_>>());
    }

    #[test]
    fn votes_from_an_earlier_run_occupy_only_indexes_that_this_run_has_not_used() {
        let mut votes = OwnVotes::default();
        assert_eq!(assign(&mut votes, 100, 1_000), 0);
        for index in 0..20 {
            votes.note_earlier(index, Slot::new(50 + u64::from(index)), 500 - u64::from(index));
        }
        votes.note_earlier(5, Slot::new(1), 1);
        assert_eq!(assign(&mut votes, 101, 1_001), 11, "the oldest of the earlier run");
        assert_eq!(assign(&mut votes, 100, 1_002), 0, "a vote of this run keeps its index");
        assert_eq!(assign(&mut votes, 55, 1_003), 5, "the same slot");
    }
}
