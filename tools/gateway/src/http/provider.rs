//! The responses that a provider's load balancer generates without asking a node.

use axum::{
    body::{Body, Bytes},
    http::{HeaderValue, StatusCode, header},
    response::{IntoResponse as _, Response},
};
use serde_json::{Value, json};
use std::io;

/// An HTTP error in plain text.
pub(crate) fn error_response(status: StatusCode) -> Response {
    with_cors((status, status.canonical_reason().unwrap_or_default()).into_response())
}

/// The rate limit of Solana's public endpoints.
pub(super) fn rate_limit(id: &Value) -> Response {
    let error = json!({"code": 429, "message": "Too many requests for a specific RPC call"});
    let body = json!({"jsonrpc": "2.0", "error": error, "id": id}).to_string();
    let headers = [
        (header::RETRY_AFTER, "1"),
        (header::ACCESS_CONTROL_EXPOSE_HEADERS, "retry-after"),
    ];
    (StatusCode::TOO_MANY_REQUESTS, headers, json_body(body.into())).into_response()
}

/// The rate limit of Jito's block engine.
pub(super) fn engine_busy(id: &Value) -> Response {
    let error = json!({"code": -32097, "message": "Network congested. Endpoint is globally rate limited."});
    let body = json!({"jsonrpc": "2.0", "error": error, "id": id}).to_string();
    (StatusCode::TOO_MANY_REQUESTS, json_body(body.into())).into_response()
}

/// A spent quota. Providers send neither the call's `id` nor `Retry-After` with it.
pub(super) fn quota() -> Response {
    let body = r#"{"jsonrpc":"2.0","error":{"code":-32429,"message":"max usage reached"}}"#;
    (StatusCode::TOO_MANY_REQUESTS, json_body(body.into())).into_response()
}

/// Closes the connection without a response, by returning a body that fails at once.
pub(super) fn close_connection() -> Response {
    let failing = futures_util::stream::iter([Err::<Bytes, _>(io::Error::other("the response is lost"))]);
    Body::from_stream(failing).into_response()
}

pub(super) fn json_body(body: Bytes) -> Response {
    with_cors(([(header::CONTENT_TYPE, "application/json; charset=utf-8")], body).into_response())
}

fn with_cors(mut response: Response) -> Response {
    response
        .headers_mut()
        .insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue::from_static("*"));
    response
}
