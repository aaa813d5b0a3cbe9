//! Watches a running localnet: says when it is ready, and prints a line per slot.

use super::{clock_wait::ClockWait, lagging, launcher::STILL_STRANDED, terminal::Terminal};
use crate::directory::gateway;
use solana_signer::Signer as _;
use std::time::{Duration, Instant};
use sundog_client::Client;
use sundog_console::{
    Layout,
    cluster::{
        Cluster, ClusterNode,
        urls::{self, Urls},
    },
};
use sundog_rpc::Commitment;
use sundog_runtime::genesis::ChainSettings;
use sundog_storage::files;
use sundog_types::ConsensusKind;
use sundog_types::Slot;

/// How often to ask the nodes while the cluster starts and runs.
const ASK_EVERY: Duration = Duration::from_millis(200);
/// The same during the first seconds, until the cluster is ready: a test suite is waiting for that.
const ASK_EAGERLY_EVERY: Duration = Duration::from_millis(10);
const EAGER_FOR: Duration = Duration::from_secs(2);
/// How long a node may take to answer; meanwhile the other verbs have to wait.
const PATIENCE: Duration = Duration::from_secs(2);
/// Maximum number of slots printed at once, when many have passed.
const SLOTS_MAX: u64 = 50;

/// Follows a starting and running cluster, and prints a line per slot.
pub struct Watch {
    layout: Layout,
    started: Instant,
    /// The faucet's address.
    faucet: String,
    /// The slot at which the chain begins.
    first_slot: u64,
    protocol: ConsensusKind,
    reads_latest: bool,
    /// Whether every node must know the others' addresses before the cluster counts as ready.
    awaits_gossip: bool,
    /// `None` under Solana's drift rule, which may take hours to catch up.
    clock: Option<ClockWait>,
    asked: Option<Instant>,
    /// Whether a node has confirmed a block since the start.
    pub confirmed: bool,
    /// Whether every node was ready once.
    pub ready: bool,
    rooted: bool,
    printed: Printed,
    /// Where it calls a node.
    url_of: fn(&ClusterNode) -> String,
    clients: Vec<(String, Client)>,
}

impl Watch {
    /// A watch of the localnet in a directory.
    pub fn of(layout: &Layout, started: Instant) -> anyhow::Result<Self> {
        let faucet = files::read_keypair(&layout.faucet())?.pubkey().to_string();
        let genesis = files::read_genesis(&layout.genesis())?;
        let settings = ChainSettings::of(&genesis)?;
        let clock = settings
            .clock_catches_up
            .then(|| ClockWait::new(genesis.slot_duration()));
        Ok(Self {
            clock,
            protocol: genesis.consensus(),
            reads_latest: settings.reads_latest,
            ..Self::new(layout, started, faucet, genesis.first_slot)
        })
    }

    /// The same for the process that started the nodes.
    pub(super) fn for_supervisor(self) -> Self {
        Self {
            url_of: ClusterNode::supervisor_rpc,
            awaits_gossip: true,
            ..self
        }
    }

    /// A watch that has seen nothing yet.
    fn new(layout: &Layout, started: Instant, faucet: String, first_slot: u64) -> Self {
        let (clock, asked, clients, printed) = Default::default();
        Self {
            layout: layout.clone(),
            started,
            faucet,
            first_slot,
            protocol: ConsensusKind::Tower,
            reads_latest: false,
            awaits_gossip: false,
            clock,
            asked,
            confirmed: false,
            ready: false,
            rooted: false,
            printed,
            url_of: |node| node.rpc.clone(),
            clients,
        }
    }

    /// How long it waits between two looks.
    pub fn interval(&self) -> Duration {
        if self.ready || self.started.elapsed() > EAGER_FOR {
            ASK_EVERY
        } else {
            ASK_EAGERLY_EVERY
        }
    }

    /// Tells it that the cluster restarts from an older block, so that later slots come again.
    pub(crate) fn went_back(&mut self) {
        self.printed = Printed::default();
    }

    /// Asks the nodes that run, and says and returns whether all of them are ready.
    pub fn sees_ready(&mut self, cluster: &Cluster, terminal: &Terminal) -> bool {
        // A node that lags on purpose may never report itself healthy.
        let awaited =
            (0..cluster.nodes.len()).filter(|node| cluster.awake(*node).is_some() && !cluster.lags_on_purpose(*node));
        self.look(cluster, &awaited.collect::<Vec<_>>(), terminal);
        self.ready && !self.layout.starting().exists()
    }

    /// Asks the nodes that should answer, and prints what is new.
    pub fn look(&mut self, cluster: &Cluster, awaited: &[usize], terminal: &Terminal) {
        if self.asked.is_some_and(|asked| asked.elapsed() < self.interval()) || awaited.is_empty() {
            return;
        }
        self.asked = Some(Instant::now());
        let urls = Vec::from_iter(cluster.nodes.iter().map(self.url_of));
        if self.clients.iter().map(|(url, _)| url).ne(&urls) {
            self.clients = urls
                .iter()
                .map(|url| (url.clone(), Client::with_timeout(url, PATIENCE)))
                .collect();
        }
        // Until all were ready once, nodes that have ended count too.
        let runs = |node: &&usize| !self.ready || cluster.nodes[**node].pid.is_some();
        let is_late = !self.ready && self.started.elapsed() > lagging::READY_WAIT;
        let cannot_rejoin = |node: usize| !self.ready && self.layout.of_node(node, STILL_STRANDED).exists();
        let is_needed = |node: &&usize| !(cannot_rejoin(**node) || is_late && gateway::owns_node(&self.layout, **node));
        let clients: Vec<Client> = awaited
            .iter()
            .filter(runs)
            .filter(is_needed)
            .map(|node| self.clients[*node].1.clone())
            .collect();
        let seconds = self.started.elapsed().as_secs_f64();
        let began = |client: &Client, commitment| {
            client
                .ledger_slot(commitment)
                .is_ok_and(|slot| slot.get() > self.first_slot)
        };
        if !self.ready {
            self.confirmed |= clients.iter().any(|client| began(client, Commitment::Confirmed));
            self.ready = self.confirmed
                && !clients.is_empty()
                && clients.iter().all(|client| client.is_ready(&self.faucet))
                && !(self.awaits_gossip && lacks_addresses(cluster, &clients))
                && self.clock.as_mut().is_none_or(|clock| clock.is_over(&clients));
            if self.ready {
                self.print_banner(cluster, seconds, terminal);
            }
            return;
        }
        if !self.rooted && clients.iter().all(|client| began(client, Commitment::Finalized)) {
            self.rooted = true;
            terminal.say(format_args!("first root on every node after {seconds:.1} s"));
            terminal.settled();
        }
        if terminal.is_read() {
            self.print_slots(cluster, &clients, terminal);
        }
    }

