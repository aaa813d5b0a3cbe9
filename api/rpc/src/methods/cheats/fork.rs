//! Finds the accounts that a call needs, so that a forking node can import them first.
//!
//! Transactions over RPC, airdrops, cheats and reads import, and a transaction brings its lookup tables. Subscriptions,
//! QUIC, and web pages from another machine see only earlier imports. A scan stays local if the provider refuses the
//! method, and for stake and vote accounts without a `memcmp` filter.

use crate::{
    Chain, Commitment, RpcError,
    cheater::Cheater,
    encoding::wire::decode_transaction,
    fork_source::{Scan, Selection},
    methods::{check_filters, providers::jito::simulate::SIMULATED_MAX},
};
use serde::Deserialize as _;
use serde_json::Value;
use solana_account_decoder::parse_token::is_known_spl_token_id;
use solana_rpc_client_types::{
    config::{RpcTokenAccountsFilter, UiTransactionEncoding},
    filter::RpcFilterType,
};
use solana_sdk_ids::{feature, stake, vote};
use sundog_types::Pubkey;

/// The most addresses of one call that are looked at. A method refuses longer lists by itself.
const ADDRESSES_MAX: usize = 256;
/// Programs whose accounts describe a cluster's own consensus. Only a search by content is sent to the source.
const CONSENSUS_PROGRAMS: [Pubkey; 3] = [feature::ID, stake::ID, vote::ID];

fn parse(text: &Value) -> Option<Pubkey> {
    text.as_str()?.parse().ok()
}

/// The commitment at which a call must see its imports.
fn commitment_of(method: &str, params: &Value) -> Commitment {
    let level = match method {
        "requestAirdrop" | "sendBundle" => Some("confirmed"),
        "simulateBundle" => params[1]["simulationBank"]["commitment"]["commitment"].as_str().or(Some("confirmed")),
        "sendTransaction" if params[1]["skipPreflight"] == true => Some("confirmed"),
        "sendTransaction" => params[1]["preflightCommitment"].as_str(),
        "getTokenAccountsByOwner" | "getTokenAccountsByDelegate" => params[2]["commitment"].as_str(),
        _ => params[1]["commitment"].as_str(),
    };
    // Every node must see an import before a transaction that needs it, so `processed` is not enough.
    match level.and_then(Commitment::modern_name) {
        Some("processed" | "confirmed") => Commitment::Confirmed,
        _ => Commitment::Finalized,
    }
}

/// The accounts that a call names. Malformed parameters name none: the method reports them.
fn named(chain: &dyn Chain, method: &str, params: &Value) -> Option<Vec<Pubkey>> {
    match method {
        "getAccountInfo"
        | "getBalance"
        | "getTokenAccountBalance"
        | "getTokenLargestAccounts"
        | "getTokenSupply"
        | "requestAirdrop" => Some(vec![parse(&params[0])?]),
        "getTokenAccountsByOwner" | "getTokenAccountsByDelegate" => Some(vec![parse(&params[1]["mint"])?]),
        "getMultipleAccounts" => Some(params[0].as_array()?.iter().take(ADDRESSES_MAX).filter_map(parse).collect()),
        "sendTransaction" | "simulateTransaction" => {
            of_transaction(chain, &params[0], params[1]["encoding"] == "base64", commitment_of(method, params))
        }
        "sendBundle" | "simulateBundle" => of_bundle(chain, method, params),
        _ => None,
    }
}

/// The search that a call makes, if the source should make it too.
fn scan_of(method: &str, params: &Value) -> Option<Scan> {
    let address = parse(&params[0])?;
    let token_filter = || {
        let filter = RpcTokenAccountsFilter::deserialize(&params[1]).ok()?;
        let is_valid = match &filter {
            RpcTokenAccountsFilter::Mint(mint) => mint.parse::<Pubkey>().is_ok(),
            RpcTokenAccountsFilter::ProgramId(program) => program.parse().is_ok_and(|id| is_known_spl_token_id(&id)),
        };
        is_valid.then_some(filter)
    };
    match method {
        "getProgramAccounts" => {
            let filters = Option::<Vec<RpcFilterType>>::deserialize(&params[1]["filters"]).ok()?.unwrap_or_default();
            check_filters(&filters).ok()?;
            let is_by_content = filters.iter().any(|filter| matches!(filter, RpcFilterType::Memcmp(_)));
            let is_local = CONSENSUS_PROGRAMS.contains(&address) && !is_by_content;
            (!is_local).then_some(Scan::ProgramAccounts { program: address, filters })
        }
        "getTokenAccountsByOwner" => Some(Scan::TokenAccountsByOwner { owner: address, filter: token_filter()? }),
        "getTokenAccountsByDelegate" => {
            Some(Scan::TokenAccountsByDelegate { delegate: address, filter: token_filter()? })
        }
        "getTokenLargestAccounts" => Some(Scan::TokenLargestAccounts { mint: address }),
        _ => None,
    }
}

/// Whether [`prepare`] would ask the source, and so wait.
pub(crate) fn needs_source(chain: &dyn Chain, method: &str, params: Option<&Value>) -> bool {
    let Some((cheater, params)) = chain.cheater().filter(|cheater| cheater.forks()).zip(params) else { return false };
    let commitment = commitment_of(method, params);
    scan_of(method, params).is_some()
        || named(chain, method, params).iter().flatten().any(|address| cheater.is_missing(address, commitment))
}

