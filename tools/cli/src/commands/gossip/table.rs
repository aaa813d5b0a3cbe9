//! The nodes that a spy sees, as a page of text and as JSON.

use super::{registry::Registry, stakes::Stakes, traffic::Traffic};
use serde::Serialize;
use std::{cmp::Reverse, collections::BTreeMap, fmt::Write as _, net::SocketAddr, time::Duration};
use sundog_console::nodes::Nodes;
use sundog_reports::queries::{Silence, text::counted};
use sundog_startup::bootstrap::spy::{Sighting, Spy};
use sundog_terminal::table::{Column, Table};
use sundog_types::{
    LAMPORTS_PER_SOL, Sol,
    peer::{Addresses, CLIENT_ID, Version},
    quote::printable,
};

/// Shown where a value is not known.
const NOTHING: &str = "-";

/// Everything that one look at a cluster shows.
#[derive(Serialize)]
pub(crate) struct Seen {
    /// The addresses that the look started from.
    pub entrypoints: Vec<SocketAddr>,
    /// The cluster's shred version; 0 while it is not known.
    pub shred_version: u16,
    /// The spy itself.
    pub spy: Me,
    /// How long it has looked, in seconds.
    pub seconds: f64,
    /// The nodes, those with the most stake first, then by identity.
    pub nodes: Vec<Row>,
    /// The peer registry of an entrypoint, if one is a Sundog node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub registry: Option<Registry>,
    /// The latest messages, if the cluster is the localnet.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub traffic: Option<Traffic>,
    /// The nodes whose messages are missing from it.
    #[serde(skip)]
    pub silent: Vec<Silence>,
}

/// The spy that looks.
#[derive(Serialize)]
pub(crate) struct Me {
    /// The identity made for this look, base58.
    pub identity: String,
    /// The gossip address that it advertises.
    pub gossip: SocketAddr,
}

/// A node.
#[derive(Serialize)]
pub(crate) struct Row {
    /// Its identity, base58.
    pub identity: String,
    /// Its name in the localnet.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Its stake in lamports, if some node's JSON-RPC reports it.
    pub stake: Option<u64>,
    /// The name of its software.
    pub client: String,
    /// Its version.
    pub version: String,
    /// Its shred version.
    pub shred_version: u16,
    /// The addresses of its services.
    pub addresses: BTreeMap<&'static str, Option<SocketAddr>>,
    /// When it started, microseconds since the Unix epoch.
    pub outset_us: u64,
    /// How long ago something from it arrived, in seconds.
    pub last_seen_seconds: f64,
    /// How many of its votes were seen.
    pub votes_seen: u64,
    /// The newest slot it voted for.
    pub last_voted_slot: Option<u64>,
    /// The slot of its latest vote on chain, according to the entrypoint.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub latest_slot: Option<u64>,
    /// Whether the entrypoint is connected to it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub connected: Option<bool>,
    /// Whether it is a spy, which takes no part in the chain.
    pub spy: bool,
}

impl Seen {
    /// What the spy sees at this moment.
    pub(crate) fn new(spy: &Spy, entrypoints: &[SocketAddr], stakes: &Stakes, after: Duration) -> Self {
        let mut nodes: Vec<Row> = spy
            .sightings()
            .iter()
            .map(|s| Row::new(s, stakes.of(&s.identity)))
            .collect();
        sort(&mut nodes);
        Self {
            entrypoints: entrypoints.to_vec(),
            shred_version: spy.shred_version(),
            spy: Me {
                identity: spy.identity().to_string(),
                gossip: spy.address(),
            },
            seconds: tenths(after),
            nodes,
            registry: None,
            traffic: None,
            silent: Vec::new(),
        }
    }

    /// Adds what an entrypoint knows of its peers.
    pub(crate) fn add_registry(&mut self, registry: Registry) {
        for row in &mut self.nodes {
            if let Some(peer) = registry.peer(&row.identity) {
                row.latest_slot = peer.latest_slot;
                row.connected = Some(peer.connected);
            }
        }
        self.registry = Some(registry);
    }

