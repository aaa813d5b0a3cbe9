//! Slot times, which feature gates can shorten, and the block limits that shrink with them
//! (protocol/banks.md#slot-time).

use super::{Active, gates};
use solana_epoch_schedule::EpochSchedule;
use std::time::Duration;
use sundog_cheats::gate_schedule::GateSchedule;
use sundog_types::Pubkey;

/// The slot time that the limits below are stated for, in milliseconds.
const FULL_MS: u64 = 400;
const BLOCK_UNITS: u64 = 60_000_000;
const RAISED_BLOCK_UNITS: u64 = 100_000_000;
/// The share of a block's units that may write one account, in percent.
const ACCOUNT_PERCENT: u64 = 40;
/// The units for one account before the gate `raise_account_cu_limit`.
const FIXED_ACCOUNT_UNITS: u64 = 12_000_000;
const ALLOCATED_BYTES: u64 = 100_000_000;
const DATA_SHREDS: u64 = 32_768;
const STAKE_REWARDS: u64 = 4_096;
const TICKET_LAMPORTS: u64 = 1_600_000_000;
const HASHES_PER_TICK: u64 = 62_500;
/// A tick needs one hash of its own, and one for an entry before it.
const HASHES_PER_TICK_MIN: u64 = 2;

/// Each gate with its slot time in milliseconds and its slots per year, shortest first. Rewards depend on the exact
/// floating-point values, so they are listed and not computed.
const REDUCTIONS: [(Pubkey, u64, f64); 4] = [
    (gates::reduce_slot_time_to_200ms::ID, 200, 157_784_629.968),
    (gates::reduce_slot_time_to_250ms::ID, 250, 126_227_703.974),
    (gates::reduce_slot_time_to_300ms::ID, 300, 105_189_753.312),
    (gates::reduce_slot_time_to_350ms::ID, 350, 90_162_645.696),
];

/// The gates that shorten slots, each with its slot time, shortest first.
pub fn slot_time_gates() -> impl Iterator<Item = (Pubkey, Duration)> {
    REDUCTIONS
        .into_iter()
        .map(|(gate, ms, _)| (gate, Duration::from_millis(ms)))
}

/// The gates that change the compute limits of a block.
pub fn limit_gates() -> impl Iterator<Item = Pubkey> {
    let raising = [gates::raise_account_cu_limit::ID, gates::raise_block_limits_to_100m::ID];
    raising.into_iter().chain(slot_time_gates().map(|(gate, _)| gate))
}

/// The compute units that may write one account on a chain with these [`limit_gates`], largest first. Which of them
/// applies depends on the slot time that is in effect.
pub fn possible_account_limits(has_gate: impl Fn(&Pubkey) -> bool) -> Vec<u64> {
    let active: Active = limit_gates().filter(&has_gate).map(|gate| (gate, 0)).collect();
    let reductions = REDUCTIONS.into_iter().rev().filter(|(gate, ..)| has_gate(gate));

    let mut limits = Vec::new();
    for limit_ms in std::iter::once(FULL_MS).chain(reductions.map(|(_, ms, _)| ms)) {
        let time = SlotTime {
            limit_ms,
            ..SlotTime::of_genesis(Duration::ZERO, None, 0.0)
        };
        limits.push(time.limits(&active).account);
    }
    limits.dedup();
    limits
}

/// How fast the chain runs at some slot.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct SlotTime {
    pub duration: Duration,
    /// Hashes between two ticks, or `None` if time passes by sleeping.
    pub hashes_per_tick: Option<u64>,
    pub(crate) slots_per_year: f64,
    /// The slot time that limits scale with. A short slot time in the genesis does not lower them; only a gate does.
    limit_ms: u64,
}

/// What fits into a block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SlotLimits {
    /// Compute units of all transactions.
    pub(crate) block: u64,
    /// Compute units of all transactions that write the same account, and of one alone.
    pub(crate) account: u64,
    /// Bytes of new accounts.
    pub(crate) allocated_bytes: u64,
    pub(crate) data_shreds: u64,
    /// Stake accounts that a block pays, unless paying all would take more than a tenth of the epoch.
    pub(crate) stake_rewards: u64,
    /// What a vote account pays to be admitted to an epoch. It is free without the gate of Alpenglow.
    pub(crate) ticket_lamports: u64,
}

impl SlotTime {
    /// The slot time of a genesis.
    pub(crate) const fn of_genesis(duration: Duration, hashes_per_tick: Option<u64>, slots_per_year: f64) -> Self {
        Self {
            duration,
            hashes_per_tick,
            slots_per_year,
            limit_ms: FULL_MS,
        }
    }

