//! Runs every command that writes in a directory full of somebody else's files, and checks that none of them changes.
//!
//! The files' names are generated. Each command first runs in an empty directory, which shows what it creates.

use crate::support::{any_ports, program, standalone::Hosts, until};
use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

const FOREIGN: &str = "somebody else's\n";
/// Deep enough for `net/node-0/ledger/version`.
const DEPTH: usize = 4;

const START: &str = "localnet --dir net start --rpc-port 0 --instant --stakes 900,100";
const RESET: &str = "localnet --dir net start --rpc-port 0 --instant --stakes 900,100 --reset";
const STOP: &str = "localnet --dir net stop";
const EXPORT: &str = "export tables --dir net --from-slot 0 --to-slot 0";

/// Commands that run in turn. Those that write only a file that the user names are left out: replacing it is their job.
const SCRIPTS: [&[&str]; 10] = [
    &[
        START,
        "localnet --dir net save funded",
        "localnet --dir net add --stake 10",
        "localnet --dir net restore funded",
        "localnet --dir net save-dashboard",
        EXPORT,
        STOP,
        "ledger renew net/node-1/ledger",
        RESET,
        STOP,
    ],
    &[RESET, STOP],
    &[
        "surfpool start --offline --port 0 --daemon --stakes 100 --db chain.sqlite",
        "surfpool stop",
    ],
    &["validator"],
    &["ledger repair ledger", "ledger renew ledger"],
    &[
        "keygen id.json",
        "keygen vote.json",
        "keygen faucet.json",
        "genesis --validator id.json,vote.json,1 --faucet faucet.json",
    ],
    &["sim --chaos --seeds 0..1 --shard 1/1 --report reports", "merge reports"],
    &["sim network --validators 20 --slots 4 --report reports"],
    &["scenario run apps/fee-spike --on sim --report reports"],
    &["coverage --report reports --rpc-port 0 --validators 1 --instant -- true"],
];

/// A directory in which commands run, and the files in it that are not theirs.
struct Place {
    directory: tempfile::TempDir,
    foreign: Vec<PathBuf>,
    /// Every path that has existed after a command, or while a validator ran.
    seen: BTreeSet<PathBuf>,
}

impl Place {
    fn new() -> Self {
        Self {
            directory: tempfile::tempdir().expect("a directory"),
            foreign: Vec::new(),
            seen: BTreeSet::new(),
        }
    }

    fn plant(&mut self, name: &Path) {
        let path = self.directory.path().join(name);
        if fs::create_dir_all(path.parent().expect("a parent")).is_ok() && path.symlink_metadata().is_err() {
            fs::write(&path, FOREIGN).expect("a file");
            self.foreign.push(name.to_owned());
        }
    }

    /// Runs a command, checks the foreign files, and returns the command's output if it failed.
    fn run(&mut self, line: &str) -> Result<(), String> {
        let result = if line == "validator" {
            self.run_validator()
        } else {
            self.run_to_end(line)
        };
        self.look();
        for name in &self.foreign {
            let content = fs::read_to_string(self.directory.path().join(name)).ok();
            assert_eq!(content.as_deref(), Some(FOREIGN), "`{line}` changed {}", name.display());
        }
        result
    }

    fn command(&self) -> Command {
        let mut command = Command::new(program());
        command
            .current_dir(self.directory.path())
            .env_remove("CARGO_TARGET_DIR");
        command
    }

    fn run_to_end(&self, line: &str) -> Result<(), String> {
        let output = self
            .command()
            .args(line.split(' '))
            .stdin(Stdio::null())
            .output()
            .expect("it starts");
        if output.status.success() {
            Ok(())
        } else {
            Err(String::from_utf8_lossy(&output.stderr).into_owned())
        }
    }

    /// Runs a validator until it has written its checkpoint, which is the last of its files to appear.
    fn run_validator(&mut self) -> Result<(), String> {
        let hosts = Hosts::new(1);
        let mut command = self.command();
        command
            .args(["validator", "--ledger", "ledger", "--stop-with-stdin"])
            .args(any_ports());
        for (flag, file) in [
            ("--identity", "0/identity.json"),
            ("--vote-account", "0/vote.json"),
            ("--genesis", "genesis.bin"),
        ] {
            command.arg(flag).arg(hosts.file(file));
        }
        let log = fs::File::create(hosts.file("log")).expect("a file");
        let mut node = command.stdin(Stdio::piped()).stderr(log).spawn().expect("it starts");

        let read_log = || fs::read_to_string(hosts.file("log")).expect("a log");
        let has_started =
            || read_log().contains("vote slot=") && self.directory.path().join("ledger/checkpoint").exists();
        until("it runs or fails", || {
            has_started() || node.try_wait().expect("it is ours").is_some()
        });
        self.look();
        // Waiting closes standard input, which ends the node.
        if node.wait().expect("it ends").success() {
            Ok(())
        } else {
            Err(read_log())
        }
    }

