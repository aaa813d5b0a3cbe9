//! Knows each epoch's leaders and nodes, and tells the stages where a shred comes from and goes to
//! (protocol/turbine.md#the-tree).
//!
//! Agave caches an epoch's nodes, with their addresses, for five seconds. We cache them for one second, and look up
//! addresses on every send, so a peer that moves is found at once.
//!
//! Our sockets are IPv4. A node with only IPv6 addresses keeps its position in the tree, but has to rely on repair.

pub(crate) mod shuffle;
pub mod tree;
pub(crate) mod tree_cache;

use crate::{ArrivalPath, EpochInfo, Route, TurbineConfig, sigverify::shares::Share};
use std::{collections::BTreeSet, net::IpAddr, sync::Arc, time::Duration};
use sundog_types::{
    Now, Pubkey, Slot,
    bounded::{BoundedMap, Evict},
    peer::Peer,
    schedule::LEADER_WINDOW_SLOTS,
    shred::{Gates, ShredId},
};
use tree::{ClusterNodes, TreeRng, fanout};
use tree_cache::{Contacts, NodesKey, Stakes, TreeCache, TreeKey};

/// The most cached epochs: the current one, the next, and a few earlier ones for late shreds. When full, the oldest is
/// evicted.
pub(crate) const EPOCHS_MAX: usize = 8;
/// The most bytes held in a cluster of 5,000 nodes.
pub(crate) const BYTES_MAX: usize = 64 << 20;
/// How long a list of nodes stays in use after gossip has changed.
const NODES_TTL: Duration = Duration::from_secs(1);
/// The most nodes of a cluster in which a leader can afford to send every shred to everybody.
const SMALL_CLUSTER: usize = 8;

#[derive(Debug)]
struct CachedEpoch {
    info: EpochInfo,
    stakes: Arc<Stakes>,
    nodes: Option<CachedNodes>,
}

/// An epoch's list of nodes.
#[derive(Debug)]
struct CachedNodes {
    built_at: Now,
    /// The contacts that the list was built from. It does not expire while they are current.
    contacts: Arc<Contacts>,
    list: Arc<ClusterNodes>,
}

/// What it takes to build a shred's tree.
struct Tree {
    nodes: Arc<ClusterNodes>,
    key: TreeKey,
    fanout: usize,
}

/// A receiver of a shred.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Receiver {
    pub(crate) to: Pubkey,
    /// `None` if we cannot reach it.
    pub(crate) addresses: Option<Route>,
    /// Its distance from the root of the tree.
    pub(crate) layer: u8,
}

/// The leaders and tree nodes of each known epoch. Agave's cache of the same name also rebuilds them on a timer.
#[derive(Debug)]
pub(crate) struct ClusterNodesCache {
    me: Pubkey,
    config: TurbineConfig,
    trees: Arc<TreeCache>,
    /// The known epochs by their first slot.
    epochs: BoundedMap<Slot, CachedEpoch>,
    contacts: Arc<Contacts>,
    staked_ips: BTreeSet<IpAddr>,
}

impl ClusterNodesCache {
    pub(crate) fn new(me: Pubkey, config: TurbineConfig, trees: Arc<TreeCache>) -> Self {
        Self {
            me,
            config,
            trees,
            epochs: BoundedMap::new(EPOCHS_MAX, Evict::Lowest),
            contacts: Arc::default(),
            staked_ips: BTreeSet::new(),
        }
    }

    pub(crate) const fn identity(&self) -> Pubkey {
        self.me
    }

    pub(crate) fn set_epoch(&mut self, info: EpochInfo) {
        let stakes = self.trees.stakes(&info.stakes);
        let epoch = CachedEpoch {
            info,
            stakes,
            nodes: None,
        };
        self.epochs.insert(epoch.info.first_slot, epoch);
    }

