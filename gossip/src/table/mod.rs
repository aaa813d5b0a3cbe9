//! The CRDS table, which holds the newest value for each label: Agave's `Crds` (protocol/gossip.md#table).
//!
//! A value's *label* is its kind, its index, and its *origin*: the node that signed it.
//!
//! The table has three indexes, which share one copy of each value:
//!
//! | index | key | used for |
//! |---|---|---|
//! | `origins` | origin, then kind and index | lookups and expiry |
//! | `history` | insertion order | finding the values to push |
//! | `prefixes` | the first eight bytes of the hash | building pull filters and responses |

mod history;
mod limits;
mod outcome;
#[cfg(test)]
pub(crate) mod tests;

use crate::wire::{
    contact::ContactInfo,
    hash_prefix,
    value::{CrdsData, CrdsValue, Kind, Label},
};
use history::History;
use indexmap::IndexMap;
pub use limits::{BYTES_MAX, Limits, ORIGINS_MAX, UNSTAKED_VALUES_MAX, VALUES_PER_ORIGIN};
#[cfg(test)]
pub(crate) use limits::{HELD_BYTES_MAX, VALUES_MAX};
pub(crate) use limits::{PURGED_MAX, REFUSED_MAX};
pub use outcome::InsertOutcome;
pub(crate) use outcome::{FRESH_FOR, is_fresh, is_from_the_future};
use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    ops::RangeInclusive,
    sync::Arc,
    time::Duration,
};
use sundog_types::{
    Hash, Now, Pubkey, Slot,
    bounded::{Recent, before},
    compact::CompactCollect,
};

/// How long hashes of values that left the table are kept.
const PURGED_TIMEOUT: Duration = Duration::from_secs(75);

/// How long hashes of refused values are kept.
const REFUSED_TIMEOUT: Duration = Duration::from_secs(20);

/// How long the values of a silent unstaked node are kept, once the stakes are known.
pub(crate) const UNSTAKED_TIMEOUT: Duration = Duration::from_secs(15);

/// Stands in for the number of earlier copies if a pushed copy is stale or repeated, and so earns its relayer nothing.
pub(crate) const UNCOUNTED_COPY: u8 = u8::MAX;

/// Stakes by node, in lamports.
pub type Stakes = Arc<BTreeMap<Pubkey, u64>>;

/// A value in the table.
#[derive(Clone, Debug)]
pub struct VersionedCrdsValue {
    pub value: CrdsValue,
    /// When it was inserted.
    pub received: Now,
    /// Its number in the insertion order.
    order: u64,
    /// The value's [`CrdsValue::held_bytes`], which is slow to compute.
    bytes: usize,
    pushed: PushedCopies,
}

/// The copies of one value that peers have pushed to us.
#[derive(Clone, Copy, Debug, Default)]
struct PushedCopies {
    /// The first four bytes of the first relayer's identity.
    first_relayer: u32,
    count: u8,
}

/// A label without its origin.
type KindAndIndex = (Kind, u16);

/// A node that has values in the table.
#[derive(Clone, Debug)]
struct Origin {
    values: BTreeMap<KindAndIndex, VersionedCrdsValue>,
    /// When we last had evidence that the node is alive.
    seen: Now,
}

/// What a new value needs in addition to what the table already holds.
#[derive(Clone, Copy)]
struct Need {
    origins: usize,
    values: usize,
    bytes: usize,
}

/// The newest value for each label.
#[doc(alias = "Crds")]
pub struct Table {
    me: Pubkey,
    limits: Limits,
    stakes: Stakes,
    origins: IndexMap<Pubkey, Origin>,
    /// The keys of `origins`, sorted.
    ascending: BTreeSet<Pubkey>,
    /// Every origin but us, with its stake, in the order of eviction.
    by_stake: BTreeSet<(u64, Pubkey)>,
    history: History,
    /// Keyed by hash prefix, and by insertion order in case two prefixes collide.
    prefixes: BTreeMap<(u64, u64), CrdsValue>,
    /// The hashes of values that were replaced, evicted or expired, oldest first.
    purged: VecDeque<(Now, Hash)>,
    /// The hashes of pulled values that we did not insert. Agave: `failed_inserts`.
    refused: Recent<Hash, ()>,
    /// Memory of the values themselves.
    bytes: usize,
    /// How many nodes were evicted so far.
    pub evicted: u64,
}

impl Table {
    /// An empty table for the node `me`, whose own values are never evicted.
    #[must_use]
    pub fn new(me: Pubkey, limits: Limits) -> Self {
        Self {
            me,
            limits,
            stakes: Stakes::default(),
            origins: IndexMap::new(),
            ascending: BTreeSet::new(),
            by_stake: BTreeSet::new(),
            history: History::default(),
            prefixes: BTreeMap::new(),
            purged: VecDeque::new(),
            refused: Recent::new(REFUSED_MAX),
            bytes: 0,
            evicted: 0,
        }
    }

