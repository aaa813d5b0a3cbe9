//! No command takes a silent node for an answer. Every command must be in one of the lists here.

use crate::support::{Ended, Localnet, integer, program, rpc::address, run, start, until};
use serde_json::{Value, json};
use solana_keypair::Keypair;
use std::{
    fs,
    io::Read as _,
    path::Path,
    process::{Command, Stdio},
    thread,
};
use sundog_os::kernel::process::{self, Signal};
use sundog_types::Signature;

/// These merge the replies of all nodes, and name those that they leave out.
const VIEWS: &[&str] = &[
    "explain",
    "explain --json",
    "explain SIGNATURE",
    "explain BUNDLE",
    "trace SIGNATURE --until processed",
    "gulfstream",
    "poh",
    "poh 1",
    "turbine",
    "gossip --graph FILE",
];

/// These fail if the node that they need is silent.
const READERS: &[&str] = &[
    "trace",
    "gossip --timeout 1",
    "tower",
    "forks",
    "export FILE --to-slot 1",
    "airdrop 1 ADDRESS",
    "ledger shreds 1",
    "ledger diff 1 0 1",
    "light checkpoint",
    "light follow --count 1",
    "light prove SIGNATURE",
    "light balance ADDRESS",
    "localnet airdrop 1 ADDRESS",
    "localnet export-snapshot FILE",
    "localnet set-account ADDRESS --lamports 1",
    "localnet set-token-account ADDRESS ADDRESS --amount 1",
    "localnet reset-account ADDRESS",
    "localnet write-program ADDRESS PROGRAM",
    "localnet set-program-authority ADDRESS ADDRESS",
    "localnet time-travel --slot 9000",
    "localnet pause-clock",
    "localnet resume-clock",
    "localnet activate-feature enable_big_mod_exp_syscall",
    "features",
    "validator exit --force --ledger LEDGER",
    "validator monitor --ledger LEDGER",
    "validator ready --ledger LEDGER",
    "validator wait-for-restart-window --ledger LEDGER",
    "validator set-identity --ledger LEDGER KEYPAIR",
];

/// These exist to show which nodes are down, so they succeed.
const REPORTERS: &[&str] = &[
    "status --measure 1",
    "localnet status --measure 1",
    "monitor",
    "localnet save-dashboard FILE",
];

/// These read only files, start nodes of their own, or give the supervisor an order. Each includes its subcommands.
const OTHERS: &[(&str, &str)] = &[
    (
        "",
        "anchor bench compare completions coverage genesis keygen merge relay replay scenario sim",
    ),
    ("", "chart console stake surfpool test"),
    ("ledger ", "accounts block destake list renew repair verify"),
    ("validator ", "init"),
    (
        "localnet ",
        "add client dashboard kill logs lose pause power-cut restart restore resume save set-identity start stop",
    ),
    (
        "localnet ",
        "congest corrupt diverge downgrade equivocate flood foreign forge full-disk hang-up heal lag link partition",
    ),
    ("localnet ", "pace skew skip slow-cpu slow-disk spoil truncate withhold"),
];

/// Some of the orders for the supervisor, which all take the same way to it.
const ORDERS: &[&str] = &[
    "localnet add",
    "localnet add --stake 1",
    "localnet dashboard",
    "localnet kill 0",
    "localnet restart --hard-fork",
    "localnet restart --rolling",
    "localnet restart 0 --set workers=1",
    "localnet save a",
    "localnet set-identity 0 KEYPAIR",
    "localnet stop",
];

fn unlisted(command: &clap::Command, parent: &str) -> Vec<String> {
    let mut missing = Vec::new();
    for subcommand in command.get_subcommands() {
        let name = subcommand.get_name();
        let path = format!("{parent}{name} ");
        if OTHERS
            .iter()
            .any(|(of, names)| *of == parent && names.split(' ').any(|other| other == name))
        {
            continue;
        }

        if subcommand.has_subcommands() {
            missing.extend(unlisted(subcommand, &path));
        } else if ![VIEWS, READERS, REPORTERS]
            .concat()
            .iter()
            .any(|line| format!("{line} ").starts_with(&path))
        {
            missing.push(path);
        }
    }
    missing
}

