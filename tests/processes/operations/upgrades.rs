//! Feature gates on a running localnet, and nodes with a build or settings of their own.

use crate::support::{
    Localnet, integer, program,
    rpc::{address, call, faucet},
    run, start, until,
};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::{Value, json};
use solana_keypair::Keypair;
use std::{
    fs,
    io::Write as _,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
};
use sundog_types::{payments, transaction::encode_transaction};

const PAYMENTS_AT_ONCE: usize = 10;
const RENT_GATE: &str = "set_lamports_per_byte_to_696";

/// Another file that runs `sundog`, after these lines of shell.
fn wrapper(directory: &Path, name: &str, before: &str) -> PathBuf {
    let file = directory.join(name);
    fs::write(
        &file,
        format!("#!/bin/sh\n{before}\nexec '{}' \"$@\"\n", program().display()),
    )
    .expect("it is written");
    fs::set_permissions(&file, fs::Permissions::from_mode(0o755)).expect("it is ours");
    file
}

fn refusal(localnet: &Localnet, words: &[&str]) -> String {
    let ended = run(&localnet.arguments(words));
    assert!(!ended.status.success(), "{words:?}: {}", ended.stdout);
    ended.stderr
}

fn gate(localnet: &Localnet, name: &str) -> Value {
    let listed = run(&localnet.beside(&["features", name, "--json"]));
    serde_json::from_str::<Value>(&listed.stdout).expect(&listed.stderr)["features"][0].take()
}

fn rent(localnet: &Localnet, node: usize) -> Option<Value> {
    localnet.call(
        node,
        "getMinimumBalanceForRentExemption",
        &json!([0, {"commitment": "confirmed"}]),
    )
}

#[test]
fn a_gate_is_pending_then_active_and_a_save_keeps_either_state() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = start(directory.path(), &["--cheatcodes", "--alpenglow"]);
    assert_eq!(gate(&localnet, RENT_GATE)["pending"], false);

    let said = localnet.ask(&["activate-feature", RENT_GATE]);
    assert!(
        said.contains("is pending until epoch 1 (slot 8192, in about 13 minutes)"),
        "{said}"
    );
    let pending = gate(&localnet, RENT_GATE);
    assert_eq!((&pending["pending"], &pending["active"]), (&json!(true), &json!(false)));
    localnet.ask(&["save", "pending"]);

    let said = localnet.ask(&["activate-feature", RENT_GATE, "--travel"]);
    assert!(said.contains("has been active since epoch 1"), "{said}");
    assert_eq!(gate(&localnet, RENT_GATE)["active"], true);
    until("every node has the new rent", || {
        (0..3).all(|node| rent(&localnet, node) == Some(json!(128 * 696)))
    });
    assert!(refusal(&localnet, &["activate-feature", "block_revenue_sharing"]).contains("does not implement"));

    localnet.ask(&["restore", "pending"]);
    assert_eq!(
        (gate(&localnet, RENT_GATE)["pending"].take(), rent(&localnet, 1)),
        (json!(true), Some(json!(128 * 6_960)))
    );
    localnet.ask(&["time-travel", "--epoch", "1"]);
    until("time travel activates it", || {
        rent(&localnet, 2) == Some(json!(128 * 696))
    });
    localnet.down();
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn shorter_slots_reach_a_node_that_joins_from_a_snapshot_and_outlast_a_resume() {
    let directory = tempfile::tempdir().expect("a directory");
    let interval = [("SUNDOG_SNAPSHOT_INTERVAL_SLOTS", Path::new("50"))];
    let mut localnet = Localnet::start_with(directory.path(), &["--cheatcodes"], &interval);
    localnet.wait_until_ready();
    localnet.ask(&["activate-feature", RENT_GATE]);
    let said = localnet.ask(&["activate-feature", "reduce_slot_time_to_200ms", "--travel"]);
    assert!(said.contains("slots take 200 ms"), "{said}");

    // These clients see ledger slots. The command has waited for finality, so both gates are active in this one.
    let activated = localnet.slot(0, "finalized");
    // A root is offered 150 blocks after it was saved.
    for later in [125, 250] {
        until("a later snapshot is offered", || {
            localnet.slot(0, "finalized") > activated + later
        });
    }
    localnet.ask(&["add", "--set", "fetch-snapshot=true"]);
    let newest = localnet.slot(0, "processed");
    until("the new node finalizes blocks", || {
        localnet.try_slot(3, "finalized") > Some(newest)
    });
    assert!(integer(&call(&localnet, 3, "getFirstAvailableBlock", json!([])).expect("a slot")) > activated);
    localnet.down();

    let mut resumed = Localnet::start(directory.path(), &[]);
    resumed.wait_until_ready();
    let newest = resumed.slot(0, "processed");
    until("all nodes finalize blocks", || {
        (0..4).all(|node| resumed.slot(node, "finalized") > newest)
    });
    assert_eq!(
        resumed.ask_json(&["status", "--json", "--measure", "1"])[3]["chain"]["slot_ms"],
        200
    );
    assert_eq!(rent(&resumed, 3), Some(json!(128 * 696)));
    resumed.down();
}

