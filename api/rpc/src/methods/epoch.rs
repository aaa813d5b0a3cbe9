//! Methods about epochs: where the chain is in one, who leads, and who led.

use super::with_context;
use crate::{
    chain::{BankView, Chain},
    commitment::Commitment,
    error::RpcError,
    params::{Params, bank_of, parse_address},
    text::Writer,
};
use serde_json::{Value, json};
use solana_account::ReadableAccount as _;
use solana_rpc_client_types::config::{RpcBlockProductionConfig, RpcContextConfig};
use solana_sdk_ids::sysvar;
use solana_slot_history::{Check, SlotHistory};
use std::{collections::BTreeMap, ops::RangeInclusive};
use sundog_types::{Epoch, Pubkey, Slot, compact::CompactCollect, schedule::LeaderSchedule};

/// The most slots in one request for leaders.
const SLOT_LEADERS_MAX: usize = 5_000;
/// The most slots in one request for block production: more than an epoch of the public clusters.
const PRODUCTION_SLOTS_MAX: u64 = 500_000;

/// `getEpochInfo`
pub(super) fn get_epoch_info(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(0, 1)?;
    let config: RpcContextConfig = params.config(0)?;
    let bank = bank_of(chain, config.commitment, config.min_context_slot)?;
    let slot = bank.clock_slot().get();
    let leaders = chain.leaders();
    let schedule = leaders.epoch_schedule();
    let (epoch, slot_index) = schedule.get_epoch_and_slot_index(slot);
    Ok(json!({
        "epoch": epoch,
        "slotIndex": slot_index,
        "slotsInEpoch": schedule.get_slots_in_epoch(epoch),
        "absoluteSlot": slot,
        "blockHeight": bank.block_height(),
        "transactionCount": bank.transaction_count(),
    }))
}

/// `getEpochSchedule`
pub(super) fn get_epoch_schedule(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(0, 0)?;
    let leaders = chain.leaders();
    let schedule = leaders.epoch_schedule();
    Ok(json!({
        "slotsPerEpoch": schedule.slots_per_epoch,
        "leaderScheduleSlotOffset": schedule.leader_schedule_slot_offset,
        "warmup": schedule.warmup,
        "firstNormalEpoch": schedule.first_normal_epoch,
        "firstNormalSlot": schedule.first_normal_slot,
    }))
}

/// `getSlotLeader`
pub(super) fn get_slot_leader(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(0, 1)?;
    let config: RpcContextConfig = params.config(0)?;
    let slot = bank_of(chain, config.commitment, config.min_context_slot)?.ledger_slot();
    let leader = chain.leaders().leader(slot);
    let leader =
        leader.ok_or_else(|| RpcError::internal(format!("Internal error: no leader known for slot {slot}")))?;
    Ok(json!(leader.to_string()))
}

/// `getSlotLeaders`
pub(super) fn get_slot_leaders(chain: &dyn Chain, mut params: Params, text: &mut Writer) -> Result<(), RpcError> {
    params.arity(2, 2)?;
    let (start, limit) = (params.take::<u64>(0)?, params.take::<u64>(1)?);
    if limit > SLOT_LEADERS_MAX as u64 {
        return Err(RpcError::invalid_params(format!(
            "Invalid limit; max {SLOT_LEADERS_MAX}"
        )));
    }
    let leaders = chain.leaders();
    let timeline = chain.timeline();
    let slots = (start..start.saturating_add(limit)).map(Slot::new);
    // A leader has several slots in a row, and many such turns.
    let mut names = BTreeMap::new();
    text.list(slots, |text, slot| {
        let leader = leaders.leader(timeline.ledger_slot_from(slot)).ok_or_else(|| {
            let epoch = leaders.epoch(slot);
            RpcError::invalid_params(format!(
                "Invalid slot range: leader schedule for epoch {epoch} is unavailable"
            ))
        })?;
        text.raw(names.entry(leader).or_insert_with(|| format!("\"{leader}\"")))
    })
}

