//! RPC calls to a localnet, and the addresses and transactions that they take.

use super::{Localnet, until};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::{Value, json};
use solana_instruction::Instruction;
use solana_keypair::Keypair;
use std::time::Duration;
use sundog_client::Client;
use sundog_storage::files::read_keypair;
use sundog_types::{Pubkey, payments, transaction::encode_transaction};

pub(crate) const SOL: u64 = 1_000_000_000;

pub(crate) fn address(number: u8) -> String {
    Pubkey::new_from_array([number; 32]).to_string()
}

pub(crate) fn url(localnet: &Localnet, node: usize) -> String {
    format!("http://{}", localnet.bound(node).rpc)
}

/// The result of a call, or its error's message.
pub(crate) fn call(localnet: &Localnet, node: usize, method: &str, params: Value) -> Result<Value, String> {
    Client::with_timeout(&url(localnet, node), Duration::from_secs(300))
        .call(method, &params)
        .map_err(|why| why.to_string())
}

pub(crate) fn account(localnet: &Localnet, node: usize, address: &str, commitment: &str) -> Value {
    let config = json!({"commitment": commitment, "encoding": "jsonParsed"});
    call(localnet, node, "getAccountInfo", json!([address, config])).expect("a response")["value"].take()
}

pub(crate) fn faucet(localnet: &Localnet) -> Keypair {
    read_keypair(&localnet.ledger(0).join("../../faucet.json")).expect("a faucet")
}

/// The parameters that send or simulate these instructions on a node, and the signature. The blockhash comes from that
/// node, because it may not have confirmed another node's latest block yet.
pub(crate) fn signed(
    localnet: &Localnet,
    node: usize,
    payer: &Keypair,
    instructions: &[Instruction],
    skips: bool,
) -> (Value, String) {
    let latest = call(
        localnet,
        node,
        "getLatestBlockhash",
        json!([{"commitment": "confirmed"}]),
    )
    .expect("a blockhash");
    let blockhash = latest["value"]["blockhash"]
        .as_str()
        .expect("a hash")
        .parse()
        .expect("base58");
    let transaction = payments::signed(payer, instructions, blockhash);
    let config = json!({"encoding": "base64", "commitment": "confirmed", "preflightCommitment": "confirmed", "skipPreflight": skips});
    (
        json!([BASE64_STANDARD.encode(encode_transaction(&transaction)), config]),
        transaction.signatures[0].to_string(),
    )
}

/// The error of a call to a program.
pub(crate) fn program_error(localnet: &Localnet, node: usize, program: &str) -> Value {
    let instruction = Instruction::new_with_bytes(program.parse().expect("an address"), &[], Vec::new());
    let (params, _) = signed(localnet, node, &faucet(localnet), &[instruction], false);
    call(localnet, node, "simulateTransaction", params).expect("a simulation")["value"]["err"].take()
}

pub(crate) fn post(localnet: &Localnet, origin: Option<&str>, method: &str, params: Value) -> Value {
    let request = ureq::post(url(localnet, 0)).config().proxy(None).build();
    let request = origin
        .into_iter()
        .fold(request, |request, origin| request.header("origin", origin));
    let body = json!({"jsonrpc": "2.0", "id": 1, "method": method, "params": params});
    request
        .send_json(body)
        .expect("a response")
        .body_mut()
        .read_json()
        .expect("JSON")
}

/// Waits until these nodes have all finalized a slot that is new now, and checks that they agree on its bank hash.
pub(crate) fn assert_agreement(localnet: &Localnet, nodes: usize) {
    let ancestors = |node, commitment| {
        let mut hashes = account(
            localnet,
            node,
            "SysvarS1otHashes111111111111111111111111111",
            commitment,
        );
        serde_json::from_value::<Vec<Value>>(hashes["data"]["parsed"]["info"].take()).expect("a list")
    };
    let newest = ancestors(0, "confirmed").remove(0);
    let slot = localnet.slot(0, "confirmed");
    until("every node finalizes", || {
        (0..nodes).all(|node| localnet.slot(node, "finalized") > slot)
    });
    for node in 0..nodes {
        assert!(
            ancestors(node, "finalized").contains(&newest),
            "node {node} lacks {newest}"
        );
    }
}
