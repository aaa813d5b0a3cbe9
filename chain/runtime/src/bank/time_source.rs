//! Sets the clock at the start of a block (protocol/banks.md#clock).

use super::{clock_offset::ClockOffset, state::BankState};
use crate::{
    clock::{self, EpochStart, Sample},
    genesis::ClockDrift,
};
use solana_clock::Clock;

/// Where a chain takes its time from.
#[derive(Clone, Copy)]
pub(super) enum TimeSource {
    /// The stake-weighted median of the voters' timestamps.
    Votes(ClockDrift),
    /// The time stands still until the block's footer sets it.
    Footer,
}

impl TimeSource {
    /// Sets the clock from the votes that have landed so far. `parent_epoch` is `None` for bank 0.
    pub(super) fn begin(self, state: &mut BankState, offset: &ClockOffset, parent_epoch: Option<u64>) {
        let (slot, epoch) = (state.position.slot, state.position.epoch);
        let leader_schedule_epoch = state.parameters.epoch_schedule.get_leader_schedule_epoch(slot);
        let (unix_timestamp, epoch_start_timestamp) = match parent_epoch {
            None => (state.parameters.creation_time, state.parameters.creation_time),
            Some(parent_epoch) => {
                let before = offset.ledger_clock(state);
                let estimate = self.estimate(state, parent_epoch, &before);
                let now = estimate.unwrap_or(before.unix_timestamp).max(before.unix_timestamp);
                (
                    now,
                    if parent_epoch == epoch {
                        before.epoch_start_timestamp
                    } else {
                        now
                    },
                )
            }
        };
        offset.set_clock(
            state,
            Clock {
                slot,
                epoch_start_timestamp,
                epoch,
                leader_schedule_epoch,
                unix_timestamp,
            },
        );
    }

    fn estimate(self, state: &BankState, parent_epoch: u64, before: &Clock) -> Option<i64> {
        let schedule = &state.parameters.epoch_schedule;
        let slot = state.position.slot;
        let stakes = state.epoch_stakes.get(&state.position.epoch)?;
        let samples = state.stakes.votes.iter().filter_map(|(key, vote)| {
            let last = &vote.last_timestamp;
            let recent = slot.checked_sub(last.slot)? <= schedule.slots_per_epoch;
            let stake = stakes.of_vote_account(key);
            recent.then_some(Sample {
                slot: last.slot,
                timestamp: last.timestamp,
                stake,
            })
        });
        let start = EpochStart {
            slot: schedule.get_first_slot_in_epoch(parent_epoch),
            timestamp: before.epoch_start_timestamp,
            times: &state.slot_times,
        };
        match self {
            Self::Votes(ClockDrift::Bounded) => clock::estimate(slot, samples, start),
            Self::Votes(ClockDrift::CatchingUp) => clock::estimate_catching_up(slot, samples, start),
            Self::Votes(ClockDrift::Unbounded) => clock::median(samples),
            Self::Footer => None,
        }
    }
}
