//! What a localnet answers first is right, and what exits with 0 has happened.

use crate::support::{Localnet, Scripted, program, until};
use serde_json::{Value, json};
use std::{
    fs,
    net::{SocketAddr, TcpListener, TcpStream},
    time::Duration,
};
use sundog_client::Client;
use sundog_net::bound::Bound;
use sundog_os::kernel::process::{self, Signal};

const ADDRESS: &str = "9hgprgZiRWmy8KkfvUuaVkDGrqo9GzeXMohwq6BazgUY";

#[test]
fn the_first_answer_to_an_app_is_healthy_and_has_every_leader() {
    let directory = tempfile::tempdir().unwrap();
    let localnet = Localnet::start(directory.path(), &["--fast"]);
    let bound =
        || serde_json::from_slice::<Bound>(&fs::read(directory.path().join("node-0/addresses.json")).ok()?).ok();
    until("node 0 listens", || bound().is_some());

    let app = Client::with_timeout(&format!("http://{}", bound().unwrap().rpc), Duration::from_secs(300)).as_app();
    let nodes = app.cluster_nodes().unwrap();
    assert_eq!(nodes.iter().filter(|node| node.tpu_quic.is_some()).count(), 3);
    assert_eq!(app.call("getHealth", &json!([])).unwrap(), "ok");
    assert!(
        app.request::<u64>("getSlot", &json!([{"commitment": "confirmed"}]))
            .unwrap()
            > 0
    );
    drop(localnet);
}

#[test]
fn a_killed_localnet_takes_its_nodes_along_before_they_can_write() {
    let directory = tempfile::tempdir().unwrap();
    let mut localnet = Localnet::start(directory.path(), &["--fast", "--validators", "1"]);
    localnet.wait_until_ready();
    let cluster: Value = serde_json::from_slice(&fs::read(directory.path().join("cluster.json")).unwrap()).unwrap();

    process::signal(localnet.pid() as u32, Signal::KILL).unwrap();
    until("the node is gone", || {
        !process::is_running(cluster["nodes"][0]["pid"].as_u64().unwrap() as u32)
    });
    // A clean shutdown removes it.
    assert!(directory.path().join("node-0/ledger/admin.json").exists());
}

#[test]
fn no_command_stops_a_node_whose_binary_is_gone() {
    let directory = tempfile::tempdir().unwrap();
    let (script, binary) = (Scripted(directory.path().join("net")), directory.path().join("other"));
    fs::write(&binary, format!("#!/bin/sh\nexec '{}' \"$@\"\n", program().display())).unwrap();
    fs::set_permissions(&binary, std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();
    let restart = format!("restart 0 --binary {}", binary.display());
    let run = |line: &str| script.localnet(&Vec::from_iter(line.split(' ')));
    for line in ["start --fast --validators 1 --rpc-port 0", &restart, "save before"] {
        let ended = run(line);
        assert!(ended.status.success(), "{line}: {}", ended.stderr);
    }

    fs::remove_file(&binary).unwrap();
    let before = fs::read(script.0.join("cluster.json")).unwrap();
    for line in ["restore before", "restart 0", "restart --hard-fork"] {
        assert!(run(line).stderr.contains("nothing was changed: node-0 needs"), "{line}");
        assert_eq!(fs::read(script.0.join("cluster.json")).unwrap(), before, "{line}");
    }
}

#[test]
fn a_start_in_the_background_fails_unless_the_chain_has_its_programs() {
    let directory = tempfile::tempdir().unwrap();
    let (script, file) = (
        Scripted(directory.path().join("net")),
        directory.path().join("program.so"),
    );
    let usual = [
        "--wait",
        "--instant",
        "--cheatcodes",
        "--validators",
        "1",
        "--rpc-port",
        "0",
    ];
    let with_program = [&usual[..], &["--bpf-program", ADDRESS, file.to_str().unwrap()]].concat();
    fs::write(&file, sundog_tests::programs::sbpf_v3(0)).unwrap();

    assert!(script.localnet(&usual).status.success());
    for state in ["running", "stopped"] {
        let ended = script.localnet(&with_program);
        assert!(
            !ended.status.success() && ended.stderr.contains("--bpf-program"),
            "{state}: {}",
            ended.stderr
        );
        script.localnet(&["stop"]);
    }

    let watched = [&with_program[..], &["--watch"]].concat();
    assert!(script.localnet(&watched).status.success());
    let cluster: Value = serde_json::from_slice(&fs::read(script.0.join("cluster.json")).unwrap()).unwrap();
    let app = Client::new(cluster["nodes"][0]["rpc"].as_str().unwrap()).as_app();
    let account = app.call(
        "getAccountInfo",
        &json!([ADDRESS, {"encoding": "base64", "commitment": "confirmed"}]),
    );
    assert_eq!(account.unwrap()["value"]["executable"], true);
}

#[test]
fn grpc_listens_where_the_yellowstone_configuration_says() {
    let directory = tempfile::tempdir().unwrap();
    let (script, file) = (
        Scripted(directory.path().join("net")),
        directory.path().join("geyser.json"),
    );
    let claim = sundog_net::port_claim::PortClaim::take(0).unwrap();
    let address = SocketAddr::from(([127, 0, 0, 1], claim.port(0)));
    fs::write(&file, json!({"grpc": {"address": address}}).to_string()).unwrap();
    let flags = [
        "start",
        "--instant",
        "--validators",
        "1",
        "--rpc-port",
        "0",
        "--geyser-plugin-config",
    ];
    let start = || script.localnet(&[&flags[..], &[file.to_str().unwrap()]].concat());

    let other_program = TcpListener::bind(address).unwrap();
    assert!(start().stderr.contains("node-0's gRPC cannot start"));
    drop(other_program);
    assert!(start().stdout.contains(&format!("gRPC       http://{address}")));
    assert!(TcpStream::connect(address).is_ok());
}
