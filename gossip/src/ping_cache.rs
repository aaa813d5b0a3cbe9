//! Decides which addresses we talk to, and how much.
//!
//! Anyone can forge a UDP source address or advertise a victim's, so an address must answer a ping before it gets
//! anything larger. [`crate::ping`] has the rules. This part runs the exchange, and owns the rate limits because they
//! depend on its outcome.
//!
//! Agave's `PingCache` (`ping_pong.rs`) does the same, but its caller drops a contact info with an unverified address.
//! We hold it until the pong arrives, which saves a joining node a round of pulls.

use crate::{
    config::GossipConfig,
    context::Context,
    drops::DropReason,
    limits::{Intake, Sender},
    ping::Pings,
    push::gossip_place,
    registry::AddressSpace,
    table::Table,
    wire::{Protocol, value::CrdsValue},
};
use std::{net::SocketAddr, sync::Arc, time::Duration};
use sundog_types::{
    Now,
    bounded::{Recent, before},
    ping::{Ping, Place, Pong},
    sign::Sign,
};

/// Contact infos that may wait for a pong: twice what one sender may advertise before they time out. When full, the
/// oldest is dropped, and comes again with a later push or pull.
pub const WAITING_MAX: usize = 2_048;

/// How long a contact info waits for its pong. This allows for a few lost pings.
const WAITING_TIMEOUT: Duration = Duration::from_secs(5);

pub(crate) struct PingCache {
    signer: Arc<dyn Sign>,
    pub(crate) space: AddressSpace,
    pub(crate) pings: Pings,
    pub(crate) limits: Intake,
    /// The newest contact info for each address that owes us a pong.
    waiting: Recent<Place, CrdsValue>,
}

impl PingCache {
    pub(crate) fn new(config: &GossipConfig, signer: Arc<dyn Sign>, secret: [u8; 32]) -> Self {
        let mut pings = Pings::new(signer.clone(), secret);
        pings.trusting = config.roster.is_some();
        let space = AddressSpace::new(config.allow_private);
        Self { signer, space, pings, limits: Intake::new(config.packet_limits), waiting: Recent::new(WAITING_MAX) }
    }

    /// Classifies a source address for the rate limits.
    pub(crate) fn sender(&self, now: Now, from: &SocketAddr) -> Sender {
        self.limits.sender(now, from, self.pings.has_proven(from))
    }

    /// Whether a node is verified at an address that it called from, or that we chose. Pings it if a ping is due.
    pub(crate) fn check(&mut self, cx: &mut Context, node: Place) -> bool {
        if let Some(ping) = self.pings.ping_if_due(cx.now, node) {
            self.send_ping(cx, node.1, ping);
        }
        self.pings.is_proven(cx.now, &node)
    }

    /// Like [`Self::check`], for an address that `sender` merely advertised. It may be a victim's, so these pings are
    /// rate limited. Fails if the node is unverified and no ping is in flight.
    pub(crate) fn check_advertised(
        &mut self,
        cx: &mut Context,
        node: Place,
        sender: Sender,
        table: &Table,
    ) -> Result<bool, DropReason> {
        let is_verified = self.pings.is_proven(cx.now, &node);
        if !is_verified && !self.is_pinged(&node) && !self.limits.allows_introduction(cx.now, sender) {
            return Err(DropReason::Introductions);
        }

        let (identity, address) = node;
        if let Some(ping) = self.pings.ping_if_named(cx.now, node, table.stake(&identity) > 0) {
            self.send_ping(cx, address, ping);
        }
        if is_verified || self.is_pinged(&node) { Ok(is_verified) } else { Err(DropReason::Introductions) }
    }

    /// Holds back a contact info until its gossip address is verified. Other values pass.
    pub(crate) fn verify_gossip_addr(
        &mut self,
        cx: &mut Context,
        value: &CrdsValue,
        sender: Sender,
        table: &Table,
    ) -> Result<(), DropReason> {
        let Some(contact) = value.contact() else { return Ok(()) };
        let node = gossip_place(contact, self.space).ok_or(DropReason::Address)?;
        if self.check_advertised(cx, node, sender, table)? {
            return Ok(());
        }

        let held = self.waiting.get(&node).and_then(|(_, held)| held.contact());
        if held.is_none_or(|held| (contact.outset, contact.wallclock) > (held.outset, held.wallclock)) {
            self.waiting.note(cx.now, node, value.clone());
        }
        Err(DropReason::Unproven)
    }

