//! Failures of a program that logs as Anchor does, in the builds and workspaces that people really have.

use crate::chain::*;
use solana_instruction::Instruction;
use std::{fs, os::unix::fs::symlink, time::SystemTime};
use sundog_debug::{
    BUILD_COMMAND, Report, Workspace,
    report::{Failure, Locator},
};

const SHOP: &[u8] = include_bytes!("../shop/shop.so");
const SOURCE: &str = include_str!("../shop/shop.rs");
const FILE: &str = "programs/shop/src/lib.rs";
const UNSTRIPPED: &str = "target/sbpfv3-solana-solana/release/shop.so";

const LOGGED: &[u64] = &[2, 0];
const CONSTRAINT: &[u64] = &[3, 0];
const UNDERFLOW: &[u64] = &[0, 1, 100, 1, 971, u64::MAX];
const SLIPPAGE: &[u64] = &[0, 1, 100, 1, 0, 5];

const ACCOUNTS: &str = "#[derive(Accounts)]
pub struct Pay<'info> {
    #[account(
        mut,
        has_one = owner,
    )]
    pub cash_box: Account<'info, CashBox>,
}
";

fn without_lines(elf: &[u8]) -> Vec<u8> {
    patched(elf, b".debug_", b".other_")
}

fn without_symbols(elf: &[u8]) -> Vec<u8> {
    let mut elf = elf.to_vec();
    elf[40..48].fill(0);
    elf[60..64].fill(0);
    elf
}

/// Relocates each address in the line table as if it were in an instruction, as older platform tools do.
fn from_old_linker() -> Vec<u8> {
    let mut elf = SHOP.to_vec();
    for at in (3..SHOP.len() - 16).filter(|at| SHOP[at - 3..*at] == [0, 9, 2] && SHOP[at + 4] == 1) {
        elf.copy_within(at..at + 4, at + 4);
        elf[at..at + 4].fill(0);
        elf[at + 12..at + 16].fill(0);
    }
    elf
}

/// A chain that runs the shop, whose workspace has this build of it in a directory.
fn shop_in(directory: &str, build: &[u8]) -> Chain {
    let chain = Chain::with(&without_symbols(SHOP), &[]);
    fs::remove_dir_all(chain.path("target")).unwrap();
    chain.write(&format!("{directory}Cargo.toml"), b"[workspace]");
    chain.write(
        &format!("{directory}programs/shop/Cargo.toml"),
        b"package.name = 'shop'",
    );
    chain.write(&format!("{directory}{FILE}"), SOURCE.as_bytes());
    chain.write(&format!("{directory}{UNSTRIPPED}"), build);
    chain
}

fn shop(build: &[u8]) -> Chain {
    shop_in("", build)
}

fn instruction(words: &[u64]) -> Instruction {
    Instruction::new_with_bytes(
        VAULT,
        &Vec::from_iter(words.iter().flat_map(|word| word.to_le_bytes())),
        Vec::new(),
    )
}

fn run(chain: &mut Chain, words: &[u64]) -> Report {
    chain.run(&[instruction(words)])
}

fn fail(chain: &mut Chain, words: &[u64]) -> Failure {
    run(chain, words).failure.expect("it fails")
}

#[test]
fn each_shape_of_error_is_placed_at_its_check() {
    let mut chain = shop(SHOP);
    let failures: [(&[u64], &str); 10] = [
        (&[4, 7], "if *balance < amount"),
        (&[5, 1, 0, 1], "if number % 11"),
        (&[5, 11, 400, 1], "if age > 365"),
        // The compiler gave this check no line.
        (&[5, 11, 0, 0], "check_card(words[0], words[1], words[2])?"),
        (&[9], "match tag"),
        (&[0, 0, 100, 1, 0, 0], "if open == 0"),
        (&[0, 1, 100, 2_000, 0, 0], "if count > 1_000"),
        (&[1, 1, 3, 1], "if words[1] != 64"),
        (SLIPPAGE, "if total > limit"),
        (UNDERFLOW, "*total -= code"),
    ];
    for (words, check) in failures {
        let failure = fail(&mut chain, words);
        assert!(line(&failure.place).starts_with(check), "{check}: {failure:#?}");
        assert_eq!(failure.located_by, Some(Locator::LineTable));
    }
}

#[test]
fn a_logged_error_or_panic_has_its_line_without_line_tables_or_symbols() {
    for build in [without_lines(SHOP), without_symbols(SHOP)] {
        let mut chain = shop(&build);
        for (words, text) in [(LOGGED, "AnchorError thrown in"), (UNDERFLOW, "*total -= code")] {
            let failure = fail(&mut chain, words);
            assert!(
                line(&failure.place).contains(text) && failure.located_by == Some(Locator::Log),
                "{failure:#?}"
            );
            assert!(
                failure
                    .place
                    .source
                    .is_some_and(|source| source.file == FILE && !source.is_edited)
            );
        }
    }
}

#[test]
fn a_logged_line_in_an_edited_file_is_flagged() {
    let mut chain = shop(&without_lines(SHOP));
    fs::File::open(chain.path(UNSTRIPPED))
        .unwrap()
        .set_modified(SystemTime::UNIX_EPOCH)
        .unwrap();
    assert!(fail(&mut chain, LOGGED).place.source.unwrap().is_edited);
}

