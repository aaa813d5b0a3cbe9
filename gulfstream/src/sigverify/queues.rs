//! Packets that wait for signature verification.
//!
//! Agave runs a separate `SigVerifyStage` for votes. We share one thread pool, so votes have their own queue and a
//! reserved share of the batches in flight.

use crate::{DropReason, Effect, SUBMISSIONS_MAX, Source, signature_of};
use bytes::Bytes;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;
use sundog_types::{
    Now, Signature,
    rate::{Bucket, Rate},
};

/// Packets in one batch of checks: a few milliseconds on one core.
pub(crate) const CHECK_BATCH_MAX: usize = 64;

/// Batches that the pool is given at a time. More would only wait there, where votes could not overtake them.
pub const CHECKS_MAX: usize = 16;

/// How many of these batches are reserved for votes.
pub(crate) const CHECKS_RESERVED_FOR_VOTES: usize = 4;

/// Transactions that wait for a batch. When full, the new one is dropped: those ahead of it would be checked first
/// anyway.
pub(crate) const LANE_MAX: usize = 8_192;

/// Transactions from this node's RPC that wait for a batch: there is room for every submission that is kept.
pub(crate) const SUBMITTED_LANE_MAX: usize = SUBMISSIONS_MAX;

/// Votes that wait for a batch. When full, the new one is dropped; its voter votes again soon.
pub(crate) const VOTE_LANE_MAX: usize = 4_096;

/// The rate limit for partial batches. Beyond it we coalesce packets, because even a small batch wakes two
/// threads. Votes never wait.
const SHORT_BATCHES: Rate = Rate::new(200, 32);
/// How long a partial batch then waits for more packets.
const COALESCE_WAIT: Duration = Duration::from_millis(5);

/// Where a packet came from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    /// From a client or another validator.
    Network(Source),
    /// From this node's RPC; it is kept under this signature.
    Rpc(Signature),
}

/// What we keep of a packet while it is being verified.
pub(crate) struct PacketMeta {
    pub(crate) origin: Origin,
    pub(crate) received_at: Now,
    /// The unverified signature, for the trail. Votes are not traced.
    pub(crate) signature: Option<Signature>,
}

/// Bounded queues, and the batches that are being checked.
#[derive(Default)]
pub(crate) struct Queues {
    votes: VecDeque<(PacketMeta, Bytes)>,
    submitted: VecDeque<(PacketMeta, Bytes)>,
    transactions: VecDeque<(PacketMeta, Bytes)>,
    in_flight: BTreeMap<u64, Vec<PacketMeta>>,
    last_id: u64,
    short_batches: Bucket,
    /// When the batch that we are coalescing is due.
    pub(crate) due: Option<Now>,
}

impl Queues {
    /// Queues a packet.
    ///
    /// # Errors
    /// When its queue is full.
    pub(crate) fn push(&mut self, now: Now, origin: Origin, packet: Bytes) -> Result<(), DropReason> {
        let (queue, max) = match origin {
            Origin::Network(Source::Vote) => (&mut self.votes, VOTE_LANE_MAX),
            Origin::Rpc(_) => (&mut self.submitted, SUBMITTED_LANE_MAX),
            Origin::Network(Source::Client(_) | Source::Forwarded(_)) => (&mut self.transactions, LANE_MAX),
        };
        if queue.len() >= max {
            return Err(DropReason::LaneFull);
        }

        let signature = signature_of(&packet).filter(|_| origin != Origin::Network(Source::Vote));
        queue.push_back((
            PacketMeta {
                origin,
                received_at: now,
                signature,
            },
            packet,
        ));
        Ok(())
    }

    /// The next batch to check, if there is one and the pool may have one more. Transactions from RPC and those from
    /// outside take turns, so that neither keeps the other out.
    pub(crate) fn next_batch(&mut self, now: Now) -> Option<Effect> {
        let due = self.due.take().filter(|due| !now.reached(*due));
        let queue = if !self.votes.is_empty() && self.in_flight.len() < CHECKS_MAX {
            &mut self.votes
        } else if self.in_flight.len() < CHECKS_MAX - CHECKS_RESERVED_FOR_VOTES {
            let is_short = (1..CHECK_BATCH_MAX).contains(&self.submitted.len().max(self.transactions.len()));
            if is_short && !self.short_batches.take(now, SHORT_BATCHES) {
                self.due = due.or(Some(now.after(COALESCE_WAIT)));
                return None;
            }

            let is_rpc_turn = self.last_id.is_multiple_of(2) || self.transactions.is_empty();
            if is_rpc_turn && !self.submitted.is_empty() {
                &mut self.submitted
            } else {
                &mut self.transactions
            }
        } else {
            return None;
        };

        let count = queue.len().min(CHECK_BATCH_MAX);
        let (metas, packets): (Vec<_>, Vec<_>) = queue.drain(..count).unzip();
        if packets.is_empty() {
            return None;
        }

        self.last_id += 1;
        self.in_flight.insert(self.last_id, metas);
        Some(Effect::Check {
            id: self.last_id,
            packets,
        })
    }

    /// How many packets are being checked or wait for that, not counting the queue of votes.
    pub(crate) fn len(&self) -> usize {
        self.submitted.len() + self.transactions.len() + self.in_flight.values().map(Vec::len).sum::<usize>()
    }

