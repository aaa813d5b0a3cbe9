//! What a single node can do wrong, for as long as the fault lasts.

use crate::{
    Refusal,
    notation::{self, listed, word},
    refuse,
};
use clap::{Subcommand, ValueEnum, value_parser};
use serde::{Deserialize, Serialize};
use std::{fmt, mem::discriminant, time::Duration};

/// The longest delay of a write. A node that is asked to stop waits for a few of them.
const DISK_MS_MAX: i32 = 2_000;

/// The address of the account that a heavy flood writes.
pub const HOT_ACCOUNT: [u8; 32] = [7; 32];

/// What a node does wrong.
#[derive(Clone, Debug, PartialEq, Eq, Subcommand, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Fault {
    /// Make a leader sign two versions of each of its blocks.
    Equivocate {
        /// The nodes that get the second version, such as 1,2. Default: every other one of its peers.
        #[arg(long, value_name = "NODES", value_delimiter = ',', value_parser = notation::node)]
        to: Vec<usize>,
    },
    /// Make a leader sign invalid blocks.
    Spoil {
        /// What is wrong with them.
        #[arg(index = 2, default_value = "transaction")]
        how: Flaw,
    },
    /// Make a leader leave out its slots. It goes on voting.
    Skip,
    /// Make a node keep its shreds or its votes to itself.
    Withhold {
        /// What it does not send.
        #[arg(index = 2, default_value = "shreds")]
        what: Withheld,
    },
    /// Make a node flood the others.
    Flood {
        /// What it sends.
        #[arg(default_value = "transactions")]
        with: Flood,
        /// Packets a second, up to 50000.
        #[arg(long, default_value_t = 1_000, value_parser = value_parser!(u16).range(1..=50_000))]
        rate: u16,
        /// What its transactions bid, in micro-lamports for a compute unit.
        #[arg(long, default_value_t = 0)]
        price: u32,
    },
    /// Set a node's wall clock wrong.
    Skew {
        /// By how much: +2000 is two seconds ahead, -2000 two behind.
        #[arg(index = 2, allow_hyphen_values = true, value_parser = notation::millis)]
        ms: i32,
    },
    /// Delay the writes that a node's votes, roots and blocks wait for.
    SlowDisk {
        /// How long each takes, up to 2000.
        #[arg(index = 2, default_value_t = 200, value_parser = notation::millis)]
        ms: i32,
    },
    /// Let a node's writes fail for lack of space. It ends, and is started again when the fault does.
    FullDisk,
    /// Flip a byte in the ledger of a node that is down. It refuses to start until the byte is back or the ledger is lost.
    Corrupt,
    /// Give a node that is down the genesis of another cluster. It refuses to start while that lasts.
    Foreign,
    /// Keep a node behind the others, as one RPC node of a pool may be. It leads no slots meanwhile.
    Lag {
        /// By how many slots, up to 200.
        #[arg(index = 2, default_value_t = 20, value_parser = value_parser!(u8).range(1..=200))]
        slots: u8,
    },
    /// Close a node's WebSockets, and new ones too.
    HangUp,
    /// Cut short some of the packets that a node sends.
    Truncate {
        /// How many in a hundred.
        #[arg(index = 2, default_value_t = 10, value_parser = value_parser!(u8).range(1..=100))]
        percent: u8,
    },
    /// Make a node compute other bank hashes than the rest. It stops voting, until it is restarted without the fault.
    Diverge,
    /// Make a node send false accounts to nodes that join.
    Forge,
    /// Make a node act like an older client: no block ids in its votes, and no bulk sync.
    Downgrade,
    /// Change the speed of a leader's Proof of History. Only the simulator can.
    #[command(hide = true)]
    Pace {
        /// Of the usual speed.
        #[arg(index = 2, value_parser = value_parser!(u8).range(50..=200))]
        percent: u8,
    },
}

/// What is wrong with a block.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Flaw {
    /// The first entry claims a wrong hash.
    Hash,
    /// A tick is missing.
    Ticks,
    /// The payer of a transaction cannot pay.
    Transaction,
    /// The code shreds of the last FEC set are noise under a valid signature.
    Erasure,
}

/// What a node does not send.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Withheld {
    /// Its own and those of others, also when it is asked for them.
    Shreds,
    /// Its own. They bind its tower all the same.
    Votes,
}

