//! The released server and client, which know only accounts. Nodes use [`Link`](super::Link).

use super::{BATCH_MAX, Forked, TIMEOUT, listen, reason};
use crate::client::Client;
use serde::Deserialize;
use serde_json::json;
use std::{io, net::TcpListener, sync::Arc};
use sundog_types::Pubkey;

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

/// Serves a source at `/TOKEN` on a thread of its own, until the process ends.
///
/// # Errors
/// If the system refuses.
pub fn serve(listener: TcpListener, token: &str, source: Arc<Source>) -> io::Result<()> {
    listen(listener, token, Arc::new(move |body| answer(&*source, body)))
}

/// Asks a server that [`serve`] started for at most [`BATCH_MAX`] accounts.
///
/// # Errors
/// If the server or its source fails.
pub fn fetch(url: &str, addresses: &[Pubkey]) -> Result<Vec<Option<Forked>>, String> {
    let addresses: Vec<String> = addresses.iter().map(ToString::to_string).collect();
    Client::with_timeout(url, TIMEOUT).request("accounts", &json!(addresses)).map_err(reason)
}
