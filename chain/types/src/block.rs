//! What streams and proofs need of an executed block, beside its transactions.

use crate::{Hash, Pubkey, entry::Entry, header::Header};
use solana_account::AccountSharedData;
use solana_sdk_ids::sysvar;

/// The large sysvars that every block writes, 158 KB together. They only repeat what blocks say, so no history of them is
/// kept.
pub const ROLLING_SYSVARS: [Pubkey; 3] = [
    sysvar::slot_hashes::ID,
    sysvar::slot_history::ID,
    sysvar::recent_blockhashes::ID,
];

/// An entry without its transactions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EntryOutline {
    pub num_hashes: u64,
    pub hash: Hash,
    /// How many it has.
    pub transactions: usize,
}

impl From<&Entry> for EntryOutline {
    fn from(entry: &Entry) -> Self {
        Self {
            num_hashes: entry.num_hashes,
            hash: entry.hash,
            transactions: entry.transactions.len(),
        }
    }
}

/// An account as a block left it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AccountWrite {
    pub address: Pubkey,
    /// Without lamports if the block closed it.
    pub account: AccountSharedData,
    /// The position of the transaction that wrote it last; `None` if the bank itself did.
    pub writer: Option<u32>,
}

/// The header, the entries and the writes of a block.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BlockDetails {
    /// `None` for a block of an older ledger, which has no writes either.
    pub header: Option<Header>,
    pub entries: Vec<EntryOutline>,
    pub writes: Vec<AccountWrite>,
    /// For each write, the account before the block. The ledger does not keep this.
    pub before: Vec<Option<AccountSharedData>>,
}
