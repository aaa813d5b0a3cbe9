//! Requesting what pushes missed, and answering pull requests (protocol/gossip.md#pull).

use crate::{
    push::StakeGate,
    table::Table,
    wire::{
        CrdsFilter, ENVELOPE_BYTES, split,
        value::{CrdsData, CrdsValue, Kind},
    },
};
use bytes::Bytes;
use rand::Rng as _;
use rand_chacha::ChaCha8Rng;
use std::{net::SocketAddr, ops::Range, time::Duration};
use sundog_types::{
    Hash, Now, Pubkey,
    peer::Peer,
    rate::{Bucket, Buckets, Host, Rate},
};

#[doc(hidden)]
pub use crate::{compat::wire::VALUES_BYTES, push::active::stake_bucket};

/// An answer may hold values up to this much newer than the caller's wallclock.
const JITTER_MS: u64 = 3_750;

/// Values older than this are sent whatever the caller's wallclock is. Pushes have arrived by then. The wallclock is
/// that of the caller's contact info, up to 7.5 s old: in Agave it alone decides, so what pushes missed comes
/// seconds later.
const UNDER_WAY_MS: u64 = 600;

/// A caller's wallclock may be this far from ours, in milliseconds.
pub const CALLER_SKEW_MS: u64 = 15_000;

/// Values examined for one request, starting at a random place of the partition.
const SCAN_MAX: u64 = 8_192;

/// Values examined for all requests: a quarter of a core's time at most. Nodes of a cluster of 5,000 need a third of
/// that. Spent: values that were not examined have their turn when the caller asks again.
const SCAN: Rate = Rate { per_second: 500_000, burst: 131_072 };

/// Examining a value includes testing it with up to this many keys of the caller's filter; a filter with more keys is
/// charged several times for each value. Honest ones have three; a datagram has room for 130.
const KEYS_PER_LOOK: usize = 4;

/// Datagrams in one answer, so that it fits the sending socket's buffer. The caller will ask again for what is left
/// out.
const DATAGRAMS_MAX: usize = 256;

/// Bytes of answers for each staked node (two at least) in a tenth of a second (protocol/gossip.md#pull).
const BUDGET_BYTES: u64 = 1_024;

/// How many tenths of a second of unspent budget are kept.
const BUDGET_BURST: u64 = 5;

/// In the long run one caller's host may use a quarter of the budget, and of the values examined; callers without stake
/// together may use half.
const CALLER_SHARE: u32 = 4;

/// Hosts whose share is counted separately. Full: newcomers share one.
pub const CALLERS_MAX: usize = 4_096;

/// A peer not seen for this long is asked rarely, or never if it has no stake.
const ACTIVE_FOR: Duration = Duration::from_secs(60);

/// Answers pull requests.
pub struct Pull {
    /// The budget for bytes of answers.
    budget: Shared,
    budget_rate: Rate,
    /// The budget for values examined.
    scan: Shared,
}

/// A budget that all callers share, of which neither one caller nor a crowd without stake can use everything.
struct Shared {
    all: Bucket,
    unstaked: Bucket,
    callers: Buckets<Host>,
}

impl Shared {
    const fn new() -> Self {
        Self { all: Bucket::new(), unstaked: Bucket::new(), callers: Buckets::new(CALLERS_MAX) }
    }

    /// How much this caller may use at the moment.
    fn left(&self, now: Now, caller: &Caller, rate: Rate) -> u64 {
        let one = self.callers.left(now, &Host::of(&caller.address), rate.part(CALLER_SHARE, 2));
        let unstaked = if caller.staked { u64::MAX } else { self.unstaked.left(now, rate.part(2, 2)) };
        self.all.left(now, rate).min(one).min(unstaked)
    }

    /// Uses `uses` of the budget. Returns whether that much was left.
    fn take(&mut self, now: Now, caller: &Caller, rate: Rate, uses: u64) -> bool {
        let uses = narrow(uses);
        let fits = self.all.has(now, rate, uses)
            && (caller.staked || self.unstaked.has(now, rate.part(2, 2), uses))
            && self.callers.bucket(now, Host::of(&caller.address)).take_many(now, rate.part(CALLER_SHARE, 2), uses);
        if fits {
            self.all.take_many(now, rate, uses);
            if !caller.staked {
                self.unstaked.take_many(now, rate.part(2, 2), uses);
            }
        }
        fits
    }
}

