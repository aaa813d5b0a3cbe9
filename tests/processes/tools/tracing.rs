//! `sundog explain` traces transactions that ran on real nodes, and on both sides of a partition.

use crate::support::{
    Localnet, program,
    rpc::{call, faucet},
    until,
};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::{Value, json};
use solana_instruction::{AccountMeta, Instruction};
use std::process::Command;
use sundog_types::{Hash, Pubkey, payments, transaction::encode_transaction};

const WORKSPACE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/examples/vault");
const VAULT: &str = "Vau1t11111111111111111111111111111111111111";
/// It starts with a balance of 100.
const BALANCE: &str = "Ba1ance111111111111111111111111111111111111";

/// Sends a withdrawal to a node, and waits for it there unless preflight rejects it. Returns its signature.
fn withdraw(localnet: &Localnet, node: usize, amount: u64, blockhash: Hash) -> String {
    let data = [&[1][..], &amount.to_le_bytes()].concat();
    let accounts = vec![AccountMeta::new(Pubkey::from_str_const(BALANCE), false)];
    let instruction = Instruction::new_with_bytes(Pubkey::from_str_const(VAULT), &data, accounts);
    let transaction = payments::signed(&faucet(localnet), &[instruction], blockhash);
    let signature = transaction.signatures[0].to_string();
    let params = json!([BASE64_STANDARD.encode(encode_transaction(&transaction)), {"encoding": "base64"}]);
    if call(localnet, node, "sendTransaction", params).is_ok() {
        until("the withdrawal is in a block", || {
            call(localnet, node, "getSignatureStatuses", json!([[signature]]))
                .is_ok_and(|all| all["value"][0].is_object())
        });
    }
    signature
}

fn explain(localnet: &Localnet, words: &[&str]) -> String {
    let mut command = Command::new(program());
    let output = command
        .args(localnet.beside(&["explain"]))
        .args(words)
        .current_dir(WORKSPACE)
        .output()
        .expect("it starts");
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).expect("it prints UTF-8")
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_failure_is_traced_to_its_line_and_to_the_write_that_preflight_missed() {
    let directory = tempfile::tempdir().expect("a directory");
    let [elf, account] = ["vault.so", "balance.json"].map(|file| format!("{WORKSPACE}/{file}"));
    let flags = [
        "--validators",
        "2",
        "--faults",
        "--bpf-program",
        VAULT,
        &elf,
        "--account",
        BALANCE,
        &account,
    ];
    let mut localnet = Localnet::start(directory.path(), &flags);
    localnet.wait_until_ready();
    until("preflight can call the program", || localnet.slot(0, "finalized") > 0);
    let latest = call(&localnet, 0, "getLatestBlockhash", json!([])).expect("a response");
    let blockhash = latest["value"]["blockhash"]
        .as_str()
        .and_then(|text| text.parse().ok())
        .expect("a blockhash");
    until("both nodes have finalized it", || {
        Some(localnet.slot(1, "finalized")) >= latest["context"]["slot"].as_u64()
    });

    let rejected = explain(&localnet, &[&withdraw(&localnet, 1, 500, blockhash)]);
    assert!(
        rejected.contains("> 32 |         if amount > *self.balance {"),
        "{rejected}"
    );

    // Neither side finalizes anything now, so preflight keeps seeing the first balance.
    localnet.ask(&["partition", "0", "1"]);
    let [first, _unchanged, late] = [60, 0, 70].map(|amount| withdraw(&localnet, 0, amount, blockhash));
    let story = explain(&localnet, &[&late]);
    for expected in [
        "it passed preflight",
        "differently at src/vault.rs:32",
        &format!("{BALANCE}   <-- the cause"),
    ] {
        assert!(story.contains(expected), "{story}");
    }

    assert_eq!(withdraw(&localnet, 1, 70, blockhash), late);
    let facts: Value = serde_json::from_str(&explain(&localnet, &[&late, "--json", "--profile"])).expect("JSON");
    let trace = &facts["trace"];
    let cause = &trace["divergence"]["accounts"][0];
    let writer = if trace["failure"].is_null() {
        "other_writer"
    } else {
        "writer"
    };
    assert_eq!(
        (&trace["divergence"]["other"]["kind"], &cause[writer]["signature"]),
        (&json!("block"), &json!(first)),
        "{trace:#}"
    );
    assert_eq!(trace["profile"]["units"], facts["explanation"]["compute_units"]);
    assert!(explain(&localnet, &[&first, "--folded"]).contains("Vault::withdraw;sdk::log;sol_log_ 100\n"));
    localnet.down();
}
