//! Stored data opens whole: `tests/fixtures/released/COMMIT/` holds what a release wrote, and the facts that it must yield.
//! From 6fc0530b on, a folder holds only what that release added or changed.

use crate::support::{Localnet, integer, program, rpc::call, run, until};
use serde_json::{Value, json};
use std::{
    collections::BTreeSet,
    fs::{self, File},
    net::TcpListener,
    path::{Path, PathBuf},
    process::Command,
    sync::Arc,
};
use sundog_client::Client;
use sundog_ledger::MemoryStore;
use sundog_runtime::snapshot::Import;
use sundog_startup::config::Settings;
use sundog_storage::snapshots::archive;
use tempfile::TempDir;

/// The releases that are recorded whole.
const RELEASES: [&str; 5] = ["66ceb08", "d02fcc5", "6de65a5f", "7454bdaf", "e25bbc3b"];

pub(super) fn released(release: &str, file: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("fixtures/released")
        .join(release)
        .join(file)
}

/// The commands, flags and fields that the manual shows.
pub(super) fn documented() -> Value {
    serde_json::from_str(include_str!("../../fixtures/documented.json")).expect("JSON")
}

fn facts(release: &str, file: &str) -> Value {
    serde_json::from_slice(&fs::read(released(release, file)).expect("a file")).expect("JSON")
}

/// A client that sees slots as apps do. After time travel, they differ from the ledger's.
pub(super) fn app(localnet: &Localnet, node: usize) -> Client {
    Client::new(localnet.cluster()["nodes"][node]["rpc"].as_str().expect("a URL")).as_app()
}

/// Every key of a JSON value with its path; for the members of a list, only the keys that all of them have.
pub(super) fn keys(value: &Value, way: &str) -> BTreeSet<String> {
    match value {
        Value::Object(fields) => {
            let of_field = |(name, value): (&String, &Value)| {
                let way = if way.is_empty() {
                    name.clone()
                } else {
                    format!("{way}.{name}")
                };
                let mut below = keys(value, &way);
                below.insert(way);
                below
            };
            fields.iter().flat_map(of_field).collect()
        }
        Value::Array(members) => {
            let all = members.iter().map(|member| keys(member, &format!("{way}[]")));
            all.reduce(|some, others| &some & &others).unwrap_or_default()
        }
        _ => BTreeSet::new(),
    }
}

/// The names in `promised` that are missing.
pub(super) fn missing<'a>(promised: &'a Value, there: &BTreeSet<String>) -> Vec<&'a str> {
    let promised = promised
        .as_array()
        .expect("a list")
        .iter()
        .map(|name| name.as_str().expect("a name"));
    promised.filter(|name| !there.contains(*name)).collect()
}

#[test]
fn the_localnet_that_66ceb08_wrote_opens_whole() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = open("66ceb08", "localnet", directory.path());
    localnet.down();
    let ledger = localnet.ledger(0).display().to_string();
    let ended = run(&["ledger", "verify", &ledger].map(str::to_owned));
    assert!(ended.status.success(), "{}{}", ended.stdout, ended.stderr);
}

#[test]
fn the_localnet_that_d02fcc5_wrote_opens_whole() {
    opens_and_follows_its_checkpoint("d02fcc5");
}

#[test]
fn the_localnet_that_6de65a5f_wrote_opens_whole() {
    opens_and_follows_its_checkpoint("6de65a5f");
}

#[test]
fn the_localnet_that_7454bdaf_wrote_opens_whole() {
    opens_and_follows_its_checkpoint("7454bdaf");
}

#[test]
fn the_localnet_that_e25bbc3b_wrote_opens_whole() {
    opens_and_follows_its_checkpoint("e25bbc3b");
}

