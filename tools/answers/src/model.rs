//! The state after each block of each fork, built from the genesis and the blocks' writes.

use crate::answer::{BlockFacts, Landing, Outcome};
use solana_account::{AccountSharedData, ReadableAccount as _};
use solana_sdk_ids::sysvar;
use std::{collections::BTreeMap, sync::Arc};
use sundog_ledger::{FrozenBlock, Ledger, LedgerError, MemoryStore};
use sundog_runtime::{Bank, GenesisConfig, RootedAccounts};
use sundog_types::{Hash, Pubkey, Signature, Slot, block::ROLLING_SYSVARS};

/// The lengths of the [`ROLLING_SYSVARS`]. Ledgers do not keep their writes, so the model knows only their balances.
const ROLLING_SYSVAR_BYTES: [usize; 3] = [20_488, 131_097, 6_008];

/// The blocks of one run. Each holds a handle to every account, so it suits hundreds of blocks and accounts.
pub struct Model {
    /// By bank hash.
    blocks: BTreeMap<Hash, Arc<Block>>,
    by_slot: BTreeMap<u64, Vec<Arc<Block>>>,
    /// Whether blocks of abandoned forks may be missing.
    lacks_forks: bool,
    /// Stand-ins for the [`ROLLING_SYSVARS`], which have their lamports and no data.
    rolling_sysvars: [AccountSharedData; 3],
}

/// A block, and the state after it.
pub(crate) struct Block {
    pub(crate) slot: u64,
    parent: Option<Hash>,
    pub(crate) facts: BlockFacts,
    /// The addresses that each transaction names.
    mentions: Vec<Vec<Pubkey>>,
    /// The blockhash that each was signed with.
    blockhashes: Vec<Hash>,
    pub(crate) accounts: BTreeMap<Pubkey, AccountSharedData>,
}

impl Block {
    /// Its transactions, each with the addresses that it names.
    pub(crate) fn landings(&self) -> impl Iterator<Item = (Landing, &[Pubkey])> {
        self.facts
            .transactions
            .iter()
            .zip(&self.mentions)
            .map(|(outcome, mentions)| {
                let landing = Landing {
                    slot: self.slot,
                    signature: outcome.signature,
                    is_ok: outcome.is_ok,
                    block_time: Some(self.facts.time),
                };
                (landing, mentions.as_slice())
            })
    }
}

/// The blocks that the cluster kept.
pub(crate) struct Fork {
    pub(crate) blocks: BTreeMap<u64, Arc<Block>>,
    pub(crate) landings: BTreeMap<Signature, Landing>,
    /// For each transaction, the slot of its blockhash.
    pub(crate) signed_at: BTreeMap<Signature, u64>,
}

impl Model {
    /// The model of a chain that has only its first block.
    ///
    /// # Panics
    /// If no node could start from the genesis.
    pub(crate) fn new(genesis: &GenesisConfig) -> Self {
        let rooted = Arc::new(RootedAccounts::new(Arc::new(MemoryStore::new())));
        let bank = Bank::genesis_block(genesis, rooted).expect("nodes have started from this genesis");
        let mut model = Self {
            blocks: BTreeMap::new(),
            by_slot: BTreeMap::new(),
            lacks_forks: false,
            rolling_sysvars: ROLLING_SYSVAR_BYTES
                .map(|bytes| AccountSharedData::empty(bank.rent_minimum(bytes), &sysvar::ID)),
        };

        let mut first = Block {
            slot: bank.slot().get(),
            parent: None,
            facts: BlockFacts {
                blockhash: bank.last_blockhash(),
                parent: bank.parent_slot().get(),
                height: bank.block_height(),
                time: bank.clock().unix_timestamp,
                transactions: Vec::new(),
            },
            mentions: Vec::new(),
            blockhashes: Vec::new(),
            accounts: BTreeMap::new(),
        };
        for (address, account) in bank.changed_accounts() {
            write(&mut first.accounts, address, account);
        }
        model.insert(bank.hash(), first);
        model
    }

