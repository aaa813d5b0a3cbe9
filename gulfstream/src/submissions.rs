//! Transactions that RPC accepted: each is kept until it is in a confirmed block or can no longer land.

use crate::backlog::{Backlog, LATE_PERCENT, Landings};
use crate::{DropReason, Metrics, VerifiedTransaction};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use sundog_types::{Now, Signature};

/// Slots between two sends of a transaction: 2 s at 400 ms.
pub const RETRY_SLOTS: u32 = 5;

/// Transactions that are kept: as many as one leader holds, some 50 MB at most. RPC refuses any beyond that
/// ([`Backlog::takes`]); those that arrive all the same are dropped.
pub const SUBMISSIONS_MAX: usize = 16_384;

/// Transactions sent again in one call; the rest are sent by the next call, which follows at once.
pub(crate) const REPEATS_PER_CALL_MAX: usize = 256;

/// Minimum number of transactions that may be sent again in a slot. The limit is twice the number that land in a block
/// if that is more: repeating faster would keep the leaders busy with what they already hold.
const REPEATS_PER_SLOT_MIN: u64 = 256;

/// The id of a transaction, read from its packet: its first signature. `None` if the packet is too short for one.
#[must_use]
pub fn signature_of(packet: &[u8]) -> Option<Signature> {
    sundog_types::transaction::first_signature(packet)
}

struct Waiting {
    /// `None` until its signatures are checked.
    transaction: Option<VerifiedTransaction>,
    last_valid_block_height: u64,
    repeats_left: Option<u64>,
    /// When it is sent again.
    due: Option<Now>,
}

/// The table of waiting transactions.
pub(crate) struct Submissions {
    slot: Duration,
    waiting: BTreeMap<Signature, Waiting>,
    due: BTreeSet<(Now, Signature)>,
    landings: Landings,
    /// See [`Backlog::delay_percent`].
    delay_percent: u64,
    /// How many may still be sent again in the current slot, and when that slot began.
    budget: (u64, Now),
    /// Set only to replay an old recording.
    pub(crate) ignores_resends: bool,
}

impl Submissions {
    /// An empty table, for slots of this duration.
    pub(crate) fn new(slot: Duration) -> Self {
        let (waiting, due, landings) = Default::default();
        Self {
            slot,
            waiting,
            due,
            landings,
            delay_percent: 0,
            budget: (REPEATS_PER_SLOT_MIN, Now { mono_us: 0, unix_ms: 0 }),
            ignores_resends: false,
        }
    }

    /// Keeps a transaction that has yet to be checked.
    ///
    /// # Errors
    /// Why it is not kept.
    pub(crate) fn keep(
        &mut self,
        signature: Signature,
        last_valid_block_height: u64,
        repeats_left: Option<u64>,
    ) -> Result<(), DropReason> {
        if self.waiting.contains_key(&signature) {
            return Err(DropReason::Duplicate);
        }
        if self.waiting.len() >= SUBMISSIONS_MAX {
            return Err(DropReason::RetriesFull);
        }
        let waiting = Waiting { transaction: None, last_valid_block_height, repeats_left, due: None };
        self.waiting.insert(signature, waiting);
        Ok(())
    }

    /// Records that its signatures hold and that it is sent now. Returns whether it is still wanted.
    pub(crate) fn sent_first(&mut self, now: Now, transaction: &VerifiedTransaction) -> bool {
        let signature = transaction.signature();
        let Some(waiting) = self.waiting.get_mut(&signature) else { return false };
        waiting.transaction = Some(transaction.clone());
        let again = waiting.repeats_left != Some(0);
        self.schedule(&signature, again.then(|| now.after(self.slot * RETRY_SLOTS)));
        true
    }

