//! What a single node can do wrong, for as long as the fault lasts.

use crate::{
    Refusal,
    notation::{self, listed, word},
    refuse,
};
use clap::{Subcommand, ValueEnum, value_parser};
use serde::{Deserialize, Serialize};
use std::{fmt, mem::discriminant, ops::RangeInclusive, time::Duration};

/// The longest delay of a write. A node that is asked to stop waits for a few of them.
const DISK_MS_MAX: i32 = 2_000;
/// At the upper end, a node needs several slots to replay an empty block.
const CPU_FACTORS: RangeInclusive<i64> = 2..=1_000;
/// The most accounts that one node congests. Each of its transactions writes them all.
const CONGESTED_MAX: usize = 8;
/// A leader ranks by all that it earns per compute unit, and the base fee alone gives a plain transfer over half of this.
const CONGESTION_PRICE: u32 = 1_000_000;

/// The address of the account that a heavy flood writes.
pub const HOT_ACCOUNT: [u8; 32] = [7; 32];

/// A fault injected into a node.
#[derive(Clone, Debug, PartialEq, Eq, Subcommand, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Fault {
    /// Make a leader equivocate: sign a duplicate block in each of its slots.
    Equivocate {
        /// The nodes that receive the second block, such as 1,2. Default: every second peer.
        #[arg(long, value_name = "NODES", value_delimiter = ',', value_parser = notation::node)]
        to: Vec<usize>,
    },
    /// Make a leader sign invalid blocks.
    Spoil {
        /// What makes the blocks invalid.
        #[arg(index = 2, default_value = "transaction")]
        how: Flaw,
    },
    /// Make a leader skip its slots. It keeps voting.
    Skip,
    /// Make a node withhold its shreds or its votes.
    Withhold {
        /// What to withhold.
        #[arg(index = 2, default_value = "shreds")]
        what: Withheld,
    },
    /// Make a node flood the others.
    Flood {
        /// What to send.
        #[arg(default_value = "transactions")]
        with: Flood,
        /// Packets per second, up to 50000.
        #[arg(long, default_value_t = 1_000, value_parser = value_parser!(u16).range(1..=50_000))]
        rate: u16,
        /// Compute unit price of its transactions, in micro-lamports.
        #[arg(long, default_value_t = 0)]
        price: u32,
    },
    /// Fill the compute limit of some accounts in every leader's blocks, so that only a higher price gets to write them.
    Congest {
        /// The accounts, up to 8.
        #[arg(value_name = "ADDRESS", required = true, value_delimiter = ',', value_parser = notation::address)]
        accounts: Vec<String>,
        /// Compute unit price of the competing transactions, in micro-lamports. The sending node pays it.
        #[arg(long, default_value_t = CONGESTION_PRICE)]
        price: u32,
    },
    /// Skew a node's wall clock.
    Skew {
        /// The offset: +2000 is two seconds ahead, -2000 is two seconds behind.
        #[arg(index = 2, allow_hyphen_values = true, value_parser = notation::millis)]
        ms: i32,
    },
    /// Delay the disk writes that a node's votes, roots and blocks wait for.
    SlowDisk {
        /// Delay per write, up to 2000.
        #[arg(index = 2, default_value_t = 200, value_parser = notation::millis)]
        ms: i32,
    },
    /// Slow a node's replay, execution and hashing, like an overloaded validator. The others skip its late blocks.
    SlowCpu {
        /// How many times as long its work takes, from 2 to 1000.
        #[arg(index = 2, default_value_t = 200, value_parser = value_parser!(u16).range(CPU_FACTORS))]
        factor: u16,
    },
    /// Make a node's writes fail as if its disk were full. The node exits, and is restarted when the fault ends.
    FullDisk,
    /// Flip a byte in a stopped node's ledger. The node refuses to start until the byte is restored or the ledger is
    /// removed.
    Corrupt,
    /// Give a stopped node another cluster's genesis. The node refuses to start until the fault ends.
    Foreign,
    /// Keep a node behind the others, like a lagging node in an RPC pool. It skips its leader slots meanwhile.
    Lag {
        /// Number of slots to lag, up to 200.
        #[arg(index = 2, default_value_t = 20, value_parser = value_parser!(u8).range(1..=200))]
        slots: u8,
    },
    /// Close a node's WebSocket connections, including new ones.
    HangUp,
    /// Truncate some of the packets that a node sends.
    Truncate {
        /// Percentage of packets to truncate.
        #[arg(index = 2, default_value_t = 10, value_parser = value_parser!(u8).range(1..=100))]
        percent: u8,
    },
    /// Make a node's bank hashes diverge from the cluster's. It stops voting until it is restarted without the fault.
    Diverge,
    /// Make a node serve forged accounts to joining nodes.
    Forge,
    /// Make a node act like an older client: no block ids in its votes, and no bulk sync.
    Downgrade,
    /// Change the speed of a leader's Proof of History. Simulator only.
    #[command(hide = true)]
    Pace {
        /// Percentage of the normal speed.
        #[arg(index = 2, value_parser = value_parser!(u8).range(50..=200))]
        percent: u8,
    },
}

