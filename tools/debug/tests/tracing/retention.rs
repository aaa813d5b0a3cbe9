//! What a node retains, and for how long.

use crate::chain::*;
use rand::{Rng as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use solana_account::ReadableAccount as _;
use solana_sdk_ids::sysvar;
use sundog_runtime::bank::{
    bundle,
    retained::{self, BYTES_MAX, LANDED_MAX, Recording, SIMULATED_MAX},
};
use sundog_types::payments::budget;

fn deposit() -> Recording {
    let mut chain = Chain::new();
    chain.run(&[call(DEPOSIT, 1)]);
    retained::of(&chain.bank).get(0).unwrap().recording()
}

#[test]
fn full_queues_evict_their_oldest_and_simulations_never_evict_what_landed() {
    let mut chain = Chain::new();
    let transactions: Vec<_> = (0..=LANDED_MAX as u64)
        .map(|amount| chain.transaction(&[call(DEPOSIT, amount)]))
        .collect();
    chain.land(&transactions);
    let simulated: Vec<_> = (0..100)
        .map(|amount| chain.transaction(&[call(WITHDRAW, amount)]))
        .collect();
    for _ in 0..=SIMULATED_MAX / 100 {
        drop(bundle::simulate(&chain.bank, simulated.clone()));
    }

    let retained = retained::of(&chain.bank);
    assert_eq!(retained.since(0).len(), LANDED_MAX + SIMULATED_MAX);
    assert!(
        retained.bytes() < 1_200 * (LANDED_MAX + SIMULATED_MAX),
        "the program counts once: {}",
        retained.bytes()
    );
    let [evicted, oldest] = [0, 1].map(|index| chain.explain(&transactions[index].signatures[0], None));
    assert!(evicted.unavailable.unwrap().starts_with("no node has the state"));
    assert!(oldest.profile.is_some() && oldest.mismatches.is_empty());
}

#[test]
fn large_accounts_evict_by_bytes() {
    let mut chain = Chain::with(ELF, &[(BALANCE, VAULT, 128 << 10)]);
    for amount in 1..1_100 {
        assert_eq!(
            chain.land(&[chain.transaction(&[call(DEPOSIT, amount)])])[0].status,
            Ok(())
        );
    }
    let retained = retained::of(&chain.bank);
    assert!((BYTES_MAX * 9 / 10..=BYTES_MAX).contains(&retained.bytes()));
    assert!(retained.get(0).is_none() && retained.get(1_098).is_some());
}

#[test]
fn one_transaction_in_each_slot_keeps_exact_sysvars_within_the_budget_for_ten_thousand() {
    let mut chain = Chain::new();
    for id in 0..600 {
        chain.land(&[chain.transaction(&[call(DEPOSIT, 1)])]);
        let sysvars = retained::of(&chain.bank).get(id).unwrap().recording().sysvars;
        for address in [
            sysvar::slot_hashes::ID,
            sysvar::recent_blockhashes::ID,
            sysvar::clock::ID,
        ] {
            assert!(
                sysvars[&address] == chain.bank.account(&address).unwrap().data(),
                "{address} at {id}"
            );
        }
        chain = chain.next_slot();
    }
    assert!(retained::of(&chain.bank).bytes() / 600 < BYTES_MAX / LANDED_MAX / 2);
}

#[test]
fn builtins_dropped_batches_and_internal_simulations_are_not_retained() {
    let mut chain = Chain::new();
    chain.land(&[chain.transaction(&budget(1_000, 1))]);
    let transaction = chain.transaction(&[call(DEPOSIT, 1)]);
    drop((
        chain.bank.simulate(transaction.clone(), None),
        chain.bank.execute(vec![transaction]),
    ));
    assert_eq!(retained::of(&chain.bank).bytes(), 0);
}

#[test]
fn a_trace_on_other_state_differs_in_its_error_units_and_logs() {
    let mut recording = deposit();
    recording.accounts.get_mut(&BALANCE).unwrap().0.data.fill(u8::MAX);
    assert_eq!(
        recording
            .verdict
            .differences(&recording.trace(|_, _, _| {}).unwrap().verdict)
            .len(),
        3
    );
}

#[test]
fn a_recording_with_a_program_from_a_later_slot_is_refused() {
    let mut recording = deposit();
    let holder = sundog_runtime::genesis::code_address(&recording.accounts[&VAULT].0).unwrap();
    recording.accounts.get_mut(&holder).unwrap().0.data[4] = 2;
    assert!(recording.trace(|_, _, _| {}).is_err());
}

#[test]
fn recordings_round_trip_and_survive_truncation_and_mutation() {
    let mut recording = deposit();
    // Without the bulk, most mutations hit the structure.
    recording.sysvars.retain(|_, data| data.len() < 100);
    let bytes = recording.encode();
    assert_eq!(Recording::decode(&bytes).unwrap().encode(), bytes);

    let mut random = ChaCha8Rng::seed_from_u64(1);
    for _ in 0..1_000 {
        let (mut mutated, at) = (bytes.clone(), random.gen_range(0..bytes.len()));
        assert!(Recording::decode(&bytes[..at]).is_none());
        mutated[at] = random.r#gen();
        drop(Recording::decode(&mutated).map(|recording| recording.trace(|_, _, _| {})));
    }
}
