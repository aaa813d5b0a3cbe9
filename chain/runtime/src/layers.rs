//! The changes that the blocks above the rooted accounts made: one layer for each block, and an index over them.

use crate::{
    index::Changes,
    runs::{Runs, fingerprint},
};
use indexmap::IndexMap;
use solana_account::{AccountSharedData, ReadableAccount as _};
use std::{
    hash::{BuildHasher, DefaultHasher, Hasher as _},
    sync::{Arc, OnceLock, Weak},
};
use sundog_types::{Hash, Pubkey};

/// An account with the slot in which it was last written.
pub(crate) type Stored = (AccountSharedData, u64);

/// Accounts by address, in the order in which they were first written.
pub(crate) type Accounts = IndexMap<Pubkey, AccountSharedData, Seeded>;

/// Hashes addresses with a seed that is not known before the block below is, so that nobody can choose many addresses
/// that collide. The seed affects nothing but speed.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Seeded(u64);

impl Seeded {
    pub(crate) fn new(parent: &Hash) -> Self {
        Self(u64::from_le_bytes(
            parent.as_bytes()[..8].try_into().expect("eight bytes"),
        ))
    }
}

impl BuildHasher for Seeded {
    type Hasher = DefaultHasher;

    fn build_hasher(&self) -> DefaultHasher {
        let mut hasher = DefaultHasher::new();
        hasher.write_u64(self.0);
        hasher
    }
}

/// Layers in a chunk. Forks share full chunks, so a bank keeps only one pointer for this many blocks below it.
const CHUNK_LAYERS: usize = 32;

/// The size of an entry in a map of accounts, without the account's data.
pub(crate) const ENTRY_BYTES: usize = 160;

/// Where the new state of an account comes from.
#[derive(Debug)]
pub(crate) struct Origin {
    /// The account before the block, `None` if it did not exist. It is looked up at the freeze, unless it is known earlier.
    pub(crate) before: OnceLock<Option<AccountSharedData>>,
    /// The position of the transaction that wrote it last.
    pub(crate) writer: Option<u32>,
}

impl Origin {
    /// The account before a frozen block, if it existed.
    fn account(&self) -> Option<&AccountSharedData> {
        let before = self.before.get().expect("the lattice hash has looked it up");
        before.as_ref().filter(|account| account.lamports() > 0)
    }
}

/// The changes of one block.
#[derive(Debug, Default)]
pub(crate) struct Layer {
    pub(crate) slot: u64,
    pub(crate) height: u64,
    pub(crate) accounts: Accounts,
    /// One for each of those accounts.
    pub(crate) origins: Vec<Origin>,
    /// Their data after the block and before it, once the block is frozen.
    pub(crate) data_bytes: usize,
    pub(crate) replaced_bytes: usize,
    /// What they change in the index, once the block is frozen.
    pub(crate) index: Arc<Changes>,
}

impl Layer {
    pub(crate) fn new(slot: u64, height: u64, seed: Seeded) -> Self {
        Self {
            slot,
            height,
            accounts: Accounts::with_hasher(seed),
            ..Self::default()
        }
    }

    /// Completes it, once every origin is known.
    pub(crate) fn freeze(&mut self) {
        self.accounts.shrink_to_fit();
        self.origins.shrink_to_fit();
        self.data_bytes = self.accounts.values().map(|account| account.data().len()).sum();
        let replaced = self.origins.iter().filter_map(Origin::account);
        self.replaced_bytes = replaced.map(|account| account.data().len()).sum();

        let writes = self.accounts.iter().zip(&self.origins);
        self.index = Arc::new(if self.height == 0 {
            Changes::of_genesis(self.accounts.len())
        } else {
            Changes::of(writes.map(|((address, after), origin)| (address, origin.account(), after)))
        });
    }

    pub(crate) fn get(&self, key: &Pubkey) -> Option<Stored> {
        self.accounts.get(key).map(|account| (account.clone(), self.slot))
    }

    /// Its accounts, each with its slot.
    pub(crate) fn writes(&self) -> impl Iterator<Item = (&Pubkey, &AccountSharedData, u64)> {
        self.accounts.iter().map(|(key, account)| (key, account, self.slot))
    }

    /// What an account was before this frozen block, if the block wrote it.
    pub(crate) fn get_before(&self, key: &Pubkey) -> Option<Option<Stored>> {
        let origin = &self.origins[self.accounts.get_index_of(key)?];
        Some(origin.account().map(|account| self.stored_before(account)))
    }

    /// What the accounts of this frozen block were before it. `None` for those that it created.
    pub(crate) fn replaced(&self) -> impl Iterator<Item = (&Pubkey, Option<&AccountSharedData>)> {
        self.accounts.keys().zip(self.origins.iter().map(Origin::account))
    }

