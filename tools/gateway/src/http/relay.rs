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
    app: watch::Sender<()>,
    /// Set once a fault holds the request.
    held: Option<OwnedSemaphorePermit>,
}

impl Relay {
    pub(crate) fn new(shared: Arc<Shared>, mut head: Parts, mut exchange: Exchange, app: watch::Sender<()>) -> Self {
        // The node may get another body than the app sent.
        head.headers.remove(header::CONTENT_LENGTH);
        exchange.is_bundle_only = head
            .uri
            .query()
            .unwrap_or_default()
            .split('&')
            .any(|pair| pair.eq_ignore_ascii_case("bundleOnly=true"));
        Self {
            shared,
            exchange,
            head,
            app,
            held: None,
        }
    }

    /// A relay for one member of this batch. It is not recorded by itself.
    pub(crate) fn of_member(&self, request: Bytes) -> Self {
        let exchange = Exchange {
            origin: self.exchange.origin.clone(),
            ..Exchange::new(self.exchange.began, request)
        };
        Self::new(Arc::clone(&self.shared), self.head.clone(), exchange, self.app.clone())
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

    /// Lets a fault hold the request. `None` if too many are held already.
    pub(crate) fn hold(&mut self) -> Option<()> {
        self.held = Some(self.held.take().or_else(|| self.shared.hold())?);
        Some(())
    }

    /// Returns when the app hangs up or ends.
    pub(crate) async fn abandoned(&self) {
        tokio::select! {
            () = self.app.closed() => {}
            () = self.shared.clock.released() => {}
        }
    }

    pub(crate) async fn record(mut self) {
        if self.held.is_some() && (self.app.is_closed() || self.shared.clock.is_released()) {
            self.exchange.withhold(Outcome::Abandoned);
        }
        self.exchange.ended = self.shared.clock.stamp();
        self.shared.journal.add(Traffic::Http(Box::new(self.exchange))).await;
    }

    /// Whether leaders resolve this request's lookup tables in their root bank.
    pub(crate) fn needs_rooted_tables(&self) -> bool {
        self.shared.root_bank.is_enforced() && self.shared.plan.scope.covers(self.exchange.origin.as_deref())
    }

    /// A table that a send needs and that is not rooted yet.
    pub(crate) async fn unrooted_table(&self, call: &Call) -> Option<String> {
        let message = call.decode()?.message;
        message.address_table_lookups()?.first()?;
        self.shared
            .blocking(move |shared| landing::unrooted_table(&shared.pool, &message))
            .await?
    }

    /// Tells the app that its transaction was accepted.
    pub(crate) fn acknowledge(&mut self, call: &Call, signature: &str) -> Response {
        self.answer(
            json!({"jsonrpc": "2.0", "result": signature, "id": call.id})
                .to_string()
                .into(),
        )
    }

    pub(crate) fn answer(&mut self, body: Bytes) -> Response {
        self.exchange.outcome = if body.len() > RECORDED_BYTES_MAX {
            Outcome::TooLong
        } else {
            Outcome::Body(body.clone())
        };
        provider::json_body(body)
    }

    pub(crate) fn refuse(&mut self, status: StatusCode) -> Response {
        self.exchange.outcome = Outcome::Status(status.as_u16());
        provider::refusal(status)
    }

    pub(crate) async fn forward(&mut self, node: usize) -> Response {
        self.forward_as(node, self.exchange.request.clone()).await
    }

    /// Has a node respond to another body in place of the app's.
    pub(crate) async fn forward_as(&mut self, node: usize, request: Bytes) -> Response {
        self.exchange.node = Some(node);
        let Some(response) = self.shared.pool.forward(node, &self.head, Body::from(request)).await else {
            return self.refuse(StatusCode::BAD_GATEWAY);
        };
        let is_bad_request = response.status() == StatusCode::BAD_REQUEST && self.has_engine_path();
        if response.status() != StatusCode::OK && !is_bad_request {
            self.exchange.outcome = Outcome::Status(response.status().as_u16());
            return response;
        }
        if response
            .body()
            .size_hint()
            .upper()
            .is_none_or(|length| length > RECORDED_BYTES_MAX as u64)
        {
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
