//! Carries bundles whole from the node that accepted them to a Sundog leader (protocol/gulfstream.md#bundles).
//!
//! ```text
//!  SubmitBundle --> Offers --- offer ---> Auction --> CheckBundle --> 50 ms of bids --> take()
//!                      ^                     |
//!                      +----- rejection -----+
//! ```
//!
//! Offers and rejections leave a node as `SendBundleMessage`, and enter the other as `BundleMessages`.
//!
//! A bundle's transactions never enter the rest of Gulf Stream, so nothing can retry, forward or execute one alone.

mod auction;
mod offers;
#[cfg(test)]
mod tests;
mod wire;

pub use auction::{Auction, Candidate};
pub use offers::{PENDING_MAX, STATUSES_MAX, Status, Statuses};
pub use wire::{Bid, Cause, MESSAGE_BYTES_MAX, Message, Rejection, Submission, TRANSACTIONS_MAX, is_message};

use crate::{DropReason, Effect, leaders::UpcomingLeaders};
use offers::Offers;
use std::{collections::BTreeMap, net::SocketAddr, sync::Arc};
use sundog_types::peer::CLIENT_ID;
use sundog_types::{Effects, Now, Pubkey, Signature, Slot, compact::CompactCollect, machine::earliest, peer::Peer};
use wire::{Body, Bundle};

/// How far an offer's last slot may be from our estimate of the current one: twice the schedule that a sender knows.
const HORIZON_SLOTS: u64 = 64;

/// Sends our RPC's bundles to leaders, and receives bundles for our own blocks. A leader offers its bundles to itself.
pub struct Bundles {
    me: Pubkey,
    /// The TPU addresses of the Sundog nodes in gossip.
    peers: BTreeMap<Pubkey, SocketAddr>,
    offers: Offers,
    /// Whether an offer may be due, because a bundle arrived or time has passed.
    should_offer: bool,
    pub auction: Auction,
}

impl Bundles {
    pub(crate) fn new(me: Pubkey) -> Self {
        Self {
            me,
            peers: BTreeMap::new(),
            offers: Offers::new(),
            should_offer: false,
            auction: Auction::new(),
        }
    }

    /// What became of the bundles from our RPC.
    #[must_use]
    pub fn statuses(&self) -> Arc<Statuses> {
        Arc::clone(&self.offers.statuses)
    }

    /// Takes over the bundles that RPC accepted under the node's previous identity.
    pub const fn inherit(&mut self, predecessor: &mut Self) {
        std::mem::swap(&mut self.offers, &mut predecessor.offers);
    }

    /// For fault injection: fails a submission instead of offering it, as if it had lost its auction.
    pub fn forfeit(&mut self, submission: &Submission) {
        self.offers.finish(submission.ticket, Status::Forfeited);
    }

    pub(crate) fn set_peers(&mut self, peers: &[Peer]) {
        // No other client understands these messages.
        self.peers = peers
            .iter()
            .filter(|peer| peer.version.client == CLIENT_ID)
            .filter_map(|peer| Some((peer.identity, peer.addresses.tpu_quic?)))
            .collect_map();
    }

    pub(crate) fn on_submit(&mut self, now: Now, submission: Submission) {
        let Submission {
            ticket,
            tip_lamports,
            packets,
            last_valid_block_height,
        } = submission;
        let bundle = Bundle { tip_lamports, packets };
        self.offers.insert(now, ticket, bundle, last_valid_block_height);
        self.should_offer = true;
    }

    pub(crate) fn on_peer_message(
        &mut self,
        now: Now,
        from: Pubkey,
        message: Message,
        slot: Slot,
    ) -> Result<(), DropReason> {
        if message.id.last_slot > slot.saturating_add(HORIZON_SLOTS) {
            return Err(DropReason::NotLeadingSoon);
        }
        self.on_message(now, from, message)
    }

    pub(crate) fn on_tip(&mut self, now: Now, slot: Slot, block_height: u64) {
        self.offers.expire(now, block_height);
        // The clock may run ahead of our blocks, so leave a margin. `on_leading` expires bundles at the exact slot.
        self.auction.expire(slot.saturating_sub(HORIZON_SLOTS));
        self.should_offer = true;
    }

    pub(crate) fn on_leading(&mut self, slot: Slot) {
        self.auction.expire(slot);
        self.should_offer = true;
    }

    pub(crate) fn on_confirmed(&mut self, signatures: &[Signature]) {
        self.offers.on_confirmed(signatures);
    }

    pub(crate) fn on_timeout(&mut self, now: Now) {
        self.auction.close_if_due(now);
        self.should_offer = true;
    }

    /// Emits the offers, rejections and checks that are due.
    pub(crate) fn flush(&mut self, now: Now, leaders: &UpcomingLeaders, out: &mut Effects<Effect>) {
        if self.should_offer {
            self.should_offer = false;
            let accepts_bundles = |leader: &Pubkey| *leader == self.me || self.peers.contains_key(leader);
            for (leader, offer) in self.offers.take_due(now, leaders, accepts_bundles) {
                self.send(now, leader, offer, out);
            }
        }
        while let Some((sender, rejection)) = self.auction.outbox.pop() {
            self.send(now, sender, rejection, out);
        }
        while let Some(check) = self.auction.next_check() {
            out.push(check);
        }
    }

    pub(crate) fn poll_timeout(&self, now: Now) -> Option<Now> {
        if self.auction.outbox.is_empty() {
            earliest(self.offers.resend_at, self.auction.closes_at)
        } else {
            // The block producer rejects bundles between our inputs, so only a timeout sends those rejections promptly.
            Some(now)
        }
    }

    pub(crate) fn check_invariants(&self) {
        self.offers.check_invariants();
        self.auction.check_invariants();
    }

    fn on_message(&mut self, now: Now, from: Pubkey, Message { id, body }: Message) -> Result<(), DropReason> {
        match body {
            Body::Offer(bundle) => self.auction.on_offer(now, (from, id), bundle)?,
            Body::Rejected(rejection) => self.offers.on_rejected(from, id, rejection),
        }
        Ok(())
    }

    fn send(&mut self, now: Now, to: Pubkey, message: Message, out: &mut Effects<Effect>) {
        if to == self.me {
            // If our own auction is full, the offer is repeated like a lost one.
            let _ = self.on_message(now, to, message);
        } else if let Some(addr) = self.peers.get(&to) {
            out.push(Effect::SendBundleMessage {
                to,
                addr: *addr,
                message,
            });
        }
    }
}
