//! The Rust client crate, as a user's test calls it.

use crate::support::{program, rpc::address, until};
use std::{path::PathBuf, process::Command, time::Duration};
use sundog_harness::{Builder, Localnet, json};
use sundog_os::kernel::process::{Signal, is_running, signal};
use sundog_tests::programs::sbpf_v3;

fn builder() -> Builder {
    Localnet::builder().binary(program()).instant()
}

fn pids(localnet: &Localnet) -> Vec<u32> {
    localnet.nodes().unwrap().iter().filter_map(|node| node.pid).collect()
}

#[test]
fn a_rust_test_gets_a_cluster_that_is_gone_once_it_is_dropped() {
    let files = tempfile::tempdir().unwrap();
    let file = files.path().join("it's a program.so");
    std::fs::write(&file, sbpf_v3(0)).unwrap();
    let localnet = builder().cheatcodes().program(address(2), file).start().unwrap();
    let account = |number| {
        localnet
            .call("getAccountInfo", json!([address(number), {"commitment": "confirmed"}]))
            .unwrap()["value"]
            .take()
    };
    assert_eq!(account(2)["executable"], true);
    assert!(localnet.ws_url().starts_with("ws://") && localnet.dashboard_url().starts_with("http://"));

    let signature = localnet.fund(address(3), 1_000_000_007).unwrap();
    localnet
        .call("surfnet_setAccount", json!([address(4), {"lamports": 5_000_000}]))
        .unwrap();
    assert_eq!(
        [3, 4].map(|number| account(number)["lamports"].take()),
        [1_000_000_007, 5_000_000]
    );
    assert!(localnet.explain(signature).unwrap().contains("transfer"));
    assert!(localnet.fund("nobody", 1).unwrap_err().message.contains("nobody"));
    assert!(
        localnet
            .call("nothing", json!([]))
            .unwrap_err()
            .message
            .contains("Method not found")
    );

    localnet.order(["kill", "2"]).unwrap();
    let (pids, directory) = (pids(&localnet), localnet.directory().to_owned());
    assert_eq!(pids.len(), 2);
    drop(localnet);
    assert!(!pids.into_iter().any(is_running) && !directory.exists());
}

#[test]
fn a_failed_start_reports_its_cause() {
    for (builder, cause) in [
        (builder().binary("/absent/sundog"), "set SUNDOG_PROGRAM"),
        (builder().flags(["--nonsense"]), "--nonsense"),
        (builder().program(address(2), "absent.so"), "absent.so"),
        (builder().timeout(Duration::from_millis(1)), "not ready within 1ms"),
    ] {
        let error = builder.start().unwrap_err();
        assert!(error.message.contains(cause), "{error}");
    }
}

#[test]
fn a_localnet_ends_with_a_test_process_that_is_killed() {
    // The test runs itself as the process that dies.
    const REPORT: &str = "HARNESS_TEST_REPORT";
    if let Some(report) = std::env::var_os(REPORT) {
        let localnet = builder().validators(1).start().unwrap();
        std::fs::write(report, json!([pids(&localnet)[0], localnet.directory()]).to_string()).unwrap();
        return signal(std::process::id(), Signal::KILL).unwrap();
    }

    let report = tempfile::NamedTempFile::new().unwrap();
    let mut child = Command::new(std::env::current_exe().unwrap());
    child
        .arg("a_localnet_ends_with_a_test_process")
        .env(REPORT, report.path())
        .env("SUNDOG_PROGRAM", program());
    assert_eq!(child.output().unwrap().status.code(), None);

    let (pid, directory): (u32, PathBuf) = serde_json::from_reader(report).unwrap();
    until("the node and its files are gone", || {
        !is_running(pid) && !directory.exists()
    });
}

#[test]
fn a_killed_localnet_is_reported_as_not_running() {
    let localnet = builder().validators(1).start().unwrap();
    let control: serde_json::Value =
        serde_json::from_slice(&std::fs::read(localnet.directory().join("control.json")).unwrap()).unwrap();
    signal(control["pid"].as_u64().unwrap() as u32, Signal::KILL).unwrap();
    until("its node has ended too", || localnet.nodes().is_err());

    assert!(
        localnet
            .call("getSlot", json!([]))
            .unwrap_err()
            .message
            .contains("no longer running")
    );
    assert!(
        localnet
            .fund(address(3), 1_000_000_000)
            .unwrap_err()
            .message
            .contains("no localnet is running")
    );
}
