//! `sundog localnet status`: the figures of every node.

mod changes;
pub(crate) mod diagnosis;
pub(crate) mod divergence;
mod health;
mod usage;

use self::{divergence::Hashes, health::NodeHealth, usage::Usage};
use crate::query::nodes::warn_of;
use clap::Args;
use serde::Serialize;
use solana_rpc_client_types::response::RpcContactInfo;
use std::{collections::BTreeMap, fmt::Display, time::Duration};
use sundog_client::{Client, catching_up::CatchingUp, scrape};
use sundog_console::{
    Layout,
    cluster::{
        Cluster,
        builds::NodeBuild,
        gateway::GatewayInfo,
        hosts::Host,
        overview::Overview,
        urls::{self, Urls},
    },
};
use sundog_faults::{Network, NodeFault};
use sundog_localnet::{
    directory::roster::Roster,
    staking,
    supervisor::{agave, clock_ahead, disk_guard},
};
use sundog_reports::{
    queries::{Numbering, Silence},
    telemetry::{Cause, Condition, Diagnosis},
};
use sundog_rpc::Commitment;
use sundog_terminal::{
    invocation::Invocation,
    progress::Spinner,
    say, say_json,
    screen::Screen,
    table::{Column, Table},
};
use sundog_types::RpcSlot;

/// How long a node may take to answer.
const PATIENCE: Duration = Duration::from_secs(10);
/// A host's clock is mentioned if it differs this much from the console's.
const CLOCK_OFFSET_SHOWN_MS: u64 = 250;

/// A node's figures.
#[derive(Serialize)]
struct NodeStatus {
    name: String,
    /// The client that it runs; absent for Sundog.
    #[serde(rename = "client", skip_serializing_if = "Option::is_none")]
    client_name: Option<String>,
    identity: String,
    stake: u64,
    pid: Option<u32>,
    /// Where it runs, if a console has found it.
    #[serde(skip_serializing_if = "Option::is_none")]
    host: Option<Host>,
    /// What its supervisor last started it from.
    #[serde(skip_serializing_if = "Option::is_none")]
    build: Option<NodeBuild>,
    /// Why it is not running, if it ended.
    ended: Option<String>,
    rpc: String,
    /// The response to `getHealth`, which compares the node with its cluster and so cannot tell a halt.
    health: NodeHealth,
    /// The diagnosis of the whole cluster. Each node repeats it, because the output is a list of nodes.
    cluster: Option<Diagnosis>,
    /// Where apps connect with `--conditions`. Each node repeats this too.
    #[serde(skip_serializing_if = "Option::is_none")]
    gateway: Option<GatewayInfo>,
    /// What kind of chain it runs. Each node repeats this too.
    chain: Option<Overview>,
    /// The free space of the localnet's disk, if it is low.
    low_disk_space_mib: Option<u64>,
    /// Whether the profile keeps it behind.
    #[serde(skip)]
    lags_on_purpose: bool,
    /// Whether its process is halted.
    paused: bool,
    /// Its group, counted from 0, while the network is partitioned.
    group: Option<usize>,
    /// Its faults, as the verbs that set them.
    faults: Vec<String>,
    /// Its progress, while it fetches blocks in bulk.
    catching_up: Option<CatchingUp>,
    /// The first slot in which it has another bank hash than most of the stake.
    parted_at: Option<u64>,
    #[serde(skip)]
    hashes: Hashes,
    #[serde(skip)]
    numbering: Numbering,
    /// The figures that a responsive node failed to give.
    #[serde(skip)]
    missing: Vec<Silence>,
    /// The longest time that its disk took within the last minute, if that was long.
    disk_slowest_ms: Option<u64>,
    processed: Option<RpcSlot>,
    confirmed: Option<RpcSlot>,
    finalized: Option<RpcSlot>,
    peers: Option<usize>,
    /// Resident memory, MiB.
    memory_mib: Option<f64>,
    /// Percentage of one core that it used during the measurement.
    cpu_percent: Option<f64>,
    /// Size of the ledger directory, MiB.
    disk_mib: f64,
    /// Growth of the ledger directory during the measurement, MiB a minute; 0 if old blocks were just deleted.
    disk_mib_per_minute: f64,
}

