//! The machine: routes each transaction from verification to our own blocks, to other leaders, or to both.
//!
//! To *hold* a transaction is to keep it for our own blocks. To *relay* one is to forward it for a QUIC client, within
//! a budget. A *submitted* transaction came from our RPC, and stays in the retry pool until it lands or is *lost*.

use crate::bundles::{Bundles, Message, Submission};
use crate::forwarding::Forwarding;
use crate::pace::{self, IngressPacer};
use crate::retry_pool::{RETRIES_PER_CALL_MAX, RetryPool};
use crate::sigverify::{SigVerify, queues::PacketOrigin};
use crate::{Backlog, DropReason, Effect, GulfstreamConfig, Input, Metrics, Source, Step, TransactionTracer};
use crate::{Contest, TpuPeers, TpuRules, VerifiedTransaction, signature_of};
use crate::{container::TransactionContainer, leaders::UpcomingLeaders, vote_storage::VoteStorage};
use bytes::Bytes;
use std::time::Duration;
use sundog_types::compact::CompactCollect;
use sundog_types::stages::{Stage, Stages};
use sundog_types::{Effects, Machine, Now, Pubkey, Signature, Slot, machine::earliest, transaction::size_limit};

/// The most leftover transactions that we forward at once, so that our backlog does not swamp the next leader.
const LEFTOVERS_MAX: usize = 1_024;

/// We are overloaded if a transaction waits this long for verification, or for the block that we are producing. We then
/// throttle clients until the queue has drained, cheap transactions included.
const WAIT_MAX: Duration = Duration::from_millis(100);

/// Carries transactions to the nodes that will execute them.
pub struct Gulfstream {
    rules: TpuRules,
    sigverify: SigVerify,
    leaders: UpcomingLeaders,
    forwarding: Forwarding,
    pub(crate) transactions: TransactionContainer,
    votes: VoteStorage,
    pub(crate) retry_pool: RetryPool,
    pacer: IngressPacer,
    /// The time of the latest input or timeout.
    now: Now,
    /// When our latest block ended. Held transactions that arrived before then are leftovers: they did not fit into it.
    produced_at: Option<Now>,
    metrics: Metrics,
    /// How long transactions waited in each stage. The leader adds the stages after this machine.
    pub stages: Stages,
    /// What happened to each transaction. The leader adds its steps here, too.
    pub tracer: TransactionTracer,
    /// Bundles, which are queued and forwarded separately from transactions.
    pub bundles: Bundles,
}

impl Gulfstream {
    /// An empty machine for the validator `me`. `seed` salts the dedupers, so that senders cannot craft collisions.
    #[must_use]
    pub fn new(config: GulfstreamConfig, me: Pubkey, seed: [u8; 32]) -> Self {
        Self {
            rules: config.rules,
            sigverify: SigVerify::new(config.ingress, config.slot, &seed),
            leaders: UpcomingLeaders::new(me, config.slot, config.forwarding),
            forwarding: Forwarding::new(config.relays_per_second),
            transactions: TransactionContainer::new(config.slot),
            votes: VoteStorage::new(),
            retry_pool: RetryPool::new(config.slot),
            pacer: IngressPacer::new(config.slot),
            now: Now::default(),
            produced_at: None,
            metrics: Metrics::default(),
            stages: Stages::default(),
            tracer: TransactionTracer::default(),
            bundles: Bundles::new(me),
        }
    }

    /// Sends the transactions from RPC to these TPUs from now on.
    pub fn set_tpu_peers(&mut self, peers: TpuPeers) {
        self.forwarding.tpu_peers = peers;
    }

    /// For fault injection: a transaction from RPC goes only to other leaders, and is not held for our own blocks. The
    /// caller bounds their number.
    pub fn set_forward_only(&mut self, signature: Signature, is_set: bool) {
        self.retry_pool.set_forward_only(signature, is_set);
    }

    /// The machine's counters.
    #[must_use]
    pub fn metrics(&self) -> &Metrics {
        &self.metrics
    }

    /// The slot duration that this machine assumes.
    #[must_use]
    pub const fn slot_time(&self) -> Duration {
        self.leaders.slot_duration
    }

    /// How many transactions from RPC are pending, and how fast they land.
    #[must_use]
    pub fn backlog(&self) -> Backlog {
        self.retry_pool.backlog(self.metrics.submitted)
    }

    /// The priority above which a transaction would not wait behind a long backlog. `None` while
    /// the backlog is short.
    #[must_use]
    pub fn backlog_bypass_priority(&self) -> Option<u64> {
        self.retry_pool.front_priority()
    }

    /// How many transactions all clients together may send over QUIC in a slot.
    #[must_use]
    pub fn clients_per_slot(&self) -> u64 {
        if self.has_backlog() {
            return pace::BACKLOG_PACE;
        }
        if self.is_overloaded() || self.pacer.is_ahead_of_followers(self.now) {
            return pace::THROTTLED_PACE;
        }
        if self.leaders.leading.is_none() {
            return self.pacer.per_slot_for_non_leader();
        }

        let queued = (self.sigverify.queues.len() + self.transactions.len()) as u64;
        if queued > self.pacer.queue_max() {
            pace::THROTTLED_PACE
        } else {
            self.pacer.per_slot()
        }
    }

    /// Whether our blocks have left more transactions behind than the cluster will soon land.
    fn has_backlog(&self) -> bool {
        let Some(oldest) = self.transactions.oldest() else {
            return false;
        };
        let is_leftover = self.produced_at.is_some_and(|produced_at| oldest <= produced_at);
        is_leftover && self.pacer.is_backlog(self.now, self.transactions.len() as u64, oldest)
    }

    /// Whether a transaction has waited for [`WAIT_MAX`].
    fn is_overloaded(&self) -> bool {
        let mut oldest = self.sigverify.queues.oldest();
        // Held transactions are expected to wait until we lead, so only then does their age indicate overload.
        if self.leaders.leading.is_some() {
            oldest = earliest(oldest, self.transactions.oldest());
        }
        oldest.is_some_and(|since| self.now.since(since) >= WAIT_MAX)
    }

    /// Whether we lead, or will so soon that forwarded transactions are held for our blocks.
    #[must_use]
    pub fn is_leading_soon(&self) -> bool {
        self.leaders.should_hold()
    }

    /// How many transactions and votes are waiting for our blocks.
    #[must_use]
    pub fn held(&self) -> usize {
        self.transactions.len() + self.votes.len()
    }

