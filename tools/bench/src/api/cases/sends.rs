//! Transactions and bundles: sent, simulated and profiled.

use super::{Case, Session, check, length};
use crate::api::{
    meter::Cost,
    sender::{self, WALLET_LAMPORTS, base64},
    workload::{Workload, create, seeded},
};
use anyhow::Context as _;
use serde_json::{Value, json};
use solana_instruction::{AccountMeta, Instruction};
use solana_sdk_ids::bpf_loader_upgradeable as loader;
use sundog_client::Client;

/// The program that is uploaded, and what one transaction writes of it.
const PROGRAM_BYTES: usize = 200_000;
const CHUNK_BYTES: usize = 1_000;
/// What the loader keeps in front of the code in a buffer.
const BUFFER_HEAD_BYTES: usize = 37;

pub(super) fn cases() -> Vec<Case> {
    [transactions(), bundles(), profiles()].into_iter().flatten().collect()
}

fn transactions() -> Vec<Case> {
    vec![
        Case::new("simulateTransaction", "", |session, method| {
            let params = json!([unsent(session)?, {"encoding": "base64", "commitment": "confirmed"}]);
            session.repeat(method, &params, &|result| length(&result["value"]["logs"]) == 2)
        }),
        Case::new("sendTransaction", "a transfer, until confirmed", |session, _| {
            let to = session.workload.address("sent", 0);
            session.repeat_with(&mut |client, chain, _| sender::land(client, &chain.sender.transfer(client, &to)?))
        }),
        Case::new("sendTransaction", "a write to a 200 kB buffer, until confirmed", upload),
        Case::new("requestAirdrop", "until confirmed", |session, _| {
            session.repeat_with(&mut |client, chain, number| {
                let signature = client.request_airdrop(&chain.address("airdrop", number), WALLET_LAMPORTS)?;
                sender::confirm(client, &[signature])
            })
        }),
    ]
}

fn bundles() -> Vec<Case> {
    let of_bundle = |method: &str, params: fn(Value) -> Value, is_right: fn(&Value) -> bool| {
        Case::new(method, "", move |session, method| {
            let tip_account = tip_account(&session.target.client)?;
            let id = land_bundle(&session.target.client, &mut session.workload, &tip_account)?;
            session.repeat(method, &params(id), &is_right)
        })
    };
    vec![
        Case::new("simulateBundle", "", |session, method| {
            let config = json!({"preExecutionAccountsConfigs": [null], "postExecutionAccountsConfigs": [null]});
            let params = json!([{"encodedTransactions": [unsent(session)?]}, config]);
            session.repeat(method, &params, &|result| result["value"]["summary"] == "succeeded")
        }),
        Case::new("sendBundle", "until confirmed", |session, _| {
            let tip_account = tip_account(&session.target.client)?;
            session.repeat_with(&mut |client, chain, _| land_bundle(client, chain, &tip_account).map(drop))
        }),
        of_bundle(
            "getBundleStatuses",
            |id| json!([[id]]),
            |result| result["value"][0]["slot"].is_u64(),
        ),
        of_bundle(
            "getInflightBundleStatuses",
            |id| json!([[id]]),
            |result| result["value"][0]["status"] == "Landed",
        ),
        of_bundle(
            "sundog_getBundle",
            |id| json!([id]),
            |result| result["status"] == "Landed",
        ),
    ]
}

fn profiles() -> Vec<Case> {
    const PROFILE: &str = "surfnet_profileTransaction";
    let is_profile = |profile: &Value| profile["transactionProfile"]["computeUnitsConsumed"] == 150;
    vec![
        Case::new("surfnet_getTransactionProfile", "", move |session, method| {
            let params = json!([unsent(session)?]);
            let key = session.call(PROFILE, &params)?["value"]["key"].take();
            session.repeat(method, &json!([key]), &|result| is_profile(&result["value"]))
        }),
        Case::new("surfnet_getProfileResultsByTag", "", move |session, method| {
            let tag = session.workload.payer().to_string();
            let params = json!([unsent(session)?, tag]);
            session.call(PROFILE, &params)?;
            session.repeat(method, &json!([tag]), &|result| is_profile(&result["value"][0]))
        }),
        Case::new(PROFILE, "", move |session, method| {
            let params = json!([unsent(session)?]);
            session.repeat(method, &params, &|result| is_profile(&result["value"]))
        }),
    ]
}

/// A signed transfer in base64.
fn unsent(session: &mut Session) -> anyhow::Result<String> {
    let to = session.workload.address("unsent", 0);
    base64(&session.workload.sender.transfer(&session.target.client, &to)?)
}

/// Surfpool takes bundles without a tip, and has no tip accounts.
fn tip_account(client: &Client) -> anyhow::Result<sundog_types::Pubkey> {
    let Ok(accounts) = client.request::<Vec<String>>("getTipAccounts", &json!([])) else {
        return Ok(sundog_types::Pubkey::new_from_array([7; 32]));
    };
    Ok(accounts.first().context("there is no tip account")?.parse()?)
}

/// Lands a bundle that pays a tip, and returns its id.
fn land_bundle(client: &Client, chain: &mut Workload, tip_account: &sundog_types::Pubkey) -> anyhow::Result<Value> {
    let signed = chain.sender.transfer(client, tip_account)?;
    let id = client.call("sendBundle", &json!([[base64(&signed)?], {"encoding": "base64"}]))?;
    check(&id, &Value::is_string)?;
    sender::confirm(client, &[signed.signatures[0].to_string()])?;
    Ok(id)
}

/// Writes a program into a buffer, one transaction after the other.
fn upload(session: &mut Session, _: &str) -> anyhow::Result<Cost> {
    let payer = session.workload.payer();
    let buffer = seeded(&payer, "buffer", &loader::ID);
    let call = |data: Vec<u8>| Instruction {
        program_id: loader::ID,
        accounts: vec![AccountMeta::new(buffer, false), AccountMeta::new_readonly(payer, true)],
        data,
    };
    let initialize = [
        create(&payer, "buffer", BUFFER_HEAD_BYTES + PROGRAM_BYTES, &loader::ID),
        call(bincode::serialize(&0_u32)?),
    ];
    let client = &session.target.client;
    sender::land(client, &session.workload.sender.sign(client, &initialize)?)?;

    session.repeat_with(&mut |client, chain, number| {
        // Code hardly compresses.
        let words = (0..CHUNK_BYTES as u64 / 32).map(|word| chain.address("code", number << 32 | word).to_bytes());
        let chunk: Vec<u8> = words.flatten().collect();
        let offset = (number as usize * CHUNK_BYTES % PROGRAM_BYTES) as u32;
        let write = call(bincode::serialize(&(1_u32, offset, chunk))?);
        sender::land(client, &chain.sender.sign(client, &[write])?)
    })
}
