//! The cheatcodes that move, set and pause the clock.
//!
//! A jump of any length takes one block, so the block height rises by one. Stake that is delegated after a jump joins
//! consensus only when the ledger reaches that epoch.

use super::cheater;
use crate::{
    Chain, Commitment, RpcError,
    cheater::Landing,
    methods::{clock, send::landing},
    params::Params,
};
use serde::Deserialize;
use serde_json::{Value, json};
use solana_clock::Clock;
use sundog_cheats::{Cheat, Destination};

/// How far from the present Surfpool travels if it is given no destination.
const DEFAULT_TRIP_SECONDS: i64 = 3_600;

#[derive(Deserialize)]
enum Travel {
    /// In milliseconds.
    #[serde(rename = "absoluteTimestamp")]
    Timestamp(u64),
    #[serde(rename = "absoluteSlot")]
    Slot(u64),
    #[serde(rename = "absoluteEpoch")]
    Epoch(u64),
}

fn milliseconds(timestamp: i64) -> u64 {
    u64::try_from(timestamp).unwrap_or(0).saturating_mul(1_000)
}

/// `surfnet_timeTravel`
pub(in crate::methods) fn time_travel(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    let cheater = cheater(chain)?;
    params.arity(0, 1)?;
    // A caller computes its destination from what it has read, and the processed bank may be a block further.
    let now = clock(&*chain.bank(Commitment::Confirmed))?.unwrap_or_default();
    let present = cheater.landing().map_or(now.unix_timestamp, Landing::wall_clock);
    let default = Travel::Timestamp(milliseconds(present + DEFAULT_TRIP_SECONDS));
    let (what, target, current, destination) = match params.take::<Option<Travel>>(0)?.unwrap_or(default) {
        Travel::Timestamp(ms) => (
            "timestamp",
            ms,
            milliseconds(now.unix_timestamp),
            Destination::Timestamp((ms / 1_000).cast_signed()),
        ),
        Travel::Slot(slot) => ("slot", slot, now.slot, Destination::Slot(slot)),
        Travel::Epoch(epoch) => ("epoch", epoch, now.epoch, Destination::Epoch(epoch)),
    };
    if target < current {
        let why = format!("Cannot travel to past {what}: target={target}, current={current}");
        return Err(RpcError::internal("Internal error").with_data(json!(why)));
    }
    change_clock(chain, with_hold(chain, Cheat::TimeTravel(destination)))
}

/// Makes the time stand still for at least a second after a cheat has set it, on a chain for Surfpool's tests. They
/// travel to the second before a deadline, and expect their next transactions to see exactly that second.
pub(super) fn with_hold(chain: &dyn Chain, cheat: Cheat) -> Vec<Cheat> {
    let mut cheats = vec![cheat];
    if let Some(landing) = landing(chain) {
        cheats.push(Cheat::HoldTime {
            until: landing.wall_clock() + 1,
        });
    }
    cheats
}

/// `surfnet_pauseClock`
pub(in crate::methods) fn pause_clock(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(0, 0)?;
    change_clock(chain, vec![Cheat::PauseClock])
}

/// `surfnet_resumeClock`
pub(in crate::methods) fn resume_clock(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(0, 0)?;
    change_clock(chain, vec![Cheat::ResumeClock])
}

/// The cheat for a write to the Clock sysvar. A later epoch moves the slot to that epoch's first.
pub(super) fn set_clock(chain: &dyn Chain, data: &[u8]) -> Result<Cheat, RpcError> {
    let clock = bincode::deserialize::<Clock>(data)
        .ok()
        .filter(|clock| clock.unix_timestamp >= 0);
    let Some(clock) = clock.filter(|_| data.len() == size_of::<Clock>()) else {
        return Err(RpcError::invalid_params(
            "The Clock sysvar needs 40 bytes of data, with a time after 1970",
        ));
    };
    let first_slot = chain.leaders().epoch_schedule().get_first_slot_in_epoch(clock.epoch);
    Ok(Cheat::SetClock {
        slot: clock.slot.max(first_slot),
        timestamp: clock.unix_timestamp,
    })
}

/// Responds like `getEpochInfo`, with the slot that the Clock sysvar had when the cheat took effect.
fn change_clock(chain: &dyn Chain, cheats: Vec<Cheat>) -> Result<Value, RpcError> {
    let slot = cheater(chain)?.apply(cheats)?;
    let bank = chain.bank(Commitment::Finalized);
    let leaders = chain.leaders();
    let (epoch, index) = leaders.epoch_schedule().get_epoch_and_slot_index(slot.get());
    Ok(json!({
        "absoluteSlot": slot.get(),
        "blockHeight": bank.block_height(),
        "epoch": epoch,
        "slotIndex": index,
        "slotsInEpoch": leaders.epoch_schedule().get_slots_in_epoch(epoch),
        "transactionCount": bank.transaction_count(),
    }))
}
