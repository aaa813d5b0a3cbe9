//! The table of all published values: the newest one for each label (protocol/gossip.md#table).
//!
//! ```text
//!   origins   node -> last seen, kind and index -> value, when received, number
//!   history   number -> value: what to push next
//!   prefixes  the hash's first eight bytes, number -> value: pull filters and answers
//! ```
//!
//! The three share one copy of each value.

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
pub use outcome::Offered;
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
const PURGED_LASTS: Duration = Duration::from_secs(75);

/// How long hashes of refused values are kept.
const REFUSED_LASTS: Duration = Duration::from_secs(20);

/// How long the values of a silent node without stake are kept, once stakes are known.
pub(crate) const UNSTAKED_LASTS: Duration = Duration::from_secs(15);

/// Stakes by node, in lamports.
pub type Stakes = Arc<BTreeMap<Pubkey, u64>>;

/// A value in the table.
#[derive(Clone, Debug)]
#[doc(alias = "VersionedCrdsValue")]
pub struct Filed {
    pub value: CrdsValue,
    /// When it was taken in.
    pub received: Now,
    order: u64,
    /// What the value holds in memory, which takes a while to add up.
    bytes: usize,
    /// The first four bytes of the relayer that pushed it first, and how many copies were pushed.
    pushed: (u32, u8),
}

/// Where a node's value is: its kind and index.
type Place = (Kind, u16);

/// A node that has values in the table.
#[derive(Clone, Debug)]
struct Origin {
    values: BTreeMap<Place, Filed>,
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
    /// The same nodes, sorted.
    ascending: BTreeSet<Pubkey>,
    /// All nodes but ourselves, in the order of eviction.
    by_stake: BTreeSet<(u64, Pubkey)>,
    history: History,
    prefixes: BTreeMap<(u64, u64), CrdsValue>,
    /// Oldest first.
    purged: VecDeque<(Now, Hash)>,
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

    /// What would happen to a value if it were offered, judged by the present one with its label. Never
    /// [`Offered::Full`].
    #[must_use]
    pub fn compare(&self, now: Now, value: &CrdsValue) -> Offered {
        Offered::compare(now, value, self.get(&value.label()).map(|stored| &stored.value))
    }

    /// Takes a value in if it is newer than the one that is kept. A value of a node with less stake never displaces one
    /// of a node with as much or more.
    pub fn offer(&mut self, now: Now, value: CrdsValue) -> Offered {
        let Label {
            origin: node,
            kind,
            index,
        } = value.label();
        let known = self.origins.get(&node);
        let old = known.and_then(|origin| origin.values.get(&(kind, index)));
        let outcome = Offered::compare(now, &value, old.map(|stored| &stored.value));
        if !outcome.is_taken() {
            return outcome;
        }
        let bytes = value.held_bytes();
        let need = Need {
            origins: usize::from(known.is_none()),
            values: usize::from(old.is_none()),
            bytes: bytes.saturating_sub(old.map_or(0, |stored| stored.bytes)),
        };
        if (old.is_none() && self.has_enough_values(&node)) || !self.make_room(now, &node, need) {
            return Offered::Full;
        }
        let order = self.history.push(value.clone());
        self.bytes += bytes;
        self.prefixes.insert((hash_prefix(value.hash()), order), value.clone());
        if need.origins > 0 {
            self.ascending.insert(node);
            self.by_stake
                .extend((node != self.me).then_some((self.stake(&node), node)));
        }
        let origin = self.origins.entry(node).or_insert_with(|| Origin {
            values: BTreeMap::new(),
            seen: now,
        });
        if kind == Kind::ContactInfo {
            origin.seen = now;
        }
        let stored = Filed {
            value,
            received: now,
            order,
            bytes,
            pushed: (0, 0),
        };
        if let Some(old) = origin.values.insert((kind, index), stored) {
            self.forget_value(now, &old);
        }
        outcome
    }

    /// Whether a node without stake has as many values as it may have.
    fn has_enough_values(&self, node: &Pubkey) -> bool {
        let limited = *node != self.me && self.is_unstaked(node);
        limited
            && self
                .origins
                .get(node)
                .is_some_and(|origin| origin.values.len() >= UNSTAKED_VALUES_MAX)
    }

    /// Forgets a value that its node does not have any more, except for its hash.
    fn forget_value(&mut self, now: Now, stored: &Filed) {
        let hash = stored.value.hash();
        self.history.remove(stored.order);
        self.prefixes.remove(&(hash_prefix(hash), stored.order));
        self.bytes -= stored.bytes;
        if self.purged.len() == PURGED_MAX {
            self.purged.pop_front();
        }
        self.purged.push_back((now, *hash));
    }

