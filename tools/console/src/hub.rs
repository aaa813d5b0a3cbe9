//! Gathers the notes of all nodes of a cluster, and serves the page that shows them and gives orders.

use crate::{
    Layout,
    airdrop_button::Airdrop,
    clock_shift,
    cluster::{Cluster, urls::Urls},
    control::{self, Request},
    link_button,
    nodes::Nodes,
    relay::Relay,
    saturation::SaturationWatch,
    transfer_button::Transfer,
};
use anyhow::Context as _;
use serde::Deserialize as _;
use serde_json::Value;
use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    thread,
    time::{Duration, Instant},
};
use sundog_client::dashboard::{Outcome, Remote, Source, Stock};
use sundog_faults::LinkOrder;
use sundog_os::{
    clock::unix_ms,
    usage::{Gauge, load_average},
};
use sundog_reports::{
    queries::{
        Answer, Facts as _, NodeId, Numbering, Question, Silence, Source as _, Unanswered, pages::Abilities,
        subject::Subject,
    },
    telemetry::{About, Batch, Cause, Hold, Journal, Member, Note, NoteKind, OverloadWatch, State},
};
use sundog_server::dashboard::{Control, Lookup, Site};
use sundog_terminal::invocation::Invocation;
use sundog_types::{Pubkey, lock};

/// Notes that are kept: ten minutes of three nodes, in 5 MB.
const NOTES_MAX: usize = 32_768;
/// How often nodes are asked while somebody watches.
const WATCHED_EVERY: Duration = Duration::from_millis(200);
/// How often they are asked otherwise, and how long after a reader's last question that begins.
const UNWATCHED_EVERY: Duration = Duration::from_secs(3);
/// How often the load average is read. The kernel updates it no faster.
const LOAD_EVERY: Duration = Duration::from_secs(5);

/// The notes of a cluster.
pub struct Hub {
    layout: Layout,
    called: Invocation,
    token: String,
    gathered: Mutex<Gathered>,
    relay: Relay,
}

struct Gathered {
    journal: Journal,
    cluster: Cluster,
    /// Whether the nodes accept injected faults.
    has_faults: bool,
    /// The validators that a failover has left without a node.
    vacant: Vec<(usize, Pubkey)>,
    /// For each node, its confirmed slot and how it numbers slots.
    numberings: BTreeMap<usize, (u64, Numbering)>,
    /// When a reader last asked.
    read: Option<Instant>,
    /// Only for a localnet whose slots have a fixed length.
    saturation: Option<SaturationWatch>,
}

impl Gathered {
    fn new(began: u64, engine_owns_processes: bool, has_faults: bool) -> Self {
        let title = kind(engine_owns_processes).to_owned();
        let about = About {
            title,
            began,
            members: Vec::new(),
            acts: true,
            engine_owns_processes,
        };
        Self {
            journal: Journal::new(about, NOTES_MAX),
            cluster: Cluster::default(),
            has_faults,
            vacant: Vec::new(),
            numberings: BTreeMap::new(),
            read: None,
            saturation: None,
        }
    }

    /// Adds what the node at this place has noted.
    fn merge(&mut self, place: usize, notes: Vec<Note>) {
        let is_first = (0..place).all(|other| self.cluster.awake(other).is_none());
        let vacant = if is_first { &self.vacant[..] } else { &[] };
        let lags_on_purpose = self.cluster.lags_on_purpose(place);
        for mut note in notes {
            // A console finds nodes that have long been running, and its timeline has no place for their earlier events.
            let About {
                began,
                engine_owns_processes,
                ..
            } = self.journal.about;
            if engine_owns_processes && note.at < began && matches!(note.what, NoteKind::Event(_)) {
                continue;
            }
            self.saturation
                .iter_mut()
                .for_each(|watch| watch.note(place, is_first, &note));
            if let NoteKind::State(state) = &mut note.what {
                amend_holds(state, self.cluster.nodes[place].stake, vacant);
                if is_first && let Some(saturation) = self.saturation.as_ref().and_then(SaturationWatch::saturation) {
                    saturation.amend(state);
                }
                if lags_on_purpose {
                    excuse_lag(state);
                }
            }
            self.journal.merge(note);
        }
    }
}

/// The first word of the page's title.
const fn kind(engine_owns_processes: bool) -> &'static str {
    if engine_owns_processes { "cluster" } else { "localnet" }
}

