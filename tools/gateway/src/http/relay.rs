//! Takes one request to a node, and keeps what the record needs to know about it.

use super::provider;
use crate::{
    call::Call,
    fault::BLOCK_ENGINE,
    journal::{Exchange, Outcome, RECORDED_BYTES_MAX, Traffic},
    landing,
    shared::Shared,
};
use axum::{
    body::{Body, Bytes},
    http::{StatusCode, header, request::Parts},
    response::Response,
};
use hyper::body::Body as _;
use serde_json::json;
use std::sync::Arc;
use tokio::sync::{OwnedSemaphorePermit, watch};

/// One request on its way through the gateway.
pub(super) struct Relay {
    pub shared: Arc<Shared>,
    pub exchange: Exchange,
    head: Parts,
    /// Closes when the app hangs up.
    app_connection: watch::Sender<()>,
    /// Set once a fault acts on the request. It keeps the record open until the request is in it.
    fault_permit: Option<OwnedSemaphorePermit>,
}

impl Relay {
    pub(crate) fn new(
        shared: Arc<Shared>,
        mut head: Parts,
        mut exchange: Exchange,
        app_connection: watch::Sender<()>,
    ) -> Self {
        // The node may get a different body than the app sent.
        head.headers.remove(header::CONTENT_LENGTH);

        let query = head.uri.query().unwrap_or_default();
        exchange.is_bundle_only = query
            .split('&')
            .any(|pair| pair.eq_ignore_ascii_case("bundleOnly=true"));
        Self {
            shared,
            exchange,
            head,
            app_connection,
            fault_permit: None,
        }
    }

    /// A relay for one member of this batch. It is not recorded by itself.
    pub(crate) fn of_member(&self, request: Bytes) -> Self {
        let exchange = Exchange {
            origin: self.exchange.origin.clone(),
            ..Exchange::new(self.exchange.began, request)
        };
        Self::new(
            Arc::clone(&self.shared),
            self.head.clone(),
            exchange,
            self.app_connection.clone(),
        )
    }

    pub(crate) fn is_batch(&self) -> bool {
        self.exchange.request.trim_ascii_start().starts_with(b"[")
    }

    pub(crate) fn is_for_block_engine(&self, call: &Call) -> bool {
        BLOCK_ENGINE.contains(&call.method.as_str()) || self.has_engine_path()
    }

    fn has_engine_path(&self) -> bool {
        self.head.uri.path().contains("/api/v1/")
    }

    /// Returns whether a fault may act on the request. It may not if too many faults are in progress.
    pub(crate) fn acquire_fault_permit(&mut self) -> bool {
        if self.fault_permit.is_none() {
            self.fault_permit = self.shared.try_fault_permit();
        }
        self.fault_permit.is_some()
    }

    /// Returns when the app hangs up or ends.
    pub(crate) async fn abandoned(&self) {
        tokio::select! {
            () = self.app_connection.closed() => {}
            () = self.shared.clock.released() => {}
        }
    }

    /// Hands the finished exchange to the journal.
    pub(crate) async fn record(mut self) {
        if self.fault_permit.is_some() && (self.app_connection.is_closed() || self.shared.clock.has_app_ended()) {
            self.exchange.withhold(Outcome::Abandoned);
        }
        self.exchange.ended = self.shared.clock.stamp();
        self.shared.journal.add(Traffic::Http(Box::new(self.exchange))).await;
    }

    /// Whether leaders resolve this request's lookup tables in their root bank.
    pub(crate) fn needs_rooted_tables(&self) -> bool {
        self.shared.root_bank.is_enforced() && self.shared.plan.scope.covers(self.exchange.origin.as_deref())
    }

    /// The address of a lookup table that a send needs and that is not rooted yet.
    pub(crate) async fn unrooted_table(&self, call: &Call) -> Option<String> {
        let message = call.decode()?.message;
        if message.address_table_lookups().is_none_or(<[_]>::is_empty) {
            return None;
        }
        self.shared
            .blocking(move |shared| landing::unrooted_table(&shared.pool, &message))
            .await?
    }

    /// Tells the app that its transaction was accepted.
    pub(crate) fn acknowledge(&mut self, call: &Call, signature: &str) -> Response {
        let reply = json!({"jsonrpc": "2.0", "result": signature, "id": call.id});
        self.respond_with(reply.to_string().into())
    }

    pub(crate) fn respond_with(&mut self, body: Bytes) -> Response {
        self.exchange.outcome = if body.len() > RECORDED_BYTES_MAX {
            Outcome::TooLong
        } else {
            Outcome::Body(body.clone())
        };
        provider::json_body(body)
    }

    pub(crate) fn refuse(&mut self, status: StatusCode) -> Response {
        self.exchange.outcome = Outcome::Status(status.as_u16());
        provider::error_response(status)
    }

    pub(crate) async fn forward(&mut self, node: usize) -> Response {
        self.forward_as(node, self.exchange.request.clone()).await
    }

    /// Sends a node this body in place of the app's.
    pub(crate) async fn forward_as(&mut self, node: usize, request: Bytes) -> Response {
        self.exchange.node = Some(node);
        let Some(response) = self.shared.pool.forward(node, &self.head, Body::from(request)).await else {
            return self.refuse(StatusCode::BAD_GATEWAY);
        };

        // The block engine's HTTP 400 carries a JSON-RPC error, which the record needs.
        let is_bad_request = response.status() == StatusCode::BAD_REQUEST && self.has_engine_path();
        if response.status() != StatusCode::OK && !is_bad_request {
            self.exchange.outcome = Outcome::Status(response.status().as_u16());
            return response;
        }

        let length = response.body().size_hint().upper();
        if length.is_none_or(|length| length > RECORDED_BYTES_MAX as u64) {
            self.exchange.outcome = Outcome::TooLong;
            return response;
        }

        let (head, body) = response.into_parts();
        let Ok(body) = axum::body::to_bytes(body, RECORDED_BYTES_MAX).await else {
            return self.refuse(StatusCode::BAD_GATEWAY);
        };
        self.exchange.outcome = if is_bad_request {
            Outcome::BadRequest(body.clone())
        } else {
            Outcome::Body(body.clone())
        };
        Response::from_parts(head, Body::from(body))
    }
}