    pub(crate) fn set_peers(&mut self, peers: &Arc<Vec<Peer>>) {
        self.contacts = self.trees.contacts(peers, self.config.shred_version);
        let staked = peers.iter().filter(|peer| peer.stake > 0);
        self.staked_ips = staked
            .filter_map(|peer| Some(peer.addresses.tvu?.ip().to_canonical()))
            .collect();
    }

    /// The share of the verification queue that a shred from `source` is charged to.
    pub(crate) fn share(&self, slot: Slot, source: ArrivalPath) -> Share {
        Share::of(
            source,
            |peer| self.is_staked(slot, peer),
            |host| self.staked_ips.contains(host),
        )
    }

    fn epoch_of(&self, slot: Slot) -> Option<&CachedEpoch> {
        let (_, epoch) = self.epochs.iter().rfind(|(first, _)| **first <= slot)?;
        if slot >= epoch.info.end() {
            return None;
        }
        Some(epoch)
    }

    /// The slot's leader; `None` if its epoch is not known.
    pub(crate) fn leader(&self, slot: Slot) -> Option<Pubkey> {
        self.epoch_of(slot)?.info.leader(slot)
    }

    /// The feature gates that apply to the slot's shreds, if its epoch is known.
    pub(crate) fn gates(&self, slot: Slot) -> Option<Gates> {
        self.epoch_of(slot).map(|epoch| epoch.info.gates)
    }

    /// The number of slots in the slot's epoch, or in the newest epoch that is known.
    pub(crate) fn slots_in_epoch(&self, slot: Slot) -> u64 {
        let newest = || self.epochs.last_key_value().map(|(_, epoch)| epoch);
        self.epoch_of(slot).or_else(newest).map_or(0, |epoch| epoch.info.slots)
    }

    pub(crate) fn is_staked(&self, slot: Slot, node: &Pubkey) -> bool {
        self.epoch_of(slot)
            .and_then(|epoch| epoch.stakes.get(node))
            .is_some_and(|stake| *stake > 0)
    }

    /// Whether the cluster is small enough to do without trees. A cluster with a configured fanout always uses them.
    pub(crate) fn is_small(&self) -> bool {
        self.config.fanout.is_none() && self.contacts.len() <= SMALL_CLUSTER
    }

    /// Every other node, for a direct broadcast.
    pub(crate) fn all_peers(&self) -> Vec<Receiver> {
        let mut receivers = Vec::new();
        for (&to, route) in self.contacts.iter().filter(|(node, _)| **node != self.me) {
            receivers.push(Receiver {
                to,
                addresses: route.ipv4_only(),
                layer: 0,
            });
        }
        receivers
    }

    /// The root of the tree for one of our own shreds, or `None` if we are alone.
    pub(crate) fn broadcast_peer(&mut self, now: Now, shred: ShredId) -> Option<Receiver> {
        let Tree { nodes, key, .. } = self.tree_of(now, shred, self.me)?;
        let root = match nodes.staked_root(&key.leader, &shred, key.rng) {
            Some(root) => root,
            None => self.trees.with_order(&nodes, &key, |order| nodes.root(order))?,
        };
        Some(self.receiver(&nodes, root, 0))
    }

    /// The leader of the window after a slot's, unless that is us or gossip does not know it.
    pub(crate) fn next_leader(&self, slot: Slot) -> Option<Receiver> {
        let to = self.leader(slot.saturating_add(LEADER_WINDOW_SLOTS))?;
        if to == self.me {
            return None;
        }
        let addresses = self.contacts.get(&to)?.ipv4_only();
        Some(Receiver {
            to,
            addresses,
            layer: 0,
        })
    }

