//! Power cuts at random moments on random nodes with real disks: `kill -9`, then a restart from what was durable.

use crate::support::{Localnet, until};
use std::{collections::BTreeMap, fs, sync::Arc};
use sundog_ledger::Ledger;
use sundog_storage::store::FjallStore;
use sundog_tower::SavedTower;
use sundog_types::Pubkey;

/// How often a node is killed.
const KILLS: u64 = 20;
/// The most slots of 100 ms between a restart and the next kill, and between a kill and the restart.
const PAUSE_SLOTS: u64 = 12;

/// A small generator, so that the seed determines the choices.
struct Dice(u64);

impl Dice {
    fn roll(&mut self, below: u64) -> u64 {
        self.0 = self
            .0
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % below
    }
}

/// The value of a field of a log line.
fn field<'a>(line: &'a str, name: &str) -> Option<&'a str> {
    line.split_once(&format!(" {name}="))?.1.split_whitespace().next()
}

/// The lines of a node's log, from all its runs, that contain `what`.
fn lines(localnet: &Localnet, node: usize, what: &str) -> Vec<String> {
    localnet
        .log(node)
        .into_iter()
        .filter(|line| line.contains(what))
        .collect()
}

/// Waits until a node has executed blocks for `slots` more slots.
fn pass(localnet: &Localnet, node: usize, slots: u64) {
    let from = localnet.slot(node, "processed");
    until("blocks are made", || localnet.slot(node, "processed") >= from + slots);
}

/// Asserts that no slot that any node ever rooted has two bank hashes, and that no node reports a broken promise.
fn roots_agree(localnet: &Localnet) {
    let mut hashes = BTreeMap::<u64, String>::new();
    for node in 0..3 {
        let blocks: BTreeMap<u64, String> = lines(localnet, node, "block complete")
            .iter()
            .filter_map(|line| Some((field(line, "slot")?.parse().ok()?, field(line, "bank_hash")?.to_owned())))
            .collect();
        for line in lines(localnet, node, " root slot=") {
            let slot: u64 = field(&line, "slot")
                .and_then(|slot| slot.parse().ok())
                .expect("a root has a slot");
            let Some(hash) = blocks.get(&slot) else { continue };
            let known = hashes.entry(slot).or_insert_with(|| hash.clone());
            assert_eq!(known, hash, "node {node} rooted another block of slot {slot}");
        }
        for said in [
            "does not vote",
            "leader signed",
            "conflicting",
            "contradict",
            "panicked",
        ] {
            let found = lines(localnet, node, said);
            assert!(found.is_empty(), "node {node}: {found:?}");
        }
    }
    assert!(hashes.len() > 20, "only {} roots are in the logs", hashes.len());
}

/// Asserts that the directory of a killed node holds its promises: its last vote in the tower, and the last block that a
/// peer has seen of it in the ledger.
fn promises_survive(localnet: &Localnet, node: usize) {
    let directory = localnet.ledger(node);
    let slots = |lines: Vec<String>| {
        lines
            .iter()
            .filter_map(|line| field(line, "slot")?.parse::<u64>().ok())
            .max()
    };
    let voted = slots(lines(localnet, node, " vote slot="));
    let names = fs::read_dir(&directory)
        .expect("a ledger")
        .flatten()
        .map(|entry| entry.file_name());
    let identity = |name: &str| {
        name.strip_prefix("tower-1_9-")?
            .strip_suffix(".bin")?
            .parse::<Pubkey>()
            .ok()
    };
    let identity = names.filter_map(|name| identity(name.to_str()?)).next();
    let kept = identity.and_then(|identity| {
        let bytes = fs::read(directory.join(format!("tower-1_9-{identity}.bin"))).expect("a tower");
        SavedTower::decode(&bytes, &identity)
            .expect("a whole tower")
            .lockouts
            .last_voted()
    });
    assert!(
        kept.map(|slot| slot.get()) >= voted,
        "node {node} voted for {voted:?}, its tower has {kept:?}"
    );

    // A leader logs a slot before its mark is durable, and only holds the shreds back. So its peers are the witnesses.
    let by_this_node = format!("(node-{node}) mine=false");
    let peers = (0..3).filter(|peer| *peer != node);
    let seen = slots(peers.flat_map(|peer| lines(localnet, peer, &by_this_node)).collect());
    let store = FjallStore::open(&directory).expect("a ledger survives a kill");
    let led = Ledger::new(Arc::new(store)).last_led().expect("it is read");
    assert!(
        led.map(|slot| slot.get()) >= seen,
        "node {node} sent shreds of {seen:?}, its ledger has {led:?}"
    );
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn twenty_random_kills_cause_no_conflicting_root_halt_or_refused_start() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = Localnet::start(directory.path(), &["--fast"]);
    localnet.wait_until_ready();
    let mut dice = Dice(5);
    for _ in 0..KILLS {
        let node = usize::try_from(dice.roll(3)).expect("small");
        // Another node measures the time. While node 0, the largest, is down there may be no blocks, so it restarts at
        // once.
        let other = (node + 1) % 3;
        pass(&localnet, other, dice.roll(PAUSE_SLOTS));
        localnet.ask(&["kill", &node.to_string()]);
        promises_survive(&localnet, node);
        if node != 0 {
            pass(&localnet, 0, dice.roll(PAUSE_SLOTS));
        }
        localnet.ask(&["restart", &node.to_string()]);
    }
    let finalized = (0..3)
        .map(|node| localnet.slot(node, "finalized"))
        .max()
        .expect("three");
    until("all finalize on", || {
        (0..3).all(|node| localnet.slot(node, "finalized") > finalized + 40)
    });
    roots_agree(&localnet);
    for words in [" vote slot=", "(node-1) mine=false"] {
        assert!(
            !lines(&localnet, 0, words).is_empty(),
            "without `{words}` in the log, the kills checked nothing"
        );
    }
    let starts: usize = (0..3)
        .map(|node| lines(&localnet, node, "validator started").len())
        .sum();
    assert_eq!(
        starts,
        3 + usize::try_from(KILLS).expect("small"),
        "every start went well"
    );
    localnet.down();
}
