//! JSON-RPC itself, and everything a caller can ask too much of.

use crate::fake::{Fake, FakeBank, account, key, purse};
use serde_json::{Value, json};
use std::sync::Arc;
use sundog_rpc::{
    Commitment, Purse, Rpc,
    budget::{BUDGET_BYTES, Budget},
    request::BODY_BYTES_MAX,
};

#[track_caller]
fn check(body: &str, expect: Value) {
    let reply = Fake::default().post(body);
    assert_eq!(serde_json::from_str::<Value>(&reply).expect("JSON"), expect);
}

fn failure(id: Value, code: i64, message: &str) -> Value {
    json!({ "jsonrpc": "2.0", "error": { "code": code, "message": message }, "id": id })
}

#[test]
fn calls_come_one_by_one_or_in_batches() {
    check(
        r#"{"jsonrpc":"2.0","id":1,"method":"getSlot"}"#,
        json!({ "jsonrpc": "2.0", "result": 160, "id": 1 }),
    );
    check(
        r#"{"jsonrpc":"2.0","id":"a","method":"getSlot","params":null}"#,
        json!({ "jsonrpc": "2.0", "result": 160, "id": "a" }),
    );
    check(
        r#"[{"jsonrpc":"2.0","id":1,"method":"getSlot"},{"jsonrpc":"2.0","method":"getSlot"},{"jsonrpc":"2.0","id":2,"method":"nope"},{}]"#,
        json!([
            { "jsonrpc": "2.0", "result": 160, "id": 1 },
            failure(json!(2), -32601, "Method not found"),
            failure(Value::Null, -32600, "Invalid request"),
        ]),
    );
}

#[test]
fn an_empty_batch_has_an_empty_answer() {
    assert_eq!(Fake::default().post("[]"), "");
}

#[test]
fn what_is_no_call_is_refused() {
    check("{", failure(Value::Null, -32700, "Parse error"));
    check("", failure(Value::Null, -32700, "Parse error"));
    check("7", failure(Value::Null, -32700, "Parse error"));
    check(
        r#"[{"jsonrpc":"2.0","id":1,"method":"getSlot"},7]"#,
        failure(Value::Null, -32700, "Parse error"),
    );
    check(
        r#"{"id":1,"method":"getSlot"}"#,
        failure(json!(1), -32600, "Unsupported JSON-RPC protocol version"),
    );
    check(
        r#"{"jsonrpc":"2.0","id":{},"method":"getSlot"}"#,
        failure(Value::Null, -32700, "Parse error"),
    );
    check(
        r#"{"jsonrpc":"2.0","id":1}"#,
        failure(json!(1), -32600, "Invalid request"),
    );
    check(
        r#"{"jsonrpc":"2.0","id":1,"method":"getSlot","params":{}}"#,
        failure(json!(1), -32602, "`params` should be an array"),
    );
}

