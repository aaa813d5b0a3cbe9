//! Feature gates that become active later than genesis (protocol/epochs.md#gates).

use super::{parameters::folded, state::BankState, sysvars::Sysvar as _, upgrades};
use crate::{
    rules::{self, Active, Rules, SlotTime, Support, gates},
    svm::Features,
};
use solana_account::{ReadableAccount, WritableAccount};
use solana_rent::Rent;
use solana_sdk_ids::{feature, native_loader};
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

/// The feature gates that apply to an epoch's shreds.
pub(super) fn shred_gates(state: &BankState, epoch: Epoch) -> Gates {
    let rules = state.features.rules;
    let activated = Gates::at(epoch, |gate| {
        let slot = state.features.activated(&feature_of(gate, rules))?;
        Some(Epoch::new(state.parameters.epoch_schedule.get_epoch(slot)))
    });
    // A gate applies from the epoch after its activation, but a permanent one applies in epoch 0 too.
    let support = |gate: Gate| rules.gate(&feature_of(gate, rules)).map(|known| known.support);
    Gate::ALL.into_iter().filter(|gate| support(*gate) == Some(Support::Permanent)).fold(activated, Gates::with)
}

/// The slot time that the active and the pending gates lead to.
pub(super) fn final_slot_time(state: &BankState) -> SlotTime {
    let mut active = state.features.active.clone();
    active.extend(pending_gates(state).map(|gate| (gate, state.position.slot)));
    state.parameters.slot_times(&Features::new(state.features.rules, active)).at(u64::MAX)
}

/// Activates the gates that somebody has asked for, and changes what they change. Returns whether there were any.
pub(super) fn activate_gates(state: &mut BankState) -> bool {
    let mut new: Vec<Pubkey> = pending_gates(state).collect();
    if new.is_empty() {
        return false;
    }
    // In the order of addresses, so that every node stores them alike.
    new.sort_unstable();
    let mut activation = vec![1];
    activation.extend(state.position.slot.to_le_bytes());
    for gate in &new {
        let mut account = state.account(gate).expect("a gate that is pending has an account");
        account.data_as_mut_slice()[..ACTIVATION_BYTES].copy_from_slice(&activation);
        state.store(*gate, account);
    }
    let rules = state.features.rules;
    state.features = Arc::new(Features::new(rules, Features::active(rules, &|id| feature_activation(state, id))));
    state.slot_times = state.parameters.slot_times(&state.features);
    state.limits = state.slot_times.at(state.position.slot).limits(&state.features.active);
    state.stakes.warmup = state.parameters.warmup(&state.features);
    change_parameters(state, &new);
    add_native_programs(state);
    upgrades::replace_programs(state, &new);
    true
}

fn pending_gates(state: &BankState) -> impl Iterator<Item = Pubkey> {
    state.features.rules.gates().iter().map(|gate| gate.id).filter(|id| is_pending(state, id))
}

fn is_pending(state: &BankState, gate: &Pubkey) -> bool {
    let account = state.account(gate).filter(|account| feature::check_id(account.owner()));
    account.is_some_and(|account| account.data().len() >= ACTIVATION_BYTES && account.data()[0] == 0)
}

/// In the last block of an epoch, the gates of the next one, if any becomes active then.
pub(super) fn upcoming_gates(state: &BankState) -> Option<Active> {
    let next = state.position.slot + 1;
    let is_last = state.parameters.epoch_schedule.get_epoch(next) > state.position.epoch;
    let any = is_last && pending_gates(state).next().is_some();
    let activated = |id: &Pubkey| if is_pending(state, id) { Some(next) } else { feature_activation(state, id) };
    any.then(|| Features::active(state.features.rules, &activated))
}

fn change_parameters(state: &mut BankState, new: &[Pubkey]) {
    if let Some(inflation) = state.features.inflation_of(new) {
        Arc::make_mut(&mut state.parameters).inflation = inflation;
    }
    if new.contains(&gates::deprecate_rent_exemption_threshold::ID) {
        set_rent(state, folded(&state.parameters.rent));
    }
    for (_, lamports_per_byte) in gates::RENT.into_iter().filter(|(gate, _)| new.contains(gate)) {
        let mut rent = state.parameters.rent.clone();
        rent.lamports_per_byte = lamports_per_byte;
        set_rent(state, rent);
    }
}

fn set_rent(state: &mut BankState, rent: Rent) {
    Arc::make_mut(&mut state.parameters).rent = rent.clone();
    rent.store(state);
}

/// Adds the accounts of the native programs. What somebody else put at their addresses is burnt.
pub(super) fn add_native_programs(state: &mut BankState) {
    for (key, account) in state.features.native_accounts() {
        if !state.account(&key).is_some_and(|present| native_loader::check_id(present.owner())) {
            state.store_minted(key, account);
        }
    }
}

pub(super) fn feature_activation(state: &BankState, gate: &Pubkey) -> Option<u64> {
    state.account(gate).as_ref().and_then(rules::activation)
}
