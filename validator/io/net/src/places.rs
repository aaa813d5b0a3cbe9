//! The places of a server, and who gives one up when a newcomer needs it: the connection that has been idle for
//! longest.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};
use sundog_platform::lock;
use tokio::{
    sync::{Notify, watch},
    time::timeout,
};

/// How long a newcomer waits for a connection that was asked to leave, before the next one is asked.
const ASK_WAIT: Duration = Duration::from_millis(50);
/// How many connections are asked to leave for one newcomer.
const ASKED_MAX: usize = 20;
/// How long a server without clients lets the node's events pile up.
pub const NAP: Duration = Duration::from_millis(200);

/// The places of a server.
pub struct Places {
    capacity: usize,
    state: Mutex<State>,
    freed: Notify,
    taken: Notify,
    is_closing: watch::Sender<bool>,
}

#[derive(Default)]
struct State {
    seats: BTreeMap<u64, Taken>,
    /// Seats by when they became idle.
    idle: BTreeMap<u64, u64>,
    /// The last number given to a seat, or to a moment at which one became idle.
    next: u64,
}

/// A place that is taken.
struct Taken {
    /// How many things keep it from being idle.
    held: usize,
    idle_since: Option<u64>,
    leave: Arc<Notify>,
}

impl State {
    fn number(&mut self) -> u64 {
        self.next += 1;
        self.next
    }

    /// Enters a seat among the idle ones or takes it out, depending on whether it is held.
    fn sort_in(&mut self, seat: u64) {
        let since = self.number();
        let Some(taken) = self.seats.get_mut(&seat) else { return };
        if let Some(since) = taken.idle_since.take() {
            self.idle.remove(&since);
        }
        if taken.held == 0 {
            taken.idle_since = Some(since);
            self.idle.insert(since, seat);
        }
    }
}

impl Places {
    /// A server's places, all of them free.
    #[must_use]
    pub fn new(capacity: usize) -> Arc<Self> {
        Arc::new(Self {
            capacity,
            state: Mutex::default(),
            freed: Notify::new(),
            taken: Notify::new(),
            is_closing: watch::Sender::new(false),
        })
    }

    /// A place, if one is free.
    #[must_use]
    pub fn take(self: &Arc<Self>) -> Option<Seat> {
        let mut state = lock(&self.state);
        if state.seats.len() >= self.capacity {
            return None;
        }
        let (number, leave) = (state.number(), Arc::<Notify>::default());
        state.seats.insert(number, Taken { held: 0, idle_since: None, leave: Arc::clone(&leave) });
        state.sort_in(number);
        self.taken.notify_waiters();
        Some(Seat { places: Arc::clone(self), number, leave })
    }

    /// Takes a place, and asks idle connections to leave if none is free. `None` if nobody is idle, or nobody leaves in
    /// time.
    pub async fn make_room(self: &Arc<Self>) -> Option<Seat> {
        for _ in 0..ASKED_MAX {
            let freed = self.freed.notified();
            if let Some(seat) = self.take() {
                return Some(seat);
            }
            if !self.ask_to_leave() {
                return None;
            }
            let _ = timeout(ASK_WAIT, freed).await;
        }
        self.take()
    }

    /// Asks every connection to leave, now and from now on, because the server is shutting down.
    pub fn close(&self) {
        self.is_closing.send_replace(true);
    }

    /// Waits a moment if the server has no connection, and only until it gets one. A task that follows the node for
    /// the server's clients then takes its events in batches, and no single event wakes a thread.
    pub async fn nap_while_empty(&self) {
        let taken = self.taken.notified();
        if lock(&self.state).seats.is_empty() {
            let _ = timeout(NAP, taken).await;
        }
    }

    /// Waits until no place is taken.
    pub async fn emptied(&self) {
        loop {
            let freed = self.freed.notified();
            if lock(&self.state).seats.is_empty() {
                return;
            }
            freed.await;
        }
    }

    /// Asks the connection that has been idle for longest to leave; false if none is idle.
    fn ask_to_leave(&self) -> bool {
        let mut state = lock(&self.state);
        let Some((_, seat)) = state.idle.pop_first() else { return false };
        if let Some(taken) = state.seats.get_mut(&seat) {
            taken.idle_since = None;
            taken.leave.notify_one();
        }
        true
    }

