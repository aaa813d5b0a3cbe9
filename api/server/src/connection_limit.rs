//! Limits the connections of a TCP server. At the limit, a new connection evicts the one that has been idle longest.
//!
//! Eviction is cooperative: a connection's task waits for [`ConnectionPermit::evicted`], closes the connection, and drops
//! its permit.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};
use sundog_types::lock;
use tokio::{
    sync::{Notify, watch},
    time::timeout,
};

/// How long a new connection waits for an evicted one to close, before it evicts the next.
const EVICTION_TIMEOUT: Duration = Duration::from_millis(50);
/// The most connections that are evicted for one new connection.
const EVICTIONS_MAX: usize = 20;
/// How long a server without clients lets the node's events pile up.
pub const SLEEP_WHILE_EMPTY: Duration = Duration::from_millis(200);

/// Issues a permit for each connection of a server, up to a capacity.
pub struct ConnectionLimit {
    capacity: usize,
    state: Mutex<State>,
    released: Notify,
    acquired: Notify,
    is_closing: watch::Sender<bool>,
}

#[derive(Default)]
struct State {
    permits: BTreeMap<u64, Entry>,
    /// The ids of the idle permits, in the order in which they became idle.
    idle: BTreeMap<u64, u64>,
    /// The counter that issues permit ids and the keys of `idle`.
    sequence: u64,
}

/// The state of one permit.
struct Entry {
    /// The number of live [`BusyGuard`]s.
    busy_guards: usize,
    /// Its key in [`State::idle`]. `None` while it is busy, or has been told to close.
    idle_since: Option<u64>,
    evict: Arc<Notify>,
}

impl State {
    fn next_sequence(&mut self) -> u64 {
        self.sequence += 1;
        self.sequence
    }

    /// Restarts a permit's idle time, or removes it from `idle` if it is busy.
    fn update_idle(&mut self, id: u64) {
        let since = self.next_sequence();
        let Some(entry) = self.permits.get_mut(&id) else { return };
        if let Some(since) = entry.idle_since.take() {
            self.idle.remove(&since);
        }
        if entry.busy_guards == 0 {
            entry.idle_since = Some(since);
            self.idle.insert(since, id);
        }
    }
}

impl ConnectionLimit {
    /// A limit of `capacity` connections.
    #[must_use]
    pub fn new(capacity: usize) -> Arc<Self> {
        Arc::new(Self {
            capacity,
            state: Mutex::default(),
            released: Notify::new(),
            acquired: Notify::new(),
            is_closing: watch::Sender::new(false),
        })
    }

    /// A permit, if the limit has not been reached.
    #[must_use]
    pub(crate) fn try_acquire(self: &Arc<Self>) -> Option<ConnectionPermit> {
        let mut state = lock(&self.state);
        if state.permits.len() >= self.capacity {
            return None;
        }

        let id = state.next_sequence();
        let evict = Arc::<Notify>::default();
        state.permits.insert(
            id,
            Entry {
                busy_guards: 0,
                idle_since: None,
                evict: Arc::clone(&evict),
            },
        );
        state.update_idle(id);
        self.acquired.notify_waiters();
        Some(ConnectionPermit {
            limit: Arc::clone(self),
            id,
            evict,
        })
    }

    /// Gets a permit, evicting idle connections if necessary. `None` if no connection is idle, or none closes in time.
    pub(crate) async fn acquire_or_evict(self: &Arc<Self>) -> Option<ConnectionPermit> {
        for _ in 0..EVICTIONS_MAX {
            // Subscribe before trying, or a release in between would be missed.
            let released = self.released.notified();
            if let Some(permit) = self.try_acquire() {
                return Some(permit);
            }
            if !self.evict_longest_idle() {
                return None;
            }
            let _ = timeout(EVICTION_TIMEOUT, released).await;
        }
        self.try_acquire()
    }

    /// Evicts all present and future connections, because the server is shutting down.
    pub fn close(&self) {
        self.is_closing.send_replace(true);
    }

    /// Sleeps for up to [`SLEEP_WHILE_EMPTY`] while the server has no connection. A task that relays the node's events to
    /// clients then reads them in batches, instead of waking a thread for each one.
    pub async fn sleep_while_empty(&self) {
        let acquired = self.acquired.notified();
        if lock(&self.state).permits.is_empty() {
            let _ = timeout(SLEEP_WHILE_EMPTY, acquired).await;
        }
    }

    /// Waits until all permits are released.
    pub async fn drained(&self) {
        loop {
            let released = self.released.notified();
            if lock(&self.state).permits.is_empty() {
                return;
            }
            released.await;
        }
    }

    /// Tells the connection that has been idle longest to close. Returns false if none is idle.
    fn evict_longest_idle(&self) -> bool {
        let mut state = lock(&self.state);
        let Some((_, id)) = state.idle.pop_first() else {
            return false;
        };
        if let Some(entry) = state.permits.get_mut(&id) {
            entry.idle_since = None;
            entry.evict.notify_one();
        }
        true
    }

