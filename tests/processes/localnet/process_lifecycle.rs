//! A localnet under rough handling: nodes killed from outside, interrupted starts, readers that go away.

use crate::support::{Localnet, program, rpc::address, run, until};
use serde_json::json;
use std::{
    io::{BufRead as _, BufReader, Read as _},
    path::{Path, PathBuf},
    process::{Child, Command, ExitStatus, Stdio},
};
use sundog_os::kernel::process::{self, Signal};

/// Sends a signal to a process that was started by this test or its localnet.
fn signal(pid: u64, signal: Signal) {
    process::signal(pid as u32, signal).expect("the process runs");
}

fn pids(localnet: &Localnet) -> Vec<u64> {
    let cluster = localnet.cluster();
    cluster["nodes"]
        .as_array()
        .expect("a list")
        .iter()
        .filter_map(|node| node["pid"].as_u64())
        .collect()
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_localnet_survives_a_killed_node_and_no_node_outlives_its_localnet() {
    let directory = tempfile::tempdir().expect("a directory");
    let place = directory.path().join("my net");
    let mut localnet = Localnet::start(&place, &["--fast", "--stakes", "100,", "1_000,", "600", "SOL"]);
    localnet.wait_until_ready();
    signal(pids(&localnet)[0], Signal::KILL);
    let told = localnet.wait_for_line("node-0 exited unexpectedly");
    assert!(
        told.contains("SIGKILL") && told.contains("localnet restart 0 --dir '"),
        "{told}"
    );

    let status = localnet.ask_json(&["status", "--json", "--measure", "1"]);
    assert_eq!(
        (&status[0]["health"], &status[0]["pid"]),
        (&json!("down"), &json!(null))
    );
    assert!(
        status[0]["ended"].as_str().is_some_and(|why| why.contains("SIGKILL")),
        "{status}"
    );
    let page = localnet.ask(&["status", "--measure", "1"]);
    assert!(
        page.contains("node-0 is down: ") && page.contains("localnet restart 0 --dir '"),
        "{page}"
    );

    let before = localnet.slot(2, "finalized");
    until("the others finalize on", || {
        (1..3).all(|node| localnet.slot(node, "finalized") > before + 8)
    });
    localnet.ask(&["add"]);
    let peers = |node| {
        localnet
            .call(node, "getClusterNodes", &json!([]))
            .map_or(0, |all| all.as_array().map_or(0, Vec::len))
    };
    until("the new node finds the others without node 0", || peers(3) >= 3);
    localnet.ask(&["restart", "node-1"]);
    until("node 1 finds them too", || peers(1) >= 3);
    localnet.ask(&["restart", "node-0"]);
    let before = localnet.slot(2, "finalized");
    until("all finalize on", || {
        (0..4).all(|node| localnet.slot(node, "finalized") > before + 8)
    });

    // As if the disk were full. macOS has no such device.
    if cfg!(target_os = "linux") {
        localnet.ask(&["stop", "3"]);
        let log = place.join("node-3/validator.log");
        std::fs::remove_file(&log).expect("it is there");
        std::os::unix::fs::symlink("/dev/full", &log).expect("a link");
        localnet.ask(&["restart", "3"]);
        let before = localnet.slot(2, "finalized");
        until("a node goes on whose log has no room", || {
            localnet.slot(3, "finalized") > before + 8
        });
    }

    // A halted process does not notice the end of its input.
    localnet.ask(&["pause", "2"]);
    let nodes = pids(&localnet);
    assert_eq!(nodes.len(), 4);
    assert!(nodes.iter().all(|pid| process::is_running(*pid as u32)));
    signal(localnet.pid(), Signal::KILL);
    until("every node ends with its localnet", || {
        !nodes.iter().any(|pid| process::is_running(*pid as u32))
    });

    let mut again = Localnet::start(&place, &[]);
    again.wait_until_ready();
    pids(&again).into_iter().for_each(|pid| signal(pid, Signal::KILL));
    let (status, said) = again.wait_for_end();
    assert!(
        !status.success() && said.contains("all nodes exited unexpectedly"),
        "{status}: {said}"
    );
}

/// A localnet whose output is read only by the test.
struct Start(Child);

impl Start {
    fn new(directory: &Path, arguments: &[&str]) -> Self {
        let mut command = Command::new(program());
        command
            .args(["localnet", "--rpc-port", "0", "--fast", "--dir"])
            .arg(directory)
            .args(arguments);
        Self(
            command
                .stdin(Stdio::null())
                .stdout(Stdio::piped())
                .stderr(Stdio::piped())
                .spawn()
                .expect("it starts"),
        )
    }

    /// Its exit status, and what it printed to standard error.
    fn ended(&mut self) -> (ExitStatus, String) {
        until("it ends", || self.0.try_wait().expect("it is ours").is_some());
        let mut said = String::new();
        let stderr = self.0.stderr.take().expect("a pipe");
        BufReader::new(stderr)
            .read_to_string(&mut said)
            .expect("it prints UTF-8");
        (self.0.wait().expect("it has ended"), said)
    }
}

impl Drop for Start {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[test]
fn a_start_cut_short_at_any_moment_leaves_nothing_that_the_next_one_refuses() {
    let directory = tempfile::tempdir().expect("a directory");
    let place = directory.path().join("net");
    let left = |file: &str| -> PathBuf { place.join(file) };
    for (signalled, (at, stakes)) in [
        (Signal::INT, ("lock", "5")),
        (Signal::TERM, ("plan.json", "5,6")),
        (Signal::KILL, ("genesis.bin", "7")),
    ]
    .into_iter()
    .chain([
        (Signal::INT, ("node-0/validator.log", "8,9")),
        (Signal::KILL, ("node-0/ledger", "3")),
    ]) {
        // Files may be left from an earlier start, whose nodes also write on for a moment if it was killed. Once a start
        // has its own `control.json`, they have ended.
        let written = |file: &str| left(file).metadata().and_then(|file| file.modified()).ok();
        let awaited = if at == "lock" {
            ["lock"; 2]
        } else {
            ["control.json", at]
        };
        let before = awaited.map(written);
        let mut start = Start::new(&place, &["--stakes", stakes]);
        until(at, || {
            awaited
                .map(written)
                .iter()
                .zip(&before)
                .all(|(now, before)| now.is_some() && now != before)
        });
        signal(start.0.id().into(), signalled);
        let (status, said) = start.ended();
        assert_eq!(status.success(), signalled != Signal::KILL, "{at}: {said}");
        assert!(
            signalled == Signal::KILL || !left("control.json").exists() && !left("cluster.json").exists(),
            "{at}"
        );
    }
    let (status, said) = Start::new(&place, &["--seconds", "0"]).ended();
    assert!(!status.success() && said.contains("not ready"), "{status}: {said}");

    // As `| head -3` reads it.
    let mut start = Start::new(&place, &["--stakes", "1", "--seconds", "100"]);
    let mut lines = BufReader::new(start.0.stdout.take().expect("a pipe")).lines();
    let first: Vec<String> = lines.by_ref().take(3).map_while(Result::ok).collect();
    assert!(
        first[0].starts_with("node-0  stake     1") && first[1].starts_with("localnet ready"),
        "{first:?}"
    );
    let starts = run(&[
        "localnet",
        "status",
        "--measure",
        "1",
        "--dir",
        place.to_str().expect("UTF-8"),
    ]
    .map(str::to_owned));
    assert!(starts.status.success(), "{}", starts.stderr);
    drop(lines);
    let (status, said) = start.ended();
    assert!(
        status.success() && said.contains("the output was closed"),
        "{status}: {said}"
    );
}

#[test]
fn the_script_takes_a_directory_as_its_caller_sees_it_and_names_itself_in_hints() {
    let caller = tempfile::tempdir().expect("a directory");
    // A stand-in for cargo that runs what `cargo run --release --` would run.
    let cargo = caller.path().join("cargo");
    std::fs::write(
        &cargo,
        format!("#!/bin/sh\nshift 3\nexec '{}' \"$@\"\n", program().display()),
    )
    .expect("a file");
    let mode = std::os::unix::fs::PermissionsExt::from_mode(0o755);
    std::fs::set_permissions(&cargo, mode).expect("it is ours");
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/../localnet.sh");
    let path = format!(
        "{}:{}",
        caller.path().display(),
        std::env::var("PATH").expect("there is one")
    );
    let called = |arguments: &[&str]| {
        let mut command = Command::new(script);
        let output = command
            .args(arguments)
            .current_dir(caller.path())
            .env("PATH", &path)
            .output()
            .expect("it runs");
        String::from_utf8(output.stderr).expect("UTF-8")
    };
    let said = called(&["stop", "--dir", "my net"]);
    let place = caller.path().canonicalize().expect("it exists").join("my net");
    let script = sundog_terminal::invocation::quoted(script);
    let expected = format!(
        "no localnet is running in {}; start one with `{script} --dir 'my net'`",
        place.display()
    );
    assert!(said.contains(&expected), "{said}");
    assert!(!said.contains("panicked") && !place.exists());
}

#[test]
fn hints_use_the_cargo_alias_when_cargo_runs_the_program() {
    let directory = tempfile::tempdir().expect("a directory");
    let workspace = directory.path().canonicalize().expect("it exists");
    let mut command = Command::new(program());
    command
        .env("CARGO_PKG_NAME", "sundog-validator")
        .env("CARGO_MANIFEST_DIR", workspace.join("validator"));
    let output = command
        .args(["localnet", "stop"])
        .current_dir(&workspace)
        .output()
        .expect("it runs");
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(said.contains("`cargo localnet`"), "{said}");
}

/// Starts a localnet with this disposition of SIGHUP, whatever the tests' own is, and returns once it is ready.
#[cfg(target_os = "linux")]
fn ready_with(disposition: &str, directory: &Path) -> Start {
    let mut command = Command::new("env");
    command
        .arg(disposition)
        .arg(program())
        .args(["localnet", "--rpc-port=0", "--validators=1", "--fast", "--dir"]);
    command
        .arg(directory)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());

    let mut start = Start(command.spawn().expect("the program starts"));
    let mut lines = BufReader::new(start.0.stdout.as_mut().expect("a pipe"))
        .lines()
        .map_while(Result::ok);
    assert!(lines.any(|line| line.starts_with("localnet ready")));
    start
}

#[test]
#[cfg(target_os = "linux")]
fn a_closed_terminal_stops_a_localnet_in_order_unless_it_runs_under_nohup() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut foreground = ready_with("--default-signal=HUP", directory.path());

    // The kernel and the shell each send one.
    signal(foreground.0.id().into(), Signal::HUP);
    let mut stderr = BufReader::new(foreground.0.stderr.as_mut().expect("a pipe"))
        .lines()
        .map_while(Result::ok);
    assert!(stderr.any(|line| line.starts_with("stopping")));
    signal(foreground.0.id().into(), Signal::HUP);
    let (status, said) = foreground.ended();
    assert!(
        status.success() && !directory.path().join("cluster.json").exists(),
        "{status}: {said}"
    );

    let detached = ready_with("--ignore-signal=HUP", directory.path());
    for ignored in [Signal::HUP, Signal::USR1] {
        signal(detached.0.id().into(), ignored);
    }
    let place = directory.path().to_str().expect("UTF-8");
    let paid = run(&["airdrop", "1", &address(9), "--dir", place].map(str::to_owned));
    assert!(paid.status.success(), "{}", paid.stderr);
}

