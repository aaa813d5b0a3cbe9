//! Records what the app asked, what it was told, and what was true.

mod bundles;
mod event_store;
mod follower;
mod met;
mod parser;

pub use crate::clock::Stamp;

use crate::{
    Commitment, Transaction, Trigger,
    call::Call,
    clock::Clock,
    effect::Contents,
    fault::{FEE_QUERIES, Fault},
    origin::Origin,
    pool::Pool,
    tables::Tables,
};
use axum::body::Bytes;
use event_store::EventStore;
use follower::Follower;
use parser::Parser;
use serde_json::Value;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, mpsc::SyncSender},
    time::{Duration, Instant},
};
use tokio::sync::{mpsc, oneshot};

/// The longest response that is recorded. Longer ones are streamed to the app.
pub(crate) const RECORDED_BYTES_MAX: usize = 256 * 1024;

/// Traffic that waits to be parsed. When it is full, requests wait.
const QUEUE_MAX: usize = 64;
/// How often the chain is asked about pending transactions. A node keeps at least 512 slots, so none is purged between
/// two polls.
const FOLLOW_INTERVAL: Duration = Duration::from_millis(500);

/// What an event means for the app.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fact {
    /// It sent a transaction, and was or was not told that it was accepted.
    Sent {
        transaction: Transaction,
        is_acknowledged: bool,
    },
    /// It asked about a transaction and learned nothing.
    Polled { signature: String },
    /// It asked for a confirmed transaction's details and got none.
    NotFound { signature: String, commitment: Commitment },
    /// It learned that a transaction is in a block.
    SawLanded {
        signature: String,
        slot: u64,
        commitment: Commitment,
    },
    /// It read an account as of a slot.
    Read {
        address: String,
        slot: u64,
        commitment: Commitment,
    },
    /// It subscribed to an account or to the logs that mention it.
    Subscribed { address: String },
    /// It was notified of an account's change in a slot.
    Notified {
        address: String,
        slot: u64,
        commitment: Commitment,
    },
    /// The gateway dropped its subscription.
    Unsubscribed { address: String },
}

/// A request with its response, a notification, a dropped WebSocket, or a gRPC connection.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Event {
    pub began: Stamp,
    pub ended: Stamp,
    pub method: String,
    /// The first address or signature that it is about.
    pub subject: Option<String>,
    /// The node that responded.
    pub node: Option<usize>,
    pub fault: Option<Fault>,
    /// What the app received, shortened.
    pub response: String,
    /// What else its fault involved: the up-to-date response, the leader, the fork, an account, or a table.
    pub detail: Option<String>,
    pub facts: Vec<Fact>,
    pub origin: Option<Arc<Origin>>,
    /// Its request's position among those that the product made in its test. For gRPC, its position in the run.
    pub position: Option<Trigger>,
    /// Its index in a batch, from 1.
    pub member: Option<u32>,
    /// Its transaction's index in a bundle, from 0. A bundle has one event for each transaction.
    pub bundle_index: Option<u8>,
    /// What is in the transaction that it sends.
    pub contents: Contents,
    /// Whether the app got an HTTP error, or nothing.
    pub is_unanswered: bool,
    /// Whether the app got a JSON-RPC error.
    pub is_refused: bool,
    /// That error's code.
    pub error_code: Option<i64>,
    /// Why a read service would refuse it, whether or not one did.
    pub read_refusal: Option<crate::read_service::ReadRefusal>,
    /// Whether a lagging node served it, and still responded as a current one did.
    pub lag_hid_nothing: bool,
    /// Whether a front-runner funded an address that its transaction creates.
    pub was_prefunded: bool,
    /// How many slots before this send the app fetched its transaction's blockhash. It is 0 if that is unknown.
    pub blockhash_age: u64,
}

impl Event {
    /// Whether both belong to one `sendBundle` call.
    pub fn is_bundled_with(&self, other: &Self) -> bool {
        let both_are_bundled = self.bundle_index.is_some() && other.bundle_index.is_some();
        both_are_bundled && self.began == other.began && self.member == other.member
    }

    /// The transaction that it sends.
    pub fn transaction(&self) -> Option<&Transaction> {
        if let Some(Fact::Sent { transaction, .. }) = self.facts.first() {
            Some(transaction)
        } else {
            None
        }
    }
}

/// Where a transaction is on the confirmed chain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Landing {
    pub slot: u64,
    pub succeeded: bool,
}

/// Everything that is known about a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Record {
    /// In the order in which they began.
    pub events: Vec<Event>,
    /// When the app ended.
    pub ended: Stamp,
    /// The app's transactions that landed, by signature.
    pub landed: BTreeMap<String, Landing>,
    /// The slots that the app saw at `processed` and that the cluster abandoned.
    pub abandoned: BTreeSet<u64>,
    /// Whether all events were kept and the chain could be read. Conclusions from missing events need that.
    pub is_complete: bool,
    /// The longest time between fetching a blockhash and sending a transaction with it.
    pub blockhash_held: Duration,
}

