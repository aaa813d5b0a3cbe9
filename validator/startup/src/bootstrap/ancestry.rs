//! Ties an offered state to the trusted chain before any of its accounts are fetched.

use std::{net::SocketAddr, time::Duration};
use sundog_client::{Client, roots};
use sundog_light::{AncestryError, Anchor, verify_ancestry};
use sundog_runtime::state_sync::Checked;

/// A page of headers is about as large as a part of the state, and gets as long.
const PAGE_TIMEOUT: Duration = Duration::from_secs(60);

/// Asks the peers for headers, starting with the one that made the offer. A peer that joined recently lacks the older
/// ones, and it does not matter who supplies them.
pub(super) fn verify(
    offer: &Checked,
    anchors: &[Anchor],
    peers: &[SocketAddr],
    first: usize,
) -> Result<(), AncestryError> {
    let ask = |peer: &SocketAddr| {
        let client = Client::with_timeout(&format!("http://{peer}"), PAGE_TIMEOUT);
        verify_ancestry(anchors, offer.block(), &mut |after, last| {
            roots::headers(&client, after, last)
        })
    };
    let mut others = peers[first + 1..].iter().chain(&peers[..first]);
    match ask(&peers[first]) {
        Err(AncestryError::Unavailable(_)) if others.any(|peer| ask(peer).is_ok()) => Ok(()),
        result => result,
    }
}