/// The budget for answers when `staked` nodes have stake, in bytes.
fn budget_rate(staked: usize) -> Rate {
    let tenth = BUDGET_BYTES * (staked as u64).max(2);
    Rate { per_second: narrow(10 * tenth), burst: narrow(BUDGET_BURST * tenth) }
}

fn narrow(number: u64) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}

/// What is sent in answer to a request.
#[derive(Debug, Default)]
pub struct Answer {
    /// The values' bytes, contact infos first.
    pub values: Vec<Bytes>,
    /// Values left out because the budget is spent, or because they are too many for one answer.
    pub over_budget: usize,
    /// Whether the search stopped before the limit for one request because the budget for all requests is spent.
    pub over_scan: bool,
}

/// The node that sent a pull request.
#[derive(Clone, Copy, Debug)]
pub struct Caller {
    /// The address that the request came from.
    pub address: SocketAddr,
    /// Whether it has stake.
    pub staked: bool,
    /// Its wallclock, in milliseconds since the Unix epoch.
    pub wallclock: u64,
}

/// A pull request, and what decides which values may answer it.
pub struct Request<'a> {
    /// Describes what the caller has.
    pub filter: &'a CrdsFilter,
    pub caller: &'a Caller,
    /// Our chain: contact infos of other chains are not sent.
    pub shred_version: u16,
    /// Decides which nodes may publish which kinds.
    pub gate: &'a StakeGate,
}

impl Default for Pull {
    /// A state in which nothing has been answered yet.
    fn default() -> Self {
        Self { budget: Shared::new(), budget_rate: budget_rate(0), scan: Shared::new() }
    }
}

impl Pull {
    /// Sets how many nodes have stake, which decides the budget for answers.
    pub fn set_staked(&mut self, nodes: usize) {
        self.budget_rate = budget_rate(nodes);
    }

    /// What the table has and the caller lacks, as far as the budget allows. Datagrams are drawn at random, weighted by
    /// the score of their best value.
    pub fn answer(&mut self, now: Now, request: &Request<'_>, table: &Table, rng: &mut ChaCha8Rng) -> Answer {
        let (mut found, over_scan) = self.find(now, request, table, rng);
        found.sort_by_key(|value| value.label().kind != Kind::ContactInfo);
        let datagrams = split(found.iter().map(|value| value.bytes().len()));
        let score = |range: &Range<usize>| {
            let scores = found[range.clone()].iter().map(|value| request.score(now, value, table));
            scores.max().unwrap_or(0)
        };
        let mut left: Vec<(u64, Range<usize>)> = datagrams.map(|range| (score(&range), range)).collect();
        let mut chosen = Vec::new();
        while chosen.len() < DATAGRAMS_MAX
            && let Some(place) = draw(left.iter().map(|(score, _)| *score), rng)
        {
            let (_, range) = left.swap_remove(place);
            let bytes: usize = found[range.clone()].iter().map(|value| value.bytes().len()).sum();
            let bytes = (ENVELOPE_BYTES + bytes) as u64;
            if !self.budget.take(now, request.caller, self.budget_rate, bytes) {
                break;
            }
            chosen.push(range);
        }
        // Contact infos first: without them the receiver can do nothing with the rest.
        chosen.sort_by_key(|range| range.start);
        let values: Vec<Bytes> = chosen.into_iter().flatten().map(|place| found[place].bytes().clone()).collect();
        Answer { over_budget: found.len() - values.len(), values, over_scan }
    }

