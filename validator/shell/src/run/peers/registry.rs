//! Keeps the peer registry current with the node's published views.

use arc_swap::ArcSwapOption;
use std::{collections::HashMap, sync::Arc, time::Duration};
use sundog_net::registry::PeerRegistry;
use sundog_node::View;
use sundog_types::{Pubkey, Slot};
use tokio::time::MissedTickBehavior;

/// How soon a new peer is listed, and a lost one replaced.
const TICK: Duration = Duration::from_millis(200);

/// Votes are read only in one of this many ticks, because that decodes every vote account.
const TICKS_PER_VOTE_SCAN: usize = 5;

/// Runs until the runtime ends.
pub(crate) async fn follow(registry: Arc<PeerRegistry>, view: Arc<ArcSwapOption<View>>) {
    let mut interval = tokio::time::interval(TICK);
    interval.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut listed = Arc::default();

    for tick in (0..TICKS_PER_VOTE_SCAN).cycle() {
        interval.tick().await;
        let Some(view) = view.load_full() else { continue };
        if !Arc::ptr_eq(&listed, &view.peers) {
            listed = Arc::clone(&view.peers);
            registry.set_peers(&listed, &view.identity);
        }
        registry.choose_peers(registry.now());

        if tick == 0 {
            // In a large cluster this takes milliseconds, during which a network thread would receive nothing.
            let votes = tokio::task::spawn_blocking(move || latest_votes(&view)).await;
            for (node, slot) in votes.unwrap_or_default() {
                registry.set_latest_slot(&node, slot);
            }
        }
    }
}

/// The slot of each node's latest vote on the processed fork. A node may have several vote accounts.
fn latest_votes(view: &View) -> HashMap<Pubkey, Slot> {
    let mut latest = HashMap::new();
    for account in view.processed.vote_accounts() {
        if let Some(&(slot, _)) = account.lockouts.last() {
            let known = latest.entry(account.node).or_insert(Slot::ZERO);
            *known = Slot::new(slot).max(*known);
        }
    }
    latest
}