/// Arguments of `sundog localnet status`.
#[derive(Args)]
pub(crate) struct StatusArgs {
    /// Print JSON.
    #[arg(long)]
    json: bool,
    /// How long to sample CPU and disk usage.
    #[arg(long, value_name = "SECONDS", default_value_t = 3)]
    measure: u64,
}

/// The stake that the table does not show, because it runs on no node or is still warming up.
fn stake_notices(layout: &Layout, cluster: &Cluster) -> Vec<String> {
    let vacancies = Roster::read(layout, cluster.nodes.len()).map(|roster| roster.vacancies());
    [
        vacancies.unwrap_or_default(),
        staking::pending(layout, cluster).unwrap_or_default(),
    ]
    .concat()
}

/// Prints every node's figures.
pub(crate) fn run(layout: &Layout, called: &Invocation, args: &StatusArgs) -> anyhow::Result<()> {
    let cluster = Cluster::read(&layout.cluster())?;
    let spinner = Spinner::start("measuring the nodes");
    let time = Duration::from_secs(args.measure.clamp(1, 600));
    // The first diagnosis of a large cluster takes a while, so the localnet works on it during the measurement.
    let (before, mut diagnosis) = std::thread::scope(|scope| {
        let fetching = scope.spawn(|| diagnosis::fetch_after(layout, time));
        let before = Usage::of_all(layout, &cluster);
        std::thread::sleep(time);
        (before, fetching.join().expect("fetching does not panic"))
    });
    // Faults may have ended meanwhile.
    let has_same_nodes = |new: &Cluster| {
        new.nodes
            .iter()
            .map(|node| &node.identity)
            .eq(cluster.nodes.iter().map(|node| &node.identity))
    };
    let cluster = Cluster::read(&layout.cluster())
        .ok()
        .filter(has_same_nodes)
        .unwrap_or(cluster);
    let usages = before.into_iter().zip(Usage::of_all(layout, &cluster));
    // All are asked at once, since a silent one takes until its timeout.
    let mut nodes: Vec<NodeStatus> = std::thread::scope(|scope| {
        let cluster = &cluster;
        let ask = |(at, (before, after))| scope.spawn(move || NodeStatus::ask((layout, cluster), at, before, after));
        let asked: Vec<_> = usages.enumerate().map(ask).collect();
        asked
            .into_iter()
            .map(|node| node.join().expect("asking does not panic"))
            .collect()
    });
    compare(&mut nodes);

    let Cluster { gateway, console, .. } = &cluster;
    let features = sundog_console::nodes::features(&cluster);
    let chain = Some(changes::with_slot_time(cluster.chain.clone(), features.as_ref()));
    let low_disk_space_mib = disk_guard::low_space_mib(layout).filter(|_| console.is_none());
    let low_disk = low_disk_space_mib
        .map(|mib| format!("{mib} MiB free; free some, or the localnet stops before the disk is full"));
    if let Some((diagnosis, text)) = diagnosis.as_mut().zip(low_disk.clone()) {
        diagnosis.add(Cause::LowDiskSpace, text);
    }
    for (number, node) in nodes.iter_mut().enumerate() {
        node.cluster.clone_from(&diagnosis);
        node.gateway.clone_from(gateway);
        node.chain.clone_from(&chain);
        node.host = console.as_ref().and_then(|console| console.hosts.get(number).cloned());
        node.low_disk_space_mib = low_disk_space_mib;
        node.lags_on_purpose = cluster.lags_on_purpose(number);
        node.catching_up
            .take_if(|progress| node.lags_on_purpose && matches!(progress, CatchingUp::Fetches { .. }));
    }
    nodes.retain(|node| !node.host.as_ref().is_some_and(|host| host.has_left));
    drop(spinner);
    nodes.iter().for_each(|node| warn_of(&node.missing));

    if args.json {
        say_json(&nodes);
    } else {
        let notices = [
            stake_notices(layout, &cluster),
            changes::lines(&cluster, features.as_ref()),
        ]
        .concat();
        print(layout, called, &cluster, &nodes, Remarks { notices, low_disk });
    }
    Ok(())
}

