//! Feature gates that a cheat requests on a running chain.

use super::{cheats::*, rules::v3_running, timeline::restarted, *};
use crate::{
    genesis::program_accounts,
    rules::{KnownGate, Support, activation, gates},
    svm::syscalls::hash_of,
};
use solana_signer::Signer as _;
use solana_system_interface::instruction::transfer;
use std::time::Duration;
use sundog_cheats::{Cheat, Destination, Payload, Refusal, gate_schedule::GateTiming};

const EPOCH_SLOTS: u64 = 64;
const MEMO: Pubkey = Pubkey::from_str_const("MemoSq4gqABAXKb96qnH8TysNcWxMyWCqXgDLGmfcHr");
/// The probe has a program for each.
const SYSCALLS: [&str; 4] = [
    "sol_big_mod_exp",
    "sol_blake3",
    "sol_remaining_compute_units",
    "sol_get_last_restart_slot",
];
const SLOT_TIME: Pubkey = gates::reduce_slot_time_to_200ms::ID;
const RENT: Pubkey = gates::set_lamports_per_byte_to_696::ID;

/// Slot 1 of a chain with cheatcodes, whose genesis has this gate or lacks it.
fn open(gate: Pubkey, has_gate: bool) -> Bank {
    open_with_rent(gate, has_gate, None)
}

fn open_with_rent(gate: Pubkey, has_gate: bool, lamports_per_byte: Option<u64>) -> Bank {
    let mut genesis = localnet(EPOCH_SLOTS);
    genesis.hashes_per_tick = Some(1_000);
    genesis.brought.insert(
        authority().pubkey(),
        solana_account::Account::empty(SOL, &Pubkey::default()),
    );
    genesis
        .brought
        .extend(sundog_cheats::genesis_accounts(&authority().pubkey()));
    for (number, syscall) in (60..).zip(SYSCALLS) {
        let call = ((u64::from(hash_of(syscall)) << 32) | 0x85).to_le_bytes();
        genesis
            .brought
            .extend(program_accounts(address(number), &v3_running(&[call]), None));
    }

    let mut rules = keyed(Rules::V4_4, &genesis);
    if has_gate {
        rules.activated.insert(gate);
        // In a genesis, the rent is a value of its own.
        rules.lamports_per_byte = gates::RENT.iter().find(|(id, _)| *id == gate).map(|(_, rent)| *rent);
    } else {
        genesis.deactivated.insert(gate);
        rules.lamports_per_byte = lamports_per_byte;
    }
    next(&start_under(&rules, &genesis))
}

const fn request(gate: Pubkey, travel: bool) -> Cheat {
    Cheat::ActivateFeature { gate, travel }
}

fn refusal(bank: &Bank, cheat: Cheat) -> Option<Refusal> {
    sundog_cheats::plan(&bank.cheat_state(), &Payload::Apply(vec![cheat])).err()
}

/// The next block, in this ledger slot.
fn skip_to(bank: Bank, slot: u64) -> Bank {
    Bank::child(&finish(bank), Slot::new(slot), NODE)
}

fn activated(bank: &Bank, gate: Pubkey) -> Option<u64> {
    bank.account(&gate).as_ref().and_then(activation)
}

fn status_of(bank: &Bank, gate: Pubkey) -> GateStatus {
    GateStatus::all(bank)
        .into_iter()
        .find(|status| status.gate.id == gate)
        .unwrap()
}

