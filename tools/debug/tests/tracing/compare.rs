//! A suite's transactions are replayed with other gates, or with another build.

use crate::chain::*;
use serde_json::{Value, json};
use solana_instruction::{AccountMeta, Instruction};
use sundog_debug::{
    Workspace,
    compare::{
        Build, Comparer,
        report::{Cause, Comparison},
    },
};
use sundog_reports::queries::{NodeId, Reply, Silence, Source, Unanswered, query};
use sundog_runtime::{
    bank::retained::{self, Replayer},
    genesis::code_address,
};
use sundog_types::{
    Pubkey,
    sbpf::{self, EXIT, Op, op},
};

/// The vault's addition in `deposit`, its rate of interest, and its error code.
const ADD_AMOUNT: Op = op(0x0f, 1, 3, 0, 0);
const RATE: Op = op(0x27, 4, 0, 0, 3);
const INSUFFICIENT: Op = sbpf::set(1, 6_001);
/// Syscalls, by the hashes of their names.
const LOG: Op = op(0x85, 0, 0, 0, 0x2075_59bd);
const SET_RETURN_DATA: Op = op(0x85, 0, 0, 0, 0xa226_d3eb_u32.cast_signed());
const SHA512: Op = op(0x85, 0, 0, 0, 0x9229_cdcc_u32.cast_signed());
/// Where a program's input has the data of its first account.
const DATA: i16 = 96;

struct Node<'a>(&'a Chain);

impl Source for Node<'_> {
    fn get(&self, path: &str, _: Option<NodeId>) -> Result<Vec<Reply<Value>>, Unanswered> {
        let facts = self.0.respond(path.trim_start_matches("explore/"));
        Ok(vec![Reply {
            node: NodeId(0),
            name: "node-0".to_owned(),
            facts,
        }])
    }

    fn miss(&self, _: Silence) {}
}

fn read(comparer: &mut Comparer, chain: &Chain) {
    comparer.read_page(&Node(chain), &query::executions_from(0).ask(&Node(chain)).unwrap()[0]);
}

fn compare(chain: &Chain, build: Option<Build>) -> Comparison {
    let mut comparer = Comparer::new(&Workspace::new(chain.workspace.path()), build);
    read(&mut comparer, chain);
    comparer.finish()
}

fn build(elf: &[u8]) -> Option<Build> {
    Some(Build::new(elf.to_vec(), "old", Some(VAULT)).unwrap())
}

fn land(chain: &mut Chain, instructions: &[Instruction]) {
    for instruction in instructions {
        chain.land(&[chain.transaction(std::slice::from_ref(instruction))]);
    }
}

/// A chain that runs this program, and a workspace that has built it.
fn chain_of(elf: &[u8], instructions: &[Instruction]) -> Chain {
    let mut chain = Chain::older(elf);
    chain.write(BUILD, elf);
    chain.write("target/deploy/vault.so", elf);
    land(&mut chain, instructions);
    chain
}

/// The vault's account is only its balance, so its discriminator is empty.
fn write_idl(chain: &Chain) {
    let fields = json!([{"name": "balance", "type": "u64"}]);
    let idl = json!({
        "address": VAULT.to_string(),
        "metadata": {"name": "vault", "version": "0.1.0", "spec": "0.1.0"},
        "instructions": [{"name": "accrue", "discriminator": [ACCRUE], "accounts": [], "args": []}],
        "accounts": [{"name": "Vault", "discriminator": []}],
        "types": [{"name": "Vault", "type": {"kind": "struct", "fields": fields}}],
        "errors": [{"code": 6001, "name": "InsufficientFunds"}],
    });
    chain.write("target/idl/vault.json", idl.to_string().as_bytes());
}

#[track_caller]
fn only_cause(comparison: &Comparison) -> &Cause {
    assert!(
        comparison.incomplete.is_empty() && comparison.causes.len() == 1,
        "{comparison:#?}"
    );
    &comparison.causes[0]
}

