//! Transactions that wait for our blocks, highest priority first: Agave's `TransactionStateContainer`.
//!
//! A leader that runs out of time never gets to the cheapest transactions, however long they wait. A transaction that a
//! whole block has passed over is therefore *overdue*, and the next block alternates between overdue transactions and the
//! best paying ones. After a block that ran out of compute units, the price alone decides, as in any fee market.

use crate::{DropReason, VerifiedTransaction, signature_of};
use bytes::Bytes;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use sundog_types::{
    Now, Signature,
    bounded::{BoundedMap, Evict},
};

/// Transactions held: several full blocks, about 50 MB at some 3 kB each. When full, the cheapest is evicted.
pub const BUFFER_MAX: usize = 16_384;

/// For how many slots a transaction is held: its blockhash lives for 150 blocks, and as many slots may have no block.
pub(crate) const HELD_SLOTS: u32 = 300;
/// The most that a slow chain adds to that time.
const DELAY_MAX: Duration = Duration::from_secs(600);

/// A transaction's position in the queue. The greatest goes first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    priority: u64,
    /// Its number in the order of arrival, reversed so that the earlier transaction wins a tie.
    arrival: Reverse<u64>,
}

/// A priority queue with a bounded size.
pub(crate) struct TransactionContainer {
    held_for: Duration,
    /// How long the chain has stood still since the buffer was last empty. Blockhashes do not age meanwhile.
    delay: Duration,
    ranked: BoundedMap<Rank, VerifiedTransaction>,
    by_signature: BTreeMap<Signature, Rank>,
    by_age: BTreeSet<(Now, Rank)>,
    /// How many transactions have arrived so far.
    arrivals: u64,
    /// How many had arrived when our latest block began.
    arrivals_before_block: u64,
    /// The transactions that our last block passed over, oldest last. Some may have left the buffer since.
    overdue: Vec<Rank>,
    /// Whether the next transaction comes from `overdue`, if that has any.
    is_overdue_next: bool,
    /// Whether our latest block took any transaction. An empty block makes nothing overdue.
    has_taken: bool,
    /// How many transactions were taken since a block last ended.
    taken: u64,
    /// Whether our latest block ran out of compute units.
    pub(crate) is_block_full: bool,
}

impl TransactionContainer {
    /// An empty buffer, for slots of this duration.
    pub(crate) fn new(slot: Duration) -> Self {
        Self {
            held_for: slot * HELD_SLOTS,
            delay: Duration::ZERO,
            ranked: BoundedMap::new(BUFFER_MAX, Evict::Lowest),
            by_signature: BTreeMap::new(),
            by_age: BTreeSet::new(),
            arrivals: 0,
            arrivals_before_block: 0,
            overdue: Vec::new(),
            is_overdue_next: false,
            has_taken: false,
            taken: 0,
            is_block_full: false,
        }
    }

    pub(crate) fn set_slot_time(&mut self, slot: Duration) {
        self.held_for = slot * HELD_SLOTS;
    }

    /// Whether it holds exactly these bytes.
    pub(crate) fn contains(&self, packet: &[u8]) -> bool {
        let Some(signature) = signature_of(packet) else {
            return false;
        };
        let Some(rank) = self.by_signature.get(&signature) else {
            return false;
        };
        self.ranked.get(rank).is_some_and(|held| held.packet() == packet)
    }

    /// Stores a transaction that arrived at `since`. If the buffer is full, returns the cheapest transaction, which may
    /// be this one.
    ///
    /// # Errors
    /// If it is already held.
    pub(crate) fn insert(
        &mut self,
        since: Now,
        mut transaction: VerifiedTransaction,
    ) -> Result<Option<VerifiedTransaction>, DropReason> {
        let signature = transaction.signature();
        if self.by_signature.contains_key(&signature) {
            return Err(DropReason::Duplicate);
        }

        if self.by_signature.is_empty() {
            self.delay = Duration::ZERO;
        }
        self.arrivals += 1;
        let rank = Rank {
            priority: transaction.price().priority(),
            arrival: Reverse(self.arrivals),
        };
        transaction.held_since = Some(since);
        self.by_signature.insert(signature, rank);
        self.by_age.insert((since, rank));

        let Some((cheapest, evicted)) = self.ranked.insert(rank, transaction) else {
            return Ok(None);
        };
        self.unindex(cheapest, &evicted);
        Ok(Some(evicted))
    }