    /// The slot in which a replaced account was written is not kept. No result depends on it, so the latest possible
    /// one stands in.
    pub(crate) fn stored_before(&self, account: &AccountSharedData) -> Stored {
        (account.clone(), self.slot.saturating_sub(1))
    }

    /// The bytes of its maps, without the accounts' data.
    pub(crate) fn entry_bytes(&self) -> usize {
        self.accounts.len() * (ENTRY_BYTES + size_of::<Origin>())
    }

    /// All that it keeps alive once it is frozen. Its neighbors share much of the data.
    pub(crate) fn memory_bytes(&self) -> usize {
        self.entry_bytes() + self.data_bytes + self.replaced_bytes + self.index.memory_bytes()
    }
}

/// The layers below a bank, down to the rooted accounts. The banks own them: when the root moves up, the layers below
/// it are freed, and their changes are in the rooted accounts.
#[derive(Clone, Debug, Default)]
pub(crate) struct Layers {
    /// Full chunks of [`CHUNK_LAYERS`] layers each, oldest first. Their heights are consecutive, and those of `last`
    /// follow.
    full: Vec<Arc<[Weak<Layer>]>>,
    last: Vec<Weak<Layer>>,
    /// Height of the oldest layer.
    first: u64,
    runs: Runs,
}

impl Layers {
    /// Adds the next layer on top.
    pub(crate) fn push(&mut self, layer: &Arc<Layer>) {
        let is_gone = |chunk: &Arc<[Weak<Layer>]>| chunk.iter().all(|layer| layer.strong_count() == 0);
        let gone = self.full.iter().take_while(|chunk| is_gone(chunk)).count();
        self.full.drain(..gone);
        self.first = layer.height - self.len() as u64;
        self.last.push(Arc::downgrade(layer));
        if self.last.len() == CHUNK_LAYERS {
            self.full.push(std::mem::take(&mut self.last).into());
        }
        self.runs.forget(self.first);
        self.runs.push(
            layer.height,
            layer.accounts.keys().map(|key| fingerprint(key.as_ref())).collect(),
        );
    }

    /// The account from the topmost layer that contains it.
    pub(crate) fn get(&self, key: &Pubkey) -> Option<Stored> {
        let found = self.runs.find(fingerprint(key.as_ref()), self.first, |height| {
            match self.layer((height - self.first) as usize).upgrade() {
                Some(layer) => layer.get(key).map(Some),
                // The layer was freed because the root is above it. Its changes and all below are in the rooted
                // accounts.
                None => Some(None),
            }
        });
        found.flatten()
    }

    fn len(&self) -> usize {
        self.full.len() * CHUNK_LAYERS + self.last.len()
    }

    fn layer(&self, index: usize) -> &Weak<Layer> {
        let chunk = self
            .full
            .get(index / CHUNK_LAYERS)
            .map_or(&self.last[..], |chunk| chunk);
        &chunk[index % CHUNK_LAYERS]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn layer(height: u64, accounts: &[(u8, u64)]) -> Arc<Layer> {
        let mut layer = Layer::new(10 * height, height, Seeded::default());
        for (key, lamports) in accounts {
            let key = Pubkey::new_from_array([*key; 32]);
            layer
                .accounts
                .insert(key, AccountSharedData::empty(*lamports, &Pubkey::default()));
        }
        Arc::new(layer)
    }

    #[test]
    fn the_newest_layer_answers_and_those_that_are_gone_do_not() {
        let held: Vec<_> = (5..80)
            .map(|height| layer(height, &[(1, height), (height as u8, 7)]))
            .collect();
        let mut layers = Layers::default();
        held.iter().for_each(|layer| layers.push(layer));
        let slot = |layers: &Layers, key: u8| layers.get(&Pubkey::new_from_array([key; 32])).map(|(_, slot)| slot);
        assert_eq!(slot(&layers, 1), Some(790));
        assert_eq!(slot(&layers, 6), Some(60));
        assert_eq!(slot(&layers, 90), None);
        let mut held = held;
        held.drain(..40);
        assert_eq!(
            [slot(&layers, 6), slot(&layers, 44), slot(&layers, 45)],
            [None, None, Some(450)]
        );
        layers.push(&layer(80, &[]));
        assert_eq!(
            [slot(&layers, 6), slot(&layers, 1), slot(&layers, 45)],
            [None, Some(790), Some(450)]
        );
        assert_eq!(
            (layers.first, layers.len()),
            (37, 44),
            "a chunk goes when all in it are gone"
        );
    }
}
