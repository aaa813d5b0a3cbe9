//! `sundog gossip`: lists the nodes that gossip knows and their latest messages, or draws a localnet's push graph.

mod draw;
mod graph;
mod registry;
mod stakes;
mod svg;
mod table;
mod traffic;

use crate::query::{
    member::{self, dir_flag, directory},
    nodes::warn_of,
};
use anyhow::{Context as _, bail, ensure};
use clap::Args;
use registry::RegistryQuery;
use stakes::Stakes;
use std::{
    io::{self, Write as _},
    net::SocketAddr,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};
use sundog_console::{Layout, cluster::Cluster, control, nodes::Nodes};
use sundog_startup::bootstrap::spy::Spy;
use sundog_terminal::{json, say, screen::Screen};
use sundog_types::Pubkey;
use table::Seen;

/// How often to check whether it is time to end.
const CHECK_EVERY: Duration = Duration::from_millis(100);
/// How often the list is redrawn.
const DRAW_EVERY: Duration = Duration::from_secs(1);
/// How long the list must stay unchanged before it counts as complete: some rounds of pulls on loopback, and more of
/// them where each brings only a part.
const STABLE_LOCAL: Duration = Duration::from_secs(3);
const STABLE_PUBLIC: Duration = Duration::from_secs(12);
/// How long to wait for stakes once the list is complete.
const STAKES_PATIENCE: Duration = Duration::from_secs(3);
/// Lines around the rows of a live list.
const LIVE_FRAME: usize = 6;
/// Where a node of a cluster on this machine usually listens.
const USUAL_ENTRYPOINT: &str = "127.0.0.1:8000";

