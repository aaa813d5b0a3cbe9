//! Partitions between real processes, made by fault injection in their sockets, and halted processes.

use crate::support::{Localnet, advises, integer, run, until};
use serde_json::json;
use std::collections::BTreeSet;

/// Slots after which everything in flight at the start of a partition has arrived, and earlier votes have taken effect.
const SETTLED_SLOTS: u64 = 12;
/// Slots that a partition lasts after that.
const PARTED_SLOTS: u64 = 20;

/// Waits until a node is `slots` slots further, by its own blocks or by those of others.
fn pass(localnet: &Localnet, node: usize, slots: u64) {
    let from = localnet.slot(node, "processed");
    until("blocks are made", || localnet.slot(node, "processed") >= from + slots);
}

fn finalized(localnet: &Localnet) -> [u64; 3] {
    [0, 1, 2].map(|node| localnet.slot(node, "finalized"))
}

/// The rooted slots of a node up to `to`, with the hashes of their blocks.
fn chain(localnet: &Localnet, node: usize, to: u64) -> Vec<(u64, String)> {
    let slots = localnet.call(node, "getBlocks", &json!([1, to])).expect("it answers");
    let slots = slots.as_array().expect("a list").iter().map(integer);
    slots
        .map(|slot| {
            let what = json!([slot, {"transactionDetails": "none", "rewards": false}]);
            let block = localnet.call(node, "getBlock", &what).expect("a rooted block is kept");
            (slot, block["blockhash"].as_str().expect("a hash").to_owned())
        })
        .collect()
}

/// The slots that a node has logged as rooted.
fn roots(localnet: &Localnet, node: usize) -> BTreeSet<u64> {
    let lines = localnet
        .log(node)
        .into_iter()
        .filter(|line| line.contains(" root slot="));
    lines
        .filter_map(|line| {
            line.split_once(" root slot=")?
                .1
                .split_whitespace()
                .next()?
                .parse()
                .ok()
        })
        .collect()
}

/// Asserts that every node goes on rooting, on one chain that contains every root that any node ever had.
fn goes_on_as_one(localnet: &Localnet) {
    let before = *finalized(localnet).iter().max().expect("three");
    until("all finalize on", || {
        finalized(localnet).iter().all(|slot| *slot > before + 8)
    });
    let to = *finalized(localnet).iter().min().expect("three");
    let chains = [0, 1, 2].map(|node| chain(localnet, node, to));
    assert!(
        chains[0].len() > 16 && chains[0] == chains[1] && chains[1] == chains[2],
        "conflicting roots: {chains:?}"
    );
    let slots: BTreeSet<u64> = chains[0].iter().map(|(slot, _)| *slot).collect();
    for node in 0..3 {
        let roots = roots(localnet, node);
        assert!(!roots.is_empty(), "node {node} logs its roots");
        let lost: Vec<u64> = roots
            .range(1..=to)
            .filter(|slot| !slots.contains(slot))
            .copied()
            .collect();
        assert!(
            lost.is_empty(),
            "node {node} had rooted {lost:?}, which are not of the chain"
        );
    }
}

/// Runs a command that must be refused, and returns its message.
fn refused(localnet: &Localnet, verb: &[&str]) -> String {
    let ended = run(&localnet.arguments(verb));
    assert!(!ended.status.success(), "{verb:?}: {}", ended.stdout);
    ended.stderr
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn partitioned_halves_and_minorities_finalize_nothing_until_the_heal() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = Localnet::start(directory.path(), &["--fast", "--faults"]);
    localnet.wait_until_ready();
    until("all root blocks", || finalized(&localnet).iter().all(|slot| *slot > 8));

    for (groups, said) in [
        (&["0,1,2"][..], "one group"),
        (&["0,1", "1,2"], "node-1 is listed twice"),
        (&["0", "3"], "there is no node 3"),
        (&["zero"], "`zero` is not a node"),
    ] {
        let verb: Vec<&str> = ["partition"].iter().chain(groups).copied().collect();
        let error = refused(&localnet, &verb);
        assert!(error.contains(said), "{error}");
    }

    // 1000 against 600 and 400: half against half.
    let said = localnet.ask(&["partition", "0", "1,2"]);
    assert!(said.contains("partitioned: 0 | 1,2") && said.contains("heal"), "{said}");
    [0, 1].iter().for_each(|node| pass(&localnet, *node, SETTLED_SLOTS));
    let stopped = finalized(&localnet);
    [0, 1].iter().for_each(|node| pass(&localnet, *node, PARTED_SLOTS));
    assert_eq!(finalized(&localnet), stopped, "no half has two thirds");
    let status = localnet.ask_json(&["status", "--json", "--measure", "1"]);
    let groups: Vec<_> = status
        .as_array()
        .expect("a list")
        .iter()
        .map(|node| node["group"].as_u64())
        .collect();
    assert_eq!(groups, [Some(0), Some(1), Some(1)]);
    localnet.ask(&["heal"]);
    goes_on_as_one(&localnet);

    // 400 against the rest, which need not be named.
    let said = localnet.ask(&["partition", "2"]);
    assert!(said.contains("partitioned: 2 | 0,1"), "{said}");
    pass(&localnet, 0, SETTLED_SLOTS);
    let stopped = finalized(&localnet);
    // Votes that node 2 received earlier may still land when it leads, and finalize blocks that existed already, but no
    // others.
    let newest = localnet.slot(2, "processed");
    until("the majority finalizes on", || {
        (0..2).all(|node| localnet.slot(node, "finalized") > stopped[0] + 40)
    });
    assert!(
        localnet.slot(2, "finalized") <= newest,
        "a fifth of the stake finalizes nothing of its own"
    );
    assert!(
        localnet.metric(2, "sundog_faults_total{what=\"blocked\"}") > 0,
        "it still talks to them"
    );
    localnet.ask(&["heal"]);
    goes_on_as_one(&localnet);
    localnet.down();
}

