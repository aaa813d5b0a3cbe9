//! A localnet keeps `--fork` and `--conditions` through a resume, and the profile's lag through every command.

use crate::support::{
    Localnet, Scripted,
    fork_source::{mock_source, owned_by_program},
    rpc::{SOL, account, address},
    start, until,
};
use serde_json::{Value, json};
use std::{fs, path::Path};
use sundog_client::Client;

/// Whether any file below a directory contains this text.
fn contains(path: &Path, text: &str) -> bool {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().any(|entry| contains(&entry.path(), text)),
        Err(_) => String::from_utf8_lossy(&fs::read(path).unwrap_or_default()).contains(text),
    }
}

#[test]
fn a_fork_resumes_from_its_variable_and_no_file_has_its_key() {
    let url = mock_source(|_, first| Some(json!({"value": vec![owned_by_program(7 * SOL); first.as_array()?.len()]})));
    let directory = tempfile::tempdir().expect("a directory");
    let first = ["--fork", "env:PROVIDER", "--instant", "--validators", "1"];
    for (number, flags) in [(1, &first[..]), (2, &[])] {
        let mut localnet = Localnet::start_with(directory.path(), flags, &[("PROVIDER", Path::new(&url))]);
        localnet.wait_until_ready();
        assert_eq!(
            account(&localnet, 0, &address(number), "confirmed")["lamports"],
            7 * SOL
        );
        localnet.down();
    }
    assert!(contains(directory.path(), "env:PROVIDER") && !contains(directory.path(), "SECRETKEY"));

    let (status, said) = Localnet::start(directory.path(), &[]).wait_for_end();
    assert!(!status.success() && said.contains("env:PROVIDER is unset"), "{said}");
}

#[test]
fn apps_get_the_gateways_urls_until_the_conditions_are_forgotten() {
    let directory = tempfile::tempdir().expect("a directory");
    let script = Scripted(directory.path().join("net"));
    let run = |line: &str| {
        let ended = script.localnet(&Vec::from_iter(line.split(' ')));
        assert!(ended.status.success(), "{line}: {}", ended.stderr);
        ended.stdout
    };
    let cluster = || -> Value {
        serde_json::from_slice(&fs::read(script.0.join("cluster.json")).expect("it runs")).expect("JSON")
    };

    run("start --rpc-port 0 --fast --validators 1 --conditions production");
    run("stop");
    let banner = run("start --rpc-port 0");
    let [rpc, websocket, direct] = ["/gateway/rpc", "/gateway/websocket", "/nodes/0/rpc"].map(|field| {
        cluster()
            .pointer(field)
            .and_then(Value::as_str)
            .expect(field)
            .to_owned()
    });
    assert!(
        banner.contains("resuming with --conditions production") && banner.contains(&websocket),
        "{banner}"
    );

    let again = format!(
        "start --conditions production --rpc-port {}",
        rpc.rsplit(':').next().expect("a port")
    );
    for said in [banner, run(&again), run("status --measure 1")] {
        assert!(
            said.contains(&rpc) && !said.contains(&direct) && !said.contains("token="),
            "{said}"
        );
    }

    run("stop");
    run("start --rpc-port 0 --forget conditions");
    assert!(cluster().get("gateway").is_none() && cluster()["nodes"].get(1).is_none());
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_profiles_lag_is_healthy_and_outlasts_every_command() {
    let directory = tempfile::tempdir().expect("a directory");
    let profile = directory.path().join("stale.toml");
    fs::write(&profile, "faults.stale = { percent = 90, lengths = [24] }").expect("written");
    let flags = ["--validators", "1", "--conditions", profile.to_str().expect("UTF-8")];
    let localnet = start(&directory.path().join("net"), &flags);
    let gateway = Client::new(localnet.cluster()["gateway"]["rpc"].as_str().expect("a URL"));

    for line in [
        "save early",
        "heal",
        "lag 1 24 --for 1s",
        "kill 1 --for 1s",
        "restore early",
        "restart --hard-fork",
    ] {
        localnet.ask(&Vec::from_iter(line.split(' ')));
        let later = localnet.slot(0, "confirmed") + 20;
        until(&format!("new blocks are served late after `{line}`"), || {
            let tip = localnet.slot(0, "confirmed");
            gateway
                .request("getSlot", &serde_json::json!([{"commitment": "confirmed"}]))
                .is_ok_and(|slot: u64| slot > later && slot + 12 < tip)
        });
        until(&format!("the cluster is healthy after `{line}`"), || {
            localnet.ask_json(&["status", "--measure", "1", "--json"])[0]["cluster"]["state"] == "healthy"
        });
    }
}
