//! The wire format of transactions: the one place where their bytes become values.
//!
//! The SDK's own decoders also accept message version 1, which the reference refuses
//! (protocol/transactions.md#versions), and reserve memory by counts that the sender claims. This decoder does neither.

use crate::read::{ReadError, Reader};
use solana_message::{
    Message, MessageHeader, VersionedMessage,
    compiled_instruction::CompiledInstruction,
    v0::{self, MessageAddressTableLookup},
};
use solana_transaction::versioned::VersionedTransaction;

/// A serialised transaction must fit one packet: IPv6 MTU minus headers (protocol/transactions.md#size).
pub const TRANSACTION_BYTES_MAX: usize = 1_232;

/// If this bit of the first message byte is set, the other seven hold a version number.
const VERSION_BIT: u8 = 0x80;

/// Why bytes are not a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The bytes end early or late, or a count is not in its shortest form (protocol/transactions.md#compact-u16).
    #[error(transparent)]
    Read(#[from] ReadError),
    /// The message is neither legacy nor version 0 (protocol/transactions.md#versions).
    #[error("message version {0} is not accepted; use a legacy or a version 0 message")]
    Version(u8),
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
        bytes.get(self.message_offset..self.length).unwrap_or_default()
    }
}

/// Decodes the transaction at the front of `bytes` (protocol/transactions.md#layout). Only its form is checked, not the
/// indexes in it nor its signatures.
///
/// # Errors
/// When the bytes are not a legacy or version 0 transaction.
pub fn decode_transaction(bytes: &[u8]) -> Result<DecodedTransaction, DecodeError> {
    let mut reader = Reader::new(bytes);
    let signatures = list(&mut reader, Reader::signature)?;
    let message_offset = bytes.len() - reader.rest().len();
    let message = message(&mut reader)?;
    let transaction = VersionedTransaction { signatures, message };
    Ok(DecodedTransaction { transaction, message_offset, length: bytes.len() - reader.rest().len() })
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
    bincode::serialize(transaction).expect("lists of a transaction are short")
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
        let message = Message { header, account_keys, recent_blockhash, instructions };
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
    Ok(CompiledInstruction { program_id_index: reader.u8()?, accounts: byte_list(reader)?, data: byte_list(reader)? })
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