#[test]
fn a_node_keeps_its_own_build_and_settings_until_it_is_given_the_defaults() {
    let (directory, files) = (
        tempfile::tempdir().expect("a directory"),
        tempfile::tempdir().expect("a directory"),
    );
    let other = wrapper(
        files.path(),
        "other build",
        r#"[ "$1" != --version ] || { echo 'sundog 9.9.9'; exit; }"#,
    );
    let other = other.to_str().expect("UTF-8");
    let mut localnet = start(directory.path(), &["--stakes", "900,100"]);

    let said = localnet.ask(&["restart", "1", "--binary", other, "--set", "ledger-slots=600"]);
    assert!(
        said.contains(&format!("node-1 has started with sundog 9.9.9 from {other}")),
        "{said}"
    );
    localnet.down();

    let mut resumed = Localnet::start(directory.path(), &[]);
    resumed.wait_until_ready();
    let status = resumed.ask(&["status", "--measure", "1"]);
    for line in [
        "build of node-0: sundog 0.",
        "build of node-1: sundog 9.9.9",
        "settings of node-1: ledger-slots=600",
    ] {
        assert!(status.contains(line), "{line}: {status}");
    }

    resumed.ask(&["restart", "1", "--defaults"]);
    let builds = resumed.cluster()["builds"].take();
    assert_eq!(builds[1], builds[0]);
    resumed.down();
}

#[test]
fn a_new_chain_lacks_the_gates_that_the_nodes_build_does_not_know_unless_a_flag_names_them() {
    let (directory, files) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (unknown, named) = ("enforce_correct_proof_size", "enable_sha512_syscall");
    let mut forget = String::from("sed");
    for name in [unknown, named] {
        let address = sundog_runtime::rules::gate_address(name, Default::default()).unwrap();
        forget += &format!(" -e s/{address}/other/");
    }
    let lists_fewer = format!(
        r#"[ "$1" != features ] || {{ '{}' "$@" | {forget}; exit; }}"#,
        program().display()
    );
    let older = wrapper(files.path(), "older", &lists_fewer);

    let flags = ["--stakes", "100", "--activate-feature", named];
    let mut localnet = Localnet::start_with(directory.path(), &flags, &[("SUNDOG_NODE_BINARY", &older)]);
    localnet.wait_until_ready();
    let active = [unknown, named, "remove_inactive_stakes"].map(|name| gate(&localnet, name)["active"].take());
    assert_eq!(active, [false, true, true]);
    localnet.down();

    let mut resumed = Localnet::start(directory.path(), &[]);
    resumed.wait_until_ready();
    assert_eq!(gate(&resumed, unknown)["active"], false);
    resumed.down();
}

#[test]
fn a_build_or_setting_that_does_not_work_leaves_the_node_running_as_before() {
    let (directory, files) = (
        tempfile::tempdir().expect("a directory"),
        tempfile::tempdir().expect("a directory"),
    );
    let crash = r#"case "$*" in *--identity*) echo 'error: the ledger is too new' >&2; exit 1 ;; esac"#;
    let crashing = wrapper(files.path(), "crashing", crash);
    let mut localnet = start(directory.path(), &["--stakes", "900,100"]);
    let before = localnet.cluster();

    for (words, cause) in [
        (["--set", "ledger-slots=5"], "below 512"),
        (["--set", "rpc-port=1"], "a localnet sets `rpc-port`"),
        (["--binary", "/bin/sh"], "is not a `sundog` binary"),
        (["--binary", "missing"], "missing is not a file"),
    ] {
        for command in [&["restart", "1"][..], &["add"]] {
            let said = refusal(&localnet, &[command, &words].concat());
            assert!(said.contains(cause), "{said}");
        }
    }
    assert_eq!(localnet.cluster(), before);

    let said = refusal(
        &localnet,
        &["restart", "--rolling", "--binary", crashing.to_str().expect("UTF-8")],
    );
    assert!(
        said.contains("node-1 runs as before") && said.contains("the ledger is too new"),
        "{said}"
    );
    let after = localnet.cluster();
    assert_eq!(
        (&after["builds"], &after["nodes"][0]["pid"]),
        (&before["builds"], &before["nodes"][0]["pid"])
    );
    let newest = localnet.slot(0, "processed");
    until("node-1 follows the cluster", || {
        localnet.try_slot(1, "confirmed") > Some(newest)
    });
    localnet.down();
}

#[test]
fn a_rolling_restart_warns_of_a_pause_starts_what_is_down_and_waits_for_each_vote() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = start(directory.path(), &["--alpenglow"]);
    localnet.ask(&["kill", "1"]);

    let ended = run(&localnet.arguments(&["restart", "--rolling", "--set", "workers=1"]));
    assert!(ended.status.success(), "{}", ended.stderr);
    assert!(
        ended
            .stderr
            .contains("finality will pause during the restart of node-0 (50% of the stake)"),
        "{}",
        ended.stderr
    );
    let voted = Vec::from_iter(
        ended
            .stdout
            .lines()
            .filter_map(|line| Some(line.split_once(" votes again")?.0)),
    );
    assert_eq!(voted, ["node-1", "node-2", "node-0"]);
    assert!((0..3).all(|node| localnet.cluster()["builds"][node]["settings"]["workers"] == "1"));
    localnet.down();
}

