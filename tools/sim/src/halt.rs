//! Follows the invariant checker's forecasts while a healed cluster has no new root.

use crate::{recovery::SLOTS_MORE, votes::checker::Standstill};

/// Slots after the heal before the first forecast. By then repair and gossip have spread what the faults held back.
const SETTLING_SLOTS: u64 = 48;
/// Slots between two forecasts.
const FORECAST_SLOTS: u64 = 16;

/// The forecasts of one recovery. Slots count from the heal.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct HaltWatch {
    /// When the last forecast was made.
    asked: u64,
    /// Since when every forecast has been a halt, and the latest reason.
    stalled: Option<(u64, Standstill)>,
}

impl HaltWatch {
    /// Makes a forecast if one is due.
    pub(crate) fn update(&mut self, passed: u64, forecast: impl FnOnce() -> Option<Standstill>) {
        if passed >= SETTLING_SLOTS.max(self.asked + FORECAST_SLOTS) {
            let since = self.stalled.map_or(passed, |(since, _)| since);
            self.stalled = forecast().map(|why| (since, why));
            self.asked = passed;
        }
    }

    /// Whether the last forecast was a halt. A late Byzantine vote can still end a stall.
    pub(crate) const fn is_stalled(&self) -> bool {
        self.stalled.is_some()
    }

    /// Why the cluster has halted, once a stall has lasted as long as a recovery may take.
    pub(crate) fn halt(&self) -> Option<Standstill> {
        self.stalled.filter(|(since, _)| self.asked - since >= SLOTS_MORE).map(|(_, why)| why)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stall_is_a_halt_only_after_64_slots_without_a_way_out() {
        let halts_at = |way_out: u64| {
            let mut watch = HaltWatch::default();
            (0..300).find(|passed| {
                watch.update(*passed, || (*passed != way_out).then_some(Standstill::Divided));
                watch.halt().is_some()
            })
        };
        assert_eq!(halts_at(0), Some(48 + 64));
        assert_eq!(halts_at(96), Some(112 + 64));
    }
}
