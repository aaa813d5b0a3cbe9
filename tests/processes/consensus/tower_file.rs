//! Towers as an operator meets them: inspected while running and stopped, and lost, torn, foreign and outdated files.

use crate::support::{Localnet, Validator, integer, run, until};
use serde_json::{Value, json};
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
};

/// Runs `sundog tower` or `sundog forks`, which must succeed, and returns the JSON that it prints.
fn look(what: &str, whom: &[&str]) -> Value {
    let arguments: Vec<String> = [&[what], whom, &["--json"]]
        .concat()
        .iter()
        .map(|s| (*s).to_owned())
        .collect();
    let ended = run(&arguments);
    assert!(ended.status.success(), "{arguments:?}: {}", ended.stderr);
    serde_json::from_str(&ended.stdout).expect("it prints JSON")
}

/// Runs `sundog`, which must refuse, and returns its message.
fn refused(arguments: &[&str]) -> String {
    let ended = run(&arguments.iter().map(|s| (*s).to_owned()).collect::<Vec<_>>());
    assert!(!ended.status.success(), "{arguments:?}: {}", ended.stdout);
    ended.stderr
}

fn text(path: &Path) -> &str {
    path.to_str().expect("UTF-8")
}

/// The only tower file in a ledger directory.
fn tower_file(ledger: &Path) -> PathBuf {
    let is_tower =
        |path: &PathBuf| path.extension().is_some_and(|kind| kind == "bin") && text(path).contains("/tower-1_9-");
    let mut files = fs::read_dir(ledger)
        .expect("a directory")
        .flatten()
        .map(|entry| entry.path())
        .filter(is_tower);
    let file = files.next().expect("a voter leaves its tower");
    assert_eq!(files.next(), None, "and no other");
    file
}

/// The blocks of a fork tree by slot, with only the fields that do not change.
fn blocks(forks: &Value) -> BTreeMap<u64, Value> {
    let blocks = forks["blocks"].as_array().expect("a list").iter();
    let fixed = |block: &Value| json!([block["bankHash"], block["leader"]]);
    blocks
        .map(|block| (block["slot"].as_u64().expect("a slot"), fixed(block)))
        .collect()
}

/// `root` and the slots of a fork tree that descend from it.
fn descendants(forks: &Value, root: u64) -> BTreeSet<u64> {
    let mut slots = BTreeSet::from([root]);
    for block in forks["blocks"].as_array().expect("a list") {
        if block["parent"].as_u64().is_some_and(|parent| slots.contains(&parent)) {
            slots.insert(block["slot"].as_u64().expect("a slot"));
        }
    }
    slots
}

/// The newest vote of a node's account in the rooted blocks of node 0.
fn landed(localnet: &Localnet, node: usize) -> u64 {
    landed_by(localnet, 0, node)
}

/// Like [`landed`], in the rooted blocks of another node.
fn landed_by(localnet: &Localnet, by: usize, node: usize) -> u64 {
    let accounts = localnet
        .call(by, "getVoteAccounts", &json!([{"commitment": "finalized"}]))
        .expect("a response");
    let identity = localnet.cluster()["nodes"][node]["identity"].clone();
    let all = ["current", "delinquent"]
        .map(|kind| accounts[kind].as_array().cloned().expect("a list"))
        .concat();
    let own = all.into_iter().find(|account| account["nodePubkey"] == identity);
    integer(&own.expect("the node has a vote account")["lastVote"])
}

/// A localnet whose nodes have a root.
fn localnet(directory: &Path) -> Localnet {
    let mut localnet = Localnet::start(directory, &["--fast"]);
    localnet.wait_until_ready();
    until("all root blocks", || {
        (0..3).all(|node| localnet.slot(node, "finalized") > 8)
    });
    localnet
}