fn opens_and_follows_its_checkpoint(release: &str) {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = open(release, "localnet", directory.path());
    let data = facts(release, "data.json");
    let checkpoint = data["checkpoint"].as_str().expect("text");
    let ended = run(&localnet.beside(&["light", "follow", "--count", "1", "--checkpoint", checkpoint]));
    assert!(ended.status.success(), "{}", ended.stderr);
    localnet.down();

    let ledger = localnet.ledger(0).display().to_string();
    let scenario = released(release, "scenario.toml").display().to_string();
    for command in [["ledger", "verify", &ledger], ["scenario", "run", &scenario]] {
        let ended = run(&command.map(str::to_owned));
        assert!(ended.status.success(), "{command:?}: {}{}", ended.stdout, ended.stderr);
    }
}

#[test]
fn the_test_reports_that_7454bdaf_wrote_merge_with_the_same_fields_and_results() {
    merges_its_reports("7454bdaf", "3 passed, 1 failed", &[]);
}

#[test]
fn the_test_reports_that_e25bbc3b_wrote_merge_with_the_same_fields_and_results() {
    let coverage = [
        ("faults_tried", "4"),
        ("faults_planned", "4"),
        ("coverage_percent", "100"),
    ];
    merges_its_reports("e25bbc3b", "coverage: 4 of 4 faults", &coverage);
}

/// The JUnit report must be the released one, with exactly these properties added.
fn merges_its_reports(release: &str, summary: &str, added: &[(&str, &str)]) {
    let directory = tempfile::tempdir().expect("a directory");
    for shard in ["shard-1-of-2.json", "shard-2-of-2.json"] {
        fs::copy(released(release, "reports").join(shard), directory.path().join(shard)).expect("a copy");
    }

    let ended = run(&["merge".to_owned(), directory.path().display().to_string()]);
    assert_eq!(ended.status.code(), Some(1), "{}", ended.stderr);
    assert!(ended.stdout.contains(summary), "{}", ended.stdout);

    let read = |name| fs::read_to_string(directory.path().join(name)).expect("a report");
    let merged = keys(&serde_json::from_str(&read("report.json")).expect("JSON"), "");
    assert_eq!(
        &keys(&facts(release, "reports/report.json"), "") - &merged,
        BTreeSet::new()
    );
    let junit = fs::read_to_string(released(release, "reports/report.xml")).expect("a file");
    let suites = |xml: &str| {
        quick_junit::Report::deserialize_from_str(xml)
            .expect("JUnit XML")
            .test_suites
    };
    let mut expected = suites(&junit);
    expected[0].add_properties(added.iter().copied());
    assert_eq!(suites(&read("report.xml")), expected);
}