/// What only the text has.
struct Remarks {
    notices: Vec<String>,
    low_disk: Option<String>,
}

/// Prints the table and what follows it. Each node has the same facts about the whole cluster.
fn print(layout: &Layout, called: &Invocation, cluster: &Cluster, nodes: &[NodeStatus], remarks: Remarks) {
    let Some(NodeStatus {
        cluster: diagnosis,
        gateway,
        chain,
        host,
        ..
    }) = nodes.first()
    else {
        return say("the cluster has no nodes");
    };
    say(called.reworded(&Screen::now().once(|room| page(nodes, &cluster.network, room.columns))));
    for (verb, end) in &cluster.timers {
        say(format_args!(
            "`{verb}` ends in {} s",
            end.saturating_sub(sundog_os::clock::unix_ms()).div_ceil(1_000)
        ));
    }
    remarks.notices.iter().for_each(|line| say(called.reworded(line)));
    let (rpc, dashboard) = (Urls::new(cluster).rpc, urls::dashboard(layout, cluster));
    say(called.reworded(&format!("RPC: {rpc}   dashboard: {dashboard}")));
    if let Some(gateway) = gateway {
        say(gateway.summary());
    }
    if let Some(protocol) = diagnosis.as_ref().and_then(|diagnosis| diagnosis.protocol) {
        say(format_args!("consensus: {protocol}"));
    }
    if host.is_some() {
        chain
            .iter()
            .flat_map(|chain| chain.lines_from(&cluster.genesis_hash))
            .for_each(say);
    } else {
        chain.iter().flat_map(Overview::lines).for_each(say);
        cluster.geography().into_iter().for_each(say);
        clock_ahead(cluster).into_iter().for_each(say);
    }
    if let Some(text) = remarks.low_disk.filter(|_| diagnosis.is_none()) {
        say(format_args!("{}: {text}", Cause::LowDiskSpace));
    }
    match diagnosis {
        Some(diagnosis) => say(called.reworded(&format!("{diagnosis:#}"))),
        None => say("the cluster's state is unknown: the localnet process returned no diagnosis"),
    }
}

/// Fills in the slots that relate a node to the others, as RPC numbers them.
fn compare(nodes: &mut [NodeStatus]) {
    let hashes: Vec<_> = nodes.iter().map(|node| (node.stake, &node.hashes)).collect();
    let parted = divergence::parted(&hashes);
    // A node that is stranded or has diverged may have missed a time travel.
    let newest = nodes.iter().max_by_key(|node| node.confirmed);
    let numbering = newest.map(|node| node.numbering.clone()).unwrap_or_default();

    for (node, slot) in nodes.iter_mut().zip(parted) {
        node.parted_at = slot.map(|slot| numbering.number(slot));
        if let Some(CatchingUp::Stranded { oldest_slot }) = &mut node.catching_up {
            *oldest_slot = numbering.number(*oldest_slot);
        }
    }
}

