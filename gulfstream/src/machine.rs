//! The machine: takes transactions in and decides where they go.

use crate::ballots::Ballots;
use crate::buffer::Buffer;
use crate::dedup::Seen;
use crate::forward::{Horizon, LeaderPort, Outbox};
use crate::ingress::Ingress;
use crate::lanes::{Lanes, Origin};
use crate::pace::{self, Pace};
use crate::submissions::{REPEATS_PER_CALL_MAX, Submissions, signature_of};
use crate::{
    Backlog, DropReason, Effect, ForwardingPolicy, GulfstreamConfig, Input, Metrics, Source, Step, Trail, VALID_BLOCKS,
    VerifiedTransaction,
};
use bytes::Bytes;
use std::{collections::BTreeSet, time::Duration};
use sundog_types::machine::earliest;
use sundog_types::stages::{Stage, Stages};
use sundog_types::transaction::size_limit;
use sundog_types::{Effects, Machine, Now, Pubkey, Signature, Slot};

/// How many leftover transactions are forwarded when this node stops leading.
const LEFTOVERS_MAX: usize = 1_024;

/// If this node's own slot is at most this far away, clients' transactions are held and not forwarded.
const HOLD_ONLY_SLOTS: u64 = 1;

/// If a transaction has waited this long for its signature check, or for the block that this node is producing, the
/// node does not keep up. It then stops reading clients until the queue is drained, cheap transactions included.
const WAIT_MAX: Duration = Duration::from_millis(100);

/// Carries transactions to the nodes that will execute them.
pub struct Gulfstream {
    relays_per_second: u64,
    relays_left: u64,
    relays_counted_since: Option<Now>,
    /// The time of the latest input or timeout.
    now: Now,
    ingress: Ingress,
    seen_packets: Seen,
    seen_messages: Seen,
    lanes: Lanes,
    buffer: Buffer,
    ballots: Ballots,
    submissions: Submissions,
    /// See [`Self::set_forward_only`].
    forward_only: BTreeSet<Signature>,
    pace: Pace,
    horizon: Horizon,
    outbox: Outbox,
    leading: Option<Slot>,
    /// Transactions taken for the block in production.
    taken: u64,
    block_height: u64,
    metrics: Metrics,
    /// How long transactions waited where. The leader adds the stages after this machine.
    pub stages: Stages,
    /// What happened to each transaction. The leader adds its steps here, too.
    pub trail: Trail,
}

impl Gulfstream {
    /// An empty one for the node `me`. `seed` salts the table of packets seen.
    #[must_use]
    pub fn new(config: GulfstreamConfig, me: Pubkey, seed: [u8; 32]) -> Self {
        Self {
            relays_per_second: config.relays_per_second,
            relays_left: config.relays_per_second,
            relays_counted_since: None,
            now: Now::default(),
            ingress: Ingress::new(config.ingress),
            seen_packets: Seen::new(config.slot, &seed),
            seen_messages: Seen::new(config.slot, &seed),
            lanes: Lanes::default(),
            buffer: Buffer::new(config.slot),
            ballots: Ballots::new(),
            submissions: Submissions::new(config.slot),
            forward_only: BTreeSet::new(),
            pace: Pace::new(config.slot),
            horizon: Horizon::new(me, config.slot),
            outbox: Outbox::default(),
            leading: None,
            taken: 0,
            block_height: 0,
            metrics: Metrics::default(),
            stages: Stages::default(),
            trail: Trail::default(),
        }
    }

    /// Replaces the default policy, which is [`ForwardingPolicy::NEXT_LEADERS`].
    #[must_use]
    pub fn with_forwarding(mut self, policy: ForwardingPolicy) -> Self {
        self.horizon.policy = policy;
        self
    }

    /// Takes transactions strictly by price and ignores resends, like the releases that wrote recordings up to version 3.
    #[doc(hidden)]
    pub fn replay_v3_recording(&mut self) {
        self.buffer.is_strictly_by_price = true;
        self.submissions.ignores_resends = true;
    }

    /// For fault injection: a transaction from RPC goes only to other leaders, and is not held for this node's own
    /// blocks. The caller bounds their number.
    #[doc(hidden)]
    pub fn set_forward_only(&mut self, signature: Signature, is_set: bool) {
        if is_set {
            self.forward_only.insert(signature);
        } else {
            self.forward_only.remove(&signature);
        }
    }

    /// The machine's counters.
    #[must_use]
    pub fn metrics(&self) -> &Metrics {
        &self.metrics
    }

    /// How many transactions from RPC wait, and how fast they land.
    #[must_use]
    pub fn backlog(&self) -> Backlog {
        self.submissions.backlog(self.metrics.submitted)
    }

