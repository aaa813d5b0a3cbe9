//! The queries that commands send. The dashboard's script also asks for the other [`crate::queries::pages`].

use crate::queries::{
    Answer, NodeId, Question, Reply, Silence, Source, Unanswered,
    arrivals::{ARRIVALS_MAX, Arrivals},
    executions::{Executions, RecordingReport, WriterReport},
    failures::FailureReport,
    features::FeatureReport,
    gossip::GossipReport,
    gulfstream::GulfStreamReport,
    pages::{Abilities, AccountPage, HoldingsPage, ListPage, Placement, SlotPage},
    poh::PohReport,
    shreds::ShredsReport,
    transaction::TransactionReport,
};
use serde_json::Value;
use std::marker::PhantomData;
use sundog_types::{RpcSlot, Signature};

/// What became of a transaction.
pub fn transaction(signature: Signature) -> Query<TransactionReport> {
    Query::of_all(Question::Transaction(signature))
}

/// The transactions that went wrong lately, oldest first.
pub fn failures() -> Query<Vec<FailureReport>> {
    Query::of_all(Question::Failures)
}

/// How a block's shreds arrived.
pub fn shreds(slot: RpcSlot) -> Query<ShredsReport> {
    Query::of_all(format!("shreds/{slot}"))
}

/// A block's ticks and entries.
pub fn poh(slot: RpcSlot) -> Query<PohReport> {
    Query::of_all(format!("explore/poh/{slot}"))
}

/// The recent forwards, and the node's current slot.
pub fn gulfstream() -> Query<GulfStreamReport> {
    Query::of_all("explore/gulfstream")
}

/// What became of the newest transactions, as many as a node reports.
pub fn arrivals() -> Query<Arrivals> {
    Query::of_all(Question::Arrivals(ARRIVALS_MAX))
}

/// The newest gossip messages.
pub fn gossip() -> Query<GossipReport> {
    Query::of_all("explore/gossip")
}

/// The feature gates as of the confirmed block.
pub fn features() -> Query<FeatureReport> {
    Query::of_all("explore/features?commitment=confirmed")
}

/// The same as of the finalized block.
pub fn finalized_features() -> Query<FeatureReport> {
    Query::of_all("explore/features?commitment=finalized")
}

/// A slot's block, or why it has none.
pub fn block(slot: RpcSlot) -> Query<SlotPage> {
    Query::of_all(format!("explore/block/{slot}"))
}

/// The executions of a transaction whose state a node retains.
pub fn executions(signature: &Signature) -> Query<Executions> {
    Query::of_all(format!("explore/executions/{signature}"))
}

/// The retained executions from an ID on.
pub fn executions_from(id: u64) -> Query<Executions> {
    Query::of_all(format!("explore/executions?from={id}"))
}

/// The state that one of a node's executions saw.
pub fn recording(node: NodeId, id: u64) -> Query<RecordingReport> {
    Query {
        only: Some(node),
        ..Query::of_all(format!("explore/recording/{id}?node={}", node.0))
    }
}

/// What last changed an account before one of a node's executions.
pub fn writer(node: NodeId, id: u64, account: &str) -> Query<WriterReport> {
    Query {
        only: Some(node),
        ..Query::of_all(format!("explore/writer/{id}?account={account}&node={}", node.0))
    }
}

/// A query to which each node replies with a `T`.
#[must_use]
pub struct Query<T> {
    /// Below `/watch/`.
    pub path: String,
    only: Option<NodeId>,
    reply: PhantomData<T>,
}

impl<T: Facts> Query<T> {
    fn of_all(path: impl ToString) -> Self {
        Self {
            path: path.to_string(),
            only: None,
            reply: PhantomData,
        }
    }

