//! Thresholds, and the limits of what is shown.

use super::*;
use crate::session::BROKEN;
use clap::{Command, FromArgMatches as _};
use std::fs;

/// One file whose lines all ran, and took one of their two branches.
fn half_tested(lines: u32) -> Coverage {
    let root = tempfile::tempdir().unwrap();
    for directory in ["src", "target/deploy"] {
        fs::create_dir_all(root.path().join(directory)).unwrap();
    }
    fs::write(
        root.path().join("src/vault.rs"),
        format!("{}\n", "x".repeat(90)).repeat(99),
    )
    .unwrap();
    let elf = include_bytes!("../../../../docs/examples/vault/vault.so");
    fs::write(root.path().join("target/deploy/vault.so"), elf).unwrap();

    let mut coverage = Collector::new(Some(Workspace::new(root.path())), None).finish();
    let file = &mut coverage.files[0];
    let mut decision = file.decisions.pop_first().unwrap().1.remove(0);
    decision.hits = vec![1, 0];
    file.hits = (1..=lines).map(|line| (line, 1)).collect();
    file.decisions = (1..=lines).map(|line| (line, vec![decision.clone()])).collect();
    coverage
}

fn codes(coverage: &Coverage, flags: &str) -> Vec<u8> {
    let command = Thresholds::augment_args(Command::new("coverage").no_binary_name(true));
    let thresholds = Thresholds::from_arg_matches(&command.get_matches_from(flags.split_whitespace())).unwrap();
    thresholds
        .objections(coverage)
        .into_iter()
        .map(|(code, _)| code)
        .collect()
}

#[test]
fn each_threshold_has_its_own_share_and_needs_a_complete_result() {
    let mut coverage = half_tested(4);
    assert_eq!(codes(&coverage, "--fail-under 100 --fail-under-branches 50%"), [0u8; 0]);
    assert_eq!(
        codes(&coverage, "--fail-under 100 --fail-under-branches 50.1"),
        [FAILED]
    );

    coverage.files[0].decisions.clear();
    assert_eq!(codes(&coverage, "--fail-under 100 --fail-under-branches 0"), [BROKEN]);

    coverage.is_complete = false;
    assert_eq!(codes(&coverage, "--fail-under 0"), [BROKEN]);
    assert_eq!(codes(&coverage, ""), [0u8; 0]);
}

#[test]
fn the_summary_quotes_the_start_of_the_first_twenty_lines_and_the_page_marks_them_all() {
    let coverage = half_tested(23);
    let summary = text::summary(&coverage);
    assert_eq!(
        summary.matches(&format!("1/2  {}…\n", "x".repeat(80))).count(),
        20,
        "{summary}"
    );
    assert!(summary.contains("\nand 3 more, which the page lists\n"), "{summary}");
    assert_eq!(page::render(&coverage).matches("<td>✕ 1/2").count(), 23);
}

#[test]
fn the_page_names_the_first_callers_with_an_untested_copy_as_text() {
    let mut coverage = half_tested(1);
    let copies = coverage.files[0].decisions.get_mut(&1).unwrap();
    copies.resize(8, copies[0].clone());
    for (line, copy) in (1..).zip(copies.iter_mut()) {
        copy.caller = Some(("<a>".to_owned(), line));
    }
    copies[0].hits = vec![1, 1];

    let callers = [2, 3, 4, 5, 6].map(|line| format!("&lt;a&gt;:{line}")).join(", ");
    assert!(page::render(&coverage).contains(&format!("called from {callers}, 2 more<")));
}
