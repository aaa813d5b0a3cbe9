//! Roots a bank, and restores it from the store.

use super::{
    Bank,
    cheats::CheatState,
    epoch_rewards::{EpochRewardStatus, PendingRewards},
    parameters::{Parameters, Position},
    recent_blocks::RecentBlocks,
    state::BankState,
};
use crate::{
    accounts::{self, RootedAccounts},
    blockhash_queue::BlockhashQueue,
    genesis::{ChainSettings, Inflation},
    lattice::{Lattice, Paged},
    layers::Seeded,
    rules::{Features, activation},
    stakes::{EpochTerms, Stakes},
    status_cache::{BlockStatuses, StatusCache},
};
use serde::{Deserialize, Serialize};
use solana_account::{AccountSharedData, ReadableAccount};
use solana_sdk_ids::{stake, sysvar, vote};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, atomic::Ordering},
};
use sundog_types::{
    Hash, Pubkey,
    stakes::EpochStakes,
    store::{Batch, Space, StoreError},
};

/// The key of the rooted bank's fields.
const BANK_KEY: &[u8] = b"rooted bank";
/// The key prefix of a rooted block's transaction statuses. The slot follows, big-endian.
const STATUS_KEY: &[u8] = b"statuses/";
/// The key of [`Earlier`]. It is written once, and not read any more when it is over.
pub(super) const EARLIER_KEY: &[u8] = b"statuses before the snapshot";
/// The format version of [`Saved`]. In format 1, [`Added`] does not follow, and before format 3, [`Latest`] does not.
pub(super) const FORMAT: u32 = 3;

/// The state of the rooted bank, except for its accounts.
#[derive(Serialize, Deserialize)]
pub(super) struct Saved {
    pub(super) format: u32,
    pub(super) position: Position,
    pub(super) parameters: Parameters,
    pub(super) hash: Hash,
    pub(super) queue: BlockhashQueue,
    pub(super) lattice: Vec<u8>,
    pub(super) epoch_stakes: BTreeMap<u64, EpochStakes>,
    /// `None` since format 2.
    pub(super) credits: Option<SavedCredits>,
    pub(super) status_slots: Vec<u64>,
}

/// What format 1 keeps of rewards: there was no inflation, so they only advance observed credits.
#[derive(Serialize, Deserialize)]
pub(super) struct SavedCredits {
    at_block_height: u64,
    parent_blockhash: Hash,
    points: u128,
    credits: Vec<(Pubkey, u64)>,
}

/// What format 2 adds after [`Saved`].
#[derive(Default, Serialize, Deserialize)]
struct Added {
    rewards: Option<PendingRewards>,
    inflation: Inflation,
}

/// What format 3 adds after [`Added`].
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Latest {
    pub(super) epoch_terms: BTreeMap<u64, EpochTerms>,
    pub(super) block_id: Option<Hash>,
}

/// Reads the fields of the rooted bank, whatever their format.
fn decode(mut bytes: &[u8]) -> Result<(Saved, Added, Latest), RestoreError> {
    let malformed = |_| RestoreError::Malformed("its fields");
    let mut saved: Saved = bincode::deserialize_from(&mut bytes).map_err(malformed)?;
    let added = match saved.format {
        1 => {
            let rewards = saved.credits.take().map(|old| PendingRewards::of_credits(old.at_block_height, old.credits));
            Added { rewards, ..Added::default() }
        }
        2 | FORMAT => bincode::deserialize_from(&mut bytes).map_err(malformed)?,
        _ => return Err(RestoreError::Malformed("its format is from a different version")),
    };
    let latest = match saved.format {
        FORMAT => bincode::deserialize_from(&mut bytes).map_err(malformed)?,
        _ => Latest::default(),
    };
    Ok((saved, added, latest))
}

impl Saved {
    /// The writes of these fields, with the rewards that are still to be paid, and of the statuses of some blocks.
    pub(super) fn batch<'a>(
        &self,
        rewards: Option<PendingRewards>,
        latest: &Latest,
        blocks: impl Iterator<Item = &'a BlockStatuses>,
    ) -> Batch {
        let mut batch = Batch::default();
        for block in blocks {
            batch.put(Space::Singles, status_key(block.slot), block.encode());
        }
        let added = Added { rewards, inflation: self.parameters.inflation.clone() };
        let saved = bincode::serialize(&(self, added, latest)).expect("a bank's fields always encode");
        batch.put(Space::Singles, BANK_KEY, saved);
        batch
    }
}

/// Why the rooted bank cannot be restored.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RestoreError {
    /// The store has no rooted bank.
    #[error("the store has no rooted bank; start from the genesis")]
    Nothing,
    /// A value does not decode, or has another format.
    #[error(
        "cannot decode the rooted bank ({0}); move the ledger aside with `sundog ledger renew`, and restart the node"
    )]
    Malformed(&'static str),
    /// The accounts are not those that the bank had.
    #[error(
        "the accounts in the ledger do not match the rooted bank, so some are missing or modified; move the ledger \
         aside with `sundog ledger renew`, and restart the node"
    )]
    Accounts,
    /// The store failed.
    #[error("{0}")]
    Store(String),
}

