//! This node's view of the cluster: the CRDS table, the peer list derived from it, and our own values.
//!
//! Every value enters the table here, whether we signed it or a peer sent it, so every insert also schedules a push
//! and invalidates the peer list if it has to. Agave's `ClusterInfo` (`cluster_info.rs`) has the same role.
//!
//! A value's *origin* is the node that signed it, and its *label* is its key in the table. An *instance* is one run of
//! a node, and a contact info's `outset` is the time when that run started.
//!
//! Only very large simulations have a [`Roster`]: a fixed peer list that replaces discovery. It names a few *tracked*
//! nodes, and only their values are gossiped. A real node has no roster, and so tracks every node.

pub(crate) mod registry;
mod roster;

use crate::table::{InsertOutcome, Stakes, Table, is_fresh, is_from_the_future};
use crate::wire::value::{CrdsData, CrdsValue, Kind, Label};
use crate::wire::{contact::ContactInfo, duplicate::DuplicateProof};
use crate::{config::GossipConfig, context::Context, drops::DropReason, ports::Effect};
use crate::{ping::AddressSpace, publish::Publisher, push::StakeGate};
use registry::{Refresh, Registry};
use solana_transaction::versioned::VersionedTransaction;
use std::{net::SocketAddr, sync::Arc, time::Duration};
use sundog_types::peer::{Addresses, Peer};
use sundog_types::{Now, Pubkey, Slot, machine::earliest, sign::Sign};

pub use roster::Roster;

/// The kind of message that carried a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum GossipRoute {
    PushMessage,
    PullResponse,
    /// The value is the caller's contact info.
    PullRequest,
}

pub(crate) struct ClusterInfo {
    id: Pubkey,
    /// Zero until we adopt an entrypoint's.
    shred_version: u16,
    table: Table,
    /// The peer list.
    registry: Registry,
    /// Restricts what unstaked nodes may publish in a large cluster.
    gate: StakeGate,
    pub(crate) publisher: Publisher,
    /// `None` except in very large simulations.
    roster: Option<Roster>,
    /// Our contact info, if the roster keeps our values out of the table. Pull requests still have to carry it.
    untracked_contact: Option<CrdsValue>,
    /// How long a relayed value waits for others to share its datagram.
    push_delay: Duration,
    /// When the values inserted since the last push must go out.
    push_deadline: Option<Now>,
}

impl ClusterInfo {
    pub(crate) fn new(config: &GossipConfig, signer: Arc<dyn Sign>, now: Now) -> Self {
        let id = signer.identity();
        let peers = config
            .roster
            .as_ref()
            .map(|roster| roster.peers.clone())
            .unwrap_or_default();
        Self {
            id,
            shred_version: config.shred_version,
            table: Table::new(id, config.limits),
            registry: Registry::new(AddressSpace::new(config.allow_private), now, peers),
            gate: StakeGate::new(Stakes::default()),
            publisher: Publisher::new(config, signer, now),
            roster: config.roster.clone(),
            untracked_contact: None,
            push_delay: config.push_delay,
            push_deadline: None,
        }
    }

    pub(crate) fn id(&self) -> Pubkey {
        self.id
    }

    pub(crate) const fn shred_version(&self) -> u16 {
        self.shred_version
    }

    pub(crate) const fn table(&self) -> &Table {
        &self.table
    }

    pub(crate) const fn peers(&self) -> &Arc<Vec<Peer>> {
        self.registry.peers()
    }

    pub(crate) fn gate(&self) -> &StakeGate {
        &self.gate
    }

    pub(crate) fn roster(&self) -> Option<&Roster> {
        self.roster.as_ref()
    }

    pub(crate) fn own_stake(&self) -> u64 {
        self.table.stake(&self.id)
    }

    /// Whether no other node is known.
    pub(crate) fn is_alone(&self) -> bool {
        self.table.origins().all(|origin| *origin == self.id)
    }

    pub(crate) fn is_missing_staked_nodes(&self) -> bool {
        self.gate
            .staked()
            .any(|node| *node != self.id && self.table.contact(node).is_none())
    }

