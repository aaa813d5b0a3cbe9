//! The active feature gates of a bank, and the settings that depend on them.

use super::{Rules, Support, gates};
use crate::{
    genesis::Inflation,
    svm::{self, Engine},
};
use std::{collections::BTreeMap, sync::Arc};
use sundog_types::Pubkey;

/// The most accounts that a transaction may use.
const ACCOUNT_LOCKS_MAX: usize = 128;
/// The same limit before the gate increase_tx_account_lock_limit.
const ACCOUNT_LOCKS_BEFORE: usize = 64;

/// The active gates, each with its activation slot.
pub(crate) type Active = BTreeMap<Pubkey, u64>;

/// The active feature gates, with the settings that depend on them.
pub(crate) struct Features {
    pub(crate) rules: Rules,
    pub(crate) active: Active,
    /// The SVM of these rules, set up for these gates.
    pub(crate) engine: Arc<dyn Engine>,
    /// The active reserved keys in ascending order, for faster lookups.
    reserved_keys: Vec<Pubkey>,
    /// Whether each loaded account counts with a base size (SIMD-0186). Every transfer asks, so it is looked up once.
    pub(crate) counts_account_overhead: bool,
    /// The most accounts that a transaction may use.
    pub(crate) account_locks_max: usize,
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
        rules.gates().iter().filter_map(|gate| Some((gate.id, since(&gate.id, gate.support)?))).collect()
    }

    pub(crate) fn new(rules: Rules, active: Active) -> Self {
        let engine = svm::engine(rules, &active);
        let mut reserved_keys = engine.reserved();
        reserved_keys.sort_unstable();
        let counts_account_overhead = active.contains_key(&gates::formalize_loaded_transaction_data_size::ID);
        let has_more_locks = active.contains_key(&gates::increase_tx_account_lock_limit::ID);
        let account_locks_max = if has_more_locks { ACCOUNT_LOCKS_MAX } else { ACCOUNT_LOCKS_BEFORE };
        let accepts_v1 = active.contains_key(&gates::enable_tx_v1::ID);
        Self { rules, active, engine, reserved_keys, counts_account_overhead, account_locks_max, accepts_v1 }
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
        let mut unsupported = self.rules.gates().iter().filter(|gate| gate.support == Support::Unsupported);
        unsupported.find(|gate| self.has(&gate.id)).map(|gate| gate.name)
    }

    /// Whether an account is reserved, so that no transaction may write it.
    pub(crate) fn is_reserved(&self, key: &Pubkey) -> bool {
        self.reserved_keys.binary_search(key).is_ok()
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
        mainnet.into_iter().chain([devnet_and_testnet::ID]).filter(|gate| self.has(gate))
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
        if is_full { Some(Inflation::FULL) } else { is_pico.then_some(Inflation::PICO) }
    }
}
