//! Roots a bank, and restores it from the store.

use super::{
    Bank,
    cheats::CheatState,
    epoch_rewards::EpochRewardStatus,
    fields::{BankFields, RestoreError, store_failed},
    parameters::Parameters,
    recent_blocks::RecentBlocks,
    state::BankState,
    sysvars::Sysvar as _,
};
use crate::{
    accounts::{self, RootedAccounts},
    genesis::ChainSettings,
    lattice::{Lattice, Paged},
    layers::{Layer, Seeded},
    rules::activation,
    stakes::{StakeHistory, Stakes},
    svm::Features,
};
use solana_account::{AccountSharedData, ReadableAccount};
use solana_sdk_ids::{stake, vote};
use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::Ordering},
};
use sundog_cheats::gate_schedule::{GATE_SCHEDULE, GateSchedule};
use sundog_types::{Hash, Pubkey, compact::CompactCollect, store::Batch};

impl Bank {
    /// The writes that make this bank the rooted one in the store: the accounts that changed since the last write, and
    /// its other fields. Write them atomically with everything else in the store that records the root. When the store
    /// has them, call [`Self::squash`] and then [`Self::written`]. No bank of another fork may become the root
    /// before that.
    ///
    /// # Panics
    /// If the bank is not frozen.
    #[must_use]
    pub fn root_batch(&self) -> Batch {
        let (unwritten, stored_slots) = self.state.rooted_accounts.unwritten();
        let fields = BankFields {
            position: self.state.position.clone(),
            parameters: (*self.state.parameters).clone(),
            hash: self.hash(),
            queue: self.recent.queue().clone(),
            lattice: self.lattice.to_bytes(),
            epoch_stakes: to_owned(&self.state.epoch_stakes),
            status_slots: self.recent.status_slots().collect(),
            rewards: self.rewards.pending().cloned(),
            epoch_terms: to_owned(&self.state.epoch_terms),
            block_id: self.block_id(),
        };
        let new_blocks = self
            .recent
            .statuses()
            .blocks
            .iter()
            .filter(|block| !stored_slots.contains(&block.slot));
        let mut batch = fields.batch(new_blocks.map(|block| &**block));

        // The store gets these changes before the root moves, and older banks must not see them there.
        self.state.rooted_accounts.tenant.begin_writing();
        let layers = self.layers_since_root();
        if !layers.is_empty() {
            self.state.rooted_accounts.undo.append(&self.state.base, &layers);
        }

        let mut changes: Vec<_> = layers.iter().flat_map(|layer| layer.writes()).collect();
        changes.extend(unwritten.iter().map(|(key, (account, slot))| (key, account, *slot)));
        // The sort is stable, so the newest state of an account stays first.
        changes.sort_by_key(|(key, ..)| *key);
        changes.dedup_by_key(|(key, ..)| *key);
        accounts::put_all(&mut batch, changes);
        self.state.rooted_accounts.put_index(&mut batch, &layers, &self.hash());

        fields.delete_expired_statuses(&stored_slots, &mut batch);
        batch
    }

    /// The layers of this fork above the root, newest first.
    pub(super) fn layers_since_root(&self) -> Vec<Arc<Layer>> {
        if self.is_rooted() {
            return Vec::new();
        }
        let mut layers = vec![Arc::clone(&self.state.changed)];
        let mut next = self.parent();
        while let Some(bank) = next.filter(|bank| !bank.is_rooted()) {
            layers.push(Arc::clone(&bank.state.changed));
            next = bank.parent();
        }
        layers
    }

    /// Accounts that changed since the root, on this fork.
    pub(super) fn since_root(&self) -> BTreeMap<Pubkey, accounts::Stored> {
        let mut changes = BTreeMap::new();
        for layer in self.layers_since_root() {
            for (key, account, slot) in layer.writes() {
                changes.entry(*key).or_insert_with(|| (account.clone(), slot));
            }
        }
        changes
    }

