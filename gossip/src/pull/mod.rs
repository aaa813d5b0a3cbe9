//! Fetches the values that pushes missed: Agave's `CrdsGossipPull` (protocol/gossip.md#pull).
//!
//! The node that sends a request is the *caller*. It includes its contact info and a Bloom filter of the values that it
//! has, and the response holds what the filter lacks. A new node joins by pulling from its [`entrypoints`].
//!
//! This file sends our requests, which [`filters`] builds. `response.rs` serves the requests of other nodes.

mod budget;
pub mod entrypoints;
pub mod filters;
pub(crate) mod names;
mod pace;
mod response;

use crate::config::GossipConfig;
use crate::{cluster_info::ClusterInfo, context::Context, ping::Pings, push::active::stake_bucket, wire::Protocol};
use budget::{Budget, SCAN_RATE, response_rate};
use filters::{AGAVE_ITEMS_MIN, FilterSize};
use pace::{PullSchedule, are_pushes_arriving};
use rand::Rng as _;
use rand_chacha::ChaCha8Rng;
use std::{net::SocketAddr, time::Duration};
use sundog_types::peer::{Peer, Version};
use sundog_types::{Now, Pubkey};

pub use budget::Caller;
pub use response::{PullResponse, Request};
pub(crate) use response::{check_caller, should_insert_caller};

/// A peer that has been silent for longer is probably offline.
const ACTIVE_TIMEOUT: Duration = Duration::from_secs(60);

/// How many times likelier a live peer is to be sampled than a silent one with the same stake.
const LIVE_WEIGHT: u64 = 16;

/// Sends pull requests, and serves those of other nodes.
#[doc(alias = "CrdsGossipPull")]
pub struct Pull {
    our_version: Version,
    /// Filters are sized for at least this many hashes.
    filter_items_min: usize,
    pub(crate) pace: PullSchedule,
    /// Limits the bytes that we send in responses.
    response_budget: Budget,
    /// Limits the values that we test against callers' filters.
    scan_budget: Budget,
}

impl Pull {
    /// Starts with full budgets.
    #[must_use]
    pub fn new(config: &GossipConfig, now: Now) -> Self {
        Self {
            our_version: config.contact.version,
            filter_items_min: config.pull_items_min,
            pace: PullSchedule::new(config, now),
            response_budget: Budget::new(response_rate(0)),
            scan_budget: Budget::new(SCAN_RATE),
        }
    }

    /// If a pull is due, sends each filter to a peer that is sampled by stake.
    pub(crate) fn pull_from_peers(&mut self, cx: &mut Context, cluster: &ClusterInfo, pings: &mut Pings) {
        let is_push_healthy = || are_pushes_arriving(cluster.staked_silences(cx.now));
        if !self.pace.start_pull_if_due(cx.now, is_push_healthy) {
            return;
        }

        // Any peer may be sampled, so one that does not run Sundog decides the size of all filters.
        let is_other_client = |peer: &Peer| peer.version.client != self.our_version.client;
        let needs_large_filter = self.is_filter_too_small_for_agave() && cluster.peers().iter().any(is_other_client);
        let items_min = if needs_large_filter {
            AGAVE_ITEMS_MIN
        } else {
            self.filter_items_min
        };

        for request in self.new_requests(cx, cluster, items_min) {
            let Some(peer) = choose_peer(cx.now, &cluster.id(), cluster.peers(), &mut cx.rng) else {
                return;
            };
            let Some(address) = peer.addresses.gossip else { continue };
            if pings.check(cx, (peer.identity, address)) {
                send_request(cx, address, &request);
            }
        }
    }

    /// Sends a request to an entrypoint. We do not know its client yet, so it may get both filter sizes. Sundog
    /// responds to the small one with its whole table, while Agave responds only to the large one.
    pub(crate) fn pull_from_entrypoint(&self, cx: &mut Context, address: SocketAddr, cluster: &ClusterInfo) {
        self.send_one_request(cx, address, cluster, self.filter_items_min);
        if self.is_filter_too_small_for_agave() {
            self.send_one_request(cx, address, cluster, AGAVE_ITEMS_MIN);
        }
    }