    /// Compares a value with the current one under its label, without inserting it. This ignores the limits, so it
    /// never returns [`InsertOutcome::Full`].
    #[must_use]
    pub fn compare(&self, now: Now, value: &CrdsValue) -> InsertOutcome {
        InsertOutcome::compare(now, value, self.get(&value.label()).map(|stored| &stored.value))
    }

    /// Inserts a value if it is newer than the current one under its label. To make room, it evicts only origins with
    /// less stake than the value's.
    pub fn insert(&mut self, now: Now, value: CrdsValue) -> InsertOutcome {
        let Label {
            origin: node,
            kind,
            index,
        } = value.label();
        let known = self.origins.get(&node);
        let old = known.and_then(|origin| origin.values.get(&(kind, index)));
        let outcome = InsertOutcome::compare(now, &value, old.map(|stored| &stored.value));
        if !outcome.is_inserted() {
            return outcome;
        }

        let is_new_origin = known.is_none();
        let is_new_label = old.is_none();
        let bytes = value.held_bytes();
        let need = Need {
            origins: usize::from(is_new_origin),
            values: usize::from(is_new_label),
            bytes: bytes.saturating_sub(old.map_or(0, |stored| stored.bytes)),
        };
        if is_new_label && self.is_at_unstaked_limit(&node) {
            return InsertOutcome::Full;
        }
        if !self.make_room(now, &node, need) {
            return InsertOutcome::Full;
        }

        let order = self.history.push(value.clone());
        self.bytes += bytes;
        self.prefixes.insert((hash_prefix(value.hash()), order), value.clone());
        if is_new_origin {
            self.ascending.insert(node);
            if node != self.me {
                self.by_stake.insert((self.stake(&node), node));
            }
        }

        let origin = self.origins.entry(node).or_insert_with(|| Origin {
            values: BTreeMap::new(),
            seen: now,
        });
        // The contact info is a node's heartbeat, so it keeps the node's other values from expiring.
        if kind == Kind::ContactInfo {
            origin.seen = now;
        }

        let stored = VersionedCrdsValue {
            value,
            received: now,
            order,
            bytes,
            pushed: PushedCopies::default(),
        };
        if let Some(old) = origin.values.insert((kind, index), stored) {
            self.forget_value(now, &old);
        }
        outcome
    }

    /// Whether another node is unstaked, and has as many values as it may have.
    fn is_at_unstaked_limit(&self, node: &Pubkey) -> bool {
        if *node == self.me || !self.is_unstaked(node) {
            return false;
        }
        self.origins
            .get(node)
            .is_some_and(|origin| origin.values.len() >= UNSTAKED_VALUES_MAX)
    }

    /// Removes a value from the other indexes after it has left `origins`, and remembers its hash as purged.
    fn forget_value(&mut self, now: Now, stored: &VersionedCrdsValue) {
        let hash = stored.value.hash();
        self.history.remove(stored.order);
        self.prefixes.remove(&(hash_prefix(hash), stored.order));
        self.bytes -= stored.bytes;
        if self.purged.len() == PURGED_MAX {
            self.purged.pop_front();
        }
        self.purged.push_back((now, *hash));
    }

    /// Removes one value, and its origin too if that has no others.
    fn remove(&mut self, now: Now, node: &Pubkey, key: &KindAndIndex) {
        let Some(origin) = self.origins.get_mut(node) else {
            return;
        };
        let removed = origin.values.remove(key);
        if origin.values.is_empty() {
            self.origins.swap_remove(node);
            self.ascending.remove(node);
            self.by_stake.remove(&(self.stake(node), *node));
        }
        if let Some(stored) = removed {
            self.forget_value(now, &stored);
        }
    }

    /// Whether `need` fits the limits. Our own values may have exceeded a limit; a value that needs no more of it still
    /// fits.
    fn fits(&self, need: Need) -> bool {
        let within = |held: usize, more: usize, limit: usize| more == 0 || held.saturating_add(more) <= limit;
        within(self.origins.len(), need.origins, self.limits.origins)
            && within(self.len(), need.values, self.limits.values)
            && within(self.bytes, need.bytes, self.limits.bytes)
    }

    /// Evicts nodes with less stake than `newcomer`, those with the least first, until what it needs fits. Our own
    /// values always fit, since there are few.
    fn make_room(&mut self, now: Now, newcomer: &Pubkey, need: Need) -> bool {
        while *newcomer != self.me && !self.fits(need) {
            match self.by_stake.first() {
                Some(&(stake, least)) if stake < self.stake(newcomer) => self.evict(now, &least),
                _ => return false,
            }
        }
        true
    }

