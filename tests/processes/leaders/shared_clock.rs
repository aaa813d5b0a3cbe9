//! The processes of a localnet share one clock.

use crate::support::{Localnet, integer, rpc::url, run, start, until};
use serde_json::{Value, json};
use std::time::Duration;
use sundog_client::Client;
use sundog_node::machine_clock::WAIT_MAX;
use sundog_os::kernel::process::{self, Signal};

fn signal(localnet: &Localnet, node: usize, signal: Signal) {
    let pid = integer(&localnet.cluster()["nodes"][node]["pid"]) as u32;
    process::signal(pid, signal).unwrap();
}

fn wait_for_slots(localnet: &Localnet, count: u64) {
    let tip = localnet.slot(0, "processed");
    until("node-0 goes on", || localnet.slot(0, "confirmed") > tip + count);
}

/// Replays node-0's recording, and returns how many seconds its clock was stopped in all.
fn seconds_stopped(localnet: &Localnet) -> f64 {
    let recording = localnet.ledger(0).join("recordings/1.inputs").display().to_string();
    let replayed = run(&["replay", &recording].map(str::to_owned));
    assert!(replayed.status.success(), "{}", replayed.stderr);

    let mut seconds = 0.0;
    for line in run(&["replay", &recording, "--list", "--json"].map(str::to_owned))
        .stdout
        .lines()
    {
        let record: Value = serde_json::from_str(line).unwrap();
        if record["kind"] == "clock" {
            let words: Vec<&str> = record["details"].as_str().unwrap().split(' ').collect();
            seconds += words[2].parse::<f64>().unwrap() / 1_000.0;
        }
    }
    seconds
}

#[test]
fn a_suspended_process_does_not_stop_the_clock() {
    let directory = tempfile::tempdir().unwrap();
    let mut localnet = start(directory.path(), &["--stakes", "900,100", "--record"]);

    signal(&localnet, 1, Signal::STOP);
    wait_for_slots(&localnet, 8);
    signal(&localnet, 1, Signal::CONT);
    localnet.down();

    assert!(seconds_stopped(&localnet) < WAIT_MAX.as_secs_f64());
}

#[test]
fn the_clock_stops_while_no_node_runs_and_the_recording_replays() {
    let directory = tempfile::tempdir().unwrap();
    let mut localnet = start(directory.path(), &["--validators", "1", "--record"]);

    let client = Client::with_timeout(&url(&localnet, 0), Duration::from_secs(1));
    signal(&localnet, 0, Signal::STOP);
    until("a request times out", || client.call("getSlot", &json!([])).is_err());
    signal(&localnet, 0, Signal::CONT);
    wait_for_slots(&localnet, 2);
    localnet.down();

    assert!(seconds_stopped(&localnet) > 0.5);
}
