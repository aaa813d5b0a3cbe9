//! Asks one node who and where it is.

use super::clock::ClockOffset;
use serde_json::json;
use std::{
    net::SocketAddr,
    time::{Duration, Instant},
};
use sundog_client::{
    CallError, Client, RequestError,
    node_report::{self, NodeReport},
    operator::{Operator, Request},
};
use sundog_os::clock::unix_ms;
use sundog_rpc::error::METHOD_NOT_FOUND;
use sundog_types::Pubkey;
use sundog_types::quote::quote;

/// How long a node may take to answer, with a new connection between continents.
pub(super) const TIMEOUT: Duration = Duration::from_secs(2);
/// Many times what a report takes.
const RESPONSE_BYTES_MAX: u64 = 16 << 10;
/// A node that has not answered for this long is listed as down. One late answer must not do that.
const DOWN_AFTER: Duration = Duration::from_secs(4);
/// Where a node that keeps its RPC out of gossip is looked for.
const DEFAULT_METRICS_PORT: u16 = 8_902;

/// A node as gossip shows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Contact {
    pub identity: Pubkey,
    pub gossip: SocketAddr,
    pub rpc: Option<SocketAddr>,
}

impl Contact {
    /// Its RPC address, if that is on the host where it gossips. Anybody can advertise any address, and gossip verifies
    /// only its own with a ping. Call the result with `Client::untrusted`.
    pub fn trusted_rpc(&self) -> Option<SocketAddr> {
        self.rpc.filter(|rpc| rpc.ip() == self.gossip.ip())
    }
}

/// A node's last answer.
#[derive(Clone, Debug)]
pub(super) struct Observation {
    pub contact: Contact,
    /// `None` for another client.
    pub metrics_port: Option<u16>,
    /// `None` for another client, and for a release that makes no report.
    pub report: Option<NodeReport>,
    pub clock_offset_ms: i64,
    /// Its operator port once it has authenticated itself there, or else why it takes no faults from this console.
    pub operator: Result<SocketAddr, String>,
}

/// Follows one identity from address to address.
pub(super) struct Probe {
    contact: Contact,
    /// Where it was first seen, which orders nodes with the same host name.
    pub first_address: SocketAddr,
    /// Its metrics port once that is known, with the connection to it.
    metrics: Option<(u16, Client)>,
    clock: ClockOffset,
    /// When it last answered, or else when it was first seen.
    pub answered: Instant,
    pub observation: Option<Observation>,
    /// Why it counts as down.
    pub silence: Option<String>,
}

impl Probe {
    pub(super) fn new(contact: Contact) -> Self {
        Self {
            contact,
            first_address: contact.gossip,
            metrics: None,
            clock: ClockOffset::default(),
            answered: Instant::now(),
            observation: None,
            silence: None,
        }
    }

    pub(super) fn move_to(&mut self, contact: Contact) {
        if self.contact != contact {
            (self.contact, self.metrics, self.clock) = (contact, None, ClockOffset::default());
        }
    }

    pub(super) fn poll(&mut self, operator: Option<&Operator>) {
        match self.observe(operator) {
            Ok(observation) => {
                (self.observation, self.silence, self.answered) = (Some(observation), None, Instant::now());
            }
            Err(why) => {
                // A restarted node may have other ports.
                self.metrics = None;
                if self.observation.is_none() || self.answered.elapsed() >= DOWN_AFTER {
                    let why = quote(&why);
                    self.silence.get_or_insert(format!(
                        "it does not respond at {} ({why:.200})",
                        self.contact.gossip.ip()
                    ));
                }
            }
        }
    }

    fn observe(&mut self, operator: Option<&Operator>) -> Result<Observation, String> {
        let Some((port, client)) = self.find_metrics()? else {
            return self.without_report(None);
        };
        let sent_ms = unix_ms();
        let report: NodeReport = match client.page(&format!("{}{}", self.url(port), node_report::PATH)) {
            Ok((200, text)) => serde_json::from_str(&text).map_err(|_| "its report cannot be read")?,
            Ok((404, _)) => return self.without_report(Some(port)),
            Ok((status, _)) => return Err(format!("HTTP status {status}")),
            Err(error) => return Err(cause(&error)),
        };
        if report.identity != self.contact.identity.to_string() {
            return Err("another node has that address".to_owned());
        }

        self.clock.observe(sent_ms, report.unix_ms, unix_ms());
        Ok(Observation {
            contact: self.contact,
            metrics_port: Some(port),
            clock_offset_ms: self.clock.ms(),
            operator: self.greet(operator, &report),
            report: Some(report),
        })
    }

    /// `None` for another client.
    fn find_metrics(&mut self) -> Result<Option<(u16, Client)>, String> {
        if self.metrics.is_none() {
            let port = match self.rpc().map(|rpc| rpc.request("sundog_getMetricsPort", &json!([]))) {
                Some(Ok(port)) => port,
                Some(Err(error)) if error.code() == Some(METHOD_NOT_FOUND) => return Ok(None),
                Some(Err(RequestError::Unreachable(error))) => return Err(cause(&error)),
                Some(Err(error)) => return Err(error.to_string()),
                None => DEFAULT_METRICS_PORT,
            };
            self.metrics = Some((port, Client::untrusted(&self.url(port), TIMEOUT, RESPONSE_BYTES_MAX)));
        }
        Ok(self.metrics.clone())
    }

    fn without_report(&self, metrics_port: Option<u16>) -> Result<Observation, String> {
        let rpc = self.rpc().ok_or("it advertises no RPC port")?;
        if rpc.identity().map_err(|error| error.to_string())? != self.contact.identity {
            return Err("another node has that address".to_owned());
        }
        let why = if metrics_port.is_some() {
            "runs an older Sundog; upgrade it"
        } else {
            "does not run Sundog"
        };
        Ok(Observation {
            contact: self.contact,
            metrics_port,
            report: None,
            clock_offset_ms: 0,
            operator: Err(why.to_owned()),
        })
    }

    /// Each side checks the other's key once for each process and address.
    fn greet(&self, operator: Option<&Operator>, report: &NodeReport) -> Result<SocketAddr, String> {
        let operator =
            operator.ok_or("takes no orders from a console without --operator-key; restart the console with it")?;
        let port = report
            .operator_port
            .ok_or("accepts no operator; give `sundog validator --operator` the address of the console's key")?;
        report
            .fault_order
            .ok_or("has fault injection off; start it with `sundog validator --faults true`")?;

        let address = SocketAddr::new(self.contact.gossip.ip(), port);
        let is_known = self.observation.as_ref().is_some_and(|last| {
            let started = last.report.as_ref().map(|last| last.started_unix_ms);
            last.operator == Ok(address) && started == Some(report.started_unix_ms)
        });
        if !is_known {
            operator
                .send(address, &self.contact.identity, &Request::Hello)
                .map_err(|error| error.to_string())?;
        }
        Ok(address)
    }

    fn rpc(&self) -> Option<Client> {
        let address = self.contact.trusted_rpc()?;
        Some(Client::untrusted(
            &self.url(address.port()),
            TIMEOUT,
            RESPONSE_BYTES_MAX,
        ))
    }

    fn url(&self, port: u16) -> String {
        format!("http://{}", SocketAddr::new(self.contact.gossip.ip(), port))
    }
}

/// Why a call failed, without its URL and advice.
fn cause(error: &CallError) -> String {
    match error {
        CallError::Unreachable { message, .. } => message.clone(),
        CallError::NoDashboard { .. } => "it does not serve a dashboard".to_owned(),
    }
}