#[test]
fn the_finding_that_80887be0_accepted_is_still_accepted() {
    let project = tempfile::tempdir().expect("a directory");
    let path = |name: &str| project.path().join(name);
    fs::copy(
        released("80887be0", "reports/shard-1-of-1.json"),
        path("shard-1-of-1.json"),
    )
    .expect("a copy");
    let merge = |flags: &[&str], code: i32| {
        let mut command = Command::new(program());
        let output = command
            .args(["merge", "."])
            .args(flags)
            .current_dir(project.path())
            .output()
            .expect("it starts");
        let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        assert_eq!(output.status.code(), Some(code), "{said}");
        said
    };
    assert!(merge(&[], 1).contains("1. false failure at src/pay.cjs:16"));

    // A release leaves the reason for the team to fill in.
    let accepted = fs::read_to_string(released("80887be0", "sundog-accepted.toml")).expect("a file");
    let accepted = accepted.replace(r#"reason = """#, r#"reason = "We refund these.""#);
    fs::write(path("sundog-accepted.toml"), &accepted).expect("a file");
    let said = merge(&[], 0);
    for fault in ["gateway-timeout", "lost-response"] {
        assert!(
            said.contains(&format!("accepted: false failure (We refund these.), under {fault} ")),
            "{said}"
        );
    }
    let report: Value = serde_json::from_slice(&fs::read(path("report.json")).expect("a report")).expect("JSON");
    assert_eq!(missing(&documented()["report.json"], &keys(&report, "")), [""; 0]);

    merge(&["--accept"], 0);
    assert_eq!(
        fs::read_to_string(path("sundog-accepted.toml")).expect("a file"),
        accepted,
        "it is listed only once"
    );
}

#[test]
fn the_conditions_file_of_7454bdaf_is_still_read() {
    reads_its_conditions("7454bdaf");
}

#[test]
fn the_conditions_file_of_e25bbc3b_is_still_read() {
    reads_its_conditions("e25bbc3b");
}

fn reads_its_conditions(release: &str) {
    let file = released(release, "conditions.toml").display().to_string();
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = Localnet::start(directory.path(), &["--validators", "1", "--conditions", &file]);
    localnet.wait_until_ready();
    localnet.down();
}

#[test]
fn the_alpenglow_localnet_that_6de65a5f_wrote_opens_whole() {
    opens_its_alpenglow_localnet("6de65a5f");
}

#[test]
fn the_alpenglow_localnet_that_7454bdaf_wrote_opens_whole() {
    opens_its_alpenglow_localnet("7454bdaf");
}

#[test]
fn the_alpenglow_localnet_that_e25bbc3b_wrote_opens_whole() {
    opens_its_alpenglow_localnet("e25bbc3b");
}

fn opens_its_alpenglow_localnet(release: &str) {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = open(release, "alpenglow", directory.path());
    assert!(
        localnet
            .call(0, "getAgGenesisCert", &json!([]))
            .is_some_and(|certificate| !certificate.is_null())
    );
    localnet.down();
}

#[test]
fn the_time_travel_and_the_save_of_6de65a5f_keep_their_slots_and_their_clock() {
    keeps_its_clock_and_its_save("6de65a5f", "traveled");
}

#[test]
fn the_time_travel_and_the_save_of_7454bdaf_keep_their_slots_and_their_clock() {
    keeps_its_clock_and_its_save("7454bdaf", "funded");
}

#[test]
fn the_time_travel_and_the_save_of_e25bbc3b_keep_their_slots_and_their_clock() {
    keeps_its_clock_and_its_save("e25bbc3b", "funded");
}

fn keeps_its_clock_and_its_save(release: &str, save: &str) {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = open(release, "cheats", directory.path());
    let wrote = facts(release, "cheats.json");
    has_traveled(&localnet, &wrote["clock"]);
    localnet.ask(&["restore", save]);
    let saved = &wrote["saves"][save];
    for node in 0..3 {
        holds_everything(&localnet, node, saved);
    }
    has_traveled(&localnet, &saved["clock"]);
    localnet.down();
}

/// Asserts that the Clock sysvar is as far ahead of the slots that clients see as it was.
fn has_traveled(localnet: &Localnet, wrote: &Value) {
    let params = json!([solana_sdk_ids::sysvar::clock::ID.to_string(), {"encoding": "jsonParsed"}]);
    let response = app(localnet, 0).call("getAccountInfo", &params).expect("a response");
    let clock = &response["value"]["data"]["parsed"]["info"];
    let [clock_slot, slot] = [clock, &response["context"]].map(|value| value["slot"].as_u64().expect("a slot"));
    assert_eq!(
        (&json!(clock_slot - slot), &clock["epoch"]),
        (&wrote["slots_ahead"], &wrote["epoch"])
    );
    assert!(
        integer(&clock["unixTimestamp"]) >= integer(&wrote["unix_timestamp"]),
        "{clock}"
    );
}

#[test]
fn the_account_snapshot_that_6de65a5f_exported_loads() {
    loads_its_account_snapshot("6de65a5f");
}

#[test]
fn the_account_snapshot_that_7454bdaf_exported_loads() {
    loads_its_account_snapshot("7454bdaf");
}

#[test]
fn the_account_snapshot_that_e25bbc3b_exported_loads() {
    loads_its_account_snapshot("e25bbc3b");
}

fn loads_its_account_snapshot(release: &str) {
    let directory = tempfile::tempdir().expect("a directory");
    let snapshot = released(release, "account-snapshot.json");
    serves_the_released_accounts(
        release,
        directory.path(),
        &["--snapshot", snapshot.to_str().expect("UTF-8")],
    );
}

#[test]
fn the_fork_cache_that_6de65a5f_wrote_works_offline() {
    forks_from_its_cache("6de65a5f");
}

#[test]
fn the_fork_cache_that_7454bdaf_wrote_works_offline() {
    forks_from_its_cache("7454bdaf");
}

#[test]
fn the_fork_cache_that_e25bbc3b_wrote_works_offline() {
    forks_from_its_cache("e25bbc3b");
}

#[test]
fn the_fork_cache_that_80887be0_wrote_gives_an_offline_fork_the_gates_of_its_source() {
    let directory = forks_from_its_cache("80887be0");
    let genesis = directory.path().join("localnet/genesis.bin").display().to_string();
    let ended = run(&["features", "--genesis", &genesis, "--json"].map(str::to_owned));
    assert!(ended.status.success(), "{}", ended.stderr);
    let listed: Value = serde_json::from_str(&ended.stdout).expect("JSON");
    let gates = listed["features"].as_array().expect("a list");

    // The source had one gate that the defaults lacked, and lacked one that they had.
    for (id, is_active) in facts("80887be0", "gates.json").as_object().expect("by address") {
        let gate = gates
            .iter()
            .find(|gate| gate["address"] == id.as_str())
            .expect("a known gate");
        assert_eq!(gate["active"], *is_active, "{gate}");
    }
}

/// Returns the directory that holds the stopped fork as `localnet`.
fn forks_from_its_cache(release: &str) -> TempDir {
    let directory = tempfile::tempdir().expect("a directory");
    let cache = directory.path().join("cache.jsonl");
    fs::copy(released(release, "fork-cache.jsonl"), &cache).expect("a copy");
    let source = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let url = format!("http://{}", source.local_addr().expect("bound"));
    // The source hangs up on everyone, so only the cache can supply the accounts.
    std::thread::spawn(move || source.incoming().for_each(drop));
    let flags = ["--fork", &url, "--fork-cache", cache.to_str().expect("UTF-8")];
    serves_the_released_accounts(release, &directory.path().join("localnet"), &flags);
    directory
}

fn serves_the_released_accounts(release: &str, directory: &Path, flags: &[&str]) {
    let mut localnet = Localnet::start(directory, &[&["--instant", "--validators", "1"], flags].concat());
    localnet.wait_until_ready();
    has_the_released_accounts(release, &localnet);
    localnet.down();
}

fn has_the_released_accounts(release: &str, localnet: &Localnet) {
    for (address, wrote) in facts(release, "accounts.json").as_object().expect("by address") {
        let params = json!([address, {"commitment": "confirmed", "encoding": "base64"}]);
        let response = call(localnet, 0, "getAccountInfo", params).expect("a response");
        for field in ["lamports", "owner", "data", "executable"] {
            assert_eq!(response["value"][field], wrote[field], "{field} of {address}");
        }
    }
}

#[test]
fn the_flags_and_the_failover_that_e25bbc3b_remembered_are_still_in_force() {
    let project = tempfile::tempdir().expect("a directory");
    let wrote = facts("e25bbc3b", "remembered.json");
    let text = |key: &str| wrote[key].as_str().expect("text");
    unpack("e25bbc3b", "remembered", project.path());

    // The profile and the fork cache are remembered by their absolute paths.
    let directory = project.path().join("localnet");
    let plan = fs::read_to_string(directory.join("plan.json")).expect("a file");
    let plan = plan.replace(text("directory"), project.path().to_str().expect("UTF-8"));
    fs::write(directory.join("plan.json"), plan).expect("a file");

    let mut localnet = Localnet::start_with(&directory, &[], &[("PROVIDER", Path::new(text("provider")))]);
    localnet.wait_until_ready();
    localnet.wait_for_line("warning: resuming without --bind-address 127.0.0.1");
    let cluster = localnet.cluster();
    assert_eq!(cluster["genesis_hash"], text("genesis"));

    // The chain has not imported these yet, and the source's port is 0, so they can only come from the cache.
    has_the_released_accounts("e25bbc3b", &localnet);

    assert_eq!(missing(&wrote["gateway"], &keys(&cluster["gateway"], "")), [""; 0]);
    until("the profile holds its node back", || {
        localnet.cluster()["gateway"]["lags"] == json!({"2": 24})
    });

    for (node, identity) in wrote["identities"].as_array().expect("a list").iter().enumerate() {
        assert_eq!(cluster["nodes"][node]["identity"], *identity, "node {node}");
    }

    // Their effects would take seven nodes and hundreds of slots to show.
    let flags = command_line(&cluster["nodes"][0]["pid"]);
    assert!(
        flags.contains("fanout 2 ") && flags.contains("--limit-ledger-size 10000 "),
        "{flags}"
    );

    // Conditions enable faults too, so only the notice shows that the flag itself was kept.
    assert!(localnet.wait_for_line("resuming with ").contains("--faults"));
    localnet.ask(&["link", "0", "1", "--loss", "5"]);
    localnet.down();
}

#[test]
fn the_retention_that_6fc0530b_remembered_is_in_force() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = open("6fc0530b", "retention", directory.path());
    let cluster = localnet.cluster();
    let flags = command_line(&cluster["nodes"][0]["pid"]);
    assert!(
        flags.contains("--ledger-slots 50000 ") && flags.contains("--ledger-mib 700 "),
        "{flags}"
    );
    localnet.down();
}

