//! Injects a fault into one of the product's calls.
//!
//! A *diversion* tells the primary node to lose or delay the copies of a transaction that it forwards to leaders. The
//! clock is *released* once the app has ended.

use super::{provider, relay::Relay};
use crate::{
    Commitment,
    call::Call,
    fault::{Fault, Kind, SEND},
    journal::Outcome,
    landing,
    read_service::ReadRefusal,
    shared::Shared,
};
use axum::{http::StatusCode, response::Response};
use futures_util::future::BoxFuture;
use serde_json::{Value, json};
use std::{sync::Arc, time::Duration};
use sundog_faults::DiversionStep;

/// How long a request hangs. This outlasts the usual timeout of 30 seconds, and still lets a client without one go on.
const HANG: Duration = Duration::from_secs(35);

/// The longest batch response that is assembled from its members. A longer one becomes HTTP 502.
const JOINED_BYTES_MAX: usize = 32 << 20;

/// One call under the run's conditions.
pub(super) struct Injection<'a> {
    shared: Arc<Shared>,
    relay: &'a mut Relay,
    call: &'a Call,
    /// A lookup table that the call's transaction needs. Leaders discard the transaction until the table is rooted.
    blocking_table: Option<String>,
}

impl<'a> Injection<'a> {
    /// Serves a call. Its fault is noted in the exchange only if it happens.
    pub(crate) async fn serve(relay: &'a mut Relay, call: &'a Call, fault: Option<Fault>) -> Response {
        let blocking_table = if relay.needs_rooted_tables() {
            relay.unrooted_table(call).await
        } else {
            None
        };
        let shared = Arc::clone(&relay.shared);
        let mut injection = Self {
            shared: Arc::clone(&shared),
            relay,
            call,
            blocking_table,
        };

        if let Some(fault) = fault
            && injection.relay.acquire_fault_permit()
        {
            injection.relay.exchange.fault = Some(fault.clone());
            if let Some(response) = injection.inject(&fault).await {
                return response;
            }
            // The fault did not happen. It stays on record if the app has ended, because the time spent preparing the
            // fault may be why the app gave up.
            if !shared.clock.has_app_ended() {
                injection.relay.exchange.fault = None;
            }
        }

        // During a `fork` fault, `processed` reads see the block that the cluster is going to abandon.
        let is_processed_read = call.commitment() == Commitment::Processed && call.method.starts_with("get");
        if let Some(node) = shared.leaders.forked_node()
            && is_processed_read
            && !shared.setup.confirms_airdrop(call)
        {
            return injection.relay.forward(node).await;
        }
        injection.deliver().await
    }

    /// Carries out a fault, and returns the app's response. `None` if the fault cannot happen now, in which case the
    /// request has had no effect yet.
    async fn inject(&mut self, fault: &Fault) -> Option<Response> {
        let Fault { kind, length, .. } = *fault;
        match kind {
            Kind::RateLimit if self.relay.is_for_block_engine(self.call) => {
                Some(self.substitute(Outcome::EngineBusy, provider::engine_busy(&self.call.id)))
            }
            Kind::RateLimit => Some(self.substitute(Outcome::Status(429), provider::rate_limit(&self.call.id))),
            Kind::Quota => Some(self.substitute(Outcome::OverQuota, provider::quota())),
            Kind::ReadService if self.relay.is_batch() => Some(serve_batch(self.relay, Some(fault.clone())).await),
            Kind::ReadService => {
                let response = ReadRefusal::of(self.call)?.response(self.call);
                Some(self.relay.respond_with(response.to_string().into()))
            }
            Kind::BadGateway => Some(self.relay.refuse(StatusCode::BAD_GATEWAY)),
            Kind::Hang => {
                let _ = tokio::time::timeout(HANG, self.relay.abandoned()).await;
                Some(self.substitute(Outcome::Lost, provider::close_connection()))
            }
            Kind::LostResponse => {
                self.deliver().await;
                Some(self.substitute(Outcome::Lost, provider::close_connection()))
            }
            Kind::GatewayTimeout => {
                self.deliver().await;
                Some(self.substitute(
                    Outcome::Status(504),
                    provider::error_response(StatusCode::GATEWAY_TIMEOUT),
                ))
            }
            Kind::Slow => {
                let response = self.deliver().await;
                self.shared.clock.reach(self.shared.clock.deadline(length)).await;
                Some(response)
            }

            // These faults hand the transaction to a node, whose leaders would execute it although its table is not
            // rooted. So they cannot happen while that table blocks it.
            Kind::Stale | Kind::Drop | Kind::Delay | Kind::Fork | Kind::FrontRun | Kind::FailOnChain
                if self.blocking_table.is_some() =>
            {
                None
            }
            Kind::Stale => self.read_stale(length).await,
            Kind::Drop | Kind::LostAuction => self.divert(None).await,
            Kind::Unbundled => self.unbundle(length).await,
            Kind::Delay => self.divert(Some(length)).await,
            Kind::Fork => self.send_to_fork(length).await,
            Kind::FrontRun => self.front_run().await,
            Kind::FailOnChain => self.fail_on_chain().await,

            Kind::UnrootedTable => {
                self.shared.root_bank.enforce();
                self.blocking_table = self.relay.unrooted_table(self.call).await;
                self.relay.exchange.detail.clone_from(&self.blocking_table);
                Some(self.deliver().await)
            }
            Kind::Disconnect | Kind::Silence => {
                let reopen_height = self.shared.clock.deadline(length);
                let had_socket = self.shared.sockets.break_all(kind, reopen_height);
                if !had_socket {
                    return None;
                }
                Some(self.deliver().await)
            }
            Kind::Skip | Kind::Congestion | Kind::Strangers => {
                let call = self.call.clone();
                let detail = self
                    .shared
                    .blocking(move |shared| landing::inject_chain_fault(shared, &call, kind, length))
                    .await??;
                self.relay.exchange.detail = Some(detail);
                Some(self.deliver().await)
            }
            // This applies only to gRPC connections.
            Kind::StreamDrop => None,
        }
    }

