//! The retransmit tree (protocol/turbine.md#the-tree). Agave: `cluster_nodes.rs`.
//!
//! Each shred seeds a stake-weighted shuffle of the cluster, so all nodes derive the same tree without talking to each
//! other. A node has an *index* in the list before the shuffle, and a *position* in the tree after it.
//!
//! ```text
//!            leader
//!              |
//!             root                 position 0
//!        /     |     \
//!       1      2      3            layer 1: the root's children
//!     / | \  / | \  / | \
//!    4  7 10 5 8 11 6 9 12         layer 2 (drawn for a fanout of 3)
//! ```

use crate::{cluster_nodes::shuffle::WeightedShuffle, ports::Route};
use rand_chacha::{ChaCha8Rng, ChaCha20Rng, rand_core::SeedableRng as _};
use sha2::{Digest as _, Sha256};
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    net::IpAddr,
};
use sundog_types::{
    Hash, Pubkey, Slot,
    shred::{Gate, Gates, ShredId},
};

/// Children of a node, outside of fanout experiments.
pub const FANOUT: usize = 200;

/// Slots between two runs of one fanout experiment.
const EXPERIMENT_PERIOD: u64 = 359;
/// The most unstaked nodes in a tree, as a backstop to gossip's own limit. When full, the lowest keys are left out, and
/// rely on repair.
pub const MAX_UNSTAKED_NODES: usize = 65_536;

/// How many children each node has in the trees of a slot (protocol/turbine.md#fanout).
#[must_use]
pub fn fanout(slot: Slot, gates: Gates) -> usize {
    if gates.has(Gate::NoFanoutExperiments) {
        return FANOUT;
    }

    let (original_fanout, extended_fanout) = match slot.get() % EXPERIMENT_PERIOD {
        11 => (64, 1_152),
        61 => (768, 1_280),
        111 => (128, 1_024),
        161 => (640, 1_408),
        211 => (256, 896),
        261 => (512, 1_536),
        311 => (384, 768),
        _ => (FANOUT, FANOUT),
    };
    if gates.has(Gate::ExtendedFanoutExperiments) {
        extended_fanout
    } else {
        original_fanout
    }
}

/// The random number generator that draws the trees of an epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TreeRng {
    /// Used if [`Gate::ChaCha8`] is active.
    ChaCha8,
    /// Used otherwise.
    ChaCha20,
}

impl TreeRng {
    /// The generator for an epoch.
    #[must_use]
    pub const fn of(gates: Gates) -> Self {
        if gates.has(Gate::ChaCha8) {
            Self::ChaCha8
        } else {
            Self::ChaCha20
        }
    }
}

/// The seed of a shred's tree (protocol/turbine.md#shuffle).
#[must_use]
pub fn seed(leader: &Pubkey, shred: &ShredId) -> [u8; 32] {
    let mut hasher = Sha256::new();
    hasher.update(shred.slot.get().to_le_bytes());
    hasher.update([shred.kind.byte()]);
    hasher.update(shred.index.get().to_le_bytes());
    hasher.update(leader.as_ref());
    hasher.finalize().into()
}

/// A node in the list from which trees are drawn.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Node {
    /// Its stake in the epoch, in lamports.
    pub stake: u64,
    /// Its identity.
    pub key: Pubkey,
    /// Its TVU addresses when the list was built, without any that another node at the same IP address has claimed.
    pub route: Option<Route>,
}

/// An epoch's nodes, in the order that the whole cluster agrees on. The list does not depend on who uses it, so
/// simulated validators can share one.
#[derive(Clone)]
pub struct ClusterNodes {
    /// In descending order of stake, then of key.
    nodes: Vec<Node>,
    /// The index of each node in the list.
    indexes: BTreeMap<Pubkey, usize>,
    shuffle: WeightedShuffle,
    digest: Hash,
}

impl fmt::Debug for ClusterNodes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ClusterNodes({} nodes, {})", self.nodes.len(), self.digest)
    }
}

