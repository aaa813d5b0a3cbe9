//! The bundles that wait for our blocks, ranked by tip per compute unit (protocol/gulfstream.md#auction).

use super::wire::{Bid, Body, Bundle, Cause, Message, OfferId, Rejection};
use crate::{DropReason, Effect, VerifiedTransaction, price::compute_budget_of};
use std::collections::{BTreeMap, VecDeque};
use std::{cmp::Reverse, time::Duration};
use sundog_types::{Now, Pubkey, Slot, bounded::Recent, schedule::LEADER_WINDOW_SLOTS};

/// How long an auction collects bids, as on Jito.
pub(super) const AUCTION_DURATION: Duration = Duration::from_millis(50);
/// Bundles that wait, verified or not: 20 MB at most. When it is full, a new one is dropped, and its sender repeats it.
pub(super) const WAITING_MAX: usize = 1_024;
/// Offers and written accounts that are remembered. When either is full, the oldest is forgotten.
pub(super) const REMEMBERED_MAX: usize = 4 * WAITING_MAX;
/// Bundles that the thread pool verifies at a time, so that votes and transactions are not held up.
const CHECKS_MAX: usize = 4;

/// Identifies an offer: the node that sent it, and that node's ID for it.
type Origin = (Pubkey, OfferId);

/// A verified bundle that competes for our blocks.
#[derive(Debug)]
pub struct Candidate {
    origin: Origin,
    /// When its auction closes.
    closes_at: Now,
    /// The blocks before this slot had no room for it.
    first_slot: Slot,
    pub bid: Bid,
    pub transactions: Vec<VerifiedTransaction>,
}

impl Candidate {
    /// Whether `slot` comes before the window that its sender aimed at, so that our chain may be behind the sender's.
    #[must_use]
    pub fn is_early_in(&self, slot: Slot) -> bool {
        slot.saturating_add(LEADER_WINDOW_SLOTS) <= self.offer_id().last_slot
    }

    fn is_valid_in(&self, slot: Slot) -> bool {
        (self.first_slot..=self.offer_id().last_slot).contains(&slot)
    }

    /// The highest goes first. Equal bids keep the order in which they were sent.
    fn rank(&self) -> (u128, Reverse<u64>) {
        // A fixed-point number, because a tip is often less than one lamport per unit.
        let tip_per_unit = (u128::from(self.bid.tip_lamports) << 64) / u128::from(self.bid.units.max(1));
        (tip_per_unit, Reverse(self.offer_id().ticket))
    }

    fn offer_id(&self) -> OfferId {
        let (_sender, id) = self.origin;
        id
    }
}

/// A leader's bundles, from their arrival until the block producer has decided on them.
pub struct Auction {
    unverified: VecDeque<(Origin, Bundle)>,
    /// The origin and the tip of each bundle that is being verified.
    verifying: BTreeMap<u64, (Origin, u64)>,
    next_check_id: u64,
    /// The bundles of the open auction.
    open_bids: Vec<Candidate>,
    pub(super) closes_at: Option<Now>,
    /// The bundles whose auction has closed.
    ready: Vec<Candidate>,
    /// Senders repeat their offers, and each must be executed only once. A rejected offer is stored with its rejection.
    seen: Recent<Origin, Option<Rejection>>,
    /// The bid of the last bundle that wrote each account.
    winners: Recent<Pubkey, Bid>,
    /// The rejections that have yet to be sent, each with its recipient. While there are any, a timeout is due at once.
    pub(super) outbox: Vec<(Pubkey, Message)>,
}

impl Auction {
    pub(super) const fn new() -> Self {
        Self {
            unverified: VecDeque::new(),
            verifying: BTreeMap::new(),
            next_check_id: 0,
            open_bids: Vec::new(),
            closes_at: None,
            ready: Vec::new(),
            seen: Recent::new(REMEMBERED_MAX),
            winners: Recent::new(REMEMBERED_MAX),
            outbox: Vec::new(),
        }
    }

    /// Whether our block for `slot` can take a bundle now.
    #[must_use]
    pub fn is_ready(&self, slot: Slot) -> bool {
        self.ready.iter().any(|candidate| candidate.is_valid_in(slot))
    }

    /// Whether that block can take one now, or when the open auction closes.
    #[must_use]
    pub fn has_bids(&self, slot: Slot) -> bool {
        self.is_ready(slot) || self.open_bids.iter().any(|candidate| candidate.is_valid_in(slot))
    }

    /// The best bundle for our block in `slot`.
    pub fn take(&mut self, slot: Slot) -> Option<Candidate> {
        let (index, _) = self
            .ready
            .iter()
            .enumerate()
            .filter(|(_, candidate)| candidate.is_valid_in(slot))
            .max_by_key(|(_, candidate)| candidate.rank())?;
        Some(self.ready.swap_remove(index))
    }

    /// Lets a bundle compete again, from `first_slot` on.
    pub fn requeue(&mut self, candidate: Candidate, first_slot: Slot) {
        self.ready.push(Candidate {
            first_slot,
            ..candidate
        });
    }

