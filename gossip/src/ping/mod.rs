//! Verifies that a node really listens at its address: Agave's `PingCache` (protocol/gossip.md#ping).
//!
//! Anyone can spoof a victim's UDP address, or advertise it in a contact info. So we send the address a ping with an
//! unguessable token, and trust it only once a signed pong comes back. Until then, three rules protect the victim:
//!
//! - It gets nothing but pings and pongs, of 132 bytes each. The exceptions are our entrypoints and known peers.
//! - We never amplify traffic. Whatever triggers a ping or a pong is at least as large.
//! - Pings to an address that was merely advertised are rate limited. A node that is staked, or that contacts us
//!   itself, skips the limits on its address, so an attacker cannot lock it out by using them up.
//!
//! Agave drops a contact info with an unverified address. We hold it until the pong arrives, which saves a joining node
//! a round of pulls.
//!
//! A pong verifies one identity at one address. In this file, a `node` is such a pair, and its type is [`NodeAddress`].

mod address_space;
#[cfg(test)]
mod tests;

use crate::wire::{Protocol, value::CrdsValue};
use crate::{config::GossipConfig, context::Context, drops::DropReason, ingress::rate_limiter::Sender, table::Table};
use std::{net::SocketAddr, sync::Arc, time::Duration};
use sundog_types::bounded::{Recent, before};
use sundog_types::ping::{AddressProofs, NodeAddress, Ping, PingPause, Pong};
use sundog_types::rate::{Buckets, Host, Rate};
use sundog_types::{Now, sign::Sign};

pub use address_space::AddressSpace;
pub(crate) use address_space::gossip_node;

/// How many verified nodes we remember, and how many outstanding pings. This is Agave's figure, 15 times the table's
/// capacity. The oldest node is evicted, and will be pinged again.
pub const ADDRESSES_MAX: usize = 126_976;

/// A host with this many verified nodes can add no unstaked ones, so that one machine cannot fill the table.
pub const NODES_PER_HOST_MAX: u32 = 512;

/// The wait before we repeat a ping. Agave always waits 20 s, which makes joining over a lossy network slow.
const BACKOFF: PingPause = PingPause {
    first: Duration::from_millis(200),
    longest: Duration::from_secs(20),
};

/// Pings to one advertised address. Only one node can listen there, so the burst only has to cover packet loss.
pub const ADVERTISED_ADDRESS_RATE: Rate = Rate {
    per_second: 1,
    burst: 8,
};

/// Pings to all advertised ports of one [`Host`].
pub const ADVERTISED_HOST_RATE: Rate = Rate {
    per_second: 8,
    burst: 64,
};

/// How many advertised addresses, and how many hosts, get their own token bucket. The rest share one.
pub(crate) const ADVERTISED_MAX: usize = 16_384;

/// How many contact infos may wait for a pong: twice what one sender may advertise before they time out. The oldest is
/// evicted, and comes again with a later push or pull.
pub const WAITING_MAX: usize = 2_048;

/// How long a contact info waits for its pong. This allows for a few lost pings.
const WAITING_TIMEOUT: Duration = Duration::from_secs(5);

/// The memory of the largest decoded contact info, which fills its datagram with sockets.
const CONTACT_BYTES_MAX: usize = 8_192;

/// Exchanges pings and pongs, and remembers which nodes are verified.
#[doc(alias = "PingCache")]
pub struct Pings {
    signer: Arc<dyn Sign>,
    space: AddressSpace,
    /// The pings that are outstanding, and the pongs that have not expired.
    proofs: AddressProofs,
    /// Set in a simulation with a [`Roster`](crate::Roster), where every address counts as verified.
    trusts_everyone: bool,
    advertised_addresses: Buckets<SocketAddr>,
    advertised_hosts: Buckets<Host>,
    /// The newest contact info of each node that owes us a pong.
    waiting: Recent<NodeAddress, CrdsValue>,
}

impl Pings {
    /// Starts with no verified node. Ping tokens are derived from `secret`.
    #[must_use]
    pub fn new(signer: Arc<dyn Sign>, secret: [u8; 32]) -> Self {
        Self {
            signer,
            space: AddressSpace::Public,
            proofs: AddressProofs::new(secret, BACKOFF, ADDRESSES_MAX),
            trusts_everyone: false,
            advertised_addresses: Buckets::new(ADVERTISED_MAX),
            advertised_hosts: Buckets::new(ADVERTISED_MAX),
            waiting: Recent::new(WAITING_MAX),
        }
    }

