//! Newcomers and a light wallet on a cluster that has outgrown its genesis.

use super::{
    joining::flags,
    program::{Localnet, Validator, any_ports, program, run, until},
};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::{Value, json};
use std::{
    fs,
    path::Path,
    process::{Command, Stdio},
};
use sundog_net::client::Client;
use sundog_storage::{files::write_keypair, snapshots::root::Root};
use sundog_types::Pubkey;

/// An account that is large enough to end the first part.
const LARGE: Pubkey = Pubkey::new_from_array([200; 32]);

pub fn roots(localnet: &Localnet, node: usize) -> Vec<Root> {
    Root::served_in(&localnet.ledger(node).join("snapshots"))
}

pub fn light(localnet: &Localnet, words: &[&str]) -> Value {
    let ended = run(&localnet.beside(&[&["light", "--json", "--wait", "120"], words].concat()));
    serde_json::from_str(&ended.stdout).unwrap_or_else(|_| panic!("{words:?}: {}", ended.stderr))
}

/// The flags of a new node that knows an entrypoint by name, and perhaps a checkpoint.
pub fn newcomer(localnet: &Localnet, directory: &Path, checkpoint: Option<&str>) -> Vec<String> {
    fs::create_dir_all(directory).expect("a directory");
    write_keypair(&directory.join("identity.json"), &solana_keypair::Keypair::new(), true).expect("a file");
    let flags = flags(directory, &format!("localhost:{}", localnet.bound(0).gossip.port()));
    flags.into_iter().chain(checkpoint.map(|value| format!("--checkpoint={value}"))).collect()
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_newcomer_needs_a_checkpoint_names_a_liar_resumes_after_a_kill_and_serves_the_next() {
    let directory = tempfile::tempdir().expect("a directory");
    let (place, large) = (|name: &str| directory.path().join(name), LARGE.to_string());
    let data = json!([BASE64_STANDARD.encode(vec![7; 2 << 20]), "base64"]);
    let account =
        json!({"lamports": 77_000_000_000_u64, "data": data, "owner": large, "executable": false, "rentEpoch": 0});
    fs::write(place("large.json"), json!({"pubkey": large, "account": account}).to_string()).expect("a file");
    let file = place("large.json").to_string_lossy().into_owned();
    let short =
        ["--faults", "--stakes", "500,500", "--slot-ms", "50", "--slots-per-epoch", "32", "--account", &large, &file];
    let mut localnet = Localnet::start(&place("net"), &short);
    localnet.wait_until_ready();
    until("both serve a root", || (0..2).all(|node| !roots(&localnet, node).is_empty()));
    let checkpoint = || light(&localnet, &["checkpoint"])["checkpoint"].as_str().expect("a value").to_owned();
    assert_eq!(light(&localnet, &["balance", &large, "--by", "all-accounts"])["lamports"], account["lamports"]);

    // Without its votes, the roots stay as they are.
    localnet.ask(&["withhold", "1", "votes"]);
    localnet.ask(&["forge", "1"]);
    let unproven = Validator::new(&place("unproven"), newcomer(&localnet, &place("unproven"), None));
    assert!(unproven.log().iter().any(|line| line.contains("starting from genesis") && line.contains("--checkpoint")));
    drop(unproven);

    let flags = newcomer(&localnet, &place("first"), Some(&checkpoint()));
    let swap = |from, to| {
        roots(&localnet, 0).iter().for_each(|root| fs::rename(root.part(from), root.part(to)).expect("a part"))
    };
    swap(1, 9);
    let (mut command, log) = (Command::new(program()), fs::File::create(place("broken.log")).expect("a file"));
    let mut broken = command
        .arg("validator")
        .args(&flags)
        .args(any_ports())
        .stdout(Stdio::null())
        .stderr(log)
        .spawn()
        .expect("it starts");
    let liar = format!("peer={} why=\"it sent invalid data", localnet.bound(1).rpc);
    until("it names the liar", || fs::read_to_string(place("broken.log")).is_ok_and(|log| log.contains(&liar)));
    let staged = || fs::read_dir(place("first/ledger/joining")).into_iter().flatten().flatten();
    until("it has a part", || staged().any(|file| file.path().extension().is_none()));
    broken.kill().and_then(|()| broken.wait()).expect("it is ours");
    swap(9, 1);
    let first = Validator::new(&place("first"), flags);
    assert!(
        first.log().iter().any(|line| line.contains("proven state") && line.contains("parts=2 fetched=1")),
        "{:#?}",
        first.log()
    );

    localnet.ask(&["forge", "0"]);
    let second = Validator::new(&place("second"), newcomer(&localnet, &place("second"), Some(&checkpoint())));
    assert!(second.log().iter().any(|line| line.contains("proven state")), "{:#?}", second.log());
    let (client, confirmed) = (Client::new(&format!("http://{}", second.bound().rpc)), localnet.slot(0, "confirmed"));
    until("it executes what the cluster has", || client.slot("confirmed").is_ok_and(|slot| slot >= confirmed));
    assert_eq!(client.call("getBalance", &json!([large])).expect("it answers")["value"], account["lamports"]);
}

#[test]
fn a_light_wallet_proves_a_payment_and_its_effect_and_refuses_another_chain() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = Localnet::start(directory.path(), &["--validators", "2", "--slot-ms", "200"]);
    localnet.wait_until_ready();
    let (payee, lamports) = (LARGE.to_string(), 3_000_000);
    let signature = localnet.call(0, "requestAirdrop", &json!([payee, lamports])).expect("the faucet pays");
    let signature = signature.as_str().expect("base58");
    let proof = light(&localnet, &["prove", signature]);
    assert!(proof["transfers"][0]["to"] == payee && proof["proof_bytes"].as_u64() < Some(10_000), "{proof}");
    let balance = light(&localnet, &["balance", &payee]);
    assert!(balance["lamports"] == lamports && balance["bank_hash"] == proof["bank_hash"], "{balance}");
    let checkpoint = light(&localnet, &["checkpoint"]);
    let given = ["--node", "1", "--checkpoint", checkpoint["checkpoint"].as_str().expect("a value")];
    assert_eq!(
        light(&localnet, &[&["prove", signature, "--finalized"], &given[..]].concat())["commitment"],
        "finalized"
    );
    assert_eq!(light(&localnet, &["follow", "--count", "1"])["stake_percent"], 100);

    let foreign = concat!(env!("CARGO_MANIFEST_DIR"), "/vectors/bank/genesis-rewards.bin");
    for trust in [["--genesis", foreign], ["--checkpoint", &format!("0:{payee}")]] {
        let ended = run(&localnet.beside(&[&["light", "prove", signature], &trust[..]].concat()));
        assert!(
            !ended.status.success() && ended.stdout.is_empty() && ended.stderr.contains("stake"),
            "{}",
            ended.stderr
        );
    }
}
