//! Sends new values to a few peers, who relay them: Agave's `CrdsGossipPush` (protocol/gossip.md#push).
//!
//! A value's *origin* is the node that signed it, and a *relayer* is any node that pushes it to us. Pushing to nine
//! peers delivers most values nine times. So receivers prune their slowest relayers, which thins the flood to a few
//! paths per origin. Rotating the active set grows new paths in case those fail.
//!
//! ```text
//!  sending     new values in the table --> StakeGate --> ActiveSet, less the peers that pruned the origin --> push
//!  receiving   push --> Received scores the relayer --> within 20 values, PruneQueue gets the slow ones --> prune
//! ```

pub mod active;
pub(crate) mod gate;
mod loss;
mod prune;
pub(crate) mod received;

pub use crate::config::FANOUT;

use crate::cluster_info::{ClusterInfo, Roster};
use crate::ping::{Pings, send_ping};
use crate::wire::{Carrier, contact::ContactInfo};
use crate::{
    context::Context,
    table::{Table, is_fresh},
};
use active::{ActiveSet, Candidates, stake_bucket};
use bytes::Bytes;
use loss::LossEstimate;
use received::{PruneQueue, Received};
use std::net::SocketAddr;
use sundog_types::{Now, Pubkey, peer::Peer};

pub use gate::StakeGate;
pub(crate) use prune::Delivery;

/// The most values that one round pushes. The rest wait for the next round.
pub(crate) const VALUES_PER_ROUND: usize = 4_096;

/// Pushes values, and exchanges the prunes that decide who gets them.
#[doc(alias = "CrdsGossipPush")]
pub struct Push {
    /// The peers that we push to.
    active_set: ActiveSet,
    /// The scores of the peers that push to us.
    received: Received,
    prune_queue: PruneQueue,
    loss: LossEstimate,
    /// The table numbers its inserts. This is the first one that we have not pushed.
    cursor: u64,
    fanout: usize,
}

/// A batch of encoded values, and every address that gets exactly this batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PushBatch {
    pub to: Vec<SocketAddr>,
    pub values: Vec<Bytes>,
}

/// One value on its way to one receiver.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Route {
    to: SocketAddr,
    value_index: usize,
}

/// What a push reads from the other parts.
pub struct View<'a> {
    pub now: Now,
    pub table: &'a Table,
    pub pings: &'a Pings,
    /// Decides which values of unstaked origins are relayed.
    pub gate: &'a StakeGate,
    /// The fixed peer list of a large simulation.
    pub roster: Option<&'a Roster>,
}

impl<'a> View<'a> {
    pub(crate) fn new(now: Now, cluster: &'a ClusterInfo, pings: &'a Pings) -> Self {
        Self {
            now,
            table: cluster.table(),
            pings,
            gate: cluster.gate(),
            roster: cluster.roster(),
        }
    }

    /// A peer's gossip address, if it has answered a ping there.
    pub(crate) fn verified_address(&self, peer: &Pubkey) -> Option<SocketAddr> {
        let address = match self.roster {
            Some(roster) => roster.gossip_of(peer)?,
            None => self.table.contact(peer)?.gossip()?,
        };
        if self.pings.is_verified(self.now, &(*peer, address)) {
            Some(address)
        } else {
            None
        }
    }
}

impl Push {
    /// Starts with an empty active set. Each value will go to `fanout` peers.
    #[must_use]
    pub fn new(fanout: usize) -> Self {
        Self {
            active_set: ActiveSet::default(),
            received: Received::default(),
            prune_queue: PruneQueue::default(),
            loss: LossEstimate::default(),
            cursor: 0,
            fanout,
        }
    }

    /// Pushes the values that were inserted since the last call.
    pub(crate) fn flush(&mut self, cx: &mut Context, cluster: &mut ClusterInfo, pings: &Pings) {
        cluster.clear_push_deadline();
        if !self.is_done(cluster.table()) {
            for batch in self.collect(&View::new(cx.now, cluster, pings)) {
                send_batch(cx, &cluster.id(), &batch);
            }
        }
    }

    /// Whether the pushes that we receive often go missing.
    pub(crate) const fn is_lossy(&self) -> bool {
        self.loss.is_lossy()
    }

    /// Whether the cursor has caught up with the table.
    #[must_use]
    pub const fn is_done(&self, table: &Table) -> bool {
        self.cursor == table.next_order()
    }

