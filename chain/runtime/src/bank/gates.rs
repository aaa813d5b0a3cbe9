//! Feature gates that become active later than genesis (protocol/banks.md#feature-gates).

use super::{
    epoch_rewards::reward_points::inflation_years, parameters::folded, state::BankState, sysvars::Sysvar as _, upgrades,
};
use crate::{
    rules::{self, Active, Rules, SlotTime, Support, gates},
    svm::Features,
};
use solana_account::{ReadableAccount, WritableAccount};
use solana_rent::Rent;
use solana_sdk_ids::{feature, native_loader};
use std::sync::Arc;
use sundog_cheats::{
    Refusal,
    gate_schedule::{GATE_SCHEDULE, GateSchedule, GateTiming},
};
use sundog_types::{
    Epoch, Pubkey, alpenglow,
    shred::{Gate, Gates},
};

/// The length of an activation slot in a gate's account: a tag and the slot.
const ACTIVATION_BYTES: usize = 9;
/// Like the gates of shreds, these count the ledger's epochs from their activation.
const COUNTING_EPOCHS: [Pubkey; 6] = [
    gates::double_disinflation_rate::ID,
    gates::reduce_stake_warmup_cooldown::ID,
    gates::pico_inflation::ID,
    gates::full_inflation::devnet_and_testnet::ID,
    gates::full_inflation::mainnet::certusone::enable::ID,
    gates::full_inflation::mainnet::certusone::vote::ID,
];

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
        Gate::FixedProofSize => gates::enforce_correct_proof_size::ID,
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
    Gate::ALL
        .into_iter()
        .filter(|gate| support(*gate) == Some(Support::Permanent))
        .fold(activated, Gates::with)
}

/// The slot time that the active and the pending gates lead to.
pub(super) fn final_slot_time(state: &BankState) -> SlotTime {
    let mut active = state.features.active.clone();
    active.extend(pending_gates(state).map(|gate| (gate, state.position.slot)));
    state
        .parameters
        .slot_times(&Features::new(state.features.rules, active))
        .at(u64::MAX)
}

/// Activates the pending gates whose time has come, and changes what they change. Returns whether there were any.
/// `shown_slot` is the block's number.
pub(super) fn activate_gates(state: &mut BankState, is_new_epoch: bool, shown_slot: u64) -> bool {
    let slot = state.position.slot;
    let mut new = due_gates(state, slot, is_new_epoch);
    if new.is_empty() {
        return false;
    }

    // In the order of addresses, so that every node stores them alike.
    new.sort_unstable();
    let mut schedule = state.parameters.gate_schedule.clone();
    for gate in &new {
        // Clients derive the epoch of a gate's activation from its account.
        let since = if schedule.note_activation(gate, slot) {
            shown_slot
        } else {
            slot
        };
        let mut account = state.account(gate).expect("a gate that is pending has an account");
        let data = account.data_as_mut_slice();
        data[0] = 1;
        data[1..ACTIVATION_BYTES].copy_from_slice(&since.to_le_bytes());
        state.store(*gate, account);
    }
    if schedule != state.parameters.gate_schedule {
        state.store_minted(GATE_SCHEDULE, schedule.to_account());
        Arc::make_mut(&mut state.parameters).gate_schedule = schedule;
    }

    let rules = state.features.rules;
    state.features = Arc::new(Features::new(
        rules,
        Features::active(rules, &|id| feature_activation(state, id)),
    ));
    state.slot_times = state.parameters.slot_times(&state.features);
    state.limits = state.slot_times.at(state.position.slot).limits(&state.features.active);
    state.stakes.warmup = state.parameters.warmup(&state.features);
    change_parameters(state, &new);
    add_native_programs(state);
    upgrades::replace_programs(state, &new);
    true
}

fn pending_gates(state: &BankState) -> impl Iterator<Item = Pubkey> {
    state
        .features
        .rules
        .gates()
        .iter()
        .map(|gate| gate.id)
        .filter(|id| is_pending(state, id))
}

pub(super) fn is_pending(state: &BankState, gate: &Pubkey) -> bool {
    let account = state.account(gate).filter(|account| feature::check_id(account.owner()));
    account.is_some_and(|account| account.data().len() >= ACTIVATION_BYTES && account.data()[0] == 0)
}

