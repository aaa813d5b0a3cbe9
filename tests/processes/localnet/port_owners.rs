//! Start scripts wait for a validator's output, and end it by signaling the process that `lsof` finds on its port.

use crate::support::{
    integer, program,
    runner::{assert_has_the_fault, under_runner},
    until,
};
use serde_json::{Value, json};
use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    process::{Child, Command},
};
use sundog_client::Client;
use sundog_net::port_claim::PortClaim;
use sundog_os::kernel::process::{Signal, signal};

/// The `sundog` processes that have a socket to or from a port, as `lsof -t -i:PORT` finds them.
fn owners(port: u16) -> Vec<u32> {
    let mut sockets = Vec::new();
    for table in ["tcp", "tcp6", "udp", "udp6"] {
        for line in fs::read_to_string(format!("/proc/net/{table}"))
            .unwrap_or_default()
            .lines()
            .skip(1)
        {
            let fields = Vec::from_iter(line.split_whitespace());
            if fields[1..=2]
                .iter()
                .any(|address| address.ends_with(&format!(":{port:04X}")))
            {
                sockets.push(PathBuf::from(format!("socket:[{}]", fields[9])));
            }
        }
    }

    let sundog = program().canonicalize().unwrap();
    let mut pids = Vec::new();
    for process in fs::read_dir("/proc").unwrap().flatten() {
        let Ok(pid) = process.file_name().to_string_lossy().parse() else {
            continue;
        };
        let Ok(files) = fs::read_dir(process.path().join("fd")) else {
            continue;
        };
        let mut targets = files.flatten().flat_map(|file| fs::read_link(file.path()));
        if fs::read_link(process.path().join("exe")).is_ok_and(|exe| exe == sundog)
            && targets.any(|target| sockets.contains(&target))
        {
            pids.push(pid);
        }
    }
    pids
}

/// Signals the port's owner. A script passes the list to `kill` as one argument, so there must be exactly one.
#[track_caller]
fn end_owner(port: u16, ending: Signal) {
    let owners = owners(port);
    assert_eq!(owners.len(), 1, "{owners:?}");
    signal(owners[0], ending).unwrap();
}

fn genesis_hash(port: u16) -> Option<Value> {
    Client::new(&format!("http://127.0.0.1:{port}"))
        .request("getGenesisHash", &json!([]))
        .ok()
}

/// A validator in the foreground, with its output in a file.
struct Started {
    process: Child,
    output: tempfile::NamedTempFile,
}

impl Started {
    /// Starts Sundog in `project`, under the name with which the line begins.
    fn new(project: &Path, line: &str) -> Self {
        let (name, flags) = line.split_once(' ').unwrap();
        if !project.join(name).exists() {
            std::os::unix::fs::symlink(program().canonicalize().unwrap(), project.join(name)).unwrap();
        }
        let output = tempfile::NamedTempFile::new().unwrap();
        let file = File::options().append(true).open(&output).unwrap();
        let mut command = Command::new(project.join(name));
        command
            .args(flags.split(' '))
            .current_dir(project)
            .stdout(file.try_clone().unwrap())
            .stderr(file);
        Self {
            process: command.spawn().unwrap(),
            output,
        }
    }

    fn printed(&self) -> String {
        fs::read_to_string(&self.output).unwrap()
    }

    fn wait_for(&mut self, text: &str, times: usize) {
        until(text, || {
            assert_eq!(self.process.try_wait().unwrap(), None, "{}", self.printed());
            self.printed().matches(text).count() >= times
        });
    }

    fn wait_for_end(&mut self) {
        until("the localnet ends", || self.process.try_wait().unwrap().is_some());
        assert!(self.process.wait().unwrap().success(), "{}", self.printed());
    }
}