    fn update_busy_guards(&self, id: u64, update: impl FnOnce(usize) -> usize) {
        let mut state = lock(&self.state);
        if let Some(entry) = state.permits.get_mut(&id) {
            entry.busy_guards = update(entry.busy_guards);
            state.update_idle(id);
        }
    }
}

/// A connection's share of a [`ConnectionLimit`]. Dropping it releases the share.
pub struct ConnectionPermit {
    limit: Arc<ConnectionLimit>,
    id: u64,
    evict: Arc<Notify>,
}

impl ConnectionPermit {
    /// Protects the connection from eviction until the guard is dropped.
    #[must_use]
    pub fn mark_busy(self: &Arc<Self>) -> BusyGuard {
        self.limit.update_busy_guards(self.id, |busy_guards| busy_guards + 1);
        BusyGuard(Arc::clone(self))
    }

    /// Whether a [`BusyGuard`] is alive.
    #[must_use]
    pub(crate) fn is_busy(&self) -> bool {
        lock(&self.limit.state)
            .permits
            .get(&self.id)
            .is_some_and(|entry| entry.busy_guards > 0)
    }

    /// Waits until another connection needs the permit, or the server shuts down.
    pub async fn evicted(&self) {
        tokio::select! {
            () = self.evict.notified() => {}
            () = self.server_closing() => {}
        }
    }

    /// Waits until the server shuts down.
    pub(crate) async fn server_closing(&self) {
        let _ = self
            .limit
            .is_closing
            .subscribe()
            .wait_for(|is_closing| *is_closing)
            .await;
    }

    pub(crate) fn is_server_closing(&self) -> bool {
        *self.limit.is_closing.borrow()
    }

    /// Releases the permit before it is dropped.
    pub fn release(&self) {
        let mut state = lock(&self.limit.state);
        if let Some(since) = state.permits.remove(&self.id).and_then(|entry| entry.idle_since) {
            state.idle.remove(&since);
        }
        drop(state);
        // `notify_one` would store a wakeup, which would end the next wait in `acquire_or_evict` before the evicted
        // connection has closed.
        self.limit.released.notify_waiters();
    }
}

impl Drop for ConnectionPermit {
    fn drop(&mut self) {
        self.release();
    }
}

/// Keeps a connection from counting as idle.
pub struct BusyGuard(Arc<ConnectionPermit>);

impl Drop for BusyGuard {
    fn drop(&mut self) {
        self.0
            .limit
            .update_busy_guards(self.0.id, |busy_guards| busy_guards - 1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt as _;

    fn full(capacity: usize) -> (Arc<ConnectionLimit>, Vec<Arc<ConnectionPermit>>) {
        let limit = ConnectionLimit::new(capacity);
        let permits = (0..capacity)
            .map(|_| Arc::new(limit.try_acquire().expect("below the limit")))
            .collect();
        assert!(limit.try_acquire().is_none());
        (limit, permits)
    }

    fn evicted(permits: &[Arc<ConnectionPermit>]) -> Vec<usize> {
        (0..permits.len())
            .filter(|index| permits[*index].evicted().now_or_never().is_some())
            .collect()
    }

    #[test]
    fn eviction_picks_the_longest_idle_connection_and_never_a_busy_one() {
        let (limit, permits) = full(4);
        let busy = permits[0].mark_busy();
        drop(permits[1].mark_busy());
        assert!(limit.evict_longest_idle());
        assert_eq!(evicted(&permits), [2], "the first is busy, the second was a moment ago");
        assert!(limit.evict_longest_idle() && limit.evict_longest_idle());
        assert_eq!(evicted(&permits), [1, 3]);
        assert!(
            !limit.evict_longest_idle(),
            "the others were evicted, and the first is busy"
        );
        drop(busy);
        assert!(limit.evict_longest_idle());
        assert_eq!(evicted(&permits), [0]);
    }

    #[tokio::test]
    async fn a_new_connection_evicts_an_idle_one_and_is_refused_if_all_are_busy() {
        let (limit, mut permits) = full(2);
        let busy: Vec<BusyGuard> = permits.iter().map(ConnectionPermit::mark_busy).collect();
        assert!(limit.acquire_or_evict().await.is_none());
        drop(busy);
        let idle = permits.remove(0);
        let closes = tokio::spawn(async move { idle.evicted().await });
        assert!(limit.acquire_or_evict().await.is_some());
        closes.await.expect("it was evicted");
    }

    #[test]
    fn a_permit_released_early_is_not_released_again_on_drop() {
        let (limit, mut permits) = full(2);
        permits[0].release();
        let _again = limit.try_acquire().expect("it is free");
        permits.remove(0);
        assert!(limit.try_acquire().is_none());
    }
}
