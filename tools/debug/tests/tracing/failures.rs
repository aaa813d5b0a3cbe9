//! Each planted failure is traced to its line.

use crate::chain::*;
use solana_instruction::{AccountMeta, Instruction};
use sundog_debug::report::{Failure, FailureKind};
use sundog_runtime::bank::retained::{self, Kind};
use sundog_types::payments::budget;

#[track_caller]
fn check(instructions: &[Instruction], kind: FailureKind, text: &str) -> Failure {
    let failure = Chain::new().run(instructions).failure.expect("it fails");
    assert!(
        failure.kind == kind && line(&failure.place).contains(text),
        "{failure:#?}"
    );
    failure
}

/// The workspace's functions on the stack, each after its invocation's number.
fn own_functions(failure: &Failure) -> String {
    let own = failure.place.stack.iter().filter(|each| each.frame.is_own);
    let names = own.map(|each| {
        format!(
            "{} {}",
            each.instruction,
            each.frame.function.as_ref().unwrap().rsplit("::").next().unwrap()
        )
    });
    names.collect::<Vec<_>>().join(", ")
}

#[test]
fn a_panic_is_traced_into_an_inlined_function() {
    let failure = check(&[call(CHARGE_FEE, 3)], FailureKind::Panic, "FEES[tier as usize]");
    assert_eq!(own_functions(&failure), "1 fee, 1 charge_fee, 1 process");
    assert!(
        failure
            .place
            .stack
            .iter()
            .find(|each| each.frame.is_own)
            .unwrap()
            .is_inlined
    );
}

#[test]
fn an_access_violation_names_the_load() {
    check(&[call(RESTORE, 1 << 40)], FailureKind::AccessViolation, "read_volatile");
}

#[test]
fn an_exhausted_budget_names_the_loop_or_the_syscall() {
    let failure = check(&[call(ACCRUE, u64::MAX)], FailureKind::Budget, "(0..days)");
    assert!(own_functions(&failure).ends_with("1 accrue, 1 process"));
    check(&[call(AUDIT, u64::MAX)], FailureKind::Budget, "sdk::rehash");
}

#[test]
fn a_returned_error_names_the_check_that_made_it() {
    let failure = check(&[call(WITHDRAW, 1)], FailureKind::Returned, "if amount > *self.balance");
    assert_eq!(own_functions(&failure), "1 debit, 1 withdraw, 1 process");
    check(
        &[call(CHECK_DEADLINE, 0)],
        FailureKind::Returned,
        "if sdk::slot() > last_slot",
    );
}

#[test]
fn a_builtin_error_is_followed_through_its_conversion_to_a_code() {
    check(
        &[call(DEPOSIT, u64::MAX), call(DEPOSIT, 1)],
        FailureKind::Returned,
        "checked_add",
    );
    check(
        &[Instruction {
            data: vec![1],
            ..call(0, 0)
        }],
        FailureKind::Returned,
        "parse(input.data)?",
    );
    check(
        &[Instruction {
            accounts: Vec::new(),
            ..call(0, 0)
        }],
        FailureKind::Returned,
        "first_word",
    );
    check(&[call(99, 0)], FailureKind::Returned, "match tag");
}

#[test]
fn the_stack_crosses_two_invocations() {
    let [limit, _] = budget(50_000, 0);
    let deep = through(ROUTER, through(VAULT, call(WITHDRAW, 9)));
    let failure = check(
        &[limit, through(ROUTER, call(DEPOSIT, 1)), deep],
        FailureKind::Returned,
        "if amount >",
    );
    let callers = "3.1 forward, 3.1 process, 3 forward, 3 process";
    assert_eq!(
        own_functions(&failure),
        format!("3.1.1 debit, 3.1.1 withdraw, 3.1.1 process, {callers}")
    );
    assert_eq!(failure.place.stack.last().unwrap().program, ROUTER.to_string());
}

#[test]
fn a_builtins_error_names_the_line_that_called_it() {
    let mut instruction = through(VAULT, call(99, 0));
    instruction.accounts[1] = AccountMeta::new_readonly(address(0), false);
    let failure = check(&[instruction], FailureKind::Returned, "sdk::invoke");
    assert_eq!(failure.place.stack[0].program_name, "system");
}

#[test]
fn an_account_that_already_exists_is_placed_at_its_init() {
    let accounts =
        "#[derive(Accounts)]\npub struct Open {\n    #[account(\n        init,\n    )]\n    pub cash_box: Box,\n}\n";
    let names = ["cashBox", "system"].map(|name| serde_json::json!({"name": name}));
    let idl = serde_json::json!({
        "address": VAULT.to_string(),
        "metadata": {"name": "vault", "version": "0.1.0", "spec": "0.1.0"},
        "instructions": [{"name": "open", "discriminator": [5], "accounts": names, "args": []}],
    });
    let mut chain = Chain::new();
    chain.write("src/accounts.rs", accounts.as_bytes());
    chain.write("target/idl/vault.json", idl.to_string().as_bytes());

    let allocate = [&8_u32.to_le_bytes()[..], &16_u64.to_le_bytes()].concat();
    let metas = vec![
        AccountMeta::new(PAYER, true),
        AccountMeta::new_readonly(address(0), false),
    ];
    let open = through(VAULT, Instruction::new_with_bytes(address(0), &allocate, metas));
    let failure = chain.run(&[open.clone(), open]).failure.expect("the second one fails");
    assert_eq!(
        (line(&failure.place), failure.place.stack[0].program_name.as_str()),
        ("init,", "system")
    );
}

#[test]
fn a_rejected_preflight_is_traced_on_the_state_of_that_moment() {
    let mut chain = Chain::new();
    let withdrawal = chain.transaction(&[call(WITHDRAW, 5)]);
    assert!(
        retained::simulate(&chain.bank, withdrawal.clone())
            .outcome
            .unwrap()
            .status
            .is_err()
    );
    chain.run(&[call(DEPOSIT, 100)]);

    let report = chain.explain(&withdrawal.signatures[0], None);
    assert_eq!(
        (report.execution.unwrap().kind, report.mismatches.len()),
        (Kind::Simulation, 0)
    );
    assert_eq!(line(&report.failure.unwrap().place), "if amount > *self.balance {");
    assert!(
        chain.explain(&withdrawal.signatures[0], Some(1)).unavailable.is_some(),
        "it is in no block"
    );
}
