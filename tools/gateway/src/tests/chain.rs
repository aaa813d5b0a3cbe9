//! Faults that change the chain.

use super::{Rig, transaction};
use crate::{
    effect::ASSOCIATED_TOKEN,
    fault::{FEES, HISTORY, QUICKNODE_FEES, SEND},
};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::{Value, json};
use solana_instruction::{AccountMeta, Instruction};
use solana_keypair::Keypair;
use solana_message::{AddressLookupTableAccount, VersionedMessage, v0};
use solana_signer::Signer as _;
use solana_system_interface::instruction::{create_account_with_seed, transfer};
use solana_transaction::versioned::VersionedTransaction;
use sundog_types::{Hash, Pubkey, transaction::encode_transaction};

const ACCOUNT: Pubkey = Pubkey::new_from_array([2; 32]);
const OTHER: Pubkey = Pubkey::new_from_array([3; 32]);

fn payer() -> Keypair {
    Keypair::new_from_array([1; 32])
}

fn sending(instruction: Instruction, tables: &[AddressLookupTableAccount]) -> Value {
    let message = v0::Message::try_compile(&payer().pubkey(), &[instruction], tables, Hash::default()).expect("small");
    let signed = VersionedTransaction::try_new(VersionedMessage::V0(message), &[payer()]).expect("one signer");
    json!([BASE64_STANDARD.encode(encode_transaction(&signed)), {"encoding": "base64"}])
}

fn take_messages(rig: &Rig) -> Vec<VersionedMessage> {
    rig.chain()
        .sends
        .drain(..)
        .map(|call| call.decode().expect("valid").message)
        .collect()
}

#[test]
fn spam_is_sent_before_the_request_is_served_and_moves_no_lamports() {
    let rig = Rig::new(&[
        "strangers@getSignaturesForAddress:0.1",
        "strangers@sendTransaction:1",
        "strangers@getBlock:1.1",
    ]);
    for (method, params) in [
        (HISTORY, json!([ACCOUNT.to_string()])),
        (SEND, transaction(1, None).0),
        ("getBlock", json!([1])),
    ] {
        rig.call(method, &params).expect("served");
        let mut seen = Vec::new();
        for message in &take_messages(&rig)[..4] {
            assert_eq!(message.static_account_keys().contains(&ACCOUNT), method != "getBlock");
            let lamports = u64::from_le_bytes(message.instructions()[0].data[4..].try_into().expect("a transfer"));
            let version = match message {
                VersionedMessage::Legacy(_) => "legacy",
                VersionedMessage::V0(_) => "0",
                VersionedMessage::V1(_) => "1",
            };
            seen.push((version, lamports));
        }
        assert_eq!(seen, [("0", 0), ("1", 0), ("legacy", 5_000_000_000), ("legacy", 0)]);
    }
    assert_eq!(rig.gateway.finish().faults().len(), 3);
}

#[test]
fn an_account_creation_is_front_run_only_after_preflight_has_passed() {
    let faults = [1, 2, 3, 4].map(|number| format!("front-run@sendTransaction:{number}"));
    let rig = Rig::new(&faults.each_ref().map(String::as_str));
    let payer = payer().pubkey();
    let accounts = vec![AccountMeta::new(payer, true), AccountMeta::new(ACCOUNT, false)];
    let create = |seed| create_account_with_seed(&payer, &ACCOUNT, &payer, seed, 1, 0, &OTHER);
    for creation in [
        Instruction::new_with_bytes(ASSOCIATED_TOKEN, &[], accounts),
        create("a"),
    ] {
        rig.call(SEND, &sending(creation.clone(), &[])).expect("accepted");
        assert_eq!(rig.chain().sends[1].option("skipPreflight"), true);
        let keys = take_messages(&rig)[0].static_account_keys().to_vec();
        assert!(keys[0] != payer && keys[1] == ACCOUNT && keys.contains(&creation.program_id));
    }

    rig.call(SEND, &sending(transfer(&payer, &ACCOUNT, 1), &[]));
    rig.chain().fails_preflight = true;
    rig.call(SEND, &sending(create("b"), &[]));
    assert_eq!(take_messages(&rig).len(), 2);
    assert_eq!(rig.gateway.finish().faults().len(), 2);
}