impl ClusterNodes {
    /// Lists every staked node and every one of `contacts`, which are the caller and the gossip peers with its shred
    /// version and a TVU address (protocol/turbine.md#the-tree).
    ///
    /// Public clusters set `one_per_address`, so that only the first node at each IP address is sent shreds.
    #[must_use]
    pub fn new(
        stakes: &BTreeMap<Pubkey, u64>,
        contacts: impl IntoIterator<Item = (Pubkey, Option<Route>)>,
        one_per_address: bool,
    ) -> Self {
        let stake_of = |key: Pubkey| stakes.get(&key).copied().unwrap_or(0);
        let from_gossip = contacts.into_iter().map(|(key, route)| Node {
            stake: stake_of(key),
            key,
            route,
        });
        let staked = stakes.iter().filter(|(_, stake)| **stake > 0);
        let from_stakes = staked.map(|(key, stake)| Node {
            stake: *stake,
            key: *key,
            route: None,
        });
        let mut nodes = from_gossip.chain(from_stakes).collect::<Vec<_>>();

        // A node can be in both lists. The entry with an address sorts first, and so survives.
        nodes.sort_by_key(|node| std::cmp::Reverse((node.stake, node.key, node.route.is_some())));
        nodes.dedup_by_key(|node| node.key);
        if one_per_address {
            keep_one_per_address(&mut nodes);
        }

        let staked = nodes.partition_point(|node| node.stake > 0);
        nodes.truncate(staked + MAX_UNSTAKED_NODES);

        let indexes = nodes
            .iter()
            .enumerate()
            .map(|(index, node)| (node.key, index))
            .collect();
        let shuffle = WeightedShuffle::new(nodes.iter().map(|node| node.stake));
        let digest = digest(&nodes);
        Self {
            nodes,
            indexes,
            shuffle,
            digest,
        }
    }

    /// The nodes in the order before they are shuffled.
    #[must_use]
    pub fn nodes(&self) -> &[Node] {
        &self.nodes
    }

    /// A hash of keys and stakes. Lists with the same digest draw the same trees.
    #[must_use]
    pub fn digest(&self) -> Hash {
        self.digest
    }

    /// Approximate bytes of memory held.
    #[must_use]
    pub fn held_bytes(&self) -> usize {
        self.nodes.len() * (size_of::<Node>() + 100)
    }

    /// Looks up a node by its key.
    #[must_use]
    pub fn get(&self, key: &Pubkey) -> Option<&Node> {
        self.indexes.get(key).map(|index| &self.nodes[*index])
    }

    /// Starts the shuffle for a shred. The leader is not part of its own trees.
    #[must_use]
    pub fn draw(&self, leader: &Pubkey, shred: &ShredId, rng: TreeRng) -> Order {
        let leader_index = self.indexes.get(leader).copied();
        let mut shuffle = self.shuffle.clone();
        if let Some(index) = leader_index {
            shuffle.remove(index);
        }

        let seed = seed(leader, shred);
        let rest: Box<dyn Iterator<Item = usize> + Send> = match rng {
            TreeRng::ChaCha8 => Box::new(shuffle.shuffle(ChaCha8Rng::from_seed(seed))),
            TreeRng::ChaCha20 => Box::new(shuffle.shuffle(ChaCha20Rng::from_seed(seed))),
        };
        Order {
            drawn: Vec::new(),
            positions: vec![UNDRAWN; self.nodes.len()],
            leader: leader_index,
            rest: Some(rest),
        }
    }

    /// The node that the leader sends a shred to, or `None` if the leader is alone.
    #[must_use]
    pub fn root(&self, order: &mut Order) -> Option<Pubkey> {
        order.at(0).map(|index| self.nodes[index].key)
    }

    /// The same root as [`Self::root`], without the cost of an [`Order`]. `None` if only the leader has stake.
    pub(super) fn staked_root(&self, leader: &Pubkey, shred: &ShredId, rng: TreeRng) -> Option<Pubkey> {
        let leader_index = self.indexes.get(leader).copied();
        let seed = seed(leader, shred);
        let index = match rng {
            TreeRng::ChaCha8 => self.shuffle.first(leader_index, ChaCha8Rng::from_seed(seed)),
            TreeRng::ChaCha20 => self.shuffle.first(leader_index, ChaCha20Rng::from_seed(seed)),
        };
        index.map(|index| self.nodes[index].key)
    }

