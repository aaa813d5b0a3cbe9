//! The wire format of votes: vote transactions and their contents.
//!
//! A validator votes for a fork with a transaction that has one instruction of the vote program. The current form is
//! `TowerSync`, which carries the voter's whole tower. Older forms are still read, because old ledgers contain them
//! (protocol/tower.md#instructions).

mod wire;

use crate::{Hash, Pubkey, read::ReadError};
use solana_instruction::{AccountMeta, Instruction};
use solana_keypair::Keypair;
use solana_message::{VersionedMessage, legacy};
use solana_signer::Signer as _;
use solana_transaction::versioned::VersionedTransaction;
use std::ops::RangeInclusive;

/// Instruction data longer than a packet is not decoded.
pub(crate) const MAX_VOTE_DATA_BYTES: usize = 1_232;

/// Why bytes are not a vote, or a vote cannot be encoded. The vote is dropped; there is nothing to repair.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum VoteError {
    /// The data is longer than `MAX_VOTE_DATA_BYTES`.
    #[error("vote instruction data of {0} bytes is longer than a packet; drop it")]
    TooLong(usize),
    /// The data ends before the vote does, or a number or a flag in it is not in its only valid form.
    #[error("vote instruction data: {0}; drop it")]
    Read(#[from] ReadError),
    /// The tag is not one of the voting instructions.
    #[error("instruction tag {0} of the vote program is not a vote; do not count it")]
    NotAVote(u32),
    /// Offsets add up past the last slot, slots decrease, or a count does not fit its byte.
    #[error("slots or counts of the vote are out of range; drop it")]
    OutOfRange,
}

/// The voting instruction of the vote program that carried a vote (protocol/tower.md#instructions).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VoteKind {
    /// Tags 2 and 6: slots without counts.
    Vote,
    /// Tags 8 and 9: the tower, fixed-width.
    UpdateVoteState,
    /// Tags 12 and 13: the tower, compact.
    CompactUpdateVoteState,
    /// Tags 14 and 15: the tower, compact, with a block id. The only form sent today.
    TowerSync,
}

/// The contents of a voting instruction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VoteInstruction {
    /// Its form on the wire.
    pub kind: VoteKind,
    /// Voted slots from oldest to newest with their confirmation counts; counts are 0 for
    /// [`VoteKind::Vote`], which carries none.
    pub slots: Vec<(u64, u32)>,
    /// The voter's root, if it was given.
    pub root: Option<u64>,
    /// Bank hash of the last slot.
    pub hash: Hash,
    /// When the vote was made, in seconds since the Unix epoch.
    pub timestamp: Option<i64>,
    /// Block id of the last slot; zero for the forms that carry none.
    pub block_id: Hash,
    /// The proof of a switch to another fork (always zero in practice), for the `Switch` forms.
    pub switch_proof: Option<Hash>,
}

/// A vote with the whole tower of one vote account.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VoteOnWire {
    pub vote_account: Pubkey,
    /// Voted slots from oldest to newest with their confirmation counts (0 if not given).
    pub slots: Vec<(u64, u32)>,
    /// The voter's root.
    pub root: Option<u64>,
    /// Bank hash of the last slot.
    pub hash: Hash,
    /// Block id of the last slot; zero for the voter's own block, or if not given.
    pub block_id: Hash,
    /// When the vote was made, in seconds since the Unix epoch.
    pub timestamp: Option<i64>,
    /// Whether the vote switches away from the fork of the previous vote.
    pub switch: bool,
}

impl VoteOnWire {
    /// The vote of a tower that has voted for each of these slots in a row, and has no root.
    #[must_use]
    pub fn consecutive(vote_account: Pubkey, slots: RangeInclusive<u64>, hash: Hash) -> Self {
        let last = *slots.end();
        Self {
            vote_account,
            slots: slots.map(|slot| (slot, (last - slot) as u32 + 1)).collect(),
            root: None,
            hash,
            block_id: Hash::default(),
            timestamp: None,
            switch: false,
        }
    }

    /// The instruction with which the authorized `voter` casts it.
    ///
    /// # Panics
    /// If its slots decrease or a count exceeds a byte: towers do not hold such votes.
    #[must_use]
    pub fn instruction(&self, voter: Pubkey) -> Instruction {
        let data = self.tower_sync().encode();
        Instruction {
            program_id: solana_sdk_ids::vote::ID,
            accounts: vec![
                AccountMeta::new(self.vote_account, false),
                AccountMeta::new_readonly(voter, true),
            ],
            data: data.expect("a tower's votes ascend and its counts fit a byte"),
        }
    }

