//! Caches the costly steps from gossip and stakes to a shred's tree.
//!
//! ```text
//! stakes by node + contacts --> list of nodes --> one shuffled order per shred
//! ```
//!
//! An *order* is the stake-weighted shuffle that gives each node its position in one shred's tree.

use super::tree::{ClusterNodes, Order, TreeRng};
use crate::ports::Route;
use std::{
    collections::{BTreeMap, VecDeque},
    fmt,
    sync::{Arc, Mutex, MutexGuard},
};
use sundog_types::{Hash, Pubkey, compact::CompactCollect, lock, peer::Peer, shred::ShredId, stakes::EpochStakes};

/// The most orders that one validator caches. An order is needed when its shred arrives, and again after the signature
/// check, a few dozen shreds later. Each takes up to 200 kB with 5,000 nodes. When full, the oldest is evicted.
pub(crate) const ORDERS_MAX: usize = 64;
/// The most cached lists of nodes: two for each cached epoch. When full, the oldest is evicted.
pub(crate) const LISTS_MAX: usize = 16;
/// The most cached tables of contacts, and of stakes. When full, the oldest is evicted.
pub(crate) const SOURCES_MAX: usize = 8;

/// Drawing the tree of so few nodes costs less than caching it.
const UNCACHED_NODES_MAX: usize = 5;

/// Each peer's TVU addresses.
pub(crate) type Contacts = BTreeMap<Pubkey, Route>;
/// Stakes by node identity, in lamports.
pub(crate) type Stakes = BTreeMap<Pubkey, u64>;

/// The inputs of a list of nodes.
#[derive(Clone, Debug)]
pub(crate) struct NodesKey {
    pub(crate) stakes: Arc<Stakes>,
    pub(crate) contacts: Arc<Contacts>,
    pub(crate) me: Pubkey,
    pub(crate) one_per_address: bool,
}

/// The inputs of a shred's shuffle.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TreeKey {
    pub(crate) leader: Pubkey,
    pub(crate) shred: ShredId,
    pub(crate) rng: TreeRng,
}

/// A small cache, with the oldest entry first.
type Cached<K, V> = VecDeque<(K, Arc<V>)>;
/// The list's digest, the shred, its leader, and whether the shuffle uses ChaCha8.
type OrderKey = (Hash, ShredId, Pubkey, bool);

/// Caches each epoch's list of nodes and each shred's order. A validator has its own, but simulated validators share
/// one, so that a thousand of them compute each tree only once.
///
/// Sharing changes no result. Inputs are compared by the address of their `Arc`, and the cache holds on to that `Arc`,
/// so the address cannot be reused.
pub struct TreeCache {
    orders_max: usize,
    /// A simulation's fixed list of peers, which replaces the ones from gossip.
    registry: Option<Arc<Vec<Peer>>>,
    tables: Mutex<Tables>,
}

#[derive(Default)]
struct Tables {
    stakes: Cached<Arc<EpochStakes>, Stakes>,
    contacts: Cached<(Arc<Vec<Peer>>, u16), Contacts>,
    /// The key includes the node that had to add itself to the list, if any.
    lists: Cached<(NodesKey, Option<Pubkey>), ClusterNodes>,
    orders: BTreeMap<OrderKey, Order>,
    orders_by_age: VecDeque<OrderKey>,
}

impl fmt::Debug for TreeCache {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let tables = self.lock();
        write!(
            f,
            "TreeCache({} lists, {} of {} orders)",
            tables.lists.len(),
            tables.orders.len(),
            self.orders_max
        )
    }
}

impl Default for TreeCache {
    fn default() -> Self {
        Self::new(ORDERS_MAX)
    }
}

impl TreeCache {
    /// An empty cache for `orders_max` orders. A shared one needs room for all the shreds that are in flight.
    #[must_use]
    pub fn new(orders_max: usize) -> Self {
        Self {
            orders_max: orders_max.max(1),
            registry: None,
            tables: Mutex::default(),
        }
    }

    /// Like [`TreeCache::new`], but builds every tree from one list of peers, for simulations of thousands of
    /// validators. [`Input::Peers`](crate::Input::Peers) then no longer affects the trees.
    #[must_use]
    pub fn with_registry(orders_max: usize, registry: Arc<Vec<Peer>>) -> Self {
        Self {
            registry: Some(registry),
            ..Self::new(orders_max)
        }
    }

