//! Caches lists of nodes and drawn trees, for one machine or for many that see the same cluster.

use crate::{
    ports::Route,
    spread::tree::{ClusterNodes, Order, TreeRng},
};
use std::{
    collections::{BTreeMap, VecDeque},
    fmt,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};
use sundog_types::{Hash, Pubkey, peer::Peer, shred::ShredId, stakes::EpochStakes};

/// Drawn trees in the cache of a single machine. A shred's tree is needed when the shred arrives, and again when its
/// signature was checked, a few dozen shreds later. Each takes at most some 200 kB in a cluster of 5,000. Full: the
/// oldest is dropped, and drawn again if needed.
pub const ORDERS_MAX: usize = 64;
/// Lists of nodes that are kept: enough for the epochs that a machine knows, and some more. Full: the oldest is
/// dropped.
pub const LISTS_MAX: usize = 16;
/// Registries and stakes kept in the form that trees need. Full: the oldest is dropped.
pub const SOURCES_MAX: usize = 8;

/// Drawing the tree of so few nodes costs less than caching it.
const UNCACHED_NODES_MAX: usize = 5;

/// The addresses at which each peer takes shreds.
pub(crate) type Contacts = BTreeMap<Pubkey, Route>;
/// Stakes by node identity, in lamports.
pub(crate) type Stakes = BTreeMap<Pubkey, u64>;

/// Identifies a list of nodes.
#[derive(Clone, Debug)]
pub(crate) struct ListOf {
    pub(crate) stakes: Arc<Stakes>,
    pub(crate) contacts: Arc<Contacts>,
    pub(crate) me: Pubkey,
    pub(crate) one_per_address: bool,
}

/// Identifies a tree.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TreeOf {
    pub(crate) leader: Pubkey,
    pub(crate) shred: ShredId,
    pub(crate) rng: TreeRng,
}

/// Values by what they are made of, the oldest first.
type Cached<K, V> = VecDeque<(K, Arc<V>)>;
type OrderKey = (Hash, ShredId, Pubkey, bool);

/// Keeps what is costly to compute: the list of an epoch's nodes and the order of each shred's tree. A single machine
/// has its own cache. Machines in one process that see the same cluster, as in the simulator, share one: memory and
/// work for the trees are then those of one node, however many machines there are.
///
/// Sharing does not change any result. What is made from an `Arc` is looked up by the `Arc`'s address, and the `Arc` is
/// kept, so the address cannot be reused for other contents. Orders are looked up by the digest of their list.
pub struct TreeCache {
    orders_max: usize,
    registry: Option<Arc<Vec<Peer>>>,
    kept: Mutex<Kept>,
}

#[derive(Default)]
struct Kept {
    stakes: Cached<Arc<EpochStakes>, Stakes>,
    contacts: Cached<(Arc<Vec<Peer>>, u16), Contacts>,
    /// Each with the node that was added to it.
    lists: Cached<(ListOf, Option<Pubkey>), ClusterNodes>,
    orders: BTreeMap<OrderKey, Order>,
    oldest_order: VecDeque<OrderKey>,
}

impl fmt::Debug for TreeCache {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kept = self.kept();
        write!(f, "TreeCache({} lists, {} of {} orders)", kept.lists.len(), kept.orders.len(), self.orders_max)
    }
}

impl Default for TreeCache {
    fn default() -> Self {
        Self::new(ORDERS_MAX)
    }
}

impl TreeCache {
    /// An empty cache that keeps this many drawn trees. A shared one should have room for the shreds that all its
    /// machines have under way.
    #[must_use]
    pub fn new(orders_max: usize) -> Self {
        Self { orders_max: orders_max.max(1), registry: None, kept: Mutex::default() }
    }

    /// Like [`TreeCache::new`], but with one registry for all machines that share the cache. What each is told with
    /// [`Input::Peers`](crate::Input::Peers) is then used only for repair. For simulations of thousands of machines.
    #[must_use]
    pub fn with_registry(orders_max: usize, registry: Arc<Vec<Peer>>) -> Self {
        Self { registry: Some(registry), ..Self::new(orders_max) }
    }

