//! Reads of what a node knows about its cluster: slots, epochs, leaders, votes and fees.

use super::{Case, Session, check, confirmed, length};
use crate::api::meter::Cost;
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::{Value, json};
use sundog_rpc::error::{BLOCK_NOT_AVAILABLE, NO_SNAPSHOT};

pub(super) fn cases() -> Vec<Case> {
    [node(), epochs(), fees()].into_iter().flatten().collect()
}

fn node() -> Vec<Case> {
    vec![
        Case::bare("getHealth", |result| result == "ok"),
        Case::bare("getVersion", |result| result["solana-core"].is_string()),
        Case::bare("getIdentity", |result| result["identity"].is_string()),
        Case::bare("getGenesisHash", Value::is_string),
        Case::bare("getAgGenesisCert", |result| {
            result.is_null() || result["block"].is_object()
        }),
        Case::bare("getClusterNodes", |result| result[0]["pubkey"].is_string()),
        Case::bare("getSlot", Value::is_u64),
        Case::bare("getBlockHeight", Value::is_u64),
        Case::bare("getTransactionCount", Value::is_u64),
        Case::bare("getMaxRetransmitSlot", Value::is_u64),
        Case::bare("getMaxShredInsertSlot", Value::is_u64),
        Case::bare("getRecentPerformanceSamples", Value::is_array),
        Case::bare("getVoteAccounts", |result| result["current"].is_array()),
        Case::new("getHighestSnapshotSlot", "", |session, method| {
            unless_too_young(session, method, &json!([]), NO_SNAPSHOT, &|result| {
                result["full"].is_u64()
            })
        }),
        Case::bare("sundog_getForks", Value::is_object),
        Case::bare("sundog_getTower", Value::is_object),
        Case::bare("sundog_getMetricsPort", Value::is_u64),
    ]
}

fn epochs() -> Vec<Case> {
    vec![
        Case::bare("getEpochInfo", |result| result["absoluteSlot"].is_u64()),
        Case::bare("getEpochSchedule", |result| result["slotsPerEpoch"].is_u64()),
        Case::bare("getSlotLeader", Value::is_string),
        Case::new("getVatActiveSetRankMap", "", |session, method| {
            let slot = session.call("getSlot", &json!([]))?;
            session.repeat(method, &json!([slot]), &|result| result["context"].is_object())
        }),
        Case::new("getSlotLeaders", "1,000", |session, method| {
            let slot = session.call("getSlot", &json!([]))?;
            session.repeat(method, &json!([slot, 1_000]), &|result| length(result) == 1_000)
        }),
        Case::new("getLeaderSchedule", "per 1,000 slots", |session, method| {
            let slots = |result: &Value| {
                result
                    .as_object()
                    .into_iter()
                    .flatten()
                    .map(|(_, led)| length(led))
                    .sum()
            };
            let expected: usize = slots(&session.call(method, &json!([]))?);
            let cost = session.repeat(method, &json!([]), &|result| slots(result) > 0)?;
            Ok(cost.per(1_000, expected))
        }),
        Case::bare("getInflationGovernor", |result| result["initial"].is_number()),
        Case::bare("getInflationRate", |result| result["total"].is_number()),
        Case::new("getInflationReward", "", |session, method| {
            let params = json!([[session.workload.payer().to_string()]]);
            unless_too_young(session, method, &params, BLOCK_NOT_AVAILABLE, &|result| {
                *result == json!([null])
            })
        }),
        Case::bare("getStakeMinimumDelegation", |result| result["value"].is_u64()),
    ]
}

fn fees() -> Vec<Case> {
    vec![
        Case::bare("getLatestBlockhash", |result| result["value"]["blockhash"].is_string()),
        Case::new("isBlockhashValid", "", |session, method| {
            let blockhash = session.target.client.latest_blockhash()?.value.blockhash.to_string();
            session.repeat(method, &json!([blockhash, confirmed()]), &|result| {
                result["value"] == true
            })
        }),
        Case::new("getFeeForMessage", "", |session, method| {
            let to = session.workload.recipient;
            let message = session.workload.sender.transfer(&session.target.client, &to)?.message;
            let params = json!([BASE64_STANDARD.encode(message.serialize()), confirmed()]);
            session.repeat(method, &params, &|result| result["value"] == 5_000)
        }),
        Case::call("getMinimumBalanceForRentExemption", "", |_| json!([165]), Value::is_u64),
        Case::call(
            "getRecentPrioritizationFees",
            "",
            |chain| json!([[chain.payer().to_string()]]),
            Value::is_array,
        ),
        Case::call(
            "getPriorityFeeEstimate",
            "",
            |chain| json!([{"accountKeys": [chain.payer().to_string()]}]),
            |result| result["priorityFeeEstimate"].is_number(),
        ),
        Case::call(
            "qn_estimatePriorityFees",
            "",
            |_| json!([{}]),
            |result| result["recommended"].is_number(),
        ),
        Case::bare("getTipAccounts", |result| result[0].is_string()),
    ]
}

/// Measures a call that a young chain rightly refuses with this code.
fn unless_too_young(
    session: &Session,
    method: &str,
    params: &Value,
    code: i64,
    is_right: &dyn Fn(&Value) -> bool,
) -> anyhow::Result<Cost> {
    session
        .meter
        .repeat(&mut || match session.target.client.call(method, params) {
            Err(error) if error.code() == Some(code) => Ok(()),
            result => check(&result?, is_right),
        })
}
