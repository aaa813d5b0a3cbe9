//! Transactions that our RPC accepted: the retry pool of Agave's `SendTransactionService`.
//!
//! A leader may drop a transaction, or put it on a fork that loses, and no mempool would keep a copy. We therefore resend
//! each one until it is confirmed or its blockhash expires.

use crate::backlog::{Backlog, LATE_PERCENT, Landings, SUBMISSIONS_MAX, VALID_BLOCKS};
use crate::{DropReason, Metrics, VerifiedTransaction};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use sundog_types::{Now, Signature};

/// Slots between two sends of a transaction: 2 s at 400 ms.
pub(crate) const RETRY_SLOTS: u32 = 5;

/// Transactions retried in one call; the rest are sent by the next call, which follows at once.
pub(crate) const RETRIES_PER_CALL_MAX: usize = 256;

/// Minimum number of transactions that may be retried in a slot. The limit is twice the number that land in a block
/// if that is more: repeating faster would keep the leaders busy with what they already hold.
const RETRIES_PER_SLOT_MIN: u64 = 256;
/// With fewer pending transactions than this, RPC refuses only those that are about to expire.
const CROWD: usize = 1_024;
/// The transactions that a leader takes next: one batch.
const FRONT: usize = 64;

struct Waiting {
    /// `None` until its signatures are checked.
    transaction: Option<VerifiedTransaction>,
    last_valid_block_height: u64,
    retries_left: Option<u64>,
    /// When it is retried.
    due: Option<Now>,
}

/// Pending transactions and their retry timers.
#[derive(Default)]
pub(crate) struct RetryPool {
    slot: Duration,
    waiting: BTreeMap<Signature, Waiting>,
    due: BTreeSet<(Now, Signature)>,
    landings: Landings,
    /// See [`Backlog::delay_percent`].
    delay_percent: u64,
    /// How many may still be retried in the current slot.
    budget: u64,
    budget_refilled_at: Now,
    root_block_height: u64,
    /// Transactions that fault injection keeps out of our own blocks.
    forward_only: BTreeSet<Signature>,
}

impl RetryPool {
    /// An empty table, for slots of this duration.
    pub(crate) fn new(slot: Duration) -> Self {
        Self {
            slot,
            budget: RETRIES_PER_SLOT_MIN,
            ..Self::default()
        }
    }

    pub(crate) const fn set_slot_time(&mut self, slot: Duration) {
        self.slot = slot;
    }

    /// Keeps a transaction that has yet to be checked.
    ///
    /// # Errors
    /// Why it is not kept.
    pub(crate) fn insert(
        &mut self,
        signature: Signature,
        last_valid: Option<u64>,
        retries_left: Option<u64>,
    ) -> Result<(), DropReason> {
        if self.waiting.contains_key(&signature) {
            return Err(DropReason::Duplicate);
        }
        if self.waiting.len() >= SUBMISSIONS_MAX {
            return Err(DropReason::RetriesFull);
        }

        // If RPC does not know when the transaction expires, allow it the lifetime of a blockhash.
        let last_valid_block_height = last_valid.unwrap_or(self.root_block_height.saturating_add(VALID_BLOCKS));
        let waiting = Waiting {
            transaction: None,
            last_valid_block_height,
            retries_left,
            due: None,
        };
        self.waiting.insert(signature, waiting);
        Ok(())
    }

    /// Schedules the first retry. Returns `false` if the transaction landed or expired while it was being verified.
    pub(crate) fn on_verified(&mut self, now: Now, transaction: &VerifiedTransaction) -> bool {
        let signature = transaction.signature();
        let Some(waiting) = self.waiting.get_mut(&signature) else {
            return false;
        };
        waiting.transaction = Some(transaction.clone());
        let has_retries = waiting.retries_left != Some(0);
        self.schedule(&signature, has_retries.then(|| now.after(self.slot * RETRY_SLOTS)));
        true
    }

    /// No leader could be reached: this does not count as a send, and the next try is one slot later.
    pub(crate) fn on_send_failed(&mut self, now: Now, signature: &Signature) {
        if let Some(waiting) = self.waiting.get_mut(signature) {
            waiting.retries_left = waiting.retries_left.map(|left| left.saturating_add(1));
            self.schedule(signature, Some(now.after(self.slot)));
        }
    }

    fn schedule(&mut self, signature: &Signature, due: Option<Now>) {
        let Some(waiting) = self.waiting.get_mut(signature) else {
            return;
        };
        if let Some(before) = std::mem::replace(&mut waiting.due, due) {
            self.due.remove(&(before, *signature));
        }
        self.due.extend(due.map(|due| (due, *signature)));
    }

