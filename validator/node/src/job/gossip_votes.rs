//! Verifies the signatures of vote transactions from gossip, in batches.

use solana_transaction::versioned::VersionedTransaction;
use sundog_types::sign::{Check, Verifier};

/// For each vote, whether all of its signatures are valid.
pub(super) fn are_signed(votes: &[Box<VersionedTransaction>], verifier: &Verifier) -> Vec<bool> {
    let messages: Vec<_> = votes.iter().map(|vote| vote.message.serialize()).collect();
    let mut checks = Vec::with_capacity(2 * votes.len());
    for (vote, message) in votes.iter().zip(&messages) {
        let signed = vote.signatures.iter().zip(vote.message.static_account_keys());
        checks.extend(signed.map(|(signature, signer)| Check {
            signer,
            message,
            signature,
        }));
    }

    let verdicts = verifier.holds_all(&checks);
    let mut remaining = verdicts.as_slice();
    let mut are_signed = Vec::with_capacity(votes.len());
    for vote in votes {
        // The `zip` above made a check only for each signature that has a key.
        let count = vote.signatures.len().min(vote.message.static_account_keys().len());
        let vote_verdicts = remaining.split_off(..count).expect("every signature has a verdict");
        are_signed.push(!vote_verdicts.contains(&false));
    }
    are_signed
}

#[cfg(test)]
mod tests {
    use super::*;
    use solana_keypair::Keypair;
    use sundog_types::{
        Hash, Signature,
        vote::{VoteOnWire, tower_sync_transaction},
    };

    #[test]
    fn a_forged_signature_invalidates_only_its_own_vote() {
        let [identity, voter] = [1, 2].map(|byte| Keypair::new_from_array([byte; 32]));
        let vote = |slot, voter| {
            let vote = VoteOnWire {
                vote_account: Default::default(),
                slots: vec![(slot, 1)],
                root: None,
                hash: Hash::default(),
                block_id: Hash::default(),
                timestamp: None,
                switch: false,
            };
            Box::new(tower_sync_transaction(&vote, Hash::default(), &identity, voter))
        };
        let mut votes = [
            vote(1, &voter),
            vote(2, &identity),
            vote(3, &voter),
            vote(4, &voter),
            vote(5, &identity),
        ];
        votes[0].signatures[0] = Signature::default();
        votes[3].signatures[1] = votes[2].signatures[1];
        assert_eq!(
            are_signed(&votes, &Verifier::default()),
            [false, true, true, false, true]
        );
    }
}