    /// The replies of the nodes that have something on the subject. The source records those that were silent.
    ///
    /// # Errors
    /// If no node responds, or no reply can be read.
    pub fn ask(&self, source: &dyn Source) -> Result<Vec<Reply<T>>, Unanswered> {
        let mut replies = Vec::new();
        let mut unreadable = Vec::new();
        for Reply { node, name, facts } in source.get(&self.path, self.only)? {
            match T::from_json(&facts) {
                Ok(facts) => replies.push(Reply { node, name, facts }),
                Err(error) => {
                    // A parser's message can quote a value of any length.
                    let why = format!(
                        "sent a reply that this version of Sundog cannot read ({:.200})",
                        error.to_string()
                    );
                    unreadable.push(Silence { name, why });
                }
            }
        }

        for silence in &unreadable {
            source.miss(silence.clone());
        }
        if replies.is_empty() && !unreadable.is_empty() {
            Err(Unanswered(unreadable))
        } else {
            Ok(replies)
        }
    }
}

/// The contents of a reply. Its methods are not generic, so each reply's serde code is compiled only here.
pub trait Facts: Sized {
    /// Parses what a node sent.
    fn from_json(json: &Value) -> serde_json::Result<Self>;

    /// What a node sends.
    fn to_json(&self) -> Value;
}

macro_rules! facts {
    ($($reply:ty),+) => {$(
        impl Facts for $reply {
            fn from_json(json: &Value) -> serde_json::Result<Self> {
                serde::Deserialize::deserialize(json)
            }

            fn to_json(&self) -> Value {
                serde_json::to_value(self).expect("every map in a reply has text keys")
            }
        }
    )+};
}

facts!(
    TransactionReport,
    Vec<FailureReport>,
    ShredsReport,
    PohReport,
    GulfStreamReport,
    GossipReport
);
facts!(Arrivals, Executions, RecordingReport, WriterReport, FeatureReport);
facts!(ListPage, Vec<Placement>, SlotPage, AccountPage, HoldingsPage, Abilities);

/// Adds to answers on their way to a client. One that does not parse is passed on, for the client to report.
pub fn amend<T: Facts>(answers: &mut [Answer], mut change: impl FnMut(&mut T)) {
    for answer in answers {
        if let Ok(mut facts) = T::from_json(&answer.facts) {
            change(&mut facts);
            answer.facts = facts.to_json();
        }
    }
}

/// Applies [`crate::queries::poh::rank`] to answers on their way to a client. Those that do not parse go last.
pub fn rank_poh(answers: &mut Vec<Answer>) {
    let mut reports = Vec::new();
    for answer in std::mem::take(answers) {
        match PohReport::from_json(&answer.facts) {
            Ok(report) => reports.push((answer.node, report)),
            Err(_) => answers.push(answer),
        }
    }
    crate::queries::poh::rank(&mut reports);
    answers.splice(
        ..0,
        reports.into_iter().map(|(node, report)| Answer {
            node,
            facts: report.to_json(),
        }),
    );
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;
    use std::cell::RefCell;

    struct Canned(Vec<Value>, RefCell<Vec<String>>);

    impl Source for Canned {
        fn get(&self, _: &str, _: Option<NodeId>) -> Result<Vec<Reply<Value>>, Unanswered> {
            let reply = |(number, facts)| Reply {
                node: NodeId(number),
                name: format!("node-{number}"),
                facts,
            };
            Ok((0..).zip(self.0.clone()).map(reply).collect())
        }

        fn miss(&self, silence: Silence) {
            self.1.borrow_mut().push(silence.name);
        }
    }

    #[test]
    fn a_reply_that_does_not_parse_is_a_silence_and_never_an_empty_list() {
        let some = Canned(vec![json!([]), json!([{"at": "noon"}])], RefCell::default());
        assert_eq!(failures().ask(&some).unwrap().len(), 1);
        assert_eq!(some.1.take(), ["node-1"]);

        let error = failures()
            .ask(&Canned(vec![json!("x".repeat(9_000))], RefCell::default()))
            .unwrap_err()
            .to_string();
        assert!(
            error.starts_with("node-0 sent a reply that") && error.len() < 300,
            "{error}"
        );
    }
}
