//! Read access to a bank.

use super::{Bank, Fees};
use crate::{
    accounts::RootedAccounts,
    blockhash_queue::PROCESSING_AGE_MAX,
    genesis::Inflation,
    lattice::Lattice,
    rules::{Rules, SlotTime, activation, gates},
    stakes::VoteAccount,
    status_cache::Status,
};
use solana_account::{AccountSharedData, ReadableAccount};
use solana_epoch_schedule::EpochSchedule;
use solana_rent::Rent;
use solana_transaction_error::TransactionError;
use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::Ordering},
};
use sundog_types::{Epoch, Hash, Pubkey, Signature, Slot, TickHeight, executed::Reward, stakes::EpochStakes};

/// What a bank tells without looking anything up.
impl Bank {
    /// Its slot.
    #[must_use]
    pub fn slot(&self) -> Slot {
        Slot::new(self.position.slot)
    }

    /// The slot of the parent. For slot 0, the slot itself.
    #[must_use]
    pub fn parent_slot(&self) -> Slot {
        Slot::new(self.position.parent_slot)
    }

    /// Its epoch.
    #[must_use]
    pub fn epoch(&self) -> Epoch {
        Epoch::new(self.position.epoch)
    }

    /// The number of blocks below it.
    #[must_use]
    pub fn block_height(&self) -> u64 {
        self.position.block_height
    }

    /// The identity of the node that leads its slot.
    #[must_use]
    pub fn leader(&self) -> Pubkey {
        self.position.collector
    }

    /// Whether the bank is complete and has a hash.
    #[must_use]
    pub fn is_frozen(&self) -> bool {
        self.hash.is_some()
    }

    /// Its hash.
    ///
    /// # Panics
    /// If it is not frozen.
    #[must_use]
    pub fn hash(&self) -> Hash {
        self.hash.expect("only a frozen bank has a hash")
    }

    /// The bank hash of the parent. Zeros for slot 0.
    #[must_use]
    pub fn parent_hash(&self) -> Hash {
        self.position.parent_hash
    }

    /// The hash of the parent's last tick. For slot 0, the genesis hash.
    #[must_use]
    pub fn parent_blockhash(&self) -> Hash {
        self.position.parent_blockhash
    }

    /// The hash of the newest block's last tick.
    #[must_use]
    pub fn last_blockhash(&self) -> Hash {
        self.queue.last()
    }

    /// The number of ticks since genesis.
    #[must_use]
    pub fn tick_height(&self) -> TickHeight {
        TickHeight::new(self.position.tick_height)
    }

    /// The tick height at which this block is complete.
    #[must_use]
    pub fn max_tick_height(&self) -> TickHeight {
        TickHeight::new(self.position.max_tick_height)
    }

