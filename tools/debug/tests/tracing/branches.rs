//! Branch coverage of compiled programs, from nodes and from register traces.

use crate::chain::*;
use serde_json::Value;
use solana_instruction::Instruction;
use std::{cell::Cell, fs};
use sundog_debug::{
    Workspace,
    coverage::{BranchShare, Collector, Coverage, FileCoverage, Survey},
};
use sundog_reports::queries::{NodeId, Reply, Silence, Source, Unanswered};

const SHOP: &[u8] = include_bytes!("../shop/shop.so");
const SHOP_SOURCE: &str = include_str!("../shop/shop.rs");
const RESTOCK: u64 = 1;

/// A node that lets this many requests for a recording time out.
struct Node<'a>(&'a Chain, Cell<usize>);

impl Source for Node<'_> {
    fn get(&self, path: &str, _: Option<NodeId>) -> Result<Vec<Reply<Value>>, Unanswered> {
        let path = path.trim_start_matches("explore/").replace("?from=", "/from=");
        if path.starts_with("recording") && self.1.replace(self.1.get().saturating_sub(1)) > 0 {
            return Err(Unanswered::by_this_node("did not respond in time"));
        }
        Ok(vec![Reply {
            node: NodeId(0),
            name: "node-0".to_owned(),
            facts: self.0.respond(&path),
        }])
    }

    fn miss(&self, _: Silence) {}
}

fn collector(chain: &Chain) -> Collector {
    Collector::new(Some(Workspace::new(chain.workspace.path())), None)
}

fn collect(chain: &Chain, mut collector: Collector) -> Coverage {
    collector.read_page(&Node(chain, Cell::new(0)), 0).unwrap();
    collector.finish()
}

fn shop(calls: &[&[u64]]) -> Chain {
    let mut chain = Chain::with(SHOP, &[]);
    for directory in ["target", "src"] {
        fs::remove_dir_all(chain.path(directory)).unwrap();
    }
    chain.write("programs/shop/src/lib.rs", SHOP_SOURCE.as_bytes());
    chain.write("target/deploy/shop.so", SHOP);
    for words in calls {
        let data = Vec::from_iter(words.iter().flat_map(|word| word.to_le_bytes()));
        chain.land(&[chain.transaction(&[Instruction::new_with_bytes(VAULT, &data, Vec::new())])]);
    }
    chain
}

/// The file that has this text, and its line.
fn find<'a>(coverage: &'a Coverage, text: &str) -> (&'a FileCoverage, u32) {
    let file = coverage.files.iter().find(|file| file.text.contains(text)).unwrap();
    (
        file,
        1 + file.text.lines().position(|line| line.contains(text)).unwrap() as u32,
    )
}

/// The branches of a line that were taken, and all of them.
fn taken(coverage: &Coverage, text: &str) -> (usize, usize) {
    let (file, line) = find(coverage, text);
    (file.branches_at(line).covered, file.branches_at(line).branches)
}

#[test]
fn a_check_is_listed_until_it_has_both_passed_and_failed() {
    let checks = ["@signer", "@size", "@version"];
    let chain = shop(&[&[RESTOCK, 1, 64, 1]]);
    let coverage = collect(&chain, collector(&chain));
    assert_eq!(checks.map(|text| taken(&coverage, text)), [(1, 2); 3]);
    for (file, line) in checks.map(|text| find(&coverage, text)) {
        assert!(file.partial().contains(&line));
    }

    // No call is too short, so the bounds checks on these lines never fail.
    let chain = shop(&[
        &[RESTOCK, 1, 64, 1],
        &[RESTOCK, 0, 64, 1],
        &[RESTOCK, 1, 63, 1],
        &[RESTOCK, 1, 64, 2],
    ]);
    let coverage = collect(&chain, collector(&chain));
    assert_eq!(checks.map(|text| taken(&coverage, text)), [(2, 2); 3]);
    for (file, line) in checks.map(|text| find(&coverage, text)) {
        assert!(!file.partial().contains(&line));
    }
}

#[test]
fn a_question_mark_has_two_branches_a_match_one_for_each_arm_and_an_overflow_check_none() {
    let chain = shop(&[&[0, 1, 2, 3, 0, 100], &[0, 1, 2, 51, 0, 1_000], &[9]]);
    let coverage = collect(&chain, collector(&chain));
    let lines = [
        "@sold-out",
        "apply_coupon(code, total)?",
        "total.checked_add",
        "match tag",
        "@underflow",
    ];
    assert_eq!(
        lines.map(|text| taken(&coverage, text)),
        [(2, 2), (1, 2), (1, 2), (2, 7), (0, 0)]
    );
}

