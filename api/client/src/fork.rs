//! How a node asks its localnet for a fork's accounts: the messages, and the node's side of the connection.

use crate::{CallError, Client, RequestError};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::json;
use std::time::Duration;
use sundog_rpc::fork::{Scan, Selection};
use sundog_types::Pubkey;

/// The most addresses in one request, as in `getMultipleAccounts`.
pub const BATCH_MAX: usize = 100;
/// How long a node waits for accounts. The localnet gives up on its source sooner, and says why.
pub const TIMEOUT: Duration = Duration::from_secs(40);

/// An account of the source, as JSON.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Forked {
    pub lamports: u64,
    /// In base58.
    pub owner: String,
    pub executable: bool,
    /// In base64.
    pub data: String,
}

impl Forked {
    /// The account with these fields.
    #[must_use]
    pub fn new(lamports: u64, owner: &Pubkey, executable: bool, data: &[u8]) -> Self {
        Self {
            lamports,
            owner: owner.to_string(),
            executable,
            data: BASE64_STANDARD.encode(data),
        }
    }

    /// Its owner and data, unless their text is damaged.
    #[must_use]
    pub fn decode(&self) -> Option<(Pubkey, Vec<u8>)> {
        let owner = self.owner.parse().ok()?;
        let data = BASE64_STANDARD.decode(&self.data).ok()?;
        Some((owner, data))
    }
}

/// What the source has at an address.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fetched {
    /// The source's slot when it responded, or 0 if that is unknown.
    pub slot: u64,
    pub account: Option<Forked>,
}

impl Fetched {
    /// An account, or its absence, as of the source's `slot`.
    #[must_use]
    pub const fn new(slot: u64, account: Option<Forked>) -> Self {
        Self { slot, account }
    }
}

/// The result of asking for an address.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Lookup {
    Fetched(Fetched),
    /// The source is unreachable for this reason, and the cache does not know the address.
    NotFetched(String),
}

/// What a node can ask of the localnet. Calls may block, and an error is a sentence for the user.
pub trait Upstream: Send + Sync {
    /// The source's account at each of at most [`BATCH_MAX`] addresses. The cache may serve them.
    ///
    /// # Errors
    /// If the source or the cache fails.
    fn accounts(&self, addresses: &[Pubkey]) -> Result<Vec<Lookup>, String>;

    /// Like [`Self::accounts`], but bypasses the cache. Without a reachable source, no account is fetched.
    ///
    /// # Errors
    /// If the source fails.
    fn latest(&self, addresses: &[Pubkey]) -> Result<Vec<Lookup>, String>;

    /// The addresses that a scan finds at the source.
    ///
    /// # Errors
    /// If the source or the cache fails, or the result is too large.
    fn scan(&self, scan: &Scan) -> Result<Vec<Pubkey>, String>;

    /// Changes what later requests return.
    ///
    /// # Errors
    /// If too many accounts are offline.
    fn apply(&self, rule: Rule) -> Result<(), String>;
}

/// A change to what the localnet serves.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Rule {
    /// Ask the source again for these accounts, and end their offline mark.
    Forget(Selection),
    /// Report these accounts as absent.
    Offline(Selection),
    /// Behave as if the localnet had just started.
    StartOver,
}

/// A call of one of the methods of [`Upstream`].
#[derive(Serialize, Deserialize)]
pub enum Request {
    Accounts(Vec<Pubkey>),
    Latest(Vec<Pubkey>),
    Scan(Scan),
    Apply(Rule),
}

/// A node's connection to the localnet's [`Upstream`].
pub struct Link(Client);

impl Link {
    /// A client of the localnet's server at `url`.
    #[must_use]
    pub fn new(url: &str) -> Self {
        Self(Client::with_timeout(url, TIMEOUT))
    }

    fn call<T: DeserializeOwned>(&self, request: &Request) -> Result<T, String> {
        self.0.request("fork", &json!(request)).map_err(reason)
    }
}

impl Upstream for Link {
    fn accounts(&self, addresses: &[Pubkey]) -> Result<Vec<Lookup>, String> {
        self.call(&Request::Accounts(addresses.to_vec()))
    }

    fn latest(&self, addresses: &[Pubkey]) -> Result<Vec<Lookup>, String> {
        self.call(&Request::Latest(addresses.to_vec()))
    }

    fn scan(&self, scan: &Scan) -> Result<Vec<Pubkey>, String> {
        self.call(&Request::Scan(scan.clone()))
    }

    fn apply(&self, rule: Rule) -> Result<(), String> {
        self.call(&Request::Apply(rule))
    }
}

fn reason(error: RequestError) -> String {
    match error {
        RequestError::Refused { error, .. } => error.reason().to_owned(),
        RequestError::Unreachable(CallError::Unreachable { message, .. }) => {
            format!("The fork's source did not respond in time ({message})")
        }
        error => error.to_string(),
    }
}
