//! Records what the app asked and what it was told, and afterwards looks up what was true.

mod reader;

use crate::{
    Commitment, Fault, Kind, Output, Transaction,
    call::Call,
    clock::{Clock, POLL_INTERVAL},
    pool::Pool,
    tables::Tables,
};
use axum::body::Bytes;
use reader::Reader;
use serde_json::{Value, json};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};
use tokio::sync::{mpsc, oneshot};

/// Traffic that waits to be parsed. When it is full, requests wait.
const QUEUE_MAX: usize = 256;
/// Events of one run. Beyond that only faults are kept, up to as many again, and the record is incomplete.
const EVENTS_MAX: usize = 100_000;
/// How many blocks a transaction in flight gets to land after the app has ended.
const SETTLE_BLOCKS: u64 = 20;
/// The longest wait for those blocks, in case the cluster has halted.
const SETTLE_WAIT: Duration = Duration::from_secs(20);
/// A transaction that was sent this many slots ago has landed or expired.
const IN_FLIGHT_SLOTS: u64 = 200;

/// A moment of a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Stamp {
    /// Since the gateway started.
    pub micros: u64,
    /// The newest confirmed slot.
    pub slot: u64,
}

/// What an event means for the app.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fact {
    /// It sent a transaction, and was or was not told that it was accepted.
    Sent { transaction: Transaction, is_acknowledged: bool },
    /// It asked about a transaction and learned nothing.
    Asked { signature: String },
    /// It asked for a confirmed transaction's details and got none.
    NotFound { signature: String, commitment: Commitment },
    /// It learned that a transaction is in a block.
    Told { signature: String, slot: u64, commitment: Commitment },
    /// It read an account as of a slot.
    Read { address: String, slot: u64, commitment: Commitment },
    /// It subscribed to an account or to the logs that mention it.
    Subscribed { address: String },
    /// It was notified of an account's change in a slot.
    Notified { address: String, slot: u64, commitment: Commitment },
    /// The gateway dropped its subscription.
    Unsubscribed { address: String },
}

/// A request with its response, a notification, or a dropped WebSocket.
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
    /// What else its fault involved: the up-to-date response, the leader, the fork, or the congested account.
    pub detail: Option<String>,
    pub facts: Vec<Fact>,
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
}

impl Record {
    /// The faults that happened, in order.
    pub fn faults(&self) -> Vec<Fault> {
        self.events.iter().filter_map(|event| event.fault.clone()).collect()
    }

    /// Every fact with its event, in order.
    pub fn facts(&self) -> impl Iterator<Item = (&Event, &Fact)> {
        self.events.iter().flat_map(|event| event.facts.iter().map(move |fact| (event, fact)))
    }
}

/// What the app received for an HTTP request.
#[derive(Clone)]
pub(crate) enum Outcome {
    Body(Bytes),
    TooLong,
    Status(u16),
    Lost,
}

/// An HTTP request and its response, unparsed.
pub(crate) struct Exchange {
    pub began: Stamp,
    pub ended: Stamp,
    pub request: Bytes,
    pub outcome: Outcome,
    /// What the primary node responded to the same request, if a lagging node served it.
    pub fresh: Option<Outcome>,
    /// What the node responded, if the app did not get it.
    pub unseen: Option<Outcome>,
    pub node: Option<usize>,
    pub fault: Option<Fault>,
    pub detail: Option<String>,
}

impl Exchange {
    pub const fn new(began: Stamp, request: Bytes) -> Self {
        Self {
            began,
            ended: began,
            request,
            outcome: Outcome::Lost,
            fresh: None,
            unseen: None,
            node: None,
            fault: None,
            detail: None,
        }
    }

    /// The JSON-RPC response to each call, or null.
    pub fn replies(&self, calls: &[Call]) -> Vec<Value> {
        match self.outcome.json() {
            Value::Array(replies) => {
                let reply_to = |call: &Call| replies.iter().find(|reply| reply["id"] == call.id).cloned();
                calls.iter().map(|call| reply_to(call).unwrap_or_default()).collect()
            }
            reply => vec![reply; calls.len()],
        }
    }
}

impl Outcome {
    fn json(&self) -> Value {
        if let Self::Body(body) = self { serde_json::from_slice(body).unwrap_or_default() } else { Value::Null }
    }
}

/// What passed through the gateway.
pub(crate) enum Traffic {
    Http(Box<Exchange>),
    FromApp {
        socket: u64,
        at: Stamp,
        text: Bytes,
        fault: Option<Fault>,
    },
    FromNode {
        socket: u64,
        at: Stamp,
        text: Bytes,
    },
    Dropped {
        socket: u64,
        at: Stamp,
    },
    /// Asks for the events so far.
    End(oneshot::Sender<Record>),
}

/// The queue to the thread that parses traffic.
pub(crate) struct Journal(mpsc::Sender<Traffic>);