    fn print_banner(&self, cluster: &Cluster, seconds: f64, terminal: &Terminal) {
        for node in &cluster.nodes {
            let (name, stake, identity, rpc) = (&node.name, node.stake, &node.identity, &node.rpc);
            // An app that copied a node's own URL would bypass the gateway.
            match (terminal.is_read(), &cluster.gateway) {
                (true, None) => terminal.say(format_args!("{name}  stake {stake:>5}  {identity}  rpc {rpc}")),
                (true, Some(_)) => terminal.say(format_args!("{name}  stake {stake:>5}  {identity}")),
                (false, None) => terminal.say(format_args!("{name}  rpc {rpc}")),
                (false, Some(_)) => {}
            }
        }
        if self.reads_latest {
            terminal.say("--reads latest: RPC serves confirmed state at `finalized`");
        }

        terminal.say(format_args!(
            "localnet ready after {seconds:.1} s, running {}",
            self.protocol
        ));
        // The live view shows these all the time.
        if terminal.is_read() {
            for line in Urls::new(cluster).lines(&urls::dashboard(&self.layout, cluster)) {
                terminal.say(line);
            }
        }
        for line in cluster.chain.lines().into_iter().chain(cluster.geography()) {
            terminal.say(line);
        }
        if let Some(gateway) = &cluster.gateway {
            terminal.say(gateway.summary());
        }
        if self.protocol.has_lockouts() {
            terminal.waits_for("waiting for the first root (32 votes deep)");
        }
    }

    fn print_slots(&mut self, cluster: &Cluster, clients: &[Client], terminal: &Terminal) {
        let first = clients
            .iter()
            .find_map(|client| Some((client, client.ledger_slot(Commitment::Processed).ok()?.get())));
        let Some((client, slot)) = first else { return };
        let Some(from) = self.printed.next(slot) else { return };
        let Ok(leaders) = client.slot_leaders(Slot::new(from), slot - from + 1) else {
            return;
        };
        let Ok(numbering) = client.numbering() else { return };
        let number = |level| client.ledger_slot(level).map(|slot| numbering.rpc_slot(slot));
        let [Ok(finalized), Ok(confirmed)] = [Commitment::Finalized, Commitment::Confirmed].map(number) else {
            return;
        };

        for (slot, leader) in (from..=slot).zip(leaders) {
            let slot = numbering.number(slot);
            let leader = cluster.nodes.iter().find(|node| node.identity == leader.to_string());
            let name = leader.map_or("?", |node| node.name.as_str());
            terminal.say(format_args!(
                "slot {slot:>6}  leader {name}  confirmed {confirmed:>6}  finalized {finalized:>6}"
            ));
        }
        self.printed = Printed(Some(slot));
    }
}

/// Whether any of these nodes cannot tell a TPU client where a running leader is. A fault may cause that on purpose.
fn lacks_addresses(cluster: &Cluster, clients: &[Client]) -> bool {
    let leaders = Vec::from_iter(cluster.nodes.iter().filter(|node| node.stake > 0 && node.pid.is_some()));
    let knows_all = |client: &Client| {
        let known = client.cluster_nodes().unwrap_or_default();
        leaders.iter().all(|leader| {
            known
                .iter()
                .any(|node| node.pubkey == leader.identity && node.tpu_quic.is_some())
        })
    };
    cluster.network.is_whole() && !clients.iter().all(knows_all)
}

/// The newest slot for which a line was printed.
#[derive(Default)]
struct Printed(Option<u64>);

impl Printed {
    /// The next slot to print a line for, if there is one up to `slot`.
    fn next(&self, slot: u64) -> Option<u64> {
        let next = self.0.map_or(slot, |printed| printed + 1);
        (next <= slot).then(|| next.max(slot.saturating_sub(SLOTS_MAX)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_slot_gets_one_line_and_few_of_many() {
        assert_eq!(Printed::default().next(7), Some(7));
        assert_eq!(
            [6, 7, 8, 9].map(|slot| Printed(Some(7)).next(slot)),
            [None, None, Some(8), Some(8)]
        );
        assert_eq!(Printed(Some(7)).next(1_000), Some(950));
    }

    #[test]
    fn after_the_cluster_went_back_the_same_slots_are_told_again() {
        let mut watch = Watch::new(&Layout::new("localnet".as_ref()), Instant::now(), String::new(), 0);
        watch.printed = Printed(Some(900));
        assert_eq!(watch.printed.next(120), None);
        watch.went_back();
        assert_eq!(watch.printed.next(120), Some(120));
    }
}
