//! The tip accounts, and what recent transactions paid to them.

use super::engine;
use crate::{
    block_engine::BlockEngine, chain::Chain, commitment::Commitment, error::RpcError, methods::clock, params::Params,
};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use sundog_ledger::Window;
use sundog_types::{LAMPORTS_PER_SOL, Pubkey};
use time::{Duration, OffsetDateTime, format_description::well_known::Rfc3339};

/// The tip floor covers this many of the latest transactions that name a tip account.
const TIPS_MAX: usize = 100;
/// The moving average takes the median of this many tips at a time, with a weight of one half.
const TIPS_PER_PERIOD: usize = 10;
/// The last second of the year 9999. Time travel can go further, but the format cannot.
const UNIX_SECONDS_MAX: i64 = 253_402_300_799;

/// `getTipAccounts`
pub(crate) fn get_tip_accounts(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(0, 0)?;
    Ok(engine(chain)?.tip_accounts().iter().map(Pubkey::to_string).collect())
}

/// `GET /api/v1/bundles/tip_floor`. It is read from confirmed blocks, so every node gives the same numbers.
pub(crate) fn tip_floor(chain: &dyn Chain) -> Result<Option<Value>, RpcError> {
    let Some(engine) = chain.block_engine() else {
        return Ok(None);
    };
    let mut tips = landed_tips(chain, engine)?;
    if tips.is_empty() {
        tips.push(engine.tip_lamports_min());
    }
    let now = clock(&*chain.bank(Commitment::Confirmed))?
        .unwrap_or_default()
        .unix_timestamp;
    Ok(Some(json!([summarize(&tips, now)])))
}

/// The latest tips, oldest first.
fn landed_tips(chain: &dyn Chain, engine: &dyn BlockEngine) -> Result<Vec<u64>, RpcError> {
    let window = Window {
        limit: TIPS_MAX,
        ..Window::default()
    };
    let mut signatures = BTreeMap::new();
    for account in engine.tip_accounts() {
        for record in chain.history().signatures_of(account, &window, Commitment::Confirmed)? {
            signatures.insert((record.slot, record.index), record.signature);
        }
    }

    let mut tips = Vec::new();
    for signature in signatures.values().skip(signatures.len().saturating_sub(TIPS_MAX)) {
        let Some(found) = chain.history().transaction(signature, Commitment::Confirmed)? else {
            continue;
        };
        let tip = engine.tip_of(&found.record.transaction, &found.record.meta);
        if tip >= engine.tip_lamports_min() {
            tips.push(tip);
        }
    }
    Ok(tips)
}

fn summarize(tips: &[u64], unix_seconds: i64) -> Value {
    let sol = |lamports: u64| Value::from(lamports as f64 / LAMPORTS_PER_SOL as f64);
    let mut floor = json!({ "time": rfc_3339(unix_seconds) });
    for percent in [25, 50, 75, 95, 99] {
        floor[format!("landed_tips_{percent}th_percentile")] = sol(percentile(tips, percent));
    }

    let medians = tips.rchunks(TIPS_PER_PERIOD).rev().map(|period| percentile(period, 50));
    floor["ema_landed_tips_50th_percentile"] = sol(medians.reduce(u64::midpoint).unwrap_or(0));
    floor
}

/// The nearest-rank percentile of at least one tip.
fn percentile(tips: &[u64], percent: usize) -> u64 {
    *tips
        .to_vec()
        .select_nth_unstable((tips.len() * percent).div_ceil(100) - 1)
        .1
}

fn rfc_3339(unix_seconds: i64) -> String {
    let time = OffsetDateTime::UNIX_EPOCH + Duration::seconds(unix_seconds.clamp(0, UNIX_SECONDS_MAX));
    time.format(&Rfc3339).expect("the year has four digits")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_floor_is_in_sol_and_its_average_favors_the_latest_tips() {
        let tips: Vec<u64> = (1..=30).map(|thousands| thousands * 1_000).collect();
        let expected = json!({
            "time": "2024-02-29T23:59:59Z",
            "landed_tips_25th_percentile": 8e-6,
            "landed_tips_50th_percentile": 15e-6,
            "landed_tips_75th_percentile": 23e-6,
            "landed_tips_95th_percentile": 29e-6,
            "landed_tips_99th_percentile": 30e-6,
            "ema_landed_tips_50th_percentile": 17.5e-6,
        });
        assert_eq!(summarize(&tips, 1_709_251_199), expected);
    }

    #[test]
    fn any_clock_gives_a_valid_time() {
        assert_eq!(
            [i64::MIN, i64::MAX].map(rfc_3339),
            ["1970-01-01T00:00:00Z", "9999-12-31T23:59:59Z"]
        );
    }
}
