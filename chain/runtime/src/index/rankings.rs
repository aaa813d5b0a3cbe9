//! The largest rooted accounts, by each measure that a client has asked for.
//!
//! Almost every transaction changes an amount, so these are not rows of the index. The first request for a measure reads
//! all accounts that it applies to, and from then on each root keeps a short list up to date.

use solana_account::AccountSharedData;
use std::collections::BTreeMap;
use sundog_types::{
    Pubkey,
    search::{Measure, Rank},
};

/// The accounts in a ranking: three times what clients ask for, so that some may shrink before it must be made again.
pub(crate) const RANKED_MAX: usize = 64;
/// The rankings that are kept, in about 3 MB. When full, all are dropped.
const RANKINGS_MAX: usize = 1_024;

/// Candidates for the largest accounts. They may have shrunk since they were listed, so readers check them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Ranking {
    /// The highest first.
    pub(crate) listed: Vec<Rank>,
    /// No account outside the list ranks above this. `None` if there is no such account.
    pub(crate) floor: Option<Rank>,
}

impl Ranking {
    /// Lists an account, unless it is listed with a higher amount or is too small.
    pub(crate) fn offer(&mut self, rank: Rank) {
        if Some(rank) <= self.floor {
            return;
        }
        if let Some(index) = self.listed.iter().position(|listed| listed.address() == rank.address()) {
            if self.listed[index] >= rank {
                return;
            }
            self.listed.remove(index);
        }
        self.floor = self.floor.max(rank.insert_into(&mut self.listed, RANKED_MAX));
    }
}

struct Entry {
    ranking: Ranking,
    /// The scan that has yet to add the accounts which were rooted earlier.
    scan: Option<u64>,
}

#[derive(Default)]
pub(crate) struct Rankings {
    entries: BTreeMap<Measure, Entry>,
    scans: u64,
}

impl Rankings {
    pub(crate) fn get(&self, measure: Measure) -> Option<Ranking> {
        let entry = self.entries.get(&measure)?;
        entry.scan.is_none().then(|| entry.ranking.clone())
    }

    /// Starts a ranking over. Call it before the scan, so that no root is missed, and pass the result to [`Self::finish`].
    pub(crate) fn start(&mut self, measure: Measure) -> u64 {
        if self.entries.len() == RANKINGS_MAX {
            self.entries.clear();
        }
        self.scans += 1;
        let entry = Entry {
            ranking: Ranking::default(),
            scan: Some(self.scans),
        };
        self.entries.insert(measure, entry);
        self.scans
    }

    /// Adds what a scan has found, unless the ranking was started over meanwhile.
    pub(crate) fn finish(&mut self, measure: Measure, scan: u64, found: &Ranking) {
        let Some(entry) = self.entries.get_mut(&measure).filter(|entry| entry.scan == Some(scan)) else {
            return;
        };
        for rank in &found.listed {
            entry.ranking.offer(*rank);
        }
        entry.ranking.floor = entry.ranking.floor.max(found.floor);
        entry.scan = None;
    }

    /// Takes the writes of a new root.
    pub(crate) fn follow<'a>(&mut self, writes: impl Iterator<Item = (&'a Pubkey, &'a AccountSharedData)>) {
        if self.entries.is_empty() {
            return;
        }
        for (address, account) in writes {
            for (measure, amount) in Measure::all_of(account).into_iter().flatten() {
                if let Some(entry) = self.entries.get_mut(&measure) {
                    entry.ranking.offer(Rank::new(amount, *address));
                }
            }
        }
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.entries.len() * RANKED_MAX * size_of::<Rank>()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(number: usize) -> Pubkey {
        Pubkey::try_from(number.to_be_bytes().repeat(4)).expect("32 bytes")
    }

    #[test]
    fn a_full_ranking_evicts_its_smallest_account_and_raises_its_floor() {
        let mut ranking = Ranking::default();
        for number in 0..RANKED_MAX + 2 {
            ranking.offer(Rank::new(number as u64, address(number)));
        }
        assert_eq!(ranking.listed.len(), RANKED_MAX);
        assert_eq!(ranking.floor, Some(Rank::new(1, address(1))));
    }

    #[test]
    fn all_rankings_are_dropped_when_there_are_too_many_and_a_late_scan_is_ignored() {
        let mut rankings = Rankings::default();
        let early = rankings.start(Measure::Lamports);
        for number in 0..RANKINGS_MAX {
            rankings.start(Measure::Tokens(address(number)));
        }
        assert_eq!(rankings.entries.len(), 1);

        let late = rankings.start(Measure::Lamports);
        rankings.finish(Measure::Lamports, early, &Ranking::default());
        assert!(rankings.get(Measure::Lamports).is_none());
        rankings.finish(Measure::Lamports, late, &Ranking::default());
        assert!(rankings.get(Measure::Lamports).is_some());
    }
}
