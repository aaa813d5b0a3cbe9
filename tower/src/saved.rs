//! The tower file: what must be durable before a vote is sent.
//!
//! The format is Agave's, so that a node can be moved between implementations without forgetting
//! its lockouts: a tag, a signature, and the signed data.

use crate::lockouts::Lockouts;
use crate::threshold;
use crate::tower::Tower;
use bincode::Options as _;
use solana_vote_interface::state::{Lockout, VoteState1_14_11};
use sundog_types::{
    Hash, Pubkey, Signature, Slot,
    sign::{Sign, SignRole},
    vote::{VoteInstruction, VoteKind, VoteOnWire},
};

/// Files larger than this are not read; a full tower takes under 3,000 bytes.
pub(crate) const MAX_FILE_BYTES: usize = 4_096;

/// The version tag that is written and read.
const VERSION: u32 = 1;

/// The size of the tag that begins a vote instruction, and of the tag that replaces it in the file.
const TAG_BYTES: usize = 4;
/// The size of the last timestamp, which ends the file: a slot and a time in seconds.
const TIMESTAMP_BYTES: usize = 16;

/// The kinds of votes, in the order of their tags in the file, each with the tag of its instruction.
const KINDS: [(VoteKind, u32); 4] = [
    (VoteKind::Vote, 2),
    (VoteKind::UpdateVoteState, 8),
    (VoteKind::CompactUpdateVoteState, 12),
    (VoteKind::TowerSync, 14),
];

/// Why a tower file cannot be used. Voting without it may violate lockouts: let the operator decide.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SavedError {
    /// Longer than any tower.
    #[error("the tower file is {0} bytes, too large for a tower; restore it from a backup or remove it")]
    TooLong(usize),
    /// It does not have the expected format.
    #[error("the tower file is damaged ({0}); restore it from a backup or remove it")]
    Malformed(&'static str),
    /// It is not signed by the expected identity.
    #[error("the tower file is not signed by {0}; it is damaged or was forged: restore or remove it")]
    BadSignature(Pubkey),
    /// It belongs to another identity.
    #[error("the tower file belongs to {found}, but this node is {expected}; start with the tower's identity")]
    OtherIdentity { found: Pubkey, expected: Pubkey },
}

/// The content of a tower file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SavedTower {
    /// The stack of lockouts.
    pub lockouts: Lockouts,
    /// The last vote as it was sent.
    pub last_vote: VoteInstruction,
    /// The slot of the newest vote with a timestamp, and the timestamp in seconds.
    pub last_timestamp: (u64, i64),
}

impl SavedTower {
    /// The part of a tower that is saved.
    #[must_use]
    pub fn of(tower: &Tower) -> Self {
        let last_vote = tower.last_vote().map_or_else(empty_vote, VoteOnWire::tower_sync);
        let slot = last_vote.slots.last().map_or(0, |&(slot, _)| slot);
        let last_timestamp = (slot, tower.last_timestamp());
        Self {
            lockouts: tower.lockouts().clone(),
            last_vote,
            last_timestamp,
        }
    }

    /// The tower that was saved, voting with `vote_account`.
    #[must_use]
    pub fn tower(self, vote_account: Pubkey) -> Tower {
        let last = self.last_vote;
        let last_vote = VoteOnWire {
            vote_account,
            slots: last.slots,
            root: last.root,
            hash: last.hash,
            block_id: last.block_id,
            timestamp: last.timestamp,
            switch: false,
        };
        Tower::restore(self.lockouts, Some(last_vote), self.last_timestamp.1)
    }

