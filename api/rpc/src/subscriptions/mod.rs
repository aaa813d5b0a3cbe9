//! Keeps subscriptions and notifies subscribers (protocol/rpc.md#subscriptions).

mod blocks;
mod news;
mod ports;
mod registry;
mod topic;
mod written;

use crate::{
    budget::{Budget, Purse},
    chain::Chain,
    cheater::{Cheater, Landing},
    commitment::Commitment,
    error::RpcError,
    methods::get_version,
    params::Params,
    request::{self, Body, Call},
    text::{Text, Writer},
};
use news::News;
pub use ports::{ChainEvent, SubscriptionEffect, SubscriptionInput};
use registry::{Registry, Subscription};
use serde_json::{Value, json};
use solana_rpc_client_types::response::RpcVote;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};
use sundog_cheats::Timeline;
use sundog_ledger::FrozenBlock;
use sundog_types::{Effects, Machine, Now, Slot, executed::ExecutedTransaction};
pub use topic::TOPICS;
use topic::{Hits, Moment, Next, Topic, landed_signature, slot_update};
use written::Written;

/// Limits on subscriptions. Beyond them, a subscription is refused with an error, and a connection is closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SubscriptionLimits {
    /// Connections at once.
    pub connections: usize,
    /// Subscriptions over all connections, or on one alone, as in Agave.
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

