//! The stages that a block goes through, and how precisely a run measured each.

use sundog_network::{Latency, Outcome, Protocol, Sample};

/// A median is rough if its interval reaches further from it than this.
pub(super) const PRECISE_PERCENT: u32 = 20;
/// Time advances in whole milliseconds, so more leaders may never narrow an interval below this.
const RESOLUTION_MS: u32 = 2;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Stage {
    Received,
    Confirmed,
    Finalized,
}

impl Stage {
    pub(super) const ALL: [Self; 3] = [Self::Received, Self::Confirmed, Self::Finalized];

    pub(super) fn of(protocol: Protocol) -> &'static [Self] {
        if protocol == Protocol::TurbineOnly {
            &[Self::Received]
        } else {
            &Self::ALL
        }
    }

    pub(super) fn name(self, protocol: Protocol) -> &'static str {
        match self {
            Self::Received => "received",
            Self::Confirmed if protocol == Protocol::Alpenglow => "notarized",
            Self::Confirmed => "confirmed",
            Self::Finalized => "finalized",
        }
    }

    pub(super) fn latencies(self, outcome: &Outcome) -> &[Latency] {
        match self {
            Self::Received => &outcome.received,
            Self::Confirmed => &outcome.confirmed,
            Self::Finalized => &outcome.finalized,
        }
    }

    /// The time until half of the online stake has reached the stage.
    pub(super) fn half(self, outcome: &Outcome) -> Latency {
        self.latencies(outcome)[49]
    }

    pub(super) fn sample(self, outcome: &Outcome) -> Sample {
        if self == Self::Received {
            outcome.produced
        } else {
            outcome.chosen
        }
    }

    /// Whether the run had too few leaders to pin down the median for half of the stake.
    pub(super) fn is_rough(self, outcome: &Outcome) -> bool {
        let Latency {
            median_ms,
            low_ms,
            high_ms,
            ..
        } = self.half(outcome);
        let is_near = |end: Option<u32>| match end.zip(median_ms) {
            Some((end, median)) => end.abs_diff(median) <= RESOLUTION_MS.max(median / (100 / PRECISE_PERCENT)),
            None => end == median_ms,
        };
        let is_confident = self.sample(outcome).confidence_percent == Some(Sample::CONFIDENCE_PERCENT);
        !(is_confident && is_near(low_ms) && is_near(high_ms))
    }
}
