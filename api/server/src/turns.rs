//! Decides which client may run calls next: few calls run at a time, and the client that has used the least time goes
//! first.
//!
//! Calls read disks and execute programs. Clients take turns of a few milliseconds, ordered by fair queuing: each
//! client has a virtual clock that advances by the time that it used, and the client whose clock is furthest behind
//! goes next. An idle client's clock first catches up with the queue's, so that it cannot save up time.

use std::{
    collections::{BTreeMap, HashMap},
    net::{IpAddr, SocketAddr},
    sync::{
        Arc, Mutex, Weak,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};
use sundog_rpc::{Budget, Purse};
use sundog_types::lock;
use tokio::sync::oneshot;

/// How long a turn should last at most; a single call may take longer.
pub(crate) const TURN: Duration = Duration::from_millis(5);
/// How many addresses are remembered before those without connections are dropped.
const ADDRESSES_MAX: usize = 1_024;

/// A client: an address, or a single connection if it comes from this machine.
#[derive(Debug)]
pub(crate) struct Client {
    /// The memory of its responses, which counts toward the budget.
    pub purse: Arc<Purse>,
    /// Its virtual clock, in microseconds.
    clock: AtomicU64,
}

impl Client {
    /// A client that has not used any time yet.
    pub(crate) fn new(budget: &Arc<Budget>) -> Arc<Self> {
        Arc::new(Self {
            purse: Purse::new(budget),
            clock: AtomicU64::new(0),
        })
    }
}

/// All clients that are connected.
pub(crate) struct Clients {
    budget: Arc<Budget>,
    addresses: Mutex<HashMap<IpAddr, Weak<Client>>>,
}

impl Clients {
    /// A table without clients.
    pub(crate) fn new(budget: &Arc<Budget>) -> Self {
        Self {
            budget: Arc::clone(budget),
            addresses: Mutex::default(),
        }
    }

    /// The client that a new connection belongs to.
    pub(crate) fn at(&self, from: SocketAddr) -> Arc<Client> {
        let address = from.ip().to_canonical();
        // All local programs share this address, so each connection is a client of its own.
        if address.is_loopback() {
            return Client::new(&self.budget);
        }

        let mut addresses = lock(&self.addresses);
        if let Some(client) = addresses.get(&address).and_then(Weak::upgrade) {
            return client;
        }

        if addresses.len() >= ADDRESSES_MAX {
            addresses.retain(|_, client| client.strong_count() > 0);
        }
        let client = Client::new(&self.budget);
        addresses.insert(address, Arc::downgrade(&client));
        client
    }
}

/// A position in a [`FairQueue`]. The order of the fields is the order of service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Ticket {
    /// The client's virtual clock when it entered, in microseconds.
    clock: u64,
    /// Breaks ties by order of arrival.
    arrival: u64,
}

/// Requests that wait for one of a few turns.
#[derive(Debug)]
pub(crate) struct FairQueue<T> {
    free_turns: usize,
    /// The clock that a client has if it has used no more than its share, in microseconds.
    clock: u64,
    waiting: BTreeMap<Ticket, (Arc<Client>, T)>,
    arrivals: u64,
}

impl<T> FairQueue<T> {
    pub(crate) fn new(at_once: usize) -> Self {
        Self {
            free_turns: at_once,
            clock: 0,
            waiting: BTreeMap::new(),
            arrivals: 0,
        }
    }

    /// Returns the request if its turn starts now. Otherwise queues it.
    pub(crate) fn enter(&mut self, client: &Arc<Client>, request: T) -> Result<T, Ticket> {
        let clock = client.clock.load(Ordering::Relaxed).max(self.clock);
        // The turn is charged in advance, so that a client that asks for many at once does not get them all before the
        // others.
        client.clock.store(clock + micros(TURN), Ordering::Relaxed);

        if self.free_turns > 0 {
            self.free_turns -= 1;
            self.clock = clock;
            return Ok(request);
        }

        self.arrivals += 1;
        let ticket = Ticket {
            clock,
            arrival: self.arrivals,
        };
        self.waiting.insert(ticket, (Arc::clone(client), request));
        Err(ticket)
    }

    /// Removes a request if it still waits, and refunds its advance.
    pub(crate) fn withdraw(&mut self, ticket: Ticket) {
        if let Some((client, _)) = self.waiting.remove(&ticket) {
            self.charge(&client, Duration::ZERO);
        }
    }

    /// Replaces the advance for a turn with the time that it used.
    pub(crate) fn charge(&mut self, client: &Client, used: Duration) {
        let clock = client.clock.load(Ordering::Relaxed) + micros(used);
        client
            .clock
            .store(clock.saturating_sub(micros(TURN)), Ordering::Relaxed);

        // Waiting earns a share of the time. Otherwise a steady flow of new clients would starve one that is ahead.
        if !self.waiting.is_empty() {
            self.clock += micros(used).div_ceil(self.waiting.len() as u64 + 1);
        }
    }

    /// Ends a turn, and returns the request that gets it next.
    pub(crate) fn hand_over(&mut self) -> Option<(Arc<Client>, T)> {
        let Some((ticket, next)) = self.waiting.pop_first() else {
            self.free_turns += 1;
            return None;
        };
        self.clock = self.clock.max(ticket.clock);
        Some(next)
    }
}

/// Grants turns to async tasks, in the order of a [`FairQueue`].
#[derive(Debug)]
pub(crate) struct Turns(Mutex<FairQueue<oneshot::Sender<Turn>>>);

/// A turn, which ends when this is dropped.
#[derive(Debug)]
pub(crate) struct Turn {
    /// `None` if nobody took the turn.
    turns: Option<Arc<Turns>>,
    client: Arc<Client>,
    since: Instant,
}

