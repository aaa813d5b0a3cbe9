//! Transactions and their outcomes as text: Agave's own encoder, given what the ledger keeps.

use super::tokens::plain_amount;
use crate::{chain::Chain, error::RpcError, rewards::CommissionUnit};
use solana_message::compiled_instruction::CompiledInstruction;
use solana_transaction_context::transaction::TransactionReturnData;
use solana_transaction_status::{
    BlockEncodingOptions, ConfirmedBlock, EncodeError, EncodedTransactionWithStatusMeta, InnerInstruction,
    InnerInstructions, RewardType, TransactionDetails, TransactionStatusMeta, TransactionTokenBalance,
    TransactionWithStatusMeta, UiTransactionEncoding, VersionedTransactionWithStatusMeta,
};
use sundog_types::executed::{self, ExecutedTransaction, Reward, RewardKind, StatusMeta, TokenBalance};

/// How a caller wants transactions to be shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Shape {
    pub(crate) encoding: UiTransactionEncoding,
    /// Complete, or only with its accounts.
    pub(crate) details: TransactionDetails,
    /// The newest version the caller knows; `None` means a caller that knows only legacy transactions and expects no
    /// version field.
    pub(crate) max_version: Option<u8>,
    /// Whether to include rewards.
    pub(crate) rewards: bool,
}

impl Shape {
    /// Refuses base58 for a caller that accepts version 1, as Agave 4 does: encoding 4,096 bytes in it is too slow.
    pub(crate) fn check(self, chain: &dyn Chain) -> Result<Self, RpcError> {
        let is_base58 = matches!(
            self.encoding,
            UiTransactionEncoding::Binary | UiTransactionEncoding::Base58
        );
        if is_base58 && self.max_version >= Some(1) && !chain.node().follows_3_1() {
            return Err(RpcError::invalid_params(
                "base58 encoding is not supported with maxSupportedTransactionVersion >= 1",
            ));
        }
        Ok(self)
    }
}

/// A transaction and its outcome.
///
/// # Errors
/// If it has a version that the caller does not know.
pub(crate) fn encode_transaction(
    executed: &ExecutedTransaction,
    shape: &Shape,
) -> Result<EncodedTransactionWithStatusMeta, RpcError> {
    let transaction = VersionedTransactionWithStatusMeta {
        transaction: executed.transaction.clone(),
        meta: stored(recorded(&executed.meta)),
    };
    // The encoder shows accounts alone only for the transactions of a block.
    let block = ConfirmedBlock {
        previous_blockhash: String::new(),
        blockhash: String::new(),
        parent_slot: 0,
        transactions: vec![TransactionWithStatusMeta::Complete(transaction)],
        rewards: Vec::new(),
        num_partitions: None,
        block_time: None,
        block_height: None,
    };
    let options = BlockEncodingOptions {
        transaction_details: shape.details,
        show_rewards: shape.rewards,
        max_supported_transaction_version: shape.max_version,
    };
    let encoded = block
        .encode_with_options(shape.encoding, options)
        .map_err(|EncodeError::UnsupportedTransactionVersion(version)| RpcError::unsupported_version(version))?;
    let mut transactions = encoded.transactions.unwrap_or_default();
    transactions
        .pop()
        .ok_or_else(|| RpcError::internal("these details show no transactions"))
}

/// The outcome of a transaction as Agave records it.
pub(crate) fn recorded(meta: &StatusMeta) -> TransactionStatusMeta {
    let groups = |groups: &Vec<executed::InnerInstructions>| groups.iter().map(invoked).collect();
    let balances = |balances: &[TokenBalance]| Some(balances.iter().map(token_balance).collect());
    let returned = meta.return_data.clone();
    TransactionStatusMeta {
        status: meta.status.clone(),
        fee: meta.fee,
        pre_balances: meta.pre_balances.clone(),
        post_balances: meta.post_balances.clone(),
        inner_instructions: meta.inner_instructions.as_ref().map(groups),
        log_messages: meta.logs.clone(),
        pre_token_balances: balances(&meta.pre_token_balances),
        post_token_balances: balances(&meta.post_token_balances),
        rewards: Some(Vec::new()),
        loaded_addresses: meta.loaded_addresses.clone(),
        return_data: returned.map(|it| TransactionReturnData {
            program_id: it.program_id,
            data: it.data,
        }),
        compute_units_consumed: meta.compute_units,
        cost_units: meta.cost_units,
    }
}

/// The outcome as Agave reads it from its ledger, which cannot tell an amount of zero from none.
fn stored(mut meta: TransactionStatusMeta) -> TransactionStatusMeta {
    let balances = meta
        .pre_token_balances
        .iter_mut()
        .chain(&mut meta.post_token_balances)
        .flatten();
    for amount in balances.map(|balance| &mut balance.ui_token_amount) {
        amount.ui_amount = amount.ui_amount.filter(|amount| *amount != 0.0);
    }
    meta
}

fn invoked(group: &executed::InnerInstructions) -> InnerInstructions {
    let instructions = group.instructions.iter().map(|called| InnerInstruction {
        instruction: CompiledInstruction {
            program_id_index: called.program_id_index,
            accounts: called.accounts.clone(),
            data: called.data.clone(),
        },
        stack_height: called.stack_height,
    });
    InnerInstructions {
        index: group.index,
        instructions: instructions.collect(),
    }
}

fn token_balance(balance: &TokenBalance) -> TransactionTokenBalance {
    TransactionTokenBalance {
        account_index: balance.account_index,
        mint: balance.mint.to_string(),
        ui_token_amount: plain_amount(balance.amount, balance.decimals),
        owner: balance.owner.to_string(),
        program_id: balance.program_id.to_string(),
    }
}

/// What was paid out with a block.
pub(crate) fn encode_rewards(rewards: &[Reward], unit: CommissionUnit) -> Vec<solana_transaction_status::Reward> {
    let shown = rewards.iter().map(|reward| solana_transaction_status::Reward {
        pubkey: reward.pubkey.to_string(),
        lamports: reward.lamports,
        post_balance: reward.post_balance,
        reward_type: match reward.kind {
            RewardKind::Fee => Some(RewardType::Fee),
            RewardKind::Rent => Some(RewardType::Rent),
            RewardKind::Staking => Some(RewardType::Staking),
            RewardKind::Voting => Some(RewardType::Voting),
            RewardKind::DeactivatedStake => Some(RewardType::DeactivatedStake),
            // The library is older than this kind, so the block's writer names it.
            RewardKind::VatDebit => None,
        },
        commission: unit.percent(reward),
        commission_bps: unit.basis_points(reward),
    });
    shown.collect()
}