    /// The localnet's name for a node, or else the start of its identity.
    fn name_of(&self, identity: &str) -> String {
        let name = self
            .nodes
            .iter()
            .find(|row| row.identity == identity)
            .and_then(|row| row.name.clone());
        name.unwrap_or_else(|| format!("{identity:.SHORT$}…"))
    }

    /// Adds the localnet's names and messages, unless the entrypoints led to another cluster.
    pub(crate) fn add_localnet(&mut self, localnet: &Nodes) {
        for row in &mut self.nodes {
            let member = localnet.members.iter().find(|member| member.identity == row.identity);
            row.name = member.map(|member| member.name.clone());
        }
        if self.nodes.iter().any(|row| row.name.is_some()) {
            self.traffic = Traffic::ask(localnet, &self.spy.identity).ok();
            self.silent = localnet.silent();
        }
    }
}

fn sort(nodes: &mut [Row]) {
    nodes.sort_by(|a, b| (Reverse(a.stake), &a.identity).cmp(&(Reverse(b.stake), &b.identity)));
}

fn tenths(time: Duration) -> f64 {
    (time.as_secs_f64() * 10.0).round() / 10.0
}

impl Row {
    fn new(sighting: &Sighting, stake: Option<u64>) -> Self {
        let [major, minor, patch] = sighting.version.number;
        Self {
            identity: sighting.identity.to_string(),
            name: None,
            stake,
            client: client(sighting.version),
            version: format!("{major}.{minor}.{patch}"),
            shred_version: sighting.shred_version,
            addresses: named(&sighting.addresses),
            outset_us: sighting.outset_us,
            last_seen_seconds: tenths(sighting.seen_ago),
            votes_seen: sighting.votes,
            last_voted_slot: sighting.last_vote,
            latest_slot: None,
            connected: None,
            spy: sighting.is_spy(),
        }
    }

    /// Its cells in the order of [`HEAD`]; with `short`, only the start of its identity.
    fn cells(&self, short: bool) -> [String; HEAD.len()] {
        let identity = match self.identity.get(..SHORT) {
            Some(start) if short => format!("{start}…"),
            _ => self.identity.clone(),
        };
        let identity = match &self.name {
            Some(name) => format!("{identity:<width$}  {name}", width = if short { SHORT } else { WHOLE }),
            None => identity,
        };
        let at = |service| self.addresses.get(service).copied().flatten();
        let gossip = at("gossip");
        let port = |services: &[&'static str]| {
            let address = services.iter().find_map(|service| at(service));
            address.map_or_else(|| NOTHING.to_owned(), |address| beside(address, gossip))
        };
        [
            format!("{identity}{}", if self.spy { " *" } else { "" }),
            self.stake.map_or_else(|| NOTHING.to_owned(), sol),
            format!("{} {}", self.client, self.version),
            gossip.map_or_else(|| NOTHING.to_owned(), |address| address.to_string()),
            port(&["rpc"]),
            port(&["tpu_quic", "tpu"]),
            port(&["tvu_quic", "tvu"]),
            self.shred_version.to_string(),
            format!("{:.0}s", self.last_seen_seconds),
            self.votes_seen.to_string(),
            // The spy may not have heard a vote yet, and Alpenglow's votes never pass through gossip.
            self.last_voted_slot
                .or(self.latest_slot)
                .map_or_else(|| NOTHING.to_owned(), |slot| slot.to_string()),
            self.connected
                .map_or(NOTHING, |connected| if connected { "yes" } else { "no" })
                .to_owned(),
        ]
    }
}

