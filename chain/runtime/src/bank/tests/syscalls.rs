//! Programs that call a syscall which the chain lacks.

use super::{rules::v3_running, *};
use crate::{
    bank::missing_syscalls::{behind_failure, in_genesis},
    genesis::program_accounts,
    svm::syscalls::{GATED, hash_of},
};
use solana_account::Account;
use solana_instruction_error::InstructionError;

const PROGRAM: Pubkey = address(50);
const MEMO: Pubkey = Pubkey::from_str_const("MemoSq4gqABAXKb96qnH8TysNcWxMyWCqXgDLGmfcHr");

fn call(syscall: &str) -> [u8; 8] {
    ((u64::from(hash_of(syscall)) << 32) | 0x85).to_le_bytes()
}

fn v3(instructions: &[[u8; 8]]) -> BTreeMap<Pubkey, Account> {
    program_accounts(PROGRAM, &v3_running(instructions), None).into()
}

fn warnings(rules: Rules, accounts: &BTreeMap<Pubkey, Account>) -> String {
    in_genesis(accounts, &|id| rules.gate(id).is_some_and(|gate| gate.is_default)).concat()
}

/// Calls a program in a block, where it must fail as it does in Agave, and returns the diagnosis.
fn diagnose(rules: Rules, accounts: BTreeMap<Pubkey, Account>) -> Option<String> {
    let mut genesis = localnet(64);
    genesis.brought.extend(accounts);
    let mut bank = next(&start_under(&keyed(rules, &genesis), &genesis));
    let transaction = unsigned(
        &[Instruction::new_with_bytes(PROGRAM, b"hi", vec![])],
        &FAUCET,
        bank.last_blockhash(),
    );
    let meta = run(&mut bank, transaction).unwrap();
    assert_eq!(
        meta.status,
        Err(TransactionError::InstructionError(
            0,
            InstructionError::ProgramFailedToComplete
        ))
    );
    assert!(meta.logs.iter().flatten().all(|line| line.starts_with("Program ")));
    behind_failure(&bank, &meta)
}

#[test]
fn a_v3_programs_missing_syscall_is_named_with_its_cause() {
    let unknown = format!("with the hash {:#010x}", hash_of("sol_future"));
    for (syscall, said) in [
        (
            "sol_big_mod_exp",
            "sol_big_mod_exp, which needs a new chain with --activate-feature enable_big_mod_exp_syscall",
        ),
        (
            "sol_invoke_signed_v2",
            "sol_invoke_signed_v2, which Sundog does not support",
        ),
        ("sol_get_fees_sysvar", "sol_get_fees_sysvar, which Solana has removed"),
        ("sol_future", &unknown),
    ] {
        let internal_call = [0x85, 0x10, 0, 0, 0, 0, 0, 0];
        let program = v3(&[call("sol_log_64_"), internal_call, call(syscall)]);
        for sentence in [warnings(Rules::V4_4, &program), diagnose(Rules::V4_4, program).unwrap()] {
            assert!(
                sentence.contains(said) && sentence.contains(&PROGRAM.to_string()),
                "{sentence}"
            );
            assert_eq!(sentence.matches("the syscall").count(), 1, "{sentence}");
        }
    }
}

#[test]
fn a_v0_programs_missing_syscall_is_named_by_its_symbol_and_sound_programs_get_no_warning() {
    let bundled = localnet(64).build(&GenesisRules::new(Rules::V3_1)).unwrap().accounts;
    let mut memo = bundled[&MEMO].clone();
    let symbol = memo.data.windows(9).position(|bytes| bytes == b"sol_log_\0").unwrap();
    memo.data[symbol..symbol + 8].copy_from_slice(b"sol_new\n");

    for rules in [Rules::V3_1, Rules::V4_4] {
        assert_eq!(warnings(rules, &bundled), "");
        let upgradeable = program_accounts(PROGRAM, &memo.data, None).into();
        for program in [BTreeMap::from([(PROGRAM, memo.clone())]), upgradeable] {
            let said = r"calls the syscall sol_new\n, which Sundog does not support";
            assert!(warnings(rules, &program).ends_with(said));
            assert_eq!(diagnose(rules, program), Some(format!("program {PROGRAM} {said}")));
        }
    }
}

#[test]
fn each_gate_that_a_message_recommends_adds_its_syscall() {
    for (syscall, name) in GATED {
        let gate = Rules::V4_4.gates().iter().find(|gate| gate.name == name).expect(name);
        let said = in_genesis(&v3(&[call(syscall)]), &|id| [Rules::MARKER, gate.id].contains(id)).concat();
        assert!(said.is_empty(), "{said}");
    }
}

#[test]
fn p256_is_named_although_it_has_no_syscall_of_its_own() {
    let choose_p256 = [0xb7, 1, 0, 0, 7, 0, 0, 0];
    let said = diagnose(Rules::V4_4, v3(&[choose_p256, call("sol_curve_group_op")])).unwrap();
    assert!(
        said.contains("sol_curve_group_op, possibly for the curve P-256"),
        "{said}"
    );
}

#[test]
fn another_failure_is_not_blamed_on_a_syscall_that_was_never_reached() {
    assert_eq!(
        diagnose(Rules::V4_4, v3(&[call("abort"), call("sol_big_mod_exp")])),
        None
    );
}

#[test]
fn a_long_list_is_cut_short_and_a_truncated_program_is_skipped() {
    let calls = Vec::from_iter((0..100).map(|number| call(&format!("sol_{number}"))));
    assert!(warnings(Rules::V4_4, &v3(&calls)).ends_with(", and 96 more"));
    assert_eq!(
        warnings(
            Rules::V4_4,
            &program_accounts(PROGRAM, &v3_running(&calls)[..200], None).into()
        ),
        ""
    );
}
