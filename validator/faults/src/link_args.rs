//! The grammar of `link`, whose ends are nodes, clients or the feed.

use crate::{Direction, End, FEED, FaultCommand, Flow, LinkFaults, LinkOrder, OuterLinkOrder, notation};
use clap::Args;
use std::str::FromStr;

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