/// A WebSocket: the ids of its subscriptions, and the purse charged for its own part of each message.
struct Listener {
    ids: BTreeSet<u64>,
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
    registry: Registry,
    next_id: u64,
    /// The last value of [`Landing::replacements`].
    replacements: u64,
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
            registry: Registry::default(),
            next_id: 0,
            replacements: 0,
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
            .map_or(0, |listener| listener.ids.len())
    }

    fn open(&mut self, connection: u64, out: &mut Effects<SubscriptionEffect>) {
        if self.connections.len() >= self.limits.connections {
            self.metrics.refused_connections += 1;
            out.push(SubscriptionEffect::Close { connection });
        } else {
            let listener = Listener {
                ids: BTreeSet::new(),
                purse: Purse::new(&self.budget),
            };
            self.connections.entry(connection).or_insert(listener);
        }
    }

    fn close(&mut self, connection: u64) {
        let listener = self.connections.remove(&connection);
        for id in listener.into_iter().flat_map(|listener| listener.ids) {
            self.end(id);
        }
    }

    fn end(&mut self, id: u64) {
        if let Some(subscription) = self.registry.remove(id)
            && let Some(listener) = self.connections.get_mut(&subscription.connection)
        {
            listener.ids.remove(&id);
        }
        self.metrics.subscriptions = self.registry.len() as u64;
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
            if let Some(name) = method.strip_suffix("Unsubscribe").filter(|name| TOPICS.contains(name)) {
                return self.unsubscribe(connection, name, params);
            }
            let Some(name) = method.strip_suffix("Subscribe").filter(|name| TOPICS.contains(name)) else {
                return Err(RpcError::method_not_found());
            };
            let topic = Topic::parse(name, &mut params, &*self.chain)?;
            self.subscribe(connection, topic)
        })
    }

    fn subscribe(&mut self, connection: u64, topic: Topic) -> Result<Value, RpcError> {
        let listener = match self.connections.get_mut(&connection) {
            Some(listener) if self.registry.len() < self.limits.total => listener,
            _ => {
                self.metrics.refused_subscriptions += 1;
                return Err(RpcError::internal(
                    "Internal Error: Subscription refused. Node subscription limit reached",
                ));
            }
        };
        let id = self.next_id;
        self.next_id += 1;
        self.metrics.subscriptions += 1;
        listener.ids.insert(id);
        self.registry.insert(id, Subscription { connection, topic });
        Ok(json!(id))
    }

    fn unsubscribe(&mut self, connection: u64, name: &str, mut params: Params) -> Result<Value, RpcError> {
        params.arity(1, 1)?;
        let id: u64 = params.take(0)?;
        let subscription = self.registry.get_mut(id);
        if !subscription.is_some_and(|each| each.connection == connection && each.topic.name() == name) {
            return Err(RpcError::invalid_params("Invalid subscription id."));
        }
        self.end(id);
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
        if self.registry.has_any("slotsUpdates")
            && let Some(update) = slot_update(now, event, &timeline)
        {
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
                self.news.keep(block, self.reads_transactions());
            }
            ChainEvent::Vote { vote, signature } if self.registry.has_any("vote") => {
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
            | ChainEvent::Vote { .. }
            | ChainEvent::Confirmed(_) => {}
        }
    }

    /// Keeps track of the blocks while nobody listens, so that a new subscriber hears only what is new.
    fn follow(&mut self, event: &ChainEvent) {
        match event {
            ChainEvent::Frozen(block) => self.news.keep(block, false),
            ChainEvent::Moved => {
                for commitment in Commitment::ALL {
                    let bank = self.chain.bank(commitment);
                    self.news.advance(commitment, bank.ledger_slot(), bank.hash());
                }
            }
            _ => {}
        }
    }

    /// Whether any subscriber is shown the transactions of blocks.
    fn reads_transactions(&self) -> bool {
        self.registry.has_any("block") || self.registry.has_any("logs")
    }

    /// Sends the same notification to every subscriber of the topic with this name.
    fn notify_all(&mut self, name: &'static str, result: &Value, out: &mut Effects<SubscriptionEffect>) {
        let ids = Vec::from_iter(self.registry.named(name));
        if ids.is_empty() {
            return;
        }
        let result = result.to_string();
        let mut missed = BTreeSet::new();
        for id in ids {
            missed.extend(self.notify(id, &mut |text| text.raw(&result), out).err());
        }
        close_all(missed, out);
    }

    /// Sends one notification.
    ///
    /// # Errors
    /// The subscriber's connection, if there is no memory for the notification.
    fn notify(
        &mut self,
        id: u64,
        result: &mut WriteResult<'_>,
        out: &mut Effects<SubscriptionEffect>,
    ) -> Result<(), u64> {
        let Some(Subscription { connection, topic }) = self.registry.get_mut(id) else {
            return Ok(());
        };
        let connection = *connection;
        let text = Writer::new(&self.connections[&connection].purse, Arc::downgrade(&self.alive));
        let Ok(text) = notification(text, topic.name(), id, result) else {
            self.metrics.refused_notifications += 1;
            return Err(connection);
        };
        self.metrics.notifications += 1;
        out.push(SubscriptionEffect::Send { connection, text });
        Ok(())
    }

    /// Checks the three banks, and notifies subscribers of what is new in them.
    fn moved(&mut self, out: &mut Effects<SubscriptionEffect>) {
        let chain = Arc::clone(&self.chain);
        self.follow_replacements();
        for commitment in Commitment::ALL {
            let bank = chain.bank(commitment);
            let mut fresh = self.news.advance(commitment, bank.ledger_slot(), bank.hash());
            renumber(&mut fresh.blocks, &chain.timeline());
            if self.reads_transactions() {
                // These blocks arrived before the first subscriber that reads their transactions.
                for block in &mut fresh.blocks {
                    if block.lacks_transactions()
                        && let Ok(Some(stored)) = chain.history().stored_block(block.slot)
                        && stored.meta.blockhash == block.meta.blockhash
                    {
                        *block = block.with(stored.transactions);
                    }
                }
            }

            let concerned = self.registry.concerned(commitment, &*bank, &fresh);
            let moment = Moment {
                chain: &*chain,
                bank: &*bank,
                blocks: &fresh.blocks,
                is_whole: fresh.whole,
            };
            self.notify_concerned(&moment, concerned, out);
        }
    }

    fn notify_concerned(
        &mut self,
        moment: &Moment<'_>,
        concerned: BTreeMap<u64, Hits>,
        out: &mut Effects<SubscriptionEffect>,
    ) {
        let shared = Arc::clone(&self.shared);
        let alive = Arc::clone(&self.alive);
        let mut written = Written::new(&shared, &alive);
        let mut missed = BTreeSet::new();
        for (id, hits) in concerned {
            let Some(Subscription { connection, topic }) = self.registry.get_mut(id) else {
                continue;
            };
            let connection = *connection;
            let notifications = topic.notifications(moment, &hits, &mut written);
            for (slot, value) in &notifications.values {
                let mut result = |text: &mut Writer| {
                    text.raw(&format!(r#"{{"context":{{"slot":{slot}}},"value":"#))?;
                    text.share(value)?;
                    text.raw("}")
                };
                missed.extend(self.notify(id, &mut result, out).err());
            }

            match notifications.next {
                Next::More => {}
                Next::Soon => self.registry.make_due(id),
                Next::Over => self.end(id),
                Next::Missed => drop(missed.insert(connection)),
            }
        }

        close_all(missed, out);
        if written.refused > 0 {
            self.metrics.refused_notifications += written.refused;
            out.push(SubscriptionEffect::Full);
        }
    }

    /// A client may subscribe to a signature before it sends the transaction, which impersonation then gives another one.
    fn follow_replacements(&mut self) {
        let landing = self.chain.cheater().and_then(Cheater::landing);
        let replacements = landing.map_or(0, Landing::replacements);
        if std::mem::replace(&mut self.replacements, replacements) == replacements {
            return;
        }
        for id in Vec::from_iter(self.registry.named("signature")) {
            let Some(mut subscription) = self.registry.remove(id) else {
                continue;
            };
            if let Topic::Signature { signature, landed, .. } = &mut subscription.topic {
                *landed = landed_signature(&*self.chain, signature);
            }
            self.registry.insert(id, subscription);
        }
    }

    /// Tells subscribers who asked for it that their transaction has arrived in a block.
    fn received(&mut self, block: &FrozenBlock, slot: u64, out: &mut Effects<SubscriptionEffect>) {
        if !self.registry.has_any("signature") {
            return;
        }
        let result = json!({ "context": { "slot": slot }, "value": "receivedSignature" }).to_string();
        let mut missed = BTreeSet::new();
        for signature in block.transactions.iter().map(ExecutedTransaction::signature) {
            for id in Vec::from_iter(self.registry.of_signature(&signature)) {
                if self
                    .registry
                    .get_mut(id)
                    .is_some_and(|each| each.topic.receives(&signature))
                {
                    missed.extend(self.notify(id, &mut |text| text.raw(&result), out).err());
                }
            }
        }
        close_all(missed, out);
    }
}

/// Closes the connections that have lost a notification.
fn close_all(connections: BTreeSet<u64>, out: &mut Effects<SubscriptionEffect>) {
    out.extend(
        connections
            .into_iter()
            .map(|connection| SubscriptionEffect::Close { connection }),
    );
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