/// What an app can see of a chain's rules.
fn probe(bank: &mut Bank) -> Vec<String> {
    let call = |program| Instruction::new_with_bytes(program, b"hi", Vec::new());
    let mut many_accounts = transfer(&FAUCET, &NODE, 1);
    many_accounts
        .accounts
        .extend((100..200).map(|number| AccountMeta::new_readonly(address(number), false)));
    let parent = bank.parent_slot().get();
    let vote = VoteOnWire::consecutive(address(3), parent..=parent, bank.parent_hash()).instruction(address(3));

    let mut instructions = vec![vote, transfer(&FAUCET, &TARGET, 100_000), many_accounts, call(MEMO)];
    instructions.extend((60..).take(SYSCALLS.len()).map(|number| call(address(number))));
    let mut seen = Vec::new();
    for instruction in instructions {
        let transaction = unsigned(&[instruction], &FAUCET, bank.last_blockhash());
        let outcome = run(bank, transaction).map(|meta| (meta.status, meta.fee, meta.compute_units, meta.logs));
        seen.push(format!("{outcome:?}"));
    }
    assert!(
        seen[0].starts_with("Ok((Ok(())"),
        "the validator cannot vote: {}",
        seen[0]
    );

    let builtins = Vec::from_iter(
        bank.state
            .features
            .native_accounts()
            .iter()
            .map(|(key, _)| bank.account(key)),
    );
    let slot_time = bank.slot_time(bank.slot()).duration;
    seen.push(format!(
        "{:?}",
        (slot_time, bank.state.limits, bank.rent_minimum(165), builtins)
    ));
    seen
}

/// Checks that a chain which requests a gate ends up like one that began with it. Returns whether the probe sees the gate.
fn check_against_genesis(gate: &KnownGate) -> bool {
    let without = probe(&mut open(gate.id, false));
    let bank = open(gate.id, false);
    let travels = gates_timing(&bank, gate) != GateTiming::LedgerEpoch;
    let bank = after(bank, request(gate.id, travels));
    let bank = skip_to(bank, if travels { 20 } else { EPOCH_SLOTS });
    assert!(activated(&bank, gate.id).is_some(), "{}", gate.name);

    let parent = finish(bank);
    let mut banks = [next(&parent), next(&restarted(&parent))];
    let seen = banks.each_mut().map(probe);
    let [hash, after_restart] = banks.map(|bank| finish(bank).hash());
    assert_eq!(hash, after_restart, "{}", gate.name);

    let mut from_genesis = next(&finish(skip_to(open(gate.id, true), EPOCH_SLOTS)));
    assert_eq!(seen[0], probe(&mut from_genesis), "{}", gate.name);
    seen[0] != without
}

fn gates_timing(bank: &Bank, gate: &KnownGate) -> GateTiming {
    sundog_cheats::State::gate_timing(&bank.cheat_state(), &gate.id).unwrap()
}

fn requestable() -> impl Iterator<Item = &'static KnownGate> {
    let is_requestable = |gate: &&KnownGate| gate.support == Support::Gated && gate.name != "alpenglow";
    Rules::V4_4.gates().iter().filter(is_requestable)
}

#[test]
fn gates_with_visible_effects_give_the_results_of_a_chain_that_always_had_them() {
    let visible = [
        "reduce_slot_time_to_200ms",
        "set_lamports_per_byte_to_696",
        "enable_big_mod_exp_syscall",
        "increase_tx_account_lock_limit",
        "disable_sbpf_v0_execution",
        "raise_block_limits_to_100m",
    ];
    for name in visible {
        assert!(
            check_against_genesis(requestable().find(|gate| gate.name == name).unwrap()),
            "{name} changed nothing"
        );
    }
}

/// Checks that the validator is admitted to the three epochs after a gate's activation.
fn check_admission(gate: &KnownGate, lamports_per_byte: u64) {
    let mut bank = after(
        open_with_rent(gate.id, false, Some(lamports_per_byte)),
        request(gate.id, false),
    );
    for epoch in 1..=4 {
        bank = skip_to(bank, epoch * EPOCH_SLOTS);
        let (_, newest) = bank.state.epoch_stakes.last_key_value().unwrap();
        assert!(newest.total() > 0, "{} from a rent of {lamports_per_byte}", gate.name);
    }
    assert!(activated(&bank, gate.id).is_some(), "{}", gate.name);
}

#[test]
fn validators_stay_admitted_through_every_change_of_the_rent() {
    for gate in requestable().filter(|gate| gate.name.starts_with("set_lamports_per_byte")) {
        for lamports_per_byte in [1, 696, 2_575, 6_960, 20_000] {
            check_admission(gate, lamports_per_byte);
        }
    }
}

/// In parts, which run side by side.
fn check_part(part: usize) {
    for gate in requestable().skip(part).step_by(4) {
        check_against_genesis(gate);
        check_admission(gate, 1);
    }
}

#[test]
fn every_gate_can_be_requested_part_1() {
    check_part(0);
}

