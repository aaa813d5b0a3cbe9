//! The accounts that recent blocks wrote. When two nodes' bank hashes diverge, comparing these shows where.

use super::delta::Delta;
use arc_swap::ArcSwapOption;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use solana_account::{AccountSharedData, ReadableAccount as _};
use solana_sdk_ids::{sysvar, vote};
use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};
use sundog_backend::handles::policies::Policies;
use sundog_node::View;
use sundog_runtime::Bank;
use sundog_types::{Hash, Pubkey, block::ROLLING_SYSVARS, kernel::sha256::Kernel, lock};

/// The most blocks that are kept, which is a few minutes' worth. The oldest is evicted first.
const BLOCKS_MAX: usize = 512;
/// The most accounts that are kept for one block. The others are only counted.
const ACCOUNTS_MAX: usize = 1_024;
/// The memory limit for all blocks, which is about a minute's worth under heavy load. The oldest is evicted first.
const BYTES_MAX: usize = 16 << 20;
/// Sysvars and vote accounts change a little in every block. This many of them are kept as deltas, and hashed only on
/// request. Any others are hashed at once, like the accounts of users, whose data would take far more memory.
const DELTAS_MAX: usize = 16;
/// The size of a vote account. A larger account of the vote program is not kept as a delta.
const VOTE_ACCOUNT_BYTES: usize = 3_762;
/// How often we poll for new banks. A bank stays in memory for longer than that.
const POLL_EVERY: Duration = Duration::from_millis(500);

/// An account after the block that wrote it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WrittenAccount {
    pub address: String,
    pub lamports: u64,
    pub owner: String,
    pub executable: bool,
    pub data_length: usize,
    /// The SHA-256 of its data, in base58.
    pub data_hash: String,
}

/// What a block wrote.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Written {
    pub slot: u64,
    pub bank_hash: String,
    pub parent_hash: String,
    /// Sorted by address.
    pub accounts: Vec<WrittenAccount>,
    /// How many more accounts the block wrote than are listed.
    pub left_out: usize,
}

/// An account without its data.
#[derive(Clone, Default)]
struct AccountSummary {
    address: Pubkey,
    lamports: u64,
    owner: Pubkey,
    executable: bool,
    data_length: usize,
    /// Zero if the data is kept as a delta, which is hashed on request.
    data_hash: [u8; 32],
}

/// The data of a block's sysvars and vote accounts, each stored as its differences from an earlier version.
type Deltas = BTreeMap<Pubkey, Delta>;

#[derive(Default)]
struct Block {
    bank_hash: Hash,
    parent_hash: Hash,
    accounts: Vec<AccountSummary>,
    deltas: Arc<Deltas>,
    delta_bytes: usize,
    left_out: usize,
}

/// What the last blocks of the fork that a node builds on wrote, by slot.
#[derive(Default)]
pub struct Recent(Mutex<BTreeMap<u64, Block>>);

impl Recent {
    /// Looks for new blocks until the runtime ends.
    pub async fn follow(self: Arc<Self>, view: Arc<ArcSwapOption<View>>) {
        loop {
            tokio::time::sleep(POLL_EVERY).await;
            let Some(view) = view.load_full() else { continue };
            let recent = Arc::clone(&self);
            let recorded = tokio::task::spawn_blocking(move || recent.record(&view.processed)).await;
            if recorded.is_err() {
                return;
            }
        }
    }

    /// Records a bank, and its ancestors back to the first one that is already known.
    fn record(&self, newest: &Arc<Bank>) {
        let is_new = |bank: &Arc<Bank>| {
            lock(&self.0)
                .get(&bank.slot().get())
                .is_none_or(|known| known.bank_hash != bank.hash())
        };
        let chain = std::iter::successors(Some(Arc::clone(newest)), |bank| bank.parent());
        let new: Vec<_> = chain.take_while(is_new).take(BLOCKS_MAX).collect();

        // The oldest goes first, so that each block can share the bases of its parent's deltas.
        for bank in new.iter().rev() {
            let parent_deltas = lock(&self.0)
                .get(&bank.parent_slot().get())
                .map(|parent| Arc::clone(&parent.deltas));
            self.insert(bank.slot().get(), Block::of(bank, &parent_deltas.unwrap_or_default()));
        }
    }

