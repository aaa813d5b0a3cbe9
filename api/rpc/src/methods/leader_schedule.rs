//! `getLeaderSchedule`: the slots of an epoch, by leader.

use super::epoch::by_name;
use crate::{
    budget::{Budget, Purse},
    chain::Chain,
    commitment::Commitment,
    error::{IDENTITY_NOT_SCHEDULED, RpcError},
    params::{Params, parse_address},
    text::{Text, Writer},
};
use solana_rpc_client_types::config::RpcLeaderScheduleConfig;
use std::{
    collections::{BTreeMap, VecDeque},
    fmt::NumBuffer,
    ops::Range,
    sync::{Arc, Mutex},
};
use sundog_types::{
    Epoch, Pubkey, Slot, lock,
    schedule::{EpochSchedule, LEADER_WINDOW_SLOTS, LeaderSchedule},
};

/// Clients ask for the current epoch and the next. The older of the two texts is evicted.
const WRITTEN_MAX: usize = 2;
/// The longest epoch whose text is kept: mainnet's, which takes 3 MB.
const WRITTEN_SLOTS_MAX: u64 = 432_000;

/// The responses for whole schedules, oldest first.
#[derive(Debug, Default)]
pub(super) struct WrittenSchedules(Mutex<VecDeque<(Arc<LeaderSchedule>, Text)>>);

impl WrittenSchedules {
    /// The text of a schedule, which `write` makes unless it is kept.
    fn get(
        &self,
        schedule: &Arc<LeaderSchedule>,
        write: impl FnOnce(&mut Writer) -> Result<(), RpcError>,
    ) -> Result<Text, RpcError> {
        // The lock is held throughout, so that callers who arrive together share one text.
        let mut written = lock(&self.0);
        if let Some((_, text)) = written.iter().find(|(known, _)| Arc::ptr_eq(known, schedule)) {
            return Ok(text.clone());
        }

        // The text outlives this call, so it must not count against the caller's budget.
        let wanted = Arc::new(());
        let mut writer = Writer::new(&Purse::new(&Budget::new(u32::MAX as usize)), Arc::downgrade(&wanted));
        write(&mut writer)?;
        let text = writer.finish();

        if written.len() == WRITTEN_MAX {
            written.pop_front();
        }
        written.push_back((Arc::clone(schedule), text.clone()));
        Ok(text)
    }
}

/// The leaders of one of the ledger's epochs.
struct KeyedSchedule {
    identities: Arc<LeaderSchedule>,
    /// The keys by which the response names them.
    keys: Arc<LeaderSchedule>,
}

/// Consecutive slots that clients see, and that lie in one leader window of the ledger.
#[derive(Debug, PartialEq, Eq)]
struct Window {
    /// Their indexes in the epoch that the client asked for.
    indexes: Range<u64>,
    /// After time travel, an epoch's slots lie in more than one of the ledger's epochs.
    ledger_epoch: u64,
    /// The index of the first slot in that epoch.
    ledger_index: u64,
}

pub(super) fn get_leader_schedule(
    chain: &dyn Chain,
    written: &WrittenSchedules,
    mut params: Params,
    text: &mut Writer,
) -> Result<(), RpcError> {
    params.arity(0, 2)?;
    let (slot, config): (Option<u64>, RpcLeaderScheduleConfig) = if params.is_object(0) {
        (None, params.config(0)?)
    } else {
        (params.take(0)?, params.config(1)?)
    };
    let only = config.identity.as_deref().map(parse_address).transpose()?;
    let by_vote_account = config.key_by_vote_account == Some(true);
    let slot = slot.map_or_else(|| chain.bank(Commitment::of(config.commitment)).slot(), Slot::new);

    let leaders = chain.leaders();
    let epoch = leaders.epoch(slot);
    let write = |text: &mut Writer| write_epoch(chain, epoch, only, by_vote_account, text);

    let epochs = leaders.epoch_schedule();
    let timeline = chain.timeline();
    let is_in_ledger = |number: u64| timeline.ledger_slot_from(Slot::new(number)).get() == number;
    let is_plain = only.is_none()
        && !by_vote_account
        && epochs.get_slots_in_epoch(epoch.get()) <= WRITTEN_SLOTS_MAX
        // Time travel only ever moves later slots.
        && is_in_ledger(epochs.get_last_slot_in_epoch(epoch.get()));
    match leaders.schedule(epoch) {
        Some(schedule) if is_plain => text.share(&written.get(schedule, write)?),
        _ => write(text),
    }
}

/// Writes the slots of an epoch as clients number them, for all leaders or `only` for one identity.
fn write_epoch(
    chain: &dyn Chain,
    epoch: Epoch,
    only: Option<Pubkey>,
    by_vote_account: bool,
    text: &mut Writer,
) -> Result<(), RpcError> {
    let leaders = chain.leaders();
    let timeline = chain.timeline();
    let to_ledger = |number: u64| timeline.ledger_slot_from(Slot::new(number)).get();

    let mut schedules = BTreeMap::new();
    let mut by_key = BTreeMap::<Pubkey, Vec<Range<u64>>>::new();
    for window in windows(leaders.epoch_schedule(), epoch.get(), to_ledger) {
        let known = schedules
            .entry(window.ledger_epoch)
            .or_insert_with(|| keyed_schedule(chain, Epoch::new(window.ledger_epoch), by_vote_account));
        if let Some(schedule) = known
            && (only.is_none() || only == schedule.identities.get(window.ledger_index))
            && let Some(key) = schedule.keys.get(window.ledger_index)
        {
            by_key.entry(key).or_default().push(window.indexes);
        }
    }

    if schedules.values().all(Option::is_none) {
        return text.raw("null");
    }
    if let Some(identity) = only.filter(|_| by_key.is_empty() && !chain.node().follows_3_1()) {
        let message = format!("Node {identity} was not in the leader schedule for specified epoch");
        return Err(RpcError::new(IDENTITY_NOT_SCHEDULED, message));
    }
    write_schedule(by_name(by_key), text)
}

