//! Readers on real threads, under load, kills and partitions. The checker of `sundog sim answers` judges what they get.

use crate::support::{Localnet, until};
use rand::SeedableRng as _;
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use solana_transaction::versioned::VersionedTransaction;
use std::{
    sync::{
        Arc, RwLock,
        atomic::{AtomicBool, AtomicU64, Ordering::SeqCst},
    },
    thread,
};
use sundog_answers::{Addresses, Exchange, Horizon, Model, Question, Read, Refusal, Subjects, Workload};
use sundog_client::{Client, Preflight, RequestError};
use sundog_ledger::Ledger;
use sundog_rpc::error::NODE_UNHEALTHY;
use sundog_runtime::GenesisConfig;
use sundog_storage::{files::read_keypair, store::FjallStore};
use sundog_types::{Hash, Signature, transaction::encode_transaction};

const NODES: usize = 3;
/// Two on one node share its caches and locks.
const READERS_PER_NODE: usize = 2;
/// Bounds the memory of the recorded responses.
const READS_MAX: usize = 6_000;
const HOLDERS: usize = 300;
/// A short slot on a busy machine may fit only one transaction, so a longer queue would outlast its blockhashes.
const SHARES_AT_ONCE: usize = 40;
const TRANSACTIONS_PER_BLOCK: usize = 12;

/// What the sender, the readers and the test share.
struct Cluster {
    urls: Vec<String>,
    addresses: Arc<Addresses>,
    sent: RwLock<Vec<Signature>>,
    /// Counts each node's kills twice, so it is odd while the process may be alive or dead.
    processes: [AtomicU64; NODES],
    steps: AtomicU64,
    is_over: AtomicBool,
}

/// Ends the threads even if the test fails.
struct Running<'a>(&'a Cluster);

impl Drop for Running<'_> {
    fn drop(&mut self) {
        self.0.is_over.store(true, SeqCst);
    }
}

impl Cluster {
    /// Reads at random, but no faster than transactions are sent, so that the reads last as long as the test.
    fn read(&self, reader: usize) -> Vec<Read> {
        let node = reader % NODES;
        let client = Client::new(&self.urls[node]).as_app();
        let call = |method: &str, params: &Value| match client.call(method, params) {
            Ok(result) => Some(Ok(result)),
            Err(RequestError::Refused { error, .. }) if error.code != NODE_UNHEALTHY => Some(Err(Refusal {
                code: error.code,
                message: error.message,
            })),
            // The node is down, or asks us to come back later.
            Err(_) => None,
        };

        let mut rng = ChaCha8Rng::seed_from_u64(reader as u64);
        let mut horizon = Horizon::default();
        let mut reads = Vec::new();
        let sent_before = self.sent.read().unwrap().len();
        for attempt in 0..READS_MAX {
            until("more transactions", || {
                self.is_over.load(SeqCst) || sent_before + attempt < self.sent.read().unwrap().len()
            });
            if self.is_over.load(SeqCst) {
                break;
            }
            let subjects = Subjects {
                addresses: &self.addresses,
                sent: &self.sent.read().unwrap().clone(),
                horizon,
            };
            let question = Question::draw(&mut rng, subjects);

            let process = self.processes[node].load(SeqCst);
            let began = self.steps.fetch_add(1, SeqCst);
            let Some(exchange) = Exchange::ask(question, &call) else {
                continue;
            };
            let ended = self.steps.fetch_add(1, SeqCst);
            let is_one_process = process.is_multiple_of(2) && process == self.processes[node].load(SeqCst);

            exchange.update(&mut horizon);
            reads.push(Read {
                node,
                process: is_one_process.then_some(process),
                began,
                ended,
                may_expire: false,
                exchange,
            });
        }
        reads
    }

    /// Sends some transactions after each block of the first node, which is never killed.
    fn send(&self, mut workload: Workload) {
        let client = Client::new(&self.urls[0]);
        let mut last = Hash::default();
        while !self.is_over.load(SeqCst) {
            until("a new block", || {
                self.is_over.load(SeqCst) || blockhash(&client, "processed") != last
            });
            last = blockhash(&client, "processed");

            let confirmed = blockhash(&client, "confirmed");
            for _ in 0..TRANSACTIONS_PER_BLOCK {
                let transaction = workload.draw(confirmed);
                self.sent.write().unwrap().push(transaction.signatures[0]);
                // A node whose cluster is split may refuse it.
                let _ = client.send_transaction(&encode_transaction(&transaction), Preflight::Skip, None);
            }
        }
    }

    fn kill(&self, localnet: &Localnet, node: usize) {
        self.processes[node].fetch_add(1, SeqCst);
        localnet.ask(&["kill", &node.to_string()]);
        self.processes[node].fetch_add(1, SeqCst);
    }
}

fn blockhash(client: &Client, commitment: &str) -> Hash {
    let latest = client.call("getLatestBlockhash", &json!([{ "commitment": commitment }]));
    latest.unwrap()["value"]["blockhash"].as_str().unwrap().parse().unwrap()
}

