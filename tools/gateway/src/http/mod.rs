//! Serves an HTTP request: picks its fault, carries that out, and records what happened.

mod injection;
mod provider;
mod relay;

pub(crate) use provider::refusal;

use crate::{
    call::{Call, REQUEST_BYTES_MAX},
    dealer::Target,
    fault::{FEE_QUERIES, FOLLOWS_SLOTS, Fault, Kind, QUICKNODE_FEES, SEND, SEND_BUNDLE},
    idle,
    journal::Exchange,
    landing,
    origin::Origin,
    setup,
    shared::Shared,
    websocket,
};
use axum::{
    Extension,
    extract::{Request, State},
    http::{Method, StatusCode, header},
    response::{IntoResponse as _, Response},
};
use hyper::body::Body as _;
use injection::Injection;
use relay::Relay;
use std::{
    sync::Arc,
    time::{Duration, Instant},
};
use sundog_net::connection_limit::ConnectionPermit;
use sundog_types::lock;
use tokio::sync::watch;

/// How long a request body may take to arrive.
const BODY_WAIT: Duration = Duration::from_secs(30);
/// How long a fee query may wait for congestion to show in its median. Apps rarely have a shorter timeout.
const PRICE_WAIT: Duration = Duration::from_secs(2);

pub(crate) async fn respond(
    State(shared): State<Arc<Shared>>,
    Extension(permit): Extension<Arc<ConnectionPermit>>,
    request: Request,
) -> Response {
    if request
        .headers()
        .get(header::UPGRADE)
        .is_some_and(|to| to.as_bytes().eq_ignore_ascii_case(b"websocket"))
    {
        return websocket::upgrade(shared, permit, request).await;
    }
    let (mut head, body) = request.into_parts();
    let origin = Origin::take_from_headers(&mut head.headers);
    if let Some(wanted_ms) = head.uri.path().strip_prefix(idle::PATH) {
        return skip_idle_time(&shared, origin, wanted_ms).await.into_response();
    }

    let _in_flight = shared.idle.begin_request();
    if head.method != Method::POST || body.size_hint().lower() > REQUEST_BYTES_MAX as u64 {
        let response = shared.pool.forward(shared.pool.primary, &head, body).await;
        if head.method == Method::POST && !shared.is_calm {
            shared
                .blocking(|shared| shared.setup.spread(&shared.pool, &shared.clock, Vec::new()))
                .await;
        }
        return response.unwrap_or_else(|| refusal(StatusCode::BAD_GATEWAY));
    }
    let closing = |status| (status, [(header::CONNECTION, "close")]).into_response();
    let body = match tokio::time::timeout(BODY_WAIT, axum::body::to_bytes(body, REQUEST_BYTES_MAX)).await {
        Ok(Ok(body)) => body,
        Ok(Err(_)) => return closing(StatusCode::PAYLOAD_TOO_LARGE),
        Err(_) => return closing(StatusCode::REQUEST_TIMEOUT),
    };
    if setup::rewrites_history(&body) {
        shared.journal.settle().await;
    }

    // Sends are always counted, because the position of a gRPC connection depends on them.
    let may_send = str::from_utf8(&body).is_ok_and(|text| text.contains(SEND) || text.contains(SEND_BUNDLE));
    let is_plain = shared.is_calm && origin.is_none() && !may_send;
    let exchange = Exchange {
        origin,
        ..Exchange::new(shared.clock.stamp(), body)
    };
    let (app, _is_waiting) = watch::channel(());
    let mut relay = Relay::new(Arc::clone(&shared), head, exchange, app);
    if is_plain {
        let response = relay.forward(shared.pool.primary).await;
        relay.record().await;
        return response;
    }
    // A fault must run to its end and be recorded even if the app hangs up.
    let parsed = Parsed::new(relay);
    tokio::spawn(parsed.serve())
        .await
        .unwrap_or_else(|_| refusal(StatusCode::INTERNAL_SERVER_ERROR))
}

/// Responds to the runner's preload. `wanted_ms` is the rest of the request's path.
async fn skip_idle_time(shared: &Arc<Shared>, origin: Option<Arc<Origin>>, wanted_ms: &str) -> String {
    let wanted = wanted_ms.parse().ok().map(Duration::from_millis);
    let skipped = shared
        .blocking(move |shared| idle::skip(&shared.idle, &shared.pool, origin?.test.as_deref()?, wanted?))
        .await;
    skipped.flatten().unwrap_or_default().as_millis().to_string()
}

/// A request whose calls decide how it is served.
struct Parsed {
    shared: Arc<Shared>,
    relay: Relay,
    calls: Vec<Call>,
    /// What is counted: the only call, or one that stands for the batch. `None` if the request is malformed.
    whole: Option<Call>,
}

impl Parsed {
    fn new(relay: Relay) -> Self {
        let calls = relay.exchange.calls();
        let whole = calls
            .first()
            .map(|call| if relay.is_batch() { Call::batch() } else { call.clone() });
        Self {
            shared: Arc::clone(&relay.shared),
            relay,
            calls,
            whole,
        }
    }

