//! Decides which client may run calls next: few calls run at a time, and the client that has used the least time goes
//! first.
//!
//! Calls read disks and execute programs. Clients take turns of a few milliseconds, ordered by fair queuing: each
//! client has a clock that advances by the time that it used, and the client whose clock is furthest behind goes next.
//! The clock of a client that was idle is first set to the time of the others.

use std::{
    collections::{BTreeMap, HashMap},
    net::{IpAddr, SocketAddr},
    sync::{
        Arc, Mutex, Weak,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};
use sundog_platform::lock;
use sundog_rpc::{Budget, Purse};
use tokio::sync::oneshot;

/// How long a turn should last at most; a single call may take longer.
pub const TURN: Duration = Duration::from_millis(5);
/// How many addresses are remembered before those without connections are dropped.
const ADDRESSES_MAX: usize = 1_024;

/// A client: an address, or a single connection if it comes from this machine.
#[derive(Debug)]
pub struct Client {
    /// What its answers take from the budget.
    pub purse: Arc<Purse>,
    /// Its clock, in microseconds.
    clock: AtomicU64,
}

impl Client {
    /// A client that has not asked for anything yet.
    pub fn new(budget: &Arc<Budget>) -> Arc<Self> {
        Arc::new(Self { purse: Purse::new(budget), clock: AtomicU64::new(0) })
    }
}

/// All clients that are connected.
pub struct Clients {
    budget: Arc<Budget>,
    addresses: Mutex<HashMap<IpAddr, Weak<Client>>>,
}

impl Clients {
    /// A table without clients.
    pub fn new(budget: &Arc<Budget>) -> Self {
        Self { budget: Arc::clone(budget), addresses: Mutex::default() }
    }

    /// The client that a new connection belongs to.
    pub fn at(&self, from: SocketAddr) -> Arc<Client> {
        let address = from.ip().to_canonical();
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

/// Gives turns to clients.
#[derive(Debug)]
pub struct Turns(Mutex<State>);

#[derive(Debug)]
struct State {
    free: usize,
    /// The clock of the client that went last, in microseconds.
    clock: u64,
    /// The clients that wait, by clock and then by order of arrival.
    waiting: BTreeMap<(u64, u64), Waiting>,
    arrivals: u64,
}

#[derive(Debug)]
struct Waiting {
    client: Arc<Client>,
    give: oneshot::Sender<Turn>,
}

/// A turn, which ends when this is dropped.
#[derive(Debug)]
pub struct Turn {
    /// `None` if nobody took the turn.
    turns: Option<Arc<Turns>>,
    client: Arc<Client>,
    since: Instant,
}

impl Turns {
    /// At most `at_once` turns at the same time.
    pub fn new(at_once: usize) -> Arc<Self> {
        Arc::new(Self(Mutex::new(State { free: at_once, clock: 0, waiting: BTreeMap::new(), arrivals: 0 })))
    }

    fn turn(self: &Arc<Self>, client: Arc<Client>) -> Turn {
        Turn { turns: Some(Arc::clone(self)), client, since: Instant::now() }
    }

    /// Waits for a turn of this client.
    pub async fn take(self: &Arc<Self>, client: &Arc<Client>) -> Turn {
        let client = Arc::clone(client);
        let given = {
            let mut state = lock(&self.0);
            let at = client.clock.load(Ordering::Relaxed).max(state.clock);
            // The turn is charged in advance, so that a client that asks for many at once does not get them all before
            // the others.
            client.clock.store(at + micros(TURN), Ordering::Relaxed);
            if state.free > 0 {
                (state.free, state.clock) = (state.free - 1, at);
                return self.turn(client);
            }
            state.arrivals += 1;
            let place = (at, state.arrivals);
            let (give, given) = oneshot::channel();
            state.waiting.insert(place, Waiting { client, give });
            given
        };
        given.await.expect("whoever has a turn passes it on")
    }

    /// Passes a turn that ended on to the next client.
    fn pass_on(self: &Arc<Self>) {
        loop {
            let next = {
                let mut state = lock(&self.0);
                let Some(((clock, _), next)) = state.waiting.pop_first() else {
                    state.free += 1;
                    return;
                };
                state.clock = state.clock.max(clock);
                next
            };
            let Err(mut unused) = next.give.send(self.turn(next.client)) else { return };
            // The client has disconnected.
            unused.turns = None;
        }
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        let Some(turns) = self.turns.take() else { return };
        let used = micros(self.since.elapsed());
        let state = lock(&turns.0);
        let clock = self.client.clock.load(Ordering::Relaxed) + used;
        self.client.clock.store(clock.saturating_sub(micros(TURN)), Ordering::Relaxed);
        drop(state);
        turns.pass_on();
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

    type Asked = Pin<Box<dyn Future<Output = Turn>>>;

    fn ask(turns: &Arc<Turns>, client: &Arc<Client>) -> Asked {
        let (turns, client) = (Arc::clone(turns), Arc::clone(client));
        let mut asked: Asked = Box::pin(async move { turns.take(&client).await });
        assert!(asked.as_mut().now_or_never().is_none(), "it waits");
        asked
    }

    #[test]
    fn whoever_asks_a_lot_waits_for_those_who_ask_little() {
        let (budget, turns) = (Budget::new(1 << 20), Turns::new(1));
        let (greedy, modest) = (Client::new(&budget), Client::new(&budget));
        let turn = turns.take(&greedy).now_or_never().expect("nobody else asks");
        let mut many: Vec<Asked> = (0..64).map(|_| ask(&turns, &greedy)).collect();
        let mut one = ask(&turns, &modest);
        drop(turn);
        assert!(many[0].as_mut().now_or_never().is_none(), "the modest one goes first, although it came last");
        assert!(one.as_mut().now_or_never().is_some());
        assert!(many[0].as_mut().now_or_never().is_some());
    }

    #[test]
    fn a_long_turn_is_made_up_for() {
        let (budget, turns) = (Budget::new(1 << 20), Turns::new(1));
        let (slow, quick) = (Client::new(&budget), Client::new(&budget));
        let mut turn = turns.take(&slow).now_or_never().expect("nobody else asks");
        turn.since = turn.since.checked_sub(Duration::from_secs(1)).expect("the machine has run for a second");
        drop(turn);
        let turn = turns.take(&quick).now_or_never().expect("it is free");
        let (mut second, mut third) = (ask(&turns, &slow), ask(&turns, &quick));
        drop(turn);
        assert!(second.as_mut().now_or_never().is_none(), "it is a second ahead");
        assert!(third.as_mut().now_or_never().is_some());
        assert!(second.as_mut().now_or_never().is_some());
    }

    #[test]
    fn a_turn_whose_client_has_left_goes_to_the_next() {
        let (budget, turns) = (Budget::new(1 << 20), Turns::new(1));
        let client = Client::new(&budget);
        let turn = turns.take(&client).now_or_never().expect("it is free");
        let (gone, mut stays, given) = (ask(&turns, &client), ask(&turns, &client), ask(&turns, &client));
        drop(gone);
        drop(turn);
        let turn = stays.as_mut().now_or_never().expect("it is next");
        drop(turn);
        // This client is given a turn, and leaves without using it.
        drop(given);
        assert!(turns.take(&client).now_or_never().is_some());
    }

    #[test]
    fn an_address_is_one_client_and_on_this_machine_a_connection_is() {
        let clients = Clients::new(&Budget::new(1 << 20));
        let at = |address: [u8; 4], port| clients.at((address, port).into());
        let first = at([10, 0, 0, 1], 1);
        assert!(Arc::ptr_eq(&first, &at([10, 0, 0, 1], 2)));
        assert!(!Arc::ptr_eq(&first, &at([10, 0, 0, 2], 1)));
        assert!(!Arc::ptr_eq(&at([127, 0, 0, 1], 1), &at([127, 0, 0, 1], 1)));
    }
}
