//! One line of a journey, and the words that lines share.

use crate::{
    queries::{NodeId, text::grouped},
    telemetry::Member,
};
use serde::Serialize;
use sundog_types::compact::CompactSort;

/// The part of a validator that a step belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Mechanism {
    GulfStream,
    Poh,
    /// Alpenglow chains entries, but keeps no time by them.
    Entries,
    Turbine,
    Gossip,
    /// Votes that are sent to every node.
    Votes,
    Tower,
    Alpenglow,
}

impl Mechanism {
    /// Its name, and what it does. Together they make a sentence.
    #[must_use]
    pub const fn heading(self) -> [&'static str; 2] {
        match self {
            Self::GulfStream => ["Gulf Stream", "sends it straight to the upcoming leaders"],
            Self::Poh => ["Proof of History", "gives it a place in the leader's hash chain"],
            Self::Entries => ["Entries", "put it in order; Alpenglow has no Proof of History clock"],
            Self::Turbine => ["Turbine", "spreads the block as erasure-coded shreds"],
            Self::Gossip => ["Gossip", "carries the votes"],
            Self::Votes => [
                "Votes",
                "go straight to every node on this chain, without waiting for gossip",
            ],
            Self::Tower => [
                "Tower BFT",
                "confirms with over 2/3 of the stake, and roots 31 votes later",
            ],
            Self::Alpenglow => [
                "Alpenglow",
                "finalizes with 80% of the stake in one round, or 60% in two",
            ],
        }
    }
}

/// What a step means for the transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Tone {
    Plain,
    Good,
    /// Something has not happened, and still may.
    Waiting,
    Bad,
}

/// What became of a fork.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum ForkOutcome {
    Open,
    Won,
    Lost,
}

/// A fork that a transaction was on, named after the block that holds it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Fork {
    pub slot: u64,
    pub outcome: ForkOutcome,
}

/// Something that happened to a transaction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Step {
    pub mechanism: Mechanism,
    /// Milliseconds since the Unix epoch, by the clock of the node that recorded it.
    pub at: Option<u64>,
    /// Milliseconds since the first step.
    pub ms: Option<u64>,
    pub text: String,
    /// Later records may add to this, while the text stays.
    pub detail: String,
    pub tone: Tone,
    /// The nodes whose records it comes from.
    pub nodes: Vec<NodeId>,
    /// Set if the transaction was on several forks, or was rolled back.
    pub fork: Option<Fork>,
    /// Whether a node sent the transaction again.
    pub retry: bool,
}

impl Step {
    pub(super) fn new(mechanism: Mechanism, at: impl Into<Option<u64>>, node: NodeId, text: String) -> Self {
        Self {
            mechanism,
            at: at.into(),
            ms: None,
            text,
            detail: String::new(),
            tone: Tone::Plain,
            nodes: vec![node],
            fork: None,
            retry: false,
        }
    }

    /// The heading of its section, which is its fork if it has one, and otherwise its mechanism.
    #[must_use]
    pub fn heading(&self) -> [String; 2] {
        let Some(Fork { slot, outcome }) = self.fork else {
            return self.mechanism.heading().map(str::to_owned);
        };
        let outcome = match outcome {
            ForkOutcome::Open => "is not confirmed",
            ForkOutcome::Won => "won",
            ForkOutcome::Lost => "was abandoned",
        };
        [format!("The fork of slot {slot}"), outcome.to_owned()]
    }
}

/// The names of a cluster's nodes.
#[derive(Clone, Copy)]
pub struct Names<'a>(pub(super) &'a [Member]);

impl<'a> Names<'a> {
    /// The names of these members.
    #[must_use]
    pub const fn new(members: &'a [Member]) -> Self {
        Self(members)
    }

    /// A node's name.
    #[must_use]
    pub fn of(self, node: NodeId) -> &'a str {
        self.0
            .iter()
            .find(|member| member.id == node)
            .map_or("another node", |member| &member.name)
    }

    /// The name of the node with this identity. Any other text, such as an address, is its own name.
    #[must_use]
    pub fn of_identity(self, identity: &'a str) -> &'a str {
        self.0
            .iter()
            .find(|member| member.identity == identity)
            .map_or(identity, |member| &member.name)
    }

    /// One or two names, or else a count.
    pub(super) fn list(self, nodes: &[NodeId]) -> String {
        let mut names: Vec<&str> = nodes.iter().map(|node| self.of(*node)).collect();
        names.compact_sort();
        if names.len() > 2 {
            format!("{} nodes", names.len())
        } else {
            names.join(" and ")
        }
    }
}

/// A position such as `1st` or `12th`.
pub(super) fn ordinal(number: u32) -> String {
    let suffix = match (number % 100, number % 10) {
        (11..=13, _) => "th",
        (_, 1) => "st",
        (_, 2) => "nd",
        (_, 3) => "rd",
        _ => "th",
    };
    format!("{number}{suffix}")
}

/// A number with its noun, such as `1 vote` or `2,000 hashes`.
#[must_use]
pub fn counted(number: u64, noun: &str) -> String {
    crate::queries::text::counted(grouped(number), noun)
}
