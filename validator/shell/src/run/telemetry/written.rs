//! Which accounts the last blocks wrote, by which two nodes with different states find out what differs.

use super::delta::Delta;
use crate::run::policies::Policies;
use arc_swap::ArcSwapOption;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use solana_account::{AccountSharedData, ReadableAccount as _};
use solana_sdk_ids::sysvar;
use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};
use sundog_node::View;
use sundog_platform::lock;
use sundog_runtime::Bank;
use sundog_types::{Hash, Pubkey};

/// Blocks that are remembered: some minutes. When there are more, the oldest is forgotten.
const BLOCKS_MAX: usize = 512;
/// The most accounts that are remembered of one block. The others are only counted.
const ACCOUNTS_MAX: usize = 1_024;
/// The memory of all blocks, which lasts for about a minute under heavy load. When full, the oldest is forgotten.
const BYTES_MAX: usize = 16 << 20;
/// How often new blocks are looked for. They stay in memory for longer than that.
const LOOK_EVERY: Duration = Duration::from_millis(500);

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
    /// By address.
    pub accounts: Vec<WrittenAccount>,
    /// Accounts beyond those that are remembered.
    pub left_out: usize,
}

/// The short form of an account that is remembered.
#[derive(Clone, Default)]
struct Short {
    address: Pubkey,
    lamports: u64,
    owner: Pubkey,
    executable: bool,
    data_length: usize,
    data_hash: [u8; 32],
}

#[derive(Default)]
struct Block {
    bank_hash: Hash,
    parent_hash: Hash,
    accounts: Vec<Short>,
    /// This sysvar has 128 KiB and changes in every slot, so it is hashed only on request.
    slot_history: Option<Delta>,
    left_out: usize,
}

/// The last blocks of the chain that a node builds on.
#[derive(Default)]
pub struct Recent(Mutex<BTreeMap<u64, Block>>);

impl Recent {
    /// Looks for new blocks until the runtime ends.
    pub async fn follow(self: Arc<Self>, view: Arc<ArcSwapOption<View>>) {
        loop {
            tokio::time::sleep(LOOK_EVERY).await;
            let Some(view) = view.load_full() else { continue };
            let recent = Arc::clone(&self);
            if tokio::task::spawn_blocking(move || recent.learn(&view.processed)).await.is_err() {
                return;
            }
        }
    }

    /// Learns of a bank and of its parents, as far as they are new.
    fn learn(&self, newest: &Arc<Bank>) {
        let mut next = Some(Arc::clone(newest));
        while let Some(bank) = next {
            let slot = bank.slot().get();
            if lock(&self.0).get(&slot).is_some_and(|known| known.bank_hash == bank.hash()) {
                return;
            }
            let similar = lock(&self.0).values().rev().find_map(|block| block.slot_history.clone());
            self.insert(slot, Block::of(&bank, similar.as_ref()));
            next = bank.parent();
        }
    }

    fn insert(&self, slot: u64, block: Block) {
        let mut blocks = lock(&self.0);
        blocks.insert(slot, block);
        while blocks.len() > BLOCKS_MAX || bytes_of(&blocks) > BYTES_MAX {
            blocks.pop_first();
        }
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        bytes_of(&lock(&self.0))
    }

    /// What the block of a slot wrote, if it is remembered.
    pub fn at(&self, slot: u64) -> Option<Written> {
        let blocks = lock(&self.0);
        let block = blocks.get(&slot)?;
        let account = |short: &Short| WrittenAccount {
            address: short.address.to_string(),
            lamports: short.lamports,
            owner: short.owner.to_string(),
            executable: short.executable,
            data_length: short.data_length,
            data_hash: block.data_hash(short).to_string(),
        };
        Some(Written {
            slot,
            bank_hash: block.bank_hash.to_string(),
            parent_hash: block.parent_hash.to_string(),
            accounts: block.accounts.iter().map(account).collect(),
            left_out: block.left_out,
        })
    }

    /// The slots that are remembered, from the first to the last.
    pub fn range(&self) -> Option<(u64, u64)> {
        let blocks = lock(&self.0);
        Some((*blocks.first_key_value()?.0, *blocks.last_key_value()?.0))
    }
}