    /// Approximate bytes of memory held.
    #[must_use]
    pub fn held_bytes(&self) -> usize {
        let kept = self.kept();
        let lists = kept.lists.iter().map(|(_, list)| list.held_bytes()).sum::<usize>();
        lists + kept.orders.values().map(Order::held_bytes).sum::<usize>()
    }

    fn kept(&self) -> MutexGuard<'_, Kept> {
        // A panic elsewhere leaves at worst an order that is only partly drawn, as orders may be.
        self.kept.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn stakes(&self, stakes: &Arc<EpochStakes>) -> Arc<Stakes> {
        let same = |of: &Arc<EpochStakes>| Arc::ptr_eq(of, stakes);
        find(&mut self.kept().stakes, SOURCES_MAX, same, || (Arc::clone(stakes), stakes.by_node()))
    }

    pub(crate) fn contacts(&self, peers: &Arc<Vec<Peer>>, shred_version: u16) -> Arc<Contacts> {
        let peers = self.registry.as_ref().unwrap_or(peers);
        let same = |(of, version): &(Arc<Vec<Peer>>, u16)| Arc::ptr_eq(of, peers) && *version == shred_version;
        find(&mut self.kept().contacts, SOURCES_MAX, same, || {
            let ours = peers.iter().filter(|peer| peer.shred_version == shred_version);
            let contacts = ours.filter_map(|peer| Some((peer.identity, Route::of(&peer.addresses)?)));
            ((Arc::clone(peers), shred_version), contacts.collect())
        })
    }

    /// The list from which `of.me` draws trees. It is the same for all nodes that are in the list without being added.
    pub(crate) fn nodes(&self, of: ListOf) -> Arc<ClusterNodes> {
        let listed = of.contacts.contains_key(&of.me) || of.stakes.get(&of.me).is_some_and(|stake| *stake > 0);
        let extra = (!listed).then_some(of.me);
        let same = |(other, other_extra): &(ListOf, Option<Pubkey>)| {
            Arc::ptr_eq(&other.stakes, &of.stakes)
                && Arc::ptr_eq(&other.contacts, &of.contacts)
                && other.one_per_address == of.one_per_address
                && *other_extra == extra
        };
        find(&mut self.kept().lists, LISTS_MAX, same, || {
            let contacts = of.contacts.iter().map(|(key, route)| (*key, Some(*route)));
            let contacts = contacts.chain(extra.map(|me| (me, None)));
            ((of.clone(), extra), ClusterNodes::new(&of.stakes, contacts, of.one_per_address))
        })
    }

    /// Works with the order of a tree, which is drawn only as far as needed.
    pub(crate) fn with_order<T>(&self, nodes: &ClusterNodes, tree: &TreeOf, work: impl FnOnce(&mut Order) -> T) -> T {
        if nodes.nodes().len() <= UNCACHED_NODES_MAX {
            return work(&mut nodes.draw(&tree.leader, &tree.shred, tree.rng));
        }
        let mut kept = self.kept();
        let kept = &mut *kept;
        let key = (nodes.digest(), tree.shred, tree.leader, tree.rng == TreeRng::ChaCha8);
        if !kept.orders.contains_key(&key)
            && let Some(oldest) = keep(&mut kept.oldest_order, key, self.orders_max)
        {
            kept.orders.remove(&oldest);
        }
        work(kept.orders.entry(key).or_insert_with(|| nodes.draw(&tree.leader, &tree.shred, tree.rng)))
    }
}

/// What is kept for the key that passes the test, made if it is missing.
fn find<K, V>(
    kept: &mut Cached<K, V>,
    most: usize,
    same: impl Fn(&K) -> bool,
    make: impl FnOnce() -> (K, V),
) -> Arc<V> {
    if let Some((_, value)) = kept.iter().find(|(key, _)| same(key)) {
        return Arc::clone(value);
    }
    let (key, value) = make();
    let value = Arc::new(value);
    keep(kept, (key, Arc::clone(&value)), most);
    value
}

/// Adds an item. Full: returns the oldest, which is given up.
fn keep<T>(queue: &mut VecDeque<T>, item: T, most: usize) -> Option<T> {
    let oldest = if queue.len() >= most { queue.pop_front() } else { None };
    queue.push_back(item);
    oldest
}

