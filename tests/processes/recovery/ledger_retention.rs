//! A ledger with a limit: old blocks go, and nodes that join later still find their way.

use crate::support::{Localnet, until};
use serde_json::json;

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_limited_ledger_prunes_its_oldest_blocks_and_a_later_node_still_joins() {
    let directory = tempfile::tempdir().expect("a directory");
    let short = ["--validators", "1", "--slot-ms", "20"];
    let mut localnet = Localnet::start(
        directory.path(),
        &[&short[..], &["--limit-ledger-size", "10000"]].concat(),
    );
    localnet.wait_until_ready();
    let first = |node| {
        localnet
            .call(node, "getFirstAvailableBlock", &json!([]))
            .and_then(|slot| slot.as_u64())
    };
    until("the first blocks are gone", || first(0) > Some(100));
    let (first, root) = (first(0).expect("it answers"), localnet.slot(0, "finalized"));
    assert!(first + 500 < root, "the last 512 slots stay: {first} of {root}");
    let there = |slot| {
        localnet
            .call(0, "getBlock", &json!([slot, {"transactionDetails": "none"}]))
            .is_some()
    };
    assert!(there(root) && !there(1));
    let reasons = localnet
        .log(0)
        .into_iter()
        .filter(|line| line.contains("purging the oldest blocks"));
    assert_eq!(
        Vec::from_iter(reasons.map(|line| line.contains("10000 data shreds (--limit-ledger-size)"))),
        [true]
    );

    localnet.ask(&["add"]);
    let now = localnet.slot(0, "finalized");
    until("the new node finalizes with the first", || {
        localnet.slot(1, "finalized") > now + 32
    });
    localnet.down();
}
