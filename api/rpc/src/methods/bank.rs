//! Methods about a bank as a whole: heights, blockhashes, fees, supply.

use super::{to_json, with_context};
use crate::{
    chain::{Chain, VoteAccountFacts},
    commitment::Commitment,
    encoding::wire::decode_message,
    error::RpcError,
    params::{Params, bank_of, parse_hash},
};
use serde_json::{Value, json};
use solana_rpc_client_types::{
    config::{CommitmentConfig, RpcContextConfig},
    response::{RpcBlockCommitment, RpcBlockhash},
};
use sundog_types::Slot;

/// The most votes that bind a voter. One more roots the oldest.
const VOTES_MAX: usize = 31;
/// The longest account data there can be, in bytes.
const ACCOUNT_BYTES_MAX: usize = 10 * 1024 * 1024;

/// `getSlot`
pub(super) fn get_slot(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(0, 1)?;
    let config: RpcContextConfig = params.config(0)?;
    Ok(json!(
        bank_of(chain, config.commitment, config.min_context_slot)?
            .clock_slot()
            .get()
    ))
}

/// `getBlockHeight`
pub(super) fn get_block_height(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(0, 1)?;
    let config: RpcContextConfig = params.config(0)?;
    Ok(json!(
        bank_of(chain, config.commitment, config.min_context_slot)?.block_height()
    ))
}

/// `getTransactionCount`
pub(super) fn get_transaction_count(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(0, 1)?;
    let config: RpcContextConfig = params.config(0)?;
    Ok(json!(
        bank_of(chain, config.commitment, config.min_context_slot)?.transaction_count()
    ))
}

/// `getLatestBlockhash`
pub(super) fn get_latest_blockhash(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(0, 1)?;
    let config: RpcContextConfig = params.config(0)?;
    let bank = bank_of(chain, config.commitment, config.min_context_slot)?;
    let latest = bank.latest_blockhash();
    let value = RpcBlockhash {
        blockhash: latest.hash.to_string(),
        last_valid_block_height: latest.last_valid_block_height,
    };
    with_context(chain, bank.slot().get(), value)
}

/// `isBlockhashValid`
pub(super) fn is_blockhash_valid(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(1, 2)?;
    let blockhash = parse_hash(&params.take::<String>(0)?)?;
    let config: RpcContextConfig = params.config(1)?;
    let bank = bank_of(chain, config.commitment, config.min_context_slot)?;
    with_context(
        chain,
        bank.slot().get(),
        bank.last_valid_block_height(&blockhash).is_some(),
    )
}

/// `getFeeForMessage`
pub(super) fn get_fee_for_message(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(1, 2)?;
    let message = decode_message(chain.node(), &params.take::<String>(0)?)?;
    let config: RpcContextConfig = params.config(1)?;
    let bank = bank_of(chain, config.commitment, config.min_context_slot)?;
    with_context(chain, bank.slot().get(), bank.fee_for_message(&message)?)
}

/// `getMinimumBalanceForRentExemption`
pub(super) fn get_minimum_balance(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(1, 2)?;
    let data_len: usize = params.take(0)?;
    let config = params.take::<Option<CommitmentConfig>>(1)?;
    if data_len > ACCOUNT_BYTES_MAX {
        return Err(RpcError::invalid_params(format!(
            "Invalid data length {data_len}; max {ACCOUNT_BYTES_MAX}"
        )));
    }
    Ok(json!(chain.bank(Commitment::of(config)).minimum_balance(data_len)))
}

/// `getStakeMinimumDelegation`
pub(super) fn get_stake_minimum_delegation(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(0, 1)?;
    let config: RpcContextConfig = params.config(0)?;
    let bank = bank_of(chain, config.commitment, config.min_context_slot)?;
    with_context(chain, bank.slot().get(), bank.stake_minimum_delegation())
}

/// `getBlockCommitment`
pub(super) fn get_block_commitment(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(1, 1)?;
    let slot = Slot::new(params.take(0)?);
    let history = chain.history();
    let reached = history.commitment(slot)?;

    // Votes on one fork say nothing about a block of another.
    let is_off_fork = reached == Some(Commitment::Confirmed)
        && history
            .slots(slot.get()..=slot.get(), Commitment::Processed, 1)?
            .is_empty();
    let voters = chain
        .bank(if is_off_fork {
            Commitment::Confirmed
        } else {
            Commitment::Processed
        })
        .vote_accounts();
    let total_stake = voters.iter().map(|vote| vote.stake).fold(0, u64::saturating_add);
    let commitment = reached.map(|_| stake_by_depth(&voters, chain.timeline().ledger_slot_from(slot)));
    to_json(RpcBlockCommitment {
        commitment,
        total_stake,
    })
}

/// The stake behind a slot: first that of the nodes for which it is the newest vote, then by each further vote on it, and
/// last that of the nodes that rooted it.
fn stake_by_depth(voters: &[VoteAccountFacts], slot: Slot) -> Vec<u64> {
    let mut stakes = vec![0_u64; VOTES_MAX + 1];
    for voter in voters {
        // A vote counts for its ancestors, too.
        let vote = voter
            .votes
            .iter()
            .find(|(voted, _)| *voted >= slot)
            .map(|(_, count)| *count as usize);
        let depth = if voter.root >= Some(slot) {
            Some(VOTES_MAX + 1)
        } else {
            vote
        };
        if let Some(stake) = depth.and_then(|depth| stakes.get_mut(depth.checked_sub(1)?)) {
            *stake = stake.saturating_add(voter.stake);
        }
    }
    stakes
}