    /// The bytes of the file, signed.
    #[must_use]
    pub fn encode(&self, signer: &dyn Sign) -> Vec<u8> {
        let mut data = signer.identity().to_bytes().to_vec();
        data.extend((threshold::DEPTH as u64).to_le_bytes());
        data.extend(threshold::SIZE.to_le_bytes());

        // Agave stores the lockouts inside a whole vote state.
        let votes = self
            .lockouts
            .votes()
            .iter()
            .map(|vote| Lockout::new_with_confirmation_count(vote.slot.get(), vote.confirmations))
            .collect();
        let state = VoteState1_14_11 {
            votes,
            root_slot: self.lockouts.root().map(Slot::get),
            ..VoteState1_14_11::default()
        };
        data.extend(bincode::serialize(&state).expect("a vote state is plain data"));

        // The last vote is stored like its instruction, but with the file's tag in place of the instruction's.
        let last_vote = VoteInstruction {
            switch_proof: None,
            ..self.last_vote.clone()
        };
        let instruction = last_vote
            .encode()
            .expect("a tower's votes ascend and its counts fit a byte");
        let file_tag = KINDS
            .iter()
            .position(|(kind, _)| *kind == last_vote.kind)
            .expect("every kind has its tag");
        data.extend((file_tag as u32).to_le_bytes());
        data.extend(&instruction[TAG_BYTES..]);

        let (timestamp_slot, timestamp) = self.last_timestamp;
        data.extend(timestamp_slot.to_le_bytes());
        data.extend(timestamp.to_le_bytes());

        let signature = signer.sign(SignRole::Tower, &data);
        let header = [&VERSION.to_le_bytes()[..], signature.as_ref()].concat();
        [header, (data.len() as u64).to_le_bytes().to_vec(), data].concat()
    }

    /// Reads a file and checks that `identity` signed it.
    ///
    /// # Errors
    /// [`SavedError`] when it is not this identity's intact tower file.
    pub fn decode(bytes: &[u8], identity: &Pubkey) -> Result<Self, SavedError> {
        if bytes.len() > MAX_FILE_BYTES {
            return Err(SavedError::TooLong(bytes.len()));
        }

        let (version, rest) = split_array::<4>(bytes)?;
        if u32::from_le_bytes(version) != VERSION {
            return Err(SavedError::Malformed("unknown version"));
        }
        let (signature, rest) = split_array::<64>(rest)?;
        let (length, data) = split_array::<8>(rest)?;
        if u64::from_le_bytes(length) != data.len() as u64 {
            return Err(SavedError::Malformed("wrong length"));
        }

        // Another identity's file would fail the signature check too, but this error tells the operator more.
        let (found, rest) = split_array::<32>(data)?;
        let found = Pubkey::new_from_array(found);
        if found != *identity {
            return Err(SavedError::OtherIdentity {
                found,
                expected: *identity,
            });
        }
        if !Signature::from(signature).verify(identity.as_ref(), data) {
            return Err(SavedError::BadSignature(*identity));
        }

        decode_body(rest)
    }
}

/// Splits the first `N` bytes off the front.
fn split_array<const N: usize>(bytes: &[u8]) -> Result<([u8; N], &[u8]), SavedError> {
    let (head, tail) = bytes
        .split_first_chunk()
        .ok_or(SavedError::Malformed("it ends early"))?;
    Ok((*head, tail))
}

/// Decodes the signed data after the identity.
fn decode_body(bytes: &[u8]) -> Result<SavedTower, SavedError> {
    let (_threshold_depth_and_size, mut rest) = split_array::<16>(bytes)?;
    let options = bincode::DefaultOptions::new()
        .with_fixint_encoding()
        .allow_trailing_bytes();
    let state: VoteState1_14_11 = options
        .with_limit(MAX_FILE_BYTES as u64)
        .deserialize_from(&mut rest)
        .map_err(|_| SavedError::Malformed("not a vote state"))?;

    // The last vote has no length prefix, so it ends where the timestamp begins.
    let (file_tag, rest) = split_array::<TAG_BYTES>(rest)?;
    let vote_len = rest
        .len()
        .checked_sub(TIMESTAMP_BYTES)
        .ok_or(SavedError::Malformed("it ends early"))?;
    let (vote_bytes, timestamp) = rest.split_at(vote_len);
    let (slot, seconds) = split_array::<8>(timestamp)?;
    let (seconds, _) = split_array::<8>(seconds)?;

    let (_, instruction_tag) = KINDS
        .get(u32::from_le_bytes(file_tag) as usize)
        .ok_or(SavedError::Malformed("unknown kind of vote"))?;
    let mut last_vote = VoteInstruction::decode(&[&instruction_tag.to_le_bytes(), vote_bytes].concat())
        .map_err(|_| SavedError::Malformed("not a vote"))?;

    // `from_parts` leaves out invalid entries, but a lockout from the file must not get lost silently.
    let votes: Vec<(u64, u32)> = state
        .votes
        .iter()
        .map(|vote| (vote.slot(), vote.confirmation_count()))
        .collect();
    if Lockouts::from_parts(&votes, None).votes().len() != votes.len() {
        return Err(SavedError::Malformed("its votes are not a stack"));
    }

    // A file may list a vote for its own root. A root never expires, so nothing is lost without it.
    let lockouts = Lockouts::from_parts(&votes, state.root_slot);
    last_vote.slots.retain(|(slot, _)| Some(*slot) > last_vote.root);

    let last_timestamp = (u64::from_le_bytes(slot), i64::from_le_bytes(seconds));
    Ok(SavedTower {
        lockouts,
        last_vote,
        last_timestamp,
    })
}

