//! Nodes that were away, that are killed while they catch up, or that are new: all catch up by bulk sync.

use crate::support::{Localnet, until};
use std::{collections::BTreeMap, sync::Arc};
use sundog_ledger::Ledger;
use sundog_os::kernel::process::{self, Signal};
use sundog_storage::store::FjallStore;

/// Slots that the others finalize in the meantime: seven times the distance at which a node starts to fetch in bulk.
const AWAY_SLOTS: u64 = 500;
/// A node writes only every 16th root, and writes none at shutdown while its root is moving.
const WRITTEN_SLOTS: u64 = 48;
/// Blocks that a node executes before it is killed: enough to be under way, and few enough that most are still missing.
const GAINED_BLOCKS: usize = 100;
/// How many slots behind the others' roots a node must be to fetch blocks in bulk.
const BEHIND_SLOTS: u64 = 64;
/// Slots that a node must root together with the others before it counts as caught up.
const TOGETHER_SLOTS: u64 = 40;

/// One run of a node's process, from start to end, according to its log.
struct Life {
    lines: Vec<String>,
}

impl Life {
    /// The run of a node with this number, which must have begun.
    fn of(localnet: &Localnet, node: usize, number: usize) -> Self {
        let read = || {
            let lines = localnet.log(node);
            let is_start = |line: &&String| line.contains("validator started");
            let starts: Vec<usize> = (0..lines.len()).filter(|at| is_start(&&lines[*at])).collect();
            let end = starts.get(number + 1).copied().unwrap_or(lines.len());
            starts.get(number).map(|start| Self {
                lines: lines[*start..end].to_vec(),
            })
        };
        until("the node says that it has started", || read().is_some());
        read().expect("it has started")
    }

    /// The root that it found on its disk.
    fn root(&self) -> u64 {
        field(&self.lines[0], "root")
            .and_then(|root| root.parse().ok())
            .expect("its first line says it")
    }

    /// The bank hashes of the blocks that it executed.
    fn blocks(&self) -> BTreeMap<u64, String> {
        let complete = self.lines.iter().filter(|line| line.contains("block complete"));
        complete
            .filter_map(|line| Some((field(line, "slot")?.parse().ok()?, field(line, "bank_hash")?)))
            .collect()
    }
}

/// The value of a field of a log line.
fn field(line: &str, name: &str) -> Option<String> {
    let value = line.split_once(&format!(" {name}="))?.1;
    value.split_whitespace().next().map(str::to_owned)
}

/// Waits until a node keeps rooting blocks together with the others.
fn arrives(localnet: &Localnet, node: usize) {
    let behind = localnet.slot(0, "finalized");
    assert!(behind > 0, "the others go on");
    until("it roots with the others", || {
        localnet.slot(node, "finalized") > behind + TOGETHER_SLOTS
    });
}

/// Asserts that every block executed in this run is the same as on node 0, and that those above `from` that the others
/// had finalized up to `to` came by bulk sync.
fn came_in_bulk(localnet: &Localnet, (node, life): (usize, &Life), (from, to): (u64, u64)) {
    let (ours, theirs) = (life.blocks(), Life::of(localnet, 0, 0).blocks());
    let differ: Vec<_> = ours
        .iter()
        .filter(|(slot, hash)| theirs.get(slot).is_some_and(|it| it != *hash))
        .collect();
    assert!(differ.is_empty(), "node {node} executed other blocks: {differ:?}");

    // The blocks that it already had above its root, and the last ones before the others' roots, may arrive another
    // way.
    let (from, to) = (from + BEHIND_SLOTS, to - BEHIND_SLOTS);
    let expected = theirs
        .range(from..to)
        .filter(|(slot, _)| ours.contains_key(*slot))
        .count() as u64;
    assert!(
        expected > (to - from) / 2,
        "few slots are skipped: {expected} of {from} to {to}"
    );
    let handed_on = localnet.metric(node, "sundog_sync_blocks_total{what=\"handed_on\"}");
    assert!(
        handed_on >= expected,
        "node {node}: {handed_on} blocks came in bulk, of {expected} from {from} to {to}"
    );
    assert!(localnet.metric(node, "sundog_sync_links_total{what=\"opened\"}") > 0);

    let (slot, _) = theirs
        .range((from + to) / 2..to)
        .find(|(slot, _)| ours.contains_key(*slot))
        .expect("a block");
    let timeline = localnet
        .shreds(node, *slot)
        .expect("the node keeps how a rooted slot came");
    let arrivals = timeline["arrivals"].as_array().expect("a list");
    assert!(arrivals.len() >= 32, "{timeline}");
    for arrival in arrivals {
        assert_eq!(arrival["how"], "synced", "slot {slot}: {arrival}");
        assert!(
            arrival["name"].as_str().is_some_and(|name| name.starts_with("node-")),
            "{arrival}"
        );
    }
}