fn text(cause: &Cause) -> Option<&str> {
    cause.location.as_ref()?.text.as_deref()
}

fn errors(cause: &Cause) -> [Option<&str>; 2] {
    let error = cause.transactions[0].error.as_ref().unwrap();
    [&error.before, &error.after].map(|error| Some(error.as_ref()?.rsplit_once(": ")?.1))
}

/// An SBPF v0 program, whose loader reads sections.
fn sbpf_v0(code: &[Op]) -> Vec<u8> {
    let (code, names) = (code.as_flattened(), b"\0.text\0.shstrtab\0\0\0\0\0\0\0\0");
    let [code_at, names_at] = [64, 64 + code.len() as u64];
    let sections_at = names_at + names.len() as u64;
    let header = [
        1 << 32 | 247 << 16 | 3,
        code_at,
        64,
        sections_at,
        56 << 48 | 64 << 32,
        2 << 48 | 3 << 32 | 64 << 16,
    ];
    let text = [1 << 32 | 1, 6, code_at, code_at, code.len() as u64, 0, 8, 0];
    let strings = [3 << 32 | 7, 0, 0, names_at, names.len() as u64, 0, 1, 0];
    let bytes = |words: &[u64]| Vec::from_iter(words.iter().flat_map(|word| word.to_le_bytes()));
    let sections = bytes([[0; 8], text, strings].as_flattened());
    [
        &b"\x7fELF\x02\x01\x01\0\0\0\0\0\0\0\0\0"[..],
        &bytes(&header),
        code,
        names,
        &sections,
    ]
    .concat()
}

#[test]
fn neither_the_same_build_nor_the_upcoming_gates_change_an_ordinary_suite() {
    let mut chain = Chain::new();
    land(
        &mut chain,
        &[
            call(DEPOSIT, 9),
            call(WITHDRAW, 99),
            call(CHARGE_FEE, 7),
            through(ROUTER, call(DEPOSIT, 1)),
        ],
    );
    let [same, upcoming] = [build(ELF), None].map(|build| compare(&chain, build));
    for comparison in [&same, &upcoming] {
        assert_eq!(
            (comparison.transactions, comparison.changed, comparison.incomplete.len()),
            (4, 0, 0)
        );
    }
    assert!(
        same.units.len() == 4
            && same
                .units
                .iter()
                .all(|units| units.before == units.after && units.after > 0)
    );

    let gates = upcoming.gates.unwrap();
    let reason = |name| {
        gates
            .not_tried
            .iter()
            .find(|untried| untried.gates.contains(&name))
            .map(|it| it.reason)
    };
    assert!(gates.tried.contains(&"enable_big_mod_exp_syscall") && !gates.tried.contains(&"alpenglow"));
    assert_eq!(reason("block_revenue_sharing"), Some("Sundog does not support them"));
    assert!(reason("set_lamports_per_byte_to_696").is_some() && reason("enable_sha512_syscall").is_none());
    assert!(reason("disable_sbpf_v0_execution").is_some() && reason("verify_retransmitter_signature").is_some());
}

#[test]
fn a_write_to_a_read_only_account_is_blamed_on_its_gate_and_line() {
    let mut chain = Chain::older(&stripped());
    for tag in [DEPOSIT, DEPOSIT, WITHDRAW] {
        let accounts = vec![AccountMeta::new_readonly(BALANCE, false)];
        land(
            &mut chain,
            &[Instruction {
                accounts,
                ..call(tag, 0)
            }],
        );
        chain = chain.next_slot();
    }
    land(&mut chain, &[call(DEPOSIT, 1)]);

    let comparison = compare(&chain, None);
    assert_eq!((comparison.transactions, comparison.changed), (4, 3));
    let [deposit, withdraw] = &comparison.causes[..] else {
        panic!("{comparison:#?}")
    };
    assert_eq!(
        [&deposit.gates, &withdraw.gates],
        [&["virtual_address_space_adjustments"]; 2]
    );
    assert_eq!(
        (&deposit.instructions[..], deposit.transactions.len()),
        (&["vault 0x00".to_owned()][..], 2)
    );
    assert_eq!(
        errors(deposit),
        [None, Some("instruction modified data of a read-only account")]
    );
    assert_eq!(text(withdraw), Some("*self.balance -= amount;"));
}