/// A transaction's accounts and lookup tables, and the accounts in those tables once the bank has them.
fn of_transaction(chain: &dyn Chain, text: &Value, is_base64: bool, commitment: Commitment) -> Option<Vec<Pubkey>> {
    let encoding = if is_base64 { UiTransactionEncoding::Base64 } else { UiTransactionEncoding::Base58 };
    let message = decode_transaction(chain.node(), text.as_str()?, encoding).ok()?.transaction.message;
    let lookups = message.address_table_lookups().unwrap_or_default();
    let loaded = chain.bank(commitment).load_addresses(lookups).unwrap_or_default();
    let tables = lookups.iter().map(|lookup| lookup.account_key);
    let keys = message.static_account_keys().iter().copied();
    Some(keys.chain(tables).chain(loaded.writable).chain(loaded.readonly).take(ADDRESSES_MAX).collect())
}

/// The accounts of all transactions of a bundle, and those that its simulation is to show.
fn of_bundle(chain: &dyn Chain, method: &str, params: &Value) -> Option<Vec<Pubkey>> {
    let (texts, is_base64) = match method {
        "sendBundle" => (&params[0], params[1]["encoding"] == "base64"),
        _ => (&params[0]["encodedTransactions"], true),
    };

    let mut addresses = Vec::new();
    for (index, text) in texts.as_array()?.iter().take(SIMULATED_MAX).enumerate() {
        addresses.extend(of_transaction(chain, text, is_base64, commitment_of(method, params))?);
        for list in ["preExecutionAccountsConfigs", "postExecutionAccountsConfigs"] {
            let shown = params[1][list][index]["addresses"].as_array().into_iter().flatten();
            addresses.extend(shown.take(ADDRESSES_MAX).filter_map(parse));
        }
    }
    addresses.sort_unstable();
    addresses.dedup();
    Some(addresses)
}

/// Imports what a call needs.
pub(crate) fn prepare(chain: &dyn Chain, method: &str, params: Option<&Value>) -> Result<(), RpcError> {
    let Some((cheater, params)) = chain.cheater().filter(|cheater| cheater.forks()).zip(params) else { return Ok(()) };
    let commitment = commitment_of(method, params);
    let first = named(chain, method, params).unwrap_or_default();
    import_missing(cheater, &first, commitment)?;
    if matches!(method, "sendTransaction" | "simulateTransaction" | "sendBundle" | "simulateBundle") {
        // The accounts in a lookup table are known only once the table is here.
        let mut looked_up = named(chain, method, params).unwrap_or_default();
        looked_up.retain(|address| !first.contains(address));
        import_missing(cheater, &looked_up, commitment)?;
    }
    if let Some((source, scan)) = cheater.fork_source().zip(scan_of(method, params)) {
        import_missing(cheater, &source.scan(&scan)?, commitment)?;
    }
    Ok(())
}

/// Makes the next import of an account, and of its program data, ask the source again.
pub(super) fn forget(chain: &dyn Chain, address: Pubkey, includes_owned: bool) -> Result<(), RpcError> {
    let Some(source) = chain.cheater().and_then(Cheater::fork_source) else { return Ok(()) };
    let account = chain.bank(Commitment::Processed).account(&address);
    if let Some(data) = account.as_ref().and_then(sundog_cheats::program::data_address) {
        source.forget(Selection::new(data, false))?;
    }
    Ok(source.forget(Selection::new(address, includes_owned))?)
}

pub(super) fn import_missing(
    cheater: &dyn Cheater,
    addresses: &[Pubkey],
    commitment: Commitment,
) -> Result<(), RpcError> {
    let missing: Vec<Pubkey> =
        addresses.iter().copied().filter(|address| cheater.is_missing(address, commitment)).collect();
    if missing.is_empty() { Ok(()) } else { Ok(cheater.import(&missing, commitment)?) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    const TOKEN: &str = "TokenkegQfeZyiNwAJbNbGKPFXCWuBvf9Ss623VQ5DA";

    #[test]
    fn the_source_gets_valid_scans_without_the_callers_encoding_and_no_listing_of_all_stake() {
        let sent = |method, params| scan_of(method, &params).map(|scan| scan.to_call(Default::default()).1);
        let sliced = json!({"filters": [{"dataSize": 8}], "encoding": "jsonParsed", "dataSlice": {"length": 0}});
        let whole = json!({"filters": [{"dataSize": 8}], "withContext": true});
        assert_eq!(sent("getProgramAccounts", json!([TOKEN, sliced])), Some(json!([TOKEN, whole])));
        assert_eq!(sent("getProgramAccounts", json!([TOKEN, {"filters": vec![json!({"dataSize": 8}); 5]}])), None);

        let stake = stake::ID.to_string();
        let by_staker = json!({"filters": [{"memcmp": {"offset": 12, "bytes": TOKEN}}]});
        assert!(sent("getProgramAccounts", json!([stake, by_staker])).is_some());
        assert_eq!(sent("getProgramAccounts", json!([stake])), None);

        let owned = json!([stake, {"programId": TOKEN}, {"commitment": "processed"}]);
        assert_eq!(commitment_of("getTokenAccountsByOwner", &owned), Commitment::Confirmed);
        assert_eq!(sent("getTokenAccountsByOwner", owned), Some(json!([stake, {"programId": TOKEN}, {}])));
        assert_eq!(sent("getTokenAccountsByOwner", json!([stake, {"programId": stake}])), None);
    }
}