    /// Whether the block has all its ticks.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.position.tick_height >= self.position.max_tick_height
    }

    /// Whether this bank's accounts are in the rooted accounts.
    #[must_use]
    pub fn is_rooted(&self) -> bool {
        self.rooted.load(Ordering::Acquire)
    }

    /// The rooted accounts, which all forks share.
    #[must_use]
    pub fn rooted_accounts(&self) -> &Arc<RootedAccounts> {
        &self.rooted_accounts
    }

    /// The total supply, in lamports.
    #[must_use]
    pub fn capitalization(&self) -> u64 {
        self.position.capitalization
    }

    /// The number of transactions on this fork since genesis.
    #[must_use]
    pub fn transaction_count(&self) -> u64 {
        self.position.transaction_count
    }

    /// The number of signatures in this block.
    #[must_use]
    pub fn signature_count(&self) -> u64 {
        self.position.signature_count
    }

    /// Fees of this block.
    #[must_use]
    pub fn fees(&self) -> Fees {
        self.fees
    }

    /// The lamports per signature registered with this block's blockhash.
    #[must_use]
    pub fn lamports_per_signature(&self) -> u64 {
        self.position.lamports_per_signature
    }

    /// Compute units that the transactions of this block have cost.
    #[must_use]
    pub fn cost(&self) -> u64 {
        self.room.units
    }

    /// Why the block is invalid, if its transactions together exceed a limit.
    #[must_use]
    pub fn overfull(&self) -> Option<&TransactionError> {
        self.overfull.as_ref()
    }

    /// The rewards paid in this block, its leader's fees included.
    #[must_use]
    pub fn rewards(&self) -> &[Reward] {
        &self.paid
    }

    /// Whether rewards are still to be distributed. Until they are, the stake program refuses changes.
    #[must_use]
    pub fn rewards_pending(&self) -> bool {
        self.rewards.is_some()
    }

    /// The parameters of inflation in force.
    #[must_use]
    pub fn inflation(&self) -> &Inflation {
        &self.parameters.inflation
    }

    /// The lattice hash over all accounts as of the last freeze.
    #[must_use]
    pub fn lattice(&self) -> &Lattice {
        &self.lattice
    }

    /// The stakes used for its epoch.
    ///
    /// # Panics
    /// Never, since they are fixed an epoch ahead.
    #[must_use]
    pub fn current_epoch_stakes(&self) -> Arc<EpochStakes> {
        Arc::clone(&self.epoch_stakes[&self.position.epoch])
    }

    /// Every vote account, by address.
    #[must_use]
    pub fn vote_accounts(&self) -> Vec<VoteAccount> {
        self.stakes.vote_accounts()
    }

    /// The rent parameters.
    #[must_use]
    pub fn rent(&self) -> &Rent {
        &self.parameters.rent
    }

    /// Which slots make up which epoch.
    #[must_use]
    pub fn epoch_schedule(&self) -> &EpochSchedule {
        &self.parameters.epoch_schedule
    }

    /// Ticks in a slot.
    #[must_use]
    pub fn ticks_per_slot(&self) -> u64 {
        self.parameters.ticks_per_slot
    }

    /// Hashes between two ticks, or `None` if time passes by sleeping.
    #[must_use]
    pub fn hashes_per_tick(&self) -> Option<u64> {
        self.slot_time(self.slot()).hashes_per_tick
    }

    /// Length of a slot, in nanoseconds.
    #[must_use]
    pub fn nanoseconds_per_slot(&self) -> u64 {
        u64::try_from(self.slot_time(self.slot()).duration.as_nanos()).unwrap_or(u64::MAX)
    }

    /// How fast the chain runs at a slot. The result is final up to the epoch after this bank's.
    #[must_use]
    pub fn slot_time(&self, slot: Slot) -> SlotTime {
        self.slot_times.at(slot.get())
    }

    /// The most data shreds that its block may have.
    #[must_use]
    pub fn data_shreds_max(&self) -> u64 {
        self.limits.data_shreds
    }

    /// The rules of its chain.
    #[must_use]
    pub fn rules(&self) -> Rules {
        self.features.rules
    }

    /// Whether a block's first FEC set must chain to its parent's block id (SIMD-0340).
    #[must_use]
    pub fn validates_chained_block_id(&self) -> bool {
        self.features.has(&gates::validate_chained_block_id::ID)
    }

    /// The id that votes name its block by, once the node has set it. Under Tower BFT that is the Merkle root of the
    /// last FEC set. The first block has none.
    #[must_use]
    pub fn block_id(&self) -> Option<Hash> {
        self.block_id.get().copied()
    }

    /// Notes the block id, so that snapshots carry it. Later calls have no effect.
    pub fn set_block_id(&self, block_id: Hash) {
        self.block_id.get_or_init(|| block_id);
    }

    /// The genesis hash, which identifies the chain.
    #[must_use]
    pub fn genesis_hash(&self) -> Hash {
        self.parameters.genesis_hash
    }
}

impl Bank {
    /// An account, if it exists.
    #[must_use]
    pub fn account(&self, key: &Pubkey) -> Option<AccountSharedData> {
        self.lookup(key).map(|(account, _)| account).filter(|account| account.lamports() > 0)
    }

    /// The lamports of an account, or 0 if it does not exist.
    #[must_use]
    pub fn balance(&self, key: &Pubkey) -> u64 {
        self.account(key).map_or(0, |account| account.lamports())
    }

