//! Transactions and messages as callers send them: text of a bounded number of bytes.

use crate::{chain::NodeFacts, error::RpcError};
use base64::{Engine, prelude::BASE64_STANDARD};
use bincode::Options;
use serde::de::DeserializeOwned;
use solana_message::{VersionedMessage, v1::V1_PREFIX};
use solana_rpc_client_types::config::UiTransactionEncoding;
use solana_transaction::versioned::VersionedTransaction;
use solana_transaction_status::TransactionBinaryEncoding;
use sundog_types::transaction::{TRANSACTION_BYTES_MAX, V1_BYTES_MAX, encoded_length};
use wincode::{SchemaRead, config::DefaultConfig};

/// The longest legacy or version 0 transaction, in bytes (protocol/banks.md#size).
pub(crate) const PACKET_BYTES_MAX: usize = TRANSACTION_BYTES_MAX;
/// The longest transaction in base58, in characters. Version 1 gets no more, because decoding takes quadratic time.
const BASE58_CHARS_MAX: usize = 1_683;

/// A transaction and the bytes that it was decoded from.
#[derive(Debug)]
pub(crate) struct DecodedTransaction {
    pub(crate) bytes: Vec<u8>,
    /// The transaction in them.
    pub(crate) transaction: VersionedTransaction,
}

/// Reads a transaction.
///
/// # Errors
/// If the encoding is not a binary one, the text is too long, or the bytes are not a transaction.
pub(crate) fn decode_transaction(
    node: &NodeFacts,
    text: &str,
    encoding: UiTransactionEncoding,
) -> Result<DecodedTransaction, RpcError> {
    let binary = encoding.into_binary_encoding().ok_or_else(|| {
        RpcError::invalid_params(format!(
            "unsupported encoding: {encoding}. Supported encodings: base58, base64"
        ))
    })?;
    let name = "solana_transaction::versioned::VersionedTransaction";
    let mut bytes = decode_text(node, text, binary, name)?;
    let transaction: VersionedTransaction = decode_bytes(node, &bytes, name)?;
    if node.follows_3_1() && matches!(transaction.message, VersionedMessage::V1(_)) {
        return Err(version_1(name));
    }
    // Some clients fill up the packet. Other nodes would refuse the rest.
    bytes.truncate(encoded_length(&transaction));
    Ok(DecodedTransaction { bytes, transaction })
}

/// Reads a message in base64.
///
/// # Errors
/// If the text is too long, the bytes are not a message, or its parts are inconsistent.
pub(crate) fn decode_message(node: &NodeFacts, text: &str) -> Result<VersionedMessage, RpcError> {
    let name = if node.follows_3_1() {
        "solana_message::non_bpf_modules::versions::VersionedMessage"
    } else {
        "solana_message::versions::VersionedMessage"
    };
    let bytes = decode_text(node, text, TransactionBinaryEncoding::Base64, name)?;
    let message: VersionedMessage = decode_bytes(node, &bytes, name)?;
    message
        .sanitize()
        .map_err(|e| RpcError::invalid_params(format!("invalid transaction message: {e}")))?;
    Ok(message)
}

fn decode_text(
    node: &NodeFacts,
    text: &str,
    encoding: TransactionBinaryEncoding,
    what: &str,
) -> Result<Vec<u8>, RpcError> {
    // The version is read before the length is checked, because version 1 may be longer than a packet.
    let head = text
        .as_bytes()
        .first_chunk::<4>()
        .filter(|_| encoding == TransactionBinaryEncoding::Base64);
    let is_v1 = |bytes: &[u8]| bytes.first() == Some(&V1_PREFIX);
    let is_long = head.is_some_and(|head| BASE64_STANDARD.decode(head).is_ok_and(|bytes| is_v1(&bytes)));
    if is_long && node.follows_3_1() {
        return Err(version_1(what));
    }
    let bytes_max = if is_long { V1_BYTES_MAX } else { PACKET_BYTES_MAX };
    let (name, chars_max) = match encoding {
        TransactionBinaryEncoding::Base58 => ("base58", BASE58_CHARS_MAX),
        TransactionBinaryEncoding::Base64 => ("base64", bytes_max.div_ceil(3) * 4),
    };
    if text.len() > chars_max {
        let chars = text.len();
        return Err(RpcError::invalid_params(format!(
            "{name} encoded {what} too large: {chars} bytes (max: encoded/raw {chars_max}/{bytes_max})"
        )));
    }
    let bytes = match encoding {
        TransactionBinaryEncoding::Base58 => bs58::decode(text).into_vec().map_err(|e| format!("{e:?}")),
        TransactionBinaryEncoding::Base64 => BASE64_STANDARD.decode(text).map_err(|e| {
            if node.follows_3_1() {
                format!("{e:?}")
            } else {
                e.to_string()
            }
        }),
    };
    let bytes = bytes.map_err(|e| RpcError::invalid_params(format!("invalid {name} encoding: {e}")))?;
    if is_v1(&bytes) && node.follows_3_1() {
        return Err(version_1(what));
    }
    if bytes.len() > bytes_max {
        let len = bytes.len();
        return Err(RpcError::invalid_params(format!(
            "decoded {what} too large: {len} bytes (max: {bytes_max} bytes)"
        )));
    }
    Ok(bytes)
}

/// Decodes with the library that the chain's Agave release uses, so that errors have its wording.
fn decode_bytes<T>(node: &NodeFacts, bytes: &[u8], what: &str) -> Result<T, RpcError>
where
    T: DeserializeOwned + for<'a> SchemaRead<'a, DefaultConfig, Dst = T>,
{
    let decoded = if node.follows_3_1() {
        let options = bincode::options()
            .with_fixint_encoding()
            .with_limit(PACKET_BYTES_MAX as u64);
        options
            .allow_trailing_bytes()
            .deserialize_from(bytes)
            .map_err(|error| error.to_string())
    } else {
        wincode::deserialize(bytes).map_err(|error| error.to_string())
    };
    decoded.map_err(|why| RpcError::invalid_params(format!("failed to deserialize {what}: {why}")))
}

fn version_1(what: &str) -> RpcError {
    RpcError::invalid_params(format!(
        "failed to deserialize {what}: version 1 transactions are not supported on this chain, which follows the \
         rules of Agave 3.1; use version 0 or legacy, or a new localnet"
    ))
}
