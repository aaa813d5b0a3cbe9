//! Looks up a peer for QUIC admission: whether gossip knows it, and its share of the stake.

use arc_swap::{ArcSwap, ArcSwapOption};
use std::{collections::HashMap, sync::Arc};
use sundog_net::inbox::{PeerStake, PeerStakeOf};
use sundog_node::View;
use sundog_types::{Pubkey, peer::Peer};

/// The peers of a view, by identity.
#[derive(Default)]
struct Index {
    peers: Arc<Vec<Peer>>,
    stakes: HashMap<Pubkey, u64>,
    total: u64,
}

impl Index {
    fn new(peers: &Arc<Vec<Peer>>) -> Self {
        let stakes = peers.iter().map(|peer| (peer.identity, peer.stake)).collect();
        let total = peers.iter().fold(0u64, |sum, peer| sum.saturating_add(peer.stake));
        Self {
            peers: Arc::clone(peers),
            stakes,
            total,
        }
    }
}

/// Returns a function that looks up stakes in the newest view. It rebuilds its index only when the peer list changes.
#[must_use]
pub(crate) fn lookup(view: Arc<ArcSwapOption<View>>) -> Arc<PeerStakeOf> {
    let cache = ArcSwap::<Index>::default();
    Arc::new(move |identity| {
        let mut index = cache.load_full();
        if let Some(view) = view.load().as_ref()
            && !Arc::ptr_eq(&view.peers, &index.peers)
        {
            index = Arc::new(Index::new(&view.peers));
            cache.store(Arc::clone(&index));
        }

        let stake = index.stakes.get(identity).copied();
        PeerStake {
            known: stake.is_some(),
            stake: stake.unwrap_or(0),
            total: index.total,
        }
    })
}
