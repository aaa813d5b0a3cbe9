//! Tracks the values from an earlier run of this node that peers still hold.
//!
//! After a restart with the same identity, peers keep the earlier instance's values for days. They never enter our
//! table, but if our clock was set back in between, they outrank our new values. We then sign with a later wallclock,
//! and republish the values that were outranked.

use crate::{
    table::{FRESH_FOR, VALUES_PER_ORIGIN, is_from_the_future},
    wire::value::{CrdsValue, Kind, Label},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use sundog_types::{Now, bounded::held_by};

/// The shortest time between two republications. Two instances with one identity would otherwise outbid each other at
/// the speed of the network.
const REPUBLISH_INTERVAL: Duration = Duration::from_secs(1);

/// What peers have sent us under our own identity, by kind and index. A node has at most [`VALUES_PER_ORIGIN`] labels,
/// which bounds the size.
#[derive(Debug, Default)]
pub(crate) struct PreviousRunValues {
    /// The latest wallclock under each label, which our next value must exceed.
    wallclocks: BTreeMap<(Kind, u16), u64>,
    /// The labels under which peers reject our current value.
    outranked: BTreeSet<(Kind, u16)>,
    last_republished: Option<Now>,
}

impl PreviousRunValues {
    /// Records a value with our identity. `current` is what this run has published under the same label. Returns
    /// whether the value is from an earlier run, and this run has not used its label yet.
    pub(crate) fn note(&mut self, now: Now, value: &CrdsValue, current: Option<&CrdsValue>) -> bool {
        let label = value.label();
        let wallclock = value.wallclock();

        // A newer instance's contact info wins regardless of wallclock.
        if label.kind == Kind::ContactInfo {
            return false;
        }
        // An echo of our current value, or an older value, does no harm.
        if current.is_some_and(|current| current.hash() == value.hash() || current.wallclock() > wallclock) {
            return false;
        }
        // No peer would relay a value with an even later wallclock, so this one stays until time catches up.
        if u128::from(wallclock.saturating_sub(now.unix_ms)) > FRESH_FOR.as_millis() {
            return false;
        }

        let latest = self.wallclocks.entry(key(&label)).or_default();
        *latest = wallclock.max(*latest);
        if current.is_some() {
            self.outranked.insert(key(&label));
        }
        current.is_none()
    }

    /// Forgets the wallclocks that are too far ahead for us to exceed, after our clock was corrected.
    pub(crate) fn forget_future(&mut self, now: Now) {
        self.wallclocks
            .retain(|_, wallclock| !is_from_the_future(now, *wallclock));
    }

    /// An upper bound on the memory in use, in bytes.
    #[must_use]
    pub(crate) fn held_bytes(&self) -> usize {
        held_by::<(Kind, u16), u64>(self.wallclocks.len()) + held_by::<(Kind, u16), ()>(self.outranked.len())
    }

    /// The latest wallclock that we have received under a label.
    #[must_use]
    pub(crate) fn wallclock(&self, label: &Label) -> Option<u64> {
        self.wallclocks.get(&key(label)).copied()
    }

    /// Removes and returns the labels whose values we must republish now.
    pub(crate) fn take_outranked(&mut self, now: Now) -> BTreeSet<(Kind, u16)> {
        let is_too_soon = self
            .last_republished
            .is_some_and(|at| now.since(at) < REPUBLISH_INTERVAL);
        if is_too_soon || self.outranked.is_empty() {
            return BTreeSet::new();
        }
        self.last_republished = Some(now);
        std::mem::take(&mut self.outranked)
    }
}

/// The maximum of [`PreviousRunValues::held_bytes`], because [`crate::check()`] rejects any other label.
pub(crate) const EARLIER_BYTES_MAX: usize =
    held_by::<(Kind, u16), u64>(VALUES_PER_ORIGIN) + held_by::<(Kind, u16), ()>(VALUES_PER_ORIGIN);

const fn key(label: &Label) -> (Kind, u16) {
    (label.kind, label.index)
}
