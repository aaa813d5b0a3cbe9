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

/// The most transactions retried in one call. If more are due, the next timeout is due at once.
pub(crate) const RETRIES_PER_CALL_MAX: usize = 256;

/// The smallest retry budget for a slot. The budget is twice the number of transactions that land in a block, if that
/// is more. Retrying faster would keep the leaders busy with transactions that they already hold.
const RETRIES_PER_SLOT_MIN: u64 = 256;
/// With fewer pending transactions than this, RPC refuses only those that are about to expire.
const LONG_BACKLOG_MIN: usize = 1_024;
/// The front of the queue is the transactions that a leader takes next: one batch.
const FRONT_LEN: usize = 64;

/// A transaction from RPC that has neither landed nor expired.
struct Pending {
    /// `None` until its signatures are verified.
    transaction: Option<VerifiedTransaction>,
    last_valid_block_height: u64,
    /// `None` if the client set no limit.
    retries_left: Option<u64>,
    /// The time of the next retry. `None` before verification, and once no retries are left.
    due: Option<Now>,
}

/// Pending transactions and their retry timers.
#[derive(Default)]
pub(crate) struct RetryPool {
    slot: Duration,
    pending: BTreeMap<Signature, Pending>,
    /// The scheduled retries, earliest first.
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
    /// An empty pool, for slots of this duration.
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

    /// Adds a transaction that is not verified yet.
    ///
    /// # Errors
    /// If it is already pending, or the pool is full.
    pub(crate) fn insert(
        &mut self,
        signature: Signature,
        last_valid: Option<u64>,
        retries_left: Option<u64>,
    ) -> Result<(), DropReason> {
        if self.pending.contains_key(&signature) {
            return Err(DropReason::Duplicate);
        }
        if self.pending.len() >= SUBMISSIONS_MAX {
            return Err(DropReason::RetriesFull);
        }

        // If RPC does not know when the transaction expires, allow it the lifetime of a blockhash.
        let last_valid_block_height = last_valid.unwrap_or(self.root_block_height.saturating_add(VALID_BLOCKS));
        let pending = Pending {
            transaction: None,
            last_valid_block_height,
            retries_left,
            due: None,
        };
        self.pending.insert(signature, pending);
        Ok(())
    }

    /// Schedules the first retry. Returns `false` if the transaction landed or expired while it was being verified.
    pub(crate) fn on_verified(&mut self, now: Now, transaction: &VerifiedTransaction) -> bool {
        let signature = transaction.signature();
        let Some(pending) = self.pending.get_mut(&signature) else {
            return false;
        };
        pending.transaction = Some(transaction.clone());
        let retries_left = pending.retries_left;
        self.schedule_retry(now, &signature, retries_left);
        true
    }

    /// Tries again one slot later, because no leader could be reached. The failed attempt does not use up a retry.
    pub(crate) fn on_send_failed(&mut self, now: Now, signature: &Signature) {
        if let Some(pending) = self.pending.get_mut(signature) {
            pending.retries_left = pending.retries_left.map(|left| left.saturating_add(1));
            self.schedule(signature, Some(now.after(self.slot)));
        }
    }

    /// Schedules the retry that follows a send, unless no retries are left.
    fn schedule_retry(&mut self, now: Now, signature: &Signature, retries_left: Option<u64>) {
        if retries_left == Some(0) {
            self.schedule(signature, None);
        } else {
            self.schedule(signature, Some(now.after(self.slot * RETRY_SLOTS)));
        }
    }

    /// Replaces a transaction's retry timer. `None` cancels it.
    fn schedule(&mut self, signature: &Signature, due: Option<Now>) {
        let Some(pending) = self.pending.get_mut(signature) else {
            return;
        };
        if let Some(previous) = std::mem::replace(&mut pending.due, due) {
            self.due.remove(&(previous, *signature));
        }
        if let Some(due) = due {
            self.due.insert((due, *signature));
        }
    }

    /// The next transaction to resend, if one is due and this slot's retry budget allows it.
    pub(crate) fn next_retry(&mut self, now: Now) -> Option<VerifiedTransaction> {
        let (due, signature) = *self.due.first()?;
        if !now.reached(due) {
            return None;
        }

        if now.since(self.budget_refilled_at) >= self.slot {
            self.budget = RETRIES_PER_SLOT_MIN.max(2 * self.landings.per_block());
            self.budget_refilled_at = now;
        }
        if self.budget == 0 {
            return None;
        }
        self.budget -= 1;

        let pending = self.pending.get_mut(&signature)?;
        let retries_left = pending.retries_left.map(|left| left.saturating_sub(1));
        pending.retries_left = retries_left;
        let transaction = pending.transaction.clone();
        self.schedule_retry(now, &signature, retries_left);
        transaction
    }

    /// Whether a transaction was sent and has no retries left, so that a client's resend replaces it.
    pub(crate) fn accepts_resend(&self, signature: &Signature) -> bool {
        let is_out_of_retries = |pending: &Pending| pending.transaction.is_some() && pending.due.is_none();
        self.pending.get(signature).is_some_and(is_out_of_retries)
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
        self.pending.remove(signature).is_some()
    }