#[test]
fn a_running_node_and_its_stopped_ledger_show_the_same_tower_and_forks() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = localnet(directory.path());
    let ledger = localnet.ledger(2);
    let whom = ["--dir", text(directory.path()), "--node", "2"];
    let rpc = localnet.cluster()["nodes"][2]["rpc"]
        .as_str()
        .expect("a URL")
        .to_owned();

    // A full tower shows every field.
    until("its tower is full", || {
        look("tower", &whom)["votes"]
            .as_array()
            .is_some_and(|votes| votes.len() == 31)
    });
    assert_full_tower(&look("tower", &whom), &localnet.cluster()["nodes"][2]);

    // Without a supermajority, the root cannot pass the blocks that we compare, however slowly this test runs.
    localnet.ask(&["stop", "0"]);
    let (tower, forks) = (look("tower", &whom), look("forks", &["--url", &rpc]));
    assert_eq!(
        forks["totalStake"].as_u64().map(|stake| stake / 1_000_000_000 / 10),
        Some(200),
        "2,000 SOL, and rent"
    );
    let newest = forks["ownVote"].as_u64().expect("it votes");
    let in_use = refused(&["forks", "--ledger", text(&ledger)]);
    assert!(
        in_use.contains("instead of --ledger") && in_use.contains("in use"),
        "{in_use}"
    );
    assert_eq!(refused(&["tower", "--ledger", text(&ledger)]), in_use);

    localnet.ask(&["stop", "2"]);
    assert_stopped_node_is_refused(&localnet, &rpc, whom);

    // The directory has everything that the running node had, and what came after.
    let left = look("tower", &["--ledger", text(&ledger)]);
    let tree = look("forks", &["--ledger", text(&ledger)]);
    assert_tower_continues(&tower, &left);
    assert_forks_continue(&forks, &tree, &left);

    assert_forks_are_drawn(&ledger, &tree);
    assert_copied_tower_is_read(&ledger, &left);
    assert_forks_outlast_a_damaged_tower(&ledger, newest);
    localnet.down();
}

fn assert_full_tower(tower: &Value, node: &Value) {
    assert_eq!(
        (&tower["identity"], &tower["voteAccount"]),
        (&node["identity"], &node["vote_account"])
    );
    for vote in tower["votes"].as_array().expect("a list") {
        let number = |name: &str| vote[name].as_u64().expect("a number");
        assert_eq!(
            number("expires"),
            number("slot") + (1 << number("confirmationCount")),
            "{vote}"
        );
    }
    assert!(
        tower["landed"].is_u64() && tower["votedHash"].is_string() && tower["decision"].is_object(),
        "{tower}"
    );
}

fn assert_stopped_node_is_refused(localnet: &Localnet, rpc: &str, whom: [&str; 4]) {
    let nobody = refused(&["tower", "--url", rpc]);
    assert!(
        nobody.contains("no JSON-RPC at http://127.0.0.1:") && nobody.contains("--ledger"),
        "{nobody}"
    );
    let stopped = refused(&["forks", whom[0], whom[1], whom[2], whom[3]]);
    assert!(
        stopped.contains("node-2 is not running") && stopped.contains(text(&localnet.ledger(2))),
        "{stopped}"
    );
    let metrics = localnet.cluster()["nodes"][1]["metrics"]
        .as_str()
        .expect("a URL")
        .to_owned();
    let other = refused(&["tower", "--url", &metrics]);
    assert!(
        other.contains("no JSON-RPC") && other.contains("--url must be"),
        "{other}"
    );
}

/// Compares the `tower` of a running node with the one that it `left` on disk.
fn assert_tower_continues(tower: &Value, left: &Value) {
    assert_eq!(
        (&left["identity"], &left["voteAccount"]),
        (&tower["identity"], &tower["voteAccount"])
    );
    let root = left["root"].as_u64().expect("a root");
    assert!(root >= integer(&tower["root"]), "{left}");
    let kept: BTreeMap<u64, u64> = depths(left);
    for (slot, depth) in depths(tower).range(root + 1..) {
        let has_expired = !kept.contains_key(slot) && kept.keys().any(|vote| *vote > slot + (1 << depth));
        assert!(
            has_expired || kept.get(slot) >= Some(depth),
            "the vote for {slot} is as deep or deeper: {left}"
        );
    }
}

/// Compares the `forks` of a running node with the `tree` and the tower that it `left` on disk.
fn assert_forks_continue(forks: &Value, tree: &Value, left: &Value) {
    let (root, newest) = (integer(&left["root"]), integer(&forks["ownVote"]));
    assert!(tree.get("towerUnreadable").is_none(), "{tree}");
    assert_eq!(tree["root"].as_u64(), Some(root));
    assert_eq!(tree["ownVote"].as_u64(), depths(left).into_keys().last());
    assert!(
        tree["ownVote"].as_u64() >= Some(newest) && tree["totalStake"] == forks["totalStake"],
        "{tree}"
    );
    let (before, after) = (blocks(forks), blocks(tree));
    assert!(before.range(root..=newest).count() > 8, "{forks}");
    // A newer root prunes the forks that branch off below it.
    let live = descendants(forks, root);
    for (slot, block) in before.range(root..) {
        assert_eq!(
            after.get(slot),
            live.contains(slot).then_some(block),
            "slot {slot} of {forks} in {tree}"
        );
    }
}

