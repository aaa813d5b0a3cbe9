//! The accounts that an executor has read or written, so that each is looked up only once.

use crate::{
    accounts::Stored,
    bank::{footprint::References, state::BankState},
    layers::Seeded,
    svm::Source,
};
use indexmap::IndexMap;
use rayon::prelude::*;
use solana_account::{AccountSharedData, ReadableAccount as _};
use std::cell::RefCell;
use sundog_types::Pubkey;

/// A lookup in the bank takes about a microsecond, and a thread should get at least this many.
const LOOKUPS_PER_THREAD_MIN: usize = 256;

/// Accounts by address, `None` where there is none. An account keeps its index.
pub(super) type Accounts = IndexMap<Pubkey, Option<Stored>, Seeded>;

pub(super) struct AccountCache<'a> {
    state: &'a BankState,
    /// Has the accounts that are not cached yet: the bank, or what the threads of a stage share.
    below: &'a dyn Source,
    accounts: RefCell<Accounts>,
}

impl<'a> AccountCache<'a> {
    /// An empty cache, with room for the usual accounts of this many transactions.
    pub(super) fn new(state: &'a BankState, below: &'a dyn Source, transactions: usize) -> Self {
        let seed = Seeded::new(&state.position.parent_hash);
        Self {
            state,
            below,
            accounts: RefCell::new(Accounts::with_capacity_and_hasher(3 * transactions + 4, seed)),
        }
    }

    /// Reads many accounts, on several threads. The cache must lie directly on the bank.
    pub(super) fn prefetch<'k>(&mut self, keys: impl Iterator<Item = &'k Pubkey>) {
        let accounts = self.accounts.get_mut();
        let known = accounts.len();
        for key in keys {
            accounts.entry(*key).or_default();
        }

        let state = self.state;
        let mut missing: Vec<_> = accounts[known..].iter_mut().collect();
        let missing = missing.par_iter_mut().with_min_len(LOOKUPS_PER_THREAD_MIN);
        missing.for_each(|(key, stored)| **stored = Source::account(state, key));
    }

    /// The index of an account, which is read if it is not cached yet.
    pub(super) fn index_of(&self, key: &Pubkey) -> usize {
        let mut accounts = self.accounts.borrow_mut();
        let entry = accounts.entry(*key);
        let index = entry.index();
        entry.or_insert_with(|| self.below.account(key));
        index
    }

    pub(super) fn references(&self, key: &Pubkey) -> Option<References> {
        let index = self.index_of(key);
        let stored = &self.accounts.borrow()[index];
        stored.as_ref().map(|(account, _)| References::of(account))
    }

    /// Writes an account, and returns its previous state.
    pub(super) fn replace(&mut self, key: &Pubkey, account: &AccountSharedData) -> Option<AccountSharedData> {
        let written = written_in(self.state, account);
        let cached = self.accounts.get_mut().insert(*key, written);
        let before = cached.unwrap_or_else(|| self.below.account(key));
        before.map(|(account, _)| account)
    }

    pub(super) fn all(&mut self) -> &mut Accounts {
        self.accounts.get_mut()
    }
}

/// How an account reads after a transaction of this bank has written it.
pub(super) fn written_in(state: &BankState, account: &AccountSharedData) -> Option<Stored> {
    if account.lamports() == 0 {
        return None;
    }
    Some((account.clone(), state.position.slot))
}

impl Source for AccountCache<'_> {
    fn account(&self, key: &Pubkey) -> Option<Stored> {
        let index = self.index_of(key);
        self.accounts.borrow()[index].clone()
    }

    fn epoch_stake(&self, vote_account: Option<&Pubkey>) -> u64 {
        self.state.epoch_stake(vote_account)
    }

    fn has_expired(&self) -> bool {
        self.state.has_expired()
    }
}
