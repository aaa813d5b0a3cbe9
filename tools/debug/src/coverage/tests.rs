//! Limits and arithmetic. `tests/tracing/coverage.rs` has the tests that execute programs.

use super::{lines::BUILDS_MAX, *};

#[test]
fn the_oldest_transaction_is_forgotten_and_late_warnings_are_dropped() {
    let mut collector = Collector::default();
    for number in 0..=TRANSACTIONS_MAX {
        collector.remember(&number.to_string());
        collector.warn((number / 2).to_string());
    }
    assert_eq!(
        (collector.recent.len(), collector.recent.contains_key("0")),
        (TRANSACTIONS_MAX, false)
    );
    assert_eq!(
        collector.warnings(),
        Vec::from_iter((0..WARNINGS_MAX).map(|number| number.to_string()))
    );
}

#[test]
fn only_the_newest_builds_are_kept() {
    let root = tempfile::tempdir().unwrap();
    let mut lines = Lines::new(Workspace::new(root.path()));
    let mut elf = include_bytes!("../../../../docs/examples/vault/vault.so").to_vec();
    let code_offset = crate::elf::code(&elf).unwrap().1.as_ptr().addr() - elf.as_ptr().addr();
    for version in 0..=BUILDS_MAX {
        elf[code_offset] = version as u8;
        lines.count(&elf, &Pubkey::default(), &[], &mut Reached::default());
    }
    assert_eq!(lines.builds.len(), BUILDS_MAX);
}

#[test]
fn missed_lines_form_stretches_and_a_share_never_rounds_up() {
    let hits = [(2, 0), (5, 0), (6, 3), (7, 1), (9, 0)].into();
    let file = FileCoverage {
        path: "a.rs".into(),
        text: String::new(),
        hits,
        decisions: BTreeMap::new(),
    };
    assert_eq!(file.missed(), [(2, 5), (9, 9)]);
    assert_eq!(
        Share {
            covered: 9_999,
            lines: 10_000
        }
        .to_string(),
        "99.9%"
    );
    assert_eq!(
        Share {
            covered: 57,
            lines: 100
        }
        .percent(),
        57.0
    );
}