    /// Our distance from the root of a shred's tree, and our children in it.
    pub(crate) fn retransmit_peers(&mut self, now: Now, shred: ShredId) -> Option<(u8, Vec<Receiver>)> {
        let leader = self.leader(shred.slot)?;
        let Tree { nodes, key, fanout } = self.tree_of(now, shred, leader)?;

        // If the root reaches everybody, any other node is a leaf of the first layer, wherever the shuffle puts it.
        let is_single_layer = nodes.nodes().len() <= fanout && leader != self.me && nodes.get(&self.me).is_some();
        if is_single_layer
            && let Some(root) = nodes.staked_root(&leader, &shred, key.rng)
            && root != self.me
        {
            return Some((1, Vec::new()));
        }

        let hop = self
            .trees
            .with_order(&nodes, &key, |order| nodes.retransmit_peers(order, &self.me, fanout))?;

        let layer = hop.depth.saturating_add(1);
        let to_receiver = |child| self.receiver(&nodes, child, layer);
        Some((hop.depth, hop.children.into_iter().map(to_receiver).collect()))
    }

    /// Our parent in a shred's tree, or `None` if we are its root.
    pub(crate) fn retransmit_parent(&mut self, now: Now, shred: ShredId) -> Option<Pubkey> {
        let leader = self.leader(shred.slot)?;
        let Tree { nodes, key, fanout } = self.tree_of(now, shred, leader)?;
        self.trees
            .with_order(&nodes, &key, |order| nodes.parent(order, &self.me, fanout))
    }

    fn tree_of(&mut self, now: Now, shred: ShredId, leader: Pubkey) -> Option<Tree> {
        let gates = self.gates(shred.slot)?;
        let fanout = self.config.fanout.unwrap_or_else(|| fanout(shred.slot, gates));
        let nodes = self.nodes(now, shred.slot)?;
        let key = TreeKey {
            leader,
            shred,
            rng: TreeRng::of(gates),
        };
        Some(Tree { nodes, key, fanout })
    }

    /// Approximate bytes of memory held, without those of a shared cache.
    pub(crate) fn held_bytes(&self) -> usize {
        if Arc::strong_count(&self.trees) == 1 {
            self.trees.held_bytes()
        } else {
            0
        }
    }

    fn receiver(&self, nodes: &ClusterNodes, to: Pubkey, layer: u8) -> Receiver {
        // The list of nodes decides which of several nodes at one IP address keeps it.
        let route = if self.config.one_node_per_address {
            nodes.get(&to).and_then(|node| node.route)
        } else {
            self.contacts.get(&to).copied()
        };
        let addresses = route.and_then(Route::ipv4_only);
        Receiver { to, addresses, layer }
    }

