//! Downloads the rooted snapshots that a node serves. Each response has a timeout and a size limit.

use crate::Client;
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::json;
use std::time::Duration;
use sundog_light::{HeaderPage, wire};
use sundog_runtime::snapshot::PART_BYTES_MAX;
use sundog_types::Slot;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);
/// How long a request may take, up to the last byte of its response.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);
const LIST_BYTES_MAX: u64 = 4_096;

/// A client of one node.
#[derive(Clone)]
pub struct Roots {
    agent: ureq::Agent,
    url: String,
}

impl Roots {
    /// A client of the node that serves JSON-RPC at a URL.
    #[must_use]
    pub fn new(url: &str) -> Self {
        // An untrusted peer must not be able to redirect our requests to another server.
        let config = crate::proxy::agent_config(url)
            .max_redirects(0)
            .timeout_connect(Some(CONNECT_TIMEOUT))
            .timeout_global(Some(REQUEST_TIMEOUT));
        Self {
            agent: config.build().into(),
            url: format!("{}/roots", url.trim_end_matches('/')),
        }
    }

    /// The slots of the roots that the node serves.
    pub fn slots(&self) -> Result<Vec<Slot>, ureq::Error> {
        Ok(serde_json::from_slice(&self.get("", LIST_BYTES_MAX)?)?)
    }

    /// The offer for a root, of at most `limit` bytes.
    pub fn offer(&self, slot: Slot, limit: u64) -> Result<Vec<u8>, ureq::Error> {
        self.get(&format!("/{slot}"), limit)
    }

    /// One part of a root's snapshot, compressed.
    pub fn part(&self, slot: Slot, index: usize) -> Result<Vec<u8>, ureq::Error> {
        self.get(&format!("/{slot}/{index}"), PART_BYTES_MAX as u64)
    }

    fn get(&self, path: &str, limit: u64) -> Result<Vec<u8>, ureq::Error> {
        self.agent
            .get(format!("{}{path}", self.url))
            .call()?
            .body_mut()
            .with_config()
            .limit(limit)
            .read_to_vec()
    }
}

/// A page of the headers that link a root to an older block. `None` if the node does not supply a readable one.
#[must_use]
pub fn headers(client: &Client, after: Slot, last: Slot) -> Option<HeaderPage> {
    let page: String = client.request("sundog_getHeaders", &json!([after, last])).ok()?;
    wire::decode(&BASE64_STANDARD.decode(page).ok()?).ok()
}