/// The name of a client: those that the protocol lists, and Sundog.
fn client(version: Version) -> String {
    match version.client {
        0 => "Solana Labs".to_owned(),
        1 => "Jito".to_owned(),
        2 => "Firedancer".to_owned(),
        3 => "Agave".to_owned(),
        ours if ours == CLIENT_ID => "Sundog".to_owned(),
        other => format!("client {other}"),
    }
}

fn named(addresses: &Addresses) -> BTreeMap<&'static str, Option<SocketAddr>> {
    BTreeMap::from([
        ("gossip", addresses.gossip),
        ("tvu", addresses.tvu),
        ("tvu_quic", addresses.tvu_quic),
        ("tpu", addresses.tpu),
        ("tpu_quic", addresses.tpu_quic),
        ("tpu_forwards", addresses.tpu_forwards),
        ("tpu_forwards_quic", addresses.tpu_forwards_quic),
        ("tpu_vote", addresses.tpu_vote),
        ("tpu_vote_quic", addresses.tpu_vote_quic),
        ("serve_repair", addresses.serve_repair),
        ("serve_repair_quic", addresses.serve_repair_quic),
        ("rpc", addresses.rpc),
        ("rpc_pubsub", addresses.rpc_pubsub),
    ])
}

/// An address shown next to the gossip address: only its port, if the IP address is the same.
fn beside(address: SocketAddr, gossip: Option<SocketAddr>) -> String {
    if gossip.is_some_and(|gossip| gossip.ip() == address.ip()) {
        address.port().to_string()
    } else {
        address.to_string()
    }
}

/// Lamports as SOL, rounded to three decimals.
fn sol(lamports: u64) -> String {
    const STEP: u64 = LAMPORTS_PER_SOL / 1_000;
    Sol::from_lamports(lamports.saturating_add(STEP / 2) / STEP * STEP).to_string()
}

/// The columns: `voted` is the newest slot that the node voted for.
const HEAD: [Column; 12] = [
    Column::left("identity", 0),
    Column::right("stake", 2),
    Column::left("version", 6),
    Column::left("gossip", 1),
    Column::right("rpc", 5),
    Column::right("tpu", 8),
    Column::right("tvu", 10),
    Column::right("shred version", 9),
    Column::right("seen", 4),
    Column::right("votes", 7),
    Column::right("voted", 3),
    Column::left("connected", 5),
];
/// Characters of an identity that are shown on short lines.
const SHORT: usize = 8;
/// Characters of the longest identity.
const WHOLE: usize = 44;
/// Minimum line length at which identities are shown in full.
const WHOLE_FROM: usize = 110;

