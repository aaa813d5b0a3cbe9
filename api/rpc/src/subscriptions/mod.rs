//! Keeps subscriptions and notifies subscribers (protocol/rpc.md#subscriptions).

mod blocks;
mod news;
mod ports;
mod topic;
mod written;

use crate::{
    budget::{Budget, Purse},
    chain::Chain,
    commitment::Commitment,
    error::RpcError,
    methods::get_version,
    params::Params,
    request::{self, Body, Call},
    text::{Text, Writer},
};
use news::News;
pub use ports::{ChainEvent, SubscriptionEffect, SubscriptionInput};
use serde_json::{Value, json};
use solana_rpc_client_types::response::RpcVote;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};
use sundog_cheats::Timeline;
use sundog_ledger::FrozenBlock;
use sundog_types::{Effects, Machine, Now, Pubkey, Slot};
pub use topic::TOPICS;
use topic::{Moment, Next, Topic, slot_update};
use written::Written;

/// Limits on subscriptions. Beyond them, a subscription is refused with an error, and a connection is closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SubscriptionLimits {
    /// Connections at once.
    pub connections: usize,
    /// Subscriptions over all connections, or on one alone, as in Agave. Each costs a look-up for every block.
    pub total: usize,
}

impl Default for SubscriptionLimits {
    fn default() -> Self {
        Self {
            connections: 1_000,
            total: 1_000_000,
        }
    }
}

/// Counters of subscriptions and notifications.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SubscriptionMetrics {
    /// Current subscriptions.
    pub subscriptions: u64,
    /// Subscriptions that were refused because there were too many.
    pub refused_subscriptions: u64,
    /// WebSockets that were closed because there were too many.
    pub refused_connections: u64,
    /// Notifications sent.
    pub notifications: u64,
    /// Notifications for which there was no memory. Those about an account are sent later; for others the WebSocket is
    /// closed.
    pub refused_notifications: u64,
}

/// A WebSocket: its subscriptions by number, and the purse charged for its own part of each message.
struct Listener {
    topics: BTreeMap<u64, Topic>,
    purse: Arc<Purse>,
}

/// The WebSocket side of the RPC as a machine.
pub struct Subscriptions {
    limits: SubscriptionLimits,
    chain: Arc<dyn Chain>,
    budget: Arc<Budget>,
    /// Charged for text that several subscribers share.
    shared: Arc<Purse>,
    alive: Arc<()>,
    connections: BTreeMap<u64, Listener>,
    next_id: u64,
    news: News,
    metrics: SubscriptionMetrics,
}

impl Subscriptions {
    /// A machine without connections. Notifications count against the budget.
    #[must_use]
    pub fn new(limits: SubscriptionLimits, chain: Arc<dyn Chain>, budget: &Arc<Budget>) -> Self {
        Self {
            limits,
            chain,
            budget: Arc::clone(budget),
            shared: Purse::new(budget),
            alive: Arc::default(),
            connections: BTreeMap::new(),
            next_id: 0,
            news: News::new(),
            metrics: SubscriptionMetrics::default(),
        }
    }

    /// Counters of subscriptions and notifications.
    #[must_use]
    pub fn metrics(&self) -> &SubscriptionMetrics {
        &self.metrics
    }

    /// How many subscriptions a WebSocket has.
    #[must_use]
    pub fn of_connection(&self, connection: u64) -> usize {
        self.connections
            .get(&connection)
            .map_or(0, |listener| listener.topics.len())
    }

    fn open(&mut self, connection: u64, out: &mut Effects<SubscriptionEffect>) {
        if self.connections.len() >= self.limits.connections {
            self.metrics.refused_connections += 1;
            out.push(SubscriptionEffect::Close { connection });
        } else {
            let listener = Listener {
                topics: BTreeMap::new(),
                purse: Purse::new(&self.budget),
            };
            self.connections.entry(connection).or_insert(listener);
        }
    }

    fn close(&mut self, connection: u64) {
        let topics = self
            .connections
            .remove(&connection)
            .map_or(0, |listener| listener.topics.len());
        self.metrics.subscriptions -= topics as u64;
    }