    /// Approximate bytes of memory held.
    #[must_use]
    pub fn held_bytes(&self) -> usize {
        let tables = self.lock();
        let lists = tables.lists.iter().map(|(_, list)| list.held_bytes()).sum::<usize>();
        lists + tables.orders.values().map(Order::held_bytes).sum::<usize>()
    }

    fn lock(&self) -> MutexGuard<'_, Tables> {
        // A panic elsewhere leaves at worst an order that is only partly computed, which is a valid state.
        lock(&self.tables)
    }

    /// An epoch's stakes by node, instead of by vote account.
    pub(super) fn stakes(&self, stakes: &Arc<EpochStakes>) -> Arc<Stakes> {
        let cached = &mut self.lock().stakes;
        if let Some((_, by_node)) = cached.iter().find(|(key, _)| Arc::ptr_eq(key, stakes)) {
            return Arc::clone(by_node);
        }
        insert(cached, SOURCES_MAX, Arc::clone(stakes), stakes.by_node())
    }

    /// The TVU addresses of the peers with our shred version.
    pub(super) fn contacts(&self, peers: &Arc<Vec<Peer>>, shred_version: u16) -> Arc<Contacts> {
        let peers = self.registry.as_ref().unwrap_or(peers);
        let cached = &mut self.lock().contacts;
        for ((cached_peers, cached_version), contacts) in cached.iter() {
            if Arc::ptr_eq(cached_peers, peers) && *cached_version == shred_version {
                return Arc::clone(contacts);
            }
        }

        let on_our_chain = peers.iter().filter(|peer| peer.shred_version == shred_version);
        let contacts = on_our_chain.filter_map(|peer| Some((peer.identity, Route::of(&peer.addresses)?)));
        insert(
            cached,
            SOURCES_MAX,
            (Arc::clone(peers), shred_version),
            contacts.collect_map(),
        )
    }

    /// The list of nodes as `key.me` sees it.
    pub(super) fn nodes(&self, key: NodesKey) -> Arc<ClusterNodes> {
        // A node always counts itself in. If nobody else does, it needs a list of its own.
        let is_listed = key.contacts.contains_key(&key.me) || key.stakes.get(&key.me).is_some_and(|stake| *stake > 0);
        let unlisted = if is_listed { None } else { Some(key.me) };

        let cached = &mut self.lock().lists;
        for ((other, other_unlisted), nodes) in cached.iter() {
            let same_sources = Arc::ptr_eq(&other.stakes, &key.stakes) && Arc::ptr_eq(&other.contacts, &key.contacts);
            if same_sources && other.one_per_address == key.one_per_address && *other_unlisted == unlisted {
                return Arc::clone(nodes);
            }
        }

        let contacts = key.contacts.iter().map(|(node, route)| (*node, Some(*route)));
        let nodes = ClusterNodes::new(
            &key.stakes,
            contacts.chain(unlisted.map(|me| (me, None))),
            key.one_per_address,
        );
        insert(cached, LISTS_MAX, (key, unlisted), nodes)
    }

    /// Runs `query` on a shred's order. The order is computed lazily, so the query may extend it.
    pub(super) fn with_order<T>(&self, nodes: &ClusterNodes, tree: &TreeKey, query: impl FnOnce(&mut Order) -> T) -> T {
        if nodes.nodes().len() <= UNCACHED_NODES_MAX {
            return query(&mut nodes.draw(&tree.leader, &tree.shred, tree.rng));
        }

        let mut tables = self.lock();
        let key = (nodes.digest(), tree.shred, tree.leader, tree.rng == TreeRng::ChaCha8);
        if !tables.orders.contains_key(&key)
            && let Some(oldest) = push_evicting(&mut tables.orders_by_age, key, self.orders_max)
        {
            tables.orders.remove(&oldest);
        }

        let draw = || nodes.draw(&tree.leader, &tree.shred, tree.rng);
        query(tables.orders.entry(key).or_insert_with(draw))
    }
}

fn insert<K, V>(cached: &mut Cached<K, V>, capacity: usize, key: K, value: V) -> Arc<V> {
    let value = Arc::new(value);
    push_evicting(cached, (key, Arc::clone(&value)), capacity);
    value
}

