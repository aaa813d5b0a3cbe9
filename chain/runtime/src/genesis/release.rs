//! The rules of a new chain, and what only the 4.4 rules need in a genesis.

use crate::rules::Rules;
use solana_signer::Signer;
use std::collections::{BTreeMap, BTreeSet};
use sundog_types::Pubkey;

/// Mainnet's rent, as listed at <https://solana.com/upgrades/reduced-rent>. A genesis has 6,960 by default.
pub const MAINNET_LAMPORTS_PER_BYTE: u64 = 2_575;
/// The month of that listing.
pub const MAINNET_RENT_DATE: &str = "2026-12";

/// A compressed BLS12-381 public key.
pub(crate) type BlsKey = [u8; 48];

/// The rules and gates of a new chain. See [`LocalnetGenesis::build`](super::LocalnetGenesis::build).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GenesisRules {
    pub rules: Rules,
    /// Gates to activate in addition to the default ones.
    pub activated: BTreeSet<Pubkey>,
    /// The rent, if it is not the default. Rent gates have no effect in a genesis.
    pub lamports_per_byte: Option<u64>,
    /// The BLS key of each validator's vote account. Under the 4.4 rules, one without a key has no epoch stake.
    pub bls_keys: BTreeMap<Pubkey, BlsKey>,
}

impl GenesisRules {
    /// These rules with their default gates.
    #[must_use]
    pub fn new(rules: Rules) -> Self {
        Self {
            rules,
            ..Self::default()
        }
    }

    /// Adds the BLS keys of vote accounts that are their own authorized voters.
    #[must_use]
    pub fn with_voters<'a, S: Signer + 'a>(mut self, voters: impl IntoIterator<Item = &'a S>) -> Self {
        self.bls_keys
            .extend(voters.into_iter().map(|voter| (voter.pubkey(), bls_key(voter))));
        self
    }

    /// Makes the chain run Alpenglow from its first slot. This needs the 4.4 rules.
    #[must_use]
    pub fn with_alpenglow(mut self) -> Self {
        self.activated.insert(super::ALPENGLOW_GATE);
        self
    }

    /// Whether the genesis activates a gate. Deactivating wins, except for the gate that marks the rules.
    #[must_use]
    pub fn activates(&self, id: &Pubkey, deactivated: &BTreeSet<Pubkey>) -> bool {
        let is_wanted = self
            .rules
            .gate(id)
            .is_some_and(|gate| gate.is_default || self.activated.contains(id));
        is_wanted && (*id == Rules::MARKER || !deactivated.contains(id))
    }
}

/// The BLS key that Agave derives from an authorized voter.
///
/// # Panics
/// If the signer cannot sign.
#[must_use]
pub fn bls_key(voter: &dyn Signer) -> BlsKey {
    *sundog_types::alpenglow::Keypair::derive(voter).key().bytes()
}
