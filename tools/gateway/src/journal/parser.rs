//! Turns raw traffic into events and facts.

use super::{Event, Exchange, Fact, Outcome, Stamp, Traffic, bundles::Bundles};
use crate::{
    Commitment, Transaction,
    call::Call,
    effect::Contents,
    fault::{BLOCK_ENGINE, Fault},
    node_message::{NodeMessage, Notification},
};
use serde_json::Value;
use std::{collections::VecDeque, time::Duration};
use sundog_types::{
    bounded::{BoundedMap, Evict},
    quote::printable,
};

/// Subscriptions that are followed. When it is full, those of the oldest WebSocket are forgotten.
const SUBSCRIPTIONS_MAX: usize = 16_384;
/// The longest text that an event keeps, in characters.
const TEXT_CHARS_MAX: usize = 100;

pub(super) struct Parser {
    /// Subscribe calls without a response, by WebSocket and request id.
    requested: BoundedMap<(u64, String), Call>,
    /// By WebSocket and subscription id.
    subscriptions: BoundedMap<(u64, u64), Call>,
    pub blockhashes: Blockhashes,
    bundles: Bundles,
}

/// Measures how long the app keeps a blockhash before it uses it.
#[derive(Default)]
pub(super) struct Blockhashes {
    /// When each was handed out, newest first.
    fetched: VecDeque<(String, Stamp)>,
    /// The longest time from fetching a blockhash to a send with it that got no JSON-RPC error.
    pub longest_use: Duration,
}

impl Blockhashes {
    /// The oldest is forgotten. This many last a minute at the default slot time.
    const CAPACITY: usize = 1_200;

    fn note_fetch(&mut self, blockhash: &str, at: Stamp) {
        if self.fetched.iter().all(|(known, _)| known != blockhash) {
            self.fetched.push_front((blockhash.to_owned(), at));
            self.fetched.truncate(Self::CAPACITY);
        }
    }

    /// Notes a send with this blockhash, and returns how many slots ago the app fetched it, or 0 if that is unknown.
    fn note_use(&mut self, blockhash: &str, at: Stamp, is_refused: bool) -> u64 {
        let Some((_, fetched)) = self.fetched.iter().find(|(known, _)| known == blockhash) else {
            return 0;
        };
        if !is_refused {
            let age = Duration::from_micros(at.micros.saturating_sub(fetched.micros));
            self.longest_use = self.longest_use.max(age);
        }
        at.slot.saturating_sub(fetched.slot)
    }
}

impl Default for Parser {
    fn default() -> Self {
        Self {
            requested: BoundedMap::new(SUBSCRIPTIONS_MAX, Evict::Lowest),
            subscriptions: BoundedMap::new(SUBSCRIPTIONS_MAX, Evict::Lowest),
            blockhashes: Blockhashes::default(),
            bundles: Bundles::default(),
        }
    }
}

impl Parser {
    pub(crate) fn read(&mut self, traffic: Traffic) -> Vec<Event> {
        match traffic {
            Traffic::Http(exchange) => http_events(*exchange, &mut self.blockhashes, &mut self.bundles),
            Traffic::FromApp { socket, request } => self.app_message(socket, *request).into_iter().collect(),
            Traffic::FromNode { socket, at, text } => self.node_message(socket, at, &text).into_iter().collect(),
            Traffic::Dropped { socket, at } => vec![self.dropped(socket, at)],
            Traffic::Grpc(event) => vec![*event],
        }
    }

