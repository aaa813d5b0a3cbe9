//! The footprints of JSON-RPC calls. Malformed parameters touch nothing: the method reports them.

use super::{Footprint, Scan, footprint::forking};
use crate::{
    Chain, Commitment,
    encoding::wire::decode_transaction,
    filters::Filters,
    methods::providers::jito::simulate::SIMULATED_MAX,
    request::{self, Body, Call},
};
use serde::Deserialize as _;
use serde_json::Value;
use solana_account_decoder::parse_token::is_known_spl_token_id;
use solana_message::VersionedMessage;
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

fn parse_list(list: &Value) -> impl Iterator<Item = Pubkey> {
    list.as_array()
        .into_iter()
        .flatten()
        .take(ADDRESSES_MAX)
        .filter_map(parse)
}

/// The commitment at which a call must see its imports.
fn commitment_of(method: &str, params: &Value) -> Commitment {
    let level = match method {
        "requestAirdrop" | "sendBundle" => Some("confirmed"),
        "simulateBundle" => params[1]["simulationBank"]["commitment"]["commitment"]
            .as_str()
            .or(Some("confirmed")),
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

/// What a call touches, if the node forks a cluster. Cheatcodes fetch what they need themselves.
pub(crate) fn of_call(chain: &dyn Chain, method: &str, params: Option<&Value>) -> Option<Footprint> {
    forking(chain)?;
    let params = params?;
    let mut footprint = Footprint::at(commitment_of(method, params));
    footprint.scan = scan_of(method, params);

    let is_base64 = params[1]["encoding"] == "base64";
    Some(match method {
        "getAccountInfo" | "getBalance" | "getTokenAccountBalance" | "getTokenLargestAccounts" | "getTokenSupply" => {
            footprint.reading(parse(&params[0]))
        }
        "getMultipleAccounts" => footprint.reading(parse_list(&params[0])),
        "getProgramAccounts" => footprint,
        "getTokenAccountsByOwner" | "getTokenAccountsByDelegate" => footprint.reading(parse(&params[1]["mint"])),
        "requestAirdrop" => footprint.funding(parse(&params[0])),
        "sendTransaction" => footprint.executing(decode(chain, &params[0], is_base64)),
        "simulateTransaction" => footprint
            .executing(decode(chain, &params[0], is_base64))
            .reading(parse_list(&params[1]["accounts"]["addresses"])),
        "sendBundle" => footprint.executing(decode_bundle(chain, &params[0], is_base64)),
        "simulateBundle" => footprint
            .executing(decode_bundle(chain, &params[0]["encodedTransactions"], true))
            .reading(shown_by_bundle(&params[1])),
        _ => return None,
    })
}

/// What the `accountSubscribe` calls in a WebSocket message touch, if the node forks a cluster.
#[must_use]
pub fn of_subscriptions(chain: &dyn Chain, text: &str) -> Option<Footprint> {
    forking(chain)?;
    let calls = match request::parse(text.as_bytes()).ok()? {
        Body::Single(call) => vec![call],
        Body::Batch(calls) => calls,
    };

    let mut footprint = Footprint::at(Commitment::Confirmed);
    for call in calls {
        if let Call::Method {
            method,
            params: Some(params),
            ..
        } = call
            && method == "accountSubscribe"
        {
            footprint = footprint.funding(parse(&params[0]));
        }
    }
    Some(footprint)
}

fn decode(chain: &dyn Chain, text: &Value, is_base64: bool) -> Option<VersionedMessage> {
    let encoding = if is_base64 {
        UiTransactionEncoding::Base64
    } else {
        UiTransactionEncoding::Base58
    };
    let transaction = decode_transaction(chain.node(), text.as_str()?, encoding)
        .ok()?
        .transaction;
    transaction.sanitize().ok()?;
    Some(transaction.message)
}

fn decode_bundle(chain: &dyn Chain, texts: &Value, is_base64: bool) -> Vec<VersionedMessage> {
    let texts = texts.as_array().into_iter().flatten().take(SIMULATED_MAX);
    texts.filter_map(|text| decode(chain, text, is_base64)).collect()
}

/// The accounts that a bundle's simulation is to show.
fn shown_by_bundle(config: &Value) -> Vec<Pubkey> {
    let mut addresses = Vec::new();
    for list in ["preExecutionAccountsConfigs", "postExecutionAccountsConfigs"] {
        for shown in config[list].as_array().into_iter().flatten().take(SIMULATED_MAX) {
            addresses.extend(parse_list(&shown["addresses"]));
        }
    }
    addresses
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
            let filters = Option::<Vec<RpcFilterType>>::deserialize(&params[1]["filters"])
                .ok()?
                .unwrap_or_default();
            Filters::new(filters.clone()).ok()?;
            let is_by_content = filters.iter().any(|filter| matches!(filter, RpcFilterType::Memcmp(_)));
            let is_local = CONSENSUS_PROGRAMS.contains(&address) && !is_by_content;
            (!is_local).then_some(Scan::ProgramAccounts {
                program: address,
                filters,
            })
        }
        "getTokenAccountsByOwner" => Some(Scan::TokenAccountsByOwner {
            owner: address,
            filter: token_filter()?,
        }),
        "getTokenAccountsByDelegate" => Some(Scan::TokenAccountsByDelegate {
            delegate: address,
            filter: token_filter()?,
        }),
        "getTokenLargestAccounts" => Some(Scan::TokenLargestAccounts { mint: address }),
        _ => None,
    }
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
        assert_eq!(
            sent("getProgramAccounts", json!([TOKEN, sliced])),
            Some(json!([TOKEN, whole]))
        );
        assert_eq!(
            sent(
                "getProgramAccounts",
                json!([TOKEN, {"filters": vec![json!({"dataSize": 8}); 5]}])
            ),
            None
        );

        let stake = stake::ID.to_string();
        let by_staker = json!({"filters": [{"memcmp": {"offset": 12, "bytes": TOKEN}}]});
        assert!(sent("getProgramAccounts", json!([stake, by_staker])).is_some());
        assert_eq!(sent("getProgramAccounts", json!([stake])), None);

        let owned = json!([stake, {"programId": TOKEN}, {"commitment": "processed"}]);
        assert_eq!(commitment_of("getTokenAccountsByOwner", &owned), Commitment::Confirmed);
        assert_eq!(
            sent("getTokenAccountsByOwner", owned),
            Some(json!([stake, {"programId": TOKEN}, {}]))
        );
        assert_eq!(
            sent("getTokenAccountsByOwner", json!([stake, {"programId": stake}])),
            None
        );
    }
}