    /// Notes the accounts that a recorded bundle wrote, so that the bundles that it outbid can be told its bid.
    pub fn note_winner(&mut self, now: Now, candidate: &Candidate, written: &[Pubkey]) {
        for account in written {
            self.winners.note(now, *account, candidate.bid);
        }
    }

    /// Drops a bundle, and tells its sender why. `accounts` are those of the transaction that failed.
    pub fn reject(&mut self, candidate: &Candidate, reason: String, accounts: &[Pubkey]) {
        // A bundle that was recorded before this candidate's auction closed did not compete with it.
        let winner = accounts
            .iter()
            .filter_map(|account| self.winners.get(account))
            .find(|(recorded_at, _)| recorded_at.reached(candidate.closes_at))
            .map(|(_, bid)| *bid);
        let cause = winner.map_or(Cause::Failed, Cause::Outbid);
        self.send_rejection(candidate.origin, Rejection { reason, cause });
    }

    /// Drops a bundle whose blockhash is not on our fork. Its sender decides whether to try the next leader.
    pub fn reject_for_blockhash(&mut self, candidate: &Candidate, reason: String) {
        let cause = Cause::UnknownBlockhash;
        self.send_rejection(candidate.origin, Rejection { reason, cause });
    }

    pub(super) fn on_offer(&mut self, now: Now, origin: Origin, bundle: Bundle) -> Result<(), DropReason> {
        if let Some((_, rejection)) = self.seen.get(&origin) {
            // The sender repeats a rejected offer only if it has not received our rejection.
            if let Some(rejection) = rejection.clone() {
                self.send_rejection(origin, rejection);
            }
            return Ok(());
        }
        if self.len() >= WAITING_MAX {
            return Err(DropReason::LaneFull);
        }

        self.seen.note(now, origin, None);
        self.unverified.push_back((origin, bundle));
        Ok(())
    }

    pub(super) fn next_check(&mut self) -> Option<Effect> {
        if self.verifying.len() >= CHECKS_MAX {
            return None;
        }
        let (origin, Bundle { tip_lamports, packets }) = self.unverified.pop_front()?;
        self.next_check_id += 1;
        self.verifying.insert(self.next_check_id, (origin, tip_lamports));
        Some(Effect::CheckBundle {
            id: self.next_check_id,
            packets,
        })
    }

    pub(crate) fn on_verified(&mut self, now: Now, id: u64, results: Vec<Result<VerifiedTransaction, DropReason>>) {
        let Some((origin, tip_lamports)) = self.verifying.remove(&id) else {
            return;
        };

        let mut transactions = Vec::with_capacity(results.len());
        for result in results {
            let problem = match result {
                Ok(transaction) if transaction.is_vote() => "a bundle cannot hold votes",
                Ok(transaction) => {
                    transactions.push(transaction);
                    continue;
                }
                Err(why) => why.words(),
            };
            let reason = format!("transaction {} is invalid: {problem}", transactions.len() + 1);
            self.send_rejection(
                origin,
                Rejection {
                    reason,
                    cause: Cause::Failed,
                },
            );
            return;
        }

        let units = transactions
            .iter()
            .map(|verified| compute_budget_of(&verified.transaction().message).units)
            .sum();
        // The first bid opens an auction, and later ones join it.
        let closes_at = *self.closes_at.get_or_insert(now.after(AUCTION_DURATION));
        let bid = Bid { tip_lamports, units };
        self.open_bids.push(Candidate {
            origin,
            closes_at,
            first_slot: Slot::ZERO,
            bid,
            transactions,
        });
    }

    pub(super) fn close_if_due(&mut self, now: Now) {
        if self.closes_at.is_some_and(|due| now.reached(due)) {
            self.closes_at = None;
            self.ready.append(&mut self.open_bids);
        }
    }

    /// Drops the bundles whose window ended before `slot`. Their senders have moved on to the next leader.
    pub(super) fn expire(&mut self, slot: Slot) {
        self.ready.retain(|candidate| candidate.offer_id().last_slot >= slot);
    }

    pub(super) fn check_invariants(&self) {
        // The block producer may give a bundle back after a new offer has filled the queue again.
        assert!(
            self.len() <= WAITING_MAX + 1,
            "the waiting bundles are within their capacity"
        );
        assert_eq!(
            self.open_bids.is_empty(),
            self.closes_at.is_none(),
            "an auction is open while it has bids"
        );
    }

    fn len(&self) -> usize {
        self.unverified.len() + self.verifying.len() + self.open_bids.len() + self.ready.len()
    }

    fn send_rejection(&mut self, origin: Origin, rejection: Rejection) {
        if let Some((_, kept)) = self.seen.get_mut(&origin) {
            *kept = Some(rejection.clone());
        }
        let (sender, id) = origin;
        let body = Body::Rejected(rejection);
        self.outbox.push((sender, Message { id, body }));
    }
}
