//! Recognizes feature gates that other validators follow and Sundog does not (protocol/banks.md#feature-gates).

use super::{KnownGate, Rules, Support, activation, table::NEWER_GATES};
use crate::genesis::GenesisConfig;
use std::fmt;
use sundog_types::Pubkey;

/// The gates that Agave added or moved after 4.4.0.
#[must_use]
pub fn newer_gates() -> &'static [KnownGate] {
    &NEWER_GATES
}

/// A feature gate that a chain's rules do not implement. It displays as its name and what it changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UnimplementedGate(pub Pubkey);

impl UnimplementedGate {
    /// `None` if these rules follow the gate, or if Agave had retired it before them.
    #[must_use]
    pub fn under(rules: Rules, id: &Pubkey) -> Option<Self> {
        let is_implemented = match rules.gate(id) {
            Some(gate) => gate.support != Support::Unsupported,
            None => Rules::V3_1.gate(id).is_some(),
        };
        (!is_implemented).then_some(Self(*id))
    }

    /// Those that a genesis activates. Anybody can create a pending account, so only active ones count.
    pub fn in_genesis(genesis: &GenesisConfig) -> impl Iterator<Item = Self> {
        let rules = Rules::of(genesis);
        let active = genesis
            .accounts
            .iter()
            .filter(|(_, account)| activation(*account).is_some());
        active.filter_map(move |(id, _)| Self::under(rules, id))
    }

    /// Its row in the table, if it has one.
    #[must_use]
    pub fn known(self) -> Option<&'static KnownGate> {
        let newer = || newer_gates().iter().find(|gate| gate.id == self.0);
        Rules::V4_4
            .gate(&self.0)
            .or_else(newer)
            .or_else(|| Rules::V3_1.gate(&self.0))
    }
}

impl fmt::Display for UnimplementedGate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.known() {
            Some(KnownGate {
                name,
                effect: Some(effect),
                ..
            }) => write!(f, "{name} ({effect})"),
            Some(KnownGate { name, .. }) => f.write_str(name),
            None => write!(f, "{} (unknown to this release)", self.0),
        }
    }
}
