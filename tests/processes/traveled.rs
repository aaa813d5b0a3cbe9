//! After time travel, commands show and accept the slot numbers of RPC.

use super::{
    cheats::{address, start, url},
    program::{integer, run, until},
};
use serde_json::Value;
use sundog_net::client::{Client, Commitment};

fn json_of(arguments: &[String]) -> Value {
    let ended = run(&[arguments, &["--json".to_owned()]].concat());
    assert!(ended.status.success(), "{arguments:?}: {}", ended.stderr);
    serde_json::from_str(&ended.stdout).unwrap()
}

#[test]
fn commands_take_the_slot_that_rpc_shows() {
    let directory = tempfile::tempdir().unwrap();
    let mut localnet = start(directory.path(), &["--cheatcodes", "--stakes", "600,400"]);
    localnet.ask(&["time-travel", "--slot", "500000"]);
    let airdrop = localnet.ask_json(&["airdrop", "1", &address(9), "--json"]);
    let app = |node| Client::new(&url(&localnet, node)).as_app();
    let statuses = app(0).signature_statuses(&[airdrop["signature"].as_str().unwrap()], true).unwrap();
    let number = statuses[0].as_ref().unwrap().slot;
    let rpc_slot = |node, commitment| app(node).rpc_slot(commitment).unwrap().get();
    until("the airdrop is finalized", || (0..2).all(|node| rpc_slot(node, Commitment::Finalized) > number));

    let number = number.to_string();
    let ledger_slot = integer(&json_of(&localnet.beside(&["poh", &number]))["ledger_slot"]);
    assert!(ledger_slot < 500_000);
    for slot in [&number, &ledger_slot.to_string()] {
        let payee = address(9);
        for command in [
            &["ledger", "shreds", slot][..],
            &["ledger", "diff", slot, "0", "1"],
            &["light", "balance", &payee, "--slot", slot],
        ] {
            assert_eq!(json_of(&localnet.beside(command))["slot"], ledger_slot, "{command:?}");
        }
    }

    // Without the other node, the confirmed slot stays above the root.
    localnet.ask(&["stop", "1"]);
    let confirmed = rpc_slot(0, Commitment::Confirmed);
    let restart = run(&localnet.arguments(&["restart", &format!("--hard-fork={confirmed}")]));
    assert!(restart.stdout.starts_with(&format!("restarted at slot {confirmed}:")), "{}", restart.stderr);
    assert!(!restart.status.success() && restart.stderr.contains("start node-1"), "{}", restart.stderr);

    // A paused node reports nothing, so its ledger has to supply the numbers.
    localnet.ask(&["pause", "0"]);
    let refusal = run(&localnet.arguments(&["restart", "--hard-fork=1"])).stderr;
    assert!(refusal.contains("because slot 500"), "{refusal}");

    localnet.down();
    let ledger = localnet.ledger(0).display().to_string();
    for command in [&["block", &ledger, &number][..], &["list", &ledger, "--from", &number, "--to", &number]] {
        let arguments = Vec::from_iter(["ledger"].iter().chain(command).map(|word| (*word).to_owned()));
        assert_eq!(json_of(&arguments)["slot"], ledger_slot, "{command:?}");
    }
}