    /// The hashes between two ticks of a shorter slot, at the same hash rate.
    fn hashes_per_tick_in(&self, shorter: Duration) -> Option<u64> {
        let hashes = u128::from(self.hashes_per_tick?) * shorter.as_nanos() / self.duration.as_nanos();
        Some(
            u64::try_from(hashes)
                .expect("the slot is no longer than before")
                .max(HASHES_PER_TICK_MIN),
        )
    }

    /// The price of an epoch's admission ticket under Alpenglow, whatever the epoch's length.
    pub(crate) const fn ticket_lamports(&self) -> u64 {
        TICKET_LAMPORTS * self.limit_ms / FULL_MS
    }

    pub(crate) fn limits(&self, active: &Active) -> SlotLimits {
        let scaled = |full: u64| full * self.limit_ms / FULL_MS;
        let is_raised = active.contains_key(&gates::raise_block_limits_to_100m::ID);
        let block = scaled(if is_raised { RAISED_BLOCK_UNITS } else { BLOCK_UNITS });
        let is_share = active.contains_key(&gates::raise_account_cu_limit::ID);
        SlotLimits {
            block,
            account: if is_share {
                block * ACCOUNT_PERCENT / 100
            } else {
                FIXED_ACCOUNT_UNITS
            },
            allocated_bytes: scaled(ALLOCATED_BYTES),
            data_shreds: scaled(DATA_SHREDS),
            stake_rewards: scaled(STAKE_REWARDS),
            ticket_lamports: if active.contains_key(&sundog_types::alpenglow::GATE) {
                self.ticket_lamports()
            } else {
                0
            },
        }
    }
}

/// The slot times of a chain, each with the first slot that has it, in ascending order. There are at most five.
#[derive(Clone, Debug)]
pub(crate) struct SlotTimes(Vec<(u64, SlotTime)>);

impl SlotTimes {
    /// A chain whose slot time never changes.
    pub(crate) fn constant(time: SlotTime) -> Self {
        Self(vec![(0, time)])
    }

    /// A gate applies from the epoch after its activation, even if the genesis has it, and never lengthens slots.
    /// One that a cheat has requested applies when `requested` says.
    pub(crate) fn new(genesis: SlotTime, active: &Active, schedule: &EpochSchedule, requested: &GateSchedule) -> Self {
        let mut times = Self::constant(genesis);
        let mut shorter_from = u64::MAX;
        for (gate, ms, slots_per_year) in REDUCTIONS {
            let duration = Duration::from_millis(ms);
            let Some(slot) = active.get(&gate).filter(|_| duration <= genesis.duration) else {
                continue;
            };
            let (from, hashes_per_tick) = match requested.get(&gate) {
                // Mainnet keeps its hash rate through these gates. A localnet keeps its own, which a laptop can afford.
                Some(entry) => (entry.effective_at(), genesis.hashes_per_tick_in(duration)),
                None => (
                    schedule.get_first_slot_in_epoch(schedule.get_epoch(*slot).saturating_add(1)),
                    genesis.hashes_per_tick.map(|_| HASHES_PER_TICK * ms / FULL_MS),
                ),
            };
            if from < shorter_from {
                times.0.insert(
                    1,
                    (
                        from,
                        SlotTime {
                            duration,
                            hashes_per_tick,
                            slots_per_year,
                            limit_ms: ms,
                        },
                    ),
                );
                shorter_from = from;
            }
        }
        times
    }

    pub(crate) fn at(&self, slot: u64) -> SlotTime {
        self.0
            .iter()
            .rfind(|(from, _)| *from <= slot)
            .expect("the first applies from slot 0")
            .1
    }

    /// The limits to which a leader fills a block. A genesis can have a gate's slot time an epoch before the gate
    /// applies. Its limits are then only enforced later, as in Agave, but our leaders keep to them from the start.
    pub(crate) fn leader_limits(&self, slot: u64, active: &Active) -> SlotLimits {
        let present = self.at(slot).duration;
        let (_, last) = self
            .0
            .iter()
            .rfind(|(_, time)| time.duration == present)
            .expect("`at` found one");
        last.limits(active)
    }

    /// How many of the slots from `start` up to `end` have each slot time.
    fn spans(&self, start: u64, end: u64) -> impl Iterator<Item = (u64, SlotTime)> {
        let ends = self.0.iter().skip(1).map(|(from, _)| *from).chain([u64::MAX]);
        let spans = self.0.iter().zip(ends);
        spans.map(move |((from, time), to)| (to.min(end).saturating_sub(start.max(*from)), *time))
    }

    /// The time from the end of slot `from` to the end of slot `to`.
    pub(crate) fn elapsed(&self, from: u64, to: u64) -> Duration {
        let spans = self.spans(from.saturating_add(1), to.saturating_add(1));
        let nanoseconds: u128 = spans
            .map(|(slots, time)| u128::from(slots) * time.duration.as_nanos())
            .sum();
        Duration::from_nanos_u128(nanoseconds.min(Duration::MAX.as_nanos()))
    }

