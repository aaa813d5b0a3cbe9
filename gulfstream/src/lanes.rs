//! Packets that wait for their signature checks, votes first.

use crate::{
    DropReason, Effect, Source,
    submissions::{SUBMISSIONS_MAX, signature_of},
};
use bytes::Bytes;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;
use sundog_types::{
    Now, Signature,
    rate::{Bucket, Rate},
};

/// Packets in one batch of checks: a few milliseconds on one core.
pub const CHECK_BATCH_MAX: usize = 64;

/// Batches that the pool is given at a time. More would only wait there, where votes could not overtake them.
pub const CHECKS_MAX: usize = 16;

/// How many of these batches are reserved for votes.
pub const CHECKS_RESERVED_FOR_VOTES: usize = 4;

/// Transactions that wait for a batch. When full, the new one is dropped: those ahead of it would be checked first
/// anyway.
pub const LANE_MAX: usize = 8_192;

/// Transactions from this node's RPC that wait for a batch: there is room for every submission that is kept.
pub const SUBMITTED_LANE_MAX: usize = SUBMISSIONS_MAX;

/// Votes that wait for a batch. When full, the new one is dropped; its voter votes again soon.
pub const VOTE_LANE_MAX: usize = 4_096;

/// How often transactions go to the pool in a batch that is not full. Beyond that they gather: a batch wakes two
/// threads, however little it holds. Votes never wait.
const SHORT_BATCHES: Rate = Rate::new(200, 32);
/// How long they gather.
const GATHER: Duration = Duration::from_millis(5);

/// Where a packet came from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    /// From outside this node.
    Outside(Source),
    /// From this node's RPC; it is kept under this signature.
    Submitted(Signature),
}

/// Where a packet came from, when, and the signature that it claims unless it is a vote.
type Arrival = (Origin, Now, Option<Signature>);

/// Bounded queues, and the batches that are being checked.
#[derive(Default)]
pub(crate) struct Lanes {
    votes: VecDeque<(Arrival, Bytes)>,
    submitted: VecDeque<(Arrival, Bytes)>,
    transactions: VecDeque<(Arrival, Bytes)>,
    out: BTreeMap<u64, Vec<Arrival>>,
    last_id: u64,
    short_batches: Bucket,
    /// When the transactions that gather are checked.
    pub(crate) due: Option<Now>,
}

impl Lanes {
    /// Queues a packet.
    ///
    /// # Errors
    /// When its lane is full.
    pub(crate) fn push(&mut self, now: Now, origin: Origin, packet: Bytes) -> Result<(), DropReason> {
        let (lane, max) = match origin {
            Origin::Outside(Source::Vote) => (&mut self.votes, VOTE_LANE_MAX),
            Origin::Submitted(_) => (&mut self.submitted, SUBMITTED_LANE_MAX),
            _ => (&mut self.transactions, LANE_MAX),
        };
        if lane.len() >= max {
            return Err(DropReason::LaneFull);
        }
        let signature = signature_of(&packet).filter(|_| origin != Origin::Outside(Source::Vote));
        lane.push_back(((origin, now, signature), packet));
        Ok(())
    }

    /// The next batch to check, if there is one and the pool may have one more. Transactions from RPC and those from
    /// outside take turns, so that neither keeps the other out.
    pub(crate) fn next_batch(&mut self, now: Now) -> Option<Effect> {
        let due = self.due.take().filter(|due| !now.reached(*due));
        let lane = if !self.votes.is_empty() && self.out.len() < CHECKS_MAX {
            &mut self.votes
        } else if self.out.len() < CHECKS_MAX - CHECKS_RESERVED_FOR_VOTES {
            let is_short = (1..CHECK_BATCH_MAX).contains(&self.submitted.len().max(self.transactions.len()));
            if is_short && !self.short_batches.take(now, SHORT_BATCHES) {
                self.due = due.or(Some(now.after(GATHER)));
                return None;
            }
            let turn = self.last_id.is_multiple_of(2) || self.transactions.is_empty();
            if turn && !self.submitted.is_empty() { &mut self.submitted } else { &mut self.transactions }
        } else {
            return None;
        };
        let count = lane.len().min(CHECK_BATCH_MAX);
        let (origins, packets): (Vec<_>, Vec<_>) = lane.drain(..count).unzip();
        if packets.is_empty() {
            return None;
        }
        self.last_id += 1;
        self.out.insert(self.last_id, origins);
        Some(Effect::Check { id: self.last_id, packets })
    }

    /// How many packets are being checked or wait for that, not counting the queue of votes.
    pub(crate) fn len(&self) -> usize {
        self.submitted.len() + self.transactions.len() + self.out.values().map(Vec::len).sum::<usize>()
    }