    /// Removes the transactions that landed in the blocks up to this height, and returns how many of them were pending.
    pub(crate) fn on_landed(&mut self, block_height: u64, signatures: &[Signature]) -> u64 {
        let mut landed = 0;
        for signature in signatures {
            if self.remove(signature) {
                landed += 1;
            }
        }
        self.landings.note(block_height, landed);
        landed
    }

    /// Notes how much load has delayed the confirmation of a block.
    pub(crate) fn on_confirmed(&mut self, delay: Duration) {
        // Cap and smooth the delay, so that a single late block does not make the cluster count as late.
        let percent = 100 * delay.as_micros() / self.slot.as_micros().max(1);
        let percent = percent.min(2 * u128::from(LATE_PERCENT));
        self.delay_percent = (2 * self.delay_percent + percent as u64) / 3;
    }

    /// Sets the root's block height, and removes and returns the transactions that can no longer land.
    pub(crate) fn expire(&mut self, block_height: u64) -> Vec<Signature> {
        self.root_block_height = block_height;

        let expired: Vec<Signature> = self
            .pending
            .iter()
            .filter(|(_, pending)| pending.last_valid_block_height < block_height)
            .map(|(signature, _)| *signature)
            .collect();
        for signature in &expired {
            self.remove(signature);
        }
        expired
    }

    /// When the next transaction is due to be retried.
    pub(crate) fn next_due(&self) -> Option<Now> {
        let (due, _) = *self.due.first()?;
        if self.budget > 0 {
            return Some(due);
        }
        let next_refill = self.budget_refilled_at.after(self.slot);
        Some(due.max(next_refill))
    }

    pub(crate) fn check_invariants(&self, metrics: &Metrics) {
        let accounted = self.pending.len() as u64 + metrics.landed + metrics.lost.total();
        assert_eq!(
            metrics.submitted, accounted,
            "each submission is pending, has landed, or is counted as lost"
        );
        if let Some((due, signature)) = self.due.first() {
            let is_ready = |pending: &Pending| pending.due == Some(*due) && pending.transaction.is_some();
            assert!(
                self.pending.get(signature).is_some_and(is_ready),
                "the next retry is of a verified submission"
            );
        }
    }

    /// The lowest priority among the [`FRONT_LEN`] best pending transactions. `None` while the backlog is short.
    pub(crate) fn front_priority(&self) -> Option<u64> {
        if self.pending.len() < LONG_BACKLOG_MIN {
            return None;
        }

        let verified = self.pending.values().filter_map(|pending| pending.transaction.as_ref());
        let mut priorities: Vec<u64> = verified.map(|transaction| transaction.price().priority()).collect();
        let index = priorities.len().checked_sub(FRONT_LEN)?;
        let (_, priority, _) = priorities.select_nth_unstable(index);
        Some(*priority)
    }

    /// How many of the `submitted` transactions are pending, and how fast they land.
    pub(crate) fn backlog(&self, submitted: u64) -> Backlog {
        Backlog {
            submitted,
            waiting: self.pending.len() as u64,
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

    fn submit(pool: &mut RetryPool, number: u64, retries_max: Option<u64>) -> Result<(), DropReason> {
        let transaction = samples::unsigned(number, 1);
        pool.insert(transaction.signature(), Some(150), retries_max)?;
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
    fn a_pending_transaction_is_retried_until_it_expires() {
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
    fn a_transaction_stays_pending_after_its_retries_are_used_up() {
        for retries_max in 0..3 {
            let mut pool = RetryPool::new(SLOT);
            assert_eq!(submit(&mut pool, 1, Some(retries_max)), Ok(()));
            let retries = (0..99).filter(|slot| pool.next_retry(slots(*slot)).is_some()).count() as u64;
            assert_eq!((retries, pool.next_due()), (retries_max, None));
            assert_eq!(pool.on_landed(9, &[samples::unsigned(1, 1).signature()]), 1);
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
    fn a_full_pool_refuses_new_transactions() {
        let mut pool = RetryPool::new(SLOT);
        assert!((0..SUBMISSIONS_MAX as u64).all(|number| submit(&mut pool, number, None).is_ok()));
        assert_eq!(submit(&mut pool, u64::MAX, None), Err(DropReason::RetriesFull));
        assert_eq!(submit(&mut pool, 0, None), Err(DropReason::Duplicate));
        assert!(pool.remove(&samples::unsigned(0, 1).signature()));
        assert_eq!(submit(&mut pool, u64::MAX, None), Ok(()));
        assert_eq!((pool.due.len(), pool.pending.len()), (SUBMISSIONS_MAX, SUBMISSIONS_MAX));
    }

    #[test]
    fn retries_are_limited_by_a_budget_per_slot() {
        let mut pool = RetryPool::new(SLOT);
        assert!((0..2_000).all(|number| submit(&mut pool, number, None).is_ok()));
        let retried = |pool: &mut RetryPool, now| std::iter::from_fn(|| pool.next_retry(now)).count();
        assert_eq!(retried(&mut pool, slots(5)) as u64, RETRIES_PER_SLOT_MIN);
        assert_eq!(pool.next_due(), Some(slots(6)), "it does not wake before it may go on");
        assert_eq!(retried(&mut pool, slots(6)) as u64, RETRIES_PER_SLOT_MIN);
    }
}
