//! Finds a bank's accounts by something other than their addresses.

use super::Bank;
use crate::{
    accounts::expect_store,
    index::{Builder, rankings::Ranking},
};
use solana_account::AccountSharedData;
use std::collections::BTreeMap;
use sundog_types::{
    Pubkey,
    search::{Key, Measure, Rank, Search, TOKEN_PROGRAMS},
    store::StoreError,
};

/// Takes an account, and says whether to go on.
type Visit<'a> = dyn FnMut(&Pubkey, &AccountSharedData) -> bool + 'a;

impl Bank {
    /// Calls `visit` for every account, by address, until it returns `false`.
    pub fn visit(&self, visit: &mut Visit<'_>) {
        let rooted = &self.state.rooted_accounts;
        expect_store(rooted.scan(self.since_root(), &mut |key, (account, _)| visit(&key, &account)));
    }

    /// Like [`Self::visit`], for the accounts that a program owns.
    pub fn visit_owned(&self, owner: &Pubkey, visit: &mut Visit<'_>) {
        self.search(&Search::all_of(*owner), visit);
    }

    /// Like [`Self::visit`], for the accounts that a search finds.
    pub fn search(&self, search: &Search, visit: &mut Visit<'_>) {
        let mut if_found = |key: &Pubkey, account: &AccountSharedData| !search.finds(account) || visit(key, account);
        let Some(addresses) = self.state.rooted_accounts.addresses(search, &self.layers_since_root()) else {
            return self.visit(&mut if_found);
        };
        for address in addresses {
            if self
                .account(&address)
                .is_some_and(|account| !if_found(&address, &account))
            {
                return;
            }
        }
    }

    /// At most `limit` accounts for which `wanted` returns true, by address. Reads every account.
    pub fn scan(
        &self,
        limit: usize,
        wanted: &dyn Fn(&Pubkey, &AccountSharedData) -> bool,
    ) -> Vec<(Pubkey, AccountSharedData)> {
        let mut found = Vec::new();
        self.visit(&mut |key, account| {
            if found.len() < limit && wanted(key, account) {
                found.push((*key, account.clone()));
            }
            found.len() < limit
        });
        found
    }

    /// The `count` largest accounts among those that `is_wanted`, the largest first.
    #[must_use]
    pub fn largest(&self, measure: Measure, count: usize, is_wanted: &dyn Fn(&AccountSharedData) -> bool) -> Vec<Rank> {
        if let Some(largest) = self.largest_in_ranking(measure, count, is_wanted) {
            return largest;
        }
        self.rank_rooted_accounts(measure);
        if let Some(largest) = self.largest_in_ranking(measure, count, is_wanted) {
            return largest;
        }

        // Most of the ranked accounts are not wanted, or have shrunk since the root.
        let mut largest = Vec::new();
        match searches_of(measure) {
            Some(searches) => {
                for search in &searches {
                    self.search(search, &mut measure.collector(&mut largest, count, is_wanted));
                }
            }
            None => self.visit(&mut measure.collector(&mut largest, count, is_wanted)),
        }
        largest
    }

    /// `None` if there is no ranking, or an account outside it could be among the largest.
    fn largest_in_ranking(
        &self,
        measure: Measure,
        count: usize,
        is_wanted: &dyn Fn(&AccountSharedData) -> bool,
    ) -> Option<Vec<Rank>> {
        // In this order, so that nothing is missed if the root moves in between.
        let layers = self.layers_since_root();
        let Ranking { listed, floor } = self.state.rooted_accounts.rankings().get(measure)?;

        let mut candidates: Vec<Pubkey> = listed.iter().map(Rank::address).collect();
        for (address, account, _) in layers.iter().flat_map(|layer| layer.writes()) {
            if measure.rank(address, account) > floor {
                candidates.push(*address);
            }
        }
        candidates.sort_unstable();
        candidates.dedup();

        let mut largest = Vec::new();
        for address in candidates {
            if let Some(account) = self.account(&address)
                && let Some(rank) = measure.rank(&address, &account)
                && Some(rank) > floor
                && is_wanted(&account)
            {
                rank.insert_into(&mut largest, count);
            }
        }
        (largest.len() == count || floor.is_none()).then_some(largest)
    }

    /// It reads the newest root, which this bank may be behind, because all banks share the ranking.
    fn rank_rooted_accounts(&self, measure: Measure) {
        let rooted = &self.state.rooted_accounts;
        let scan = rooted.rankings().start(measure);
        let mut ranking = Ranking::default();
        let mut offer = |address: &Pubkey, account: &AccountSharedData| {
            if let Some(rank) = measure.rank(address, account) {
                ranking.offer(rank);
            }
            true
        };

        let lists = searches_of(measure).map(|searches| searches.map(|search| rooted.addresses(&search, &[])));
        if let Some([Some(first), Some(second)]) = lists {
            for address in first.iter().chain(&second) {
                if let Some((account, _)) = rooted.get(address) {
                    offer(address, &account);
                }
            }
        } else {
            expect_store(rooted.scan(BTreeMap::new(), &mut |address, (account, _)| offer(&address, &account)));
        }
        rooted.rankings().finish(measure, scan, &ranking);
    }

    /// Whether searches use the index. Until they do, they read all accounts.
    #[must_use]
    pub fn has_index(&self) -> bool {
        self.state.rooted_accounts.index.is_complete()
    }

    /// Completes the index in the store, while the node runs. `goes_on` is called every few milliseconds; it may wait, and
    /// returns `false` to abandon the build.
    ///
    /// # Errors
    /// If the store fails.
    ///
    /// # Panics
    /// If this bank was never the root, so that the rooted accounts may lack those of the genesis.
    pub fn build_index(&self, goes_on: &mut dyn FnMut() -> bool) -> Result<(), StoreError> {
        assert!(self.is_rooted(), "slot {} is not rooted", self.slot());
        let rooted = &self.state.rooted_accounts;
        let mut builder = Builder::new(&**rooted.store(), goes_on);
        let mut added = Ok(true);
        rooted.scan(BTreeMap::new(), &mut |address, (account, _)| {
            added = builder.add(&address, &account);
            matches!(added, Ok(true))
        })?;
        if added? {
            builder.finish(&rooted.index)?;
        }
        Ok(())
    }
}

/// The searches that find every account that a measure applies to. `None` if that may be any account.
fn searches_of(measure: Measure) -> Option<[Search; 2]> {
    match measure {
        Measure::Lamports => None,
        Measure::Tokens(mint) => Some(TOKEN_PROGRAMS.map(|program| Search::by(program, Key::of_mint(&mint)))),
    }
}