/// Adds what only the supervisor knows about stake to a node's report.
fn amend_holds(state: &mut State, stake: u64, vacant: &[(usize, Pubkey)]) {
    // An added validator has nothing to vote with until its stake is active.
    state.holds.retain(|hold| stake > 0 || hold.cause != Cause::VoteAccount);
    for (_, identity) in vacant {
        state.holds.push(Hold::new(
            Cause::StakeOffline,
            format!("gets no votes from {identity}, which runs on no node"),
        ));
    }
}

/// Removes the symptoms of an intended lag from a node's state, so that the diagnosis sees only real problems.
fn excuse_lag(state: &mut State) {
    state
        .trouble
        .take_if(|trouble| matches!(trouble.as_str(), "behind" | "catching up"));
    if state.holds.iter().all(|hold| hold.cause == Cause::Behind) {
        state.holds.clear();
    }
}

impl Hub {
    fn new(token: String, layout: &Layout, called: &Invocation, gathered: Gathered) -> Arc<Self> {
        let (layout, called) = (layout.clone(), called.clone());
        Arc::new(Self {
            layout,
            called,
            token,
            gathered: Mutex::new(gathered),
            relay: Relay::default(),
        })
    }

    /// A hub for nodes on other hosts. It gathers notes until the process ends.
    pub(crate) fn for_console(token: String, layout: &Layout, called: &Invocation) -> Arc<Self> {
        Self::new(token, layout, called, Gathered::new(unix_ms(), true, false))
    }

    /// A hub for nodes on this machine, whose load it notes too.
    pub fn for_localnet(
        token: String,
        layout: &Layout,
        called: &Invocation,
        has_faults: bool,
    ) -> std::io::Result<Arc<Self>> {
        let hub = Self::new(token, layout, called, Gathered::new(unix_ms(), false, has_faults));
        let watcher = Arc::clone(&hub);
        thread::Builder::new()
            .name("load".into())
            .spawn(move || watcher.watch_load())?;
        Ok(hub)
    }

    fn watch_load(&self) {
        let mut watch = OverloadWatch::default();
        while let Some((load, cpus)) = load_average() {
            if let Some(what) = watch.update(unix_ms(), load, cpus) {
                let note = Note {
                    at: unix_ms(),
                    node: NodeId::ALL,
                    what,
                };
                lock(&self.gathered).journal.push(note);
            }
            thread::sleep(LOAD_EVERY);
        }
    }

    /// Begins to check whether the nodes, which are on this machine, keep this slot time.
    pub fn watch_saturation(&self, slot_ms: u64) {
        let cpus = thread::available_parallelism().map_or(1, usize::from);
        lock(&self.gathered).saturation = Some(SaturationWatch::new(slot_ms, cpus));
    }

    /// The warning for a localnet that cannot keep its slot time even without transactions.
    pub fn saturation_warning(&self) -> Option<String> {
        let saturation = lock(&self.gathered).saturation.as_ref()?.saturation()?;
        saturation.is_idle().then(|| format!("warning: {saturation}"))
    }

    /// Adds an event.
    pub fn event(&self, words: String) {
        lock(&self.gathered).journal.event(unix_ms(), words);
    }

    /// Forgets all nodes and notes, because the nodes have other numbers now. Readers notice that the journal is new.
    pub(crate) fn start_over(&self) {
        let gathered = &mut *lock(&self.gathered);
        let About {
            began,
            engine_owns_processes,
            ..
        } = gathered.journal.about;
        *gathered = Gathered::new(unix_ms().max(began + 1), engine_owns_processes, gathered.has_faults);
    }

