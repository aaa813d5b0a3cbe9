//! The client against a server with a fixed response.

use super::*;
use serde_json::json;
use sundog_rpc::{Commitment, error::METHOD_NOT_FOUND};

/// Runs `check` with a client whose server responds with what `respond` makes of each request's headers.
fn with_server(
    respond: impl Fn(axum::http::HeaderMap) -> Value + Clone + Send + Sync + 'static,
    check: impl Fn(Client),
) {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
    let url = format!("http://{}/KEY", listener.local_addr().unwrap());
    let router = axum::Router::new().fallback(move |headers, _: String| async move { respond(headers).to_string() });
    runtime.spawn(axum::serve(listener, router).into_future());
    check(Client::new(&url));
}

#[test]
fn a_refusal_keeps_its_code_and_health_does_not_depend_on_wording() {
    let refusal =
        |code: i64, data: Value| move |_| json!({"id": 1, "error": {"code": code, "message": "no", "data": data}});
    with_server(refusal(METHOD_NOT_FOUND, Value::Null), |client| {
        assert_eq!(client.health().unwrap_err().code(), Some(METHOD_NOT_FOUND));
    });
    with_server(refusal(-32_005, json!({"numSlotsBehind": 7})), |client| {
        assert_eq!(client.health().unwrap(), Health::Behind("no".to_owned()));
    });
}

#[test]
fn a_response_of_the_wrong_shape_is_an_error_that_names_the_node_and_no_key() {
    let empty = json!({"id": 1, "result": {"context": {"slot": 1}, "value": []}});
    for response in [json!({}), json!("text"), json!({"id": 1, "result": null}), empty] {
        with_server(
            move |_| response.clone(),
            |client| {
                let slot = client.ledger_slot(Commitment::Confirmed).unwrap_err();
                for error in [
                    slot,
                    client.numbering().unwrap_err(),
                    client.signature_statuses(&["1"], false).unwrap_err(),
                ] {
                    let message = error.to_string();
                    assert!(
                        message.starts_with("http://127.0.0.1:") && !message.contains("KEY"),
                        "{message}"
                    );
                }
            },
        );
    }
}

#[test]
fn the_type_of_a_slot_decides_which_numbering_is_asked_for() {
    with_server(
        |headers| json!({"id": 1, "result": if headers.contains_key(LEDGER_VIEW) { 7 } else { 5_007 }}),
        |client| {
            for client in [client.clone(), client.as_app()] {
                assert_eq!(client.ledger_slot(Commitment::Confirmed).unwrap().get(), 7);
                assert_eq!(client.rpc_slot(Commitment::Confirmed).unwrap().get(), 5_007);
            }
        },
    );
}
