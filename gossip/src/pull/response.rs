//! Serves a pull request: Agave's `generate_pull_responses` (protocol/gossip.md#pull).
//!
//! We scan the table for values that the caller's Bloom filter lacks, and send as many as the budget allows. Both steps
//! are randomized, so whatever one response leaves out has a chance when the caller asks again.

use super::{Pull, budget::Caller, sample_index};
use crate::wire::value::{CrdsValue, Kind};
use crate::wire::{Carrier, CrdsFilter, ENVELOPE_BYTES, contact::ContactInfo, split};
use crate::{cluster_info::ClusterInfo, context::Context, drops::DropReason, push::StakeGate, table::Table};
use bytes::Bytes;
use rand::Rng as _;
use rand_chacha::ChaCha8Rng;
use sundog_types::{Now, compact::CompactSort};

/// How far a caller's wallclock may be from ours, in milliseconds.
pub(crate) const CALLER_SKEW_MS: u64 = 15_000;

/// How much newer a caller's contact info must be to replace the one in our table. A joining node signs one for every
/// request, and inserting each would push it to the whole cluster.
const CALLER_REFRESH_MS: u64 = 5_000;

/// The most that is added at random to the caller's wallclock when we decide which values are too new to send.
const JITTER_MS: u64 = 3_750;

/// How long a push takes to reach the whole cluster.
const PUSH_LATENCY_MS: u64 = 600;

/// The most tokens of the scan budget that one request may spend. A token pays for testing one value against an honest
/// filter.
const SCAN_MAX: u64 = 8_192;

/// Each key of a Bloom filter costs us a hash per value, and one scan token pays for this many. An honest filter has
/// three keys, but a datagram has room for 130.
const KEYS_PER_TOKEN: usize = 4;

/// The most datagrams in one response, so that it fits into the socket's send buffer.
const DATAGRAMS_MAX: usize = 256;

/// A value's priority drops by one in each step of this length, until it is an epoch old.
const AGE_STEP_MS: u64 = 15_000;
const EPOCH_MS: u64 = 432_000 * 400;

/// A pull request, with our rules for what may be sent.
pub struct Request<'a> {
    /// A range of hashes, and the ones in it that the caller has.
    pub filter: &'a CrdsFilter,
    pub caller: &'a Caller,
    /// Our shred version. Contact infos with another one are withheld.
    pub shred_version: u16,
    /// Decides which values of unstaked origins are withheld.
    pub gate: &'a StakeGate,
}

/// The contents of a pull response.
#[derive(Debug, Default)]
pub struct PullResponse {
    /// The encoded values, with contact infos first.
    pub values: Vec<Bytes>,
    /// How many values were left out, because the response budget ran out or the response was full.
    pub over_budget: usize,
    /// Whether the scan budget ran out before the scan was done.
    pub over_scan: bool,
}

impl Pull {
    /// Sends a verified caller the values that its filter lacks, as far as the budgets allow. Returns how many.
    pub(crate) fn respond(
        &mut self,
        cx: &mut Context,
        filter: &CrdsFilter,
        caller: &Caller,
        cluster: &ClusterInfo,
    ) -> usize {
        let request = Request {
            filter,
            caller,
            shred_version: cluster.shred_version(),
            gate: cluster.gate(),
        };
        let response = self.answer(cx.now, &request, cluster.table(), &mut cx.rng);

        cx.metrics.pull_requests_answered += 1;
        cx.metrics.pulled_out += response.values.len() as u64;
        cx.metrics.dropped[DropReason::OverBudget] += response.over_budget as u64;
        cx.metrics.dropped[DropReason::OverScan] += u64::from(response.over_scan);

        for datagram in cx.pack(Carrier::PullResponse, &cluster.id(), &response.values) {
            cx.send(caller.address, datagram);
        }
        response.values.len()
    }

    /// Selects the values of a response, and charges them to the caller's budgets.
    pub fn answer(&mut self, now: Now, request: &Request<'_>, table: &Table, rng: &mut ChaCha8Rng) -> PullResponse {
        let (mut missing, over_scan) = self.find_missing(now, request, table, rng);

        // Contact infos go first, because the caller drops the values of origins that it does not know.
        missing.compact_sort_by_key(|value| value.label().kind != Kind::ContactInfo);

        // Each datagram is a range of `missing`, and weighs as much as its most important value.
        let mut candidates = Vec::new();
        for datagram in split(missing.iter().map(|value| value.bytes().len())) {
            let weight = missing[datagram.clone()]
                .iter()
                .map(|value| priority(now, value, table))
                .max();
            candidates.push((weight.unwrap_or(0), datagram));
        }

        let mut selected = Vec::new();
        while selected.len() < DATAGRAMS_MAX {
            let Some(index) = sample_index(candidates.iter().map(|(weight, _)| *weight), rng) else {
                break;
            };
            let (_, datagram) = candidates.swap_remove(index);
            let payload_bytes: usize = missing[datagram.clone()].iter().map(|value| value.bytes().len()).sum();
            let datagram_bytes = (ENVELOPE_BYTES + payload_bytes) as u64;
            if !self.response_budget.try_spend(now, request.caller, datagram_bytes) {
                break;
            }
            selected.push(datagram);
        }

        // Sampling has shuffled the datagrams, so bring the contact infos back to the front.
        selected.compact_sort_by_key(|datagram| datagram.start);
        let values: Vec<Bytes> = selected
            .into_iter()
            .flatten()
            .map(|index| missing[index].bytes().clone())
            .collect();
        PullResponse {
            over_budget: missing.len() - values.len(),
            values,
            over_scan,
        }
    }