impl Record {
    /// Adds the record of a later cluster in the same run.
    pub fn append(&mut self, later: Self) {
        let mut store = EventStore::default();
        for event in std::mem::take(&mut self.events) {
            store.add(event);
        }

        for mut event in later.events {
            event.began.micros += self.ended.micros;
            event.ended.micros += self.ended.micros;
            let Some(Transaction { signature, .. }) = store.add(event).and_then(Event::transaction) else {
                continue;
            };
            if let Some(landing) = later.landed.get(signature) {
                self.landed.insert(signature.clone(), *landing);
            }
        }

        self.events = store.events;
        self.ended = Stamp {
            micros: self.ended.micros + later.ended.micros,
            slot: later.ended.slot,
        };
        self.is_complete &= later.is_complete && !store.has_overflowed;
        self.blockhash_held = self.blockhash_held.max(later.blockhash_held);
        // The two chains use the same slot numbers, so a number no longer identifies an abandoned block.
        self.abandoned.clear();
    }

    /// Whether the app may have asked for recent prioritization fees.
    pub fn reads_fees(&self) -> bool {
        !self.is_complete
            || self
                .events
                .iter()
                .any(|event| FEE_QUERIES.contains(&event.method.as_str()))
    }

    /// The faults that happened, in order.
    pub fn faults(&self) -> Vec<Fault> {
        self.events.iter().filter_map(|event| event.fault.clone()).collect()
    }

    /// Every fact with its event, in order.
    pub fn facts(&self) -> impl Iterator<Item = (&Event, &Fact)> {
        self.events
            .iter()
            .flat_map(|event| event.facts.iter().map(move |fact| (event, fact)))
    }
}

/// What the app received for an HTTP request.
#[derive(Clone)]
pub(crate) enum Outcome {
    Body(Bytes),
    /// HTTP 400 with a JSON-RPC error, which is how the block engine refuses a call.
    BadRequest(Bytes),
    TooLong,
    Status(u16),
    /// HTTP 429 for a spent quota.
    OverQuota,
    /// HTTP 429 from the block engine.
    EngineBusy,
    Lost,
    /// The app hung up or ended while a fault delayed its request.
    Abandoned,
}

/// An HTTP request and its response, unparsed.
pub(crate) struct Exchange {
    pub began: Stamp,
    pub ended: Stamp,
    pub request: Bytes,
    /// Whether its URL has `bundleOnly=true`.
    pub is_bundle_only: bool,
    pub outcome: Outcome,
    /// What the primary node responded to the same request, if a lagging node served it.
    pub fresh: Option<Outcome>,
    /// What the node responded, if the app did not get it.
    pub unseen: Option<Outcome>,
    pub node: Option<usize>,
    /// The node of each member, if a batch was split.
    pub member_nodes: Vec<Option<usize>>,
    pub fault: Option<Fault>,
    pub detail: Option<String>,
    pub was_prefunded: bool,
    pub origin: Option<Arc<Origin>>,
    pub position: Option<Trigger>,
}

impl Exchange {
    pub(crate) const fn new(began: Stamp, request: Bytes) -> Self {
        Self {
            began,
            ended: began,
            request,
            is_bundle_only: false,
            outcome: Outcome::Lost,
            fresh: None,
            unseen: None,
            node: None,
            member_nodes: Vec::new(),
            fault: None,
            detail: None,
            was_prefunded: false,
            origin: None,
            position: None,
        }
    }

    pub(crate) fn calls(&self) -> Vec<Call> {
        let mut calls = Call::parse_all(&self.request);
        if self.is_bundle_only {
            calls.iter_mut().for_each(Call::wrap_in_bundle);
        }
        calls
    }

    /// Notes that the app got something other than the node's response.
    pub(crate) fn withhold(&mut self, instead: Outcome) {
        let response = std::mem::replace(&mut self.outcome, instead);
        self.unseen.get_or_insert(response);
    }
}

impl Outcome {
    /// The JSON-RPC response to each call, or null.
    pub(crate) fn replies(&self, calls: &[Call]) -> Vec<Value> {
        match self.json() {
            Value::Array(replies) => {
                let reply_to = |call: &Call| replies.iter().find(|reply| reply["id"] == call.id).cloned();
                calls.iter().map(|call| reply_to(call).unwrap_or_default()).collect()
            }
            reply => vec![reply; calls.len()],
        }
    }

    fn json(&self) -> Value {
        match self {
            Self::Body(body) | Self::BadRequest(body) => serde_json::from_slice(body).unwrap_or_default(),
            _ => Value::Null,
        }
    }
}

