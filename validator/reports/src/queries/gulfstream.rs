//! Which leaders a node forwarded transactions to, and when those leaders were due.

use crate::queries::Numbering;
use serde::{Deserialize, Serialize};
use sundog_types::{RpcSlot, Slot};

/// A node's current slot, the leader schedule around it, and its recent forwards.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct GulfStreamReport {
    pub slot: RpcSlot,
    pub ledger_slot: Slot,
    #[serde(default)]
    pub confirmed_height: u64,
    #[serde(default)]
    pub numbering: Numbering,
    pub schedule: Vec<Window>,
    pub forwards: Vec<Forwards>,
    pub totals: Totals,
}

/// The consecutive slots of one leader.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Window {
    pub first_slot: RpcSlot,
    pub last_slot: RpcSlot,
    pub ledger_first_slot: Option<Slot>,
    pub leader: String,
}

impl Window {
    /// Whether a slot is one of them.
    #[must_use]
    pub fn contains(&self, slot: RpcSlot) -> bool {
        (self.first_slot..=self.last_slot).contains(&slot)
    }
}

/// What was sent to one leader during one slot.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Forwards {
    pub at: u64,
    pub slot: RpcSlot,
    pub ledger_slot: Option<Slot>,
    pub to: String,
    /// The next slot of that leader.
    pub leader_slot: Option<RpcSlot>,
    pub ledger_leader_slot: Option<Slot>,
    pub transactions: u64,
}

/// Counts of transactions since the node started.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Totals {
    pub submitted: u64,
    pub forwarded: u64,
    pub retried: u64,
    pub landed: u64,
    pub lost: u64,
    pub waiting: u64,
}