    /// Takes the cluster as it is now. Each node is followed by a thread of its own, so a silent one holds up no other.
    ///
    /// If the cluster has changed, `find_vacant` lists the validators that a failover has left without a node.
    pub fn show(
        self: &Arc<Self>,
        cluster: &Cluster,
        find_vacant: impl FnOnce() -> Vec<(usize, Pubkey)>,
    ) -> anyhow::Result<()> {
        let Gathered {
            journal,
            cluster: known,
            vacant,
            has_faults,
            saturation,
            ..
        } = &mut *lock(&self.gathered);
        if known == cluster {
            return Ok(());
        }

        if let Some(console) = &cluster.console {
            *has_faults = console.hosts.iter().any(|host| host.refuses_faults.is_none());
            let earlier = known.console.iter().flat_map(|console| &console.hosts);
            for (place, (before, host)) in earlier.zip(&console.hosts).enumerate() {
                if before
                    .started_unix_ms
                    .zip(host.started_unix_ms)
                    .is_some_and(|(old, new)| old != new)
                {
                    journal.event(unix_ms(), format!("node-{place} was restarted"));
                }
            }
        }

        for (place, node) in cluster.nodes.iter().enumerate().skip(known.nodes.len()) {
            journal
                .about
                .members
                .push(Member::new(&node.identity.parse()?, node.stake).numbered(place));
            let (hub, began) = (Arc::clone(self), journal.about.began);
            thread::Builder::new()
                .name("notes".into())
                .spawn(move || hub.follow(place, began))?;
        }
        for (place, (before, node)) in known.nodes.iter().zip(&cluster.nodes).enumerate() {
            journal.about.members[place] = Member::new(&node.identity.parse()?, node.stake).numbered(place);
            if before.identity != node.identity {
                journal.event(unix_ms(), format!("{} took the identity {}", node.name, node.identity));
            }
            if before.pid.zip(node.pid).is_some_and(|(old, new)| old != new) {
                journal.event(unix_ms(), format!("{} was restarted", node.name));
            }
        }
        *vacant = find_vacant();
        journal.about.title = format!(
            "{} at {}",
            kind(journal.about.engine_owns_processes),
            Urls::new(cluster).rpc
        );
        let down = (0..cluster.nodes.len())
            .filter(|node| !cluster.nodes[*node].is_running() && !cluster.has_left(*node))
            .collect();
        let mut network = cluster.network.shown(cluster.nodes.len(), down);
        network.locations = sundog_faults::Region::shown(&cluster.regions());
        journal.set_network(unix_ms(), network);
        saturation
            .iter_mut()
            .for_each(|watch| watch.retain(|node| cluster.awake(node).is_some()));
        known.clone_from(cluster);
        Ok(())
    }

    fn carry_out(&self, order: &[u8]) -> anyhow::Result<String> {
        let invalid = |error| anyhow::anyhow!("invalid command: {error}");
        let order: Value = serde_json::from_slice(order).map_err(invalid)?;
        let cluster = lock(&self.gathered).cluster.clone();
        match order["verb"].as_str() {
            Some("airdrop") => return Airdrop::deserialize(order).map_err(invalid)?.run(&cluster),
            Some("transfer") => {
                return Transfer::deserialize(order)
                    .map_err(invalid)?
                    .run(&self.layout, &cluster);
            }
            Some("impair") => {
                let added = LinkOrder::deserialize(order).map_err(invalid)?;
                let mut answers = Vec::new();
                for order in link_button::orders(&added, &cluster.network, cluster.nodes.len()) {
                    answers.push(control::ask(&self.layout, &Request::Link(order))?);
                }
                return answers
                    .pop()
                    .context("there is no such link; choose two different nodes");
            }
            _ => {}
        }

        // A setup names a program to run, and the dashboard may be open to other machines.
        let request: Request = serde_json::from_value(order).map_err(invalid)?;
        anyhow::ensure!(
            !request.changes_setup(),
            "invalid command: the dashboard cannot change a node's build or settings"
        );
        control::ask(&self.layout, &request)
    }

