//! The tools' JSON-RPC client. The common calls have typed methods.

mod error;
mod methods;
mod results;
#[cfg(test)]
mod tests;

use error::ErrorObject;
pub use error::{CallError, RequestError, host_of, quote_from};
pub use methods::Preflight;
pub use results::{Health, LatestBlockhash, SignatureStatus, VoteAccount, VoteAccounts, WithContext};

use crate::{proxy, resolver::DirectResolver};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::Value;
use std::{
    fmt::Display,
    io::{BufRead as _, BufReader, Write},
    time::Duration,
};
use sundog_rpc::SNAPSHOT_PATH;
use sundog_types::compact::CompactSort;
use ureq::{config::ConfigBuilder, typestate::AgentScope, unversioned::transport::DefaultConnector};

/// The longest response, in bytes: a hundred accounts can have several megabytes each.
const RESPONSE_BYTES_MAX: u64 = 256 << 20;
/// The request header that asks for [`sundog_rpc::Chain::ledger_view`]. Other servers ignore it.
pub const LEDGER_VIEW: &str = "sundog-ledger-view";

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
    error: Option<ErrorObject>,
}

/// Calls one node.
#[derive(Clone)]
pub struct Client {
    agent: ureq::Agent,
    url: String,
    wants_ledger_view: bool,
    response_bytes_max: u64,
}

impl Client {
    /// A client of the node that serves JSON-RPC at `url`.
    #[must_use]
    pub fn new(url: &str) -> Self {
        Self::with_timeout(url, Duration::from_secs(10))
    }

    /// A client that waits at most `timeout` for a response.
    #[must_use]
    pub fn with_timeout(url: &str, timeout: Duration) -> Self {
        Self::from_config(
            url,
            proxy::agent_config(url).timeout_global(Some(timeout)),
            RESPONSE_BYTES_MAX,
        )
    }

    /// A client of a server that an unverified peer may have advertised. It follows no redirect, and reads only short
    /// responses.
    #[must_use]
    pub fn untrusted(url: &str, timeout: Duration, response_bytes_max: u64) -> Self {
        Self::from_config(
            url,
            proxy::agent_config(url).timeout_global(Some(timeout)).max_redirects(0),
            response_bytes_max,
        )
    }

    fn from_config(url: &str, config: ConfigBuilder<AgentScope>, response_bytes_max: u64) -> Self {
        let config = config.http_status_as_error(false).build();
        let agent = ureq::Agent::with_parts(config, DefaultConnector::new(), DirectResolver::default());
        Self {
            agent,
            url: url.to_owned(),
            wants_ledger_view: true,
            response_bytes_max,
        }
    }

    /// The same client, with the responses that an app gets. Otherwise it sees ledger slots and strict commitments even
    /// on a chain with cheatcodes, as the logs and metrics do.
    #[must_use]
    pub fn as_app(self) -> Self {
        Self {
            wants_ledger_view: false,
            ..self
        }
    }

    /// Calls a method that has no function of its own.
    ///
    /// # Errors
    /// If the node does not respond, refuses the call, or returns something other than a `T`.
    pub fn request<T: DeserializeOwned>(&self, method: &str, params: &Value) -> Result<T, RequestError> {
        let request = Request {
            jsonrpc: "2.0",
            id: 1,
            method,
            params,
        };
        match self.post(method, &request)? {
            Answer {
                result: Some(result), ..
            } => Ok(result),
            Answer { error: Some(error), .. } => Err(RequestError::Refused {
                method: method.to_owned(),
                error: error.quoted(&self.url),
            }),
            // serde reads a `null` result as `None`, although it is valid for some methods.
            Answer { id: Some(_), .. } if let Ok(null) = T::deserialize(Value::Null) => Ok(null),
            _ => Err(RequestError::Empty {
                url: error::server_of(&self.url),
                method: method.to_owned(),
            }),
        }
    }

    /// Calls a method, and returns its result as untyped JSON.
    ///
    /// # Errors
    /// If the node does not respond, or refuses the call.
    pub fn call(&self, method: &str, params: &Value) -> Result<Value, RequestError> {
        self.request(method, params)
    }

