//! Methods for light wallets (protocol/snapshots.md#requests). A result of `null` means "not yet".

use crate::{
    chain::Chain,
    error::{BLOCK_CLEANED_UP, BLOCK_NOT_AVAILABLE, RpcError},
    params::{Params, parse_signature},
    text::Writer,
};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde::Serialize;
use serde_json::{Value, json};
use sundog_light::{
    Checkpoint, HEADERS_MAX, Inclusion, WriteSet,
    prove::{self, Evidence, Wanted},
    wire,
};
use sundog_types::{Epoch, Slot};

fn evidence(chain: &dyn Chain) -> Result<&dyn Evidence, RpcError> {
    chain.evidence().ok_or_else(RpcError::method_not_found)
}

fn encoded(proof: &impl Serialize) -> String {
    BASE64_STANDARD.encode(wire::encode(proof))
}

fn no_block(chain: &dyn Chain, slot: Slot) -> RpcError {
    if let Err(cleaned_up) = chain.history().check_available(slot) {
        return cleaned_up;
    }
    RpcError::new(
        BLOCK_NOT_AVAILABLE,
        format!("This node has no provable block for slot {slot}"),
    )
}

/// `sundog_getCheckpoint`
pub(super) fn get_checkpoint(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(0, 0)?;
    Ok(Checkpoint::join(evidence(chain)?.checkpoints()).into())
}

/// `sundog_getAnchor`
pub(super) fn get_anchor(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(0, 0)?;
    Ok(json!(evidence(chain)?.anchor()))
}

/// `sundog_getHeaders`
pub(super) fn get_headers(chain: &dyn Chain, mut params: Params, text: &mut Writer) -> Result<(), RpcError> {
    params.arity(2, 2)?;
    let after: Slot = params.take(0)?;
    let last: Slot = params.take(1)?;
    let evidence = evidence(chain)?;
    if last > chain.bank(super::send::newest(chain)).slot() {
        return text.raw("null");
    }
    // A page with a gap at its start would look like another chain. A purge can make one while the page is read.
    let page = prove::headers(evidence, after, last);
    let is_kept = evidence.header(after).is_some() || chain.history().first_available()? <= after.saturating_add(1);
    let page = page.filter(|_| is_kept);
    let gone = || {
        RpcError::new(
            BLOCK_CLEANED_UP,
            format!("This node does not have all headers after slot {after}"),
        )
    };
    text.json(&encoded(&page.ok_or_else(gone)?))
}

/// `sundog_getStakes`
pub(super) fn get_stakes(chain: &dyn Chain, mut params: Params, text: &mut Writer) -> Result<(), RpcError> {
    params.arity(1, 1)?;
    let epoch: Epoch = params.take(0)?;
    let unknown = || RpcError::invalid_params(format!("Epoch {epoch} has no finalized block yet, or is too old"));
    text.json(&encoded(&evidence(chain)?.stakes(epoch).ok_or_else(unknown)?))
}

/// `sundog_getCertificate`
pub(super) fn get_certificate(chain: &dyn Chain, mut params: Params, text: &mut Writer) -> Result<(), RpcError> {
    params.arity(1, 2)?;
    let (slot, wanted): (Slot, Wanted) = (params.take(0)?, params.config(1)?);
    if wanted.depth > HEADERS_MAX / 2 {
        return Err(RpcError::invalid_params(format!(
            "Invalid depth; max {}",
            HEADERS_MAX / 2
        )));
    }
    let evidence = evidence(chain)?;
    evidence.header(slot).ok_or_else(|| no_block(chain, slot))?;
    let depth = prove::depth_of_known_stakes(evidence, slot).ok_or_else(|| no_block(chain, slot))?;
    let wanted = Wanted {
        depth: wanted.depth.max(depth),
        ..wanted
    };
    let certificate = prove::certificate(evidence, slot, wanted);
    // If a purge has overtaken the search, it has missed votes or begun at a later block.
    evidence.header(slot).ok_or_else(|| no_block(chain, slot))?;
    text.json(&certificate.as_ref().map(encoded))
}

/// `sundog_getInclusion`
pub(super) fn get_inclusion(chain: &dyn Chain, mut params: Params, text: &mut Writer) -> Result<(), RpcError> {
    params.arity(1, 1)?;
    let signature = parse_signature(&params.take::<String>(0)?)?;
    let (evidence, history) = (evidence(chain)?, chain.history());
    let found = history.transaction(&signature, crate::Commitment::Confirmed)?;
    let Some(slot) = found.map(|found| found.slot) else {
        return text.raw("null");
    };
    let (parent, own) = evidence
        .parent_header(slot)
        .zip(evidence.header(slot))
        .ok_or_else(|| no_block(chain, slot))?;
    // The last shreds may not be written yet.
    let entries = Some(evidence.entries(slot)).filter(|all| all.last().is_some_and(|last| last.hash == own.blockhash));
    history.check_available(slot)?;
    let proof = entries.and_then(|entries| Inclusion::new(parent, &entries, &signature));
    text.json(&proof.map(|proof| json!({ "slot": slot, "proof": encoded(&proof) })))
}

/// `sundog_getWriteSet`
pub(super) fn get_write_set(chain: &dyn Chain, mut params: Params, text: &mut Writer) -> Result<(), RpcError> {
    params.arity(1, 1)?;
    let (slot, evidence) = (params.take(0)?, evidence(chain)?);
    // This is read first, because a purge also removes the sign that a slot was rooted.
    let commitment = chain.history().commitment(slot)?;
    let parent = evidence.parent_header(slot).ok_or_else(|| no_block(chain, slot))?;
    let block = evidence.recent(slot);
    if block.is_none() && commitment == Some(crate::Commitment::Finalized) {
        return Err(RpcError::new(
            BLOCK_CLEANED_UP,
            format!("The write set of slot {slot} is no longer kept"),
        ));
    }
    text.json(&block.map(|block| encoded(&WriteSet::new(parent, &block))))
}