    /// The peers that `node` retransmits a shred to, and its distance from the root. Returns `None` for the shred's
    /// leader and for an unknown node. Agave: `ClusterNodes::get_retransmit_addrs`.
    ///
    /// `order` is the shred's stake-weighted shuffle, from [`Self::draw`]. Position 0 is the root. It sends to the next
    /// `fanout` positions. Every other node sends to one node in each of `fanout` neighborhoods of the next layer:
    ///
    /// ```text
    /// fanout 3:   0 -> 1 2 3      1 -> 4 7 10      2 -> 5 8 11      3 -> 6 9 12
    /// ```
    #[must_use]
    pub fn retransmit_peers(&self, order: &mut Order, node: &Pubkey, fanout: usize) -> Option<Hop> {
        let index = *self.indexes.get(node)?;
        if order.leader == Some(index) {
            return None;
        }

        // The shuffle is drawn lazily, and most nodes are leaves. If two layers hold the whole cluster, a node that is
        // not in the first has no children, so we can stop drawing there.
        let two_layer_capacity = fanout.saturating_mul(fanout).saturating_add(fanout).saturating_add(1);
        let last_position_with_children = if self.nodes.len() <= two_layer_capacity {
            fanout
        } else {
            self.nodes.len()
        };
        let Some(position) = order.position_of(index, last_position_with_children) else {
            return Some(Hop {
                depth: 2,
                children: Vec::new(),
            });
        };

        // Child positions ascend, so the first one past the end of the cluster ends the list.
        let children = child_positions(position, fanout).map_while(|child| order.at(child));
        let children = children.map(|index| self.nodes[index].key).collect();
        Some(Hop {
            depth: depth(position, fanout),
            children,
        })
    }

    /// The node that retransmits a shred to `node`. Returns `None` for the root, the leader and an unknown node.
    #[must_use]
    pub fn parent(&self, order: &mut Order, node: &Pubkey, fanout: usize) -> Option<Pubkey> {
        let position = order.position_of(*self.indexes.get(node)?, usize::MAX)?;
        let parent_index = order.at(parent_position(position, fanout)?)?;
        Some(self.nodes[parent_index].key)
    }
}

/// Of the nodes at one IP address, only the first keeps the address, separately for UDP and QUIC. A node that loses all
/// its addresses is removed if it has no stake. With stake it stays, so that all nodes shuffle the same list.
fn keep_one_per_address(nodes: &mut Vec<Node>) {
    let mut udp = BTreeSet::<IpAddr>::new();
    let mut quic = BTreeSet::new();
    nodes.retain_mut(|node| {
        let Some(route) = node.route else { return true };
        node.route = route.filter(|address| quic.insert(address.ip()), |address| udp.insert(address.ip()));
        node.stake > 0 || node.route.is_some()
    });
}

fn digest(nodes: &[Node]) -> Hash {
    let mut hasher = Sha256::new();
    for node in nodes {
        hasher.update(node.key);
        hasher.update(node.stake.to_le_bytes());
    }
    Hash::new_from_array(hasher.finalize().into())
}

/// Marks a node whose position is not drawn yet.
const UNDRAWN: u32 = u32::MAX;

/// One shred's shuffle of the nodes. It is computed lazily, because most questions need only its start.
pub struct Order {
    /// Indexes into the list, by position.
    drawn: Vec<u32>,
    /// Positions, by index into the list.
    positions: Vec<u32>,
    /// The leader's index, which has no position.
    leader: Option<usize>,
    /// The rest of the shuffle, until it is exhausted.
    rest: Option<Box<dyn Iterator<Item = usize> + Send>>,
}

impl fmt::Debug for Order {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Order({} of {} drawn)", self.drawn.len(), self.positions.len())
    }
}

impl Order {
    /// The index in the list of the node at a position; `None` beyond the end.
    pub fn at(&mut self, position: usize) -> Option<usize> {
        while self.drawn.len() <= position {
            self.draw_next()?;
        }
        Some(self.drawn[position] as usize)
    }

    /// The position of the node with this index. Returns `None` for the leader, and stops looking after position
    /// `last`.
    pub fn position_of(&mut self, index: usize, last: usize) -> Option<usize> {
        while self.positions[index] == UNDRAWN && self.drawn.len() <= last {
            self.draw_next()?;
        }

        let position = self.positions[index] as usize;
        if position > last {
            return None;
        }
        Some(position)
    }