    /// The event for a subscription. Other WebSocket calls have none.
    fn app_message(&mut self, socket: u64, exchange: Exchange) -> Option<Event> {
        let Exchange {
            began: at,
            request,
            fault,
            detail,
            origin,
            position,
            ..
        } = exchange;
        let mut call = Call::parse_all(&request).into_iter().next()?;
        if call.method.ends_with("Unsubscribe") {
            self.subscriptions.remove(&(socket, call.param(0).as_u64()?));
        }
        if !call.method.ends_with("Subscribe") {
            return None;
        }

        let mut event = Event {
            fault,
            detail,
            origin,
            position,
            ..event_of(&call, at, at)
        };
        match (call.method.as_str(), event.subject.clone()) {
            ("signatureSubscribe", Some(signature)) => event.facts.push(Fact::Polled { signature }),
            ("accountSubscribe" | "logsSubscribe", Some(address)) => event.facts.push(Fact::Subscribed { address }),
            _ => return Some(event),
        }

        // Only these parts are needed later, and the rest can be long.
        call.params = vec![
            event.subject.clone().into(),
            serde_json::json!({"commitment": call.commitment().name()}),
        ];
        let id = shorten(&call.id.take().to_string());
        self.requested.insert((socket, id), call);
        Some(event)
    }

    /// The event for a notification. A reply to a subscribe call has none, but tells us the subscription's id.
    fn node_message(&mut self, socket: u64, at: Stamp, text: &[u8]) -> Option<Event> {
        let message: NodeMessage = serde_json::from_slice(text).ok()?;
        let Some(Notification { subscription, result }) = &message.params else {
            let call = self.requested.remove(&(socket, shorten(&message.id.to_string())))?;
            self.subscriptions.insert((socket, message.result.as_u64()?), call);
            return None;
        };

        let call = self.subscriptions.get(&(socket, *subscription))?;
        let slot = result["context"]["slot"].as_u64()?;
        let commitment = call.commitment();
        let mut event = event_of(call, at, at);
        let subject = event.subject.clone()?;
        event.method = shorten(&message.method);
        event.response = summarize_result(result);

        if call.method != "signatureSubscribe" {
            event.facts.push(Fact::Notified {
                address: subject,
                slot,
                commitment,
            });
        } else if result["value"].is_object() {
            // Otherwise the value is `receivedSignature`, which does not mean that the transaction is in a block.
            event.facts.push(Fact::SawLanded {
                signature: subject,
                slot,
                commitment,
            });
        }

        // A logs notification also names its transaction.
        if let Some(signature) = result["value"]["signature"].as_str() {
            event.facts.push(Fact::SawLanded {
                signature: signature.to_owned(),
                slot,
                commitment,
            });
        }
        Some(event)
    }

    /// The event for a WebSocket that a fault closed, with the account and logs subscriptions that the app lost.
    fn dropped(&mut self, socket: u64, at: Stamp) -> Event {
        let mut facts = Vec::new();
        for (_, call) in self.subscriptions.range((socket, 0)..=(socket, u64::MAX)) {
            if call.method != "signatureSubscribe"
                && let Some(address) = call.param(0).as_str()
            {
                facts.push(Fact::Unsubscribed {
                    address: address.to_owned(),
                });
            }
        }
        self.subscriptions.retain(|(owner, _), _| *owner != socket);

        Event {
            began: at,
            ended: at,
            method: "WebSocket".to_owned(),
            response: "the connection closed".to_owned(),
            facts,
            ..Event::default()
        }
    }
}

fn event_of(call: &Call, began: Stamp, ended: Stamp) -> Event {
    let subject = call
        .subjects()
        .first()
        .filter(|subject| subject.len() <= TEXT_CHARS_MAX)
        .map(|subject| (*subject).to_owned());
    Event {
        began,
        ended,
        method: shorten(&call.method),
        subject,
        read_refusal: crate::read_service::ReadRefusal::of(call),
        ..Event::default()
    }
}

