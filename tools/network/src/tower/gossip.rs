//! How long a vote takes through gossip: its fastest path over every node's push peers.

use crate::{
    Cluster,
    calendar::{Ms, NEVER},
    links::Links,
};
use rand::{Rng as _, SeedableRng as _, seq::SliceRandom as _};
use rand_chacha::ChaCha8Rng;
use std::{cmp::Reverse, collections::BinaryHeap};
use sundog_gossip::push::FANOUT;
use sundog_turbine::WeightedShuffle;

/// A relay holds a value for up to this long, so that others can share its packet.
const PUSH_DELAY_MS: Ms = 5;
/// A quarter of the peers are drawn regardless of stake. They form a ring here, so that no node depends on pulls.
const UNIFORM_PEERS: usize = FANOUT / 4;
/// Stake buckets count SOL. Stakes are scaled to mainnet's total, so that their unit does not matter.
const TOTAL_SOL: u128 = 414_000_000;

pub(super) struct PushGraph {
    peers: Vec<Vec<usize>>,
}

impl PushGraph {
    /// Draws online peers, weighted by the square of the smaller stake bucket (protocol/gossip.md#push).
    pub(super) fn new(cluster: &Cluster, seed: u64) -> Self {
        let total = u128::from(cluster.total_stake());
        let bucket = |stake: &u64| u64::from((2 * u128::from(*stake) * TOTAL_SOL / total + 1).ilog2().min(24));
        let buckets: Vec<u64> = cluster.stakes.iter().map(bucket).collect();

        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let mut ring: Vec<usize> = cluster.online_nodes().collect();
        ring.shuffle(&mut rng);
        let mut peers = vec![Vec::new(); cluster.nodes()];
        for (index, &node) in ring.iter().enumerate() {
            let uniform = (1..=UNIFORM_PEERS).map(|step| ring[(index + step) % ring.len()]);
            let weights = ring.iter().map(|other| (buckets[node].min(buckets[*other]) + 1).pow(2));
            let by_stake = WeightedShuffle::new(weights).shuffle(&mut rng).map(|drawn| ring[drawn]);
            for peer in uniform.chain(by_stake).take(2 * FANOUT) {
                if peer != node && peers[node].len() < FANOUT && !peers[node].contains(&peer) {
                    peers[node].push(peer);
                }
            }
        }
        Self { peers }
    }

    /// When each node first receives a value that `origin` publishes now.
    pub(super) fn spread(&self, origin: usize, links: &mut Links) -> Vec<Ms> {
        let mut arrivals = vec![NEVER; self.peers.len()];
        arrivals[origin] = links.now;
        let mut frontier = BinaryHeap::from([Reverse((links.now, origin as u32))]);
        while let Some(Reverse((at, node))) = frontier.pop() {
            let node = node as usize;
            if at > arrivals[node] {
                continue;
            }
            let pushed = if node == origin {
                at
            } else {
                at + links.rng.gen_range(0..=PUSH_DELAY_MS)
            };
            for &peer in &self.peers[node] {
                if let Some(arrival) = links
                    .hop(node, peer, pushed)
                    .filter(|arrival| *arrival < arrivals[peer])
                {
                    arrivals[peer] = arrival;
                    frontier.push(Reverse((arrival, peer as u32)));
                }
            }
        }
        arrivals
    }
}
