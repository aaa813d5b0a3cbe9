//! Carries out the fault that one of the product's calls meets.

use super::{provider, relay::Relay};
use crate::{
    Commitment,
    call::Call,
    fault::{Fault, Kind, SEND},
    journal::Outcome,
    landing,
    shared::Shared,
};
use axum::{http::StatusCode, response::Response};
use futures_util::future::BoxFuture;
use serde_json::{Value, json};
use std::{sync::Arc, time::Duration};
use sundog_faults::DiversionStep;

/// How long a request hangs. This outlasts the usual timeout of 30 seconds, and still lets a client without one go on.
const HANG: Duration = Duration::from_secs(35);

/// The longest response that is put together. A longer one becomes HTTP 502.
const JOINED_BYTES_MAX: usize = 32 << 20;

/// One call under the run's conditions.
pub(super) struct Injection<'a> {
    shared: Arc<Shared>,
    relay: &'a mut Relay,
    call: &'a Call,
    /// The lookup table because of which leaders would discard the call's transaction now.
    barred_by: Option<String>,
}

impl<'a> Injection<'a> {
    /// Serves a call. Its fault is noted in the exchange only if it happens.
    pub(crate) async fn serve(relay: &'a mut Relay, call: &'a Call, fault: Option<Fault>) -> Response {
        let barred_by = if relay.needs_rooted_tables() {
            relay.unrooted_table(call).await
        } else {
            None
        };
        let shared = Arc::clone(&relay.shared);
        let mut injection = Self {
            shared: Arc::clone(&shared),
            relay,
            call,
            barred_by,
        };
        if let Some(fault) = fault
            && injection.relay.hold().is_some()
        {
            injection.relay.exchange.fault = Some(fault.clone());
            if let Some(response) = injection.inject(&fault).await {
                return response;
            }
            // If the app ended while the fault was being prepared, that wait may be why.
            injection.relay.exchange.fault.take_if(|_| !shared.clock.is_released());
        }

        let sees_forks = call.commitment() == Commitment::Processed && call.method.starts_with("get");
        match shared
            .leaders
            .forked_node()
            .filter(|_| sees_forks && !shared.setup.confirms_airdrop(call))
        {
            Some(node) => injection.relay.forward(node).await,
            None => injection.deliver().await,
        }
    }