fn assert_forks_are_drawn(ledger: &Path, tree: &Value) {
    let drawn = run(&["forks", "--ledger", text(ledger)].map(str::to_owned));
    for mark in ["[root]", "[our vote]", "[heaviest]", "100.0 %", "votes: "] {
        assert!(drawn.stdout.contains(mark), "{}", drawn.stdout);
    }
    let dot = run(&["forks", "--ledger", text(ledger), "--dot"].map(str::to_owned)).stdout;
    assert!(dot.starts_with("digraph forks {\n") && dot.ends_with("}\n"), "{dot}");
    assert_eq!(dot.matches(" [label=").count(), blocks(tree).len(), "{dot}");
}

fn assert_copied_tower_is_read(ledger: &Path, left: &Value) {
    let elsewhere = tempfile::tempdir().expect("a directory");
    let none = refused(&["tower", "--ledger", text(elsewhere.path())]);
    assert!(none.contains("has no tower file"), "{none}");
    // A copy of the tower file can be inspected on its own.
    let file = tower_file(ledger);
    fs::copy(&file, elsewhere.path().join(file.file_name().expect("a name"))).expect("copied");
    assert_eq!(
        look("tower", &["--ledger", text(elsewhere.path())])["votes"],
        left["votes"]
    );
    let no_ledger = refused(&["forks", "--ledger", text(elsewhere.path())]);
    assert!(no_ledger.contains("is not a ledger directory"), "{no_ledger}");
}

/// The forks are still shown, with the reason why the node's own votes are missing.
fn assert_forks_outlast_a_damaged_tower(ledger: &Path, newest: u64) {
    let file = tower_file(ledger);
    let whole = fs::read(&file).expect("it is there");
    fs::write(&file, &whole[..whole.len() / 2]).expect("written");
    let damaged = look("forks", &["--ledger", text(ledger)]);
    let why = damaged["towerUnreadable"].as_str().expect("it says why");
    assert!(
        why.contains("tower-1_9-") && damaged.get("ownVote") == Some(&Value::Null),
        "{damaged}"
    );
    assert!(blocks(&damaged).contains_key(&newest), "{damaged}");
    let drawn = run(&["forks", "--ledger", text(ledger)].map(str::to_owned)).stdout;
    assert!(drawn.contains(&format!("our votes are unknown: {why}\n")), "{drawn}");
}