impl Bank {
    /// The writes that make this bank the rooted one in the store: the accounts that changed since the last write, and
    /// its other fields. Write them atomically with everything else in the store that records the root. When the store
    /// has them, call [`Self::squash`] and then [`Self::written`].
    ///
    /// # Panics
    /// If the bank is not frozen.
    #[must_use]
    pub fn root_batch(&self) -> Batch {
        let (unwritten, known) = self.state.rooted_accounts.unwritten();
        let new = self.recent.statuses().blocks.iter().filter(|block| !known.contains(&block.slot));
        let stakes = |(epoch, stakes): (&u64, &Arc<EpochStakes>)| (*epoch, EpochStakes::clone(stakes));
        let saved = Saved {
            format: FORMAT,
            position: self.state.position.clone(),
            parameters: (*self.state.parameters).clone(),
            hash: self.hash(),
            queue: self.recent.queue().clone(),
            lattice: self.lattice.to_bytes(),
            epoch_stakes: self.state.epoch_stakes.iter().map(stakes).collect(),
            credits: None,
            status_slots: self.recent.status_slots().collect(),
        };
        let epoch_terms =
            self.state.epoch_terms.iter().map(|(epoch, terms)| (*epoch, EpochTerms::clone(terms))).collect();
        let latest = Latest { epoch_terms, block_id: self.block_id() };
        let mut batch = saved.batch(self.rewards.pending().cloned(), &latest, new.map(|block| &**block));
        let mut changes = (*unwritten).clone();
        changes.extend(self.since_root());
        for (key, stored) in &changes {
            accounts::put(&mut batch, key, stored);
        }
        let kept: BTreeSet<u64> = self.recent.status_slots().collect();
        for slot in known.difference(&kept) {
            batch.delete(Space::Singles, status_key(*slot));
        }
        batch
    }

    /// Accounts that changed since the root, on this fork.
    pub(super) fn since_root(&self) -> BTreeMap<Pubkey, accounts::Stored> {
        self.wanted_since_root(&|_| true)
    }

    /// The newest wanted state of each account since the root. The account may have changed again after that.
    pub(super) fn wanted_since_root(
        &self,
        wanted: &dyn Fn(&AccountSharedData) -> bool,
    ) -> BTreeMap<Pubkey, accounts::Stored> {
        let mut changes = BTreeMap::new();
        let mut take = |bank: &Self| {
            for (key, account) in
                bank.state.changed.accounts.iter().filter(|(_, account)| wanted(account) && !bank.is_rooted())
            {
                changes.entry(*key).or_insert_with(|| (account.clone(), bank.state.position.slot));
            }
            bank.parent().filter(|_| !bank.is_rooted())
        };
        let mut next = take(self);
        while let Some(bank) = next {
            next = take(&bank);
        }
        changes
    }

    /// Does the part of [`Self::squash`] that no other bank can notice, and brings the owner index up to the last root.
    ///
    /// # Panics
    /// If the bank is not frozen.
    #[doc(hidden)]
    pub fn prepare_squash(&self) {
        assert!(self.is_frozen(), "slot {} is not frozen", self.slot());
        self.state.rooted_accounts.owners().catch_up();
        self.root_changes.set(self.since_root());
    }

    /// Detaches this bank from its parents. It and its children then read what they do not have themselves from the
    /// rooted accounts. Banks on other forks are useless after that.
    pub fn squash(&self) {
        if !self.rooted.load(Ordering::Acquire) {
            let changes = self.root_changes.take_or_else(|| self.since_root());
            self.state.rooted_accounts.rooted(Seeded::new(&self.hash()), changes);
            self.rooted.store(true, Ordering::Release);
        }
        let parent = self.parent.write().expect("no panic while the parent is locked").take();
        drop(parent);
        self.svm.root();
    }

    /// Call when the store has the [`Self::root_batch`] of this bank and the bank is the root. Its changes then need
    /// not be kept for writing.
    pub fn written(&self) {
        self.state.rooted_accounts.written(self.recent.status_slots().collect());
    }

