//! Holds back a node's Alpenglow votes before they are signed.

use crate::{Effect, Job};
use std::collections::VecDeque;
use sundog_types::Effects;

/// The most votes that are withheld. When full, the oldest is signed after all.
const WITHHELD_MAX: usize = 256;

#[derive(Default)]
pub(super) struct WithheldVotes {
    pub(super) is_on: bool,
    signing_jobs: VecDeque<Effect>,
}

impl WithheldVotes {
    /// Takes the signing jobs out of the effects from index `from` on. Once the fault has ended, it adds them all back,
    /// because the cluster may be waiting for those votes.
    pub(super) fn apply(&mut self, from: usize, out: &mut Effects<Effect>) {
        let mut kept_max = 0;
        if self.is_on {
            let is_signing = |effect: &mut Effect| matches!(effect, Effect::Run(Job::SignVote { .. }));
            self.signing_jobs.extend(out.extract_if(from.., is_signing));
            kept_max = WITHHELD_MAX;
        }

        let released = self.signing_jobs.len().saturating_sub(kept_max);
        out.extend(self.signing_jobs.drain(..released));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;
    use sundog_types::{
        Slot,
        alpenglow::{Keypair, Vote},
    };

    fn slots(effects: &mut Effects<Effect>) -> Vec<u64> {
        let slot = |effect| match effect {
            Effect::Run(Job::SignVote { vote, .. }) => vote.slot().get(),
            other => panic!("{other:?} is no vote"),
        };
        effects.drain(..).map(slot).collect()
    }

    #[test]
    fn withheld_votes_leave_when_the_queue_is_full_or_the_fault_ends() {
        let key = Arc::new(Keypair::derive(&solana_keypair::Keypair::new_from_array([1; 32])));
        let sign = |slot| {
            Effect::Run(Job::SignVote {
                vote: Vote::Skip(Slot::new(slot)),
                key: Arc::clone(&key),
                shred_version: 7,
            })
        };
        let mut withheld = WithheldVotes {
            is_on: true,
            ..WithheldVotes::default()
        };

        let mut effects = (0..WITHHELD_MAX as u64 + 2).map(sign).collect();
        withheld.apply(0, &mut effects);
        assert_eq!(slots(&mut effects), [0, 1]);
        withheld.apply(0, &mut effects);
        assert!(effects.is_empty());

        withheld.is_on = false;
        withheld.apply(0, &mut effects);
        assert!(slots(&mut effects).into_iter().eq(2..WITHHELD_MAX as u64 + 2));
    }
}