    /// Removes all values of a node to make room.
    fn evict(&mut self, now: Now, node: &Pubkey) {
        let keys: Vec<KindAndIndex> = self
            .values_of(node)
            .map(|(label, _)| (label.kind, label.index))
            .collect();
        for key in &keys {
            self.remove(now, node, key);
        }
        self.evicted += 1;
    }

    /// The values of one node, by kind and index.
    pub fn values_of(&self, node: &Pubkey) -> impl Iterator<Item = (Label, &VersionedCrdsValue)> {
        let values = self
            .origins
            .get(node)
            .into_iter()
            .flat_map(|origin| origin.values.values());
        values.map(|stored| (stored.value.label(), stored))
    }

    /// Notes that a pulled value was refused: its hash goes into the next filters, so that it is not sent again.
    pub fn refuse(&mut self, now: Now, hash: Hash) {
        self.refused.note(now, hash, ());
    }

    /// Notes that a node is alive, which keeps all its values.
    pub fn touch(&mut self, now: Now, origin: &Pubkey) {
        if let Some(origin) = self.origins.get_mut(origin) {
            origin.seen = now;
        }
    }

    /// How long the values of a silent node are kept. Ours never expire, and until the stakes are known, every node
    /// counts as staked.
    #[must_use]
    pub fn timeout_for(&self, node: &Pubkey) -> Duration {
        if *node == self.me {
            Duration::MAX
        } else if self.is_unstaked(node) {
            UNSTAKED_TIMEOUT
        } else {
            self.limits.staked_lasts.max(UNSTAKED_TIMEOUT)
        }
    }

    /// Removes the values of nodes that have gone silent, and forgets old hashes. Returns how many values it removed.
    pub fn expire(&mut self, now: Now) -> usize {
        let mut expired = Vec::new();
        for (node, origin) in &self.origins {
            let timeout = self.timeout_for(node);
            if now.since(origin.seen) < timeout {
                continue;
            }
            for (key, stored) in &origin.values {
                if now.since(stored.received) >= timeout {
                    expired.push((*node, *key));
                }
            }
        }
        for (node, key) in &expired {
            self.remove(now, node, key);
        }

        let cutoff = before(now, PURGED_TIMEOUT);
        while let Some((purged_at, _)) = self.purged.front()
            && !purged_at.reached(cutoff)
        {
            self.purged.pop_front();
        }
        self.refused.forget_before(before(now, REFUSED_TIMEOUT));
        expired.len()
    }

    /// Sets the stakes of the epoch.
    pub fn set_stakes(&mut self, stakes: Stakes) {
        self.stakes = stakes;
        let others = self.origins.keys().filter(|node| **node != self.me);
        self.by_stake = others.map(|node| (self.stake(node), *node)).collect_set();
    }

    /// Stake of a node, in lamports.
    #[must_use]
    pub fn stake(&self, node: &Pubkey) -> u64 {
        self.stakes.get(node).copied().unwrap_or(0)
    }

    /// Whether a node is known to have no stake. This is `false` for every node until the stakes are known.
    #[must_use]
    pub(crate) fn is_unstaked(&self, node: &Pubkey) -> bool {
        !self.stakes.is_empty() && self.stake(node) == 0
    }

    /// The largest stake of any node, in lamports.
    #[must_use]
    pub(crate) fn largest_stake(&self) -> u64 {
        self.stakes.values().copied().max().unwrap_or(0)
    }

    /// The contact info of a node.
    #[must_use]
    pub fn contact(&self, node: &Pubkey) -> Option<&ContactInfo> {
        self.contact_entry(node)?.value.contact()
    }

    fn contact_entry(&self, node: &Pubkey) -> Option<&VersionedCrdsValue> {
        self.get(&Label {
            origin: *node,
            kind: Kind::ContactInfo,
            index: 0,
        })
    }

    /// The lowest slot that a node claims to have shreds for, or 0 if it has published none.
    #[must_use]
    pub fn lowest_slot(&self, node: &Pubkey) -> Slot {
        let stored = self.get(&Label {
            origin: *node,
            kind: Kind::LowestSlot,
            index: 0,
        });
        match stored.map(|stored| stored.value.data()) {
            Some(CrdsData::LowestSlot(_, value)) => Slot::new(value.lowest),
            _ => Slot::ZERO,
        }
    }

