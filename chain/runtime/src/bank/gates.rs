//! Feature gates that become active later than genesis (protocol/epochs.md#gates).

use super::{Bank, new};
use crate::{
    rules::{Active, Features, Rules, Support, gates},
    svm::Svm,
};
use solana_account::{AccountSharedData, ReadableAccount, WritableAccount};
use solana_rent::Rent;
use solana_sdk_ids::{feature, native_loader, sysvar};
use std::sync::Arc;
use sundog_types::{
    Epoch, Pubkey,
    shred::{Gate, Gates},
};

/// The length of an activation slot in a gate's account: a tag and the slot.
const ACTIVATION_BYTES: usize = 9;

const fn feature_of(gate: Gate, rules: Rules) -> Pubkey {
    match gate {
        Gate::ChaCha8 => gates::switch_to_chacha8_turbine::ID,
        Gate::FixedFecSet => gates::enforce_fixed_fec_set::ID,
        Gate::DataCompleteAtEnd if matches!(rules, Rules::V3_1) => {
            gates::discard_unexpected_data_complete_shreds_3_1::ID
        }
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
        let rules = self.features.rules;
        let activated = Gates::at(epoch, |gate| {
            let slot = self.features.activated(&feature_of(gate, rules))?;
            Some(Epoch::new(self.parameters.epoch_schedule.get_epoch(slot)))
        });
        // A gate applies from the epoch after its activation, but a permanent one applies in epoch 0 too.
        let support = |gate: Gate| rules.gate(&feature_of(gate, rules)).map(|known| known.support);
        Gate::ALL.into_iter().filter(|gate| support(*gate) == Some(Support::Permanent)).fold(activated, Gates::with)
    }

    /// Activates the gates that somebody has asked for, and changes what they change.
    pub(super) fn activate_gates(&mut self) {
        let mut new: Vec<Pubkey> = self.pending_gates().collect();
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
        let rules = self.features.rules;
        self.features = Arc::new(Features::new(rules, Features::active(rules, &|id| self.feature_activation(id))));
        self.slot_times = self.parameters.slot_times(&self.features);
        self.limits = self.slot_times.at(self.position.slot).limits(&self.features.active);
        self.stakes.warmup = new::warmup(&self.features, &self.parameters);
        self.change_parameters(&new);
        for (key, account) in self.features.native_accounts() {
            self.add_native(key, account);
        }
        self.replace_programs(&new);
        // Compiled programs may depend on the rules, so none is kept.
        self.svm = Svm::new(self.shown_slot(), self.position.epoch, &self.features);
    }

    fn pending_gates(&self) -> impl Iterator<Item = Pubkey> {
        self.features.rules.gates().iter().map(|gate| gate.id).filter(|id| self.is_pending(id))
    }

    fn is_pending(&self, gate: &Pubkey) -> bool {
        let account = self.account(gate).filter(|account| feature::check_id(account.owner()));
        account.is_some_and(|account| account.data().len() >= ACTIVATION_BYTES && account.data()[0] == 0)
    }

    /// In the last block of an epoch, the gates of the next one, if any becomes active then.
    pub(super) fn upcoming_gates(&self) -> Option<Active> {
        let next = self.position.slot + 1;
        let is_last = self.parameters.epoch_schedule.get_epoch(next) > self.position.epoch;
        let any = is_last && self.pending_gates().next().is_some();
        let activated = |id: &Pubkey| if self.is_pending(id) { Some(next) } else { self.feature_activation(id) };
        any.then(|| Features::active(self.features.rules, &activated))
    }

    fn change_parameters(&mut self, new: &[Pubkey]) {
        if let Some(inflation) = self.features.inflation_of(new) {
            Arc::make_mut(&mut self.parameters).inflation = inflation;
        }
        if new.contains(&gates::deprecate_rent_exemption_threshold::ID) {
            self.set_rent(new::folded(&self.parameters.rent));
        }
        for (_, lamports_per_byte) in gates::RENT.into_iter().filter(|(gate, _)| new.contains(gate)) {
            let mut rent = self.parameters.rent.clone();
            rent.lamports_per_byte = lamports_per_byte;
            self.set_rent(rent);
        }
    }

    fn set_rent(&mut self, rent: Rent) {
        Arc::make_mut(&mut self.parameters).rent = rent.clone();
        self.write_sysvar(sysvar::rent::ID, &rent, 0);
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
