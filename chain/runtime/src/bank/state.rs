//! The accounts and stakes of a fork, which every part of a bank reads and writes.

use super::parameters::{Parameters, Position};
use crate::{
    accounts::{RootedAccounts, Stored},
    layers::{Layer, Layers, Origin, Seeded},
    rules::{SlotLimits, SlotTimes},
    stakes::{EpochTerms, Stakes, Terms},
    svm::{Features, Source},
    undo::Base,
};
use serde::{Serialize, de::DeserializeOwned};
use solana_account::{AccountSharedData, ReadableAccount};
use solana_clock::Clock;
use solana_sdk_ids::sysvar;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, OnceLock},
};
use sundog_cheats::detached;
use sundog_types::{Epoch, Hash, Pubkey, Slot, executed::Reward, stakes::EpochStakes};

/// A fork's accounts as of one block, with what follows from them: the supply, the stakes and the feature gates.
pub(super) struct BankState {
    pub(super) position: Position,
    pub(super) parameters: Arc<Parameters>,
    pub(super) features: Arc<Features>,
    pub(super) slot_times: SlotTimes,
    pub(super) limits: SlotLimits,
    pub(super) rooted_accounts: Arc<RootedAccounts>,
    /// The root as of which this bank reads the rooted accounts.
    pub(super) base: Arc<Base>,
    /// The changes of this block. Not shared before the bank is frozen.
    pub(super) changed: Arc<Layer>,
    /// The position of the transaction that is being committed.
    pub(super) committing: Option<u32>,
    /// The changes of the blocks below, down to the root.
    pub(super) below: Arc<Layers>,
    /// The same with this block on top, for child banks. Set when the bank is frozen.
    above: Arc<Layers>,
    pub(super) stakes: Stakes,
    /// The stake accounts that this block has detached, which its cost limit bounds. `None` without cheatcodes.
    pub(super) detached: Option<BTreeSet<Pubkey>>,
    pub(super) epoch_stakes: BTreeMap<u64, Arc<EpochStakes>>,
    /// For the same epochs, what each vote account charged when its stake was fixed. Empty under the 3.1 rules.
    pub(super) epoch_terms: BTreeMap<u64, Arc<EpochTerms>>,
    /// The rewards that this block pays.
    pub(super) paid: Vec<Reward>,
    pub(super) largest_write: LargestWrite,
}

/// The most data in an account that a transaction wrote, in this block and in its parent.
#[derive(Default)]
pub(super) struct LargestWrite {
    pub(super) bytes: usize,
    pub(super) parent_bytes: usize,
}

impl BankState {
    pub(super) fn new(
        position: Position,
        parameters: Arc<Parameters>,
        features: Arc<Features>,
        rooted_accounts: Arc<RootedAccounts>,
    ) -> Self {
        let base = rooted_accounts.undo.base();
        Self::with_base(position, parameters, features, rooted_accounts, base)
    }

    fn with_base(
        position: Position,
        parameters: Arc<Parameters>,
        features: Arc<Features>,
        rooted_accounts: Arc<RootedAccounts>,
        base: Base,
    ) -> Self {
        let slot_times = parameters.slot_times(&features);
        Self {
            limits: slot_times.at(position.slot).limits(&features.active),
            slot_times,
            changed: Arc::new(Layer {
                slot: position.slot,
                ..Layer::default()
            }),
            position,
            parameters,
            features,
            rooted_accounts,
            base: Arc::new(base),
            committing: None,
            below: Arc::default(),
            above: Arc::default(),
            stakes: Stakes::default(),
            detached: None,
            epoch_stakes: BTreeMap::new(),
            epoch_terms: BTreeMap::new(),
            paid: Vec::new(),
            largest_write: LargestWrite::default(),
        }
    }

    /// The state that a block on top of this frozen one starts from.
    pub(super) fn child(&self, slot: u64, leader: Pubkey, parent_hash: Hash, parent_blockhash: Hash) -> Self {
        assert!(
            self.detached.as_ref().is_none_or(BTreeSet::is_empty),
            "a frozen bank has stored its markers"
        );
        let position = Position {
            slot,
            epoch: self.parameters.epoch_schedule.get_epoch(slot),
            parent_slot: self.position.slot,
            parent_hash,
            parent_blockhash,
            block_height: self.position.block_height + 1,
            collector: leader,
            max_tick_height: (slot + 1).saturating_mul(self.parameters.ticks_per_slot),
            lamports_per_signature: self.parameters.next_lamports_per_signature(&self.position),
            signature_count: 0,
            ..self.position
        };
        Self {
            changed: Arc::new(Layer::new(slot, position.block_height, Seeded::new(&parent_hash))),
            below: Arc::clone(&self.above),
            stakes: self.stakes.clone(),
            detached: self.detached.clone(),
            epoch_stakes: self.epoch_stakes.clone(),
            epoch_terms: self.epoch_terms.clone(),
            largest_write: LargestWrite {
                bytes: 0,
                parent_bytes: self.largest_write.bytes,
            },
            ..Self::with_base(
                position,
                self.parameters.clone(),
                self.features.clone(),
                self.rooted_accounts.clone(),
                self.base.child(),
            )
        }
    }

    /// Shares this block's changes with its children.
    pub(super) fn freeze(&mut self) {
        Arc::get_mut(&mut self.changed).expect("it is not shared yet").freeze();
        let mut above = (*self.below).clone();
        above.push(&self.changed);
        self.above = Arc::new(above);
    }

