//! Votes that have reached a node, but that its Votor has not counted yet.
//!
//! Counting two million votes a slot would be most of a run. While everybody votes alike, Votor acts only when a
//! certificate's threshold is reached. So votes wait here until that millisecond, and are then counted from the largest
//! down until the certificate forms. In a contested slot they do not wait, because the fallback rules need them.

use std::cmp::Reverse;
use sundog_types::alpenglow::{Claim, Rank, Ranks, Vote};
use sundog_votor::Votor;

/// A distinct vote of the run.
pub(super) struct Ballot {
    pub(super) vote: Vote,
    /// Whether it must be counted on arrival.
    pub(super) is_contested: bool,
}

struct Tally {
    ballot: u32,
    stake: u64,
    voters: Vec<Rank>,
}

/// A slot's votes are dropped when it is finalized, because they would only earn rewards.
#[derive(Default)]
pub(super) struct PendingVotes(Vec<Tally>);

impl PendingVotes {
    pub(super) fn add(&mut self, ballot: u32, rank: Rank, ranks: &Ranks) {
        let index = self
            .0
            .iter()
            .rposition(|tally| tally.ballot == ballot)
            .unwrap_or_else(|| {
                self.0.push(Tally {
                    ballot,
                    stake: 0,
                    voters: Vec::new(),
                });
                self.0.len() - 1
            });
        let tally = &mut self.0[index];
        // A repeated vote inflates the stake, which only makes Votor see the votes sooner.
        tally.stake = tally.stake.saturating_add(ranks.members()[usize::from(rank)].stake);
        tally.voters.push(rank);
    }

    /// Takes the votes for one ballot that Votor must count now.
    pub(super) fn take_due(&mut self, votor: &Votor, ballots: &[Ballot], ranks: &Ranks) -> Option<(Vote, Vec<Rank>)> {
        let is_open = |tally: &Tally| ballots[tally.ballot as usize].vote.slot() > votor.finalized().slot;
        self.0.retain(|tally| is_open(tally) && !tally.voters.is_empty());

        for (index, tally) in self.0.iter_mut().enumerate() {
            let Ballot { vote, is_contested } = ballots[tally.ballot as usize];
            let claims: &[Claim] = match vote {
                Vote::Notarize(block) if !is_contested => &[Claim::Notarize(block), Claim::FastFinalize(block)],
                Vote::Skip(slot) if !is_contested => &[Claim::Skip(slot)],
                Vote::Finalize(slot) if !is_contested => &[Claim::Finalize(slot)],
                _ => return Some((vote, self.0.remove(index).voters)),
            };
            let mut counted = votor.stake_for(vote);
            let arrived = counted.saturating_add(tally.stake);
            let forms =
                |claim: &&Claim| ranks.reaches(arrived, claim.percent()) && votor.wants_certificate(**claim).is_ok();
            let Some(claim) = claims.iter().find(forms) else {
                continue;
            };

            tally.voters.sort_unstable_by_key(|rank| Reverse(*rank));
            let mut due = Vec::new();
            while let Some(rank) = tally.voters.pop() {
                due.push(rank);
                counted = counted.saturating_add(ranks.members()[usize::from(rank)].stake);
                if ranks.reaches(counted, claim.percent()) {
                    break;
                }
            }
            tally.stake = ranks.stake_of(tally.voters.iter().copied());
            return Some((vote, due));
        }
        None
    }
}
