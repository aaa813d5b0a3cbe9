//! The pages of the dashboard's explorer.

use crate::queries::{
    explanation::Explanation,
    forks::{LostFork, Standing},
    poh::Invalid,
    subject::{FeedOutcome, Position},
};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use sundog_types::{RpcSlot, Slot, executed::RewardKind};

/// A transaction in a list. Its time is in seconds.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Row {
    pub signature: String,
    pub slot: RpcSlot,
    pub index: u32,
    pub standing: Standing,
    pub time: i64,
    pub payer: Option<String>,
    /// Without logs, and without the inner instructions that succeeded.
    pub explanation: Explanation,
}

impl Row {
    /// Its place in the ledger.
    #[must_use]
    pub const fn position(&self) -> Position {
        Position {
            slot: self.slot,
            index: self.index,
        }
    }

    pub(crate) const fn outcome(&self) -> FeedOutcome {
        FeedOutcome::of(self.standing, self.explanation.error.is_some())
    }
}

/// One node's page of the feed or of an address's history, newest first. It has the blocks of every fork.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ListPage {
    pub rows: Vec<Row>,
    #[serde(default = "may_have_older")]
    pub has_older: bool,
    /// Only a feed has it.
    #[serde(flatten)]
    pub coverage: Option<FeedCoverage>,
}

/// A node of `bbde850d` does not say whether its feed goes on.
const fn may_have_older() -> bool {
    true
}

/// The slots that a node has read for its feed.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct FeedCoverage {
    pub first_slot: RpcSlot,
    pub last_slot: RpcSlot,
    /// The transactions there that pass the filter. Only the node's own fork counts, so that none counts twice.
    pub matching: usize,
    /// Whether the next request will cover older slots.
    pub is_loading: bool,
    /// The programs that the covered transactions call, the busiest first.
    pub programs: Vec<String>,
}

/// A block in which a node has executed a transaction.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Placement {
    pub signature: String,
    pub slot: RpcSlot,
    pub standing: Standing,
}

/// A slot, which has either an `absence` or `contents`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SlotPage {
    pub slot: RpcSlot,
    pub ledger_slot: Option<Slot>,
    /// The same as `slot`, if that differs from the ledger's.
    pub app_slot: Option<RpcSlot>,
    /// The block that the logs know by this number, after time travel.
    pub namesake_slot: Option<RpcSlot>,
    pub leader: Option<String>,
    pub invalid: Option<Invalid>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub absence: Option<Absence>,
    #[serde(flatten)]
    pub contents: Option<SlotContents>,
}

/// Why a node has no executed block in a slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Absence {
    Dead,
    Purged,
    Skipped,
    Incomplete,
    Future,
    Missing,
}

/// An executed block, with a page of its transactions.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SlotContents {
    pub block: BlockSummary,
    pub standing: Standing,
    pub fork: Option<LostFork>,
    pub rows: Vec<Row>,
}

/// A block's header and totals. Its time is in seconds, and votes do not count as `transactions`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct BlockSummary {
    pub parent: RpcSlot,
    pub blockhash: String,
    pub bank_hash: String,
    pub height: u64,
    pub time: i64,
    pub transactions: usize,
    pub votes: usize,
    pub failed: usize,
    pub fees: u64,
    pub compute_units: u64,
    /// The first of them.
    pub rewards: Vec<Reward>,
    pub reward_count: usize,
}

/// A payment by the runtime.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Reward {
    pub address: String,
    pub kind: RewardKind,
    pub lamports: i64,
}

/// An account at all three commitments. They usually agree, so each distinct state is sent once.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct AccountPage {
    pub address: String,
    /// Processed, confirmed and finalized.
    pub levels: Vec<Level>,
    pub states: Vec<Option<AccountState>>,
    /// Whether apps get the latest state at every commitment.
    pub reads_latest: bool,
    /// Whether a fork would import the account when an app uses it.
    pub may_import: bool,
    /// An outline of the IDL, if the account is a program that has one.
    pub idl: Option<Value>,
}

/// A commitment's slot, and the index of the account's state there.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Level {
    pub slot: RpcSlot,
    pub state: usize,
}

/// An account that exists.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct AccountState {
    pub lamports: u64,
    pub owner: String,
    pub executable: bool,
    pub space: usize,
    pub data_hash: String,
    /// The start of the data in base64. A program's code is left out.
    pub data: Option<String>,
    pub decoded: Option<Value>,
    /// A mint's supply or a token account's balance, as RPC's `uiAmountString`.
    pub tokens: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub program_data: Option<Box<Self>>,
}

/// The first accounts that a program owns, or the largest token accounts of a wallet or mint.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct HoldingsPage {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub owned: Option<Vec<OwnedAccount>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub token_accounts: Option<Vec<TokenAccount>>,
    pub count: usize,
    /// Whether the scan stopped at its limit.
    pub is_partial: bool,
}

/// An account of a program.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct OwnedAccount {
    pub address: String,
    pub owner: String,
    pub lamports: u64,
    pub space: usize,
    /// Its discriminator, in base64.
    pub data: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub decoded: Option<Value>,
}

/// A token account.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TokenAccount {
    pub address: String,
    pub owner: String,
    pub mint: String,
    /// In base units.
    pub amount: u64,
    /// RPC's `uiAmountString`, unless the mint is missing.
    pub tokens: Option<String>,
}

/// The commands that a localnet accepts.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Abilities {
    pub faults: bool,
    /// Whether a console serves the page, whose commands cannot start or stop a node.
    pub engine_owns_processes: bool,
    /// The command line for this localnet, with `VERB` as a placeholder.
    pub command: String,
}
