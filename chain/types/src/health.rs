//! Whether a node keeps up with its cluster.

use crate::Slot;

/// Whether the node keeps up with its cluster (protocol/rpc.md#health).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Health {
    /// It keeps up.
    Ok,
    /// It is this many slots behind.
    Behind(u64),
    /// Nothing has been confirmed yet that it could compare its own slot with.
    Unknown,
    /// The cluster is being restarted, and the node waits for more of the stake to join.
    Waiting {
        /// The slot that the cluster restarts at.
        slot: u64,
        /// The share of the stake that has joined, in percent.
        percent: u64,
    },
    /// Nobody can make another block.
    Leaderless(Leaderless),
}

/// A cluster that used up the slots whose leaders are known. Only a new root makes further leaders known, and that
/// takes more blocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "No leader is known from slot {from} on, because nothing was rooted after slot {root}; do a coordinated cluster \
     restart (`sundog localnet restart --hard-fork`, docs/guides/restart.md), or start over with --reset"
)]
pub struct Leaderless {
    /// The first slot without a known leader.
    pub from: Slot,
    pub root: Slot,
}

/// Whether a node should get clients' requests (protocol/rpc.md#readiness). It displays as a name and its cause.
///
/// [`Health`] compares a node with the last votes that it heard, so it cannot tell that they have stopped coming.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Readiness {
    /// It confirms the cluster's new blocks.
    Following,
    /// The whole cluster confirms nothing, so no other node has a newer state.
    Halted { online_percent: u64 },
    /// The cluster is being restarted, and the node waits for more of the stake.
    AwaitingSupermajority { online_percent: u64 },
    /// It has not confirmed a block with the cluster since it started.
    #[default]
    Starting,
    /// It hears from so little of the stake that the others may be going on without it.
    CutOff { online_percent: u64 },
    /// The cluster has voted this far beyond its confirmed slot.
    Behind { slots: u64 },
    /// No peer has the next block that it needs.
    Stranded,
    /// Its thread has taken no input for this long.
    Stalled { seconds: u64 },
}

impl Readiness {
    /// Every value of [`Self::name`].
    pub const NAMES: [&str; 8] = [
        "following",
        "halted",
        "awaiting-supermajority",
        "starting",
        "cut-off",
        "behind",
        "stranded",
        "stalled",
    ];

    /// A halted cluster counts as ready, because a rolling update that would repair it waits for each node to be.
    #[must_use]
    pub const fn is_ready(self) -> bool {
        matches!(
            self,
            Self::Following | Self::Halted { .. } | Self::AwaitingSupermajority { .. }
        )
    }

    /// The first word of `/ready`, and the label of `sundog_readiness`.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Following => "following",
            Self::Halted { .. } => "halted",
            Self::AwaitingSupermajority { .. } => "awaiting-supermajority",
            Self::Starting => "starting",
            Self::CutOff { .. } => "cut-off",
            Self::Behind { .. } => "behind",
            Self::Stranded => "stranded",
            Self::Stalled { .. } => "stalled",
        }
    }
}

impl std::fmt::Display for Readiness {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}: ", self.name())?;
        match self {
            Self::Following => f.write_str("this node is confirming new blocks"),
            Self::Halted { online_percent } => {
                write!(
                    f,
                    "the cluster is confirming no blocks, with {online_percent}% of the stake online"
                )
            }
            Self::AwaitingSupermajority { online_percent } => {
                write!(
                    f,
                    "the cluster is restarting, with {online_percent}% of the stake online"
                )
            }
            Self::Starting => f.write_str("this node has not confirmed a new block yet"),
            Self::CutOff { online_percent } => write!(
                f,
                "this node can reach only {online_percent}% of the stake, including its own; check its network and \
                 its entrypoints"
            ),
            Self::Behind { slots } => write!(f, "this node is {slots} slots behind the cluster"),
            Self::Stranded => f.write_str("no peer has the next block that this node needs; see its log"),
            Self::Stalled { seconds } => write!(f, "this node has processed nothing for {seconds} s; check its disk"),
        }
    }
}
