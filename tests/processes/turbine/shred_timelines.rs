//! The timelines in which nodes record how a slot's shreds arrived.

use crate::support::{Localnet, run, until};
use serde_json::Value;
use std::collections::BTreeSet;

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn timelines_show_three_turbine_layers_for_seven_nodes_with_a_fanout_of_two() {
    let directory = tempfile::tempdir().expect("a directory");
    let equal = ["100"; 7].join(",");
    let mut localnet = Localnet::start(directory.path(), &["--stakes", &equal, "--fanout", "2"]);
    localnet.wait_until_ready();
    let first = localnet.slot(0, "finalized");
    until("every node roots block after block", || {
        (0..7).all(|node| localnet.slot(node, "finalized") > first + 16)
    });

    let slot = (0..7)
        .map(|node| localnet.slot(node, "finalized"))
        .min()
        .expect("seven nodes");
    let timelines: Vec<Value> = (0..7).filter_map(|node| localnet.shreds(node, slot)).collect();
    assert_eq!(
        timelines.len(),
        7,
        "every node tells how a rooted slot's shreds came; a skipped slot is never rooted"
    );
    let leader = timelines[0]["leader"].clone();
    let mut layers = BTreeSet::new();
    for timeline in &timelines {
        let arrivals = timeline["arrivals"].as_array().expect("a list");
        assert!(arrivals.len() >= 32 && timeline["complete_ms"].is_u64(), "{timeline}");
        for arrival in arrivals.iter().filter(|arrival| arrival["how"] == "turbine") {
            let layer = arrival["layer"].as_u64().expect("a number");
            assert_eq!(
                layer == 0,
                arrival["from"] == leader,
                "the leader sends to the root alone: {arrival}"
            );
            assert!(
                arrival["name"].as_str().is_some_and(|name| name.starts_with("node-")),
                "{arrival}"
            );
            layers.insert(layer);
        }
    }
    assert_eq!(layers.into_iter().collect::<Vec<_>>(), [0, 1, 2]);

    let page = localnet.shreds_page(1, slot);
    assert!(
        page.status.success() && page.stdout.contains(&format!("slot {slot}  leader node-")),
        "{}",
        page.stdout
    );
    let later = localnet.shreds_page(0, slot + 1_000_000);
    assert!(
        !later.status.success() && later.stderr.contains("has not reached it yet"),
        "{}",
        later.stderr
    );
    let nobody = localnet.shreds_page(7, slot);
    assert!(
        !nobody.status.success() && nobody.stderr.contains("--node takes one of node-0, "),
        "{}",
        nobody.stderr
    );

    localnet.down();
    let stopped = directory.path().join("node-3/ledger");
    let stopped = [
        "ledger",
        "shreds",
        &slot.to_string(),
        "--ledger",
        stopped.to_str().expect("UTF-8"),
    ]
    .map(str::to_owned);
    let read = run(&stopped);
    assert!(
        read.status.success() && read.stdout.contains(&format!("slot {slot}  leader ")),
        "{}",
        read.stderr
    );
}