fn bytes_of(blocks: &BTreeMap<u64, Block>) -> usize {
    blocks.values().map(Block::memory_bytes).sum()
}

impl Block {
    fn of(bank: &Bank, similar: Option<&Delta>) -> Self {
        let mut changed: Vec<(&Pubkey, &AccountSharedData)> = bank.changed_accounts().collect();
        if !Policies::of(bank).traces_slot_sysvars {
            // These follow from the earlier blocks.
            changed.retain(|(address, _)| ![sysvar::slot_history::ID, sysvar::slot_hashes::ID].contains(address));
        }
        changed.sort_unstable_by_key(|(address, _)| **address);

        let is_history = sysvar::slot_history::check_id;
        let history = changed.iter().find(|(address, _)| is_history(address));
        let short = |(address, account): &(&Pubkey, &AccountSharedData)| Short {
            address: **address,
            lamports: account.lamports(),
            owner: *account.owner(),
            executable: account.executable(),
            data_length: account.data().len(),
            data_hash: if is_history(address) { [0; 32] } else { Sha256::digest(account.data()).into() },
        };
        Self {
            bank_hash: bank.hash(),
            parent_hash: bank.parent_hash(),
            accounts: changed.iter().take(ACCOUNTS_MAX).map(short).collect(),
            slot_history: history.map(|(_, account)| Delta::new(account.data(), similar)),
            left_out: changed.len().saturating_sub(ACCOUNTS_MAX),
        }
    }

    fn data_hash(&self, account: &Short) -> Hash {
        Hash::new_from_array(match &self.slot_history {
            Some(history) if account.address == sysvar::slot_history::ID => Sha256::digest(history.to_vec()).into(),
            _ => account.data_hash,
        })
    }

    fn memory_bytes(&self) -> usize {
        size_of_val(&self.accounts[..]) + self.slot_history.as_ref().map_or(0, Delta::memory_bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_sim::{World, WorldConfig};

    #[test]
    fn full_blocks_are_forgotten_sooner_than_small_ones() {
        for (accounts, first) in [(20, 489), (ACCOUNTS_MAX, 865)] {
            let recent = Recent::default();
            for slot in 0..=1_000 {
                recent.insert(slot, Block { accounts: vec![Short::default(); accounts], ..Block::default() });
            }
            assert_eq!(recent.range(), Some((first, 1_000)));
            assert!(recent.memory_bytes() <= BYTES_MAX);
        }
    }

    #[test]
    fn the_last_blocks_are_remembered_with_what_they_wrote_and_the_oldest_goes() {
        let mut world = World::new(WorldConfig::default());
        world.run_until(Duration::from_secs(20), |world| {
            world.hosts[0].view.as_ref().is_some_and(|view| view.processed.slot().get() > 5)
        });
        let view = world.hosts[0].view.clone().expect("a node has a view");
        let recent = Recent::default();
        recent.learn(&view.processed);
        let newest = view.processed.slot().get();
        let (first, last) = recent.range().expect("there are some");
        assert!(first < last && last == newest, "{first} {last}");
        let written = recent.at(newest).expect("it is remembered");
        assert_eq!(written.bank_hash, view.processed.hash().to_string());
        let clock = written.accounts.iter().find(|account| account.address.starts_with("SysvarC1ock"));
        assert!(clock.is_some_and(|clock| clock.data_length == 40), "{written:?}");
        assert!(recent.at(newest + 1).is_none());

        let parent = view.processed.parent().expect("it is not the root");
        let written = recent.at(parent.slot().get()).expect("it is remembered");
        assert!(written.accounts.iter().any(|account| account.address == sysvar::slot_history::ID.to_string()));
        for (address, account) in parent.changed_accounts() {
            let kept = written.accounts.iter().find(|kept| kept.address == address.to_string()).expect("it is listed");
            assert_eq!(kept.data_hash, Hash::new_from_array(Sha256::digest(account.data()).into()).to_string());
        }
    }
}