/// The page. `rows`: the lines for nodes and messages; `columns`: characters in a line.
pub(crate) fn page(seen: &Seen, rows: usize, columns: usize) -> String {
    let stake: u64 = seen
        .nodes
        .iter()
        .filter_map(|row| row.stake)
        .fold(0, u64::saturating_add);
    let stake = if stake > 0 {
        format!(", {} SOL", sol(stake))
    } else {
        String::new()
    };
    let entrypoints = match &seen.entrypoints[..] {
        [only] => only.to_string(),
        all => format!("{} entrypoints", all.len()),
    };
    let mut text = format!(
        "{}{stake}, shred version {}; found in {:.1} s from {entrypoints}\n\n",
        counted(seen.nodes.len(), "node"),
        seen.shred_version,
        seen.seconds,
    );
    let cells = seen
        .nodes
        .iter()
        .take(rows)
        .map(|row| row.cells(columns < WHOLE_FROM))
        .collect();
    for line in Table::new(HEAD, cells).lines(columns) {
        let _ = writeln!(text, "{line}");
    }
    if seen.nodes.len() > rows {
        let _ = writeln!(text, "and {} more", seen.nodes.len() - rows);
    }
    if seen.nodes.iter().any(|row| row.spy) {
        text.push_str("* not participating in the chain: a spy, or a node that is starting\n");
    }
    if let Some(registry) = &seen.registry {
        let _ = writeln!(
            text,
            "{}",
            printable(&registry.summary(&seen.name_of(&registry.identity)))
        );
    }
    if let Some(traffic) = &seen.traffic {
        text.push_str(&traffic.page(rows.saturating_sub(seen.nodes.len())));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn row(number: u8, stake: Option<u64>, addresses: Addresses) -> Row {
        let sighting = Sighting {
            identity: sundog_types::Pubkey::new_from_array([number; 32]),
            addresses,
            version: Version {
                client: if number == 1 { 3 } else { CLIENT_ID },
                ..sundog_node::version(sundog_runtime::Rules::V3_1)
            },
            shred_version: 7_351,
            outset_us: 9,
            seen_ago: Duration::from_millis(1_240),
            votes: 12,
            last_vote: Some(1_000 + u64::from(number)),
        };
        Row::new(&sighting, stake)
    }

    fn full(port: u16) -> Addresses {
        let at = |port| Some(SocketAddr::from(([127, 0, 0, 1], port)));
        Addresses {
            gossip: at(port),
            rpc: at(port + 1),
            tpu_quic: at(port + 2),
            tvu: Some(SocketAddr::from(([10, 0, 0, 9], 4))),
            ..Addresses::default()
        }
    }

    fn seen(mut nodes: Vec<Row>) -> Seen {
        sort(&mut nodes);
        let me = Me {
            identity: "me".into(),
            gossip: SocketAddr::from(([127, 0, 0, 1], 9)),
        };
        let entrypoints = vec![SocketAddr::from(([127, 0, 0, 1], 8_000))];
        Seen {
            entrypoints,
            shred_version: 7_351,
            spy: me,
            seconds: 4.2,
            nodes,
            registry: None,
            traffic: None,
            silent: Vec::new(),
        }
    }

    fn three() -> Seen {
        let spy = Addresses {
            gossip: full(9).gossip,
            ..Addresses::default()
        };
        let mut spy = row(3, Some(0), spy);
        (spy.votes_seen, spy.last_voted_slot) = (0, None);
        seen(vec![
            spy,
            row(1, Some(600_500_000_000), full(8_010)),
            row(2, Some(1_000_000_000_000), full(8_000)),
        ])
    }

    #[test]
    fn the_page_has_a_line_for_each_node_by_stake_and_marks_spies() {
        let expected = "\
3 nodes, 1600.5 SOL, shred version 7351; found in 4.2 s from 127.0.0.1:8000

identity                                       stake  version        gossip           rpc   tpu         tvu  shred version  seen  votes  voted  connected
8qbHbw2BbbTHBW1sbeqakYXVKRQM8Ne7pLK7m6CVfeR     1000  Sundog 3.1.12  127.0.0.1:8000  8001  8002  10.0.0.9:4           7351    1s     12   1002  -
4vJ9JU1bJJE96FWSJKvHsmmFADCg4gpZQff4P3bkLKi    600.5  Agave 3.1.12   127.0.0.1:8010  8011  8012  10.0.0.9:4           7351    1s     12   1001  -
CktRuQ2mttgRGkXJtyksdKHjUdc2C4TgDzyB98oEzy8 *      0  Sundog 3.1.12  127.0.0.1:9        -     -           -           7351    1s      0      -  -
* not participating in the chain: a spy, or a node that is starting
";
        let found = page(&three(), usize::MAX, usize::MAX);
        assert_eq!(found, expected, "{found}");
    }

    #[test]
    fn a_narrow_page_keeps_who_is_there_and_where() {
        for columns in [59, 79, 109] {
            let text = page(&three(), usize::MAX, columns);
            assert!(
                text.lines().skip(2).take(4).all(|line| line.chars().count() <= columns),
                "{text}"
            );
        }
        let expected = "\
identity     stake  gossip           rpc  seen  voted
8qbHbw2B…     1000  127.0.0.1:8000  8001    1s   1002
4vJ9JU1b…    600.5  127.0.0.1:8010  8011    1s   1001
CktRuQ2m… *      0  127.0.0.1:9        -    1s      -
";
        let text = page(&three(), usize::MAX, 59);
        assert!(text.contains(expected), "\n{text}");
    }

    #[test]
    fn nodes_without_known_stake_come_last_and_are_shown_so() {
        let seen = seen(vec![
            row(1, None, full(1)),
            row(2, None, full(1)),
            row(3, Some(0), full(1)),
        ]);
        let text = page(&seen, 2, usize::MAX);
        assert!(text.starts_with("3 nodes, shred version"), "{text}");
        assert!(text.contains("and 1 more"), "{text}");
        let order: Vec<_> = seen
            .nodes
            .iter()
            .map(|row| (row.stake, row.identity.get(..1)))
            .collect();
        assert_eq!(order, [(Some(0), Some("C")), (None, Some("4")), (None, Some("8"))]);
    }

    #[test]
    fn the_json_has_the_shape_that_help_documents() {
        let json = serde_json::to_value(three()).expect("facts serialise");
        let keys = |value: &serde_json::Value| {
            value
                .as_object()
                .map(|o| o.keys().cloned().collect::<Vec<_>>().join(" "))
                .unwrap_or_default()
        };
        assert_eq!(keys(&json), "entrypoints nodes seconds shred_version spy");
        assert_eq!(keys(&json["spy"]), "gossip identity");
        assert_eq!(
            keys(&json["nodes"][0]),
            "addresses client identity last_seen_seconds last_voted_slot outset_us shred_version spy stake version \
             votes_seen"
        );
        assert_eq!(
            keys(&json["nodes"][0]["addresses"]),
            "gossip rpc rpc_pubsub serve_repair serve_repair_quic tpu tpu_forwards tpu_forwards_quic tpu_quic tpu_vote \
             tpu_vote_quic tvu tvu_quic"
        );
        assert_eq!(json["nodes"][2]["spy"], true);
        assert_eq!(json["nodes"][2]["addresses"]["rpc"], serde_json::Value::Null);
        assert_eq!(json["nodes"][0]["stake"], 1_000_000_000_000_u64);
        assert_eq!(json["nodes"][0]["last_seen_seconds"], 1.2);
    }

    #[test]
    fn an_entrypoint_adds_its_connections_or_the_reason_why_they_are_unknown() {
        let with = |reply| {
            let mut seen = three();
            seen.add_registry(Registry::new(&[2; 32].into(), reply));
            (
                page(&seen, usize::MAX, usize::MAX),
                serde_json::to_value(seen).expect("facts serialize"),
            )
        };
        let peer = json!({"identity": three().nodes[1].identity, "stake": "1", "version": "", "shredVersion": 1, "connected": true});
        let list = json!({"count": 1, "connectedCount": 1, "maxPeers": 2, "peers": [peer]});

        let (text, json) = with(Ok(serde_json::from_value(list).expect("a list")));
        assert!(text.contains("1001  yes\n"), "{text}");
        assert!(
            text.ends_with("The entrypoint 8qbHbw2B… knows 1 peer, and is connected to 1 (max-peers 2)\n"),
            "{text}"
        );
        assert_eq!(
            (&json["registry"]["max_peers"], &json["nodes"][1]["connected"]),
            (&json!(2), &json!(true))
        );

        let (text, json) = with(Err("is paused".to_owned()));
        assert!(
            text.ends_with("Connections are unknown, because the entrypoint 8qbHbw2B… is paused\n"),
            "{text}"
        );
        assert_eq!(
            (&json["registry"]["error"], json["registry"].get("count")),
            (&json!("is paused"), None)
        );
    }

    #[test]
    fn stakes_are_shown_in_sol() {
        assert_eq!([0, 1, 1_500_000_000, 20_000_000_000].map(sol), ["0", "0", "1.5", "20"]);
    }
}