    fn remove(&mut self, now: Now, node: &Pubkey, place: &Place) {
        let Some(origin) = self.origins.get_mut(node) else {
            return;
        };
        let removed = origin.values.remove(place);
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

    fn evict(&mut self, now: Now, node: &Pubkey) {
        let places: Vec<Place> = self
            .values_of(node)
            .map(|(label, _)| (label.kind, label.index))
            .collect();
        places.iter().for_each(|place| self.remove(now, node, place));
        self.evicted += 1;
    }

    /// The values of one node, by kind and index.
    pub fn values_of(&self, node: &Pubkey) -> impl Iterator<Item = (Label, &Filed)> {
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

    /// How long the values of a silent node are kept: our own for ever. While no stakes are known, those of all nodes
    /// are kept for the long time.
    #[must_use]
    pub fn lasts(&self, node: &Pubkey) -> Duration {
        if *node == self.me {
            Duration::MAX
        } else if self.is_unstaked(node) {
            UNSTAKED_LASTS
        } else {
            self.limits.staked_lasts.max(UNSTAKED_LASTS)
        }
    }

    /// Drops the values of nodes that fell silent, and forgets old hashes. Returns how many values were dropped.
    pub fn expire(&mut self, now: Now) -> usize {
        let mut old = Vec::new();
        for (node, origin) in &self.origins {
            let lasts = self.lasts(node);
            if now.since(origin.seen) >= lasts {
                let silent = origin
                    .values
                    .iter()
                    .filter(|(_, stored)| now.since(stored.received) >= lasts);
                old.extend(silent.map(|(place, _)| (*node, *place)));
            }
        }
        old.iter().for_each(|(node, place)| self.remove(now, node, place));
        while self
            .purged
            .pop_front_if(|(left, _)| !left.reached(before(now, PURGED_LASTS)))
            .is_some()
        {}
        self.refused.forget_before(before(now, REFUSED_LASTS));
        old.len()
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

    /// Whether a node has no stake. While no stakes are known, nobody counts as such.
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
        self.get(&Label {
            origin: *node,
            kind: Kind::ContactInfo,
            index: 0,
        })?
        .value
        .contact()
    }

    /// When the newest contact info of a node arrived.
    #[must_use]
    pub fn contact_received(&self, node: &Pubkey) -> Option<Now> {
        Some(
            self.get(&Label {
                origin: *node,
                kind: Kind::ContactInfo,
                index: 0,
            })?
            .received,
        )
    }

    /// The lowest slot of which a node has shreds, by its own account; 0 if it has published none.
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

    /// Counts a pushed copy of the value with this label. Returns how many came before. A repeated copy from the first
    /// relayer is not counted and gets the largest number, so that nobody gains by sending a value twice.
    pub(crate) fn count_copy(&mut self, label: &Label, relayer: &Pubkey) -> u8 {
        let origin = self.origins.get_mut(&label.origin);
        let Some(stored) = origin.and_then(|origin| origin.values.get_mut(&(label.kind, label.index))) else {
            return u8::MAX;
        };
        let (head, _) = relayer.as_array().split_first_chunk::<4>().expect("a key has 32 bytes");
        let relayer = u32::from_le_bytes(*head);
        let (first, copies) = stored.pushed;
        if copies > 0 && first == relayer {
            return u8::MAX;
        }
        stored.pushed = (if copies == 0 { relayer } else { first }, copies.saturating_add(1));
        copies
    }

    /// When a node last gave a sign of life.
    #[must_use]
    pub fn seen(&self, node: &Pubkey) -> Option<Now> {
        self.origins.get(node).map(|origin| origin.seen)
    }

    /// The value with this label.
    #[must_use]
    pub fn get(&self, label: &Label) -> Option<&Filed> {
        self.origins.get(&label.origin)?.values.get(&(label.kind, label.index))
    }

    /// The nodes that have values in the table, ascending.
    pub fn origins(&self) -> impl Iterator<Item = &Pubkey> {
        self.ascending.iter()
    }

    /// Values taken in since position `order` of the history, oldest first.
    pub fn since(&self, order: u64) -> impl Iterator<Item = (u64, &CrdsValue)> {
        self.history.since(order)
    }

    /// The position in the history that the next value will have.
    #[must_use]
    pub const fn next_order(&self) -> u64 {
        self.history.next()
    }

    /// Values whose hash has a prefix in the range, by prefix.
    pub(crate) fn by_prefix(&self, range: RangeInclusive<u64>) -> impl Iterator<Item = &CrdsValue> {
        let (low, high) = range.into_inner();
        self.prefixes.range((low, 0)..=(high, u64::MAX)).map(|(_, value)| value)
    }

    /// Hashes of all values that are kept, that left recently, or that were refused recently.
    pub fn hashes(&self) -> impl Iterator<Item = &Hash> {
        self.since(0).map(|(_, value)| value.hash()).chain(self.gone())
    }

    /// Hashes of values that left recently or were refused recently.
    pub(crate) fn gone(&self) -> impl Iterator<Item = &Hash> {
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

    /// Checks that the indexes agree and that the limits hold. Each change updates every index, so comparing their sizes
    /// finds a missed update at once.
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