    /// No leader could be reached: this does not count as a send, and the next try is one slot later.
    pub(crate) fn unsent(&mut self, now: Now, signature: &Signature) {
        if let Some(waiting) = self.waiting.get_mut(signature) {
            waiting.repeats_left = waiting.repeats_left.map(|left| left.saturating_add(1));
            self.schedule(signature, Some(now.after(self.slot)));
        }
    }

    fn schedule(&mut self, signature: &Signature, due: Option<Now>) {
        let Some(waiting) = self.waiting.get_mut(signature) else { return };
        if let Some(before) = std::mem::replace(&mut waiting.due, due) {
            self.due.remove(&(before, *signature));
        }
        self.due.extend(due.map(|due| (due, *signature)));
    }

    /// The next transaction that is due to be sent again.
    pub(crate) fn repeat(&mut self, now: Now) -> Option<VerifiedTransaction> {
        let (_, signature) = *self.due.first().filter(|(due, _)| now.reached(*due))?;
        if now.since(self.budget.1) >= self.slot {
            self.budget = (REPEATS_PER_SLOT_MIN.max(2 * self.landings.per_block()), now);
        }
        self.budget.0 = self.budget.0.checked_sub(1)?;
        let waiting = self.waiting.get_mut(&signature)?;
        waiting.repeats_left = waiting.repeats_left.map(|left| left.saturating_sub(1));
        let again = waiting.repeats_left != Some(0);
        let transaction = waiting.transaction.clone();
        self.schedule(&signature, again.then(|| now.after(self.slot * RETRY_SLOTS)));
        transaction
    }

    /// Whether a transaction was sent and has no retries left, so that a client's resend replaces it.
    pub(crate) fn takes_resend(&self, signature: &Signature) -> bool {
        let is_spent = |waiting: &Waiting| waiting.transaction.is_some() && waiting.due.is_none();
        !self.ignores_resends && self.waiting.get(signature).is_some_and(is_spent)
    }

    /// Removes a transaction, and returns whether it was there.
    pub(crate) fn forget(&mut self, signature: &Signature) -> bool {
        self.schedule(signature, None);
        self.waiting.remove(signature).is_some()
    }

    /// Removes the transactions that landed in the blocks up to this height, and returns how many of them were waiting.
    pub(crate) fn landed(&mut self, block_height: u64, signatures: &[Signature]) -> u64 {
        let landed = signatures.iter().filter(|signature| self.forget(signature)).count() as u64;
        self.landings.note(block_height, landed);
        landed
    }

    /// Notes how long after its end a block was confirmed. A single late block does not make the cluster late.
    pub(crate) fn confirmed(&mut self, after: Duration) {
        let percent = (100 * after.as_micros() / self.slot.as_micros().max(1)).min(2 * u128::from(LATE_PERCENT));
        self.delay_percent = (2 * self.delay_percent + percent as u64) / 3;
    }

    /// Removes the transactions that cannot land in a block above this height, and returns them.
    pub(crate) fn expire(&mut self, block_height: u64) -> Vec<Signature> {
        let expired = self.waiting.iter().filter(|(_, waiting)| waiting.last_valid_block_height < block_height);
        let expired: Vec<Signature> = expired.map(|(signature, _)| *signature).collect();
        expired.into_iter().filter(|signature| self.forget(signature)).collect()
    }

    /// When the next transaction is due to be sent again.
    pub(crate) fn next_due(&self) -> Option<Now> {
        let due = self.due.first().map(|(due, _)| *due)?;
        let (left, since) = self.budget;
        Some(if left > 0 { due } else { due.max(since.after(self.slot)) })
    }