#[test]
fn a_node_restarted_in_a_partition_is_cut_off_from_its_first_packet() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = Localnet::start(directory.path(), &["--fast", "--faults"]);
    localnet.wait_until_ready();
    until("all root blocks", || finalized(&localnet).iter().all(|slot| *slot > 8));

    localnet.ask(&["partition", "2"]);
    let newest = [0, 1, 2]
        .map(|node| localnet.slot(node, "processed"))
        .into_iter()
        .max()
        .expect("three");
    localnet.ask(&["kill", "2"]);
    localnet.ask(&["restart", "2"]);
    let before = localnet.slot(0, "finalized").max(newest);
    until("the others finalize on", || localnet.slot(0, "finalized") > before + 20);
    // Its own last block may hold votes that the others have yet to land, so its finalized slot can be ahead of theirs.
    // But it can confirm a block made after the cut only by hearing from them.
    assert!(localnet.slot(2, "confirmed") <= newest, "it hears nobody");
    assert!(
        localnet
            .call(2, "getClusterNodes", &json!([]))
            .is_some_and(|nodes| nodes.as_array().is_some_and(|nodes| nodes.len() <= 1))
    );

    localnet.ask(&["heal"]);
    goes_on_as_one(&localnet);
    localnet.down();
}

#[test]
fn the_cluster_finalizes_over_a_link_that_loses_delays_and_duplicates() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = Localnet::start(directory.path(), &["--fast", "--faults"]);
    localnet.wait_until_ready();
    until("all root blocks", || finalized(&localnet).iter().all(|slot| *slot > 8));

    let said = localnet.ask(&[
        "link",
        "0",
        "1",
        "--loss",
        "5",
        "--delay",
        "20",
        "--jitter",
        "10",
        "--duplicate",
        "5",
    ]);
    assert!(
        said.contains("0 to 1: loses 5 %, 20 ms late") && said.contains("1 to 0:"),
        "{said}"
    );
    goes_on_as_one(&localnet);
    for what in ["lost", "delayed", "duplicated"] {
        until(what, || {
            localnet.metric(0, &format!("sundog_faults_total{{what=\"{what}\"}}")) > 0
        });
    }

    let error = refused(&localnet, &["link", "0", "1", "--protocol", "sync", "--loss", "5"]);
    assert!(error.contains("over TCP") && error.contains("--block"), "{error}");
    let error = refused(&localnet, &["link", "0", "1", "--loss", "101"]);
    assert!(error.contains("loss is out of range"), "{error}");
    localnet.down();
}

#[test]
fn without_fault_injection_a_partition_is_refused_and_a_node_can_still_be_paused() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = Localnet::start(directory.path(), &["--fast"]);
    for verb in [
        &["partition", "0,1", "2"][..],
        &["heal"],
        &["link", "0", "1", "--loss", "5"],
    ] {
        localnet.wait_until_ready();
        let error = refused(&localnet, verb);
        assert!(advises(&error, "localnet --faults"), "{error}");
    }
    until("all root blocks", || finalized(&localnet).iter().all(|slot| *slot > 8));
    localnet.ask(&["pause", "2"]);
    assert!(refused(&localnet, &["pause", "2"]).contains("already paused"));
    assert!(refused(&localnet, &["resume", "1"]).contains("not paused"));
    let status = localnet.ask_json(&["status", "--json", "--measure", "1"]);
    assert_eq!(
        (&status[2]["health"], &status[2]["paused"]),
        (&json!("paused"), &json!(true))
    );
    let before = localnet.slot(0, "finalized");
    until("the others finalize on", || localnet.slot(0, "finalized") > before + 40);
    localnet.ask(&["resume", "2"]);
    goes_on_as_one(&localnet);
    localnet.ask(&["pause", "2"]);
    // A paused node does not keep the others from being stopped.
    localnet.down();
}
