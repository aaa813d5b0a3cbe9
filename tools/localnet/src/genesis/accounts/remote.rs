//! JSON-RPC calls to the cluster that accounts are cloned from, with retries for rate limits and outages.

use super::endpoint::Endpoint;
use anyhow::{bail, ensure};
use serde_json::{Value, json};
use std::{
    env, fmt,
    io::ErrorKind,
    time::{Duration, Instant, SystemTime},
};
use sundog_console::Interrupt;
use sundog_terminal::tell;
use ureq::{
    http::StatusCode,
    tls::{Certificate, RootCerts, TlsConfig},
};

/// How long one response may take: programs have megabytes.
const TIMEOUT: Duration = Duration::from_secs(60);
/// The largest response. The caller splits a batch that exceeds it.
const RESPONSE_BYTES_MAX: u64 = 64 << 20;
/// The most JSON values in a response: twice those of the largest scan. A value of two bytes can take hundreds once it
/// is parsed.
const RESPONSE_VALUES_MAX: usize = 250_000;
/// Retries of one call, as in Agave's client.
const RETRIES_MAX: u32 = 5;
/// The first delay if the server names none. It doubles with each retry.
const BACKOFF: Duration = Duration::from_millis(500);
/// A longer `Retry-After` means an exhausted quota, which is not worth waiting for.
const DELAY_MAX: Duration = Duration::from_secs(120);
/// JSON-RPC errors that pass by themselves: a rate limit reported with HTTP 200, and a node that is behind.
const TRANSIENT_CODES: [i64; 2] = [429, -32_005];
/// JSON-RPC errors for parameters that the server rejects: Agave's, and QuickNode's for too many addresses.
const PARAMETER_CODES: [i64; 2] = [-32_602, -32_615];
/// JSON-RPC errors for a call that the server never serves: one outside the user's plan, an unknown method, and a
/// program that it does not index.
const METHOD_CODES: [i64; 3] = [-32_600, METHOD_NOT_FOUND, -32_010];
const METHOD_NOT_FOUND: i64 = -32_601;
const CHECK_PROXY: &str = "; check --url and the proxy in ALL_PROXY, HTTPS_PROXY or HTTP_PROXY";
/// How providers refuse to scan a large program, in lowercase. They document no code for it.
const LARGE_SCAN_PHRASES: [&str; 2] = ["too many accounts requested", "getprogramaccountsv2"];
/// How Agave rejects a token scan for a mint or program that it does not have, in lowercase.
const UNKNOWN_TOKEN_PHRASES: [&str; 4] = [
    "could not find mint",
    "not a token mint",
    "mint could not be unpacked",
    "unrecognized token program",
];

/// How cloning reports to the user and waits.
pub trait Progress {
    /// Reports a routine step.
    fn step(&self, line: &str);
    /// Reports a failed call, and waits before its retry.
    fn back_off(&self, line: &str, delay: Duration);
    fn is_interrupted(&self) -> bool;

    /// The error of a call that was interrupted.
    fn interruption(&self) -> &'static str {
        "cloning was interrupted"
    }
}

/// Progress on standard error.
#[derive(Default)]
pub struct Console {
    pub quiet: bool,
    pub interrupt: Interrupt,
}

impl Progress for Console {
    fn step(&self, line: &str) {
        if !self.quiet {
            tell(line);
        }
    }

    fn back_off(&self, line: &str, delay: Duration) {
        tell(line);
        let started = Instant::now();
        while started.elapsed() < delay && !self.is_interrupted() {
            std::thread::sleep(Duration::from_millis(20));
        }
    }

    fn is_interrupted(&self) -> bool {
        self.interrupt.is_asked()
    }
}

/// A failed call. Its message contains no secret.
#[derive(Debug)]
pub(crate) struct Failure {
    message: String,
    pub recovery: Recovery,
    /// The HTTP status, unless there was no response.
    status: Option<u16>,
    /// The JSON-RPC error's code and message.
    code: Option<i64>,
    reason: String,
}

/// Whether a call failed because nothing responded.
pub(super) fn is_unreachable(error: &anyhow::Error) -> bool {
    error.downcast_ref::<Failure>().is_some_and(Failure::is_unreachable)
}