    /// What the table has and the caller lacks, as far as the budget for examining values allows, and whether that
    /// budget ended the search.
    fn find<'a>(
        &mut self,
        now: Now,
        request: &Request<'_>,
        table: &'a Table,
        rng: &mut ChaCha8Rng,
    ) -> (Vec<&'a CrdsValue>, bool) {
        let latest = request.caller.wallclock.saturating_add(rng.gen_range(0..JITTER_MS));
        let latest = latest.max(now.unix_ms.saturating_sub(UNDER_WAY_MS));
        let (low, high) = request.filter.range();
        let cost = request.filter.bloom.keys().len().div_ceil(KEYS_PER_LOOK).max(1) as u64;
        let most = SCAN_MAX.min(self.scan.left(now, request.caller, SCAN)) / cost;
        if low > high {
            return (Vec::new(), false);
        }
        // Start at a random place, so that what does not fit this time has its turn another time.
        let middle = rng.gen_range(low..=high);
        let after = table.by_prefix(middle..=high);
        let wrapped = (middle > low).then(|| table.by_prefix(low..=middle - 1));
        let mut scan = after.chain(wrapped.into_iter().flatten());
        let (mut looked, mut found) = (0, Vec::new());
        while looked < most
            && let Some(value) = scan.next()
        {
            looked += 1;
            if value.wallclock() <= latest && request.wants(value.hash()) && request.may_have(value.data()) {
                found.push(value);
            }
        }
        self.scan.take(now, request.caller, SCAN, looked * cost);
        (found, looked == most && most < SCAN_MAX / cost && scan.next().is_some())
    }

    /// Bytes held, at most.
    #[must_use]
    pub fn held_bytes(&self) -> usize {
        self.budget.callers.held_bytes() + self.scan.callers.held_bytes()
    }
}

/// What [`Pull::held_bytes`] never exceeds.
pub const PULL_BYTES_MAX: usize = 2 * Buckets::<Host>::held_bytes_at(CALLERS_MAX);

/// A value's age is counted in units of this, in milliseconds, against the length of an epoch.
const SCORE_AGE_MS: u64 = 15_000;
const SCORE_EPOCH_MS: u64 = 432_000 * 400;

impl Request<'_> {
    /// How valuable it is to send a value: more if it is new, twice as much if its origin has stake, and twice as much
    /// if it is a contact info (protocol/gossip.md#pull).
    fn score(&self, now: Now, value: &CrdsValue, table: &Table) -> u64 {
        let age = now.unix_ms.saturating_sub(value.wallclock());
        let young = (SCORE_EPOCH_MS.saturating_sub(age) / SCORE_AGE_MS).max(1);
        let staked = if table.stake(&value.origin()) > 0 { 2 } else { 1 };
        let contact = if value.label().kind == Kind::ContactInfo { 2 } else { 1 };
        young * staked * contact
    }

    fn wants(&self, hash: &Hash) -> bool {
        self.filter.covers(hash) && !self.filter.bloom.contains(hash)
    }

    fn may_have(&self, data: &CrdsData) -> bool {
        let other = matches!(data, CrdsData::ContactInfo(info) if info.shred_version != self.shred_version);
        !other && self.gate.may_be_pulled(data)
    }
}

/// A random peer to ask, weighted by stake. Silent peers are asked rarely.
#[must_use]
pub fn choose_peer<'a>(now: Now, me: &Pubkey, peers: &'a [Peer], rng: &mut ChaCha8Rng) -> Option<&'a Peer> {
    let weight = |peer: &Peer| {
        if peer.identity == *me || peer.addresses.gossip.is_none() {
            return 0;
        }
        let bucket = u64::from(stake_bucket(peer.stake));
        let weight = 16 * (bucket + 1) * (bucket + 1);
        match (now.since(peer.last_seen) <= ACTIVE_FOR, peer.stake > 0) {
            (true, _) => weight,
            (false, true) => weight / 16,
            (false, false) => 0,
        }
    };
    draw(peers.iter().map(weight), rng).map(|place| &peers[place])
}

/// The place of one of these weights, drawn at random by weight.
fn draw(mut weights: impl Iterator<Item = u64> + Clone, rng: &mut ChaCha8Rng) -> Option<usize> {
    let total: u64 = weights.clone().sum();
    let mut left = if total > 0 { rng.gen_range(0..total) } else { return None };
    weights.position(|weight| {
        let hit = left < weight;
        left = left.saturating_sub(weight);
        hit
    })
}
