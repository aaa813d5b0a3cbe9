//! The things that can happen to a cluster in a stress run.

use crate::world::heavy_call::HeavyCall;
use serde::{Deserialize, Serialize};
use std::fmt;
use sundog_faults::{Fault, NodeFault, Withheld};

/// Something that must not stop the chain.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Disruption {
    /// A node's RPC receives `count` equal calls at once.
    Burst { host: usize, count: u32, call: HeavyCall },
    /// A node's RPC receives a bundle of four calls and a tip.
    Bundle { host: usize, call: HeavyCall },
    /// Every job on these hosts takes `factor` times as long.
    Slow { hosts: Vec<usize>, factor: u32 },
    /// These hosts run and stall together, for random times with these averages.
    Starve {
        hosts: Vec<usize>,
        run_ms: u64,
        stall_ms: u64,
    },
    /// These hosts are cut off from the others.
    Partition { hosts: Vec<usize> },
    /// A node is killed, and restarted at the end.
    Absence { host: usize },
    /// A leader takes this much longer for each batch.
    Dawdle { host: usize, batch_ms: u64 },
    /// A node has a fault of `sundog localnet`.
    Fault { host: usize, fault: Fault },
    /// A validator tells each node that it has voted for that node's newest block.
    DoubleVotes { host: usize },
    /// The unstaked host `twin` runs with a validator's keys, while that validator is cut off with the hosts of `side`.
    Twin { host: usize, twin: usize, side: Vec<usize> },
    /// A leader skips the first slot of each of its windows.
    LateStart { host: usize },
    /// A validator is killed for good.
    Departure { host: usize },
    /// All links lose this share of their packets, and delay each by up to this long.
    Loss { percent: u8, jitter_ms: u32 },
    /// Nothing that one host sends reaches the other.
    Cut { from: usize, to: usize },
    /// A host loses power after so many more writes, and starts again at the end.
    PowerCut { host: usize, writes: u32 },
    /// A node's process is paused.
    Pause { host: usize },
    /// A node is killed, and restarted at another address.
    Move { host: usize },
    /// An unstaked node starts for the first time.
    Join { host: usize },
    /// When a node next fetches a state, it is first offered one from another fork.
    ForeignState { host: usize },
    /// A validator changes its identity, and the host `temporary` fills the old one's slots.
    Rotation { host: usize, temporary: usize },
    /// A node's workers are so slow that it verifies no gossip, and replays only a block now and then.
    Overload { host: usize },
    /// This much stake is delegated to a validator, and deactivated at the end.
    Delegation { host: usize, sol: u64 },
    /// A cheat requests the feature gate with this name. Such a chain starts with the lowest rent.
    Gate { name: String },
}

impl Disruption {
    /// Every [`Self::name`] that a search draws.
    pub const NAMES: [&str; 25] = [
        "burst",
        "bundle",
        "slow hosts",
        "starved hosts",
        "partition",
        "crash",
        "dawdling leader",
        "duplicate blocks",
        "invalid blocks",
        "withholding",
        "disk fault",
        "double votes",
        "twin",
        "departure",
        "loss",
        "one-way cut",
        "power cut",
        "pause",
        "move",
        "join",
        "foreign state",
        "stake change",
        "key rotation",
        "overload",
        "feature gate",
    ];

