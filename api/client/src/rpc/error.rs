//! Why a request to a node failed. No message has more of a URL than its scheme, host and port.

use base64::{Engine as _, prelude::BASE64_STANDARD};
use percent_encoding::percent_decode_str;
use serde::Deserialize;
use serde_json::Value;
use sundog_rpc::error::INTERNAL_ERROR;
use sundog_types::quote::quote_without;

/// Shorter parts of a path or query, such as `v2`, are not keys. Masking them would garble messages.
const KEY_CHARS_MIN: usize = 4;

/// A JSON-RPC call that failed.
#[derive(Debug, thiserror::Error)]
pub enum RequestError {
    /// No response arrived in time.
    #[error(transparent)]
    Unreachable(#[from] CallError),
    /// The node responded with an error.
    #[error("{method}: {}", .error.reason())]
    Refused { method: String, error: ErrorObject },
    /// The response has neither a result nor an error.
    #[error("{url} sent no result for {method}")]
    Empty { url: String, method: String },
    /// The response is not what the method returns.
    #[error("{url} sent an invalid response to {method} ({cause}); is it a Solana node's JSON-RPC URL?")]
    Invalid { url: String, method: String, cause: String },
}

impl RequestError {
    /// The JSON-RPC error code, if the node refused the call.
    #[must_use]
    pub const fn code(&self) -> Option<i64> {
        if let Self::Refused { error, .. } = self {
            Some(error.code)
        } else {
            None
        }
    }
}

/// The `error` of a JSON-RPC response.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct ErrorObject {
    pub code: i64,
    pub message: String,
    pub data: Value,
}

impl ErrorObject {
    /// What to tell a person. An internal error has a fixed message, and its cause in the data.
    #[must_use]
    pub fn reason(&self) -> &str {
        if self.code == INTERNAL_ERROR
            && let Some(cause) = self.data.as_str()
        {
            return cause;
        }
        &self.message
    }

    /// Makes the texts that the server at `url` has sent safe to print.
    pub(super) fn quoted(mut self, url: &str) -> Self {
        self.message = quote_from(url, &self.message);
        if let Value::String(text) = &mut self.data {
            *text = quote_from(url, text);
        }
        self
    }
}

/// A request for a page that failed. JSON-RPC calls fail with a [`RequestError`].
#[derive(Debug, thiserror::Error)]
pub enum CallError {
    /// The node does not respond.
    #[error("{url} is not responding: {message}; is the node running?")]
    Unreachable {
        /// The address.
        url: String,
        /// Why.
        message: String,
    },
    /// The server responds with something else.
    #[error("{url}: it does not serve a dashboard")]
    NoDashboard {
        /// The address.
        url: String,
    },
}

impl CallError {
    pub(super) fn unreachable(url: &str, error: &ureq::Error) -> Self {
        let message = match error {
            // Its text repeats the URL.
            ureq::Error::BadUri(_) => "it is not an http:// or https:// URL".to_owned(),
            error => quote_from(url, &error.to_string()),
        };
        Self::Unreachable {
            url: server_of(url),
            message,
        }
    }
}

/// A server as an error names it. A proxy may have caused the error, or sent the response itself.
pub(super) fn server_of(url: &str) -> String {
    origin_of(url) + &crate::proxy::route(url)
}

/// The host and port of a URL. RPC providers put their keys into the user, the path or the query.
#[must_use]
pub fn host_of(url: &str) -> &str {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
    authority.rsplit('@').next().unwrap_or_default()
}

/// Quotes text from the server at `url`, which may repeat the credentials of the request in any encoding.
#[must_use]
pub fn quote_from(url: &str, text: &str) -> String {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    let (authority, target) = rest.split_at(rest.find(['/', '?', '#']).unwrap_or(rest.len()));
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    let user_info = authority.rsplit_once('@').map(|(user_info, _)| user_info);
    let (user, password) = user_info
        .map(|info| info.split_once(':').unwrap_or((info, "")))
        .unwrap_or_default();

    let decoded = |part: &str| percent_decode_str(part).decode_utf8_lossy().into_owned();
    let mut secrets = Vec::new();
    if user_info.is_some() {
        // This is how Basic authentication encodes them.
        secrets.push(BASE64_STANDARD.encode(decoded(&format!("{user}:{password}"))));
    }

    // Any long enough part of the URL may be an API key. A password is secret whatever its length.
    let values = query
        .split('&')
        .map(|pair| pair.split_once('=').map_or(pair, |(_, value)| value));
    let parts = path
        .split('/')
        .chain(values)
        .chain([user])
        .filter(|part| part.len() >= KEY_CHARS_MIN);
    for part in parts.chain([password]) {
        secrets.extend([part.to_owned(), decoded(part)]);
    }
    quote_without(text, &secrets)
}

fn origin_of(url: &str) -> String {
    let scheme = url
        .split_once("://")
        .map(|(scheme, _)| format!("{scheme}://"))
        .unwrap_or_default();
    scheme + host_of(url)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_names_the_host_and_no_key() {
        for url in ["http://me:KEY@host:1", "https://host:1/KEY", "host:1?api-key=KEY"] {
            let message = CallError::unreachable(url, &ureq::Error::BadUri(url.to_owned())).to_string();
            assert!(
                message.contains("host:1 is not responding") && !message.contains("KEY"),
                "{message}"
            );
        }
    }
}