    /// The newest slot voted for.
    #[inline]
    #[must_use]
    pub fn last_slot(&self) -> Option<u64> {
        self.slots.last().map(|&(slot, _)| slot)
    }

    /// The vote as a `TowerSync` or, when it switches forks, `TowerSyncSwitch` instruction.
    #[must_use]
    pub fn tower_sync(&self) -> VoteInstruction {
        VoteInstruction {
            kind: VoteKind::TowerSync,
            slots: self.slots.clone(),
            root: self.root,
            hash: self.hash,
            timestamp: self.timestamp,
            block_id: self.block_id,
            switch_proof: self.switch.then(Hash::default),
        }
    }
}

/// A vote found in a transaction.
///
/// It is not verified yet: signatures must be checked, and code that counts the vote must check that [`Self::voter`] is
/// the account's authorized voter in the epoch of the slot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ParsedVote {
    pub vote_account: Pubkey,
    /// The key that votes for the account; it signed the transaction.
    pub voter: Pubkey,
    pub voted: VoteOnWire,
    /// The newest slot voted for.
    pub last_slot: u64,
    pub kind: VoteKind,
    /// The proof hash of a switching vote.
    pub switch_proof: Option<Hash>,
}

/// Reads the vote in the first instruction of a transaction, as Agave's parser does. `None` if there is none,
/// if its voter did not sign, or if it votes for no slot.
#[must_use]
pub fn parse_vote(transaction: &VersionedTransaction) -> Option<ParsedVote> {
    let message = &transaction.message;
    let keys = message.static_account_keys();
    let instruction = message.instructions().first()?;
    if *keys.get(usize::from(instruction.program_id_index))? != solana_sdk_ids::vote::ID {
        return None;
    }
    let vote = VoteInstruction::decode(&instruction.data).ok()?;
    let vote_account = *keys.get(usize::from(*instruction.accounts.first()?))?;
    let voter_place = if vote.kind == VoteKind::Vote { 3 } else { 1 };
    let voter_index = usize::from(*instruction.accounts.get(voter_place)?);
    if voter_index >= usize::from(message.header().num_required_signatures) {
        return None;
    }
    let voted = VoteOnWire {
        vote_account,
        slots: vote.slots,
        root: vote.root,
        hash: vote.hash,
        block_id: vote.block_id,
        timestamp: vote.timestamp,
        switch: vote.switch_proof.is_some(),
    };
    Some(ParsedVote {
        vote_account,
        voter: *keys.get(voter_index)?,
        last_slot: voted.last_slot()?,
        voted,
        kind: vote.kind,
        switch_proof: vote.switch_proof,
    })
}

/// Whether the transaction is a vote: a legacy message with at most two signatures and a single instruction, which is a
/// voting instruction of the vote program. Other instructions for a vote account (withdraw, authorize, set the
/// commission) are treated like any transaction, except by a bank's cost model.
#[must_use]
pub fn is_simple_vote(transaction: &VersionedTransaction) -> bool {
    let VersionedMessage::Legacy(message) = &transaction.message else {
        return false;
    };
    let [instruction] = message.instructions.as_slice() else {
        return false;
    };
    (1..=2).contains(&transaction.signatures.len())
        && message.account_keys.get(usize::from(instruction.program_id_index)) == Some(&solana_sdk_ids::vote::ID)
        && VoteInstruction::is_valid(&instruction.data)
}