impl NodeStatus {
    /// Asks a node for its figures, unless it cannot answer.
    fn ask((layout, cluster): (&Layout, &Cluster), at: usize, before: Usage, after: Usage) -> Self {
        let node = &cluster.nodes[at];
        // A halted process accepts connections but never answers.
        let paused = cluster.network.paused.contains(&at);
        let client = Client::with_timeout(&node.rpc, PATIENCE);
        let health = match node.is_running() {
            _ if paused => NodeHealth::Paused,
            // Under WSL's mirrored networking, a connection to a closed port hangs instead of being refused.
            false => NodeHealth::Down,
            true => NodeHealth::ask(&client),
        };
        let client = if paused || health == NodeHealth::Down {
            None
        } else {
            Some(&client)
        };
        let numbering = client.and_then(|client| client.numbering().ok());
        let slot = |commitment| Some(numbering.as_ref()?.rpc_slot(client?.ledger_slot(commitment).ok()?));

        // Without these, a stranded or diverged node would look healthy.
        let mut missing = Vec::new();
        let mut miss = |what: &str, error: &dyn Display| {
            missing.push(Silence {
                name: format!("{}'s {what}", node.name),
                why: format!("cannot be read ({error})"),
            });
        };
        let own = client.filter(|_| node.client.is_none());
        let metrics = own.and_then(|own| own.get(&node.metrics).inspect_err(|error| miss("metrics", error)).ok());
        let hashes = own.and_then(|own| {
            divergence::hashes(own)
                .inspect_err(|error| miss("bank hashes", error))
                .ok()
        });

        let metrics = metrics.unwrap_or_default();
        let seconds = (after.at - before.at).as_secs_f64();
        Self {
            name: node.name.clone(),
            identity: node.identity.clone(),
            stake: node.stake,
            pid: node.pid,
            host: None,
            build: cluster.builds.get(at).cloned(),
            ended: node.ended.clone(),
            rpc: node.rpc.clone(),
            processed: slot(Commitment::Processed),
            confirmed: slot(Commitment::Confirmed),
            finalized: slot(Commitment::Finalized),
            peers: client
                .and_then(|client| client.cluster_nodes().ok())
                .map(|nodes| peers(&nodes)),
            health,
            cluster: None,
            gateway: None,
            chain: None,
            low_disk_space_mib: None,
            lags_on_purpose: false,
            paused,
            group: cluster.network.group_of(at),
            faults: cluster
                .network
                .faults
                .iter()
                .filter(|fault| fault.node == at)
                .map(NodeFault::to_string)
                .collect(),
            catching_up: CatchingUp::read(&metrics),
            parted_at: None,
            hashes: match node.client {
                None => hashes.unwrap_or_default(),
                Some(_) => agave::hashes(&layout.dir.join(&node.log)),
            },
            client_name: node.client.clone(),
            disk_slowest_ms: disk_slowest_ms(&metrics),
            memory_mib: after.memory.map(mib),
            cpu_percent: before
                .cpu_seconds
                .zip(after.cpu_seconds)
                .map(|(b, a)| (a - b).max(0.0) / seconds * 100.0),
            disk_mib: mib(after.disk.unwrap_or_default()),
            disk_mib_per_minute: mib(after
                .disk
                .zip(before.disk)
                .map_or(0, |(after, before)| after.saturating_sub(before)))
                / seconds
                * 60.0,
            numbering: numbering.unwrap_or_default(),
            missing,
        }
    }

    /// Its name in the table, with its host's if that is known.
    fn label(&self) -> String {
        match self
            .host
            .as_ref()
            .filter(|host| !host.name.is_empty() && host.name != self.name)
        {
            Some(host) => format!("{} ({})", self.name, host.name),
            None => self.name.clone(),
        }
    }

    /// Whether it runs in a halted cluster, where "ok" and "behind" would both mislead.
    fn is_halted(&self) -> bool {
        let has_halted = self
            .cluster
            .as_ref()
            .is_some_and(|cluster| cluster.state == Condition::Halted);
        has_halted && matches!(self.health, NodeHealth::Ok | NodeHealth::Behind(_))
    }

    fn is_behind_on_purpose(&self) -> bool {
        self.lags_on_purpose && matches!(self.health, NodeHealth::Behind(_))
    }

