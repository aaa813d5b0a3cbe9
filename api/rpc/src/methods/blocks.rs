//! Methods about blocks.

use crate::{
    chain::Chain,
    commitment::Commitment,
    encoding::transactions::{Shape, encode_rewards, encode_transaction},
    error::{self, RpcError},
    params::{Params, at_least_confirmed, bank_at},
    rewards::CommissionUnit,
    text::Writer,
};
use serde_json::{Value, json};
use solana_rpc_client_types::config::{
    RpcBlockConfig, RpcBlocksConfigWrapper, RpcContextConfig, RpcEncodingConfigWrapper, TransactionDetails,
    UiTransactionEncoding,
};
use solana_transaction::versioned::TransactionVersion;
use solana_transaction_status::UiConfirmedBlock;
use sundog_ledger::SlotMeta;
use sundog_types::{Slot, executed::ExecutedTransaction};

/// The most slots over which one request may list blocks.
pub(super) const BLOCKS_RANGE_MAX: u64 = 500_000;

/// The memory that is charged for each transaction of a block, with its logs, while the block is written, in bytes.
const TRANSACTION_BYTES: usize = 2 << 10;

/// `getBlock`
pub(super) fn get_block(chain: &dyn Chain, mut params: Params, text: &mut Writer) -> Result<(), RpcError> {
    params.arity(1, 2)?;
    let slot = Slot::new(params.take(0)?);
    let wrapper = params.take::<Option<RpcEncodingConfigWrapper<RpcBlockConfig>>>(1)?;
    let config = wrapper.map(|wrapper| wrapper.convert_to_current()).unwrap_or_default();
    let shape = Shape {
        encoding: config.encoding.unwrap_or(UiTransactionEncoding::Json),
        details: config.transaction_details.unwrap_or_default(),
        max_version: config.max_supported_transaction_version,
        rewards: config.rewards.unwrap_or(true),
    }
    .check(chain)?;
    let commitment = at_least_confirmed(config.commitment)?;
    let history = chain.history();
    let block = history.block(slot, chain.served(commitment))?;
    let reward_partitions = history.reward_partitions(slot)?;
    let _held = text.borrow(TRANSACTION_BYTES * block.transactions.len())?;
    let transactions = block
        .transactions
        .iter()
        .filter(|executed| is_listed(executed, &shape))
        .collect();
    write_block(
        chain,
        text,
        ShownBlock {
            slot,
            meta: &block.meta,
            reward_partitions,
            transactions,
        },
        &shape,
    )
}

/// Whether a block lists this transaction. Cheats have version 1, and must not make a block unreadable for a client
/// that knows only older versions.
pub(crate) fn is_listed(executed: &ExecutedTransaction, shape: &Shape) -> bool {
    let is_version_1 = executed.transaction.version() == TransactionVersion::Number(1);
    let is_cheat = is_version_1 && executed.meta.status.is_ok() && sundog_cheats::is_cheat(&executed.transaction);
    !is_cheat || shape.max_version >= Some(1)
}

/// A block with those of its transactions that a client is shown.
pub(crate) struct ShownBlock<'a> {
    pub(crate) slot: Slot,
    pub(crate) meta: &'a SlotMeta,
    pub(crate) reward_partitions: Option<u64>,
    pub(crate) transactions: Vec<&'a ExecutedTransaction>,
}

