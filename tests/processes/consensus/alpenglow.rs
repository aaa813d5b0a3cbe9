//! A localnet under Alpenglow: its failures, and the features that rest on consensus.

use crate::support::{
    Localnet, Validator,
    joining::{light, newcomer, roots},
    metric_page, number,
    rpc::{SOL, account, address, call},
    run, start, until,
};
use serde_json::json;
use sundog_rpc::Commitment;

fn finalize(localnet: &Localnet, nodes: &[usize], slots: u64) {
    let goal = nodes
        .iter()
        .map(|node| localnet.slot(*node, "finalized"))
        .max()
        .unwrap_or_default()
        + slots;
    until("blocks are finalized", || {
        nodes.iter().all(|node| localnet.slot(*node, "finalized") >= goal)
    });
}

/// The path on which node 0 last finalized a block.
fn last_path(localnet: &Localnet) -> String {
    let path =
        |line: &String| Some(line.split_once("finalization certificate")?.1.split_once("path=")?.1[..4].to_owned());
    localnet.log(0).iter().rev().find_map(path).expect("a block is final")
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn the_finality_path_follows_the_online_stake_and_a_halt_is_diagnosed() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = start(directory.path(), &["--alpenglow", "--faults"]);
    let ranks = call(&localnet, 0, "getVatActiveSetRankMap", json!([0])).expect("a response")["value"].take();
    let stakes = ranks["validators"]
        .as_array()
        .expect("a list")
        .iter()
        .map(|member| member["stake"].as_u64());
    let stakes = Vec::from_iter(stakes.flatten());
    assert!(
        stakes.is_sorted_by(|a, b| a >= b) && ranks["totalStake"] == stakes.iter().sum::<u64>(),
        "{ranks}"
    );
    let only = json!([0, {"identity": ranks["validators"][1]["nodePubkey"]}]);
    let only = call(&localnet, 0, "getVatActiveSetRankMap", only).expect("a response");
    assert_eq!(only["value"]["validators"], json!([ranks["validators"][1]]));
    let far = call(&localnet, 0, "getVatActiveSetRankMap", json!([1_u64 << 40])).expect("a response");
    assert!(far["value"].is_null());

    let certificate = call(&localnet, 0, "getAgGenesisCert", json!([])).expect("a response");
    assert_eq!(
        (&certificate["block"]["slot"], &certificate["signature"]["bitmap"]),
        (&json!(0), &json!([0, 0, 0]))
    );
    for (absent, others, path) in [("2", [0, 1], "fast"), ("1", [0, 2], "slow")] {
        localnet.ask(&["kill", absent]);
        finalize(&localnet, &others, 8);
        assert_eq!(last_path(&localnet), path);
        localnet.ask(&["restart", absent]);
        finalize(&localnet, &[0, 1, 2], 4);
    }
    localnet.ask(&["kill", "0"]);
    until("the halt is diagnosed", || {
        let status = run(&localnet.arguments(&["status"])).stdout;
        status.contains("halted") && status.contains("60 %") && status.contains("consensus: Alpenglow")
    });
    localnet.ask(&["restart", "0"]);
    finalize(&localnet, &[0, 1, 2], 8);

    let warned = run(&localnet.arguments(&["equivocate", "2"]));
    assert!(
        (warned.stdout + &warned.stderr).contains("20 %"),
        "a fifth of the stake is too much"
    );
    localnet.down();
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn cheats_proofs_state_sync_and_a_hard_fork_work_from_certificates() {
    let directory = tempfile::tempdir().expect("a directory");
    let flags = [
        "--alpenglow",
        "--cheatcodes",
        "--stakes",
        "500,500",
        "--slots-per-epoch",
        "32",
    ];
    let mut localnet = start(&directory.path().join("net"), &flags);
    let target = address(5);
    call(&localnet, 0, "surfnet_setAccount", json!([target, {"lamports": SOL}])).expect("a cheat");
    let signature = call(&localnet, 1, "requestAirdrop", json!([target, SOL])).expect("the faucet pays");
    let proof = light(
        &localnet,
        &["prove", signature.as_str().expect("base58"), "--finalized"],
    );
    assert_eq!(proof["transfers"][0]["to"], target);
    assert_eq!(light(&localnet, &["balance", &target])["lamports"], 2 * SOL);

    until("both serve a root", || {
        (0..2).all(|node| !roots(&localnet, node).is_empty())
    });
    // Slot 100 is due first, but the footers after it reward votes of the epoch before.
    let offered: Vec<u64> = roots(&localnet, 0).iter().map(|root| root.slot.get()).collect();
    assert!(offered.iter().all(|slot| slot % 32 >= 8), "{offered:?}");
    let checkpoint = light(&localnet, &["checkpoint"]);
    let place = directory.path().join("newcomer");
    let joined = Validator::new(&place, newcomer(&localnet, &place, checkpoint["checkpoint"].as_str()));
    assert!(
        joined.log().iter().any(|line| line.contains("proven state")),
        "{:#?}",
        joined.log()
    );
    let client = sundog_client::Client::new(&format!("http://{}", joined.bound().rpc));
    let goal = localnet.slot(0, "finalized") + 8;
    until("it follows", || {
        client
            .ledger_slot(Commitment::Finalized)
            .is_ok_and(|slot| slot.get() >= goal)
    });
    drop(joined);

    let finalized = localnet.slot(0, "finalized");
    let said = localnet.ask(&["restart", "--hard-fork"]);
    assert!(number(&said, "restarted at slot") >= finalized, "{said}");
    assert!(said.contains("all nodes are rooting blocks again"), "{said}");
    finalize(&localnet, &[0, 1], 12);
    assert_eq!(account(&localnet, 1, &target, "finalized")["lamports"], 2 * SOL);
    localnet.down();

    let ledger = localnet.ledger(0).display().to_string();
    let offline = |command: [&str; 2]| run(&[command[0], command[1], &ledger].map(str::to_owned));
    assert!(offline(["ledger", "verify"]).stdout.contains("intact"));
    assert!(offline(["tower", "--ledger"]).stderr.contains("runs Alpenglow"));
    assert!(offline(["forks", "--ledger"]).stdout.contains("[root]"));
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn thirty_kills_cause_no_conflicting_vote_and_lose_no_finalized_block() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = start(directory.path(), &["--alpenglow"]);
    let blockhash = |node, slot: u64| {
        let block = localnet.call(node, "getBlock", &json!([slot, {"transactionDetails": "none"}]));
        block.and_then(|block| block["blockhash"].as_str().map(str::to_owned))
    };
    for round in 0..30 {
        let victims = [&[0][..], &[1], &[2], &[0, 1], &[0, 1, 2]][round % 5];
        let slot = localnet.slot(victims[0], "finalized");
        let mut before = None;
        until("the block is served", || {
            blockhash(victims[0], slot).map(|hash| before = Some(hash)).is_some()
        });
        for verb in ["kill", "restart"] {
            victims
                .iter()
                .for_each(|node| drop(localnet.ask(&[verb, &node.to_string()])));
        }
        finalize(&localnet, &[0, 1, 2], 2 + round as u64 % 4);
        until("every node has the block", || {
            (0..3).all(|node| blockhash(node, slot) == before)
        });
        for node in 0..3 {
            let page = metric_page(&format!("http://{}/metrics", localnet.bound(node).metrics));
            assert!(
                !page.contains("reason=\"conflict\""),
                "round {round}: node {node} got a conflicting vote"
            );
        }
    }
    localnet.down();
}