    pub(crate) fn check_invariants(&self, metrics: &Metrics) {
        let accounted = self.waiting.len() as u64 + metrics.landed + metrics.lost.total();
        assert_eq!(metrics.submitted, accounted, "each submission is pending, has landed, or is counted as lost");
        if let Some((due, signature)) = self.due.first() {
            let is_ready = |waiting: &Waiting| waiting.due == Some(*due) && waiting.transaction.is_some();
            assert!(self.waiting.get(signature).is_some_and(is_ready), "the next retry is of a verified submission");
        }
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
    use crate::samples;

    const T0: Now = Now { mono_us: 0, unix_ms: 0 };
    const SLOT: Duration = Duration::from_millis(100);

    fn slots(count: u32) -> Now {
        T0.after(SLOT * count)
    }

    fn submit(submissions: &mut Submissions, number: u64, repeats: Option<u64>) -> Result<(), DropReason> {
        let transaction = samples::unsigned(number, 1);
        submissions.keep(transaction.signature(), 150, repeats)?;
        assert!(submissions.sent_first(T0, &transaction));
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
        let mut submissions = Submissions::new(SLOT);
        assert_eq!(submit(&mut submissions, 1, None), Ok(()));
        assert!(submissions.repeat(slots(RETRY_SLOTS - 1)).is_none());
        for round in 1..4 {
            assert_eq!(submissions.next_due(), Some(slots(RETRY_SLOTS * round)));
            assert!(submissions.repeat(slots(RETRY_SLOTS * round)).is_some());
            assert!(submissions.repeat(slots(RETRY_SLOTS * round)).is_none());
        }
        assert_eq!((submissions.expire(150).len(), submissions.expire(151).len()), (0, 1));
        assert_eq!((submissions.next_due(), submissions.backlog(1).waiting), (None, 0));
    }

    #[test]
    fn one_is_repeated_no_more_often_than_asked_and_waited_for_all_the_same() {
        for repeats in 0..3 {
            let mut submissions = Submissions::new(SLOT);
            assert_eq!(submit(&mut submissions, 1, Some(repeats)), Ok(()));
            let again = (0..99).filter(|slot| submissions.repeat(slots(*slot)).is_some()).count() as u64;
            assert_eq!((again, submissions.next_due()), (repeats, None));
            assert_eq!(submissions.landed(9, &[samples::unsigned(1, 1).signature()]), 1);
        }
    }

    #[test]
    fn to_have_reached_nobody_is_no_sending() {
        let mut submissions = Submissions::new(SLOT);
        assert_eq!(submit(&mut submissions, 1, Some(0)), Ok(()));
        let signature = samples::unsigned(1, 1).signature();
        submissions.unsent(T0, &signature);
        assert!(submissions.repeat(slots(1)).is_some());
        assert_eq!(submissions.next_due(), None);
    }

    #[test]
    fn when_full_a_newcomer_is_not_kept() {
        let mut submissions = Submissions::new(SLOT);
        assert!((0..SUBMISSIONS_MAX as u64).all(|number| submit(&mut submissions, number, None).is_ok()));
        assert_eq!(submit(&mut submissions, u64::MAX, None), Err(DropReason::RetriesFull));
        assert_eq!(submit(&mut submissions, 0, None), Err(DropReason::Duplicate));
        assert!(submissions.forget(&samples::unsigned(0, 1).signature()));
        assert_eq!(submit(&mut submissions, u64::MAX, None), Ok(()));
        assert_eq!((submissions.due.len(), submissions.waiting.len()), (SUBMISSIONS_MAX, SUBMISSIONS_MAX));
    }

    #[test]
    fn no_more_is_repeated_in_a_slot_than_blocks_take() {
        let mut submissions = Submissions::new(SLOT);
        assert!((0..2_000).all(|number| submit(&mut submissions, number, None).is_ok()));
        let repeated = |submissions: &mut Submissions, now| std::iter::from_fn(|| submissions.repeat(now)).count();
        assert_eq!(repeated(&mut submissions, slots(5)) as u64, REPEATS_PER_SLOT_MIN);
        assert_eq!(submissions.next_due(), Some(slots(6)), "it does not wake before it may go on");
        assert_eq!(repeated(&mut submissions, slots(6)) as u64, REPEATS_PER_SLOT_MIN);
    }
}