    /// The years that the slots from `start` up to `end` take.
    pub(crate) fn years(&self, start: u64, end: u64) -> f64 {
        self.spans(start, end)
            .fold(0.0, |years, (slots, time)| years + slots as f64 / time.slots_per_year)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A chain with epochs of 100 slots, and gates by slot time and activation slot.
    fn chain(genesis_ms: u64, gates: &[(u64, u64)]) -> SlotTimes {
        let id = |ms: u64| REDUCTIONS.iter().find(|reduction| reduction.1 == ms).expect("a gate").0;
        let active = gates.iter().map(|(ms, slot)| (id(*ms), *slot)).collect();
        let genesis = SlotTime::of_genesis(Duration::from_millis(genesis_ms), Some(7), 1_000.0);
        SlotTimes::new(
            genesis,
            &active,
            &EpochSchedule::custom(100, 100, false),
            &GateSchedule::default(),
        )
    }

    fn milliseconds(times: &SlotTimes) -> [u128; 5] {
        [99, 100, 299, 300, 1_000].map(|slot| times.at(slot).duration.as_millis())
    }

    #[test]
    fn leaders_keep_to_a_gates_limits_as_soon_as_slots_have_its_length() {
        let limits = |times: &SlotTimes| [1, 100].map(|slot| times.leader_limits(slot, &Active::new()).block);
        assert_eq!(limits(&chain(200, &[(350, 0), (200, 0)])), [30_000_000; 2]);
        assert_eq!(limits(&chain(400, &[(200, 0)])), [60_000_000, 30_000_000]);
        assert_eq!(limits(&chain(200, &[])), [60_000_000; 2]);

        // Replay must still accept the larger blocks of Agave's leaders, and of stored chains.
        assert_eq!(chain(200, &[(200, 0)]).at(1).limits(&Active::new()).block, 60_000_000);
    }

    #[test]
    fn a_gate_shortens_slots_from_the_next_epoch_and_never_lengthens_them() {
        assert_eq!(
            milliseconds(&chain(400, &[(350, 0), (200, 200)])),
            [400, 350, 350, 200, 200]
        );
        assert_eq!(
            milliseconds(&chain(400, &[(200, 0), (350, 200)])),
            [400, 200, 200, 200, 200]
        );
        assert_eq!(milliseconds(&chain(100, &[(200, 0)])), [100; 5]);
    }

    #[test]
    fn time_and_years_add_up_across_a_change() {
        let times = chain(400, &[(200, 0)]);
        assert_eq!(times.elapsed(97, 101), Duration::from_millis(2 * 400 + 2 * 200));
        assert_eq!([times.elapsed(5, 5), times.elapsed(6, 5)], [Duration::ZERO; 2]);
        assert_eq!(times.years(0, 300), 100.0 / 1_000.0 + 200.0 / 157_784_629.968);
    }

    #[test]
    fn every_gate_for_shorter_slots_adds_a_possible_account_limit() {
        assert_eq!(
            possible_account_limits(|_| true),
            [40, 35, 30, 25, 20].map(|millions| millions * 1_000_000)
        );
        let some = [gates::raise_account_cu_limit::ID, gates::reduce_slot_time_to_300ms::ID];
        assert_eq!(
            possible_account_limits(|gate| some.contains(gate)),
            [24_000_000, 18_000_000]
        );
        assert_eq!(possible_account_limits(|gate| *gate == some[1]), [12_000_000]);
    }

    #[test]
    fn limits_and_hashes_are_those_of_agaves_table() {
        let active = [gates::raise_block_limits_to_100m::ID, gates::raise_account_cu_limit::ID]
            .map(|id| (id, 0))
            .into();
        let row = |ms| {
            let time = chain(400, &[(ms, 0)]).at(100);
            let SlotLimits {
                block,
                account,
                allocated_bytes,
                data_shreds,
                stake_rewards,
                ..
            } = time.limits(&active);
            [
                time.hashes_per_tick.expect("it hashes"),
                block,
                account,
                allocated_bytes,
                data_shreds,
                stake_rewards,
            ]
        };
        assert_eq!(row(350), [54_687, 87_500_000, 35_000_000, 87_500_000, 28_672, 3_584]);
        assert_eq!(row(250), [39_062, 62_500_000, 25_000_000, 62_500_000, 20_480, 2_560]);
        assert_eq!(row(200), [31_250, 50_000_000, 20_000_000, 50_000_000, 16_384, 2_048]);
        assert_eq!(chain(50, &[]).at(0).limits(&active).block, 100_000_000);
    }
}