/// Arguments of `sundog gossip`.
#[derive(Args)]
#[command(after_help = "\
JSON for a list (--json; with --watch, one object per line every second):
  { \"entrypoints\": [\"IP:PORT\"], \"shred_version\": N, \"spy\": { \"identity\": BASE58, \"gossip\": \"IP:PORT\" },
    \"seconds\": N.N,
    \"nodes\": [ { \"identity\": BASE58, \"stake\": LAMPORTS | null, \"client\": NAME, \"version\": \"N.N.N\",
      \"shred_version\": N, \"addresses\": { \"gossip\", \"tvu\", \"tvu_quic\", \"tpu\", \"tpu_quic\",
      \"tpu_forwards\", \"tpu_forwards_quic\", \"tpu_vote\", \"tpu_vote_quic\", \"serve_repair\",
      \"serve_repair_quic\", \"rpc\", \"rpc_pubsub\": \"IP:PORT\" | null },
      \"outset_us\": N, \"last_seen_seconds\": N.N, \"votes_seen\": N, \"last_voted_slot\": N | null,
      \"spy\": true | false } ] }
The first entrypoint that is a Sundog node adds its peer registry, which gives each of its peers \"connected\": true | false
and, once it has voted, a \"latest_slot\":
  \"registry\": { \"identity\": BASE58, \"count\": N, \"connected_count\": N, \"max_peers\": N | null }
  If that node does not respond, \"error\" replaces the numbers.
On a localnet, each node also has a \"name\", and the list has the latest messages that the nodes received:
  \"traffic\": { \"totals\": { KIND: N }, \"messages\": [ { \"at\": UNIX_MS, \"kind\": KIND, \"from\", \"to\", \"text\" } ] }
  KIND is \"push\", \"pull_request\", \"pull_response\" or \"prune\".
JSON for a graph (--graph FILE.svg --json):
  { \"nodes\": [ { \"name\", \"identity\": BASE58, \"stake\": SOL | null, \"standing\": \"running\" | \"silent\" | \"guest\" } ],
    \"arrows\": [ { \"from\": IDENTITY, \"to\": IDENTITY, \"values\": N, \"buckets\": [N] } ], \"left_out\": N }
A number above 2^53 is also included as a string, such as \"stake_text\" next to \"stake\".

Examples:
  sundog gossip                                     (the running localnet)
  sundog gossip --watch                             (pushes, pulls and prunes as they happen)
  sundog gossip --entrypoint 10.0.0.5:8001 --timeout 60
  sundog gossip --num 3 --json
  sundog gossip --graph gossip.svg                  (the localnet's push graph)")]
pub(crate) struct GossipArgs {
    /// Gossip address of an entrypoint; pass several in case one is down. Default: the running nodes of the localnet in
    /// --dir, or else 127.0.0.1:8000.
    #[arg(long, value_name = "HOST:PORT", value_delimiter = ',', conflicts_with = "graph")]
    entrypoint: Vec<String>,
    /// The localnet's directory. Default: the nearest localnet, here or above.
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
    /// Exit after at most this many seconds. Default: 15, or 60 for a public entrypoint, or no limit with --watch.
    /// Without --watch, --num or --pubkey, the command exits as soon as no new nodes appear.
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(1..=1_000_000), conflicts_with = "graph")]
    timeout: Option<u64>,
    /// Exit once this many nodes are found; fail if they are not.
    #[arg(long, value_name = "N", conflicts_with = "graph")]
    num: Option<usize>,
    /// Exit once this node is found; fail if it is not.
    #[arg(long, value_name = "IDENTITY", conflicts_with = "graph")]
    pubkey: Option<String>,
    /// Keep running, and redraw the list every second.
    #[arg(long, conflicts_with = "graph")]
    watch: bool,
    /// Print JSON.
    #[arg(long)]
    json: bool,
    /// Draw the localnet's gossip push graph, as reported by its nodes.
    #[arg(long, value_name = "FILE.svg")]
    graph: Option<PathBuf>,
}

impl GossipArgs {
    fn localnet(&self) -> PathBuf {
        directory(self.dir.as_deref())
    }
}

/// Runs `sundog gossip`.
///
/// # Errors
/// One line with the cause and one with the remedy.
pub(crate) fn run(args: &GossipArgs) -> anyhow::Result<()> {
    if let Some(file) = &args.graph {
        return draw::run(file, &args.localnet(), args.json);
    }
    let wanted = args.pubkey.as_deref().map(identity).transpose()?;
    let entrypoints = entrypoints(args)?;
    // Relaying would carry votes across a partition.
    let spy = Spy::join(&entrypoints)?.without_relaying();
    let patience = match args.timeout {
        Some(seconds) => Some(Duration::from_secs(seconds)),
        None if args.watch => None,
        None if spy.is_public() => Some(Duration::from_secs(60)),
        None => Some(Duration::from_secs(15)),
    };
    let (stakes, registry) = Default::default();
    let mut search = Search {
        args,
        wanted,
        entrypoints,
        spy,
        patience,
        stakes,
        registry,
        started: Instant::now(),
    };
    search.run_to_end()?;
    let seen = search.seen();
    if !args.watch && !seen.nodes.is_empty() {
        print(&seen, args.json);
        warn_of(&seen.silent);
    }
    if let Some(warning) = search.spy.warning().filter(|_| !seen.nodes.is_empty()) {
        let _ = writeln!(io::stderr().lock(), "note: {warning}");
    }
    search.check_found(&seen)
}

fn identity(text: &str) -> anyhow::Result<Pubkey> {
    text.parse()
        .ok()
        .with_context(|| format!("{text} is not an identity; --pubkey takes 32 bytes in base58"))
}

/// The addresses to start from.
fn entrypoints(args: &GossipArgs) -> anyhow::Result<Vec<SocketAddr>> {
    entrypoints_in(args, &args.localnet())
}

fn entrypoints_in(args: &GossipArgs, dir: &Path) -> anyhow::Result<Vec<SocketAddr>> {
    let usual = || match Cluster::read(&Layout::new(dir).cluster()) {
        Ok(localnet) => members(&localnet, dir),
        Err(error) if member::is_meant(args.dir.as_deref(), &Layout::new(dir)) => Err(error),
        Err(_) => Ok(vec![USUAL_ENTRYPOINT.to_owned()]),
    };
    let named = if args.entrypoint.is_empty() {
        usual()?
    } else {
        args.entrypoint.clone()
    };
    let mut found = Vec::new();
    for addresses in crate::entrypoints::resolve(&named)? {
        // Only one address family, so that one socket reaches all.
        let mut fitting = addresses
            .into_iter()
            .filter(|a| found.first().is_none_or(|f: &SocketAddr| f.is_ipv4() == a.is_ipv4()));
        found.extend(fitting.next());
    }
    if found.is_empty() {
        bail!(
            "{} does not resolve to an address; pass a node's gossip address as IP:PORT",
            named.join(", ")
        );
    }
    Ok(found)
}

/// The gossip addresses of the nodes that can answer; if none is known to run, those of all.
fn members(localnet: &Cluster, dir: &Path) -> anyhow::Result<Vec<String>> {
    let running: Vec<_> = localnet
        .nodes
        .iter()
        .enumerate()
        .filter(|(_, node)| node.is_running())
        .collect();
    let awake = running.iter().filter(|(at, _)| !localnet.network.paused.contains(at));
    let awake: Vec<_> = awake.map(|(_, node)| node.gossip.clone()).collect();
    match running.first() {
        Some((at, _)) if awake.is_empty() => {
            bail!(
                "every running node is paused; resume node-{at} with `sundog localnet resume {at}{}`",
                dir_flag(dir)
            )
        }
        Some(_) => Ok(awake),
        None => Ok(localnet
            .nodes
            .iter()
            .map(|node| node.gossip.clone())
            .filter(|address| !address.is_empty())
            .collect()),
    }
}

/// A search for the nodes of a cluster.
struct Search<'a> {
    args: &'a GossipArgs,
    wanted: Option<Pubkey>,
    entrypoints: Vec<SocketAddr>,
    spy: Spy,
    patience: Option<Duration>,
    stakes: Stakes,
    registry: RegistryQuery,
    started: Instant,
}