#[test]
fn the_tower_localnet_of_bbde850d_keeps_its_save_and_the_build_of_its_node() {
    let project = tempfile::tempdir().expect("a directory");
    let directory = project.path().join("localnet");
    unpack("bbde850d", "localnet", &directory);

    // A node's own build is remembered by its absolute path.
    let binary = project.path().join("sundog-next");
    std::os::unix::fs::symlink(program(), &binary).expect("a link");
    let setups = fs::read_to_string(directory.join("node-setups.json")).expect("a file");
    let recorded = facts("bbde850d", "localnet.json")["binary"]
        .as_str()
        .expect("a path")
        .to_owned();
    let setups = setups.replace(&recorded, binary.to_str().expect("UTF-8"));
    fs::write(directory.join("node-setups.json"), setups).expect("a file");

    let localnet = resume("bbde850d", "localnet", &directory);
    let build = &localnet.cluster()["builds"][1];
    assert_eq!(
        (&build["binary"], &build["settings"]),
        (&json!(binary), &json!({"ledger-slots": "4096"}))
    );
    restores_the_save_of_bbde850d(localnet, "localnet.json");
}

#[test]
fn the_alpenglow_localnet_of_bbde850d_keeps_its_save() {
    let directory = tempfile::tempdir().expect("a directory");
    restores_the_save_of_bbde850d(open("bbde850d", "alpenglow", directory.path()), "alpenglow.json");
}