    /// How many transactions all clients together may send over QUIC in a slot.
    #[must_use]
    pub fn clients_per_slot(&self) -> u64 {
        let oldest = earliest(self.lanes.oldest(), self.leading.and(self.buffer.oldest()));
        let is_behind = oldest.is_some_and(|since| self.now.since(since) >= WAIT_MAX);
        if is_behind || self.pace.is_ahead_of_followers(self.now) {
            return pace::AT_LEAST;
        }
        if self.leading.is_none() {
            return self.pace.per_slot_for_others();
        }
        let queued = (self.lanes.len() + self.buffer.len()) as u64;
        if queued > self.pace.queue_max() { pace::AT_LEAST } else { self.pace.per_slot() }
    }

    /// Transactions and votes that wait for this node to lead.
    #[must_use]
    pub fn held(&self) -> usize {
        self.buffer.len() + self.ballots.len()
    }

    /// For the leader loop: at most `max` transactions of at most `bytes_max` bytes together. Up to half are votes,
    /// then come the best paying transactions, then more votes if there is room. If transactions were passed over for
    /// a whole slot of ours, every second place is theirs.
    pub fn take(&mut self, max: usize, bytes_max: usize) -> Vec<VerifiedTransaction> {
        let mut taken = self.take_votes(max.div_ceil(2), bytes_max);
        let mut bytes_left = bytes_max - taken.iter().map(|vote| vote.packet().len()).sum::<usize>();
        while taken.len() < max
            && let Some(transaction) = self.buffer.take_next(bytes_left)
        {
            bytes_left -= transaction.packet().len();
            taken.push(transaction);
            self.taken += 1;
        }
        taken.extend(self.take_votes(max - taken.len(), bytes_left));
        taken
    }

    /// Like [`Self::take`], but votes only: for a block so far beyond the root that it may hold nothing else.
    pub fn take_votes(&mut self, max: usize, bytes_max: usize) -> Vec<VerifiedTransaction> {
        let mut bytes_left = bytes_max;
        let votes = std::iter::from_fn(|| {
            let vote = self.ballots.take_best(bytes_left)?;
            bytes_left -= vote.packet().len();
            Some(vote)
        });
        votes.take(max).collect()
    }

    /// Takes back transactions that the leader loop could not put into its block. They keep their age.
    pub fn give_back(&mut self, transactions: Vec<VerifiedTransaction>) {
        for transaction in transactions {
            if let Some(since) = transaction.held_since {
                self.hold(since, transaction);
            }
        }
    }

    /// Notes that the block in production has run out of compute units, so the price alone decides who is next.
    #[doc(hidden)]
    pub fn note_full_block(&mut self) {
        self.buffer.is_block_full = true;
    }

    /// Counts a transaction as dropped.
    fn discard(&mut self, signature: impl Into<Option<Signature>>, why: DropReason) {
        self.metrics.dropped[why] += 1;
        self.trail.mark(signature, Step::Dropped(why));
    }

    /// Counts a transaction from RPC as lost, and so as dropped.
    fn lose(&mut self, signature: impl Into<Option<Signature>>, why: DropReason) {
        self.metrics.lost[why] += 1;
        self.discard(signature, why);
    }

    /// Keeps a transaction from RPC, and has it checked.
    fn submit(&mut self, now: Now, packet: Bytes, last_valid: Option<u64>, retries_max: Option<u64>) {
        self.metrics.submitted += 1;
        let last_valid = last_valid.unwrap_or(self.block_height.saturating_add(VALID_BLOCKS));
        let signature = signature_of(&packet).filter(|_| packet.len() <= size_limit(&packet));
        let Some(signature) = signature else { return self.lose(None, DropReason::Malformed) };
        self.trail.mark(signature, Step::Submitted);
        // A client that limits retries does its own, and Agave forwards each of them.
        if self.submissions.takes_resend(&signature) && self.submissions.forget(&signature) {
            self.lose(signature, DropReason::Duplicate);
        }
        if let Err(why) = self.submissions.keep(signature, last_valid, retries_max) {
            return self.lose(signature, why);
        }
        if let Err(why) = self.lanes.push(now, Origin::Submitted(signature), packet) {
            self.submissions.forget(&signature);
            self.lose(signature, why);
        }
    }

    /// The cheap checks that come before signatures.
    fn admit(&mut self, now: Now, source: Source, packet: Bytes) -> Result<(), DropReason> {
        if packet.len() > size_limit(&packet) {
            return Err(DropReason::TooLarge);
        }
        if self.buffer.holds(&packet) {
            return Err(DropReason::Duplicate);
        }
        if matches!(source, Source::Forwarded(_)) && !self.leads_now_or_soon() {
            return Err(DropReason::NotLeadingSoon);
        }
        if !self.ingress.admit(now, source) {
            return Err(DropReason::RateLimited);
        }
        if !self.seen_packets.note(now, &packet) {
            return Err(DropReason::Duplicate);
        }
        self.lanes.push(now, Origin::Outside(source), packet)
    }

