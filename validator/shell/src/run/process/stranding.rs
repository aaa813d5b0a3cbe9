//! Notices that a running node can no longer catch up from its peers' blocks.

use super::options::{Options, WhenStranded};
use std::{cmp::Reverse, fs::File, future::pending, net::SocketAddr, time::Duration};
use sundog_backend::handles::shell::Shell;
use sundog_node::View;
use sundog_startup::config::Settings;
use sundog_types::{Pubkey, compact::CompactSort};
use tokio::time::{Instant, sleep};

const POLL_EVERY: Duration = Duration::from_secs(1);
/// A node whose last attempt did not help serves its old state for this long before it tries again.
const RETRY_AFTER: Duration = Duration::from_secs(300);
/// The most peers that the next start contacts. Gossip finds the others.
const PEERS_MAX: usize = 4;

/// Completes once the process should end in order to rejoin, with the gossip addresses of its peers.
pub(super) async fn wait(settings: &Settings, options: &Options, shell: &Shell, identity: Pubkey) -> Vec<SocketAddr> {
    let has_just_rejoined = !options.rejoin_via.is_empty();
    let delay = if has_just_rejoined { RETRY_AFTER } else { Duration::ZERO };
    let not_before = Instant::now() + delay;

    loop {
        sleep(POLL_EVERY).await;
        let Some(view) = shell.view.load_full() else { continue };
        if !view.needs_state {
            continue;
        }

        match &options.when_stranded {
            WhenStranded::Stay => return pending().await,
            WhenStranded::Report(file) => {
                let _ = File::create(file);
            }
            WhenStranded::End => {
                // A restart would undo `set-identity`.
                let is_allowed = settings.fetch_snapshot != Some(false) && view.identity == identity;
                let peers = best_peers(&view);
                if is_allowed && Instant::now() >= not_before && !peers.is_empty() {
                    tracing::warn!("restarting to fetch a recent state; --fetch-snapshot false prevents this");
                    return peers;
                }
            }
        }
    }
}

/// The gossip addresses of the peers with the most stake.
fn best_peers(view: &View) -> Vec<SocketAddr> {
    let mut peers: Vec<_> = view
        .peers
        .iter()
        .filter(|peer| peer.identity != view.identity)
        .collect();
    peers.compact_sort_by_key(|peer| Reverse(peer.stake));
    peers
        .iter()
        .filter_map(|peer| peer.addresses.gossip)
        .take(PEERS_MAX)
        .collect()
}
