//! `sundog localnet --wait`: a localnet in the background, as scripts start it.

use crate::support::{Scripted, program};
use serde_json::{Value, json};
use sundog_client::Client;

#[test]
fn a_script_goes_on_when_its_localnet_is_ready_and_ends_it_later() {
    let directory = tempfile::tempdir().expect("a directory");
    let script = Scripted(directory.path().join("net"));
    let started = script.localnet(&["--wait", "--fast", "--rpc-port", "0"]);
    assert!(started.status.success(), "{}", started.stderr);
    assert!(started.stdout.contains("localnet ready after") && started.stdout.contains("localnet stop"));

    let cluster = std::fs::read(script.0.join("cluster.json")).expect("it is complete");
    let cluster: Value = serde_json::from_slice(&cluster).expect("JSON");
    for node in cluster["nodes"].as_array().expect("a list") {
        let health = Client::new(node["rpc"].as_str().expect("an address")).call("getHealth", &json!([]));
        assert_eq!(health.expect("it answers"), json!("ok"));
    }
    let second = script.localnet(&["--wait", "10", "--quiet"]);
    // Even a quiet start warns of a degraded cluster, and other tests can overload the machine.
    let is_quiet = second.stdout.is_empty() && second.stderr.lines().all(|line| line.contains("; overloaded machine:"));
    assert!(second.status.success() && is_quiet, "{}", second.stderr);
    let unmet = script.localnet(&["--wait", "--quiet", "--fast", "--alpenglow", "--faults"]);
    assert!(
        !unmet.status.success() && unmet.stderr.contains("ignored: --alpenglow, --faults;"),
        "{}",
        unmet.stderr
    );
    let other = script.localnet(&["--wait", "--reset"]);
    assert!(
        !other.status.success() && other.stderr.contains("already running in"),
        "{}",
        other.stderr
    );
    assert!(script.localnet(&["stop"]).status.success());
}

#[test]
fn a_newcomer_starts_funds_and_stops_a_localnet_that_is_found_from_a_subdirectory() {
    let home = tempfile::tempdir().expect("a directory");
    let _script = Scripted(home.path().join("localnet"));
    std::fs::create_dir_all(home.path().join("app/src")).expect("a directory");
    let sundog = |directory: &str, line: &str| {
        let mut command = std::process::Command::new(program().canonicalize().expect("it exists"));
        command
            .args(line.split(' '))
            .current_dir(home.path().join(directory))
            .env("HOME", home.path());
        let output = command.output().expect("it runs");
        let text = |bytes| String::from_utf8(bytes).expect("UTF-8");
        if output.status.success() {
            Ok(text(output.stdout))
        } else {
            Err(text(output.stderr))
        }
    };
    let started = sundog("", "localnet start --fast --validators 1 --rpc-port 0").expect("it starts");
    for url in [
        "running Tower BFT",
        "RPC        http",
        "WebSocket  ws",
        "gRPC       http",
        "Dashboard  http",
        "customUrl=http",
    ] {
        assert!(started.contains(url), "{url}: {started}");
    }
    assert!(sundog("", "start --fast").is_ok_and(|said| said.contains("already running")));
    assert!(sundog("", "start --alpenglow").is_err_and(|why| why.contains("ignored: --alpenglow;")));

    assert!(sundog("app", "airdrop 1").is_err_and(|why| why.contains("no usable wallet")));
    let wallet = sundog("", "keygen .config/solana/id.json").expect("a wallet");
    assert!(sundog("app", "airdrop 0.0001").is_err_and(|why| why.contains("rent-exempt")));
    assert!(
        sundog("app/src", "airdrop 1.5")
            .expect("an airdrop")
            .contains(wallet.trim())
    );
    let second = sundog("app", &format!("localnet airdrop 2 {}", wallet.trim())).expect("an airdrop");
    assert!(second.contains("now has 3.5 SOL"), "{second}");
    assert!(
        sundog("app/src", "status --measure 1")
            .expect("a status")
            .contains("node-0")
    );

    let stopped = sundog("app", "localnet stop").expect("it stops");
    assert!(
        stopped.starts_with("the localnet is down\nthe ledger is kept in ../localnet;"),
        "{stopped}"
    );
    assert!(
        stopped.contains("localnet start --reset --dir ../localnet`"),
        "{stopped}"
    );
    let absent = sundog("app", "status").expect_err("it has stopped");
    assert!(
        absent.contains("no localnet is running in ../localnet;") && !absent.contains("os error"),
        "{absent}"
    );
}

#[test]
fn a_failed_or_late_background_start_prints_one_line() {
    let directory = tempfile::tempdir().expect("a directory");
    let script = Scripted(directory.path().join("net"));
    let much = ["--wait", "--rpc-port", "0", "--stakes", "much"];
    let at_once = ["--wait", "0", "--rpc-port", "0"];
    for (arguments, why) in [(&much[..], "much"), (&at_once, "not ready after 0 s")] {
        let failed = script.localnet(arguments);
        assert!(
            !failed.status.success() && failed.stderr.contains(why),
            "{}",
            failed.stderr
        );
        assert_eq!(failed.stderr.trim_end().lines().count(), 1, "{}", failed.stderr);
        assert!(
            script.localnet(&["status"]).stderr.contains("no localnet is running"),
            "nothing is left running"
        );
    }
}
