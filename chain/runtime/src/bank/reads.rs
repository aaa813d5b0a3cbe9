//! Read access to a bank.

use super::{
    Bank, Fees, admission,
    alpenglow::markers,
    cheats::{CheatState, Protected},
    epoch_rewards::reward_points,
    gates::shred_gates,
    sysvars::Sysvar as _,
};
use crate::{
    accounts::RootedAccounts,
    genesis::Inflation,
    inflation::InflationRate,
    lattice::Lattice,
    rules::{Rules, SlotTime, gates},
    stakes::VoteAccount,
    status_cache::Status,
    svm::{Source as _, cost},
    undo::Expired,
};
use solana_account::AccountSharedData;
use solana_clock::Clock;
use solana_epoch_schedule::EpochSchedule;
use solana_rent::Rent;
use solana_slot_history::{Check, SlotHistory};
use solana_transaction::versioned::VersionedTransaction;
use solana_transaction_error::TransactionError;
use std::sync::{Arc, atomic::Ordering};
use sundog_cheats::State;
use sundog_types::{
    ConsensusKind, Epoch, Hash, LAMPORTS_PER_SOL, Pubkey, Signature, Slot, TickHeight, alpenglow::Ranks, cost::Cost,
    executed::Reward, shred::Gates, stakes::EpochStakes,
};

impl Bank {
    /// Reads accounts of this bank, or simulates on it, where the root may move meanwhile.
    ///
    /// A bank keeps its state while the root passes it or leaves its fork, up to [`crate::UNDO_BYTES_MAX`] of changes.
    /// Beyond that, or once a successor of its node writes to the store, it has expired: lookups miss accounts and scans
    /// end early. So a reader outside the node's own work must use nothing that did not come out of this function.
    ///
    /// # Errors
    /// If the bank has expired by the time that `read` returns.
    pub fn read<T>(&self, read: impl FnOnce(&Self) -> T) -> Result<T, Expired> {
        let result = read(self);
        if self.state.has_expired() {
            Err(Expired)
        } else {
            Ok(result)
        }
    }

    /// The rooted accounts, which all forks share.
    #[must_use]
    pub fn rooted_accounts(&self) -> &Arc<RootedAccounts> {
        &self.state.rooted_accounts
    }

    /// The fees of this block.
    #[must_use]
    pub fn fees(&self) -> Fees {
        self.fees
    }

    /// The lamports per signature registered with this block's blockhash.
    #[must_use]
    pub fn lamports_per_signature(&self) -> u64 {
        self.state.position.lamports_per_signature
    }

    /// The most that a transaction can cost of a block.
    ///
    /// # Errors
    /// If it is malformed.
    pub fn cost_before(&self, transaction: &VersionedTransaction) -> Result<Cost, TransactionError> {
        Ok(cost::before(&self.sanitize(transaction)?, &self.state.features))
    }

    /// The shred version that the votes and the block of a slot have, which later restarts do not change.
    #[must_use]
    pub fn shred_version_at(&self, of: Slot) -> u16 {
        markers::shred_version_at(&self.state, of)
    }

    /// Its slot.
    #[must_use]
    pub fn slot(&self) -> Slot {
        Slot::new(self.state.position.slot)
    }

    /// The slot of the parent. For slot 0, the slot itself.
    #[must_use]
    pub fn parent_slot(&self) -> Slot {
        Slot::new(self.state.position.parent_slot)
    }

    /// Its epoch.
    #[must_use]
    pub fn epoch(&self) -> Epoch {
        Epoch::new(self.state.position.epoch)
    }

    /// The number of blocks below it.
    #[must_use]
    pub fn block_height(&self) -> u64 {
        self.state.position.block_height
    }

    /// The identity of the node that leads its slot.
    #[must_use]
    pub fn leader(&self) -> Pubkey {
        self.state.position.collector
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
        self.state.position.parent_hash
    }

    /// The hash of the parent's last tick. For slot 0, the genesis hash.
    #[must_use]
    pub fn parent_blockhash(&self) -> Hash {
        self.state.position.parent_blockhash
    }

    /// The hash of the newest block's last tick.
    #[must_use]
    pub fn last_blockhash(&self) -> Hash {
        self.recent.queue().last()
    }

    /// The number of ticks since genesis.
    #[must_use]
    pub fn tick_height(&self) -> TickHeight {
        TickHeight::new(self.state.position.tick_height)
    }

    /// The tick height at which this block is complete.
    #[must_use]
    pub fn max_tick_height(&self) -> TickHeight {
        TickHeight::new(self.state.position.max_tick_height)
    }

