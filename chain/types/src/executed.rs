//! Executed transactions and their results: what the runtime returns, the ledger stores and the RPC reports.
//!
//! The ledger stores these values with bincode, so the order and the types of their fields are its format.

use crate::{Pubkey, Signature};
use serde::{Deserialize, Serialize};
pub use solana_message::v0::LoadedAddresses;
use solana_transaction::versioned::VersionedTransaction;
use solana_transaction_error::TransactionError;

/// An instruction that was invoked by a program.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InnerInstruction {
    /// The index of the called program among the transaction's account keys.
    pub program_id_index: u8,
    /// The indexes of the accounts it was given among the transaction's account keys.
    pub accounts: Vec<u8>,
    pub data: Vec<u8>,
    /// The depth of the call; 1 is an instruction of the transaction itself.
    pub stack_height: Option<u32>,
}

/// Everything that one instruction of the transaction invoked, in order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InnerInstructions {
    /// The index of that instruction in the transaction.
    pub index: u8,
    /// The instructions it invoked.
    pub instructions: Vec<InnerInstruction>,
}

/// A token account's amount before or after a transaction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenBalance {
    /// The index of the token account among the transaction's account keys.
    pub account_index: u8,
    pub mint: Pubkey,
    /// The owner of the tokens.
    pub owner: Pubkey,
    /// The token program that owns the account.
    pub program_id: Pubkey,
    /// The amount, in the token's smallest unit.
    pub amount: u64,
    pub decimals: u8,
}

/// Data that a program returned.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReturnData {
    pub program_id: Pubkey,
    pub data: Vec<u8>,
}

/// The reason for a payment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RewardKind {
    /// The leader's share of the fees.
    Fee,
    /// Rent, which is no longer collected.
    Rent,
    /// A staker's share of inflation.
    Staking,
    /// A vote account's commission on staking rewards.
    Voting,
    /// The last staking reward of a stake account, which has no effective stake left. Not under the 3.1 rules.
    DeactivatedStake,
    /// The admission ticket that a vote account pays for each epoch under Alpenglow. The amount is negative.
    VatDebit,
}

/// What an account received in a block.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reward {
    pub pubkey: Pubkey,
    /// The amount, in lamports; negative for rent.
    pub lamports: i64,
    /// The account's balance afterwards, in lamports.
    pub post_balance: u64,
    pub kind: RewardKind,
    /// The vote account's commission in percent, for staking and voting.
    pub commission: Option<u8>,
}

/// The result of an executed transaction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StatusMeta {
    /// Whether it succeeded.
    pub status: Result<(), TransactionError>,
    /// The fee it paid, in lamports.
    pub fee: u64,
    /// The balance of every account before the transaction, in lamports, in the order of the account keys.
    pub pre_balances: Vec<u64>,
    /// The balance of every account after the transaction, in lamports, in the order of the account keys.
    pub post_balances: Vec<u64>,
    /// The instructions that its instructions invoked; `None` if that was not recorded.
    pub inner_instructions: Option<Vec<InnerInstructions>>,
    /// What its programs logged; `None` if that was not recorded.
    pub logs: Option<Vec<String>>,
    pub pre_token_balances: Vec<TokenBalance>,
    pub post_token_balances: Vec<TokenBalance>,
    /// Addresses it loaded from lookup tables; they come after its own keys.
    pub loaded_addresses: LoadedAddresses,
    /// The last data that a program returned.
    pub return_data: Option<ReturnData>,
    /// Compute units it used.
    pub compute_units: Option<u64>,
    /// What it counts towards the block's limits (protocol/banks.md#costs).
    pub cost_units: Option<u64>,
}

impl Default for StatusMeta {
    fn default() -> Self {
        Self {
            status: Ok(()),
            fee: 0,
            pre_balances: Vec::new(),
            post_balances: Vec::new(),
            inner_instructions: None,
            logs: None,
            pre_token_balances: Vec::new(),
            post_token_balances: Vec::new(),
            loaded_addresses: LoadedAddresses::default(),
            return_data: None,
            compute_units: None,
            cost_units: None,
        }
    }
}

/// An executed transaction.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ExecutedTransaction {
    pub transaction: VersionedTransaction,
    pub meta: StatusMeta,
}

impl ExecutedTransaction {
    /// The signature that identifies the transaction: its first one.
    #[must_use]
    pub fn signature(&self) -> Signature {
        self.transaction.signatures.first().copied().unwrap_or_default()
    }

    /// Every address that the transaction names or loaded.
    pub fn addresses(&self) -> impl Iterator<Item = &Pubkey> {
        let loaded = &self.meta.loaded_addresses;
        self.transaction
            .message
            .static_account_keys()
            .iter()
            .chain(&loaded.writable)
            .chain(&loaded.readonly)
    }
}
