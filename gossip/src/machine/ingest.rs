//! Routes each incoming message through the parts, like Agave's `ClusterInfo::process_packets`.

use super::{Gossip, message_log::Body};
use crate::pull::{Caller, check_caller, should_insert_caller};
use crate::push::{Delivery, View};
use crate::wire::value::{CrdsData, CrdsValue};
use crate::wire::{CrdsFilter, Protocol};
use crate::{cluster_info::GossipRoute, health::shred_version_mismatch, ingress::rate_limiter::Sender};
use crate::{drops::DropReason, ports::Effect};
use std::net::SocketAddr;
use sundog_types::{Pubkey, ping::Pong};

impl Gossip {
    pub(super) fn handle_message(&mut self, from: SocketAddr, message: Protocol) -> Result<(), DropReason> {
        self.inspect_contacts(from, &message);

        let Self { cx, cluster, pings, .. } = self;
        match message {
            Protocol::PushMessage(relayer, values) => self.handle_push_message(from, relayer, &values),
            Protocol::PruneMessage(_, prune) => {
                self.push.handle_prune(cx, &prune, cluster)?;
                self.recorder.record(cx.now.unix_ms, from, Some(prune.pubkey), |_| {
                    Body::Prune(prune.prunes.into())
                });
            }
            Protocol::PullRequest(filter, caller) => self.handle_pull_request(from, &filter, &caller)?,
            Protocol::PullResponse(responder, values) => self.handle_pull_response(from, responder, &values),
            Protocol::PingMessage(ping) => {
                pings.handle_ping(cx, from, &ping)?;

                // An entrypoint answers our first request with a ping. Now that it has our pong, it will serve us.
                if self.entrypoints.should_retry_after_ping(cx.now, from) {
                    self.pull.pull_from_entrypoint(cx, from, cluster);
                }
            }
            Protocol::PongMessage(pong) => self.handle_pong(from, &pong)?,
        }
        Ok(())
    }

    /// Shows contact infos to the health monitor first, because the ones that reveal a problem are about to be dropped.
    fn inspect_contacts(&mut self, from: SocketAddr, message: &Protocol) {
        let Self {
            cx,
            cluster,
            pings,
            health,
            entrypoints,
            ..
        } = self;
        let is_request = matches!(message, Protocol::PullRequest(..));

        for peer in message.values().iter().filter_map(CrdsValue::contact) {
            if peer.from == cluster.id() {
                continue;
            }

            // A relayed contact info may be old, so it says nothing about its origin's clock.
            let is_skewed = peer.gossip() == Some(from) && health.sample_clock(cx, peer, pings, cluster.table());

            // We will not serve this caller. Show it our wallclock, or it would never find out why.
            let should_explain = is_skewed && is_request && cx.rate_limiter.allows_pull(cx.now, peer.from);
            if should_explain && let Some(ours) = cluster.my_contact_info() {
                cx.send_message(from, &Protocol::PullResponse(cluster.id(), vec![ours.clone()]));
            }

            if let Some(warning) = shred_version_mismatch(cx.now, from, peer, cluster, entrypoints) {
                health.warn(cx, warning);
            }
        }
    }

    fn handle_push_message(&mut self, from: SocketAddr, relayer: Pubkey, values: &[CrdsValue]) {
        // The relayer field is not signed. If we trusted it, anyone could get an honest relayer pruned.
        let relayer = self.verified_sender(relayer, from);

        let sender = self.pings.sender(&self.cx, &from);
        for value in values {
            let outcome = self.insert(value, GossipRoute::PushMessage, sender);
            self.cx.count_drop(outcome);
            self.recorder.record_value(value, outcome);

            // A verified peer knows an origin that we do not, so a pull has something to fetch.
            if outcome == Err(DropReason::UnknownOrigin) && relayer.is_some() {
                self.pull.pace.note_useful(self.cx.now);
            }

            let delivery = Delivery {
                label: value.label(),
                relayer,
                outcome,
            };
            self.push.record_delivery(&mut self.cx, delivery, &mut self.cluster);
        }
        self.recorder
            .record(self.cx.now.unix_ms, from, relayer, |values| Body::Push(values.into()));
    }