    /// Takes the result of a check. Returns why a packet from outside is dropped.
    fn checked(
        &mut self,
        now: Now,
        origin: Origin,
        result: Result<VerifiedTransaction, DropReason>,
    ) -> Result<(), DropReason> {
        match (origin, result) {
            (Origin::Outside(source), result) => self.came(now, source, result?)?,
            (Origin::Submitted(_), Ok(transaction)) => self.send_submitted(now, transaction),
            (Origin::Submitted(signature), Err(why)) => {
                if self.submissions.forget(&signature) {
                    self.lose(signature, why);
                }
            }
        }
        Ok(())
    }

    /// Handles a transaction from outside whose signatures hold.
    fn came(&mut self, now: Now, source: Source, mut transaction: VerifiedTransaction) -> Result<(), DropReason> {
        transaction.held_since = Some(now);
        if !self.seen_messages.note(now, transaction.message_hash().as_bytes()) {
            return Err(DropReason::Duplicate);
        }
        match source {
            Source::Vote if self.leads_now_or_soon() => self.offer_vote(transaction),
            Source::Forwarded(_) if self.leads_now_or_soon() => {
                transaction.forwarded = true;
                self.hold(now, transaction);
                Ok(())
            }
            Source::Vote | Source::Forwarded(_) => Err(DropReason::NotLeadingSoon),
            Source::Client(_) => self.client_sent(now, transaction),
        }
    }

    /// Sends a transaction from RPC for the first time; while this node leads, it is held here instead.
    fn send_submitted(&mut self, now: Now, transaction: VerifiedTransaction) {
        if !self.submissions.sent_first(now, &transaction) {
            return;
        }
        if self.leading.is_some() && !self.forward_only.contains(&transaction.signature()) {
            return self.hold(now, transaction);
        }
        self.send_own(now, transaction);
    }

    /// Sends a transaction from RPC to the next leaders, which may include this node. The budget for relays does not
    /// apply.
    fn send_own(&mut self, now: Now, mut transaction: VerifiedTransaction) {
        let sent = self.outbox.put(&self.horizon, LeaderPort::Client, transaction.packet());
        transaction.forwarded = sent > 0;
        if (self.leading.is_some() || self.horizon.is_next()) && !self.forward_only.contains(&transaction.signature()) {
            if !self.buffer.holds(transaction.packet()) {
                self.hold(now, transaction);
            }
        } else if sent == 0 {
            self.submissions.unsent(now, &transaction.signature());
        }
    }

    /// Handles a client's transaction: holds it if this node leads soon, and forwards it unless this node leads next.
    fn client_sent(&mut self, now: Now, mut transaction: VerifiedTransaction) -> Result<(), DropReason> {
        let alone = self.leads_next();
        let relayed = if alone { Ok(()) } else { self.relay(now, &mut transaction) };
        if alone || self.horizon.leads_soon() {
            self.hold(now, transaction);
            return Ok(());
        }
        relayed
    }

    /// Forwards a transaction, once, within the budget.
    fn relay(&mut self, now: Now, transaction: &mut VerifiedTransaction) -> Result<(), DropReason> {
        let second = Duration::from_secs(1);
        if self.relays_counted_since.is_none_or(|since| now.since(since) >= second) {
            self.relays_counted_since = Some(now);
            self.relays_left = self.relays_per_second;
        }
        if self.relays_left == 0 {
            return Err(DropReason::RelayBudget);
        }
        let sent = self.outbox.put(&self.horizon, LeaderPort::Relay, transaction.packet());
        if sent == 0 {
            return Err(DropReason::NoLeader);
        }
        self.relays_left -= 1;
        transaction.forwarded = true;
        Ok(())
    }

    fn offer_vote(&mut self, vote: VerifiedTransaction) -> Result<(), DropReason> {
        let stake = self.ingress.stake(&vote.payer());
        let displaced = self.ballots.offer(stake, vote)?;
        self.metrics.dropped[DropReason::VotesFull] += u64::from(displaced);
        Ok(())
    }

    /// Puts a vote among the ballots, and anything else into the buffer.
    fn hold(&mut self, since: Now, transaction: VerifiedTransaction) {
        if transaction.is_vote() {
            match self.offer_vote(transaction.clone()) {
                Err(DropReason::NotAVote) => {}
                Err(why) => return self.metrics.dropped[why] += 1,
                Ok(()) => return,
            }
        }
        let signature = transaction.signature();
        match self.buffer.offer(since, transaction) {
            Ok(displaced) => {
                self.trail.mark(signature, Step::Held);
                displaced.into_iter().for_each(|cheapest| self.discard(cheapest, DropReason::Outbid));
            }
            Err(why) => self.discard(signature, why),
        }
    }

