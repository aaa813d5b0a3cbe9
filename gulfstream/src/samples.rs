//! Transactions for tests.

use crate::{DropReason, VerifiedTransaction, check_packets};
use bytes::Bytes;
use solana_keypair::Keypair;
use solana_message::{Message, MessageHeader, VersionedMessage, compiled_instruction::CompiledInstruction, v1};
use solana_signer::Signer as _;
use solana_transaction::versioned::VersionedTransaction;
use sundog_types::transaction::encode_transaction;
use sundog_types::vote::{VoteOnWire, tower_sync_transaction};
use sundog_types::{Hash, Pubkey, Signature, sign::Verifier};

/// Checks one packet.
pub(crate) fn check(packet: &[u8]) -> Result<VerifiedTransaction, DropReason> {
    check_packets(&[Bytes::copy_from_slice(packet)], &Verifier::without_memory()).remove(0)
}

/// The fields in which transfers may differ.
#[derive(Clone, Copy)]
pub(crate) struct Sample {
    pub(crate) lamports: u64,
    pub(crate) unit_limit: Option<u32>,
    pub(crate) unit_price: u64,
}

impl Default for Sample {
    fn default() -> Self {
        Self {
            lamports: 1,
            unit_limit: Some(1_000_000),
            unit_price: 0,
        }
    }
}

fn keypair(number: u8) -> Keypair {
    Keypair::new_from_array([number; 32])
}

fn message(payer: Pubkey, sample: Sample) -> Message {
    let instruction = |program_id_index, accounts: &[u8], data: Vec<u8>| CompiledInstruction {
        program_id_index,
        accounts: accounts.to_vec(),
        data,
    };
    let transfer = [&2u32.to_le_bytes()[..], &sample.lamports.to_le_bytes()].concat();
    let mut instructions = vec![instruction(2, &[0, 1], transfer)];
    if let Some(limit) = sample.unit_limit {
        instructions.push(instruction(3, &[], [&[2][..], &limit.to_le_bytes()].concat()));
        instructions.push(instruction(
            3,
            &[],
            [&[3][..], &sample.unit_price.to_le_bytes()].concat(),
        ));
    }
    Message {
        header: MessageHeader {
            num_required_signatures: 1,
            num_readonly_signed_accounts: 0,
            num_readonly_unsigned_accounts: 2,
        },
        account_keys: vec![
            payer,
            Pubkey::from([9; 32]),
            solana_sdk_ids::system_program::ID,
            solana_sdk_ids::compute_budget::ID,
        ],
        recent_blockhash: Hash::default(),
        instructions,
    }
}

/// A signed transfer.
pub(crate) fn transfer(sample: Sample) -> Bytes {
    let payer = keypair(7);
    let message = VersionedMessage::Legacy(message(payer.pubkey(), sample));
    let signatures = vec![payer.sign_message(&message.serialize())];
    encode_transaction(&VersionedTransaction { signatures, message }).into()
}

/// A signed version 1 transfer with this config, padded to `bytes`.
pub(crate) fn version_1(config: v1::TransactionConfig, bytes: usize) -> Bytes {
    let payer = keypair(7);
    let Message {
        header,
        account_keys,
        recent_blockhash,
        instructions,
    } = message(payer.pubkey(), Sample::default());
    let mut message = v1::Message {
        header,
        config,
        lifetime_specifier: recent_blockhash,
        account_keys,
        instructions,
    };
    let padding = bytes - (1 + message.size() + 64);
    message.instructions[0].data.extend(vec![0; padding]);
    let message = VersionedMessage::V1(message);
    let signatures = vec![payer.sign_message(&message.serialize())];
    encode_transaction(&VersionedTransaction { signatures, message }).into()
}

/// A transfer with a number in place of its signature.
pub(crate) fn unsigned(number: u64, unit_price: u64) -> VerifiedTransaction {
    let sample = Sample {
        unit_price,
        ..Sample::default()
    };
    let message = VersionedMessage::Legacy(message(Pubkey::from([7; 32]), sample));
    VerifiedTransaction::unchecked(&VersionedTransaction {
        signatures: vec![signature(number)],
        message,
    })
}

fn signature(number: u64) -> Signature {
    let mut bytes = [0; 64];
    bytes[..8].copy_from_slice(&number.to_le_bytes());
    Signature::from(bytes)
}

/// A signed vote for one slot.
pub(crate) fn vote(voter: u8, slot: u64) -> Bytes {
    let key = keypair(100 + voter);
    encode_transaction(&tower_sync_transaction(&vote_for(slot), Hash::default(), &key, &key)).into()
}

/// A signed withdrawal from a vote account: a single vote program instruction that is not a vote.
pub(crate) fn withdrawal() -> Bytes {
    let key = keypair(100);
    let mut withdrawal = tower_sync_transaction(&vote_for(1), Hash::default(), &key, &key);
    if let VersionedMessage::Legacy(message) = &mut withdrawal.message {
        message.instructions[0].data = [&3u32.to_le_bytes()[..], &9u64.to_le_bytes()].concat();
    }
    withdrawal.signatures = vec![key.sign_message(&withdrawal.message.serialize())];
    encode_transaction(&withdrawal).into()
}

/// A vote with a number in place of its payer and signature.
pub(crate) fn unsigned_vote(voter: u64, slot: u64) -> VerifiedTransaction {
    let key = keypair(1);
    let mut vote = tower_sync_transaction(&vote_for(slot), Hash::default(), &key, &key);
    vote.signatures = vec![signature(voter)];
    if let VersionedMessage::Legacy(message) = &mut vote.message {
        let mut payer = [0; 32];
        payer[..8].copy_from_slice(&voter.to_be_bytes());
        message.account_keys[0] = Pubkey::from(payer);
    }
    VerifiedTransaction::unchecked(&vote)
}

fn vote_for(slot: u64) -> VoteOnWire {
    VoteOnWire {
        vote_account: Pubkey::from([8; 32]),
        slots: vec![(slot, 1)],
        root: None,
        hash: Hash::default(),
        block_id: Hash::default(),
        timestamp: None,
        switch: false,
    }
}
