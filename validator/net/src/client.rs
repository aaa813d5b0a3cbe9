//! A small JSON-RPC client: what the command line asks of running nodes.

use crate::{proxy, resolver::DirectResolver};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::{Value, json};
use std::time::Duration;
use sundog_types::compact::CompactSort;
use ureq::unversioned::transport::DefaultConnector;

/// The longest answer, in bytes: a hundred accounts can have several megabytes each.
const ANSWER_BYTES_MAX: u64 = 256 << 20;
/// The request header that asks for [`sundog_rpc::Chain::ledger_view`]. Other servers ignore it.
pub(crate) const LEDGER_VIEW: &str = "sundog-ledger-view";

/// A call that failed.
#[derive(Debug, thiserror::Error)]
pub enum CallError {
    /// The node does not answer.
    #[error("{url} is not responding: {message}; is the node running?")]
    Unreachable {
        /// The address.
        url: String,
        /// Why.
        message: String,
    },
    /// The node refuses the call.
    #[error("{method}: {message}")]
    Refused {
        /// The method that was called.
        method: String,
        /// Its answer.
        message: String,
    },
}

impl CallError {
    fn unreachable(url: &str, error: &ureq::Error) -> Self {
        let message = match error {
            // Its text repeats the URL.
            ureq::Error::BadUri(_) => "it is not an http:// or https:// URL".to_owned(),
            error => error.to_string(),
        };
        let scheme = url.split_once("://").map(|(scheme, _)| format!("{scheme}://")).unwrap_or_default();
        Self::Unreachable { url: scheme + host_of(url), message }
    }
}

/// The host and port of a URL. RPC providers put their keys into the user, the path or the query.
pub(crate) fn host_of(url: &str) -> &str {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
    authority.rsplit('@').next().unwrap_or_default()
}

#[derive(Serialize)]
struct Request<'a, P> {
    jsonrpc: &'static str,
    id: usize,
    method: &'a str,
    params: &'a P,
}

#[derive(Deserialize)]
struct Answer<T> {
    id: Option<usize>,
    result: Option<T>,
    error: Option<Value>,
}

/// Calls one node.
#[derive(Clone)]
pub struct Client {
    agent: ureq::Agent,
    url: String,
    wants_ledger_view: bool,
}

impl Client {
    /// A client of the node that serves JSON-RPC at `url`.
    #[must_use]
    pub fn new(url: &str) -> Self {
        Self::patient(url, Duration::from_secs(10))
    }

    /// A client that waits at most `patience` for an answer.
    #[must_use]
    pub fn patient(url: &str, patience: Duration) -> Self {
        let config = proxy::agent_config(url).timeout_global(Some(patience)).http_status_as_error(false).build();
        let agent = ureq::Agent::with_parts(config, DefaultConnector::new(), DirectResolver::default());
        Self { agent, url: url.to_owned(), wants_ledger_view: true }
    }

    /// The same client, with the responses that an app gets. Otherwise it sees ledger slots and strict commitments even
    /// on a chain with cheatcodes, as the logs and metrics do.
    #[must_use]
    pub fn as_app(self) -> Self {
        Self { wants_ledger_view: false, ..self }
    }

    /// Calls a method.
    ///
    /// # Errors
    /// If the node does not answer, or refuses.
    pub fn call(&self, method: &str, params: &Value) -> Result<Value, CallError> {
        self.call_as(method, params)
    }

    /// Calls a method whose result has a known shape.
    ///
    /// # Errors
    /// As [`Self::call`].
    pub fn call_as<T: DeserializeOwned>(&self, method: &str, params: &Value) -> Result<T, CallError> {
        let Answer { id, result, error } = self.post(&Request { jsonrpc: "2.0", id: 1, method, params })?;
        let null = || T::deserialize(Value::Null).ok().filter(|_| id.is_some() && error.is_none());
        result.or_else(null).ok_or_else(|| {
            let message =
                error.as_ref().and_then(|error| error["message"].as_str()).unwrap_or("the response has no result");
            let detail =
                error.as_ref().and_then(|error| error["data"].as_str()).filter(|_| message == "Internal error");
            CallError::Refused { method: method.to_owned(), message: detail.unwrap_or(message).to_owned() }
        })
    }

    /// Calls a method several times in one request, and tells which of the calls have a result.
    ///
    /// # Errors
    /// If the node does not answer.
    pub fn call_each<P: Serialize>(&self, method: &str, params: &[P]) -> Result<Vec<bool>, CallError> {
        let requests = params.iter().enumerate().map(|(id, params)| Request { jsonrpc: "2.0", id, method, params });
        let mut answers: Vec<Answer<serde::de::IgnoredAny>> = self.post(&requests.collect::<Vec<_>>())?;
        answers.compact_sort_by_key(|answer| answer.id);
        Ok(answers.iter().map(|answer| answer.result.is_some()).collect())
    }

    fn post<T: DeserializeOwned>(&self, request: &impl Serialize) -> Result<T, CallError> {
        let exchange = || {
            let request = serde_json::to_vec(request)?;
            let mut post = self.agent.post(&self.url).content_type("application/json");
            if self.wants_ledger_view {
                post = post.header(LEDGER_VIEW, "1");
            }
            let mut response = post.send(request)?;
            Ok(serde_json::from_slice(&response.body_mut().with_config().limit(ANSWER_BYTES_MAX).read_to_vec()?)?)
        };
        exchange().map_err(|e: ureq::Error| CallError::unreachable(&self.url, &e))
    }

    /// Gets a page as text.
    ///
    /// # Errors
    /// If the node does not answer.
    pub fn get(&self, url: &str) -> Result<String, CallError> {
        self.page(url).map(|(_, text)| text)
    }

    /// Gets a page as its HTTP status and text.
    ///
    /// # Errors
    /// If the node does not answer.
    pub fn page(&self, url: &str) -> Result<(u16, String), CallError> {
        let unreachable = |e: ureq::Error| CallError::unreachable(url, &e);
        let mut response = proxy::get(&self.agent, url).call().map_err(unreachable)?;
        let text = response
            .body_mut()
            .with_config()
            .limit(ANSWER_BYTES_MAX)
            .lossy_utf8(true)
            .read_to_string()
            .map_err(unreachable)?;
        Ok((response.status().as_u16(), text))
    }

    /// Whether transactions can be sent to the node: it reports that it keeps up, and `payer` has lamports there.
    #[must_use]
    pub fn is_ready(&self, payer: &str) -> bool {
        let funds = || self.call("getBalance", &json!([payer, {"commitment": "confirmed"}]));
        self.call("getHealth", &json!([])).is_ok() && funds().is_ok_and(|funds| funds["value"].as_u64() > Some(0))
    }

    /// The slot at a commitment.
    ///
    /// # Errors
    /// As [`Self::call`].
    pub fn slot(&self, commitment: &str) -> Result<u64, CallError> {
        Ok(self.call("getSlot", &json!([{"commitment": commitment}]))?.as_u64().unwrap_or_default())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_names_the_host_and_no_key() {
        for url in ["http://me:KEY@host:1", "https://host:1/KEY", "host:1?api-key=KEY"] {
            let message = CallError::unreachable(url, &ureq::Error::BadUri(url.to_owned())).to_string();
            assert!(message.contains("host:1 is not responding") && !message.contains("KEY"), "{message}");
        }
    }
}