    /// Gives the app this response instead of a node's, and records that.
    fn substitute(&mut self, outcome: Outcome, response: Response) -> Response {
        self.relay.exchange.withhold(outcome);
        response
    }

    /// Lets the call take effect on the primary node. A transaction with an unrooted table is only acknowledged for
    /// now, and retried later.
    async fn deliver(&mut self) -> Response {
        if self.relay.is_batch() && self.relay.needs_rooted_tables() {
            return serve_batch(self.relay, None).await;
        }
        if self.blocking_table.is_some() {
            let call = self.call.clone();
            let accepted = self
                .shared
                .blocking(move |shared| landing::accept_unrooted(shared, &call))
                .await;
            if let Some(signature) = accepted.flatten() {
                self.relay.exchange.node = Some(self.shared.pool.primary);
                return self.relay.acknowledge(self.call, &signature);
            }
        }

        let held_signature = self.hold_back().await;
        let response = self.relay.forward(self.shared.pool.primary).await;
        if let Some(signature) = held_signature
            && !self.was_accepted(&signature)
        {
            order_diversion(&self.shared, &signature, DiversionStep::Cancel).await;
        }
        response
    }

    /// If the call sends the transaction that the [`crate::holdback::Holdback`] holds, delays its copies until the hold
    /// ends, and returns its signature.
    async fn hold_back(&mut self) -> Option<String> {
        let shared = Arc::clone(&self.shared);
        let signature = shared.holdback.held_in(self.call, &shared.clock)?;
        let permit = shared.try_fault_permit()?;
        order_diversion(&shared, &signature, DiversionStep::Delay).await?;

        let held = signature.clone();
        tokio::spawn(async move {
            shared.holdback.released(&held, &shared.clock).await;
            order_diversion(&shared, &held, DiversionStep::Deliver).await;
            drop(permit);
        });
        Some(signature)
    }

    /// Whether the node accepted the call's transaction or bundle.
    fn was_accepted(&self, signature: &str) -> bool {
        let calls = std::slice::from_ref(self.call);
        let reply = self.relay.exchange.outcome.replies(calls).remove(0);
        reply["result"] == signature || self.call.bundle_id().is_some_and(|id| reply["result"] == id)
    }

    /// Serves the call from the node that is this many slots behind.
    async fn read_stale(&mut self, slots: u32) -> Option<Response> {
        let shared = &self.shared;
        let node = shared.pool.lagging_by(slots)?;
        if self.call.commitment() == Commitment::Finalized {
            shared
                .blocking(move |shared| shared.setup.await_finalized(&shared.pool, &shared.clock, node))
                .await;
        }

        // The record compares both responses, to tell whether the lag hid anything. Only a read is safe to repeat.
        if self.call.method.starts_with("get") {
            self.relay.forward(shared.pool.primary).await;
            self.relay.exchange.fresh = Some(self.relay.exchange.outcome.clone());
        }
        Some(self.relay.forward(node).await)
    }

    /// Has the primary node accept a transaction, and lose every copy that it forwards, or delay it by some blocks.
    /// A bundle is identified by its first signature.
    async fn divert(&mut self, delay: Option<u32>) -> Option<Response> {
        let shared = &self.shared;
        let signature = self.call.signatures().into_iter().next()?;
        let permit = shared.try_fault_permit()?;
        let step = match delay {
            Some(_) => DiversionStep::Delay,
            None => DiversionStep::Lose,
        };
        order_diversion(shared, &signature, step).await?;

        if let Some(blocks) = delay {
            // This starts first, because with `--confirm-sends` the node's response waits for the transaction.
            let shared = Arc::clone(shared);
            let signature = signature.clone();
            let due_height = shared.clock.deadline(blocks);
            tokio::spawn(async move {
                shared.clock.reach(due_height).await;
                order_diversion(&shared, &signature, DiversionStep::Deliver).await;
                drop(permit);
            });
        }

        let response = tokio::select! {
            response = self.relay.forward(shared.pool.primary) => response,
            // With `--confirm-sends`, the node would keep the record waiting until a dropped transaction expires.
            () = shared.clock.released(), if delay.is_none() => return Some(provider::close_connection()),
        };
        if !self.was_accepted(&signature) {
            order_diversion(shared, &signature, DiversionStep::Cancel).await;
            self.relay.exchange.fault = None;
        }
        Some(response)
    }

