//! A localnet that is resumed after a break.

use crate::support::{
    Localnet,
    rpc::{SOL, faucet},
    until,
};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::json;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use sundog_client::Client;
use sundog_types::{payments, transaction::encode_transaction};

fn now() -> u64 {
    SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .expect("after 1970")
        .as_secs()
}

fn clock(localnet: &Localnet, node: usize) -> u64 {
    let config = json!({"commitment": "confirmed", "encoding": "jsonParsed"});
    let params = json!(["SysvarC1ock11111111111111111111111111111111", config]);
    let clock = localnet.call(node, "getAccountInfo", &params).expect("a response");
    clock["value"]["data"]["parsed"]["info"]["unixTimestamp"]
        .as_u64()
        .expect("a time")
}

#[test]
fn a_resumed_localnet_is_ready_only_when_its_clock_shows_the_present() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = Localnet::start(directory.path(), &[]);
    localnet.wait_until_ready();
    localnet.down();
    let stopped = now();
    until("the chain's clock is stale", || now() >= stopped + 8);

    let resumed = now();
    let mut localnet = Localnet::start(directory.path(), &[]);
    localnet.wait_until_ready();
    for node in 0..3 {
        let clock = clock(&localnet, node);
        assert!(
            clock + 3 >= resumed,
            "node {node} is at {clock}, and was resumed at {resumed}"
        );
    }
    localnet.down();
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_transaction_sent_as_soon_as_rpc_responds_lands_after_a_start_or_resume() {
    for flags in [&[][..], &["--alpenglow"]] {
        let directory = tempfile::tempdir().expect("a directory");
        let addresses = directory.path().join("node-0/addresses.json");
        for recipient in [[7; 32], [8; 32]] {
            let mut localnet = Localnet::start(directory.path(), flags);
            until("node 0 listens", || addresses.exists());
            let app =
                Client::with_timeout(&format!("http://{}", localnet.bound(0).rpc), Duration::from_secs(60)).as_app();

            let latest = app.call("getLatestBlockhash", &json!([])).expect("a blockhash");
            let blockhash = latest["value"]["blockhash"]
                .as_str()
                .expect("a hash")
                .parse()
                .expect("base58");
            let payment = payments::transfer(&faucet(&localnet), &recipient.into(), SOL, blockhash);
            let params = json!([BASE64_STANDARD.encode(encode_transaction(&payment)), {"encoding": "base64"}]);
            let signature = app.call("sendTransaction", &params).expect("it is accepted");

            let lookup = json!([signature, {"commitment": "confirmed"}]);
            until("it is confirmed", || {
                !app.call("getTransaction", &lookup).expect("a response").is_null()
            });
            localnet.wait_until_ready();
            localnet.down();
            let _ = std::fs::remove_file(&addresses);
        }
    }
}
