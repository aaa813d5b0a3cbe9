//! Tells the dashboard how ledger slots map to the slot numbers that apps see after time travel.

use serde::{Deserialize, Serialize};
use sundog_cheats::Timeline;
use sundog_reports::{queries::Numbering, telemetry::Batch};

/// The response of `/watch/notes`.
#[derive(Serialize, Deserialize)]
pub struct NumberedBatch {
    #[serde(flatten)]
    pub batch: Batch,
    #[serde(default)]
    pub numbering: Numbering,
}

/// The numbering of a chain with this timeline.
///
/// # Panics
/// Never: the two have the same encoding.
#[must_use]
pub fn numbering_of(timeline: &Timeline) -> Numbering {
    bincode::deserialize(&timeline.to_account().data).expect("a timeline is encoded like a numbering")
}