    /// `None` if the fault cannot happen now, in which case the request has had no effect yet.
    async fn inject(&mut self, &Fault { kind, length, .. }: &Fault) -> Option<Response> {
        match kind {
            Kind::RateLimit if self.relay.is_for_block_engine(self.call) => {
                Some(self.instead(Outcome::EngineBusy, provider::engine_busy(&self.call.id)))
            }
            Kind::RateLimit => Some(self.instead(Outcome::Status(429), provider::rate_limit(&self.call.id))),
            Kind::Quota => Some(self.instead(Outcome::OverQuota, provider::quota())),
            Kind::BadGateway => Some(self.relay.refuse(StatusCode::BAD_GATEWAY)),
            Kind::Hang => {
                let _ = tokio::time::timeout(HANG, self.relay.abandoned()).await;
                Some(self.instead(Outcome::Lost, provider::cut()))
            }
            Kind::LostResponse => {
                self.deliver().await;
                Some(self.instead(Outcome::Lost, provider::cut()))
            }
            Kind::GatewayTimeout => {
                self.deliver().await;
                Some(self.instead(Outcome::Status(504), provider::refusal(StatusCode::GATEWAY_TIMEOUT)))
            }
            Kind::Slow => {
                let response = self.deliver().await;
                self.shared.clock.reach(self.shared.clock.deadline(length)).await;
                Some(response)
            }

            // These would hand the transaction to a leader that takes it.
            Kind::Stale | Kind::Drop | Kind::Delay | Kind::Fork | Kind::FrontRun | Kind::FailOnChain
                if self.barred_by.is_some() =>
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
                self.barred_by = self.relay.unrooted_table(self.call).await;
                self.relay.exchange.detail.clone_from(&self.barred_by);
                Some(self.deliver().await)
            }
            Kind::Disconnect | Kind::Silence => {
                self.shared
                    .sockets
                    .break_all(kind, self.shared.clock.deadline(length))
                    .then_some(())?;
                Some(self.deliver().await)
            }
            Kind::Skip | Kind::Congestion | Kind::Strangers => {
                let call = self.call.clone();
                let detail = self
                    .shared
                    .blocking(move |shared| landing::disturb(shared, &call, kind, length))
                    .await??;
                self.relay.exchange.detail = Some(detail);
                Some(self.deliver().await)
            }
            Kind::StreamDrop => None,
        }
    }

    /// Gives the app something else than a node's response.
    fn instead(&mut self, outcome: Outcome, response: Response) -> Response {
        self.relay.exchange.withhold(outcome);
        response
    }

    /// Lets the call take effect on the primary node.
    async fn deliver(&mut self) -> Response {
        if self.relay.is_batch() && self.relay.needs_rooted_tables() {
            return serve_batch(self.relay, None).await;
        }
        if self.barred_by.is_some() {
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

        let held = self.hold_back().await;
        let response = self.relay.forward(self.shared.pool.primary).await;
        if let Some(signature) = held.filter(|signature| !self.was_accepted(signature)) {
            order_diversion(&self.shared, &signature, DiversionStep::Cancel).await;
        }
        response
    }

    /// Delays the copies of a send or a resend for as long as its transaction is held back. Returns its signature.
    async fn hold_back(&mut self) -> Option<String> {
        let shared = Arc::clone(&self.shared);
        let (signature, permit) = (shared.holdback.held_in(self.call, &shared.clock)?, shared.hold()?);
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
        let reply = self
            .relay
            .exchange
            .outcome
            .replies(std::slice::from_ref(self.call))
            .remove(0);
        reply["result"] == signature || self.call.bundle_id().is_some_and(|id| reply["result"] == id)
    }

    async fn read_stale(&mut self, slots: u32) -> Option<Response> {
        let shared = &self.shared;
        let node = shared.pool.lagging_by(slots)?;
        if self.call.commitment() == Commitment::Finalized {
            shared
                .blocking(move |shared| shared.setup.await_finalized(&shared.pool, &shared.clock, node))
                .await;
        }
        if self.call.method.starts_with("get") {
            self.relay.forward(shared.pool.primary).await;
            self.relay.exchange.fresh = Some(self.relay.exchange.outcome.clone());
        }
        Some(self.relay.forward(node).await)
    }

    /// Has the primary node accept a transaction, and lose every copy that it forwards, or delay it by some blocks.
    /// A bundle goes by its first signature.
    async fn divert(&mut self, delay: Option<u32>) -> Option<Response> {
        let (shared, signature, held) = (
            &self.shared,
            self.call.signatures().into_iter().next()?,
            self.shared.hold()?,
        );
        order_diversion(
            shared,
            &signature,
            delay.map_or(DiversionStep::Lose, |_| DiversionStep::Delay),
        )
        .await?;
        if let Some(blocks) = delay {
            // This starts first, because with `--confirm-sends` the node's response waits for the transaction.
            let (shared, signature, due) = (Arc::clone(shared), signature.clone(), shared.clock.deadline(blocks));
            tokio::spawn(async move {
                shared.clock.reach(due).await;
                order_diversion(&shared, &signature, DiversionStep::Deliver).await;
                drop(held);
            });
        }

        let response = tokio::select! {
            response = self.relay.forward(shared.pool.primary) => response,
            // With `--confirm-sends`, the node would keep the record waiting until a dropped transaction expires.
            () = shared.clock.released(), if delay.is_none() => return Some(provider::cut()),
        };
        if !self.was_accepted(&signature) {
            order_diversion(shared, &signature, DiversionStep::Cancel).await;
            self.relay.exchange.fault = None;
        }
        Some(response)
    }

    /// Lets a bundle fail, and sends the transactions that tip by themselves some blocks later.
    async fn unbundle(&mut self, blocks: u32) -> Option<Response> {
        let (shared, call, held) = (Arc::clone(&self.shared), self.call.clone(), self.shared.hold()?);
        let response = self.divert(None).await?;
        if self.relay.exchange.fault.is_some() {
            tokio::spawn(async move {
                shared.clock.reach(shared.clock.deadline(blocks)).await;
                shared
                    .blocking(move |shared| landing::rebroadcast_tips(&shared.pool, &call))
                    .await;
                drop(held);
            });
        }
        Some(response)
    }

    /// Sends a transaction to a leader whose block the cluster abandons.
    async fn send_to_fork(&mut self, blocks: u32) -> Option<Response> {
        let signature = self.call.transaction()?.signature;
        let (call, forked) = (self.call.clone(), signature.clone());
        let place = self
            .shared
            .blocking(move |shared| landing::fork(shared, &call, &forked, blocks))
            .await??;
        self.relay.exchange.detail = Some(place);
        Some(self.relay.acknowledge(self.call, &signature))
    }

    async fn fail_on_chain(&mut self) -> Option<Response> {
        let call = self.call.clone();
        let _race = self.shared.stranger.race.lock().await;
        let (signature, error) = self
            .shared
            .blocking(move |shared| landing::fail_on_chain(shared, &call))
            .await??;

        self.relay.exchange.detail = Some(error);
        self.relay.exchange.node = Some(self.shared.pool.primary);
        Some(self.relay.acknowledge(self.call, &signature))
    }

    async fn front_run(&mut self) -> Option<Response> {
        let (call, race) = (self.call.clone(), self.shared.stranger.race.lock().await);
        let done = self
            .shared
            .blocking(move |shared| landing::front_run(shared, &call))
            .await??;
        drop(race);

        self.relay.exchange.detail = Some(done.deed);
        self.relay.exchange.was_prefunded = done.has_funded;
        let request = json!({"jsonrpc": "2.0", "id": self.call.id, "method": SEND, "params": done.params});
        Some(
            self.relay
                .forward_as(self.shared.pool.primary, request.to_string().into())
                .await,
        )
    }
}

