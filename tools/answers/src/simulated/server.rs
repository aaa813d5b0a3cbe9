//! The RPC server of one simulated process: what the node has published, and the reads that are in flight.

use super::{
    client::Subscriber,
    suspension::{Task, suspendable},
};
use crate::{question::Question, read::Exchange};
use solana_signer::Signer as _;
use std::sync::Arc;
use sundog_backend::{
    NodeChain, NodeHandle,
    handles::{feed, lanes::Lanes, shell::Shell},
};
use sundog_ledger::Ledger;
use sundog_net::faults::Faults;
use sundog_node::{Effect, View, failover::Continuity};
use sundog_os::clock::Clock;
use sundog_rpc::ChainEvent;
use sundog_runtime::chain::Chain;
use sundog_sim::Host;
use sundog_types::{Now, Slot, store::Space};

/// How many calls can be suspended on a node at once.
const CALLERS: usize = 3;

pub(super) struct Server {
    /// Numbers the processes of a run.
    pub(super) process: u64,
    shell: Shell,
    pub(super) continuity: Continuity,
    /// The callers, and then the subscriber.
    pub(super) clients: Vec<Client>,
    /// The events that the subscriber has yet to see. Its longest suspension bounds them.
    pub(super) events: Vec<ChainEvent>,
    pub(super) reboots: u64,
    dumps: u64,
}

/// A client, which waits for one read at a time.
pub(super) struct Client {
    /// Each has a backend of its own. A suspended read may hold one of its locks, which would block the next read.
    pub(super) chain: Arc<NodeChain>,
    pub(super) role: Role,
    /// When it starts its next read, or resumes this one.
    pub(super) due: Now,
    pub(super) in_flight: Option<InFlight>,
}

pub(super) enum Role {
    Caller,
    /// `None` while its read has the subscriptions, and until it connects.
    Subscriber(Option<Box<Subscriber>>),
}

/// A suspended read.
pub(super) struct InFlight {
    pub(super) task: Task<Finished>,
    pub(super) start: Start,
}

/// How a read began.
pub(super) struct Start {
    pub(super) began: u64,
    pub(super) question: Question,
    pub(super) marks: Marks,
}

/// The result of a read.
pub(super) struct Finished {
    pub(super) exchanges: Vec<Exchange>,
    pub(super) subscriber: Option<Box<Subscriber>>,
}

/// Values that change when something happens to a node that could spoil a read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Marks {
    pub(super) root: Slot,
    pub(super) lowest: Option<Slot>,
    /// Only a merge adds rows to this index.
    pub(super) index_rows: usize,
    pub(super) dumps: u64,
    pub(super) reboots: u64,
}

impl Server {
    /// The server of a process that has just published its first view.
    pub(super) fn new(process: u64, host: &Host, view: &Arc<View>) -> Self {
        let shell = Shell::new(Clock::start(), Lanes::new().0, Faults::off());
        shell.view.store(Some(Arc::clone(view)));
        let chain = Chain {
            genesis: view.finalized.genesis_hash(),
            shred_version: sundog_sim::SHRED_VERSION,
            rules: view.finalized.rules(),
            restarting: false,
        };

        let mut clients = Vec::new();
        for index in 0..=CALLERS {
            let node = NodeHandle::new(&shell, Arc::default());
            let ledger = Ledger::new(suspendable(host.store.clone()));
            let chain = Arc::new(NodeChain::open(node, chain, host.identity.pubkey(), ledger, None));
            let role = if index < CALLERS {
                Role::Caller
            } else {
                Role::Subscriber(None)
            };
            clients.push(Client {
                chain,
                role,
                due: Now::default(),
                in_flight: None,
            });
        }

        Self {
            process,
            shell,
            continuity: Continuity::default(),
            clients,
            events: Vec::new(),
            reboots: 0,
            dumps: 0,
        }
    }

    /// Shows the node's view or event to clients, as the shell does.
    pub(super) fn publish(&mut self, mut effect: Effect) {
        if !self.continuity.admit(&mut effect) {
            return;
        }
        match effect {
            Effect::Publish(view) => {
                self.shell.view.store(Some(view));
                self.events.push(ChainEvent::Moved);
            }
            Effect::Event(event) => {
                self.dumps += u64::from(matches!(event, sundog_node::Event::Lost { .. }));
                self.events.extend(feed::events(event));
            }
            _ => unreachable!("a host keeps only views and events"),
        }
    }

    pub(super) fn marks(&self, host: &Host) -> Marks {
        Marks {
            root: self.clients[0].chain.view().finalized.slot(),
            lowest: Ledger::new(host.store.clone())
                .lowest_slot()
                .expect("memory does not fail"),
            index_rows: host.store.len(Space::Signatures),
            dumps: self.dumps,
            reboots: self.reboots,
        }
    }
}

impl Drop for Server {
    /// The clients of a process that has died get no response.
    fn drop(&mut self) {
        for client in &mut self.clients {
            if let Some(in_flight) = client.in_flight.take() {
                in_flight.task.abort();
            }
        }
    }
}
