//! Ticks, and the end of a block: fees, history, hashes (protocol/banks.md#fees, protocol/banks.md#bank-hash).

use super::{Bank, Parameters};
use solana_sdk_ids::incinerator;
use std::sync::Arc;
use sundog_types::{
    HardForks, Hash,
    block::{AccountWrite, BlockDetails, EntryOutline},
    header::Header,
};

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
        self.apply_cheats();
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