    /// The leader's next batch: at most `max` transactions, and `bytes_max` bytes in total.
    ///
    /// Votes get up to half of it, so that neither kind can starve the other. The highest-paying transactions follow,
    /// alternating with any that our last block passed over. More votes fill the remaining space.
    pub fn take(&mut self, max: usize, bytes_max: usize) -> Vec<VerifiedTransaction> {
        let mut batch = self.take_votes(max.div_ceil(2), bytes_max);
        let mut bytes_left = bytes_max - batch.iter().map(|vote| vote.packet().len()).sum::<usize>();

        while batch.len() < max
            && let Some(transaction) = self.transactions.pop(bytes_left)
        {
            bytes_left -= transaction.packet().len();
            batch.push(transaction);
        }

        batch.extend(self.take_votes(max - batch.len(), bytes_left));
        batch
    }

    /// How many transactions other than votes are waiting for our blocks.
    #[must_use]
    pub fn held_transactions(&self) -> usize {
        self.transactions.len()
    }

    /// When the oldest held transaction arrived, not counting votes.
    #[must_use]
    pub fn oldest_held(&self) -> Option<Now> {
        self.transactions.oldest()
    }

    /// Takes the next transaction in line if it `fits`. Votes and the transactions behind it are not considered.
    pub fn take_if(&mut self, mut fits: impl FnMut(&VerifiedTransaction) -> bool) -> Option<VerifiedTransaction> {
        self.transactions.pop_if(&mut fits)
    }

    /// Holds the waiting transactions this much longer, because the chain's clock has stood still.
    pub fn postpone_expiry(&mut self, delay: Duration) {
        self.transactions.postpone_expiry(delay);
    }

    /// Like [`Self::take`], for a batch of only votes.
    pub fn take_votes(&mut self, max: usize, bytes_max: usize) -> Vec<VerifiedTransaction> {
        self.votes.drain(bytes_max).take(max).collect()
    }

    /// Takes back transactions that did not fit into the block. They keep their age, so that they still expire.
    ///
    /// A bundle's transactions were never held and have no age. They are ignored, because they must never land alone.
    pub fn requeue(&mut self, transactions: Vec<VerifiedTransaction>) {
        for transaction in transactions {
            if let Some(since) = transaction.held_since {
                self.hold(since, transaction);
            }
        }
    }

    /// Notes that the block in production has run out of compute units, so the next block is ordered by price alone.
    pub fn note_full_block(&mut self) {
        self.transactions.is_block_full = true;
    }

    fn advance(&mut self, now: Now) {
        self.now = now;
        self.leaders.advance(now);
        self.tracer.slot = self.leaders.slot();
    }

    /// Handles a transaction from the network.
    fn on_packet(&mut self, now: Now, source: Source, packet: Bytes) {
        let signature = PacketOrigin::Network(source).traced_signature(&packet);
        self.tracer.mark_arrival(signature, &packet, Step::Received(source));
        if let Err(why) = self.admit_transaction(now, source, packet) {
            self.count_dropped(signature, why);
        }
    }

    /// Queues a transaction from the network for verification, unless we would have no use for it.
    fn admit_transaction(&mut self, now: Now, source: Source, packet: Bytes) -> Result<(), DropReason> {
        if packet.len() > size_limit(&packet) {
            return Err(DropReason::TooLarge);
        }
        if self.transactions.contains(&packet) {
            return Err(DropReason::Duplicate);
        }
        if source != Source::Vote && !self.may_relay(source) && !self.leaders.should_hold() {
            return Err(DropReason::NotLeadingSoon);
        }
        self.sigverify.admit(now, source, packet)
    }

    /// Accepts a bundle or its rejection from another node. Clients send their bundles over RPC.
    fn admit_bundle_message(&mut self, now: Now, source: Source, bytes: &Bytes) -> Result<(), DropReason> {
        // A refused offer is traced too, and a malformed one still counts against its sender's rate limit.
        let decoded = Message::decode(bytes);
        if let Ok(message) = &decoded {
            self.tracer.mark_bundle(message.packets(), &Step::Received(source));
        }

        let Source::Forwarded(peer) = source else {
            return Err(DropReason::Malformed);
        };
        if !self.sigverify.ingress.admit(now, source) {
            return Err(DropReason::RateLimited);
        }
        self.bundles.on_peer_message(now, peer, decoded?, self.leaders.slot())
    }

    fn submit_bundle(&mut self, now: Now, submission: Submission) {
        if let Err(why) = submission.check_limits() {
            self.count_dropped(None, why);
            return;
        }
        self.tracer.mark_bundle(&submission.packets, &Step::Submitted);
        self.bundles.on_submit(now, submission);
    }

    /// Adds a transaction from RPC to the retry pool, and queues it for verification.
    fn submit_transaction(&mut self, now: Now, packet: Bytes, last_valid: Option<u64>, retries_max: Option<u64>) {
        self.metrics.submitted += 1;
        let Some(signature) = signature_of(&packet) else {
            self.count_lost(None, DropReason::Malformed);
            return;
        };
        if packet.len() > size_limit(&packet) {
            self.count_lost(None, DropReason::Malformed);
            return;
        }
        self.tracer.mark_arrival(Some(signature), &packet, Step::Submitted);

        // A client that limits our retries resends by itself. Agave forwards each resend, so it replaces our copy.
        if self.retry_pool.accepts_resend(&signature) {
            self.abandon(signature, DropReason::Duplicate);
        }

        if let Err(why) = self.retry_pool.insert(signature, last_valid, retries_max) {
            self.count_lost(signature, why);
        } else if let Err(why) = self.sigverify.queues.push(now, PacketOrigin::Rpc(signature), packet) {
            self.abandon(signature, why);
        }
    }

    fn on_verified(&mut self, now: Now, id: u64, results: Vec<Result<VerifiedTransaction, DropReason>>) {
        for (packet, result) in self.sigverify.queues.finish_batch(id).into_iter().zip(results) {
            let is_vote = packet.origin == PacketOrigin::Network(Source::Vote);
            self.stages
                .note(Stage::Check, now.since(packet.received_at), u32::from(!is_vote));

            match (packet.origin, result) {
                (PacketOrigin::Rpc(_), Ok(transaction)) => self.route_submitted(now, transaction),
                (PacketOrigin::Rpc(signature), Err(why)) => self.abandon(signature, why),
                (PacketOrigin::Network(source), Ok(mut transaction)) => {
                    transaction.is_traced = packet.signature.is_some();
                    if let Err(why) = self.route_verified(now, source, transaction) {
                        self.count_dropped(packet.signature, why);
                    }
                }
                (PacketOrigin::Network(_), Err(why)) => self.count_dropped(packet.signature, why),
            }
        }
    }

