//! Starting, stopping and resuming a localnet and its nodes.

use crate::support::{Localnet, advises, run, start, until};
use serde_json::{Value, json};
use std::{
    collections::BTreeSet,
    net::{Ipv4Addr, TcpListener},
};

#[test]
fn a_new_localnet_has_three_healthy_nodes_that_know_each_other() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = start(directory.path(), &[]);

    let mut status = Value::Null;
    until("every node is healthy and has two peers", || {
        status = localnet.ask_json(&["status", "--json", "--measure", "1"]);
        (0..3).all(|node| status[node]["health"] == "ok" && status[node]["peers"] == 2)
    });
    let nodes = status.as_array().expect("a list of nodes");
    assert_eq!(
        nodes.iter().map(|n| n["stake"].as_u64()).collect::<Vec<_>>(),
        [Some(1_000), Some(600), Some(400)]
    );
    for node in nodes {
        assert!(
            node["confirmed"].as_u64() > Some(0) && node["memory_mib"].as_f64() > Some(1.0),
            "{node}"
        );
    }
    localnet.down();
}

#[test]
fn a_second_localnet_in_the_same_directory_is_refused() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = start(directory.path(), &[]);

    let twice = run(&localnet.arguments(&["--rpc-port", "0"]));
    assert!(!twice.status.success(), "two localnets cannot run in one directory");
    assert!(
        twice.stderr.contains("running in") && advises(&twice.stderr, "localnet stop"),
        "{}",
        twice.stderr
    );
    localnet.down();
}

#[test]
fn a_killed_node_restarts_on_its_ports_catches_up_and_votes_again() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = start(directory.path(), &[]);
    until("node 2 confirms a block", || localnet.slot(2, "confirmed") > 0);
    let ports = |localnet: &Localnet| {
        let bound = localnet.bound(2);
        let clients = [bound.rpc, bound.websocket, bound.metrics];
        bound
            .between_nodes()
            .into_iter()
            .chain(clients)
            .map(|address| address.port())
            .collect::<Vec<u16>>()
    };
    let had = ports(&localnet);

    localnet.ask(&["kill", "2"]);
    let before = localnet.slot(0, "finalized");
    until("the other two finalize on", || {
        localnet.slot(1, "finalized") > before + 40
    });

    localnet.ask(&["restart", "2"]);
    assert_eq!(ports(&localnet), had, "nobody took its ports");
    let behind = localnet.slot(0, "finalized");
    until("node 2 catches up", || {
        localnet.slot(2, "finalized") > behind + 20 && localnet.call(2, "getHealth", &json!([])).is_some()
    });
    until("node 2 votes again", || {
        let accounts = localnet
            .call(0, "getVoteAccounts", &json!([{"commitment": "confirmed"}]))
            .unwrap_or_default();
        let current = accounts["current"].as_array().cloned().unwrap_or_default();
        let identity = localnet.cluster()["nodes"][2]["identity"].clone();
        current
            .iter()
            .any(|a| a["nodePubkey"] == identity && a["lastVote"].as_u64() > Some(behind))
    });
    localnet.down();
}

#[test]
fn a_stopped_localnet_resumes_where_it_ended_and_only_with_its_genesis() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = start(directory.path(), &[]);
    until("every node finalizes", || {
        (0..3).all(|node| localnet.slot(node, "finalized") > 20)
    });
    let ended = localnet.slot(0, "finalized");
    localnet.down();

    let refused = run(&localnet.arguments(&["--rpc-port", "0", "--slot-ms", "200"]));
    assert!(!refused.status.success(), "the directory belongs to another genesis");
    assert!(
        refused.stderr.contains("a different genesis") && refused.stderr.contains("--reset"),
        "{}",
        refused.stderr
    );

    let mut again = Localnet::start(directory.path(), &[]);
    again.wait_until_ready();
    until("the chain goes on where it ended", || {
        (0..3).all(|node| again.slot(node, "finalized") > ended)
    });
    again.down();
}

#[test]
fn two_localnets_side_by_side_root_their_own_chains_and_never_meet() {
    let directories = [
        tempfile::tempdir().expect("a directory"),
        tempfile::tempdir().expect("a directory"),
    ];
    let mut both = directories
        .each_ref()
        .map(|dir| Localnet::start(dir.path(), &["--fast", "--validators", "2"]));
    both.iter_mut().for_each(Localnet::wait_until_ready);
    let hashes = both
        .each_ref()
        .map(|localnet| localnet.call(0, "getGenesisHash", &json!([])));
    assert!(hashes[0].is_some() && hashes[0] != hashes[1], "{hashes:?}");
    for (localnet, hash) in both.iter().zip(hashes) {
        assert_eq!(Some(localnet.cluster()["genesis_hash"].clone()), hash);
        until("both nodes root blocks", || {
            (0..2).all(|node| localnet.slot(node, "finalized") > 10)
        });
    }
    for localnet in &both {
        let known = localnet.call(0, "getClusterNodes", &json!([])).expect("it answers");
        let known: BTreeSet<String> = identities(&known, "pubkey");
        assert_eq!(
            known,
            identities(&localnet.cluster()["nodes"], "identity"),
            "it knows its own nodes and no others"
        );
    }
    both.iter_mut().for_each(Localnet::down);
}

fn identities(list: &Value, key: &str) -> BTreeSet<String> {
    list.as_array()
        .expect("a list")
        .iter()
        .map(|node| node[key].as_str().expect("an identity").to_owned())
        .collect()
}

#[test]
fn a_busy_port_is_reported_with_its_node_and_the_remedy() {
    let taken = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a free port");
    let port = taken.local_addr().expect("bound").port();
    let directory = tempfile::tempdir().expect("a directory");
    let dir = directory.path().to_str().expect("UTF-8");
    let port_text = port.to_string();
    let refused = run(&["localnet", "--dir", dir, "--fast", "--rpc-port", &port_text].map(str::to_owned));
    assert!(!refused.status.success());
    assert!(
        refused.stderr.contains(&port_text),
        "the port is named: {}",
        refused.stderr
    );
    assert!(
        refused.stderr.contains("node-0"),
        "the node is named: {}",
        refused.stderr
    );
    assert!(
        refused.stderr.contains("--rpc-port"),
        "the remedy is named: {}",
        refused.stderr
    );
}

#[test]
fn commands_without_a_localnet_say_how_to_start_one() {
    let directory = tempfile::tempdir().expect("a directory");
    let dir = directory.path().to_str().expect("UTF-8");
    for verb in [&["status"][..], &["kill", "1"], &["stop"]] {
        let arguments: Vec<String> = ["localnet", "--dir", dir]
            .iter()
            .chain(verb)
            .map(|s| (*s).to_owned())
            .collect();
        let refused = run(&arguments);
        assert!(!refused.status.success(), "{verb:?}");
        assert!(
            refused.stderr.contains("no localnet is running") && refused.stderr.contains("--dir"),
            "{}",
            refused.stderr
        );
    }
}