#[test]
fn a_failure_that_only_a_recent_gate_causes_names_the_gate_and_its_flag() {
    let accounts = vec![AccountMeta::new_readonly(BALANCE, false)];
    let rewriting = [Instruction {
        accounts,
        ..call(DEPOSIT, 0)
    }];
    let report = Chain::new().run(&rewriting);
    let flags = Vec::from_iter(report.gates.iter().map(|gate| &gate.flag));
    assert_eq!(flags, ["--deactivate-feature virtual_address_space_adjustments"]);
    assert!(line(&report.failure.unwrap().place).contains("*self.balance"));

    assert!(Chain::older(&stripped()).run(&rewriting).failure.is_none());
    let overdrawn = Chain::new().run(&[call(WITHDRAW, 1)]);
    assert!(overdrawn.failure.is_some() && overdrawn.gates.is_empty());
}

#[test]
fn a_silent_change_and_a_new_syscall_are_each_blamed_on_their_own_gate() {
    // It saves the frame pointer of a callee, which moves when stack frames lose their gaps.
    let save_frame = [
        op(0x85, 0, 1, 0, 2),
        sbpf::set(0, 0),
        EXIT,
        sbpf::store(1, DATA, 10),
        EXIT,
    ];
    let silent = compare(&chain_of(&sbpf_v0(&save_frame), &[call(0, 0)]), None);
    let cause = only_cause(&silent);
    assert_eq!(cause.gates, ["virtual_address_space_adjustments"]);
    assert!(cause.transactions[0].error.is_none());
    assert_eq!(
        cause.transactions[0].accounts[0].changes.text().unwrap(),
        "data at byte 1: 0x30 -> 0x20"
    );
    assert_eq!(cause.location.as_ref().unwrap().address.as_deref(), Some("0x58"));

    // The hash of nothing, on the stack.
    let hash = [sbpf::copy(3, 10), sbpf::add(3, -64), sbpf::set(2, 0), SHA512, EXIT];
    let hashing = compare(&chain_of(&sbpf::elf(&hash), &[call(0, 0)]), None);
    let cause = only_cause(&hashing);
    assert_eq!(
        (&cause.gates[..], errors(cause)[1]),
        (&["enable_sha512_syscall"][..], None)
    );
}

#[test]
fn a_changed_error_has_its_line_and_its_name() {
    let chain = chain_of(ELF, &[call(DEPOSIT, 5), call(WITHDRAW, 6)]);
    write_idl(&chain);
    let comparison = compare(&chain, build(&patched(ELF, &INSUFFICIENT, &sbpf::set(1, 7))));
    let cause = only_cause(&comparison);
    assert_eq!(errors(cause), [Some("0x7"), Some("0x1771 (InsufficientFunds)")]);
    assert_eq!(cause.location.as_ref().unwrap().file.as_deref(), Some("src/vault.rs"));
    assert!(cause.gates.is_empty() && comparison.units.len() == 1);
}

#[test]
fn a_silently_changed_account_has_its_field_and_the_line_that_wrote_it() {
    let old = patched(ELF, &RATE, &op(0x27, 4, 0, 0, 2));
    let suite = [call(DEPOSIT, 50_000), call(ACCRUE, 1)];
    let chain = chain_of(ELF, &suite);
    write_idl(&chain);

    let comparison = compare(&chain, build(&old));
    let cause = only_cause(&comparison);
    let [account] = &cause.transactions[0].accounts[..] else {
        panic!("{cause:#?}")
    };
    assert_eq!(account.address, BALANCE.to_string());
    assert_eq!(account.changes.text().unwrap(), "Vault.balance: 50010 -> 50015");
    assert_eq!(cause.instructions, ["vault accrue"]);
    assert!(text(cause).unwrap().contains("*self.balance += interest"), "{cause:#?}");

    // A chain that really has the old build agrees.
    let mut real = chain_of(&old, &suite);
    land(&mut real, &[call(WITHDRAW, 0)]);
    let (_, last) = retained::of(&real.bank).since(0).pop().unwrap();
    assert_eq!(last.recording().accounts[&BALANCE].0.data, 50_010_u64.to_le_bytes());
}

