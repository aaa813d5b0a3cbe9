//! A coordinated restart of real processes: from one block, with another shred version, and without loss of earlier
//! data.

use crate::support::{Localnet, any_ports, integer, number, run, until};
use serde_json::json;

/// The shred versions that a node reports for itself and others.
fn versions(localnet: &Localnet, node: usize) -> Vec<u64> {
    let nodes = localnet.call(node, "getClusterNodes", &json!([])).unwrap_or_default();
    nodes
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(|node| node["shredVersion"].as_u64())
        .collect()
}

fn balance(localnet: &Localnet, node: usize, address: &str, commitment: &str) -> u64 {
    let answer = localnet.call(node, "getBalance", &json!([address, {"commitment": commitment}]));
    integer(&answer.expect("a response")["value"])
}

#[test]
fn a_hard_fork_changes_the_shred_version_and_keeps_earlier_data() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = Localnet::start(directory.path(), &["--fast"]);
    localnet.wait_until_ready();
    let someone = solana_keypair::Keypair::new();
    let someone = solana_signer::Signer::pubkey(&someone).to_string();
    localnet
        .call(0, "requestAirdrop", &json!([someone, 7_000_000_000_u64]))
        .expect("the faucet pays");
    until("it is confirmed", || {
        (0..3).all(|node| balance(&localnet, node, &someone, "confirmed") == 7_000_000_000)
    });
    let before = versions(&localnet, 0)[0];

    let refused = run(&localnet.arguments(&["restart", "--hard-fork", "999999"]));
    assert!(
        !refused.status.success() && refused.stderr.contains("cannot roll back to slot 999999"),
        "{}",
        refused.stderr
    );
    until("the nodes run again as they were", || {
        versions(&localnet, 2) == [before; 3]
    });

    let said = localnet.ask(&["restart", "--hard-fork"]);
    let (slot, after) = (number(&said, "restarted at slot"), number(&said, "shred version"));
    assert!(
        said.contains("bank hash") && said.contains("all nodes are rooting blocks again"),
        "{said}"
    );
    assert_ne!(before, after, "another shred version");
    for node in 0..3 {
        assert!(
            localnet.slot(node, "finalized") > slot,
            "node {node} roots above the slot"
        );
        until("all are on the new version", || versions(&localnet, node) == [after; 3]);
        assert_eq!(
            balance(&localnet, node, &someone, "finalized"),
            7_000_000_000,
            "node {node} keeps the balance"
        );
        let waited = localnet
            .log(node)
            .iter()
            .any(|line| line.contains("the cluster goes on"));
        // A node can be stopped just before it replays a block that the other two have confirmed.
        let was_behind = said.contains(&format!("node-{node} lacks that block and will catch up"));
        assert_ne!(
            waited, was_behind,
            "node {node} waits for the others unless it lacks the block: {said}"
        );
    }

    // A node with the old version is told why it is refused.
    let stranger = directory.path().join("stranger");
    let refused = stranger_on_the_old_version(&localnet, &stranger);
    let expected = [&before.to_string(), &after.to_string(), "hard fork", "--hard-fork SLOT"];
    assert!(expected.iter().all(|part| refused.contains(part)), "{refused}");

    // Later starts need no flag, because the restart is stored in the ledgers.
    localnet.ask(&["kill", "2"]);
    localnet.ask(&["restart", "2"]);
    let goal = localnet.slot(0, "finalized") + 20;
    until("node 2 roots on", || localnet.slot(2, "finalized") > goal);
    localnet.ask(&["add"]);
    let goal = localnet.slot(0, "finalized") + 20;
    until("a new node roots the same chain", || {
        localnet.slot(3, "finalized") > goal
    });
    localnet.down();
}

#[test]
fn a_hard_fork_keeps_a_confirmed_payment_or_names_it_when_rolled_back() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = Localnet::start(directory.path(), &["--fast"]);
    localnet.wait_until_ready();
    let pay = |address: &str| {
        let signature = localnet
            .call(0, "requestAirdrop", &json!([address, 7_000_000_000_u64]))
            .expect("a payment");
        until("it is confirmed", || balance(&localnet, 0, address, "confirmed") > 0);
        signature.as_str().expect("base58").to_owned()
    };
    let hard_fork = |slot: &[&str]| run(&localnet.arguments(&[&["restart", "--hard-fork"], slot].concat()));
    let [kept, lost] = [1, 2].map(|byte| sundog_types::Pubkey::new_from_array([byte; 32]).to_string());
    localnet.ask(&["kill", "1"]);
    pay(&kept);
    localnet.ask(&["kill", "2"]);
    let waiting = hard_fork(&[]);
    assert!(
        waiting.stdout.contains("every confirmed block was kept"),
        "{}{}",
        waiting.stdout,
        waiting.stderr
    );
    assert!(
        !waiting.status.success() && waiting.stderr.contains("start node-1 with"),
        "{}",
        waiting.stderr
    );
    localnet.ask(&["restart", "1"]);
    localnet.ask(&["restart", "2"]);
    until("every node has the payment", || {
        (0..3).all(|node| balance(&localnet, node, &kept, "finalized") > 0)
    });

    // Only a block that is not rooted yet can be rolled back, so the cluster halts right after the payment.
    let signature = pay(&lost);
    localnet.ask(&["kill", "1"]);
    let status = localnet
        .call(0, "getSignatureStatuses", &json!([[signature]]))
        .expect("a status");
    let slot = status["value"][0]["slot"].as_u64().expect("a slot");
    let options = json!({"commitment": "confirmed", "transactionDetails": "none"});
    let parent = localnet.call(0, "getBlock", &json!([slot, options])).expect("a block")["parentSlot"].to_string();
    let rolled_back = hard_fork(&[&parent]);
    let is_named = rolled_back.stdout.contains("with 1 user transaction") && rolled_back.stdout.contains(&signature);
    assert!(
        is_named || rolled_back.stderr.contains("is rooted"),
        "{}{}",
        rolled_back.stdout,
        rolled_back.stderr
    );

    localnet.ask(&["kill", "0"]);
    localnet.ask(&["kill", "2"]);
    let refused = hard_fork(&[]);
    assert!(
        !refused.status.success() && refused.stderr.contains("no running node"),
        "{}",
        refused.stderr
    );
    localnet.down();
}