    /// When the packet arrived that has waited longest for its check, not counting the queue of votes.
    pub(crate) fn oldest(&self) -> Option<Now> {
        let queued = [&self.submitted, &self.transactions].map(|queue| queue.front().map(|(meta, _)| meta));
        let checking = self.in_flight.values().next().and_then(|batch| batch.first());
        queued
            .into_iter()
            .chain([checking])
            .flatten()
            .map(|meta| meta.received_at)
            .min()
    }

    pub(crate) fn check_invariants(&self) {
        let queues = [
            (&self.votes, VOTE_LANE_MAX),
            (&self.submitted, SUBMITTED_LANE_MAX),
            (&self.transactions, LANE_MAX),
        ];
        assert!(
            queues.iter().all(|(queue, max)| queue.len() <= *max),
            "each input queue is within its capacity"
        );
        assert!(
            self.in_flight.len() <= CHECKS_MAX,
            "the batches in flight are within their limit"
        );
        let is_pool_full = self.in_flight.len() == CHECKS_MAX;
        assert!(
            self.votes.is_empty() || is_pool_full,
            "a vote waits only while the pool is full"
        );
    }

    /// Ends a batch and returns its metadata, which is empty for an unknown batch.
    pub(crate) fn finish_batch(&mut self, id: u64) -> Vec<PacketMeta> {
        self.in_flight.remove(&id).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const T0: Now = Now { mono_us: 0, unix_ms: 0 };

    fn fill(queues: &mut Queues, source: Source) -> usize {
        let mut pushed = 0;
        while queues.push(T0, Origin::Network(source), Bytes::new()).is_ok() {
            pushed += 1;
        }
        pushed
    }

    fn next_id(queues: &mut Queues) -> Option<u64> {
        queues.next_batch(T0).map(|batch| match batch {
            Effect::Check { id, .. } => id,
            other => panic!("{other:?}"),
        })
    }

    #[test]
    fn a_full_queue_drops_the_newcomer_and_leaves_the_other_queues_alone() {
        let mut queues = Queues::default();
        assert_eq!(fill(&mut queues, Source::Client(None)), LANE_MAX);
        let submitted = Origin::Rpc(Signature::default());
        assert!((0..SUBMITTED_LANE_MAX).all(|_| queues.push(T0, submitted, Bytes::new()).is_ok()));
        assert_eq!(queues.push(T0, submitted, Bytes::new()), Err(DropReason::LaneFull));
        assert_eq!(fill(&mut queues, Source::Vote), VOTE_LANE_MAX);
    }

    #[test]
    fn a_flood_from_outside_and_what_rpc_took_are_checked_in_turns() {
        let mut queues = Queues::default();
        fill(&mut queues, Source::Client(None));
        let submitted = Origin::Rpc(Signature::default());
        (0..9 * CHECK_BATCH_MAX).for_each(|_| queues.push(T0, submitted, Bytes::new()).expect("there is room"));
        let batches = std::iter::from_fn(|| next_id(&mut queues)).collect::<Vec<_>>();
        let of_rpc = batches
            .iter()
            .filter(|id| queues.finish_batch(**id)[0].origin == submitted)
            .count();
        assert_eq!((batches.len(), of_rpc), (12, 6));
    }

    #[test]
    fn votes_are_checked_while_transactions_fill_the_pool() {
        let mut queues = Queues::default();
        fill(&mut queues, Source::Client(None));
        let ids: Vec<u64> = std::iter::from_fn(|| next_id(&mut queues)).collect();
        assert_eq!(ids.len(), CHECKS_MAX - CHECKS_RESERVED_FOR_VOTES);
        fill(&mut queues, Source::Vote);
        let votes = std::iter::from_fn(|| queues.next_batch(T0)).count();
        assert_eq!(votes, CHECKS_RESERVED_FOR_VOTES);
        assert_eq!(queues.finish_batch(ids[0]).len(), CHECK_BATCH_MAX);
        let id = next_id(&mut queues).expect("room for one more");
        assert!(
            queues
                .finish_batch(id)
                .iter()
                .all(|meta| meta.origin == Origin::Network(Source::Vote))
        );
        assert!(queues.finish_batch(id).is_empty(), "a batch comes back once");
    }

    #[test]
    fn a_steady_stream_is_coalesced_and_a_vote_does_not_wait_with_it() {
        let mut queues = Queues::default();
        let mut send = |source| {
            queues
                .push(T0, Origin::Network(source), Bytes::new())
                .expect("there is room");
            std::iter::from_fn(|| next_id(&mut queues).map(|id| queues.finish_batch(id).len())).sum::<usize>()
        };
        let sizes: Vec<usize> = (0..100)
            .map(|_| send(Source::Client(None)))
            .filter(|size| *size > 0)
            .collect();
        assert_eq!(sizes, [vec![1; 32], vec![CHECK_BATCH_MAX]].concat());
        assert_eq!(send(Source::Vote), 1);
        assert_eq!(queues.due, Some(T0.after(COALESCE_WAIT)));
        assert!(
            matches!(queues.next_batch(T0.after(COALESCE_WAIT)), Some(Effect::Check { packets, .. }) if packets.len() == 4)
        );
        assert_eq!(queues.due, None);
    }
}
