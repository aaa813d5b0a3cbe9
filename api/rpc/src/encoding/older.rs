//! Fields of parsed accounts that Agave 3.1 shows, and that later releases have dropped.

use serde_json::{Value, json};
use solana_account_decoder::parse_account_data::ParsedAccount;

/// The part of a stake that warms up in an epoch, as accounts say. The protocol's own limit counts, whatever they say.
const WARMUP_RATE: f64 = 0.25;

/// Adds the fields to what was parsed from `data`.
pub(super) fn complete(parsed: &mut ParsedAccount, data: &[u8]) {
    let is_rent = parsed.program == "sysvar" && parsed.parsed["type"] == "rent";
    if let Some(rent) = is_rent.then(|| rent(data)).flatten() {
        parsed.parsed["info"] = rent;
    }
    let delegation = (parsed.program == "stake")
        .then(|| parsed.parsed.pointer_mut("/info/stake/delegation"))
        .flatten();
    if let Some(Value::Object(delegation)) = delegation {
        delegation.insert("warmupCooldownRate".to_owned(), json!(WARMUP_RATE));
    }
}

fn rent(data: &[u8]) -> Option<Value> {
    let (per_year, threshold, burned): (u64, f64, u8) = bincode::deserialize(data).ok()?;
    Some(json!({
        "lamportsPerByteYear": per_year.to_string(), "exemptionThreshold": threshold, "burnPercent": burned
    }))
}