/// The last vote to write for a tower that has not voted.
fn empty_vote() -> VoteInstruction {
    VoteInstruction {
        kind: VoteKind::TowerSync,
        slots: Vec::new(),
        root: None,
        hash: Hash::default(),
        timestamp: None,
        block_id: Hash::default(),
        switch_proof: None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tower::Ballot;
    use proptest::prelude::*;
    use solana_keypair::Keypair;
    use sundog_types::sign::Identity;

    fn identity() -> Identity {
        Identity::new(Keypair::new_from_array([3; 32]))
    }

    fn tower(slots: u64) -> Tower {
        let mut tower = Tower::new(Slot::new(0));
        for slot in 1..=slots {
            let ballot = Ballot {
                slot: Slot::new(slot),
                hash: Hash::new_from_array([1; 32]),
                block_id: Hash::new_from_array([2; 32]),
                switch: false,
            };
            tower.cast(Pubkey::default(), ballot, 1_760_000_000);
        }
        tower
    }

    #[test]
    fn a_tower_round_trips_through_its_file() {
        for slots in [0, 1, 31, 40] {
            let tower = tower(slots);
            let bytes = SavedTower::of(&tower).encode(&identity());
            assert!(bytes.len() < MAX_FILE_BYTES, "{}", bytes.len());
            let read = SavedTower::decode(&bytes, &identity().identity()).expect("intact");
            assert_eq!(read, SavedTower::of(&tower));
            assert_eq!(read.tower(Pubkey::default()), tower);
        }
    }

    #[test]
    fn a_file_that_lists_a_vote_for_its_root_opens_without_that_vote() {
        let mut file = SavedTower::of(&tower(3));
        file.lockouts.raise_root(Slot::new(1), |_| false);
        file.last_vote.root = Some(1);
        let read = SavedTower::decode(&file.encode(&identity()), &identity().identity()).expect("intact");
        assert_eq!(read.lockouts, Lockouts::from_parts(&[(2, 2), (3, 1)], Some(1)));
        assert_eq!(read.last_vote.slots, [(2, 2), (3, 1)]);
    }

    #[test]
    fn another_identitys_file_is_refused() {
        let bytes = SavedTower::of(&tower(3)).encode(&identity());
        let other = Pubkey::new_from_array([9; 32]);
        let error = SavedTower::decode(&bytes, &other).expect_err("not ours");
        assert!(matches!(error, SavedError::OtherIdentity { .. }));
    }

    #[test]
    fn every_changed_or_missing_byte_is_noticed() {
        let bytes = SavedTower::of(&tower(33)).encode(&identity());
        let me = identity().identity();
        for index in 0..bytes.len() {
            let mut changed = bytes.clone();
            changed[index] ^= 1;
            assert!(SavedTower::decode(&changed, &me).is_err(), "byte {index}");
            assert!(SavedTower::decode(&bytes[..index], &me).is_err(), "cut at {index}");
        }
        assert_eq!(SavedTower::decode(&[0; 5_000], &me), Err(SavedError::TooLong(5_000)));
    }

    proptest! {
        #[test]
        fn decoding_a_corrupt_body_does_not_panic(
            body in proptest::collection::vec(any::<u8>(), 0..2_500), cut in 0..400_usize
        ) {
            let _ = decode_body(&body);
            let bytes = SavedTower::of(&tower(5)).encode(&identity());
            let mut mixed = bytes[108..].to_vec();
            for (index, byte) in body.iter().enumerate().take(cut) {
                let index = index * 31 % mixed.len();
                mixed[index] ^= byte;
            }
            let _ = decode_body(&mixed);
        }
    }
}
