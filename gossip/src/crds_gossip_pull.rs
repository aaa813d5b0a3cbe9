//! The pull protocol: fetches the values that pushes missed (protocol/gossip.md#pull).
//!
//! A request carries a Bloom filter of what the caller has, and the response holds what the filter lacks. This part
//! owns the request timer, the filter size and the response budget of [`crate::pull`]. Agave: `crds_gossip_pull.rs`.

use crate::{
    cluster_info::ClusterInfo,
    config::{GossipConfig, YOUNG_FOR},
    context::Context,
    drops::DropReason,
    filters::{self, FilterSize, STRICT_ITEMS_MIN},
    limits::Intake,
    ping_cache::PingCache,
    pull::{CALLER_SKEW_MS, Caller, Pull, Request, choose_peer},
    table::Table,
    wire::{Carrier, CrdsFilter, Protocol, contact::ContactInfo, pack},
};
use bytes::Bytes;
use std::{net::SocketAddr, time::Duration};
use sundog_types::{
    Now,
    peer::{Peer, Version},
};

/// How much newer a caller's contact info must be to replace ours. A joining node signs one for every request, and
/// inserting each would push it to the whole cluster.
const CALLER_REFRESH_MS: u64 = 5_000;

pub(crate) struct CrdsGossipPull {
    pub(crate) responder: Pull,
    version: Version,
    filter_items_min: usize,
    interval: Duration,
    joining_interval: Duration,
    started: Now,
    next_pull: Now,
}

impl CrdsGossipPull {
    pub(crate) fn new(config: &GossipConfig, now: Now) -> Self {
        Self {
            responder: Pull::default(),
            version: config.contact.version,
            filter_items_min: config.pull_items_min,
            interval: config.pull_every,
            joining_interval: config.pull_every_young,
            started: now,
            next_pull: now,
        }
    }

    /// If a pull is due, sends each filter to a peer that is sampled by stake.
    pub(crate) fn pull_from_peers(&mut self, cx: &mut Context, cluster: &ClusterInfo, ping_cache: &mut PingCache) {
        if !cx.now.reached(self.next_pull) {
            return;
        }
        self.next_pull = cx.now.after(if self.is_joining(cx.now) { self.joining_interval } else { self.interval });

        let peers = cluster.registry.peers();
        let is_other_client = |peer: &Peer| peer.version.client != self.version.client;
        let needs_large_filter = self.is_filter_too_small_for_agave() && peers.iter().any(is_other_client);
        let items_min = if needs_large_filter { STRICT_ITEMS_MIN } else { self.filter_items_min };

        for request in self.new_requests(cx, cluster, items_min) {
            let Some(peer) = choose_peer(cx.now, &cluster.id, peers, &mut cx.rng) else { return };
            let Some(address) = peer.addresses.gossip else { continue };
            if ping_cache.check(cx, (peer.identity, address)) {
                send_request(cx, address, request, &mut ping_cache.limits);
            }
        }
    }

    /// Pulls from an entrypoint. We do not know its client yet, so it may get both filter sizes: Sundog answers the
    /// small one with its whole table, while Agave answers only the large one.
    pub(crate) fn pull_from(&self, cx: &mut Context, to: SocketAddr, cluster: &ClusterInfo, limits: &mut Intake) {
        let large = self.is_filter_too_small_for_agave().then_some(STRICT_ITEMS_MIN);
        for items_min in [self.filter_items_min].into_iter().chain(large) {
            if let Some(request) = self.new_requests(cx, cluster, items_min).into_iter().next() {
                send_request(cx, to, request, limits);
            }
        }
    }

    /// Sends a verified caller the values that its filter lacks, as far as the budget allows. Returns how many.
    pub(crate) fn respond(
        &mut self,
        cx: &mut Context,
        filter: &CrdsFilter,
        caller: &Caller,
        cluster: &ClusterInfo,
    ) -> usize {
        let request = Request { filter, caller, shred_version: cluster.shred_version, gate: &cluster.gate };
        let response = self.responder.answer(cx.now, &request, &cluster.table, &mut cx.rng);

        cx.metrics.pull_requests_answered += 1;
        cx.metrics.pulled_out += response.values.len() as u64;
        cx.metrics.dropped[DropReason::OverBudget] += response.over_budget as u64;
        cx.metrics.dropped[DropReason::OverScan] += u64::from(response.over_scan);

        for datagram in pack(Carrier::PullResponse, &cluster.id, &response.values) {
            cx.send(caller.address, datagram);
        }
        response.values.len()
    }

    fn new_requests(&self, cx: &mut Context, cluster: &ClusterInfo, items_min: usize) -> Vec<Bytes> {
        let caller = cluster.pull_caller(cx.now, self.is_joining(cx.now));
        let size = FilterSize { items_min, caller_bytes: caller.bytes().len() };
        let filters = filters::build(&cluster.table, size, &mut cx.rng);

        let encode = |filter| Protocol::PullRequest(filter, Box::new(caller.clone())).encode().into();
        filters.into_iter().map(encode).collect()
    }

    fn is_joining(&self, now: Now) -> bool {
        now.since(self.started) < YOUNG_FOR
    }

    /// Agave rejects small filters from version 4 on. We advertise the version whose rules the chain follows.
    fn is_filter_too_small_for_agave(&self) -> bool {
        self.version.number[0] >= 4 && self.filter_items_min < STRICT_ITEMS_MIN
    }
}

fn send_request(cx: &mut Context, to: SocketAddr, request: Bytes, limits: &mut Intake) {
    limits.requested.note(cx.now, to, ());
    cx.metrics.pull_requests_out += 1;
    cx.send(to, request);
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
    let Some(known) = table.contact(&caller.from) else { return true };
    caller.outset != known.outset || caller.wallclock.saturating_sub(known.wallclock) >= CALLER_REFRESH_MS
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster_info::tests::{address, config, contact_info, node};

    #[test]
    fn an_entrypoint_that_may_run_agave_4_gets_both_filter_sizes() {
        for (major, items_min, requests) in [(3, 512, 1), (4, 512, 2), (4, STRICT_ITEMS_MIN, 1)] {
            let (mut cx, cluster) = node(1);
            let mut config = GossipConfig { pull_items_min: items_min, ..config(1) };
            config.contact.version.number[0] = major;
            let mut limits = Intake::new(config.packet_limits);

            CrdsGossipPull::new(&config, cx.now).pull_from(&mut cx, address(2), &cluster, &mut limits);
            assert_eq!(cx.effects.len(), requests);
            assert!(limits.was_requested(cx.now, &address(2)));
        }
    }

    #[test]
    fn a_caller_needs_our_shred_version_or_none() {
        let mut caller = contact_info(2).contact().unwrap().clone();
        let now = Now { mono_us: 0, unix_ms: caller.wallclock };
        assert_eq!(check_caller(now, &caller, 1), Ok(()));
        assert_eq!(check_caller(now, &caller, 2), Err(DropReason::OtherChain));

        caller.shred_version = 0;
        assert_eq!(check_caller(now, &caller, 2), Ok(()));
    }
}
