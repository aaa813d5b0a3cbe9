//! Who replied to a query, and who did not.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::{fmt, ops::Deref};
use sundog_types::Pubkey;

/// A node, as a number that JavaScript holds exactly.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct NodeId(pub u64);

impl NodeId {
    /// Stands for the cluster as a whole.
    pub const ALL: Self = Self(0);

    /// The first six bytes of an identity.
    #[inline]
    #[must_use]
    pub fn of(identity: &Pubkey) -> Self {
        Self(
            identity.as_ref()[..6]
                .iter()
                .fold(0, |number, byte| number << 8 | u64::from(*byte)),
        )
    }
}

/// One node's reply as it is sent. A node that has nothing on the subject sends none.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Answer {
    pub node: NodeId,
    pub facts: Value,
}

/// One node's reply.
#[derive(Clone, Debug)]
pub struct Reply<T> {
    pub node: NodeId,
    /// What messages call the node.
    pub name: String,
    pub facts: T,
}

impl<T> Deref for Reply<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.facts
    }
}

/// A node whose reply is missing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Silence {
    pub name: String,
    /// Follows the name, as in "is paused".
    pub why: String,
}

impl fmt::Display for Silence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.name, self.why)
    }
}

/// A query to which no node replied.
#[derive(Debug)]
pub struct Unanswered(pub Vec<Silence>);

impl Unanswered {
    /// The error of a node that cannot answer for itself. `why` follows its name.
    #[must_use]
    pub fn by_this_node(why: impl fmt::Display) -> Self {
        Self(vec![Silence {
            name: "the node".to_owned(),
            why: why.to_string(),
        }])
    }
}

impl fmt::Display for Unanswered {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.is_empty() {
            return f.write_str("there is no Sundog node to ask");
        }
        f.write_str(&Vec::from_iter(self.0.iter().map(Silence::to_string)).join("; "))
    }
}

impl std::error::Error for Unanswered {}

/// A server's response to a query. A localnet's dashboard answers for all of its nodes.
#[derive(Debug, Default)]
pub struct Gathered {
    pub answers: Vec<Answer>,
    pub silent: Vec<Silence>,
}

impl FromIterator<Answer> for Gathered {
    fn from_iter<I: IntoIterator<Item = Answer>>(answers: I) -> Self {
        Self {
            answers: Vec::from_iter(answers),
            silent: Vec::new(),
        }
    }
}

/// The nodes to which a query is sent. It keeps track of the silent ones, so that a view can name them.
pub trait Source {
    /// Requests a path below `/watch/` from every node, or `only` from one.
    ///
    /// # Errors
    /// If none of them responds.
    fn get(&self, path: &str, only: Option<NodeId>) -> Result<Vec<Reply<Value>>, Unanswered>;

    /// Records that a node's reply is missing.
    fn miss(&self, silence: Silence);
}