/// Runs these command lines side by side on the localnet in a directory, and checks how each one ends.
#[track_caller]
fn check(lines: &[&str], directory: &Path, is_right: impl Fn(&Ended) -> bool + Sync) {
    let failure = |line: &str| {
        let scratch = tempfile::tempdir().unwrap();
        let path = |base: &Path, name: &str| base.join(name).display().to_string();
        let argument = |word| match word {
            "SIGNATURE" => Signature::from([7; 64]).to_string(),
            "BUNDLE" => "ab".repeat(32),
            "ADDRESS" => address(9),
            "FILE" => path(scratch.path(), "output"),
            "PROGRAM" => path(Path::new(env!("CARGO_MANIFEST_DIR")), "../docs/examples/vault/vault.so"),
            "LEDGER" => path(directory, "node-0/ledger"),
            "KEYPAIR" => {
                fs::write(
                    scratch.path().join("key.json"),
                    format!("{:?}", Keypair::new().to_bytes()),
                )
                .unwrap();
                path(scratch.path(), "key.json")
            }
            word => word.to_owned(),
        };
        let mut arguments = Vec::from_iter(line.split(' ').map(argument));
        if !line.contains("LEDGER") && !line.contains("--url") {
            arguments.extend(["--dir".to_owned(), directory.display().to_string()]);
        }

        let ended = run(&arguments);
        (!is_right(&ended)).then(|| format!("`{line}` ended with {}\n{}{}", ended.status, ended.stdout, ended.stderr))
    };

    let failures: Vec<String> = thread::scope(|scope| {
        let running = Vec::from_iter(lines.iter().map(|line| scope.spawn(|| failure(line))));
        running
            .into_iter()
            .filter_map(|thread| thread.join().unwrap())
            .collect()
    });
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

/// Whether a command printed no result, and failed with an error that has one of these names.
fn fails_naming(ended: &Ended, names: &[impl AsRef<str>]) -> bool {
    let error = ended.stderr.split_once("error: ").unwrap_or_default().1;
    ended.status.code() == Some(1) && ended.stdout.is_empty() && names.iter().any(|name| error.contains(name.as_ref()))
}

/// A copy of the localnet's files in which its nodes stay listed as running, as they are right after a crash.
fn frozen_copy(directory: &Path) -> tempfile::TempDir {
    let copy = tempfile::tempdir().unwrap();
    for file in fs::read_dir(directory)
        .unwrap()
        .map(Result::unwrap)
        .filter(|file| file.path().is_file())
    {
        fs::copy(file.path(), copy.path().join(file.file_name())).unwrap();
    }
    copy
}

/// Silences one node and then both. `state` is what `status` calls them, and `why` what the other commands say.
fn silence_with(verb: &str, state: &str, why: &str, unnoticed: &[&str]) {
    let directory = tempfile::tempdir().unwrap();
    let localnet = start(directory.path(), &["--cheatcodes", "--stakes", "900,100"]);
    let (directory, copy) = (directory.path(), frozen_copy(directory.path()));
    let through_dashboard = format!("explain --url {}", localnet.cluster()["page"].as_str().unwrap());
    let views = [VIEWS, &[&through_dashboard]].concat();
    let bound = localnet.bound(0);
    let mut names = [
        bound.rpc,
        bound.metrics,
        bound.gossip,
        bound.grpc.unwrap(),
        localnet.bound(1).rpc,
    ]
    .map(|at| at.to_string())
    .to_vec();
    names.push("node-0".to_owned());

    localnet.ask(&[verb, "1"]);
    check(&views, directory, |ended| {
        ended.stderr.contains("warning: this leaves out node-1, which ")
    });
    check(&["explain"], directory, |ended| {
        ended.status.success() && ended.stderr.contains(why)
    });

    localnet.ask(&[verb, "0"]);
    check(&[&views, READERS].concat(), directory, |ended| {
        fails_naming(ended, &names)
    });
    check(unnoticed, copy.path(), |ended| fails_naming(ended, &names));
    check(REPORTERS, directory, |ended| {
        let mut lines = ended.stdout.lines().chain(ended.stderr.lines());
        ended.status.success()
            && lines.any(|line| line.contains("node-0") && (line.contains(state) || line.contains(why)))
    });
}

#[test]
fn every_command_is_listed() {
    assert_eq!(unlisted(&sundog_cli::command(), ""), [""; 0]);
    assert_eq!(
        unlisted(&sundog_cli::command().subcommand(clap::Command::new("peers")), ""),
        ["peers "]
    );
}

#[test]
fn every_command_names_a_killed_node() {
    silence_with("kill", "down", "is not running", &[VIEWS, READERS].concat());
}

#[test]
fn every_command_names_a_paused_node() {
    // If a pause is not on record, only a timeout shows it. Some readers wait for minutes.
    silence_with("pause", "paused", "is paused", VIEWS);
}

#[test]
fn the_dashboard_outwaits_a_node_that_hangs() {
    let directory = tempfile::tempdir().unwrap();
    let localnet = start(directory.path(), &["--stakes", "900,100"]);
    let cluster = localnet.cluster();
    let pid = integer(&cluster["nodes"][1]["pid"]) as u32;

    process::signal(pid, Signal::STOP).unwrap();
    let ended = run(&["explain", "--url", cluster["page"].as_str().unwrap()].map(str::to_owned));
    process::signal(pid, Signal::CONT).unwrap();
    assert!(
        ended.status.success() && ended.stderr.contains("node-1, which did not respond"),
        "{}",
        ended.stderr
    );
}

#[test]
fn every_command_fails_without_a_localnet() {
    let directory = tempfile::tempdir().unwrap();
    let name = directory.path().file_name().unwrap().to_str().unwrap();
    check(&[VIEWS, READERS, REPORTERS].concat(), directory.path(), |ended| {
        fails_naming(ended, &[name])
    });
}

/// Starts a localnet and kills it, so that its files still name its processes and ports.
fn leave_killed_localnet(directory: &Path) {
    let localnet = start(directory, &["--cheatcodes", "--validators", "1"]);
    let node = integer(&localnet.cluster()["nodes"][0]["pid"]) as u32;
    drop(localnet);
    // A process counts as ended once its first thread has, but the others keep its files open a little longer.
    let lock = fs::File::open(directory.join("lock")).unwrap();
    until("its node has ended too", || {
        !process::is_running(node) && lock.try_lock_shared().is_ok()
    });
    assert!(directory.join("cluster.json").exists());
}

/// Asserts that every command says that nothing runs in `project/localnet`, whether it is given that or finds it.
fn all_say_that_none_is_running(project: &Path) {
    let says_so = |ended: &Ended| fails_naming(ended, &["no localnet is running in", "no validator responds in"]);
    check(
        &[VIEWS, READERS, REPORTERS, ORDERS].concat(),
        &project.join("localnet"),
        says_so,
    );

    // Without a localnet, the last two would try the usual ports.
    for command in ["status", "monitor", "gossip"] {
        let output = Command::new(program())
            .arg(command)
            .current_dir(project)
            .output()
            .unwrap();
        assert!(
            String::from_utf8_lossy(&output.stderr).contains("no localnet is running in"),
            "{output:?}"
        );
    }
}

#[test]
fn every_command_says_that_a_killed_localnet_is_not_running() {
    let project = tempfile::tempdir().unwrap();
    leave_killed_localnet(&project.path().join("localnet"));
    all_say_that_none_is_running(project.path());
}

#[test]
fn no_command_reaches_the_localnet_that_has_the_ports_and_ids_of_a_killed_one() {
    let [project, elsewhere] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let killed = project.path().join("localnet");
    leave_killed_localnet(&killed);
    let other: Localnet = start(elsewhere.path(), &["--cheatcodes", "--validators", "1"]);

    // Waiting for the system to reuse them would be a race, so the old files get the other localnet's numbers.
    let read = |directory: &Path, name| serde_json::from_slice::<Value>(&fs::read(directory.join(name)).unwrap());
    for (name, fields) in [
        ("cluster.json", &["nodes", "page"][..]),
        ("control.json", &["port", "pid", "page"]),
    ] {
        let (mut stale, current) = (read(&killed, name).unwrap(), read(elsewhere.path(), name).unwrap());
        fields.iter().for_each(|field| stale[field] = current[field].clone());
        fs::write(killed.join(name), stale.to_string()).unwrap();
    }

    all_say_that_none_is_running(project.path());
    let balance = other.call(0, "getBalance", &json!([address(9), {"commitment": "processed"}]));
    assert_eq!(balance.expect("it still runs")["value"], 0);
}

#[test]
fn a_command_that_keeps_watching_ends_when_its_localnet_is_killed() {
    let directory = tempfile::tempdir().unwrap();
    let localnet = start(directory.path(), &["--validators", "1"]);
    let mut command = Command::new(program());
    command
        .args(["gossip", "--watch", "--json", "--timeout=120", "--dir"])
        .arg(directory.path());
    let mut watcher = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    watcher.stdout.as_mut().unwrap().read_exact(&mut [0]).unwrap();

    drop(localnet);
    let output = watcher.wait_with_output().unwrap();
    assert!(
        String::from_utf8_lossy(&output.stderr).contains("no localnet is running in"),
        "{output:?}"
    );
}