    fn change(&self, seat: u64, held: impl FnOnce(usize) -> usize) {
        let mut state = lock(&self.state);
        if let Some(taken) = state.seats.get_mut(&seat) {
            taken.held = held(taken.held);
            state.sort_in(seat);
        }
    }
}

/// A place, taken until this is dropped.
pub struct Seat {
    places: Arc<Places>,
    number: u64,
    leave: Arc<Notify>,
}

impl Seat {
    /// Keeps the seat from being idle until what this returns is dropped.
    #[must_use]
    pub fn hold(self: &Arc<Self>) -> Held {
        self.places.change(self.number, |held| held + 1);
        Held(Arc::clone(self))
    }

    /// Whether something keeps it from being idle.
    #[must_use]
    pub fn is_held(&self) -> bool {
        lock(&self.places.state).seats.get(&self.number).is_some_and(|taken| taken.held > 0)
    }

    /// Waits until another connection needs the place, or the server shuts down.
    pub async fn asked_to_leave(&self) {
        tokio::select! {
            () = self.leave.notified() => {}
            () = self.server_closing() => {}
        }
    }

    /// Waits until the server shuts down.
    pub(crate) async fn server_closing(&self) {
        let _ = self.places.is_closing.subscribe().wait_for(|is_closing| *is_closing).await;
    }

    pub(crate) fn is_server_closing(&self) -> bool {
        *self.places.is_closing.borrow()
    }

    /// Gives the place back before this is dropped.
    pub fn leave(&self) {
        let mut state = lock(&self.places.state);
        if let Some(since) = state.seats.remove(&self.number).and_then(|taken| taken.idle_since) {
            state.idle.remove(&since);
        }
        drop(state);
        // A stored permit would end the next wait in `make_room` before the evicted connection has closed.
        self.places.freed.notify_waiters();
    }
}

impl Drop for Seat {
    fn drop(&mut self) {
        self.leave();
    }
}

/// Keeps a seat from being idle.
pub struct Held(Arc<Seat>);

impl Drop for Held {
    fn drop(&mut self) {
        self.0.places.change(self.0.number, |held| held - 1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt as _;

    fn full(capacity: usize) -> (Arc<Places>, Vec<Arc<Seat>>) {
        let places = Places::new(capacity);
        let seats = (0..capacity).map(|_| Arc::new(places.take().expect("there is room"))).collect();
        assert!(places.take().is_none());
        (places, seats)
    }

    fn asked(seats: &[Arc<Seat>]) -> Vec<usize> {
        (0..seats.len()).filter(|number| seats[*number].asked_to_leave().now_or_never().is_some()).collect()
    }

    #[test]
    fn whoever_has_been_idle_for_longest_is_asked_and_nobody_who_is_busy() {
        let (places, seats) = full(4);
        let busy = seats[0].hold();
        drop(seats[1].hold());
        assert!(places.ask_to_leave());
        assert_eq!(asked(&seats), [2], "the first is busy, the second was a moment ago");
        assert!(places.ask_to_leave() && places.ask_to_leave());
        assert_eq!(asked(&seats), [1, 3]);
        assert!(!places.ask_to_leave(), "the others were asked, and the first is busy");
        drop(busy);
        assert!(places.ask_to_leave());
        assert_eq!(asked(&seats), [0]);
    }

    #[tokio::test]
    async fn a_newcomer_gets_the_place_of_an_idle_one_and_none_if_all_are_busy() {
        let (places, mut seats) = full(2);
        let busy: Vec<Held> = seats.iter().map(Seat::hold).collect();
        assert!(places.make_room().await.is_none());
        drop(busy);
        let idle = seats.remove(0);
        let leaves = tokio::spawn(async move { idle.asked_to_leave().await });
        assert!(places.make_room().await.is_some());
        leaves.await.expect("it was asked");
    }

    #[test]
    fn a_place_that_is_left_early_is_free_once() {
        let (places, mut seats) = full(2);
        seats[0].leave();
        let _again = places.take().expect("it is free");
        seats.remove(0);
        assert!(places.take().is_none());
    }
}
