//! The commands that inject and end faults.

use crate::hard_fork::HardForkOrder;
use crate::{
    Fault, LinkOrder, NodeFault, OuterLinkOrder, Region,
    notation::{listed, word},
};
use clap::{Subcommand, ValueEnum};
use std::fmt;

/// Something that is done to a cluster.
#[derive(Clone, Debug, PartialEq)]
pub enum FaultCommand {
    /// Only nodes of the same group reach each other. Those in no group form one more.
    Partition(Vec<Vec<usize>>),
    Link(LinkOrder),
    OuterLink(OuterLinkOrder),
    Fault(NodeFault),
    /// Ends the four above.
    Heal,
    Act(usize, Act),
    /// Adds a node without stake, in this region or else in the next one of the cluster.
    Add(Option<Region>),
    /// Restarts all nodes from one block.
    HardFork(HardForkOrder),
}

/// An action on a node's process or files.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Subcommand)]
pub enum Act {
    /// Kill a node immediately, as in a crash.
    Kill,
    /// Stop a node cleanly.
    Stop,
    /// Start a node, stopping it first if it is running.
    #[command(skip)]
    Restart { vote_without_tower: bool },
    /// Suspend a node's process. It sends nothing while the clock keeps running.
    Pause,
    /// Resume a paused node.
    Resume,
    /// Remove a file from a stopped node. The file is moved aside, not deleted.
    Lose {
        /// What the node loses.
        #[arg(index = 2)]
        what: File,
    },
    /// Cut a node's power in the middle of a write. Any data that is not yet durable may be lost. Simulator only.
    #[command(hide = true)]
    PowerCut {
        /// Number of writes that succeed first.
        #[arg(index = 2, default_value_t = 0)]
        writes: u32,
    },
}

/// What a node can lose.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum File {
    /// Its tower file.
    Tower,
    /// The votes from its last run: the tower file reverts to its state before that run.
    Votes,
    /// Its blocks and accounts. It keeps its tower file.
    Ledger,
}

impl Act {
    /// A plain start.
    pub const RESTART: Self = Self::Restart {
        vote_without_tower: false,
    };

    /// What ends it, if it lasts.
    #[must_use]
    pub const fn opposite(self) -> Option<Self> {
        match self {
            Self::Kill | Self::Stop | Self::PowerCut { .. } => Some(Self::RESTART),
            Self::Pause => Some(Self::Resume),
            Self::Restart { .. } | Self::Resume | Self::Lose { .. } => None,
        }
    }
}

impl Fault {
    /// The command that gives a node this fault.
    #[must_use]
    pub const fn of(self, node: usize) -> FaultCommand {
        FaultCommand::Fault(NodeFault { node, fault: self })
    }
}

impl FaultCommand {
    /// Whether `heal` ends it.
    #[must_use]
    pub const fn heals(&self) -> bool {
        matches!(
            self,
            Self::Partition(_) | Self::Link(_) | Self::OuterLink(_) | Self::Fault(_)
        )
    }

    /// Whether it can be done for a time.
    #[must_use]
    pub const fn lasts(&self) -> bool {
        self.heals() || matches!(self, Self::Act(_, act) if act.opposite().is_some())
    }

    /// Whether only the simulator can do it.
    #[must_use]
    pub const fn is_simulated(&self) -> bool {
        matches!(
            self,
            Self::Act(_, Act::PowerCut { .. })
                | Self::Fault(NodeFault {
                    fault: Fault::Pace { .. },
                    ..
                })
        )
    }

    /// The node that must be down for it.
    #[must_use]
    pub const fn needs_down(&self) -> Option<usize> {
        match self {
            Self::Act(node, Act::Lose { .. })
            | Self::Fault(NodeFault {
                node,
                fault: Fault::Corrupt | Fault::Foreign,
            }) => Some(*node),
            _ => None,
        }
    }

    /// The nodes that it names.
    #[must_use]
    pub fn nodes(&self) -> Vec<usize> {
        let mut nodes = Vec::new();
        let _ = self.clone().renumbered(|node| {
            nodes.push(node);
            Some(node)
        });
        nodes
    }

    /// The same command after nodes have got other numbers or, with `None`, have gone. `None` if it was about such a node.
    #[must_use]
    pub fn renumbered(mut self, mut number: impl FnMut(usize) -> Option<usize>) -> Option<Self> {
        let mut stays = |node: &mut usize| number(*node).map(|new| *node = new).is_some();
        let stays = match &mut self {
            Self::Partition(groups) => {
                groups.iter_mut().for_each(|group| group.retain_mut(&mut stays));
                groups.retain(|group| !group.is_empty());
                !groups.is_empty()
            }
            Self::Link(LinkOrder { ends: (one, other), .. }) => one.0.iter_mut().chain(&mut other.0).all(stays),
            Self::OuterLink(order) => order.nodes.0.iter_mut().all(stays),
            Self::Fault(NodeFault {
                node,
                fault: Fault::Equivocate { to },
            }) => {
                to.retain_mut(&mut stays);
                stays(node)
            }
            Self::Fault(NodeFault { node, .. }) | Self::Act(node, _) => stays(node),
            Self::Heal | Self::Add(_) | Self::HardFork(_) => true,
        };
        stays.then_some(self)
    }
}

impl fmt::Display for FaultCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Partition(groups) => {
                write!(
                    f,
                    "partition {}",
                    groups.iter().map(listed).collect::<Vec<_>>().join(" ")
                )
            }
            Self::Link(order) => order.fmt(f),
            Self::OuterLink(order) => order.fmt(f),
            Self::Fault(fault) => fault.fmt(f),
            Self::Heal => f.write_str("heal"),
            Self::Add(None) => f.write_str("add"),
            Self::Add(Some(region)) => write!(f, "add --region={region}"),
            Self::HardFork(HardForkOrder { slot, destakes }) => {
                let slot = slot.map(|slot| format!("={slot}")).unwrap_or_default();
                let destake = if *destakes { " --destake" } else { "" };
                write!(f, "restart --hard-fork{slot}{destake}")
            }
            Self::Act(node, act) => match act {
                Act::Kill => write!(f, "kill {node}"),
                Act::Stop => write!(f, "stop {node}"),
                Act::Restart {
                    vote_without_tower: false,
                } => write!(f, "restart {node}"),
                Act::Restart {
                    vote_without_tower: true,
                } => write!(f, "restart {node} --vote-without-tower"),
                Act::Pause => write!(f, "pause {node}"),
                Act::Resume => write!(f, "resume {node}"),
                Act::Lose { what } => write!(f, "lose {node} {}", word(what)),
                Act::PowerCut { writes } => write!(f, "power-cut {node} {writes}"),
            },
        }
    }
}
