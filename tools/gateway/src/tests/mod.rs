//! The gateway in front of mock nodes on loopback.

mod bundles;
mod chain;
mod requests;
mod rig;
mod streams;

use crate::{
    Fact, Transaction,
    call::Call,
    shared::FAULT_PERMITS_MAX,
    tables::{TABLES_MAX, Tables},
};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use rig::Rig;
use serde_json::{Value, json};
use solana_instruction::{AccountMeta, Instruction};
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use sundog_faults::DiversionStep;
use sundog_types::{Hash, Pubkey, transaction::encode_transaction};

/// The parameters that send a transaction, and its signature.
fn transaction(blockhash: u8, price: Option<u8>) -> (Value, String) {
    let payer = Keypair::new_from_array([1; 32]);
    let accounts = vec![AccountMeta::new(Pubkey::new_from_array([2; 32]), false)];
    let mut instructions = vec![Instruction {
        program_id: Pubkey::new_from_array([9; 32]),
        accounts,
        data: vec![7],
    }];
    let budget = |price| Instruction {
        program_id: solana_sdk_ids::compute_budget::ID,
        accounts: Vec::new(),
        data: vec![3, price],
    };
    instructions.extend(price.map(budget));
    let message = solana_message::Message::new(&instructions, Some(&payer.pubkey()));
    let signed = solana_transaction::Transaction::new(&[&payer], message, Hash::new_from_array([blockhash; 32]));
    let signature = signed.signatures[0].to_string();
    (
        json!([BASE64_STANDARD.encode(encode_transaction(&signed.into())), {"encoding": "base64"}]),
        signature,
    )
}

#[test]
fn each_read_gets_its_own_fault_and_no_other() {
    let rig = Rig::new(&[
        "rate-limit@getBalance:0.1",
        "bad-gateway@getBalance:0.2",
        "stale-9@getBalance:0.3",
    ]);
    let responses = [(); 4].map(|()| rig.post(r#"{"id":1,"method":"getBalance","params":["A"]}"#));
    assert!(
        responses[0].starts_with("HTTP/1.1 429") && responses[0].contains("retry-after: 1"),
        "{}",
        responses[0]
    );
    assert!(responses[1].starts_with("HTTP/1.1 502"));
    assert!(responses[2].contains(r#""node":1"#) && responses[3].contains(r#""node":0"#));
    for malformed in ["", "[]", "{", "[1]", r#"{"method":"sendTransaction","params":[7]}"#] {
        assert!(
            rig.post(malformed).starts_with("HTTP/1.1 200"),
            "a node responds to {malformed}"
        );
    }
    let record = rig.gateway.finish();
    assert_eq!(record.faults().len(), 3);
    assert_eq!(record.events[2].detail.as_deref(), Some(r#"{"node":0} at slot 1"#));
}

#[test]
fn transactions_are_dropped_delayed_or_sent_without_a_response() {
    let rig = Rig::new(&[
        "drop@sendTransaction:1",
        "lost-response@sendTransaction:2",
        "delay-3@sendTransaction:3",
    ]);
    let (dropped, signature) = transaction(1, None);
    for expected in [vec![Some(DiversionStep::Lose), None], vec![None]] {
        assert_eq!(
            (rig.call("sendTransaction", &dropped), rig.take_log()),
            (Some(signature.clone().into()), expected)
        );
    }
    assert_eq!(
        (rig.call("sendTransaction", &transaction(2, None).0), rig.take_log()),
        (None, vec![None])
    );

    let (delayed, signature) = transaction(3, Some(5));
    let clock = &rig.gateway.shared.clock;
    let due = clock.deadline(3);
    assert_eq!(rig.call("sendTransaction", &delayed), Some(signature.into()));
    assert!(
        clock.wait_until(1_000, || rig.take_log().contains(&Some(DiversionStep::Deliver))) && clock.height() >= due
    );

    let mut intents = Vec::new();
    for (_, fact) in rig.gateway.finish().facts() {
        if let Fact::Sent {
            transaction,
            is_acknowledged,
        } = fact
        {
            intents.push((transaction.intent, *is_acknowledged));
        }
    }
    let intent = intents[0].0;
    assert_eq!(
        intents,
        [true, true, false, true].map(|acknowledged| (intent, acknowledged)),
        "all are one payment"
    );
}

#[test]
fn a_transaction_that_the_node_refuses_gets_no_fault() {
    let rig = Rig::new(&["drop@sendTransaction:1"]);
    let (mut params, _) = transaction(1, None);
    params[1]["minContextSlot"] = 99.into();
    assert_eq!(rig.call("sendTransaction", &params), None);
    assert_eq!(rig.take_log(), [Some(DiversionStep::Lose), Some(DiversionStep::Cancel)]);
    assert_eq!(rig.gateway.finish().faults(), []);
}

#[test]
fn writes_through_any_number_of_lookup_tables_are_resolved() {
    let rig = Rig::new(&[]);
    let mut tables = Tables::default();
    let lookups = (0..=TABLES_MAX)
        .map(|table| (table.to_string(), vec![1, 200]))
        .collect();
    let mut transaction = Transaction {
        signature: String::new(),
        intent: 0,
        writes: Vec::new(),
        lookups,
    };
    tables.resolve(&rig.gateway.shared.pool, &mut transaction);
    assert_eq!(transaction.writes, vec!["B"; TABLES_MAX + 1]);
}

#[test]
fn unsigned_transactions_count_as_different_ones() {
    let name = |blockhash| {
        let encoded = transaction(blockhash, None).0[0].as_str().expect("text").to_owned();
        let mut bytes = BASE64_STANDARD.decode(encoded).expect("base64");
        bytes[1..65].fill(0);
        let params = vec![bs58::encode(bytes).into_string().into()];
        Call {
            id: Value::Null,
            method: "sendTransaction".into(),
            params,
        }
        .transaction()
        .expect("valid")
        .signature
    };
    assert!(name(1) == name(1) && name(1) != name(2));
}

#[test]
fn airdrops_cheats_and_their_confirmations_get_no_fault() {
    let methods = ["requestAirdrop", "surfnet_setAccount", "getSignatureStatuses"];
    let faults = methods.map(|method| format!("bad-gateway@{method}:0.1"));
    let rig = Rig::new(&faults.each_ref().map(String::as_str));
    for method in methods {
        assert!(rig.call(method, &json!([["AIRDROP"]])).is_some(), "{method}");
    }
    assert_eq!(rig.call("getSignatureStatuses", &json!([["OTHER"]])), None);
}

#[test]
fn a_request_gets_no_fault_when_the_fault_permits_run_out() {
    let rig = Rig::new(&["bad-gateway@getSlot:0.1"]);
    let _all = rig
        .gateway
        .shared
        .fault_permits
        .try_acquire_many(FAULT_PERMITS_MAX as u32)
        .expect("none is held");
    assert_eq!(rig.call("getSlot", &json!([])), Some(1.into()));
}