impl Search<'_> {
    /// Listens until there is nothing more to wait for.
    fn run_to_end(&mut self) -> anyhow::Result<()> {
        let layout = Layout::new(&self.args.localnet());
        let is_localnet = self.args.entrypoint.is_empty() && layout.cluster().exists();

        let mut known: Vec<Pubkey> = Vec::new();
        let mut changed = Instant::now();
        let mut drawn: Option<Instant> = None;
        loop {
            self.spy.listen(CHECK_EVERY);
            // Another cluster may get the localnet's ports once it has ended.
            ensure!(!is_localnet || !control::has_ended(&layout), control::absent(&layout));

            let sightings = self.spy.sightings();
            self.stakes.update(&self.entrypoints, &sightings);
            if !sightings.iter().map(|s| &s.identity).eq(&known) {
                known = sightings.iter().map(|s| s.identity).collect();
                changed = Instant::now();
            }
            if self.args.watch && drawn.is_none_or(|at| at.elapsed() >= DRAW_EVERY) {
                drawn = Some(Instant::now());
                // The reader of the list may have gone, as `head` does.
                if draw(&self.seen(), self.args.json).is_err() {
                    return Ok(());
                }
            }
            if self.is_over(&known, changed.elapsed()) {
                return Ok(());
            }
        }
    }

    /// `quiet`: for how long no node has come or gone.
    fn is_over(&self, known: &[Pubkey], quiet: Duration) -> bool {
        if self.patience.is_some_and(|patience| self.started.elapsed() >= patience) {
            return true;
        }
        let aims = self.args.num.is_some() || self.wanted.is_some();
        if self.args.watch || known.is_empty() {
            return false;
        }
        let stable = if self.spy.is_public() {
            STABLE_PUBLIC
        } else {
            STABLE_LOCAL
        };
        let enough = if aims {
            self.missed(known).is_none()
        } else {
            quiet >= stable
        };
        let stakes = self.stakes.is_settled() || quiet >= stable + STAKES_PATIENCE;
        enough && stakes
    }

    /// What the user asked for and was not seen.
    fn missed(&self, known: &[Pubkey]) -> Option<String> {
        if let Some(wanted) = self.wanted.filter(|wanted| !known.contains(wanted)) {
            return Some(format!("{wanted} was not seen"));
        }
        let few = self.args.num.filter(|num| known.len() < *num)?;
        Some(format!("only {} of {few} nodes were seen", known.len()))
    }

    fn seen(&mut self) -> Seen {
        let mut seen = Seen::new(&self.spy, &self.entrypoints, &self.stakes, self.started.elapsed());
        if let Some(registry) = self.registry.ask(&self.entrypoints, &self.spy.sightings()) {
            seen.add_registry(registry);
        }
        if let Ok(cluster) = Cluster::read(&Layout::new(&self.args.localnet()).cluster())
            && let Ok(nodes) = Nodes::of(&cluster)
        {
            seen.add_localnet(&nodes);
        }
        seen
    }

    /// Checks whether what the user asked for was found.
    fn check_found(&self, seen: &Seen) -> anyhow::Result<()> {
        let asked: Vec<String> = self.entrypoints.iter().map(ToString::to_string).collect();
        let (asked, seconds) = (asked.join(", "), self.started.elapsed().as_secs());
        if seen.nodes.is_empty() {
            bail!(
                "no nodes were seen through {asked} within {seconds} s; {}",
                self.spy.silence()
            );
        }
        let known: Vec<Pubkey> = self.spy.sightings().iter().map(|sighting| sighting.identity).collect();
        match self.missed(&known) {
            Some(missed) => bail!("{missed} within {seconds} s; increase --timeout, or try another entrypoint"),
            None => Ok(()),
        }
    }
}

fn print(seen: &Seen, json: bool) {
    if json {
        sundog_terminal::say_json(seen);
    } else {
        say(Screen::now().once(|room| table::page(seen, usize::MAX, room.columns)));
    }
}