fn restores_the_save_of_bbde850d(mut localnet: Localnet, facts_file: &str) {
    localnet.ask(&["restore", "funded"]);
    for node in 0..2 {
        holds_everything(&localnet, node, &facts("bbde850d", facts_file)["saves"]["funded"]);
    }
    localnet.down();
}

#[test]
fn the_tower_localnet_that_340f70ca_wrote_opens_whole() {
    opens_with_its_indexes("localnet");
}

#[test]
fn the_alpenglow_localnet_that_340f70ca_wrote_opens_whole() {
    opens_with_its_indexes("alpenglow");
}

#[test]
fn the_localnet_with_cheatcodes_that_340f70ca_wrote_opens_whole() {
    opens_with_its_indexes("cheats");
}

/// Ledger format 6 added the index of the accounts. It has no mark of the first available block, which a start adds.
fn opens_with_its_indexes(name: &str) {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = open("340f70ca", name, directory.path());
    assert_eq!(localnet.call(0, "getFirstAvailableBlock", &json!([])), Some(json!(0)));

    let system_program = "11111111111111111111111111111111";
    let found = localnet.call(
        0,
        "getProgramAccounts",
        &json!([system_program, {"encoding": "base64"}]),
    );
    let found = found.expect("a response").to_string();
    let wrote = facts("340f70ca", &format!("{name}.json"));
    for address in wrote["balances"].as_object().expect("by address").keys() {
        assert!(found.contains(address), "the search lacks {address}");
    }

    localnet.down();
    let ledger = localnet.ledger(0).display().to_string();
    let ended = run(&["ledger", "verify", &ledger].map(str::to_owned));
    assert!(ended.status.success(), "{}{}", ended.stdout, ended.stderr);
}

