//! Finds the feature gates that a chain has activated since its genesis, and that Sundog does not implement.
//!
//! A chain with cheatcodes has none, because only Sundog runs it. A fork may hold its source's gate accounts, without effect.

use super::{Bank, gates::is_pending};
use crate::rules::{Support, UnimplementedGate, activation, newer_gates};
use solana_sdk_ids::feature;

impl Bank {
    /// A gate in our table that other validators have activated, or will activate in the next epoch.
    #[must_use]
    pub fn unimplemented_gate(&self) -> Option<UnimplementedGate> {
        if self.cheats.authority.is_some() {
            return None;
        }

        let unsupported = self
            .rules()
            .gates()
            .iter()
            .filter(|gate| gate.support == Support::Unsupported);
        for gate in unsupported.chain(newer_gates()) {
            let since = self.account(&gate.id).as_ref().and_then(activation);
            if self.is_after_genesis(since) || is_pending(&self.state, &gate.id) {
                return Some(UnimplementedGate(gate.id));
            }
        }
        None
    }

    /// Any gate that other validators have activated, even if our table lacks it. This may read every account.
    pub(super) fn search_unimplemented_gate(&self) -> Option<UnimplementedGate> {
        if self.cheats.authority.is_some() {
            return None;
        }

        let mut found = None;
        self.visit_owned(&feature::ID, &mut |id, account| {
            if self.is_after_genesis(activation(account)) {
                found = UnimplementedGate::under(self.rules(), id);
            }
            found.is_none()
        });
        found
    }

    /// A node checks the genesis when it creates its ledger. A later slot than the bank's is that of a cloned account.
    fn is_after_genesis(&self, activated: Option<u64>) -> bool {
        activated.is_some_and(|slot| (1..=self.slot().get()).contains(&slot))
    }
}