    fn set_leading(&mut self, now: Now, slot: Option<Slot>) {
        let before = std::mem::replace(&mut self.leading, slot);
        if slot.is_some() {
            self.buffer.begin_block();
        } else if let Some(ended) = before {
            self.buffer.end_block();
            self.pace.produced(now, std::mem::take(&mut self.taken));
            // Forwarding in the middle of our window would have the next leader verify what we are about to execute.
            if !self.horizon.leads_after(ended) {
                self.pass_on_leftovers(now);
            }
        }
    }

    /// When this node's slots are over, the leftovers go to the next leaders, and are also kept for its next own slots.
    fn pass_on_leftovers(&mut self, now: Now) {
        let mut leftovers: Vec<_> = self.buffer.unforwarded(LEFTOVERS_MAX).cloned().collect();
        leftovers.retain_mut(|transaction| self.relay(now, transaction).is_ok());
        for transaction in leftovers {
            self.buffer.mark_forwarded(&transaction.signature());
        }
    }

    fn leads_next(&self) -> bool {
        self.leading.is_some() || self.horizon.slots_to_own().is_some_and(|slots| slots <= HOLD_ONLY_SLOTS)
    }

    fn leads_now_or_soon(&self) -> bool {
        self.leading.is_some() || self.horizon.leads_soon()
    }

    fn repeat_submitted(&mut self, now: Now) {
        for _ in 0..REPEATS_PER_CALL_MAX {
            let Some(transaction) = self.submissions.repeat(now) else { return };
            self.metrics.retried += 1;
            self.send_own(now, transaction);
        }
    }
}

impl Machine for Gulfstream {
    type Input = Input;
    type Effect = Effect;

    fn handle(&mut self, now: Now, input: Input, out: &mut Effects<Effect>) {
        self.now = now;
        self.horizon.pass_to(now);
        match input {
            Input::Packets { source, packets } => {
                for packet in packets {
                    let signature = signature_of(&packet).filter(|_| source != Source::Vote);
                    self.trail.mark(signature, Step::Received(source));
                    if let Err(why) = self.admit(now, source, packet) {
                        self.discard(signature, why);
                    }
                }
            }
            Input::Submit { packet, last_valid_block_height, retries_max } => {
                self.submit(now, packet, last_valid_block_height, retries_max);
            }
            Input::Checked { id, results } => {
                for ((origin, since, signature), result) in self.lanes.returned(id).into_iter().zip(results) {
                    self.stages.note(
                        Stage::Check,
                        now.since(since),
                        u32::from(origin != Origin::Outside(Source::Vote)),
                    );
                    if let Err(why) = self.checked(now, origin, result) {
                        self.discard(signature, why);
                    }
                }
            }
            Input::Leaders(leaders) => self.horizon.leaders = leaders,
            Input::Peers(peers) => {
                let staked = peers.iter().filter(|peer| peer.stake > 0);
                self.ingress.weigh(staked.map(|peer| (peer.identity, peer.stake)).collect());
                self.horizon.addresses = peers.iter().map(|peer| (peer.identity, peer.addresses)).collect();
            }
            Input::Tip { slot, block_height } => {
                self.horizon.set_tip(now, slot);
                self.block_height = block_height;
                self.submissions.expire(block_height).into_iter().for_each(|late| self.lose(late, DropReason::Expired));
            }
            Input::Leading { slot } => self.set_leading(now, slot),
            Input::Overtaken if self.leads_next() => {}
            Input::Overtaken => self.pass_on_leftovers(now),
            Input::Confirmed { after } => self.submissions.confirmed(self.pace.confirmed(now, after)),
            Input::Landed { block_height, signatures } => {
                self.pace.landed(signatures.len() as u64);
                self.metrics.landed += self.submissions.landed(block_height, &signatures);
                signatures.iter().for_each(|signature| self.buffer.forget(signature));
            }
        }
        out.extend(std::iter::from_fn(|| self.lanes.next_batch(now)));
        self.outbox.send(out);
    }

    fn handle_timeout(&mut self, now: Now, out: &mut Effects<Effect>) {
        self.now = now;
        self.horizon.pass_to(now);
        self.repeat_submitted(now);
        self.buffer.expire(now).into_iter().for_each(|old| self.discard(old, DropReason::Stale));
        out.extend(std::iter::from_fn(|| self.lanes.next_batch(now)));
        self.outbox.send(out);
    }

    fn poll_timeout(&self) -> Option<Now> {
        earliest(earliest(self.submissions.next_due(), self.buffer.next_expiry()), self.lanes.due)
    }

    fn check_invariants(&self) {
        self.lanes.check_invariants();
        self.buffer.check_invariants();
        self.ballots.check_invariants();
        self.submissions.check_invariants(&self.metrics);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples::{self, Sample};
    use crate::{CHECK_BATCH_MAX, HELD_SLOTS, RETRY_SLOTS, SEEN_SLOTS, check_packet};
    use std::{net::SocketAddr, sync::Arc};
    use sundog_types::{
        peer::{Addresses, Peer, Version},
        sign::Verifier,
    };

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
        let (stake, last_seen, version) = (100, T0, Version::default());
        Peer {
            identity: node(number),
            addresses,
            stake,
            last_seen,
            shred_version: 1,
            version,
            outset_us: 0,
            lowest_slot: Slot::ZERO,
        }
    }

