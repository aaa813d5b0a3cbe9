//! One transaction's path through a node: its steps in Gulf Stream, and each block that holds it.

use crate::queries::{
    NodeId,
    entries::PohPosition,
    explanation::{Explanation, InstructionDetails},
    forks::{LostFork, Standing},
    queue::LeaderQueue,
    shreds::Delivery,
    votes::BlockVotes,
};
use serde::{Deserialize, Serialize};
use sundog_types::{RpcSlot, Slot};

/// What a node knows about a transaction.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct TransactionReport {
    pub steps: Vec<Mark>,
    pub blocks: Vec<BlockReport>,
    pub rejection: Option<Rejection>,
    /// Only the node that accepted a bundle reports it.
    pub bundle: Option<Bundle>,
    /// What holds up the node's queue, if it has queued the transaction and no block has it.
    pub queue: Option<LeaderQueue>,
    /// The recent slots whose blocks this node rejected. Only their leaders know which transactions they hold.
    pub dead_slots: Vec<RpcSlot>,
    /// Whether it was in a block that has been purged, or undone by a network reset.
    pub is_purged: bool,
}

/// Something that a node did with the transaction. It is printed as "NODE WORDS PEER".
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Mark {
    pub at: u64,
    pub kind: MarkKind,
    /// The slot in which it was executed, or the next slot of the leader that it was forwarded to.
    pub slot: Option<RpcSlot>,
    pub words: String,
    pub peer: Option<NodeId>,
    /// How well it explains why the transaction did not land, or 0 if nothing went wrong here.
    pub blame: u8,
    /// If it was outbid, the lowest compute unit price that would have won, in micro-lamports.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub winning_price: Option<u64>,
    /// The later times at which the same thing happened.
    pub repeats: Vec<Occurrence>,
}

impl Mark {
    /// Every time that it happened, oldest first.
    pub fn occurrences(&self) -> impl Iterator<Item = Occurrence> {
        std::iter::once(Occurrence {
            at: self.at,
            slot: self.slot,
        })
        .chain(self.repeats.iter().copied())
    }
}

/// One time at which a [`Mark`] happened.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Occurrence {
    pub at: u64,
    pub slot: Option<RpcSlot>,
}

/// What a [`Mark`] records.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MarkKind {
    Submitted,
    Received,
    Forwarded,
    Held,
    Executed,
    Outbid,
    Dropped,
    Duplicate,
    BundleFailed,
    #[default]
    #[serde(other)]
    Other,
}

/// The last time that `sendTransaction` refused the transaction.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Rejection {
    pub at: u64,
    /// RPC's reason, if it refused the transaction without a simulation.
    pub why: Option<String>,
    /// Whether it only says that the blockhash is too old.
    pub is_expiry: bool,
    /// The simulation that failed.
    pub explanation: Option<Explanation>,
    pub details: Vec<InstructionDetails>,
}

impl Rejection {
    /// What the node did, in words that follow its name.
    #[must_use]
    pub fn words(&self) -> String {
        match &self.why {
            Some(why) => format!("rejected it ({why})"),
            None => "rejected it in preflight".to_owned(),
        }
    }
}

/// The bundle that the transaction was sent in.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Bundle {
    pub id: String,
    pub status: BundleStatus,
    /// Why it has not landed.
    pub why: Option<String>,
}

/// How far a bundle has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum BundleStatus {
    Failed,
    Pending,
    Landed,
}

/// A block that holds the transaction.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct BlockReport {
    pub slot: RpcSlot,
    pub ledger_slot: Option<Slot>,
    /// The same as `slot`, if that differs from the ledger's.
    pub app_slot: Option<RpcSlot>,
    pub leader: Option<NodeId>,
    pub fate: Fate,
    pub standing: Option<Standing>,
    /// The competing forks, if the block was rolled back.
    pub fork: Option<LostFork>,
    /// Whether the chain runs Alpenglow.
    pub has_certificates: bool,
    pub poh: Option<PohPosition>,
    /// The data shred in which the transaction begins.
    pub shred: Option<u32>,
    pub fec_set: Option<u32>,
    /// When this node broadcast that shred as the leader.
    pub left_at: Option<u64>,
    pub turbine: Option<Delivery>,
    pub consensus: Option<BlockVotes>,
    pub error: Option<String>,
    pub logs: Vec<String>,
    pub explanation: Option<Explanation>,
    pub details: Vec<InstructionDetails>,
}

/// A coarser form of [`Standing`]. If nodes disagree, the greater one is the later knowledge.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Fate {
    #[default]
    Open,
    Abandoned,
    Confirmed,
    Finalized,
}