    /// Its kind, as a search's report names it.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Burst { .. } => "burst",
            Self::Bundle { .. } => "bundle",
            Self::Slow { .. } => "slow hosts",
            Self::Starve { .. } => "starved hosts",
            Self::Partition { .. } => "partition",
            Self::Absence { .. } => "crash",
            Self::Dawdle { .. } => "dawdling leader",
            Self::Fault {
                fault: Fault::Equivocate { .. },
                ..
            } => "duplicate blocks",
            Self::Fault {
                fault: Fault::Spoil { .. },
                ..
            } => "invalid blocks",
            Self::Fault {
                fault: Fault::Withhold { .. },
                ..
            }
            | Self::LateStart { .. } => "withholding",
            Self::Fault {
                fault: Fault::FullDisk | Fault::SlowDisk { .. },
                ..
            } => "disk fault",
            Self::Fault { .. } => "other fault",
            Self::DoubleVotes { .. } => "double votes",
            Self::Twin { .. } => "twin",
            Self::Departure { .. } => "departure",
            Self::Loss { .. } => "loss",
            Self::Cut { .. } => "one-way cut",
            Self::PowerCut { .. } => "power cut",
            Self::Pause { .. } => "pause",
            Self::Move { .. } => "move",
            Self::Join { .. } => "join",
            Self::ForeignState { .. } => "foreign state",
            Self::Delegation { .. } => "stake change",
            Self::Rotation { .. } => "key rotation",
            Self::Overload { .. } => "overload",
            Self::Gate { .. } => "feature gate",
        }
    }

    /// The hosts whose node it slows, stops or corrupts.
    pub(super) fn hosts(&self) -> &[usize] {
        match self {
            Self::Slow { hosts, .. } | Self::Starve { hosts, .. } => hosts,
            Self::Absence { host }
            | Self::Dawdle { host, .. }
            | Self::Fault { host, .. }
            | Self::DoubleVotes { host }
            | Self::Twin { host, .. }
            | Self::LateStart { host }
            | Self::Departure { host }
            | Self::PowerCut { host, .. }
            | Self::Pause { host }
            | Self::Rotation { host, .. }
            | Self::Overload { host }
            | Self::Move { host } => std::slice::from_ref(host),
            Self::Burst { .. } | Self::Bundle { .. } | Self::Delegation { .. } => &[],
            Self::Partition { .. } | Self::Loss { .. } | Self::Cut { .. } => &[],
            Self::Join { .. } | Self::ForeignState { .. } | Self::Gate { .. } => &[],
        }
    }

    pub(super) const fn harms_network(&self) -> bool {
        matches!(
            self,
            Self::Partition { .. } | Self::Twin { .. } | Self::Loss { .. } | Self::Cut { .. }
        )
    }

    /// Whether it only takes CPU time.
    pub(super) const fn is_work(&self) -> bool {
        matches!(
            self,
            Self::Burst { .. } | Self::Bundle { .. } | Self::Slow { .. } | Self::Starve { .. }
        )
    }

    /// The host that it makes Byzantine.
    pub(super) const fn byzantine_host(&self) -> Option<usize> {
        match self {
            Self::DoubleVotes { host } | Self::Twin { host, .. } => Some(*host),
            Self::Fault {
                host,
                fault: Fault::Withhold {
                    what: Withheld::Shreds | Withheld::Votes,
                },
            } => Some(*host),
            Self::Fault { host, fault } if fault.is_lie() => Some(*host),
            _ => None,
        }
    }
}

impl fmt::Display for Disruption {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let describe = |call: &HeavyCall| {
            let program = if call.is_large { ", in a large program" } else { "" };
            format!("{} units, {} requested{program}", call.units, call.requested)
        };
        match self {
            Self::Burst { host, count, call } => write!(f, "node-{host} receives {count} × {}", describe(call)),
            Self::Bundle { host, call } => write!(f, "node-{host} receives a bundle of 4 × {}", describe(call)),
            Self::Slow { hosts, factor } => write!(f, "nodes {hosts:?} take {factor} times as long"),
            Self::Starve {
                hosts,
                run_ms,
                stall_ms,
            } => {
                write!(
                    f,
                    "nodes {hosts:?} run for about {run_ms} ms between stalls of {stall_ms} ms"
                )
            }
            Self::Partition { hosts } => write!(f, "nodes {hosts:?} are partitioned from the others"),
            Self::Absence { host } => write!(f, "node-{host} is down"),
            Self::Dawdle { host, batch_ms } => write!(f, "node-{host} dawdles for {batch_ms} ms in each batch"),
            Self::Fault { host, fault } => f.write_str(
                &NodeFault {
                    node: *host,
                    fault: fault.clone(),
                }
                .sentence(),
            ),
            Self::DoubleVotes { host } => write!(f, "node-{host} votes for every node's own fork"),
            Self::Twin { host, twin, side } => {
                write!(
                    f,
                    "node-{twin} is a twin of node-{host}, which is partitioned off with nodes {side:?}"
                )
            }
            Self::LateStart { host } => write!(f, "node-{host} skips the first slot of each window"),
            Self::Departure { host } => write!(f, "node-{host} leaves for good"),
            Self::Loss { percent, jitter_ms } => write!(f, "links lose {percent}%, with {jitter_ms} ms of jitter"),
            Self::Cut { from, to } => write!(f, "node-{from} cannot reach node-{to}"),
            Self::PowerCut { host, writes } => write!(f, "node-{host} loses power after {writes} writes"),
            Self::Pause { host } => write!(f, "node-{host} is paused"),
            Self::Move { host } => write!(f, "node-{host} is down, and moves to another address"),
            Self::Join { host } => write!(f, "node-{host} joins"),
            Self::ForeignState { host } => write!(f, "node-{host} will be offered a state from another fork"),
            Self::Rotation { host, temporary } => {
                write!(
                    f,
                    "node-{host} changes its identity, and node-{temporary} leads for the old one"
                )
            }
            Self::Overload { host } => write!(f, "node-{host} is overloaded, and verifies no gossip"),
            Self::Delegation { host, sol } => write!(f, "node-{host} has {sol} SOL more delegated to it"),
            Self::Gate { name } => write!(f, "the feature gate {name} is requested"),
        }
    }
}