    /// Counts a pushed copy of the value with this label, and returns how many came before it. A repeated copy from the
    /// first relayer is not counted and gets [`UNCOUNTED_COPY`], so that it cannot also score as the second.
    pub(crate) fn count_copy(&mut self, label: &Label, relayer: &Pubkey) -> u8 {
        let origin = self.origins.get_mut(&label.origin);
        let Some(stored) = origin.and_then(|origin| origin.values.get_mut(&(label.kind, label.index))) else {
            return UNCOUNTED_COPY;
        };
        let (head, _) = relayer.as_array().split_first_chunk::<4>().expect("a key has 32 bytes");
        let relayer = u32::from_le_bytes(*head);

        let earlier_copies = stored.pushed.count;
        if earlier_copies == 0 {
            stored.pushed.first_relayer = relayer;
        } else if stored.pushed.first_relayer == relayer {
            return UNCOUNTED_COPY;
        }
        stored.pushed.count = earlier_copies.saturating_add(1);
        earlier_copies
    }

    /// When we last had evidence that a node is alive. Returns `None` if it has no values in the table.
    #[must_use]
    pub fn seen(&self, node: &Pubkey) -> Option<Now> {
        self.origins.get(node).map(|origin| origin.seen)
    }

    /// The value with this label.
    #[must_use]
    pub fn get(&self, label: &Label) -> Option<&VersionedCrdsValue> {
        self.origins.get(&label.origin)?.values.get(&(label.kind, label.index))
    }

    /// The nodes that have values in the table, ascending.
    pub fn origins(&self) -> impl Iterator<Item = &Pubkey> {
        self.ascending.iter()
    }

    /// The values from number `order` on in the insertion order, each with its number.
    pub fn since(&self, order: u64) -> impl Iterator<Item = (u64, &CrdsValue)> {
        self.history.since(order)
    }

    /// The number that the next value will have in the insertion order.
    #[must_use]
    pub const fn next_order(&self) -> u64 {
        self.history.next()
    }

    /// Values whose hash has a prefix in the range, by prefix.
    pub(crate) fn by_prefix(&self, range: RangeInclusive<u64>) -> impl Iterator<Item = &CrdsValue> {
        let (low, high) = range.into_inner();
        self.prefixes.range((low, 0)..=(high, u64::MAX)).map(|(_, value)| value)
    }

    /// The hashes that our pull filters cover: of all values in the table, and of recently purged or refused ones.
    pub fn hashes(&self) -> impl Iterator<Item = &Hash> {
        self.since(0)
            .map(|(_, value)| value.hash())
            .chain(self.purged_and_refused())
    }

    /// The hashes of recently purged or refused values.
    pub(crate) fn purged_and_refused(&self) -> impl Iterator<Item = &Hash> {
        self.purged.iter().map(|(_, hash)| hash).chain(self.refused.keys())
    }

    /// How many hashes [`Self::hashes`] returns.
    #[must_use]
    pub fn hashes_len(&self) -> usize {
        self.len() + self.purged.len() + self.refused.len()
    }

    /// How many values are kept.
    #[must_use]
    pub fn len(&self) -> usize {
        self.history.len()
    }

    /// Whether nothing is kept.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Checks that the indexes agree and that the limits hold. Each change updates every index, so comparing their
    /// sizes finds a missed update at once.
    pub(crate) fn check_invariants(&self) {
        let origins = self.origins.len();
        assert_eq!(
            self.len(),
            self.prefixes.len(),
            "gossip: each CRDS value must be indexed by its hash"
        );
        assert_eq!(
            origins,
            self.ascending.len(),
            "gossip: each origin must be in the sorted index"
        );
        let evictable = self.by_stake.len();
        assert!(
            (evictable..=evictable + 1).contains(&origins),
            "gossip: each origin but us must be evictable"
        );
        assert!(
            origins <= self.len(),
            "gossip: an origin without values must be removed"
        );
        assert_eq!(
            self.is_empty(),
            self.bytes == 0,
            "gossip: the byte count must follow the values"
        );
        // Our own values are exempt from the limits.
        assert!(
            evictable <= self.limits.origins,
            "gossip: the table has too many origins"
        );
        let others_values = self.len().saturating_sub(VALUES_PER_ORIGIN);
        assert!(
            others_values <= self.limits.values,
            "gossip: the table has too many values"
        );
        assert!(
            self.purged.len() <= PURGED_MAX,
            "gossip: the table has too many purged hashes"
        );
    }

    /// Bytes of memory taken by the values and the maps; at most [`Limits::held_bytes_max`]. A value that is also held
    /// elsewhere, say in an outgoing datagram, is counted in full.
    #[must_use]
    pub fn held_bytes(&self) -> usize {
        let maps = limits::maps_bytes(self.origins.len(), self.len());
        self.bytes + maps + self.purged.capacity() * size_of::<(Now, Hash)>() + self.refused.held_bytes()
    }
}
