//! Decides whether a healed Tower BFT cluster that makes no new root has halted or is stuck.
//!
//! The invariant checker can forecast whether the protocol leaves the cluster a way forward. While it does not, the
//! cluster is *stalled*, and a long stall is a *halt*, which is permitted. A cluster that has a way forward and misses
//! its deadline is *stuck*, which is a violation.

use super::checker::{HaltCause, Violation};
use crate::recovery::{Recovery, SLOTS_MORE};
use sundog_types::Slot;

/// Slots after the heal before the first forecast. By then repair and gossip have spread what the faults held back.
const SETTLING_SLOTS: u64 = 48;
/// Slots between two forecasts.
const FORECAST_SLOTS: u64 = 16;

/// The forecasts of one recovery. Slots count from the heal.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct HaltWatch {
    /// When the last forecast was made.
    last_forecast: u64,
    /// When the current stall began, and its latest cause.
    stalled: Option<(u64, HaltCause)>,
}

impl HaltWatch {
    /// Makes a forecast if one is due.
    pub(crate) fn update(&mut self, elapsed: u64, forecast: impl FnOnce() -> Option<HaltCause>) {
        if elapsed >= SETTLING_SLOTS.max(self.last_forecast + FORECAST_SLOTS) {
            let since = self.stalled.map_or(elapsed, |(since, _)| since);
            self.stalled = forecast().map(|why| (since, why));
            self.last_forecast = elapsed;
        }
    }

    /// Whether the last forecast found no way forward. A late Byzantine vote can still end a stall.
    pub(crate) const fn is_stalled(&self) -> bool {
        self.stalled.is_some()
    }

    /// Why the cluster has halted, once a stall has lasted as long as a recovery may take.
    pub(crate) fn halt(&self) -> Option<HaltCause> {
        self.stalled
            .filter(|(since, _)| self.last_forecast - since >= SLOTS_MORE)
            .map(|(_, why)| why)
    }
}

/// The violation of a cluster that `healed` in this slot, and still has these `roots` after its deadline.
pub(crate) fn stuck(recovery: &Recovery, healed: Slot, roots: Vec<Slot>) -> Violation {
    Violation::Stuck {
        healed,
        by: healed.saturating_add(recovery.explained()),
        root: recovery.root,
        roots,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stall_is_a_halt_only_after_64_slots_without_a_way_out() {
        let halts_at = |way_out: u64| {
            let mut watch = HaltWatch::default();
            (0..300).find(|elapsed| {
                watch.update(*elapsed, || (*elapsed != way_out).then_some(HaltCause::Divided));
                watch.halt().is_some()
            })
        };
        assert_eq!(halts_at(0), Some(48 + 64));
        assert_eq!(halts_at(96), Some(112 + 64));
    }
}
