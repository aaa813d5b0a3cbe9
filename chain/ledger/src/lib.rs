//! The blockstore: how shreds, slots, transactions and roots are keyed and read.
//!
//! # Design
//!
//! ```text
//!   node's decisions ---> put_shreds, put_meta, put_transactions, set_root, put_led, ...
//!                              |  (pure: they only add to a Batch)
//!                              v
//!                            Batch ----commit----> Store: a database, or MemoryStore in the simulator
//!                                                    |
//!   RPC, repair, restart <--- Ledger's typed reads <-+
//! ```
//!
//! Writing is a function from values to changes in a [`Batch`](sundog_types::store::Batch), so that the caller can put
//! several of them, and the accounts of `runtime`, into one atomic batch. These writes never read first: batches wait
//! in a queue, so a read may find something older than what is queued. That is why a root is a mark of its own beside a
//! slot's metadata, never a change to it. Only the consumer of that queue reads, to find a block's transactions in its
//! shreds and to merge the indexes.
//!
//! | space | key (integers big-endian, so that ranges are in order) | value |
//! |---|---|---|
//! | `FecSets` | slot, index of an FEC set | its data shreds without proofs and padding |
//! | `DataShreds` | slot, index | a shred of an incomplete set, without its longest run of zeros |
//! | `Slots` | `m`, slot | [`SlotMeta`] |
//! | `Slots` | `r`, slot | nothing: the slot is rooted |
//! | `Slots` | `t`, slot | how its shreds arrived, as recorded by Turbine |
//! | `Slots` | `d`, slot | the proof that its leader signed two versions of it |
//! | `Slots` | `o`, slot | under Alpenglow, what the block's id is computed from |
//! | `Slots` | `a`, slot, block id | the same for another version of the slot; with an index, its data shreds |
//! | `Slots` | `i` or `j`, slot | the block's index by signature or by address, until it is merged into a run |
//! | `Slots` | `k`, slot | the buckets of the run that ends at this slot |
//! | `Slots` | `l`, last slot of a window, hash | a large account's data, as a patch |
//! | `Transactions` | slot, 255, `r`, row | up to 32 results, each with the place of its transaction in the shreds |
//! | `Transactions` | slot, 255, `h` | the block's [`Header`](sundog_types::header::Header) |
//! | `Transactions` | slot, 255, `s` | how much the block has of everything |
//! | `Transactions` | slot, 255, `w` | the accounts that it wrote, without the zeros at their ends, or with the hash of large data |
//! | `Signatures`, `Addresses` | 255 eight times, bucket, slot | one bucket of the run that starts at this slot |
//! | `Singles` | a name | root, last led slot, genesis hash, format, first available slot, purge and merge progress, restarts |
//!
//! [`put_transactions`] stores a block that needs no shreds, as format 4 did for every block:
//!
//! | space | key | value |
//! |---|---|---|
//! | `Transactions` | slot, index | up to eight of [`ExecutedTransaction`](sundog_types::executed::ExecutedTransaction) |
//! | `Signatures` | a part of the signature, slot, index | nothing |
//! | `Addresses` | address, slot | the indexes of the transactions that name it |
//!
//! Code shreds are not stored: data shreds answer every repair request and rebuild every block, and an empty block
//! takes half the space without them.
//!
//! # Invariants
//! - Bytes that do not decode are a named error, never a panic and never "not found".
//! - A directory belongs to one genesis for good ([`Ledger::claim`]).
//! - A block reads as whole or as absent, never in part. Below [`Ledger::available_from`] it is absent, and only rows
//!   below that mark are purged.
//! - Every read and every purge has a limit.
//!
//! # What this crate does not know
//! Files, which database stores the keys, whether a block is valid, what a fork is.

mod available;
mod block;
mod block_data;
mod details;
mod error;
mod frozen;
mod history;
mod index;
mod interrupted;
mod keys;
mod large_data;
mod memory;
mod meta;
mod overlay;
mod packed;
mod packed_set;
mod purge;
mod read;
mod recovery;
mod restarts;
mod results;
mod single;
mod standalone;
mod stretch;
mod sweep;
#[cfg(test)]
mod tests;
mod transactions;
mod unmarked_purge;
mod versions;
mod write;

pub(crate) use block::TRANSACTIONS_PER_BLOCK_MAX;
pub use block::{Block, Located};
pub use details::{put_block, put_header};
pub use error::LedgerError;
pub use frozen::FrozenBlock;
pub use history::{AddressRecord, HISTORY_LIMIT, HISTORY_SCAN_MAX, Order, Page, Window};
pub use index::{
    merge::RUN_BLOCKS,
    rooted_signatures::{Candidates, Depth, RootedSignatures},
};
pub use interrupted::InterruptedStore;
pub use keys::Place;
pub use memory::{MemoryStore, PENDING_MAX};
pub use meta::SlotMeta;
pub use overlay::Overlay;
pub use read::Ledger;
pub use recovery::{copy_shreds, remove_row, slots_of_row};
pub use restarts::{Restarts, put_restarts};
pub use single::SingleShreds;
pub use standalone::put_transactions;
pub use versions::{put_alternate, put_outline};
pub use write::{
    put_available_from, put_duplicate, put_led, put_meta, put_settled, put_shreds, put_timeline, set_root,
};
