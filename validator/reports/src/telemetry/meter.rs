//! Measures how fast a chain grows.

use crate::telemetry::{Pace, State};
use std::collections::VecDeque;

/// How often the pace is told, in milliseconds.
const EVERY_MS: u64 = 1_000;
/// Over how many of these times transactions are averaged.
const TRANSACTIONS_OVER: usize = 4;
/// The same for skipped slots, which come four at a time.
const SKIPPED_OVER: usize = 30;
/// Slots that wait to be confirmed. Further ones are not timed.
const WAITING_MAX: usize = 1_024;

/// What the confirmed chain holds.
#[derive(Clone, Copy, Debug, Default)]
pub struct Totals {
    pub blocks: u64,
    pub transactions: u64,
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
        let slots = state.confirmed.saturating_sub(oldest.confirmed);
        let skipped = slots.saturating_sub(totals.blocks.saturating_sub(oldest.totals.blocks));
        let (sum, count) = std::mem::take(&mut self.latencies);
        Some(Pace {
            tps: transactions
                .saturating_mul(1_000)
                .checked_div(at.saturating_sub(recent.at))?,
            latency_ms: sum.checked_div(count),
            skipped_percent: skipped.saturating_mul(100) / slots.max(1),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The last pace of a chain with slots of 500 ms, of which every fourth is skipped.
    fn pace(meter: &mut Meter, confirmed: impl Fn(u64) -> u64) -> Option<Pace> {
        (1..3_000).fold(None, |last, clock| {
            let state = State {
                clock,
                confirmed: confirmed(clock),
                ..State::default()
            };
            let totals = Totals {
                blocks: state.confirmed * 3 / 4,
                transactions: state.confirmed * 100,
            };
            meter.note(clock * 500, &state, totals).or(last)
        })
    }

    #[test]
    fn a_steady_chain_is_measured() {
        let expected = Pace {
            tps: 200,
            latency_ms: Some(500),
            skipped_percent: 25,
        };
        assert_eq!(pace(&mut Meter::default(), |clock| clock - 1), Some(expected));
    }

    #[test]
    fn a_chain_that_confirms_nothing_has_no_latency_and_takes_no_more_memory() {
        let mut meter = Meter::default();
        assert_eq!(pace(&mut meter, |_| 0), Some(Pace::default()));
        assert_eq!(
            (meter.waiting.len(), meter.samples.len()),
            (WAITING_MAX, SKIPPED_OVER + 1)
        );
    }
}
