//! The URL of a cluster to clone from. Providers put API keys into its path, query or user info, so only its origin is
//! ever printed.

use anyhow::{anyhow, ensure};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use percent_encoding::percent_decode_str;
use std::fmt;
use url::Url;

/// A parsed `--url`. It displays without its secrets.
#[derive(Clone)]
pub(crate) struct Endpoint(Url);

impl Endpoint {
    pub(crate) fn parse(text: &str) -> anyhow::Result<Self> {
        let url = Url::parse(text)
            .map_err(|why| anyhow!("--url is not a valid URL ({why}); percent-encode any /, ? or # in a password"))?;
        ensure!(
            matches!(url.scheme(), "http" | "https"),
            "--url must start with http:// or https://"
        );
        Ok(Self(url))
    }

    pub(crate) fn is_https(&self) -> bool {
        self.0.scheme() == "https"
    }

    /// The URL to request. The user info travels in a header instead.
    pub(crate) fn target(&self) -> String {
        let path_and_query = &self.0[url::Position::BeforePath..url::Position::AfterQuery];
        self.0.origin().ascii_serialization() + path_and_query
    }

    /// The user info, encoded for HTTP basic authentication.
    pub(crate) fn credentials(&self) -> Option<String> {
        let pair = format!("{}:{}", self.0.username(), self.0.password().unwrap_or_default());
        (pair != ":").then(|| BASE64_STANDARD.encode(percent_decode_str(&pair).collect::<Vec<u8>>()))
    }

    /// Quotes the message of a server or library, which may repeat the request.
    pub(crate) fn quote(&self, message: &str) -> String {
        sundog_client::quote_from(self.0.as_str(), message)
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
