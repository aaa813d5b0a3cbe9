//! The bundles from our RPC, until they land or fail (protocol/gulfstream.md#offers).
//!
//! A transaction goes to two leaders at once. A bundle goes to one, and is valid only for that leader's window.
//! Otherwise the second leader could land a bundle that the first has rejected, after its sender was told so.
//!
//! An *offer* is one such attempt. A *ticket* is the number under which RPC reports a bundle's status.

use super::wire::{Body, Bundle, Cause, Message, OfferId, Rejection};
use crate::leaders::UpcomingLeaders;
use std::collections::{BTreeMap, BTreeSet};
use std::{sync::Arc, time::Duration};
use sundog_types::bounded::{BoundedMap, Evict};
use sundog_types::compact::CompactCollect;
use sundog_types::{Now, Pubkey, Signature, Slot, transaction::first_signature};

/// Bundles that are pending at once: 10 MB at most. When it is full, a new one is [`Status::Overloaded`].
pub const PENDING_MAX: usize = 512;
/// Bundles whose status is kept. When it is full, the lowest ticket is forgotten.
pub const STATUSES_MAX: usize = 4_096;
/// A bundle on durable nonces never expires by itself. It must end within the five minutes for which clients poll.
pub(super) const LIFETIME: Duration = Duration::from_secs(240);
/// How often an offer is repeated, in case it or its rejection was lost.
pub(super) const RESEND_EVERY: Duration = Duration::from_millis(400);
/// Each missed window makes us aim one slot further ahead, up to this many: the network may be slower than the slots.
const SLOTS_AHEAD_MAX: u64 = 16;

/// How far a bundle from our RPC has come.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Status {
    /// None of the upcoming leaders runs Sundog.
    NoLeader,
    /// A leader may execute it up to this slot.
    Offered { leader: Pubkey, last_slot: Slot },
    /// One of its transactions is in a confirmed block, with the others or without them.
    Confirmed,
    /// A leader turned it down.
    Rejected { leader: Pubkey, rejection: Arc<Rejection> },
    /// It ran out of time, after it was offered for this many leader windows.
    Expired { windows: u64 },
    /// Too many bundles were pending.
    Overloaded,
    /// A fault made it lose its auction.
    Forfeited,
}

/// The status of recent bundles, by ticket.
pub type Statuses = BoundedMap<u64, Status>;

struct Pending {
    bundle: Bundle,
    submitted_at: Now,
    last_valid_block_height: Option<u64>,
    /// The leader that has it, and the last slot of that leader's window.
    offered: Option<(Pubkey, Slot)>,
    /// How many leader windows it has been offered for, including the current one.
    windows: u64,
}

impl Pending {
    /// Whether any of the bundle's transactions is among `signatures`.
    fn has_any_of(&self, signatures: &BTreeSet<&Signature>) -> bool {
        self.bundle
            .packets
            .iter()
            .filter_map(|packet| first_signature(packet))
            .any(|signature| signatures.contains(&signature))
    }
}

/// Our pending bundles, and the statuses of recent ones.
pub(super) struct Offers {
    /// By ticket.
    pending: BTreeMap<u64, Pending>,
    /// Shared with the published views, and copied only when it changes.
    pub(super) statuses: Arc<Statuses>,
    /// When all open offers are next repeated.
    pub(super) resend_at: Option<Now>,
}

impl Offers {
    pub(super) fn new() -> Self {
        let statuses = Arc::new(BoundedMap::new(STATUSES_MAX, Evict::Lowest));
        Self {
            pending: BTreeMap::new(),
            statuses,
            resend_at: None,
        }
    }

    pub(super) fn insert(&mut self, now: Now, ticket: u64, bundle: Bundle, last_valid_block_height: Option<u64>) {
        if self.pending.len() >= PENDING_MAX {
            self.finish(ticket, Status::Overloaded);
            return;
        }

        let pending = Pending {
            bundle,
            submitted_at: now,
            last_valid_block_height,
            offered: None,
            windows: 0,
        };
        self.pending.insert(ticket, pending);
        Arc::make_mut(&mut self.statuses).insert(ticket, Status::NoLeader);
        self.resend_at.get_or_insert(now.after(RESEND_EVERY));
    }

