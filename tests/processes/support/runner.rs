//! Runs a test as the suite of `sundog test`.

use super::program;
use serde_json::{Value, json};
use std::{fs, path::Path, process::Command};
use sundog_client::Client;
use sundog_net::port_claim::PortClaim;

/// The runner's RPC port, above which ten more are free. Only the suite has this variable.
const PORT: &str = "OWN_VALIDATORS_PORT";

/// Runs the calling test again under `sundog test`, where it runs `suite` and returns `None`. Returns the output.
pub(crate) fn under_runner(suite: fn(u16)) -> Option<String> {
    if let Ok(port) = std::env::var(PORT) {
        suite(port.parse().expect("a port"));
        return None;
    }
    let (root, claim) = (
        tempfile::tempdir().expect("a directory"),
        PortClaim::take(6_700).expect("free ports"),
    );
    let port = claim.port(0).to_string();
    let mut test = Command::new(program());
    test.args([
        "test",
        "--validators",
        "1",
        "--rpc-port",
        &port,
        "--inject",
        "bad-gateway@getVersion:0.1",
        "--",
    ]);
    test.arg(std::env::current_exe().expect("a file"))
        .args(["--exact", std::thread::current().name().expect("a test")]);
    let output = test
        .env(PORT, port)
        .current_dir(root.path())
        .output()
        .expect("it starts");

    let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(output.status.success() && !said.contains("not checked"), "{said}");
    assert_eq!(
        fs::read_dir(root.path()).expect("a directory").count(),
        0,
        "a ledger is left"
    );
    Some(said)
}

pub(crate) fn assert_has_the_fault(port: u16) {
    let client = || Client::new(&format!("http://127.0.0.1:{port}"));
    assert_eq!(
        [0; 2].map(|_| client().call("getVersion", &json!([])).is_ok()),
        [false, true]
    );
}

/// The process ids of the nodes of a `sundog test` that has this `TMPDIR`.
pub(crate) fn node_pids(temporary: &Path) -> Vec<u32> {
    let entries = |directory: &Path| {
        fs::read_dir(directory)
            .expect("a directory")
            .flatten()
            .map(|entry| entry.path())
    };
    let mut pids = Vec::new();
    for localnet in entries(temporary).flat_map(|scratch| entries(&scratch)) {
        let Ok(text) = fs::read(localnet.join("cluster.json")) else {
            continue;
        };
        let cluster: Value = serde_json::from_slice(&text).expect("JSON");
        pids.extend(
            cluster["nodes"]
                .as_array()
                .expect("nodes")
                .iter()
                .map(|node| node["pid"].as_u64().expect("it runs") as u32),
        );
    }
    pids
}