/// What makes a block invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Flaw {
    /// The first entry has the wrong hash.
    Hash,
    /// A tick is missing.
    Ticks,
    /// A transaction's fee payer cannot pay.
    Transaction,
    /// The coding shreds of the last FEC set are validly signed garbage.
    Erasure,
}

/// What a node withholds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Withheld {
    /// All shreds: its own, retransmitted ones and repair responses.
    Shreds,
    /// Its own votes. Their lockouts still apply to its tower.
    Votes,
}

/// What a flood consists of.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Flood {
    /// Valid transfers, sent to the leader.
    Transactions,
    /// Transactions that each use 600,000 compute units of a block and all write to the same account.
    Heavy,
    /// Deployments of malformed programs.
    Programs,
    /// The same transfer, repeatedly.
    Duplicates,
    /// Votes that impersonate other validators, signed with the wrong key.
    Votes,
    /// Contact infos of nodes that do not exist.
    Gossip,
    /// Forged and malformed duplicate block proofs.
    Proofs,
    /// Repair requests.
    Repair,
    /// Previously sent shreds: unchanged, with a forged signature, or for slots far in the future.
    Shreds,
}

/// A fault of one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeFault {
    pub node: usize,
    pub fault: Fault,
}

impl NodeFault {
    /// Whether a node cannot have both.
    pub(crate) fn replaces(&self, old: &Self) -> bool {
        self.node == old.node
            && match (&self.fault, &old.fault) {
                (Fault::Flood { with, .. }, Fault::Flood { with: before, .. }) => with == before,
                (new @ Fault::Withhold { .. }, old) => new == old,
                (new, old) => discriminant(new) == discriminant(old) || new.is_lie() && old.is_lie(),
            }
    }

    pub(crate) fn check(&self, nodes: usize) -> Result<(), Refusal> {
        match &self.fault {
            Fault::Equivocate { to } if to.contains(&self.node) => {
                refuse!(
                    "node-{} keeps the first of its duplicate blocks; pass other nodes to --to",
                    self.node
                )
            }
            Fault::Equivocate { .. } | Fault::Flood { .. } | Fault::Lag { .. } if nodes < 2 => {
                refuse!("`{self}` needs a second node; `add` one")
            }
            Fault::Congest { accounts, .. } if accounts.len() > CONGESTED_MAX => {
                refuse!("one node can congest {CONGESTED_MAX} accounts; give the others to another node with --from")
            }
            Fault::SlowDisk { ms } if !(1..=DISK_MS_MAX).contains(ms) => {
                refuse!("a write delay of {ms} ms is out of range; use 1 to {DISK_MS_MAX}")
            }
            Fault::SlowCpu { factor } if !CPU_FACTORS.contains(&i64::from(*factor)) => {
                let (least, most) = CPU_FACTORS.into_inner();
                refuse!("a CPU slowdown of {factor} is out of range; use {least} to {most}")
            }
            _ => Ok(()),
        }
    }