    /// Lets a bundle fail, and sends the transactions that tip by themselves some blocks later.
    async fn unbundle(&mut self, blocks: u32) -> Option<Response> {
        let shared = Arc::clone(&self.shared);
        let call = self.call.clone();
        let permit = self.shared.try_fault_permit()?;
        let response = self.divert(None).await?;

        // `divert` clears the fault if the node refused the bundle, and such a bundle must not pay a tip.
        if self.relay.exchange.fault.is_some() {
            tokio::spawn(async move {
                shared.clock.reach(shared.clock.deadline(blocks)).await;
                shared
                    .blocking(move |shared| landing::rebroadcast_tips(&shared.pool, &call))
                    .await;
                drop(permit);
            });
        }
        Some(response)
    }

    /// Sends a transaction to a leader whose block the cluster abandons.
    async fn send_to_fork(&mut self, blocks: u32) -> Option<Response> {
        let signature = self.call.transaction()?.signature;
        let call = self.call.clone();
        let forked_signature = signature.clone();
        let block = self
            .shared
            .blocking(move |shared| landing::fork(shared, &call, &forked_signature, blocks))
            .await??;

        self.relay.exchange.detail = Some(block);
        Some(self.relay.acknowledge(self.call, &signature))
    }

    async fn fail_on_chain(&mut self) -> Option<Response> {
        let call = self.call.clone();
        let _sends_paused = self.shared.third_party.pause_sends().await;
        let (signature, error) = self
            .shared
            .blocking(move |shared| landing::fail_on_chain(shared, &call))
            .await??;

        self.relay.exchange.detail = Some(error);
        self.relay.exchange.node = Some(self.shared.pool.primary);
        Some(self.relay.acknowledge(self.call, &signature))
    }

    async fn front_run(&mut self) -> Option<Response> {
        let call = self.call.clone();
        let sends_paused = self.shared.third_party.pause_sends().await;
        let front_run = self
            .shared
            .blocking(move |shared| landing::front_run(shared, &call))
            .await??;
        drop(sends_paused);

        self.relay.exchange.detail = Some(front_run.description);
        self.relay.exchange.was_prefunded = front_run.has_funded;
        let request = json!({"jsonrpc": "2.0", "id": self.call.id, "method": SEND, "params": front_run.params});
        let primary = self.shared.pool.primary;
        Some(self.relay.forward_as(primary, request.to_string().into()).await)
    }
}

/// Serves a batch one member at a time, as providers do, so that a fault can hit just one of them. The future is boxed
/// because this function and [`Injection::serve`] call each other.
pub(super) fn serve_batch(relay: &mut Relay, fault: Option<Fault>) -> BoxFuture<'_, Response> {
    Box::pin(async move {
        let primary = relay.shared.pool.primary;
        let calls = relay.exchange.calls();
        let members: Vec<Value> = serde_json::from_slice(&relay.exchange.request).unwrap_or_default();
        // Only a node can produce the error for a malformed member.
        if members.len() != calls.len() || !relay.acquire_fault_permit() {
            return relay.forward(primary).await;
        }

        let mut replies = Vec::new();
        let mut bytes_left = JOINED_BYTES_MAX;
        for (number, (call, request)) in (1..).zip(calls.iter().zip(members)) {
            let mut member_relay = relay.of_member(request.to_string().into());
            // Only `read-service` comes here without a member, because it concerns them all.
            let member_fault = fault
                .clone()
                .filter(|fault| fault.member.is_none_or(|member| member == number));
            let response = Injection::serve(&mut member_relay, call, member_fault).await;
            let status = response.status();

            let batch = &mut relay.exchange;
            let member = member_relay.exchange;
            batch.member_nodes.push(member.node);
            if member.fault.is_some() {
                batch.fault = member.fault;
                batch.fresh = member.fresh;
            } else if !status.is_success() && !matches!(member.outcome, Outcome::BadRequest(_)) {
                return relay.refuse(status);
            }

            let reply = match axum::body::to_bytes(response.into_body(), bytes_left).await {
                Ok(reply) if !status.is_server_error() => reply,
                _ => return relay.refuse(StatusCode::BAD_GATEWAY),
            };
            bytes_left -= reply.len();
            // A call without an id gets no reply.
            if !reply.trim_ascii().is_empty() {
                replies.push(reply);
            }
        }

        let body = [b"[", replies.join(&b',').as_slice(), b"]"].concat();
        relay.respond_with(body.into())
    })
}

/// Sends the primary node one step of a transaction's diversion. `None` if that fails.
async fn order_diversion(shared: &Arc<Shared>, signature: &str, step: DiversionStep) -> Option<()> {
    let signature = signature.to_owned();
    shared
        .blocking(move |shared| landing::divert(shared, &signature, step))
        .await?
}