/// One event for each call of an HTTP request, or for each transaction if the call sends a bundle.
fn http_events(mut exchange: Exchange, blockhashes: &mut Blockhashes, bundles: &mut Bundles) -> Vec<Event> {
    let calls = exchange.calls();
    let is_batch = exchange.request.trim_ascii_start().starts_with(b"[");
    let faulted_index = exchange.fault.as_ref().map_or(0, |fault| faulted_call(fault, &calls));
    let replies = exchange.outcome.replies(&calls);
    let unseen_replies = match &exchange.unseen {
        Some(unseen) => unseen.replies(&calls),
        None => Vec::new(),
    };

    let mut events = Vec::new();
    for (index, (call, reply)) in calls.iter().zip(replies).enumerate() {
        let mut event = event_of(call, exchange.began, exchange.ended);
        event.node = exchange.member_nodes.get(index).copied().unwrap_or(exchange.node);
        event.response = summarize(&exchange.outcome, &reply);
        if index == faulted_index {
            move_fault_to_event(&mut exchange, &reply, &mut event);
        }
        event.origin = exchange.origin.clone();
        event.position = exchange.position.clone();
        if is_batch {
            event.member = Some(index as u32 + 1);
        }
        event.is_unanswered = !matches!(
            exchange.outcome,
            Outcome::Body(_) | Outcome::BadRequest(_) | Outcome::TooLong
        );
        event.is_refused = reply["error"].is_object();
        event.error_code = reply["error"]["code"].as_i64();

        if let Some(blockhash) = reply["result"]["value"]["blockhash"].as_str() {
            blockhashes.note_fetch(blockhash, exchange.began);
        }

        let sent = call.decode_all();
        let bundle_id = call.bundle_id();
        if sent.is_empty() {
            let is_about_bundles = BLOCK_ENGINE.contains(&call.method.as_str());
            event.facts = if is_about_bundles {
                bundles.facts_of(call, &reply)
            } else {
                facts_of(call, &reply)
            };
            events.push(event);
            continue;
        }

        for (bundle_index, decoded) in (0..).zip(&sent) {
            let Some(mut transaction) = Transaction::of(decoded) else {
                continue;
            };
            // Only the first transaction of a bundle carries the fault.
            let mut event = Event {
                fault: event.fault.take(),
                ..event.clone()
            };
            event.contents = Contents::of(&decoded.message);
            if !event.contents.has_durable_nonce {
                let blockhash = decoded.message.recent_blockhash().to_string();
                event.blockhash_age = blockhashes.note_use(&blockhash, exchange.began, event.is_refused);
            }

            if bundle_id.is_some() {
                event.bundle_index = Some(bundle_index);
            } else if let Some(accepted) = unseen_replies.get(index).unwrap_or(&reply)["result"].as_str() {
                // With `skipSigVerify`, the node may have replaced the signature.
                accepted.clone_into(&mut transaction.signature);
            }
            event.subject = Some(transaction.signature.clone());
            event.facts = vec![Fact::Sent {
                transaction,
                is_acknowledged: reply["result"].is_string(),
            }];
            events.push(event);
        }
        if let Some(id) = bundle_id {
            bundles.add(id, call.signatures());
        }
    }
    events
}

fn move_fault_to_event(exchange: &mut Exchange, reply: &Value, event: &mut Event) {
    event.fault = exchange.fault.take();
    event.detail = exchange.detail.take();
    event.was_prefunded = exchange.was_prefunded;

    // The detail of a stale read is what the primary node responded.
    if let Some(fresh) = exchange.fresh.take() {
        let fresh_reply = fresh.json();
        event.lag_hid_nothing = replies_agree(&fresh_reply, reply);
        event.detail = Some(summarize(&fresh, &fresh_reply));
    }
}

/// The call whose event carries a request's fault. For a whole batch that is the first send, where most is at stake.
fn faulted_call(fault: &Fault, calls: &[Call]) -> usize {
    match fault.member {
        Some(member) => (member as usize).saturating_sub(1),
        None => calls.iter().position(Call::is_send).unwrap_or(0),
    }
}