    async fn serve(mut self) -> Response {
        let origin = self.relay.exchange.origin.as_deref();
        let is_test_code = self.shared.plan.scope.is_set_up(origin);
        if !is_test_code && !self.shared.plan.for_origin(origin).lags().is_empty() {
            self.shared
                .blocking(|shared| shared.setup.catch_up(&shared.pool, &shared.clock))
                .await;
        }

        let response = if is_test_code {
            self.serve_test_code().await
        } else if self.calls.iter().any(setup::is_setup) {
            self.set_up().await
        } else if let Some(call) = self.whole.take() {
            self.serve_product(&call).await
        } else {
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
                shared
                    .market
                    .spare(&Vec::from_iter(transaction.writes.iter().map(String::as_str)));
            } else if setup::is_setup(call) {
                shared.market.spare(&call.subjects());
            }
        }
        if let Some(call) = self.whole.as_ref().filter(|_| !self.calls.iter().any(setup::is_setup)) {
            let fault = shared.fault_for(call, &Target::default(), &mut self.relay.exchange);
            assert!(fault.is_none(), "test code is only counted");
        }

        let response = self.relay.forward(shared.pool.primary).await;
        if self.calls.iter().any(|call| call.is_send() || setup::is_setup(call)) {
            let airdrops = self.signatures_from("requestAirdrop");
            shared.setup.exempt(&airdrops);
            let bundled = self
                .calls
                .iter()
                .filter(|call| call.method == SEND_BUNDLE)
                .flat_map(Call::signatures);
            shared
                .setup
                .defer([airdrops, self.signatures_from(SEND), bundled.collect()].concat());
        }
        response
    }

    /// The signatures that the node returned to the calls of a method.
    fn signatures_from(&self, method: &str) -> Vec<String> {
        let mut signatures = Vec::new();
        for (call, reply) in self.calls.iter().zip(self.relay.exchange.outcome.replies(&self.calls)) {
            if call.method == method {
                signatures.extend(reply["result"].as_str().map(str::to_owned));
            }
        }
        signatures
    }

    async fn set_up(&mut self) -> Response {
        for call in &self.calls {
            self.shared.market.spare(&call.subjects());
        }
        let response = self.relay.forward(self.shared.pool.primary).await;
        let airdrops = self.signatures_from("requestAirdrop");
        self.shared
            .blocking(|shared| shared.setup.spread(&shared.pool, &shared.clock, airdrops))
            .await;
        response
    }

    async fn serve_product(&mut self, call: &Call) -> Response {
        let target = self.target(call).await;
        let mut fault = self.shared.fault_for(call, &target, &mut self.relay.exchange);
        if self.relay.is_batch() && !target.members.contains(&true) {
            fault.take_if(|fault| matches!(fault.kind, Kind::LostResponse | Kind::GatewayTimeout));
        }

        if !fault.as_ref().is_some_and(|fault| fault.kind.is_refusal()) {
            if FEE_QUERIES.contains(&call.method.as_str()) {
                self.reveal_congestion(call).await;
            } else if FOLLOWS_SLOTS.contains(&call.method.as_str()) {
                self.shared.leaders.await_gap().await;
            } else if call.method == SEND {
                drop(self.shared.stranger.race.lock().await);
            }
        }
        if self.calls.iter().any(|call| call.method == QUICKNODE_FEES)
            && let Some(request) = self.shared.market.redirect_queries(&self.relay.exchange.request)
        {
            self.relay.exchange.request = request.into();
        }

        let response = match fault {
            Some(fault @ Fault { member: Some(_), .. }) => injection::serve_batch(&mut self.relay, Some(fault)).await,
            fault => Injection::serve(&mut self.relay, call, fault).await,
        };
        for call in &self.calls {
            self.shared.holdback.note_response(call);
        }
        response
    }

    async fn target(&self, call: &Call) -> Target {
        let mut target = Target {
            has_socket: self.shared.sockets.has_exposed(),
            ..Target::default()
        };
        if self.relay.is_batch() {
            target.members = self.calls.iter().map(|call| call.method == SEND).collect();
        } else if call.method == SEND && !self.shared.is_calm {
            target.creates_account = call
                .decode()
                .is_some_and(|sent| landing::creates_account(&sent.message));
            let may_enforce =
                !self.shared.root_bank.is_enforced() && self.shared.plan.kinds().contains(&Kind::UnrootedTable);
            target.needs_unrooted_table = may_enforce && self.relay.unrooted_table(call).await.is_some();
        }
        target
    }

    /// Starts the next transaction's congestion early, so that an app which asks for fees first learns the price.
    async fn reveal_congestion(&mut self, call: &Call) -> Option<()> {
        let origin = self.relay.exchange.origin.as_deref();
        let next = lock(&self.shared.positions).next_send(origin)?;
        let fault = self
            .shared
            .plan
            .for_origin(origin)
            .fault_at(&next)
            .filter(|fault| fault.kind == Kind::Congestion)?;
        self.relay.hold()?;

        let accounts = call.priced_accounts();
        let (blocks, deadline) = (fault.length, Instant::now() + PRICE_WAIT);
        let reveal = move |shared: &Arc<Shared>| {
            landing::congest(shared, &accounts, blocks).inspect(|_| landing::await_price(shared, &accounts, deadline))
        };
        let account = self.shared.blocking(reveal).await?;
        // The send that would carry the fault is not going to come.
        if self.shared.clock.is_released() {
            (self.relay.exchange.fault, self.relay.exchange.detail) = (Some(fault), account);
        }
        Some(())
    }
}
