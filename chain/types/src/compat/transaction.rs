//! Released items of the `transaction` module.

use crate::{
    Pubkey,
    executed::ExecutedTransaction,
    read::{ReadError, Reader},
    transaction::DecodeError,
};

const MEMO_PROGRAMS: [Pubkey; 2] = [
    Pubkey::from_str_const("Memo1UhkJRfHyvLMcVucJwxXeuD728EqVDDwQDxFMNo"),
    Pubkey::from_str_const("MemoSq4gqABAXKb96qnH8TysNcWxMyWCqXgDLGmfcHr"),
];

/// Why bytes are not a transaction. `?` converts a [`DecodeError`] to this.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TransactionError {
    #[error("the bytes end inside a field of the transaction; send the rest")]
    Cut,
    #[error("a count is not a canonical compact-u16; encode it in its shortest form")]
    Count,
    #[error("message version {0} is not accepted; use a legacy or a version 0 message")]
    Version(u8),
    #[error("{0} bytes follow the transaction; send it alone")]
    Trailing(usize),
}

impl From<DecodeError> for TransactionError {
    fn from(error: DecodeError) -> Self {
        match error {
            DecodeError::Read(ReadError::Truncated) => Self::Cut,
            DecodeError::Read(ReadError::Compact | ReadError::Flag(_)) => Self::Count,
            DecodeError::Read(ReadError::Trailing(bytes)) => Self::Trailing(bytes),
            DecodeError::Version(version) => Self::Version(version),
            // Only version 1 has a config mask.
            DecodeError::ConfigMask(_) => Self::Version(1),
        }
    }
}

/// Decodes a compact-u16, and returns it with its length in bytes.
pub fn decode_compact_u16(bytes: &[u8]) -> Result<(u16, usize), TransactionError> {
    let mut reader = Reader::new(bytes);
    let value = reader.compact_u16().map_err(DecodeError::from)?;
    Ok((value, bytes.len() - reader.rest().len()))
}

#[doc(hidden)]
impl ExecutedTransaction {
    /// The memos, as `getSignaturesForAddress` shows them.
    pub fn memo(&self) -> Option<String> {
        let keys = self.transaction.message.static_account_keys();
        let memos = self.transaction.message.instructions().iter().filter_map(|instruction| {
            let program = keys.get(usize::from(instruction.program_id_index))?;
            MEMO_PROGRAMS.contains(program).then(|| {
                let text = std::str::from_utf8(&instruction.data).unwrap_or("(unparseable)");
                format!("[{}] {text}", instruction.data.len())
            })
        });
        let memos: Vec<String> = memos.collect();
        (!memos.is_empty()).then(|| memos.join("; "))
    }
}
