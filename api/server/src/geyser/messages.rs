//! Transactions and rewards as Yellowstone's messages.

use solana_account_decoder::{parse_account_data::SplTokenAdditionalDataV2, parse_token::token_amount_to_ui_amount_v3};
use solana_message::VersionedMessage;
use solana_transaction::versioned::VersionedTransaction;
use sundog_rpc::rewards::CommissionUnit;
use sundog_types::{
    executed::{ExecutedTransaction, InnerInstructions, Reward, RewardKind, StatusMeta, TokenBalance},
    vote::is_simple_vote,
};
use yellowstone_grpc_proto::prelude as proto;

pub(crate) fn bytes(value: impl AsRef<[u8]>) -> Vec<u8> {
    value.as_ref().to_vec()
}

pub(crate) fn transaction(executed: &ExecutedTransaction, index: usize) -> proto::SubscribeUpdateTransactionInfo {
    proto::SubscribeUpdateTransactionInfo {
        signature: bytes(executed.signature()),
        is_vote: is_simple_vote(&executed.transaction),
        transaction: Some(signed_message(&executed.transaction)),
        meta: Some(meta(&executed.meta)),
        index: index as u64,
    }
}

pub(crate) fn signed_message(transaction: &VersionedTransaction) -> proto::Transaction {
    proto::Transaction {
        signatures: transaction.signatures.iter().map(bytes).collect(),
        message: Some(message(&transaction.message)),
    }
}

fn message(message: &VersionedMessage) -> proto::Message {
    let instructions = message
        .instructions()
        .iter()
        .map(|instruction| proto::CompiledInstruction {
            program_id_index: instruction.program_id_index.into(),
            accounts: instruction.accounts.clone(),
            data: instruction.data.clone(),
        });
    let lookups =
        message
            .address_table_lookups()
            .into_iter()
            .flatten()
            .map(|lookup| proto::MessageAddressTableLookup {
                account_key: bytes(lookup.account_key),
                writable_indexes: lookup.writable_indexes.clone(),
                readonly_indexes: lookup.readonly_indexes.clone(),
            });
    proto::Message {
        header: Some(proto::MessageHeader {
            num_required_signatures: message.header().num_required_signatures.into(),
            num_readonly_signed_accounts: message.header().num_readonly_signed_accounts.into(),
            num_readonly_unsigned_accounts: message.header().num_readonly_unsigned_accounts.into(),
        }),
        account_keys: message.static_account_keys().iter().map(bytes).collect(),
        recent_blockhash: bytes(message.recent_blockhash()),
        instructions: instructions.collect(),
        versioned: !matches!(message, VersionedMessage::Legacy(_)),
        address_table_lookups: lookups.collect(),
        config: config(message),
    }
}

fn config(message: &VersionedMessage) -> Option<proto::TransactionConfig> {
    let VersionedMessage::V1(message) = message else {
        return None;
    };
    Some(proto::TransactionConfig {
        priority_fee: message.config.priority_fee,
        compute_unit_limit: message.config.compute_unit_limit,
        loaded_accounts_data_size_limit: message.config.loaded_accounts_data_size_limit,
        heap_size: message.config.heap_size,
    })
}

pub(crate) fn error(meta: &StatusMeta) -> Option<proto::TransactionError> {
    let err = bincode::serialize(meta.status.as_ref().err()?).expect("an error always encodes");
    Some(proto::TransactionError { err })
}

fn meta(meta: &StatusMeta) -> proto::TransactionStatusMeta {
    let returned = meta.return_data.clone();
    proto::TransactionStatusMeta {
        err: error(meta),
        fee: meta.fee,
        pre_balances: meta.pre_balances.clone(),
        post_balances: meta.post_balances.clone(),
        inner_instructions: meta.inner_instructions.iter().flatten().map(inner).collect(),
        inner_instructions_none: meta.inner_instructions.is_none(),
        log_messages: meta.logs.clone().unwrap_or_default(),
        log_messages_none: meta.logs.is_none(),
        pre_token_balances: meta.pre_token_balances.iter().map(token_balance).collect(),
        post_token_balances: meta.post_token_balances.iter().map(token_balance).collect(),
        rewards: Vec::new(),
        loaded_writable_addresses: meta.loaded_addresses.writable.iter().map(bytes).collect(),
        loaded_readonly_addresses: meta.loaded_addresses.readonly.iter().map(bytes).collect(),
        return_data_none: returned.is_none(),
        return_data: returned.map(|returned| proto::ReturnData {
            program_id: bytes(returned.program_id),
            data: returned.data,
        }),
        compute_units_consumed: meta.compute_units,
        cost_units: meta.cost_units,
    }
}

fn inner(invoked: &InnerInstructions) -> proto::InnerInstructions {
    let instructions = invoked.instructions.iter().map(|instruction| proto::InnerInstruction {
        program_id_index: instruction.program_id_index.into(),
        accounts: instruction.accounts.clone(),
        data: instruction.data.clone(),
        stack_height: instruction.stack_height,
    });
    proto::InnerInstructions {
        index: invoked.index.into(),
        instructions: instructions.collect(),
    }
}

fn token_balance(balance: &TokenBalance) -> proto::TokenBalance {
    let shown = token_amount_to_ui_amount_v3(
        balance.amount,
        &SplTokenAdditionalDataV2::with_decimals(balance.decimals),
    );
    proto::TokenBalance {
        account_index: balance.account_index.into(),
        mint: balance.mint.to_string(),
        ui_token_amount: Some(proto::UiTokenAmount {
            ui_amount: shown.ui_amount.unwrap_or_default(),
            decimals: shown.decimals.into(),
            amount: shown.amount,
            ui_amount_string: shown.ui_amount_string,
        }),
        owner: balance.owner.to_string(),
        program_id: balance.program_id.to_string(),
    }
}

pub(crate) fn reward(reward: &Reward, unit: CommissionUnit) -> proto::Reward {
    let kind = match reward.kind {
        RewardKind::Fee => proto::RewardType::Fee,
        RewardKind::Rent => proto::RewardType::Rent,
        RewardKind::Staking => proto::RewardType::Staking,
        RewardKind::Voting => proto::RewardType::Voting,
        RewardKind::VatDebit => proto::RewardType::VatDebit,
        RewardKind::DeactivatedStake => proto::RewardType::DeactivatedStake,
    };
    proto::Reward {
        pubkey: reward.pubkey.to_string(),
        lamports: reward.lamports,
        post_balance: reward.post_balance,
        reward_type: kind.into(),
        commission: unit
            .percent(reward)
            .map(|percent| percent.to_string())
            .unwrap_or_default(),
        commission_bps: unit.basis_points(reward).map(|bps| bps.to_string()).unwrap_or_default(),
    }
}
