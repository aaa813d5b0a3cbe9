//! Newcomers and a light wallet on a cluster that has outgrown its genesis.

use crate::support::{
    Localnet, Validator, any_ports, integer,
    joining::{light, newcomer, roots},
    program, run, until,
};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::json;
use std::{
    fs,
    path::Path,
    process::{Command, Stdio},
};
use sundog_client::Client;
use sundog_rpc::Commitment;
use sundog_types::Pubkey;

/// An account that is large enough to end the first part.
const LARGE: Pubkey = Pubkey::new_from_array([200; 32]);
const LARGE_LAMPORTS: u64 = 77_000_000_000;

/// Two validators that are past their second epoch, and serve a root in two parts.
fn outgrown(directory: &Path) -> Localnet {
    let large = LARGE.to_string();
    let data = json!([BASE64_STANDARD.encode(vec![7; 2 << 20]), "base64"]);
    let account =
        json!({"lamports": LARGE_LAMPORTS, "data": data, "owner": large, "executable": false, "rentEpoch": 0});
    let file = directory.join("large.json").display().to_string();
    fs::write(&file, json!({"pubkey": large, "account": account}).to_string()).expect("a file");

    let flags = [
        "--faults",
        "--stakes",
        "500,500",
        "--slot-ms",
        "50",
        "--slots-per-epoch",
        "32",
        "--account",
        &large,
        &file,
    ];
    let mut localnet = Localnet::start(&directory.join("net"), &flags);
    localnet.wait_until_ready();
    until("both serve a root", || {
        (0..2).all(|node| !roots(&localnet, node).is_empty())
    });
    localnet
}

/// The same, but node 1 forges the parts that it serves. It also withholds its votes, so the roots stay as they are.
fn with_a_forger(directory: &Path) -> Localnet {
    let localnet = outgrown(directory);
    localnet.ask(&["withhold", "1", "votes"]);
    localnet.ask(&["forge", "1"]);
    localnet
}

fn newcomer_with_checkpoint(localnet: &Localnet, directory: &Path) -> Vec<String> {
    let printed = light(localnet, &["checkpoint"]);
    newcomer(
        localnet,
        directory,
        Some(printed["checkpoint"].as_str().expect("a checkpoint")),
    )
}

#[track_caller]
fn assert_logged(validator: &Validator, words: &[&str]) {
    let log = validator.log();
    assert!(
        log.iter().any(|line| words.iter().all(|word| line.contains(word))),
        "no {words:?} in {log:#?}"
    );
}

/// Makes node 0 forge too, so that only an earlier newcomer can supply the state, and joins another one.
fn joins_from_the_earlier_newcomer(localnet: &Localnet, directory: &Path) {
    localnet.ask(&["forge", "0"]);
    let next = Validator::new(directory, newcomer_with_checkpoint(localnet, directory));
    assert_logged(&next, &["proven state"]);

    let client = Client::new(&format!("http://{}", next.bound().rpc));
    let confirmed = localnet.slot(0, "confirmed");
    until("it executes what the cluster has", || {
        client
            .ledger_slot(Commitment::Confirmed)
            .is_ok_and(|slot| slot.get() >= confirmed)
    });
    assert_eq!(
        client
            .call("getBalance", &json!([LARGE.to_string()]))
            .expect("a response")["value"],
        LARGE_LAMPORTS
    );
}

/// Kills a newcomer once it has the first part, and has named the forger of the second.
fn interrupt_download(localnet: &Localnet, directory: &Path, flags: &[String]) {
    let rename_part = |from, to| {
        roots(localnet, 0)
            .iter()
            .for_each(|root| fs::rename(root.part(from), root.part(to)).expect("a part"));
    };
    rename_part(1, 9);

    let log = directory.join("interrupted.log");
    let mut command = Command::new(program());
    command.arg("validator").args(flags).args(any_ports());
    command
        .stdout(Stdio::null())
        .stderr(fs::File::create(&log).expect("a file"));
    let mut process = command.spawn().expect("it starts");

    let forger = format!("peer={} why=\"it sent invalid data", localnet.bound(1).rpc);
    until("it names the forger", || {
        fs::read_to_string(&log).is_ok_and(|log| log.contains(&forger))
    });
    let staged = || {
        fs::read_dir(directory.join("ledger/joining"))
            .into_iter()
            .flatten()
            .flatten()
    };
    until("it has a part", || {
        staged().any(|file| file.path().extension().is_none())
    });

    process.kill().and_then(|()| process.wait()).expect("it is ours");
    rename_part(9, 1);
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_light_wallet_proves_a_balance_from_a_root_in_two_parts() {
    let directory = tempfile::tempdir().expect("a directory");
    let localnet = outgrown(directory.path());
    let proven = light(&localnet, &["balance", &LARGE.to_string(), "--by", "all-accounts"]);
    assert_eq!(proven["lamports"], LARGE_LAMPORTS);
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_newcomer_without_a_checkpoint_starts_from_genesis_and_names_the_flag() {
    let directory = tempfile::tempdir().expect("a directory");
    let localnet = with_a_forger(directory.path());
    let home = directory.path().join("newcomer");
    let validator = Validator::new(&home, newcomer(&localnet, &home, None));
    assert_logged(&validator, &["starting from genesis", "--checkpoint"]);
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn an_interrupted_download_resumes_and_yields_a_state_that_others_can_join_from() {
    let directory = tempfile::tempdir().expect("a directory");
    let localnet = with_a_forger(directory.path());
    let home = directory.path().join("first");
    let flags = newcomer_with_checkpoint(&localnet, &home);
    interrupt_download(&localnet, &home, &flags);

    let resumed = Validator::new(&home, flags);
    assert_logged(&resumed, &["proven state", "parts=2 fetched=1"]);
    joins_from_the_earlier_newcomer(&localnet, &directory.path().join("second"));
}

#[test]
fn a_light_wallet_proves_a_payment_and_its_effect_and_refuses_another_chain() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = Localnet::start(directory.path(), &["--validators", "2", "--slot-ms", "200"]);
    localnet.wait_until_ready();
    let (payee, lamports) = (LARGE.to_string(), 3_000_000);
    let signature = localnet
        .call(0, "requestAirdrop", &json!([payee, lamports]))
        .expect("the faucet pays");
    let signature = signature.as_str().expect("base58");
    let proof = light(&localnet, &["prove", signature]);
    assert!(
        proof["transfers"][0]["to"] == payee && integer(&proof["proof_bytes"]) < 10_000,
        "{proof}"
    );
    assert!(proof["bank_hash"].is_string(), "{proof}");
    let balance = light(&localnet, &["balance", &payee]);
    assert!(
        balance["lamports"] == lamports && balance["bank_hash"] == proof["bank_hash"],
        "{balance}"
    );
    let checkpoint = light(&localnet, &["checkpoint"]);
    let given = [
        "--node",
        "1",
        "--checkpoint",
        checkpoint["checkpoint"].as_str().expect("a value"),
    ];
    assert_eq!(
        light(&localnet, &[&["prove", signature, "--finalized"], &given[..]].concat())["commitment"],
        "finalized"
    );
    assert_eq!(light(&localnet, &["follow", "--count", "1"])["stake_percent"], 100);

    let foreign = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/vectors/bank/genesis-rewards.bin");
    for trust in [["--genesis", foreign], ["--checkpoint", &format!("0:{payee}")]] {
        let ended = run(&localnet.beside(&[&["light", "prove", signature], &trust[..]].concat()));
        assert!(
            !ended.status.success() && ended.stdout.is_empty() && ended.stderr.contains("stake"),
            "{}",
            ended.stderr
        );
    }
}
