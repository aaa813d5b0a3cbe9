//! After time travel, commands show and accept the slot numbers of RPC.

use crate::support::{
    integer,
    rpc::{address, url},
    run, start, until,
};
use serde_json::Value;
use solana_sdk_ids::sysvar::clock;
use sundog_client::Client;
use sundog_rpc::Commitment;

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
    let statuses = app(0)
        .signature_statuses(&[airdrop["signature"].as_str().unwrap()], true)
        .unwrap();
    let number = statuses[0].as_ref().unwrap().slot;
    let rpc_slot = |node, commitment| app(node).rpc_slot(commitment).unwrap().get();
    until("the airdrop is finalized", || {
        (0..2).all(|node| rpc_slot(node, Commitment::Finalized) > number)
    });

    let number = number.to_string();
    let ledger_slot = integer(&json_of(&localnet.beside(&["poh", &number]))["ledger_slot"]);
    assert!(ledger_slot < 500_000);

    // Nodes keep write sets for only 64 blocks, so each command gets a new slot. Every block writes the clock.
    let client = |node| Client::new(&url(&localnet, node));
    for (line, commitment) in [
        ("ledger shreds SLOT", Commitment::Finalized),
        ("ledger diff SLOT 0 1", Commitment::Finalized),
        ("light balance CLOCK --slot SLOT", Commitment::Confirmed),
    ] {
        for is_rpcs in [true, false] {
            let slot = (0..2)
                .map(|node| client(node).ledger_slot(commitment).unwrap())
                .min()
                .unwrap();
            let typed = if is_rpcs {
                client(0).numbering().unwrap().number(slot.get())
            } else {
                slot.get()
            };
            assert_eq!(typed > 500_000, is_rpcs);

            let line = line
                .replace("SLOT", &typed.to_string())
                .replace("CLOCK", &clock::ID.to_string());
            assert_eq!(
                json_of(&localnet.beside(&Vec::from_iter(line.split(' '))))["slot"],
                slot.get(),
                "{line}"
            );
        }
    }

    // Without the other node, the confirmed slot stays above the root.
    localnet.ask(&["stop", "1"]);
    let confirmed = rpc_slot(0, Commitment::Confirmed);
    let restart = run(&localnet.arguments(&["restart", &format!("--hard-fork={confirmed}")]));
    assert!(
        restart.stdout.starts_with(&format!("restarted at slot {confirmed}:")),
        "{}",
        restart.stderr
    );
    assert!(
        !restart.status.success() && restart.stderr.contains("start node-1"),
        "{}",
        restart.stderr
    );

    // A paused node reports nothing, so its ledger has to supply the numbers.
    localnet.ask(&["pause", "0"]);
    let refusal = run(&localnet.arguments(&["restart", "--hard-fork=1"])).stderr;
    assert!(refusal.contains("because slot 500"), "{refusal}");

    localnet.down();
    let ledger = localnet.ledger(0).display().to_string();
    for command in [
        &["block", &ledger, &number][..],
        &["list", &ledger, "--from", &number, "--to", &number],
    ] {
        let arguments = Vec::from_iter(["ledger"].iter().chain(command).map(|word| (*word).to_owned()));
        assert_eq!(json_of(&arguments)["slot"], ledger_slot, "{command:?}");
    }
}
