//! Nodes that know nothing but an entrypoint.

use crate::support::{Localnet, Validator, any_ports, joining::flags, run, until};
use serde_json::json;
use solana_keypair::Keypair;
use sundog_client::Client;
use sundog_rpc::Commitment;
use sundog_storage::files::write_keypair;

fn first_block(client: &Client) -> u64 {
    client.request("getFirstAvailableBlock", &json!([])).expect("a slot")
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_node_fetches_genesis_and_snapshot_and_goes_on_from_there_also_after_a_kill() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = Localnet::start(&directory.path().join("net"), &["--slot-ms", "50", "--validators", "2"]);
    localnet.wait_until_ready();
    until("there is a snapshot", || {
        localnet.log(0).iter().any(|line| line.contains("state offered"))
    });

    let own = directory.path().join("joiner");
    std::fs::create_dir(&own).expect("a directory");
    write_keypair(&own.join("identity.json"), &Keypair::new(), false).expect("a file");
    let flags = flags(&own, &localnet.bound(0).gossip.to_string());
    let mut joined = Validator::new(&own, flags.clone());
    let client = |node: &Validator| Client::new(&format!("http://{}", node.bound().rpc));
    let keeps_up = |node: &Validator| {
        let target = localnet.slot(0, "finalized") + 8;
        until("it finalizes with the others", || {
            client(node)
                .ledger_slot(Commitment::Finalized)
                .is_ok_and(|slot| slot.get() > target)
        });
    };
    keeps_up(&joined);
    let began = first_block(&client(&joined));
    assert!(began > 1, "it did not start from genesis: {began}");
    let slot = client(&joined)
        .ledger_slot(Commitment::Finalized)
        .expect("it answers")
        .get();
    let block = |client: &Client| {
        client
            .call("getBlock", &json!([slot, {"transactionDetails": "none"}]))
            .ok()
    };
    let ours = block(&client(&joined)).expect("it has the block");
    assert_eq!(
        block(&Client::new(&format!("http://{}", localnet.bound(1).rpc))),
        Some(ours)
    );

    drop(joined);
    let _ = std::fs::remove_file(own.join("addresses.json"));
    joined = Validator::new(&own, flags);
    keeps_up(&joined);
    assert_eq!(first_block(&client(&joined)), began, "it continues from its ledger");
}

#[test]
fn a_node_that_has_the_genesis_starts_from_it_if_nobody_serves_a_snapshot() {
    let directory = tempfile::tempdir().expect("a directory");
    write_keypair(&directory.path().join("identity.json"), &Keypair::new(), false).expect("a file");
    let silent = std::net::UdpSocket::bind("127.0.0.1:0").expect("a port");
    let mut flags = flags(directory.path(), &silent.local_addr().expect("it is bound").to_string());
    let genesis = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/vectors/bank/genesis-rewards.bin");
    flags.extend(["--genesis", genesis, "--fetch-snapshot", "true"].map(str::to_owned));
    let node = Validator::new(directory.path(), flags);
    let client = Client::new(&format!("http://{}", node.bound().rpc));
    until("it answers", || {
        client
            .ledger_slot(Commitment::Processed)
            .is_ok_and(|slot| slot.get() == 0)
    });
}

#[test]
fn a_node_runs_although_it_cannot_write_beside_its_ledger() {
    let directory = tempfile::tempdir().expect("a directory");
    write_keypair(&directory.path().join("identity.json"), &Keypair::new(), false).expect("a file");
    std::fs::create_dir(directory.path().join("addresses.json")).expect("a directory");
    let genesis = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/vectors/bank/genesis-rewards.bin");
    let command = ["validator", "--stop-with-stdin", "--genesis", genesis].map(str::to_owned);
    let ended = run(&[&command[..], &flags(directory.path(), "")[..4], &any_ports()].concat());
    assert!(
        ended.status.success() && ended.stderr.contains("only available in this log"),
        "{}",
        ended.stderr
    );
}
