//! The wire format of transactions: the one place where their bytes become values.
//!
//! The SDK's own decoders reserve memory by counts that the sender claims, and do not say where the signed part is.
//! Its serde form of a version 1 transaction is not the wire format, so use [`encode_transaction`], not bincode.

mod v1;

pub use v1::{Requested, V1_BYTES_MAX};

use crate::{
    Pubkey, Signature,
    read::{ReadError, Reader},
};
use solana_message::{
    Message, MessageHeader, VersionedMessage,
    compiled_instruction::CompiledInstruction,
    v0::{self, MessageAddressTableLookup},
};
use solana_transaction::versioned::VersionedTransaction;

/// A legacy or version 0 transaction must fit one packet: IPv6 MTU minus headers (protocol/banks.md#size).
pub const TRANSACTION_BYTES_MAX: usize = 1_232;

/// If this bit of the first message byte is set, the other seven hold a version number.
const VERSION_BIT: u8 = 0x80;

/// Why bytes are not a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The bytes end early or late, or a count is not in its shortest form (protocol/banks.md#compact-u16).
    #[error(transparent)]
    Read(#[from] ReadError),
    /// The version is unknown, or it is version 1 with the signatures first (protocol/banks.md#layout).
    #[error("message version {0} is not accepted here; use a legacy, version 0 or version 1 transaction")]
    Version(u8),
    /// The config mask of a version 1 message has an unknown bit, or only half of the priority fee.
    #[error("invalid transaction config mask {0:#x}")]
    ConfigMask(u32),
}

/// A transaction, and where its parts are in the bytes that it was decoded from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DecodedTransaction {
    pub transaction: VersionedTransaction,
    /// The offset of the message, which is the signed part.
    pub message_offset: usize,
    /// The number of bytes that the transaction takes.
    pub length: usize,
}

impl DecodedTransaction {
    /// The signed part of `bytes`, which must be the bytes that this was decoded from.
    #[must_use]
    pub fn message_bytes<'a>(&self, bytes: &'a [u8]) -> &'a [u8] {
        let signatures_after = match self.transaction.message {
            VersionedMessage::V1(_) => self.transaction.signatures.len() * v1::SIGNATURE_BYTES,
            _ => 0,
        };
        bytes
            .get(self.message_offset..self.length.saturating_sub(signatures_after))
            .unwrap_or_default()
    }
}

/// The most bytes that the transaction at the front of `bytes` may have, which depends on its version.
#[must_use]
pub fn size_limit(bytes: &[u8]) -> usize {
    if v1::is_at(bytes) {
        V1_BYTES_MAX
    } else {
        TRANSACTION_BYTES_MAX
    }
}

/// Whether a transaction is within the size limit of its version.
#[must_use]
pub fn fits_size_limit(transaction: &VersionedTransaction) -> bool {
    let is_v1 = matches!(transaction.message, VersionedMessage::V1(_));
    encoded_length(transaction) <= if is_v1 { V1_BYTES_MAX } else { TRANSACTION_BYTES_MAX }
}

/// The first signature of a packet that holds exactly one transaction, without decoding the rest.
#[must_use]
pub fn first_signature(packet: &[u8]) -> Option<Signature> {
    let signatures = match packet {
        [_, signers, ..] if v1::is_at(packet) => {
            packet.get(packet.len().checked_sub(usize::from(*signers) * v1::SIGNATURE_BYTES)?..)?
        }
        // The signature count takes one byte.
        _ => packet.get(1..)?,
    };
    Reader::new(signatures).signature().ok()
}

/// The fee payer of the transaction in a packet, without decoding the rest.
#[must_use]
pub fn fee_payer(packet: &[u8]) -> Option<Pubkey> {
    if v1::is_at(packet) {
        return Reader::new(packet.get(v1::KEYS_OFFSET..)?).pubkey().ok();
    }

    let mut reader = Reader::new(packet);
    let signatures = reader.compact_u16().ok()?;
    reader.bytes(usize::from(signatures) * v1::SIGNATURE_BYTES).ok()?;

    // The header has three bytes, after the version if there is one.
    let is_versioned = reader.u8().ok()? & VERSION_BIT != 0;
    reader.bytes(if is_versioned { 3 } else { 2 }).ok()?;
    reader.compact_u16().ok()?;
    reader.pubkey().ok()
}