impl Journal {
    pub fn start(output: Output) -> std::io::Result<Self> {
        let (sender, mut queue) = mpsc::channel(QUEUE_MAX);
        std::thread::Builder::new().name("gateway-journal".into()).spawn(move || {
            let (mut reader, mut record) = (Reader::default(), Record { is_complete: true, ..Record::default() });
            while let Some(traffic) = queue.blocking_recv() {
                if let Traffic::End(reply) = traffic {
                    let _ = reply.send(record);
                    return;
                }
                for event in reader.read(traffic) {
                    match (&output, &event.fault) {
                        (Output::Record, _) => keep(&mut record, event),
                        (Output::Lines(lines), Some(fault)) => drop(lines.try_send(format!("injected {fault}"))),
                        (Output::Lines(_), None) => {}
                    }
                }
            }
        })?;
        Ok(Self(sender))
    }

    pub async fn add(&self, traffic: Traffic) {
        // Traffic after the end is of no interest.
        let _ = self.0.send(traffic).await;
    }
}

fn keep(record: &mut Record, event: Event) {
    let capacity = if event.fault.is_some() { 2 * EVENTS_MAX } else { EVENTS_MAX };
    if record.events.len() < capacity {
        record.events.push(event);
    } else {
        record.is_complete = false;
    }
}

/// Ends the journal, and adds what the chain says.
pub(crate) fn conclude(journal: &Journal, pool: &Pool, clock: &Clock, ended: Stamp) -> Record {
    let (reply, received) = oneshot::channel();
    let _ = journal.0.blocking_send(Traffic::End(reply));
    let mut record = received.blocking_recv().unwrap_or_default();
    record.ended = ended;
    record.events.sort_by_key(|event| event.began);
    let mut tables = Tables::default();
    for fact in record.events.iter_mut().flat_map(|event| &mut event.facts) {
        if let Fact::Sent { transaction, .. } = fact {
            tables.resolve(pool, transaction);
        }
    }
    let (height, deadline) = (clock.height() + SETTLE_BLOCKS, Instant::now() + SETTLE_WAIT);
    while look_up_landings(&mut record, pool).is_some() && has_in_flight(&record) {
        if clock.height() >= height || Instant::now() >= deadline {
            break;
        }
        std::thread::sleep(4 * POLL_INTERVAL);
    }
    record.is_complete &= look_up_landings(&mut record, pool).and(look_up_forks(&mut record, pool)).is_some();
    record
}

fn has_in_flight(record: &Record) -> bool {
    record.facts().any(|(event, fact)| {
        let Fact::Sent { transaction, is_acknowledged } = fact else { return false };
        let kind = event.fault.as_ref().map(|fault| fault.kind);
        let was_submitted = *is_acknowledged && kind != Some(Kind::Drop) || kind == Some(Kind::LostResponse);
        let is_recent = event.began.slot + IN_FLIGHT_SLOTS > record.ended.slot;
        was_submitted && is_recent && !record.landed.contains_key(&transaction.signature)
    })
}

fn look_up_landings(record: &mut Record, pool: &Pool) -> Option<()> {
    let mut unknown = BTreeSet::new();
    for (_, fact) in record.facts() {
        if let Fact::Sent { transaction, .. } = fact
            && !record.landed.contains_key(&transaction.signature)
        {
            unknown.insert(transaction.signature.clone());
        }
    }
    let unknown = Vec::from_iter(unknown);
    for (status, signature) in pool.statuses(pool.primary, &unknown)?.into_iter().zip(unknown) {
        if Commitment::parse(&status["confirmationStatus"]) >= Some(Commitment::Confirmed) {
            let landing = Landing { slot: status["slot"].as_u64()?, succeeded: status["err"].is_null() };
            record.landed.insert(signature, landing);
        }
    }
    Some(())
}

fn look_up_forks(record: &mut Record, pool: &Pool) -> Option<()> {
    const SLOTS_PER_CALL: u64 = 1_000;
    let confirmed = pool.client(pool.primary).slot("confirmed").ok()?;
    let mut seen = BTreeSet::new();
    for (_, fact) in record.facts() {
        if let Fact::Told { slot, commitment, .. }
        | Fact::Read { slot, commitment, .. }
        | Fact::Notified { slot, commitment, .. } = fact
            && *commitment == Commitment::Processed
            && *slot < confirmed
        {
            seen.insert(*slot);
        }
    }
    while let Some(first) = seen.first().copied() {
        let later = seen.split_off(&(first + SLOTS_PER_CALL));
        let params = json!([first, first + SLOTS_PER_CALL, {"commitment": "confirmed"}]);
        let blocks: BTreeSet<u64> = pool.client(pool.primary).call_as("getBlocks", &params).ok()?;
        record.abandoned.extend(seen.difference(&blocks));
        seen = later;
    }
    Some(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_record_keeps_faults_and_says_that_it_is_incomplete() {
        let mut record = Record { is_complete: true, ..Record::default() };
        for _ in 0..=EVENTS_MAX {
            assert!(record.is_complete);
            keep(&mut record, Event::default());
        }
        keep(&mut record, Event { fault: "drop@sendTransaction:1".parse().ok(), ..Event::default() });
        assert_eq!((record.events.len(), record.faults().len(), record.is_complete), (EVENTS_MAX + 1, 1, false));
    }
}
