//! Faults in this node's votes. They apply after consensus has decided on a vote, and before the vote is signed.

use crate::{consensus::ports::OurVote, ports::Effect};
use std::collections::VecDeque;
use sundog_faults::{Fault, NodeFaults, Withheld};
use sundog_types::{Effects, Hash};

/// The most Alpenglow votes that are withheld. When full, the oldest is sent after all.
const WITHHELD_MAX: usize = 256;

#[derive(Default)]
pub(crate) struct Omissions {
    withholds_votes: bool,
    omits_block_ids: bool,
    withheld: VecDeque<OurVote>,
}

impl Omissions {
    pub(crate) fn set(&mut self, node_faults: &NodeFaults) {
        self.withholds_votes = node_faults.has(&Fault::Withhold { what: Withheld::Votes });
        self.omits_block_ids = node_faults.has(&Fault::Downgrade);
    }

    /// The vote to cast now, if any.
    pub(crate) fn filter(&mut self, mut vote: OurVote, out: &mut Effects<Effect>) -> Option<OurVote> {
        if let OurVote::Tower(ours) = &mut vote
            && self.omits_block_ids
        {
            ours.vote.block_id = Hash::default();
        }
        if !self.withholds_votes {
            return Some(vote);
        }

        match vote {
            // Its lockout applies all the same, so observers must know of it. The next vote includes it.
            OurVote::Tower(ours) => {
                out.push(Effect::Event(ours.event()));
                None
            }
            OurVote::Alpenglow(_) => {
                self.withheld.push_back(vote);
                if self.withheld.len() > WITHHELD_MAX {
                    self.withheld.pop_front()
                } else {
                    None
                }
            }
        }
    }

    /// The withheld votes, once the fault has ended. The cluster may be waiting for them.
    pub(crate) fn release(&mut self) -> VecDeque<OurVote> {
        if self.withholds_votes {
            VecDeque::new()
        } else {
            std::mem::take(&mut self.withheld)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_types::{Slot, alpenglow::Vote};

    #[test]
    fn withheld_votes_leave_when_the_queue_is_full_or_the_fault_ends() {
        let mut omissions = Omissions {
            withholds_votes: true,
            ..Omissions::default()
        };
        let slot = |vote: OurVote| {
            if let OurVote::Alpenglow(vote) = vote {
                vote.slot().get()
            } else {
                u64::MAX
            }
        };
        let votes = (0..WITHHELD_MAX as u64 + 2).map(|slot| OurVote::Alpenglow(Vote::Skip(Slot::new(slot))));
        let sent: Vec<u64> = votes
            .filter_map(|vote| omissions.filter(vote, &mut Vec::new()))
            .map(slot)
            .collect();
        assert_eq!(sent, [0, 1]);
        assert!(omissions.release().is_empty());
        omissions.withholds_votes = false;
        assert!(omissions.release().into_iter().map(slot).eq(2..WITHHELD_MAX as u64 + 2));
    }
}