/// What passed through the gateway.
pub(crate) enum Traffic {
    /// A finished HTTP request.
    Http(Box<Exchange>),
    /// A message from the app on the WebSocket with this number.
    FromApp {
        socket: u64,
        request: Box<Exchange>,
    },
    /// A reply or notification on a WebSocket.
    FromNode {
        socket: u64,
        at: Stamp,
        text: Bytes,
    },
    /// A fault closed a WebSocket.
    Dropped {
        socket: u64,
        at: Stamp,
    },
    Grpc(Box<Event>),
}

enum Work {
    Read(Traffic),
    /// Wakes the thread while the app is quiet.
    Tick,
    Settle(oneshot::Sender<()>),
    End(oneshot::Sender<Record>),
}

/// What becomes of the traffic that the gateway sees.
pub enum Output {
    /// It is kept for [`crate::server::Gateway::finish`].
    Record,
    /// Only the faults are reported, one line each. Lines are lost while the channel is full.
    Lines(SyncSender<String>),
}

/// The queue to the thread that parses traffic and follows the chain.
pub(crate) struct Journal(mpsc::Sender<Work>);

impl Journal {
    /// Starts the journal's thread. The caller must be inside a Tokio runtime.
    pub(crate) fn start(output: Output, pool: Arc<Pool>, clock: Arc<Clock>) -> std::io::Result<Self> {
        let (sender, queue) = mpsc::channel(QUEUE_MAX);
        std::thread::Builder::new()
            .name("gateway-journal".into())
            .spawn(move || match output {
                Output::Record => record(queue, &pool, clock),
                Output::Lines(lines) => list_faults(queue, &lines),
            })?;

        let ticks = sender.clone();
        tokio::spawn(async move {
            while ticks.send(Work::Tick).await.is_ok() {
                tokio::time::sleep(FOLLOW_INTERVAL).await;
            }
        });
        Ok(Self(sender))
    }

    pub(crate) async fn add(&self, traffic: Traffic) {
        // Traffic after the end is of no interest.
        let _ = self.0.send(Work::Read(traffic)).await;
    }

    /// Returns once the record no longer needs the chain's history so far.
    pub(crate) async fn settle(&self) {
        let (done, is_done) = oneshot::channel();
        let _ = self.0.send(Work::Settle(done)).await;
        let _ = is_done.await;
    }

    /// Ends the journal, and blocks until its record is finished.
    pub(crate) fn conclude(&self, ended: Stamp) -> Record {
        let (reply, received) = oneshot::channel();
        let _ = self.0.blocking_send(Work::End(reply));
        Record {
            ended,
            ..received.blocking_recv().unwrap_or_default()
        }
    }
}

/// The journal's thread for [`Output::Lines`].
fn list_faults(mut queue: mpsc::Receiver<Work>, lines: &std::sync::mpsc::SyncSender<String>) {
    let mut parser = Parser::default();
    while let Some(work) = queue.blocking_recv() {
        let Work::Read(traffic) = work else { continue };
        for fault in parser.read(traffic).into_iter().filter_map(|event| event.fault) {
            let _ = lines.try_send(format!("injected {fault}"));
        }
    }
}

/// The journal's thread for [`Output::Record`].
fn record(mut queue: mpsc::Receiver<Work>, pool: &Arc<Pool>, clock: Arc<Clock>) {
    let mut parser = Parser::default();
    let mut store = EventStore::default();
    let mut tables = Tables::default();
    let mut follower = Follower::new(Arc::clone(pool), clock);
    let mut polled = Instant::now();

    let reply = loop {
        match queue.blocking_recv() {
            Some(Work::Read(traffic)) => {
                for mut event in parser.read(traffic) {
                    if let Some(Fact::Sent { transaction, .. }) = event.facts.first_mut() {
                        tables.resolve(pool, transaction);
                    }
                    if let Some(event) = store.add(event) {
                        follower.watch(event);
                    }
                }
            }
            Some(Work::Tick) => {}
            // Dropping the sender at the end of this arm wakes the caller.
            Some(Work::Settle(_done)) => follower.settle(),
            Some(Work::End(reply)) => break reply,
            None => return,
        }
        if polled.elapsed() >= FOLLOW_INTERVAL {
            // The next poll makes up for one that fails.
            follower.poll();
            polled = Instant::now();
        }
    };

    // Close the queue first, so that late requests do not wait for room in it.
    drop(queue);
    follower.settle();
    store
        .events
        .sort_unstable_by_key(|event| (event.began, event.member, event.bundle_index));
    store.events.shrink_to_fit();
    let _ = reply.send(Record {
        events: store.events,
        ended: Stamp::default(),
        landed: follower.landed,
        abandoned: follower.abandoned,
        is_complete: !store.has_overflowed && !follower.has_gap,
        blockhash_held: parser.blockhashes.longest_use,
    });
}