    pub(crate) fn held_bytes(&self) -> usize {
        let drawing = if self.rest.is_some() {
            24 * self.positions.len()
        } else {
            0
        };
        8 * self.positions.len() + drawing
    }

    /// Draws the node for the next position. Returns `None` if the shuffle is exhausted.
    fn draw_next(&mut self) -> Option<()> {
        let Some(index) = self.rest.as_mut()?.next() else {
            self.rest = None;
            return None;
        };
        self.positions[index] = self.drawn.len() as u32;
        self.drawn.push(index as u32);
        Some(())
    }
}

/// A node's role in the tree of one shred.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hop {
    /// Hops from the root, at most 255.
    pub depth: u8,
    /// The nodes to which it sends the shred.
    pub children: Vec<Pubkey>,
}

/// The positions of a node's children in an unbounded tree, in ascending order.
///
/// Below the root, each run of `fanout` positions is a neighborhood, and its first position is the anchor. A node sends
/// to the nodes with its own offset in `fanout` consecutive neighborhoods.
fn child_positions(position: usize, fanout: usize) -> impl Iterator<Item = usize> {
    let offset = position.checked_sub(1).map_or(0, |before| before % fanout);
    let anchor = position - offset;
    let step = if position == 0 { 1 } else { fanout };
    let first = anchor.saturating_mul(fanout).saturating_add(offset + 1);
    (0..fanout).map_while(move |k| first.checked_add(k.checked_mul(step)?))
}

/// The inverse of [`child_positions`]. The root has no parent.
fn parent_position(position: usize, fanout: usize) -> Option<usize> {
    let neighborhood = position.checked_sub(1)? / fanout;
    let offset = (position - 1) % fanout;
    if neighborhood == 0 {
        return Some(0);
    }

    // The nodes of the neighborhood with anchor `a` send to the neighborhoods numbered `a` to `a + fanout - 1`.
    let parent_anchor = neighborhood - (neighborhood - 1) % fanout;
    Some(parent_anchor + offset)
}

