//! The URL of a cluster to clone from. Providers put API keys into its path, query or user info, so only its origin is
//! ever printed.

use anyhow::{anyhow, ensure};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use percent_encoding::percent_decode_str;
use std::{cmp::Reverse, fmt};
use url::Url;

/// Shorter parts of a path or query, such as `v2`, are not keys. Redacting them would garble messages.
const KEY_CHARS_MIN: usize = 4;

/// A parsed `--url`. It displays without its secrets.
#[derive(Clone)]
pub struct Endpoint(Url);

impl Endpoint {
    pub fn parse(text: &str) -> anyhow::Result<Self> {
        let url = Url::parse(text)
            .map_err(|why| anyhow!("--url is not a valid URL ({why}); percent-encode any /, ? or # in a password"))?;
        ensure!(matches!(url.scheme(), "http" | "https"), "--url must start with http:// or https://");
        Ok(Self(url))
    }

    pub fn is_https(&self) -> bool {
        self.0.scheme() == "https"
    }

    /// The URL to request. The user info travels in a header instead.
    pub fn target(&self) -> String {
        let path_and_query = &self.0[url::Position::BeforePath..url::Position::AfterQuery];
        self.0.origin().ascii_serialization() + path_and_query
    }

    /// The user info, encoded for HTTP basic authentication.
    pub fn credentials(&self) -> Option<String> {
        let pair = format!("{}:{}", self.0.username(), self.0.password().unwrap_or_default());
        (pair != ":").then(|| BASE64_STANDARD.encode(percent_decode_str(&pair).collect::<Vec<u8>>()))
    }

    /// Removes the secrets from the message of a server or library, which may quote the request.
    pub fn redact(&self, message: &str) -> String {
        let query = self.0.query().unwrap_or_default().split('&');
        let values = query.map(|pair| pair.split_once('=').map_or(pair, |(_, value)| value));
        let parts = self.0.path().split('/').chain(values).chain([self.0.username()]);
        let mut secrets = Vec::from_iter(self.credentials());
        for part in parts.filter(|part| part.len() >= KEY_CHARS_MIN).chain(self.0.password()) {
            secrets.push(part.to_owned());
            secrets.push(percent_decode_str(part).decode_utf8_lossy().into_owned());
        }
        // One secret may contain another.
        secrets.sort_by_key(|secret| Reverse(secret.len()));
        secrets.iter().fold(message.to_owned(), |message, secret| message.replace(secret, "***"))
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // With an unescaped slash in a password, the user info is parsed as host and port.
        if self.0[url::Position::BeforePath..].contains('@') {
            return f.write_str("the cluster at --url");
        }
        f.write_str(&self.0.origin().ascii_serialization())
    }
}