    /// The priority of the cheapest transaction.
    pub(crate) fn lowest_priority(&self) -> Option<u64> {
        self.ranked.keys().next().map(|rank| rank.priority)
    }

    /// Takes the next transaction if it fits in `bytes_max`, alternating between the best and the oldest overdue.
    pub(crate) fn pop(&mut self, bytes_max: usize) -> Option<VerifiedTransaction> {
        self.pop_if(&mut |next| next.packet().len() <= bytes_max)
    }

    /// Like [`Self::pop`], but the caller decides whether the next transaction fits.
    pub(crate) fn pop_if(&mut self, fits: &mut dyn FnMut(&VerifiedTransaction) -> bool) -> Option<VerifiedTransaction> {
        // Skip overdue transactions that have left the buffer.
        while let Some(rank) = self.overdue.last()
            && !self.ranked.contains_key(rank)
        {
            self.overdue.pop();
        }

        let (rank, transaction) = match self.overdue.last() {
            Some(rank) if self.is_overdue_next => self.ranked.get_key_value(rank)?,
            _ => self.ranked.last_key_value()?,
        };
        if !fits(transaction) {
            return None;
        }

        self.is_overdue_next = !self.is_overdue_next;
        self.has_taken = true;
        self.taken += 1;
        self.remove_rank(*rank)
    }

    pub(crate) fn begin_block(&mut self) {
        self.arrivals_before_block = self.arrivals;
        self.is_block_full = false;
        self.is_overdue_next = false;
        self.has_taken = false;
    }

    /// Marks the transactions that waited through the whole block as overdue. Returns how many the block took.
    pub(crate) fn end_block(&mut self) -> u64 {
        if self.is_block_full {
            self.overdue.clear();
        } else if self.has_taken {
            self.overdue = self
                .ranked
                .keys()
                .filter(|rank| rank.arrival.0 <= self.arrivals_before_block)
                .copied()
                .collect();
            self.overdue.sort_unstable_by_key(|rank| rank.arrival);
        }
        std::mem::take(&mut self.taken)
    }

    /// Removes a transaction that has landed.
    pub(crate) fn remove(&mut self, signature: &Signature) {
        if let Some(rank) = self.by_signature.get(signature) {
            self.remove_rank(*rank);
        }
    }

    /// Removes the transactions that were held for too long, and returns them.
    pub(crate) fn expire(&mut self, now: Now) -> Vec<VerifiedTransaction> {
        let mut expired = Vec::new();
        while self.next_expiry().is_some_and(|expiry| now.reached(expiry)) {
            let (_, rank) = *self.by_age.first().expect("one expires");
            expired.extend(self.remove_rank(rank));
        }
        expired
    }

    /// Removes all transactions, and returns them.
    pub(crate) fn clear(&mut self) -> Vec<VerifiedTransaction> {
        let ranks: Vec<Rank> = self.ranked.keys().copied().collect();
        ranks.into_iter().filter_map(|rank| self.remove_rank(rank)).collect()
    }

    /// When the oldest transaction arrived.
    pub(crate) fn oldest(&self) -> Option<Now> {
        self.by_age.first().map(|(since, _)| *since)
    }

    /// When the oldest transaction expires.
    pub(crate) fn next_expiry(&self) -> Option<Now> {
        self.oldest().map(|since| since.after(self.held_for + self.delay))
    }

    pub(crate) fn postpone_expiry(&mut self, delay: Duration) {
        self.delay = DELAY_MAX.min(self.delay + delay);
    }

    /// Calls `forward` with the best `count` transactions that have not been forwarded yet. `forward` returns whether it
    /// sent the packet.
    pub(crate) fn forward_best(&mut self, count: usize, mut forward: impl FnMut(&Bytes) -> bool) {
        let unforwarded = self
            .ranked
            .iter()
            .rev()
            .filter(|(_, transaction)| !transaction.forwarded);
        let ranks: Vec<Rank> = unforwarded.take(count).map(|(rank, _)| *rank).collect();

        for rank in ranks {
            let transaction = self.ranked.get_mut(&rank).expect("the rank was just listed");
            transaction.forwarded = forward(transaction.packet());
        }
    }

