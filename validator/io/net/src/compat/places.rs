//! The released names of [`crate::connection_limit`].
//!
//! These are wrappers and not re-exports, because released signatures name the types, and the methods have other names.

use crate::connection_limit::{BusyGuard, ConnectionLimit, ConnectionPermit, SLEEP_WHILE_EMPTY};
use std::{sync::Arc, time::Duration};

/// The earlier name of [`SLEEP_WHILE_EMPTY`].
pub const NAP: Duration = SLEEP_WHILE_EMPTY;

/// The earlier name of [`ConnectionLimit`].
pub struct Places {
    pub(super) limit: Arc<ConnectionLimit>,
}

impl Places {
    /// See [`ConnectionLimit::new`].
    #[must_use]
    pub fn new(capacity: usize) -> Arc<Self> {
        Arc::new(Self { limit: ConnectionLimit::new(capacity) })
    }

    /// The limit that this wraps.
    pub fn limit(&self) -> Arc<ConnectionLimit> {
        Arc::clone(&self.limit)
    }

    /// See [`ConnectionLimit::try_acquire`].
    #[must_use]
    pub fn take(self: &Arc<Self>) -> Option<Seat> {
        Some(Seat { permit: Arc::new(self.limit.try_acquire()?) })
    }

    /// See [`ConnectionLimit::acquire_or_evict`].
    pub async fn make_room(self: &Arc<Self>) -> Option<Seat> {
        Some(Seat { permit: Arc::new(self.limit.acquire_or_evict().await?) })
    }

    /// See [`ConnectionLimit::close`].
    pub fn close(&self) {
        self.limit.close();
    }

    /// See [`ConnectionLimit::sleep_while_empty`].
    pub async fn nap_while_empty(&self) {
        self.limit.sleep_while_empty().await;
    }

    /// See [`ConnectionLimit::drained`].
    pub async fn emptied(&self) {
        self.limit.drained().await;
    }
}

/// The earlier name of [`ConnectionPermit`].
pub struct Seat {
    pub(super) permit: Arc<ConnectionPermit>,
}

impl Seat {
    /// See [`ConnectionPermit::mark_busy`].
    #[must_use]
    pub fn hold(self: &Arc<Self>) -> Held {
        Held(Some(self.permit.mark_busy()))
    }

    /// See [`ConnectionPermit::is_busy`].
    #[must_use]
    pub fn is_held(&self) -> bool {
        self.permit.is_busy()
    }

    /// See [`ConnectionPermit::evicted`].
    pub async fn asked_to_leave(&self) {
        self.permit.evicted().await;
    }

    /// See [`ConnectionPermit::release`].
    pub fn leave(&self) {
        self.permit.release();
    }
}

/// The released type implements `Drop`. The permit releases itself when its last reference is dropped.
impl Drop for Seat {
    fn drop(&mut self) {}
}

/// The earlier name of [`BusyGuard`].
pub struct Held(Option<BusyGuard>);

impl Drop for Held {
    fn drop(&mut self) {
        drop(self.0.take());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_released_seat_counts_until_its_last_guard_is_dropped() {
        let places = Places::new(1);
        let seat = Arc::new(places.take().expect("there is capacity"));
        let held = seat.hold();
        assert!(seat.is_held());

        drop(seat);
        assert!(places.take().is_none());
        drop(held);
        assert!(places.take().is_some());
    }
}