/// Divides an epoch into windows. `to_ledger` converts the slot numbers that clients see.
fn windows(epochs: &EpochSchedule, epoch: u64, to_ledger: impl Fn(u64) -> u64) -> impl Iterator<Item = Window> {
    let first = epochs.get_first_slot_in_epoch(epoch);
    let slots = epochs.get_slots_in_epoch(epoch);
    let mut next = 0;

    std::iter::from_fn(move || {
        let start = next;
        if start == slots {
            return None;
        }
        let ledger_slot = to_ledger(first.saturating_add(start));
        let (ledger_epoch, ledger_index) = epochs.get_epoch_and_slot_index(ledger_slot);

        let left_in_window = LEADER_WINDOW_SLOTS - ledger_index % LEADER_WINDOW_SLOTS;
        let left_in_ledger_epoch = epochs.get_slots_in_epoch(ledger_epoch) - ledger_index;
        let length = left_in_window.min(left_in_ledger_epoch).min(slots - start);

        // The numbers that time travel skipped all stand for one ledger slot, so they go one by one.
        let last_ledger_slot = to_ledger(first.saturating_add(start + length - 1));
        let is_unbroken = last_ledger_slot.checked_sub(ledger_slot) == Some(length - 1);
        next += if is_unbroken { length } else { 1 };

        Some(Window {
            indexes: start..next,
            ledger_epoch,
            ledger_index,
        })
    })
}

fn keyed_schedule(chain: &dyn Chain, epoch: Epoch, by_vote_account: bool) -> Option<KeyedSchedule> {
    let identities = Arc::clone(chain.leaders().schedule(epoch)?);
    let keys = if by_vote_account {
        let stakes = Commitment::ALL
            .into_iter()
            .find_map(|level| chain.bank(level).epoch_stakes(epoch))?;
        Arc::new(LeaderSchedule::of_vote_accounts(epoch, identities.len(), &stakes))
    } else {
        Arc::clone(&identities)
    };
    Some(KeyedSchedule { identities, keys })
}

fn write_schedule(by_name: BTreeMap<String, Vec<Range<u64>>>, text: &mut Writer) -> Result<(), RpcError> {
    let mut digits = NumBuffer::new();
    text.raw("{")?;
    for (place, (name, windows)) in by_name.into_iter().enumerate() {
        if place > 0 {
            text.raw(",")?;
        }
        text.json(&name)?;
        text.raw(":")?;
        text.list(windows.into_iter().flatten(), |text, index| {
            text.raw(index.format_into(&mut digits))
        })?;
    }
    text.raw("}")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The ledger's epoch and leader window for each slot of epoch 1.
    fn expanded(epochs: &EpochSchedule, to_ledger: impl Fn(u64) -> u64) -> Vec<(u64, u64)> {
        let mut slots = Vec::new();
        for window in windows(epochs, 1, to_ledger) {
            assert_eq!(window.indexes.start, slots.len() as u64);
            let place = (window.ledger_epoch, window.ledger_index / LEADER_WINDOW_SLOTS);
            slots.extend(window.indexes.map(|_| place));
        }
        slots
    }

    #[test]
    fn a_schedule_is_written_once_while_it_is_among_the_last_two() {
        let schedules = [0, 1, 2].map(|epoch| Arc::new(LeaderSchedule::new(Epoch::new(epoch), 0, &Default::default())));
        let written = WrittenSchedules::default();
        let mut texts = Vec::new();
        for (call, schedule) in [0, 1, 0, 2, 1, 0].into_iter().enumerate() {
            texts.extend(
                written
                    .get(&schedules[schedule], |text| text.json(&call))
                    .unwrap()
                    .to_vec(),
            );
        }
        assert_eq!(texts, b"010315");
    }

    #[test]
    fn an_epoch_without_time_travel_has_whole_windows() {
        let epochs = EpochSchedule::custom(64, 64, false);
        assert_eq!(windows(&epochs, 1, |number| number).count(), 16);
    }

    #[test]
    fn every_slot_gets_its_own_leader_wherever_time_travel_begins_and_ends() {
        for length in [32, 34] {
            let epochs = EpochSchedule::custom(length, length, false);
            for (from, skipped) in (0..70).flat_map(|from| (0..40).map(move |skipped| (from, skipped))) {
                let to_ledger = |number: u64| number.min(from).max(number.saturating_sub(skipped));
                let one_by_one = (length..2 * length).map(|number| {
                    let (epoch, index) = epochs.get_epoch_and_slot_index(to_ledger(number));
                    (epoch, index / LEADER_WINDOW_SLOTS)
                });
                assert_eq!(
                    expanded(&epochs, to_ledger),
                    Vec::from_iter(one_by_one),
                    "{skipped} slots from {from}"
                );
            }
        }
    }
}
