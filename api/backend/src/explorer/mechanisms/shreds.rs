//! When and from whom each shred of a slot arrived. Turbine records that in the ledger, and this is its JSON form.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use sundog_ledger::{Ledger, LedgerError};
use sundog_reports::queries::shreds::ShredKind;
use sundog_turbine::{
    Sender,
    window::timeline::{ArrivalPath, ShredTimeline, ShredTimelineError},
};
use sundog_types::{Slot, shred::Kind};

sundog_types::reasons! {
    /// How a shred arrived, in the order in which it is shown.
    #[derive(Serialize, Deserialize)]
    #[serde(rename_all = "lowercase")]
    pub enum ArrivedBy {
        /// Through its Turbine tree.
        Turbine = "turbine",
        /// Recovered from others of its FEC set.
        Recovered = "recovered",
        /// By repair, because this node asked for it.
        Repair = "repair",
        /// By bulk sync.
        Synced = "synced",
        /// Made by this node as the leader.
        Own = "own",
        /// Read back from the ledger after a restart.
        Stored = "stored",
    }
}

/// A shred that arrived.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShredArrival {
    /// When it arrived, in milliseconds after the slot's first shred.
    pub at_ms: u32,
    pub kind: ShredKind,
    /// Its index among the slot's shreds of its kind.
    pub index: u32,
    pub how: ArrivedBy,
    /// This node's layer in the shred's tree; 0 is the root. Only for shreds that came by Turbine.
    pub layer: Option<u8>,
    /// Who sent it: an identity in base58, or an address if no identity is proven.
    pub from: Option<String>,
    /// The sender's name, if it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
}

/// How the shreds of a slot arrived at a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SlotShreds {
    pub slot: u64,
    /// Its leader's identity in base58.
    pub leader: String,
    /// The leader's name, if it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader_name: Option<String>,
    /// The slot of the block that this one builds on, once known from a shred.
    pub parent: Option<u64>,
    /// When the first shred came, in milliseconds since 1970.
    pub first_unix_ms: u64,
    /// When the block was complete, in milliseconds after the first shred.
    pub complete_ms: Option<u32>,
    /// Whether the ledger has a duplicate block proof for the slot.
    pub two_versions: bool,
    /// How many of `arrivals` came in which way.
    pub counts: BTreeMap<ArrivedBy, u32>,
    /// Arrivals beyond the number that is recorded for a slot.
    pub left_out: u32,
    /// What arrived, in order.
    pub arrivals: Vec<ShredArrival>,
}

/// Why nothing can be said about a slot.
#[derive(Debug, thiserror::Error)]
pub enum ShredsError {
    /// Nothing is recorded for the slot.
    #[error("slot {slot}: {why}")]
    Unknown {
        slot: Slot,
        /// Why, and what to ask for instead.
        why: String,
    },
    /// The ledger cannot be read.
    #[error(transparent)]
    Ledger(#[from] LedgerError),
    /// What is recorded does not decode.
    #[error("slot {slot}: cannot decode the shred arrival times in the ledger ({cause}); try another slot")]
    Corrupt { slot: Slot, cause: ShredTimelineError },
}

impl SlotShreds {
    /// Reads what a ledger has recorded for a slot.
    ///
    /// # Errors
    /// If it has recorded nothing, or cannot be read.
    pub fn read(ledger: &Ledger, slot: Slot) -> Result<Self, ShredsError> {
        let Some(bytes) = ledger.timeline(slot)? else {
            return Err(ShredsError::Unknown {
                slot,
                why: why_unrecorded(ledger, slot)?,
            });
        };
        let timeline = ShredTimeline::decode(&bytes).map_err(|cause| ShredsError::Corrupt { slot, cause })?;
        Ok(Self {
            two_versions: ledger.duplicate(slot)?.is_some(),
            ..Self::from(&timeline)
        })
    }
}

/// Why a ledger has no record of how a slot's shreds arrived.
fn why_unrecorded(ledger: &Ledger, slot: Slot) -> Result<String, LedgerError> {
    let root = ledger.root()?.unwrap_or_default();
    let lowest = ledger
        .slots(Slot::new(1), root, 1)?
        .first()
        .map_or(Slot::ZERO, |(slot, _)| *slot);
    Ok(if slot == Slot::ZERO {
        "the genesis block has no shreds; try a later slot".to_owned()
    } else if slot < lowest {
        format!("it has been purged from this node's ledger; try a slot from {lowest} to {root}")
    } else if slot > root && ledger.shred_slots(slot, 1)?.is_empty() {
        format!("this node has not reached it yet; wait, or try a slot up to its root, {root}")
    } else if slot > root {
        format!("its block is still arriving, or was skipped; try again, or try a slot up to the root, {root}")
    } else if ledger.slot_meta(slot)?.is_some() {
        "this node has the block, but did not record how its shreds arrived; try another node".to_owned()
    } else {
        format!("it was skipped, so the chain has no block for it; try another slot up to {root}")
    })
}

impl From<&ShredTimeline> for SlotShreds {
    fn from(timeline: &ShredTimeline) -> Self {
        let mut counts = BTreeMap::new();
        let arrival = |arrival: &sundog_turbine::window::timeline::Arrival| {
            let (how, layer, from) = split_source(&arrival.how);
            *counts.entry(how).or_default() += 1;
            let kind = if arrival.kind == Kind::Data {
                ShredKind::Data
            } else {
                ShredKind::Code
            };
            ShredArrival {
                at_ms: arrival.at_ms,
                kind,
                index: arrival.index,
                how,
                layer,
                from,
                name: None,
            }
        };
        Self {
            arrivals: timeline.arrivals.iter().map(arrival).collect(),
            slot: timeline.slot.get(),
            leader: timeline.leader.to_string(),
            leader_name: None,
            parent: timeline.parent.map(Slot::get),
            first_unix_ms: timeline.first_unix_ms,
            complete_ms: timeline.complete_ms,
            two_versions: false,
            counts,
            left_out: timeline.left_out,
        }
    }
}

/// How a shred arrived, the layer of this node in its tree, and who sent it.
fn split_source(how: &ArrivalPath) -> (ArrivedBy, Option<u8>, Option<String>) {
    match how {
        ArrivalPath::Turbine {
            layer,
            from: Sender::Peer(peer),
        } => (ArrivedBy::Turbine, Some(*layer), Some(peer.to_string())),
        ArrivalPath::Turbine {
            layer,
            from: Sender::Address(at),
        } => (ArrivedBy::Turbine, Some(*layer), Some(at.to_string())),
        ArrivalPath::Repair { from } => (ArrivedBy::Repair, None, Some(from.to_string())),
        ArrivalPath::Synced { from } => (ArrivedBy::Synced, None, Some(from.to_string())),
        ArrivalPath::Recovered => (ArrivedBy::Recovered, None, None),
        ArrivalPath::Own => (ArrivedBy::Own, None, None),
        ArrivalPath::Stored => (ArrivedBy::Stored, None, None),
    }
}
