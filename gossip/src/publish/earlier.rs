//! Values of an earlier run of this node that others still hold.
//!
//! After a restart under the same identity, others hold the values of the earlier instance for days. None of them
//! enters our table. But they may win over our new values if the clock was set back meanwhile. Then we publish with a
//! later wallclock, and republish what we have already published.

use crate::{
    table::{FRESH_FOR, VALUES_PER_ORIGIN, is_from_the_future},
    wire::value::{CrdsValue, Kind, Label},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use sundog_types::{Now, bounded::held_by};

/// How often, at most, values that lose against earlier ones are republished: two instances with one identity must not
/// outbid each other at the speed of the network.
pub(crate) const DEFEND_EVERY: Duration = Duration::from_secs(1);

/// What was received under our own identity. Bounded by the number of labels that a node can have,
/// [`VALUES_PER_ORIGIN`].
#[derive(Debug, Default)]
pub(crate) struct Earlier {
    floors: BTreeMap<(Kind, u16), u64>,
    losing: BTreeSet<(Kind, u16)>,
    defended: Option<Now>,
}

impl Earlier {
    /// Handles a value under our identity. `present`: what we have published in its place. Returns whether the value is
    /// from an earlier run, and this one has published nothing in its place.
    pub(crate) fn note(&mut self, now: Now, value: &CrdsValue, present: Option<&CrdsValue>) -> bool {
        let (key, wallclock) = (key(&value.label()), value.wallclock());
        let known = |present: &CrdsValue| present.hash() == value.hash() || present.wallclock() > wallclock;
        // Nobody would pass on a value that is newer than one from the future. Such a one stays until time catches up.
        let future = u128::from(wallclock.saturating_sub(now.unix_ms)) > FRESH_FOR.as_millis();
        if key.0 == Kind::ContactInfo || present.is_some_and(known) || future {
            return false;
        }
        let floor = self.floors.entry(key).or_default();
        *floor = wallclock.max(*floor);
        if present.is_some() {
            // Others will not accept what we published in its place.
            self.losing.insert(key);
        }
        present.is_none()
    }

    /// Our clock was corrected: forgets wallclocks that are too far ahead for us to publish anything later.
    pub(crate) fn forget_future(&mut self, now: Now) {
        self.floors.retain(|_, wallclock| !is_from_the_future(now, *wallclock));
    }

    /// Bytes held, at most.
    #[must_use]
    pub(crate) fn held_bytes(&self) -> usize {
        held_by::<(Kind, u16), u64>(self.floors.len()) + held_by::<(Kind, u16), ()>(self.losing.len())
    }

    /// The latest wallclock received under a label.
    #[must_use]
    pub(crate) fn floor(&self, label: &Label) -> Option<u64> {
        self.floors.get(&key(label)).copied()
    }

    /// The labels whose values we must republish now.
    pub(crate) fn losing(&mut self, now: Now) -> BTreeSet<(Kind, u16)> {
        let soon = self.defended.is_some_and(|defended| now.since(defended) < DEFEND_EVERY);
        if soon || self.losing.is_empty() {
            return BTreeSet::new();
        }
        self.defended = Some(now);
        std::mem::take(&mut self.losing)
    }
}

/// What [`Earlier::held_bytes`] never exceeds: [`crate::check()`] lets no more labels through.
pub(crate) const EARLIER_BYTES_MAX: usize =
    held_by::<(Kind, u16), u64>(VALUES_PER_ORIGIN) + held_by::<(Kind, u16), ()>(VALUES_PER_ORIGIN);

const fn key(label: &Label) -> (Kind, u16) {
    (label.kind, label.index)
}