/// What a read told the app.
fn facts_of(call: &Call, reply: &Value) -> Vec<Fact> {
    let result = &reply["result"];
    let commitment = call.commitment();
    let subjects = call
        .subjects()
        .into_iter()
        .filter(|subject| subject.len() <= TEXT_CHARS_MAX)
        .map(str::to_owned);
    let status_fact = |signature: String, status: &Value| match status["slot"].as_u64() {
        Some(slot) => {
            let commitment = Commitment::parse(&status["confirmationStatus"]).unwrap_or(commitment);
            Fact::SawLanded {
                signature,
                slot,
                commitment,
            }
        }
        None => Fact::Polled { signature },
    };

    let mut facts = Vec::new();
    match call.method.as_str() {
        "getSignatureStatuses" => {
            for (index, signature) in subjects.enumerate() {
                facts.push(status_fact(signature, &result["value"][index]));
            }
        }
        "getTransaction" if reply.get("result").is_some_and(Value::is_null) => {
            facts.extend(subjects.map(|signature| Fact::NotFound { signature, commitment }));
        }
        "getTransaction" => facts.extend(subjects.map(|signature| status_fact(signature, result))),
        "getSignaturesForAddress" => {
            for entry in result.as_array().into_iter().flatten() {
                if let Some(signature) = entry["signature"].as_str() {
                    facts.push(status_fact(signature.to_owned(), entry));
                }
            }
        }
        "getAccountInfo" | "getBalance" | "getMultipleAccounts" | "getTokenAccountBalance" | "getTokenSupply" => {
            if let Some(slot) = result["context"]["slot"].as_u64() {
                facts.extend(subjects.map(|address| Fact::Read {
                    address,
                    slot,
                    commitment,
                }));
            }
        }
        _ => {}
    }
    facts
}

fn summarize(outcome: &Outcome, reply: &Value) -> String {
    match outcome {
        Outcome::Lost => "nothing: the connection closed".to_owned(),
        Outcome::Abandoned => "nothing for as long as it waited".to_owned(),
        Outcome::OverQuota => "HTTP 429, error -32429: max usage reached".to_owned(),
        Outcome::EngineBusy => "HTTP 429, error -32097: Network congested".to_owned(),
        Outcome::Status(429) => "HTTP 429, Retry-After: 1".to_owned(),
        Outcome::Status(status) => format!("HTTP {status}"),
        Outcome::TooLong => "a long response".to_owned(),
        Outcome::BadRequest(_) => format!("HTTP 400, {}", summarize_reply(reply)),
        Outcome::Body(_) => summarize_reply(reply),
    }
}

/// Whether two replies agree, apart from the slot in their context.
fn replies_agree(one: &Value, other: &Value) -> bool {
    let [one, other] = [one, other].map(|reply| {
        ["/result/value", "/result", "/error"]
            .into_iter()
            .find_map(|path| reply.pointer(path))
    });
    one == other
}

fn summarize_reply(reply: &Value) -> String {
    match reply["error"]["message"].as_str() {
        Some(message) => shorten(&format!("error {}: {message}", reply["error"]["code"])),
        None => summarize_result(&reply["result"]),
    }
}

fn summarize_result(result: &Value) -> String {
    match result["context"]["slot"].as_u64() {
        Some(slot) => format!("{} at slot {slot}", shorten(&result["value"].to_string())),
        None => shorten(&result.to_string()),
    }
}