    /// How long ago each staked node's newest value arrived, with the node's stake.
    pub(crate) fn staked_silences(&self, now: Now) -> impl Iterator<Item = (Duration, u64)> {
        self.gate.staked().map(move |node| {
            let ages = self.table.values_of(node).map(|(_, entry)| now.since(entry.received));
            (ages.min().unwrap_or(Duration::MAX), self.table.stake(node))
        })
    }

    /// Whether a node's values enter the table. Only a roster can exclude a node.
    fn is_tracked(&self, node: &Pubkey) -> bool {
        self.roster.as_ref().is_none_or(|roster| roster.tracks(node))
    }

    pub(crate) fn set_stakes(&mut self, stakes: Stakes) {
        self.gate = StakeGate::new(stakes.clone());
        self.publisher.set_stakes(&stakes);
        self.table.set_stakes(stakes);
        self.registry.request_refresh(Refresh::NextRound);
    }

    /// Joins an entrypoint's chain, unless we are on one already.
    pub(crate) fn adopt_shred_version(&mut self, shred_version: u16) {
        if self.shred_version == 0 {
            self.shred_version = shred_version;
            self.registry.request_refresh(Refresh::NextRound);
        }
    }

    /// Gives the node a new peer list if the last one is out of date.
    pub(crate) fn report_peers(&mut self, cx: &mut Context) {
        if self.roster.is_none()
            && let Some(peers) = self.registry.refresh(cx.now, &self.table, self.shred_version)
        {
            cx.effects.push(Effect::Peers(peers));
        }
    }

    /// Removes the values of nodes that have gone silent.
    pub(crate) fn purge(&mut self, cx: &mut Context) {
        let expired = self.table.expire(cx.now);
        cx.metrics.expired += expired as u64;
        cx.metrics.evicted = self.table.evicted;
        if expired > 0 {
            self.registry.request_refresh(Refresh::NextRound);
        }
    }

    pub(crate) fn held_bytes(&self) -> usize {
        self.table.held_bytes() + self.publisher.held_bytes() + self.registry.held_bytes()
    }

    pub(crate) fn push_deadline(&self) -> Option<Now> {
        self.push_deadline
    }

    pub(crate) fn clear_push_deadline(&mut self) {
        self.push_deadline = None;
    }

    fn push_by(&mut self, deadline: Now) {
        self.push_deadline = earliest(self.push_deadline, Some(deadline));
    }
}

/// Values from other nodes.
impl ClusterInfo {
    /// Checks that a value is new, recent and from our chain. Agave: `should_retain_crds_value` and `Crds::upserts`.
    pub(crate) fn filter(&mut self, cx: &mut Context, value: &CrdsValue, route: GossipRoute) -> Result<(), DropReason> {
        let verdict = if value.origin() == self.id {
            self.observe_own_value(cx, value);
            Err(DropReason::OwnName)
        } else {
            self.check_value(cx.now, value, route)
        };

        // Peers would send these again with every response, unless our pull filters cover them (`failed_inserts`).
        let is_failed_insert = matches!(
            verdict,
            Err(DropReason::OwnName | DropReason::Stale | DropReason::TooOld)
        );
        if route == GossipRoute::PullResponse && is_failed_insert {
            self.table.refuse(cx.now, *value.hash());
        }
        verdict
    }

    /// The checks of [`Self::filter`] for a value that another node signed.
    fn check_value(&self, now: Now, value: &CrdsValue, route: GossipRoute) -> Result<(), DropReason> {
        if !self.is_tracked(&value.origin()) {
            return Err(DropReason::UnknownOrigin);
        }
        if route == GossipRoute::PushMessage && !is_fresh(value.wallclock(), now.unix_ms) {
            return Err(DropReason::Wallclock);
        }
        if !self.gate.may_insert(value.data()) {
            return Err(DropReason::Unstaked);
        }

        match self.table.compare(now, value) {
            InsertOutcome::New | InsertOutcome::Newer => {}
            InsertOutcome::Duplicate => return Err(DropReason::Duplicate),
            InsertOutcome::Stale | InsertOutcome::Full | InsertOutcome::Retired => return Err(DropReason::Stale),
        }

        // An expired value must not bring back a node that we have purged.
        let known = self.table.contact(&value.origin());
        if route == GossipRoute::PullResponse && known.is_none() && self.is_expired(now, value) {
            return Err(DropReason::TooOld);
        }

        self.check_chain(value, known)
    }

