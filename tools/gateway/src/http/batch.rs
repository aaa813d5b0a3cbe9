//! Serves a batch one member at a time, as providers do, so that its members can fare differently.

use super::{injection::Injection, relay::Relay};
use crate::{fault::Fault, journal::Outcome};
use axum::{http::StatusCode, response::Response};
use futures_util::future::BoxFuture;
use serde_json::Value;

/// The longest response that is put together. A longer one becomes HTTP 502.
const JOINED_BYTES_MAX: usize = 32 << 20;

/// Serves a batch, with a fault on one of its members or on none. It is boxed because it recurses into its members.
pub(super) fn serve(relay: &mut Relay, mut fault: Option<Fault>) -> BoxFuture<'_, Response> {
    Box::pin(async move {
        let primary = relay.shared.pool.primary;
        let calls = relay.exchange.calls();
        let members: Vec<Value> = serde_json::from_slice(&relay.exchange.request).unwrap_or_default();
        // Only a node knows what to say to a malformed member.
        if members.len() != calls.len() || relay.hold().is_none() {
            return relay.forward(primary).await;
        }

        let (mut replies, mut room) = (Vec::new(), JOINED_BYTES_MAX);
        for (number, (call, member)) in (1..).zip(calls.iter().zip(members)) {
            let mut part = relay.of_member(member.to_string().into());
            let response = Injection::serve(&mut part, call, fault.take_if(|fault| fault.member == Some(number))).await;
            let (whole, part) = (&mut relay.exchange, part.exchange);
            whole.member_nodes.push(part.node);
            if part.fault.is_some() {
                (whole.fault, whole.fresh) = (part.fault, part.fresh);
            } else if !response.status().is_success() && !matches!(part.outcome, Outcome::BadRequest(_)) {
                return relay.refuse(response.status());
            }

            let is_broken = response.status().is_server_error();
            let Some(reply) = axum::body::to_bytes(response.into_body(), room).await.ok().filter(|_| !is_broken) else {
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
