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
    transaction::fee_payer,
};

/// The most packets in one verification batch: a few milliseconds on one core.
pub(crate) const CHECK_BATCH_MAX: usize = 64;

/// The most batches in flight. More would only queue in the thread pool, where votes could not overtake them.
pub const CHECKS_MAX: usize = 16;

/// How many of these batches are reserved for votes.
pub(crate) const CHECKS_RESERVED_FOR_VOTES: usize = 4;

/// The capacity of the queue for transactions from the network. When it is full, the new one is dropped: those ahead of
/// it would be verified first anyway.
pub(crate) const TRANSACTION_QUEUE_MAX: usize = 8_192;

/// The capacity of the queue for transactions from our RPC, which is that of the retry pool.
pub(crate) const RPC_QUEUE_MAX: usize = SUBMISSIONS_MAX;

/// The capacity of the vote queue. When it is full, the new vote is dropped: its voter votes again soon.
pub(crate) const VOTE_QUEUE_MAX: usize = 4_096;

/// The rate limit for partial batches. Beyond it we coalesce packets, because even a small batch wakes two
/// threads. Votes never wait.
const PARTIAL_BATCH_RATE: Rate = Rate::new(200, 32);
/// How long a partial batch then waits for more packets.
const COALESCE_WAIT: Duration = Duration::from_millis(5);

/// Where a packet came from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PacketOrigin {
    /// From a client or another validator.
    Network(Source),
    /// From our RPC. The retry pool keeps it under this signature.
    Rpc(Signature),
}

impl PacketOrigin {
    /// The unverified signature under which the tracer records a packet. `None` if the packet is not traced.
    pub(crate) fn traced_signature(self, packet: &[u8]) -> Option<Signature> {
        match self {
            Self::Network(Source::Vote) => None,
            // Only an injected flood is paid for by the node that sends it. It would evict the traces of users.
            Self::Network(Source::Forwarded(node)) if fee_payer(packet) == Some(node) => None,
            _ => signature_of(packet),
        }
    }
}

/// What we keep of a packet while it is being verified.
pub(crate) struct PacketMeta {
    pub(crate) origin: PacketOrigin,
    pub(crate) received_at: Now,
    /// See [`PacketOrigin::traced_signature`].
    pub(crate) signature: Option<Signature>,
}

/// Bounded queues, and the batches that are being checked.
#[derive(Default)]
pub(crate) struct Queues {
    votes: VecDeque<(PacketMeta, Bytes)>,
    /// Transactions from our RPC.
    submitted: VecDeque<(PacketMeta, Bytes)>,
    /// Transactions from clients and other validators.
    transactions: VecDeque<(PacketMeta, Bytes)>,
    in_flight: BTreeMap<u64, Vec<PacketMeta>>,
    last_id: u64,
    /// Enforces [`PARTIAL_BATCH_RATE`].
    partial_batches: Bucket,
    /// When the batch that we are coalescing is due.
    pub(crate) coalesce_until: Option<Now>,
}

impl Queues {
    /// Queues a packet.
    ///
    /// # Errors
    /// When its queue is full.
    pub(crate) fn push(&mut self, now: Now, origin: PacketOrigin, packet: Bytes) -> Result<(), DropReason> {
        let (queue, max) = match origin {
            PacketOrigin::Network(Source::Vote) => (&mut self.votes, VOTE_QUEUE_MAX),
            PacketOrigin::Rpc(_) => (&mut self.submitted, RPC_QUEUE_MAX),
            PacketOrigin::Network(Source::Client(_) | Source::Staked { .. } | Source::Forwarded(_)) => {
                (&mut self.transactions, TRANSACTION_QUEUE_MAX)
            }
        };
        if queue.len() >= max {
            return Err(DropReason::LaneFull);
        }

        let meta = PacketMeta {
            origin,
            received_at: now,
            signature: origin.traced_signature(&packet),
        };
        queue.push_back((meta, packet));
        Ok(())
    }

