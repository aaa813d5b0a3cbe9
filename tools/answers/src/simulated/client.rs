//! One client of a simulated node, with the real RPC methods and subscriptions behind it.

use crate::{
    answer::{Answer, EXPIRED, Refusal, Response},
    question::{Question, Topic},
    read::Exchange,
    workload::Addresses,
};
use serde::Deserialize as _;
use serde_json::{Value, json};
use solana_sdk_ids::sysvar;
use std::{collections::BTreeMap, sync::Arc};
use sundog_backend::NodeChain;
use sundog_rpc::{
    Budget, ChainEvent, Commitment, Purse, Rpc, SubscriptionEffect, SubscriptionInput, Subscriptions, Text,
    subscriptions::SubscriptionLimits,
};
use sundog_types::{Machine as _, Now};

/// No response of a run comes near this, so none is refused for its size.
const BUDGET_BYTES: usize = 1 << 30;
const CONNECTION: u64 = 0;

/// Calls a method as the HTTP server does.
pub(super) fn ask(chain: &NodeChain, question: Question) -> Exchange {
    let purse = Purse::new(&Budget::new(BUDGET_BYTES));
    let call = |method: &str, params: &Value| {
        let reply = Rpc::new().call(chain, request(method, params).as_bytes(), &purse);
        Some(response(&reply.body))
    };
    Exchange::ask(question, &call).expect("every call has a response")
}

/// A WebSocket with subscriptions at every commitment.
pub(super) struct Subscriber {
    chain: Arc<NodeChain>,
    machine: Subscriptions,
    /// By subscription id.
    questions: BTreeMap<u64, Question>,
    /// Whether the node has closed it, because it could not send a notification.
    pub(super) is_closed: bool,
}

impl Subscriber {
    /// A failure of the whole connection is reported under this question.
    pub(super) const QUESTION: Question = Question {
        topic: Topic::ProgramNotification,
        commitment: Commitment::Processed,
    };

    pub(super) fn new(chain: Arc<NodeChain>, addresses: &Addresses) -> Self {
        let mut subscriber = Self {
            chain: Arc::clone(&chain),
            machine: Subscriptions::new(SubscriptionLimits::default(), chain, &Budget::new(BUDGET_BYTES)),
            questions: BTreeMap::new(),
            is_closed: false,
        };
        subscriber.handle(SubscriptionInput::Opened(CONNECTION));

        let watched = [sysvar::clock::ID, addresses.payer, addresses.holders[0]];
        for commitment in Commitment::ALL {
            for address in watched {
                subscriber.subscribe("accountSubscribe", Topic::AccountNotification(address), commitment);
            }
            subscriber.subscribe("programSubscribe", Topic::ProgramNotification, commitment);
        }
        subscriber.subscribe("blockSubscribe", Topic::BlockNotification(0), Commitment::Confirmed);
        subscriber
    }

    /// Passes on the node's events, and returns the notifications that they cause.
    pub(super) fn follow(&mut self, events: Vec<ChainEvent>) -> Vec<Exchange> {
        let mut exchanges = Vec::new();
        for event in events {
            for text in self.handle(SubscriptionInput::Event(event)) {
                let mut notification: Value = serde_json::from_slice(&text.to_vec()).expect("a notification is JSON");
                let params = &mut notification["params"];
                let id = params["subscription"].as_u64().expect("it names its subscription");
                let result = params["result"].take();

                let mut question = self.questions[&id].clone();
                if let Topic::BlockNotification(slot) = &mut question.topic {
                    *slot = result["value"]["slot"].as_u64().unwrap_or_default();
                }
                exchanges.push(Exchange {
                    answer: Answer::of(&question, Ok(result)),
                    question,
                    first_available: 0,
                });
            }

            if self.is_closed {
                let refusal = Refusal {
                    code: EXPIRED,
                    message: "the node closed the WebSocket".to_owned(),
                };
                exchanges.push(Exchange {
                    question: Self::QUESTION,
                    answer: Answer::Refused(refusal),
                    first_available: 0,
                });
                break;
            }
        }

        let ledger = &self.chain.ledger_history().ledger;
        let first_available = ledger.first_available().expect("memory does not fail");
        for exchange in &mut exchanges {
            exchange.first_available = first_available.get();
        }
        exchanges
    }

    fn subscribe(&mut self, method: &str, topic: Topic, commitment: Commitment) {
        let question = Question { topic, commitment };
        let replies = self.handle(SubscriptionInput::Text {
            connection: CONNECTION,
            text: request(method, &question.params()),
        });
        let id = response(&replies[0]).expect("the subscription is valid");
        self.questions.insert(id.as_u64().expect("it has a number"), question);
    }

    /// Returns the messages for the client.
    fn handle(&mut self, input: SubscriptionInput) -> Vec<Text> {
        let mut effects = Vec::new();
        self.machine.handle(Now::default(), input, &mut effects);

        let mut messages = Vec::new();
        for effect in effects {
            match effect {
                SubscriptionEffect::Send { text, .. } => messages.push(text),
                SubscriptionEffect::Close { .. } | SubscriptionEffect::Full => self.is_closed = true,
            }
        }
        messages
    }
}

fn request(method: &str, params: &Value) -> String {
    json!({ "jsonrpc": "2.0", "id": 1, "method": method, "params": params }).to_string()
}

fn response(body: &Text) -> Response {
    let mut reply: Value = serde_json::from_slice(&body.to_vec()).expect("a reply is JSON");
    match Refusal::deserialize(&reply["error"]) {
        Ok(refusal) => Err(refusal),
        Err(_) => Ok(reply["result"].take()),
    }
}
