//! Reads of blocks and transactions, and the proofs about them.

use super::{Case, Session, confirmed, length};
use crate::api::{
    meter::Cost,
    sender,
    workload::{Workload, slot_of},
};
use serde_json::{Value, json};

/// The most signatures in one request.
const STATUSES: usize = 256;

pub(super) fn cases() -> Vec<Case> {
    [transactions(), addresses(), blocks(), proofs()]
        .into_iter()
        .flatten()
        .collect()
}

fn transactions() -> Vec<Case> {
    let all_succeeded = |result: &Value| {
        let statuses = result["value"].as_array().into_iter().flatten();
        statuses.filter(|status| status["slot"].is_u64()).count() == STATUSES
    };
    vec![
        Case::call(
            "getSignatureStatuses",
            "256 unknown",
            |chain| {
                let unknown = (0..STATUSES as u64).map(|number| chain.unknown_signature(number).to_string());
                json!([Vec::from_iter(unknown)])
            },
            |result| result["value"] == json!(vec![Value::Null; STATUSES]),
        ),
        Case::call(
            "getSignatureStatuses",
            "256 old",
            |chain| json!([chain.history[..STATUSES], {"searchTransactionHistory": true}]),
            all_succeeded,
        ),
        Case::new("getSignatureStatuses", "one recent", |session, method| {
            let signature = transfer(session)?;
            session.repeat(method, &json!([[signature]]), &|result| {
                result["value"][0]["slot"].is_u64()
            })
        }),
        Case::new("getTransaction", "old", |session, method| {
            let signature = session.workload.history[0].clone();
            read_transaction(session, method, &signature)
        }),
        Case::new("getTransaction", "recent", |session, method| {
            let signature = transfer(session)?;
            read_transaction(session, method, &signature)
        }),
        Case::call(
            "getTransaction",
            "unknown",
            |chain| json!([chain.unknown_signature(0).to_string(), confirmed()]),
            Value::is_null,
        ),
        Case::call(
            "surfnet_getLocalSignatures",
            "50",
            |_| json!([50]),
            |result| length(&result["value"]) == 50,
        ),
    ]
}

fn addresses() -> Vec<Case> {
    fn page(chain: &Workload, mut config: Value) -> Value {
        config["commitment"] = "confirmed".into();
        json!([chain.recipient.to_string(), config])
    }
    let has_ten = |result: &Value| length(&result["data"]) == 10;
    vec![
        Case::call(
            "getSignaturesForAddress",
            "the newest 10",
            |chain| page(chain, json!({"limit": 10})),
            |result| length(result) == 10,
        ),
        Case::call(
            "getSignaturesForAddress",
            "10 from an old cursor",
            |chain| page(chain, json!({"limit": 10, "before": chain.history[100]})),
            |result| length(result) == 10,
        ),
        Case::call(
            "getSignaturesForAddress",
            "500",
            |chain| page(chain, json!({"limit": 500})),
            |result| length(result) == 500,
        ),
        Case::call(
            "getSignaturesForAddress",
            "a quiet address",
            |chain| json!([chain.address("wallet", chain.accounts / 4 - 1).to_string(), confirmed()]),
            |result| length(result) == 1,
        ),
        Case::call(
            "getTransactionsForAddress",
            "the newest 10",
            |chain| page(chain, json!({"limit": 10})),
            has_ten,
        ),
        Case::call(
            "getTransactionsForAddress",
            "10 from an old cursor",
            |chain| page(chain, json!({"limit": 10, "paginationToken": chain.history[100]})),
            has_ten,
        ),
        Case::call(
            "getTransactionsForAddress",
            "the oldest 10 in full",
            |chain| {
                page(
                    chain,
                    json!({"limit": 10, "sortOrder": "asc", "transactionDetails": "full"}),
                )
            },
            has_ten,
        ),
    ]
}

fn blocks() -> Vec<Case> {
    let busy_block = |variant, encoding: &'static str| {
        Case::new("getBlock", variant, move |session, method| {
            let params = block(session.workload.busy_slot, encoding);
            let transactions = length(&session.call(method, &params)?["transactions"]);
            let cost = session.repeat(method, &params, &|result| length(&result["transactions"]) > 0)?;
            Ok(cost.per(1, transactions))
        })
    };
    vec![
        Case::call(
            "getBlock",
            "one transfer",
            |chain| block(chain.old_slot, "json"),
            |result| length(&result["transactions"]) > 0,
        ),
        busy_block("base64, per transaction", "base64"),
        busy_block("jsonParsed, per transaction", "jsonParsed"),
        Case::call("getBlockTime", "", |chain| json!([chain.old_slot]), Value::is_i64),
        Case::call(
            "getBlockCommitment",
            "",
            |chain| json!([chain.old_slot]),
            |result| result["totalStake"].is_u64(),
        ),
        Case::call(
            "getBlocks",
            "10",
            |chain| json!([chain.old_slot, chain.old_slot + 9, confirmed()]),
            |result| (1..=10).contains(&length(result)),
        ),
        Case::call(
            "getBlocksWithLimit",
            "10",
            |chain| json!([chain.old_slot, 10, confirmed()]),
            |result| length(result) == 10,
        ),
        Case::bare("getFirstAvailableBlock", Value::is_u64),
        Case::bare("minimumLedgerSlot", Value::is_u64),
        Case::call(
            "getBlockProduction",
            "",
            |_| json!([confirmed()]),
            |result| result["value"]["byIdentity"].is_object(),
        ),
    ]
}

fn proofs() -> Vec<Case> {
    let of_new_block = |method: &str, params: fn(&str, u64) -> Value| {
        Case::new(method, "", move |session, method| {
            let signature = transfer(session)?;
            let params = params(&signature, slot_of(&session.target.client, &signature)?);
            // A proof needs the votes for its block, which later blocks hold.
            let mut exists = || Ok(!session.call(method, &params)?.is_null());
            sender::wait_until("there was no proof", &mut exists)?;
            session.repeat(method, &params, &|result| {
                result.is_string() || result["proof"].is_string()
            })
        })
    };
    vec![
        Case::bare("sundog_getCheckpoint", Value::is_string),
        Case::bare("sundog_getAnchor", |result| !result.is_null()),
        Case::new("sundog_getStakes", "", |session, method| {
            let epoch = session.call("getEpochInfo", &json!([]))?["epoch"].take();
            session.repeat(method, &json!([epoch]), &Value::is_string)
        }),
        Case::call(
            "sundog_getHeaders",
            "100",
            |chain| json!([chain.old_slot, chain.old_slot + 100]),
            Value::is_string,
        ),
        of_new_block("sundog_getCertificate", |_, slot| json!([slot])),
        of_new_block("sundog_getInclusion", |signature, _| json!([signature])),
        of_new_block("sundog_getWriteSet", |_, slot| json!([slot])),
    ]
}

/// Lands a transfer outside the history, and returns its signature.
fn transfer(session: &mut Session) -> anyhow::Result<String> {
    let to = session.workload.address("recent", 0);
    let signed = session.workload.sender.transfer(&session.target.client, &to)?;
    sender::land(&session.target.client, &signed)?;
    Ok(signed.signatures[0].to_string())
}

fn read_transaction(session: &Session, method: &str, signature: &str) -> anyhow::Result<Cost> {
    let params = json!([signature, {"commitment": "confirmed", "encoding": "json"}]);
    session.repeat(method, &params, &|result| {
        result["transaction"]["signatures"][0] == signature
    })
}

fn block(slot: u64, encoding: &str) -> Value {
    json!([slot, {"commitment": "confirmed", "encoding": encoding, "maxSupportedTransactionVersion": 0}])
}