    /// Scans the filter's hash range for values that the caller lacks. Also returns whether the budget cut that short.
    fn find_missing<'a>(
        &mut self,
        now: Now,
        request: &Request<'_>,
        table: &'a Table,
        rng: &mut ChaCha8Rng,
    ) -> (Vec<&'a CrdsValue>, bool) {
        // A value that is newer than the request is probably being pushed to the caller. Agave goes by the caller's
        // wallclock alone, but that can be 7.5 s old. We also send whatever a push should have delivered by now.
        let caller_cutoff = request.caller.wallclock.saturating_add(rng.gen_range(0..JITTER_MS));
        let cutoff = caller_cutoff.max(now.unix_ms.saturating_sub(PUSH_LATENCY_MS));

        let (low, high) = request.filter.range();
        if low > high {
            return (Vec::new(), false);
        }

        // Start at a random hash and wrap around, or a partial scan would always skip the same values.
        let start = rng.gen_range(low..=high);
        let before_start = if start > low {
            Some(table.by_prefix(low..=start - 1))
        } else {
            None
        };
        let mut values = table.by_prefix(start..=high).chain(before_start.into_iter().flatten());

        let cost_per_value = request.filter.bloom.keys().len().div_ceil(KEYS_PER_TOKEN).max(1) as u64;
        let limit = self.scan_budget.available(now, request.caller).min(SCAN_MAX) / cost_per_value;

        let mut scanned = 0;
        let mut missing = Vec::new();
        for value in values.by_ref().take(limit as usize) {
            scanned += 1;
            if value.wallclock() <= cutoff && request.lacks(value) && request.may_receive(value) {
                missing.push(value);
            }
        }
        self.scan_budget
            .try_spend(now, request.caller, scanned * cost_per_value);

        // A scan that stops at `SCAN_MAX`, or at the end of the range, was not cut short by the budget.
        let is_out_of_budget = scanned == limit && limit < SCAN_MAX / cost_per_value;
        (missing, is_out_of_budget && values.next().is_some())
    }
}

impl Request<'_> {
    fn lacks(&self, value: &CrdsValue) -> bool {
        self.filter.covers(value.hash()) && !self.filter.bloom.contains(value.hash())
    }

    fn may_receive(&self, value: &CrdsValue) -> bool {
        let is_on_our_chain = value
            .contact()
            .is_none_or(|contact| contact.shred_version == self.shred_version);
        is_on_our_chain && self.gate.may_be_pulled(value.data())
    }
}

/// When not everything fits, we prefer recent values, staked origins and contact infos.
fn priority(now: Now, value: &CrdsValue, table: &Table) -> u64 {
    let age_ms = now.unix_ms.saturating_sub(value.wallclock());
    let recency = (EPOCH_MS.saturating_sub(age_ms) / AGE_STEP_MS).max(1);
    let stake_factor = if table.stake(&value.origin()) > 0 { 2 } else { 1 };
    let kind_factor = if value.label().kind == Kind::ContactInfo { 2 } else { 1 };
    recency * stake_factor * kind_factor
}

/// Checks that a caller is on our chain, and that its request is too recent to be a replay.
pub(crate) fn check_caller(now: Now, caller: &ContactInfo, shred_version: u16) -> Result<(), DropReason> {
    // Unlike Agave, we serve a caller without a shred version, so that it can learn ours from the response.
    if shred_version != 0 && caller.shred_version != 0 && caller.shred_version != shred_version {
        return Err(DropReason::OtherChain);
    }
    if caller.wallclock.abs_diff(now.unix_ms) > CALLER_SKEW_MS {
        return Err(DropReason::Wallclock);
    }
    Ok(())
}

/// Whether a caller is unknown, has restarted, or is due for a refresh.
pub(crate) fn should_insert_caller(caller: &ContactInfo, table: &Table) -> bool {
    let Some(known) = table.contact(&caller.from) else {
        return true;
    };
    caller.outset != known.outset || caller.wallclock.saturating_sub(known.wallclock) >= CALLER_REFRESH_MS
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster_info::tests::contact_info;

    #[test]
    fn a_caller_needs_our_shred_version_or_none() {
        let mut caller = contact_info(2).contact().unwrap().clone();
        let now = Now {
            mono_us: 0,
            unix_ms: caller.wallclock,
        };
        assert_eq!(check_caller(now, &caller, 1), Ok(()));
        assert_eq!(check_caller(now, &caller, 2), Err(DropReason::OtherChain));

        caller.shred_version = 0;
        assert_eq!(check_caller(now, &caller, 2), Ok(()));
    }
}