    /// Holds a transaction from the network if we lead soon, and forwards it if another validator leads first.
    fn route_verified(&mut self, now: Now, source: Source, mut tx: VerifiedTransaction) -> Result<(), DropReason> {
        self.sigverify.dedup_message(now, &tx)?;
        tx.held_since = Some(now);

        // Voters send to the leaders themselves. A vote is kept however distant our slot is: in a stalled cluster, ours
        // may be the next block on its fork, and fork choice ignores it until it lands.
        if source == Source::Vote {
            return self.hold_vote(tx);
        }

        let relayed = self.relay(now, source, tx.packet());
        if !self.leaders.should_hold() {
            return relayed;
        }

        // Under the open rules, what was not relayed now is relayed if our blocks leave it behind.
        tx.forwarded = relayed.is_ok() || source.is_forwarded() || self.rules != TpuRules::Open;
        self.hold(now, tx);
        Ok(())
    }

    fn may_relay(&self, source: Source) -> bool {
        if source.is_forwarded() {
            return false;
        }
        match self.rules {
            TpuRules::Open => true,
            TpuRules::Agave { relays_staked } => relays_staked && matches!(source, Source::Staked { .. }),
        }
    }

    /// Forwards a client's transaction to the leaders that the rules choose, or returns why it does not.
    fn relay(&mut self, now: Now, source: Source, packet: &Bytes) -> Result<(), DropReason> {
        if !self.may_relay(source) {
            return Err(DropReason::NotLeadingSoon);
        }
        match self.rules {
            TpuRules::Open if self.leaders.should_forward() => {
                self.forwarding.relay(now, self.leaders.targets(), packet)
            }
            TpuRules::Open => Err(DropReason::NoLeader),
            TpuRules::Agave { .. } => self.forwarding.relay(now, self.leaders.agave_relay_target(), packet),
        }
    }

    /// Makes the first attempt to land a transaction from RPC. While we lead, our own block is the fastest way.
    fn route_submitted(&mut self, now: Now, transaction: VerifiedTransaction) {
        if !self.retry_pool.on_verified(now, &transaction) {
            return;
        }
        if self.leaders.leading.is_some() && !self.retry_pool.is_forward_only(&transaction.signature()) {
            self.hold(now, transaction);
        } else {
            self.send_submitted(now, transaction);
        }
    }

    /// Sends a transaction from RPC to the upcoming leaders, which may include us. The relay budget does not apply,
    /// because the retry pool has limits of its own.
    fn send_submitted(&mut self, now: Now, mut transaction: VerifiedTransaction) {
        transaction.forwarded = self
            .forwarding
            .send_submitted(self.leaders.targets(), transaction.packet());

        if self.leaders.includes_us() && !self.retry_pool.is_forward_only(&transaction.signature()) {
            if !self.transactions.contains(transaction.packet()) {
                self.hold(now, transaction);
            }
        } else if !transaction.forwarded {
            self.retry_pool.on_send_failed(now, &transaction.signature());
        }
    }

    /// Keeps a transaction for our blocks.
    fn hold(&mut self, since: Now, transaction: VerifiedTransaction) {
        if transaction.is_vote() {
            match self.hold_vote(transaction.clone()) {
                // Other calls to the vote program, such as withdrawals, compete on price.
                Err(DropReason::NotAVote) => {}
                Err(why) => {
                    self.metrics.dropped[why] += 1;
                    return;
                }
                Ok(()) => return,
            }
        }

        let signature = transaction.traced_signature();
        match self.transactions.insert(since, transaction) {
            Ok(None) => self.tracer.mark(signature, Step::Held),
            Ok(Some(cheapest)) => {
                if cheapest.traced_signature() != signature {
                    self.tracer.mark(signature, Step::Held);
                }
                let priority = self.transactions.lowest_priority().unwrap_or_default();
                self.tracer.mark_outbid(&cheapest, Contest::Queue, priority);
                self.count_dropped(cheapest.traced_signature(), DropReason::Outbid);
            }
            Err(why) => self.count_dropped(signature, why),
        }
    }

    fn hold_vote(&mut self, vote: VerifiedTransaction) -> Result<(), DropReason> {
        let stake = self.sigverify.ingress.stake(&vote.payer());
        let has_evicted = self.votes.insert(stake, vote)?;
        if has_evicted {
            self.metrics.dropped[DropReason::VotesFull] += 1;
        }
        Ok(())
    }

    fn set_leading(&mut self, now: Now, slot: Option<Slot>) {
        let previous = std::mem::replace(&mut self.leaders.leading, slot);
        if let Some(slot) = slot {
            self.bundles.on_leading(slot);
            self.transactions.begin_block();
        } else if let Some(ended) = previous {
            self.produced_at = Some(now);
            let taken = self.transactions.end_block();
            self.pacer.on_produced(now, taken);
            if self.leaders.should_forward_after(ended) {
                self.forward_leftovers(now);
            }
        }
    }

    /// Forwards the best transactions that missed our blocks. We keep them too, in case the next leaders drop them.
    /// Under Agave's rules, we keep them only if we lead again soon.
    fn forward_leftovers(&mut self, now: Now) {
        let relay = |packet: &Bytes| self.forwarding.relay(now, self.leaders.targets(), packet).is_ok();
        self.transactions.forward_best(LEFTOVERS_MAX, relay);

        if self.rules != TpuRules::Open && !self.leaders.should_hold() {
            for leftover in self.transactions.clear() {
                self.count_dropped(leftover.traced_signature(), DropReason::NotLeadingSoon);
            }
        }
    }

    /// Emits the verification batches that are ready, and the packets that are queued for other leaders.
    fn flush_transactions(&mut self, now: Now, out: &mut Effects<Effect>) {
        while let Some(batch) = self.sigverify.queues.next_batch(now) {
            out.push(batch);
        }
        self.forwarding.flush(out);
    }

    /// Gives up on a transaction from RPC, unless it has already landed or expired.
    fn abandon(&mut self, signature: Signature, why: DropReason) {
        if self.retry_pool.remove(&signature) {
            self.count_lost(signature, why);
        }
    }

    /// Counts a transaction that RPC accepted and that we will not land.
    fn count_lost(&mut self, signature: impl Into<Option<Signature>>, why: DropReason) {
        self.metrics.lost[why] += 1;
        self.count_dropped(signature, why);
    }

