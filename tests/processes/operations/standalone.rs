//! A validator that runs without our supervisor: its log, its signals, its readiness, and its entrypoints' names.

use crate::support::{
    any_ports, metric, program, run,
    standalone::{Hosts, validator},
    until,
};
use serde_json::Value;
use std::{
    fs,
    os::unix::net::UnixDatagram,
    process::{Command, Stdio},
    time::Duration,
};
use sundog_client::Client;
use sundog_os::kernel::process::{self, Signal};

#[test]
fn a_rotated_log_is_reopened_with_or_without_sigusr1_under_solanas_filter() {
    let hosts = Hosts::new(1);
    let mut node = hosts.start(0, &mut validator(&["RUST_LOG=solana=info"]), "--log node.log");
    for sends_signal in [true, false] {
        until("it logs", || node.read("node.log").contains("slot started"));
        fs::rename(node.directory.join("node.log"), node.directory.join("old.log")).unwrap();
        if sends_signal {
            process::signal(node.process.id(), Signal::USR1).unwrap();
        }
    }
    until("it logs again", || node.read("node.log").contains("slot started"));
    assert!(node.end(Signal::TERM).success());
}

#[test]
fn every_line_of_a_json_log_is_json_including_notices_and_the_last_error() {
    let hosts = Hosts::new(1);
    let node = hosts.start(
        0,
        &mut validator(&["RUST_LOG=sundog=loud"]),
        "--log-format json --log-mib 9",
    );
    process::signal(node.process.id(), Signal::USR1).unwrap();
    node.wait_until(200, "following");

    let log = node.read("stderr");
    let whole = &log[..log.rfind('\n').unwrap()];
    let events = Vec::from_iter(
        whole
            .lines()
            .map(|line| serde_json::from_str::<Value>(line).expect(line)),
    );
    let find = |text: &str| {
        events
            .iter()
            .find(|event| event["message"].as_str().unwrap().contains(text))
            .expect(text)
    };
    assert_eq!(
        [&find("RUST_LOG")["level"], &find("--log-mib has no effect")["level"]],
        ["WARN"; 2]
    );
    assert!(find("slot started")["leader"].is_string() && find("slot started")["timestamp"].is_string());

    let refused = run(&["validator", "--log-format=json"].map(str::to_owned));
    let error: Value = serde_json::from_str(&refused.stderr).unwrap();
    assert!(error["level"] == "ERROR" && error["message"].as_str().unwrap().contains("identity is required"));
}

#[test]
fn systemd_and_probes_see_a_node_as_ready_only_once_it_follows_its_cluster() {
    let hosts = Hosts::new(2);
    let systemd = UnixDatagram::bind(hosts.file("notify")).unwrap();
    systemd.set_read_timeout(Some(Duration::from_secs(120))).unwrap();
    let told_until = |last: &str| {
        let (mut told, mut message) = (String::new(), [0; 512]);
        while !told.contains(last) {
            let length = systemd.recv(&mut message).expect(last);
            told += &format!("{}\n", str::from_utf8(&message[..length]).unwrap());
        }
        told
    };

    let mut first = hosts.start(0, validator(&[]).env("NOTIFY_SOCKET", hosts.file("notify")), "");
    let url = format!("http://{}/metrics", first.bound().metrics);
    let probe = || run(&["validator", "ready", "-l", hosts.file("0/ledger").to_str().unwrap()].map(str::to_owned));
    let metrics = || {
        ["ready", "healthy", "peers", r#"readiness{state="cut-off"}"#]
            .map(|name| metric(&url, &format!("sundog_{name}")))
    };

    assert!(!told_until("STATUS=cut-off: this node can reach only 50% of the stake").contains("READY=1"));
    first.wait_until(503, "cut-off");
    assert_eq!(metrics(), [0, 0, 0, 1]);
    assert!(probe().status.code() == Some(1) && probe().stderr.contains("cut-off"));

    let _second = hosts.start(
        1,
        &mut validator(&[]),
        &format!("--entrypoint {}", first.bound().gossip),
    );
    told_until("READY=1");
    until("the probe and the metrics agree", || {
        probe().status.success() && metrics()[..2] == [1, 1]
    });

    assert!(first.end(Signal::TERM).success());
    told_until("STOPPING=1");
}

#[test]
fn agaves_name_brings_its_log_file_and_ledger_and_keeps_rpc_on_loopback() {
    let hosts = Hosts::new(1);
    let link = hosts.file("agave-validator");
    std::os::unix::fs::symlink(program(), &link).unwrap();

    let mut ports = any_ports();
    let rpc = ports.iter().position(|flag| flag == "--rpc-port").unwrap();
    ports.drain(rpc..rpc + 2);
    let node = hosts.start(
        0,
        Command::new(&link).args(ports),
        "--bind-address 0.0.0.0 --public-address 127.0.0.1",
    );
    assert!(node.bound().rpc.ip().is_loopback() && node.bound().metrics.ip().is_loopback());

    let identity = Client::new(&format!("http://{}", node.bound().rpc)).identity().unwrap();
    for log in [format!("agave-validator-{identity}.log"), "stderr".to_owned()] {
        until(&log, || node.read(&log).contains("validator started"));
    }

    // A second node on the same ledger fails, and a script that discards standard error must still find out why.
    let mut second = Command::new(&link);
    second
        .args(["--identity=identity.json", "--genesis=../genesis.bin"])
        .current_dir(&node.directory);
    assert!(!second.output().unwrap().status.success());
    assert!(
        node.read(&format!("agave-validator-{identity}.log"))
            .contains("\nerror: ")
    );

    let exit = Command::new(&link)
        .args(["exit", "--force"])
        .current_dir(&node.directory)
        .output()
        .unwrap();
    assert!(exit.status.success(), "{exit:?}");
}

/// The words that run a command in these new namespaces, if the system lets this user create them.
#[cfg(target_os = "linux")]
fn unshare<'a>(namespaces: &[&'a str]) -> Option<Vec<&'a str>> {
    use std::io::Write as _;

    let words = [&["unshare", "--user", "--map-root-user"], namespaces].concat();
    if Command::new("env")
        .args(&words)
        .arg("true")
        .output()
        .unwrap()
        .status
        .success()
    {
        return Some(words);
    }
    // The test harness would hide `eprintln!`.
    let _ = writeln!(
        std::io::stderr(),
        "SKIPPED: `{}` is not permitted here",
        words.join(" ")
    );
    None
}

