//! Tells the dashboard how ledger slots map to the slot numbers that apps see after time travel.

use serde::{Deserialize, Serialize};
use sundog_cheats::Timeline;
use sundog_queries::Numbering;
use sundog_telemetry::Batch;

/// The response of `/watch/notes`.
#[derive(Serialize, Deserialize)]
pub(super) struct NumberedBatch {
    #[serde(flatten)]
    pub(super) batch: Batch,
    #[serde(default)]
    pub(super) numbering: Numbering,
}

/// The numbering of a chain with this timeline.
///
/// # Panics
/// Never: the two have the same encoding.
#[must_use]
pub fn numbering_of(timeline: &Timeline) -> Numbering {
    bincode::deserialize(&timeline.to_account().data).expect("a timeline is encoded like a numbering")
}