/// Sends a transaction that is signed with a new blockhash. Slots are short, so one blockhash would not last for many.
fn send(client: &Client, sign: impl FnOnce(Hash) -> VersionedTransaction) -> String {
    let bytes = encode_transaction(&sign(blockhash(client, "confirmed")));
    client.send_transaction(&bytes, Preflight::Confirmed, None).unwrap()
}

fn confirm(client: &Client, signature: &str) {
    let params = json!([signature, { "commitment": "confirmed" }]);
    until("it is confirmed", || {
        !client.call("getTransaction", &params).unwrap().is_null()
    });
}

fn create_token(client: &Client, workload: &mut Workload) {
    confirm(client, &send(client, |blockhash| workload.create_mint(blockhash)));
    for holders in Vec::from_iter(1..HOLDERS).chunks(SHARES_AT_ONCE) {
        let mut signatures = Vec::new();
        for holder in holders {
            signatures.push(send(client, |blockhash| workload.give_share(*holder, blockhash)));
        }
        for signature in signatures {
            confirm(client, &signature);
        }
    }
}

/// Waits until these nodes have gone this many slots beyond the first node's `processed` slot.
fn advance(localnet: &Localnet, nodes: &[usize], commitment: &str, slots: u64) {
    let target = localnet.slot(0, "processed") + slots;
    for node in nodes {
        until("the chain goes on", || {
            localnet.try_slot(*node, commitment) >= Some(target)
        });
    }
}

fn break_nodes(cluster: &Cluster, localnet: &Localnet) {
    advance(localnet, &[0, 1, 2], "finalized", 24);

    localnet.ask(&["partition", "0,1", "2"]);
    advance(localnet, &[0, 1], "confirmed", 16);
    localnet.ask(&["heal"]);
    advance(localnet, &[0, 1, 2], "confirmed", 16);

    for node in [2, 1] {
        cluster.kill(localnet, node);
        advance(localnet, &[0], "confirmed", 8);
        localnet.ask(&["restart", &node.to_string()]);
        advance(localnet, &[0, 1, 2], "finalized", 8);
    }
}

fn every_response_is_right(flags: &[&str]) {
    let directory = tempfile::tempdir().unwrap();
    let usual = ["--faults", "--stakes", "700,160,140", "--slot-ms", "40"];
    let mut localnet = Localnet::start(directory.path(), &[&usual, flags].concat());
    localnet.wait_until_ready();
    // The first node keeps every block, for the model and for peers that fall behind.
    for node in ["1", "2"] {
        localnet.ask(&["restart", node, "--set", "ledger-slots=512"]);
    }

    let file = localnet.cluster();
    let urls = Vec::from_iter((0..NODES).map(|node| file["nodes"][node]["rpc"].as_str().unwrap().to_owned()));
    let client = Client::new(&urls[0]);
    let faucet = read_keypair(&directory.path().join("faucet.json")).unwrap();
    let mut workload = Workload::new(0, faucet, HOLDERS);
    create_token(&client, &mut workload);

    let cluster = &Cluster {
        urls,
        addresses: Arc::clone(workload.addresses()),
        sent: RwLock::default(),
        processes: Default::default(),
        steps: AtomicU64::new(0),
        is_over: AtomicBool::new(false),
    };
    let mut reads = thread::scope(|scope| {
        let running = Running(cluster);
        scope.spawn(|| cluster.send(workload));

        // The shortest retention is 512 slots. Each wait has its own deadline, so a busy machine gets time for all.
        for slot in (0..=512).step_by(64) {
            until("the purges are near", || localnet.slot(0, "finalized") > slot);
        }
        let readers =
            Vec::from_iter((0..NODES * READERS_PER_NODE).map(|reader| scope.spawn(move || cluster.read(reader))));
        break_nodes(cluster, &localnet);
        drop(running);
        Vec::from_iter(readers.into_iter().flat_map(|reader| reader.join().unwrap()))
    });
    reads.sort_by_key(|read| read.ended);

    // The root in the first ledger then descends from every block that a read reported as confirmed.
    advance(&localnet, &[0], "finalized", 32);
    localnet.down();
    let open = |node| Ledger::new(Arc::new(FjallStore::open(&localnet.ledger(node)).unwrap()));
    let ledgers = Vec::from_iter((0..NODES).map(open));
    let root = ledgers[0].root().unwrap().unwrap();
    let tip = ledgers[0].slot_meta(root).unwrap().unwrap().bank_hash;
    let genesis = GenesisConfig::decode(&std::fs::read(directory.path().join("genesis.bin")).unwrap()).unwrap();

    let report = sundog_answers::check(&Model::of_ledgers(&genesis, &ledgers).unwrap(), &tip, &reads);
    assert_eq!(report.violations, []);
    assert!(report.cleaned_up > 0, "no read met a purge");
    for (method, results) in report.results {
        assert!(results > 0 || method.ends_with("Notification"), "no {method} succeeded");
    }
    let last_process = |node| reads.iter().any(|read| read.node == node && read.process == Some(2));
    assert!(last_process(1) && last_process(2), "no read reached a restarted node");
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn every_response_is_from_one_state_and_whole_under_tower() {
    every_response_is_right(&[]);
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn every_response_is_from_one_state_and_whole_under_alpenglow() {
    every_response_is_right(&["--alpenglow"]);
}