    /// Calls a method several times in one batch, and returns whether each call has a result.
    ///
    /// # Errors
    /// If the node does not respond.
    pub fn call_each<P: Serialize>(&self, method: &str, params: &[P]) -> Result<Vec<bool>, RequestError> {
        let requests = params.iter().enumerate().map(|(id, params)| Request {
            jsonrpc: "2.0",
            id,
            method,
            params,
        });
        let mut answers: Vec<Answer<serde::de::IgnoredAny>> = self.post(method, &requests.collect::<Vec<_>>())?;
        // A server may respond to a batch in any order.
        answers.compact_sort_by_key(|answer| answer.id);
        Ok(answers.iter().map(|answer| answer.result.is_some()).collect())
    }

    fn post<T: DeserializeOwned>(&self, method: &str, request: &impl Serialize) -> Result<T, RequestError> {
        let body = serde_json::to_vec(request)
            .map_err(ureq::Error::from)
            .and_then(|body| self.exchange(body));
        let body = body.map_err(|error| CallError::unreachable(&self.url, &error))?;
        serde_json::from_slice(&body).map_err(|error| self.invalid(method, &error))
    }

    fn exchange(&self, body: Vec<u8>) -> Result<Vec<u8>, ureq::Error> {
        let mut post = self.agent.post(&self.url).content_type("application/json");
        if self.wants_ledger_view {
            post = post.header(LEDGER_VIEW, "1");
        }
        post.send(body)?
            .body_mut()
            .with_config()
            .limit(self.response_bytes_max)
            .read_to_vec()
    }

    fn invalid(&self, method: &str, cause: &dyn Display) -> RequestError {
        // A parser's message quotes the response.
        let cause = quote_from(&self.url, &cause.to_string());
        RequestError::Invalid {
            url: error::server_of(&self.url),
            method: method.to_owned(),
            cause,
        }
    }

    /// Writes the chain's accounts to `out` as they arrive, in the form that `--snapshot` loads, and returns their number.
    ///
    /// # Errors
    /// If the node refuses, or the transfer or `out` fails.
    pub fn export_accounts(&self, includes_programs: bool, out: &mut dyn Write) -> anyhow::Result<usize> {
        let query = if includes_programs { "?programs" } else { "" };
        let url = format!("{}{SNAPSHOT_PATH}{query}", self.url.trim_end_matches('/'));
        let unreachable = |error: ureq::Error| CallError::unreachable(&url, &error);
        let (head, mut body) = proxy::get(&self.agent, &url).call().map_err(unreachable)?.into_parts();
        if !head.status.is_success() {
            anyhow::bail!("{}", quote_from(&url, &body.read_to_string().map_err(unreachable)?));
        }

        // Each account has a line, and so has the closing brace.
        let mut reader = BufReader::with_capacity(128 << 10, body.into_reader());
        let mut lines = 0_usize;
        loop {
            let bytes = reader.fill_buf().map_err(|error| unreachable(error.into()))?;
            if bytes.is_empty() {
                out.write_all(b"\n")?;
                return Ok(lines.saturating_sub(1));
            }
            out.write_all(bytes)?;
            lines += bytes.iter().filter(|byte| **byte == b'\n').count();
            let length = bytes.len();
            reader.consume(length);
        }
    }

    /// Gets a page as text.
    ///
    /// # Errors
    /// If the node does not respond.
    pub fn get(&self, url: &str) -> Result<String, CallError> {
        self.page(url).map(|(_, text)| text)
    }

    /// Gets a page as its HTTP status and text.
    ///
    /// # Errors
    /// If the node does not respond.
    pub fn page(&self, url: &str) -> Result<(u16, String), CallError> {
        let (head, text) = self.fetch(url).map_err(|error| CallError::unreachable(url, &error))?;
        Ok((head.status.as_u16(), text))
    }

    pub(crate) fn fetch(&self, url: &str) -> Result<(ureq::http::response::Parts, String), ureq::Error> {
        let (head, body) = proxy::get(&self.agent, url).call()?.into_parts();
        let text = body
            .into_with_config()
            .limit(self.response_bytes_max)
            .lossy_utf8(true)
            .read_to_string()?;
        Ok((head, text))
    }
}