    fn text(&mut self, connection: u64, text: &str, refusal: Option<&RpcError>, out: &mut Effects<SubscriptionEffect>) {
        let Some(purse) = self
            .connections
            .get(&connection)
            .map(|listener| Arc::clone(&listener.purse))
        else {
            return;
        };
        let mut answer = |call: Call| match refusal {
            Some(error) => call.answer(|_, _| Err(error.clone())),
            None => self.answer(connection, call),
        };
        let reply = match request::parse(text.as_bytes()) {
            Err(error) => Some(request::reply(&Value::Null, Err(error))),
            Ok(Body::Single(call)) => answer(call),
            Ok(Body::Batch(calls)) => {
                let replies: Vec<_> = calls.into_iter().filter_map(answer).collect();
                (!replies.is_empty()).then_some(Value::Array(replies))
            }
        };
        out.extend(reply.map(|reply| {
            let mut text = Writer::new(&purse, Arc::downgrade(&self.alive));
            text.must(&reply.to_string());
            SubscriptionEffect::Send {
                connection,
                text: text.finish(),
            }
        }));
    }

    fn answer(&mut self, connection: u64, call: Call) -> Option<Value> {
        call.answer(|method, mut params| {
            if method == "getVersion" {
                return get_version(&*self.chain, params);
            }
            if let Some(name) = method
                .strip_suffix("Unsubscribe")
                .filter(|name| TOPICS.contains(name))
            {
                return self.unsubscribe(connection, name, params);
            }
            let Some(name) = method
                .strip_suffix("Subscribe")
                .filter(|name| TOPICS.contains(name))
            else {
                return Err(RpcError::method_not_found());
            };
            let topic = Topic::parse(name, &mut params, &*self.chain)?;
            self.subscribe(connection, topic)
        })
    }

    fn subscribe(&mut self, connection: u64, topic: Topic) -> Result<Value, RpcError> {
        let full = self.metrics.subscriptions >= self.limits.total as u64;
        let topics = self
            .connections
            .get_mut(&connection)
            .map(|listener| &mut listener.topics);
        let Some(topics) = topics.filter(|_| !full) else {
            self.metrics.refused_subscriptions += 1;
            return Err(RpcError::internal(
                "Internal Error: Subscription refused. Node subscription limit reached",
            ));
        };
        let id = self.next_id;
        self.next_id += 1;
        self.metrics.subscriptions += 1;
        topics.insert(id, topic);
        Ok(json!(id))
    }

    fn unsubscribe(&mut self, connection: u64, name: &str, mut params: Params) -> Result<Value, RpcError> {
        params.arity(1, 1)?;
        let id: u64 = params.take(0)?;
        let topics = self
            .connections
            .get_mut(&connection)
            .map(|listener| &mut listener.topics);
        let removed = topics.and_then(|topics| {
            topics
                .get(&id)
                .is_some_and(|topic| topic.name() == name)
                .then(|| topics.remove(&id))
        });
        if removed.is_none() {
            return Err(RpcError::invalid_params("Invalid subscription id."));
        }
        self.metrics.subscriptions -= 1;
        Ok(json!(true))
    }

    fn event(&mut self, now: Now, event: &ChainEvent, out: &mut Effects<SubscriptionEffect>) {
        if let ChainEvent::Rooted(newest) = event {
            for slot in self.news.root(*newest) {
                self.tell(now, &ChainEvent::Rooted(slot), out);
            }
        } else {
            self.tell(now, event, out);
        }
    }