/// The votes of a tower: slot, and depth in the tower.
fn depths(tower: &Value) -> BTreeMap<u64, u64> {
    let votes = tower["votes"].as_array().expect("a list").iter();
    votes
        .map(|vote| (integer(&vote["slot"]), integer(&vote["confirmationCount"])))
        .collect()
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_tower_file_that_is_missing_torn_foreign_or_outdated_is_refused_with_what_to_do() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = localnet(directory.path());
    localnet.ask(&["stop", "2"]);
    let file = tower_file(&localnet.ledger(2));
    let outdated = fs::read(&file).expect("a file");

    // With a torn tower file, or that of another node, it does not start.
    let start = |flags: &[&str]| {
        let ended = run(&Validator::arguments(&localnet, (2, flags)));
        assert!(!ended.status.success(), "it must not start: {}", ended.stderr);
        ended.stderr
    };
    fs::write(&file, &outdated[..outdated.len() / 2]).expect("written");
    let torn = start(&[]);
    assert!(
        torn.contains("the tower file is damaged") && torn.contains("restore it from a backup"),
        "{torn}"
    );
    let mut flipped = outdated.clone();
    *flipped.last_mut().expect("bytes") ^= 1;
    fs::write(&file, &flipped).expect("written");
    let forged = start(&[]);
    assert!(
        forged.contains("is not signed by") && forged.contains("restore or remove it"),
        "{forged}"
    );
    fs::copy(tower_file(&localnet.ledger(1)), &file).expect("copied");
    let foreign = start(&[]);
    let [other, own] = [1, 2].map(|node| {
        localnet.cluster()["nodes"][node]["identity"]
            .as_str()
            .expect("a key")
            .to_owned()
    });
    assert!(
        foreign.contains(&format!("belongs to {other}, but this node is {own}")),
        "{foreign}"
    );
    fs::remove_file(&file).expect("removed");
    let missing = start(&["--require-tower", "true"]);
    assert!(
        missing.contains("--require-tower is set") && missing.contains("restore the latest tower file"),
        "{missing}"
    );

    // With a tower older than its votes on the chain, it starts and follows, but does not vote.
    fs::write(&file, &outdated).expect("written");
    let newest = depths(&look("tower", &["--ledger", text(&localnet.ledger(2))]))
        .into_keys()
        .last()
        .expect("it voted");
    localnet.ask(&["restart", "2"]);
    until("it has a newer vote in a block that it has", || {
        landed_by(&localnet, 2, 2) > newest
    });
    localnet.ask(&["stop", "2"]);
    let cast = depths(&look("tower", &["--ledger", text(&localnet.ledger(2))]))
        .into_keys()
        .last()
        .expect("it voted");
    fs::write(&file, &outdated).expect("written");
    refuses_to_vote(&mut localnet, cast);

    // Without a tower, but with votes on the chain, it does the same.
    localnet.ask(&["stop", "2"]);
    fs::remove_file(&file).expect("removed");
    refuses_to_vote(&mut localnet, cast);
    localnet.down();
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_node_that_may_vote_without_its_tower_waits_until_its_lockouts_have_expired() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = localnet(directory.path());
    until("a vote of node 2 is rooted", || landed(&localnet, 2) > 0);
    localnet.ask(&["stop", "2"]);
    let cast = depths(&look("tower", &["--ledger", text(&localnet.ledger(2))]))
        .into_keys()
        .last()
        .expect("it voted");
    fs::remove_file(tower_file(&localnet.ledger(2))).expect("removed");

    // Votes that never landed can lock it out for 2^8 slots after the last one that did.
    let locked_until = landed(&localnet, 2) + 256;
    let returned = Validator::of(&localnet, (2, &["--vote-without-tower", "true"]));
    until("it votes again", || landed(&localnet, 2) > cast);

    let log = returned.log();
    assert!(
        log.iter()
            .any(|line| line.contains("there is no tower file: checking for votes")),
        "{log:?}"
    );
    let first_vote = log
        .iter()
        .find_map(|line| line.split_once(" vote slot=")?.1.split(' ').next()?.parse().ok());
    assert!(
        first_vote > Some(locked_until),
        "it voted for {first_vote:?}, but was locked out until {locked_until}"
    );
    let tower = look("tower", &["--url", &format!("http://{}", returned.bound().rpc)]);
    assert!(depths(&tower).range(locked_until..).next().is_some(), "{tower}");
    drop(returned);
    localnet.down();
}

/// Starts node 2, and asserts that it follows and roots with the others, casts no vote after `cast`, its last one, and
/// logs the reason and the remedy.
fn refuses_to_vote(localnet: &mut Localnet, cast: u64) {
    let lines = localnet.log(2).len();
    localnet.ask(&["restart", "2"]);
    let told = || {
        localnet
            .log(2)
            .split_off(lines)
            .into_iter()
            .find(|line| line.contains("this node does not vote"))
    };
    until("it says that it does not vote", || told().is_some());
    let told = told().expect("it was there");
    for what in [
        "the file is missing or stale",
        "restore the latest tower file",
        "--vote-without-tower true",
    ] {
        assert!(told.contains(what), "{told}");
    }
    let from = localnet.slot(0, "processed");
    until("it roots with the others", || localnet.slot(2, "finalized") > from);
    let last = landed(localnet, 2);
    assert!(last <= cast, "it voted for {last}, and had stopped at {cast}");
    let looked = run(&localnet.beside(&["tower", "--node", "2", "--json"]));
    let tower: Value = serde_json::from_str(&looked.stdout).expect("it prints JSON");
    assert_eq!(tower["abstained"]["reason"], "forgotten", "{tower}");
    assert_eq!(tower["decision"]["verdict"], "forgotten", "{tower}");
    assert!(localnet.metric(2, "sundog_abstained_total{reason=\"forgotten\"}") > 0);
}