    /// Node 1 of a cluster in which these nodes lead four slots each, from slot 0, and then nobody.
    struct Cluster {
        gulfstream: Gulfstream,
        sent: Vec<(u8, u16, usize)>,
        /// Packets whose signatures were checked.
        checked: usize,
    }

    impl Cluster {
        fn new(leaders: &[u8]) -> Self {
            let mut gulfstream = Gulfstream::new(GulfstreamConfig::default(), node(1), [3; 32]);
            let windows = leaders.iter().flat_map(|leader| [node(*leader); 4]);
            let leaders = (0..).map(Slot::new).zip(windows).collect();
            let mut out = Vec::new();
            gulfstream.handle(T0, Input::Leaders(Arc::new(leaders)), &mut out);
            let peers = [1, 2, 3, 4].map(peer).to_vec();
            gulfstream.handle(T0, Input::Peers(Arc::new(peers)), &mut out);
            assert!(out.is_empty());
            Self { gulfstream, sent: Vec::new(), checked: 0 }
        }

        /// Gives an input, runs the checks it asks for, and notes what is sent.
        fn give(&mut self, now: Now, input: Input) {
            let mut out = Vec::new();
            self.gulfstream.handle(now, input, &mut out);
            self.gulfstream.check_invariants();
            self.play(now, out);
        }

        fn wait(&mut self, now: Now) {
            let mut out = Vec::new();
            self.gulfstream.handle_timeout(now, &mut out);
            self.gulfstream.check_invariants();
            self.play(now, out);
        }

        fn play(&mut self, now: Now, effects: Vec<Effect>) {
            for effect in effects {
                match effect {
                    Effect::Check { id, packets } => {
                        assert!(packets.len() <= CHECK_BATCH_MAX);
                        self.checked += packets.len();
                        let results =
                            packets.iter().map(|packet| check_packet(packet, &Verifier::without_memory())).collect();
                        self.give(now, Input::Checked { id, results });
                    }
                    Effect::Forward { to, addr, transactions } => {
                        let number = to.as_ref()[0];
                        assert_eq!(addr, address(number, addr.port()));
                        self.sent.push((number, addr.port(), transactions.len()));
                    }
                }
            }
        }

        fn packet(&mut self, now: Now, source: Source, packet: &Bytes) {
            self.give(now, Input::Packets { source, packets: vec![packet.clone()] });
        }

        fn submit(&mut self, packet: Bytes, retries_max: Option<u64>) {
            self.give(T0, Input::Submit { packet, last_valid_block_height: None, retries_max });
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
        cluster.give(T0, Input::Submit { packet, last_valid_block_height: None, retries_max: None });
        assert!(cluster.gulfstream.submissions.forget(&signature));
        cluster.gulfstream.check_invariants();
    }

    #[test]
    fn what_rpc_gets_goes_to_the_next_two_leaders() {
        Cluster::new(&[2, 2, 3, 4]).check(None, &[(2, 8, 1), (3, 8, 1)], 0);
    }

    #[test]
    fn what_rpc_gets_is_held_too_if_this_node_is_one_of_them() {
        Cluster::new(&[2, 1, 3, 4]).check(None, &[(2, 8, 1)], 1);
    }

    #[test]
    fn under_the_widest_policy_every_known_leader_gets_a_transaction_and_holds_it() {
        let all_leaders = || {
            let cluster = Cluster::new(&[2, 3, 4]);
            Cluster { gulfstream: cluster.gulfstream.with_forwarding(ForwardingPolicy::ALL_LEADERS), ..cluster }
        };
        all_leaders().check(Source::Client(None), &[(2, 7, 1), (3, 7, 1), (4, 7, 1)], 1);
        all_leaders().check(None, &[(2, 8, 1), (3, 8, 1), (4, 8, 1)], 0);
        all_leaders().check(Source::Forwarded(node(2)), &[], 1);
    }

    #[test]
    fn a_leader_keeps_what_it_gets() {
        for source in [None, Some(Source::Client(None)), Some(Source::Forwarded(node(2)))] {
            let mut cluster = Cluster::new(&[1, 2, 3]);
            cluster.give(T0, Input::Leading { slot: Some(Slot::new(0)) });
            cluster.check(source, &[], 1);
        }
    }

    #[test]
    fn a_clients_transaction_is_passed_on_once_and_held_by_who_leads_soon() {
        let source = Source::Client(None);
        Cluster::new(&[2, 3, 4, 2, 3, 1]).check(source, &[(2, 7, 1), (3, 7, 1)], 0);
        Cluster::new(&[2, 3, 4, 1]).check(source, &[(2, 7, 1), (3, 7, 1)], 1);
        Cluster::new(&[1, 2]).check(source, &[], 1);
    }

