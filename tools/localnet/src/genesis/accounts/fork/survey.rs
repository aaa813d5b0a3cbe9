//! Which cluster a fork's source is, and where it stands.

use super::Deadline;
use crate::genesis::{
    LAMPORTS_PER_BYTE,
    accounts::{
        download::decode_remote,
        remote::{Connection, Remote, is_unreachable},
    },
    epoch_slots,
};
use anyhow::anyhow;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::{Value, json};
use solana_address::Address;
use solana_clock::Clock;
use solana_sdk_ids::sysvar;
use std::collections::BTreeSet;
use sundog_os::clock::unix_ms;
use sundog_runtime::genesis::{ALPENGLOW_GATE, MAX_FIRST_SLOT};
use sundog_types::Hash;

/// A source's clock may be this many seconds ahead of ours before the user is told.
const CLOCK_LEAD_MAX: i64 = 60;

/// What a source said about itself. Providers refuse some methods, so any part may be unknown.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct SourceFacts {
    pub(super) genesis_hash: Option<String>,
    pub(super) slot: Option<u64>,
    slots_per_epoch: Option<u64>,
    /// Whether its first epochs were shorter, as on testnet. That shifts the number of every later epoch.
    pub warmup: bool,
    unix_timestamp: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    lamports_per_byte: Option<u64>,
    /// Whether it is known to run Alpenglow.
    pub alpenglow: bool,
    /// The addresses of its active feature gates, except the permanent ones. Empty if they are unknown.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) active_gates: BTreeSet<String>,
}

impl SourceFacts {
    /// The source's slot, if a chain can start there.
    pub(crate) fn first_slot(&self) -> Option<u64> {
        self.slot.filter(|slot| *slot <= MAX_FIRST_SLOT)
    }

    /// The length of the source's epochs, if a localnet can have it.
    pub fn slots_per_epoch(&self) -> Option<u64> {
        epoch_slots(&self.slots_per_epoch?.to_string()).ok()
    }

    /// The source's rent, if a localnet can have it.
    pub(crate) fn lamports_per_byte(&self) -> Option<u64> {
        self.lamports_per_byte
            .filter(|lamports| LAMPORTS_PER_BYTE.contains(lamports))
    }

    pub fn genesis_hash(&self) -> Option<Hash> {
        self.genesis_hash.as_ref()?.parse().ok()
    }

    /// The source's active feature gates, if they are known. Of the permanent ones, only the rules' marker is listed.
    pub(crate) fn active_gates(&self) -> Option<BTreeSet<Address>> {
        let active = BTreeSet::from_iter(self.active_gates.iter().filter_map(|text| text.parse().ok()));
        (!active.is_empty()).then_some(active)
    }

    pub(super) fn set_active_gates(&mut self, active: &BTreeSet<Address>) {
        self.active_gates = active.iter().map(ToString::to_string).collect();
        self.alpenglow |= active.contains(&ALPENGLOW_GATE);
    }

    /// Fills gaps from another survey of the same cluster. Older caches record no rent, consensus or feature gates.
    pub(super) fn completed_by(mut self, other: &Self) -> Self {
        self.lamports_per_byte = self.lamports_per_byte().or(other.lamports_per_byte());
        self.alpenglow |= other.alpenglow;
        if self.active_gates.is_empty() {
            self.active_gates.clone_from(&other.active_gates);
        }
        self
    }

    /// A warning if the source's accounts can hold times that this machine has not reached.
    pub(super) fn clock_notice(&self) -> Option<String> {
        let time = self.unix_timestamp?;
        let lead = time.saturating_sub((unix_ms() / 1_000).cast_signed());
        (lead > CLOCK_LEAD_MAX).then(|| {
            format!("the source's clock is {lead} s ahead of this machine's; `sundog localnet time-travel` catches up")
        })
    }
}

/// Asks the source about itself. Also returns the first failure.
pub(crate) fn ask(connection: &Connection) -> (SourceFacts, Option<anyhow::Error>) {
    let deadline = Deadline::from_now();
    let remote = Remote::over(connection, &deadline);
    let (hash, mut failure) = match remote.first_call("getGenesisHash", &json!([])) {
        Ok(hash) => (hash, None),
        Err(why) => (Value::Null, Some(why)),
    };
    let mut call = |method: &str, params: Value| {
        if failure.as_ref().is_some_and(is_unreachable) {
            return Value::Null;
        }
        remote.call(method, &params).unwrap_or_else(|why| {
            failure.get_or_insert(why);
            Value::Null
        })
    };
    let schedule = call("getEpochSchedule", json!([]));
    // Accounts come from `confirmed`, so they can name any slot up to this one.
    let slot = call("getSlot", json!([{"commitment": "confirmed"}])).as_u64();
    let config = json!({"encoding": "base64", "commitment": "confirmed"});
    let clock: Option<Clock> = decode_sysvar(call("getAccountInfo", json!([sysvar::clock::ID.to_string(), config])));
    let rent: Option<(u64, f64)> = decode_sysvar(call("getAccountInfo", json!([sysvar::rent::ID.to_string(), config])));
    // A cluster with Tower BFT returns null or lacks the method, and neither is a failure.
    let certificate = || remote.call_once("getAgGenesisCert", &json!([]));
    let alpenglow = slot.is_some() && certificate().is_ok_and(|found| found.get("signature").is_some());

    let facts = SourceFacts {
        genesis_hash: hash
            .as_str()
            .filter(|text| text.parse::<Hash>().is_ok())
            .map(str::to_owned),
        // After time travel, a source's Clock can be ahead of its ledger.
        slot: slot.max(clock.as_ref().map(|clock| clock.slot)),
        slots_per_epoch: schedule["slotsPerEpoch"].as_u64(),
        warmup: schedule["warmup"] == true,
        unix_timestamp: clock.map(|clock| clock.unix_timestamp),
        lamports_per_byte: rent.map(|(rate, exemption_years)| (rate as f64 * exemption_years).round() as u64),
        alpenglow,
        active_gates: BTreeSet::new(),
    };
    let no_slot = || {
        facts
            .first_slot()
            .is_none()
            .then(|| anyhow!("{} returned no valid slot", remote.endpoint))
    };
    let failure = failure.or_else(no_slot);
    (facts, failure)
}

/// The sysvar in the result of `getAccountInfo`.
fn decode_sysvar<T: DeserializeOwned>(mut result: Value) -> Option<T> {
    let account = decode_remote(result.get_mut("value")?.take())
        .ok()
        .filter(|account| account.owner == sysvar::ID)?;
    bincode::deserialize(&account.data).ok()
}