    /// Its health in one word; details go below the table.
    fn condition(&self) -> &str {
        match &self.catching_up {
            Some(CatchingUp::Fetches { .. }) => "catching up",
            Some(CatchingUp::Stranded { .. }) => "stranded",
            None if self.is_halted() => "halted",
            None if self.is_behind_on_purpose() => "ok",
            None => self.health.word(),
        }
    }

    /// The node's own words about its health, if they say more than the table.
    fn complaint(&self) -> Option<&str> {
        let is_explained = self.catching_up.is_some() || self.is_halted() || self.is_behind_on_purpose();
        self.health.complaint().filter(|_| !is_explained)
    }

    /// How to bring the node back, unless the diagnosis says so.
    fn restart_hint(&self) -> String {
        if self.host.is_some() {
            return "; its engine must start it".to_owned();
        }

        let number = self.name.trim_start_matches("node-");
        if self
            .cluster
            .as_ref()
            .zip(number.parse().ok())
            .is_some_and(|(diagnosis, node)| diagnosis.restarts(node))
        {
            return String::new();
        }
        format!("; `sundog localnet restart {number}` brings it back")
    }

    /// The details that one word cannot say.
    fn more(&self) -> Vec<String> {
        let name = &self.name;
        let condition = match &self.catching_up {
            Some(progress @ CatchingUp::Fetches { .. }) => Some(format!("{name} is catching up: {progress}")),
            Some(stranded @ CatchingUp::Stranded { .. }) => Some(format!("{name} cannot catch up: {stranded}")),
            None => None,
        };
        let parted = self.parted_at.map(|slot| {
            format!(
                "{name} has diverged from the other nodes since slot {slot}: a duplicate block, or a different \
                 execution result"
            )
        });
        let disk = self.disk_slowest_ms.map(|ms| {
            format!(
                "{name} has a slow disk: a write took {:.1} s in the last minute",
                ms as f64 / 1_000.0
            )
        });
        let offset_ms = self
            .host
            .as_ref()
            .map(|host| host.clock_offset_ms)
            .filter(|ms| ms.unsigned_abs() >= CLOCK_OFFSET_SHOWN_MS);
        let clock = offset_ms.map(|ms| {
            format!("{name} has a clock that is off by {ms:+} ms from the console's; timelines allow for that")
        });
        let foreign = self.host.as_ref().filter(|host| host.has_foreign_faults);
        let foreign =
            foreign.map(|_| format!("{name} has faults from another console; they expire once that has stopped"));
        let ended = self
            .ended
            .as_ref()
            .map(|why| format!("{name} is down: {why}{}", self.restart_hint()));
        [condition, parted, disk, ended, clock, foreign]
            .into_iter()
            .flatten()
            .collect()
    }
}

/// The longest time that the disk took within the last minute, by the node's metrics. `None` if it is fast enough.
fn disk_slowest_ms(metrics: &str) -> Option<u64> {
    let seconds: f64 = scrape::number(metrics, "disk_slowest_seconds")?;
    Some((seconds * 1_000.0).round() as u64).filter(|ms| *ms > 0)
}

/// How many other nodes take part in the chain. A node that only listens, as `sundog gossip` does, accepts no shreds.
fn peers(nodes: &[RpcContactInfo]) -> usize {
    nodes
        .iter()
        .filter(|node| node.tvu.or(node.tpu).or(node.tpu_quic).is_some())
        .count()
        .saturating_sub(1)
}

/// The columns of the table. Disk growth is 0 if old blocks were just deleted.
const HEAD: [Column; 11] = [
    Column::left("node", 0),
    Column::right("stake", 9),
    Column::left("health", 1),
    Column::right("processed", 2),
    Column::right("confirmed", 4),
    Column::right("finalized", 3),
    Column::right("peers", 5),
    Column::right("memory MiB", 6),
    Column::right("cpu %", 7),
    Column::right("disk MiB", 8),
    Column::right("MiB/min", 10),
];