    fn send_one_request(&self, cx: &mut Context, to: SocketAddr, cluster: &ClusterInfo, items_min: usize) {
        if let Some(request) = self.new_requests(cx, cluster, items_min).first() {
            send_request(cx, to, request);
        }
    }

    fn new_requests(&self, cx: &mut Context, cluster: &ClusterInfo, items_min: usize) -> Vec<Protocol> {
        let our_contact = cluster.pull_caller(cx.now, self.pace.is_joining(cx.now));
        let size = FilterSize {
            items_min,
            caller_bytes: our_contact.bytes().len(),
        };

        let filters = filters::build(cluster.table(), size, &mut cx.rng);
        filters
            .into_iter()
            .map(|filter| Protocol::PullRequest(filter, Box::new(our_contact.clone())))
            .collect()
    }

    /// Agave rejects small filters from version 4 on. We advertise the Agave version whose rules the chain follows, so
    /// our own major version says which Agave we can meet.
    fn is_filter_too_small_for_agave(&self) -> bool {
        self.our_version.number[0] >= 4 && self.filter_items_min < AGAVE_ITEMS_MIN
    }

    /// Scales the response budget to the number of staked nodes.
    pub fn set_staked(&mut self, staked_nodes: usize) {
        self.response_budget.set_rate(response_rate(staked_nodes));
    }

    /// An upper bound on the memory in use, in bytes.
    #[must_use]
    pub fn held_bytes(&self) -> usize {
        self.response_budget.held_bytes() + self.scan_budget.held_bytes()
    }
}

/// The maximum of [`Pull::held_bytes`].
pub(crate) const PULL_BYTES_MAX: usize = 2 * budget::BUDGET_BYTES_MAX;

fn send_request(cx: &mut Context, to: SocketAddr, request: &Protocol) {
    cx.rate_limiter.note_requested(cx.now, to);
    cx.metrics.pull_requests_out += 1;
    cx.send_message(to, request);
}

/// Samples a peer to pull from. The weight grows with the logarithm of its stake, so unstaked peers get a turn too.
#[must_use]
pub(crate) fn choose_peer<'a>(now: Now, our_id: &Pubkey, peers: &'a [Peer], rng: &mut ChaCha8Rng) -> Option<&'a Peer> {
    let weight = |peer: &Peer| {
        let is_silent = now.since(peer.last_seen) > ACTIVE_TIMEOUT;
        if peer.identity == *our_id || peer.addresses.gossip.is_none() || (is_silent && peer.stake == 0) {
            return 0;
        }

        // A silent validator may only be partitioned from us, so it keeps a small chance.
        let stake_weight = (u64::from(stake_bucket(peer.stake)) + 1).pow(2);
        if is_silent {
            stake_weight
        } else {
            LIVE_WEIGHT * stake_weight
        }
    };
    sample_index(peers.iter().map(weight), rng).map(|index| &peers[index])
}

/// Picks an index with a probability that is proportional to its weight. Returns `None` if no weight is positive.
fn sample_index(mut weights: impl Iterator<Item = u64> + Clone, rng: &mut ChaCha8Rng) -> Option<usize> {
    let total: u64 = weights.clone().sum();
    if total == 0 {
        return None;
    }

    let target = rng.gen_range(0..total);
    let mut cumulative = 0;
    weights.position(|weight| {
        cumulative += weight;
        target < cumulative
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster_info::tests::{address, config, node};

    #[test]
    fn an_entrypoint_that_may_run_agave_4_gets_both_filter_sizes() {
        for (major, items_min, requests) in [(3, 512, 1), (4, 512, 2), (4, AGAVE_ITEMS_MIN, 1)] {
            let (mut cx, cluster) = node(1);
            let mut config = GossipConfig {
                pull_items_min: items_min,
                ..config(1)
            };
            config.contact.version.number[0] = major;

            Pull::new(&config, cx.now).pull_from_entrypoint(&mut cx, address(2), &cluster);
            assert_eq!(cx.effects.len(), requests);
            assert!(cx.rate_limiter.was_requested(cx.now, &address(2)));
        }
    }
}