impl Turns {
    /// At most `at_once` turns at the same time.
    pub(crate) fn new(at_once: usize) -> Arc<Self> {
        Arc::new(Self(Mutex::new(FairQueue::new(at_once))))
    }

    fn turn(self: &Arc<Self>, client: Arc<Client>) -> Turn {
        Turn {
            turns: Some(Arc::clone(self)),
            client,
            since: Instant::now(),
        }
    }

    /// Waits for a turn of this client.
    pub(crate) async fn take(self: &Arc<Self>, client: &Arc<Client>) -> Turn {
        let (sender, receiver) = oneshot::channel();
        if lock(&self.0).enter(client, sender).is_ok() {
            return self.turn(Arc::clone(client));
        }
        receiver.await.expect("whoever has a turn passes it on")
    }

    /// Passes a turn that ended on to the next client.
    fn hand_over(self: &Arc<Self>) {
        loop {
            let Some((client, sender)) = lock(&self.0).hand_over() else {
                return;
            };
            let Err(mut unused) = sender.send(self.turn(client)) else {
                return;
            };
            // The client has disconnected. Disarm its turn, so that this loop passes it on and `drop` does not recurse.
            unused.turns = None;
        }
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        let Some(turns) = self.turns.take() else { return };
        lock(&turns.0).charge(&self.client, self.since.elapsed());
        turns.hand_over();
    }
}

fn micros(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt as _;
    use std::{future::Future, pin::Pin};

    type PendingTurn = Pin<Box<dyn Future<Output = Turn>>>;

    fn enqueue(turns: &Arc<Turns>, client: &Arc<Client>) -> PendingTurn {
        let turns = Arc::clone(turns);
        let client = Arc::clone(client);
        let mut pending: PendingTurn = Box::pin(async move { turns.take(&client).await });
        assert!(pending.as_mut().now_or_never().is_none(), "it waits");
        pending
    }

    #[test]
    fn a_client_with_many_calls_waits_for_a_client_with_few() {
        let budget = Budget::new(1 << 20);
        let turns = Turns::new(1);
        let greedy = Client::new(&budget);
        let modest = Client::new(&budget);

        let turn = turns.take(&greedy).now_or_never().expect("nobody else asks");
        let mut many: Vec<PendingTurn> = (0..64).map(|_| enqueue(&turns, &greedy)).collect();
        let mut one = enqueue(&turns, &modest);
        drop(turn);
        assert!(
            many[0].as_mut().now_or_never().is_none(),
            "the modest one goes first, although it came last"
        );
        assert!(one.as_mut().now_or_never().is_some());
        assert!(many[0].as_mut().now_or_never().is_some());
    }

    #[test]
    fn a_long_turn_delays_the_clients_next_turn() {
        let budget = Budget::new(1 << 20);
        let turns = Turns::new(1);
        let slow = Client::new(&budget);
        let quick = Client::new(&budget);
        let mut turn = turns.take(&slow).now_or_never().expect("nobody else asks");
        turn.since = turn
            .since
            .checked_sub(Duration::from_secs(1))
            .expect("the machine has run for a second");
        drop(turn);

        let turn = turns.take(&quick).now_or_never().expect("it is free");
        let mut second = enqueue(&turns, &slow);
        let mut third = enqueue(&turns, &quick);
        drop(turn);
        assert!(second.as_mut().now_or_never().is_none(), "it is a second ahead");
        assert!(third.as_mut().now_or_never().is_some());
        assert!(second.as_mut().now_or_never().is_some());
    }

    #[test]
    fn a_turn_whose_client_has_left_goes_to_the_next() {
        let budget = Budget::new(1 << 20);
        let turns = Turns::new(1);
        let client = Client::new(&budget);
        let turn = turns.take(&client).now_or_never().expect("it is free");
        let gone = enqueue(&turns, &client);
        let mut stays = enqueue(&turns, &client);
        let given = enqueue(&turns, &client);

        drop(gone);
        drop(turn);
        let turn = stays.as_mut().now_or_never().expect("it is next");
        drop(turn);
        // This client is given a turn, and leaves without using it.
        drop(given);
        assert!(turns.take(&client).now_or_never().is_some());
    }

    #[test]
    fn clients_are_keyed_by_address_except_on_loopback() {
        let clients = Clients::new(&Budget::new(1 << 20));
        let at = |address: [u8; 4], port| clients.at((address, port).into());
        let first = at([10, 0, 0, 1], 1);
        assert!(Arc::ptr_eq(&first, &at([10, 0, 0, 1], 2)));
        assert!(!Arc::ptr_eq(&first, &at([10, 0, 0, 2], 1)));
        assert!(!Arc::ptr_eq(&at([127, 0, 0, 1], 1), &at([127, 0, 0, 1], 1)));
    }

    #[test]
    fn a_steady_flow_of_new_clients_does_not_starve_a_client_that_is_ahead() {
        let budget = Budget::new(0);
        let mut queue = FairQueue::new(1);
        let mut running = Client::new(&budget);
        let ahead = Client::new(&budget);
        ahead.clock.store(micros(10 * TURN), Ordering::Relaxed);
        assert!(queue.enter(&running, "new").is_ok() && queue.enter(&ahead, "ahead").is_err());

        let mut served = Vec::new();
        for _ in 0..40 {
            assert!(queue.enter(&Client::new(&budget), "new").is_err());
            queue.charge(&running, TURN);
            let (client, name) = queue.hand_over().expect("somebody waits");
            running = client;
            served.push(name);
        }
        assert_eq!(served.iter().position(|name| *name == "ahead"), Some(30));
    }
}
