//! Decides how a JSON-RPC request is served: as test code, as a cheat or airdrop, or as the product's with a fault.
//!
//! The *product* is the code that the tests call. A request's *position*, such as "the second `getBalance` after the
//! third transaction", is how a plan names it. A plan's *scope* says which requests can get a fault: all of them, only
//! the product's, or only the product's in certain tests.

use super::{
    injection::{self, Injection},
    relay::Relay,
};
use crate::{
    call::Call,
    fault::{FEE_QUERIES, FOLLOWS_SLOTS, Fault, Kind, QUICKNODE_FEES, SEND, SEND_BUNDLE},
    landing,
    read_service::ReadRefusal,
    selector::Target,
    setup,
    shared::Shared,
};
use axum::response::Response;
use std::{
    sync::Arc,
    time::{Duration, Instant},
};
use sundog_types::lock;

/// How long a fee query may wait for congestion to show in its median. Apps rarely have a shorter timeout.
const PRICE_WAIT: Duration = Duration::from_secs(2);

/// A request with its calls.
pub(super) struct ParsedRequest {
    shared: Arc<Shared>,
    relay: Relay,
    calls: Vec<Call>,
    /// The call that gives the request its position: its only call, or a placeholder for the whole batch. `None` if
    /// the request is malformed.
    counted_call: Option<Call>,
}

impl ParsedRequest {
    pub(super) fn new(relay: Relay) -> Self {
        let calls = relay.exchange.calls();
        let counted_call = match calls.first() {
            Some(_) if relay.is_batch() => Some(Call::batch()),
            first => first.cloned(),
        };
        Self {
            shared: Arc::clone(&relay.shared),
            relay,
            calls,
            counted_call,
        }
    }

    /// Serves the request and records it.
    pub(super) async fn serve(mut self) -> Response {
        let origin = self.relay.exchange.origin.as_deref();
        let is_test_code = self.shared.plan.scope.is_test_code(origin);

        // A lagging node may hide the product's own writes, but not what the test has set up.
        if !is_test_code && !self.shared.plan.for_origin(origin).lags().is_empty() {
            self.shared
                .blocking(|shared| shared.setup.await_pending(&shared.pool, &shared.clock))
                .await;
        }

        let response = if is_test_code {
            self.serve_test_code().await
        } else if self.has_cheat_or_airdrop() {
            self.serve_cheat_or_airdrop().await
        } else if let Some(call) = self.counted_call.take() {
            self.serve_product(&call).await
        } else {
            // The node produces the error for a malformed request.
            self.relay.forward(self.shared.pool.primary).await
        };

        self.relay.record().await;
        response
    }

    /// Test code gets current data and no fault.
    async fn serve_test_code(&mut self) -> Response {
        let shared = &self.shared;
        for call in &self.calls {
            if let Some(transaction) = call.transaction() {
                let writes: Vec<&str> = transaction.writes.iter().map(String::as_str).collect();
                shared.market.end_congestion_of(&writes);
            } else if setup::is_cheat_or_airdrop(call) {
                shared.market.end_congestion_of(&call.subjects());
            }
        }

        // Test code is outside the scope, so this only counts the request. Counting it gives the product's requests the
        // same positions as under a plan whose scope is all requests.
        if let Some(call) = &self.counted_call
            && !self.has_cheat_or_airdrop()
        {
            let fault = shared.count_and_select_fault(call, &Target::default(), &mut self.relay.exchange);
            assert!(fault.is_none(), "test code is only counted");
        }

        let response = self.relay.forward(shared.pool.primary).await;
        if self.calls.iter().any(Call::is_send) || self.has_cheat_or_airdrop() {
            self.note_test_code_changes();
        }
        response
    }

    /// Makes the product's next request wait until the lagging nodes have what this request changed.
    fn note_test_code_changes(&self) {
        let mut signatures = self.signatures_returned_by("requestAirdrop");
        self.shared.setup.exempt_airdrops(&signatures);

        signatures.extend(self.signatures_returned_by(SEND));
        // `sendBundle` returns the bundle's id, so these signatures come from the request.
        for call in &self.calls {
            if call.method == SEND_BUNDLE {
                signatures.extend(call.signatures());
            }
        }
        self.shared.setup.add_pending(signatures);
    }

    /// A cheat or airdrop gets no fault, and returns only once the lagging nodes have its effect.
    async fn serve_cheat_or_airdrop(&mut self) -> Response {
        for call in &self.calls {
            self.shared.market.end_congestion_of(&call.subjects());
        }

        let response = self.relay.forward(self.shared.pool.primary).await;
        let airdrops = self.signatures_returned_by("requestAirdrop");
        self.shared
            .blocking(|shared| shared.setup.await_propagation(&shared.pool, &shared.clock, airdrops))
            .await;
        response
    }

