//! Faults of HTTP requests and of batches.

use super::{Rig, transaction};
use crate::shared::FAULT_PERMITS_MAX;
use serde_json::{Value, json};
use sundog_faults::DiversionStep;

const READ: &str = r#"{"id":7,"method":"getBalance","params":["A"]}"#;

fn body_of(response: &str) -> Value {
    serde_json::from_str(response.split_once("\r\n\r\n").expect("a body").1).expect("JSON")
}

fn send(id: u8) -> String {
    json!({"id": id, "method": "sendTransaction", "params": transaction(id, None).0}).to_string()
}

fn mixed_batch() -> String {
    format!("[{READ},{},{}]", send(1), send(2))
}

#[test]
fn a_429_has_a_providers_body() {
    let rig = Rig::new(&["rate-limit@getBalance:0.1", "quota@getBalance:0.2"]);
    for (code, id) in [(429, Some(&json!(7))), (-32429, None)] {
        let response = rig.post(READ);
        let body = body_of(&response);
        assert!(
            response.starts_with("HTTP/1.1 429") && body["error"]["code"] == code && body.get("id") == id,
            "{response}"
        );
    }
    for event in rig.gateway.finish().events {
        assert_eq!((event.is_unanswered, event.is_refused, event.node), (true, false, None));
    }
}

#[test]
fn single_and_batched_sends_take_effect_despite_a_504_or_a_lost_response() {
    let rig = Rig::new(&[
        "gateway-timeout@batch:0.1",
        "gateway-timeout@batch:0.2",
        "lost-response@batch:0.3",
        "gateway-timeout@sendTransaction:1",
    ]);
    assert!(
        rig.post(&format!("[{READ}]")).starts_with("HTTP/1.1 200"),
        "it has no send"
    );
    assert!(rig.post(&mixed_batch()).starts_with("HTTP/1.1 504"));
    assert_eq!(rig.post(&mixed_batch()), "");
    assert!(rig.post(&send(3)).starts_with("HTTP/1.1 504"));
    assert_eq!(rig.take_log(), [None; 5]);

    let record = rig.gateway.finish();
    let faulted = record
        .events
        .iter()
        .filter(|event| event.fault.is_some())
        .map(|event| event.member);
    assert_eq!(
        (faulted.collect::<Vec<_>>(), record.landed.len()),
        (vec![Some(2), Some(2), None], 3)
    );
    assert!(
        record.events[1..]
            .iter()
            .all(|event| event.is_unanswered && event.node == Some(0))
    );
}

#[test]
fn a_fault_on_one_member_leaves_the_others_alone() {
    let rig = Rig::new(&[
        "rate-limit@batch:0.1/2",
        "stale-9@batch:0.2/1",
        "drop@batch:0.3/3",
        "drop@batch:0.4/1",
        "rate-limit@batch:0.5/4",
    ]);
    let [limited, stale, dropped, no_send, no_member] =
        [(); 5].map(|()| (body_of(&rig.post(&mixed_batch())), rig.take_log()));
    assert!(limited.0[1]["error"]["code"] == 429 && limited.0[2]["result"].is_string() && limited.1 == [None]);
    assert_eq!(stale.0[0]["result"]["value"]["node"], 1);
    assert_eq!(dropped.1, [None, Some(DiversionStep::Lose), None]);
    assert!(no_send == no_member && no_send.0 == dropped.0);

    let events = rig.gateway.finish().events;
    let faulted = events
        .iter()
        .filter(|event| event.fault.is_some())
        .map(|event| (event.member, event.node, event.is_refused));
    assert_eq!(
        faulted.collect::<Vec<_>>(),
        [
            (Some(2), None, true),
            (Some(1), Some(1), false),
            (Some(3), Some(0), false)
        ]
    );
    assert!(
        events
            .iter()
            .all(|event| !event.is_unanswered && (event.fault.is_some() || event.node == Some(0)))
    );
}

#[test]
fn held_requests_are_recorded_as_unanswered_when_the_app_hangs_up_or_ends() {
    let rig = Rig::new(&[
        "hang@sendTransaction:1",
        "hang@getBalance:1.1",
        "slow-200@getBalance:1.2",
    ]);
    let await_held =
        |count| rig.until(|| rig.gateway.shared.fault_permits.available_permits() == FAULT_PERMITS_MAX - count);
    let impatient = rig.begin(&send(1));
    await_held(1);
    drop(impatient);
    await_held(0);
    assert_eq!(rig.take_log(), []);

    let _waiting = [rig.begin(READ), rig.begin(READ)];
    await_held(2);
    let record = rig.gateway.finish();
    assert!(record.is_complete && record.faults().len() == 3);
    assert!(record.events.iter().all(|event| event.is_unanswered));
}

#[test]
fn a_read_service_keeps_refusing_processed_reads_and_unindexed_scans_but_nothing_else() {
    let rig = Rig::new(&["read-service@getBalance:0.2", "read-service@batch:0.1"]);
    let call = |method: &str, subject: &str, commitment: &str| json!({"id": subject, "method": method, "params": [subject, {"commitment": commitment}]});
    let code_of =
        |commitment| body_of(&rig.post(&call("getBalance", "A", commitment).to_string()))["error"]["code"].as_i64();
    let codes = ["processed", "processed", "confirmed", "processed"].map(code_of);
    assert_eq!(codes, [None, Some(-32602), None, Some(-32602)]);

    let [token, stake] = [sundog_types::search::TOKEN_PROGRAMS[0], solana_sdk_ids::stake::ID].map(|id| id.to_string());
    let batch = json!([
        call("getProgramAccounts", &token, "confirmed"),
        call("getProgramAccounts", &stake, "confirmed"),
        call("getAccountInfo", "A", "processed"),
    ]);
    let replies = body_of(&rig.post(&batch.to_string()));
    assert_eq!(
        [0, 1, 2].map(|member| replies[member]["error"]["code"].as_i64()),
        [None, Some(-32010), Some(-32602)]
    );
}
