//! The state that all of the gateway's requests and connections share.

use crate::{
    Control,
    call::Call,
    clock::Clock,
    fault::Fault,
    holdback::Holdback,
    idle::Idle,
    journal::{Exchange, Journal},
    landing::{Leaders, Market, ThirdParty},
    plan::Plan,
    pool::Pool,
    scope::Positions,
    selector::{FaultSelector, Target},
    setup::Setup,
    websocket::Sockets,
};
use std::sync::{
    Arc, Mutex,
    atomic::{AtomicBool, Ordering},
};
use sundog_types::lock;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Requests and transactions that faults may delay at once. Further ones get no fault.
pub(crate) const FAULT_PERMITS_MAX: usize = 1_024;

/// What all requests share.
pub(crate) struct Shared {
    pub plan: Plan,
    /// Whether the plan has no fault, so that requests need not be parsed on their way.
    pub is_calm: bool,
    pub positions: Mutex<Positions>,
    pub selector: Mutex<FaultSelector>,
    pub pool: Arc<Pool>,
    pub control: Box<dyn Control>,
    pub clock: Arc<Clock>,
    pub journal: Journal,
    pub setup: Setup,
    pub idle: Idle,
    pub sockets: Sockets,
    pub holdback: Holdback,
    pub leaders: Leaders,
    pub market: Market,
    pub third_party: ThirdParty,
    pub root_bank: RootBank,
    /// Each fault in progress owns a permit, so the gateway can wait for them all when it finishes.
    pub fault_permits: Arc<Semaphore>,
}

impl Shared {
    /// Gives a call its position among the app's requests, notes that in the exchange, and returns the call's fault.
    pub(crate) fn count_and_select_fault(
        &self,
        call: &Call,
        target: &Target,
        exchange: &mut Exchange,
    ) -> Option<Fault> {
        // Airdrops are set-up, so their confirmations get neither a position nor a fault.
        if self.setup.confirms_airdrop(call) {
            return None;
        }

        // A bundle counts as one transaction, with its id in place of a signature.
        let signature = call.bundle_id().or_else(|| call.signatures().pop());
        let position = lock(&self.positions).next(&call.method, signature.as_deref(), exchange.origin.as_deref());
        exchange.position = position.in_test;

        let origin = exchange.origin.as_deref();
        let plan = self.plan.for_origin(origin);
        let mut fault = None;
        if let Some(trigger) = &position.in_scope {
            fault = lock(&self.selector).select(&plan, trigger, target);
            // A later fault will break this transaction's subscription, so it must not be confirmed before then.
            if fault.is_none()
                && plan.loses_notification_of(trigger)
                && let Some(signature) = signature
            {
                self.holdback.begin(signature, &self.clock);
            }
        }

        self.idle.note_call(&call.method, origin, fault.is_some());
        fault
    }

    /// A permit to delay one request, unless too many are delayed. The record stays open until it is dropped.
    pub(crate) fn try_fault_permit(&self) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.fault_permits).try_acquire_owned().ok()
    }

    /// Runs work that waits for the cluster on a blocking thread. `None` if the work panics or is cancelled.
    pub(crate) async fn blocking<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Arc<Self>) -> T + Send + 'static,
    ) -> Option<T> {
        let shared = Arc::clone(self);
        tokio::task::spawn_blocking(move || work(&shared)).await.ok()
    }
}

/// Whether leaders resolve lookup tables in their root bank. Once set, this lasts for the rest of the run.
#[derive(Default)]
pub(crate) struct RootBank(AtomicBool);

impl RootBank {
    pub(crate) fn enforce(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    pub(crate) fn is_enforced(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}