    /// The model of the blocks that the ledgers of stopped nodes hold. One of them must begin at the genesis. Blocks of
    /// abandoned forks may have been purged, and responses from those are checked only for their supply.
    ///
    /// # Errors
    /// If a ledger cannot be read.
    pub fn of_ledgers(genesis: &GenesisConfig, ledgers: &[Ledger]) -> Result<Self, LedgerError> {
        let mut stored = Vec::new();
        for ledger in ledgers {
            for (slot, _) in ledger.slots(Slot::ZERO, Slot::new(u64::MAX), usize::MAX)? {
                let block = ledger.whole_block(slot)?;
                stored.extend(block.map(|(block, details)| FrozenBlock::new(block, details)));
            }
        }
        stored.sort_by_key(|block| block.slot);

        let mut model = Self::new(genesis);
        model.lacks_forks = true;
        for block in &stored {
            model.add(block);
        }
        Ok(model)
    }

    /// Adds a block, unless it is there already or its parent is not.
    pub(crate) fn add(&mut self, frozen: &FrozenBlock) {
        let meta = &frozen.meta;
        let parent_hash = frozen.details.header.as_ref().map(|header| header.parent_hash);
        let Some(parent) = parent_hash.and_then(|hash| self.blocks.get(&hash)) else {
            return;
        };
        if self.blocks.contains_key(&meta.bank_hash) {
            return;
        }

        let mut accounts = parent.accounts.clone();
        for written in &frozen.details.writes {
            write(&mut accounts, &written.address, &written.account);
        }
        accounts.extend(ROLLING_SYSVARS.into_iter().zip(self.rolling_sysvars.clone()));

        let mut transactions = Vec::new();
        let mut mentions = Vec::new();
        let mut blockhashes = Vec::new();
        for executed in &frozen.transactions {
            transactions.push(Outcome {
                signature: executed.signature(),
                is_ok: executed.meta.status.is_ok(),
                post_balances: executed.meta.post_balances.clone(),
            });
            mentions.push(executed.addresses().copied().collect());
            blockhashes.push(*executed.transaction.message.recent_blockhash());
        }

        let block = Block {
            slot: frozen.slot.get(),
            parent: parent_hash,
            facts: BlockFacts {
                blockhash: meta.blockhash,
                parent: parent.slot,
                height: parent.facts.height + 1,
                time: meta.block_time,
                transactions,
            },
            mentions,
            blockhashes,
            accounts,
        };
        self.insert(meta.bank_hash, block);
    }

    fn insert(&mut self, bank_hash: Hash, block: Block) {
        let block = Arc::new(block);
        self.by_slot.entry(block.slot).or_default().push(Arc::clone(&block));
        self.blocks.insert(bank_hash, block);
    }

    /// Every block of a slot, on any fork. A leader that equivocates makes more than one.
    pub(crate) fn versions(&self, slot: u64) -> &[Arc<Block>] {
        self.by_slot.get(&slot).map_or(&[], Vec::as_slice)
    }

    /// Whether a node may have had a block in this slot that the model does not know.
    pub(crate) fn may_lack(&self, slot: u64) -> bool {
        self.lacks_forks && self.versions(slot).is_empty()
    }

    /// The block with this bank hash, and its ancestors.
    pub(crate) fn fork(&self, tip: &Hash) -> Fork {
        let mut blocks = BTreeMap::new();
        let mut next = self.blocks.get(tip);
        while let Some(block) = next {
            blocks.insert(block.slot, Arc::clone(block));
            next = block.parent.and_then(|hash| self.blocks.get(&hash));
        }

        let mut slots = BTreeMap::new();
        let mut landings = BTreeMap::new();
        let mut signed_at = BTreeMap::new();
        for block in blocks.values() {
            for ((landing, _), blockhash) in block.landings().zip(&block.blockhashes) {
                landings.insert(landing.signature, landing);
                signed_at.insert(landing.signature, slots.get(blockhash).copied().unwrap_or_default());
            }
            slots.insert(block.facts.blockhash, block.slot);
        }
        Fork {
            blocks,
            landings,
            signed_at,
        }
    }
}

fn write(accounts: &mut BTreeMap<Pubkey, AccountSharedData>, address: &Pubkey, account: &AccountSharedData) {
    if account.lamports() == 0 {
        accounts.remove(address);
    } else {
        accounts.insert(*address, account.clone());
    }
}
