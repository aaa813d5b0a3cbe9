//! Who leads next, and the transactions to send to them.

use crate::lanes::CHECK_BATCH_MAX;
use crate::{Effect, ForwardingPolicy};
use bytes::Bytes;
use std::collections::BTreeMap;
use std::{net::SocketAddr, sync::Arc, time::Duration};
use sundog_types::peer::Addresses;
use sundog_types::{Effects, Now, Pubkey, Slot};

/// Which port of a leader something is sent to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum LeaderPort {
    /// The port for clients: for what this node's RPC accepted.
    Client,
    /// The port for forwarding validators: the leader knows not to forward it again.
    Relay,
}

/// The coming leaders, as far as they are known.
pub(crate) struct Horizon {
    me: Pubkey,
    slot: Duration,
    pub(crate) leaders: Arc<Vec<(Slot, Pubkey)>>,
    pub(crate) addresses: BTreeMap<Pubkey, Addresses>,
    tip: Slot,
    /// The last tip that was reported, and when.
    reported_tip: Option<(Slot, Now)>,
    pub(crate) policy: ForwardingPolicy,
}

impl Horizon {
    /// For the node `me`, on a chain with slots of this duration.
    pub(crate) fn new(me: Pubkey, slot: Duration) -> Self {
        Self {
            me,
            slot,
            leaders: Arc::default(),
            addresses: BTreeMap::new(),
            tip: Slot::ZERO,
            reported_tip: None,
            policy: ForwardingPolicy::NEXT_LEADERS,
        }
    }

    pub(crate) fn set_tip(&mut self, now: Now, tip: Slot) {
        self.reported_tip = Some((tip, now));
        self.tip = tip;
    }

    /// Advances the tip with time: a leader's window may end before a new tip is reported.
    pub(crate) fn pass_to(&mut self, now: Now) {
        if let Some((tip, since)) = self.reported_tip {
            let slots = now.since(since).as_micros() / self.slot.as_micros().max(1);
            self.tip = tip.saturating_add(u64::try_from(slots).unwrap_or(u64::MAX));
        }
    }

    fn ahead(&self) -> impl Iterator<Item = &(Slot, Pubkey)> {
        self.leaders.iter().filter(|(slot, _)| *slot >= self.tip)
    }

    /// Slots until this node leads, 0 if the current slot is its own; `None` if no known slot is.
    pub(crate) fn slots_to_own(&self) -> Option<u64> {
        let (slot, _) = self.ahead().find(|(_, leader)| *leader == self.me)?;
        Some(slot.get() - self.tip.get())
    }

    /// Whether this node leads so soon that it holds the transactions it receives.
    pub(crate) fn leads_soon(&self) -> bool {
        self.policy.hold_slots.is_none_or(|hold| self.slots_to_own().is_some_and(|slots| slots < hold))
    }

    /// Whether this node leads the slot after this one.
    pub(crate) fn leads_after(&self, slot: Slot) -> bool {
        !self.policy.forwards_mid_window && self.leaders.contains(&(slot.next(), self.me))
    }

    /// The next distinct leaders, which may include this node.
    pub(crate) fn next_leaders(&self) -> Vec<Pubkey> {
        self.policy.select_leaders(self.ahead().map(|(_, leader)| leader))
    }

    /// Whether this node is one of the next leaders.
    pub(crate) fn is_next(&self) -> bool {
        self.next_leaders().contains(&self.me)
    }
}

/// Collects the packets that go to the same port of the same leader.
#[derive(Default)]
pub(crate) struct Outbox {
    parcels: BTreeMap<(Pubkey, LeaderPort), (SocketAddr, Vec<Bytes>)>,
}

impl Outbox {
    /// Adds a packet for every next leader except this node. Returns for how many; 0 if none can be reached.
    pub(crate) fn put(&mut self, horizon: &Horizon, port: LeaderPort, packet: &Bytes) -> u64 {
        let mut count = 0;
        for leader in horizon.next_leaders() {
            let addresses = horizon.addresses.get(&leader).filter(|_| leader != horizon.me);
            let address = addresses.and_then(|addresses| match port {
                LeaderPort::Client => addresses.tpu_quic,
                LeaderPort::Relay => addresses.tpu_forwards_quic.or(addresses.tpu_quic),
            });
            if let Some(address) = address {
                let (_, packets) = self.parcels.entry((leader, port)).or_insert((address, Vec::new()));
                packets.push(packet.clone());
                count += 1;
            }
        }
        count
    }

    /// Turns the collected packets into effects of at most [`CHECK_BATCH_MAX`] transactions.
    pub(crate) fn send(&mut self, out: &mut Effects<Effect>) {
        for ((to, _), (addr, packets)) in std::mem::take(&mut self.parcels) {
            for batch in packets.chunks(CHECK_BATCH_MAX) {
                out.push(Effect::Forward { to, addr, transactions: batch.to_vec() });
            }
        }
    }
}
