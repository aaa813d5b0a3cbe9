//! Finds the filters that a change may concern, without trying every filter. Subscriptions and gRPC streams share it.

use solana_account::{AccountSharedData, ReadableAccount as _};
use std::collections::{BTreeMap, BTreeSet};
use sundog_types::Pubkey;

/// A condition that holds for everything that a filter passes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Selector {
    Address(Pubkey),
    /// The account has this owner, if one is given, and these bytes at this offset, which may be none.
    Content {
        owner: Option<Pubkey>,
        offset: usize,
        bytes: Vec<u8>,
    },
    Everything,
}

impl Selector {
    /// Selects by an owner, and by the longest of the byte strings that a filter compares at their offsets.
    pub fn content<'a>(owner: Option<Pubkey>, compared: impl Iterator<Item = (usize, &'a [u8])>) -> Self {
        let longest = compared.max_by_key(|(_, bytes)| bytes.len());
        let (offset, bytes) = longest.filter(|(_, bytes)| !bytes.is_empty()).unwrap_or_default();
        Self::Content {
            owner,
            offset,
            bytes: bytes.to_vec(),
        }
    }
}

/// An owner, and the offset and length of the compared bytes. Many filters share one, since they are made by the same code.
type Shape = (Option<Pubkey>, usize, usize);

/// Filters by their selectors. The caller numbers the filters, and limits how many there are.
#[derive(Debug, Default)]
pub struct Matcher {
    by_address: BTreeSet<(Pubkey, u64)>,
    by_content: BTreeMap<Shape, BTreeMap<Vec<u8>, BTreeSet<u64>>>,
    of_everything: BTreeSet<u64>,
}

impl Matcher {
    /// Adds one of a filter's selectors. The filter is a candidate wherever any of them holds.
    pub fn insert(&mut self, selector: Selector, filter: u64) {
        match selector {
            Selector::Address(address) => self.by_address.insert((address, filter)),
            Selector::Content { owner, offset, bytes } => {
                let by_bytes = self.by_content.entry((owner, offset, bytes.len())).or_default();
                by_bytes.entry(bytes).or_default().insert(filter)
            }
            Selector::Everything => self.of_everything.insert(filter),
        };
    }

    /// Undoes [`Self::insert`].
    pub fn remove(&mut self, selector: &Selector, filter: u64) {
        match selector {
            Selector::Address(address) => drop(self.by_address.remove(&(*address, filter))),
            Selector::Everything => drop(self.of_everything.remove(&filter)),
            Selector::Content { owner, offset, bytes } => {
                let shape = (*owner, *offset, bytes.len());
                let Some(by_bytes) = self.by_content.get_mut(&shape) else {
                    return;
                };
                let Some(filters) = by_bytes.get_mut(bytes) else { return };
                filters.remove(&filter);
                if filters.is_empty() {
                    by_bytes.remove(bytes);
                }
                if by_bytes.is_empty() {
                    self.by_content.remove(&shape);
                }
            }
        }
    }

    /// Whether it has no filter.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.by_address.is_empty() && self.by_content.is_empty() && self.of_everything.is_empty()
    }

    /// The filters that select everything, in ascending order.
    pub fn of_everything(&self) -> impl Iterator<Item = u64> {
        self.of_everything.iter().copied()
    }

    /// The filters that select one of these addresses, in ascending order.
    pub fn naming<'a>(&self, addresses: impl IntoIterator<Item = &'a Pubkey>) -> Vec<u64> {
        let mut found = Vec::new();
        for address in addresses {
            let filters = self.by_address.range((*address, 0)..=(*address, u64::MAX));
            found.extend(filters.map(|(_, filter)| *filter));
        }
        in_order(found)
    }

    /// The candidates for something that names these addresses, in ascending order.
    pub fn of_addresses<'a>(&self, addresses: impl IntoIterator<Item = &'a Pubkey>) -> Vec<u64> {
        let mut found = self.naming(addresses);
        found.extend(self.of_everything());
        in_order(found)
    }

    /// The candidates for an account, in ascending order.
    #[must_use]
    pub fn of_account(&self, address: &Pubkey, account: &AccountSharedData) -> Vec<u64> {
        let mut found = self.of_addresses([address]);
        for owner in [None, Some(*account.owner())] {
            for ((_, offset, length), by_bytes) in
                self.by_content.range((owner, 0, 0)..=(owner, usize::MAX, usize::MAX))
            {
                let bytes = account.data().get(*offset..).and_then(|rest| rest.get(..*length));
                found.extend(bytes.and_then(|bytes| by_bytes.get(bytes)).into_iter().flatten());
            }
        }
        in_order(found)
    }
}

fn in_order(mut filters: Vec<u64>) -> Vec<u64> {
    filters.sort_unstable();
    filters.dedup();
    filters
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::{collection::vec, prelude::*};
    use solana_account::Account;

    fn key() -> impl Strategy<Value = Pubkey> {
        (0..3_u8).prop_map(|byte| Pubkey::new_from_array([byte; 32]))
    }

    fn selector() -> impl Strategy<Value = Selector> {
        let content = (prop::option::of(key()), 0..4_usize, vec(0..2_u8, 0..3));
        prop_oneof![
            key().prop_map(Selector::Address),
            content.prop_map(|(owner, offset, bytes)| Selector::content(owner, [(offset, &bytes[..])].into_iter())),
            Just(Selector::Everything),
        ]
    }

    proptest! {
        #[test]
        fn the_candidates_are_the_filters_whose_selectors_hold_and_removal_leaves_nothing(
            selectors in vec(selector(), 0..30),
            (address, owner, data) in (key(), key(), vec(0..2_u8, 0..6)),
        ) {
            let mut matcher = Matcher::default();
            for (filter, selector) in (0..).zip(&selectors) {
                matcher.insert(selector.clone(), filter);
            }
            let holds = |selector: &Selector| match selector {
                Selector::Address(wanted) => *wanted == address,
                Selector::Content { owner: wanted, offset, bytes } => {
                    wanted.is_none_or(|wanted| wanted == owner) && data.get(*offset..offset + bytes.len()) == Some(bytes)
                }
                Selector::Everything => true,
            };
            let expected = Vec::from_iter((0..).zip(&selectors).filter(|(_, selector)| holds(selector)).map(|(filter, _)| filter));
            let account = Account { data: data.clone(), owner, ..Account::default() }.into();
            prop_assert_eq!(matcher.of_account(&address, &account), expected);

            for (filter, selector) in (0..).zip(&selectors) {
                matcher.remove(selector, filter);
            }
            prop_assert!(matcher.is_empty());
        }
    }
}