#[test]
fn lcov_counts_each_transaction_once_for_a_branch_and_has_a_dash_where_the_line_never_ran() {
    let mut chain = Chain::new();
    chain.run(&[call(DEPOSIT, 3), call(DEPOSIT, 4)]);
    chain.run(&[call(DEPOSIT, 5)]);
    let coverage = collect(&chain, collector(&chain));

    let lcov = coverage.lcov();
    let (added, late) = (find(&coverage, "checked_add").1, find(&coverage, "> last_slot").1);
    assert!(
        lcov.contains(&format!("BRDA:{added},0,0,2\nBRDA:{added},0,1,0\n")),
        "{lcov}"
    );
    assert!(
        lcov.contains(&format!("BRDA:{late},0,0,-\nBRDA:{late},0,1,-\n")),
        "{lcov}"
    );
    let BranchShare { covered, branches, .. } = find(&coverage, "checked_add").0.branch_share();
    assert!(
        lcov.contains(&format!("BRF:{branches}\nBRH:{covered}\n")) && covered < branches,
        "{lcov}"
    );
    assert_eq!(lcov.matches("BRDA:").count(), coverage.branch_share().branches);
}

#[test]
fn a_recording_is_fetched_again_and_only_one_that_never_comes_leaves_a_gap() {
    let mut chain = Chain::new();
    chain.run(&[call(DEPOSIT, 1)]);
    chain.run(&[call(DEPOSIT, 2)]);
    for (timeouts, transactions) in [(2, 2), (3, 1), (9, 0)] {
        let (node, mut collector) = (Node(&chain, Cell::new(timeouts)), collector(&chain));
        assert_eq!(collector.read_page(&node, 0).unwrap(), 2);
        let coverage = collector.finish();
        assert_eq!(
            (coverage.transactions, coverage.is_complete),
            (transactions, transactions == 2)
        );
        // After three attempts in vain, the next recording gets only one.
        assert_eq!(node.1.get(), timeouts.saturating_sub(4));
    }
}

#[test]
fn a_program_without_lines_leaves_a_gap_unless_it_is_a_fixture() {
    let without_lines = patched(SHOP, b".debug_", b".other_");
    for (file, is_complete) in [("target/deploy/shop.so", false), ("tests/fixtures/shop.so", true)] {
        let mut chain = Chain::with(SHOP, &[]);
        chain.write(file, &without_lines);
        chain.land(&[chain.transaction(&[Instruction::new_with_bytes(VAULT, &[], Vec::new())])]);
        let coverage = collect(&chain, collector(&chain));
        assert_eq!(coverage.is_complete, is_complete);
        assert!(matches!(&coverage.warnings[..], [only] if only.starts_with("shop is not measured")));
    }
}

#[test]
fn the_build_command_is_not_advised_if_the_tests_undid_it() {
    let chain = shop(&[]);
    let workspace = Workspace::new(chain.workspace.path());
    let before = Survey::of(&workspace);
    assert_eq!(
        (&before.measurable[..], before.unmeasurable.len()),
        (&["shop".to_owned()][..], 0)
    );

    chain.write("target/deploy/shop.so", &patched(SHOP, b".debug_", b".other_"));
    assert!(
        matches!(&Survey::of(&workspace).unmeasurable[..], [(_, why)] if why.contains("cargo build-sbf") && why.ends_with("tests/fixtures"))
    );
    let warnings = collect(&chain, collector(&chain).after(&before)).warnings.join("\n");
    assert!(
        warnings.contains("for the tests too") && !warnings.contains("build-sbf"),
        "{warnings}"
    );
}

#[test]
fn register_traces_give_the_same_lines_and_branches_as_a_node() {
    let chain = shop(&[&[RESTOCK, 1, 64, 1], &[RESTOCK, 0, 64, 1]]);
    let (workspace, traces) = (Workspace::new(chain.workspace.path()), chain.path("traces"));
    let from_node = collect(&chain, Collector::new(Some(workspace), Some(traces.clone())));
    let from_files = || {
        let mut collector = collector(&chain);
        collector.read_traces(&traces);
        collector.finish()
    };
    assert_eq!(
        (from_files().lcov(), from_files().is_complete),
        (from_node.lcov(), true)
    );

    // One trace is cut off, and then too long to be read.
    let mut files = fs::read_dir(&traces).unwrap().map(|entry| entry.unwrap().path());
    let registers = files.find(|file| file.extension().unwrap() == "regs").unwrap();
    for (bytes, cause) in [(100, "cannot read"), (1 << 33, "more than")] {
        fs::File::options()
            .write(true)
            .open(&registers)
            .unwrap()
            .set_len(bytes)
            .unwrap();
        let coverage = from_files();
        assert_eq!((coverage.transactions, coverage.is_complete), (1, false));
        assert!(coverage.warnings[0].contains(cause), "{:?}", coverage.warnings);
    }
}