/// The arguments of a process, with a space after each flag and each value.
fn command_line(pid: &Value) -> String {
    // A slim Linux image has no `ps`, and macOS has no /proc.
    if let Ok(arguments) = fs::read_to_string(format!("/proc/{pid}/cmdline")) {
        return arguments.replace(['=', '\0'], " ");
    }
    let listed = Command::new("ps")
        .args(["-ww", "-o", "args=", "-p", &pid.to_string()])
        .output()
        .expect("ps runs");
    String::from_utf8_lossy(&listed.stdout).replace(['=', '\n'], " ")
}

#[test]
fn the_snapshots_that_releases_took_load_with_the_same_bank_hash() {
    ["d02fcc5", "6de65a5f", "7454bdaf", "e25bbc3b"]
        .into_iter()
        .for_each(loads_its_snapshot);
}

fn loads_its_snapshot(release: &str) {
    let wrote = facts(release, "localnet.json");
    let genesis = wrote["genesis"].as_str().expect("text").parse().expect("a hash");
    let mut import = Import::new(Arc::new(MemoryStore::new()), genesis);
    let file = File::open(released(release, "snapshot.tar.zst")).expect("a file");
    archive::unpack(file, &mut import).expect("it unpacks");
    let bank = import.finish().expect("it is complete").bank;
    let loaded = json!({"slot": bank.slot(), "bank_hash": bank.hash().to_string()});
    assert_eq!(loaded, facts(release, "data.json")["snapshot"]);
    for (address, lamports) in wrote["balances"].as_object().expect("by address") {
        assert_eq!(
            *lamports,
            bank.balance(&address.parse().expect("an address")),
            "{address}"
        );
    }
}

fn unpack(release: &str, name: &str, directory: &Path) {
    let archive = File::open(released(release, &format!("{name}.tar.zst"))).expect("a file");
    let archive = zstd::Decoder::new(archive).expect("compressed by zstd");
    tar::Archive::new(archive).unpack(directory).expect("room for it");
}

/// Starts the localnet in `NAME.tar.zst`, and checks that it holds what `NAME.json` lists and keeps finalizing.
pub(super) fn open(release: &str, name: &str, directory: &Path) -> Localnet {
    unpack(release, name, directory);
    resume(release, name, directory)
}

/// The same for a localnet that is already unpacked.
fn resume(release: &str, name: &str, directory: &Path) -> Localnet {
    let mut localnet = Localnet::start(directory, &["--no-tui"]);
    localnet.wait_until_ready();

    let wrote = facts(release, &format!("{name}.json"));
    let nodes = wrote["nodes"].as_u64().expect("a count") as usize;
    for node in 0..nodes {
        holds_everything(&localnet, node, &wrote);
    }

    let shown = app(&localnet, 0).call("getSlot", &json!([])).expect("a slot");
    assert!(integer(&shown) >= integer(&wrote["finalized"]), "{shown}");
    let finalized = localnet.slot(0, "finalized");
    until("every node finalizes on", || {
        (0..nodes).all(|node| localnet.slot(node, "finalized") > finalized + 4)
    });
    localnet
}

