//! How much is minted for an epoch, as Agave computes it: with floating point, in this order of operations
//! (protocol/banks.md#inflation).

use crate::genesis::Inflation;

const SECONDS_PER_YEAR: f64 = 365.242_199 * 24.0 * 60.0 * 60.0;

/// The rates of a year, as fractions of all lamports.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct InflationRate {
    /// What is minted in all.
    pub total: f64,
    /// The part for stakers and validators.
    pub validator: f64,
    /// The part for a foundation. Nobody receives it.
    pub foundation: f64,
}

impl Inflation {
    /// A hundredth of a percent a year, which the gate for a small inflation sets.
    pub const PICO: Self = Self {
        initial: 0.000_1,
        terminal: 0.000_1,
        taper: 1.0,
        foundation: 0.0,
        foundation_term: 0.0,
        unused: 0.0,
    };
    /// Eight percent in the first year, falling to one and a half, which the gates for the full inflation set.
    pub const FULL: Self = Self {
        initial: 0.08,
        terminal: 0.015,
        taper: 0.15,
        foundation: 0.0,
        foundation_term: 0.0,
        unused: 0.0,
    };

    /// The rates after some years.
    #[must_use]
    pub fn rate(&self, years: f64) -> InflationRate {
        let tapered = self.initial * (1.0 - self.taper).powf(years);
        let total = if tapered > self.terminal {
            tapered
        } else {
            self.terminal
        };
        let foundation = if years < self.foundation_term {
            total * self.foundation
        } else {
            0.0
        };
        InflationRate {
            total,
            validator: total - foundation,
            foundation,
        }
    }
}

/// Slots in a year at this pace.
pub(crate) fn slots_per_year(nanoseconds_per_slot: u64, ticks_per_slot: u64) -> f64 {
    let nanoseconds_per_tick = nanoseconds_per_slot / ticks_per_slot;
    SECONDS_PER_YEAR * (1_000_000_000.0 / nanoseconds_per_tick as f64) / ticks_per_slot as f64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_year_has_seventy_nine_million_slots_and_rates_fall_to_the_terminal_one() {
        assert_eq!(slots_per_year(400_000_000, 64), 78_892_314.984);
        let inflation = Inflation {
            foundation: 0.05,
            foundation_term: 7.0,
            ..Inflation::FULL
        };
        let rate = inflation.rate(0.0);
        assert_eq!((rate.total, rate.foundation), (0.08, 0.004));
        assert!(inflation.rate(1.0).total < 0.069);
        assert_eq!(
            inflation.rate(50.0),
            InflationRate {
                total: 0.015,
                validator: 0.015,
                foundation: 0.0
            }
        );
        assert_eq!(Inflation::PICO.rate(3.0).total, 0.000_1);
        assert_eq!(Inflation::default().rate(3.0).total, 0.0);
    }
}