/// The signed transaction that casts `vote`: a legacy message paid by `identity`, signed by it and by the
/// authorized `voter`, once if they are the same key.
///
/// # Panics
/// If the slots of the vote decrease or a count exceeds a byte: towers do not hold such votes.
#[must_use]
pub fn tower_sync_transaction(
    vote: &VoteOnWire,
    blockhash: Hash,
    identity: &Keypair,
    voter: &Keypair,
) -> VersionedTransaction {
    let instruction = vote.instruction(voter.pubkey());
    let message = legacy::Message::new_with_blockhash(&[instruction], Some(&identity.pubkey()), &blockhash);
    let bytes = message.serialize();
    let mut signatures = vec![identity.sign_message(&bytes)];
    if identity.pubkey() != voter.pubkey() {
        signatures.push(voter.sign_message(&bytes));
    }
    VersionedTransaction {
        signatures,
        message: VersionedMessage::Legacy(message),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_vote_account_that_votes_for_itself_is_named_once() {
        let (identity, voter) = (Keypair::new_from_array([1; 32]), Keypair::new_from_array([2; 32]));
        let vote = VoteOnWire {
            vote_account: voter.pubkey(),
            ..vote(&[4, 5])
        };
        let transaction = tower_sync_transaction(&vote, Hash::default(), &identity, &voter);
        let keys = transaction.message.static_account_keys();
        assert_eq!(keys, [identity.pubkey(), voter.pubkey(), solana_sdk_ids::vote::ID]);
        assert!(
            transaction.message.header().num_readonly_signed_accounts == 0,
            "the account is written"
        );
        assert_eq!(
            parse_vote(&transaction).map(|p| (p.vote_account, p.voter)),
            Some((voter.pubkey(), voter.pubkey()))
        );
        assert!(transaction.verify_and_hash_message().is_ok());
    }

    fn vote(slots: &[u64]) -> VoteOnWire {
        let count = u32::try_from(slots.len()).expect("few");
        VoteOnWire {
            vote_account: Pubkey::new_from_array([7; 32]),
            slots: slots.iter().zip(0..count).map(|(&slot, i)| (slot, count - i)).collect(),
            root: Some(3),
            hash: Hash::new_from_array([8; 32]),
            block_id: Hash::new_from_array([9; 32]),
            timestamp: Some(1_760_000_000),
            switch: false,
        }
    }

    fn transaction() -> VersionedTransaction {
        let (identity, voter) = (Keypair::new(), Keypair::new());
        tower_sync_transaction(&vote(&[5, 6, 700]), Hash::default(), &identity, &voter)
    }

    #[test]
    fn a_vote_reads_back_as_it_was_cast() {
        let (identity, voter) = (Keypair::new(), Keypair::new());
        let cast = vote(&[5, 6, 700]);
        let transaction = tower_sync_transaction(&cast, Hash::default(), &identity, &voter);
        let read = parse_vote(&transaction).expect("a vote");
        assert_eq!(read.voted, cast);
        assert_eq!((read.voter, read.last_slot), (voter.pubkey(), 700));
        assert!(is_simple_vote(&transaction));
        assert!(transaction.verify_and_hash_message().is_ok());
    }

    #[test]
    fn a_node_that_is_its_own_voter_signs_once() {
        let identity = Keypair::new();
        let transaction = tower_sync_transaction(&vote(&[5]), Hash::default(), &identity, &identity);
        assert_eq!(transaction.signatures.len(), 1);
        assert_eq!(parse_vote(&transaction).expect("a vote").voter, identity.pubkey());
    }

    #[test]
    fn a_voter_that_did_not_sign_has_not_voted() {
        let mut transaction = transaction();
        let VersionedMessage::Legacy(message) = &mut transaction.message else {
            panic!("legacy")
        };
        message.instructions[0].accounts[1] = 2;
        assert_eq!(parse_vote(&transaction), None);
    }

    #[test]
    fn indexes_past_the_keys_are_no_vote() {
        for field in 0..3 {
            let mut transaction = transaction();
            let VersionedMessage::Legacy(message) = &mut transaction.message else {
                panic!()
            };
            match field {
                0 => message.instructions[0].program_id_index = 200,
                1 => message.instructions[0].accounts[0] = 200,
                _ => message.instructions[0].accounts.truncate(1),
            }
            assert_eq!(parse_vote(&transaction), None);
        }
    }

    #[test]
    fn what_else_the_vote_program_does_is_no_vote() {
        // Authorize, Withdraw, UpdateValidatorIdentity, UpdateCommission, AuthorizeChecked and an unknown tag.
        for tag in [0u32, 1, 3, 4, 5, 7, 10, 11, 99] {
            let mut transaction = transaction();
            let VersionedMessage::Legacy(message) = &mut transaction.message else {
                panic!()
            };
            message.instructions[0].data = [&tag.to_le_bytes()[..], &[0; 40]].concat();
            assert!(!is_simple_vote(&transaction), "{tag}");
        }
    }

    #[test]
    fn a_second_instruction_leaves_the_lane_of_votes() {
        let mut transaction = transaction();
        let VersionedMessage::Legacy(message) = &mut transaction.message else {
            panic!()
        };
        let again = message.instructions[0].clone();
        message.instructions.push(again);
        assert!(!is_simple_vote(&transaction));
    }
}
