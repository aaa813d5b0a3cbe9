//! Which rooted accounts each program owns, so that a question about a program need not read all accounts.
//!
//! It is in memory only: a node reads every account when it starts, to check them against the lattice hash.

use solana_account::{AccountSharedData, ReadableAccount as _};
use solana_sdk_ids::system_program;
use std::collections::{BTreeMap, BTreeSet};
use sundog_types::Pubkey;

/// Accounts that are listed, in about 40 MB. When full, the program with the most accounts is no longer listed: it has
/// the least to gain.
const LISTED_MAX: usize = 262_144;
/// Programs that are not listed. When there are more, none is.
const UNLISTED_MAX: usize = 256;

/// The accounts of each program. Those of the system program, the wallets, are never listed.
#[derive(Default)]
pub(crate) struct Owners {
    accounts_of: BTreeMap<Pubkey, BTreeSet<Pubkey>>,
    owner_of: BTreeMap<Pubkey, Pubkey>,
    unlisted: BTreeSet<Pubkey>,
    /// The newest root's changes, which the node thread leaves to a worker or the next reader.
    deferred: Vec<(Pubkey, AccountSharedData)>,
}

impl Owners {
    /// Whether a write matters to the index. Most keep the account's owner, or create a wallet.
    pub(crate) fn is_changed_by(before: Option<&AccountSharedData>, after: &AccountSharedData) -> bool {
        let program = |account: &AccountSharedData| {
            Some(*account.owner()).filter(|owner| account.lamports() > 0 && !system_program::check_id(owner))
        };
        before.and_then(program) != program(after)
    }

    /// Queues the changes of a root. Those of the previous root are applied now, if nobody has done so.
    pub(crate) fn defer(&mut self, changes: Vec<(Pubkey, AccountSharedData)>) {
        self.catch_up();
        self.deferred = changes;
    }

    /// Applies the queued changes.
    pub(crate) fn catch_up(&mut self) {
        for (key, account) in std::mem::take(&mut self.deferred) {
            self.follow(key, &account);
        }
    }

    /// Takes the newest state of an account.
    pub(crate) fn follow(&mut self, key: Pubkey, account: &AccountSharedData) {
        if let Some(before) = self.owner_of.remove(&key)
            && self
                .accounts_of
                .get_mut(&before)
                .is_some_and(|keys| keys.remove(&key) && keys.is_empty())
        {
            self.accounts_of.remove(&before);
        }
        if account.lamports() > 0 && self.lists(account.owner()) {
            self.owner_of.insert(key, *account.owner());
            self.accounts_of.entry(*account.owner()).or_default().insert(key);
        }
        if self.owner_of.len() > LISTED_MAX {
            let (&largest, _) = self
                .accounts_of
                .iter()
                .max_by_key(|(_, keys)| keys.len())
                .expect("it is full");
            for key in self.accounts_of.remove(&largest).unwrap_or_default() {
                self.owner_of.remove(&key);
            }
            self.unlisted.insert(largest);
        }
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        // An account takes three keys, in B-tree nodes that are about two thirds full.
        self.owner_of.len() * 3 * size_of::<Pubkey>() * 3 / 2
    }

    fn lists(&self, owner: &Pubkey) -> bool {
        !system_program::check_id(owner) && self.unlisted.len() <= UNLISTED_MAX && !self.unlisted.contains(owner)
    }

    /// The accounts of a program. `None` if they are not listed.
    pub(crate) fn accounts_of(&mut self, owner: &Pubkey) -> Option<BTreeSet<Pubkey>> {
        self.catch_up();
        self.lists(owner)
            .then(|| self.accounts_of.get(owner).cloned().unwrap_or_default())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(number: usize) -> Pubkey {
        Pubkey::try_from(number.to_be_bytes().repeat(4)).expect("32 bytes")
    }

    fn owned_by(owner: usize) -> AccountSharedData {
        AccountSharedData::new(1, 0, &key(owner))
    }

    #[test]
    fn an_account_is_listed_with_its_newest_owner_until_it_is_closed() {
        let mut owners = Owners::default();
        [1, 2]
            .into_iter()
            .for_each(|owner| owners.follow(key(9), &owned_by(owner)));
        assert_eq!(
            [0, 1, 2].map(|owner| owners.accounts_of(&key(owner))),
            [None, Some([].into()), Some([key(9)].into())]
        );
        owners.follow(key(9), &AccountSharedData::new(0, 0, &key(2)));
        assert!(owners.owner_of.is_empty() && owners.accounts_of.is_empty());
    }

    #[test]
    fn when_it_is_full_the_largest_program_gives_way_and_at_last_all_do() {
        let mut owners = Owners::default();
        (0..LISTED_MAX + 9).for_each(|number| owners.follow(key(number), &owned_by(if number < 5 { 1 } else { 2 })));
        assert_eq!(
            [1, 2].map(|owner| owners.accounts_of(&key(owner)).map(|keys| keys.len())),
            [Some(5), None]
        );
        (0..2 * LISTED_MAX).for_each(|number| owners.follow(key(number), &owned_by(3 + number / 64)));
        assert!(owners.owner_of.len() <= LISTED_MAX && owners.unlisted.len() == UNLISTED_MAX + 1);
        assert_eq!(owners.accounts_of(&key(1)), None);
    }

    #[test]
    fn only_one_root_is_deferred_and_a_reader_sees_it() {
        let mut owners = Owners::default();
        owners.defer(vec![(key(8), owned_by(1)), (key(9), owned_by(1))]);
        assert!(owners.owner_of.is_empty());
        owners.defer(vec![(key(9), owned_by(2))]);
        assert_eq!((owners.owner_of.len(), owners.deferred.len()), (2, 1));
        assert_eq!(
            [1, 2].map(|owner| owners.accounts_of(&key(owner))),
            [Some([key(8)].into()), Some([key(9)].into())]
        );
    }
}
