//! Concurrent `sendTransaction` calls share their preflight, and no client can tell.

use crate::fake::{Fake, FakeBank, base64, hash, purse, transfer};
use serde_json::{Value, json};
use solana_transaction_error::TransactionError;
use std::sync::Arc;
use sundog_rpc::{Commitment, Reply, Rpc, Work};
use sundog_types::{Signature, health::Health};

fn body(transaction: &str, mut config: Value) -> Vec<u8> {
    config["encoding"] = json!("base64");
    let call = json!({ "jsonrpc": "2.0", "id": 1, "method": "sendTransaction", "params": [transaction, config] });
    call.to_string().into_bytes()
}

fn queue(rpc: &Rpc, fake: &Fake, body: &[u8], client: &Arc<()>) -> Work {
    let mut work = rpc.begin(body, &purse(), Arc::downgrade(client)).unwrap();
    rpc.share_preflight(fake, &mut work);
    work
}

fn answer(rpc: &Rpc, fake: &Fake, mut work: Work) -> Reply {
    while rpc.step(fake, &mut work) {}
    work.finish()
}

fn failing_bank(slot: u64) -> FakeBank {
    FakeBank {
        outcome: Err(TransactionError::AccountNotFound),
        ..FakeBank::new(slot)
    }
}

#[test]
fn a_call_gets_the_same_reply_in_any_batch_as_alone() {
    let (valid, expired) = (base64(&transfer(hash(8))), base64(&transfer(hash(9))));
    let mut forged = transfer(hash(8));
    forged.signatures[0] = Signature::from([1; 64]);
    let mut bodies = [
        body(&valid, json!({})),
        body(&expired, json!({})),
        body(&valid, json!({ "preflightCommitment": "confirmed" })),
        body(&valid, json!({ "maxRetries": 2 })),
        body(&base64(&forged), json!({})),
        body(&expired, json!({ "skipPreflight": true })),
        body("not base64", json!({})),
        body(&valid, json!({ "minContextSlot": 999 })),
        body(&valid, json!({ "maxRetries": "many" })),
    ];
    for (health, accepted) in [(Fake::default().health, 3), (Health::Behind(9), 1)] {
        for _ in 0..bodies.len() {
            bodies.rotate_left(1);
            let (rpc, client, fake) = (
                Rpc::new(),
                Arc::new(()),
                Fake {
                    room: 99,
                    health,
                    ..Fake::default()
                },
            );
            fake.set_bank(Commitment::Confirmed, failing_bank(161));
            let queued = bodies.each_ref().map(|body| queue(&rpc, &fake, body, &client));
            let replies = queued.map(|work| answer(&rpc, &fake, work).body.to_vec());
            assert_eq!(fake.submitted.lock().unwrap().len(), accepted);
            assert_eq!(rpc.metrics().calls["sendTransaction"], 9);
            assert_eq!(
                replies,
                bodies
                    .each_ref()
                    .map(|body| rpc.call(&fake, body, &purse()).body.to_vec())
            );
        }
    }
}

#[test]
fn one_turn_runs_eight_preflights_and_submits_only_its_own_transaction() {
    let (rpc, client, fake) = (
        Rpc::new(),
        Arc::new(()),
        Fake {
            room: 99,
            ..Fake::default()
        },
    );
    let body = body(&base64(&transfer(hash(8))), json!({}));
    let [first, rest @ ..] = [(); 12].map(|()| queue(&rpc, &fake, &body, &client));
    answer(&rpc, &fake, first);
    assert_eq!(fake.submitted.lock().unwrap().len(), 1);

    // Only the calls that were not in the first batch see this bank.
    fake.set_bank(Commitment::Finalized, failing_bank(160));
    for work in rest {
        answer(&rpc, &fake, work);
    }
    assert_eq!(fake.submitted.lock().unwrap().len(), 8);
}