    async fn serve_product(&mut self, call: &Call) -> Response {
        let fault = self.select_fault(call).await;
        let is_refused = fault.as_ref().is_some_and(|fault| fault.kind.is_refusal());
        if !is_refused {
            self.await_chain_faults(call).await;
        }

        // QuickNode's fee estimate must sample our competing bids, or it would not show the congestion.
        if self.calls.iter().any(|call| call.method == QUICKNODE_FEES)
            && let Some(request) = self.shared.market.redirect_queries(&self.relay.exchange.request)
        {
            self.relay.exchange.request = request.into();
        }

        let hits_one_member = fault.as_ref().is_some_and(|fault| fault.member.is_some());
        let response = if hits_one_member {
            injection::serve_batch(&mut self.relay, fault).await
        } else {
            Injection::serve(&mut self.relay, call, fault).await
        };

        for call in &self.calls {
            self.shared.holdback.note_response(call);
        }
        response
    }

    /// Counts the request, and returns its fault.
    async fn select_fault(&mut self, call: &Call) -> Option<Fault> {
        let target = self.target(call).await;
        let fault = self
            .shared
            .count_and_select_fault(call, &target, &mut self.relay.exchange)?;

        // These two faults hide that a send took effect. A plan names a batch only by its position, so it may assign
        // one of them to a batch without a send. Such a batch gets no fault.
        let needs_send = matches!(fault.kind, Kind::LostResponse | Kind::GatewayTimeout);
        if needs_send && self.relay.is_batch() && !target.member_is_send.contains(&true) {
            return None;
        }
        Some(fault)
    }

    /// Describes the request to the selector, so that it gets only a fault that can affect it.
    async fn target(&self, call: &Call) -> Target {
        let mut target = Target {
            has_socket: self.shared.sockets.has_exposed(),
            has_refusable_read: self.calls.iter().any(|call| ReadRefusal::of(call).is_some()),
            ..Target::default()
        };
        if self.relay.is_batch() {
            target.member_is_send = self.calls.iter().map(|call| call.method == SEND).collect();
        } else if call.method == SEND && !self.shared.is_calm {
            target.creates_account = call
                .decode()
                .is_some_and(|sent| landing::creates_account(&sent.message));

            // Looking at the tables takes RPC calls, so do that only if the fault can still happen.
            if !self.shared.root_bank.is_enforced() && self.shared.plan.kinds().contains(&Kind::UnrootedTable) {
                target.needs_unrooted_table = self.relay.unrooted_table(call).await.is_some();
            }
        }
        target
    }

    /// Delays a call until the chain shows the faults of other requests that the call should see.
    async fn await_chain_faults(&mut self, call: &Call) {
        let method = call.method.as_str();
        if FEE_QUERIES.contains(&method) {
            self.start_congestion_early(call).await;
        } else if FOLLOWS_SLOTS.contains(&method) {
            self.shared.leaders.await_gap().await;
        } else if method == SEND {
            // A resend must not land while we are making the first copy fail.
            self.shared.third_party.wait_until_idle().await;
        }
    }

    /// Starts the next transaction's congestion now, so that an app which asks for fees first learns the price.
    async fn start_congestion_early(&mut self, fee_query: &Call) {
        let Some(fault) = self.fault_of_next_send() else { return };
        if fault.kind != Kind::Congestion || !self.relay.acquire_fault_permit() {
            return;
        }

        let accounts = fee_query.priced_accounts();
        let blocks = fault.length;
        let deadline = Instant::now() + PRICE_WAIT;
        let congest = move |shared: &Arc<Shared>| {
            let account = landing::congest(shared, &accounts, blocks)?;
            landing::await_price(shared, &accounts, deadline);
            Some(account)
        };
        let Some(congested_account) = self.shared.blocking(congest).await else {
            return;
        };

        // The fault is normally recorded with the send. If the app has ended, that send is not going to come, so record
        // the fault with this fee query. The detail of a congestion is the account that it congested, if any.
        if self.shared.clock.has_app_ended() {
            self.relay.exchange.fault = Some(fault);
            self.relay.exchange.detail = congested_account;
        }
    }

    /// The fault that is planned for the next new transaction from this request's origin.
    fn fault_of_next_send(&self) -> Option<Fault> {
        let origin = self.relay.exchange.origin.as_deref();
        let next_send = lock(&self.shared.positions).next_send(origin)?;
        self.shared.plan.for_origin(origin).fault_at(&next_send)
    }

    fn has_cheat_or_airdrop(&self) -> bool {
        self.calls.iter().any(setup::is_cheat_or_airdrop)
    }

    /// The signatures that the node returned to the calls of a method.
    fn signatures_returned_by(&self, method: &str) -> Vec<String> {
        let replies = self.relay.exchange.outcome.replies(&self.calls);
        let mut signatures = Vec::new();
        for (call, reply) in self.calls.iter().zip(replies) {
            if call.method == method
                && let Some(signature) = reply["result"].as_str()
            {
                signatures.push(signature.to_owned());
            }
        }
        signatures
    }
}
