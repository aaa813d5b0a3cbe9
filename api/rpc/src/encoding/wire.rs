//! Transactions and messages as callers send them: text of at most one packet of bytes.

use crate::error::RpcError;
use base64::{Engine, prelude::BASE64_STANDARD};
use bincode::Options;
use serde::de::DeserializeOwned;
use solana_message::VersionedMessage;
use solana_rpc_client_types::config::UiTransactionEncoding;
use solana_transaction::versioned::VersionedTransaction;
use solana_transaction_status::TransactionBinaryEncoding;

/// The longest transaction, in bytes (protocol/transactions.md#size).
pub const PACKET_BYTES_MAX: usize = 1_232;
/// The longest transaction in base58, in characters.
const BASE58_CHARS_MAX: usize = 1_683;
/// The longest transaction in base64, in characters.
const BASE64_CHARS_MAX: usize = 1_644;
/// The first byte of a version 1 message.
const VERSION_1: u8 = 0x81;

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
pub(crate) fn decode_transaction(text: &str, encoding: UiTransactionEncoding) -> Result<DecodedTransaction, RpcError> {
    let binary = encoding.into_binary_encoding().ok_or_else(|| {
        RpcError::invalid_params(format!("unsupported encoding: {encoding}. Supported encodings: base58, base64"))
    })?;
    let name = "solana_transaction::versioned::VersionedTransaction";
    let mut bytes = decode_text(text, binary, name)?;
    let transaction: VersionedTransaction = decode_bytes(&bytes, name)?;
    check_version(&transaction.message, name)?;
    // Some clients fill up the packet. Other nodes would refuse the rest.
    let length = bincode::serialized_size(&transaction).map_err(|e| RpcError::internal(e.to_string()))?;
    bytes.truncate(usize::try_from(length).unwrap_or(usize::MAX));
    Ok(DecodedTransaction { bytes, transaction })
}

/// Reads a message in base64.
///
/// # Errors
/// If the text is too long, the bytes are not a message, or its parts are inconsistent.
pub(crate) fn decode_message(text: &str) -> Result<VersionedMessage, RpcError> {
    let name = "solana_message::non_bpf_modules::versions::VersionedMessage";
    let bytes = decode_text(text, TransactionBinaryEncoding::Base64, name)?;
    let message: VersionedMessage = decode_bytes(&bytes, name)?;
    check_version(&message, name)?;
    message.sanitize().map_err(|e| RpcError::invalid_params(format!("invalid transaction message: {e}")))?;
    Ok(message)
}

fn decode_text(text: &str, encoding: TransactionBinaryEncoding, what: &str) -> Result<Vec<u8>, RpcError> {
    let (name, chars_max) = match encoding {
        TransactionBinaryEncoding::Base58 => ("base58", BASE58_CHARS_MAX),
        TransactionBinaryEncoding::Base64 => ("base64", BASE64_CHARS_MAX),
    };
    // Before the length is checked, because version 1 may be longer than a packet.
    let head = text.as_bytes().first_chunk::<4>().filter(|_| encoding == TransactionBinaryEncoding::Base64);
    if let Some(Ok(bytes)) = head.map(|head| BASE64_STANDARD.decode(head)) {
        refuse_version_1(&bytes, what)?;
    }
    if text.len() > chars_max {
        let chars = text.len();
        return Err(RpcError::invalid_params(format!(
            "{name} encoded {what} too large: {chars} bytes (max: encoded/raw {chars_max}/{PACKET_BYTES_MAX})"
        )));
    }
    let bytes = match encoding {
        TransactionBinaryEncoding::Base58 => bs58::decode(text).into_vec().map_err(|e| format!("{e:?}")),
        TransactionBinaryEncoding::Base64 => BASE64_STANDARD.decode(text).map_err(|e| format!("{e:?}")),
    };
    let bytes = bytes.map_err(|e| RpcError::invalid_params(format!("invalid {name} encoding: {e}")))?;
    refuse_version_1(&bytes, what)?;
    if bytes.len() > PACKET_BYTES_MAX {
        let len = bytes.len();
        return Err(RpcError::invalid_params(format!(
            "decoded {what} too large: {len} bytes (max: {PACKET_BYTES_MAX} bytes)"
        )));
    }
    Ok(bytes)
}

fn decode_bytes<T: DeserializeOwned>(bytes: &[u8], what: &str) -> Result<T, RpcError> {
    let options = bincode::DefaultOptions::new()
        .with_fixint_encoding()
        .with_limit(PACKET_BYTES_MAX as u64)
        .allow_trailing_bytes();
    // A reader words the error for too few bytes as the reference does.
    options.deserialize_from(bytes).map_err(|e| RpcError::invalid_params(format!("failed to deserialize {what}: {e}")))
}

/// Only legacy and version 0 are in use (protocol/transactions.md#versions).
fn check_version(message: &VersionedMessage, what: &str) -> Result<(), RpcError> {
    match message {
        VersionedMessage::Legacy(_) | VersionedMessage::V0(_) => Ok(()),
        VersionedMessage::V1(_) => Err(version_1(what)),
    }
}

/// A version 1 transaction starts with its message. In older versions, that byte would announce 129 signatures.
fn refuse_version_1(bytes: &[u8], what: &str) -> Result<(), RpcError> {
    if bytes.first() == Some(&VERSION_1) { Err(version_1(what)) } else { Ok(()) }
}

fn version_1(what: &str) -> RpcError {
    RpcError::invalid_params(format!(
        "failed to deserialize {what}: version 1 transactions are not supported on this chain, which follows the \
         rules of Agave 3.1; use version 0 or legacy"
    ))
}
