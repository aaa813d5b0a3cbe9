//! Profiles add up to the units that the bank charged.

use crate::{chain::*, litesvm};
use rand::{Rng as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use solana_compute_budget_interface::ComputeBudgetInstruction;
use solana_instruction::Instruction;
use std::collections::BTreeSet;
use sundog_debug::report::{CostKind, FailureKind};
use sundog_types::payments::budget;

fn generate(random: &mut ChaCha8Rng, number: u64, recorded: &[Instruction]) -> Vec<Instruction> {
    let mut instructions = budget(random.gen_range(300..9_000), number).to_vec();
    if random.gen_ratio(1, 4) {
        instructions.push(ComputeBudgetInstruction::request_heap_frame(
            random.gen_range(32..=256) << 10,
        ));
    }
    // The SPL programs take long to load, so they are rarer.
    if number.is_multiple_of(16) {
        instructions.push(recorded[number as usize / 16 % recorded.len()].clone());
        return instructions;
    }
    for _ in 0..random.gen_range(1..3) {
        let own = call(random.gen_range(0..9), [0, 1, 2, 20, 1 << 40][random.gen_range(0..5)]);
        instructions.push((0..random.gen_range(0..3)).fold(own, |inner, _| through(VAULT, inner)));
    }
    instructions
}

#[test]
fn a_thousand_generated_profiles_add_up_exactly() {
    let (mut chain, recorded) = litesvm::recorded(true);
    let recorded: Vec<_> = recorded.into_iter().map(|(instruction, _)| instruction).collect();
    let mut random = ChaCha8Rng::seed_from_u64(1);
    let transactions: Vec<_> = (0..1_000)
        .map(|number| chain.transaction(&generate(&mut random, number, &recorded)))
        .collect();

    // In one batch, so that each sees state that no bank ever holds.
    let mut endings = BTreeSet::new();
    for (transaction, meta) in transactions.iter().zip(chain.land(&transactions)) {
        let report = chain.explain(&transaction.signatures[0], None);
        assert!(report.mismatches.is_empty(), "{:?}", report.mismatches);
        let profile = report.profile.unwrap();
        let folded = profile
            .folded()
            .iter()
            .map(|line| line.rsplit(' ').next().unwrap().parse::<u64>().unwrap())
            .sum();
        let table = profile.functions.iter().map(|function| function.own).sum();
        assert_eq!(
            [profile.units, folded, table],
            [meta.compute_units.unwrap(); 3],
            "{:#?}",
            meta.logs
        );

        let kind = report.failure.map(|failure| failure.kind);
        let has_forfeited = profile
            .functions
            .iter()
            .any(|function| function.name.contains("forfeited"));
        assert!(
            !has_forfeited || kind == Some(FailureKind::AccessViolation),
            "a remainder hides in {profile:#?}"
        );
        endings.insert(format!("{kind:?}"));
    }
    assert!(endings.len() >= 5, "{endings:?}");
}

#[test]
fn syscalls_and_called_programs_have_their_own_rows() {
    let profile = Chain::new().run(&[through(ROUTER, call(AUDIT, 10))]).profile.unwrap();
    let row = |name: &str| profile.functions.iter().find(|function| function.name == name).unwrap();
    // Hashing costs 85 units, and one for every two bytes.
    assert_eq!(
        (row("sol_sha256").kind, row("sol_sha256").own),
        (CostKind::Syscall, 10 * (85 + 16))
    );

    let programs = profile
        .functions
        .iter()
        .filter(|function| function.kind == CostKind::Program);
    let invoke = row("sol_invoke_signed_c");
    assert_eq!(
        Vec::from_iter(programs.map(|program| program.total)),
        [profile.units, invoke.total - invoke.own]
    );
    let tail = "sol_invoke_signed_c;vault;entrypoint;vault::process;vault::audit;sdk::rehash;sol_sha256 1010";
    assert!(
        profile.folded().iter().any(|line| line.ends_with(tail)),
        "{:#?}",
        profile.folded()
    );
}