    /// Advances the cursor by up to `VALUES_PER_ROUND` values, and chooses their receivers. Agave:
    /// `new_push_messages`.
    pub fn collect(&mut self, view: &View<'_>) -> Vec<PushBatch> {
        let mut new_values = view.table.since(self.cursor);
        let mut values = Vec::new();
        let mut routes = Vec::new();

        for (_, value) in new_values.by_ref().take(VALUES_PER_ROUND) {
            if !is_fresh(value.wallclock(), view.now.unix_ms) || !view.gate.may_push(value.data()) {
                continue;
            }

            // Each stake bucket has its own peers, so that high-stake nodes hear from each other first.
            let bucket = self.active_set.bucket(view.table.stake(&value.origin()));
            self.active_set
                .look_up(view.now, bucket, |peer| view.verified_address(peer));

            let add_route = |to| {
                routes.push(Route {
                    to,
                    value_index: values.len(),
                })
            };
            self.active_set
                .receivers(bucket, &value.origin(), self.fanout, add_route);
            values.push(value.bytes());
        }

        self.cursor = match new_values.next() {
            Some((first_unsent, _)) => first_unsent,
            None => view.table.next_order(),
        };
        group_into_batches(routes, &values)
    }

    /// Adds a peer to the active set if there is room, so that a small cluster need not wait for a rotation.
    /// `has_moved` says that its address is new to us.
    pub(crate) fn add_peer(&mut self, cx: &mut Context, peer: &ContactInfo, has_moved: bool, cluster: &ClusterInfo) {
        let Some(address) = peer.gossip() else { return };
        if peer.shred_version != cluster.shred_version() || !self.active_set.add_peer(peer.from, address) {
            return;
        }

        // The peer drops our other values until it has our contact info.
        if has_moved && let Some(ours) = cluster.my_contact_info() {
            let batch = PushBatch {
                to: vec![address],
                values: vec![ours.bytes().clone()],
            };
            send_batch(cx, &cluster.id(), &batch);
        }
    }

    /// Rotates the active set. Unverified candidates are skipped, but pinged so that they qualify next time.
    pub(crate) fn refresh_active_set(&mut self, cx: &mut Context, cluster: &ClusterInfo, pings: &mut Pings) {
        let mut due_pings = Vec::new();
        let mut is_verified = |peer: &Peer| {
            let Some(address) = peer.addresses.gossip else {
                return false;
            };
            let node = (peer.identity, address);
            if let Some(ping) = pings.ping_if_due(cx.now, node) {
                due_pings.push((address, ping));
            }
            pings.is_verified(cx.now, &node)
        };

        let top_bucket = stake_bucket(cluster.table().largest_stake());
        let candidates = Candidates {
            now: cx.now,
            me: cluster.id(),
            peers: cluster.peers(),
            top: top_bucket,
        };
        self.active_set.rotate(&candidates, &mut is_verified, &mut cx.rng);

        for (address, ping) in due_pings {
            send_ping(cx, address, ping);
        }
    }

    pub(crate) fn set_own_stake(&mut self, lamports: u64) {
        self.active_set.set_own_stake(lamports);
    }

    /// Each active peer's stake bucket and identity, and how many values we have pushed to it.
    pub fn active(&self) -> impl Iterator<Item = (usize, Pubkey, u64)> {
        self.active_set.peers()
    }

    /// An upper bound on the memory in use, in bytes.
    #[must_use]
    pub fn held_bytes(&self) -> usize {
        self.active_set.held_bytes() + self.received.held_bytes() + self.prune_queue.held_bytes()
    }

    pub(crate) fn check_invariants(&self, table: &Table) {
        assert!(
            self.cursor <= table.next_order(),
            "gossip: the push cursor must not pass the newest value"
        );
    }
}

/// The maximum of [`Push::held_bytes`].
pub(crate) const PUSH_BYTES_MAX: usize =
    active::ACTIVE_BYTES_MAX + received::RECEIVED_BYTES_MAX + received::PRUNE_QUEUE_BYTES_MAX;

/// Groups the receivers that get the same values, so that their datagrams are packed only once.
fn group_into_batches(mut routes: Vec<Route>, values: &[&Bytes]) -> Vec<PushBatch> {
    // Split the routes by receiver.
    routes.sort_unstable();
    let mut by_receiver: Vec<&[Route]> = routes.chunk_by(|a, b| a.to == b.to).collect();
    by_receiver.sort_by(|a, b| value_indexes(a).cmp(value_indexes(b)));

    let mut batches = Vec::new();
    for receivers in by_receiver.chunk_by(|a, b| value_indexes(a).eq(value_indexes(b))) {
        let to = receivers.iter().map(|routes| routes[0].to).collect();
        let values = value_indexes(receivers[0]).map(|index| values[index].clone()).collect();
        batches.push(PushBatch { to, values });
    }
    batches
}

fn value_indexes(routes: &[Route]) -> impl Iterator<Item = usize> {
    routes.iter().map(|route| route.value_index)
}

