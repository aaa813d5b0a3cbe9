//! Methods about inflation and what it pays.

use super::to_json;
use crate::{
    chain::{BankView, Chain},
    commitment::Commitment,
    error::{EPOCH_REWARDS_PERIOD_ACTIVE, RpcError},
    params::{Params, at_least_confirmed, bank_of, parse_addresses},
    rewards::CommissionUnit,
    text::Writer,
};
use serde_json::{Value, json};
use solana_account::ReadableAccount as _;
use solana_rpc_client_types::{
    config::{CommitmentConfig, RpcEpochConfig},
    response::{RpcInflationGovernor, RpcInflationRate, RpcInflationReward},
};
use solana_sdk_ids::sysvar::epoch_rewards;
use std::collections::BTreeMap;
use sundog_types::{Pubkey, Slot, executed::RewardKind};

/// The most addresses in one request for rewards.
const REWARD_ADDRESSES_MAX: usize = 1_024;

/// `getInflationGovernor`
pub(super) fn get_inflation_governor(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(0, 1)?;
    let config = params.take::<Option<CommitmentConfig>>(0)?;
    let inflation = chain.bank(Commitment::of(config)).inflation();
    to_json(RpcInflationGovernor {
        initial: inflation.initial,
        terminal: inflation.terminal,
        taper: inflation.taper,
        foundation: inflation.foundation,
        foundation_term: inflation.foundation_term,
    })
}

/// `getInflationRate`
pub(super) fn get_inflation_rate(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(0, 0)?;
    let bank = chain.bank(Commitment::default());
    let now = bank.inflation().now;
    let epoch = chain.leaders().epoch(bank.slot()).get();
    to_json(RpcInflationRate {
        total: now.total,
        validator: now.validator,
        foundation: now.foundation,
        epoch,
    })
}

/// `getInflationReward`: what an epoch earned these accounts. The first blocks of the next epoch paid it.
pub(super) fn get_inflation_reward(chain: &dyn Chain, mut params: Params, text: &mut Writer) -> Result<(), RpcError> {
    params.arity(1, 2)?;
    let texts: Vec<String> = params.take(0)?;
    let addresses = parse_addresses(&texts, REWARD_ADDRESSES_MAX)?;
    let config: RpcEpochConfig = params.config(1)?;
    let bank = bank_of(chain, config.commitment, config.min_context_slot)?;
    let commitment = at_least_confirmed(config.commitment)?;
    let previous = chain.leaders().epoch(bank.slot()).get().saturating_sub(1);
    let epoch = config.epoch.unwrap_or(previous);
    let paid = paid_for(chain, epoch, commitment)?;
    if epoch == previous
        && addresses.iter().any(|address| !paid.contains_key(address))
        && let Some(sysvar) = bank.account(&epoch_rewards::ID)?
        && let Some(error) = still_paying(&*bank, sysvar.data())
    {
        return Err(error);
    }

    text.list(addresses, |text, address| {
        text.json(&paid.get(&address).map(|reward| ShownReward {
            reward,
            block_reward_amount: None,
        }))
    })
}

/// A reward with the field that Agave 4.5 adds. It is `null` until validators share their block revenue.
#[derive(serde::Serialize)]
#[serde(rename_all = "camelCase")]
struct ShownReward<'a> {
    #[serde(flatten)]
    reward: &'a RpcInflationReward,
    block_reward_amount: Option<u64>,
}

/// The error for a bank that has not paid all stake rewards yet, where `null` would wrongly mean "earned nothing".
fn still_paying(bank: &dyn BankView, sysvar: &[u8]) -> Option<RpcError> {
    // The sysvar starts with these two numbers and ends with its `active` flag.
    let (first_height, partitions): (u64, u64) = bincode::deserialize(sysvar).ok()?;
    sysvar.last().filter(|active| **active == 1)?;
    let slot = bank.slot();
    let data = json!({
        "currentBlockHeight": bank.block_height(),
        "rewardsCompleteBlockHeight": first_height.saturating_add(partitions),
        "slot": slot,
    });
    let message = format!("Epoch rewards period still active at slot {slot}");
    Some(RpcError::new(EPOCH_REWARDS_PERIOD_ACTIVE, message).with_data(data))
}

/// What the first blocks of the epoch after this one paid.
///
/// # Errors
/// If there is none yet, or they were purged.
fn paid_for(
    chain: &dyn Chain,
    epoch: u64,
    commitment: Commitment,
) -> Result<BTreeMap<Pubkey, RpcInflationReward>, RpcError> {
    let leaders = chain.leaders();
    let schedule = leaders.epoch_schedule();
    let next = epoch.saturating_add(1);
    let (first, last) = (
        schedule.get_first_slot_in_epoch(next),
        schedule.get_last_slot_in_epoch(next),
    );
    let history = chain.history();
    history.require(Slot::new(first))?;
    // Stake accounts are paid in a tenth of an epoch's blocks at most, after the vote accounts.
    let blocks = usize::try_from(schedule.get_slots_in_epoch(next) / 10)
        .unwrap_or(usize::MAX)
        .saturating_add(2);
    let slots = history.slots(first..=last, commitment, blocks)?;
    if slots.is_empty() {
        return Err(RpcError::block_not_available(first));
    }
    let mut paid = BTreeMap::new();
    for (place, slot) in slots.into_iter().enumerate() {
        let block = history.block(slot, chain.served(commitment))?;
        let rewards = block.meta.rewards.iter();
        let unit = CommissionUnit::of_block(slot, &block.meta.rewards, || chain.bank(Commitment::Processed))?;
        let before = paid.len();
        for reward in rewards.filter(|reward| {
            matches!(
                reward.kind,
                RewardKind::Staking | RewardKind::Voting | RewardKind::DeactivatedStake
            )
        }) {
            paid.entry(reward.pubkey).or_insert_with(|| RpcInflationReward {
                epoch,
                effective_slot: slot.get(),
                amount: reward.lamports.unsigned_abs(),
                post_balance: reward.post_balance,
                commission: unit.percent(reward),
                commission_bps: unit.basis_points(reward),
            });
        }
        if place > 0 && paid.len() == before {
            break;
        }
    }
    Ok(paid)
}
