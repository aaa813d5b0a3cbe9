//! Methods about transactions that have been sent.

use super::write_with_context;
use crate::{
    chain::Chain,
    cheater::Cheater,
    commitment::Commitment,
    encoding::transactions::{Shape, encode_transaction},
    error::{FILTER_TRANSACTION_NOT_FOUND, RpcError},
    params::{Params, at_least_confirmed, bank_at, parse_signature},
    text::Writer,
};
use solana_rpc_client_types::{
    config::{
        RpcEncodingConfigWrapper, RpcSignatureStatusConfig, RpcSignaturesForAddressConfig, RpcTransactionConfig,
        UiTransactionEncoding,
    },
    response::RpcConfirmedTransactionStatusWithSignature,
};
use solana_transaction_status::{EncodedConfirmedTransactionWithStatusMeta, TransactionDetails, TransactionStatus};
use sundog_ledger::{Order, Window};
use sundog_types::Signature;

/// The most signatures in one request for statuses.
const SIGNATURE_STATUSES_MAX: usize = 256;
/// The most entries returned of an address's history.
const SIGNATURES_FOR_ADDRESS_MAX: usize = 1_000;

/// `getSignatureStatuses`
pub(super) fn get_signature_statuses(chain: &dyn Chain, mut params: Params, text: &mut Writer) -> Result<(), RpcError> {
    params.arity(1, 2)?;
    let texts: Vec<String> = params.take(0)?;
    let config: RpcSignatureStatusConfig = params.config(1)?;
    if texts.len() > SIGNATURE_STATUSES_MAX {
        return Err(RpcError::too_many(SIGNATURE_STATUSES_MAX));
    }
    let signatures = texts
        .iter()
        .map(|text| parse_signature(text))
        .collect::<Result<Vec<_>, _>>()?;
    let is_asked = config.commitment.is_some() && !chain.node().follows_3_1();
    let at_least = if is_asked {
        Commitment::of(config.commitment)
    } else {
        Commitment::Processed
    };
    let (searched, found) = chain.signature_statuses(&signatures, config.search_transaction_history, at_least)?;
    let searched = searched.get();
    if config.min_context_slot > Some(searched) {
        return Err(RpcError::min_context_slot(searched));
    }
    let landing = chain.cheater().and_then(Cheater::landing);
    let statuses = signatures.iter().zip(found).map(|(signature, found)| {
        let found = found?;
        if let (Commitment::Confirmed, Some(landing)) = (found.commitment, landing) {
            landing.note_poll(signature);
        }
        (found.commitment >= at_least).then_some(())?;
        Some(TransactionStatus {
            slot: found.slot.get(),
            confirmations: (found.commitment != Commitment::Finalized).then_some(found.confirmations as usize),
            err: found.status.clone().err(),
            status: found.status,
            confirmation_status: Some(found.commitment.into()),
        })
    });
    let statuses: Vec<_> = statuses.collect();

    // The slot of a later bank would claim that a transaction which has just landed is not in that bank.
    let context = statuses
        .iter()
        .flatten()
        .map(|status| status.slot)
        .fold(searched, u64::max);
    write_with_context(chain, context, text, |text| text.json(&statuses))
}

/// `getTransaction`
pub(super) fn get_transaction(chain: &dyn Chain, mut params: Params, text: &mut Writer) -> Result<(), RpcError> {
    params.arity(1, 2)?;
    let signature = parse_signature(&params.take::<String>(0)?)?;
    let wrapper = params.take::<Option<RpcEncodingConfigWrapper<RpcTransactionConfig>>>(1)?;
    let config = wrapper.map(|wrapper| wrapper.convert_to_current()).unwrap_or_default();
    let shape = Shape {
        encoding: config.encoding.unwrap_or(UiTransactionEncoding::Json),
        details: TransactionDetails::Full,
        max_version: config.max_supported_transaction_version,
        rewards: true,
    }
    .check(chain)?;
    let commitment = chain.served(at_least_confirmed(config.commitment)?);
    bank_at(chain, commitment, config.min_context_slot)?;
    let history = chain.history();
    let Some(found) = history.transaction(&signature, commitment)? else {
        return text.raw("null");
    };
    text.json(&EncodedConfirmedTransactionWithStatusMeta {
        slot: found.slot.get(),
        transaction: encode_transaction(&found.record, &shape)?,
        block_time: history.block_time(found.slot)?,
        transaction_index: if chain.node().follows_3_1() {
            None
        } else {
            Some(found.index)
        },
    })
}

/// `getSignaturesForAddress`
pub(super) fn get_signatures_for_address(
    chain: &dyn Chain,
    mut params: Params,
    text: &mut Writer,
) -> Result<(), RpcError> {
    params.arity(1, 2)?;
    let address = params.address(0)?;
    let config: RpcSignaturesForAddressConfig = params.config(1)?;
    let limit = config.limit.unwrap_or(SIGNATURES_FOR_ADDRESS_MAX);
    if limit == 0 || limit > SIGNATURES_FOR_ADDRESS_MAX {
        return Err(RpcError::invalid_params(format!(
            "Invalid limit; max {SIGNATURES_FOR_ADDRESS_MAX}"
        )));
    }
    let at_least = chain.served(at_least_confirmed(config.commitment)?);
    bank_at(chain, at_least, config.min_context_slot)?;
    let before = config.before.as_deref().map(parse_signature).transpose()?;
    let until = config.until.as_deref().map(parse_signature).transpose()?;
    let history = chain.history();
    let is_3_1 = chain.node().follows_3_1();
    let place = |signature: Signature| match history.transaction(&signature, at_least)? {
        Some(found) => Ok(Some((found.slot, found.index))),
        None if is_3_1 => Ok(None),
        None => Err(RpcError::new(
            FILTER_TRANSACTION_NOT_FOUND,
            format!("Transaction {signature} not found"),
        )),
    };
    let window = Window {
        before: before.map_or(Ok(None), place)?,
        after: until.map_or(Ok(None), place)?,
        order: Order::NewestFirst,
        limit,
    };
    // Agave 3.1 finds nothing before an unknown transaction, and ignores an unknown end.
    if before.is_some() && window.before.is_none() {
        return text.raw("[]");
    }

    let lines = history.signatures_of(&address, &window, at_least)?;
    text.list(lines.into_iter().take(limit), |text, line| {
        text.json(&RpcConfirmedTransactionStatusWithSignature {
            signature: line.signature.to_string(),
            slot: line.slot.get(),
            err: line.err.map(Into::into),
            memo: line.memo,
            block_time: line.block_time,
            confirmation_status: history.commitment_of_found(line.slot).map(Into::into),
            transaction_index: if is_3_1 { None } else { Some(line.index) },
        })
    })
}