/// The pending gates that a block in `slot` activates.
fn due_gates(state: &BankState, slot: u64, is_new_epoch: bool) -> Vec<Pubkey> {
    let schedule = &state.parameters.gate_schedule;
    let scheduled = schedule
        .iter()
        .filter(|entry| entry.activates_at <= slot && !state.features.has(&entry.gate));
    let mut due = Vec::from_iter(scheduled.map(|entry| entry.gate));
    if is_new_epoch {
        due.extend(pending_gates(state).filter(|gate| schedule.get(gate).is_none()));
    }
    due
}

/// The gates of the next slot, if that activates any.
pub(super) fn upcoming_gates(state: &BankState) -> Option<Active> {
    let next = state.position.slot + 1;
    let due = due_gates(
        state,
        next,
        state.parameters.epoch_schedule.get_epoch(next) > state.position.epoch,
    );
    let activated = |id: &Pubkey| {
        if due.contains(id) {
            Some(next)
        } else {
            feature_activation(state, id)
        }
    };
    (!due.is_empty()).then(|| Features::active(state.features.rules, &activated))
}

/// Takes over the schedule that a cheat has written.
pub(super) fn read_schedule(state: &mut BankState) {
    let schedule = GateSchedule::read(state.account(&GATE_SCHEDULE).as_ref());
    Arc::make_mut(&mut state.parameters).gate_schedule = schedule;
    state.slot_times = state.parameters.slot_times(&state.features);
}

/// When a gate would take effect if a cheat requested it.
pub(super) fn timing(state: &BankState, id: &Pubkey) -> Result<GateTiming, Refusal> {
    let rules = state.features.rules;
    let gate = rules.gate(id).ok_or(Refusal::UnknownGate(*id))?;
    let counts_epochs =
        COUNTING_EPOCHS.contains(id) || Gate::ALL.into_iter().any(|gate| feature_of(gate, rules) == *id);
    match gate.support {
        Support::Unsupported => Err(Refusal::UnsupportedGate(gate.name)),
        Support::Permanent => Ok(GateTiming::Always),
        Support::Gated if *id == alpenglow::GATE && !state.features.has(id) => Err(Refusal::Migration),
        Support::Gated if counts_epochs => Ok(GateTiming::LedgerEpoch),
        Support::Gated if rules::slot_time_gates().any(|(gate, _)| gate == *id) => Ok(GateTiming::SlotTime),
        Support::Gated => Ok(GateTiming::NextEpoch),
    }
}

fn change_parameters(state: &mut BankState, new: &[Pubkey]) {
    if let Some(inflation) = state.features.inflation_of(new) {
        Arc::make_mut(&mut state.parameters).inflation = inflation;
    }
    if new.contains(&gates::double_disinflation_rate::ID) {
        double_disinflation(state);
    }
    if new.contains(&gates::deprecate_rent_exemption_threshold::ID) {
        set_rent(state, folded(&state.parameters.rent));
    }
    for (gate, _) in gates::RENT {
        if new.contains(&gate)
            && let Some(rent) = rent_after(state, &gate)
        {
            set_rent(state, rent);
        }
    }
}

/// Makes inflation fall twice as fast from its present rate (SIMD-0550).
pub(super) fn double_disinflation(state: &mut BankState) {
    let years = inflation_years(state);
    let inflation = &mut Arc::make_mut(&mut state.parameters).inflation;
    let present = inflation.rate(years).total;
    inflation.taper = gates::double_disinflation_rate::TAPER;
    inflation.initial = present / (1.0 - inflation.taper).powf(years);
}

/// The rent once a gate is active, if that gate sets it.
pub(super) fn rent_after(state: &BankState, gate: &Pubkey) -> Option<Rent> {
    let (_, lamports_per_byte) = gates::RENT.into_iter().find(|(id, _)| id == gate)?;
    let mut rent = state.parameters.rent.clone();
    rent.lamports_per_byte = lamports_per_byte;
    Some(rent)
}

fn set_rent(state: &mut BankState, rent: Rent) {
    Arc::make_mut(&mut state.parameters).rent = rent.clone();
    rent.store(state);
}

/// Adds the accounts of the native programs. What somebody else put at their addresses is burnt.
pub(super) fn add_native_programs(state: &mut BankState) {
    for (key, account) in state.features.native_accounts() {
        if !state
            .account(&key)
            .is_some_and(|present| native_loader::check_id(present.owner()))
        {
            state.store_minted(key, account);
        }
    }
}

pub(super) fn feature_activation(state: &BankState, gate: &Pubkey) -> Option<u64> {
    state.account(gate).as_ref().and_then(rules::activation)
}