#[test]
fn a_notification_gets_no_answer() {
    assert_eq!(Fake::default().post(r#"{"jsonrpc":"2.0","method":"getSlot"}"#), "");
    assert_eq!(Fake::default().post(r#"[{"method":"ping"}]"#), "");
}

#[test]
fn a_body_that_is_too_long_is_not_read() {
    let rpc = Rpc::new();
    assert_eq!(
        rpc.call(&Fake::default(), &vec![b' '; BODY_BYTES_MAX + 1], &purse())
            .status,
        413
    );
    assert_eq!(
        rpc.call(&Fake::default(), &vec![b' '; BODY_BYTES_MAX], &purse()).status,
        200
    );
}

#[test]
fn a_large_body_that_is_not_hexadecimal_may_have_one_mebibyte_and_an_idl_more() {
    let is_read = |method: &str, bytes: usize| {
        let body = json!({ "jsonrpc": "2.0", "id": 1, "method": method, "params": ["z".repeat(bytes)] }).to_string();
        let caller = sundog_rpc::Caller {
            origin: sundog_rpc::Origin::Local,
            may_send_large: true,
        };
        Rpc::new()
            .begin_for(caller, body.as_bytes(), &purse(), std::sync::Weak::new())
            .is_ok()
    };
    assert!(is_read("surfnet_registerIdl", 2 << 20));
    assert!(!is_read("surfnet_registerIdl", 3 << 20));
    assert!(is_read("surfnet_setAccount", (1 << 20) - 100));
    assert!(!is_read("surfnet_setAccount", 1 << 20));
}

#[test]
fn a_batch_is_answered_however_many_calls_the_body_has_room_for() {
    let call = json!({ "jsonrpc": "2.0", "id": 1, "method": "getSlot" });
    let calls = BODY_BYTES_MAX / (call.to_string().len() + 1) - 1;
    let answers: Value =
        serde_json::from_str(&Fake::default().post(&json!(vec![call; calls]).to_string())).expect("JSON");
    assert!(calls > 1_000 && answers.as_array().map(Vec::len) == Some(calls));
}

#[test]
fn calls_are_counted() {
    let (rpc, fake) = (Rpc::new(), Fake::default());
    for method in ["getSlot", "getSlot", "nope"] {
        let body = json!({ "jsonrpc": "2.0", "id": 1, "method": method }).to_string();
        let _ = rpc.call(&fake, body.as_bytes(), &purse());
    }
    let metrics = rpc.metrics();
    assert_eq!(
        (
            metrics.bodies,
            metrics.errors,
            metrics.unknown,
            metrics.calls["getSlot"]
        ),
        (3, 1, 1, 2)
    );
}

#[test]
fn every_list_has_a_limit() {
    let refused = |method: &str, params: Value, message: &str| {
        let error = Fake::default().error(method, params);
        assert_eq!(error, json!({ "code": -32602, "message": message }), "{method}");
    };
    let keys = |n: usize| vec![key(2).to_string(); n];
    let signatures = vec![solana_signature::Signature::default().to_string(); 257];
    refused(
        "getMultipleAccounts",
        json!([keys(101)]),
        "Too many inputs provided; max 100",
    );
    refused(
        "getSignatureStatuses",
        json!([signatures]),
        "Too many inputs provided; max 256",
    );
    refused(
        "getRecentPrioritizationFees",
        json!([keys(129)]),
        "Too many inputs provided; max 128",
    );
    refused("getSlotLeaders", json!([0, 5001]), "Invalid limit; max 5000");
    refused("getRecentPerformanceSamples", json!([721]), "Invalid limit; max 720");
    refused(
        "getSignaturesForAddress",
        json!([key(2).to_string(), { "limit": 1001 }]),
        "Invalid limit; max 1000",
    );
    refused("getBlocksWithLimit", json!([0, 500001]), "Limit too large; max 500000");
    let filters = vec![json!({ "dataSize": 1 }); 5];
    refused(
        "getProgramAccounts",
        json!([key(9).to_string(), { "filters": filters }]),
        "Too many filters provided; max 4",
    );
    assert!(Fake::default().result("getMultipleAccounts", json!([keys(100)]))["value"].is_array());
}

#[test]
fn a_scan_that_finds_too_much_is_refused_unless_it_asks_for_a_slice() {
    let fake = Fake::default();
    let mut bank = FakeBank::new(160);
    for n in 100..108 {
        bank.accounts
            .insert(key(n), account(1, vec![0; 10 * 1024 * 1024], key(99)));
    }
    fake.set_bank(Commitment::Finalized, bank);
    let slice = json!({ "offset": 9, "length": 3 });
    for whole in [
        json!({ "encoding": "base64" }),
        json!({ "encoding": "jsonParsed", "dataSlice": slice }),
    ] {
        assert_eq!(
            fake.error("getProgramAccounts", json!([key(99).to_string(), whole]))["code"],
            json!(-32012)
        );
    }

    let sliced = json!({ "encoding": "base64", "dataSlice": slice });
    let found = fake.result("getProgramAccounts", json!([key(99).to_string(), sliced]));
    assert_eq!(found[7]["account"]["data"], json!(["AAAA", "base64"]));
    assert_eq!(found[7]["account"]["space"], 10 * 1024 * 1024);
}

/// A node with an account of 10 MiB, and the parameters that ask for it `times` times.
fn large(times: usize) -> (Fake, Value) {
    let fake = Fake::default();
    let mut bank = FakeBank::new(160);
    bank.accounts
        .insert(key(99), account(1, vec![7; 10 * 1024 * 1024], key(9)));
    fake.set_bank(Commitment::Finalized, bank);
    (
        fake,
        json!([vec![key(99).to_string(); times], { "encoding": "base64" }]),
    )
}

#[test]
fn a_batch_whose_replies_grow_too_long_is_answered_with_refusals_from_there_on() {
    let (fake, params) = large(1);
    let call = json!({ "jsonrpc": "2.0", "id": 1, "method": "getMultipleAccounts", "params": params });
    let (budget, rpc) = (Budget::new(BUDGET_BYTES), Rpc::new());
    let reply = rpc.call(
        &fake,
        json!(vec![call; 12]).to_string().as_bytes(),
        &Purse::new(&budget),
    );
    assert!((50 << 20..BUDGET_BYTES).contains(&budget.taken()), "{}", budget.taken());
    let replies: Vec<Value> = serde_json::from_slice(&reply.body.to_vec()).expect("JSON");
    let answered = replies
        .iter()
        .position(|reply| reply.get("error").is_some())
        .expect("not all fit");
    assert!(replies.len() == 12 && answered >= 5);
    assert!(
        replies[answered..]
            .iter()
            .all(|reply| reply["error"]["code"] == json!(-32603)),
        "{}",
        replies[11]
    );
    drop(reply);
    assert_eq!(budget.taken(), 0);
}

#[test]
fn an_answer_takes_no_more_memory_than_there_is_for_answers() {
    let (fake, params) = large(40);
    let error = fake.error("getMultipleAccounts", params);
    assert!(
        error["message"]
            .as_str()
            .is_some_and(|why| why.contains("request less data")),
        "{error}"
    );
    let (fake, params) = large(5);
    let answer = fake.result("getMultipleAccounts", params);
    assert_eq!(answer["value"].as_array().map(Vec::len), Some(5));
    // The largest scan that is allowed.
    let mut bank = FakeBank::new(160);
    let accounts = (100..106).map(|n| (key(n), account(1, vec![1; 10 * 1024 * 1024], key(99))));
    bank.accounts.extend(accounts);
    fake.set_bank(Commitment::Finalized, bank);
    let found = fake.result(
        "getProgramAccounts",
        json!([key(99).to_string(), { "encoding": "base64" }]),
    );
    assert_eq!(found.as_array().map(Vec::len), Some(6));
}

#[test]
fn nothing_is_answered_for_a_caller_who_has_left() {
    let (rpc, fake) = (Rpc::new(), Fake::default());
    let batch = json!(vec![json!({ "jsonrpc": "2.0", "id": 1, "method": "getSlot" }); 100]).to_string();
    let waits = Arc::new(());
    let mut work = rpc
        .begin(batch.as_bytes(), &purse(), Arc::downgrade(&waits))
        .expect("it is short");
    assert!((0..3).all(|_| rpc.step(&fake, &mut work)));
    drop(waits);
    assert!(!rpc.step(&fake, &mut work));
    assert_eq!(rpc.metrics().calls["getSlot"], 3);
}

#[test]
fn a_bank_that_expires_before_a_mint_is_read_fails_the_call_instead_of_leaving_the_account_unparsed() {
    let fake = Fake::default();
    let mut bank = FakeBank::new(160);
    bank.expired_at = Some(key(20));
    fake.set_bank(Commitment::Finalized, bank);

    let holder = key(21).to_string();
    let parsed = json!({ "encoding": "jsonParsed" });
    let program = json!({ "programId": crate::fake::TOKEN_PROGRAM });
    for (method, params) in [
        ("getAccountInfo", json!([holder, parsed])),
        ("getMultipleAccounts", json!([[holder], parsed])),
        ("getTokenAccountBalance", json!([holder])),
        ("getTokenAccountsByOwner", json!([key(30).to_string(), program, parsed])),
    ] {
        assert_eq!(fake.error(method, params)["code"], -32_012, "{method}");
    }
}
