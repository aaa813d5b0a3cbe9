//! How much a peer matters: whether gossip knows it, and its share of the stake.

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

/// Looks up stakes in the newest view.
#[must_use]
pub(crate) fn of_view(view: Arc<ArcSwapOption<View>>) -> Arc<PeerStakeOf> {
    let index = ArcSwap::<Index>::default();
    Arc::new(move |identity| {
        let mut known = index.load_full();
        if let Some(view) = view
            .load()
            .as_ref()
            .filter(|view| !Arc::ptr_eq(&view.peers, &known.peers))
        {
            known = Arc::new(Index::new(&view.peers));
            index.store(Arc::clone(&known));
        }
        match known.stakes.get(identity) {
            Some(stake) => PeerStake {
                known: true,
                stake: *stake,
                total: known.total,
            },
            None => PeerStake {
                known: false,
                stake: 0,
                total: known.total,
            },
        }
    })
}
