//! Faults of the links between nodes.

use crate::{
    Flow, LinkFaults, Refusal,
    notation::{self, listed, word},
    refuse,
};
use serde::{Deserialize, Serialize};
use std::{fmt, str::FromStr};

/// One direction of a link between two nodes, and what happens there.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Link {
    /// The sender.
    pub from: usize,
    /// The receiver.
    pub to: usize,
    /// The protocols affected; all, if none is named.
    pub protocols: Vec<Flow>,
    /// What happens to the traffic.
    pub treatment: LinkFaults,
}

impl Link {
    /// Whether it affects this protocol.
    #[must_use]
    pub fn carries(&self, flow: Flow) -> bool {
        self.protocols.is_empty() || self.protocols.contains(&flow)
    }
}

impl fmt::Display for Link {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} to {}: {}", self.from, self.to, self.treatment.in_words())?;
        if !self.protocols.is_empty() {
            let names: Vec<String> = self
                .protocols
                .iter()
                .map(|flow| format!("{flow:?}").to_lowercase())
                .collect();
            write!(f, " ({})", names.join(", "))?;
        }
        Ok(())
    }
}

/// An end of links: one node, or with `None` all.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct End(pub Option<usize>);

impl FromStr for End {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        (!text.eq_ignore_ascii_case("all"))
            .then(|| notation::node(text))
            .transpose()
            .map(Self)
    }
}

impl fmt::Display for End {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Some(node) => node.fmt(f),
            None => f.write_str("all"),
        }
    }
}

/// What should happen on a link.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LinkOrder {
    /// The two nodes.
    pub ends: (End, End),
    /// Whether only what the first node sends to the second is affected.
    pub one_way: bool,
    /// The protocols affected; all, if none is named.
    pub protocols: Vec<Flow>,
    /// What happens to the traffic.
    pub treatment: LinkFaults,
}

impl LinkOrder {
    /// A treatment of all that one end sends to the other.
    #[must_use]
    pub const fn one_way(from: Option<usize>, to: Option<usize>, treatment: LinkFaults) -> Self {
        Self {
            ends: (End(from), End(to)),
            one_way: true,
            protocols: Vec::new(),
            treatment,
        }
    }

    /// The links that it names among so many nodes.
    pub fn links(&self, nodes: usize) -> impl Iterator<Item = Link> {
        let is = |end: End, node| end.0.is_none_or(|end| end == node);
        let names = move |from, to| is(self.ends.0, from) && is(self.ends.1, to);
        let pairs = (0..nodes).flat_map(move |from| (0..nodes).map(move |to| (from, to)));
        let named =
            pairs.filter(move |&(from, to)| from != to && (names(from, to) || !self.one_way && names(to, from)));
        named.map(|(from, to)| Link {
            from,
            to,
            protocols: self.protocols.clone(),
            treatment: self.treatment,
        })
    }

    /// Whether it blocks or mends, and does nothing else.
    #[must_use]
    pub fn only_blocks(&self) -> bool {
        self.treatment
            == LinkFaults {
                block: self.treatment.block,
                ..LinkFaults::default()
            }
    }

    pub(crate) fn check(&self) -> Result<(), Refusal> {
        if let Some(node) = self.ends.0.0.filter(|_| self.ends.0 == self.ends.1) {
            refuse!("node-{node} has no link to itself; specify two different nodes");
        }
        if self.protocols == [Flow::Sync] && !self.only_blocks() {
            refuse!(
                "bulk sync runs over TCP, so packet loss and delay do not apply; use --block, or another --protocol"
            );
        }
        self.treatment.validate().map_err(|error| Refusal(error.to_string()))
    }
}

impl fmt::Display for LinkOrder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "link {} {}", self.ends.0, self.ends.1)?;
        if self.one_way {
            f.write_str(" --one-way")?;
        }
        self.treatment.write_flags(f)?;
        if !self.protocols.is_empty() {
            write!(f, " --protocol={}", listed(self.protocols.iter().map(word)))?;
        }
        Ok(())
    }
}

impl LinkFaults {
    /// What happens to the traffic, as text for people.
    pub(crate) fn in_words(&self) -> String {
        let facts = [
            self.block.then(|| "blocked".to_owned()),
            (self.loss_percent > 0.0).then(|| format!("loses {} %", self.loss_percent)),
            (self.delay_ms > 0).then(|| format!("{} ms late", self.delay_ms)),
            (self.jitter_ms > 0).then(|| format!("up to {} ms jitter", self.jitter_ms)),
            (self.duplicate_percent > 0.0).then(|| format!("duplicates {} %", self.duplicate_percent)),
            self.rate_kbit.map(|rate| format!("{rate} kbit/s")),
        ];
        facts.into_iter().flatten().collect::<Vec<_>>().join(", ")
    }

    /// Writes the flags of `link` that ask for these faults, each after a space.
    pub(crate) fn write_flags(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let number = |name, number: f64| (number != 0.0).then(|| format!("{name}={number}"));
        let flags = [
            self.block.then(|| "block".to_owned()),
            number("loss", self.loss_percent),
            number("delay", self.delay_ms.into()),
            number("jitter", self.jitter_ms.into()),
            number("duplicate", self.duplicate_percent),
            self.rate_kbit.map(|rate| format!("rate={rate}")),
        ];
        flags.iter().flatten().try_for_each(|flag| write!(f, " --{flag}"))
    }
}