    fn count_dropped(&mut self, signature: impl Into<Option<Signature>>, why: DropReason) {
        self.metrics.dropped[why] += 1;
        self.tracer.mark(signature, Step::Dropped(why));
    }
}

impl Machine for Gulfstream {
    type Input = Input;
    type Effect = Effect;

    fn handle(&mut self, now: Now, input: Input, out: &mut Effects<Effect>) {
        self.advance(now);

        match input {
            Input::Packets { source, packets } => {
                for packet in packets {
                    self.on_packet(now, source, packet);
                }
            }
            Input::Submit {
                packet,
                last_valid_block_height,
                retries_max,
            } => self.submit_transaction(now, packet, last_valid_block_height, retries_max),
            Input::Checked { id, results } => self.on_verified(now, id, results),

            Input::BundleMessages { source, messages } => {
                for bytes in &messages {
                    if let Err(why) = self.admit_bundle_message(now, source, bytes) {
                        self.count_dropped(None, why);
                    }
                }
            }
            Input::SubmitBundle(submission) => self.submit_bundle(now, submission),
            Input::BundleChecked { id, results } => self.bundles.auction.on_verified(now, id, results),

            Input::Leaders(schedule) => self.leaders.schedule = schedule,
            Input::Peers(peers) => {
                let staked = peers.iter().filter(|peer| peer.stake > 0);
                let stakes = staked.map(|peer| (peer.identity, peer.stake)).collect_map();
                self.sigverify.ingress.set_stakes(stakes);
                self.forwarding.set_peers(&peers);
                self.bundles.set_peers(&peers);
            }
            Input::Tip { slot, block_height } => {
                self.leaders.set_slot(now, slot);
                self.bundles.on_tip(now, slot, block_height);
                for signature in self.retry_pool.expire(block_height) {
                    self.count_lost(signature, DropReason::Expired);
                }
            }
            Input::SlotTime(slot_time) => {
                self.sigverify.set_slot_time(slot_time);
                self.leaders.set_slot_duration(now, slot_time);
                self.transactions.set_slot_time(slot_time);
                self.retry_pool.set_slot_time(slot_time);
                self.pacer.set_slot_time(slot_time);
            }
            Input::Leading { slot } => self.set_leading(now, slot),
            Input::ForwardLeftovers => {
                if self.leaders.should_forward() {
                    self.forward_leftovers(now);
                }
            }

            Input::Confirmed { after } => {
                let load_delay = self.pacer.on_confirmed(now, after);
                self.retry_pool.on_confirmed(load_delay);
            }
            Input::Landed {
                block_height,
                signatures,
            } => {
                self.bundles.on_confirmed(&signatures);
                self.pacer.on_landed(signatures.len() as u64);
                self.metrics.landed += self.retry_pool.on_landed(block_height, &signatures);
                for signature in &signatures {
                    self.transactions.remove(signature);
                }
            }
        }

        self.flush_transactions(now, out);
        self.bundles.flush(now, &self.leaders, out);
    }

    fn handle_timeout(&mut self, now: Now, out: &mut Effects<Effect>) {
        self.advance(now);

        for _ in 0..RETRIES_PER_CALL_MAX {
            let Some(transaction) = self.retry_pool.next_retry(now) else {
                break;
            };
            self.metrics.retried += 1;
            self.send_submitted(now, transaction);
        }
        for stale in self.transactions.expire(now) {
            self.count_dropped(stale.traced_signature(), DropReason::Stale);
        }

        self.flush_transactions(now, out);
        self.bundles.on_timeout(now);
        self.bundles.flush(now, &self.leaders, out);
    }

    fn poll_timeout(&self) -> Option<Now> {
        let deadlines = [
            self.retry_pool.next_due(),
            self.transactions.next_expiry(),
            self.sigverify.queues.coalesce_until,
            self.bundles.poll_timeout(self.now),
        ];
        deadlines.into_iter().fold(None, earliest)
    }

