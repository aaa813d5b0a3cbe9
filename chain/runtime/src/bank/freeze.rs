//! Ticks, and the end of a block: fees, history, hashes (protocol/banks.md#fees, protocol/banks.md#bank-hash).

use super::{Bank, Parameters};
use solana_account::{ReadableAccount, WritableAccount};
use solana_sdk_ids::{incinerator, system_program};
use std::sync::Arc;
use sundog_types::{
    HardForks, Hash,
    block::{AccountWrite, BlockDetails, EntryOutline},
    executed::{Reward, RewardKind},
    header::Header,
};

/// The share of the base fees that is burnt, in percent.
const BURN_PERCENT: u64 = 50;

impl Bank {
    /// Registers a tick. The last one gives the block its blockhash.
    ///
    /// # Panics
    /// If the block already has all its ticks. The caller must stop before that.
    pub fn register_tick(&mut self, hash: &Hash) {
        assert!(!self.is_frozen() && !self.is_complete(), "slot {} has all its ticks", self.position.slot);
        self.position.tick_height += 1;
        if self.is_complete() {
            self.queue.register(*hash, self.position.lamports_per_signature);
            self.update_recent_blockhashes();
        }
    }

    /// Ends the block: pays the leader and computes the hash. Does nothing if the bank is already frozen.
    ///
    /// # Panics
    /// If ticks are missing.
    pub fn freeze(&mut self) {
        if self.is_frozen() {
            return;
        }
        assert!(self.is_complete(), "slot {} is frozen before its last tick", self.position.slot);
        self.distribute_fees();
        self.update_slot_history();
        self.destroy(incinerator::ID);
        self.sum_accounts();
        self.hash = Some(self.header().hash());
        let mut own = std::mem::take(&mut self.own_statuses);
        own.shrink();
        self.statuses.push(Arc::new(own));
        Arc::get_mut(&mut self.changed).expect("it is not shared yet").accounts.shrink_to_fit();
        let mut above = (*self.below).clone();
        above.push(&self.changed);
        self.above = Arc::new(above);
    }

    fn distribute_fees(&mut self) {
        let (base, priority) = (self.fees.base, self.fees.priority);
        if base + priority == 0 {
            return;
        }
        let mut burnt = base * BURN_PERCENT / 100;
        let deposit = priority + (base - burnt);
        if self.pay_leader(deposit) {
            self.fees.deposited = deposit;
        } else {
            burnt += deposit;
        }
        self.fees.burnt = burnt;
        self.position.capitalization -= burnt;
    }

    /// Pays the leader. Returns whether its account can take the payment.
    fn pay_leader(&mut self, lamports: u64) -> bool {
        let leader = self.position.collector;
        let mut account = self.account(&leader).unwrap_or_default();
        if !system_program::check_id(account.owner()) {
            return false;
        }
        let Some(sum) = account.lamports().checked_add(lamports) else {
            return false;
        };
        let minimum = self.parameters.rent.minimum_balance(account.data().len());
        if sum < minimum {
            // The account would still pay rent. One that pays rent already may not receive more, and no other may start
            // to.
            return false;
        }
        account.set_lamports(sum);
        self.store(leader, account);
        let lamports = i64::try_from(lamports).unwrap_or(i64::MAX);
        let fee = Reward { pubkey: leader, lamports, post_balance: sum, kind: RewardKind::Fee, commission: None };
        self.paid.push(fee);
        true
    }

    fn sum_accounts(&mut self) {
        let mut lattice = std::mem::take(&mut self.lattice);
        let accounts = &self.changed.accounts;
        lattice.apply(accounts.len(), &|position| {
            let (key, after) = accounts.get_index(position).expect("a position below the length");
            let look_up = || self.lookup_before(key).map(|(account, _)| account);
            (key, self.origins[position].before.get_or_init(look_up).clone(), after)
        });
        self.lattice = lattice;
    }

    /// What the hash of this bank is made of, once it is frozen.
    #[must_use]
    pub fn header(&self) -> Header {
        Header {
            parent_hash: self.position.parent_hash,
            signature_count: self.position.signature_count,
            blockhash: self.queue.last(),
            lattice: self.lattice.to_sum(),
            hard_forks: self.parameters.hard_forks.between(self.parent_slot(), self.slot()),
        }
    }

    /// The details of this frozen bank's block, which has these entries.
    #[must_use]
    pub fn details(&self, entries: Vec<EntryOutline>) -> BlockDetails {
        let changes = self.changed_accounts().zip(&self.origins).map(|((address, account), origin)| {
            let write = AccountWrite { address: *address, account: account.clone(), writer: origin.writer };
            (write, origin.before.get().cloned().flatten())
        });
        let (writes, before) = changes.unzip();
        BlockDetails { header: Some(self.header()), entries, writes, before }
    }

    /// Sets the slots at which the cluster was restarted, which changes the hash of the blocks that reach them. If this
    /// bank is frozen, its hash is computed anew.
    pub fn set_hard_forks(&mut self, forks: HardForks) {
        let parameters = (*self.parameters).clone();
        self.parameters = Arc::new(Parameters { hard_forks: forks, ..parameters });
        if self.is_frozen() {
            self.hash = Some(self.header().hash());
        }
    }
}
