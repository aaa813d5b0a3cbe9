//! A localnet that begins at a later slot, as clients see it.

use crate::support::{Localnet, run, until};
use serde_json::{Value, json};
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use std::time::{SystemTime, UNIX_EPOCH};

const EPOCH: u64 = 128;
/// Twenty-eight slots before the end of an epoch.
const FIRST: u64 = 300_000_100;

fn call(localnet: &Localnet, node: usize, (method, params): (&str, Value)) -> Value {
    localnet
        .call(node, method, &params)
        .unwrap_or_else(|| panic!("node {node} answers {method} {params}"))
}

/// What every node says of a chain that began there a moment ago.
fn is_there(localnet: &Localnet, node: usize) {
    let info = call(localnet, node, ("getEpochInfo", json!([])));
    let number = |name: &str| info[name].as_u64().expect("a number");
    let slot = number("absoluteSlot");
    assert_eq!(
        (number("epoch"), number("slotIndex")),
        (slot / EPOCH, slot % EPOCH),
        "node {node}"
    );
    assert!(
        slot >= FIRST && number("blockHeight") <= slot - FIRST + 1,
        "node {node}: {info}"
    );
    assert_eq!(
        call(localnet, node, ("getFirstAvailableBlock", json!([]))),
        json!(FIRST),
        "node {node}"
    );
    let time = call(
        localnet,
        node,
        ("getBlockTime", json!([localnet.slot(node, "finalized")])),
    )
    .as_u64();
    let now = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .expect("after 1970")
        .as_secs();
    assert!(
        time.is_some_and(|time| time.abs_diff(now) < 60),
        "node {node} is at {time:?}, and it is {now}"
    );
}

/// An airdrop of one SOL by this node lands.
fn pays(localnet: &Localnet, node: usize) {
    let to = Keypair::new().pubkey().to_string();
    call(localnet, node, ("requestAirdrop", json!([to, 1_000_000_000])));
    let balance = || localnet.call(0, "getBalance", &json!([to, {"commitment": "finalized"}]));
    until("the airdrop is final", || {
        balance().is_some_and(|balance| balance["value"] == 1_000_000_000)
    });
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_localnet_begins_at_a_later_slot_and_goes_on_from_there_with_all_its_nodes() {
    let directory = tempfile::tempdir().expect("a directory");
    let (at, epoch, first) = (directory.path().join("net"), EPOCH.to_string(), FIRST.to_string());
    let mut localnet = Localnet::start(&at, &["--fast", "--slots-per-epoch", &epoch, "--warp-slot", &first]);
    localnet.wait_until_ready();
    (0..3).for_each(|node| is_there(&localnet, node));
    pays(&localnet, 1);

    // All that is left of node 2 are its keys.
    localnet.ask(&["kill", "2"]);
    std::fs::remove_dir_all(localnet.ledger(2)).expect("it was there");
    localnet.ask(&["restart", "2"]);
    let later = (FIRST / EPOCH + 2) * EPOCH + 8;
    until("all are two epochs further", || {
        (0..3).all(|node| localnet.slot(node, "finalized") > later)
    });
    let blocks = |node| call(&localnet, node, ("getBlocks", json!([FIRST, later])));
    assert_eq!([blocks(1), blocks(2)], [blocks(0), blocks(0)]);
    let last = blocks(0)
        .as_array()
        .and_then(|blocks| blocks.last().cloned())
        .expect("there are some");
    let block = |node| {
        call(
            &localnet,
            node,
            ("getBlock", json!([last, {"transactionDetails": "none"}])),
        )
    };
    assert_eq!([block(1), block(2)], [block(0), block(0)]);

    // Another one begins where this one is.
    let url = localnet.cluster()["nodes"][0]["rpc"]
        .as_str()
        .expect("an address")
        .to_owned();
    let reached = localnet.slot(0, "finalized");
    let mut copy = Localnet::start(
        &directory.path().join("copy"),
        &["--validators", "1", "--url", &url, "-w"],
    );
    copy.wait_until_ready();
    let begun = call(&copy, 0, ("getFirstAvailableBlock", json!([]))).as_u64();
    assert!(
        begun >= Some(reached) && begun <= Some(localnet.slot(0, "finalized")),
        "{begun:?} after {reached}"
    );
    copy.down();
    localnet.down();

    let mut localnet = Localnet::start(&at, &["--warp-slot", "7"]);
    let said = localnet.wait_for_line(at.to_str().expect("UTF-8"));
    assert!(said.contains("ignored: --warp-slot; pass --reset"), "{said}");
    localnet.wait_until_ready();
    until("it goes on where it was", || {
        (0..3).all(|node| localnet.slot(node, "finalized") > reached)
    });
    pays(&localnet, 2);
    localnet.down();
    let refused = run(&localnet.arguments(&["--reset", "--warp-slot"]));
    assert!(
        !refused.status.success() && refused.stderr.contains("pass that cluster's --url, or a slot"),
        "{}",
        refused.stderr
    );
}
