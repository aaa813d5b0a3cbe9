//! Tests with banks made by hand, for cases that no ledger of the vectors contains.

mod activation;
mod behaviour;
mod cheats;
mod collectors;
mod detached;
mod fast_transfer;
mod misc;
mod order;
mod preflight;
mod readers;
mod recent_gates;
mod rules;
mod searches;
mod settings;
mod syscalls;
mod timeline;
mod vote_program;
mod warp;

use super::*;
use crate::genesis::{GenesisConfig, GenesisRules, GenesisValidator, LocalnetGenesis};
use crate::{RootedAccounts, rules::Rules};
use base64::{Engine, prelude::BASE64_STANDARD};
use serde_json::Value;
use solana_account::ReadableAccount;
use solana_instruction::{AccountMeta, Instruction};
use solana_message::{Message, VersionedMessage};
use solana_rent::Rent;
use solana_sdk_ids::{sysvar, vote};
use solana_transaction::versioned::VersionedTransaction;
use solana_transaction_error::TransactionError;
use solana_vote_interface::state::VoteStateV4;
use std::collections::BTreeMap;
use sundog_types::{
    HardForks, Pubkey, Signature, Slot,
    executed::StatusMeta,
    store::{Batch, Space, Store, StoreError, Tenants, Write},
    vote::VoteOnWire,
};

type Pairs = BTreeMap<(Space, Vec<u8>), bytes::Bytes>;

#[derive(Default)]
pub(super) struct Memory(RwLock<Pairs>, Tenants);

impl Store for Memory {
    fn tenants(&self) -> &Tenants {
        &self.1
    }

    fn get(&self, space: Space, key: &[u8]) -> Result<Option<bytes::Bytes>, StoreError> {
        Ok(self.0.read().unwrap().get(&(space, key.to_vec())).cloned())
    }

    fn range(
        &self,
        space: Space,
        from: &[u8],
        to: &[u8],
        limit: usize,
    ) -> Result<Vec<(bytes::Bytes, bytes::Bytes)>, StoreError> {
        let pairs = self.0.read().unwrap();
        let range = pairs.range((space, from.to_vec())..(space, to.to_vec()));
        Ok(range
            .take(limit)
            .map(|((_, key), value)| (key.clone().into(), value.clone()))
            .collect())
    }

    fn range_back(
        &self,
        _: Space,
        _: &[u8],
        _: &[u8],
        _: usize,
    ) -> Result<Vec<(bytes::Bytes, bytes::Bytes)>, StoreError> {
        unreachable!("banks never read backwards")
    }

    fn commit(&self, batch: &Batch, _: bool) -> Result<(), StoreError> {
        let mut pairs = self.0.write().unwrap();
        for write in &batch.writes {
            match write {
                Write::Put(space, key, value) => pairs.insert((*space, key.to_vec()), value.clone()),
                Write::Delete(space, key) => pairs.remove(&(*space, key.to_vec())),
            };
        }
        Ok(())
    }
}

const fn address(number: u8) -> Pubkey {
    Pubkey::new_from_array([number; 32])
}

fn base58(value: &Value) -> [u8; 32] {
    bs58::decode(value.as_str().unwrap())
        .into_vec()
        .unwrap()
        .try_into()
        .unwrap()
}

fn vectors(name: &str) -> Value {
    let folder = std::env::var_os("SUNDOG_VECTORS").map_or_else(
        || std::path::PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../../tests/fixtures/vectors"),
        std::path::PathBuf::from,
    );
    serde_json::from_slice(&std::fs::read(folder.join(name)).unwrap()).unwrap()
}

pub(super) const FAUCET: Pubkey = Pubkey::new_from_array([1; 32]);
pub(super) const NODE: Pubkey = Pubkey::new_from_array([2; 32]);