/// Kills a node while it catches up in this run, and returns the root on its disk. The node runs in short turns and is
/// halted between them, so that its log shows where it is.
fn kill_on_its_way(localnet: &Localnet, (node, life): (usize, usize)) -> u64 {
    let pid = localnet.cluster()["nodes"][node]["pid"].as_u64().expect("it runs");
    let signal = |signal| process::signal(pid as u32, signal).expect("the node runs");
    until("it has come some way", || {
        signal(Signal::STOP);
        let enough = Life::of(localnet, node, life).blocks().len() >= GAINED_BLOCKS;
        if !enough {
            signal(Signal::CONT);
        }
        enough
    });
    localnet.ask(&["kill", &node.to_string()]);
    let store = FjallStore::open(&localnet.ledger(node)).expect("a ledger survives a kill");
    let root = Ledger::new(Arc::new(store)).root().expect("it can be read");
    root.expect("it had a root").get()
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn returning_killed_and_new_nodes_catch_up_by_bulk_sync() {
    let directory = tempfile::tempdir().expect("a directory");
    // The first two can finalize without the others.
    let mut localnet = Localnet::start(directory.path(), &["--slot-ms", "100", "--stakes", "1000,600,100,100"]);
    localnet.wait_until_ready();
    until("all have a root on disk", || {
        (0..4).all(|node| localnet.slot(node, "finalized") > WRITTEN_SLOTS)
    });
    for node in [2, 3] {
        localnet.ask(&["stop", &node.to_string()]);
    }
    let stopped = localnet.slot(0, "finalized");
    until("the others go on", || {
        localnet.slot(0, "finalized") > stopped + AWAY_SLOTS
    });

    // A node that was away.
    let theirs = localnet.slot(0, "finalized");
    localnet.ask(&["restart", "2"]);
    arrives(&localnet, 2);
    let life = Life::of(&localnet, 2, 1);
    assert!(
        life.root() > 0 && life.root() + AWAY_SLOTS < theirs,
        "it begins at its root, {}",
        life.root()
    );
    came_in_bulk(&localnet, (2, &life), (life.root(), theirs));

    // A node that is killed while it catches up.
    localnet.ask(&["restart", "3"]);
    let first = Life::of(&localnet, 3, 1).root();
    let durable = kill_on_its_way(&localnet, (3, 1));
    assert!(durable >= first, "it began at {first} and ended at {durable}");
    let theirs = localnet.slot(0, "finalized");
    let reached = Life::of(&localnet, 3, 1)
        .blocks()
        .into_keys()
        .last()
        .expect("it executed blocks");
    assert!(
        reached + 2 * BEHIND_SLOTS < theirs,
        "it was killed on its way: at {reached} of {theirs}"
    );
    localnet.ask(&["restart", "3"]);
    arrives(&localnet, 3);
    let life = Life::of(&localnet, 3, 2);
    assert_eq!(life.root(), durable, "it begins at the root on its disk");
    assert!(
        life.blocks().into_keys().all(|slot| slot > durable),
        "it goes on from there"
    );
    came_in_bulk(&localnet, (3, &life), (life.root(), theirs));

    // A new node.
    let theirs = localnet.slot(0, "finalized");
    localnet.ask(&["add"]);
    arrives(&localnet, 4);
    let life = Life::of(&localnet, 4, 0);
    assert_eq!(life.root(), 0);
    came_in_bulk(&localnet, (4, &life), (0, theirs));
    localnet.down();
}