    /// The fault in words.
    #[must_use]
    pub fn sentence(&self) -> String {
        let does = match &self.fault {
            Fault::Equivocate { to } if to.is_empty() => "signs duplicate blocks".to_owned(),
            Fault::Equivocate { to } => format!("signs duplicate blocks and sends the second to {}", listed(to)),
            Fault::Spoil { how } => format!("signs invalid blocks ({})", word(how)),
            Fault::Skip => "skips its slots".to_owned(),
            Fault::Withhold { what } => format!("withholds {}", word(what)),
            Fault::Flood { with, rate, .. } => format!("floods the others with {}, {rate} per second", word(with)),
            Fault::Congest { accounts, price } => {
                format!(
                    "congests {} at {price} micro-lamports per compute unit",
                    accounts.join(", ")
                )
            }
            Fault::Skew { ms } => format!("has a clock that is off by {ms:+} ms"),
            Fault::SlowDisk { ms } => format!("has a slow disk: {ms} ms per write"),
            Fault::SlowCpu { factor } => format!("has a slow CPU: its work takes {factor} times as long"),
            Fault::FullDisk => "has a full disk".to_owned(),
            Fault::Corrupt => "has a corrupt byte in its ledger".to_owned(),
            Fault::Foreign => "has the genesis of another cluster".to_owned(),
            Fault::Lag { slots } => format!("lags {slots} slots behind"),
            Fault::HangUp => "closes its WebSockets".to_owned(),
            Fault::Truncate { percent } => format!("truncates {percent} % of its packets"),
            Fault::Diverge => "computes divergent bank hashes".to_owned(),
            Fault::Forge => "serves forged accounts to joining nodes".to_owned(),
            Fault::Downgrade => "acts like an older client".to_owned(),
            Fault::Pace { percent } => format!("hashes at {percent} % of the normal speed"),
        };
        format!("node-{} {does}", self.node)
    }
}

impl fmt::Display for NodeFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let node = self.node;
        match &self.fault {
            Fault::Equivocate { to } if to.is_empty() => write!(f, "equivocate {node}"),
            Fault::Equivocate { to } => write!(f, "equivocate {node} --to={}", listed(to)),
            Fault::Spoil { how } => write!(f, "spoil {node} {}", word(how)),
            Fault::Skip => write!(f, "skip {node}"),
            Fault::Withhold { what } => write!(f, "withhold {node} {}", word(what)),
            Fault::Flood { with, rate, price } => {
                write!(f, "flood {} --from={node} --rate={rate}", word(with))?;
                if *price > 0 {
                    write!(f, " --price={price}")
                } else {
                    Ok(())
                }
            }
            Fault::Congest { accounts, price } => {
                write!(f, "congest {} --from={node} --price={price}", listed(accounts))
            }
            Fault::Skew { ms } => write!(f, "skew {node} {ms:+}"),
            Fault::SlowDisk { ms } => write!(f, "slow-disk {node} {ms}"),
            Fault::SlowCpu { factor } => write!(f, "slow-cpu {node} {factor}"),
            Fault::FullDisk => write!(f, "full-disk {node}"),
            Fault::Corrupt => write!(f, "corrupt {node}"),
            Fault::Foreign => write!(f, "foreign {node}"),
            Fault::Lag { slots } => write!(f, "lag {node} {slots}"),
            Fault::HangUp => write!(f, "hang-up {node}"),
            Fault::Truncate { percent } => write!(f, "truncate {node} {percent}"),
            Fault::Diverge => write!(f, "diverge {node}"),
            Fault::Forge => write!(f, "forge {node}"),
            Fault::Downgrade => write!(f, "downgrade {node}"),
            Fault::Pace { percent } => write!(f, "pace {node} {percent}"),
        }
    }
}

impl Fault {
    /// Whether the node signs blocks that it should not.
    #[must_use]
    pub const fn is_lie(&self) -> bool {
        matches!(self, Self::Equivocate { .. } | Self::Spoil { .. })
    }
}

/// All that one node does wrong. By default nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct NodeFaults {
    pub faults: Vec<Fault>,
    /// The cluster's nodes by their numbers, each as a [`Target`](crate::Target). Nobody else gets floods or second
    /// versions.
    pub identities: Vec<String>,
}

impl NodeFaults {
    /// Whether it has this fault.
    #[must_use]
    pub fn has(&self, fault: &Fault) -> bool {
        self.faults.contains(fault)
    }