    /// The accounts that this block wrote, in the order of their first writes. Those without lamports were deleted.
    pub fn changed_accounts(&self) -> impl Iterator<Item = (&Pubkey, &AccountSharedData)> {
        self.changed.accounts.iter()
    }

    /// Calls `visit` for every account, by address, until it returns `false`.
    pub fn visit(&self, visit: &mut dyn FnMut(&Pubkey, &AccountSharedData) -> bool) {
        crate::accounts::expect_store(
            self.rooted_accounts.scan(self.since_root(), &mut |key, (account, _)| visit(&key, &account)),
        );
    }

    /// Like [`Self::visit`], for the accounts that a program owns.
    pub fn visit_owned(&self, owner: &Pubkey, visit: &mut dyn FnMut(&Pubkey, &AccountSharedData) -> bool) {
        let mut if_owned = |key: &Pubkey, account: &AccountSharedData| account.owner() != owner || visit(key, account);
        // In this order, so that nothing is missed if the root moves in between.
        let changed = self.since_root().into_iter().filter(|(_, (account, _))| account.owner() == owner);
        let rooted = self.rooted_accounts.owners().accounts_of(owner);
        let Some(mut keys) = rooted else { return self.visit(&mut if_owned) };
        keys.extend(changed.map(|(key, _)| key));
        let _all = keys.iter().all(|key| self.account(key).is_none_or(|account| if_owned(key, &account)));
    }

    /// At most `limit` accounts for which `wanted` returns true, by address. Reads every account.
    pub fn scan(
        &self,
        limit: usize,
        wanted: &dyn Fn(&Pubkey, &AccountSharedData) -> bool,
    ) -> Vec<(Pubkey, AccountSharedData)> {
        let mut found = BTreeMap::new();
        self.visit(&mut |key, account| {
            if wanted(key, account) {
                found.insert(*key, account.clone());
                if found.len() > limit {
                    found.pop_last();
                }
            }
            true
        });
        found.into_iter().collect()
    }

    /// Whether a transaction with this blockhash could land in the next block.
    #[must_use]
    pub fn is_blockhash_valid(&self, hash: &Hash) -> bool {
        self.is_recent(hash) || self.remembered_age(hash).is_some_and(|age| age <= self.blockhash_age_max())
    }

    pub(super) fn is_recent(&self, hash: &Hash) -> bool {
        self.queue.age(hash).is_some_and(|age| age <= PROCESSING_AGE_MAX)
    }

    /// The last block height at which a transaction with this blockhash can land.
    #[must_use]
    pub fn last_valid_block_height(&self, hash: &Hash) -> Option<u64> {
        let age = self.queue.age(hash).or_else(|| self.remembered_age(hash))?;
        (self.position.block_height + self.blockhash_age_max()).checked_sub(age)
    }

    /// The slot and outcome of a transaction in one of this fork's recent blocks.
    #[must_use]
    pub fn signature_status(&self, signature: &Signature) -> Option<(u64, Status)> {
        self.own_statuses.status(signature).or_else(|| self.statuses.status(signature))
    }

    /// The minimum balance of an account with `length` bytes of data.
    #[must_use]
    pub fn rent_minimum(&self, length: usize) -> u64 {
        self.parameters.rent.minimum_balance(length)
    }

    /// The least stake that may be delegated, in lamports.
    #[must_use]
    pub fn stake_minimum_delegation(&self) -> u64 {
        let gate = match self.features.rules {
            Rules::V3_1 => gates::stake_raise_minimum_delegation_to_1_sol::ID,
            Rules::V4_4 => gates::upgrade_bpf_stake_program_to_v5::ID,
        };
        if self.features.has(&gate) { 1_000_000_000 } else { 1 }
    }

    /// The key that may vote for a vote account in this bank's epoch.
    #[must_use]
    pub fn authorized_voter(&self, vote_account: &Pubkey) -> Option<Pubkey> {
        self.stakes.votes.get(vote_account)?.authorized_voters.get_authorized_voter(self.position.epoch)
    }

    /// The slot in which a feature gate became active, or `None` if it is not active.
    #[must_use]
    pub fn feature_activation(&self, gate: &Pubkey) -> Option<u64> {
        self.account(gate).as_ref().and_then(activation)
    }
}
