//! The bundles that wait for our blocks, ranked by tip per compute unit (protocol/bundles.md#auction).

use super::wire::{Bid, Body, Bundle, Message, OfferId, Rejection};
use crate::{DropReason, Effect, VerifiedTransaction, price::requested};
use std::collections::{BTreeMap, VecDeque};
use std::{cmp::Reverse, time::Duration};
use sundog_types::{Now, Pubkey, Slot, bounded::Recent, schedule::LEADER_WINDOW_SLOTS};

/// How long an auction collects bids, as on Jito.
pub(super) const AUCTION: Duration = Duration::from_millis(50);
/// Bundles that wait, verified or not: 20 MB at most. When it is full, a new one is dropped, and its sender repeats it.
pub(super) const WAITING_MAX: usize = 1_024;
/// Offers and written accounts that are remembered. When either is full, the oldest is forgotten.
pub(super) const REMEMBERED_MAX: usize = 4 * WAITING_MAX;
/// Bundles that the thread pool verifies at a time, so that votes and transactions are not held up.
const CHECKS_MAX: usize = 4;
/// Checks of bundles are numbered from here, which those of transactions never reach.
pub(crate) const FIRST_CHECK_ID: u64 = 1 << 63;

/// An offer with the node that sent it.
type Origin = (Pubkey, OfferId);

/// A verified bundle that competes for our blocks.
#[derive(Debug)]
pub struct Candidate {
    origin: Origin,
    /// When its auction closes.
    since: Now,
    /// The blocks before this slot had no room for it.
    first_slot: Slot,
    pub bid: Bid,
    pub transactions: Vec<VerifiedTransaction>,
}

impl Candidate {
    /// Whether `slot` comes before the window that its sender aimed at, so that our chain may be behind the sender's.
    #[must_use]
    pub fn is_early_in(&self, slot: Slot) -> bool {
        slot.saturating_add(LEADER_WINDOW_SLOTS) <= self.origin.1.last_slot
    }

    fn is_valid_in(&self, slot: Slot) -> bool {
        (self.first_slot..=self.origin.1.last_slot).contains(&slot)
    }

    /// The highest goes first. Equal bids keep the order in which they were sent.
    fn rank(&self) -> (u128, Reverse<u64>) {
        let per_unit = (u128::from(self.bid.tip_lamports) << 64) / u128::from(self.bid.units.max(1));
        (per_unit, Reverse(self.origin.1.ticket))
    }
}

/// A leader's bundles, from their arrival until the block producer has decided on them.
pub struct Auction {
    unverified: VecDeque<(Origin, Bundle)>,
    /// The origin and the tip of each bundle that is being verified.
    verifying: BTreeMap<u64, (Origin, u64)>,
    next_check_id: u64,
    /// The bundles of the open auction.
    bidding: Vec<Candidate>,
    pub(super) closes_at: Option<Now>,
    ready: Vec<Candidate>,
    /// Senders repeat their offers, and each must be executed only once.
    seen: Recent<Origin, Option<Rejection>>,
    /// The bid of the last bundle that wrote each account.
    winners: Recent<Pubkey, Bid>,
    /// Rejections for their senders. The timeout is due while there are any.
    pub(super) outbox: Vec<(Pubkey, Message)>,
}

impl Auction {
    pub(super) const fn new() -> Self {
        Self {
            unverified: VecDeque::new(),
            verifying: BTreeMap::new(),
            next_check_id: FIRST_CHECK_ID,
            bidding: Vec::new(),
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
        self.is_ready(slot) || self.bidding.iter().any(|candidate| candidate.is_valid_in(slot))
    }

    /// The best bundle for our block in `slot`.
    pub fn take(&mut self, slot: Slot) -> Option<Candidate> {
        let valid = self
            .ready
            .iter()
            .enumerate()
            .filter(|(_, candidate)| candidate.is_valid_in(slot));
        let (index, _) = valid.max_by_key(|(_, candidate)| candidate.rank())?;
        Some(self.ready.swap_remove(index))
    }

    /// Lets a bundle compete again, from `first_slot` on.
    pub fn give_back(&mut self, candidate: Candidate, first_slot: Slot) {
        self.ready.push(Candidate {
            first_slot,
            ..candidate
        });
    }

    /// Notes the accounts that a recorded bundle wrote, so that those it beat can be told.
    pub fn note_winner(&mut self, now: Now, candidate: &Candidate, written: &[Pubkey]) {
        for account in written {
            self.winners.note(now, *account, candidate.bid);
        }
    }

    /// Drops a bundle, and tells its sender why. `accounts` are those of the transaction that failed.
    pub fn reject(&mut self, candidate: &Candidate, reason: String, accounts: &[Pubkey]) {
        let mut writers = accounts.iter().filter_map(|account| self.winners.get(account));
        let winner = writers.find(|(at, _)| at.reached(candidate.since)).map(|(_, bid)| *bid);
        self.send_rejection(candidate.origin, Rejection { reason, winner });
    }

    pub(super) fn on_offer(&mut self, now: Now, origin: Origin, bundle: Bundle) -> Result<(), DropReason> {
        if let Some((_, rejection)) = self.seen.get(&origin) {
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
        Some(Effect::Check {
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
            return self.send_rejection(origin, Rejection { reason, winner: None });
        }

        let units = transactions
            .iter()
            .map(|each| requested(&each.transaction().message).0)
            .sum();
        let since = *self.closes_at.get_or_insert(now.after(AUCTION));
        let bid = Bid { tip_lamports, units };
        self.bidding.push(Candidate {
            origin,
            since,
            first_slot: Slot::ZERO,
            bid,
            transactions,
        });
    }

    pub(super) fn close_if_due(&mut self, now: Now) {
        if self.closes_at.take_if(|due| now.reached(*due)).is_some() {
            self.ready.append(&mut self.bidding);
        }
    }

    /// Drops the bundles whose window ended before `slot`. Their senders have moved on to the next leader.
    pub(super) fn expire(&mut self, slot: Slot) {
        self.ready.retain(|candidate| candidate.origin.1.last_slot >= slot);
    }

    pub(super) fn check_invariants(&self) {
        // The producer may give one back after another has taken its place.
        assert!(
            self.len() <= WAITING_MAX + 1,
            "the waiting bundles are within their capacity"
        );
        assert_eq!(
            self.bidding.is_empty(),
            self.closes_at.is_none(),
            "an auction is open while it has bids"
        );
    }

    fn len(&self) -> usize {
        self.unverified.len() + self.verifying.len() + self.bidding.len() + self.ready.len()
    }

    fn send_rejection(&mut self, origin: Origin, rejection: Rejection) {
        if let Some((_, kept)) = self.seen.get_mut(&origin) {
            *kept = Some(rejection.clone());
        }
        let (sender, id) = origin;
        self.outbox.push((
            sender,
            Message {
                id,
                body: Body::Rejected(rejection),
            },
        ));
    }
}
