//! How a reader learns the slot numbers that time travel gave.

use crate::client::Client;
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde::{Deserialize, Serialize};
use serde_json::json;
use sundog_cheats::{TIMELINE, Timeline};
use sundog_telemetry::{Batch, Numbering};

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

/// Asks a node over JSON-RPC. A chain without cheatcodes has no timeline, and keeps its ledger slots.
#[must_use]
pub fn fetch_numbering(client: &Client) -> Numbering {
    let fetch = || {
        let params = json!([TIMELINE.to_string(), {"encoding": "base64", "commitment": "confirmed"}]);
        let account = client.call("getAccountInfo", &params).ok()?;
        bincode::deserialize(&BASE64_STANDARD.decode(account["value"]["data"][0].as_str()?).ok()?).ok()
    };
    fetch().unwrap_or_default()
}
