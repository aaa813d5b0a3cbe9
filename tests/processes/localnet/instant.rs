//! `--instant` on a localnet. What happens is checked, and never how fast.

use crate::support::{
    Localnet,
    rpc::{SOL, account, address, call, faucet},
    run, until,
};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::json;
use std::time::{Duration, Instant, SystemTime};
use sundog_client::Client;
use sundog_types::{payments, transaction::encode_transaction};

fn unix_seconds() -> u64 {
    SystemTime::UNIX_EPOCH.elapsed().expect("it is after 1970").as_secs()
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn blockhashes_and_statuses_outlive_instant_slots_and_the_clock_stays_real() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = Localnet::start(
        directory.path(),
        &["--instant", "--cheatcodes", "--slots-per-epoch", "32"],
    );
    localnet.wait_until_ready();
    let latest = call(&localnet, 0, "getLatestBlockhash", json!([{"commitment": "confirmed"}])).expect("a blockhash");
    let blockhash = latest["value"]["blockhash"]
        .as_str()
        .expect("a hash")
        .parse()
        .expect("base58");
    assert!(
        latest["value"]["lastValidBlockHeight"].as_u64() > Some(16_384),
        "{latest}"
    );
    let send = |lamports| {
        let payment = payments::transfer(
            &faucet(&localnet),
            &address(7).parse().expect("base58"),
            lamports,
            blockhash,
        );
        let config = json!({"encoding": "base64", "preflightCommitment": "confirmed"});
        call(
            &localnet,
            0,
            "sendTransaction",
            json!([BASE64_STANDARD.encode(encode_transaction(&payment)), config]),
        )
    };
    let first = send(SOL).expect("it is accepted");
    let mut cheated = unix_seconds();
    while localnet.slot(0, "finalized") < 400 {
        cheated = unix_seconds();
        let cheat = json!([address(8), {"lamports": SOL + localnet.slot(0, "finalized")}]);
        call(&localnet, 0, "surfnet_setAccount", cheat).expect("a cheat");
    }
    let clock = account(&localnet, 0, "SysvarC1ock11111111111111111111111111111111", "confirmed");
    let time = clock["data"]["parsed"]["info"]["unixTimestamp"]
        .as_u64()
        .expect("a time");
    assert!((cheated..=unix_seconds()).contains(&time), "{time} after {cheated}");

    let status = call(&localnet, 0, "getSignatureStatuses", json!([[first]])).expect("a status");
    assert_eq!(status["value"][0]["confirmationStatus"], "finalized");
    assert!(send(SOL).is_err_and(|why| why.contains("already been processed")));
    send(2 * SOL).expect("the blockhash is still valid");
    until("all have both", || {
        (0..3).all(|node| account(&localnet, node, &address(7), "finalized")["lamports"] == 3 * SOL)
    });
    localnet.down();

    let refused = run(&localnet.arguments(&["--reset", "--instant", "--clock", "solana"]));
    assert!(
        !refused.status.success() && refused.stderr.contains("--clock"),
        "{}",
        refused.stderr
    );
}

#[test]
fn a_status_request_waits_for_a_new_transaction_but_not_forever() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = Localnet::start(directory.path(), &["--instant"]);
    localnet.wait_until_ready();
    // Node 0 has half of the stake, so it cannot confirm alone.
    localnet.ask(&["kill", "1"]);
    localnet.ask(&["kill", "2"]);
    let latest = call(&localnet, 0, "getLatestBlockhash", json!([{"commitment": "confirmed"}])).expect("a blockhash");
    let blockhash = latest["value"]["blockhash"]
        .as_str()
        .expect("a hash")
        .parse()
        .expect("base58");
    let payment = payments::transfer(&faucet(&localnet), &address(7).parse().expect("base58"), SOL, blockhash);
    let config = json!({"encoding": "base64", "skipPreflight": true});
    let params = json!([BASE64_STANDARD.encode(encode_transaction(&payment)), config]);

    let app = Client::new(localnet.cluster()["nodes"][0]["rpc"].as_str().expect("an address")).as_app();
    let before_sending = Instant::now();
    let signature = app.call("sendTransaction", &params).expect("it is accepted");
    let status = app
        .call("getSignatureStatuses", &json!([[signature]]))
        .expect("a response");
    assert!(before_sending.elapsed() >= Duration::from_millis(50));
    let status = status.pointer("/value/0").expect("an entry for the signature");
    assert!(
        status.is_null() || status["confirmationStatus"] == "processed",
        "{status}"
    );
    localnet.down();
}

#[test]
#[cfg(target_os = "linux")]
fn the_workers_setting_also_sizes_the_pool_for_parallel_execution() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = Localnet::start_with(directory.path(), &["--instant"], &[("SUNDOG_WORKERS", "3".as_ref())]);
    localnet.wait_until_ready();
    let tasks = format!("/proc/{}/task", localnet.cluster()["nodes"][0]["pid"]);
    let count = |prefix: &str| {
        let threads = std::fs::read_dir(&tasks).expect("it runs").flatten();
        let names = threads.filter_map(|thread| std::fs::read_to_string(thread.path().join("comm")).ok());
        names.filter(|name| name.starts_with(prefix)).count()
    };
    until("both pools have three threads", || {
        [count("work-"), count("shares-")] == [3, 3]
    });
    localnet.down();
}