    fn tell(&mut self, now: Now, event: &ChainEvent, out: &mut Effects<SubscriptionEffect>) {
        if self.metrics.subscriptions == 0 {
            return self.follow(event);
        }
        // A block that travels in time is announced before the node builds on it.
        let written = if let ChainEvent::Frozen(block) = event {
            Timeline::written_by(&block.details.writes)
        } else {
            None
        };
        let timeline = written.map_or_else(|| self.chain.timeline(), Arc::new);
        let number = |slot: &Slot| timeline.number(*slot).get();
        if let Some(update) = slot_update(now, event, &timeline) {
            self.notify_all("slotsUpdates", &update, out);
        }
        match event {
            ChainEvent::Created { slot, parent, root } => {
                let info = json!({ "slot": number(slot), "parent": number(parent), "root": number(root) });
                self.notify_all("slot", &info, out);
            }
            ChainEvent::Rooted(slot) => self.notify_all("root", &json!(number(slot)), out),
            ChainEvent::Frozen(block) => {
                self.received(block, number(&block.slot), out);
                // Until it is final, its transactions would be most of a busy node's memory.
                self.news.keep(if self.reads_transactions() {
                    Arc::clone(block)
                } else {
                    block.with(Vec::new())
                });
            }
            ChainEvent::Vote { vote, signature } => {
                let vote = RpcVote {
                    vote_pubkey: vote.vote_account.to_string(),
                    slots: vote.slots.iter().map(|(slot, _)| number(&Slot::new(*slot))).collect(),
                    hash: vote.hash.to_string(),
                    timestamp: vote.timestamp,
                    signature: signature.to_string(),
                };
                self.notify_all("vote", &json!(vote), out);
            }
            ChainEvent::Moved => self.moved(out),
            ChainEvent::FirstShred(_)
            | ChainEvent::Completed(_)
            | ChainEvent::Dead { .. }
            | ChainEvent::Confirmed(_) => {}
        }
    }

    /// Keeps track of the blocks while nobody listens, so that a new subscriber hears only what is new.
    fn follow(&mut self, event: &ChainEvent) {
        match event {
            ChainEvent::Frozen(block) => self.news.keep(block.with(Vec::new())),
            ChainEvent::Moved => {
                for commitment in Commitment::ALL {
                    self.news.advance(commitment, self.chain.bank(commitment).ledger_slot());
                }
            }
            _ => {}
        }
    }

    /// Whether any subscriber is shown the transactions of blocks.
    fn reads_transactions(&self) -> bool {
        let mut topics = self.connections.values().flat_map(|listener| listener.topics.values());
        topics.any(|topic| matches!(topic, Topic::Block { .. } | Topic::Logs { .. }))
    }

    /// Sends the same notification to every subscriber of the topic with this name.
    fn notify_all(&mut self, name: &'static str, result: &Value, out: &mut Effects<SubscriptionEffect>) {
        let result = result.to_string();
        self.each(out, |topic, notice| {
            if topic.name() == name {
                notice(name, &mut |text| text.raw(&result));
            }
            Next::More
        });
    }