#[test]
fn without_line_tables_a_silent_change_has_the_programs_own_function() {
    let chain = chain_of(&patched(ELF, b".debug_", b".other_"), &[call(DEPOSIT, 1)]);
    let comparison = compare(&chain, build(&patched(ELF, &ADD_AMOUNT, &sbpf::add(1, 7))));
    let location = only_cause(&comparison).location.as_ref().unwrap();
    assert!(
        location.line.is_none() && location.function.as_ref().unwrap().ends_with("::deposit"),
        "{location:?}"
    );
}

#[test]
fn changed_return_data_has_the_line_that_set_it() {
    let chain = chain_of(&patched(ELF, &LOG, &SET_RETURN_DATA), &[call(DEPOSIT, 5)]);
    let comparison = compare(&chain, build(ELF));
    let cause = only_cause(&comparison);
    let returned = cause.transactions[0].return_data.as_ref().unwrap();
    assert_eq!(
        (&returned.before, &returned.after),
        (&None, &Some(format!("0x{}", hex::encode("deposited"))))
    );
    assert_eq!(text(cause), Some("sdk::log(\"deposited\");"));

    // If only the other build returns data, its line is named, but today's source is not quoted for it.
    let old = patched(ELF, &LOG, &SET_RETURN_DATA);
    let chain = chain_of(ELF, &[call(DEPOSIT, 5)]);
    chain.write("old.so", &old);
    let comparison = compare(&chain, build(&old));
    let location = only_cause(&comparison).location.as_ref().unwrap();
    assert_eq!(
        (location.is_before, location.line, &location.text),
        (true, Some(20), &None)
    );
}

#[test]
fn more_compute_units_are_not_a_changed_result() {
    let [old, new] = [1, 4].map(|steps| sbpf::elf(&[vec![sbpf::set(0, 0); steps], vec![EXIT]].concat()));
    let comparison = compare(&chain_of(&new, &[call(3, 0), call(3, 1)]), build(&old));
    let [units] = &comparison.units[..] else {
        panic!("{comparison:#?}")
    };
    assert_eq!((comparison.changed, &*units.instruction), (0, "vault 0x03"));
    assert_eq!(
        (units.calls, units.before, units.after, units.growth_max),
        (2, 4, 10, 150.0)
    );
}

#[test]
fn a_block_takes_the_place_of_its_preflight_whenever_it_arrives() {
    let mut chain = Chain::new();
    let transaction = [chain.transaction(&[call(DEPOSIT, 1)])];
    assert_eq!(chain.bank.would_succeed(&transaction), [Some(true)]);
    let old = build(&patched(ELF, &ADD_AMOUNT, &sbpf::add(1, 7)));
    let mut comparer = Comparer::new(&Workspace::new(chain.workspace.path()), old);
    read(&mut comparer, &chain);

    land(&mut chain, &[call(DEPOSIT, 7)]);
    chain.land(&transaction);
    read(&mut comparer, &chain);
    let comparison = comparer.finish();
    let [difference] = &only_cause(&comparison).transactions[..] else {
        panic!("{comparison:#?}")
    };
    assert!(comparison.transactions == 2 && difference.landed);
    assert_eq!(
        difference.accounts[0].changes.text().unwrap(),
        "data at byte 0: 0x0e -> 0x08"
    );
}