#[test]
fn a_log_opens_only_a_source_that_the_matching_build_names() {
    let other_code = patched(SHOP, &6_001_u32.to_le_bytes(), &6_009_u32.to_le_bytes());
    let other_path = patched(SHOP, FILE.as_bytes(), b"programs/shop/src/old.rs");
    for build in [other_code, other_path] {
        assert!(fail(&mut shop(&without_lines(&build)), LOGGED).place.source.is_none());
    }

    let outside = shop(SHOP);
    for target in [outside.path(FILE), "key.json".into()] {
        let mut chain = shop(&without_lines(SHOP));
        chain.write("programs/shop/src/key.json", SOURCE.as_bytes());
        fs::remove_file(chain.path(FILE))
            .and_then(|()| symlink(target, chain.path(FILE)))
            .unwrap();
        assert!(fail(&mut chain, LOGGED).place.source.is_none());
    }
}

#[test]
fn without_any_line_a_failure_has_the_users_function() {
    let mut chain = shop(&without_lines(SHOP));
    fs::remove_file(chain.path(FILE)).unwrap();
    let failure = fail(&mut chain, UNDERFLOW);
    assert_eq!(
        (failure.located_by, failure.function.as_deref()),
        (None, Some("shop::apply_coupon"))
    );
    assert_ne!(failure.place.stack[0].frame.function, failure.function);
    assert_eq!(
        failure.panic, None,
        "what the program logged earlier is not the panic's message"
    );
}

#[test]
fn a_failed_constraint_is_placed_in_its_accounts_attribute() {
    for build in [SHOP.to_vec(), without_symbols(SHOP)] {
        let mut chain = shop(&build);
        chain.write("programs/shop/src/instructions/pay.rs", ACCOUNTS.as_bytes());
        chain.write("programs/other/src/lib.rs", ACCOUNTS.as_bytes());
        let failure = fail(&mut chain, CONSTRAINT);
        assert_eq!(
            (line(&failure.place), failure.located_by),
            ("has_one = owner,", Some(Locator::Constraint))
        );
        assert_eq!(
            failure.place.source.unwrap().lines,
            Vec::from_iter(ACCOUNTS.lines().skip(2).take(5))
        );
    }
}

#[test]
fn of_two_structs_with_the_account_only_the_one_on_the_stack_is_shown() {
    let both = format!("{}{ACCOUNTS}", ACCOUNTS.replace("Pay", "Refund"));
    // The shop checks its accounts in the entrypoint, so a symbol of the same length gives that the name of Anchor's check.
    let named = patched(&without_lines(SHOP), b"entrypoint\0", b"<Pay as A>\0");
    for (build, line) in [(named, Some(13)), (without_lines(SHOP), None)] {
        let mut chain = shop(&build);
        chain.write("programs/shop/src/accounts.rs", both.as_bytes());
        assert_eq!(
            fail(&mut chain, CONSTRAINT).place.source.map(|source| source.line),
            line
        );
    }
}

#[test]
fn corrupt_line_tables_keep_the_function_names_and_ask_for_newer_tools() {
    let mut chain = shop(&from_old_linker());
    let report = run(&mut chain, UNDERFLOW);
    assert_eq!(report.programs[0].symbols, "functions");
    assert_eq!(report.failure.unwrap().function.as_deref(), Some("shop::apply_coupon"));
    let [note] = &report.programs[0].notes[..] else {
        panic!("{:?}", report.programs)
    };
    assert!(
        note.contains(&format!("`{BUILD_COMMAND} --tools-version v1.51`")),
        "{note}"
    );

    chain.write("Anchor.toml", b"");
    assert!(run(&mut chain, SLIPPAGE).programs[0].notes[0].contains("anchor build --no-idl -- --tools-version v1.51`"));
}

#[test]
fn the_advice_is_never_a_build_that_has_just_been_made() {
    let mut chain = shop(&patched(SHOP, &6_001_u32.to_le_bytes(), &6_009_u32.to_le_bytes()));
    chain.write(
        "target/deploy/shop-keypair.json",
        format!("{:?}", VAULT.to_bytes()).as_bytes(),
    );
    let notes = run(&mut chain, SLIPPAGE).programs[0].notes.join("\n");
    assert!(
        notes.contains("deploy the current build") && !notes.contains(BUILD_COMMAND),
        "{notes}"
    );

    let mut chain = shop(&without_symbols(SHOP));
    chain.write("Cargo.toml", b"profile.release.strip = true");
    let notes = run(&mut chain, SLIPPAGE).programs[0].notes.join("\n");
    assert!(
        notes.contains(&format!("`CARGO_PROFILE_RELEASE_STRIP=none {BUILD_COMMAND}`")),
        "{notes}"
    );
}

#[test]
fn an_included_project_gives_its_symbols_with_paths_from_the_top() {
    for build in [SHOP.to_vec(), without_lines(SHOP)] {
        let mut chain = shop_in("my program/", &build);
        let transaction = chain.transaction(&[instruction(UNDERFLOW)]);
        assert!(chain.send(&transaction).failure.unwrap().place.source.is_none());

        let workspace = Workspace::new(chain.workspace.path()).including(Workspace::new(&chain.path("my program")));
        let report = sundog_debug::trace(&chain, &workspace, &transaction.signatures[0], None);
        let place = report.failure.unwrap().place;
        assert!(line(&place).starts_with("*total -= code"));
        assert_eq!(place.source.unwrap().file, format!("my program/{FILE}"));
        assert_eq!(
            workspace.build_command(),
            format!("cd '{}' && {BUILD_COMMAND}", chain.path("my program").display())
        );
    }
}
