//! The lattice hash: a sum over all accounts that can be updated for changed accounts without reading the others
//! (protocol/banks.md#bank-hash).

use rayon::prelude::*;
use solana_account::{AccountSharedData, ReadableAccount as _};
use solana_lattice_hash::{batch::Accumulator, lt_hash::LtHash};
use std::{collections::BTreeMap, ops::Range, sync::Arc};
use sundog_types::{Pubkey, header::LatticeSum};

/// Address, the account before a change (`None` where it did not exist), and after.
pub(crate) type Change<'a> = (&'a Pubkey, Option<AccountSharedData>, &'a AccountSharedData);

/// The number of changes from which it is worth hashing on several threads.
const PARALLEL_FROM: usize = 256;
/// How many accounts [`Paged`] hashes at once.
const PAGE: usize = 4 * PARALLEL_FROM;

/// The sum over all accounts that have lamports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Lattice(Box<LtHash>);

impl Default for Lattice {
    fn default() -> Self {
        Self(Box::new(LtHash::identity()))
    }
}

impl Lattice {
    /// Adds an account to the sum.
    pub fn add(&mut self, key: &Pubkey, account: &AccountSharedData) {
        self.apply(1, &|_| (key, None, account));
    }

    /// Removes an account from the sum. It must be in the same state as when it was added.
    pub fn remove(&mut self, key: &Pubkey, account: &AccountSharedData) {
        let gone = AccountSharedData::default();
        self.apply(1, &|_| (key, Some(account.clone()), &gone));
    }

    /// Updates the sum for `count` changes: address, the account before (`None` if it did not exist) and after. Since
    /// the order of a sum does not matter, threads may share the work.
    pub(crate) fn apply<'a>(&mut self, count: usize, change: &(dyn Fn(usize) -> Change<'a> + Sync)) {
        let sum = |places: Range<usize>| {
            // An accumulator hashes eight or sixteen accounts at once, but can only add.
            let mut added = Accumulator::new();
            let mut removed = Accumulator::new();
            for (key, before, after) in places.map(change) {
                if before.as_ref() == Some(after) {
                    continue;
                }
                if let Some(before) = &before {
                    accumulate(&mut removed, key, before);
                }
                accumulate(&mut added, key, after);
            }

            let mut sum = added.into_lt_hash();
            sum.mix_out(&removed.into_lt_hash());
            sum
        };
        let threads = rayon::current_num_threads();
        if count < PARALLEL_FROM || threads == 1 {
            self.0.mix_in(&sum(0..count));
            return;
        }
        let size = count.div_ceil(threads).max(PARALLEL_FROM);
        let parts: Vec<usize> = (0..count).step_by(size).collect();
        let sums: Vec<LtHash> = parts
            .into_par_iter()
            .map(|start| sum(start..(start + size).min(count)))
            .collect();
        sums.iter().for_each(|part| self.0.mix_in(part));
    }

    /// The hash as bytes: 1,024 little-endian u16.
    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        self.0.0.iter().flat_map(|element| element.to_le_bytes()).collect()
    }

    /// The hash as headers and proofs hold it.
    pub(crate) fn to_sum(&self) -> LatticeSum {
        LatticeSum::from_bytes(self.to_bytes().as_array().expect("1,024 numbers of two bytes"))
    }

    /// The BLAKE3 hash of the lattice hash's bytes, as a short form.
    #[must_use]
    pub fn checksum(&self) -> [u8; 32] {
        self.0.checksum().0
    }

    /// Reads the hash from its bytes.
    #[must_use]
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (elements, rest) = bytes.as_chunks::<2>();
        let elements: Vec<u16> = elements.iter().map(|two| u16::from_le_bytes(*two)).collect();
        rest.is_empty()
            .then_some(Self(Box::new(LtHash(elements.try_into().ok()?))))
    }
}

/// Adds an account to a sum. An account without lamports adds nothing.
fn accumulate(sum: &mut Accumulator, key: &Pubkey, account: &AccountSharedData) {
    if account.lamports() == 0 {
        return;
    }

    let mut message = sum.start_message();
    message.add_part(&account.lamports().to_le_bytes());
    message.add_part(account.data());
    message.add_part(&[u8::from(account.executable())]);
    message.add_part(account.owner().as_ref());
    message.add_part(key.as_ref());
    message.finish();
}

/// The elements that a few large accounts last added to a sum, so that removing them again takes no hashing.
///
/// It has one entry for each address, so use it only for a fixed set.
#[derive(Clone, Default)]
pub(crate) struct Elements(BTreeMap<Pubkey, Arc<(AccountSharedData, Lattice)>>);

impl Elements {
    pub(crate) fn apply(&mut self, sum: &mut Lattice, (key, before, after): Change<'_>) {
        if let Some(before) = before {
            match self.0.get(key).map(Arc::as_ref) {
                Some((account, element)) if *account == before => sum.0.mix_out(&element.0),
                _ => sum.remove(key, &before),
            }
        }

        let mut element = Lattice::default();
        element.add(key, after);
        sum.0.mix_in(&element.0);
        self.0.insert(*key, Arc::new((after.clone(), element)));
    }
}

/// A sum over accounts that come one after another. They are hashed in pages, on several threads if available.
#[derive(Default)]
pub(crate) struct Paged {
    sum: Lattice,
    page: Vec<(Pubkey, AccountSharedData)>,
}

impl Paged {
    pub(crate) fn add(&mut self, key: Pubkey, account: AccountSharedData) {
        self.page.push((key, account));
        if self.page.len() == PAGE {
            self.flush();
        }
    }

    fn flush(&mut self) {
        self.sum.apply(self.page.len(), &|index| {
            (&self.page[index].0, None, &self.page[index].1)
        });
        self.page.clear();
    }

    pub(crate) fn finish(mut self) -> Lattice {
        self.flush();
        self.sum
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_accounts_at_once_give_the_sum_of_their_blake3_hashes() {
        let account = |length: usize| AccountSharedData::new_with_data(1, vec![7; length], &Pubkey::default());
        // Their hashed bytes end on both sides of every block and of the chunk, where the batches change method.
        let accounts = Vec::from_iter((0..1_100).map(|length| (Pubkey::new_unique(), account(length))));

        let mut expected = Lattice::default();
        for (key, account) in &accounts {
            let bytes = [&1_u64.to_le_bytes(), account.data(), &[0; 33], key.as_ref()].concat();
            expected.0.mix_in(&LtHash::with(blake3::Hasher::new().update(&bytes)));
        }
        let mut sum = Lattice::default();
        sum.apply(accounts.len(), &|index| (&accounts[index].0, None, &accounts[index].1));
        assert_eq!(sum, expected);
    }

    #[test]
    fn a_remembered_element_is_used_only_for_the_same_account() {
        let key = Pubkey::new_from_array([1; 32]);
        let version = |lamports| AccountSharedData::new_with_data(lamports, vec![0; 5_000], &key);
        let (mut elements, mut sum, mut expected) = <(Elements, Lattice, Lattice)>::default();

        for (before, after) in [
            (None, 1),
            (Some(1), 2),
            (Some(7), 3),
            (Some(3), 3),
            (Some(3), 0),
            (Some(0), 4),
        ] {
            let after = version(after);
            elements.apply(&mut sum, (&key, before.map(version), &after));
            expected.apply(1, &|_| (&key, before.map(version), &after));
            assert_eq!(sum, expected);
        }
    }
}
