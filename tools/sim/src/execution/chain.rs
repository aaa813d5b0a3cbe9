//! The genesis of a seed, and the banks that one node builds on it.

use super::generator::{Cast, ChainView, Usage};
use serde::Serialize;
use solana_account::{Account, AccountSharedData};
use solana_transaction::versioned::VersionedTransaction;
use std::{fmt, sync::Arc};
use sundog_ledger::MemoryStore;
use sundog_runtime::{
    Bank, GenesisConfig, RootedAccounts, Rules,
    genesis::{FEATURE_GATES, GenesisRules, GenesisValidator, Inflation, LocalnetGenesis},
};
use sundog_types::{Hash, LAMPORTS_PER_SOL, Pubkey, Slot, store::Store};

/// The shortest epoch, so that every chain crosses a boundary or two.
const SLOTS_PER_EPOCH: u64 = 32;
const LEADER: Pubkey = Pubkey::new_from_array([1; 32]);
const FAUCET: Pubkey = Pubkey::new_from_array([2; 32]);
const LEADER_STAKE: Pubkey = Pubkey::new_from_array([3; 32]);

/// The SVM and the feature gates of a chain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Release {
    Current,
    Older,
    /// It counts loaded bytes the old way, until SIMD-0186 activates in its second epoch.
    OlderBeforeSimd186,
}

impl Release {
    pub(super) const fn of(seed: u64) -> Self {
        match seed % 4 {
            0 | 2 => Self::Current,
            1 => Self::Older,
            _ => Self::OlderBeforeSimd186,
        }
    }

    pub(super) const fn rules(self) -> Rules {
        match self {
            Self::Current => Rules::V4_4,
            Self::Older | Self::OlderBeforeSimd186 => Rules::V3_1,
        }
    }
}

impl fmt::Display for Release {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let detail = match self {
            Self::OlderBeforeSimd186 => ", with SIMD-0186 pending",
            Self::Current | Self::Older => "",
        };
        write!(f, "the {} rules{detail}", self.rules())
    }
}

/// A genesis with the cast's accounts. The cast votes for its only validator, whose stake therefore earns rewards.
pub(super) fn genesis(release: Release, cast: &Cast) -> GenesisConfig {
    let validator = GenesisValidator {
        identity: LEADER,
        identity_lamports: 500 * LAMPORTS_PER_SOL,
        vote: cast.first_vote_account(),
        vote_authority: cast.authority(),
        vote_lamports: 100 * LAMPORTS_PER_SOL,
        stake: LEADER_STAKE,
        delegated: 1_000 * LAMPORTS_PER_SOL,
    };
    let mut rules = GenesisRules::new(release.rules());
    // Tower BFT never verifies a BLS key.
    rules.bls_keys.insert(validator.vote, [7; 48]);

    let mut localnet = LocalnetGenesis::new(1_700_000_000, FAUCET, vec![validator]);
    localnet.ticks_per_slot = 2;
    localnet.slots_per_epoch = SLOTS_PER_EPOCH;
    localnet.inflation = Inflation::FULL;
    localnet.more_accounts = cast.genesis_accounts();
    if release == Release::OlderBeforeSimd186 {
        let is_simd_186 = |name| name == "formalize_loaded_transaction_data_size";
        let gate = FEATURE_GATES.iter().find(|gate| is_simd_186(gate.name));
        let pending = Account::new_with_data(LAMPORTS_PER_SOL, vec![0; 9], &solana_sdk_ids::feature::ID);
        localnet.brought.insert(gate.expect("3.1 knows it").id, pending);
    }
    localnet.build(&rules).expect("the cast's keys are distinct")
}

/// One node's chain. It shares nothing with another's, not even compiled programs.
pub(super) struct Chain {
    store: Arc<dyn Store>,
    pub(super) tip: Arc<Bank>,
}

impl Chain {
    pub(super) fn new(genesis: &GenesisConfig) -> Self {
        let store: Arc<dyn Store> = Arc::new(MemoryStore::new());
        let accounts = Arc::new(RootedAccounts::new(Arc::clone(&store)));
        let tip = Bank::genesis_block(genesis, accounts).expect("its gates are supported");
        Self { store, tip }
    }

    pub(super) fn begin(&self, slot: u64) -> Bank {
        Bank::child(&self.tip, Slot::new(slot), LEADER)
    }

    /// Freezes a block, which becomes the tip. Its blockhash follows from its slot alone, so that a plan's transactions
    /// stay valid when others are removed.
    pub(super) fn finish(&mut self, mut bank: Bank) {
        let mut blockhash = [9; 32];
        blockhash[..8].copy_from_slice(&bank.slot().get().to_le_bytes());
        while !bank.is_complete() {
            bank.register_tick(&Hash::new_from_array(blockhash));
        }
        bank.freeze();
        self.tip = Arc::new(bank);
    }

    /// Roots the tip and starts again from the store, with empty caches.
    pub(super) fn restart(&mut self) {
        let batch = self.tip.root_batch();
        self.store.commit(&batch, false).expect("memory does not fail");
        let accounts = Arc::new(RootedAccounts::new(Arc::clone(&self.store)));
        self.tip = Bank::restore(accounts).expect("the root was just stored");
    }
}

/// An open block, as the generator sees it.
pub(super) struct BankView<'a> {
    pub(super) bank: &'a Bank,
    pub(super) blockhash: Hash,
}

impl ChainView for BankView<'_> {
    fn account(&self, key: &Pubkey) -> Option<AccountSharedData> {
        self.bank.account(key)
    }

    fn rent_minimum(&self, length: usize) -> u64 {
        self.bank.rent_minimum(length)
    }

    fn blockhash(&self) -> Hash {
        self.blockhash
    }

    fn simulate(&self, transaction: &VersionedTransaction) -> Option<Usage> {
        let simulation = self.bank.simulate(transaction.clone(), None);
        Some(Usage {
            units: simulation.outcome.ok()?.compute_units?.try_into().ok()?,
            loaded_bytes: simulation.loaded_bytes,
        })
    }
}