/// Encodes each key once, instead of once for each slot.
pub(super) fn by_name<T>(by_key: BTreeMap<Pubkey, T>) -> BTreeMap<String, T> {
    by_key
        .into_iter()
        .map(|(key, value)| (key.to_string(), value))
        .collect_map()
}

/// `getBlockProduction`
pub(super) fn get_block_production(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(0, 1)?;
    let config: RpcBlockProductionConfig = params.config(0)?;
    let only = config.identity.as_deref().map(parse_address).transpose()?;
    let commitment = Commitment::of(config.commitment);
    let bank = chain.bank(commitment);
    let tip = bank.slot().get();
    let leaders = chain.leaders();
    let schedule = leaders.epoch_schedule();
    let (first, last) = match config.range {
        Some(range) => (range.first_slot, range.last_slot.unwrap_or(tip)),
        None => (schedule.get_first_slot_in_epoch(schedule.get_epoch(tip)), tip),
    };
    if last > tip {
        return Err(RpcError::invalid_params(format!(
            "lastSlot, {last}, is too large; max {tip}"
        )));
    }
    if first > last {
        return Err(RpcError::invalid_params(format!(
            "lastSlot, {last}, cannot be less than firstSlot, {first}"
        )));
    }
    if last - first >= PRODUCTION_SLOTS_MAX {
        return Err(RpcError::invalid_params(format!(
            "Slot range too large; max {PRODUCTION_SLOTS_MAX}"
        )));
    }
    let mut by_identity = BTreeMap::<Pubkey, (u64, u64)>::new();
    let made = produced(chain, &*bank, first..=last, commitment)?;
    let mut epoch: Option<(Epoch, &LeaderSchedule)> = None;
    let timeline = chain.timeline();
    for slot in first..=last {
        let (number, index) = schedule.get_epoch_and_slot_index(timeline.ledger_slot_from(Slot::new(slot)).get());
        if epoch.is_none_or(|(known, _)| known.get() != number) {
            epoch = leaders
                .schedule(Epoch::new(number))
                .map(|s| (Epoch::new(number), s.as_ref()));
        }
        let leader = epoch.and_then(|(_, schedule)| schedule.get(index));
        if let Some(leader) = leader.filter(|leader| only.is_none_or(|only| only == *leader)) {
            let counts = by_identity.entry(leader).or_default();
            counts.0 += 1;
            counts.1 += u64::from(made.binary_search(&Slot::new(slot)).is_ok());
        }
    }
    let value = json!({ "byIdentity": by_name(by_identity), "range": { "firstSlot": first, "lastSlot": last } });
    with_context(chain, tip, value)
}

/// The slots in a range that have a block, ascending. The SlotHistory sysvar also knows those that the ledger has purged.
fn produced(
    chain: &dyn Chain,
    bank: &dyn BankView,
    range: RangeInclusive<u64>,
    commitment: Commitment,
) -> Result<Vec<Slot>, RpcError> {
    let account = bank.account(&sysvar::slot_history::ID)?;
    let Some(history) = account.and_then(|account| bincode::deserialize::<SlotHistory>(account.data()).ok()) else {
        return chain.history().slots(range, commitment, PRODUCTION_SLOTS_MAX as usize);
    };

    let timeline = chain.timeline();
    let mut slots = Vec::new();
    for number in range.map(Slot::new) {
        let slot = timeline.ledger_slot_from(number);
        let was_jumped_over = number >= timeline.first_slot() && timeline.number(slot) != number;
        match history.check(slot.get()) {
            Check::TooOld => {
                let oldest = timeline.number(Slot::new(history.oldest()));
                return Err(RpcError::invalid_params(format!(
                    "firstSlot, {number}, is too small; min {oldest}"
                )));
            }
            Check::Found if !was_jumped_over => slots.push(number),
            _ => {}
        }
    }
    Ok(slots)
}