    /// The nodes of a slot's epoch. Rebuilding the list is costly and gossip changes all the time, so it may lag a
    /// little.
    fn nodes(&mut self, now: Now, slot: Slot) -> Option<Arc<ClusterNodes>> {
        let epoch = self.epoch_of(slot)?;
        if let Some(cached) = &epoch.nodes
            && (now.since(cached.built_at) < NODES_TTL || Arc::ptr_eq(&cached.contacts, &self.contacts))
        {
            return Some(Arc::clone(&cached.list));
        }

        let nodes = self.trees.nodes(NodesKey {
            stakes: Arc::clone(&epoch.stakes),
            contacts: Arc::clone(&self.contacts),
            me: self.me,
            one_per_address: self.config.one_node_per_address,
        });

        let first_slot = epoch.info.first_slot;
        self.epochs.get_mut(&first_slot)?.nodes = Some(CachedNodes {
            built_at: now,
            contacts: Arc::clone(&self.contacts),
            list: Arc::clone(&nodes),
        });
        Some(nodes)
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::{FecSet, Shredder, context::Context};
    use std::collections::BTreeMap;
    use sundog_types::{
        Epoch, ShredIndex,
        peer::{Addresses, Version},
        schedule::LeaderSchedule,
        shred::Kind,
        sign::{Identity, Sign},
        stakes::{EpochStakes, VoteStake},
    };

    const CONFIG: TurbineConfig = TurbineConfig {
        fanout: Some(2),
        ..TurbineConfig::new(7)
    };

    pub(crate) fn key(number: u8) -> Pubkey {
        Pubkey::from([number; 32])
    }

    fn at(ms: u64) -> Now {
        Now {
            mono_us: ms * 1_000,
            unix_ms: ms,
        }
    }

    pub(crate) fn epoch(number: u64, stakes: Arc<EpochStakes>) -> EpochInfo {
        let epoch = Epoch::new(number);
        EpochInfo {
            epoch,
            first_slot: Slot::new(number * 32),
            slots: 32,
            leaders: Arc::new(LeaderSchedule::new(epoch, 32, &stakes)),
            stakes,
            gates: Gates::since_genesis(epoch),
        }
    }

    /// Node 1 is the leader; nodes 2 and 3 also have stake.
    fn stakes() -> Arc<EpochStakes> {
        let vote = |(node, stake)| VoteStake {
            node: key(node),
            authorized_voter: key(node),
            stake,
        };
        let accounts = [(1, 1 << 60), (2, 20), (3, 30)].map(|of| (key(100 + of.0), vote(of)));
        Arc::new(EpochStakes {
            by_vote_account: accounts.into(),
        })
    }

    fn peer(number: u8, tvu: &str) -> Peer {
        Peer {
            identity: key(number),
            addresses: Addresses {
                tvu: Some(tvu.parse().unwrap()),
                ..Addresses::default()
            },
            stake: 0,
            last_seen: at(0),
            shred_version: 7,
            version: Version::default(),
            outset_us: 0,
            lowest_slot: Slot::ZERO,
        }
    }

    pub(crate) fn signer() -> Arc<dyn Sign> {
        Arc::new(Identity::new(solana_keypair::Keypair::new_from_array([1; 32])))
    }

    /// The cluster of [`stakes`] as one of its nodes sees it, and the only FEC set of a small block in slot 33.
    pub(crate) fn cluster(me: u8) -> (Context, ClusterNodesCache, FecSet) {
        let mut nodes = ClusterNodesCache::new(key(me), TurbineConfig::new(7), Arc::default());
        nodes.set_epoch(epoch(1, stakes()));
        let peers = [1, 2, 3].map(|number| peer(number, &format!("192.0.2.{number}:1")));
        nodes.set_peers(&Arc::new(peers.to_vec()));

        let mut shredder = Shredder::new(Slot::new(33), Slot::new(32), 7, Default::default()).unwrap();
        let set = shredder.shred(b"entries", 0, true, &*signer()).unwrap().remove(0);
        let cx = Context {
            tip: Slot::new(32),
            ..Context::default()
        };
        (cx, nodes, set)
    }

    fn shred(index: u32) -> ShredId {
        ShredId {
            slot: Slot::new(33),
            index: ShredIndex::new(index),
            kind: Kind::Data,
        }
    }

    #[test]
    fn oldest_epoch_is_evicted_and_gaps_are_unknown() {
        let mut cache = ClusterNodesCache::new(Pubkey::default(), CONFIG, Arc::default());
        for number in 0..EPOCHS_MAX as u64 {
            cache.set_epoch(epoch(number, Arc::default()));
        }
        assert!(cache.gates(Slot::new(0)).is_some());
        cache.set_epoch(epoch(20, Arc::default()));
        assert_eq!(cache.epochs.len(), EPOCHS_MAX);
        assert!(cache.gates(Slot::new(31)).is_none());
        assert!(cache.gates(Slot::new(32)).is_some());
        assert!(cache.gates(Slot::new(15 * 32)).is_none(), "between known epochs");
        assert!(cache.leader(Slot::new(32)).is_none(), "nobody has stake");
    }

    #[test]
    fn node_list_expires_after_its_ttl_but_addresses_update_at_once() {
        let mut cache = ClusterNodesCache::new(key(2), CONFIG, Arc::default());
        cache.set_epoch(epoch(1, stakes()));
        cache.set_peers(&Arc::new(vec![peer(2, "1.0.0.2:1"), peer(3, "1.0.0.3:1")]));
        let nodes = cache.nodes(at(0), Slot::new(33)).unwrap();
        assert_eq!(nodes.nodes().len(), 3);
        cache.set_peers(&Arc::new(vec![
            peer(2, "1.0.0.2:1"),
            peer(3, "1.0.0.9:1"),
            peer(4, "1.0.0.4:1"),
        ]));
        let same = cache.nodes(at(999), Slot::new(33)).unwrap();
        assert!(Arc::ptr_eq(&nodes, &same));
        let moved = cache.receiver(&same, key(3), 1).addresses.and_then(|route| route.tvu);
        assert_eq!(moved, Some("1.0.0.9:1".parse().unwrap()));
        assert_eq!(cache.nodes(at(1_000), Slot::new(33)).unwrap().nodes().len(), 4);
    }

    #[test]
    fn all_nodes_agree_on_the_tree_and_an_unlisted_node_adds_itself() {
        let trees = Arc::new(TreeCache::default());
        let peers = Arc::new((1..=9).map(|n| peer(n, &format!("1.0.0.{n}:1"))).collect::<Vec<_>>());
        let mut hops = BTreeMap::new();
        let mut parents = BTreeMap::new();
        for number in 2..=9 {
            let mut cache = ClusterNodesCache::new(key(number), CONFIG, Arc::clone(&trees));
            cache.set_epoch(epoch(1, stakes()));
            cache.set_peers(&peers);
            hops.insert(key(number), cache.retransmit_peers(at(0), shred(3)).unwrap());
            parents.insert(key(number), cache.retransmit_parent(at(0), shred(3)));
        }

        assert_eq!(
            parents.values().filter(|parent| parent.is_none()).count(),
            1,
            "one root"
        );
        for (key, (depth, children)) in &hops {
            for child in children {
                assert_eq!(parents[&child.to], Some(*key));
                assert_eq!(hops[&child.to].0, child.layer);
                assert_eq!(depth + 1, child.layer);
            }
        }

        let mut unlisted = ClusterNodesCache::new(key(77), CONFIG, trees);
        assert!(unlisted.retransmit_peers(at(0), shred(3)).is_none(), "no epoch");
        unlisted.set_epoch(epoch(1, stakes()));
        assert!(
            unlisted.retransmit_peers(at(0), shred(3)).is_some(),
            "it counts itself in"
        );
        assert!(!unlisted.is_staked(Slot::new(33), &key(77)) && unlisted.is_staked(Slot::new(33), &key(2)));
    }

    #[test]
    fn nothing_is_sent_to_ipv6() {
        let mut cache = ClusterNodesCache::new(
            key(2),
            TurbineConfig {
                fanout: Some(9),
                ..CONFIG
            },
            Arc::default(),
        );
        cache.set_epoch(epoch(1, stakes()));
        let peers = [peer(2, "1.0.0.2:1"), peer(3, "[::1]:1"), peer(4, "1.0.0.4:1")];
        cache.set_peers(&Arc::new(peers.to_vec()));
        let sent = (0..40)
            .filter_map(|index| cache.retransmit_peers(at(0), shred(index)))
            .flat_map(|(_, children)| children);
        let routes = sent
            .map(|child| (child.to, child.addresses.is_some()))
            .collect::<BTreeMap<_, _>>();
        assert_eq!(
            routes,
            BTreeMap::from([(key(3), false), (key(4), true)]),
            "it keeps its place in the tree"
        );
    }

    #[test]
    fn public_cluster_sends_to_one_node_per_address() {
        let mut cache = ClusterNodesCache::new(
            key(2),
            TurbineConfig {
                one_node_per_address: true,
                ..CONFIG
            },
            Arc::default(),
        );
        cache.set_epoch(epoch(1, stakes()));
        cache.set_peers(&Arc::new([1, 3, 4].map(|number| peer(number, "1.0.0.1:1")).to_vec()));
        let nodes = cache.nodes(at(0), Slot::new(33)).unwrap();
        assert_eq!(nodes.nodes().len(), 3, "4 left, it has no stake");
        let sent_to = [1, 3, 4].map(|number| cache.receiver(&nodes, key(number), 0).addresses.is_some());
        assert_eq!(sent_to, [true, false, false]);
    }
}
