//! Reads of accounts, by address and by search.

use super::{Case, confirmed, length};
use crate::api::workload::{
    FEW, HOLDERS, MINT_BYTES, NONCE_BYTES, PROGRAM_ACCOUNT_BYTES, PROGRAM_ACCOUNTS, TOKEN, TOKEN_ACCOUNT_BYTES,
    Workload,
};
use serde_json::{Value, json};
use solana_sdk_ids::system_program;
use sundog_types::Pubkey;

/// Where a token account has its mint and its owner.
const MINT_OFFSET: usize = 0;
const OWNER_OFFSET: usize = 32;

pub(super) fn cases() -> Vec<Case> {
    [by_address(), by_program(), by_token_field()]
        .into_iter()
        .flatten()
        .collect()
}

fn by_address() -> Vec<Case> {
    vec![
        Case::call(
            "getAccountInfo",
            "",
            |chain| json!([chain.token_account(0).to_string(), encoded("base64")]),
            |result| result["value"]["space"] == TOKEN_ACCOUNT_BYTES,
        ),
        Case::call(
            "getAccountInfo",
            "jsonParsed",
            |chain| json!([chain.token_account(0).to_string(), encoded("jsonParsed")]),
            |result| result["value"]["data"]["parsed"]["info"]["tokenAmount"]["amount"] == "1",
        ),
        Case::call(
            "getBalance",
            "",
            |chain| json!([chain.address("wallet", 0).to_string(), confirmed()]),
            |result| result["value"] == crate::api::sender::WALLET_LAMPORTS,
        ),
        Case::call(
            "getMultipleAccounts",
            "100",
            |chain| {
                let addresses = Vec::from_iter((0..100).map(|number| chain.token_account(number).to_string()));
                json!([addresses, encoded("base64")])
            },
            |result| result["value"][99]["space"] == TOKEN_ACCOUNT_BYTES,
        ),
        Case::call(
            "getTokenAccountBalance",
            "",
            |chain| json!([chain.token_account(6).to_string(), confirmed()]),
            |result| result["value"]["amount"] == "7",
        ),
        Case::call(
            "getTokenSupply",
            "",
            |chain| json!([chain.rare_mint.to_string(), confirmed()]),
            |result| result["value"]["amount"] == FEW.to_string().as_str(),
        ),
    ]
}

fn by_program() -> Vec<Case> {
    vec![
        Case::call(
            "getProgramAccounts",
            "1,000 found",
            |chain| search(&chain.program, json!([])),
            |result| length(result) == PROGRAM_ACCOUNTS && result[0]["account"]["space"] == PROGRAM_ACCOUNT_BYTES,
        ),
        Case::call(
            "getProgramAccounts",
            "tokens by owner, 5 found",
            |chain| tokens_with(OWNER_OFFSET, &chain.payer()),
            |result| length(result) == FEW,
        ),
        Case::call(
            "getProgramAccounts",
            "tokens by mint, 5 found",
            |chain| tokens_with(MINT_OFFSET, &chain.rare_mint),
            |result| length(result) == FEW,
        ),
        // A peer may have accounts of its own, or of earlier runs.
        Case::call(
            "getProgramAccounts",
            "all mints",
            |_| search(&TOKEN, json!([{"dataSize": MINT_BYTES}])),
            |result| length(result) >= 2 && result[1]["account"]["space"] == MINT_BYTES,
        ),
        Case::call(
            "getProgramAccounts",
            "nonce accounts",
            |_| search(&system_program::ID, json!([{"dataSize": NONCE_BYTES}])),
            |result| length(result) >= FEW && result[0]["account"]["space"] == NONCE_BYTES,
        ),
        Case::new(
            "getProgramAccounts",
            "by any other bytes, per 1,000 accounts",
            |session, method| {
                // No index has the middle of a mint.
                let bytes = bs58::encode(&session.workload.rare_mint.as_array()[8..]).into_string();
                let params = search(&TOKEN, json!([{"memcmp": {"offset": 8, "bytes": bytes}}]));
                let cost = session.repeat(method, &params, &|result| length(result) == FEW)?;
                Ok(cost.per(1_000, session.workload.accounts as usize))
            },
        ),
        Case::call(
            "getLargestAccounts",
            "",
            |_| json!([confirmed()]),
            |result| length(&result["value"]) == 20,
        ),
        Case::call(
            "getSupply",
            "",
            |_| json!([confirmed()]),
            |result| result["value"]["total"].is_u64(),
        ),
    ]
}

fn by_token_field() -> Vec<Case> {
    let has_few = |result: &Value| length(&result["value"]) == FEW;
    vec![
        Case::call(
            "getTokenAccountsByOwner",
            "5 found",
            |chain| held(&chain.payer(), "base64"),
            has_few,
        ),
        Case::call(
            "getTokenAccountsByOwner",
            "5 found, jsonParsed",
            |chain| held(&chain.payer(), "jsonParsed"),
            has_few,
        ),
        Case::call(
            "getTokenAccountsByOwner",
            "one of a common mint",
            |chain| {
                let mint = json!({"mint": chain.common_mint.to_string()});
                json!([chain.address("wallet", 7).to_string(), mint, encoded("base64")])
            },
            |result| length(&result["value"]) == 1,
        ),
        Case::call(
            "getTokenAccountsByDelegate",
            "5 found",
            |chain| held(&chain.delegate, "base64"),
            has_few,
        ),
        Case::call(
            "getTokenLargestAccounts",
            "a rare mint",
            |chain: &Workload| json!([chain.rare_mint.to_string(), confirmed()]),
            has_few,
        ),
        Case::call(
            "getTokenLargestAccounts",
            "a common mint",
            |chain| json!([chain.common_mint.to_string(), confirmed()]),
            |result| length(&result["value"]) == 20 && result["value"][0]["amount"] == HOLDERS.to_string().as_str(),
        ),
    ]
}

fn encoded(encoding: &str) -> Value {
    json!({"commitment": "confirmed", "encoding": encoding})
}

fn search(program: &Pubkey, filters: Value) -> Value {
    json!([program.to_string(), {"commitment": "confirmed", "encoding": "base64", "filters": filters}])
}

fn tokens_with(offset: usize, address: &Pubkey) -> Value {
    let compare = json!({"memcmp": {"offset": offset, "bytes": address.to_string()}});
    search(&TOKEN, json!([{"dataSize": TOKEN_ACCOUNT_BYTES}, compare]))
}

fn held(holder: &Pubkey, encoding: &str) -> Value {
    json!([holder.to_string(), {"programId": TOKEN.to_string()}, encoded(encoding)])
}
