//! Looks up a peer for QUIC admission: whether gossip knows it, and its share of the stake.

use arc_swap::{ArcSwap, ArcSwapOption};
use std::{collections::HashMap, sync::Arc};
use sundog_net::inbox::{PeerStake, PeerStakeOf};
use sundog_node::View;
use sundog_storage::stake_overrides::StakeOverrides;
use sundog_types::{Pubkey, peer::Peer, stakes::EpochStakes};

/// The peers and stakes of a view, by identity.
#[derive(Default)]
struct Index {
    peers: Arc<Vec<Peer>>,
    epoch_stakes: Arc<EpochStakes>,
    /// Their totals are not filled in.
    entries: HashMap<Pubkey, PeerStake>,
    total: u64,
}

impl Index {
    fn new(peers: Arc<Vec<Peer>>, epoch_stakes: Arc<EpochStakes>, overrides: &StakeOverrides) -> Self {
        let mut entries: HashMap<Pubkey, PeerStake> = HashMap::new();
        for (identity, stake) in epoch_stakes.by_node() {
            entries.entry(identity).or_default().stake = stake;
        }
        for peer in peers.iter() {
            let entry = entries.entry(peer.identity).or_default();
            entry.known = true;
            entry.tpu_port = peer.addresses.tpu_quic.map(|address| address.port());
            entry.stake = entry.stake.max(peer.stake);
        }
        for (identity, stake) in overrides {
            entries.entry(*identity).or_default().stake = *stake;
        }

        let total = entries.values().map(|entry| entry.stake).fold(0, u64::saturating_add);
        Self {
            peers,
            epoch_stakes,
            entries,
            total,
        }
    }

    fn get(&self, identity: &Pubkey) -> PeerStake {
        PeerStake {
            total: self.total,
            ..self.entries.get(identity).copied().unwrap_or_default()
        }
    }
}

/// Returns a function that looks up stakes in the newest view. It rebuilds its index only when the peers or the stakes
/// change.
#[must_use]
pub(crate) fn lookup(view: Arc<ArcSwapOption<View>>, overrides: StakeOverrides) -> Arc<PeerStakeOf> {
    let cache = ArcSwap::<Index>::default();
    Arc::new(move |identity| {
        let mut index = cache.load_full();
        if let Some(view) = view.load().as_ref() {
            let epoch_stakes = view.finalized.current_epoch_stakes();
            if !Arc::ptr_eq(&view.peers, &index.peers) || !Arc::ptr_eq(&epoch_stakes, &index.epoch_stakes) {
                index = Arc::new(Index::new(Arc::clone(&view.peers), epoch_stakes, &overrides));
                cache.store(Arc::clone(&index));
            }
        }
        index.get(identity)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_types::stakes::VoteStake;

    #[test]
    fn an_override_gives_stake_to_any_key_and_replaces_that_of_a_validator() {
        let [kept, removed, client] = [1, 2, 3].map(|byte| Pubkey::from([byte; 32]));
        let by_vote_account = [kept, removed]
            .map(|node| {
                (
                    node,
                    VoteStake {
                        node,
                        authorized_voter: node,
                        stake: 100,
                    },
                )
            })
            .into();
        let overrides = StakeOverrides::from([(removed, 0), (client, 50)]);
        let index = Index::new(Arc::default(), Arc::new(EpochStakes { by_vote_account }), &overrides);

        assert_eq!([kept, removed, client].map(|key| index.get(&key).stake), [100, 0, 50]);
        assert_eq!(index.get(&client).total, 150);
    }
}
