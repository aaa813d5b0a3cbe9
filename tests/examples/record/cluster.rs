//! The localnet, and what its nodes say of each slot.

use super::{EPOCH, Wanted};
use anyhow::{Context as _, bail};
use serde_json::{Value, json};
use std::{
    collections::BTreeMap,
    fmt,
    fs::{self, File},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    sync::Arc,
    time::{Duration, Instant},
};
use sundog_ledger::Ledger;
use sundog_net::client::Client;
use sundog_storage::store::FjallStore;
use sundog_tests::run::{Block, Run};
use sundog_types::{Hash, ShredIndex, Slot, shred::Shred, store::Store};

/// The stake of each node, in SOL: none has a third, so that one of them may be away.
const STAKE: usize = 1_000;

pub struct Node {
    pub name: String,
    pub identity: String,
    pub vote_account: String,
    pub is_agave: bool,
    pub client: Client,
    log: PathBuf,
}

pub struct Cluster {
    pub dir: PathBuf,
    program: PathBuf,
    process: Child,
    first_slot: u64,
    pub nodes: Vec<Node>,
}

impl Cluster {
    /// Starts a new localnet in a directory, and waits until it lists its nodes.
    pub fn start(wanted: &Wanted) -> anyhow::Result<Self> {
        let &Wanted { ref dir, ref agave, nodes: (ours, theirs), first_slot, .. } = wanted;
        if ours == 0 {
            bail!("the first node has to be Sundog's: it keeps the blocks; give --nodes 1+N");
        }
        let own = std::env::current_exe()?;
        let program = own.ancestors().nth(2).context("an example is in target/PROFILE/examples")?.join("sundog");
        let mut stakes = vec![STAKE.to_string(); ours + theirs];
        if wanted.alpenglow {
            // Each client gets half of the stake, so that every certificate needs both.
            stakes[..ours].fill((STAKE * theirs).to_string());
            stakes[ours..].fill((STAKE * ours).to_string());
        }
        let stakes = stakes.join(",");
        fs::create_dir_all(dir)?;
        let mut command = Command::new(&program);
        command.args(["localnet", "--reset", "--rpc-port", "0", "--inflation", "full", "--stakes", &stakes]);
        command.args(["--slots-per-epoch", &EPOCH.to_string(), "--agave", &format!("{agave}={theirs}"), "--dir"]);
        command.arg(dir).args(["--warp-slot", &first_slot.to_string()]);
        command.args(wanted.alpenglow.then_some("--alpenglow"));
        command.stdin(Stdio::null()).stdout(File::create(dir.join("localnet.log"))?);
        let process = command.spawn().with_context(|| format!("{}; run `cargo build --release`", program.display()))?;
        let mut cluster = Self { dir: dir.to_owned(), program, process, first_slot, nodes: Vec::new() };
        cluster.wait(Duration::from_secs(60), "cluster.json", |cluster| cluster.dir.join("cluster.json").exists())?;
        cluster.nodes = cluster.read()?;
        Ok(cluster)
    }

    fn read(&self) -> anyhow::Result<Vec<Node>> {
        let facts: Value = serde_json::from_slice(&fs::read(self.dir.join("cluster.json"))?)?;
        let text = |node: &Value, name: &str| node[name].as_str().unwrap_or_default().to_owned();
        let node = |node: &Value| Node {
            name: text(node, "name"),
            identity: text(node, "identity"),
            vote_account: text(node, "vote_account"),
            is_agave: node["client"] == "agave",
            client: Client::patient(&text(node, "rpc"), Duration::from_secs(5)),
            log: self.dir.join(text(node, "log")),
        };
        Ok(facts["nodes"].as_array().context("cluster.json lists the nodes")?.iter().map(node).collect())
    }

    pub fn wait(&mut self, most: Duration, what: &str, done: impl Fn(&Self) -> bool) -> anyhow::Result<()> {
        let started = Instant::now();
        while !done(self) {
            self.alive()?;
            if started.elapsed() > most {
                bail!("{what} did not come within {} s; see {}", most.as_secs(), self.dir.display());
            }
            std::thread::sleep(Duration::from_millis(200));
        }
        Ok(())
    }

