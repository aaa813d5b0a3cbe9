//! Serves an HTTP request: picks its fault, carries that out, and records what happened.

use crate::{
    Commitment, Transaction,
    call::Call,
    fault::{FEES, Fault, Kind, SEND},
    journal::{Exchange, Outcome, Traffic},
    landing,
    origin::Origin,
    server::Shared,
    setup,
    tables::Tables,
    websocket,
};
use axum::{
    Extension,
    body::{Body, Bytes},
    extract::{Request, State},
    http::{HeaderValue, Method, StatusCode, header, request::Parts},
    response::{IntoResponse as _, Response},
};
use hyper::body::Body as _;
use serde_json::json;
use std::{io, sync::Arc, time::Duration};
use sundog_faults::DiversionStep;
use sundog_net::places::Seat;
use tokio::sync::OwnedSemaphorePermit;

/// The longest request that a node takes, except for cheats. Longer ones are streamed to a node, which decides.
pub(crate) const REQUEST_BYTES_MAX: usize = 50 * 1024;
/// The longest response that is recorded. Longer ones are streamed to the app.
pub(crate) const RECORDED_BYTES_MAX: usize = 256 * 1024;
/// How long a request body may take to arrive.
const BODY_WAIT: Duration = Duration::from_secs(30);

pub(crate) async fn respond(
    State(shared): State<Arc<Shared>>,
    Extension(seat): Extension<Arc<Seat>>,
    request: Request,
) -> Response {
    if request.headers().get(header::UPGRADE).is_some_and(|to| to.as_bytes().eq_ignore_ascii_case(b"websocket")) {
        return websocket::upgrade(shared, seat, request).await;
    }
    let (mut head, body) = request.into_parts();
    let origin = Origin::take_from_headers(&mut head.headers);
    if head.method != Method::POST || body.size_hint().lower() > REQUEST_BYTES_MAX as u64 {
        let response = shared.pool.forward(shared.pool.primary, &head, body).await;
        if head.method == Method::POST && !shared.is_calm {
            shared.blocking(|shared| shared.setup.spread(&shared.pool, &shared.clock, Vec::new())).await;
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

    let exchange = Exchange { origin, ..Exchange::new(shared.clock.stamp(), body) };
    let relay = Relay { shared, head, exchange };
    if relay.shared.is_calm && relay.exchange.origin.is_none() {
        return relay.pass_through().await;
    }
    // A fault must run to its end and be recorded even if the app hangs up.
    tokio::spawn(relay.under_conditions()).await.unwrap_or_else(|_| refusal(StatusCode::INTERNAL_SERVER_ERROR))
}

/// One request on its way through the gateway.
struct Relay {
    shared: Arc<Shared>,
    head: Parts,
    exchange: Exchange,
}

impl Relay {
    async fn pass_through(mut self) -> Response {
        let response = self.forward(self.shared.pool.primary).await;
        self.record().await;
        response
    }

    async fn record(mut self) {
        self.exchange.ended = self.shared.clock.stamp();
        self.shared.journal.add(Traffic::Http(Box::new(self.exchange))).await;
    }

    async fn under_conditions(mut self) -> Response {
        let calls = Call::parse_all(&self.exchange.request);
        let is_batch = self.exchange.request.trim_ascii_start().starts_with(b"[");
        let is_test_code = self.shared.plan.scope.is_set_up(self.exchange.origin.as_deref());
        if !is_test_code && !self.shared.plan.lags().is_empty() {
            self.shared.blocking(|shared| shared.setup.catch_up(&shared.pool, &shared.clock)).await;
        }

        let response = if is_test_code {
            self.serve_test_code(&calls, is_batch).await
        } else if calls.iter().any(setup::is_setup) {
            self.set_up(&calls).await
        } else if let Some(call) = calls.first() {
            // A batch succeeds or fails as a whole, so it is one request.
            let batch = Call::batch();
            self.serve(if is_batch { &batch } else { call }).await
        } else {
            self.forward(self.shared.pool.primary).await
        };
        self.record().await;
        response
    }

    /// Test code gets current data and no fault.
    async fn serve_test_code(&mut self, calls: &[Call], is_batch: bool) -> Response {
        let shared = Arc::clone(&self.shared);
        for call in calls {
            if let Some(transaction) = call.transaction() {
                shared.market.spare(&Vec::from_iter(transaction.writes.iter().map(String::as_str)));
            } else if setup::is_setup(call) {
                shared.market.spare(&call.subjects());
            }
        }
        if let Some(call) = calls.first().filter(|_| !calls.iter().any(setup::is_setup)) {
            let call = if is_batch { &Call::batch() } else { call };
            let signature = call.transaction().map(|transaction| transaction.signature);
            let fault = shared.fault_for(call, signature.as_deref(), &mut self.exchange);
            assert!(fault.is_none(), "test code is only counted");
        }

        let response = self.forward(shared.pool.primary).await;
        if calls.iter().any(|call| call.method == SEND || setup::is_setup(call)) {
            let airdrops = self.signatures_from(calls, "requestAirdrop");
            shared.setup.exempt(&airdrops);
            shared.setup.defer([airdrops, self.signatures_from(calls, SEND)].concat());
        }
        response
    }

    /// The signatures that the node returned to the calls of a method.
    fn signatures_from(&self, calls: &[Call], method: &str) -> Vec<String> {
        let mut signatures = Vec::new();
        for (call, reply) in calls.iter().zip(self.exchange.replies(calls)) {
            if call.method == method {
                signatures.extend(reply["result"].as_str().map(str::to_owned));
            }
        }
        signatures
    }

    async fn set_up(&mut self, calls: &[Call]) -> Response {
        for call in calls {
            self.shared.market.spare(&call.subjects());
        }
        let response = self.forward(self.shared.pool.primary).await;
        let airdrops = self.signatures_from(calls, "requestAirdrop");
        self.shared.blocking(|shared| shared.setup.spread(&shared.pool, &shared.clock, airdrops)).await;
        response
    }

    async fn serve(&mut self, call: &Call) -> Response {
        let shared = Arc::clone(&self.shared);
        let transaction = call.transaction();
        let fault = shared.fault_for(
            call,
            transaction.as_ref().map(|transaction| transaction.signature.as_str()),
            &mut self.exchange,
        );
        if call.method == FEES {
            self.reveal_congestion(call).await;
        }
        if let Some(fault) = fault
            && let Ok(permit) = Arc::clone(&shared.held).try_acquire_owned()
        {
            self.exchange.fault = Some(fault.clone());
            if let Some(response) = self.inject(&fault, call, transaction, permit).await {
                return response;
            }
            self.exchange.fault = None;
        }
        let sees_forks = call.commitment() == Commitment::Processed && call.method.starts_with("get");
        let forked = shared.leaders.forked_node().filter(|_| sees_forks && !shared.setup.confirms_airdrop(call));
        self.forward(forked.unwrap_or(shared.pool.primary)).await
    }

    /// Starts the next transaction's congestion early, so that an app which asks for fees first learns the price.
    async fn reveal_congestion(&self, call: &Call) {
        let Some(next) = crate::lock(&self.shared.positions).next_send(self.exchange.origin.as_deref()) else { return };
        if let Some(fault) = self.shared.plan.fault_at(&next).filter(|fault| fault.kind == Kind::Congestion) {
            let accounts: Vec<String> = call.subjects().into_iter().map(str::to_owned).collect();
            self.shared.blocking(move |shared| landing::congest(shared, &accounts, fault.length)).await;
        }
    }

    /// Carries out a fault. `None` if it cannot happen now, in which case the request has had no effect yet.
    async fn inject(
        &mut self,
        fault: &Fault,
        call: &Call,
        transaction: Option<Transaction>,
        permit: OwnedSemaphorePermit,
    ) -> Option<Response> {
        let (shared, length) = (Arc::clone(&self.shared), fault.length);
        match fault.kind {
            Kind::RateLimit | Kind::Quota => return Some(self.refuse(StatusCode::TOO_MANY_REQUESTS)),
            Kind::BadGateway => return Some(self.refuse(StatusCode::BAD_GATEWAY)),
            Kind::Stale => return self.read_stale(call, length).await,
            Kind::Drop | Kind::Delay => return self.divert(fault, call, transaction?.signature, permit).await,
            Kind::Fork => return self.send_to_fork(call, transaction?.signature, length).await,
            Kind::Slow | Kind::LostResponse | Kind::GatewayTimeout => {}
            Kind::Hang | Kind::Silence | Kind::StreamDrop | Kind::Strangers | Kind::FrontRun | Kind::UnrootedTable => {
                return None;
            }
            Kind::Disconnect => shared.sockets.disconnect(shared.clock.deadline(length)).then_some(())?,
            Kind::Skip => {
                let node = shared.blocking(move |shared| shared.leaders.skip(shared, length)).await??;
                self.exchange.detail = Some(format!("node-{node}"));
            }
            Kind::Congestion => {
                let mut transaction = transaction?;
                let congest = move |shared: &Arc<Shared>| {
                    Tables::default().resolve(&shared.pool, &mut transaction);
                    landing::congest(shared, &transaction.writes, length)
                };
                self.exchange.detail = Some(shared.blocking(congest).await??);
            }
        }
        let response = self.forward(shared.pool.primary).await;
        if fault.kind == Kind::Slow {
            shared.clock.reach(shared.clock.deadline(length)).await;
        }
        if fault.kind == Kind::GatewayTimeout {
            self.exchange.unseen = Some(self.exchange.outcome.clone());
            return Some(self.refuse(StatusCode::GATEWAY_TIMEOUT));
        }
        if fault.kind == Kind::LostResponse {
            self.exchange.unseen = Some(std::mem::replace(&mut self.exchange.outcome, Outcome::Lost));
            let cut = futures_util::stream::iter([Err::<Bytes, _>(io::Error::other("the response is lost"))]);
            return Some(Body::from_stream(cut).into_response());
        }
        Some(response)
    }

    async fn read_stale(&mut self, call: &Call, slots: u32) -> Option<Response> {
        let shared = Arc::clone(&self.shared);
        let node = shared.pool.lagging_by(slots)?;
        if call.commitment() == Commitment::Finalized {
            shared.blocking(move |shared| shared.setup.await_finalized(&shared.pool, &shared.clock, node)).await;
        }
        if call.method.starts_with("get") {
            self.forward(shared.pool.primary).await;
            self.exchange.fresh = Some(self.exchange.outcome.clone());
        }
        Some(self.forward(node).await)
    }

    /// Has the primary node accept a transaction, and lose or delay every copy that it forwards.
    async fn divert(
        &mut self,
        fault: &Fault,
        call: &Call,
        signature: String,
        permit: OwnedSemaphorePermit,
    ) -> Option<Response> {
        let is_delay = fault.kind == Kind::Delay;
        let shared = Arc::clone(&self.shared);
        order_diversion(&shared, &signature, if is_delay { DiversionStep::Delay } else { DiversionStep::Lose }).await?;
        if is_delay {
            // This starts first, because with `--confirm-sends` the node's response waits for the transaction.
            let (shared, signature, due) =
                (Arc::clone(&shared), signature.clone(), shared.clock.deadline(fault.length));
            tokio::spawn(async move {
                shared.clock.reach(due).await;
                order_diversion(&shared, &signature, DiversionStep::Deliver).await;
                drop(permit);
            });
        }
        let response = self.forward(shared.pool.primary).await;
        if self.exchange.replies(std::slice::from_ref(call))[0]["result"] != signature.as_str() {
            order_diversion(&shared, &signature, DiversionStep::Cancel).await;
            self.exchange.fault = None;
        }
        Some(response)
    }

    /// Sends a transaction to a leader whose block the cluster abandons.
    async fn send_to_fork(&mut self, call: &Call, signature: String, blocks: u32) -> Option<Response> {
        let body = Bytes::from(json!({"jsonrpc": "2.0", "result": signature, "id": call.id}).to_string());
        let call = call.clone();
        let fork = move |shared: &Arc<Shared>| landing::fork(shared, &call, &signature, blocks);
        self.exchange.detail = Some(self.shared.blocking(fork).await??);
        self.exchange.outcome = Outcome::Body(body.clone());
        Some(with_cors(([(header::CONTENT_TYPE, "application/json; charset=utf-8")], body).into_response()))
    }

    fn refuse(&mut self, status: StatusCode) -> Response {
        self.exchange.outcome = Outcome::Status(status.as_u16());
        refusal(status)
    }

    async fn forward(&mut self, node: usize) -> Response {
        self.exchange.node = Some(node);
        let request = Body::from(self.exchange.request.clone());
        let Some(response) = self.shared.pool.forward(node, &self.head, request).await else {
            return self.refuse(StatusCode::BAD_GATEWAY);
        };
        if response.status() != StatusCode::OK {
            self.exchange.outcome = Outcome::Status(response.status().as_u16());
            return response;
        }
        if response.body().size_hint().upper().is_none_or(|length| length > RECORDED_BYTES_MAX as u64) {
            self.exchange.outcome = Outcome::TooLong;
            return response;
        }
        let (head, body) = response.into_parts();
        let Ok(body) = axum::body::to_bytes(body, RECORDED_BYTES_MAX).await else {
            return self.refuse(StatusCode::BAD_GATEWAY);
        };
        self.exchange.outcome = Outcome::Body(body.clone());
        Response::from_parts(head, Body::from(body))
    }
}

async fn order_diversion(shared: &Arc<Shared>, signature: &str, step: DiversionStep) -> Option<()> {
    let signature = signature.to_owned();
    shared.blocking(move |shared| landing::divert(shared, &signature, step)).await?
}

/// An HTTP error, as a provider's load balancer sends it.
pub(crate) fn refusal(status: StatusCode) -> Response {
    let mut response = (status, status.canonical_reason().unwrap_or_default()).into_response();
    if status == StatusCode::TOO_MANY_REQUESTS {
        response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from_static("1"));
        response.headers_mut().insert(header::ACCESS_CONTROL_EXPOSE_HEADERS, HeaderValue::from_static("retry-after"));
    }
    with_cors(response)
}

fn with_cors(mut response: Response) -> Response {
    response.headers_mut().insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue::from_static("*"));
    response
}