    /// Goes through all subscriptions. `notify` gets a function that sends a notification, and returns how the
    /// subscription goes on.
    fn each(
        &mut self,
        out: &mut Effects<SubscriptionEffect>,
        mut notify: impl FnMut(&mut Topic, &mut dyn FnMut(&str, &mut WriteResult<'_>)) -> Next,
    ) {
        let metrics = &mut self.metrics;
        for (connection, Listener { topics, purse }) in &mut self.connections {
            let mut missed = false;
            topics.retain(|id, topic| {
                let next = notify(topic, &mut |name, result| {
                    let text = notification(Writer::new(purse, Arc::downgrade(&self.alive)), name, *id, result);
                    let Ok(text) = text else {
                        metrics.refused_notifications += 1;
                        missed = true;
                        return;
                    };
                    metrics.notifications += 1;
                    out.push(SubscriptionEffect::Send {
                        connection: *connection,
                        text,
                    });
                });
                missed |= next == Next::Missed;
                metrics.subscriptions -= u64::from(next == Next::Over);
                next != Next::Over
            });
            if missed {
                out.push(SubscriptionEffect::Close {
                    connection: *connection,
                });
            }
        }
    }

    /// Checks the three banks, and notifies subscribers of what is new in them.
    fn moved(&mut self, out: &mut Effects<SubscriptionEffect>) {
        let (chain, shared, alive) = (
            Arc::clone(&self.chain),
            Arc::clone(&self.shared),
            Arc::clone(&self.alive),
        );
        for commitment in Commitment::ALL {
            let bank = chain.bank(commitment);
            let mut fresh = self.news.advance(commitment, bank.ledger_slot());
            renumber(&mut fresh.blocks, &chain.timeline());
            for block in fresh
                .blocks
                .iter_mut()
                .filter(|block| block.entries > 0 && block.transactions.is_empty())
            {
                if let Some(stored) = self
                    .reads_transactions()
                    .then(|| chain.history().block(block.slot))
                    .flatten()
                {
                    *block = block.with(stored.transactions);
                }
            }
            let changed = fresh
                .whole
                .then(|| fresh.blocks.iter().flat_map(|block| &block.changed).copied().collect());
            let changed: Option<BTreeSet<Pubkey>> = changed;
            let moment = Moment {
                chain: &*chain,
                bank: &*bank,
                commitment,
                blocks: &fresh.blocks,
                changed: changed.as_ref(),
            };
            let mut written = Written::new(&shared, &alive);
            self.each(out, |topic, notice| {
                let notifications = topic.notifications(&moment, &mut written);
                for (slot, value) in &notifications.values {
                    notice(topic.name(), &mut |text| {
                        text.raw(&format!(r#"{{"context":{{"slot":{slot}}},"value":"#))?;
                        text.share(value)?;
                        text.raw("}")
                    });
                }
                notifications.next
            });
            if written.refused > 0 {
                self.metrics.refused_notifications += written.refused;
                out.push(SubscriptionEffect::Full);
            }
        }
    }

    /// Tells subscribers who asked for it that their transaction has arrived in a block.
    fn received(&mut self, block: &FrozenBlock, slot: u64, out: &mut Effects<SubscriptionEffect>) {
        let result = json!({ "context": { "slot": slot }, "value": "receivedSignature" }).to_string();
        self.each(out, |topic, notice| {
            if topic.receives(block) {
                notice(topic.name(), &mut |text| text.raw(&result));
            }
            Next::More
        });
    }
}

impl Machine for Subscriptions {
    type Input = SubscriptionInput;
    type Effect = SubscriptionEffect;

    fn handle(&mut self, now: Now, input: SubscriptionInput, out: &mut Effects<SubscriptionEffect>) {
        match input {
            SubscriptionInput::Opened(connection) => self.open(connection, out),
            SubscriptionInput::Text { connection, text } => self.text(connection, &text, None, out),
            SubscriptionInput::Refused {
                connection,
                text,
                error,
            } => self.text(connection, &text, Some(&error), out),
            SubscriptionInput::Closed(connection) => self.close(connection),
            SubscriptionInput::Event(event) => self.event(now, &event, out),
        }
    }

    fn handle_timeout(&mut self, _: Now, _: &mut Effects<SubscriptionEffect>) {}

    fn poll_timeout(&self) -> Option<Now> {
        None
    }
}

/// Gives blocks the slot numbers that clients see.
fn renumber(blocks: &mut [Arc<FrozenBlock>], timeline: &Timeline) {
    for block in blocks {
        let slot = timeline.number(block.slot);
        let parent = timeline.number(block.meta.parent);
        if (slot, parent) != (block.slot, block.meta.parent) {
            let block = Arc::make_mut(block);
            block.slot = slot;
            block.meta.parent = parent;
        }
    }
}

/// Writes the result of a notification.
type WriteResult<'a> = dyn FnMut(&mut Writer) -> Result<(), RpcError> + 'a;

fn notification(mut text: Writer, name: &str, id: u64, result: &mut WriteResult<'_>) -> Result<Text, RpcError> {
    text.raw(r#"{"jsonrpc":"2.0","method":""#)?;
    text.raw(name)?;
    text.raw(r#"Notification","params":{"result":"#)?;
    result(&mut text)?;
    text.raw(r#","subscription":"#)?;
    text.raw(&id.to_string())?;
    text.raw("}}")?;
    Ok(text.finish())
}