    /// Answers a ping, even from an unverified peer: a pong is no larger, so it amplifies nothing.
    pub(crate) fn handle_ping(&mut self, cx: &mut Context, from: SocketAddr, ping: &Ping) -> Result<(), DropReason> {
        if !self.space.allows(&from) {
            return Err(DropReason::Address);
        }
        if !self.limits.allows_ping(cx.now, self.sender(cx.now, &from)) {
            return Err(DropReason::PingRate);
        }

        cx.metrics.pings_answered += 1;
        cx.send_message(from, &Protocol::PongMessage(Pong::answer(&ping.token, &*self.signer)));
        Ok(())
    }

    /// Marks the sender as verified, and releases the contact info that was waiting for this.
    pub(crate) fn handle_pong(
        &mut self,
        cx: &mut Context,
        from: SocketAddr,
        pong: &Pong,
        table: &Table,
    ) -> Result<Option<CrdsValue>, DropReason> {
        self.pings.pong(cx.now, from, pong, table.stake(&pong.from) > 0)?;
        cx.metrics.proven += 1;
        Ok(self.waiting.remove(&(pong.from, from)))
    }

    pub(crate) fn is_pinged(&self, node: &Place) -> bool {
        self.pings.proofs.is_pinged(node)
    }

    pub(crate) fn send_ping(&mut self, cx: &mut Context, to: SocketAddr, ping: Ping) {
        // Pinged addresses have their own rate limit, so a flood from unverified peers cannot crowd out the pong.
        self.limits.pinged.note(cx.now, to, ());
        cx.metrics.pings_out += 1;
        cx.send_message(to, &Protocol::PingMessage(ping));
    }

    pub(crate) fn purge(&mut self, now: Now) {
        self.pings.proofs.forget_old(now);
        self.limits.forget_old(now);
        self.waiting.forget_before(before(now, WAITING_TIMEOUT));
    }

    pub(crate) fn waiting_len(&self) -> usize {
        self.waiting.len()
    }

    pub(crate) fn held_bytes(&self) -> usize {
        let contacts: usize = self.waiting.values().map(CrdsValue::held_bytes).sum();
        contacts + self.waiting.held_bytes() + self.pings.held_bytes() + self.limits.held_bytes()
    }

    pub(crate) fn check_invariants(&self) {
        assert!(self.waiting.len() <= WAITING_MAX, "gossip: too many contact infos wait for a pong");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        Effect,
        cluster_info::tests::{address, config, contact_info, node, signer},
    };

    #[test]
    fn a_contact_info_waits_for_a_pong_from_its_own_address() {
        let (mut cx, cluster) = node(1);
        let mut cache = PingCache::new(&config(1), signer(1), [0; 32]);
        let (value, relayer) = (contact_info(2), cache.sender(cx.now, &address(3)));
        assert_eq!(cache.verify_gossip_addr(&mut cx, &value, relayer, &cluster.table), Err(DropReason::Unproven));

        let [Effect::Send { to, bytes }] = &cx.effects[..] else { panic!("{:?}", cx.effects) };
        let Ok(Protocol::PingMessage(ping)) = Protocol::decode(bytes) else { panic!("not a ping") };
        assert_eq!(*to, address(2));

        let pong = Pong::answer(&ping.token, &*signer(2));
        assert_eq!(cache.handle_pong(&mut cx, address(3), &pong, &cluster.table), Err(DropReason::Unexpected));
        assert_eq!(cache.handle_pong(&mut cx, address(2), &pong, &cluster.table), Ok(Some(value.clone())));
        assert_eq!(cache.verify_gossip_addr(&mut cx, &value, relayer, &cluster.table), Ok(()));
    }
}