/// Writes a block.
pub(crate) fn write_block(
    chain: &dyn Chain,
    text: &mut Writer,
    block: ShownBlock<'_>,
    shape: &Shape,
) -> Result<(), RpcError> {
    let ShownBlock {
        slot,
        meta,
        reward_partitions,
        transactions,
    } = block;
    text.raw("{")?;
    match shape.details {
        TransactionDetails::None => {}
        TransactionDetails::Signatures => {
            let signatures = transactions.iter().filter_map(|t| t.transaction.signatures.first());
            text.raw(r#""signatures":"#)?;
            text.list(signatures, |text, signature| text.json(&signature.to_string()))?;
            text.raw(",")?;
        }
        TransactionDetails::Full | TransactionDetails::Accounts => {
            text.raw(r#""transactions":"#)?;
            text.list(transactions, |text, record| {
                text.json(&encode_transaction(record, shape)?)
            })?;
            text.raw(",")?;
        }
    }
    let unit = CommissionUnit::of_block(slot, &meta.rewards, || chain.bank(Commitment::Processed))?;
    let fields = UiConfirmedBlock {
        previous_blockhash: meta.previous_blockhash.to_string(),
        blockhash: meta.blockhash.to_string(),
        parent_slot: meta.parent.get(),
        transactions: None,
        signatures: None,
        rewards: shape.rewards.then(|| encode_rewards(&meta.rewards, unit)),
        num_reward_partitions: reward_partitions,
        block_time: Some(meta.block_time),
        block_height: Some(meta.block_height),
    };
    if fields
        .rewards
        .iter()
        .flatten()
        .all(|reward| reward.reward_type.is_some())
    {
        text.fields(&fields)?;
    } else {
        let mut fields = serde_json::json!(fields);
        let rewards = fields["rewards"].as_array_mut().into_iter().flatten();
        rewards
            .filter(|reward| reward["rewardType"].is_null())
            .for_each(|ticket| ticket["rewardType"] = "VATDebit".into());
        text.fields(&fields)?;
    }
    text.raw("}")
}

/// `getBlockTime`
pub(super) fn get_block_time(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(1, 1)?;
    let slot = Slot::new(params.take(0)?);
    let history = chain.history();
    // Above the root, Agave answers from any bank that it has, whatever its fork or commitment.
    let is_live = slot == Slot::ZERO || slot > history.finalized() || history.commitment(slot)?.is_some();
    // A node that started from a snapshot has a bank for its root, but no block.
    let from_bank = || {
        let banks = [Commitment::Processed, Commitment::Confirmed, Commitment::Finalized].map(|each| chain.bank(each));
        let bank = banks.into_iter().find(|bank| bank.slot() == slot);
        bank.map_or(Ok(None), |bank| super::clock(&*bank))
    };
    if let Some(time) = history.block_time(slot)?.filter(|_| is_live) {
        return Ok(json!(time));
    }
    match from_bank()? {
        Some(clock) => Ok(json!(clock.unix_timestamp)),
        None => Err(history.missing(slot)),
    }
}

/// `getBlocks`
pub(super) fn get_blocks(chain: &dyn Chain, mut params: Params, text: &mut Writer) -> Result<(), RpcError> {
    params.arity(1, 3)?;
    let first: u64 = params.take(0)?;
    let (last, config) = params
        .take::<Option<RpcBlocksConfigWrapper>>(1)?
        .map(|given| given.unzip())
        .unwrap_or_default();
    let config = params
        .take::<Option<RpcContextConfig>>(2)?
        .or(config)
        .unwrap_or_default();
    let commitment = at_least_confirmed(config.commitment)?;
    let tip = bank_at(chain, commitment, config.min_context_slot)?.slot().get();
    let last = last.unwrap_or_else(|| first.saturating_add(BLOCKS_RANGE_MAX)).min(tip);
    if last < first {
        return text.raw("[]");
    }
    if last - first > BLOCKS_RANGE_MAX {
        return Err(RpcError::invalid_params(format!(
            "Slot range too large; max {BLOCKS_RANGE_MAX}"
        )));
    }
    let slots = chain
        .history()
        .slots(first..=last, commitment, BLOCKS_RANGE_MAX as usize + 1)?;
    text.list(slots, |text, slot| text.json(&slot.get()))
}

/// `getBlocksWithLimit`
pub(super) fn get_blocks_with_limit(chain: &dyn Chain, mut params: Params, text: &mut Writer) -> Result<(), RpcError> {
    params.arity(2, 3)?;
    let (first, limit) = (params.take::<u64>(0)?, params.take::<u64>(1)?);
    let config: RpcContextConfig = params.config(2)?;
    let commitment = at_least_confirmed(config.commitment)?;
    let tip = bank_at(chain, commitment, config.min_context_slot)?.slot().get();
    if limit > BLOCKS_RANGE_MAX {
        return Err(RpcError::invalid_params(format!(
            "Limit too large; max {BLOCKS_RANGE_MAX}"
        )));
    }
    if tip < first || limit == 0 {
        return text.raw("[]");
    }
    let slots = chain.history().slots(first..=tip, commitment, limit as usize)?;
    text.list(slots, |text, slot| text.json(&slot.get()))
}

/// `getFirstAvailableBlock`
pub(super) fn get_first_available_block(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(0, 0)?;
    Ok(json!(chain.history().first_available()?.get()))
}

/// `minimumLedgerSlot`
pub(super) fn minimum_ledger_slot(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(0, 0)?;
    Ok(json!(chain.history().first_available()?.get()))
}

/// `getHighestSnapshotSlot`. This node takes full snapshots only.
pub(super) fn get_highest_snapshot_slot(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(0, 0)?;
    let newest = chain
        .newest_snapshot()
        .ok_or_else(|| RpcError::new(error::NO_SNAPSHOT, "No snapshot"))?;
    Ok(json!({ "full": newest.get(), "incremental": null }))
}
