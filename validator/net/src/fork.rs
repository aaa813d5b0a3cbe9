//! How the nodes of a localnet get a fork's accounts: from the localnet, which alone knows the source's URL and cache.

use crate::{
    capped::Capped,
    client::{CallError, Client},
    host,
};
use axum::{Router, body::Bytes, routing::post};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::{io, net::TcpListener, sync::Arc, time::Duration};
use sundog_types::Pubkey;

/// The most addresses in one request, as in `getMultipleAccounts`.
pub const BATCH_MAX: usize = 100;
/// How long a node waits for accounts. The localnet gives up on its source sooner, and says why.
const TIMEOUT: Duration = Duration::from_secs(40);
/// Connections from the nodes, each with at most one request.
const CONNECTIONS_MAX: usize = 256;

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
        Self { lamports, owner: owner.to_string(), executable, data: BASE64_STANDARD.encode(data) }
    }

    /// Its owner and data, unless their text is damaged.
    #[must_use]
    pub fn decode(&self) -> Option<(Pubkey, Vec<u8>)> {
        self.owner.parse().ok().zip(BASE64_STANDARD.decode(&self.data).ok())
    }
}

/// Returns the source's account at each address, or why it cannot. It may block.
pub type Source = dyn Fn(&[Pubkey]) -> Result<Vec<Option<Forked>>, String> + Send + Sync;

#[derive(Deserialize)]
struct Request {
    params: Vec<String>,
}

fn answer(source: &Source, body: &[u8]) -> String {
    let request = serde_json::from_slice::<Request>(body).ok().filter(|request| request.params.len() <= BATCH_MAX);
    let addresses: Option<Vec<Pubkey>> =
        request.and_then(|request| request.params.iter().map(|text| text.parse().ok()).collect());
    let found = addresses.ok_or_else(|| format!("expected at most {BATCH_MAX} addresses"));
    match found.and_then(|addresses| source(&addresses)) {
        Ok(accounts) => json!({"id": 1, "result": accounts}),
        Err(message) => json!({"id": 1, "error": {"message": message}}),
    }
    .to_string()
}

/// Serves a source at `/TOKEN` on a thread of its own, until the process ends. Without the token, a web page could use
/// up the source's quota.
///
/// # Errors
/// If the system refuses.
pub fn serve(listener: TcpListener, token: &str, source: Arc<Source>) -> io::Result<()> {
    let route = post(move |body: Bytes| async move {
        tokio::task::spawn_blocking(move || answer(&*source, &body)).await.unwrap_or_default()
    });
    let router = Router::new().route(&format!("/{token}"), route);
    let runtime =
        tokio::runtime::Builder::new_current_thread().max_blocking_threads(CONNECTIONS_MAX).enable_all().build()?;
    listener.set_nonblocking(true)?;
    let listener = runtime.block_on(async { tokio::net::TcpListener::from_std(listener) })?;
    let serving =
        host::serve(Capped::new(listener, CONNECTIONS_MAX, 2 * TIMEOUT, Arc::default()), move |_, _| router.clone());
    std::thread::Builder::new().name("fork".into()).spawn(move || runtime.block_on(serving)).map(drop)
}

/// Asks the server at `url` for at most [`BATCH_MAX`] accounts.
///
/// # Errors
/// If the server or its source fails.
pub fn fetch(url: &str, addresses: &[Pubkey]) -> Result<Vec<Option<Forked>>, String> {
    let addresses: Vec<String> = addresses.iter().map(ToString::to_string).collect();
    Client::patient(url, TIMEOUT).call_as("accounts", &json!(addresses)).map_err(|error| match error {
        CallError::Refused { message, .. } => message,
        CallError::Unreachable { message, .. } => format!("the source did not respond in time ({message})"),
    })
}