    /// Checks that a value's origin has our shred version. `known` is the origin's contact info in our table.
    fn check_chain(&self, value: &CrdsValue, known: Option<&ContactInfo>) -> Result<(), DropReason> {
        let is_acceptable = if let Some(contact) = value.contact() {
            // A known node may announce that it has left for another chain.
            known.is_some() || self.shred_version == 0 || contact.shred_version == self.shred_version
        } else if self.roster.is_some() {
            // The roster already lists the origin, so we need no contact info from it.
            true
        } else {
            known.ok_or(DropReason::UnknownOrigin)?.shred_version == self.shred_version
        };
        if is_acceptable {
            Ok(())
        } else {
            Err(DropReason::OtherChain)
        }
    }

    fn is_expired(&self, now: Now, value: &CrdsValue) -> bool {
        let age_ms = now.unix_ms.saturating_sub(value.wallclock());
        u128::from(age_ms) > self.table.timeout_for(&value.origin()).as_millis()
    }

    /// Inserts a value that passed [`Self::filter`]. Returns the gossip address that its origin had until now.
    pub(crate) fn insert(
        &mut self,
        cx: &mut Context,
        value: &CrdsValue,
        route: GossipRoute,
    ) -> Result<Option<SocketAddr>, DropReason> {
        let known = self.table.contact(&value.origin());
        let old_address = known.and_then(ContactInfo::gossip);
        // A heartbeat is a contact info that repeats the previous one with a new wallclock.
        let is_heartbeat = known
            .zip(value.contact())
            .is_some_and(|(old, new)| new.differs_only_in_wallclock(old));

        self.table.insert(cx.now, value.clone()).into_result()?;
        self.push_by(cx.now.after(self.push_delay));

        if route == GossipRoute::PullResponse {
            cx.metrics.pulled_in += 1;
            // Only a recent value shows that its origin is still alive.
            if self.is_expired(cx.now, value) {
                cx.metrics.pulled_old += 1;
            } else {
                self.table.touch(cx.now, &value.origin());
            }
        } else {
            cx.metrics.pushed_in += 1;
        }

        match value.data() {
            CrdsData::ContactInfo(_) if !is_heartbeat => self.registry.request_refresh(Refresh::NextRound),
            // A large cluster sends a hundred heartbeats per round, and none is worth rebuilding the peer list at once.
            CrdsData::ContactInfo(_) | CrdsData::LowestSlot(..) => self.registry.request_refresh(Refresh::Eventually),
            _ => {}
        }
        Ok(old_address)
    }

    /// Counts a pushed copy of a value, and returns how many arrived before it. See [`Table::count_copy`].
    pub(crate) fn count_copy(&mut self, label: &Label, relayer: &Pubkey) -> u8 {
        self.table.count_copy(label, relayer)
    }

    /// Learns from a value with our signature, which is an echo or comes from another instance of this node.
    fn observe_own_value(&mut self, cx: &mut Context, value: &CrdsValue) {
        self.check_duplicate_instance(cx, value);

        let current = self.table.get(&value.label()).map(|entry| &entry.value);
        self.publisher.note_earlier(cx.now, value, current);

        // After a restart, this may be a vote that our saved tower lacks.
        if let CrdsData::Vote(_, vote) = value.data() {
            cx.effects.push(Effect::vote(vote));
        }
    }

    /// Tells the node to stop if a value with our signature comes from a newer instance, because two instances could
    /// cast conflicting votes. The address breaks a tie, so exactly one of them stops.
    pub(crate) fn check_duplicate_instance(&self, cx: &mut Context, value: &CrdsValue) {
        let Some(other) = value.contact() else { return };
        let our_address = self.my_contact_info().and_then(|own| own.contact()?.gossip());
        if (other.outset, other.gossip()) > (self.publisher.outset_us(), our_address) {
            cx.effects.push(Effect::DuplicateInstance {
                outset_us: other.outset,
                gossip: other.gossip(),
            });
        }
    }
}

/// Our own values.
impl ClusterInfo {
    pub(crate) fn my_contact_info(&self) -> Option<&CrdsValue> {
        let label = Label {
            origin: self.id,
            kind: Kind::ContactInfo,
            index: 0,
        };
        self.table.get(&label).map(|entry| &entry.value)
    }