    /// The next transaction that is due to be retried.
    pub(crate) fn next_retry(&mut self, now: Now) -> Option<VerifiedTransaction> {
        let (_, signature) = *self.due.first().filter(|(due, _)| now.reached(*due))?;
        if now.since(self.budget_refilled_at) >= self.slot {
            self.budget = RETRIES_PER_SLOT_MIN.max(2 * self.landings.per_block());
            self.budget_refilled_at = now;
        }
        self.budget = self.budget.checked_sub(1)?;

        let waiting = self.waiting.get_mut(&signature)?;
        waiting.retries_left = waiting.retries_left.map(|left| left.saturating_sub(1));
        let has_retries = waiting.retries_left != Some(0);
        let transaction = waiting.transaction.clone();
        self.schedule(&signature, has_retries.then(|| now.after(self.slot * RETRY_SLOTS)));
        transaction
    }

    /// Whether a transaction was sent and has no retries left, so that a client's resend replaces it.
    pub(crate) fn accepts_resend(&self, signature: &Signature) -> bool {
        let is_spent = |waiting: &Waiting| waiting.transaction.is_some() && waiting.due.is_none();
        self.waiting.get(signature).is_some_and(is_spent)
    }

    pub(crate) fn set_forward_only(&mut self, signature: Signature, is_set: bool) {
        if is_set {
            self.forward_only.insert(signature);
        } else {
            self.forward_only.remove(&signature);
        }
    }

    pub(crate) fn is_forward_only(&self, signature: &Signature) -> bool {
        self.forward_only.contains(signature)
    }

    /// Removes a transaction, and returns whether it was there.
    pub(crate) fn remove(&mut self, signature: &Signature) -> bool {
        self.schedule(signature, None);
        self.waiting.remove(signature).is_some()
    }

    /// Removes the transactions that landed in the blocks up to this height, and returns how many of them were waiting.
    pub(crate) fn landed(&mut self, block_height: u64, signatures: &[Signature]) -> u64 {
        let landed = signatures.iter().filter(|signature| self.remove(signature)).count() as u64;
        self.landings.note(block_height, landed);
        landed
    }

    /// Notes how long after its end a block was confirmed. A single late block does not make the cluster late.
    pub(crate) fn confirmed(&mut self, after: Duration) {
        let percent = (100 * after.as_micros() / self.slot.as_micros().max(1)).min(2 * u128::from(LATE_PERCENT));
        self.delay_percent = (2 * self.delay_percent + percent as u64) / 3;
    }

    /// Sets the root's block height, and removes and returns the transactions that can no longer land.
    pub(crate) fn expire(&mut self, block_height: u64) -> Vec<Signature> {
        self.root_block_height = block_height;

        let expired = self
            .waiting
            .iter()
            .filter(|(_, waiting)| waiting.last_valid_block_height < block_height);
        let expired: Vec<Signature> = expired.map(|(signature, _)| *signature).collect();
        expired.into_iter().filter(|signature| self.remove(signature)).collect()
    }

    /// When the next transaction is due to be retried.
    pub(crate) fn next_due(&self) -> Option<Now> {
        let due = self.due.first().map(|(due, _)| *due)?;
        Some(if self.budget > 0 {
            due
        } else {
            due.max(self.budget_refilled_at.after(self.slot))
        })
    }

    pub(crate) fn check_invariants(&self, metrics: &Metrics) {
        let accounted = self.waiting.len() as u64 + metrics.landed + metrics.lost.total();
        assert_eq!(
            metrics.submitted, accounted,
            "each submission is pending, has landed, or is counted as lost"
        );
        if let Some((due, signature)) = self.due.first() {
            let is_ready = |waiting: &Waiting| waiting.due == Some(*due) && waiting.transaction.is_some();
            assert!(
                self.waiting.get(signature).is_some_and(is_ready),
                "the next retry is of a verified submission"
            );
        }
    }

    /// The priority of the last of the [`FRONT`] best pending transactions, once many are pending.
    pub(crate) fn front_priority(&self) -> Option<u64> {
        if self.waiting.len() < CROWD {
            return None;
        }
        let verified = self.waiting.values().filter_map(|waiting| waiting.transaction.as_ref());
        let mut priorities = Vec::from_iter(verified.map(|transaction| transaction.price().priority()));
        let index = priorities.len().checked_sub(FRONT)?;
        Some(*priorities.select_nth_unstable(index).1)
    }

