//! Starts and ends the gateway.

use crate::{
    Control, Listeners, Node,
    call::Call,
    clock::Clock,
    fault::Fault,
    http,
    journal::{Exchange, Journal, Record},
    landing::{Leaders, Market},
    lock,
    plan::Plan,
    pool::Pool,
    scope::Positions,
    setup::Setup,
    websocket::Sockets,
};
use axum::Router;
use std::sync::{Arc, Mutex, mpsc::SyncSender};
use tokio::{runtime::Runtime, sync::Semaphore};

/// Requests and transactions that faults may delay at once. Further ones meet no fault.
pub(crate) const HELD_MAX: usize = 1_024;
/// Threads that wait for the cluster. Further waits queue.
const BLOCKING_THREADS_MAX: usize = 64;

/// What becomes of the traffic that the gateway sees.
pub enum Output {
    /// It is kept for [`Gateway::finish`].
    Record,
    /// Only the faults are reported, one line each. Lines are lost while the channel is full.
    Lines(SyncSender<String>),
}

/// What all requests share.
pub(crate) struct Shared {
    pub plan: Plan,
    /// Whether the plan has no fault, so that requests need not be parsed on their way.
    pub is_calm: bool,
    pub positions: Mutex<Positions>,
    pub pool: Arc<Pool>,
    pub control: Box<dyn Control>,
    pub clock: Arc<Clock>,
    pub journal: Journal,
    pub setup: Setup,
    pub sockets: Sockets,
    pub leaders: Leaders,
    pub market: Market,
    pub held: Arc<Semaphore>,
}

impl Shared {
    /// Counts a call, notes its position in the exchange, and returns the fault that it meets.
    pub fn fault_for(&self, call: &Call, signature: Option<&str>, exchange: &mut Exchange) -> Option<Fault> {
        if self.setup.confirms_airdrop(call) {
            return None;
        }
        let position = lock(&self.positions).next(&call.method, signature, exchange.origin.as_deref());
        exchange.position = position.in_test;
        self.plan.fault_at(&position.in_scope?)
    }

    /// Runs work that waits for the cluster on a thread of its own.
    pub async fn blocking<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Arc<Self>) -> T + Send + 'static,
    ) -> Option<T> {
        let shared = Arc::clone(self);
        tokio::task::spawn_blocking(move || work(&shared)).await.ok()
    }
}

/// A running gateway. Dropping it closes its ports.
pub struct Gateway {
    pub(crate) shared: Arc<Shared>,
    _runtime: Runtime,
    _listeners: Listeners,
}

impl Gateway {
    /// Starts to serve. `nodes` must hold a lagging node for each of the plan's lags.
    pub fn start(
        mut listeners: Listeners,
        nodes: Vec<Node>,
        control: Box<dyn Control>,
        plan: Plan,
        output: Output,
    ) -> anyhow::Result<Self> {
        let mut builder = tokio::runtime::Builder::new_multi_thread();
        builder.worker_threads(1).max_blocking_threads(BLOCKING_THREADS_MAX).thread_name("gateway");
        let runtime = builder.enable_all().build()?;
        let _context = runtime.enter();
        let pool = Arc::new(Pool::new(nodes)?);
        let clock = Clock::follow(pool.client(pool.primary).clone())?;
        assert!(plan.lags().iter().all(|lag| pool.lagging_by(*lag).is_some()), "every lag has its node");
        let shared = Arc::new(Shared {
            is_calm: plan.kinds().is_empty(),
            positions: Mutex::new(Positions::new(plan.scope.clone())),
            plan,
            journal: Journal::start(output, Arc::clone(&pool), Arc::clone(&clock))?,
            clock,
            setup: Setup::default(),
            sockets: Sockets::default(),
            leaders: Leaders::new(&pool),
            market: Market::default(),
            held: Arc::new(Semaphore::new(HELD_MAX)),
            pool,
            control,
        });
        listeners.serve(&Router::new().fallback(http::respond).with_state(Arc::clone(&shared)))?;
        Ok(Self { shared, _runtime: runtime, _listeners: listeners })
    }

    /// Whether this cluster has a leader whose blocks can be abandoned without halting it.
    pub fn can_fork(&self) -> bool {
        self.shared.leaders.minority().is_some()
    }

    /// Ends all faults, lets transactions in flight land, and compares the traffic with the chain.
    pub fn finish(self) -> Record {
        let Shared { clock, journal, .. } = &*self.shared;
        let ended = clock.stamp();
        clock.release();
        journal.conclude(ended)
    }
}

impl Drop for Gateway {
    fn drop(&mut self) {
        // The runtime waits for its blocking threads.
        self.shared.clock.release();
    }
}