fn page(nodes: &[NodeStatus], network: &Network, columns: usize) -> String {
    let cells = |node: &NodeStatus| {
        let number = |value: Option<u64>| value.map_or_else(|| "-".to_owned(), |v| v.to_string());
        let float = |value: Option<f64>| value.map_or_else(|| "-".to_owned(), |v| format!("{v:.1}"));
        [
            node.label(),
            node.stake.to_string(),
            node.condition().to_owned(),
            number(node.processed.map(RpcSlot::get)),
            number(node.confirmed.map(RpcSlot::get)),
            number(node.finalized.map(RpcSlot::get)),
            number(node.peers.map(|peers| peers as u64)),
            float(node.memory_mib),
            float(node.cpu_percent),
            float(Some(node.disk_mib)),
            float(Some(node.disk_mib_per_minute)),
        ]
    };
    let mut lines = Table::new(HEAD, nodes.iter().map(cells).collect()).lines(columns);
    lines.extend(nodes.iter().flat_map(NodeStatus::more));
    lines.extend(complaints(nodes));
    lines.extend(
        network
            .partitioned(nodes.len())
            .map(|groups| format!("partitioned: {groups}")),
    );
    lines.extend(network.links.iter().map(|link| format!("link {link}")));
    lines.extend(network.faults.iter().map(NodeFault::sentence));
    lines.join("\n")
}

/// A line for each complaint, with all nodes that have it.
fn complaints(nodes: &[NodeStatus]) -> Vec<String> {
    let mut names = BTreeMap::<&str, Vec<&str>>::new();
    for node in nodes {
        if let Some(complaint) = node.complaint() {
            names.entry(complaint).or_default().push(&node.name);
        }
    }
    names
        .iter()
        .map(|(complaint, names)| format!("{}: {complaint}", names.join(", ")))
        .collect()
}