    /// Detaches this bank from its parents. It and its children then read what they do not have themselves from the
    /// rooted accounts. Its ancestors and the banks of other forks keep their own state, until they
    /// [expire](Self::read).
    pub fn squash(&self) {
        if !self.rooted.load(Ordering::Acquire) {
            let rooted = &self.state.rooted_accounts;
            let layers = self.layers_since_root();
            rooted.undo.append(&self.state.base, &layers);
            rooted.rooted(Seeded::new(&self.hash()), &layers);
            rooted.undo.set_root(&self.state.base);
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
        let fields = BankFields::load(&**accounts.store())?;
        let statuses = fields.load_statuses(&**accounts.store())?;
        let lattice = Lattice::from_bytes(&fields.lattice).ok_or(RestoreError::Malformed("its lattice hash"))?;
        let staking = staking(&accounts, &lattice, &fields.hash)?;

        let read = |key: &Pubkey| accounts.get(key).map(|(account, _)| account);
        let settings = ChainSettings::decode(read(&ChainSettings::ADDRESS).as_ref());
        let settings = settings.ok_or(RestoreError::Malformed("its chain settings"))?;
        let gate_schedule = GateSchedule::read(read(&GATE_SCHEDULE).as_ref());
        let parameters = Parameters {
            settings,
            gate_schedule,
            ..fields.parameters
        };
        let features = Arc::new(Features::read(&|id| activation(&read(id)?)));
        let mut state = BankState::new(fields.position, Arc::new(parameters), features, accounts);

        let history = StakeHistory::load(&state);
        state.stakes = Stakes::new(state.position.epoch, history, state.parameters.warmup(&state.features));
        let cheats = CheatState::load(&mut state);
        for (key, account) in &staking {
            if !state.is_detached(key) {
                state.stakes.follow(key, account);
            }
        }

        let svm = cheats.clock.new_svm(&state);
        let recent = RecentBlocks::new(fields.queue, statuses, settings.blockhash_lifetime());
        let mut bank = Self::new(state, recent, svm);
        bank.rooted = true.into();
        bank.cheats = cheats;
        bank.state.epoch_stakes = into_shared(fields.epoch_stakes);
        bank.state.epoch_terms = into_shared(fields.epoch_terms);
        bank.block_id = fields.block_id.map(Into::into).unwrap_or_default();
        bank.rewards = EpochRewardStatus::restore(fields.rewards);
        bank.lattice = lattice;
        bank.hash = Some(fields.hash);

        bank.read_sysvars();
        bank.written();
        Ok(Arc::new(bank))
    }
}

/// Returns the accounts that determine the stakes, after checking all accounts against the lattice hash. They are
/// counted for the index on the way.
fn staking(
    accounts: &RootedAccounts,
    whole: &Lattice,
    root: &Hash,
) -> Result<Vec<(Pubkey, AccountSharedData)>, RestoreError> {
    let mut sum = Paged::default();
    let mut staking = Vec::new();
    let mut count = 0;
    let scanned = accounts.scan(&mut |key, (account, _)| {
        if vote::check_id(account.owner()) || stake::check_id(account.owner()) {
            staking.push((key, account.clone()));
        }
        count += 1;
        sum.add(key, account);
        true
    });
    scanned.map_err(store_failed)?;
    let restored = accounts.index.restore(&**accounts.store(), root, count);
    restored.map_err(store_failed)?;

    if sum.finish() == *whole {
        Ok(staking)
    } else {
        Err(RestoreError::Accounts)
    }
}

fn to_owned<T: Clone>(by_epoch: &BTreeMap<u64, Arc<T>>) -> BTreeMap<u64, T> {
    by_epoch
        .iter()
        .map(|(epoch, value)| (*epoch, T::clone(value)))
        .collect_map()
}

fn into_shared<T>(by_epoch: BTreeMap<u64, T>) -> BTreeMap<u64, Arc<T>> {
    by_epoch
        .into_iter()
        .map(|(epoch, value)| (epoch, Arc::new(value)))
        .collect_map()
}
