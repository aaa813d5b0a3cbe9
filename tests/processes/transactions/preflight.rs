//! Sends that arrive together over HTTP, which a node checks in batches.

use crate::support::{Localnet, until};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::json;
use solana_keypair::Keypair;
use std::sync::Barrier;
use sundog_client::Client;
use sundog_storage::files::read_keypair;
use sundog_types::{Pubkey, payments, transaction::encode_transaction};

const SENDS: u64 = 48;
const LAMPORTS: u64 = 1_000_000_000;

#[test]
fn each_concurrent_send_gets_its_own_verdict_and_only_the_accepted_ones_land() {
    let directory = tempfile::tempdir().unwrap();
    let mut localnet = Localnet::start(directory.path(), &["--validators", "1"]);
    localnet.wait_until_ready();
    let app = Client::new(localnet.cluster()["nodes"][0]["rpc"].as_str().unwrap()).as_app();
    let faucet = read_keypair(&directory.path().join("faucet.json")).unwrap();
    let (pauper, to) = (Keypair::new(), Pubkey::new_from_array([7; 32]));
    let latest = app
        .call("getLatestBlockhash", &json!([{"commitment": "confirmed"}]))
        .unwrap();
    let blockhash = latest["value"]["blockhash"].as_str().unwrap().parse().unwrap();

    let start = Barrier::new(SENDS as usize);
    let send = &|number: u64| {
        let (payer, lamports, refusal) = match number % 3 {
            0 => (&faucet, LAMPORTS + number, None),
            1 => (&faucet, u64::MAX - number, Some("custom program error: 0x1")),
            _ => (&pauper, LAMPORTS + number, Some("no record of a prior credit")),
        };
        let transfer = payments::transfer(payer, &to, lamports, blockhash);
        let encoded = BASE64_STANDARD.encode(encode_transaction(&transfer));
        let params = json!([encoded, {"encoding": "base64", "preflightCommitment": "confirmed"}]);

        start.wait();
        match (app.call("sendTransaction", &params), refusal) {
            (Ok(signature), None) => assert_eq!(signature, transfer.signatures[0].to_string()),
            (Err(error), Some(refusal)) => assert!(error.to_string().contains(refusal), "{error}"),
            other => panic!("send {number}: {other:?}"),
        }
    };
    std::thread::scope(|scope| {
        for number in 0..SENDS {
            scope.spawn(move || send(number));
        }
    });

    let expected: u64 = (0..SENDS).step_by(3).map(|number| LAMPORTS + number).sum();
    let params = json!([to.to_string(), {"commitment": "confirmed"}]);
    until("the accepted transfers land", || {
        app.call("getBalance", &params).unwrap()["value"] == expected
    });
}