    fn insert(&self, slot: u64, block: Block) {
        let mut blocks = lock(&self.0);
        blocks.insert(slot, block);
        while blocks.len() > BLOCKS_MAX || total_bytes(&blocks) > BYTES_MAX {
            blocks.pop_first();
        }
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        total_bytes(&lock(&self.0))
    }

    /// What the block of a slot wrote, if it is still kept.
    pub fn at(&self, slot: u64) -> Option<Written> {
        let blocks = lock(&self.0);
        let block = blocks.get(&slot)?;
        let account = |summary: &AccountSummary| WrittenAccount {
            address: summary.address.to_string(),
            lamports: summary.lamports,
            owner: summary.owner.to_string(),
            executable: summary.executable,
            data_length: summary.data_length,
            data_hash: block.data_hash(summary).to_string(),
        };
        Some(Written {
            slot,
            bank_hash: block.bank_hash.to_string(),
            parent_hash: block.parent_hash.to_string(),
            accounts: block.accounts.iter().map(account).collect(),
            left_out: block.left_out,
        })
    }

    /// The first and the last slot that are kept.
    pub fn range(&self) -> Option<(u64, u64)> {
        let blocks = lock(&self.0);
        let (first, _) = blocks.first_key_value()?;
        let (last, _) = blocks.last_key_value()?;
        Some((*first, *last))
    }
}

fn total_bytes(blocks: &BTreeMap<u64, Block>) -> usize {
    blocks.values().map(Block::memory_bytes).sum()
}

/// Hashes each account's data. A program's accounts mostly have the same length, so they can be hashed as one batch.
fn hash_data<'a>(mut accounts: Vec<(&'a Pubkey, &AccountSharedData)>) -> BTreeMap<&'a Pubkey, [u8; 32]> {
    accounts.sort_unstable_by_key(|(_, account)| account.data().len());
    let mut hashes = BTreeMap::new();
    for batch in accounts.chunk_by(|(_, one), (_, next)| one.data().len() == next.data().len()) {
        let data: Vec<_> = batch.iter().map(|(_, account)| account.data()).collect();
        let mut digests = vec![[0; 32]; data.len()];
        Kernel::best().digests(&[], &data, &mut digests);
        hashes.extend(batch.iter().map(|(address, _)| *address).zip(digests));
    }
    hashes
}

impl Block {
    fn of(bank: &Bank, parent_deltas: &Deltas) -> Self {
        let mut changed: Vec<(&Pubkey, &AccountSharedData)> = bank.changed_accounts().collect();
        if !Policies::of(bank).traces_slot_sysvars {
            // These follow from the earlier blocks.
            changed.retain(|(address, _)| ![sysvar::slot_history::ID, sysvar::slot_hashes::ID].contains(address));
        }
        changed.sort_unstable_by_key(|(address, _)| **address);

        let sysvars = changed.iter().filter(|(address, _)| ROLLING_SYSVARS.contains(address));
        let votes = changed
            .iter()
            .filter(|(_, account)| *account.owner() == vote::ID && account.data().len() <= VOTE_ACCOUNT_BYTES);
        let mut deltas = Deltas::new();
        for (address, account) in sysvars.chain(votes).take(DELTAS_MAX) {
            deltas.insert(**address, Delta::new(account.data(), parent_deltas.get(*address)));
        }

        let kept = &changed[..changed.len().min(ACCOUNTS_MAX)];
        let without_delta = kept
            .iter()
            .copied()
            .filter(|(address, _)| !deltas.contains_key(*address));
        let hashes = hash_data(without_delta.collect());

        let summary = |(address, account): &(&Pubkey, &AccountSharedData)| AccountSummary {
            address: **address,
            lamports: account.lamports(),
            owner: *account.owner(),
            executable: account.executable(),
            data_length: account.data().len(),
            data_hash: hashes.get(address).copied().unwrap_or_default(),
        };
        Self {
            bank_hash: bank.hash(),
            parent_hash: bank.parent_hash(),
            accounts: kept.iter().map(summary).collect(),
            delta_bytes: deltas.values().map(Delta::memory_bytes).sum(),
            deltas: Arc::new(deltas),
            left_out: changed.len().saturating_sub(ACCOUNTS_MAX),
        }
    }