    /// Kills a node, starts it again, and waits until the others have seen it vote.
    pub fn bounce(&mut self, node: usize) -> anyhow::Result<()> {
        for verb in ["kill", "restart"] {
            let mut command = Command::new(&self.program);
            if !command.args(["localnet", verb, &node.to_string(), "--dir"]).arg(&self.dir).status()?.success() {
                bail!("`localnet {verb} {node}` failed");
            }
        }
        let before = self.nodes[0].client.slot("processed")?;
        self.wait(Duration::from_secs(300), "a vote after the restart", |cluster| {
            let accounts = cluster.nodes[0].client.call("getVoteAccounts", &json!([])).unwrap_or_default();
            let own = |account: &&Value| account["nodePubkey"] == *cluster.nodes[node].identity;
            let account = accounts["current"].as_array().and_then(|all| all.iter().find(own));
            account.is_some_and(|account| account["lastVote"].as_u64() > Some(before))
        })
    }

    /// The version that the last node, which is Agave's, reports.
    pub fn version(&self) -> anyhow::Result<String> {
        let answer = self.nodes.last().context("there are nodes")?.client.call("getVersion", &json!([]))?;
        Ok(answer["solana-core"].as_str().context("a version")?.to_owned())
    }

    /// Fails if the localnet has ended.
    pub fn alive(&mut self) -> anyhow::Result<()> {
        match self.process.try_wait()? {
            Some(status) => bail!("the localnet has ended ({status}); see {}", self.dir.join("localnet.log").display()),
            None => Ok(()),
        }
    }

    /// The lowest slot at a commitment; 0 if a node does not answer.
    pub fn lowest(&self, commitment: &str) -> u64 {
        self.nodes.iter().map(|node| node.client.slot(commitment).unwrap_or_default()).min().unwrap_or_default()
    }

    pub fn progress(&self) -> String {
        let slots = |node: &Node| {
            let at = |commitment| node.client.slot(commitment).map_or_else(|_| "-".to_owned(), |slot| slot.to_string());
            format!("{} {}/{}", node.name, at("processed"), at("finalized"))
        };
        let frozen: Vec<_> = self.nodes.iter().map(Node::hashes).collect();
        let slots: Vec<String> = self.nodes.iter().map(slots).collect();
        format!("{}  differ: {:?}", slots.join("  "), differing(&frozen))
    }