    /// Restores the rooted bank from the store of `accounts`.
    ///
    /// # Errors
    /// If there is none, it does not decode, or its accounts are missing or have changed.
    pub fn restore(accounts: Arc<RootedAccounts>) -> Result<Arc<Self>, RestoreError> {
        let stored = |key: &[u8]| accounts.store().get(Space::Singles, key).map_err(failed);
        let bytes = stored(BANK_KEY)?.ok_or(RestoreError::Nothing)?;
        let (saved, added, latest) = decode(&bytes)?;
        let mut statuses = Vec::with_capacity(saved.status_slots.len());
        for slot in &saved.status_slots {
            let bytes =
                stored(&status_key(*slot))?.ok_or(RestoreError::Malformed("transaction statuses are missing"))?;
            let block = BlockStatuses::decode(&bytes).map_err(|_| RestoreError::Malformed("transaction statuses"))?;
            statuses.push(block);
        }
        let earlier = stored(EARLIER_KEY)?.map(|bytes| bincode::deserialize(&bytes)).transpose();
        let earlier = earlier.map_err(|_| RestoreError::Malformed("transaction statuses of a snapshot"))?;
        let lattice = Lattice::from_bytes(&saved.lattice).ok_or(RestoreError::Malformed("its lattice hash"))?;
        let staking = staking(&accounts, &lattice)?;
        let read = |key: &Pubkey| accounts.get(key).map(|(account, _)| account);
        let settings = ChainSettings::decode(read(&ChainSettings::ADDRESS).as_ref());
        let settings = settings.ok_or(RestoreError::Malformed("its chain settings"))?;
        let parameters = Parameters { inflation: added.inflation, settings, ..saved.parameters };
        let features = Arc::new(Features::read(&|id| activation(&read(id)?)));
        let mut state = BankState::new(saved.position, Arc::new(parameters), features, accounts);
        let history = state.sysvar(&sysvar::stake_history::ID);
        state.stakes = Stakes::new(state.position.epoch, history, state.parameters.warmup(&state.features));
        let cheats = CheatState::load(&mut state);
        for (key, account) in &staking {
            if !state.is_detached(key) {
                state.stakes.follow(key, account);
            }
        }
        let svm = cheats.clock.new_svm(&state);
        let recent =
            RecentBlocks::new(saved.queue, StatusCache::restore(statuses, earlier), settings.blockhash_lifetime());
        let mut bank = Self::new(state, recent, svm);
        bank.rooted = true.into();
        bank.cheats = cheats;
        bank.state.epoch_stakes =
            saved.epoch_stakes.into_iter().map(|(epoch, stakes)| (epoch, Arc::new(stakes))).collect();
        bank.state.epoch_terms =
            latest.epoch_terms.into_iter().map(|(epoch, terms)| (epoch, Arc::new(terms))).collect();
        bank.block_id = latest.block_id.map(Into::into).unwrap_or_default();
        bank.rewards = EpochRewardStatus::restore(added.rewards);
        bank.lattice = lattice;
        bank.hash = Some(saved.hash);
        bank.read_sysvars();
        bank.written();
        Ok(Arc::new(bank))
    }
}

fn failed(error: StoreError) -> RestoreError {
    RestoreError::Store(error.to_string())
}

/// Returns the accounts that determine the stakes, after checking all accounts against the lattice hash. Their
/// owners are noted on the way.
fn staking(accounts: &RootedAccounts, whole: &Lattice) -> Result<Vec<(Pubkey, AccountSharedData)>, RestoreError> {
    let (mut sum, mut staking) = (Paged::default(), Vec::new());
    let scanned = accounts.scan(BTreeMap::new(), &mut |key, (account, _)| {
        if vote::check_id(account.owner()) || stake::check_id(account.owner()) {
            staking.push((key, account.clone()));
        }
        accounts.owners().follow(key, &account);
        sum.add(key, account);
        true
    });
    scanned.map_err(failed)?;
    if sum.finish() == *whole { Ok(staking) } else { Err(RestoreError::Accounts) }
}

fn status_key(slot: u64) -> Vec<u8> {
    let mut key = STATUS_KEY.to_vec();
    key.extend_from_slice(&slot.to_be_bytes());
    key
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bank::tests::{localnet, start};
    use sundog_types::store::Write;

    #[test]
    fn the_first_format_is_read_with_the_credits_that_it_still_had_to_store() {
        let batch = start(&localnet(128)).root_batch();
        let bytes = batch.writes.iter().find_map(|write| match write {
            Write::Put(Space::Singles, key, value) if key == BANK_KEY => Some(value.clone()),
            _ => None,
        });
        let bytes = bytes.expect("the fields are written");
        let saved = || decode(&bytes).expect("it was written now").0;
        let credits = SavedCredits {
            at_block_height: 7,
            parent_blockhash: Hash::default(),
            points: 5,
            credits: vec![(Pubkey::new_from_array([3; 32]), 11)],
        };
        let first = Saved { format: 1, credits: Some(credits), ..saved() };
        let (_, added, _) = decode(&bincode::serialize(&first).expect("it encodes")).expect("it is read");
        let expected = PendingRewards::of_credits(7, vec![(Pubkey::new_from_array([3; 32]), 11)]);
        assert_eq!((added.rewards, added.inflation), (Some(expected), Inflation::default()));
        let unknown = Saved { format: FORMAT + 1, ..saved() };
        let refused = decode(&bincode::serialize(&unknown).expect("it encodes")).err();
        assert_eq!(refused, Some(RestoreError::Malformed("its format is from a different version")));
    }
}