/// Draws a live list.
fn draw(seen: &Seen, as_json: bool) -> io::Result<()> {
    let mut out = io::stdout().lock();
    if as_json {
        return writeln!(out, "{}", json::line(seen));
    }
    let screen = Screen::now();
    let page = screen.fit(|room| table::page(seen, room.lines.saturating_sub(LIVE_FRAME).max(1), room.columns));
    screen.draw(&page, &mut out)
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser as _;

    #[derive(clap::Parser)]
    struct Line {
        #[command(flatten)]
        args: GossipArgs,
    }

    fn args(line: &[&str]) -> GossipArgs {
        Line::try_parse_from(["gossip"].iter().chain(line))
            .unwrap_or_else(|e| panic!("{e}"))
            .args
    }

    #[test]
    fn without_a_localnet_the_usual_address_is_asked() {
        let directory = tempfile::tempdir().expect("a directory");
        let found = entrypoints_in(&args(&[]), directory.path()).expect("an address");
        assert_eq!(found, [USUAL_ENTRYPOINT.parse().expect("an address")]);
        let dir = directory.path().to_str().expect("UTF-8");
        let error = entrypoints(&args(&["--dir", dir]))
            .expect_err("no localnet where one was named")
            .to_string();
        assert!(error.contains("no localnet is running"), "{error}");
    }

    #[test]
    fn with_a_localnet_every_node_that_can_answer_is_asked() {
        let directory = tempfile::tempdir().expect("a directory");
        let dir = directory.path().to_str().expect("UTF-8");
        let write = |cluster: &Cluster| {
            let text = serde_json::to_string(cluster).expect("it serialises");
            std::fs::write(directory.path().join("cluster.json"), text).expect("a file");
        };
        let found = || entrypoints(&args(&["--dir", dir])).map_err(|error| error.to_string());
        let at = |ports: &[u16]| {
            ports
                .iter()
                .map(|port| ([127, 0, 0, 1], *port).into())
                .collect::<Vec<SocketAddr>>()
        };
        // Of four nodes, one is paused and one does not run.
        let node = |at: u16| sundog_console::cluster::ClusterNode {
            name: format!("node-{at}"),
            pid: (at < 3).then_some(7),
            gossip: format!("127.0.0.1:{}", 8_000 + 10 * at),
            ..Default::default()
        };
        let mut cluster = Cluster {
            nodes: (0..4).map(node).collect(),
            ..Cluster::default()
        };
        cluster.network.paused = vec![2];
        write(&cluster);
        assert_eq!(found(), Ok(at(&[8_000, 8_010])));
        cluster.nodes[0].pid = None;
        write(&cluster);
        assert_eq!(found(), Ok(at(&[8_010])));
        cluster.network.paused = vec![1, 2];
        write(&cluster);
        let paused = found().expect_err("nobody can answer");
        assert!(
            paused.contains(&format!("`sundog localnet resume 1 --dir {dir}`")),
            "{paused}"
        );
        cluster.nodes.iter_mut().for_each(|node| node.pid = None);
        write(&cluster);
        assert_eq!(found(), Ok(at(&[8_000, 8_010, 8_020, 8_030])));
        let named = entrypoints(&args(&[
            "--dir",
            dir,
            "--entrypoint",
            "127.0.0.1:1",
            "--entrypoint",
            "127.0.0.1:2",
        ]));
        assert_eq!(named.expect("two").len(), 2, "what is named is taken in its place");
        let commas = entrypoints(&args(&["--entrypoint", "127.0.0.1:1,127.0.0.1:2"]));
        assert_eq!(commas.expect("two").len(), 2, "as for a validator");
    }

    #[test]
    fn what_is_no_address_or_identity_is_refused_with_what_would_be_one() {
        let error = entrypoints(&args(&["--entrypoint", "nowhere"])).expect_err("no port");
        assert!(format!("{error:#}").contains("HOST:PORT"), "{error:#}");
        let error = identity("abc").expect_err("too short").to_string();
        assert!(error.contains("--pubkey takes"), "{error}");
    }

    #[test]
    fn a_graph_needs_no_entrypoint_and_no_patience() {
        for line in [
            ["--entrypoint", "127.0.0.1:1"],
            ["--timeout", "3"],
            ["--num", "3"],
            ["--pubkey", "x"],
        ] {
            assert!(
                Line::try_parse_from(["gossip", "--graph", "x.svg"].iter().chain(&line)).is_err(),
                "{line:?}"
            );
        }
    }
}
