//! The slots at which a cluster was restarted by agreement of its operators (protocol/turbine.md#shred-version,
//! protocol/banks.md#bank-hash).

use crate::{Hash, Slot};
use sha2::{Digest as _, Sha256};
use std::{collections::BTreeMap, fmt};

/// The hard forks of a chain: the slots at which it was restarted, and how often at each.
///
/// Blocks up to the slot of a hard fork were made before the restart, blocks above it after. The first block that
/// reaches that slot gets a different bank hash, and all shreds of the restarted cluster a different version, so that
/// nodes that did not take part in the restart cannot be confused with those that did.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HardForks(BTreeMap<Slot, u64>);

impl HardForks {
    /// Hard forks from a list of slots; a slot that is listed twice counts twice.
    #[must_use]
    pub fn new(slots: &[Slot]) -> Self {
        slots.iter().map(|slot| (*slot, 1)).collect()
    }

    /// Adds a hard fork.
    pub fn add(&mut self, slot: Slot) {
        *self.0.entry(slot).or_default() += 1;
    }

    /// How often the chain was restarted at a slot.
    #[must_use]
    pub fn count(&self, slot: Slot) -> u64 {
        self.0.get(&slot).copied().unwrap_or_default()
    }

    /// Whether there are no hard forks.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The slot of the newest hard fork.
    #[must_use]
    pub fn last(&self) -> Option<Slot> {
        self.0.keys().next_back().copied()
    }

    /// Slots and counts, ascending.
    pub fn iter(&self) -> impl Iterator<Item = (Slot, u64)> {
        self.0.iter().map(|(slot, count)| (*slot, *count))
    }

    /// What the bank hash of a block in `slot` with its parent in `parent` is extended with: the sum of the counts of
    /// the hard forks above `parent` and up to `slot`. `None` if there are none (protocol/banks.md#bank-hash).
    #[must_use]
    pub fn between(&self, parent: Slot, slot: Slot) -> Option<u64> {
        let above = self.0.range(parent.next()..).take_while(|(fork, _)| **fork <= slot);
        above.map(|(_, count)| *count).reduce(u64::saturating_add)
    }

    /// The number that tells which chain a shred belongs to (protocol/turbine.md#shred-version). Never 0.
    #[must_use]
    pub fn shred_version(&self, genesis: &Hash) -> u16 {
        let hash = self.iter().fold(*genesis, |hash, (slot, count)| {
            let hash = Sha256::new().chain_update(hash).chain_update(slot.get().to_le_bytes());
            Hash::new_from_array(hash.chain_update(count.to_le_bytes()).finalize().into())
        });
        let (pairs, _) = hash.as_bytes().as_chunks::<2>();
        pairs
            .iter()
            .fold(0, |folded, pair| folded ^ u16::from_be_bytes(*pair))
            .saturating_add(1)
    }
}

impl FromIterator<(Slot, u64)> for HardForks {
    /// Counts of the same slot add up.
    fn from_iter<T: IntoIterator<Item = (Slot, u64)>>(counted: T) -> Self {
        let mut forks = Self::default();
        counted
            .into_iter()
            .for_each(|(slot, count)| *forks.0.entry(slot).or_default() += count);
        forks
    }
}

impl fmt::Display for HardForks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_empty() {
            return f.write_str("none");
        }
        for (index, (slot, count)) in self.iter().enumerate() {
            let comma = if index == 0 { "" } else { ", " };
            match count {
                1 => write!(f, "{comma}{slot}")?,
                _ => write!(f, "{comma}{slot} ({count} times)")?,
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn forks(slots: &[u64]) -> HardForks {
        HardForks::new(&slots.iter().map(|slot| Slot::new(*slot)).collect::<Vec<_>>())
    }

    #[test]
    fn a_block_is_extended_by_the_hard_forks_that_it_reaches() {
        let forks = forks(&[100, 100, 200]);
        let between = |parent, slot| forks.between(Slot::new(parent), Slot::new(slot));
        assert_eq!(
            (between(98, 99), between(99, 100), between(100, 101)),
            (None, Some(2), None)
        );
        assert_eq!(
            (between(99, 104), between(99, 200), between(200, 201)),
            (Some(2), Some(3), None)
        );
    }

    #[test]
    fn the_shred_version_is_of_all_of_them_in_any_order() {
        let genesis = Hash::new_from_array([3; 32]);
        let version = |slots: &[u64]| forks(slots).shred_version(&genesis);
        assert_eq!(version(&[200, 100]), version(&[100, 200]));
        let versions = [
            version(&[]),
            version(&[100]),
            version(&[100, 100]),
            version(&[100, 200]),
        ];
        assert_eq!(std::collections::BTreeSet::from(versions).len(), 4);
    }

    #[test]
    fn it_is_told_in_a_line() {
        assert_eq!(forks(&[]).to_string(), "none");
        assert_eq!(forks(&[200, 100, 100]).to_string(), "100 (2 times), 200");
    }
}
