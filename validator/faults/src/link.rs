//! Faults of the links between nodes.

use crate::{
    Direction, FEED, FaultCommand, Flow, LinkFaults, OuterLinkOrder, Refusal,
    notation::{self, listed, word},
    refuse,
};
use clap::Args;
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

/// What an argument of `link` names.
#[derive(Clone, Debug)]
pub enum Party {
    /// One node, or all.
    Nodes(End),
    /// A client, or the feed.
    Outside(String),
}

impl FromStr for Party {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if text.eq_ignore_ascii_case(FEED) {
            return Ok(Self::Outside(FEED.to_owned()));
        }
        match notation::client(text) {
            Ok(name) => Ok(Self::Outside(name)),
            Err(_) => text.parse().map(Self::Nodes),
        }
    }
}

/// Arguments of `sundog localnet link`.
#[derive(Args)]
#[command(after_help = "\
Loss, delay, jitter, duplication and rate limits apply to packets (gossip, Turbine, repair, votes, transactions). Bulk
sync runs over TCP and is only affected by --block, which closes its connections. For each protocol, the latest
command for a link replaces earlier ones.

One end may be a client from `sundog localnet client`, whose TPU and RPC traffic is then affected, or `feed`, the
receivers of --shred-receiver-address. `all` means the nodes only.

Examples:
  sundog localnet link 0 1 --loss 10 --delay 50 --jitter 20
  sundog localnet link all all --delay 80 --for 30s
  sundog localnet link 0 2 --one-way --block --protocol turbine,repair
  sundog localnet link bot 2 --delay 120 --loss 5
  sundog localnet link feed all --loss 10 --duplicate 5
  sundog localnet link 0 1                                        (back to normal)")]
pub(crate) struct LinkArgs {
    /// One node: 0, node-0, or all; or a client's name, or feed.
    from: Party,
    /// The other end.
    to: Party,
    /// Affect only what the first end sends to the second.
    #[arg(long)]
    one_way: bool,
    /// Affect only these protocols; bulk sync, over TCP, can only be blocked.
    #[arg(long, value_enum, value_delimiter = ',', value_name = "PROTOCOL")]
    protocol: Vec<Flow>,
    /// Block all traffic.
    #[arg(long)]
    block: bool,
    /// Percentage of packets to drop.
    #[arg(long, value_name = "PERCENT", default_value_t = 0.0)]
    loss: f64,
    /// Delay every packet by this much.
    #[arg(long, value_name = "MS", default_value_t = 0)]
    delay: u32,
    /// Add a random delay of up to this much to each packet, which reorders some of them.
    #[arg(long, value_name = "MS", default_value_t = 0)]
    jitter: u32,
    /// Percentage of packets to send twice.
    #[arg(long, value_name = "PERCENT", default_value_t = 0.0)]
    duplicate: f64,
    /// Limit each protocol to this many kilobits per second.
    #[arg(long, value_name = "KBIT")]
    rate: Option<u32>,
}

impl LinkArgs {
    pub(crate) fn command(self) -> Result<FaultCommand, String> {
        let treatment = LinkFaults {
            block: self.block,
            loss_percent: self.loss,
            delay_ms: self.delay,
            jitter_ms: self.jitter,
            duplicate_percent: self.duplicate,
            rate_kbit: self.rate,
        };

        let (name, nodes, direction) = match (self.from, self.to) {
            (Party::Nodes(from), Party::Nodes(to)) => {
                return Ok(FaultCommand::Link(LinkOrder {
                    ends: (from, to),
                    one_way: self.one_way,
                    protocols: self.protocol,
                    treatment,
                }));
            }
            (Party::Outside(name), Party::Nodes(nodes)) => (name, nodes, Direction::ToNode),
            (Party::Nodes(nodes), Party::Outside(name)) => (name, nodes, Direction::FromNode),
            (Party::Outside(_), Party::Outside(_)) => {
                return Err("one end of a link must be a node, such as 2 or node-2, or all".to_owned());
            }
        };
        if !self.protocol.is_empty() {
            return Err(format!(
                "--protocol is for links between nodes; omit it to affect all traffic of `{name}`"
            ));
        }

        Ok(FaultCommand::OuterLink(OuterLinkOrder {
            name,
            nodes,
            direction: if self.one_way { Some(direction) } else { None },
            treatment,
        }))
    }
}