    /// Our contact info for a pull request. A response holds nothing newer than its wallclock, so a node that is
    /// still joining signs a fresh one each time.
    pub(crate) fn pull_caller(&self, now: Now, is_joining: bool) -> CrdsValue {
        let published = self.my_contact_info().or(self.untracked_contact.as_ref());
        let needs_fresh = is_joining && self.roster.is_none();
        if !needs_fresh && let Some(published) = published {
            return published.clone();
        }

        let contact = self.publisher.contact(self.shred_version);
        let previous = published.map(|value| value.wallclock());
        self.publisher
            .sign(now, contact, previous)
            .expect("others accept our contact info")
    }

    pub(crate) fn refresh_my_contact_info(&mut self, cx: &mut Context) {
        self.publish(cx, self.publisher.contact(self.shred_version));
        self.registry.request_refresh(Refresh::NextRound);
    }

    pub(crate) fn set_addresses(&mut self, cx: &mut Context, addresses: &Addresses) {
        self.publisher.move_to(addresses);
        self.refresh_my_contact_info(cx);
    }

    /// Sets whether our contact info has a socket for votes that validators send straight to each other.
    pub(crate) const fn advertise_direct_votes(&mut self, is_enabled: bool) {
        self.publisher.advertise_direct_votes(is_enabled);
    }

    /// Sets the lowest slot that peers can repair from us. [`Self::publish_due`] publishes it.
    pub(crate) fn set_lowest_slot(&mut self, slot: Slot) {
        self.publisher.set_lowest_slot(slot);
    }

    pub(crate) fn publish_completed_slots(&mut self, cx: &mut Context, slots: &[Slot]) {
        cx.metrics.slots_unpublished = self.publisher.queue_slots(cx.now, slots);
        self.publish_due(cx);
    }

    pub(crate) fn publish_vote(&mut self, cx: &mut Context, transaction: VersionedTransaction, slot: Slot) {
        if let Some(vote) = self.publisher.vote(cx.now, transaction, slot) {
            self.publish(cx, vote);
        }
    }

    /// Signs and inserts a value, to be pushed at once.
    pub(crate) fn publish(&mut self, cx: &mut Context, data: CrdsData) {
        let previous = self.last_wallclock(cx.now, &data);
        self.publish_after(cx, data, previous);
    }

    /// Publishes every chunk of a proof with the same wallclock, which is how receivers group them.
    pub(crate) fn publish_duplicate_proof(&mut self, cx: &mut Context, slot: Slot, proof: &DuplicateProof) {
        let chunks = self.publisher.duplicate(slot, proof);
        let previous = chunks
            .iter()
            .filter_map(|chunk| self.last_wallclock(cx.now, chunk))
            .max();
        for chunk in chunks {
            self.publish_after(cx, chunk, previous);
        }
    }

    /// Publishes the `EpochSlots` and `LowestSlot` that are due.
    pub(crate) fn publish_due(&mut self, cx: &mut Context) {
        for data in self.publisher.slots_due(cx.now) {
            self.publish(cx, data);
        }
        if let Some(data) = self.publisher.lowest_due() {
            self.publish(cx, data);
        }

        // Peers may hold a value from our previous run with a later wallclock, and reject ours until we overtake it.
        for (kind, index) in self.publisher.republish_due(cx.now) {
            let label = Label {
                origin: self.id,
                kind,
                index,
            };
            if let Some(entry) = self.table.get(&label) {
                cx.metrics.republished += 1;
                self.publish(cx, entry.value.data().clone());
            }
        }
    }

    /// Republishes our values if the clock was set back, and returns by how much.
    ///
    /// Replacing a value from the future takes an even later wallclock, which no peer would relay. So
    /// [`Publisher::restart`] makes us a newer instance, whose contact info wins regardless of wallclock, and gives our
    /// next votes and `EpochSlots` other indexes. The values that are ahead are signed again at their old indexes.
    pub(crate) fn recover_from_clock_change(&mut self, cx: &mut Context) -> Option<Duration> {
        let ours = self.table.values_of(&self.id).map(|(_, entry)| &entry.value);
        let ahead: Vec<_> = ours
            .filter(|value| is_from_the_future(cx.now, value.wallclock()))
            .cloned()
            .collect();
        // If no value is ahead, there is nothing to recover from.
        let latest = ahead.iter().map(|value| value.wallclock()).max()?;

        self.publisher.restart(cx.now);
        self.refresh_my_contact_info(cx);
        for value in ahead.iter().filter(|value| value.contact().is_none()) {
            self.publish(cx, value.data().clone());
        }
        Some(Duration::from_millis(latest.saturating_sub(cx.now.unix_ms)))
    }