    /// The offers to send now, each with its leader.
    pub(super) fn take_due(
        &mut self,
        now: Now,
        leaders: &UpcomingLeaders,
        accepts_bundles: impl Fn(&Pubkey) -> bool,
    ) -> Vec<(Pubkey, Message)> {
        let is_resend_due = self.resend_at.is_some_and(|due| now.reached(due));
        if is_resend_due {
            self.resend_at = if self.pending.is_empty() {
                None
            } else {
                Some(now.after(RESEND_EVERY))
            };
        }

        let mut due = Vec::new();
        for (ticket, pending) in &mut self.pending {
            let missed_windows = pending.windows.saturating_sub(1);
            let first_slot = leaders.slot().saturating_add(missed_windows.min(SLOTS_AHEAD_MAX));
            let window = match pending.offered {
                // Stay with the same leader while the offer can still reach it in time.
                Some((_, last_slot)) if last_slot >= first_slot => pending.offered,
                _ => leaders.next_window(first_slot, &accepts_bundles),
            };

            let is_new = window != pending.offered;
            if is_new {
                pending.offered = window;
                let status = match window {
                    Some((leader, last_slot)) => {
                        pending.windows += 1;
                        Status::Offered { leader, last_slot }
                    }
                    None => Status::NoLeader,
                };
                Arc::make_mut(&mut self.statuses).insert(*ticket, status);
            }

            let Some((leader, last_slot)) = window else { continue };
            if is_new || is_resend_due {
                let id = OfferId {
                    ticket: *ticket,
                    last_slot,
                };
                let body = Body::Offer(pending.bundle.clone());
                due.push((leader, Message { id, body }));
            }
        }
        due
    }

    pub(super) fn on_rejected(&mut self, leader: Pubkey, id: OfferId, rejection: Rejection) {
        let Some(pending) = self.pending.get(&id.ticket) else {
            return;
        };
        // Ignore the rejection of an earlier offer, because the latest offer's leader could still land the bundle.
        if pending.offered != Some((leader, id.last_slot)) {
            return;
        }

        // Our own fork has the blockhash, so that leader may be on a fork that will lose. The next leader gets an offer.
        if rejection.cause == Cause::UnknownBlockhash && pending.last_valid_block_height.is_some() {
            return;
        }

        let rejection = Arc::new(rejection);
        self.finish(id.ticket, Status::Rejected { leader, rejection });
    }

    pub(super) fn on_confirmed(&mut self, signatures: &[Signature]) {
        if self.pending.is_empty() {
            return;
        }

        let confirmed = signatures.iter().collect_set();
        self.finish_where(|pending| {
            if pending.has_any_of(&confirmed) {
                Some(Status::Confirmed)
            } else {
                None
            }
        });
    }

    pub(super) fn expire(&mut self, now: Now, block_height: u64) {
        self.finish_where(|pending| {
            // On a stalled chain a blockhash stays valid, and the leader that has the offer could still land it.
            let has_expired = match pending.last_valid_block_height {
                Some(last) => last < block_height,
                None => now.since(pending.submitted_at) >= LIFETIME,
            };
            if has_expired {
                Some(Status::Expired {
                    windows: pending.windows,
                })
            } else {
                None
            }
        });
    }

    pub(super) fn check_invariants(&self) {
        assert!(
            self.pending.len() <= PENDING_MAX,
            "the pending bundles are within their capacity"
        );
        assert!(
            self.pending.is_empty() || self.resend_at.is_some(),
            "a pending bundle is offered again"
        );
    }

    /// Ends each pending bundle for which `outcome` returns a final status.
    fn finish_where(&mut self, outcome: impl Fn(&Pending) -> Option<Status>) {
        self.pending.retain(|ticket, pending| {
            let Some(status) = outcome(pending) else { return true };
            Arc::make_mut(&mut self.statuses).insert(*ticket, status);
            false
        });
    }

    pub(super) fn finish(&mut self, ticket: u64, status: Status) {
        self.pending.remove(&ticket);
        Arc::make_mut(&mut self.statuses).insert(ticket, status);
    }
}