    /// The next batch to verify, if one is ready and the thread pool has capacity for it. Votes go first.
    pub(crate) fn next_batch(&mut self, now: Now) -> Option<Effect> {
        // The timer stays cleared unless we are still coalescing below.
        let previous_deadline = self.coalesce_until.take();

        let queue = if !self.votes.is_empty() && self.in_flight.len() < CHECKS_MAX {
            &mut self.votes
        } else if self.in_flight.len() < CHECKS_MAX - CHECKS_RESERVED_FOR_VOTES {
            let longest_queue = self.submitted.len().max(self.transactions.len());
            let is_partial = (1..CHECK_BATCH_MAX).contains(&longest_queue);
            if is_partial && !self.partial_batches.take(now, PARTIAL_BATCH_RATE) {
                self.coalesce_until = match previous_deadline {
                    // New packets must not postpone the ones that are already waiting.
                    Some(deadline) if !now.reached(deadline) => Some(deadline),
                    _ => Some(now.after(COALESCE_WAIT)),
                };
                return None;
            }

            // RPC and the network take turns, so that neither can starve the other.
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

    /// How many packets are queued or being verified, not counting the vote queue.
    pub(crate) fn len(&self) -> usize {
        let in_flight: usize = self.in_flight.values().map(Vec::len).sum();
        self.submitted.len() + self.transactions.len() + in_flight
    }

    /// When the oldest unverified packet arrived, not counting the vote queue.
    pub(crate) fn oldest(&self) -> Option<Now> {
        let fronts = [
            self.submitted.front().map(|(meta, _)| meta),
            self.transactions.front().map(|(meta, _)| meta),
            self.in_flight.values().next().and_then(|batch| batch.first()),
        ];
        fronts.into_iter().flatten().map(|meta| meta.received_at).min()
    }

    pub(crate) fn check_invariants(&self) {
        let queues = [
            (&self.votes, VOTE_QUEUE_MAX),
            (&self.submitted, RPC_QUEUE_MAX),
            (&self.transactions, TRANSACTION_QUEUE_MAX),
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
        while queues.push(T0, PacketOrigin::Network(source), Bytes::new()).is_ok() {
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
    fn a_full_queue_drops_new_packets_without_affecting_the_other_queues() {
        let mut queues = Queues::default();
        assert_eq!(fill(&mut queues, Source::Client(None)), TRANSACTION_QUEUE_MAX);
        let submitted = PacketOrigin::Rpc(Signature::default());
        assert!((0..RPC_QUEUE_MAX).all(|_| queues.push(T0, submitted, Bytes::new()).is_ok()));
        assert_eq!(queues.push(T0, submitted, Bytes::new()), Err(DropReason::LaneFull));
        assert_eq!(fill(&mut queues, Source::Vote), VOTE_QUEUE_MAX);
    }

    #[test]
    fn network_and_rpc_batches_alternate() {
        let mut queues = Queues::default();
        fill(&mut queues, Source::Client(None));
        let submitted = PacketOrigin::Rpc(Signature::default());
        for _ in 0..9 * CHECK_BATCH_MAX {
            queues.push(T0, submitted, Bytes::new()).expect("there is room");
        }

        let batches = std::iter::from_fn(|| next_id(&mut queues)).collect::<Vec<_>>();
        let rpc_batches = batches
            .iter()
            .filter(|id| queues.finish_batch(**id)[0].origin == submitted)
            .count();
        assert_eq!((batches.len(), rpc_batches), (12, 6));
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
                .all(|meta| meta.origin == PacketOrigin::Network(Source::Vote))
        );
        assert!(queues.finish_batch(id).is_empty(), "a batch comes back once");
    }

    #[test]
    fn a_steady_stream_is_coalesced_and_a_vote_does_not_wait_with_it() {
        let mut queues = Queues::default();
        let mut send = |source| {
            queues
                .push(T0, PacketOrigin::Network(source), Bytes::new())
                .expect("there is room");
            std::iter::from_fn(|| next_id(&mut queues).map(|id| queues.finish_batch(id).len())).sum::<usize>()
        };
        let sizes: Vec<usize> = (0..100)
            .map(|_| send(Source::Client(None)))
            .filter(|size| *size > 0)
            .collect();
        assert_eq!(sizes, [vec![1; 32], vec![CHECK_BATCH_MAX]].concat());
        assert_eq!(send(Source::Vote), 1);
        assert_eq!(queues.coalesce_until, Some(T0.after(COALESCE_WAIT)));
        assert!(
            matches!(queues.next_batch(T0.after(COALESCE_WAIT)), Some(Effect::Check { packets, .. }) if packets.len() == 4)
        );
        assert_eq!(queues.coalesce_until, None);
    }
}