    /// The latest wallclock that this run or an earlier one used for the label of `data`.
    fn last_wallclock(&self, now: Now, data: &CrdsData) -> Option<u64> {
        let label = self.publisher.label(data);
        let current = self.table.get(&label).map(|entry| entry.value.wallclock());
        let current = current.filter(|wallclock| !is_from_the_future(now, *wallclock));
        current.max(self.publisher.earlier_wallclock(&label))
    }

    /// Like [`Self::publish`], with a wallclock that is later than `previous_wallclock`.
    fn publish_after(&mut self, cx: &mut Context, data: CrdsData, previous_wallclock: Option<u64>) {
        let Some(value) = self.publisher.sign(cx.now, data, previous_wallclock) else {
            cx.metrics.unpublishable += 1;
            return;
        };

        if self.is_tracked(&self.id) {
            self.table.insert(cx.now, value);
            self.push_by(cx.now);
        } else if value.contact().is_some() {
            self.untracked_contact = Some(value);
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::{Contact, table::tests::START};
    use rand::SeedableRng as _;
    use sundog_types::sign::Identity;

    pub(crate) fn signer(number: u8) -> Arc<dyn Sign> {
        Arc::new(Identity::new(solana_keypair::Keypair::new_from_array([number; 32])))
    }

    pub(crate) fn address(number: u8) -> SocketAddr {
        SocketAddr::from(([192, 0, 2, number], 8_001))
    }

    pub(crate) fn config(number: u8) -> GossipConfig {
        let mut contact = Contact::default();
        contact.addresses.gossip = Some(address(number));
        GossipConfig::new(1, contact)
    }

    /// A node that has published its contact info.
    pub(crate) fn node(number: u8) -> (Context, ClusterInfo) {
        let mut cx = Context::new(
            START,
            rand_chacha::ChaCha8Rng::from_seed([number; 32]),
            config(number).packet_limits,
        );
        let mut cluster = ClusterInfo::new(&config(number), signer(number), START);
        cluster.refresh_my_contact_info(&mut cx);
        (cx, cluster)
    }

    pub(crate) fn contact_info(number: u8) -> CrdsValue {
        node(number).1.my_contact_info().unwrap().clone()
    }

    #[test]
    fn relayed_values_wait_to_share_a_datagram_but_ours_do_not() {
        let (mut cx, mut cluster) = node(1);
        assert_eq!(cluster.push_deadline.take(), Some(START));

        cluster
            .insert(&mut cx, &contact_info(2), GossipRoute::PushMessage)
            .unwrap();
        assert_eq!(cluster.push_deadline, Some(START.after(config(1).push_delay)));
    }

    #[test]
    fn only_pulled_values_count_as_failed_inserts() {
        let (mut cx, mut cluster) = node(1);
        let stale = contact_info(2);
        let newer = node(2).1.pull_caller(START, true);
        cluster.insert(&mut cx, &newer, GossipRoute::PushMessage).unwrap();

        for (route, is_remembered) in [(GossipRoute::PushMessage, false), (GossipRoute::PullResponse, true)] {
            assert_eq!(cluster.filter(&mut cx, &stale, route), Err(DropReason::Stale));
            assert_eq!(cluster.table.hashes().any(|hash| hash == stale.hash()), is_remembered);
        }
    }

    #[test]
    fn a_node_whose_clock_was_set_back_returns_as_a_newer_instance() {
        let (mut cx, mut cluster) = node(1);
        cx.now.unix_ms -= 60_000;
        assert_eq!(
            cluster.recover_from_clock_change(&mut cx),
            Some(Duration::from_secs(60))
        );

        let contact = cluster.table.contact(&cluster.id).unwrap();
        assert_eq!((contact.outset, contact.wallclock), (1, cx.now.unix_ms));
        assert_eq!(cluster.recover_from_clock_change(&mut cx), None);
    }
}