impl Failure {
    pub(crate) fn is_unreachable(&self) -> bool {
        self.status.is_none() && self.recovery == Recovery::Nothing
    }

    fn rejects_parameters(&self) -> bool {
        self.code.is_some_and(|code| PARAMETER_CODES.contains(&code))
    }

    /// Whether a token scan named a mint or program that the cluster does not have.
    pub(crate) fn lacks_token(&self) -> bool {
        self.rejects_parameters() && mentions(&self.reason, &UNKNOWN_TOKEN_PHRASES)
    }

    /// Whether the provider does not offer the scan that failed. A wrong API key is not such a refusal.
    pub(crate) fn refuses_scan(&self) -> bool {
        let Some(status) = self.status.filter(|status| *status != 401) else {
            return false;
        };
        matches!(status, 402 | 403 | 405 | 410)
            || self
                .code
                .is_some_and(|code| status == 400 || METHOD_CODES.contains(&code))
            || self.rejects_parameters()
            || mentions(&self.reason, &LARGE_SCAN_PHRASES)
    }

    /// The server's message, or else its HTTP status.
    pub(crate) fn reason(&self) -> String {
        match self.status {
            Some(status) if self.reason.is_empty() => format!("HTTP {status}"),
            _ => self.reason.clone(),
        }
    }

    /// The batch limit to try next, if the provider may have refused `sent` addresses as too many. It is the number
    /// in the provider's message, or else half.
    pub(crate) fn batch_limit(&self, sent: usize) -> Option<usize> {
        let mut numbers = self
            .reason
            .split(|c: char| !c.is_ascii_digit())
            .filter_map(|digits| digits.parse().ok());
        let named = numbers.find(|limit| (1..sent).contains(limit));
        (sent > 1 && (self.status == Some(413) || self.rejects_parameters())).then(|| named.unwrap_or(sent / 2))
    }
}

/// What may make a failed call succeed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Recovery {
    /// Repeating it, after the server's delay if it named one.
    Retry(Option<Duration>),
    SmallerBatch,
    Nothing,
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for Failure {}

/// The pooled connections to a cluster.
pub(crate) struct Connection {
    endpoint: Endpoint,
    agent: ureq::Agent,
}

impl Connection {
    /// Connects on first use. `timeout` limits the time of one response.
    pub(crate) fn new(url: &str, timeout: Duration) -> anyhow::Result<Self> {
        let endpoint = Endpoint::parse(url)?;
        let roots = if endpoint.is_https() {
            trusted_roots()?
        } else {
            RootCerts::WebPki
        };
        let config = sundog_client::proxy::agent_config(&endpoint.target())
            .timeout_global(Some(timeout))
            .http_status_as_error(false)
            .max_redirects(0)
            .tls_config(TlsConfig::builder().root_certs(roots).build());
        Ok(Self {
            endpoint,
            agent: config.build().into(),
        })
    }
}

/// A cluster to clone from.
pub(crate) struct Remote<'a> {
    pub endpoint: Endpoint,
    pub progress: &'a dyn Progress,
    agent: ureq::Agent,
    /// Replaces the connection's limit on the time of one response.
    timeout: Option<Duration>,
}

impl<'a> Remote<'a> {
    pub(crate) fn new(url: &str, progress: &'a dyn Progress) -> anyhow::Result<Self> {
        Ok(Self::over(&Connection::new(url, TIMEOUT)?, progress))
    }

    /// The same over connections that outlive it.
    pub(crate) fn over(connection: &Connection, progress: &'a dyn Progress) -> Self {
        Self {
            endpoint: connection.endpoint.clone(),
            progress,
            agent: connection.agent.clone(),
            timeout: None,
        }
    }

    /// The same with another limit on the time of one response.
    pub(super) fn with_timeout(self, timeout: Duration) -> Self {
        Self {
            timeout: Some(timeout),
            ..self
        }
    }