fn validator(identity: Pubkey, vote: Pubkey) -> GenesisValidator {
    GenesisValidator {
        identity,
        identity_lamports: 500_000_000_000,
        vote,
        vote_authority: vote,
        vote_lamports: 0,
        stake: address(4),
        delegated: 1_000_000_000_000,
    }
}

pub(super) fn localnet(slots_per_epoch: u64) -> LocalnetGenesis {
    let mut genesis = LocalnetGenesis::new(1_700_000_000, FAUCET, vec![validator(NODE, address(3))]);
    genesis.slots_per_epoch = slots_per_epoch;
    genesis.hashes_per_tick = None;
    genesis
}

pub(super) fn start(genesis: &LocalnetGenesis) -> Arc<Bank> {
    let accounts = Arc::new(RootedAccounts::new(Arc::new(Memory::default())));
    Bank::genesis_block(
        &genesis.build(&GenesisRules::new(Rules::V3_1)).expect("a genesis"),
        accounts,
    )
    .expect("it can be run")
}

/// The state of slot 1 before any part has begun the block, for tests of a single part.
pub(super) fn open_state() -> state::BankState {
    let genesis = start(&localnet(128));
    // Only rooted accounts outlive their bank.
    genesis.squash();
    genesis.state.child(1, NODE, genesis.hash(), genesis.last_blockhash())
}

/// These rules, with a made-up BLS key for each validator. Tower BFT never verifies one.
pub(super) fn keyed(rules: Rules, genesis: &LocalnetGenesis) -> GenesisRules {
    let mut rules = GenesisRules::new(rules);
    rules
        .bls_keys
        .extend(genesis.validators.iter().map(|validator| (validator.vote, [7; 48])));
    rules
}

pub(super) fn start_under(rules: &GenesisRules, genesis: &LocalnetGenesis) -> Arc<Bank> {
    let accounts = Arc::new(RootedAccounts::new(Arc::new(Memory::default())));
    Bank::genesis_block(&genesis.build(rules).expect("a genesis"), accounts).expect("it can be run")
}

fn tick_all(bank: &mut Bank, seed: u8) {
    while !bank.is_complete() {
        let mut hash = [seed; 32];
        hash[..8].copy_from_slice(&bank.tick_height().get().to_le_bytes());
        bank.register_tick(&Hash::new_from_array(hash));
    }
}

pub(super) fn finish(mut bank: Bank) -> Arc<Bank> {
    tick_all(&mut bank, 9);
    bank.freeze();
    Arc::new(bank)
}

pub(super) fn next(parent: &Arc<Bank>) -> Bank {
    Bank::child(parent, parent.slot().next(), NODE)
}

/// The first validator's vote for a bank's parent, after votes for all slots before it. Those must be fewer than 31.
fn vote_for_parent(bank: &Bank) -> Instruction {
    VoteOnWire::consecutive(address(3), 0..=bank.parent_slot().get(), bank.parent_hash()).instruction(address(3))
}

pub(super) fn unsigned(instructions: &[Instruction], payer: &Pubkey, blockhash: Hash) -> VersionedTransaction {
    let message = Message::new_with_blockhash(instructions, Some(payer), &blockhash);
    // Signatures are not checked here, but the first one must identify the transaction.
    let hash = message.hash();
    let first = Signature::try_from([hash.as_ref(), hash.as_ref()].concat()).unwrap();
    let mut signatures = vec![Signature::default(); usize::from(message.header.num_required_signatures)];
    signatures[0] = first;
    VersionedTransaction {
        signatures,
        message: VersionedMessage::Legacy(message),
    }
}

/// Executes and commits one transaction; `Err` if it was rejected.
pub(super) fn run(bank: &mut Bank, transaction: VersionedTransaction) -> Result<StatusMeta, TransactionError> {
    let executed = bank.execute(&[transaction]);
    match executed.first_rejected() {
        Some((_, error)) => Err(error),
        None => Ok(bank.commit(executed).remove(0).meta),
    }
}
