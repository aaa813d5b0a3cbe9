//! Asks a node a question, and records what came of it.

use crate::{
    answer::{Answer, Response},
    question::{Horizon, Question},
};
use serde_json::{Value, json};

/// A question and its answer.
#[derive(Clone, Debug)]
pub struct Exchange {
    pub(crate) question: Question,
    pub(crate) answer: Answer,
    /// The node's first available block right after the answer. Only blocks below it may be missing from the answer.
    pub(crate) first_available: u64,
}

impl Exchange {
    /// Asks through `call`, which takes a method and its parameters. `None` if the node did not respond.
    pub fn ask(question: Question, call: &dyn Fn(&str, &Value) -> Option<Response>) -> Option<Self> {
        let response = call(question.method(), &question.params())?;
        let mut answer = Answer::of(&question, response);

        let first = call("getFirstAvailableBlock", &json!([]))?;
        let first_available = first.as_ref().ok().and_then(Value::as_u64);
        if first_available.is_none() {
            answer = Answer::Broken(format!("getFirstAvailableBlock then returned {first:?}"));
        }
        Some(Self {
            question,
            answer,
            first_available: first_available.unwrap_or_default(),
        })
    }

    /// Moves a node's horizon to what this answer showed of it.
    pub fn update(&self, horizon: &mut Horizon) {
        horizon.first = horizon.first.max(self.first_available);
        if let Answer::State { slot, .. } = self.answer {
            horizon.newest = horizon.newest.max(slot);
        }
    }
}

/// An exchange with a node, and its place among the others.
#[derive(Clone, Debug)]
pub struct Read {
    pub node: usize,
    /// Numbers the node's processes. `None` if it is not known which one responded.
    pub process: Option<u64>,
    /// When it began and ended, by any counter that all readers share.
    pub began: u64,
    pub ended: u64,
    /// Whether the node was replaced within its process meanwhile, so that the read may have lost its state.
    pub may_expire: bool,
    pub exchange: Exchange,
}