/// The start of a text, on one line.
fn shorten(text: &str) -> String {
    let start: String = text.chars().take(TEXT_CHARS_MAX).collect();
    let mut short = printable(&start);
    if text.chars().nth(TEXT_CHARS_MAX).is_some() {
        short.push('…');
    }
    short
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn frame(parser: &mut Parser, from_app: bool, message: &Value) -> Vec<Fact> {
        let socket = 1;
        let at = Stamp::default();
        let text = message.to_string().into();
        let traffic = if from_app {
            Traffic::FromApp {
                socket,
                request: Box::new(Exchange::new(at, text)),
            }
        } else {
            Traffic::FromNode { socket, at, text }
        };
        parser.read(traffic).into_iter().flat_map(|event| event.facts).collect()
    }

    #[test]
    fn replies_that_differ_only_in_their_context_agree() {
        let reply =
            |slot: u64, value: Option<u64>| serde_json::json!({"result": {"context": {"slot": slot}, "value": value}});
        assert!(replies_agree(&reply(40, Some(5)), &reply(9, Some(5))));
        assert!(!replies_agree(&reply(40, Some(5)), &reply(9, None)));
    }

    #[test]
    fn a_subscription_is_followed_until_its_socket_is_dropped() {
        let mut parser = Parser::default();
        let address = "A".to_owned();
        let subscribe =
            json!({"id": 4, "method": "logsSubscribe", "params": [{"mentions": ["A"]}, {"commitment": "confirmed"}]});
        assert_eq!(
            frame(&mut parser, true, &subscribe),
            [Fact::Subscribed {
                address: address.clone()
            }]
        );
        assert_eq!(frame(&mut parser, false, &json!({"id": 4, "result": 9})), []);
        let result = json!({"context": {"slot": 7}, "value": {"signature": "S"}});
        let notification = json!({"method": "logsNotification", "params": {"subscription": 9, "result": result}});
        let told = Fact::SawLanded {
            signature: "S".into(),
            slot: 7,
            commitment: Commitment::Confirmed,
        };
        assert_eq!(
            frame(&mut parser, false, &notification),
            [
                Fact::Notified {
                    address: address.clone(),
                    slot: 7,
                    commitment: Commitment::Confirmed
                },
                told
            ]
        );
        assert_eq!(
            parser.dropped(1, Stamp::default()).facts,
            [Fact::Unsubscribed { address }]
        );
        assert_eq!(frame(&mut parser, false, &notification), []);
    }

    #[test]
    fn the_replies_of_a_batch_are_matched_by_id() {
        let request = json!([
            {"id": 1, "method": "getBalance", "params": ["A"]},
            {"id": 2, "method": "getSignatureStatuses", "params": [["S", "T"]]},
        ]);
        let statuses = json!({"context": {"slot": 9}, "value": [null, {"slot": 8, "confirmationStatus": "processed"}]});
        let reply = json!([{"id": 2, "result": statuses}, {"id": 1, "result": {"context": {"slot": 5}, "value": 3}}]);
        let mut exchange = Exchange::new(Stamp::default(), request.to_string().into());
        exchange.outcome = Outcome::Body(reply.to_string().into());
        let events = http_events(exchange, &mut Blockhashes::default(), &mut Bundles::default());
        assert_eq!(events[0].response, "3 at slot 5");
        assert_eq!(
            events[0].facts,
            [Fact::Read {
                address: "A".into(),
                slot: 5,
                commitment: Commitment::Finalized
            }]
        );
        let told = Fact::SawLanded {
            signature: "T".into(),
            slot: 8,
            commitment: Commitment::Processed,
        };
        assert_eq!(events[1].facts, [Fact::Polled { signature: "S".into() }, told]);
    }

    #[test]
    fn the_longest_time_from_fetching_to_using_a_blockhash_is_measured() {
        let mut blockhashes = Blockhashes::default();
        let at = |micros| Stamp { micros, slot: 0 };
        for number in 0..=Blockhashes::CAPACITY as u64 {
            blockhashes.note_fetch(&number.to_string(), at(number));
        }
        for blockhash in ["0", "7", "9"] {
            blockhashes.note_use(blockhash, at(5_007), false);
        }

        let refused_at = Stamp {
            micros: 9_000,
            slot: 160,
        };
        assert_eq!(blockhashes.note_use("7", refused_at, true), 160);
        assert_eq!(blockhashes.longest_use, Duration::from_millis(5));
    }

    #[test]
    fn unanswered_subscriptions_are_bounded() {
        let mut parser = Parser::default();
        for id in 0..=SUBSCRIPTIONS_MAX {
            frame(
                &mut parser,
                true,
                &json!({"id": id, "method": "accountSubscribe", "params": ["A"]}),
            );
        }
        assert_eq!(parser.requested.len(), SUBSCRIPTIONS_MAX);
    }
}