    /// Calls a method. An error that was not retried is a [`Failure`].
    pub(crate) fn call(&self, method: &str, params: &Value) -> anyhow::Result<Value> {
        let request = request(method, params);
        let mut retries = 0;
        loop {
            ensure!(!self.progress.is_interrupted(), self.progress.interruption());
            let failure = match self.attempt(&request) {
                Ok(result) => return Ok(result),
                Err(failure) => failure,
            };
            let Recovery::Retry(delay) = failure.recovery else {
                return Err(failure.into());
            };
            let delay = delay.unwrap_or(BACKOFF * 2_u32.pow(retries));
            let seconds = delay.as_secs_f64();
            if delay > DELAY_MAX {
                bail!("{failure} and asks to wait {seconds:.0} s; try again later, or use another --url");
            }
            if retries == RETRIES_MAX {
                bail!("{failure}, even after {RETRIES_MAX} retries; try again later, or use another --url");
            }
            retries += 1;
            self.progress.back_off(
                &format!("{failure}; retry {retries} of {RETRIES_MAX} in {seconds:.1} s"),
                delay,
            );
        }
    }

    /// The same for a first call. A server that hangs up twice counts as unreachable, like a tunnel to a dead host.
    pub(crate) fn first_call(&self, method: &str, params: &Value) -> anyhow::Result<Value> {
        let request = request(method, params);
        let hung_up = |failure: &Failure| failure.status.is_none() && failure.recovery == Recovery::Retry(None);
        let mut result = self.attempt(&request);
        if result.as_ref().is_err_and(hung_up) {
            result = self.attempt(&request);
        }
        match result {
            Err(failure) if hung_up(&failure) => Err(Failure {
                recovery: Recovery::Nothing,
                ..failure
            }
            .into()),
            Err(Failure {
                recovery: Recovery::Retry(_),
                ..
            }) => self.call(method, params),
            result => Ok(result?),
        }
    }

    /// Calls a method whose result is not worth a retry.
    pub(crate) fn call_once(&self, method: &str, params: &Value) -> Result<Value, Failure> {
        self.attempt(&request(method, params))
    }

    fn attempt(&self, body: &str) -> Result<Value, Failure> {
        let mut request = self.agent.post(self.endpoint.target()).content_type("application/json");
        if let Some(credentials) = self.endpoint.credentials() {
            request = request.header("authorization", format!("Basic {credentials}"));
        }
        if self.timeout.is_some() {
            request = request.config().timeout_global(self.timeout).build();
        }

        let mut response = request.send(body).map_err(|error| self.transport_failure(&error))?;
        let bytes = response
            .body_mut()
            .with_config()
            .limit(RESPONSE_BYTES_MAX)
            .read_to_vec();
        let bytes = bytes.map_err(|error| self.transport_failure(&error))?;
        if bytes.iter().filter(|byte| matches!(byte, b',' | b'[' | b'{')).count() > RESPONSE_VALUES_MAX {
            return Err(self.transport_failure(&ureq::Error::BodyExceedsLimit(bytes.len() as u64)));
        }
        let mut reply: Value = serde_json::from_slice(&bytes).unwrap_or_default();
        if response.status().is_success() && !reply["result"].is_null() {
            return Ok(reply["result"].take());
        }
        let header = response
            .headers()
            .get("retry-after")
            .and_then(|value| value.to_str().ok());
        let delay = header.and_then(|value| retry_after(value, SystemTime::now()));
        Err(self.refusal(response.status(), &reply["error"], delay))
    }

    fn refusal(&self, status: StatusCode, error: &Value, delay: Option<Duration>) -> Failure {
        let (code, message) = (error["code"].as_i64(), error["message"].as_str());
        let is_transient = code.is_some_and(|code| TRANSIENT_CODES.contains(&code));
        let is_large_scan = message.is_some_and(|message| mentions(message, &LARGE_SCAN_PHRASES));
        let knows_method = code.is_some_and(|code| code != METHOD_NOT_FOUND);
        // A proxy forwards plain HTTP, so a response that is not JSON-RPC may be its own.
        let may_be_from_proxy = code.is_none() && self.agent.config().proxy().is_some();
        let (recovery, remedy) = match status.as_u16() {
            _ if is_large_scan => (Recovery::Nothing, "; use another --url"),
            429 | 500..=599 => (Recovery::Retry(delay), ""),
            200 if is_transient => (Recovery::Retry(delay), ""),
            413 => (Recovery::SmallerBatch, "; use another --url"),
            400..=499 if may_be_from_proxy => (Recovery::Nothing, CHECK_PROXY),
            401 | 403 => (Recovery::Nothing, "; check the API key or password in --url"),
            300..=399 => (Recovery::Nothing, "; use the URL that it redirects to"),
            _ if knows_method => (Recovery::Nothing, "; check the provider's limits, or use another --url"),
            _ => (Recovery::Nothing, "; check that --url is a Solana JSON-RPC endpoint"),
        };
        let reason = self.quote(message.unwrap_or_default());
        let detail = match message {
            Some(_) => format!(" ({reason})"),
            None if status.is_success() => " without a JSON-RPC result".to_owned(),
            None => String::new(),
        };
        let message = format!("{} returned HTTP {status}{detail}{remedy}", self.server());
        Failure {
            message,
            recovery,
            status: Some(status.as_u16()),
            code,
            reason,
        }
    }