    fn data_hash(&self, account: &AccountSummary) -> Hash {
        Hash::new_from_array(match self.deltas.get(&account.address) {
            Some(delta) => Sha256::digest(delta.to_vec()).into(),
            None => account.data_hash,
        })
    }

    fn memory_bytes(&self) -> usize {
        size_of_val(&self.accounts[..]) + self.delta_bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_sim::{World, WorldConfig};

    #[test]
    fn batched_hashing_gives_each_account_the_hash_of_its_data() {
        let account = |number: u8| {
            let length = [0, 165, 65_536][usize::from(number) % 3] + usize::from(number == 7);
            let account = solana_account::Account {
                data: vec![number; length],
                ..Default::default()
            };
            (Pubkey::from([number; 32]), account.into())
        };
        let accounts: Vec<(Pubkey, AccountSharedData)> = (0..60).map(account).collect();
        let hashes = hash_data(accounts.iter().map(|(address, account)| (address, account)).collect());
        for (address, account) in &accounts {
            assert_eq!(hashes[address], <[u8; 32]>::from(Sha256::digest(account.data())));
        }
    }

    #[test]
    fn full_blocks_are_evicted_sooner_than_small_ones() {
        for (accounts, first) in [(20, 489), (ACCOUNTS_MAX, 865)] {
            let recent = Recent::default();
            for slot in 0..=1_000 {
                recent.insert(
                    slot,
                    Block {
                        accounts: vec![AccountSummary::default(); accounts],
                        ..Block::default()
                    },
                );
            }
            assert_eq!(recent.range(), Some((first, 1_000)));
            assert!(recent.memory_bytes() <= BYTES_MAX);
        }
    }

    #[test]
    fn recent_blocks_are_recorded_with_the_accounts_that_they_wrote() {
        let mut world = World::new(WorldConfig::default());
        world.run_until(Duration::from_secs(20), |world| {
            world.hosts[0]
                .observed
                .view
                .as_ref()
                .is_some_and(|view| view.processed.slot().get() > 5)
        });
        let view = world.hosts[0].observed.view.clone().expect("a node has a view");
        let recent = Recent::default();
        recent.record(&view.processed);

        let newest = view.processed.slot().get();
        let (first, last) = recent.range().expect("there are some");
        assert!(first < last && last == newest, "{first} {last}");

        let written = recent.at(newest).expect("it is remembered");
        assert_eq!(written.bank_hash, view.processed.hash().to_string());
        let clock = written
            .accounts
            .iter()
            .find(|account| account.address.starts_with("SysvarC1ock"));
        assert!(clock.is_some_and(|clock| clock.data_length == 40), "{written:?}");
        assert!(recent.at(newest + 1).is_none());

        let parent = view.processed.parent().expect("it is not the root");
        let written = recent.at(parent.slot().get()).expect("it is remembered");
        assert!(
            written
                .accounts
                .iter()
                .any(|account| account.address == sysvar::slot_history::ID.to_string())
        );
        for (address, account) in parent.changed_accounts() {
            let kept = written
                .accounts
                .iter()
                .find(|kept| kept.address == address.to_string())
                .expect("it is listed");
            assert_eq!(
                kept.data_hash,
                Hash::new_from_array(Sha256::digest(account.data()).into()).to_string()
            );
        }
    }
}