    fn handle_pull_request(
        &mut self,
        from: SocketAddr,
        filter: &CrdsFilter,
        value: &CrdsValue,
    ) -> Result<(), DropReason> {
        // `sanitize` also admits a caller with the retired kind of contact info, which we do not serve.
        let contact = value.contact().ok_or(DropReason::OtherChain)?;
        if contact.from == self.cluster.id() {
            self.cluster.check_duplicate_instance(&mut self.cx, value);
            return Err(DropReason::OwnName);
        }
        check_caller(self.cx.now, contact, self.cluster.shred_version())?;
        if !self.pings.space().allows(&from) {
            return Err(DropReason::Address);
        }

        let is_verified = self.pings.check(&mut self.cx, (contact.from, from));

        // Inserting a contact info pings the address that it advertises. An unverified caller that advertises another
        // address would thus cost two pings, which can outweigh its request.
        let may_insert = is_verified || contact.gossip() == Some(from);
        if may_insert && should_insert_caller(contact, self.cluster.table()) {
            self.insert_contact(from, value, GossipRoute::PullRequest);
        }

        if !is_verified {
            return Err(DropReason::Unproven);
        }
        if !self.cx.rate_limiter.allows_pull(self.cx.now, contact.from) {
            return Err(DropReason::IdentityRate);
        }

        let staked = self.cluster.table().stake(&contact.from) > 0;
        let caller = Caller {
            address: from,
            staked,
            wallclock: contact.wallclock,
        };
        let sent = self.pull.respond(&mut self.cx, filter, &caller, &self.cluster);
        self.recorder
            .record(self.cx.now.unix_ms, from, Some(contact.from), |_| {
                Body::PullRequest(sent)
            });
        Ok(())
    }

    fn handle_pull_response(&mut self, from: SocketAddr, responder: Pubkey, values: &[CrdsValue]) {
        let route = if self.cx.rate_limiter.was_requested(self.cx.now, &from) {
            GossipRoute::PullResponse
        } else {
            // Anyone can send a response, so an unsolicited one must meet the stricter rules for pushes.
            self.cx.metrics.unasked += 1;
            GossipRoute::PushMessage
        };

        let sender = self.pings.sender(&self.cx, &from);
        for value in values {
            let outcome = self.insert(value, route, sender);
            if outcome.is_ok() && route == GossipRoute::PullResponse {
                self.pull.pace.note_useful(self.cx.now);
            }
            self.cx.count_drop(outcome);
            self.recorder.record_value(value, outcome);
        }

        let responder = self.verified_sender(responder, from);
        self.recorder.record(self.cx.now.unix_ms, from, responder, |values| {
            Body::PullResponse(values.into())
        });
    }

    /// The identity that a message claims, if it came from that node's verified address.
    fn verified_sender(&self, claimed: Pubkey, from: SocketAddr) -> Option<Pubkey> {
        let address = View::new(self.cx.now, &self.cluster, &self.pings).verified_address(&claimed);
        if address == Some(from) { Some(claimed) } else { None }
    }

    fn handle_pong(&mut self, from: SocketAddr, pong: &Pong) -> Result<(), DropReason> {
        let is_staked = self.cluster.table().stake(&pong.from) > 0;
        self.pings.pong(self.cx.now, from, pong, is_staked)?;
        self.cx.metrics.proven += 1;

        let node = (pong.from, from);
        self.health.record_pong(self.cx.now, &node);
        if let Some(contact) = self.pings.take_waiting(&node) {
            self.insert_contact(from, &contact, GossipRoute::PullResponse);
        }
        Ok(())
    }

    fn insert_contact(&mut self, from: SocketAddr, contact: &CrdsValue, route: GossipRoute) {
        let outcome = self.insert(contact, route, self.pings.sender(&self.cx, &from));
        self.cx.count_drop(outcome);
    }

    /// Inserts a peer's value into the table, and hands it to the part that consumes its kind.
    fn insert(&mut self, value: &CrdsValue, route: GossipRoute, sender: Sender) -> Result<(), DropReason> {
        let Self { cx, cluster, pings, .. } = self;

        // Filter first, so that a useless value costs neither a ping nor its origin's rate limit.
        cluster.filter(cx, value, route)?;
        pings.verify_gossip_addr(cx, value, sender, cluster.table())?;
        if !cx.rate_limiter.allows_value(cx.now, value.origin(), value.label().kind) {
            return Err(DropReason::OriginRate);
        }
        let old_address = cluster.insert(cx, value, route)?;

        match value.data() {
            CrdsData::ContactInfo(peer) => {
                if self.entrypoints.note_contact(peer) {
                    cluster.adopt_shred_version(peer.shred_version);
                }
                let has_moved = peer.gossip() != old_address;
                self.push.add_peer(cx, peer, has_moved, cluster);
            }
            CrdsData::Vote(_, vote) => cx.effects.push(Effect::vote(vote)),
            CrdsData::EpochSlots(_, slots) => self.peer_slots.handle_epoch_slots(cx, slots, cluster.table()),
            CrdsData::DuplicateShred(index, chunk) => self.duplicates.handle_chunk(cx, *index, chunk, cluster.table()),
            _ => {}
        }
        Ok(())
    }
}
