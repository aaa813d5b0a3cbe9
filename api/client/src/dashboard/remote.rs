//! A client of the dashboard's API, with which the tools follow a cluster.

use super::{NumberedBatch, Outcome, SILENT_HEADER, Stock, TOKEN_HEADER};
use crate::{CallError, Client, RequestError};
use serde::de::DeserializeOwned;
use std::time::Duration;
use sundog_reports::{
    queries::{Gathered, Numbering},
    telemetry::{Batch, Diagnosis},
};
use sundog_types::quote::quote;

/// How long a query may take.
const TIMEOUT: Duration = Duration::from_secs(5);
/// How long a command may take: a restarted node opens its ledger first.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(70);

/// A client of one dashboard server.
#[derive(Clone)]
pub struct Remote {
    client: Client,
    pub url: String,
    pub token: Option<String>,
    /// The sequence number of the first note that has not been fetched.
    next: u64,
    numbering: Numbering,
}

impl Remote {
    /// A client of the server that a link to a dashboard, or to a metrics endpoint, points at.
    #[must_use]
    pub fn new(link: &str) -> Self {
        let (url, fragment) = link.split_once('#').unwrap_or((link, ""));
        let url = url.trim_end_matches('/').trim_end_matches("/metrics").to_owned();
        let token = fragment
            .split('&')
            .find_map(|part| part.strip_prefix("token="))
            .map(str::to_owned);
        Self {
            client: Client::with_timeout(&url, TIMEOUT),
            url,
            token,
            next: 0,
            numbering: Numbering::default(),
        }
    }

    /// Extends the timeout for a localnet's dashboard, which first waits for its own unresponsive nodes.
    #[must_use]
    pub fn relaying(self) -> Self {
        Self {
            client: Client::with_timeout(&self.url, 3 * TIMEOUT),
            ..self
        }
    }

    /// The link to the dashboard. A browser does not send what follows the `#`, so the token gets into no log.
    #[must_use]
    pub fn link(&self) -> String {
        match &self.token {
            Some(token) => format!("{}/#token={token}", self.url),
            None => format!("{}/", self.url),
        }
    }

    fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, CallError> {
        let text = self.client.get(&format!("{}/watch/{path}", self.url))?;
        serde_json::from_str(&text).or(Err(CallError::NoDashboard { url: self.url.clone() }))
    }

    /// The notes since the last call.
    ///
    /// # Errors
    /// If the server does not respond, or has no dashboard.
    pub fn notes(&mut self) -> Result<Batch, CallError> {
        let NumberedBatch { batch, numbering } = self.get(&format!("notes/{}", self.next))?;
        self.next = batch.next;
        self.numbering = numbering;
        Ok(batch)
    }

    /// How slots are shown, as of the last notes.
    #[must_use]
    pub const fn numbering(&self) -> &Numbering {
        &self.numbering
    }

    /// The server's diagnosis of its cluster.
    ///
    /// # Errors
    /// As [`Self::notes`].
    pub fn diagnosis(&self) -> Result<Diagnosis, CallError> {
        self.get("diagnosis")
    }

    /// Requests a path below `/watch/`.
    ///
    /// # Errors
    /// The reason, as a sentence without its subject. The caller puts the server's name in front.
    pub fn gather(&self, path: &str) -> Result<Gathered, String> {
        let (head, body) = self
            .client
            .fetch(&format!("{}/watch/{path}", self.url))
            .map_err(|error| match error {
                ureq::Error::Timeout(_) => "did not respond in time".to_owned(),
                // Its text repeats the URL.
                ureq::Error::BadUri(_) => "has an invalid URL".to_owned(),
                error => format!("is not responding ({error})"),
            })?;
        match head.status.as_u16() {
            200 => {}
            400 | 404 => return Err("does not know this query, and needs a restart after an upgrade".to_owned()),
            _ => return Err(format!("cannot answer ({})", quote(&body))),
        }

        let silent = head
            .headers
            .get(SILENT_HEADER)
            .and_then(|list| list.to_str().ok())
            .unwrap_or("[]");
        match (serde_json::from_str(&body), serde_json::from_str(silent)) {
            (Ok(answers), Ok(silent)) => Ok(Gathered { answers, silent }),
            _ => Err("sent something other than a dashboard's response".to_owned()),
        }
    }

    /// Sends a command.
    #[must_use]
    pub fn act(&self, order: &serde_json::Value) -> Outcome {
        let request = ureq::post(format!("{}/watch/act", self.url))
            .header(TOKEN_HEADER, self.token.as_deref().unwrap_or_default());
        let request = request
            .config()
            .timeout_global(Some(COMMAND_TIMEOUT))
            .http_status_as_error(false)
            .proxy(None)
            .build();
        let text = request
            .send_json(order)
            .and_then(|mut response| response.body_mut().read_to_string());

        // A refusal is plain text, not an `Outcome`.
        let message = text.unwrap_or_else(|error| format!("the localnet is not responding: {error}"));
        serde_json::from_str(&message).unwrap_or(Outcome { ok: false, message })
    }
}

/// Where notes come from.
pub enum Source {
    /// A localnet or one of Sundog's nodes.
    Page(Remote),
    /// Any validator, over standard JSON-RPC.
    Rpc(Box<Stock>),
}

impl Source {
    /// The notes since the last call.
    ///
    /// # Errors
    /// If the server does not answer.
    pub fn notes(&mut self) -> Result<Batch, RequestError> {
        match self {
            Self::Page(remote) => Ok(remote.notes()?),
            Self::Rpc(stock) => stock.notes(),
        }
    }

    /// How slots are shown, as of the last notes.
    #[must_use]
    pub fn numbering(&self) -> Numbering {
        match self {
            Self::Page(remote) => remote.numbering.clone(),
            Self::Rpc(stock) => stock.numbering.clone(),
        }
    }
}