    /// Compares all that the nodes said, and stops them.
    pub fn stop(&mut self) -> anyhow::Result<Report> {
        let end = self.lowest("finalized");
        let client = &self.nodes[0].client;
        let mut rooted = Vec::new();
        // The nodes answer for as many slots at once as an epoch has.
        for first in (self.first_slot + 1..=end).step_by(EPOCH as usize) {
            let blocks = client.call("getBlocks", &json!([first, end.min(first + EPOCH - 1)]))?;
            rooted.extend(blocks.as_array().into_iter().flatten().filter_map(Value::as_u64));
        }
        let hashes: Vec<_> = self.nodes.iter().map(Node::hashes).collect();
        let dead = self.nodes.iter().map(Node::dead).sum();
        let down = Command::new(&self.program).args(["localnet", "down", "--dir"]).arg(&self.dir).status()?;
        if !down.success() {
            bail!("the localnet does not end");
        }
        self.process.wait()?;
        let nodes = self.nodes.iter().map(|node| (node.name.clone(), node.identity.clone(), node.is_agave)).collect();
        Ok(Report { end, rooted, leaders: self.nodes[0].leaders(), nodes, differing: differing(&hashes), hashes, dead })
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

impl Node {
    /// The bank hashes in its log, by slot.
    fn hashes(&self) -> BTreeMap<u64, String> {
        let log = fs::read(&self.log).unwrap_or_default();
        let between = |line: &str, slot: &str, hash: &str| {
            let after = line.split_once(slot)?.1;
            let number = after.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok()?;
            Some((number, after.split_once(hash)?.1.split_whitespace().next()?.to_owned()))
        };
        let read = |line: &str| match self.is_agave {
            true => between(line, "bank frozen: ", " hash: "),
            false if line.contains("block complete ") => between(line, " slot=", "bank_hash="),
            false => None,
        };
        String::from_utf8_lossy(&log).lines().filter_map(read).collect()
    }

    /// Who led each slot, or should have, as a Sundog node saw it.
    fn leaders(&self) -> BTreeMap<u64, String> {
        let log = fs::read_to_string(&self.log).unwrap_or_default();
        let read = |line: &str| {
            let told = line.split_once("slot started slot=").or_else(|| line.split_once("skipped slot="))?.1;
            let (slot, leader) = told.split_once(" leader=")?;
            Some((slot.parse().ok()?, leader.split_whitespace().next()?.to_owned()))
        };
        log.lines().filter_map(read).collect()
    }

    /// How many blocks it called dead.
    fn dead(&self) -> usize {
        let log = fs::read(&self.log).unwrap_or_default();
        let mark = if self.is_agave { "replay-stage-mark_dead_slot" } else { " dead slot=" };
        let is_dead = |line: &&str| line.contains(mark);
        String::from_utf8_lossy(&log).lines().filter(is_dead).count()
    }
}

/// The slots in which not all have the same hash.
fn differing(hashes: &[BTreeMap<u64, String>]) -> Vec<u64> {
    let Some((first, others)) = hashes.split_first() else { return Vec::new() };
    let differs = |(slot, hash): (&u64, &String)| {
        others.iter().any(|other| other.get(slot).is_some_and(|theirs| theirs != hash)).then_some(*slot)
    };
    first.iter().filter_map(differs).collect()
}

/// What came of a run.
pub struct Report {
    end: u64,
    rooted: Vec<u64>,
    leaders: BTreeMap<u64, String>,
    /// Name, identity, and whether it is Agave's.
    nodes: Vec<(String, String, bool)>,
    hashes: Vec<BTreeMap<u64, String>>,
    pub differing: Vec<u64>,
    dead: usize,
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let compared = self.rooted.iter().filter(|slot| self.hashes.iter().all(|hashes| hashes.contains_key(slot)));
        writeln!(
            f,
            "{} slots, {} epochs: {} blocks rooted, {} compared on all nodes, {} differ, {} dead",
            self.end,
            self.end / EPOCH,
            self.rooted.len(),
            compared.count(),
            self.differing.len(),
            self.dead
        )?;
        for (name, identity, is_agave) in &self.nodes {
            let of_run = self.leaders.range(1..=self.end).filter(|(_, leader)| *leader == identity);
            let led: Vec<u64> = of_run.map(|(slot, _)| *slot).collect();
            let made = led.iter().filter(|slot| self.rooted.binary_search(slot).is_ok()).count();
            let client = if *is_agave { "Agave" } else { "Sundog" };
            writeln!(f, "{name} ({client}): {made} blocks, {} slots skipped", led.len() - made)?;
        }
        Ok(())
    }
}

impl Report {
    /// The chain with Agave's hashes, from the ledger that the first node has left.
    pub fn run(&self, dir: &Path, version: &str) -> anyhow::Result<Run> {
        let agave = self.nodes.iter().position(|(.., is_agave)| *is_agave).context("no node was Agave's")?;
        let ledger = Ledger::new(Arc::new(FjallStore::open(&dir.join("node-0/ledger"))?) as Arc<dyn Store>);
        let mut blocks = Vec::new();
        for slot in &self.rooted {
            let block = ledger.block(Slot::new(*slot))?.with_context(|| format!("the ledger has no slot {slot}"))?;
            let hash = self.hashes[agave].get(slot).with_context(|| format!("Agave logged no hash of slot {slot}"))?;
            blocks.push(Block {
                slot: *slot,
                parent: block.meta.parent.get(),
                blockhash: block.meta.blockhash,
                transactions: block.transactions.into_iter().map(|executed| executed.transaction).collect(),
                bank_hash: hash.parse::<Hash>()?,
                markers: markers(&ledger, Slot::new(*slot))?,
            });
        }
        Ok(Run { reference: format!("Agave {version}"), genesis: fs::read(dir.join("genesis.bin"))?, blocks })
    }
}

/// The batches of a block that are Alpenglow markers, which begin like an empty list of entries.
fn markers(ledger: &Ledger, slot: Slot) -> anyhow::Result<Vec<Vec<u8>>> {
    let mut batches = vec![Vec::new()];
    let mut index = ShredIndex::new(0);
    while let Some(bytes) = ledger.data_shred(slot, index)? {
        let shred = Shred::raw(bytes).parse()?;
        batches.last_mut().context("a batch is open")?.extend(shred.data());
        batches.extend(shred.data_complete().then(Vec::new));
        index = index.next();
    }
    batches.retain(|batch| batch.len() > 8 && batch.starts_with(&[0; 8]));
    Ok(batches)
}