    fn look(&mut self) {
        self.seen.extend(paths_in(self.directory.path(), DEPTH));
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        for line in [STOP, "surfpool stop"] {
            let _ = self.run_to_end(line);
        }
    }
}

/// The paths below a directory, relative to it. Links are not followed.
fn paths_in(directory: &Path, depth: usize) -> Vec<PathBuf> {
    let mut paths = Vec::new();
    for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
        let name = PathBuf::from(entry.file_name());
        if depth > 1 && entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            paths.extend(
                paths_in(&entry.path(), depth - 1)
                    .into_iter()
                    .map(|path| name.join(path)),
            );
        }
        paths.push(name);
    }
    paths
}

/// The visible paths that a script creates. Hidden ones are markers, whose names nobody else would choose.
fn names_of(script: &[&str]) -> Vec<PathBuf> {
    let mut place = Place::new();
    for line in script {
        // Some fail in an empty directory, and are here for what they might do to a full one.
        let may_fail = line.starts_with("ledger") && !line.contains("net/") || line.starts_with("coverage");
        let result = place.run(line);
        assert!(may_fail || result.is_ok(), "{line}: {result:?}");
    }

    let is_hidden = |path: &PathBuf| {
        path.file_name()
            .is_some_and(|name| name.as_encoded_bytes().starts_with(b"."))
    };
    let ledger = ["version", "keyspaces/0/mine", "incoming/mine", "0.jnl"].map(|name| Path::new("ledger").join(name));
    place
        .seen
        .iter()
        .rev()
        .cloned()
        .chain(ledger)
        .filter(|path| !is_hidden(path))
        .collect()
}

fn run_beside(script: &[&str], names: &[PathBuf]) {
    let mut place = Place::new();
    names.iter().for_each(|name| place.plant(name));
    for line in script {
        // A command may refuse, as long as it changes nothing.
        let _ = place.run(line);
    }
}

#[test]
fn no_command_changes_a_directory_in_which_all_of_its_names_are_taken() {
    for script in &SCRIPTS[1..] {
        run_beside(script, &names_of(script));
    }
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn no_command_changes_a_file_that_has_one_of_its_names() {
    for script in SCRIPTS {
        for name in names_of(script) {
            run_beside(script, &[name]);
        }
    }
}

#[test]
fn files_that_are_added_to_a_localnet_outlive_a_restore_and_a_reset() {
    let mut place = Place::new();
    for line in [START, "localnet --dir net save funded"] {
        place.run(line).expect(line);
    }
    let names = "notes.txt node-0/withdrawer.json node-1/ledger/notes.txt node-2/identity.json \
        saved-states/funded.old/notes.txt saved-states/mine/notes.txt";
    names
        .split_whitespace()
        .for_each(|name| place.plant(&Path::new("net").join(name)));

    for line in ["localnet --dir net add", "localnet --dir net save mine"] {
        assert!(place.run(line).is_err_and(|why| why.contains("move it away")), "{line}");
    }
    for line in [
        "localnet --dir net save funded",
        "localnet --dir net restore funded",
        STOP,
        START,
        STOP,
        RESET,
    ] {
        place.run(line).expect(line);
    }
}

#[test]
fn a_reset_leaves_nothing_of_the_nodes_and_saves() {
    let mut place = Place::new();
    let recording = format!("{START} --record --faults");
    let added = [
        "add --stake 10",
        "save funded",
        "restore funded",
        "stop 1",
        "lose 1 ledger",
        "lose 1 tower",
    ];
    let added = added.map(|words| format!("localnet --dir net {words}"));
    for line in [&recording].into_iter().chain(&added).map(String::as_str).chain([STOP]) {
        place.run(line).expect(line);
    }

    let directory = place.directory.path().join("net");
    sundog_localnet::directory::reset(&sundog_console::Layout::new(&directory)).expect("a reset");
    assert_eq!(
        Vec::from_iter(
            paths_in(&directory, DEPTH)
                .into_iter()
                .filter(|path| directory.join(path).is_dir())
        ),
        [""; 0].map(PathBuf::from)
    );
}

#[test]
fn a_surfpool_chain_with_a_database_outlives_starts_with_and_without_it() {
    let mut place = Place::new();
    fs::write(place.directory.path().join("Anchor.toml"), "").expect("a file");
    let mut genesis_hashes = Vec::new();
    for flags in [" --db a.sqlite", "", " --db a.sqlite"] {
        place
            .run(&format!(
                "surfpool start --offline --port 0 --daemon --stakes 100{flags}"
            ))
            .expect("it starts");
        let cluster = fs::read(place.directory.path().join(".anchor/sundog/cluster.json")).expect("it runs");
        genesis_hashes
            .push(serde_json::from_slice::<serde_json::Value>(&cluster).expect("JSON")["genesis_hash"].take());
        place.run("surfpool stop").expect("it stops");
    }
    assert!(
        genesis_hashes[0] == genesis_hashes[2] && genesis_hashes[0] != genesis_hashes[1],
        "{genesis_hashes:?}"
    );
}
