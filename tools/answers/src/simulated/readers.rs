//! Clients that read from every node of a simulated cluster. They only look at it, and draw from their own random
//! stream, so they leave its history as it is.

use super::{
    client::{self, Subscriber},
    server::{Finished, InFlight, Marks, Role, Server, Start},
    suspension::{Progress, Stops, Task},
};
use crate::{
    answer::Answer,
    model::Model,
    question::{Horizon, Question, Subjects},
    read::{Exchange, Read},
    workload::Addresses,
};
use rand::{Rng as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use solana_sdk_ids::{bpf_loader, bpf_loader_upgradeable};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};
use sundog_node::{Effect, Event};
use sundog_sim::{Host, World};
use sundog_types::{Hash, Now, Pubkey, Signature, Slot};

/// What can happen to a node in the middle of a read, with the test for it.
type Interruption = (&'static str, fn(&Marks, &Marks) -> bool);
const INTERRUPTIONS: [Interruption; 5] = [
    ("root", |before, after| after.root > before.root),
    ("purge", |before, after| after.lowest > before.lowest),
    ("merge", |before, after| after.index_rows > before.index_rows),
    ("dump", |before, after| after.dumps > before.dumps),
    ("restart", |before, after| after.reboots > before.reboots),
];

/// The longest pause between two reads of a client.
const PAUSE_MS_MAX: u64 = 200;
/// A read is suspended for up to two to the power of this many milliseconds, which is ten slots.
const SUSPENSION_BITS_MAX: u32 = 11;

/// What the readers of a run were told, and what really happened.
pub(super) struct Recording {
    pub(super) model: Model,
    /// The bank hash of the newest confirmed block.
    pub(super) tip: Hash,
    pub(super) reads: Vec<Read>,
    /// How many reads each interruption hit.
    pub(super) interruptions: BTreeMap<&'static str, u64>,
}

/// The run's length bounds everything that it records.
pub(super) struct Readers {
    rng: ChaCha8Rng,
    addresses: Arc<Addresses>,
    programs: Arc<BTreeSet<Pubkey>>,
    /// The transactions that clients can ask about.
    pub(super) sent: Vec<Signature>,
    /// One for each host whose node is up.
    servers: Vec<Option<Server>>,
    horizons: Vec<Horizon>,
    processes: u64,

    model: Model,
    /// The slot and bank hash of the newest block that any node has confirmed.
    tip: (Slot, Hash),
    reads: Vec<Read>,
    /// Orders the beginnings and ends of reads.
    steps: u64,
    interruptions: BTreeMap<&'static str, u64>,
}

impl Readers {
    pub(super) fn new(world: &World, addresses: Arc<Addresses>) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(world.config.seed);
        rng.set_stream(2);
        let loaders = [bpf_loader::ID, bpf_loader_upgradeable::ID];
        let accounts = world.genesis.accounts.iter();
        let programs = accounts.filter(|(_, account)| loaders.contains(&account.owner));

        Self {
            rng,
            addresses,
            programs: Arc::new(programs.map(|(address, _)| *address).collect()),
            sent: Vec::new(),
            servers: world.hosts.iter().map(|_| None).collect(),
            horizons: vec![Horizon::default(); world.hosts.len()],
            processes: 0,
            model: Model::new(&world.genesis),
            tip: Default::default(),
            reads: Vec::new(),
            steps: 0,
            interruptions: INTERRUPTIONS.iter().map(|(name, _)| (*name, 0)).collect(),
        }
    }

    /// Runs the world until `end`, and reads between its events.
    pub(super) fn run_until(&mut self, world: &mut World, end: Now) {
        loop {
            self.follow(world);
            let now = world.engine.now();
            self.read(&world.hosts, now);

            let clients = self.servers.iter().flatten().flat_map(|server| &server.clients);
            let next = clients.map(|client| client.due).fold(end, Now::min);
            world.run_until(next.since(now), |_| false);
            if next == end || world.violation().is_some() {
                return self.follow(world);
            }
        }
    }

    /// Call before a node is replaced within its process, as `set-identity` does. Its clients stay connected.
    pub(super) fn keep_process(&mut self, node: usize, host: &Host) {
        if let (Some(server), Some(old)) = (&mut self.servers[node], &host.node) {
            server.continuity.retire(old);
            server.reboots += 1;
        }
    }

    /// Call when a node's process has ended, if the next one starts before the world runs again.
    pub(super) fn end_process(&mut self, node: usize) {
        self.servers[node] = None;
    }

    /// Ends the reads that are in flight, and returns the others.
    pub(super) fn finish(self) -> Recording {
        Recording {
            model: self.model,
            tip: self.tip.1,
            reads: self.reads,
            interruptions: self.interruptions,
        }
    }

    /// Takes what the nodes have published since the last call.
    fn follow(&mut self, world: &mut World) {
        for (node, host) in world.hosts.iter_mut().enumerate() {
            for effect in std::mem::take(&mut host.observed.published) {
                match &effect {
                    Effect::Event(Event::BlockComplete { block, .. }) => self.model.add(block),
                    Effect::Publish(view) => {
                        self.tip = self.tip.max((view.confirmed.slot(), view.confirmed.hash()));
                        if self.servers[node].is_none() {
                            self.processes += 1;
                            self.servers[node] = Some(Server::new(self.processes, host, view));
                        }
                    }
                    _ => {}
                }
                if let Some(server) = &mut self.servers[node] {
                    server.publish(effect);
                }
            }

            if host.node.is_none() {
                self.end_process(node);
            }
        }
    }

    /// Starts or resumes the reads that are due.
    fn read(&mut self, hosts: &[Host], now: Now) {
        for (node, host) in hosts.iter().enumerate() {
            let Some(mut server) = self.servers[node].take() else {
                continue;
            };
            for index in 0..server.clients.len() {
                if now.reached(server.clients[index].due) {
                    let wait = self.step(node, host, &mut server, index);
                    server.clients[index].due = now.after(wait);
                }
            }
            self.servers[node] = Some(server);
        }
    }

    /// Runs a client's read up to its next stop, and returns how long the client then waits.
    fn step(&mut self, node: usize, host: &Host, server: &mut Server, index: usize) -> Duration {
        let (start, progress) = match server.clients[index].in_flight.take() {
            Some(InFlight { task, start }) => (start, task.resume()),
            None => self.start(node, host, server, index),
        };

        let result = match progress {
            Progress::Done(result) => result,
            Progress::Suspended(task) => {
                server.clients[index].in_flight = Some(InFlight { task, start });
                let bits = self.rng.gen_range(4..=SUSPENSION_BITS_MAX);
                return Duration::from_millis(self.rng.gen_range(1..=1 << bits));
            }
        };
        let finished = result.unwrap_or_else(|panic| Finished {
            exchanges: vec![Exchange {
                question: start.question,
                answer: Answer::Broken(format!("a panic: {}", sundog_sim::panic_message(&*panic))),
                first_available: 0,
            }],
            subscriber: None,
        });
        if let Role::Subscriber(subscriber) = &mut server.clients[index].role {
            *subscriber = finished.subscriber;
        }

        let marks = server.marks(host);
        for (name, has_happened) in INTERRUPTIONS {
            *self.interruptions.entry(name).or_default() += u64::from(has_happened(&start.marks, &marks));
        }
        self.steps += 1;
        for exchange in finished.exchanges {
            exchange.update(&mut self.horizons[node]);
            self.reads.push(Read {
                node,
                process: Some(server.process),
                began: start.began,
                ended: self.steps,
                may_expire: marks.reboots > start.marks.reboots,
                exchange,
            });
        }
        Duration::from_millis(self.rng.gen_range(1..=PAUSE_MS_MAX))
    }

    fn start(&mut self, node: usize, host: &Host, server: &mut Server, index: usize) -> (Start, Progress<Finished>) {
        self.steps += 1;
        let marks = server.marks(host);
        let stops = self.draw_stops();
        let client = &mut server.clients[index];

        let (question, progress) = if let Role::Subscriber(subscriber) = &mut client.role {
            let connect = || Box::new(Subscriber::new(Arc::clone(&client.chain), &self.addresses));
            let mut subscriber = subscriber.take().unwrap_or_else(connect);
            let events = std::mem::take(&mut server.events);
            let follow = move || Finished {
                exchanges: subscriber.follow(events),
                subscriber: (!subscriber.is_closed).then_some(subscriber),
            };
            (Subscriber::QUESTION, Task::start(stops, follow))
        } else {
            let subjects = Subjects {
                addresses: &self.addresses,
                sent: &self.sent,
                horizon: self.horizons[node],
            };
            let question = Question::draw(&mut self.rng, subjects);
            let chain = Arc::clone(&client.chain);
            let asked = question.clone();
            let ask = move || Finished {
                exchanges: vec![client::ask(&chain, asked)],
                subscriber: None,
            };
            (question, Task::start(stops, ask))
        };

        let start = Start {
            began: self.steps,
            question,
            marks,
        };
        (start, progress)
    }

    /// Most reads make few store calls and some make hundreds, so early points are likelier.
    fn draw_stops(&mut self) -> Stops {
        let mut points = BTreeSet::new();
        for _ in 0..self.rng.gen_range(0..=3) {
            let bits = self.rng.gen_range(1..=7);
            points.insert(self.rng.gen_range(0..1 << bits));
        }
        Stops {
            points,
            programs: Arc::clone(&self.programs),
        }
    }
}