    /// Follows a node for as long as the journal is the one that `began` then.
    fn follow(&self, place: usize, began: u64) {
        let (mut source, mut gauge, mut asked) = (None, Gauge::default(), Instant::now());
        let mut last = None;
        let mut urls = String::new();
        loop {
            // All threads ask at the same moments, so that no node seems to lag.
            let every = WATCHED_EVERY.as_millis() as u64;
            thread::sleep(Duration::from_millis(every - unix_ms() % every));
            let gathered = lock(&self.gathered);
            if gathered.journal.about.began != began {
                return;
            }
            let is_due =
                gathered.read.is_some_and(|at| at.elapsed() < UNWATCHED_EVERY) || asked.elapsed() >= UNWATCHED_EVERY;
            let Some(node) = gathered.cluster.awake(place).filter(|_| is_due).cloned() else {
                continue;
            };
            let id = gathered.journal.about.members[place].id;
            let is_heard = gathered.cluster.own_awake().next().is_some();
            let offset_ms = gathered
                .cluster
                .console
                .as_ref()
                .map_or(0, |console| console.clock_offset_ms(place));
            drop(gathered);
            asked = Instant::now();
            // A restarted node has moved if another program took its port.
            if std::mem::replace(&mut urls, node.metrics.clone() + &node.rpc) != urls {
                source = None;
            }
            let source = source.get_or_insert_with(|| match node.client {
                None => Source::Page(Remote::new(&node.metrics)),
                Some(_) => Source::Rpc(Box::new(Stock::new(&node.rpc))),
            });
            let note = |what| Note {
                at: unix_ms(),
                node: id,
                what,
            };
            let silence = |state| {
                note(NoteKind::State(State {
                    trouble: Some("silent".to_owned()),
                    ..state
                }))
            };
            let on_our_clock = |note: Note| Note {
                at: clock_shift::time(note.at, offset_ms),
                ..note
            };
            let mut notes = match source.notes() {
                Ok(batch) => Vec::from_iter(batch.notes.into_iter().map(on_our_clock)),
                Err(_) => Vec::from_iter(last.take().map(silence)),
            };
            last = notes
                .iter()
                .rev()
                .find_map(|note| {
                    if let NoteKind::State(state) = &note.what {
                        Some(state.clone())
                    } else {
                        None
                    }
                })
                .or(last);
            let confirmed = last.as_ref().map_or(0, |state| state.confirmed);
            if let Source::Rpc(_) = source {
                // Sundog's nodes hear votes sooner, and with their towers.
                notes.retain_mut(|note| match note.what {
                    NoteKind::Vote(_) => {
                        note.node = NodeId::ALL;
                        !is_heard
                    }
                    NoteKind::Event(_) => false,
                    _ => true,
                });
                let usage = node
                    .pid
                    .and_then(|pid| gauge.read(pid, &self.layout.dir.join(&node.ledger)));
                notes.extend(usage.map(NoteKind::Usage).map(note));
            }

            let mut gathered = lock(&self.gathered);
            if gathered.journal.about.began == began {
                gathered.numberings.insert(place, (confirmed, source.numbering()));
                gathered.merge(place, notes);
            }
        }
    }

    fn nodes(&self) -> Nodes {
        let cluster = &lock(&self.gathered).cluster;
        let nodes = Nodes::of(cluster).expect("the hub has parsed these identities");

        // The dashboard has a row for every node, so it must say why some of them stay empty.
        for node in cluster.nodes.iter().filter(|node| node.client.is_some()) {
            nodes.miss(Silence {
                name: node.name.clone(),
                why: "runs Agave, which reports only its slots and votes".to_owned(),
            });
        }
        nodes
    }
}

impl Site for Hub {
    fn notes(&self, next: u64) -> Batch {
        let mut gathered = lock(&self.gathered);
        gathered.read = Some(Instant::now());
        gathered.journal.since(next)
    }

    /// A node that is down or cut off may have missed a time travel.
    fn numbering(&self) -> Numbering {
        let Gathered {
            numberings, cluster, ..
        } = &*lock(&self.gathered);
        let best = numberings
            .iter()
            .max_by_key(|(place, (confirmed, _))| (cluster.awake(**place).is_some(), *confirmed));
        best.map(|(_, (_, numbering))| numbering.clone()).unwrap_or_default()
    }

    fn ask(&self, question: Question) -> Result<sundog_reports::queries::Gathered, Unanswered> {
        self.relay.ask(&self.nodes(), question)
    }

    fn explore(&self, lookup: &Lookup) -> Result<sundog_reports::queries::Gathered, Unanswered> {
        if lookup.subject == Subject::Abilities {
            let command = self
                .called
                .reworded("`sundog localnet VERB`")
                .trim_matches('`')
                .to_owned();
            let Gathered {
                has_faults, journal, ..
            } = &*lock(&self.gathered);
            let engine_owns_processes = journal.about.engine_owns_processes;
            let facts = Abilities {
                faults: *has_faults,
                engine_owns_processes,
                command,
            }
            .to_json();
            return Ok([Answer {
                node: NodeId::ALL,
                facts,
            }]
            .into_iter()
            .collect());
        }
        self.relay.explore(&self.layout, &self.nodes(), lookup)
    }

    fn control(&self) -> Option<&dyn Control> {
        Some(self)
    }
}

impl Control for Hub {
    fn token(&self) -> &str {
        &self.token
    }

    fn act(&self, order: &[u8]) -> Outcome {
        let done = self.carry_out(order);
        Outcome {
            ok: done.is_ok(),
            message: self.called.reworded(&done.unwrap_or_else(|error| format!("{error:#}"))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_being_behind_is_excused() {
        for (trouble, remains) in [("behind", false), ("silent", true), ("stranded", true)] {
            let mut state = State {
                trouble: Some(trouble.to_owned()),
                ..State::default()
            };
            excuse_lag(&mut state);
            assert_eq!(state.trouble.is_some(), remains, "{trouble}");
        }
    }
}