#[test]
fn every_gate_can_be_requested_part_2() {
    check_part(1);
}

#[test]
fn every_gate_can_be_requested_part_3() {
    check_part(2);
}

#[test]
fn every_gate_can_be_requested_part_4() {
    check_part(3);
}

#[test]
fn without_travel_a_gate_activates_with_the_next_epoch_and_shortens_slots_one_later_as_in_agave() {
    let bank = after(open(SLOT_TIME, false), request(SLOT_TIME, false));
    let pending = status_of(&bank, SLOT_TIME);
    let (shorter, from) = pending.slot_time.unwrap();
    assert_eq!(
        (pending.is_active, pending.activation.unwrap().slot, from.slot),
        (false, 64, 128)
    );
    assert_eq!(
        (shorter, pending.activation.unwrap().remaining),
        (Duration::from_millis(200), Duration::from_millis(62 * 400))
    );

    let bank = skip_to(bank, 63);
    assert_eq!(bank.account(&SLOT_TIME).unwrap().data(), [0; 9]);
    let bank = skip_to(bank, 66);
    assert_eq!(activated(&bank, SLOT_TIME), Some(66));
    let [last, first] = [127, 128].map(|slot| bank.slot_time(Slot::new(slot)));
    assert_eq!((last.duration.as_millis(), last.hashes_per_tick), (400, Some(1_000)));
    assert_eq!((first.duration.as_millis(), first.hashes_per_tick), (200, Some(500)));
}

#[test]
fn after_time_travel_a_gate_follows_the_epochs_that_apps_see() {
    // Slot 1 gets the number 640, so the ledger's next epoch begins one slot before the one that apps see.
    let bank = after(open(RENT, false), Cheat::TimeTravel(Destination::Epoch(10)));
    let bank = skip_to(after(bank, request(RENT, false)), 64);
    assert_eq!((bank.clock().epoch, activated(&bank, RENT)), (10, None));
    assert_eq!(status_of(&bank, RENT).activation.unwrap().epoch, 11);

    let bank = next(&finish(bank));
    assert_eq!((bank.clock().slot, activated(&bank, RENT)), (704, Some(704)));
    assert_eq!(bank.rent_minimum(0), 128 * 696);
}

#[test]
fn ordinary_time_travel_activates_a_pending_gate_and_a_second_request_changes_nothing() {
    let bank = after(open(RENT, false), request(RENT, false));
    let again = sundog_cheats::plan(&bank.cheat_state(), &Payload::Apply(vec![request(RENT, false)]));
    assert_eq!(again, Ok(BTreeMap::new()));

    let bank = after(bank, Cheat::TimeTravel(Destination::Slot(40)));
    assert_eq!(activated(&bank, RENT), None);
    let bank = after(bank, Cheat::TimeTravel(Destination::Epoch(3)));
    assert_eq!(activated(&bank, RENT), Some(193));
    assert_eq!(after(bank, request(RENT, true)).clock().slot, 194);
}

#[test]
fn lamports_at_a_gates_address_do_not_block_it() {
    let mut bank = open(RENT, false);
    assert_eq!(status(&mut bank, &[transfer(&FAUCET, &RENT, SOL)]), Ok(()));
    let bank = after(next(&finish(bank)), request(RENT, true));
    assert_eq!((activated(&bank, RENT).is_some(), bank.balance(&RENT)), (true, SOL));
}

#[test]
fn what_cannot_be_activated_is_refused_with_its_reason() {
    let bank = open(gates::pico_inflation::ID, false);
    for gate in Rules::V4_4.gates() {
        let expected = match gate.support {
            Support::Unsupported => Some(Refusal::UnsupportedGate(gate.name)),
            _ => (gate.name == "alpenglow").then_some(Refusal::Migration),
        };
        assert_eq!(refusal(&bank, request(gate.id, false)), expected, "{}", gate.name);
    }
    assert_eq!(
        refusal(&bank, request(TARGET, false)),
        Some(Refusal::UnknownGate(TARGET))
    );
    assert_eq!(
        refusal(&bank, request(gates::pico_inflation::ID, true)),
        Some(Refusal::NeedsLedgerEpoch)
    );
}