    /// Whether the block has all its ticks.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.state.position.tick_height >= self.state.position.max_tick_height
    }

    /// Whether this bank's accounts are in the rooted accounts.
    #[must_use]
    pub fn is_rooted(&self) -> bool {
        self.rooted.load(Ordering::Acquire)
    }

    /// The total supply, in lamports.
    #[must_use]
    pub fn capitalization(&self) -> u64 {
        self.state.position.capitalization
    }

    /// The number of transactions on this fork since genesis.
    #[must_use]
    pub fn transaction_count(&self) -> u64 {
        self.state.position.transaction_count
    }

    /// The number of signatures in this block.
    #[must_use]
    pub fn signature_count(&self) -> u64 {
        self.state.position.signature_count
    }

    /// Why the block is invalid, if its transactions together exceed a limit.
    #[must_use]
    pub fn overfull(&self) -> Option<&TransactionError> {
        self.cost_tracker.exceeded.as_ref()
    }

    /// The rewards paid in this block, its leader's fees included.
    #[must_use]
    pub fn rewards(&self) -> &[Reward] {
        &self.state.paid
    }

    /// Whether rewards are still to be distributed. Until they are, the stake program refuses changes.
    #[must_use]
    pub fn rewards_pending(&self) -> bool {
        self.rewards.pending().is_some()
    }

    /// The parameters of inflation in force.
    #[must_use]
    pub fn inflation(&self) -> &Inflation {
        &self.state.parameters.inflation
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
        Arc::clone(&self.state.epoch_stakes[&self.state.position.epoch])
    }

    /// Every vote account, by address.
    #[must_use]
    pub fn vote_accounts(&self) -> Vec<VoteAccount> {
        self.state.stakes.vote_accounts()
    }

    /// The rent parameters.
    #[must_use]
    pub fn rent(&self) -> &Rent {
        &self.state.parameters.rent
    }

    /// Which slots make up which epoch.
    #[must_use]
    pub fn epoch_schedule(&self) -> &EpochSchedule {
        &self.state.parameters.epoch_schedule
    }

    /// Ticks in a slot.
    #[must_use]
    pub fn ticks_per_slot(&self) -> u64 {
        self.state.parameters.ticks_per_slot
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
        self.state.slot_times.at(slot.get())
    }

    /// The slot time once every feature gate that is active or pending has taken effect.
    #[must_use]
    pub fn final_slot_time(&self) -> SlotTime {
        super::gates::final_slot_time(&self.state)
    }

    /// The most data shreds that its block may have.
    #[must_use]
    pub fn data_shreds_max(&self) -> u64 {
        self.state.limits.data_shreds
    }

    /// The chain's consensus protocol.
    #[must_use]
    pub fn consensus(&self) -> ConsensusKind {
        self.consensus.kind()
    }

    /// The rules of its chain.
    #[must_use]
    pub fn rules(&self) -> Rules {
        self.state.features.rules
    }

    /// Whether a block's first FEC set must chain to its parent's block id (SIMD-0340). Under Alpenglow, the block's
    /// header names its parent instead, and a leader that starts from a snapshot lacks the root to chain to.
    #[must_use]
    pub fn validates_chained_block_id(&self) -> bool {
        self.state.features.has(&gates::validate_chained_block_id::ID) && !self.consensus().has_block_markers()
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
        self.state.parameters.genesis_hash
    }

    /// An account, if it exists.
    #[must_use]
    pub fn account(&self, key: &Pubkey) -> Option<AccountSharedData> {
        self.state.account(key)
    }

    /// The lamports of an account, or 0 if it does not exist.
    #[must_use]
    pub fn balance(&self, key: &Pubkey) -> u64 {
        self.state.balance(key)
    }

    /// The accounts that this block wrote, in the order of their first writes. Those without lamports were deleted.
    pub fn changed_accounts(&self) -> impl Iterator<Item = (&Pubkey, &AccountSharedData)> {
        self.state.changed.accounts.iter()
    }

    /// Whether a transaction with this blockhash could land in the next block.
    #[must_use]
    pub fn is_blockhash_valid(&self, hash: &Hash) -> bool {
        self.recent.is_valid(hash)
    }

    /// The last block height at which a transaction with this blockhash can land.
    #[must_use]
    pub fn last_valid_block_height(&self, hash: &Hash) -> Option<u64> {
        let age = self.recent.age(hash)?;
        (self.state.position.block_height + self.blockhash_age_max()).checked_sub(age)
    }

    /// The slot and outcome of a transaction in one of this fork's recent blocks.
    #[must_use]
    pub fn signature_status(&self, signature: &Signature) -> Option<(u64, Status)> {
        self.recent.status(signature)
    }

    /// The minimum balance of an account with `length` bytes of data.
    #[must_use]
    pub fn rent_minimum(&self, length: usize) -> u64 {
        self.state.rent_minimum(length)
    }

    /// The least stake that may be delegated, in lamports.
    #[must_use]
    pub fn stake_minimum_delegation(&self) -> u64 {
        let gate = match self.state.features.rules {
            Rules::V3_1 => gates::stake_raise_minimum_delegation_to_1_sol::ID,
            Rules::V4_4 => gates::upgrade_bpf_stake_program_to_v5::ID,
        };
        if self.state.features.has(&gate) {
            LAMPORTS_PER_SOL
        } else {
            1
        }
    }

    /// The key that may vote for a vote account in this bank's epoch.
    #[must_use]
    pub fn authorized_voter(&self, vote_account: &Pubkey) -> Option<Pubkey> {
        self.state
            .stakes
            .votes
            .get(vote_account)?
            .authorized_voters
            .get_authorized_voter(self.state.position.epoch)
    }

    /// The identity that a vote account names now. The epochs that are already fixed may name an earlier one.
    #[must_use]
    pub fn validator_identity(&self, vote_account: &Pubkey) -> Option<Pubkey> {
        Some(self.state.stakes.votes.get(vote_account)?.node_pubkey)
    }

    /// Why stake that is delegated to a vote account would not count if an epoch's stakes were fixed now.
    #[must_use]
    pub fn exclusion(&self, vote_account: &Pubkey) -> Option<admission::Exclusion> {
        admission::exclusion(&self.state, vote_account)
    }

    /// The bank of the block below, until this one is the root.
    ///
    /// # Panics
    /// Never, since no thread panics while it holds the lock.
    #[must_use]
    pub fn parent(&self) -> Option<Arc<Self>> {
        self.parent.read().expect("no panic while the parent is locked").clone()
    }

    /// The clock as of this bank.
    ///
    /// # Panics
    /// Never, since every bank writes its clock when it is created.
    #[must_use]
    pub fn clock(&self) -> Clock {
        self.state.clock()
    }

    /// The recent ancestors and their bank hashes, newest first.
    #[must_use]
    pub fn slot_hashes(&self) -> Vec<(u64, Hash)> {
        bincode::deserialize(&self.cheats.clock.ledger_slot_hashes(&self.state)).unwrap_or_default()
    }

    /// The slots of this fork that SlotHistory remembers, newest first. A frozen bank is among them.
    pub fn slot_history(&self) -> impl Iterator<Item = Slot> + use<> {
        let history = SlotHistory::load(&self.state);
        let slots = (history.oldest()..history.next_slot).rev();
        slots
            .filter(move |slot| history.check(*slot) == Check::Found)
            .map(Slot::new)
    }

    /// The stakes used for an epoch, if they are fixed and still kept.
    #[must_use]
    pub fn epoch_stakes(&self, epoch: Epoch) -> Option<Arc<EpochStakes>> {
        self.state.epoch_stakes.get(&epoch.get()).cloned()
    }

    /// Whether state sync can rebuild this bank from its accounts. It cannot while an earlier commission or fee
    /// collector of a vote account still applies, because no account holds those.
    #[must_use]
    pub fn can_be_rebuilt(&self) -> bool {
        admission::has_present_terms(&self.state)
    }

    /// The rates of inflation in this epoch.
    #[must_use]
    pub fn inflation_rate(&self) -> InflationRate {
        reward_points::inflation_rate(&self.state)
    }

    /// The inflation commission that a vote account has now, in basis points.
    #[must_use]
    pub fn commission_in_bps(&self, vote_account: &Pubkey) -> Option<u16> {
        self.state
            .stakes
            .votes
            .get(vote_account)
            .map(|vote| vote.inflation_rewards_commission_bps)
    }

    /// The feature gates that apply to an epoch's shreds. The result is final up to the epoch after this bank's; a
    /// descendant may activate more for later ones.
    #[must_use]
    pub fn shred_gates(&self, epoch: Epoch) -> Gates {
        shred_gates(&self.state, epoch)
    }

    /// Whether leaders end their blocks early while transactions await finality.
    #[must_use]
    pub fn is_instant(&self) -> bool {
        self.state.parameters.settings.instant
    }

    /// For how many blocks a blockhash is valid.
    #[must_use]
    pub fn blockhash_age_max(&self) -> u64 {
        self.recent.age_max()
    }

    /// The key that may cheat on this chain, if its genesis names one.
    #[must_use]
    pub const fn cheat_authority(&self) -> Option<Pubkey> {
        self.cheats.authority
    }

    /// What cheats have done to this fork, apart from its accounts.
    #[must_use]
    pub const fn cheats(&self) -> &CheatState {
        &self.cheats
    }

    /// This bank as the state that [`sundog_cheats::plan`] reads.
    #[must_use]
    pub fn cheat_state(&self) -> impl State {
        self.cheats.view(&self.state, self.protected())
    }

    pub(super) fn protected(&self) -> Protected {
        Protected {
            accounts: self.consensus.reserved_accounts(),
            has_pending_rewards: self.rewards_pending(),
        }
    }

    /// The validators that may vote in an epoch, if its stakes are fixed and still kept.
    #[must_use]
    pub fn ranks(&self, epoch: Epoch) -> Option<Arc<Ranks>> {
        self.ranks.get(&self.state, epoch)
    }

    /// The validators that may vote on a slot.
    #[must_use]
    pub fn ranks_at(&self, slot: Slot) -> Option<Arc<Ranks>> {
        self.ranks(self.state.epoch_of(slot))
    }

    /// The BLS key that a vote account had when an epoch's stakes were fixed.
    #[must_use]
    pub fn bls_key(&self, epoch: Epoch, vote_account: &Pubkey) -> Option<&[u8]> {
        self.state
            .terms(epoch.get(), vote_account)
            .map(|terms| &terms.bls_key[..])
    }
}
