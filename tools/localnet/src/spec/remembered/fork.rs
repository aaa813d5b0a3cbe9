//! Remembers a fork's source without its key.

use crate::{
    StartArgs,
    flags::{
        Flag,
        cluster_url::resolved,
        conceal::is_users_variable,
        line::{absolute, fingerprint},
    },
    genesis::accounts::{CACHE_ONLY, Origin},
};
use serde::{Deserialize, Serialize};
use url::{Position, Url};

const PUBLIC_CLUSTERS: [&str; 3] = ["mainnet-beta", "testnet", "devnet"];

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RememberedFork {
    /// A value for `--fork`: a cluster's name, a URL without a key, or `env:NAME`. `None` for any other URL.
    source: Option<String>,
    /// Recognizes the URL when it is given again.
    fingerprint: String,
    /// The absolute path of `--fork-cache`.
    pub cache: Option<String>,
}

impl RememberedFork {
    /// The fork of a start whose flags are complete.
    pub(crate) fn of(args: &StartArgs) -> Option<Self> {
        let given = args.fork.fork.as_deref()?;
        Some(Self {
            source: shareable(given),
            fingerprint: fingerprint(Flag::Fork, &[given]),
            cache: args.fork.fork_cache.as_deref().map(absolute),
        })
    }

    /// The value for `--fork`, or why there is none.
    pub(crate) fn source(&self) -> Result<&str, String> {
        let Some(source) = &self.source else {
            return Err("its URL may contain a key, so it was not stored (`--fork env:NAME` is remembered)".to_owned());
        };
        // In another shell, the variable may name another cluster.
        if is_users_variable(source) && fingerprint(Flag::Fork, &[source]) != self.fingerprint {
            return Err(format!("{source} is unset or has changed"));
        }
        Ok(source)
    }
}

/// A form of the flag's value that anyone may read, if there is one.
fn shareable(given: &str) -> Option<String> {
    let url = match Origin::of(given).ok()? {
        Origin::Cache => return Some(CACHE_ONLY.to_owned()),
        Origin::Cluster(url) => url,
    };
    for name in PUBLIC_CLUSTERS {
        if resolved(name).is_ok_and(|public| public == url) {
            return Some(name.to_owned());
        }
    }
    if has_no_key(&url) {
        return Some(url);
    }
    is_users_variable(given).then(|| given.trim().to_owned())
}

/// Providers put keys into the user info, path, query and subdomain. That leaves bare IP addresses, local names such as
/// `localhost`, and the public endpoints.
fn has_no_key(text: &str) -> bool {
    let Ok(url) = Url::parse(text) else { return false };
    let is_public = PUBLIC_CLUSTERS
        .iter()
        .any(|name| resolved(name).is_ok_and(|public| public + "/" == url.as_str()));
    let is_origin = url.username().is_empty() && url.password().is_none() && &url[Position::BeforePath..] == "/";
    // A single word without a port may be a key that was pasted by itself.
    let is_local = url
        .domain()
        .is_none_or(|name| name == "localhost" || (!name.contains('.') && url.port().is_some()));
    is_public || (is_origin && is_local)
}