fn send_batch(cx: &mut Context, our_id: &Pubkey, batch: &PushBatch) {
    cx.metrics.pushed_out += (batch.to.len() * batch.values.len()) as u64;

    let datagrams = cx.pack(Carrier::Push, our_id, &batch.values);
    for address in &batch.to {
        for datagram in &datagrams {
            cx.send(*address, datagram.clone());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        CrdsData, CrdsValue,
        table::{Limits, Stakes},
        wire::slots::EpochSlots,
    };
    use solana_keypair::Keypair;
    use std::sync::Arc;
    use sundog_types::{
        peer::Addresses,
        ping::{Ping, Pong},
        sign::{Identity, Sign as _},
    };

    const NOW: Now = Now {
        mono_us: 1_000_000,
        unix_ms: 1_760_000_000_000,
    };

    fn signer(number: u8) -> Identity {
        Identity::new(Keypair::new_from_array([number; 32]))
    }

    fn address(number: u8) -> SocketAddr {
        SocketAddr::new([10, 0, 0, number].into(), 8_000)
    }

    fn contact(number: u8) -> CrdsValue {
        let signer = signer(number);
        let addresses = Addresses {
            gossip: Some(address(number)),
            ..Addresses::default()
        };
        let mut info = ContactInfo::new(signer.identity(), 1, 7, &addresses, None);
        info.wallclock = NOW.unix_ms;
        CrdsValue::sign(CrdsData::ContactInfo(Box::new(info)), &signer)
    }

    fn slots(number: u8, index: u8, wallclock: u64) -> CrdsValue {
        let signer = signer(number);
        let data = EpochSlots {
            from: signer.identity(),
            parts: Vec::new(),
            wallclock,
        };
        CrdsValue::sign(CrdsData::EpochSlots(index, data), &signer)
    }

    fn verify(pings: &mut Pings, number: u8) {
        let address = address(number);
        let node = (signer(number).identity(), address);
        let Ping { token, .. } = pings.ping_if_due(NOW, node).expect("the first ping is due");
        let pong = Pong::answer(&token, &signer(number));
        assert!(pings.pong(NOW, address, &pong, false).is_ok());
    }

    #[test]
    fn under_alpenglow_a_contact_info_shares_no_datagram_with_another_kind() {
        let values = [slots(1, 0, 5), contact(1), slots(2, 0, 5), contact(2)].map(|value| value.bytes().clone());
        let packed = |order: &[usize]| {
            let values = Vec::from_iter(order.iter().map(|index| values[*index].clone()));
            crate::wire::pack(Carrier::Push, &Pubkey::default(), &values)
        };
        let mut cx = Context::new(NOW, rand::SeedableRng::seed_from_u64(0), crate::PacketLimits::default());
        assert_eq!(cx.pack(Carrier::Push, &Pubkey::default(), &values).len(), 1);

        cx.separates_contact_infos = true;
        assert_eq!(
            cx.pack(Carrier::Push, &Pubkey::default(), &values),
            [packed(&[1, 3]), packed(&[0, 2])].concat()
        );
    }

    #[test]
    fn pushes_skip_stale_values_and_are_limited_per_round() {
        let me = Arc::new(signer(0));
        let mut pings = Pings::new(me.clone(), [1; 32]);
        let mut table = Table::new(me.identity(), Limits::default());
        let gate = StakeGate::new(Stakes::default());
        let mut push = Push::new(FANOUT);
        for number in 1..=40 {
            table.insert(NOW, contact(number));
            push.active_set.add_peer(signer(number).identity(), address(number));
        }
        for number in 1..=5 {
            verify(&mut pings, number);
        }
        let mut left = 5_000;
        'fill: for number in 1..=40 {
            for index in 0..200 {
                if left == 0 {
                    break 'fill;
                }
                left -= 1;
                table.insert(NOW, slots(number, index, NOW.unix_ms));
            }
        }
        table.insert(NOW, slots(39, 0, NOW.unix_ms - 15_001));
        let held = table.len();
        let view = View {
            now: NOW,
            table: &table,
            pings: &pings,
            gate: &gate,
            roster: None,
        };
        let mut pushed = Vec::new();
        while !push.is_done(&table) {
            let batches = push.collect(&view);
            let mut values: Vec<&Bytes> = batches.iter().flat_map(|batch| &batch.values).collect();
            values.sort();
            values.dedup();
            pushed.push(values.len());
            for batch in &batches {
                assert!(
                    batch
                        .to
                        .iter()
                        .all(|to| (1..=5).map(address).any(|verified| verified == *to)),
                    "only verified peers get pushes"
                );
            }
        }
        assert_eq!(pushed, [VALUES_PER_ROUND, held - VALUES_PER_ROUND - 1]);
        assert!(push.collect(&view).is_empty());
    }
}
