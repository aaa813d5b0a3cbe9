//! The three tables, and the rows that a block gives.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use solana_transaction_error::TransactionError;
use sundog_types::{Pubkey, Signature, block::ROLLING_SYSVARS};
use yellowstone_grpc_proto::{
    prelude::{SubscribeUpdateAccountInfo, SubscribeUpdateBlock, SubscribeUpdateTransactionInfo},
    prost::Message as _,
};

/// The type of a column.
#[derive(Clone, Copy)]
pub(crate) enum Kind {
    /// Below 2^63.
    Number,
    /// Up to 2^64.
    Amount,
    /// A JSON array of amounts.
    Amounts,
    Flag,
    Text,
    Json,
    Binary,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Cell {
    Null,
    Number(u64),
    Flag(bool),
    Text(String),
    Json(String),
    Binary(Bytes),
}

pub(crate) type Row = Vec<Cell>;

pub(crate) struct Table {
    pub(crate) name: &'static str,
    /// The columns that name a row.
    pub(crate) key: &'static str,
    pub(crate) columns: &'static [(&'static str, Kind)],
}

/// In the order in which they are written: a block's own row comes last.
pub(crate) const TABLES: [Table; 3] = [
    Table {
        name: "transactions",
        key: "slot, index",
        columns: &[
            ("slot", Kind::Number),
            ("index", Kind::Number),
            ("signature", Kind::Text),
            ("is_vote", Kind::Flag),
            ("error", Kind::Json),
            ("fee", Kind::Amount),
            ("compute_units", Kind::Number),
            ("accounts", Kind::Json),
            ("pre_balances", Kind::Amounts),
            ("post_balances", Kind::Amounts),
            ("logs", Kind::Json),
            ("protobuf", Kind::Binary),
        ],
    },
    Table {
        name: "account_writes",
        key: "address, slot",
        columns: &[
            ("slot", Kind::Number),
            ("address", Kind::Text),
            ("owner", Kind::Text),
            ("lamports", Kind::Amount),
            ("executable", Kind::Flag),
            ("data", Kind::Binary),
            ("signature", Kind::Text),
        ],
    },
    Table {
        name: "blocks",
        key: "slot",
        columns: &[
            ("slot", Kind::Number),
            ("blockhash", Kind::Text),
            ("parent_slot", Kind::Number),
            ("parent_blockhash", Kind::Text),
            ("block_height", Kind::Number),
            ("block_time", Kind::Number),
            ("transactions", Kind::Number),
            ("account_writes", Kind::Number),
        ],
    },
];

/// The last block that a destination has whole.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Cursor {
    pub(crate) slot: u64,
    pub(crate) blockhash: String,
    /// `None` if the exporter or the node was too old to know it.
    pub(crate) genesis_hash: Option<String>,
}

impl Cursor {
    pub(crate) fn is_same_block(&self, other: &Self) -> bool {
        self.slot == other.slot && self.blockhash == other.blockhash
    }
}

/// A block as rows.
pub(crate) struct Rows {
    pub(crate) block: Cursor,
    pub(crate) parent: Cursor,
    /// In the order of [`TABLES`].
    pub(crate) tables: [Vec<Row>; 3],
    /// About what they take in memory.
    pub(crate) bytes: usize,
}

impl Rows {
    pub(crate) fn new(mut block: SubscribeUpdateBlock) -> Self {
        // A node has these only for its newest blocks.
        block
            .accounts
            .retain(|account| ROLLING_SYSVARS.iter().all(|sysvar| sysvar.as_ref() != account.pubkey));
        block
            .accounts
            .sort_unstable_by(|one, other| one.pubkey.cmp(&other.pubkey));
        block.transactions.sort_by_key(|info| info.index);
        let own = vec![
            Cell::Number(block.slot),
            Cell::Text(block.blockhash.clone()),
            Cell::Number(block.parent_slot),
            Cell::Text(block.parent_blockhash.clone()),
            block
                .block_height
                .map_or(Cell::Null, |height| Cell::Number(height.block_height)),
            block
                .block_time
                .and_then(|time| time.timestamp.try_into().ok())
                .map_or(Cell::Null, Cell::Number),
            Cell::Number(block.transactions.len() as u64),
            Cell::Number(block.accounts.len() as u64),
        ];
        let (slot, bytes) = (block.slot, 3 * block.encoded_len());
        let transactions = block
            .transactions
            .into_iter()
            .map(|info| transaction(slot, info))
            .collect();
        let accounts = block.accounts.iter().map(|info| account(slot, info)).collect();
        let before = slot_before(slot, block.parent_slot);
        let parent = Cursor {
            slot: before,
            blockhash: block.parent_blockhash,
            genesis_hash: None,
        };
        Self {
            block: Cursor {
                slot,
                blockhash: block.blockhash,
                genesis_hash: None,
            },
            parent,
            tables: [transactions, accounts, vec![own]],
            bytes,
        }
    }
}

/// The slot at which a destination must end to take this block. That is its parent's, except when a reset undoes a time
/// travel: the parent's slot is then too high, so the block can only start a new destination.
pub(crate) fn slot_before(slot: u64, parent_slot: u64) -> u64 {
    parent_slot.min(slot.saturating_sub(1))
}

fn transaction(slot: u64, info: SubscribeUpdateTransactionInfo) -> Row {
    let (protobuf, meta) = (info.encode_to_vec(), info.meta.unwrap_or_default());
    let keys = info
        .transaction
        .and_then(|transaction| transaction.message)
        .unwrap_or_default()
        .account_keys;
    let keys = keys
        .iter()
        .chain(&meta.loaded_writable_addresses)
        .chain(&meta.loaded_readonly_addresses);
    let error = |bytes: &[u8]| {
        bincode::deserialize::<TransactionError>(bytes).map_or_else(|_| json(&bytes), |error| json(&error))
    };
    vec![
        Cell::Number(slot),
        Cell::Number(info.index),
        signature(&info.signature),
        Cell::Flag(info.is_vote),
        meta.err.map_or(Cell::Null, |failed| error(&failed.err)),
        Cell::Number(meta.fee),
        meta.compute_units_consumed.map_or(Cell::Null, Cell::Number),
        json(&keys.map(|key| address(key)).collect::<Vec<_>>()),
        json(&meta.pre_balances),
        json(&meta.post_balances),
        json(&meta.log_messages),
        Cell::Binary(protobuf.into()),
    ]
}

fn account(slot: u64, info: &SubscribeUpdateAccountInfo) -> Row {
    vec![
        Cell::Number(slot),
        Cell::Text(address(&info.pubkey)),
        Cell::Text(address(&info.owner)),
        Cell::Number(info.lamports),
        Cell::Flag(info.executable),
        // A copy, since the original holds on to the whole message.
        Cell::Binary(Bytes::copy_from_slice(&info.data)),
        signature(info.txn_signature()),
    ]
}

fn json(value: &impl Serialize) -> Cell {
    Cell::Json(serde_json::to_string(value).expect("lists and errors always encode"))
}

fn address(bytes: &[u8]) -> String {
    Pubkey::try_from(bytes)
        .map(|address| address.to_string())
        .unwrap_or_default()
}

fn signature(bytes: &[u8]) -> Cell {
    Signature::try_from(bytes).map_or(Cell::Null, |signature| Cell::Text(signature.to_string()))
}
