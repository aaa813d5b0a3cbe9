//! Faults on bundles.

use super::Rig;
use crate::{
    Fact,
    call::Call,
    fault::{SEND, SEND_BUNDLE},
};
use serde_json::{Value, json};
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use solana_system_interface::instruction::transfer;
use solana_transaction::Transaction;
use sundog_client::Client;
use sundog_faults::DiversionStep::{Cancel, Lose};
use sundog_runtime::bank::bundle::TIP_ACCOUNTS;
use sundog_types::{Hash, Pubkey, transaction::encode_transaction};

const SHOP: Pubkey = Pubkey::new_from_array([2; 32]);

/// A transaction in base58 that pays each recipient.
fn paying(recipients: &[Pubkey]) -> Value {
    let payer = Keypair::new_from_array([1; 32]);
    let transfers: Vec<_> = recipients
        .iter()
        .map(|to| transfer(&payer.pubkey(), to, 1_000))
        .collect();
    let signed = Transaction::new_signed_with_payer(&transfers, Some(&payer.pubkey()), &[&payer], Hash::default());
    bs58::encode(encode_transaction(&signed.into())).into_string().into()
}

fn bundle() -> Value {
    json!([[paying(&[SHOP]), paying(&TIP_ACCOUNTS[..1])]])
}

#[test]
fn unbundling_resends_only_the_tip_and_records_every_transaction() {
    let rig = Rig::new(&["unbundled-4@sendBundle:1"]);
    let id = rig.call(SEND_BUNDLE, &bundle()).expect("accepted");
    rig.until(|| !rig.chain().sends.is_empty());
    assert_eq!(rig.take_log(), [Some(Lose), None]);
    assert_eq!(*rig.chain().sends[0].param(0), bundle()[0][1]);

    rig.call("getBundleStatuses", &json!([[id]]));
    let record = rig.gateway.finish();
    let [payment, tip, status] = record.events.as_slice() else {
        panic!("{record:?}")
    };
    assert!(payment.is_bundled_with(tip) && tip.contents.is_only_tip() && !payment.contents.has_tip);
    assert!(matches!(status.facts[..], [Fact::Polled { .. }, Fact::Polled { .. }]));
    assert_eq!(record.faults().len(), 1);
}

#[test]
fn a_bundle_that_the_node_refuses_pays_no_tip() {
    let rig = Rig::new(&["unbundled-4@sendBundle:1"]);
    rig.chain().fails_preflight = true;
    assert_eq!(rig.call(SEND_BUNDLE, &bundle()), None);
    assert_eq!(rig.take_log(), [Some(Lose), Some(Cancel)]);
    assert_eq!(rig.gateway.finish().faults(), []);
}

#[test]
fn a_block_engine_error_is_relayed_as_http_400_and_recorded_with_its_cause() {
    for faults in [&[][..], &["lost-auction@sendBundle:1"]] {
        let rig = Rig::new(faults);
        rig.chain().fails_preflight = true;
        let call = json!({"id": 1, "method": SEND_BUNDLE, "params": bundle()});
        let response = rig.post_at("/api/v1/bundles", &call.to_string());
        assert!(
            response.starts_with("HTTP/1.1 400") && response.contains("no tip"),
            "{response}"
        );

        let record = rig.gateway.finish();
        assert_eq!(record.events[0].response, "HTTP 400, error -32602: no tip");
        assert!(record.events[0].is_refused && !record.events[0].is_unanswered);
        assert_eq!(record.faults(), []);
    }
}

#[test]
fn a_refused_bundle_does_not_hide_the_rest_of_a_batch_that_is_served_in_parts() {
    let rig = Rig::new(&["rate-limit@batch:0.1/2"]);
    rig.chain().fails_preflight = true;
    let batch = json!([{"id": 1, "method": SEND_BUNDLE, "params": bundle()}, {"id": 2, "method": "getSlot"}]);
    let response = rig.post_at("/api/v1/bundles", &batch.to_string());
    assert!(response.starts_with("HTTP/1.1 200"), "{response}");
    assert!(response.contains("no tip") && response.contains("-32097"), "{response}");
}

#[test]
fn a_bundle_only_send_loses_its_auction_and_its_untipped_fallback_has_the_same_intent() {
    let rig = Rig::new(&["lost-auction@sendBundle:1"]);
    let engine = Client::new(&format!("{}/api/v1/transactions?uuid=a&bundleOnly=true", rig.url));
    engine
        .call(SEND, &json!([paying(&[SHOP, TIP_ACCOUNTS[3]])]))
        .expect("accepted");
    rig.call(SEND, &json!([paying(&[SHOP])])).expect("accepted");
    assert_eq!(rig.take_log(), [Some(Lose), None, None]);

    let events = rig.gateway.finish().events;
    let [bundled, plain] = [0, 1].map(|index| events[index].transaction().expect("a send").intent);
    assert_eq!(
        (bundled, &events[0].contents.effects),
        (plain, &events[1].contents.effects)
    );
}

#[test]
fn the_block_engine_has_its_own_rate_limit_error() {
    let rig = Rig::new(&["rate-limit@sendBundle:1"]);
    let response = rig.post(&json!({"id": 1, "method": SEND_BUNDLE, "params": bundle()}).to_string());
    assert!(
        response.starts_with("HTTP/1.1 429") && response.contains("-32097"),
        "{response}"
    );
    assert!(rig.call(SEND_BUNDLE, &bundle()).is_some());
}

#[test]
fn every_form_of_fee_query_names_the_accounts_to_congest() {
    let shop = [SHOP.to_string()];
    let queries = [
        json!(shop),
        json!({"lockedWritableAccounts": shop}),
        json!({"accountKeys": shop}),
        json!({"transaction": paying(&[SHOP])}),
    ];
    for query in queries {
        assert_eq!(
            Call {
                params: vec![query],
                ..Call::batch()
            }
            .priced_accounts()
            .last(),
            shop.last()
        );
    }
}