/// `.ci/full slow` builds the earlier release. Without it, a second file of this build stands in.
#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn an_earlier_release_is_upgraded_node_by_node_under_load_and_nothing_is_lost() {
    let files = tempfile::tempdir().expect("a directory");
    let earlier = std::env::var_os("SUNDOG_EARLIER_PROGRAM").map_or_else(
        || {
            let _ = writeln!(
                std::io::stderr(),
                "SKIPPED: the upgrade from an earlier release needs SUNDOG_EARLIER_PROGRAM"
            );
            wrapper(files.path(), "stand-in", "")
        },
        PathBuf::from,
    );
    for protocol in [&[][..], &["--alpenglow"]] {
        let directory = tempfile::tempdir().expect("a directory");
        let flags = [&["--slot-ms", "200", "--stakes", "100,100,100,100"], protocol].concat();
        let mut localnet = Localnet::start_with(directory.path(), &flags, &[("SUNDOG_NODE_BINARY", &earlier)]);
        localnet.wait_until_ready();
        until("the old build finalizes blocks", || localnet.slot(0, "finalized") > 0);
        assert!((0..4).all(|node| localnet.cluster()["builds"][node]["binary"].is_string()));

        let paid = upgrade_under_load(&localnet);
        assert!((0..4).all(|node| localnet.cluster()["builds"][node].get("binary").is_none()));
        let balance = |node| localnet.call(node, "getBalance", &json!([address(7), {"commitment": "finalized"}]));
        until("every payment is finalized on every node", || {
            (0..4).all(|node| balance(node).is_some_and(|got| got["value"] == paid))
        });
        localnet.down();
    }
}

/// Returns the lamports that were paid meanwhile.
fn upgrade_under_load(localnet: &Localnet) -> u64 {
    let upgrade = localnet.arguments(&["restart", "--rolling", "--defaults"]);
    let mut load = Load {
        payer: faucet(localnet),
        unconfirmed: Vec::new(),
        count: 0,
        lamports: 0,
    };
    let first_root = localnet.slot(0, "finalized");
    let ended = std::thread::scope(|scope| {
        let restarts = scope.spawn(|| run(&upgrade));
        until("all nodes are upgraded", || {
            load.pay(localnet);
            load.resend(localnet);
            restarts.is_finished()
        });
        restarts.join().expect("no panic")
    });
    assert!(
        ended.status.success() && !ended.stderr.contains("finality will pause"),
        "{}",
        ended.stderr
    );
    assert!(
        localnet.slot(0, "finalized") > first_root,
        "no node is needed for a quorum"
    );

    until("every payment is confirmed", || load.resend(localnet));
    assert!(load.count > 0);
    load.lamports
}

/// A client that sends the same bytes again until they are confirmed, because a node that stops forgets what it has accepted.
struct Load {
    payer: Keypair,
    /// Each payment's signature and encoding.
    unconfirmed: Vec<(String, String)>,
    count: u64,
    lamports: u64,
}

impl Load {
    fn any_node(localnet: &Localnet, method: &str, params: &Value) -> Option<Value> {
        (0..4).find_map(|node| localnet.call(node, method, params))
    }

    fn pay(&mut self, localnet: &Localnet) {
        let Some(latest) = Self::any_node(localnet, "getLatestBlockhash", &json!([{"commitment": "confirmed"}])) else {
            return;
        };
        let blockhash = latest["value"]["blockhash"]
            .as_str()
            .expect("a hash")
            .parse()
            .expect("base58");
        for _ in 0..PAYMENTS_AT_ONCE {
            let lamports = 1_000_000 + self.count;
            let payment = payments::transfer(
                &self.payer,
                &address(7).parse().expect("an address"),
                lamports,
                blockhash,
            );
            self.unconfirmed.push((
                payment.signatures[0].to_string(),
                BASE64_STANDARD.encode(encode_transaction(&payment)),
            ));
            self.count += 1;
            self.lamports += lamports;
        }
    }

    /// Returns whether all are confirmed.
    fn resend(&mut self, localnet: &Localnet) -> bool {
        self.unconfirmed.retain(|(signature, encoded)| {
            let statuses = Self::any_node(localnet, "getSignatureStatuses", &json!([[signature]])).unwrap_or_default();
            let status = statuses["value"][0]["confirmationStatus"].as_str();
            if status.is_none() {
                Self::any_node(
                    localnet,
                    "sendTransaction",
                    &json!([encoded, {"encoding": "base64", "skipPreflight": true}]),
                );
            }
            status.is_none_or(|status| status == "processed")
        });
        self.unconfirmed.is_empty()
    }
}
