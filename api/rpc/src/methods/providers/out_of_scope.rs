//! Providers' APIs that Sundog does not serve. Their errors say so, and name what to use instead.

use crate::error::{METHOD_NOT_FOUND, RpcError};

/// The methods of Metaplex's Digital Asset Standard begin with these.
const DAS_PREFIXES: [&str; 4] = ["getAsset", "searchAssets", "getNftEditions", "getSignaturesForAsset"];
/// The calls that Jito's block engine serves only over gRPC.
const SEARCHER_METHODS: [&str; 5] = [
    "getConnectedLeaders",
    "getConnectedLeadersRegioned",
    "getNextScheduledLeader",
    "getRegions",
    "subscribeBundleResults",
];
const DAS: &str = "the DAS API is out of scope for Sundog; use getTokenAccountsByOwner or getProgramAccounts";
const SEARCHER: &str = "Jito's gRPC searcher API is out of scope for Sundog; use the JSON-RPC method sendBundle";

/// The error for such a method. It replaces any other, because DAS takes an object as params, which fails earlier.
pub(crate) fn refusal(method: &str) -> Option<RpcError> {
    let why = if method == "getTokenAccounts" || DAS_PREFIXES.iter().any(|prefix| method.starts_with(prefix)) {
        DAS
    } else if SEARCHER_METHODS.iter().any(|name| name.eq_ignore_ascii_case(method)) {
        SEARCHER
    } else {
        return None;
    };
    Some(RpcError::new(METHOD_NOT_FOUND, format!("Method not found: {why}")))
}

/// Why a request is refused, if its path belongs to Jito's gRPC services.
#[must_use]
pub fn searcher_refusal(path: &str) -> Option<&'static str> {
    (path.starts_with("/searcher.SearcherService/") || path.starts_with("/auth.AuthService/")).then_some(SEARCHER)
}
