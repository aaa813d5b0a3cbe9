//! Verifies a batch of votes and certificates, off the node's thread.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};
use sundog_types::{
    Pubkey,
    alpenglow::{BlsCache, Message, Ranks, Signature, Vote},
    compact::CompactCollect,
};

/// Messages to verify, each with its sender and the validators of its slot.
pub struct VoteCheck {
    pub(crate) messages: Vec<(Pubkey, Message, Arc<Ranks>)>,
    pub(crate) shred_version: u16,
}

impl VoteCheck {
    /// Each message with whether it is valid, votes first. A certificate is left out if an earlier one proves the same.
    pub(crate) fn run(self, bls: &BlsCache) -> Vec<(Pubkey, Message, bool)> {
        let mut alike = BTreeMap::<Vote, (&Ranks, Vec<(Pubkey, &Signature)>)>::new();
        for (from, message, ranks) in &self.messages {
            if let Message::Vote(vote, signature) = message {
                alike
                    .entry(*vote)
                    .or_insert((ranks, Vec::new()))
                    .1
                    .push((*from, signature));
            }
        }
        let mut checked = Vec::new();
        for (vote, (ranks, senders)) in alike {
            let key = |from| {
                &ranks
                    .of_node(from)
                    .and_then(|rank| ranks.get(rank))
                    .expect("a voter has a rank")
                    .key
            };
            let signed: Vec<_> = senders
                .iter()
                .map(|(from, signature)| (key(from), *signature))
                .collect();
            let verdicts = senders
                .iter()
                .zip(bls.holds_each(&vote.payload(self.shred_version), &signed));
            checked.extend(verdicts.map(|((from, signature), holds)| (*from, Message::Vote(vote, **signature), holds)));
        }
        let mut proven = BTreeSet::new();
        let mut malicious_peers = checked
            .iter()
            .filter(|(.., holds)| !holds)
            .map(|(from, ..)| *from)
            .collect_set();
        for (from, message, ranks) in &self.messages {
            let Message::Certificate(certificate) = message else {
                continue;
            };
            if proven.contains(&certificate.claim) || malicious_peers.contains(from) {
                continue;
            }
            let holds = ranks.verify_cached(certificate, bls, self.shred_version).is_ok();
            if holds {
                proven.insert(certificate.claim);
            } else {
                malicious_peers.insert(*from);
            }
            checked.push((*from, message.clone(), holds));
        }
        checked
    }
}
