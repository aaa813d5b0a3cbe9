//! A localnet that is resumed after a break.

use super::program::{Localnet, until};
use serde_json::json;
use std::time::{SystemTime, UNIX_EPOCH};

fn now() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970").as_secs()
}

fn clock(localnet: &Localnet, node: usize) -> u64 {
    let config = json!({"commitment": "confirmed", "encoding": "jsonParsed"});
    let params = json!(["SysvarC1ock11111111111111111111111111111111", config]);
    let clock = localnet.call(node, "getAccountInfo", &params).expect("a response");
    clock["value"]["data"]["parsed"]["info"]["unixTimestamp"].as_u64().expect("a time")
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
        assert!(clock + 3 >= resumed, "node {node} is at {clock}, and was resumed at {resumed}");
    }
    localnet.down();
}
