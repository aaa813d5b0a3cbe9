//! The ways in which a flag can name a cluster's RPC endpoint.

use anyhow::ensure;

/// How a URL flag names an environment variable instead.
pub(crate) const ENV_PREFIX: &str = "env:";

/// The names of public clusters, and their first letters, as in Solana's tools.
const CLUSTERS: [(&str, &str, &str); 4] = [
    ("mainnet-beta", "m", "https://api.mainnet-beta.solana.com"),
    ("testnet", "t", "https://api.testnet.solana.com"),
    ("devnet", "d", "https://api.devnet.solana.com"),
    ("localhost", "l", "http://127.0.0.1:8899"),
];

/// The URL that a flag's value stands for, which may name an environment variable.
pub(crate) fn resolved(given: &str) -> anyhow::Result<String> {
    Ok(located(&expanded(given)?))
}

/// A flag's value, or that of the environment variable that it names. Compare only this with a word, because a start in the
/// background and the packages pass every value through a variable.
pub(crate) fn expanded(given: &str) -> anyhow::Result<String> {
    let Some(name) = given.trim().strip_prefix(ENV_PREFIX) else {
        return Ok(given.trim().to_owned());
    };
    let value = std::env::var(name).unwrap_or_default();
    // A mistyped value may be a key, so it is not quoted.
    ensure!(
        !value.trim().is_empty(),
        "the environment variable that --url names is not set; export it"
    );
    Ok(value.trim().to_owned())
}

/// The URL that a name or an address without `http://` stands for.
pub(crate) fn located(url: &str) -> String {
    let url = url.trim();
    let known = CLUSTERS.iter().find(|(name, letter, _)| url == *name || url == *letter);
    match known {
        Some((_, _, known)) => (*known).to_owned(),
        None if url.contains("://") => url.to_owned(),
        None => format!("http://{url}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cluster_is_named_as_in_solanas_tools() {
        for (given, url) in [
            ("m", "https://api.mainnet-beta.solana.com"),
            ("devnet", "https://api.devnet.solana.com"),
            ("localhost", "http://127.0.0.1:8899"),
            (" http://10.0.0.1:8899 ", "http://10.0.0.1:8899"),
            ("127.0.0.1:8909", "http://127.0.0.1:8909"),
        ] {
            assert_eq!(located(given), url);
        }
    }
}