/// What a flood is made of.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Flood {
    /// Valid transfers, to the leader.
    Transactions,
    /// Transactions that each take 600,000 units of a block, and all write one account.
    Heavy,
    /// Deployments of malformed programs.
    Programs,
    /// One transfer, again and again.
    Duplicates,
    /// Votes in the names of others, signed by the wrong key.
    Votes,
    /// Contact infos of nodes that do not exist.
    Gossip,
    /// False and broken proofs that a leader signed two versions.
    Proofs,
    /// Requests for shreds.
    Repair,
    /// Shreds that were sent before: as they were, with a forged signature, and for slots far ahead.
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
                refuse!("node {} keeps the first version of its blocks; name other nodes with --to", self.node)
            }
            Fault::Equivocate { .. } | Fault::Flood { .. } | Fault::Lag { .. } if nodes < 2 => {
                refuse!("`{self}` needs a second node; `add` one")
            }
            Fault::SlowDisk { ms } if !(1..=DISK_MS_MAX).contains(ms) => {
                refuse!("a write cannot take {ms} ms; give 1 to {DISK_MS_MAX}")
            }
            _ => Ok(()),
        }
    }

    /// The fault in words.
    #[must_use]
    pub fn sentence(&self) -> String {
        let does = match &self.fault {
            Fault::Equivocate { to } if to.is_empty() => "signs two versions of its blocks".to_owned(),
            Fault::Equivocate { to } => format!("signs two versions of its blocks, the second for {}", listed(to)),
            Fault::Spoil { how } => format!("signs invalid blocks ({})", word(how)),
            Fault::Skip => "skips its slots".to_owned(),
            Fault::Withhold { what } => format!("withholds {}", word(what)),
            Fault::Flood { with, rate, .. } => format!("floods the others with {}, {rate} a second", word(with)),
            Fault::Skew { ms } => format!("has a clock that is off by {ms:+} ms"),
            Fault::SlowDisk { ms } => format!("has a slow disk: {ms} ms a write"),
            Fault::FullDisk => "has a full disk".to_owned(),
            Fault::Corrupt => "has a wrong byte in its ledger".to_owned(),
            Fault::Foreign => "has the genesis of another cluster".to_owned(),
            Fault::Lag { slots } => format!("lags {slots} slots behind"),
            Fault::HangUp => "closes its WebSockets".to_owned(),
            Fault::Truncate { percent } => format!("cuts {percent} % of its packets short"),
            Fault::Diverge => "computes other bank hashes".to_owned(),
            Fault::Forge => "sends false accounts to nodes that join".to_owned(),
            Fault::Downgrade => "acts like an older client".to_owned(),
            Fault::Pace { percent } => format!("hashes at {percent} % of the usual speed"),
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
                if *price > 0 { write!(f, " --price={price}") } else { Ok(()) }
            }
            Fault::Skew { ms } => write!(f, "skew {node} {ms:+}"),
            Fault::SlowDisk { ms } => write!(f, "slow-disk {node} {ms}"),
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
pub struct Conduct {
    pub faults: Vec<Fault>,
    /// The identities of the cluster's nodes by their numbers, in base58. Nobody else gets floods or second versions.
    pub identities: Vec<String>,
}

impl Conduct {
    /// Whether it has this fault.
    #[must_use]
    pub fn has(&self, fault: &Fault) -> bool {
        self.faults.contains(fault)
    }

    /// The error of the wall clock, in milliseconds.
    #[must_use]
    pub fn skew_ms(&self) -> i64 {
        self.faults.iter().map(|fault| if let Fault::Skew { ms } = fault { i64::from(*ms) } else { 0 }).sum()
    }

    /// How much longer a durable write takes.
    #[must_use]
    pub fn disk_delay(&self) -> Duration {
        let ms =
            |fault: &Fault| if let Fault::SlowDisk { ms } = fault { (*ms).clamp(0, DISK_MS_MAX) as u64 } else { 0 };
        Duration::from_millis(self.faults.iter().map(ms).sum())
    }

    /// How many slots the node is behind.
    #[must_use]
    pub fn lag(&self) -> Option<u32> {
        self.faults.iter().find_map(|fault| if let Fault::Lag { slots } = fault { Some((*slots).into()) } else { None })
    }
}
