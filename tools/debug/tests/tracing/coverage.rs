//! Line coverage of a stripped program whose symbols are in the workspace.

use crate::chain::*;
use serde_json::Value;
use sundog_debug::{
    Workspace,
    coverage::{Collector, Coverage},
};
use sundog_reports::queries::{NodeId, Reply, Silence, Source, Unanswered};
use sundog_runtime::bank::retained;

struct Node<'a> {
    id: NodeId,
    chain: &'a Chain,
    alter: &'a dyn Fn(&mut Value),
}

impl Source for Node<'_> {
    fn get(&self, path: &str, _: Option<NodeId>) -> Result<Vec<Reply<Value>>, Unanswered> {
        let mut facts = self.chain.respond(path.trim_start_matches("explore/"));
        (self.alter)(&mut facts);
        if facts.is_null() {
            return Ok(Vec::new());
        }
        Ok(vec![Reply {
            node: self.id,
            name: "the node".to_owned(),
            facts,
        }])
    }

    fn miss(&self, _: Silence) {}
}

/// Collects from three nodes that have the same executions. `alter` changes their responses.
fn collect(chain: &Chain, trace_dir: Option<&str>, alter: impl Fn(&mut Value)) -> Coverage {
    let workspace = Workspace::new(chain.workspace.path());
    let mut collector = Collector::new(Some(workspace), trace_dir.map(|name| chain.path(name)));
    for node in 0..3 {
        collector
            .read_page(
                &Node {
                    id: NodeId(node),
                    chain,
                    alter: &alter,
                },
                0,
            )
            .unwrap();
    }
    collector.finish()
}

fn hits(coverage: &Coverage, text: &str) -> u64 {
    let file = coverage.files.iter().find(|file| file.text.contains(text)).unwrap();
    file.hits[&(1 + file.text.lines().position(|line| line.contains(text)).unwrap() as u32)]
}

#[test]
fn a_transaction_counts_once_for_every_line_that_any_execution_or_invocation_reached() {
    let mut chain = Chain::new();
    let withdrawal = chain.transaction(&[through(ROUTER, call(WITHDRAW, 5))]);
    // It fails in more slots than have their outcomes remembered, and then succeeds.
    for _ in 0..10 {
        let _ = retained::simulate(&chain.bank, withdrawal.clone());
        chain = chain.next_slot();
    }
    chain.run(&[call(DEPOSIT, 3), call(DEPOSIT, 4)]);
    chain.send(&withdrawal);
    assert_eq!(retained::of(&chain.bank).since(0).len(), 12);

    let coverage = collect(&chain, None, |_| ());
    assert_eq!((coverage.transactions, &coverage.warnings[..]), (2, &[][..]));
    let lines = [
        "match tag",
        "\"deposited\"",
        "amount > *self",
        "\"withdrawn\"",
        "\"forwarded\"",
        "\"accrued\"",
    ];
    assert_eq!(lines.map(|text| hits(&coverage, text)), [2, 1, 1, 1, 1, 0]);
}

#[test]
fn whatever_is_lost_gets_a_warning() {
    let mut chain = Chain::new();
    chain.run(&[call(DEPOSIT, 1)]);
    chain.run(&[call(DEPOSIT, 2)]);
    let evict_first = |facts: &mut Value| drop(facts["executions"].as_array_mut().map(|runs| runs.remove(0)));

    for (coverage, transactions, cause) in [
        (
            collect(&chain, None, evict_first),
            1,
            "faster than they could be traced",
        ),
        (
            collect(&chain, None, |facts| facts["recording"] = Value::Null),
            0,
            "no node has the state",
        ),
        (
            collect(&chain, Some("Cargo.toml/traces"), |_| ()),
            2,
            "check SBF_TRACE_DIR",
        ),
    ] {
        assert_eq!(coverage.transactions, transactions);
        assert!(
            matches!(&coverage.warnings[..], [only] if only.contains(cause)),
            "{:?}",
            coverage.warnings
        );
    }
}