/// The number of hops from the root to a position.
fn depth(position: usize, fanout: usize) -> u8 {
    let above = std::iter::successors(parent_position(position, fanout), |at| parent_position(*at, fanout));
    above.take(usize::from(u8::MAX)).count() as u8
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::SocketAddr;
    use sundog_types::{ShredIndex, shred::Kind};

    fn key(i: usize) -> Pubkey {
        let mut bytes = [0; 32];
        bytes[..8].copy_from_slice(&(i as u64).to_be_bytes());
        Pubkey::new_from_array(bytes)
    }

    #[test]
    fn children_and_parents_are_inverse_and_a_child_is_one_hop_deeper() {
        for fanout in [1, 2, 3, 5, 200] {
            let mut seen = vec![None; 2_000];
            for position in 0..seen.len() {
                for child in child_positions(position, fanout).take_while(|child| *child < 2_000) {
                    assert_eq!(seen[child].replace(position), None, "two parents of {child}");
                    assert_eq!(depth(child, fanout), depth(position, fanout).saturating_add(1));
                }
            }
            for (position, parent) in seen.into_iter().enumerate() {
                assert_eq!(parent, parent_position(position, fanout), "{position} of {fanout}");
            }
        }
    }

    #[test]
    fn depth_is_exact_in_every_layer() {
        let deepest = (0..10_000).map(|position| depth(position, 2)).max();
        assert_eq!(deepest, Some(13));
        for position in 0..60_000 {
            let layer = [1, 201, 201 + 200 * 200]
                .iter()
                .filter(|first| position >= **first)
                .count();
            assert_eq!(usize::from(depth(position, 200)), layer, "{position}");
        }
    }

    #[test]
    fn unstaked_nodes_are_capped() {
        let stakes = BTreeMap::from([(key(0), 5)]);
        let contacts = (1..=MAX_UNSTAKED_NODES + 1).map(|i| (key(i), None));
        let nodes = ClusterNodes::new(&stakes, contacts, false);
        assert_eq!(nodes.nodes().len(), 1 + MAX_UNSTAKED_NODES);
        assert_eq!((nodes.nodes()[0].stake, nodes.nodes()[0].key), (5, key(0)));
        assert_eq!(nodes.nodes().last().map(|node| node.key), Some(key(2)));
    }

    #[test]
    fn only_the_first_node_at_an_ip_address_keeps_it() {
        let route = |ip: u8, udp: u16, quic: Option<u16>| {
            let at = |port| SocketAddr::from(([10, 0, 0, ip], port));
            Some(Route {
                tvu: Some(at(udp)),
                tvu_quic: quic.map(at),
            })
        };
        let stakes = BTreeMap::from([(key(9), 50), (key(8), 40), (key(7), 30)]);
        let contacts = [
            (key(9), route(1, 1, None)),
            (key(8), route(1, 2, None)),
            (key(7), route(2, 1, Some(2))),
            (key(6), route(1, 3, None)),
            (key(5), route(1, 4, Some(5))),
            (key(4), None),
        ];
        let all = ClusterNodes::new(&stakes, contacts, false);
        assert_eq!(all.nodes().len(), 6);
        assert!(all.nodes()[..5].iter().all(|node| node.route.is_some()));
        let public = ClusterNodes::new(&stakes, contacts, true);
        let kept = public
            .nodes()
            .iter()
            .map(|node| (node.key, node.route))
            .collect::<Vec<_>>();
        let quic_alone = route(1, 4, Some(5)).map(|route| Route { tvu: None, ..route });
        let expected = [
            (key(9), route(1, 1, None)),
            (key(8), None),
            (key(7), route(2, 1, Some(2))),
            (key(5), quic_alone),
            (key(4), None),
        ];
        assert_eq!(
            kept, expected,
            "staked 8 stays without an address, unstaked 6 leaves, 5 is first at its QUIC address"
        );
    }

    #[test]
    fn lazily_drawn_order_matches_the_full_order() {
        let stakes = (0..50).map(|i| (key(i), (i as u64 % 5) * 10)).collect();
        let nodes = ClusterNodes::new(&stakes, (0..60).map(|i| (key(i), None)), false);
        let id = ShredId {
            slot: Slot::new(3),
            index: ShredIndex::new(9),
            kind: Kind::Data,
        };
        let mut whole = nodes.draw(&key(7), &id, TreeRng::ChaCha8);
        let indexes = (0..).map_while(|position| whole.at(position)).collect::<Vec<_>>();
        assert_eq!(indexes.len(), 59, "all but the leader");
        for (position, index) in indexes.iter().enumerate() {
            let mut order = nodes.draw(&key(7), &id, TreeRng::ChaCha8);
            assert_eq!(order.position_of(*index, usize::MAX), Some(position));
            assert_eq!(order.drawn.len(), position + 1, "no further than needed");
        }
        for (position, index) in indexes.iter().enumerate() {
            let mut order = nodes.draw(&key(7), &id, TreeRng::ChaCha8);
            let node = nodes.nodes()[*index].key;
            let expected = nodes.retransmit_peers(&mut whole, &node, 8);
            assert_eq!(
                nodes.retransmit_peers(&mut order, &node, 8),
                expected,
                "a fresh order and a fully drawn one agree"
            );
            assert_eq!(expected.expect("it is listed").depth, depth(position, 8));
            assert!(
                position <= 8 || order.drawn.len() == 9,
                "drawing stops after the first layer"
            );
            assert_eq!(
                nodes.parent(&mut order, &node, 8),
                parent_position(position, 8).map(|at| nodes.nodes()[indexes[at]].key)
            );
        }
        assert!(nodes.retransmit_peers(&mut whole, &key(7), 3).is_none(), "the leader");
        assert!(
            nodes.retransmit_peers(&mut whole, &key(70), 3).is_none(),
            "an unlisted node"
        );
    }

    #[test]
    fn fanout_experiments_run_in_their_slots_until_switched_off() {
        let off = Gates::NONE.with(Gate::NoFanoutExperiments);
        let extended = Gates::NONE.with(Gate::ExtendedFanoutExperiments);
        assert_eq!(fanout(Slot::new(11), Gates::NONE), 64);
        assert_eq!(fanout(Slot::new(359 + 61), extended), 1_280);
        assert_eq!(fanout(Slot::new(12), extended), 200);
        assert_eq!(fanout(Slot::new(11), off.with(Gate::ExtendedFanoutExperiments)), 200);
    }
}