impl Drop for Started {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

#[test]
fn ending_the_ports_owner_ends_the_localnet_and_the_next_start_works_at_once() {
    let (project, claim) = (tempfile::tempdir().unwrap(), PortClaim::take(6_800).unwrap());
    let port = claim.port(0);
    let test_validator = format!("solana-test-validator --reset --stakes 3,1 --rpc-port {port}");
    let surfpool = format!("surfpool start --offline --no-tui --port {port}");

    let mut last: Option<(Started, Value)> = None;
    for (line, ending) in [
        (&test_validator, Signal::TERM),
        (&test_validator, Signal::KILL),
        (&surfpool, Signal::TERM),
    ] {
        let mut started = Started::new(project.path(), line);
        started.wait_for(
            if *line == surfpool {
                "Datasource connection successful."
            } else {
                "JSON RPC URL:"
            },
            1,
        );
        let hash = genesis_hash(port).expect("it is ready");
        if let Some((mut previous, previous_hash)) = last.take() {
            previous.wait_for_end();
            assert_ne!(hash, previous_hash);
        }

        end_owner(port, ending);
        last = Some((started, hash));
    }
    last.unwrap().0.wait_for_end();
}

#[test]
fn a_start_in_the_background_resumes_a_localnet_whose_port_was_just_ended() {
    let (project, claim) = (tempfile::tempdir().unwrap(), PortClaim::take(7_000).unwrap());
    let port = claim.port(0);
    let line = format!("solana-test-validator --validators 1 --rpc-port {port}");
    let mut first = Started::new(project.path(), &format!("{line} --log"));
    first.wait_for("localnet ready", 1);
    first.wait_for("validator started", 1);
    let hash = genesis_hash(port).expect("it is ready");

    end_owner(port, Signal::KILL);
    Started::new(project.path(), &format!("{line} --wait 100")).wait_for_end();
    let resumed = genesis_hash(port);
    Started::new(project.path(), "solana-test-validator stop").wait_for_end();
    assert_eq!(resumed, Some(hash));
}

#[test]
fn the_test_validators_output_is_printed_and_its_first_node_can_be_killed() {
    let (project, claim) = (tempfile::tempdir().unwrap(), PortClaim::take(6_900).unwrap());
    let port = claim.port(0);
    let mut started = Started::new(
        project.path(),
        &format!("solana-test-validator --stakes 1,3 --rpc-port {port}"),
    );
    started.wait_for(" | Processed Slot: ", 2);

    let cluster: Value =
        serde_json::from_slice(&fs::read(project.path().join("test-ledger/cluster.json")).unwrap()).unwrap();
    let node = |field: &str| cluster["nodes"][0][field].as_str().unwrap();
    let printed = started.printed();
    let mut lines = printed.lines();
    for expected in [
        "Ledger location: test-ledger".to_owned(),
        "Log: test-ledger/validator.log".to_owned(),
        format!("Identity: {}", node("identity")),
        format!("Vote Account: {}", node("vote_account")),
        format!("Genesis Hash: {}", cluster["genesis_hash"].as_str().unwrap()),
        format!("Gossip Address: {}", node("gossip")),
        format!("TPU QUIC Address: {}", node("tpu")),
        format!("JSON RPC URL: http://127.0.0.1:{port}"),
        format!("WebSocket PubSub URL: ws://127.0.0.1:{}", port + 1),
    ] {
        assert!(
            lines.any(|line| line == expected),
            "{expected} is missing or out of order:\n{printed}"
        );
    }
    assert_eq!(owners(port), [integer(&cluster["nodes"][0]["pid"]) as u32]);

    for order in ["kill 0", "restart 0"] {
        Started::new(project.path(), &format!("solana-test-validator {order}")).wait_for_end();
    }
    let before = started.printed().matches(" | Processed Slot: ").count();
    started.wait_for(" | Processed Slot: ", before + 2);

    Started::new(project.path(), "agave-validator --ledger test-ledger exit --force").wait_for_end();
    started.wait_for_end();
}

#[test]
fn under_the_runner_a_suite_ends_the_ports_owner_and_goes_on() {
    under_runner(|port| {
        end_owner(port, Signal::TERM);
        until("the default cluster's port closes", || owners(port).is_empty());

        // The first two replace the default cluster, and the third runs beside it.
        let mut hashes = Vec::new();
        for (port, ending) in [(port, Signal::KILL), (port, Signal::TERM), (port + 2, Signal::KILL)] {
            let mut command = Command::new("solana-test-validator");
            let mut validator = command
                .args(["--reset", "--quiet", &format!("--rpc-port={port}")])
                .spawn()
                .unwrap();
            until("the validator responds", || genesis_hash(port).is_some());
            let hash = genesis_hash(port).unwrap();
            assert!(!hashes.contains(&hash));
            hashes.push(hash);
            assert_has_the_fault(port);

            end_owner(port, ending);
            assert!(validator.wait().unwrap().success());
        }
    });
}