#[test]
fn a_build_is_never_compared_with_a_program_that_may_be_another() {
    let mut chain = Chain::new();
    let outcome = |chain: &Chain, stem: &str, address: Option<Pubkey>| {
        let mut comparison = compare(chain, Some(Build::new(ELF.to_vec(), stem, address).unwrap()));
        comparison
            .incomplete
            .pop()
            .unwrap_or_else(|| comparison.program.unwrap().name)
    };
    assert!(outcome(&chain, "old", None).starts_with("no transaction called a deployed program"));

    land(&mut chain, &[call(DEPOSIT, 1)]);
    chain.write("target/deploy/vault_shop.so", &sbpf::elf(&[EXIT]));
    assert_eq!(
        ["old", "vault-v1"].map(|stem| outcome(&chain, stem, None)),
        ["vault"; 2]
    );
    assert!(outcome(&chain, "vault-shop-old", None).contains("--program-id"));
    assert_eq!(
        outcome(&chain, "old", Some(ROUTER)),
        format!("the suite never ran {ROUTER}; it ran vault ({VAULT})")
    );

    land(&mut chain, &[through(ROUTER, call(DEPOSIT, 1))]);
    assert!(outcome(&chain, "old", None).contains(&format!("vault ({VAULT}) or vault ({ROUTER})")));
    assert_eq!(
        compare(&chain, Some(Build::new(ELF.to_vec(), "old", Some(ROUTER)).unwrap())).transactions,
        1
    );
}

#[test]
fn a_project_below_the_tests_supplies_the_program_and_its_names() {
    let chain = chain_of(ELF, &[call(ACCRUE, 0), call(DEPOSIT, 1)]);
    write_idl(&chain);
    let top = tempfile::tempdir().unwrap();
    let workspace = Workspace::new(top.path()).including(Workspace::new(chain.workspace.path()));
    let compare_as = |stem| {
        let old = Build::new(patched(ELF, &ADD_AMOUNT, &sbpf::add(1, 7)), stem, None).unwrap();
        let mut comparer = Comparer::new(&workspace, Some(old));
        read(&mut comparer, &chain);
        comparer.finish()
    };
    assert_eq!(
        only_cause(&compare_as("vault")).transactions[0].accounts[0]
            .changes
            .fields[0]
            .field,
        "Vault.balance"
    );

    chain.write("target/deploy/shop.so", &sbpf::elf(&[EXIT]));
    assert!(compare_as("shop").incomplete[0].contains("not a build of what the suite ran"));
}

#[test]
fn a_replayer_never_runs_stale_code_although_its_caches_overflow() {
    let chain = chain_of(&sbpf::elf(&[sbpf::set(0, 0), EXIT]), &[call(0, 0)]);
    let recording = retained::of(&chain.bank).get(0).unwrap().recording();
    let data = recording.accounts[&code_address(&recording.accounts[&VAULT].0).unwrap()].clone();
    let mut replayer = Replayer::default();
    for round in 0..40 {
        let elf = sbpf::elf(&[sbpf::set(0, round / 2 % 3), EXIT]);
        // Twelve sets of gates, and then more of the loader's accounts than a cache remembers.
        let gates = Vec::from_iter((round < 12).then(Pubkey::new_unique));
        let mut changed = recording.with_program(&VAULT, &elf).unwrap().with_gates(&gates);
        changed
            .accounts
            .extend((0..5 * round).map(|_| (Pubkey::new_unique(), data.clone())));

        let verdict = replayer.trace(&changed).unwrap().verdict;
        assert_eq!(verdict, changed.trace(|_, _, _| {}).unwrap().verdict);
        assert_eq!(verdict.status.is_ok(), round / 2 % 3 == 0);
    }
}

#[test]
fn an_account_that_changed_after_preflight_is_shown_by_its_field() {
    let mut chain = Chain::new();
    write_idl(&chain);
    land(&mut chain, &[call(DEPOSIT, 100)]);
    let late = [chain.transaction(&[call(WITHDRAW, 70)])];
    assert_eq!(chain.bank.would_succeed(&late), [Some(true)]);
    land(&mut chain, &[call(WITHDRAW, 60)]);
    assert_eq!(
        chain.send(&late[0]).divergence.unwrap().accounts[0].change,
        "Vault.balance: 100 -> 40"
    );
}