    /// An account as of this bank, with the slot that last wrote it. Includes accounts without lamports.
    pub(super) fn lookup(&self, key: &Pubkey) -> Option<Stored> {
        self.changed.get(key).or_else(|| self.lookup_before(key))
    }

    /// The same as of the parent.
    pub(super) fn lookup_before(&self, key: &Pubkey) -> Option<Stored> {
        self.below
            .get(key)
            .or_else(|| self.rooted_accounts.get_as_of(&self.base, key))
    }

    pub(super) fn account(&self, key: &Pubkey) -> Option<AccountSharedData> {
        self.lookup(key)
            .map(|(account, _)| account)
            .filter(|account| account.lamports() > 0)
    }

    pub(super) fn balance(&self, key: &Pubkey) -> u64 {
        self.account(key).map_or(0, |account| account.lamports())
    }

    pub(super) fn rent_minimum(&self, length: usize) -> u64 {
        self.parameters.rent.minimum_balance(length)
    }

    /// Stores an account in this block.
    pub(super) fn store(&mut self, key: Pubkey, account: AccountSharedData) {
        self.replace(key, account, OnceLock::new());
    }

    /// Like [`Self::store`]. `before` is the account's previous state if that is known, which saves a lookup at the freeze.
    pub(super) fn replace(
        &mut self,
        key: Pubkey,
        account: AccountSharedData,
        before: OnceLock<Option<AccountSharedData>>,
    ) {
        if detached::is_staking_program(account.owner()) && self.is_detached(&key) {
            self.stakes.follow(&key, &AccountSharedData::default());
        } else {
            self.stakes.follow(&key, &account);
        }
        self.put(key, account, before);
    }

    /// Like [`Self::store`], for an account that is not, and was not, a stake or vote account. `before` is its state
    /// before this block, and is used only if this is the block's first write to it.
    pub(super) fn put(&mut self, key: Pubkey, account: AccountSharedData, before: OnceLock<Option<AccountSharedData>>) {
        let own = Arc::get_mut(&mut self.changed).expect("a layer is shared only once its bank is frozen");
        match own.accounts.insert_full(key, account) {
            (_, None) => own.origins.push(Origin {
                before,
                writer: self.committing,
            }),
            (index, Some(_)) => own.origins[index].writer = self.committing,
        }
    }

    /// Stores an account whose change of balance is minted or burnt.
    pub(super) fn store_minted(&mut self, key: Pubkey, account: impl Into<AccountSharedData>) {
        let account = account.into();
        self.position.capitalization = self.position.capitalization - self.balance(&key) + account.lamports();
        self.store(key, account);
    }

    /// Deletes an account, if it exists, and burns its lamports.
    pub(super) fn destroy(&mut self, key: Pubkey) {
        if self.balance(&key) > 0 {
            self.store_minted(key, AccountSharedData::default());
        }
    }

    /// Whether a cheat has made consensus ignore the vote or stake account at this address.
    pub(super) fn is_detached(&self, address: &Pubkey) -> bool {
        let Some(in_this_block) = &self.detached else {
            return false;
        };
        in_this_block.contains(address) || detached::is_detached(&|key| self.account(key), address)
    }

    /// The value of a sysvar, or its default if there is none.
    pub(super) fn sysvar<T: DeserializeOwned + Default>(&self, key: &Pubkey) -> T {
        self.account(key)
            .and_then(|account| bincode::deserialize(account.data()).ok())
            .unwrap_or_default()
    }

    pub(super) fn clock(&self) -> Clock {
        let account = self.account(&sysvar::clock::ID).expect("every bank has a clock");
        bincode::deserialize(account.data()).expect("every bank has a clock")
    }

    pub(super) fn epoch_of(&self, slot: Slot) -> Epoch {
        Epoch::new(self.parameters.epoch_schedule.get_epoch(slot.get()))
    }

    /// The stakes in effect now are those that the next epoch will count with.
    pub(super) fn effective_stakes(&self) -> &Arc<EpochStakes> {
        let next = self.epoch_stakes.get(&(self.position.epoch + 1));
        next.unwrap_or_else(|| &self.epoch_stakes[&self.position.epoch])
    }

    /// The terms that a vote account had when an epoch's stakes were fixed.
    pub(super) fn terms(&self, epoch: u64, vote_account: &Pubkey) -> Option<&Terms> {
        self.epoch_terms.get(&epoch)?.get(vote_account)
    }
}

impl Source for BankState {
    fn account(&self, key: &Pubkey) -> Option<(AccountSharedData, u64)> {
        self.lookup(key).filter(|(account, _)| account.lamports() > 0)
    }

    fn epoch_stake(&self, vote_account: Option<&Pubkey>) -> u64 {
        let stakes = self.effective_stakes();
        vote_account.map_or_else(|| stakes.total(), |key| stakes.of_vote_account(key))
    }

    fn has_expired(&self) -> bool {
        self.rooted_accounts.has_expired(&self.base)
    }
}

/// Account data that holds a value, padded to at least `length` bytes.
pub(super) fn encode(value: &impl Serialize, length: usize) -> Vec<u8> {
    let mut data = bincode::serialize(value).expect("plain values always encode");
    data.resize(length.max(data.len()), 0);
    data
}