    /// When the packet arrived that has waited longest for its check, not counting the queue of votes.
    pub(crate) fn oldest(&self) -> Option<Now> {
        let queued = [&self.submitted, &self.transactions].map(|lane| lane.front().map(|(arrival, _)| arrival));
        let checking = self.out.values().next().and_then(|batch| batch.first());
        queued.into_iter().chain([checking]).flatten().map(|(_, since, _)| *since).min()
    }

    pub(crate) fn check_invariants(&self) {
        let lanes =
            [(&self.votes, VOTE_LANE_MAX), (&self.submitted, SUBMITTED_LANE_MAX), (&self.transactions, LANE_MAX)];
        assert!(lanes.iter().all(|(lane, max)| lane.len() <= *max), "each input queue is within its capacity");
        assert!(self.out.len() <= CHECKS_MAX, "the batches in flight are within their limit");
        assert!(self.votes.is_empty() || self.out.len() == CHECKS_MAX, "a vote waits only while the pool is full");
    }

    /// The origins of the packets in a batch that came back; empty if no such batch was being checked.
    pub(crate) fn returned(&mut self, id: u64) -> Vec<Arrival> {
        self.out.remove(&id).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const T0: Now = Now { mono_us: 0, unix_ms: 0 };

    fn fill(lanes: &mut Lanes, source: Source) -> usize {
        let mut pushed = 0;
        while lanes.push(T0, Origin::Outside(source), Bytes::new()).is_ok() {
            pushed += 1;
        }
        pushed
    }

    fn next_id(lanes: &mut Lanes) -> Option<u64> {
        lanes.next_batch(T0).map(|batch| match batch {
            Effect::Check { id, .. } => id,
            other => panic!("{other:?}"),
        })
    }

    #[test]
    fn a_full_lane_drops_the_newcomer_and_leaves_the_other_lane_alone() {
        let mut lanes = Lanes::default();
        assert_eq!(fill(&mut lanes, Source::Client(None)), LANE_MAX);
        let submitted = Origin::Submitted(Signature::default());
        assert!((0..SUBMITTED_LANE_MAX).all(|_| lanes.push(T0, submitted, Bytes::new()).is_ok()));
        assert_eq!(lanes.push(T0, submitted, Bytes::new()), Err(DropReason::LaneFull));
        assert_eq!(fill(&mut lanes, Source::Vote), VOTE_LANE_MAX);
    }

    #[test]
    fn a_flood_from_outside_and_what_rpc_took_are_checked_in_turns() {
        let mut lanes = Lanes::default();
        fill(&mut lanes, Source::Client(None));
        let submitted = Origin::Submitted(Signature::default());
        (0..9 * CHECK_BATCH_MAX).for_each(|_| lanes.push(T0, submitted, Bytes::new()).expect("there is room"));
        let batches = std::iter::from_fn(|| next_id(&mut lanes)).collect::<Vec<_>>();
        let of_rpc = batches.iter().filter(|id| lanes.returned(**id)[0].0 == submitted).count();
        assert_eq!((batches.len(), of_rpc), (12, 6));
    }

    #[test]
    fn votes_are_checked_while_transactions_fill_the_pool() {
        let mut lanes = Lanes::default();
        fill(&mut lanes, Source::Client(None));
        let ids: Vec<u64> = std::iter::from_fn(|| next_id(&mut lanes)).collect();
        assert_eq!(ids.len(), CHECKS_MAX - CHECKS_RESERVED_FOR_VOTES);
        fill(&mut lanes, Source::Vote);
        let votes = std::iter::from_fn(|| lanes.next_batch(T0)).count();
        assert_eq!(votes, CHECKS_RESERVED_FOR_VOTES);
        assert_eq!(lanes.returned(ids[0]).len(), CHECK_BATCH_MAX);
        let id = next_id(&mut lanes).expect("room for one more");
        assert!(lanes.returned(id).iter().all(|(origin, ..)| *origin == Origin::Outside(Source::Vote)));
        assert!(lanes.returned(id).is_empty(), "a batch comes back once");
    }

    #[test]
    fn a_steady_stream_is_gathered_and_a_vote_does_not_wait_with_it() {
        let mut lanes = Lanes::default();
        let mut send = |source| {
            lanes.push(T0, Origin::Outside(source), Bytes::new()).expect("there is room");
            std::iter::from_fn(|| next_id(&mut lanes).map(|id| lanes.returned(id).len())).sum::<usize>()
        };
        let sizes: Vec<usize> = (0..100).map(|_| send(Source::Client(None))).filter(|size| *size > 0).collect();
        assert_eq!(sizes, [vec![1; 32], vec![CHECK_BATCH_MAX]].concat());
        assert_eq!(send(Source::Vote), 1);
        assert_eq!(lanes.due, Some(T0.after(GATHER)));
        assert!(
            matches!(lanes.next_batch(T0.after(GATHER)), Some(Effect::Check { packets, .. }) if packets.len() == 4)
        );
        assert_eq!(lanes.due, None);
    }
}