    fn check_invariants(&self) {
        self.sigverify.queues.check_invariants();
        self.forwarding.check_invariants();
        self.transactions.check_invariants();
        self.votes.check_invariants();
        self.bundles.check_invariants();
        self.retry_pool.check_invariants(&self.metrics);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Port;
    use crate::samples::{self, Sample};
    use crate::{CHECK_BATCH_MAX, DEDUP_SLOTS, HELD_SLOTS, RETRY_SLOTS, VALID_BLOCKS, samples::check};
    use std::{net::SocketAddr, sync::Arc};
    use sundog_types::peer::{Addresses, Peer, Version};

    const T0: Now = Now { mono_us: 0, unix_ms: 0 };

    /// The time this many slots after the start.
    fn slots(count: u32) -> Now {
        T0.after(GulfstreamConfig::default().slot * count)
    }

    fn node(number: u8) -> Pubkey {
        Pubkey::from([number; 32])
    }

    fn address(number: u8, port: u16) -> SocketAddr {
        SocketAddr::from(([10, 0, 0, number], port))
    }

    fn peer(number: u8) -> Peer {
        let addresses = Addresses {
            tpu_quic: Some(address(number, 8)),
            tpu_forwards_quic: Some(address(number, 7)),
            ..Addresses::default()
        };
        Peer {
            identity: node(number),
            addresses,
            stake: 100,
            last_seen: T0,
            shred_version: 1,
            version: Version::default(),
            outset_us: 0,
            lowest_slot: Slot::ZERO,
        }
    }

    /// Node 1 of a cluster in which these nodes lead four slots each, from slot 0, and then nobody.
    struct Cluster {
        gulfstream: Gulfstream,
        /// Each forwarded batch: the leader's number, its port (8 is TPU, 7 is TPU forwards), and the packet count.
        sent: Vec<(u8, u16, usize)>,
        /// Packets whose signatures were checked.
        checked: usize,
    }

    impl Cluster {
        fn new(leaders: &[u8]) -> Self {
            Self::under(TpuRules::Open, leaders)
        }

        fn under(rules: TpuRules, leaders: &[u8]) -> Self {
            let config = GulfstreamConfig {
                rules,
                ..GulfstreamConfig::default()
            };
            let mut gulfstream = Gulfstream::new(config, node(1), [3; 32]);
            let windows = leaders.iter().flat_map(|leader| [node(*leader); 4]);
            let leaders = (0..).map(Slot::new).zip(windows).collect();
            let mut out = Vec::new();
            gulfstream.handle(T0, Input::Leaders(Arc::new(leaders)), &mut out);
            let peers = [1, 2, 3, 4].map(peer).to_vec();
            gulfstream.handle(T0, Input::Peers(Arc::new(peers)), &mut out);
            assert!(out.is_empty());
            Self {
                gulfstream,
                sent: Vec::new(),
                checked: 0,
            }
        }

        /// Handles an input, verifies the batches that it emits, and records the forwarded ones.
        fn handle(&mut self, now: Now, input: Input) {
            let mut out = Vec::new();
            self.gulfstream.handle(now, input, &mut out);
            self.gulfstream.check_invariants();
            self.run_effects(now, out);
        }

        fn wait(&mut self, now: Now) {
            let mut out = Vec::new();
            self.gulfstream.handle_timeout(now, &mut out);
            self.gulfstream.check_invariants();
            self.run_effects(now, out);
        }

        fn run_effects(&mut self, now: Now, effects: Vec<Effect>) {
            for effect in effects {
                match effect {
                    Effect::Check { id, packets } => {
                        assert!(packets.len() <= CHECK_BATCH_MAX);
                        self.checked += packets.len();
                        let results = packets.iter().map(|packet| check(packet)).collect();
                        self.handle(now, Input::Checked { id, results });
                    }
                    Effect::Forward { to, addr, transactions } => {
                        let number = to.as_ref()[0];
                        assert_eq!(addr, address(number, addr.port()));
                        self.sent.push((number, addr.port(), transactions.len()));
                    }
                    Effect::CheckBundle { .. } | Effect::SendBundleMessage { .. } => panic!("no bundle was sent"),
                }
            }
        }

        fn packet(&mut self, now: Now, source: Source, packet: &Bytes) {
            self.handle(
                now,
                Input::Packets {
                    source,
                    packets: vec![packet.clone()],
                },
            );
        }

        fn submit(&mut self, packet: Bytes, retries_max: Option<u64>) {
            self.handle(
                T0,
                Input::Submit {
                    packet,
                    last_valid_block_height: None,
                    retries_max,
                },
            );
        }

        /// Checks what happens to a transfer from this source, or from RPC if there is none.
        #[track_caller]
        fn check(mut self, source: impl Into<Option<Source>>, sent: &[(u8, u16, usize)], held: usize) -> Self {
            let packet = samples::transfer(Sample::default());
            match source.into() {
                Some(source) => self.packet(T0, source, &packet),
                None => self.submit(packet, None),
            }
            assert_eq!((self.sent.as_slice(), self.gulfstream.held()), (sent, held));
            self
        }

        fn dropped(&self, why: DropReason) -> u64 {
            self.gulfstream.metrics().dropped[why]
        }

        fn lost(&self, why: DropReason) -> u64 {
            self.gulfstream.metrics().lost[why]
        }
    }

    #[test]
    #[should_panic(expected = "each submission is pending, has landed, or is counted as lost")]
    fn a_submission_that_vanishes_uncounted_breaks_an_invariant() {
        let mut cluster = Cluster::new(&[2, 3]);
        let packet = samples::transfer(Sample::default());
        let signature = signature_of(&packet).expect("it is signed");
        cluster.handle(
            T0,
            Input::Submit {
                packet,
                last_valid_block_height: None,
                retries_max: None,
            },
        );
        assert!(cluster.gulfstream.retry_pool.remove(&signature));
        cluster.gulfstream.check_invariants();
    }

    #[test]
    fn an_rpc_transaction_goes_to_the_next_two_leaders() {
        Cluster::new(&[2, 2, 3, 4]).check(None, &[(2, 8, 1), (3, 8, 1)], 0);
    }

    #[test]
    fn an_rpc_transaction_is_held_if_we_are_one_of_the_next_two_leaders() {
        Cluster::new(&[2, 1, 3, 4]).check(None, &[(2, 8, 1)], 1);
    }

    #[test]
    fn under_the_widest_policy_every_known_leader_gets_a_transaction_and_holds_it() {
        let all_leaders = || {
            let mut cluster = Cluster::new(&[2, 3, 4]);
            cluster.gulfstream.leaders.policy = crate::ForwardingPolicy::ALL_LEADERS;
            cluster
        };
        all_leaders().check(Source::Client(None), &[(2, 7, 1), (3, 7, 1), (4, 7, 1)], 1);
        all_leaders().check(None, &[(2, 8, 1), (3, 8, 1), (4, 8, 1)], 0);
        all_leaders().check(Source::Forwarded(node(2)), &[], 1);
    }

    #[test]
    fn the_current_leader_holds_transactions_without_forwarding_them() {
        for source in [None, Some(Source::Client(None)), Some(Source::Forwarded(node(2)))] {
            let mut cluster = Cluster::new(&[1, 2, 3]);
            cluster.handle(
                T0,
                Input::Leading {
                    slot: Some(Slot::new(0)),
                },
            );
            cluster.check(source, &[], 1);
        }
    }

    #[test]
    fn a_client_transaction_is_relayed_once_and_held_if_we_lead_soon() {
        let source = Source::Client(None);
        Cluster::new(&[2, 3, 4, 2, 3, 1]).check(source, &[(2, 7, 1), (3, 7, 1)], 0);
        Cluster::new(&[2, 3, 4, 1]).check(source, &[(2, 7, 1), (3, 7, 1)], 1);
        Cluster::new(&[1, 2]).check(source, &[], 1);
    }

    #[test]
    fn a_forwarded_transaction_is_not_forwarded_again() {
        let source = Source::Forwarded(node(4));
        Cluster::new(&[2, 3, 1]).check(source, &[], 1);
        let cluster = Cluster::new(&[2, 3, 4, 2, 3, 1]).check(source, &[], 0);
        assert_eq!(cluster.dropped(DropReason::NotLeadingSoon), 1);

        // Nor is it forwarded with the other leftovers at the end of our window.
        let mut cluster = Cluster::new(&[2, 3, 1]).check(source, &[], 1);
        let other = samples::transfer(Sample {
            lamports: 2,
            ..Sample::default()
        });
        cluster.handle(
            T0,
            Input::Leading {
                slot: Some(Slot::new(11)),
            },
        );
        cluster.packet(T0, Source::Client(None), &other);
        cluster.handle(T0, Input::Leading { slot: None });
        assert_eq!(cluster.sent, [(2, 7, 1), (3, 7, 1)]);
    }

    #[test]
    fn leftovers_beyond_one_round_of_forwarding_follow_with_the_next_block() {
        let mut cluster = Cluster::new(&[1, 2]);
        cluster.handle(
            T0,
            Input::Leading {
                slot: Some(Slot::new(3)),
            },
        );
        for lamports in 0..LEFTOVERS_MAX as u64 + 10 {
            cluster.submit(
                samples::transfer(Sample {
                    lamports,
                    ..Sample::default()
                }),
                Some(0),
            );
        }
        let sent = |cluster: &Cluster| cluster.sent.iter().map(|(_, _, count)| count).sum::<usize>();
        cluster.handle(
            slots(4),
            Input::Tip {
                slot: Slot::new(4),
                block_height: 3,
            },
        );
        cluster.handle(slots(4), Input::Leading { slot: None });
        assert_eq!(sent(&cluster), LEFTOVERS_MAX);
        for _ in 0..2 {
            cluster.handle(slots(5), Input::ForwardLeftovers);
            assert_eq!(sent(&cluster), LEFTOVERS_MAX + 10);
        }
    }

    #[test]
    fn an_rpc_transaction_is_retried_until_it_lands() {
        let mut cluster = Cluster::new(&[2, 3]).check(None, &[(2, 8, 1), (3, 8, 1)], 0);
        cluster.sent.clear();
        assert_eq!(cluster.gulfstream.poll_timeout(), Some(slots(RETRY_SLOTS)));
        cluster.wait(slots(RETRY_SLOTS));
        assert_eq!(cluster.sent, [(2, 8, 1), (3, 8, 1)]);
        let packet = samples::transfer(Sample::default());
        let signature = check(&packet).expect("good").signature();
        cluster.handle(
            T0,
            Input::Landed {
                block_height: 1,
                signatures: vec![signature],
            },
        );
        assert_eq!(cluster.gulfstream.poll_timeout(), None);
        assert_eq!(cluster.gulfstream.metrics().landed, 1);
    }

    #[test]
    fn retries_and_the_choice_of_leaders_follow_a_shorter_slot_time() {
        let shorter = GulfstreamConfig::default().slot / 2;
        let mut cluster = Cluster::new(&[2, 3, 4]);
        cluster.handle(
            T0,
            Input::Tip {
                slot: Slot::ZERO,
                block_height: 0,
            },
        );
        cluster.handle(T0, Input::SlotTime(shorter));
        cluster.submit(samples::transfer(Sample::default()), None);
        cluster.sent.clear();

        let due = T0.after(shorter * RETRY_SLOTS);
        assert_eq!(cluster.gulfstream.poll_timeout(), Some(due));
        cluster.wait(due);
        assert_eq!(cluster.sent, [(3, 8, 1), (4, 8, 1)], "node 2's window is over");
    }

    #[test]
    fn an_rpc_transaction_is_kept_until_it_expires() {
        let mut cluster = Cluster::new(&[2, 3]).check(None, &[(2, 8, 1), (3, 8, 1)], 0);
        cluster.handle(
            T0,
            Input::Tip {
                slot: Slot::new(1),
                block_height: VALID_BLOCKS,
            },
        );
        assert_eq!(cluster.gulfstream.backlog().waiting, 1);
        cluster.handle(
            T0,
            Input::Tip {
                slot: Slot::new(1),
                block_height: VALID_BLOCKS + 1,
            },
        );
        assert_eq!(
            (cluster.gulfstream.backlog().waiting, cluster.gulfstream.poll_timeout()),
            (0, None)
        );
        assert_eq!(
            (cluster.dropped(DropReason::Expired), cluster.lost(DropReason::Expired)),
            (1, 1)
        );
    }

    #[test]
    fn a_retry_is_held_if_we_have_become_the_leader() {
        let mut cluster = Cluster::new(&[2, 3, 1, 1]).check(None, &[(2, 8, 1), (3, 8, 1)], 0);
        cluster.handle(
            T0,
            Input::Tip {
                slot: Slot::new(8),
                block_height: 0,
            },
        );
        cluster.wait(slots(RETRY_SLOTS));
        assert_eq!(cluster.gulfstream.held(), 1);
    }

    #[test]
    fn a_duplicate_packet_is_verified_once_per_dedup_period() {
        let mut cluster = Cluster::new(&[1]);
        let packet = samples::transfer(Sample::default());
        for _ in 0..3 {
            cluster.packet(T0, Source::Client(None), &packet);
        }
        assert_eq!(cluster.dropped(DropReason::Duplicate), 2);
        assert_eq!(cluster.checked, 1);
        assert_eq!(cluster.gulfstream.take(9, 9_999).len(), 1);
        cluster.packet(slots(DEDUP_SLOTS), Source::Client(None), &packet);
        assert_eq!(cluster.gulfstream.held(), 1);
    }

    #[test]
    fn a_transaction_that_is_held_too_long_is_dropped() {
        let mut cluster = Cluster::new(&[1]).check(Source::Client(None), &[], 1);
        assert_eq!(cluster.gulfstream.poll_timeout(), Some(slots(HELD_SLOTS)));
        cluster.wait(slots(HELD_SLOTS));
        assert_eq!((cluster.gulfstream.held(), cluster.dropped(DropReason::Stale)), (0, 1));
    }

    #[test]
    fn a_requeued_transaction_keeps_its_age() {
        let mut cluster = Cluster::new(&[1]).check(Source::Client(None), &[], 1);
        let taken = cluster.gulfstream.take(1, 9_999);
        assert_eq!(cluster.gulfstream.poll_timeout(), None);
        cluster.gulfstream.requeue(taken);
        assert_eq!(cluster.gulfstream.poll_timeout(), Some(slots(HELD_SLOTS)));
    }

    #[test]
    fn a_batch_is_half_votes_and_half_transactions_by_priority() {
        let mut cluster = Cluster::new(&[1]);
        for voter in 0..8 {
            cluster.packet(T0, Source::Vote, &samples::vote(voter, 5));
        }
        for unit_price in 0..8 {
            let sample = Sample {
                unit_price,
                ..Sample::default()
            };
            cluster.packet(T0, Source::Client(None), &samples::transfer(sample));
        }
        let taken = cluster.gulfstream.take(6, 99_999);
        let votes = taken.iter().map(VerifiedTransaction::is_vote).collect::<Vec<_>>();
        assert_eq!(votes, [true, true, true, false, false, false]);
        let prices: Vec<u64> = taken[3..].iter().map(|t| t.price().priority()).collect();
        assert!(prices.is_sorted_by(|a, b| a > b), "{prices:?}");
        let all = cluster.gulfstream.take(99, 99_999).len();
        assert_eq!(all, 10);
    }

    #[test]
    fn a_batch_respects_its_byte_limit() {
        let mut cluster = Cluster::new(&[1]).check(Source::Client(None), &[], 1);
        let length = samples::transfer(Sample::default()).len();
        assert!(cluster.gulfstream.take(1, length - 1).is_empty());
        assert_eq!(cluster.gulfstream.take(1, length).len(), 1);
    }

    #[test]
    fn the_vote_queue_rejects_other_transactions() {
        let cluster = Cluster::new(&[1]).check(Source::Vote, &[], 0);
        assert_eq!(cluster.dropped(DropReason::NotAVote), 1);
    }

    #[test]
    fn a_vote_is_kept_for_a_distant_leader_slot() {
        let mut cluster = Cluster::under(AGAVE, &[2, 3, 4, 2, 3, 4, 2, 1]);
        assert!(!cluster.gulfstream.is_leading_soon());
        cluster.packet(T0, Source::Vote, &samples::vote(1, 5));
        assert_eq!(cluster.gulfstream.take_votes(9, 9_999).len(), 1);
    }

    #[test]
    fn a_newer_vote_replaces_an_older_one() {
        let mut cluster = Cluster::new(&[1]);
        for slot in [5, 7, 6] {
            cluster.packet(T0, Source::Vote, &samples::vote(1, slot));
        }
        assert_eq!(
            (cluster.gulfstream.held(), cluster.dropped(DropReason::OldVote)),
            (1, 1)
        );
    }

    #[test]
    fn vote_program_transactions_from_rpc_are_forwarded_like_any_other() {
        for packet in [samples::vote(1, 5), samples::withdrawal()] {
            let mut cluster = Cluster::new(&[2, 3]);
            cluster.submit(packet, Some(0));
            assert_eq!(cluster.sent, [(2, 8, 1), (3, 8, 1)]);
        }
    }

    #[test]
    fn a_vote_account_withdrawal_is_held_as_an_ordinary_transaction() {
        let mut cluster = Cluster::new(&[1]);
        cluster.packet(T0, Source::Client(None), &samples::withdrawal());
        assert!(cluster.gulfstream.take_votes(9, 9_999).is_empty());
        assert_eq!(cluster.gulfstream.take(9, 9_999).len(), 1);
        cluster.packet(slots(DEDUP_SLOTS), Source::Vote, &samples::withdrawal());
        assert_eq!(
            (cluster.gulfstream.held(), cluster.dropped(DropReason::NotAVote)),
            (0, 1)
        );
    }

    #[test]
    fn an_rpc_transaction_waits_until_a_leader_is_known() {
        let mut cluster = Cluster::new(&[]);
        cluster.submit(samples::transfer(Sample::default()), Some(0));
        assert!(cluster.sent.is_empty());
        let leaders = (0..8).map(|slot| (Slot::new(slot), node(2))).collect();
        cluster.handle(T0, Input::Leaders(Arc::new(leaders)));
        cluster.wait(slots(1));
        assert_eq!(
            (cluster.sent.as_slice(), cluster.gulfstream.poll_timeout()),
            (&[(2, 8, 1)][..], None)
        );
    }

    #[test]
    fn a_clients_resend_is_forwarded_once_the_node_has_stopped_retrying() {
        for (retries_max, copies) in [(Some(0), 2), (Some(1), 1), (None, 1)] {
            let mut cluster = Cluster::new(&[2]);
            cluster.submit(samples::transfer(Sample::default()), retries_max);
            cluster.submit(samples::transfer(Sample::default()), retries_max);
            assert_eq!((cluster.sent.len(), cluster.gulfstream.backlog().waiting), (copies, 1));
        }
    }

    #[test]
    fn a_forward_only_transaction_is_not_held_until_the_flag_is_cleared() {
        let mut cluster = Cluster::new(&[1, 2, 1, 2]);
        let signature = signature_of(&samples::transfer(Sample::default())).expect("it is signed");
        cluster.handle(T0, Input::Leading { slot: Some(Slot::ZERO) });
        cluster.gulfstream.set_forward_only(signature, true);
        let mut cluster = cluster.check(None, &[(2, 8, 1)], 0);
        cluster.gulfstream.set_forward_only(signature, false);
        cluster.wait(slots(RETRY_SLOTS));
        assert_eq!(cluster.gulfstream.held(), 1);
    }

    #[test]
    fn every_rpc_transaction_is_counted_as_landed_pending_or_lost() {
        let mut cluster = Cluster::new(&[2, 3]);
        let good = |lamports| {
            samples::transfer(Sample {
                lamports,
                ..Sample::default()
            })
        };
        let mut forged = good(1).to_vec();
        forged[9] ^= 1;
        let long = vec![1; sundog_types::transaction::TRANSACTION_BYTES_MAX + 1];
        let packets = [
            good(1),
            good(1),
            good(2),
            good(3),
            forged.into(),
            long.into(),
            Bytes::from_static(b"short"),
        ];
        for packet in packets {
            cluster.handle(
                T0,
                Input::Submit {
                    packet,
                    last_valid_block_height: Some(5),
                    retries_max: None,
                },
            );
        }
        let signatures = signature_of(&good(2)).into_iter().collect();
        cluster.handle(
            T0,
            Input::Landed {
                block_height: 3,
                signatures,
            },
        );

        let reasons = [DropReason::Duplicate, DropReason::BadSignature, DropReason::Malformed];
        assert_eq!(reasons.map(|why| cluster.lost(why)), [1, 1, 2]);
        let counted = |cluster: &Cluster| {
            let metrics = cluster.gulfstream.metrics();
            let lost: u64 = DropReason::ALL.iter().map(|why| metrics.lost[*why]).sum();
            (
                metrics.submitted,
                metrics.landed,
                lost,
                cluster.gulfstream.backlog().waiting,
            )
        };
        assert_eq!(counted(&cluster), (7, 1, 4, 2));
        cluster.handle(
            T0,
            Input::Tip {
                slot: Slot::new(1),
                block_height: 6,
            },
        );
        assert_eq!(counted(&cluster), (7, 1, 6, 0));
    }

    #[test]
    fn a_flood_of_transactions_does_not_keep_votes_out() {
        let mut cluster = Cluster::new(&[1]);
        let mut out = Vec::new();
        let packets: Vec<Bytes> = (0..20_000u32).map(|n| n.to_le_bytes().to_vec().into()).collect();
        let flood = Input::Packets {
            source: Source::Client(Some(node(2))),
            packets,
        };
        // The thread pool never finishes these batches.
        cluster.gulfstream.handle(T0, flood, &mut out);
        assert!(cluster.dropped(DropReason::LaneFull) > 0);
        cluster.packet(T0, Source::Vote, &samples::vote(1, 5));
        assert_eq!(cluster.gulfstream.held(), 1);
    }

    #[test]
    fn relays_have_a_budget_per_second() {
        let mut cluster = Cluster::new(&[2, 3]);
        cluster.gulfstream.forwarding = Forwarding::new(1);
        cluster.gulfstream.forwarding.set_peers(&[2, 3].map(peer));
        for lamports in 1..4 {
            let sample = Sample {
                lamports,
                ..Sample::default()
            };
            cluster.packet(T0, Source::Client(None), &samples::transfer(sample));
        }
        assert_eq!(cluster.dropped(DropReason::RelayBudget), 2);
        let sample = Sample {
            lamports: 9,
            ..Sample::default()
        };
        let later = T0.after(Duration::from_secs(1));
        cluster.packet(later, Source::Client(None), &samples::transfer(sample));
        assert_eq!(cluster.dropped(DropReason::RelayBudget), 2);
    }

    #[test]
    fn clients_are_slowed_down_while_blocks_are_confirmed_late() {
        let mut cluster = Cluster::new(&[2, 3]);
        let mut slowed = Vec::new();
        for (slot, ms) in (1..).zip([10, 10, 200, 10, 320, 320, 320, 10, 10]) {
            let now = slots(slot);
            let signatures = vec![Signature::default(); 2_000];
            cluster.handle(
                now,
                Input::Confirmed {
                    after: Duration::from_millis(ms),
                },
            );
            cluster.handle(
                now,
                Input::Landed {
                    block_height: slot.into(),
                    signatures,
                },
            );
            slowed.push(u8::from(cluster.gulfstream.clients_per_slot() < 2_000));
        }
        assert_eq!(slowed, [0, 0, 0, 0, 1, 1, 1, 0, 0]);
    }

    #[test]
    fn leftovers_are_forwarded_only_when_our_window_ends() {
        let mut cluster = Cluster::new(&[1, 2]).check(Source::Client(None), &[], 1);
        for slot in 0..4 {
            assert_eq!(cluster.sent, []);
            cluster.handle(
                slots(slot),
                Input::Leading {
                    slot: Some(Slot::new(slot.into())),
                },
            );
            cluster.handle(slots(slot + 1), Input::Leading { slot: None });
        }
        assert_eq!(cluster.sent, [(2, 7, 1)]);
    }

    #[test]
    fn the_trail_records_drop_reasons_and_ignores_votes() {
        let mut cluster = Cluster::new(&[2, 3]);
        let mut forged = samples::transfer(Sample::default()).to_vec();
        forged[1..65].fill(7);
        cluster.packet(T0, Source::Client(None), &forged.into());
        cluster.packet(T0, Source::Vote, &samples::vote(1, 5));
        let marks = cluster.gulfstream.tracer.take();
        assert!(marks.iter().all(|mark| mark.is_of(&[7; 64].into())));
        let steps: Vec<Step> = marks.into_iter().map(|mark| mark.step).collect();
        assert_eq!(
            steps,
            [
                Step::Received(Source::Client(None)),
                Step::Dropped(DropReason::BadSignature)
            ]
        );
    }

    const AGAVE: TpuRules = TpuRules::Agave { relays_staked: false };
    const WITH_OVERRIDES: TpuRules = TpuRules::Agave { relays_staked: true };
    /// Node 1 leads in 24 slots, which is too late to hold a transaction for.
    const FAR: [u8; 7] = [2, 3, 4, 2, 3, 4, 1];

    fn unstaked() -> Source {
        Source::Client(Some(node(9)))
    }

    fn staked(port: Port) -> Source {
        Source::Staked {
            identity: node(9),
            port,
        }
    }

    #[test]
    fn the_open_rules_relay_for_every_client() {
        for client in [unstaked(), staked(Port::Tpu)] {
            Cluster::new(&FAR).check(client, &[(2, 7, 1), (3, 7, 1)], 0);
        }
    }

    #[test]
    fn agaves_rules_relay_only_for_a_staked_client_and_only_with_overrides() {
        Cluster::under(WITH_OVERRIDES, &FAR).check(staked(Port::Tpu), &[(2, 7, 1)], 0);

        for (rules, client) in [
            (AGAVE, unstaked()),
            (AGAVE, staked(Port::Tpu)),
            (WITH_OVERRIDES, unstaked()),
            (WITH_OVERRIDES, staked(Port::TpuForwards)),
        ] {
            let cluster = Cluster::under(rules, &FAR).check(client, &[], 0);
            assert_eq!((cluster.dropped(DropReason::NotLeadingSoon), cluster.checked), (1, 0));
        }
    }

    #[test]
    fn agaves_rules_relay_to_the_leader_two_slots_ahead() {
        let mut cluster = Cluster::under(WITH_OVERRIDES, &FAR);
        cluster.handle(
            T0,
            Input::Tip {
                slot: Slot::new(2),
                block_height: 0,
            },
        );
        cluster.check(staked(Port::Tpu), &[(3, 7, 1)], 0);

        Cluster::under(WITH_OVERRIDES, &[1, 2]).check(staked(Port::Tpu), &[], 1);
    }

    #[test]
    fn under_agaves_rules_a_leftover_is_never_forwarded_and_is_kept_only_for_a_near_window() {
        for (leaders, held) in [(&[1, 2, 1][..], 1), (&[1, 2, 3, 4, 2, 3, 4, 1], 0)] {
            let mut cluster = Cluster::under(AGAVE, leaders).check(unstaked(), &[], 1);
            cluster.handle(
                T0,
                Input::Leading {
                    slot: Some(Slot::new(3)),
                },
            );
            cluster.handle(
                T0,
                Input::Tip {
                    slot: Slot::new(4),
                    block_height: 0,
                },
            );
            cluster.handle(T0, Input::Leading { slot: None });

            assert_eq!((cluster.sent.len(), cluster.gulfstream.held()), (0, held));
            assert_eq!(cluster.dropped(DropReason::NotLeadingSoon), 1 - held as u64);
        }
    }

    #[test]
    fn a_transaction_that_a_node_sends_at_its_own_expense_leaves_no_trace() {
        let packet = samples::transfer(Sample::default());
        let payer = check(&packet).expect("it is valid").payer();
        for (sender, marks) in [(payer, 0), (node(2), 2)] {
            let mut cluster = Cluster::new(&[1, 2]).check(Source::Forwarded(sender), &[], 1);
            assert_eq!(cluster.gulfstream.tracer.take().len(), marks);
        }
    }
}