#[test]
#[cfg(target_os = "linux")]
fn closing_the_terminal_of_the_live_view_stops_a_localnet_in_order() {
    let directory = tempfile::tempdir().expect("a directory");
    let file = |name| directory.path().join("localnet").join(name);

    // `script` holds the other end of the terminal, so killing it closes that.
    let line = r#"stty rows 40 cols 120; exec env --default-signal=HUP "$PROGRAM" localnet --rpc-port=0 --fast"#;
    let mut command = Command::new("script");
    command
        .args(["--quiet", "--command", line, "screen", "--flush"])
        .current_dir(directory.path());
    command
        .env("PROGRAM", program())
        .env("SHELL", "/bin/sh")
        .env("TERM", "xterm")
        .env_remove("CI");
    let terminal = Start(
        command
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .spawn()
            .expect("util-linux has it"),
    );

    let screen =
        || String::from_utf8_lossy(&std::fs::read(directory.path().join("screen")).unwrap_or_default()).into_owned();
    until("the view shows the nodes", || {
        screen().contains("\x1b[?1049h") && screen().contains("node-2")
    });
    until("they have started", || file("cluster.json").exists());
    signal(terminal.0.id().into(), Signal::KILL);

    let lock = std::fs::File::open(file("lock")).expect("it runs");
    until("its processes have ended", || lock.try_lock_shared().is_ok());
    assert!(!file("cluster.json").exists() && !file("control.json").exists());
}
