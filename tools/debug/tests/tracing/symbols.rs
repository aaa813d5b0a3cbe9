//! Which build gives the symbols, and which files may be read.

use crate::chain::*;
use rand::{Rng as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use std::{fs, os::unix::fs::symlink, time::SystemTime};
use sundog_debug::{BUILD_COMMAND, Symbols, report::Place};

/// Where a withdrawal fails, and the notes about the program.
fn overdraw(chain: &mut Chain) -> (Place, String) {
    let report = chain.run(&[call(WITHDRAW, 1)]);
    (report.failure.unwrap().place, report.programs[0].notes.join("\n"))
}

fn with_build(elf: &[u8]) -> Chain {
    let chain = Chain::new();
    chain.write(BUILD, elf);
    chain
}

#[test]
fn a_build_is_found_wherever_the_toolchains_put_it() {
    for file in [
        "target/sbf-solana-solana/release/vault.so",
        "target/deploy/debug/vault.so.debug",
        "vault.so",
    ] {
        let mut chain = with_build(&stripped());
        chain.write(file, ELF);
        assert_eq!(chain.run(&[call(DEPOSIT, 1)]).programs[0].file.as_deref(), Some(file));
    }
}

#[test]
fn a_symbol_table_alone_gives_functions() {
    let (place, notes) = overdraw(&mut with_build(&patched(ELF, b".debug_", b".other_")));
    let names: Vec<_> = place
        .stack
        .iter()
        .map(|each| each.frame.function.as_deref().unwrap())
        .collect();
    assert_eq!(names, ["vault::vault::Vault::withdraw", "vault::process", "entrypoint"]);
    assert!(place.source.is_none() && notes.contains(BUILD_COMMAND));
}

#[test]
fn without_symbols_there_are_addresses_and_the_workspaces_build_command() {
    let mut chain = with_build(&stripped());
    chain.write("Anchor.toml", b"");
    let (place, notes) = overdraw(&mut chain);
    assert!(
        place.stack.len() == 3
            && place
                .stack
                .iter()
                .all(|each| each.address.is_some() && each.frame.function.is_none())
    );
    assert!(
        notes.contains("`CARGO_PROFILE_RELEASE_DEBUG=2 anchor build`"),
        "{notes}"
    );
}

#[test]
fn a_stale_or_malformed_build_is_named_and_not_used() {
    let stale = patched(ELF, &6_001_u32.to_le_bytes(), &6_009_u32.to_le_bytes());
    for (elf, problem) in [
        (&stale[..], "is stale"),
        (&ELF[..9_000], "is not a valid ELF file"),
        (b"text", "is not a valid ELF file"),
    ] {
        let (place, notes) = overdraw(&mut with_build(elf));
        assert!(
            notes.starts_with(&format!("{BUILD} {problem}")) && place.stack[0].frame.function.is_none(),
            "{notes}"
        );
    }
}

#[test]
fn a_source_that_is_newer_than_its_build_is_flagged() {
    let mut chain = Chain::new();
    fs::File::open(chain.path(BUILD))
        .unwrap()
        .set_modified(SystemTime::UNIX_EPOCH)
        .unwrap();
    assert!(overdraw(&mut chain).0.source.unwrap().is_edited);
    assert!(!overdraw(&mut Chain::new()).0.source.unwrap().is_edited);
}

#[test]
fn another_crates_relative_path_is_not_taken_for_the_workspaces() {
    let mut chain = Chain::new();
    chain.write("Cargo.toml", b"package.name = 'other'");
    assert!(!overdraw(&mut chain).0.stack[0].frame.is_own);
}

#[test]
fn a_line_table_reaches_neither_a_keypair_nor_a_file_outside_the_workspace() {
    let outside = Chain::new();
    for (name, link) in [
        ("key.json", None),
        ("vaulx.rs", Some("key.json".into())),
        ("vaulx.rs", Some(outside.path("src/vault.rs"))),
    ] {
        let mut chain = with_build(&patched(ELF, b"vault.rs", name.as_bytes()));
        chain.write("src/key.json", b"[1, 2, 3]");
        link.into_iter()
            .for_each(|target| symlink(target, chain.path("src/vaulx.rs")).unwrap());
        let (place, _) = overdraw(&mut chain);
        assert!(!place.stack[0].frame.is_own);
        assert_eq!(place.source.unwrap().file, "src/lib.rs");
    }
}

#[test]
fn a_deployed_programs_own_line_table_opens_no_file() {
    let mut chain = Chain::with(ELF, &[(BALANCE, VAULT, 8)]);
    fs::remove_dir_all(chain.path("target")).unwrap();
    let (place, _) = overdraw(&mut chain);
    assert!(place.source.is_none() && place.stack[0].frame.line.is_some());
}

#[test]
fn truncated_and_mutated_files_never_panic() {
    let root = tempfile::tempdir().unwrap();
    let mut random = ChaCha8Rng::seed_from_u64(1);
    for _ in 0..500 {
        assert!(Symbols::parse(&ELF[..random.gen_range(0..ELF.len())], root.path(), root.path()).is_err());
        let mut elf = ELF.to_vec();
        for _ in 0..random.gen_range(1..20) {
            elf[random.gen_range(0..ELF.len())] = random.r#gen();
        }
        let Ok(symbols) = Symbols::parse(&elf, root.path(), root.path()) else {
            continue;
        };
        (0..symbols.instructions())
            .step_by(16)
            .for_each(|counter| drop(symbols.frames(counter)));
    }
}
