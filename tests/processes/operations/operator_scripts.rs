//! The commands and flags that operators' scripts use have their effects.

use crate::support::{
    Localnet, program, run,
    standalone::{Hosts, validator},
    start, until,
};
use serde_json::json;
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use std::{fs, net::UdpSocket, os::unix::process::CommandExt as _, path::Path, process::Command};
use sundog_client::Client;
use sundog_os::kernel::process::Signal;
use sundog_storage::files;

/// Whether a call under Agave's name succeeds, and what it prints.
fn as_agave(directory: &Path, line: &str) -> (bool, String) {
    let mut command = Command::new(program());
    command
        .arg0("agave-validator")
        .args(line.split(' '))
        .current_dir(directory);
    let output = command.output().unwrap();
    let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    (output.status.success(), said)
}

#[test]
fn a_missing_command_names_what_to_use() {
    let directory = tempfile::tempdir().unwrap();
    let (is_success, said) = as_agave(directory.path(), "--ledger ledger set-log-filter solana=debug");
    assert!(
        !is_success && said.contains("set-log-filter") && said.contains("RUST_LOG"),
        "{said}"
    );
    assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 0);
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn init_fetches_the_genesis_and_exit_waits_for_no_snapshot_that_will_never_come() {
    let hosts = Hosts::with(1, &["--alpenglow"]);
    let mut node = hosts.start(0, &mut validator(&[]), "--snapshot-interval-slots 0");
    node.wait_until(200, "following");

    files::write_keypair(&hosts.file("other.json"), &Keypair::new(), false).unwrap();
    let line = format!(
        "--identity other.json --ledger other --entrypoint {} --no-snapshot-fetch init",
        node.bound().gossip
    );
    let (is_success, said) = as_agave(&hosts.file(""), &line);
    assert!(is_success, "{said}");
    assert_eq!(
        fs::read(hosts.file("other/genesis.bin")).unwrap(),
        fs::read(hosts.file("genesis.bin")).unwrap()
    );

    let (is_success, said) = as_agave(&hosts.file("0"), "--ledger ledger exit --min-idle-time 0");
    assert!(is_success, "{said}");
    until("it has exited", || node.process.try_wait().unwrap().is_some());
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn an_rpc_node_sends_to_its_tpu_peer_and_to_no_leader() {
    let hosts = Hosts::with(1, &["--alpenglow"]);
    let leader = hosts.start(0, &mut validator(&[]), "");
    leader.wait_until(200, "following");
    fs::create_dir(hosts.file("1")).unwrap();
    for key in ["1/identity.json", "1/vote.json"] {
        files::write_keypair(&hosts.file(key), &Keypair::new(), false).unwrap();
    }

    // Returns the RPC node, once it has sent a payment.
    let recipient = Keypair::new().pubkey().to_string();
    let pay_through = |peer: String| {
        let _ = fs::remove_file(hosts.file("1/addresses.json"));
        let flags = format!(
            "--entrypoint {} --faucet ../faucet.json --tpu-peer {peer}",
            leader.bound().gossip
        );
        let node = hosts.start(1, &mut validator(&[]), &flags);
        node.wait_until(200, "following");
        let client = Client::new(&format!("http://{}", node.bound().rpc));
        client
            .call("requestAirdrop", &json!([recipient, 7_000_000_000_u64]))
            .unwrap();
        node
    };
    let client = Client::new(&format!("http://{}", leader.bound().rpc));
    let balance = || client.call("getBalance", &json!([recipient])).unwrap()["value"].as_u64();
    let slot = || client.request::<u64>("getSlot", &json!([])).unwrap();

    let silent = UdpSocket::bind("127.0.0.1:0").unwrap();
    silent.set_nonblocking(true).unwrap();
    let mut node = pay_through(silent.local_addr().unwrap().to_string());
    until("the peer is dialed", || silent.recv(&mut [0; 2_048]).is_ok());
    let later = slot() + 10;
    until("the payment would have landed", || slot() > later);
    assert_eq!(balance(), Some(0));
    node.end(Signal::TERM);

    let _node = pay_through(leader.bound().tpu_quic.to_string());
    until("the payment lands", || balance() == Some(7_000_000_000));
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_validator_restarts_alone_after_ledger_destake() {
    let hosts = Hosts::with(2, &["--alpenglow"]);
    let mut kept = hosts.start(0, &mut validator(&[]), "");
    let mut gone = hosts.start(1, &mut validator(&[]), &format!("--entrypoint {}", kept.bound().gossip));
    let slot_of = |node: &crate::support::standalone::Node| {
        let client = Client::new(&format!("http://{}", node.bound().rpc));
        client.request::<u64>("getSlot", &json!([])).unwrap()
    };
    until("they finalize blocks", || slot_of(&kept) > 4);
    gone.end(Signal::KILL);
    kept.end(Signal::TERM);

    let ledger = hosts.file("0/ledger").display().to_string();
    let root = serde_json::from_str::<serde_json::Value>(
        &run(&["ledger", "verify", &ledger, "--json"].map(String::from)).stdout,
    );
    let root = root.unwrap()["root"].to_string();
    let destake = |slot: &str, key: &str| {
        let address = files::read_keypair(&hosts.file(key)).unwrap().pubkey().to_string();
        run(&["ledger", "destake", &ledger, "--slot", slot, "--vote-account", &address].map(String::from))
    };
    for (slot, key, why) in [
        ("0", "1/vote.json", "cannot go back"),
        ("99999", "1/vote.json", "no complete block"),
        (&root, "1/identity.json", "is not a vote account"),
    ] {
        let refused = destake(slot, key);
        assert!(
            !refused.status.success() && refused.stderr.contains(why),
            "{}",
            refused.stderr
        );
    }

    let done = destake(&root, "1/vote.json");
    assert!(done.status.success(), "{}", done.stderr);
    let flags = done.stdout.lines().last().unwrap();
    let restart = crate::support::number(flags, "--hard-fork");
    fs::remove_file(hosts.file("0/addresses.json")).unwrap();
    let kept = hosts.start(0, &mut validator(&[]), flags);
    until("it finalizes blocks alone", || slot_of(&kept) > restart + 4);
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn the_log_names_its_leaders_and_has_no_warning_from_a_library() {
    let directory = tempfile::tempdir().unwrap();
    let localnet: Localnet = start(directory.path(), &[]);
    let names_a_leader = |line: &String| line.contains("slot started") && line.contains(" (node-1) ");
    until("another node has led", || localnet.log(0).iter().any(names_a_leader));

    for node in 0..3 {
        let from_library = |line: &&String| line.contains(" WARN ") && !line.contains("sundog");
        assert_eq!(localnet.log(node).iter().find(from_library), None);
    }
}
