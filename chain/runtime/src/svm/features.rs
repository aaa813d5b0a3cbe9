//! The active feature gates of a bank, and the settings that depend on them.

use super::{Engine, view::LockRules};
use crate::{
    genesis::Inflation,
    precompiles,
    rules::{Active, Rules, Support, gates},
};
use solana_account::{Account, AccountSharedData};
use solana_precompile_error::PrecompileError;
use solana_sdk_ids as ids;
use std::sync::Arc;
use sundog_types::{Pubkey, compact::CompactCollect};

/// The most accounts that a transaction may use.
const ACCOUNT_LOCKS_MAX: usize = 128;
/// The same limit before the gate increase_tx_account_lock_limit.
const ACCOUNT_LOCKS_BEFORE: usize = 64;

/// The active feature gates, with the settings that depend on them.
pub(crate) struct Features {
    pub(crate) rules: Rules,
    pub(crate) active: Active,
    /// The SVM of these rules, set up for these gates.
    pub(crate) engine: Arc<dyn Engine>,
    pub(crate) locks: LockRules,
    /// Whether each loaded account counts with a base size (SIMD-0186). Every transfer asks, so it is looked up once.
    pub(crate) counts_account_overhead: bool,
    /// Whether version 1 transactions are valid.
    pub(crate) accepts_v1: bool,
}

impl Features {
    /// Reads the gates. `activated` returns the slot in which a gate was activated, or `None` if it is not active.
    pub(crate) fn read(activated: &dyn Fn(&Pubkey) -> Option<u64>) -> Self {
        let rules = Rules::read(activated);
        Self::new(rules, Self::active(rules, activated))
    }

    /// The gates that count as active under these rules. Gates of other releases never do.
    pub(crate) fn active(rules: Rules, activated: &dyn Fn(&Pubkey) -> Option<u64>) -> Active {
        let since = |id, support| activated(id).or((support == Support::Permanent).then_some(0));
        rules
            .gates()
            .iter()
            .filter_map(|gate| Some((gate.id, since(&gate.id, gate.support)?)))
            .collect_map()
    }

    pub(crate) fn new(rules: Rules, active: Active) -> Self {
        let engine = super::engine(rules, &active);
        let mut reserved_keys = engine.reserved();
        reserved_keys.sort_unstable();

        let counts_account_overhead = active.contains_key(&gates::formalize_loaded_transaction_data_size::ID);
        let has_more_locks = active.contains_key(&gates::increase_tx_account_lock_limit::ID);
        let accounts_max = if has_more_locks {
            ACCOUNT_LOCKS_MAX
        } else {
            ACCOUNT_LOCKS_BEFORE
        };
        let locks = LockRules {
            accounts_max,
            reserved_keys,
        };
        let accepts_v1 = active.contains_key(&gates::enable_tx_v1::ID);
        Self {
            rules,
            active,
            engine,
            locks,
            counts_account_overhead,
            accepts_v1,
        }
    }

    /// The slot in which a gate became active.
    pub(crate) fn activated(&self, id: &Pubkey) -> Option<u64> {
        self.active.get(id).copied()
    }

    pub(crate) fn has(&self, id: &Pubkey) -> bool {
        self.active.contains_key(id)
    }

    /// The name of an active gate that Sundog cannot follow.
    pub(crate) fn unsupported(&self) -> Option<&'static str> {
        let mut unsupported = self
            .rules
            .gates()
            .iter()
            .filter(|gate| gate.support == Support::Unsupported);
        unsupported.find(|gate| self.has(&gate.id)).map(|gate| gate.name)
    }

    /// Whether a transaction pays no fee, given the lamports per signature of its blockhash. Agave 3.1 waives the fee
    /// for the blockhashes of slot 0.
    pub(crate) fn is_free(&self, lamports_per_signature: u64) -> bool {
        lamports_per_signature == 0 && self.rules == Rules::V3_1
    }

    /// The active gates that turn on the full inflation. Mainnet's counts only together with its vote.
    fn full_inflation(&self) -> impl Iterator<Item = Pubkey> {
        use gates::full_inflation::{devnet_and_testnet, mainnet::certusone};
        let mainnet = self.has(&certusone::vote::ID).then_some(certusone::enable::ID);
        mainnet
            .into_iter()
            .chain([devnet_and_testnet::ID])
            .filter(|gate| self.has(gate))
    }

    /// The slot in which inflation began.
    pub(crate) fn inflation_since(&self) -> u64 {
        let full = self.full_inflation().filter_map(|gate| self.activated(&gate)).min();
        full.or_else(|| self.activated(&gates::pico_inflation::ID)).unwrap_or(0)
    }

    /// The inflation that begins when these gates become active.
    pub(crate) fn inflation_of(&self, new: &[Pubkey]) -> Option<Inflation> {
        let is_full = self.full_inflation().any(|gate| new.contains(&gate));
        let is_pico = new.contains(&gates::pico_inflation::ID);
        if is_full {
            Some(Inflation::FULL)
        } else {
            is_pico.then_some(Inflation::PICO)
        }
    }

    /// The precompiles that exist.
    pub(super) fn precompiles(&self) -> impl Iterator<Item = Pubkey> {
        let all = [
            ids::ed25519_program::ID,
            ids::secp256k1_program::ID,
            ids::secp256r1_program::ID,
        ];
        all.into_iter().filter(|program| self.is_precompile(program))
    }

    pub(super) fn is_precompile(&self, program: &Pubkey) -> bool {
        [ids::ed25519_program::ID, ids::secp256k1_program::ID].contains(program)
            || (ids::secp256r1_program::check_id(program) && self.has(&gates::enable_secp256r1_precompile::ID))
    }

    pub(super) fn run_precompile(&self, program: &Pubkey, data: &[u8], all: &[&[u8]]) -> Result<(), PrecompileError> {
        let is_strict = self.has(&gates::ed25519_precompile_verify_strict::ID);
        match *program {
            ids::ed25519_program::ID => precompiles::ed25519(data, all, is_strict),
            ids::secp256k1_program::ID => precompiles::secp256k1(data, all),
            ids::secp256r1_program::ID => precompiles::secp256r1(data, all),
            _ => Err(PrecompileError::InvalidPublicKey),
        }
    }

    /// The accounts of the builtin programs and precompiles (protocol/banks.md#genesis).
    pub(crate) fn native_accounts(&self) -> Vec<(Pubkey, AccountSharedData)> {
        let account = |name: &str| Account {
            lamports: 1,
            data: name.as_bytes().to_vec(),
            owner: ids::native_loader::ID,
            executable: true,
            rent_epoch: u64::MAX,
        };
        let natives = self
            .engine
            .builtins()
            .into_iter()
            .chain(self.precompiles().map(|id| (id, "")));
        natives.map(|(id, name)| (id, account(name).into())).collect()
    }
}
