//! Feature gates that become active later than genesis (protocol/epochs.md#gates).

use super::{Bank, Parameters, new};
use crate::svm::{Features, Svm, gates, native_accounts};
use solana_account::{AccountSharedData, ReadableAccount, WritableAccount};
use solana_sdk_ids::{feature, native_loader, sysvar};
use std::sync::Arc;
use sundog_types::{
    Epoch, Pubkey,
    shred::{Gate, Gates},
};

/// The length of an activation slot in a gate's account: a tag and the slot.
const ACTIVATION_BYTES: usize = 9;

const fn feature_of(gate: Gate) -> Pubkey {
    match gate {
        Gate::ChaCha8 => gates::switch_to_chacha8_turbine::ID,
        Gate::FixedFecSet => gates::enforce_fixed_fec_set::ID,
        Gate::DataCompleteAtEnd => gates::discard_unexpected_data_complete_shreds::ID,
        Gate::RetransmitterSignature => gates::verify_retransmitter_signature::ID,
        Gate::ChainedConflicts => gates::chained_merkle_conflict_duplicate_proofs::ID,
        Gate::NoFanoutExperiments => gates::disable_turbine_fanout_experiments::ID,
        Gate::ExtendedFanoutExperiments => gates::enable_turbine_extended_fanout_experiments::ID,
    }
}

impl Bank {
    /// The feature gates that apply to an epoch's shreds. The result is final up to the epoch after this bank's; a
    /// descendant may activate more for later ones.
    #[must_use]
    pub fn shred_gates(&self, epoch: Epoch) -> Gates {
        Gates::at(epoch, |gate| {
            let slot = self.features.activated(&feature_of(gate))?;
            Some(Epoch::new(self.parameters.epoch_schedule.get_epoch(slot)))
        })
    }

    /// Activates the gates that somebody has asked for, and changes what they change.
    pub(super) fn activate_gates(&mut self) {
        let mut new: Vec<Pubkey> = gates::FEATURE_NAMES.keys().filter(|id| self.is_pending(id)).copied().collect();
        if new.is_empty() {
            return;
        }
        // In the order of addresses, so that every node stores them alike.
        new.sort_unstable();
        let mut activation = vec![1];
        activation.extend(self.position.slot.to_le_bytes());
        for gate in &new {
            let mut account = self.account(gate).expect("a gate that is pending has an account");
            account.data_as_mut_slice()[..ACTIVATION_BYTES].copy_from_slice(&activation);
            self.store(*gate, account);
        }
        self.features = Arc::new(Features::read(&|id| self.feature_activation(id)));
        self.stakes.slower_from = new::slower_from(&self.features, &self.parameters);
        self.change_parameters(&new);
        for (key, account) in native_accounts(&|gate| new.contains(gate)) {
            self.add_native(key, account);
        }
        self.replace_programs(&new);
        // Compiled programs may depend on the rules, so none is kept.
        self.svm = Svm::new(self.position.slot, self.position.epoch, &self.features);
    }

    fn is_pending(&self, gate: &Pubkey) -> bool {
        let account = self.account(gate).filter(|account| feature::check_id(account.owner()));
        account.is_some_and(|account| account.data().len() >= ACTIVATION_BYTES && account.data()[0] == 0)
    }

    /// In the last block of an epoch, the features of the next one, if any gate becomes active then.
    pub(super) fn upcoming_features(&self) -> Option<Features> {
        let next = self.position.slot + 1;
        let is_last = self.parameters.epoch_schedule.get_epoch(next) > self.position.epoch;
        let any = is_last && gates::FEATURE_NAMES.keys().any(|id| self.is_pending(id));
        let activated = |id: &Pubkey| if self.is_pending(id) { Some(next) } else { self.feature_activation(id) };
        any.then(|| Features::read(&activated))
    }

    fn change_parameters(&mut self, new: &[Pubkey]) {
        let mut parameters = Parameters::clone(&self.parameters);
        if let Some(inflation) = self.features.inflation_of(new) {
            parameters.inflation = inflation;
        }
        let rent_changes = new.contains(&gates::deprecate_rent_exemption_threshold::ID);
        if rent_changes {
            parameters.rent = new::folded(&parameters.rent);
        }
        self.parameters = Arc::new(parameters);
        if rent_changes {
            let rent = self.parameters.rent.clone();
            self.write_sysvar(sysvar::rent::ID, &rent, 0);
        }
    }

    /// Adds the account of a native program. What somebody else put at its address is burnt.
    pub(super) fn add_native(&mut self, key: Pubkey, account: AccountSharedData) {
        let held = self.account(&key);
        if held.as_ref().is_some_and(|held| native_loader::check_id(held.owner())) {
            return;
        }
        self.position.capitalization -= held.map_or(0, |held| held.lamports());
        self.position.capitalization += account.lamports();
        self.store(key, account);
    }
}
