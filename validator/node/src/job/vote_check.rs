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

/// The signatures of one vote. They sign the same payload, so they are verified together.
struct VoteGroup<'a> {
    ranks: &'a Ranks,
    senders: Vec<(Pubkey, &'a Signature)>,
}

impl VoteCheck {
    /// Returns each message with its sender and whether it is valid, votes first. A certificate is left out if an
    /// earlier one proves the same claim, or if its sender has an invalid vote or an earlier invalid certificate here.
    pub(crate) fn run(self, bls: &BlsCache) -> Vec<(Pubkey, Message, bool)> {
        let mut groups = BTreeMap::<Vote, VoteGroup<'_>>::new();
        for (from, message, ranks) in &self.messages {
            if let Message::Vote(vote, signature) = message {
                let group = groups.entry(*vote).or_insert(VoteGroup {
                    ranks,
                    senders: Vec::new(),
                });
                group.senders.push((*from, signature));
            }
        }

        let mut checked = Vec::new();
        for (vote, VoteGroup { ranks, senders }) in groups {
            let key_of = |from| {
                let voter = ranks.of_node(from).and_then(|rank| ranks.get(rank));
                &voter.expect("a voter has a rank").key
            };
            let signed: Vec<_> = senders
                .iter()
                .map(|(from, signature)| (key_of(from), *signature))
                .collect();
            let verdicts = bls.holds_each(&vote.payload(self.shred_version), &signed);
            let results = senders.iter().zip(verdicts);
            checked.extend(
                results.map(|((from, signature), is_valid)| (*from, Message::Vote(vote, **signature), is_valid)),
            );
        }

        let mut proven = BTreeSet::new();
        let mut malicious_peers = checked
            .iter()
            .filter(|(.., is_valid)| !is_valid)
            .map(|(from, ..)| *from)
            .collect_set();
        for (from, message, ranks) in &self.messages {
            let Message::Certificate(certificate) = message else {
                continue;
            };
            if proven.contains(&certificate.claim) || malicious_peers.contains(from) {
                continue;
            }
            let is_valid = ranks.verify_cached(certificate, bls, self.shred_version).is_ok();
            if is_valid {
                proven.insert(certificate.claim);
            } else {
                malicious_peers.insert(*from);
            }
            checked.push((*from, message.clone(), is_valid));
        }
        checked
    }
}
