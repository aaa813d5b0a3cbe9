//! Measures how fast a chain grows.

use crate::telemetry::{Cause, Pace, State};
use std::collections::VecDeque;

/// How often the pace is told, in milliseconds.
const EVERY_MS: u64 = 1_000;
/// Over how many of these times transactions are averaged.
const TRANSACTIONS_OVER: usize = 4;
/// The same for skipped slots, which come four at a time.
const SKIPPED_OVER: usize = 30;
/// Confirmations come unevenly, so a few seconds may hold this many slots more than their length allows.
const JITTER_SLOTS: u64 = 2;
/// Slots that wait to be confirmed. Further ones are not timed.
const WAITING_MAX: usize = 1_024;

/// What the confirmed chain holds.
#[derive(Clone, Copy, Debug, Default)]
pub struct Totals {
    pub blocks: u64,
    pub transactions: u64,
    /// The least time that a slot takes, or 0 if that is unknown or blocks may end early.
    pub slot_ms: u64,
}

#[derive(Clone, Copy)]
struct Sample {
    at: u64,
    confirmed: u64,
    totals: Totals,
}

/// Turns the states of a node into its pace.
#[derive(Default)]
pub struct Meter {
    /// Slots that are not confirmed yet, and when they began.
    waiting: VecDeque<(u64, u64)>,
    /// The latencies since the last sample: their sum, and how many.
    latencies: (u64, u64),
    samples: VecDeque<Sample>,
}

impl Meter {
    /// Takes a state. Returns the pace, once a second.
    pub fn note(&mut self, at: u64, state: &State, totals: Totals) -> Option<Pace> {
        // A node that starts replays blocks that were confirmed long ago.
        if state.holds.iter().any(|hold| hold.cause == Cause::Starting) {
            *self = Self::default();
        }

        while let Some((_, began)) = self.waiting.pop_front_if(|(slot, _)| *slot <= state.confirmed) {
            self.latencies = (self.latencies.0 + at.saturating_sub(began), self.latencies.1 + 1);
        }
        let newest = self.waiting.back().map_or(state.confirmed, |(slot, _)| *slot);
        if state.clock > newest && self.waiting.len() < WAITING_MAX {
            self.waiting.push_back((state.clock, at));
        }
        if self
            .samples
            .back()
            .is_some_and(|last| at / EVERY_MS == last.at / EVERY_MS)
        {
            return None;
        }
        self.samples.drain(..self.samples.len().saturating_sub(SKIPPED_OVER));
        self.samples.push_back(Sample {
            at,
            confirmed: state.confirmed,
            totals,
        });
        let (oldest, recent) = (
            self.samples[0],
            self.samples[self.samples.len().saturating_sub(TRANSACTIONS_OVER + 1)],
        );
        let transactions = totals.transactions.saturating_sub(recent.totals.transactions);

        // A node that catches up confirms many slots at once. Their transactions took as long as those slots did.
        let recent_slots = state.confirmed.saturating_sub(recent.confirmed);
        let chain_ms = recent_slots.saturating_sub(JITTER_SLOTS).saturating_mul(totals.slot_ms);
        let elapsed_ms = at.saturating_sub(recent.at).max(chain_ms);
        let hundredths = transactions.saturating_mul(100_000).checked_div(elapsed_ms)?;

        let slots = state.confirmed.saturating_sub(oldest.confirmed);
        let skipped = slots.saturating_sub(totals.blocks.saturating_sub(oldest.totals.blocks));
        let (sum, count) = std::mem::take(&mut self.latencies);
        Some(Pace {
            tps: hundredths / 100,
            tps_hundredths: hundredths % 100,
            latency_ms: sum.checked_div(count),
            skipped_percent: skipped.saturating_mul(100) / slots.max(1),
            is_stalled: recent_slots == 0,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The last pace of a chain with slots of 500 ms, of which every fourth is skipped.
    fn pace(meter: &mut Meter, confirmed: impl Fn(u64) -> u64) -> Option<Pace> {
        paces(meter, 100.0, confirmed).pop()
    }

    fn paces(meter: &mut Meter, transactions_per_slot: f64, confirmed: impl Fn(u64) -> u64) -> Vec<Pace> {
        let pace = |clock| {
            let state = State {
                clock,
                confirmed: confirmed(clock),
                ..State::default()
            };
            let totals = Totals {
                blocks: state.confirmed * 3 / 4,
                transactions: (state.confirmed as f64 * transactions_per_slot) as u64,
                slot_ms: 500,
            };
            meter.note(clock * 500, &state, totals)
        };
        (1..3_000).filter_map(pace).collect()
    }

    #[test]
    fn a_steady_chain_is_measured() {
        let expected = Pace {
            tps: 200,
            latency_ms: Some(500),
            skipped_percent: 25,
            ..Pace::default()
        };
        assert_eq!(pace(&mut Meter::default(), |clock| clock - 1), Some(expected));
    }

    #[test]
    fn a_rate_below_one_is_not_rounded_to_zero() {
        let last = paces(&mut Meter::default(), 0.125, |clock| clock - 1).pop().unwrap();
        assert_eq!((last.tps, last.tps_hundredths), (0, 25));
    }

    #[test]
    fn catching_up_after_a_stall_is_no_peak() {
        let confirmed = |clock| if (100..300).contains(&clock) { 99 } else { clock - 1 };
        let paces = paces(&mut Meter::default(), 100.0, confirmed);
        assert!(paces[70].is_stalled);
        assert!(paces.iter().all(|pace| pace.tps < 205));
    }

    #[test]
    fn a_chain_that_confirms_nothing_has_no_latency_and_takes_no_more_memory() {
        let mut meter = Meter::default();
        let stalled = Pace {
            is_stalled: true,
            ..Pace::default()
        };
        assert_eq!(pace(&mut meter, |_| 0), Some(stalled));
        assert_eq!(
            (meter.waiting.len(), meter.samples.len()),
            (WAITING_MAX, SKIPPED_OVER + 1)
        );
    }
}