fn mib(bytes: u64) -> f64 {
    bytes as f64 / f64::from(1 << 20)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn node(name: &str, health: &str) -> NodeStatus {
        NodeStatus {
            name: name.into(),
            client_name: None,
            identity: String::new(),
            stake: 1_000,
            pid: Some(7),
            host: None,
            build: None,
            ended: None,
            rpc: String::new(),
            health: match health {
                "ok" => NodeHealth::Ok,
                _ if health.contains("behind") => NodeHealth::Behind(health.into()),
                _ => NodeHealth::Unhealthy(health.into()),
            },
            cluster: None,
            gateway: None,
            chain: None,
            low_disk_space_mib: None,
            lags_on_purpose: false,
            paused: health == "paused",
            group: None,
            faults: Vec::new(),
            catching_up: None,
            numbering: Numbering::default(),
            missing: Vec::new(),
            parted_at: None,
            hashes: Hashes::new(),
            disk_slowest_ms: None,
            processed: Some(RpcSlot::new(54_321)),
            confirmed: Some(RpcSlot::new(54_320)),
            finalized: Some(RpcSlot::new(54_289)),
            peers: Some(2),
            memory_mib: Some(104.25),
            cpu_percent: Some(12.0),
            disk_mib: 33.0,
            disk_mib_per_minute: 0.0,
        }
    }

    fn four() -> Vec<NodeStatus> {
        let catching_up = Some(CatchingUp::Fetches {
            slots_to_go: 1_200,
            slots_per_second: Some(52.5),
            seconds_left: Some(22),
        });
        let stranded = Some(CatchingUp::Stranded { oldest_slot: 900 });
        let mut behind = node("node-3", "Node is behind by 42 slots");
        behind.processed = None;
        vec![
            NodeStatus {
                parted_at: Some(118),
                ..node("node-0", "ok")
            },
            NodeStatus {
                catching_up,
                ..node("node-1", "Node is unhealthy")
            },
            NodeStatus {
                catching_up: stranded,
                ..node("node-2", "Node is unhealthy")
            },
            behind,
        ]
    }

    #[test]
    fn a_word_stands_in_the_table_and_the_rest_below() {
        let expected = "\
node    stake  health       processed  confirmed  finalized  peers  memory MiB  cpu %  disk MiB  MiB/min
node-0   1000  ok               54321      54320      54289      2       104.2   12.0      33.0      0.0
node-1   1000  catching up      54321      54320      54289      2       104.2   12.0      33.0      0.0
node-2   1000  stranded         54321      54320      54289      2       104.2   12.0      33.0      0.0
node-3   1000  behind               -      54320      54289      2       104.2   12.0      33.0      0.0
node-0 has diverged from the other nodes since slot 118: a duplicate block, or a different execution result
node-1 is catching up: 1200 slots to go, 52.5 slots/s, 22 s left
node-2 cannot catch up: no peer has blocks before slot 900; see the node's log for how to recover
node-3: Node is behind by 42 slots
partitioned: 0,1 | 2,3";
        let network = Network {
            groups: vec![vec![0, 1]],
            ..Network::default()
        };
        let text = page(&four(), &network, usize::MAX);
        assert_eq!(text, expected, "\n{text}");
    }

    #[test]
    fn a_complaint_that_nodes_share_is_stated_once() {
        let nodes = [
            node("node-0", "no leader schedule"),
            node("node-1", "ok"),
            node("node-2", "no leader schedule"),
        ];
        assert_eq!(complaints(&nodes), ["node-0, node-2: no leader schedule"]);
    }

    #[test]
    fn a_narrow_terminal_shows_slots_and_peers() {
        let expected = "\
node    health       processed  confirmed  finalized  peers
node-0  ok               54321      54320      54289      2
";
        let text = page(&four(), &Network::default(), 59);
        assert!(text.starts_with(expected), "\n{text}");
        assert!(
            page(&four(), &Network::default(), 79)
                .lines()
                .take(5)
                .all(|line| line.len() <= 79)
        );
    }

    #[test]
    fn a_disk_that_answers_in_time_is_no_news() {
        let page = "sundog_disk_slowest_seconds 0.0\n";
        assert_eq!(disk_slowest_ms(page), None);
        assert_eq!(disk_slowest_ms(&page.replace("0.0", "10.2")), Some(10_200));
        assert_eq!(disk_slowest_ms("other 1\n"), None);
    }

    #[test]
    fn who_only_listens_is_no_peer() {
        let nodes = json!([
            {"pubkey": "me", "tvu": "127.0.0.1:1", "tpu": null, "tpuQuic": "127.0.0.1:2"},
            {"pubkey": "other", "tvu": null, "tpu": null, "tpuQuic": "127.0.0.1:3"},
            {"pubkey": "spy", "gossip": "127.0.0.1:4", "tvu": null, "tpu": null, "tpuQuic": null},
        ]);
        let nodes: Vec<_> = serde_json::from_value(nodes).unwrap();
        assert_eq!((peers(&nodes), peers(&[])), (1, 0));
    }

    #[test]
    fn a_node_that_missed_a_time_travel_is_described_with_the_slots_of_rpc() {
        let numbering = serde_json::from_value(json!({"first": 0, "jumps": [{"slot": 10, "offset": 5_000}]})).unwrap();
        let hashes = |hash: &str| Hashes::from([(20, hash.to_owned())]);
        let catching_up = Some(CatchingUp::Stranded { oldest_slot: 30 });
        let mut nodes = [
            NodeStatus {
                numbering,
                hashes: hashes("a"),
                ..node("node-0", "ok")
            },
            NodeStatus {
                catching_up,
                confirmed: Some(RpcSlot::new(9)),
                hashes: hashes("b"),
                ..node("node-1", "ok")
            },
        ];

        compare(&mut nodes);
        assert_eq!(nodes[1].parted_at, Some(5_020));
        assert_eq!(nodes[1].catching_up, Some(CatchingUp::Stranded { oldest_slot: 5_030 }));
    }
}