    pub(crate) fn with_config(self, config: &GossipConfig) -> Self {
        Self {
            space: AddressSpace::new(config.allow_private),
            trusts_everyone: config.roster.is_some(),
            ..self
        }
    }

    pub(crate) fn space(&self) -> AddressSpace {
        self.space
    }

    /// Whether this identity has recently answered a ping at this address.
    #[must_use]
    pub(crate) fn is_verified(&self, now: Now, node: &NodeAddress) -> bool {
        self.trusts_everyone || self.proofs.status(now, node).proven
    }

    /// Whether any identity is verified at this address.
    #[must_use]
    pub(crate) fn is_verified_address(&self, address: &SocketAddr) -> bool {
        self.trusts_everyone || self.proofs.has_proven(address)
    }

    pub(crate) fn awaits_pong(&self, node: &NodeAddress) -> bool {
        self.proofs.is_pinged(node)
    }

    /// Classifies a source address for the rate limiter.
    pub(crate) fn sender(&self, cx: &Context, from: &SocketAddr) -> Sender {
        cx.rate_limiter.sender(cx.now, from, self.is_verified_address(from))
    }

    /// Whether a node is verified at an address that it called from, or that we chose. Pings it if a ping is due.
    pub(crate) fn check(&mut self, cx: &mut Context, node @ (_, address): NodeAddress) -> bool {
        if let Some(ping) = self.ping_if_due(cx.now, node) {
            send_ping(cx, address, ping);
        }
        self.is_verified(cx.now, &node)
    }

    /// Like [`Self::check`], for an address that `sender` merely advertised. Returns `Ok(false)` while we wait for the
    /// pong, and fails if the rate limits allow no ping.
    pub(crate) fn check_advertised(
        &mut self,
        cx: &mut Context,
        node @ (identity, address): NodeAddress,
        sender: Sender,
        table: &Table,
    ) -> Result<bool, DropReason> {
        let is_verified = self.is_verified(cx.now, &node);
        if !is_verified && !self.awaits_pong(&node) && !cx.rate_limiter.allows_introduction(cx.now, sender) {
            return Err(DropReason::Introductions);
        }

        if let Some(ping) = self.ping_advertised(cx.now, node, table.stake(&identity) > 0) {
            send_ping(cx, address, ping);
        }
        if is_verified || self.awaits_pong(&node) {
            Ok(is_verified)
        } else {
            Err(DropReason::Introductions)
        }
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
        let node = gossip_node(contact, self.space).ok_or(DropReason::Address)?;
        if self.check_advertised(cx, node, sender, table)? {
            return Ok(());
        }

        // As in the table, the instance that started later wins, and then the later wallclock.
        let held = self.waiting.get(&node).and_then(|(_, held)| held.contact());
        if held.is_none_or(|held| (contact.outset, contact.wallclock) > (held.outset, held.wallclock)) {
            self.waiting.note(cx.now, node, value.clone());
        }
        Err(DropReason::Unproven)
    }

    /// Signs a ping for the caller to send, and records it as outstanding.
    pub fn ping(&mut self, now: Now, node: NodeAddress) -> Ping {
        Ping::new(self.proofs.ping(now, node), &*self.signer)
    }

    /// Like [`Self::ping`], unless the node's last pong or our last ping is still fresh.
    pub(crate) fn ping_if_due(&mut self, now: Now, node: NodeAddress) -> Option<Ping> {
        if !self.is_ping_due(now, &node) {
            return None;
        }
        Some(self.ping(now, node))
    }

    /// Like [`Self::ping_if_due`], within the rate limits for an address that a contact info advertises.
    pub(crate) fn ping_advertised(
        &mut self,
        now: Now,
        node @ (_, address): NodeAddress,
        is_staked: bool,
    ) -> Option<Ping> {
        let is_exempt = is_staked || self.is_verified(now, &node);
        if !self.is_ping_due(now, &node) {
            return None;
        }
        if !is_exempt && !self.take_advertised_token(now, address) {
            return None;
        }
        Some(self.ping(now, node))
    }