#[test]
#[cfg(target_os = "linux")]
fn a_node_finds_an_entrypoint_whose_name_resolves_later_and_its_recording_replays() {
    let Some(mut words) = unshare(&["--mount"]) else { return };
    let hosts = Hosts::new(2);
    fs::write(hosts.file("hosts"), "").unwrap();
    fs::write(hosts.file("nsswitch.conf"), "hosts: files\n").unwrap();
    let script = r#"for file in hosts nsswitch.conf; do mount --bind ../$file /etc/$file; done; exec "$@""#;
    words.extend(["sh", "-ec", script, "sh"]);

    let first = hosts.start(0, &mut validator(&[]), "");
    let flags = format!("--entrypoint seed:{} --record-mib 64", first.bound().gossip.port());
    let mut second = hosts.start(1, &mut validator(&words), &flags);
    assert!(second.read("stderr").contains("the entrypoint does not resolve"));

    fs::write(hosts.file("hosts"), "127.0.0.1 seed\n").unwrap();
    second.wait_until(200, "following");
    until("it has checked the new address", || {
        second.read("stderr").contains("the entrypoint is on our chain")
    });
    assert!(second.end(Signal::TERM).success());

    let recording = hosts.file("1/ledger/recordings/1.inputs").display().to_string();
    let replayed = run(&["replay", &recording, "--json"].map(str::to_owned));
    assert_eq!(
        serde_json::from_str::<Value>(&replayed.stdout).expect(&replayed.stderr)[0]["ending"],
        "end"
    );
}

/// The ids of a process's children, including zombies.
#[cfg(target_os = "linux")]
fn children(parent: u32) -> Vec<u32> {
    let mut children = Vec::new();
    for entry in fs::read_dir("/proc").unwrap().flatten() {
        let status = fs::read_to_string(entry.path().join("status")).unwrap_or_default();
        if status.contains(&format!("\nPPid:\t{parent}\n")) {
            children.extend(entry.file_name().to_str().and_then(|name| name.parse::<u32>().ok()));
        }
    }
    children
}

#[test]
#[cfg(target_os = "linux")]
fn as_process_1_a_command_reaps_orphans_and_obeys_sigterm() {
    let Some(words) = unshare(&["--pid", "--fork", "--kill-child"]) else {
        return;
    };
    let directory = tempfile::tempdir().unwrap();

    // The shell leaves process 1 a child that it did not start. Reading a key from a pipe has no signal handler.
    let script = r#"mkfifo pipe; sleep 600 & exec "$0" keygen --show pipe"#;
    let mut command = Command::new("env");
    command
        .args(words)
        .args(["sh", "-ec", script])
        .arg(program())
        .current_dir(directory.path());
    let mut container = command.stdin(Stdio::null()).spawn().unwrap();

    let is_named =
        |pid: &u32, name| fs::read_to_string(format!("/proc/{pid}/comm")).is_ok_and(|comm| comm.trim() == name);
    let family = || children(container.id()).first().map(|init| (*init, children(*init)));
    until("both children run", || {
        family().is_some_and(|(_, children)| children.len() == 2 && children.iter().any(|pid| is_named(pid, "sleep")))
    });
    let (init, both) = family().unwrap();

    let orphan = *both.iter().find(|pid| is_named(pid, "sleep")).unwrap();
    process::signal(orphan, Signal::KILL).unwrap();
    until("the orphan is reaped", || !children(init).contains(&orphan));

    process::signal(init, Signal::TERM).unwrap();
    until("it ends", || container.try_wait().unwrap().is_some());
    assert_eq!(container.wait().unwrap().code(), Some(128 + Signal::TERM.as_raw()));
}
