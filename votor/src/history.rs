//! The votes that a node has cast, and the file that keeps them across restarts (protocol/alpenglow.md#vote-history).

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use std::collections::BTreeMap;
use sundog_types::{
    Pubkey, Slot,
    alpenglow::{BlockRef, Certificate, Message, Vote},
};

/// The first bytes of the file. The last of them is the format's version.
const MAGIC: &[u8; 8] = b"votor\0\0\x01";

/// Certificates are stored as datagrams, which need a shred version. The file always uses this one.
const SHRED_VERSION: u16 = 0;

/// What a node must remember to vote safely.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct History {
    /// We cast no vote up to this slot, because we no longer know how we voted there.
    pub(crate) floor: Slot,
    votes: BTreeMap<Slot, Vec<Vote>>,
    /// Datagrams with the latest finalization and the certificates after it. If every node restarts, these are all that
    /// is left of them.
    certificates: Vec<Vec<u8>>,
}

/// Why a file is not this node's vote history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HistoryError {
    /// It has another format, or was changed.
    #[error("it is damaged, or is not an Alpenglow vote history; restore the newest copy")]
    Damaged,
    /// It belongs to another identity.
    #[error("it belongs to {0}; use that identity, or this node's own file")]
    OtherIdentity(Pubkey),
}

impl History {
    /// The votes that are remembered, by slot.
    pub fn votes(&self) -> impl DoubleEndedIterator<Item = Vote> {
        self.votes.values().flatten().copied()
    }

    /// The last slot in which a vote may have been cast.
    #[must_use]
    pub fn last_slot(&self) -> Slot {
        self.votes
            .last_key_value()
            .map_or(self.floor, |(slot, _)| self.floor.max(*slot))
    }

    pub(crate) fn in_slot(&self, slot: Slot) -> impl Iterator<Item = Vote> {
        self.votes.get(&slot).into_iter().flatten().copied()
    }

    /// Whether the node has cast its first vote in a slot, to notarize or to skip.
    pub(crate) fn has_voted(&self, slot: Slot) -> bool {
        self.votes.contains_key(&slot)
    }

    pub(crate) fn notarized(&self, slot: Slot) -> Option<BlockRef> {
        self.in_slot(slot).find_map(|vote| match vote {
            Vote::Notarize(block) => Some(block),
            _ => None,
        })
    }

    pub(crate) fn add(&mut self, vote: Vote) {
        self.votes.entry(vote.slot()).or_default().push(vote);
    }

    pub(crate) fn forget_through(&mut self, slot: Slot) {
        self.floor = self.floor.max(slot);
        self.votes = self.votes.split_off(&slot.next());
    }

    /// Checks the votes of the newest slot. The rules are written out again, so that a bug in the voting code cannot
    /// hide itself.
    pub(crate) fn check_invariants(&self) {
        let Some((slot, votes)) = self.votes.last_key_value() else {
            return;
        };
        let is_initial = |vote: &Vote| matches!(vote, Vote::Notarize(_) | Vote::Skip(_));
        let (first, later) = votes
            .split_first()
            .expect("votor: a slot in the history must have a vote");
        assert!(
            is_initial(first),
            "votor: the first vote in slot {slot} must notarize or skip: {votes:?}"
        );
        assert!(
            !later.iter().any(is_initial),
            "votor: slot {slot} must have only one initial vote: {votes:?}"
        );
        if later.contains(&Vote::Finalize(*slot)) {
            let is_exclusive = matches!(votes[..], [Vote::Notarize(_), Vote::Finalize(_)]);
            assert!(
                is_exclusive,
                "votor: a finalize vote excludes skips and fallbacks in slot {slot}: {votes:?}"
            );
        }
    }

    pub(crate) fn take_certificates(&mut self) -> Vec<Certificate> {
        let mut certificates = Vec::new();
        for datagram in std::mem::take(&mut self.certificates) {
            if let Ok(Message::Certificate(certificate)) = Message::decode(&datagram, SHRED_VERSION) {
                certificates.push(certificate);
            }
        }
        certificates
    }

    pub(crate) fn encode<'a>(&self, identity: &Pubkey, certificates: impl Iterator<Item = &'a Certificate>) -> Vec<u8> {
        let datagrams: Vec<Vec<u8>> = certificates
            .map(|certificate| Message::Certificate(certificate.clone()).encode(SHRED_VERSION))
            .collect();

        // `decode` reads this as `(Pubkey, History)`, so the order must match the fields.
        let content = (identity, self.floor, &self.votes, datagrams);
        let content = bincode::serialize(&content).expect("plain values always encode");
        [&MAGIC[..], &Sha256::digest(&content), &content].concat()
    }

    /// The file of a history that was just [read](Self::decode), for another identity of the same vote account.
    #[must_use]
    pub fn encode_for(mut self, identity: &Pubkey) -> Vec<u8> {
        let certificates = self.take_certificates();
        self.encode(identity, certificates.iter())
    }

    /// Reads the file of an identity.
    ///
    /// # Errors
    /// If it is damaged, or another node's.
    pub fn decode(bytes: &[u8], identity: &Pubkey) -> Result<Self, HistoryError> {
        let rest = bytes.strip_prefix(MAGIC).ok_or(HistoryError::Damaged)?;
        let (checksum, content) = rest.split_first_chunk::<32>().ok_or(HistoryError::Damaged)?;
        if Sha256::digest(content)[..] != checksum[..] {
            return Err(HistoryError::Damaged);
        }

        let (owner, history) = bincode::deserialize::<(Pubkey, Self)>(content).map_err(|_| HistoryError::Damaged)?;
        if owner != *identity {
            return Err(HistoryError::OtherIdentity(owner));
        }
        Ok(history)
    }
}