#[test]
fn the_validator_that_e25bbc3b_added_still_votes_with_its_stake() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = open("e25bbc3b", "staked", directory.path());

    let tip = localnet.slot(0, "processed");
    for (address, lamports) in facts("e25bbc3b", "staked.json")["stakes"]
        .as_object()
        .expect("by vote account")
    {
        let params = json!([{"commitment": "confirmed", "votePubkey": address}]);
        until(&format!("{address} votes with its stake"), || {
            let account = &localnet.call(0, "getVoteAccounts", &params).expect("a response")["current"][0];
            account["activatedStake"] == *lamports && account["lastVote"].as_u64() > Some(tip)
        });
    }
    localnet.down();
}

/// Asserts that genesis, balances, token accounts, blocks and transactions are as the release left them.
fn holds_everything(localnet: &Localnet, node: usize, wrote: &Value) {
    let call = |method: &str, parameters: Value| {
        let answer = app(localnet, node).call(method, &parameters);
        answer.unwrap_or_else(|error| panic!("node {node} refuses {method}{parameters}: {error}"))
    };
    let each = |what: &str| wrote[what].as_object().expect("by name").clone().into_iter();
    assert_eq!(call("getGenesisHash", json!([])), wrote["genesis"]);
    let confirmed = json!({"commitment": "confirmed"});
    for (address, lamports) in each("balances") {
        assert_eq!(
            call("getBalance", json!([address, confirmed]))["value"],
            lamports,
            "node {node}: {address}"
        );
    }
    for (address, amount) in each("tokens") {
        let found = call("getTokenAccountBalance", json!([address, confirmed]));
        assert_eq!(found["value"]["amount"], amount, "node {node}: token account {address}");
    }
    for (slot, blockhash) in each("blocks") {
        let slot: u64 = slot.parse().expect("a slot");
        let block = call("getBlock", json!([slot, {"transactionDetails": "none"}]));
        assert_eq!(block["blockhash"], blockhash, "node {node}: block {slot}");
    }
    for (signature, slot) in each("transactions") {
        let found = call(
            "getTransaction",
            json!([signature, {"maxSupportedTransactionVersion": 0}]),
        );
        assert_eq!(found["slot"], slot, "node {node}: transaction {signature}");
    }
}

#[test]
fn the_setting_that_80887be0_added_is_still_read_from_file_and_environment() {
    // `Settings` cannot hold it, so the binary is asked what it has read.
    let max_peers = |command: &mut Command| {
        let output = command.arg("--print-config").output().expect("it starts");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        let printed: toml::Table = String::from_utf8_lossy(&output.stdout).parse().expect("TOML");
        printed.get("max-peers").and_then(toml::Value::as_integer)
    };
    let file = released("80887be0", "validator.toml");
    assert_eq!(
        max_peers(Command::new(program()).args(["validator", "--config"]).arg(file)),
        Some(2)
    );
    assert_eq!(
        max_peers(Command::new(program()).arg("validator").env("SUNDOG_MAX_PEERS", "3")),
        Some(3)
    );
}

#[test]
fn every_setting_of_a_release_is_still_read_from_a_file_and_from_the_environment() {
    RELEASES.into_iter().for_each(reads_every_setting);
}

fn reads_every_setting(release: &str) {
    let file = released(release, "validator.toml");
    let text = fs::read_to_string(&file).expect("a file");
    let written: toml::Table = text.parse().expect("TOML");
    let read = toml::Table::try_from(Settings::read(&file).expect("every key is known")).expect("a table");
    let help = run(&["validator", "--help"].map(str::to_owned)).stdout;
    // Help is wrapped, so a line may end at any space.
    let help = help.split_whitespace().collect::<Vec<_>>().join(" ");
    for (key, value) in &written {
        let same = match (value.as_str(), read[key].as_str()) {
            // Paths are relative to the file.
            (Some(written), Some(read)) => read.ends_with(written),
            _ => read[key] == *value,
        };
        assert!(same, "{key}: {value} is read as {}", read[key]);
        let variable = format!("SUNDOG_{}", key.to_uppercase().replace('-', "_"));
        assert!(
            help.contains(&format!("[env: {variable}=")),
            "{variable} is no longer read"
        );
    }
}