/// Decodes the transaction at the front of `bytes` (protocol/banks.md#layout). Only its form is checked, not the
/// indexes in it nor its signatures.
///
/// # Errors
/// When the bytes are not a transaction.
pub fn decode_transaction(bytes: &[u8]) -> Result<DecodedTransaction, DecodeError> {
    let mut reader = Reader::new(bytes);
    if v1::is_at(bytes) {
        let transaction = v1::decode(&mut reader)?;
        return Ok(DecodedTransaction {
            transaction,
            message_offset: 0,
            length: bytes.len() - reader.rest().len(),
        });
    }
    let signatures = list(&mut reader, Reader::signature)?;
    let message_offset = bytes.len() - reader.rest().len();
    let message = message(&mut reader)?;
    let transaction = VersionedTransaction { signatures, message };
    Ok(DecodedTransaction {
        transaction,
        message_offset,
        length: bytes.len() - reader.rest().len(),
    })
}

/// Decodes a transaction that must take up all of `bytes`, as in a packet or an RPC call.
///
/// # Errors
/// As [`decode_transaction`], and when bytes are left over.
pub fn decode_whole_transaction(bytes: &[u8]) -> Result<DecodedTransaction, DecodeError> {
    let decoded = decode_transaction(bytes)?;
    match bytes.len() - decoded.length {
        0 => Ok(decoded),
        left => Err(ReadError::Trailing(left).into()),
    }
}

/// The wire form of a transaction.
///
/// # Panics
/// If a list in it is longer than 65,535, which no list in a decoded transaction is.
#[must_use]
pub fn encode_transaction(transaction: &VersionedTransaction) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(encoded_length(transaction));
    append_transaction(&mut bytes, transaction);
    bytes
}

pub(crate) fn append_transaction(bytes: &mut Vec<u8>, transaction: &VersionedTransaction) {
    if let VersionedMessage::V1(_) = transaction.message {
        bytes.extend(transaction.message.serialize());
        transaction
            .signatures
            .iter()
            .for_each(|signature| bytes.extend_from_slice(signature.as_ref()));
    } else {
        bincode::serialize_into(bytes, transaction).expect("lists of a transaction are short");
    }
}

/// The length of a transaction's wire form.
///
/// # Panics
/// As [`encode_transaction`].
#[must_use]
pub fn encoded_length(transaction: &VersionedTransaction) -> usize {
    match &transaction.message {
        VersionedMessage::V1(message) => 1 + message.size() + transaction.signatures.len() * v1::SIGNATURE_BYTES,
        _ => bincode::serialized_size(transaction).expect("lists of a transaction are short") as usize,
    }
}

fn message(reader: &mut Reader<'_>) -> Result<VersionedMessage, DecodeError> {
    let first = reader.u8()?;
    let versioned = first & VERSION_BIT != 0;
    if versioned && first != VERSION_BIT {
        return Err(DecodeError::Version(first & !VERSION_BIT));
    }
    let header = MessageHeader {
        num_required_signatures: if versioned { reader.u8()? } else { first },
        num_readonly_signed_accounts: reader.u8()?,
        num_readonly_unsigned_accounts: reader.u8()?,
    };
    let account_keys = list(reader, Reader::pubkey)?;
    let recent_blockhash = reader.hash()?;
    let instructions = list(reader, instruction)?;
    if !versioned {
        let message = Message {
            header,
            account_keys,
            recent_blockhash,
            instructions,
        };
        return Ok(VersionedMessage::Legacy(message));
    }
    let address_table_lookups = list(reader, lookup)?;
    Ok(VersionedMessage::V0(v0::Message {
        header,
        account_keys,
        recent_blockhash,
        instructions,
        address_table_lookups,
    }))
}

fn instruction(reader: &mut Reader<'_>) -> Result<CompiledInstruction, ReadError> {
    Ok(CompiledInstruction {
        program_id_index: reader.u8()?,
        accounts: byte_list(reader)?,
        data: byte_list(reader)?,
    })
}

fn lookup(reader: &mut Reader<'_>) -> Result<MessageAddressTableLookup, ReadError> {
    Ok(MessageAddressTableLookup {
        account_key: reader.pubkey()?,
        writable_indexes: byte_list(reader)?,
        readonly_indexes: byte_list(reader)?,
    })
}

/// A list: a compact count, then the items.
fn list<'a, T>(
    reader: &mut Reader<'a>,
    item: impl FnMut(&mut Reader<'a>) -> Result<T, ReadError>,
) -> Result<Vec<T>, ReadError> {
    let count = reader.compact_u16()?;
    reader.items(count.into(), item)
}

fn byte_list(reader: &mut Reader<'_>) -> Result<Vec<u8>, ReadError> {
    let count = reader.compact_u16()?;
    reader.bytes(usize::from(count)).map(<[u8]>::to_vec)
}