    #[test]
    fn what_was_forwarded_is_not_forwarded_again() {
        let source = Source::Forwarded(node(4));
        Cluster::new(&[2, 3, 1]).check(source, &[], 1);
        let cluster = Cluster::new(&[2, 3, 4, 2, 3, 1]).check(source, &[], 0);
        assert_eq!(cluster.dropped(DropReason::NotLeadingSoon), 1);
        // Nor is it forwarded at the end of this node's own slots, when other leftovers are.
        let mut cluster = Cluster::new(&[2, 3, 1]).check(source, &[], 1);
        let other = samples::transfer(Sample { lamports: 2, ..Sample::default() });
        cluster.give(T0, Input::Leading { slot: Some(Slot::new(11)) });
        cluster.packet(T0, Source::Client(None), &other);
        cluster.give(T0, Input::Leading { slot: None });
        assert_eq!(cluster.sent, [(2, 7, 1), (3, 7, 1)]);
    }

    #[test]
    fn leftovers_beyond_one_round_of_forwarding_follow_with_the_next_block() {
        let mut cluster = Cluster::new(&[1, 2]);
        cluster.give(T0, Input::Leading { slot: Some(Slot::new(3)) });
        for lamports in 0..LEFTOVERS_MAX as u64 + 10 {
            cluster.submit(samples::transfer(Sample { lamports, ..Sample::default() }), Some(0));
        }
        let sent = |cluster: &Cluster| cluster.sent.iter().map(|(_, _, count)| count).sum::<usize>();
        cluster.give(slots(4), Input::Tip { slot: Slot::new(4), block_height: 3 });
        cluster.give(slots(4), Input::Leading { slot: None });
        assert_eq!(sent(&cluster), LEFTOVERS_MAX);
        for _ in 0..2 {
            cluster.give(slots(5), Input::Overtaken);
            assert_eq!(sent(&cluster), LEFTOVERS_MAX + 10);
        }
    }

    #[test]
    fn what_rpc_took_is_repeated_every_few_slots_until_it_lands() {
        let mut cluster = Cluster::new(&[2, 3]).check(None, &[(2, 8, 1), (3, 8, 1)], 0);
        cluster.sent.clear();
        assert_eq!(cluster.gulfstream.poll_timeout(), Some(slots(RETRY_SLOTS)));
        cluster.wait(slots(RETRY_SLOTS));
        assert_eq!(cluster.sent, [(2, 8, 1), (3, 8, 1)]);
        let packet = samples::transfer(Sample::default());
        let signature = check_packet(&packet, &Verifier::without_memory()).expect("good").signature();
        cluster.give(T0, Input::Landed { block_height: 1, signatures: vec![signature] });
        assert_eq!(cluster.gulfstream.poll_timeout(), None);
        assert_eq!(cluster.gulfstream.metrics().landed, 1);
    }

    #[test]
    fn what_rpc_took_is_kept_until_it_expires() {
        let mut cluster = Cluster::new(&[2, 3]).check(None, &[(2, 8, 1), (3, 8, 1)], 0);
        cluster.give(T0, Input::Tip { slot: Slot::new(1), block_height: VALID_BLOCKS });
        assert_eq!(cluster.gulfstream.backlog().waiting, 1);
        cluster.give(T0, Input::Tip { slot: Slot::new(1), block_height: VALID_BLOCKS + 1 });
        assert_eq!((cluster.gulfstream.backlog().waiting, cluster.gulfstream.poll_timeout()), (0, None));
        assert_eq!((cluster.dropped(DropReason::Expired), cluster.lost(DropReason::Expired)), (1, 1));
    }

    #[test]
    fn what_is_repeated_is_held_here_when_this_node_leads_by_then() {
        let mut cluster = Cluster::new(&[2, 3, 1, 1]).check(None, &[(2, 8, 1), (3, 8, 1)], 0);
        cluster.give(T0, Input::Tip { slot: Slot::new(8), block_height: 0 });
        cluster.wait(slots(RETRY_SLOTS));
        assert_eq!(cluster.gulfstream.held(), 1);
    }

    #[test]
    fn the_same_packet_is_looked_at_once_in_some_slots() {
        let mut cluster = Cluster::new(&[1]);
        let packet = samples::transfer(Sample::default());
        for _ in 0..3 {
            cluster.packet(T0, Source::Client(None), &packet);
        }
        assert_eq!(cluster.dropped(DropReason::Duplicate), 2);
        assert_eq!(cluster.checked, 1);
        assert_eq!(cluster.gulfstream.take(9, 9_999).len(), 1);
        cluster.packet(slots(SEEN_SLOTS), Source::Client(None), &packet);
        assert_eq!(cluster.gulfstream.held(), 1);
    }