mod compat {
    #[doc(hidden)]
    impl super::TreeCache {
        /// How many shuffled orders are cached.
        pub fn len(&self) -> usize {
            self.kept().orders.len()
        }

        /// Whether no order is cached.
        pub fn is_empty(&self) -> bool {
            self.len() == 0
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::spread::tree::Hop;
    use sundog_types::{ShredIndex, Slot, shred::Kind};

    fn key(number: u8) -> Pubkey {
        Pubkey::from([number; 32])
    }

    fn list(cache: &TreeCache, source: &ListOf, me: u8) -> Arc<ClusterNodes> {
        cache.nodes(ListOf { me: key(me), ..source.clone() })
    }

    fn source() -> ListOf {
        let stakes = Arc::new((0..20).map(|number| (key(number), u64::from(number))).collect());
        let route = Route { tvu: Some(([127, 0, 0, 1], 9).into()), tvu_quic: None };
        let contacts = Arc::new((0..30).map(|number| (key(number), route)).collect());
        ListOf { stakes, contacts, me: key(0), one_per_address: false }
    }

    fn tree(index: u32) -> TreeOf {
        let shred = ShredId { slot: Slot::new(1), index: ShredIndex::new(index), kind: Kind::Data };
        TreeOf { leader: key(19), shred, rng: TreeRng::ChaCha8 }
    }

    fn hop(cache: &TreeCache, nodes: &ClusterNodes, index: u32, node: u8, fanout: usize) -> Option<Hop> {
        cache.with_order(nodes, &tree(index), |order| nodes.retransmit_peers(order, &key(node), fanout))
    }

    #[test]
    fn nodes_of_one_list_share_it_and_a_stranger_has_its_own() {
        let (cache, source) = (TreeCache::default(), source());
        let (one, other, stranger) = (list(&cache, &source, 3), list(&cache, &source, 25), list(&cache, &source, 99));
        assert!(Arc::ptr_eq(&one, &other));
        assert!(!Arc::ptr_eq(&one, &stranger));
        assert_ne!(one.digest(), stranger.digest());
        assert!(hop(&cache, &stranger, 0, 99, 3).is_some(), "it has a place in its own list");
        assert!(hop(&cache, &one, 0, 99, 3).is_none());
    }

    #[test]
    fn a_shared_cache_answers_as_one_of_ones_own() {
        let (shared, source) = (TreeCache::new(4), source());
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
        let (cache, source) = (TreeCache::default(), source());
        for index in 0..3 * ORDERS_MAX as u32 {
            hop(&cache, &list(&cache, &source, 3), index, 3, 2);
        }
        assert_eq!(cache.kept().orders.len(), ORDERS_MAX);
        for stranger in 0..2 * LISTS_MAX as u8 {
            list(&cache, &source, 100 + stranger);
        }
        for _ in 0..2 * SOURCES_MAX {
            cache.stakes(&Arc::default());
            cache.contacts(&Arc::default(), 1);
        }
        let kept = cache.kept();
        assert_eq!((kept.lists.len(), kept.stakes.len(), kept.contacts.len()), (LISTS_MAX, SOURCES_MAX, SOURCES_MAX));
        assert_eq!(kept.oldest_order.len(), kept.orders.len());
    }

    #[test]
    fn a_common_registry_holds_whatever_a_machine_is_told() {
        let cache = TreeCache::with_registry(4, Arc::new(Vec::new()));
        assert!(Arc::ptr_eq(&cache.contacts(&Arc::default(), 1), &cache.contacts(&Arc::default(), 1)));
    }

    #[test]
    fn what_is_made_of_one_registry_is_made_once() {
        let cache = TreeCache::default();
        let (peers, stakes) = (Arc::new(Vec::new()), Arc::new(EpochStakes::default()));
        assert!(Arc::ptr_eq(&cache.contacts(&peers, 1), &cache.contacts(&peers, 1)));
        assert!(!Arc::ptr_eq(&cache.contacts(&peers, 1), &cache.contacts(&peers, 2)));
        assert!(Arc::ptr_eq(&cache.stakes(&stakes), &cache.stakes(&stakes)));
    }
}
