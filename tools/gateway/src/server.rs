//! Starts and ends the gateway.

use crate::{
    Control, Listeners, Node,
    clock::Clock,
    fault::Kind,
    grpc,
    holdback::Holdback,
    http,
    idle::Idle,
    journal::{Journal, Record},
    landing::{self, Leaders, Market, ThirdParty},
    plan::Plan,
    pool::Pool,
    scope::Positions,
    setup::Setup,
    shared::{FAULT_PERMITS_MAX, RootBank, Shared},
    websocket::Sockets,
};
use axum::Router;
use std::{
    sync::{Arc, Mutex},
    time::Duration,
};
use tokio::{runtime::Runtime, sync::Semaphore};

pub use crate::journal::Output;

/// How long released requests may take to reach the record. This outlasts a call to a node that does not respond.
const RELEASE_WAIT: Duration = Duration::from_secs(15);
/// Threads that wait for the cluster. Further waits queue.
const BLOCKING_THREADS_MAX: usize = 64;

/// A running gateway. Dropping it closes its ports.
pub struct Gateway {
    pub(crate) shared: Arc<Shared>,
    runtime: Runtime,
    listeners: Listeners,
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
        builder
            .worker_threads(1)
            .max_blocking_threads(BLOCKING_THREADS_MAX)
            .thread_name("gateway");
        let runtime = builder.enable_all().build()?;
        let _context = runtime.enter();

        let pool = Arc::new(Pool::new(nodes)?);
        let clock = Clock::follow(pool.client(pool.primary).clone())?;
        assert!(
            plan.lags().iter().all(|lag| pool.lagging_by(*lag).is_some()),
            "every lag has its node"
        );

        let shared = Arc::new(Shared {
            is_calm: plan.kinds().is_empty(),
            positions: Mutex::new(Positions::new(plan.scope.clone())),
            selector: Mutex::default(),
            plan,
            journal: Journal::start(output, Arc::clone(&pool), Arc::clone(&clock))?,
            clock,
            setup: Setup::default(),
            idle: Idle::default(),
            sockets: Sockets::default(),
            holdback: Holdback::default(),
            leaders: Leaders::new(&pool),
            market: Market::default(),
            third_party: ThirdParty::default(),
            root_bank: RootBank::default(),
            fault_permits: Arc::new(Semaphore::new(FAULT_PERMITS_MAX)),
            pool,
            control,
        });
        listeners.serve(&Router::new().fallback(http::respond).with_state(Arc::clone(&shared)))?;
        Ok(Self {
            shared,
            runtime,
            listeners,
        })
    }

    /// Relays [`Listeners::grpc_url`] to a node's Yellowstone URL. If that is empty, connections are closed at once.
    pub fn relay_grpc(&self, url: &str) -> anyhow::Result<()> {
        let _context = self.runtime.enter();
        let listener = self.listeners.grpc.try_clone()?;
        listener.set_nonblocking(true)?;
        let node = url.trim_start_matches("http://").parse().ok();
        let listener = tokio::net::TcpListener::from_std(listener)?;
        self.runtime
            .spawn(grpc::serve(Arc::clone(&self.shared), listener, node));
        Ok(())
    }

    /// If the plan has congestion, blocks until most recent blocks show its price. Call it before the app starts, when
    /// the wait cannot time out a request or age a blockhash.
    pub fn fill_fee_history(&self) {
        if self.shared.plan.reads_fees && self.shared.plan.kinds().contains(&Kind::Congestion) {
            let _context = self.runtime.enter();
            landing::fill_fee_history(&self.shared);
        }
    }

    /// Lets the runner's preload skip idle time. Give the slot time if the chain is instant and has cheatcodes. On
    /// any other chain, time is skipped only after the fault's transaction has expired.
    pub fn allow_skips(&self, slot_time: Option<Duration>) {
        self.shared.idle.slot_time.get_or_init(|| slot_time);
    }

    /// Whether this cluster has a leader whose blocks can be abandoned without halting it.
    pub fn can_fork(&self) -> bool {
        self.shared.leaders.minority().is_some()
    }

    /// Ends all faults, lets transactions in flight land, and compares the traffic with the chain.
    pub fn finish(self) -> Record {
        let Shared {
            clock,
            journal,
            fault_permits,
            ..
        } = &*self.shared;
        let ended = clock.stamp();
        clock.release();

        // A faulted request returns its permit only after it has reached the journal.
        let all_permits =
            async { tokio::time::timeout(RELEASE_WAIT, fault_permits.acquire_many(FAULT_PERMITS_MAX as u32)).await };
        let is_all_recorded = self.runtime.block_on(all_permits).is_ok();

        let mut record = journal.conclude(ended);
        record.is_complete &= is_all_recorded;
        record
    }
}

impl Drop for Gateway {
    fn drop(&mut self) {
        // The runtime waits for its blocking threads.
        self.shared.clock.release();
    }
}