    fn transport_failure(&self, error: &ureq::Error) -> Failure {
        let cause = self.quote(&error.to_string());
        let dropped = [
            ErrorKind::ConnectionReset,
            ErrorKind::UnexpectedEof,
            ErrorKind::BrokenPipe,
        ];
        let (recovery, remedy) = match error {
            ureq::Error::BodyExceedsLimit(_) => (Recovery::SmallerBatch, "; use another --url"),
            ureq::Error::Io(error) if dropped.contains(&error.kind()) => (Recovery::Retry(None), ""),
            _ if cause.contains("certificate") => (Recovery::Nothing, "; set SSL_CERT_FILE to trust a private CA"),
            _ if self.agent.config().proxy().is_some() => (Recovery::Nothing, CHECK_PROXY),
            _ => (Recovery::Nothing, "; check --url and the network"),
        };
        let message = format!("the request to {} failed ({cause}){remedy}", self.server());
        Failure {
            message,
            recovery,
            status: None,
            code: None,
            reason: String::new(),
        }
    }

    fn server(&self) -> String {
        format!(
            "{}{}",
            self.endpoint,
            sundog_client::proxy::route(&self.endpoint.target())
        )
    }

    /// Makes foreign text safe to print.
    pub(crate) fn quote(&self, text: &str) -> String {
        self.endpoint.quote(text)
    }
}

fn mentions(message: &str, phrases: &[&str]) -> bool {
    let message = message.to_lowercase();
    phrases.iter().any(|phrase| message.contains(phrase))
}

fn request(method: &str, params: &Value) -> String {
    json!({"jsonrpc": "2.0", "id": 1, "method": method, "params": params}).to_string()
}

/// Parses a `Retry-After` header: seconds, or an HTTP date.
fn retry_after(value: &str, now: SystemTime) -> Option<Duration> {
    if let Ok(seconds) = value.parse() {
        return Some(Duration::from_secs(seconds));
    }
    httpdate::parse_http_date(value).ok()?.duration_since(now).ok()
}

/// The certificates that OpenSSL's variables name, or else the built-in Mozilla roots.
fn trusted_roots() -> anyhow::Result<RootCerts> {
    let is_set = |name: &&str| env::var_os(name).is_some_and(|value| !value.is_empty());
    let Some(variable) = ["SSL_CERT_FILE", "SSL_CERT_DIR"].into_iter().find(is_set) else {
        return Ok(RootCerts::WebPki);
    };
    let loaded = rustls_native_certs::load_native_certs();
    if loaded.certs.is_empty() {
        let cause = loaded
            .errors
            .first()
            .map(|error| format!(" ({error})"))
            .unwrap_or_default();
        bail!("{variable} provides no certificate{cause}; point it at PEM text without a byte order mark, or unset it");
    }
    let certificates: Vec<_> = loaded
        .certs
        .iter()
        .map(|der| Certificate::from_der(der).to_owned())
        .collect();
    Ok(RootCerts::new_with_certs(&certificates))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_after_is_seconds_or_a_future_date() {
        let now = SystemTime::UNIX_EPOCH + Duration::from_secs(10);
        assert_eq!(retry_after("7", now), Some(Duration::from_secs(7)));
        assert_eq!(
            retry_after("Thu, 01 Jan 1970 00:00:30 GMT", now),
            Some(Duration::from_secs(20))
        );
        for useless in ["Thu, 01 Jan 1970 00:00:01 GMT", "-1", "soon"] {
            assert_eq!(retry_after(useless, now), None);
        }
    }
}