/// Serves a batch one member at a time, as providers do, so that a fault can hit just one of them. The future is boxed
/// because this function and [`Injection::serve`] call each other.
pub(super) fn serve_batch(relay: &mut Relay, mut fault: Option<Fault>) -> BoxFuture<'_, Response> {
    Box::pin(async move {
        let primary = relay.shared.pool.primary;
        let calls = relay.exchange.calls();
        let members: Vec<Value> = serde_json::from_slice(&relay.exchange.request).unwrap_or_default();
        // Only a node knows what to say to a malformed member.
        if members.len() != calls.len() || relay.hold().is_none() {
            return relay.forward(primary).await;
        }

        let mut replies = Vec::new();
        let mut room = JOINED_BYTES_MAX;
        for (number, (call, member)) in (1..).zip(calls.iter().zip(members)) {
            let mut part = relay.of_member(member.to_string().into());
            let response = Injection::serve(&mut part, call, fault.take_if(|fault| fault.member == Some(number))).await;

            let whole = &mut relay.exchange;
            let part = part.exchange;
            whole.member_nodes.push(part.node);
            if part.fault.is_some() {
                whole.fault = part.fault;
                whole.fresh = part.fresh;
            } else if !response.status().is_success() && !matches!(part.outcome, Outcome::BadRequest(_)) {
                return relay.refuse(response.status());
            }

            let is_broken = response.status().is_server_error();
            let Some(reply) = axum::body::to_bytes(response.into_body(), room)
                .await
                .ok()
                .filter(|_| !is_broken)
            else {
                return relay.refuse(StatusCode::BAD_GATEWAY);
            };
            room -= reply.len();
            // A call without an id gets no reply.
            if !reply.trim_ascii().is_empty() {
                replies.push(reply);
            }
        }
        relay.answer([b"[", replies.join(&b',').as_slice(), b"]"].concat().into())
    })
}

async fn order_diversion(shared: &Arc<Shared>, signature: &str, step: DiversionStep) -> Option<()> {
    let signature = signature.to_owned();
    shared
        .blocking(move |shared| landing::divert(shared, &signature, step))
        .await?
}