    /// How many wait out of `submitted`, and how fast they land.
    pub(crate) fn backlog(&self, submitted: u64) -> Backlog {
        Backlog {
            submitted,
            waiting: self.waiting.len() as u64,
            landed_per_block: self.landings.per_block(),
            delay_percent: self.delay_percent,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{samples, signature_of};

    const T0: Now = Now { mono_us: 0, unix_ms: 0 };
    const SLOT: Duration = Duration::from_millis(100);

    fn slots(count: u32) -> Now {
        T0.after(SLOT * count)
    }

    fn submit(pool: &mut RetryPool, number: u64, repeats: Option<u64>) -> Result<(), DropReason> {
        let transaction = samples::unsigned(number, 1);
        pool.insert(transaction.signature(), Some(150), repeats)?;
        assert!(pool.on_verified(T0, &transaction));
        Ok(())
    }

    #[test]
    fn the_id_of_a_packet_is_its_first_signature() {
        let transaction = samples::unsigned(7, 1);
        assert_eq!(signature_of(transaction.packet()), Some(transaction.signature()));
        assert_eq!(signature_of(&transaction.packet()[..64]), None);
    }

    #[test]
    fn one_that_waits_is_repeated_every_few_slots_until_it_expires() {
        let mut pool = RetryPool::new(SLOT);
        assert_eq!(submit(&mut pool, 1, None), Ok(()));
        assert!(pool.next_retry(slots(RETRY_SLOTS - 1)).is_none());
        for round in 1..4 {
            assert_eq!(pool.next_due(), Some(slots(RETRY_SLOTS * round)));
            assert!(pool.next_retry(slots(RETRY_SLOTS * round)).is_some());
            assert!(pool.next_retry(slots(RETRY_SLOTS * round)).is_none());
        }
        assert_eq!((pool.expire(150).len(), pool.expire(151).len()), (0, 1));
        assert_eq!((pool.next_due(), pool.backlog(1).waiting), (None, 0));
    }

    #[test]
    fn one_is_repeated_no_more_often_than_asked_and_waited_for_all_the_same() {
        for repeats in 0..3 {
            let mut pool = RetryPool::new(SLOT);
            assert_eq!(submit(&mut pool, 1, Some(repeats)), Ok(()));
            let retries = (0..99).filter(|slot| pool.next_retry(slots(*slot)).is_some()).count() as u64;
            assert_eq!((retries, pool.next_due()), (repeats, None));
            assert_eq!(pool.landed(9, &[samples::unsigned(1, 1).signature()]), 1);
        }
    }

    #[test]
    fn a_failed_send_does_not_use_up_a_retry() {
        let mut pool = RetryPool::new(SLOT);
        assert_eq!(submit(&mut pool, 1, Some(0)), Ok(()));
        let signature = samples::unsigned(1, 1).signature();
        pool.on_send_failed(T0, &signature);
        assert!(pool.next_retry(slots(1)).is_some());
        assert_eq!(pool.next_due(), None);
    }

    #[test]
    fn when_full_a_newcomer_is_not_kept() {
        let mut pool = RetryPool::new(SLOT);
        assert!((0..SUBMISSIONS_MAX as u64).all(|number| submit(&mut pool, number, None).is_ok()));
        assert_eq!(submit(&mut pool, u64::MAX, None), Err(DropReason::RetriesFull));
        assert_eq!(submit(&mut pool, 0, None), Err(DropReason::Duplicate));
        assert!(pool.remove(&samples::unsigned(0, 1).signature()));
        assert_eq!(submit(&mut pool, u64::MAX, None), Ok(()));
        assert_eq!((pool.due.len(), pool.waiting.len()), (SUBMISSIONS_MAX, SUBMISSIONS_MAX));
    }

    #[test]
    fn no_more_is_repeated_in_a_slot_than_blocks_take() {
        let mut pool = RetryPool::new(SLOT);
        assert!((0..2_000).all(|number| submit(&mut pool, number, None).is_ok()));
        let repeated = |pool: &mut RetryPool, now| std::iter::from_fn(|| pool.next_retry(now)).count();
        assert_eq!(repeated(&mut pool, slots(5)) as u64, RETRIES_PER_SLOT_MIN);
        assert_eq!(pool.next_due(), Some(slots(6)), "it does not wake before it may go on");
        assert_eq!(repeated(&mut pool, slots(6)) as u64, RETRIES_PER_SLOT_MIN);
    }
}