    fn remove_rank(&mut self, rank: Rank) -> Option<VerifiedTransaction> {
        let transaction = self.ranked.remove(&rank)?;
        self.unindex(rank, &transaction);
        Some(transaction)
    }

    /// Removes the index entries of a transaction that is no longer held.
    fn unindex(&mut self, rank: Rank, transaction: &VerifiedTransaction) {
        self.by_signature.remove(&transaction.signature());
        if let Some(since) = transaction.held_since {
            self.by_age.remove(&(since, rank));
        }
    }

    pub(crate) fn check_invariants(&self) {
        let indexes = [self.by_signature.len(), self.by_age.len()];
        assert_eq!(
            indexes,
            [self.len(); 2],
            "each buffered transaction is indexed by signature and by age"
        );
    }

    /// How many are held.
    pub(crate) fn len(&self) -> usize {
        self.ranked.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples;

    const T0: Now = Now { mono_us: 0, unix_ms: 0 };
    const SLOT: Duration = Duration::from_millis(400);

    #[test]
    fn a_full_buffer_evicts_the_cheapest_transaction() {
        let mut buffer = TransactionContainer::new(SLOT);
        for number in 0..BUFFER_MAX as u64 {
            assert_eq!(buffer.insert(T0, samples::unsigned(number, 1_000)), Ok(None));
        }
        let newcomer = |price| samples::unsigned(u64::MAX - price, price);
        assert_eq!(
            buffer.insert(T0, newcomer(1_000)),
            Ok(Some(held(newcomer(1_000)))),
            "as cheap, but later"
        );
        assert_eq!(buffer.insert(T0, newcomer(0)), Ok(Some(held(newcomer(0)))));
        let newest_of_the_cheapest = samples::unsigned(BUFFER_MAX as u64 - 1, 1_000);
        assert_eq!(
            buffer.insert(T0, newcomer(2_000)),
            Ok(Some(held(newest_of_the_cheapest)))
        );
        assert_eq!(buffer.insert(T0, newcomer(2_000)), Err(DropReason::Duplicate));
        assert_eq!(buffer.len(), BUFFER_MAX);
        assert!(buffer.contains(newcomer(2_000).packet()));
        assert!(!buffer.contains(newcomer(0).packet()));
        assert!(!buffer.contains(&[1]));

        assert_eq!(buffer.pop(9_999), Some(held(newcomer(2_000))));
        assert_eq!(
            (buffer.by_signature.len(), buffer.by_age.len()),
            (buffer.len(), buffer.len())
        );
        assert_eq!(buffer.expire(T0.after(SLOT * HELD_SLOTS)).len(), BUFFER_MAX - 1);
    }

    #[test]
    fn postponed_expiry_is_capped_and_resets_when_the_buffer_empties() {
        let mut buffer = TransactionContainer::new(SLOT);
        let expiry = T0.after(SLOT * HELD_SLOTS);
        assert_eq!(buffer.insert(T0, samples::unsigned(1, 5)), Ok(None));
        buffer.postpone_expiry(SLOT);
        assert!(buffer.expire(expiry).is_empty());

        buffer.postpone_expiry(DELAY_MAX);
        assert_eq!(buffer.expire(expiry.after(DELAY_MAX)).len(), 1);
        assert_eq!(buffer.insert(T0, samples::unsigned(2, 5)), Ok(None));
        assert_eq!(buffer.next_expiry(), Some(expiry));
    }

    fn held(mut transaction: VerifiedTransaction) -> VerifiedTransaction {
        transaction.held_since = Some(T0);
        transaction
    }

    #[test]
    fn equal_priorities_are_taken_in_order_of_arrival() {
        let mut buffer = TransactionContainer::new(SLOT);
        for number in 1..4 {
            assert_eq!(buffer.insert(T0, samples::unsigned(number, 5)), Ok(None));
        }
        buffer.remove(&samples::unsigned(2, 5).signature());
        let best = std::iter::from_fn(|| buffer.pop(9_999)).map(|t| t.signature());
        let expected = [1, 3].map(|number| samples::unsigned(number, 5).signature());
        assert_eq!(best.collect::<Vec<_>>(), expected);
        assert_eq!(buffer.next_expiry(), None);
    }
}