#[test]
fn a_resend_does_not_overtake_the_front_runner() {
    let rig = Rig::new(&["front-run@sendTransaction:1"]);
    let payer = payer().pubkey();
    let params = sending(
        create_account_with_seed(&payer, &ACCOUNT, &payer, "a", 1, 0, &OTHER),
        &[],
    );
    let request = json!({"id": 1, "method": SEND, "params": params}).to_string();
    rig.chain().is_stalled = true;
    let _first = rig.begin(&request);
    rig.until(|| rig.gateway.shared.third_party.busy.try_lock().is_err());

    let _resend = rig.begin(&request);
    assert!(!rig.gateway.shared.clock.wait_until(3, || !rig.chain().sends.is_empty()));
    rig.chain().is_stalled = false;
    rig.until(|| rig.chain().sends.len() == 3);
    assert_ne!(take_messages(&rig)[0].static_account_keys()[0], payer);
}

#[test]
fn a_transaction_with_an_unrooted_table_lands_only_when_retried_after_the_root() {
    let rig = Rig::new(&["unrooted-table@sendTransaction:2", "lost-response@sendTransaction:2.2"]);
    let tables = [AddressLookupTableAccount {
        key: OTHER,
        addresses: vec![OTHER, ACCOUNT],
    }];
    let [early, mut once, retried] =
        [1, 2, 3].map(|lamports| sending(transfer(&payer().pubkey(), &ACCOUNT, lamports), &tables));
    once[1]["maxRetries"] = 0.into();
    rig.call(SEND, &early).expect("accepted");
    assert_eq!(take_messages(&rig).len(), 1);

    assert_eq!([(); 2].map(|()| rig.call(SEND, &once).is_some()), [true, false]);
    assert!(
        rig.post(&json!([{"id": 1, "method": SEND, "params": once}]).to_string())
            .contains("result")
    );
    rig.chain().root = 1;
    rig.call(SEND, &retried).expect("accepted");
    assert_eq!(take_messages(&rig), []);

    rig.chain().root = 2;
    rig.until(|| !rig.chain().sends.is_empty());
    rig.call(SEND, &once).expect("accepted");
    let taken: Vec<_> = rig.chain().sends.iter().map(|call| call.param(0).clone()).collect();
    assert_eq!(taken, [retried[0].clone(), once[0].clone()]);
}

#[test]
fn slots_are_skipped_before_and_after_the_slot_that_a_call_returns() {
    let rig = Rig::new(&["skip-16@getSlot:0.1", "skip-8@getBlock:0.1"]);
    rig.call("getSlot", &json!([])).expect("a slot");
    assert_eq!(rig.chain().orders, ["skip 0 --for 16slots"; 2]);
    rig.call("getBlock", &json!([1])).expect("a block");
    assert_eq!(rig.chain().orders[2..], ["skip 0 --for 8slots"]);
}

#[test]
fn the_first_median_fee_shows_congestion_only_if_the_plan_has_it() {
    for (fault, median) in [
        ("congestion-9@sendTransaction:5", 10_000_000),
        ("drop@sendTransaction:1", 0),
    ] {
        let rig = Rig::new(&[fault]);
        rig.gateway.fill_fee_history();
        assert_eq!(
            rig.call(FEES, &json!([])).expect("fees")[75]["prioritizationFee"],
            median
        );
    }
}

#[test]
fn quicknode_shows_congestion_for_a_program_that_no_bid_calls() {
    for (fault, price) in [
        ("congestion-9@sendTransaction:5", 10_000_000),
        ("drop@sendTransaction:1", 0),
    ] {
        let rig = Rig::new(&[fault]);
        rig.gateway.fill_fee_history();
        let query = json!({"account": ASSOCIATED_TOKEN.to_string()});
        let [named, listed] =
            [json!(query), json!([query])].map(|params| json!({"id": 1, "method": QUICKNODE_FEES, "params": params}));
        for request in [json!([named]), named, listed] {
            let response = rig.post(&request.to_string());
            assert!(
                response.contains(&json!({"recommended": price}).to_string()),
                "{request}: {response}"
            );
        }
        assert_eq!(rig.call(QUICKNODE_FEES, &json!({"account": "nobody"})), None);
    }
}
