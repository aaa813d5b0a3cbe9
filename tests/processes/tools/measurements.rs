//! The tables of the measurements page match their commands. Any change to a protocol's messages or timing can move the figures.

use crate::support::run;

/// Reruns the last row of the smallest cluster, which is cheap and has the most faults. `flags` are the columns that
/// are also flags of the command.
fn check_row(protocol: &str, page: &str, flags: &[&str]) {
    let (_, rest) = page
        .split_once(&format!("<!-- sundog sim {protocol}: begin -->"))
        .expect("the table's marker");
    let table = Vec::from_iter(rest.trim_start().lines().take_while(|line| line.starts_with('|')));
    let [head, divider, rows @ ..] = &table[..] else {
        panic!("the page has no table")
    };
    let number = |row: &str, column: &str| {
        let (_, cell) = head
            .split('|')
            .zip(row.split('|'))
            .find(|(name, _)| name.trim() == column)
            .expect(column);
        cell.replace([' ', ',', '%'], "")
    };
    let row = rows
        .iter()
        .rfind(|row| number(row, "nodes") == number(rows[0], "nodes"))
        .expect("a row");

    let mut command = vec!["sim".to_owned(), protocol.to_owned()];
    command.extend(flags.iter().map(|flag| format!("--{flag}={}", number(row, flag))));
    let ended = run(&command);
    assert!(ended.status.success(), "{}", ended.stderr);
    assert_eq!(
        Vec::from_iter(ended.stdout.lines()),
        [*head, *divider, *row],
        "docs/protocol/measurements.md is out of date; run its {protocol} --write command, and check the prose"
    );
}

#[test]
fn a_row_of_the_turbine_table_matches_its_command() {
    check_row(
        "turbine",
        include_str!("../../../docs/protocol/measurements.md"),
        &["nodes", "fanout", "loss"],
    );
}

#[test]
fn a_row_of_the_gossip_table_matches_its_command() {
    check_row(
        "gossip",
        include_str!("../../../docs/protocol/measurements.md"),
        &["nodes", "loss", "churn"],
    );
}