    /// The error of the wall clock, in milliseconds.
    #[must_use]
    pub fn skew_ms(&self) -> i64 {
        self.faults
            .iter()
            .map(|fault| {
                if let Fault::Skew { ms } = fault {
                    i64::from(*ms)
                } else {
                    0
                }
            })
            .sum()
    }

    /// How much longer a durable write takes.
    #[must_use]
    pub fn disk_delay(&self) -> Duration {
        let ms = |fault: &Fault| {
            if let Fault::SlowDisk { ms } = fault {
                (*ms).clamp(0, DISK_MS_MAX) as u64
            } else {
                0
            }
        };
        Duration::from_millis(self.faults.iter().map(ms).sum())
    }

    /// How many times as long the node's computing takes, if it is slowed.
    #[must_use]
    pub fn cpu_factor(&self) -> Option<u32> {
        let factor = |fault: &Fault| {
            if let Fault::SlowCpu { factor } = fault {
                Some(*factor)
            } else {
                None
            }
        };
        Some(u32::from(self.faults.iter().find_map(factor)?).max(1))
    }

    /// Whether the node's CPU, disk or hashing is slower than normal.
    #[must_use]
    pub fn is_slowed(&self) -> bool {
        self.faults.iter().any(|fault| match fault {
            Fault::SlowCpu { .. } | Fault::SlowDisk { .. } => true,
            Fault::Pace { percent } => *percent < 100,
            _ => false,
        })
    }

    /// How many slots the node is behind.
    #[must_use]
    pub fn lag(&self) -> Option<u32> {
        self.faults.iter().find_map(|fault| {
            if let Fault::Lag { slots } = fault {
                Some((*slots).into())
            } else {
                None
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Network, Order, Rules};

    fn conduct_after(lines: &[&str]) -> Result<NodeFaults, Refusal> {
        let mut network = Network::default();
        for line in lines {
            network.apply(&line.parse::<Order>()?.verb, 3)?;
        }
        Ok(network.conduct(1, std::iter::empty()))
    }

    #[test]
    fn a_slow_cpu_replaces_only_another_slow_cpu_and_leaves_the_disk_alone() {
        let slowdowns = |lines| conduct_after(lines).map(|all| (all.cpu_factor(), all.disk_delay().as_millis()));
        assert_eq!(slowdowns(&["slow-cpu 1"]), Ok((Some(200), 0)));
        assert_eq!(slowdowns(&["slow-disk 1 5"]), Ok((None, 5)));
        assert_eq!(
            slowdowns(&["slow-cpu 1 9", "slow-disk 1 5", "slow-cpu 1 30"]),
            Ok((Some(30), 5))
        );
    }

    #[test]
    fn a_cpu_factor_out_of_range_is_refused() {
        for line in [
            "slow-cpu 1 0",
            "slow-cpu 1 1",
            "slow-cpu 1 1001",
            "slow-cpu 1 1.5",
            "slow-disk 1 -- -5",
        ] {
            assert!(conduct_after(&[line]).is_err(), "{line}");
        }

        let verb = Fault::SlowCpu { factor: 0 }.of(1);
        let Refusal(why) = Network::default().apply(&verb, 3).unwrap_err();
        assert_eq!(why, "a CPU slowdown of 0 is out of range; use 2 to 1000");
    }

    #[test]
    fn a_fault_has_the_name_of_its_command_in_json() {
        let json = r#"["skip",{"slow-disk":{"ms":5}},{"slow-cpu":{"factor":30}}]"#;
        let faults = [Fault::Skip, Fault::SlowDisk { ms: 5 }, Fault::SlowCpu { factor: 30 }];
        assert_eq!(serde_json::to_string(&faults).unwrap(), json);
        assert_eq!(serde_json::from_str::<Vec<Fault>>(json).unwrap(), faults);

        let line = r#"{"order":1,"peers":[],"conduct":{"faults":[{"slow-cpu":{}}]}}"#;
        assert!(
            Rules::read(line)
                .unwrap_err()
                .to_string()
                .contains("missing field `factor`")
        );
    }
}