    #[test]
    fn what_is_held_too_long_is_dropped() {
        let mut cluster = Cluster::new(&[1]).check(Source::Client(None), &[], 1);
        assert_eq!(cluster.gulfstream.poll_timeout(), Some(slots(HELD_SLOTS)));
        cluster.wait(slots(HELD_SLOTS));
        assert_eq!((cluster.gulfstream.held(), cluster.dropped(DropReason::Stale)), (0, 1));
    }

    #[test]
    fn what_is_given_back_keeps_its_age() {
        let mut cluster = Cluster::new(&[1]).check(Source::Client(None), &[], 1);
        let taken = cluster.gulfstream.take(1, 9_999);
        assert_eq!(cluster.gulfstream.poll_timeout(), None);
        cluster.gulfstream.give_back(taken);
        assert_eq!(cluster.gulfstream.poll_timeout(), Some(slots(HELD_SLOTS)));
    }

    #[test]
    fn half_of_what_a_leader_takes_are_votes_and_the_rest_goes_by_price() {
        let mut cluster = Cluster::new(&[1]);
        for voter in 0..8 {
            cluster.packet(T0, Source::Vote, &samples::vote(voter, 5));
        }
        for unit_price in 0..8 {
            let sample = Sample { unit_price, ..Sample::default() };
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
    fn no_more_bytes_are_taken_than_asked_for() {
        let mut cluster = Cluster::new(&[1]).check(Source::Client(None), &[], 1);
        let length = samples::transfer(Sample::default()).len();
        assert!(cluster.gulfstream.take(1, length - 1).is_empty());
        assert_eq!(cluster.gulfstream.take(1, length).len(), 1);
    }

    #[test]
    fn only_votes_pass_on_the_lane_of_votes() {
        let cluster = Cluster::new(&[1]).check(Source::Vote, &[], 0);
        assert_eq!(cluster.dropped(DropReason::NotAVote), 1);
    }

    #[test]
    fn a_newer_vote_takes_the_place_of_an_older_one() {
        let mut cluster = Cluster::new(&[1]);
        for slot in [5, 7, 6] {
            cluster.packet(T0, Source::Vote, &samples::vote(1, slot));
        }
        assert_eq!((cluster.gulfstream.held(), cluster.dropped(DropReason::OldVote)), (1, 1));
    }

    #[test]
    fn whatever_rpc_takes_goes_the_way_of_any_transaction() {
        for packet in [samples::vote(1, 5), samples::withdrawal()] {
            let mut cluster = Cluster::new(&[2, 3]);
            cluster.submit(packet, Some(0));
            assert_eq!(cluster.sent, [(2, 8, 1), (3, 8, 1)]);
        }
    }

    #[test]
    fn what_is_done_to_a_vote_account_waits_among_the_transactions() {
        let mut cluster = Cluster::new(&[1]);
        cluster.packet(T0, Source::Client(None), &samples::withdrawal());
        assert!(cluster.gulfstream.take_votes(9, 9_999).is_empty());
        assert_eq!(cluster.gulfstream.take(9, 9_999).len(), 1);
        cluster.packet(slots(SEEN_SLOTS), Source::Vote, &samples::withdrawal());
        assert_eq!((cluster.gulfstream.held(), cluster.dropped(DropReason::NotAVote)), (0, 1));
    }

    #[test]
    fn what_rpc_took_while_no_leader_was_known_is_sent_once_one_is() {
        let mut cluster = Cluster::new(&[]);
        cluster.submit(samples::transfer(Sample::default()), Some(0));
        assert!(cluster.sent.is_empty());
        let leaders = (0..8).map(|slot| (Slot::new(slot), node(2))).collect();
        cluster.give(T0, Input::Leaders(Arc::new(leaders)));
        cluster.wait(slots(1));
        assert_eq!((cluster.sent.as_slice(), cluster.gulfstream.poll_timeout()), (&[(2, 8, 1)][..], None));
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
    fn a_leader_does_not_hold_a_forward_only_transaction_until_that_ends() {
        let mut cluster = Cluster::new(&[1, 2, 1, 2]);
        let signature = signature_of(&samples::transfer(Sample::default())).expect("it is signed");
        cluster.give(T0, Input::Leading { slot: Some(Slot::ZERO) });
        cluster.gulfstream.set_forward_only(signature, true);
        let mut cluster = cluster.check(None, &[(2, 8, 1)], 0);
        cluster.gulfstream.set_forward_only(signature, false);
        cluster.wait(slots(RETRY_SLOTS));
        assert_eq!(cluster.gulfstream.held(), 1);
    }

    #[test]
    fn whatever_rpc_takes_lands_waits_or_is_lost_for_a_reason() {
        let mut cluster = Cluster::new(&[2, 3]);
        let good = |lamports| samples::transfer(Sample { lamports, ..Sample::default() });
        let mut forged = good(1).to_vec();
        forged[9] ^= 1;
        let long = vec![1; sundog_types::transaction::TRANSACTION_BYTES_MAX + 1];
        let packets = [good(1), good(1), good(2), good(3), forged.into(), long.into(), Bytes::from_static(b"short")];
        for packet in packets {
            cluster.give(T0, Input::Submit { packet, last_valid_block_height: Some(5), retries_max: None });
        }
        let signatures = signature_of(&good(2)).into_iter().collect();
        cluster.give(T0, Input::Landed { block_height: 3, signatures });
        let reasons = [DropReason::Duplicate, DropReason::BadSignature, DropReason::Malformed];
        assert_eq!(reasons.map(|why| cluster.lost(why)), [1, 1, 2]);
        let counted = |cluster: &Cluster| {
            let metrics = cluster.gulfstream.metrics();
            let lost: u64 = DropReason::ALL.iter().map(|why| metrics.lost[*why]).sum();
            (metrics.submitted, metrics.landed, lost, cluster.gulfstream.backlog().waiting)
        };
        assert_eq!(counted(&cluster), (7, 1, 4, 2));
        cluster.give(T0, Input::Tip { slot: Slot::new(1), block_height: 6 });
        assert_eq!(counted(&cluster), (7, 1, 6, 0));
    }

    #[test]
    fn a_flood_of_transactions_does_not_keep_votes_out() {
        let mut cluster = Cluster::new(&[1]);
        let mut out = Vec::new();
        let packets: Vec<Bytes> = (0..20_000u32).map(|n| n.to_le_bytes().to_vec().into()).collect();
        let flood = Input::Packets { source: Source::Client(Some(node(2))), packets };
        // The pool never answers these checks.
        cluster.gulfstream.handle(T0, flood, &mut out);
        assert!(cluster.dropped(DropReason::LaneFull) > 0);
        cluster.packet(T0, Source::Vote, &samples::vote(1, 5));
        assert_eq!(cluster.gulfstream.held(), 1);
    }

    #[test]
    fn relays_have_a_budget_per_second() {
        let mut cluster = Cluster::new(&[2, 3]);
        cluster.gulfstream.relays_left = 1;
        cluster.gulfstream.relays_counted_since = Some(T0);
        for lamports in 1..4 {
            let sample = Sample { lamports, ..Sample::default() };
            cluster.packet(T0, Source::Client(None), &samples::transfer(sample));
        }
        assert_eq!(cluster.dropped(DropReason::RelayBudget), 2);
        let sample = Sample { lamports: 9, ..Sample::default() };
        let later = T0.after(Duration::from_secs(1));
        cluster.packet(later, Source::Client(None), &samples::transfer(sample));
        assert_eq!(cluster.dropped(DropReason::RelayBudget), 2);
    }

    #[test]
    fn clients_are_slowed_down_while_blocks_are_confirmed_late() {
        let mut cluster = Cluster::new(&[2, 3]);
        let mut slowed = Vec::new();
        for (slot, ms) in (1..).zip([10, 10, 200, 10, 320, 320, 320, 10, 10]) {
            let (now, signatures) = (slots(slot), vec![Signature::default(); 2_000]);
            cluster.give(now, Input::Confirmed { after: Duration::from_millis(ms) });
            cluster.give(now, Input::Landed { block_height: slot.into(), signatures });
            slowed.push(u8::from(cluster.gulfstream.clients_per_slot() < 2_000));
        }
        assert_eq!(slowed, [0, 0, 0, 0, 1, 1, 1, 0, 0]);
    }

    #[test]
    fn leftovers_stay_with_a_leader_whose_window_goes_on() {
        let mut cluster = Cluster::new(&[1, 2]).check(Source::Client(None), &[], 1);
        for slot in 0..4 {
            assert_eq!(cluster.sent, []);
            cluster.give(slots(slot), Input::Leading { slot: Some(Slot::new(slot.into())) });
            cluster.give(slots(slot + 1), Input::Leading { slot: None });
        }
        assert_eq!(cluster.sent, [(2, 7, 1)]);
    }

    #[test]
    fn the_trail_tells_why_a_transaction_was_dropped_and_nothing_of_votes() {
        let mut cluster = Cluster::new(&[2, 3]);
        let mut forged = samples::transfer(Sample::default()).to_vec();
        forged[1..65].fill(7);
        cluster.packet(T0, Source::Client(None), &forged.into());
        cluster.packet(T0, Source::Vote, &samples::vote(1, 5));
        let marks = cluster.gulfstream.trail.take();
        assert!(marks.iter().all(|mark| mark.is_of(&[7; 64].into())));
        let steps: Vec<Step> = marks.into_iter().map(|mark| mark.step).collect();
        assert_eq!(steps, [Step::Received(Source::Client(None)), Step::Dropped(DropReason::BadSignature)]);
    }
}
