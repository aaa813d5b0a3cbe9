//! Finds the accounts that a call needs, so that a forking node can import them first.

use crate::{Chain, Commitment, RpcError, cheater::Cheater, encoding::wire::decode_transaction};
use serde_json::Value;
use solana_rpc_client_types::config::UiTransactionEncoding;
use sundog_types::Pubkey;

/// The most addresses of one call that are looked at. A method refuses longer lists by itself.
const ADDRESSES_MAX: usize = 256;

/// The accounts that a call reads and the bank lacks, and that bank's commitment. Malformed parameters name none: the
/// method reports them.
pub(crate) fn missing(chain: &dyn Chain, method: &str, params: Option<&Value>) -> Option<(Vec<Pubkey>, Commitment)> {
    let cheater = chain.cheater().filter(|cheater| cheater.forks())?;
    let params = params?;
    let config = &params[1];
    let level = match method {
        "sendTransaction" if config["skipPreflight"] == true => Some("confirmed"),
        "sendTransaction" => config["preflightCommitment"].as_str(),
        _ => config["commitment"].as_str(),
    };
    // Every node must see an import before a transaction that needs it, so `processed` is not enough.
    let commitment = match level.and_then(Commitment::modern_name) {
        Some("processed" | "confirmed") => Commitment::Confirmed,
        _ => Commitment::Finalized,
    };
    let parse = |text: &Value| text.as_str()?.parse().ok();
    let mut named: Vec<Pubkey> = match method {
        "getAccountInfo" | "getBalance" | "getTokenAccountBalance" | "getTokenSupply" | "requestAirdrop" => {
            vec![parse(&params[0])?]
        }
        "getMultipleAccounts" => params[0].as_array()?.iter().take(ADDRESSES_MAX).filter_map(parse).collect(),
        "sendTransaction" | "simulateTransaction" => of_transaction(chain, params, commitment)?,
        _ => return None,
    };
    named.retain(|address| cheater.is_missing(address, commitment));
    let commitment = if method == "requestAirdrop" { Commitment::Confirmed } else { commitment };
    (!named.is_empty()).then_some((named, commitment))
}

/// A transaction's accounts and lookup tables, and the accounts in those tables once the bank has them.
fn of_transaction(chain: &dyn Chain, params: &Value, commitment: Commitment) -> Option<Vec<Pubkey>> {
    let is_base64 = params[1]["encoding"] == "base64";
    let encoding = if is_base64 { UiTransactionEncoding::Base64 } else { UiTransactionEncoding::Base58 };
    let message = decode_transaction(chain.node(), params[0].as_str()?, encoding).ok()?.transaction.message;
    let lookups = message.address_table_lookups().unwrap_or_default();
    let loaded = chain.bank(commitment).load_addresses(lookups).unwrap_or_default();
    let tables = lookups.iter().map(|lookup| lookup.account_key);
    let keys = message.static_account_keys().iter().copied();
    Some(keys.chain(tables).chain(loaded.writable).chain(loaded.readonly).take(ADDRESSES_MAX).collect())
}

/// Imports what a call needs. Lookup tables arrive in the first round, and the accounts in them in the second.
pub(crate) fn prepare(chain: &dyn Chain, method: &str, params: Option<&Value>) -> Result<(), RpcError> {
    for _ in 0..2 {
        let Some((cheater, (addresses, commitment))) = chain.cheater().zip(missing(chain, method, params)) else {
            break;
        };
        cheater.import(&addresses, commitment)?;
    }
    Ok(())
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
