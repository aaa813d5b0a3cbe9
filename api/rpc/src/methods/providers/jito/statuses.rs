//! What became of a bundle. Blocks do not mark bundles, so only the node that accepted one knows its id.

use super::engine;
use crate::{
    block_engine::{BundleReport, BundleStatus, Progress, Receipt},
    chain::{Chain, SignatureStatus},
    commitment::Commitment,
    error::RpcError,
    methods::{send::landing, with_context},
    params::Params,
};
use serde_json::{Value, json};
use std::time::Duration;
use sundog_types::{Signature, Slot};

/// The most ids in one call.
const IDS_MAX: usize = 5;
/// How far `getInflightBundleStatuses` looks back.
const IN_FLIGHT: Duration = Duration::from_secs(300);

pub(super) enum Outcome {
    Pending(String),
    Landed(Slot),
    Failed(String),
}

/// `getBundleStatuses`, with null for a bundle that has not landed.
pub(crate) fn get_bundle_statuses(chain: &dyn Chain, params: Params) -> Result<Value, RpcError> {
    let slot = context_slot(chain);
    with_context(chain, slot, landed_statuses(chain, params)?)
}

/// `getBundleStatuses` as the block engine serves it. Its guide promises null too, but it omits the entry.
pub(crate) fn get_landed_bundles(chain: &dyn Chain, params: Params) -> Result<Value, RpcError> {
    let slot = context_slot(chain);
    let landed = Vec::from_iter(landed_statuses(chain, params)?.into_iter().flatten());
    with_context(chain, slot, landed)
}

/// Read it before the statuses. A later slot would claim that a bundle which has just landed is not in that bank.
fn context_slot(chain: &dyn Chain) -> u64 {
    chain.bank(Commitment::Processed).slot().get()
}

fn landed_statuses(chain: &dyn Chain, params: Params) -> Result<Vec<Option<Value>>, RpcError> {
    let engine = engine(chain)?;
    let mut statuses = Vec::new();
    for id in ids(params)? {
        let found = engine.find_bundle(&|receipt| receipt.id == id);
        statuses.push(found.and_then(|(receipt, ..)| landed_status(chain, &receipt)));
    }
    Ok(statuses)
}

/// `getInflightBundleStatuses`
pub(crate) fn get_inflight_bundle_statuses(chain: &dyn Chain, params: Params) -> Result<Value, RpcError> {
    let engine = engine(chain)?;
    let slot = context_slot(chain);
    let mut statuses = Vec::new();
    for id in ids(params)? {
        let found = engine
            .find_bundle(&|receipt| receipt.id == id)
            .filter(|(.., age)| *age <= IN_FLIGHT);
        let outcome = found.map(|(receipt, progress, _)| outcome_of(chain, &receipt, progress));
        statuses.push(inflight_status(&id, outcome.as_ref()));
    }
    with_context(chain, slot, statuses)
}

/// `sundog_getBundle`: the in-flight status with its reason, by id or by the signature of any transaction.
pub(crate) fn get_bundle(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(1, 1)?;
    let key: String = params.take(0)?;
    let signature = key.parse::<Signature>().ok();
    let matches = |receipt: &Receipt| receipt.id == key || signature.is_some_and(|it| receipt.signatures.contains(&it));
    let Some((receipt, progress, _)) = engine(chain)?.find_bundle(&matches) else {
        return Ok(Value::Null);
    };

    let (status, landed_slot, why) = match outcome_of(chain, &receipt, progress) {
        Outcome::Landed(slot) => (BundleStatus::Landed, Some(slot.get()), None),
        Outcome::Pending(why) => (BundleStatus::Pending, None, Some(why)),
        Outcome::Failed(why) => (BundleStatus::Failed, None, Some(why)),
    };
    let transactions = receipt.signatures.iter().map(ToString::to_string).collect();
    let tip_lamports = receipt.was_viable.then_some(receipt.tip_lamports);
    Ok(json!(BundleReport {
        bundle_id: receipt.id,
        status,
        landed_slot,
        transactions,
        tip_lamports,
        why
    }))
}

/// The chain overrules a leader's rejection, which may have come from a fork that lost.
pub(super) fn outcome_of(chain: &dyn Chain, receipt: &Receipt, progress: Progress) -> Outcome {
    match (common_status(chain, receipt, true), progress) {
        (Some(status), _) if status.commitment >= Commitment::Confirmed => Outcome::Landed(status.slot),
        (Some(status), _) => Outcome::Pending(format!("it is in slot {}, which is not confirmed yet", status.slot)),
        (None, Progress::Pending(why)) => Outcome::Pending(why),
        (None, Progress::Failed(why)) => Outcome::Failed(why),
        (None, Progress::Confirmed) => {
            let alone = receipt
                .signatures
                .iter()
                .position(|each| chain.signature_status(each, true).is_some());
            Outcome::Failed(match alone {
                Some(index) => format!("transaction {} landed outside the bundle", index + 1),
                None => "this node no longer has the block with its transactions".to_owned(),
            })
        }
    }
}

/// The status of a bundle's transactions, if all succeeded in one slot.
fn common_status(chain: &dyn Chain, receipt: &Receipt, search_history: bool) -> Option<SignatureStatus> {
    let mut common: Option<SignatureStatus> = None;
    for signature in &receipt.signatures {
        let status = chain.signature_status(signature, search_history)?;
        if status.status.is_err() || common.is_some_and(|common| common.slot != status.slot) {
            return None;
        }
        common = Some(status);
    }
    common
}

/// Like Jito, this searches only the status cache, which holds 300 rooted slots.
fn landed_status(chain: &dyn Chain, receipt: &Receipt) -> Option<Value> {
    let status = common_status(chain, receipt, false)?;
    if let Some(landing) = landing(chain).filter(|_| status.commitment == Commitment::Confirmed) {
        landing.note_poll(receipt.signatures.first()?);
    }

    let level = match status.commitment {
        Commitment::Processed => "processed",
        Commitment::Confirmed => "confirmed",
        Commitment::Finalized => "finalized",
    };
    // Jito's clients read one spelling, and Surfpool's the other.
    Some(json!({
        "bundle_id": receipt.id,
        "transactions": signatures(receipt),
        "slot": status.slot.get(),
        "confirmation_status": level,
        "confirmationStatus": level,
        "err": { "Ok": null },
    }))
}

fn inflight_status(id: &str, outcome: Option<&Outcome>) -> Value {
    let (status, slot) = match outcome {
        Some(Outcome::Pending(_)) => ("Pending", None),
        Some(Outcome::Landed(slot)) => ("Landed", Some(slot.get())),
        Some(Outcome::Failed(_)) => ("Failed", None),
        None => ("Invalid", None),
    };
    json!({ "bundle_id": id, "status": status, "landed_slot": slot })
}

fn signatures(receipt: &Receipt) -> Value {
    receipt.signatures.iter().map(Signature::to_string).collect()
}

fn ids(mut params: Params) -> Result<Vec<String>, RpcError> {
    params.arity(1, 1)?;
    let ids: Vec<String> = params.take(0)?;
    match ids.len() {
        0 => Err(RpcError::invalid_params("bundle_ids cannot be empty")),
        1..=IDS_MAX => Ok(ids),
        _ => Err(RpcError::invalid_params(format!(
            "bundle_ids exceeds maximum of {IDS_MAX} per request"
        ))),
    }
}