/// Loses 60 % of the stake with its ledgers, follows the diagnosis, and finds every finalized payment.
fn assert_restarts_without_lost_stake(flags: &[&str]) {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = Localnet::start(
        directory.path(),
        &[&["--fast", "--stakes", "600,250,150"], flags].concat(),
    );
    localnet.wait_until_ready();
    let pay = |byte| {
        let address = sundog_types::Pubkey::new_from_array([byte; 32]).to_string();
        let signature = localnet.call(1, "requestAirdrop", &json!([address, 7_000_000_000_u64]));
        (address, signature.expect("a payment"))
    };
    let is_final = |node, (address, _): &(String, _)| balance(&localnet, node, address, "finalized") == 7_000_000_000;
    let payments = Vec::from_iter((1..=5).map(pay));
    until("the payments are finalized", || {
        payments.iter().all(|payment| is_final(0, payment))
    });

    localnet.ask(&["kill", "0"]);
    std::fs::remove_dir_all(localnet.ledger(0)).expect("it is removed");
    until("the diagnosis names the remedy", || {
        let status = run(&localnet.arguments(&["status"]));
        (status.stdout + &status.stderr).contains("restart --hard-fork --destake")
    });
    let mut ended = run(&localnet.arguments(&["restart", "--hard-fork", "--destake"]));
    if ended.stderr.contains("are on different forks") {
        // The others have forked since node 0 died, and its votes are lost. Every payment is below both forks.
        let earlier = format!("--hard-fork={}", number(&ended.stderr, "slots"));
        ended = run(&localnet.arguments(&["restart", &earlier, "--destake"]));
    }
    assert!(ended.status.success(), "{}", ended.stderr);
    let said = ended.stdout;
    for part in ["removed the stake of 1 vote account", "rooting blocks again"] {
        assert!(said.contains(part), "{said}");
    }

    let restart = number(&said, "restarted at slot");
    let later = pay(6);
    for node in [1, 2] {
        for payment in &payments {
            assert!(is_final(node, payment), "node {node}");
            let transaction = localnet
                .call(node, "getTransaction", &json!([payment.1]))
                .expect("a response");
            assert!(integer(&transaction["slot"]) < restart, "{transaction}");
        }
        until("a later payment is finalized", || is_final(node, &later));

        // An indexer that follows the parents gets across the restart, and the clock does not jump.
        let block = |slot: u64| {
            localnet
                .call(node, "getBlock", &json!([slot, {"transactionDetails": "none"}]))
                .expect("a block")
        };
        let (first, parent) = (block(restart), block(integer(&block(restart)["parentSlot"])));
        assert_eq!(
            (&first["previousBlockhash"], &first["blockTime"]),
            (&parent["blockhash"], &parent["blockTime"])
        );

        // Under Alpenglow, node 1 finalizes alone, and a block credits the votes of node 2 only eight slots later.
        until("both validators are current", || {
            let validators = localnet.call(node, "getVoteAccounts", &json!([])).expect("a response");
            validators["current"].as_array().map(Vec::len) == Some(2)
        });
    }

    // The node that lost everything follows without stake. A new one joins once there is a state to fetch.
    localnet.ask(&["restart", "0"]);
    until("a node is added", || {
        let added = run(&localnet.arguments(&["add"]));
        assert!(
            added.status.success() || added.stderr.contains("cannot join yet"),
            "{}",
            added.stderr
        );
        added.status.success()
    });
    let goal = localnet.slot(1, "finalized");
    until("both follow", || {
        [0, 3].iter().all(|node| localnet.slot(*node, "finalized") > goal)
    });
    localnet.down();
    let verified = run(&[
        "ledger".into(),
        "verify".into(),
        localnet.ledger(1).display().to_string(),
    ]);
    assert!(verified.status.success(), "{}{}", verified.stdout, verified.stderr);
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn tower_bft_restarts_without_most_of_its_stake() {
    assert_restarts_without_lost_stake(&[]);
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn alpenglow_restarts_without_most_of_its_stake() {
    assert_restarts_without_lost_stake(&["--alpenglow"]);
}

/// Starts a validator that has the genesis but does not know of the hard fork, and returns how it ended.
fn stranger_on_the_old_version(localnet: &Localnet, directory: &std::path::Path) -> String {
    std::fs::create_dir_all(directory).expect("a directory");
    let path = |name: &str| directory.join(name).to_str().expect("UTF-8").to_owned();
    let identity = path("identity.json");
    assert!(run(&["keygen".into(), identity.clone()]).status.success());
    let genesis = localnet
        .ledger(0)
        .join("../../genesis.bin")
        .to_str()
        .expect("UTF-8")
        .to_owned();
    let entrypoint = localnet.bound(0).gossip.to_string();
    let flags = [
        ("--identity", identity),
        ("--ledger", path("ledger")),
        ("--genesis", genesis),
        ("--entrypoint", entrypoint),
    ];
    let mut arguments = vec!["validator".to_owned()];
    arguments.extend(flags.into_iter().flat_map(|(flag, value)| [flag.to_owned(), value]));
    arguments.extend(any_ports());
    let ended = run(&arguments);
    assert!(!ended.status.success(), "it ends by itself");
    ended.stderr
}
