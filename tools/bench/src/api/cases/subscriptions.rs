//! WebSocket subscriptions. Each case is the cost of a transfer while a client listens, so compare it with
//! `sendTransaction`. Where a topic has a key, the client also has many subscriptions that the transfer does not concern.

use super::{Case, Session, check, confirmed, length};
use crate::api::{meter::Cost, sender, socket::Socket, workload::Workload};
use serde_json::{Value, json};
use solana_sdk_ids::system_program;
use sundog_client::Preflight;
use sundog_types::Pubkey;

/// The subscriptions that get no notification.
const IDLE: u64 = 200;
const WITH_IDLE: &str = "a transfer, with 200 others";

/// The parameters of a subscription to an address.
type Params = fn(&Pubkey) -> Value;

pub(super) fn cases() -> Vec<Case> {
    let keyed = |method: &str, wanted: Params, idle: Params, is_right: fn(&Value) -> bool| {
        Case::new(method, WITH_IDLE, move |session, method| {
            let mut socket = Socket::open(&session.target)?;
            for number in 0..IDLE {
                socket.call(method, &idle(&session.workload.address("idle", number)))?;
            }
            listen(
                session,
                socket,
                method,
                &wanted(&recipient(&session.workload)),
                is_right,
            )
        })
    };
    let unkeyed = |method: &str, is_right: fn(&Value) -> bool| {
        Case::new(method, "a transfer", move |session, method| {
            listen(session, Socket::open(&session.target)?, method, &json!([]), is_right)
        })
    };
    vec![
        keyed("accountSubscribe", account, account, |result| {
            result["value"]["lamports"].is_u64()
        }),
        keyed("logsSubscribe", logs, logs, |result| {
            length(&result["value"]["logs"]) == 2
        }),
        keyed("blockSubscribe", block, block, |result| {
            length(&result["value"]["block"]["transactions"]) == 1
        }),
        keyed(
            "programSubscribe",
            |_| wallets(json!({"dataSize": 0})),
            |owner| wallets(json!({"memcmp": {"offset": 8, "bytes": owner.to_string()}})),
            |result| result["value"]["pubkey"].is_string(),
        ),
        Case::new("signatureSubscribe", WITH_IDLE, signatures),
        Case::new("signatureSubscribe", "subscribe and unsubscribe", |session, method| {
            let mut socket = Socket::open(&session.target)?;
            session.repeat_with(&mut |_, chain, number| {
                let id = socket.call(
                    method,
                    &json!([chain.unknown_signature(number).to_string(), confirmed()]),
                )?;
                unsubscribe(&mut socket, method, id)
            })
        }),
        unkeyed("slotSubscribe", |result| result["slot"].is_u64()),
        unkeyed("slotsUpdatesSubscribe", |result| result["type"].is_string()),
        unkeyed("rootSubscribe", Value::is_u64),
        Case::new("voteSubscribe", "a transfer", |session, method| {
            // Under Alpenglow, votes are not transactions, and nobody is notified of them.
            if session
                .call("getAgGenesisCert", &json!([]))
                .is_ok_and(|certificate| !certificate.is_null())
            {
                return Err(crate::api::target::NotServed.into());
            }
            let socket = Socket::open(&session.target)?;
            listen(session, socket, method, &json!([]), |result| result["slots"].is_array())
        }),
    ]
}

fn recipient(chain: &Workload) -> Pubkey {
    chain.address("notified", 0)
}

fn account(address: &Pubkey) -> Value {
    json!([address.to_string(), {"commitment": "confirmed", "encoding": "base64"}])
}

fn logs(address: &Pubkey) -> Value {
    json!([{"mentions": [address.to_string()]}, confirmed()])
}

fn block(address: &Pubkey) -> Value {
    json!([{"mentionsAccountOrProgram": address.to_string()}, confirmed()])
}

fn wallets(filter: Value) -> Value {
    json!([system_program::ID.to_string(), {"commitment": "confirmed", "encoding": "base64", "filters": [filter]}])
}

/// Measures transfers under one more subscription, which must be notified.
fn listen(
    session: &mut Session,
    mut socket: Socket,
    method: &str,
    params: &Value,
    is_right: fn(&Value) -> bool,
) -> anyhow::Result<Cost> {
    let id = socket.call(method, params)?;
    let to = recipient(&session.workload);
    let cost =
        session.repeat_with(&mut |client, chain, _| sender::land(client, &chain.sender.transfer(client, &to)?))?;

    socket.wait_for(&is_right)?;
    unsubscribe(&mut socket, method, id)?;
    Ok(cost)
}

/// Confirms each transfer by a subscription, as web3.js does, while others wait for transactions that were dropped.
fn signatures(session: &mut Session, method: &str) -> anyhow::Result<Cost> {
    let mut socket = Socket::open(&session.target)?;
    for number in 0..IDLE {
        let signature = session.workload.unknown_signature(number);
        socket.call(method, &json!([signature.to_string(), confirmed()]))?;
    }

    session.repeat_with(&mut |client, chain, _| {
        let to = recipient(chain);
        let signed = chain.sender.transfer(client, &to)?;
        socket.call(method, &json!([signed.signatures[0].to_string(), confirmed()]))?;
        sender::send(client, &signed, Preflight::Confirmed)?;
        socket.wait_for(&|result| result["value"] == json!({"err": null}))
    })
}

fn unsubscribe(socket: &mut Socket, method: &str, id: Value) -> anyhow::Result<()> {
    let result = socket.call(&method.replace("Subscribe", "Unsubscribe"), &json!([id]))?;
    check(&result, &|result| *result == true)
}