/// Appends an item. If the queue was full, returns the oldest one, which is evicted.
fn push_evicting<T>(queue: &mut VecDeque<T>, item: T, capacity: usize) -> Option<T> {
    let oldest = if queue.len() >= capacity {
        queue.pop_front()
    } else {
        None
    };
    queue.push_back(item);
    oldest
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster_nodes::tree::Hop;
    use sundog_types::{ShredIndex, Slot, shred::Kind};

    fn key(number: u8) -> Pubkey {
        Pubkey::from([number; 32])
    }

    fn list(cache: &TreeCache, source: &NodesKey, me: u8) -> Arc<ClusterNodes> {
        cache.nodes(NodesKey {
            me: key(me),
            ..source.clone()
        })
    }

    fn source() -> NodesKey {
        let stakes = Arc::new((0..20).map(|number| (key(number), u64::from(number))).collect());
        let route = Route {
            tvu: Some(([127, 0, 0, 1], 9).into()),
            tvu_quic: None,
        };
        let contacts = Arc::new((0..30).map(|number| (key(number), route)).collect());
        NodesKey {
            stakes,
            contacts,
            me: key(0),
            one_per_address: false,
        }
    }

    fn tree(index: u32) -> TreeKey {
        let shred = ShredId {
            slot: Slot::new(1),
            index: ShredIndex::new(index),
            kind: Kind::Data,
        };
        TreeKey {
            leader: key(19),
            shred,
            rng: TreeRng::ChaCha8,
        }
    }

    fn hop(cache: &TreeCache, nodes: &ClusterNodes, index: u32, node: u8, fanout: usize) -> Option<Hop> {
        cache.with_order(nodes, &tree(index), |order| {
            nodes.retransmit_peers(order, &key(node), fanout)
        })
    }

    #[test]
    fn listed_nodes_share_a_list_and_an_unlisted_node_has_its_own() {
        let cache = TreeCache::default();
        let source = source();
        let one = list(&cache, &source, 3);
        let other = list(&cache, &source, 25);
        let unlisted = list(&cache, &source, 99);

        assert!(Arc::ptr_eq(&one, &other));
        assert!(!Arc::ptr_eq(&one, &unlisted));
        assert_ne!(one.digest(), unlisted.digest());
        assert!(
            hop(&cache, &unlisted, 0, 99, 3).is_some(),
            "it has a place in its own list"
        );
        assert!(hop(&cache, &one, 0, 99, 3).is_none());
    }

    #[test]
    fn shared_cache_gives_the_same_trees_as_a_private_one() {
        let shared = TreeCache::new(4);
        let source = source();
        for index in 0..8 {
            for me in 0..30 {
                let alone = TreeCache::default();
                let mine = hop(&alone, &list(&alone, &source, me), index, me, 2);
                assert_eq!(hop(&shared, &list(&shared, &source, me), index, me, 2), mine);
            }
        }
    }

    #[test]
    fn a_full_cache_forgets_the_oldest() {
        let cache = TreeCache::default();
        let source = source();
        for index in 0..3 * ORDERS_MAX as u32 {
            hop(&cache, &list(&cache, &source, 3), index, 3, 2);
        }
        assert_eq!(cache.lock().orders.len(), ORDERS_MAX);
        for unlisted in 0..2 * LISTS_MAX as u8 {
            list(&cache, &source, 100 + unlisted);
        }
        for _ in 0..2 * SOURCES_MAX {
            cache.stakes(&Arc::default());
            cache.contacts(&Arc::default(), 1);
        }
        let tables = cache.lock();
        assert_eq!(
            (tables.lists.len(), tables.stakes.len(), tables.contacts.len()),
            (LISTS_MAX, SOURCES_MAX, SOURCES_MAX)
        );
        assert_eq!(tables.orders_by_age.len(), tables.orders.len());
    }

    #[test]
    fn fixed_registry_overrides_the_peers_that_are_passed_in() {
        let cache = TreeCache::with_registry(4, Arc::new(Vec::new()));
        assert!(Arc::ptr_eq(
            &cache.contacts(&Arc::default(), 1),
            &cache.contacts(&Arc::default(), 1)
        ));
    }

    #[test]
    fn contacts_and_stakes_are_cached_by_their_source() {
        let cache = TreeCache::default();
        let peers = Arc::new(Vec::new());
        let stakes = Arc::new(EpochStakes::default());
        assert!(Arc::ptr_eq(&cache.contacts(&peers, 1), &cache.contacts(&peers, 1)));
        assert!(!Arc::ptr_eq(&cache.contacts(&peers, 1), &cache.contacts(&peers, 2)));
        assert!(Arc::ptr_eq(&cache.stakes(&stakes), &cache.stakes(&stakes)));
    }
}