    fn is_ping_due(&self, now: Now, node: &NodeAddress) -> bool {
        !self.trusts_everyone && self.proofs.status(now, node).due
    }

    fn take_advertised_token(&mut self, now: Now, address: SocketAddr) -> bool {
        self.advertised_addresses.take(now, address, ADVERTISED_ADDRESS_RATE)
            && self
                .advertised_hosts
                .take(now, Host::of(&address), ADVERTISED_HOST_RATE)
    }

    /// Answers a ping, even from an unverified peer: a pong is no larger, so it amplifies nothing.
    pub(crate) fn handle_ping(&self, cx: &mut Context, from: SocketAddr, ping: &Ping) -> Result<(), DropReason> {
        if !self.space.allows(&from) {
            return Err(DropReason::Address);
        }
        if !cx.rate_limiter.allows_ping(cx.now, self.sender(cx, &from)) {
            return Err(DropReason::PingRate);
        }

        cx.metrics.pings_answered += 1;
        cx.send_message(from, &Protocol::PongMessage(Pong::answer(&ping.token, &*self.signer)));
        Ok(())
    }

    /// Handles a pong, and marks its sender as verified.
    ///
    /// # Errors
    /// [`DropReason::Unexpected`] if it matches none of our recent pings, and [`DropReason::HostFull`] if the sender's
    /// host has reached [`NODES_PER_HOST_MAX`].
    pub(crate) fn pong(&mut self, now: Now, from: SocketAddr, pong: &Pong, is_staked: bool) -> Result<(), DropReason> {
        let node = (pong.from, from);
        if !self.awaits_pong(&node) || !self.proofs.expects(now, &node, &pong.hash) {
            return Err(DropReason::Unexpected);
        }

        // A node that is already verified may renew its pong, because that adds nothing to its host's count.
        let is_host_full = self.proofs.on_host(&Host::of(&from)) >= NODES_PER_HOST_MAX;
        if is_host_full && !is_staked && !self.proofs.status(now, &node).proven {
            return Err(DropReason::HostFull);
        }

        self.proofs.prove(now, node);
        Ok(())
    }

    /// Releases the contact info that was waiting for this node's pong.
    pub(crate) fn take_waiting(&mut self, node: &NodeAddress) -> Option<CrdsValue> {
        self.waiting.remove(node)
    }

    pub(crate) fn waiting_len(&self) -> usize {
        self.waiting.len()
    }

    /// Forgets the pings, pongs and waiting contact infos that have expired.
    pub(crate) fn forget_old(&mut self, now: Now) {
        self.proofs.forget_old(now);
        self.waiting.forget_before(before(now, WAITING_TIMEOUT));
    }

    /// An upper bound on the memory in use, in bytes.
    #[must_use]
    pub fn held_bytes(&self) -> usize {
        let waiting = self.waiting.held_bytes() + self.waiting.values().map(CrdsValue::held_bytes).sum::<usize>();
        self.proofs.held_bytes() + self.advertised_addresses.held_bytes() + self.advertised_hosts.held_bytes() + waiting
    }

    pub(crate) fn check_invariants(&self) {
        assert!(
            self.waiting.len() <= WAITING_MAX,
            "gossip: too many contact infos wait for a pong"
        );
    }
}

/// The maximum of [`Pings::held_bytes`].
pub(crate) const PINGS_BYTES_MAX: usize = AddressProofs::held_bytes_at(ADDRESSES_MAX)
    + Buckets::<SocketAddr>::held_bytes_at(ADVERTISED_MAX)
    + Buckets::<Host>::held_bytes_at(ADVERTISED_MAX)
    + Recent::<NodeAddress, CrdsValue>::held_bytes_at(WAITING_MAX)
    + WAITING_MAX * CONTACT_BYTES_MAX;

/// Sends a ping, and tells the rate limiter to expect the pong.
pub(crate) fn send_ping(cx: &mut Context, to: SocketAddr, ping: Ping) {
    cx.rate_limiter.note_pinged(cx.now, to);
    cx.metrics.pings_out += 1;
    cx.send_message(to, &Protocol::PingMessage(ping));
}
