//! Finds a bank's accounts by something other than their addresses.

use super::Bank;
use crate::{accounts::expect_store, index::rankings::Ranking};
use solana_account::AccountSharedData;
use sundog_types::{
    Pubkey,
    search::{Key, Measure, Rank, Search, TOKEN_PROGRAMS},
};

/// Takes an account, and says whether to go on.
type Visit<'a> = dyn FnMut(&Pubkey, &AccountSharedData) -> bool + 'a;

impl Bank {
    /// Calls `visit` for every account, by address, until it returns `false`.
    pub fn visit(&self, visit: &mut Visit<'_>) {
        let rooted = &self.state.rooted_accounts;
        let mut visit = |key, (account, _)| visit(&key, &account);
        expect_store(rooted.scan_as_of(&self.state.base, self.since_root(), &mut visit));
    }

    /// Like [`Self::visit`], for the accounts that a program owns.
    pub fn visit_owned(&self, owner: &Pubkey, visit: &mut Visit<'_>) {
        self.search(&Search::all_of(*owner), visit);
    }

    /// Like [`Self::visit`], for the accounts that a search finds.
    pub fn search(&self, search: &Search, visit: &mut Visit<'_>) {
        let mut if_found = |key: &Pubkey, account: &AccountSharedData| !search.finds(account) || visit(key, account);
        let rooted = &self.state.rooted_accounts;
        let Some(addresses) = rooted.addresses(search, &self.layers_since_root(), Some(&self.state.base)) else {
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
        let rooted = &self.state.rooted_accounts;
        let Ranking { listed, floor } = rooted.rankings().get(measure)?;
        let later_blocks = rooted.blocks_after(&self.state.base);

        let mut candidates: Vec<Pubkey> = listed.iter().map(Rank::address).collect();
        // The ranking is of the newest root. It lacks what this fork has changed since, and what has shrunk after this bank.
        let own = layers.iter().flat_map(|layer| &layer.accounts);
        let replaced = later_blocks.iter().flat_map(|block| block.replaced());
        for (address, account) in own.chain(replaced.filter_map(|(address, before)| Some((address, before?)))) {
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

        let lists = searches_of(measure).map(|searches| searches.map(|search| rooted.addresses(&search, &[], None)));
        if let Some([Some(first), Some(second)]) = lists {
            for address in first.iter().chain(&second) {
                if let Some((account, _)) = rooted.get(address) {
                    offer(address, &account);
                }
            }
        } else {
            expect_store(rooted.scan(&mut |address, (account, _)| offer(&address, &account)));
        }
        rooted.rankings().finish(measure, scan, &ranking);
    }
}

/// The searches that find every account that a measure applies to. `None` if that may be any account.
fn searches_of(measure: Measure) -> Option<[Search; 2]> {
    match measure {
        Measure::Lamports => None,
        Measure::Tokens(mint) => Some(TOKEN_PROGRAMS.map(|program| Search::by(program, Key::of_mint(&mint)))),
    }
}
