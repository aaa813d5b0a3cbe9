//! The network: each node has one upload queue, and each packet is delayed and may be lost.

use crate::{Cluster, Plan, calendar::Ms};
use rand::{RngCore as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

const NS_PER_MS: u64 = 1_000_000;
/// An upload queue holds a second of traffic. When it is full, new packets are dropped.
const BACKLOG_MAX_NS: u64 = 1_000 * NS_PER_MS;
/// IPv4 and UDP.
const HEADER_BYTES: u64 = 28;

#[derive(Clone, Copy)]
pub(crate) enum Traffic {
    Turbine,
    Repair,
    Votes,
}

/// The kind and size of a packet.
#[derive(Clone, Copy)]
pub(crate) struct Packet {
    traffic: Traffic,
    bytes: u64,
}

impl Packet {
    pub(crate) const fn new(traffic: Traffic, payload_bytes: usize) -> Self {
        Self {
            traffic,
            bytes: payload_bytes as u64 + HEADER_BYTES,
        }
    }
}

/// A node's network interface.
#[derive(Default)]
pub(crate) struct Interface {
    region: usize,
    online: bool,
    idle_at_ns: u64,
    /// Bytes, by [`Traffic`].
    pub(crate) sent: [u64; 3],
    pub(crate) received: [u64; 3],
}

pub(crate) struct Links {
    pub(crate) now: Ms,
    pub(crate) rng: ChaCha8Rng,
    pub(crate) interfaces: Vec<Interface>,
    /// Packets that found their upload queue full.
    pub(crate) overflows: u64,
    one_way_ns: Vec<Vec<u64>>,
    jitter_ns: u64,
    /// Out of 2^32.
    loss: u32,
    ps_per_byte: u64,
}

impl Links {
    pub(crate) fn new(plan: &Plan, cluster: &Cluster) -> Self {
        let interface = |(&region, &online)| Interface {
            region,
            online,
            ..Interface::default()
        };
        let halved = |round_trips: &[f64]| {
            round_trips
                .iter()
                .map(|ms| (ms * NS_PER_MS as f64 / 2.0) as u64)
                .collect()
        };
        Self {
            now: 0,
            rng: ChaCha8Rng::seed_from_u64(!plan.seed),
            interfaces: cluster.regions.iter().zip(&cluster.online).map(interface).collect(),
            overflows: 0,
            one_way_ns: cluster
                .geography
                .iter()
                .map(|region| halved(&region.round_trips_ms))
                .collect(),
            jitter_ns: u64::from(plan.jitter_ms) * NS_PER_MS,
            loss: (plan.loss_percent / 100.0 * f64::from(u32::MAX)) as u32,
            ps_per_byte: 8_000_000 / u64::from(plan.bandwidth_mbps),
        }
    }

    /// Sends a packet now. Returns when it arrives, if it does.
    #[inline(always)]
    pub(crate) fn send(&mut self, from: usize, to: usize, packet: Packet) -> Option<Ms> {
        let now_ns = u64::from(self.now) * NS_PER_MS;
        let sender = &mut self.interfaces[from];
        if sender.idle_at_ns >= now_ns + BACKLOG_MAX_NS {
            self.overflows += 1;
            return None;
        }
        let leaves_ns = sender.idle_at_ns.max(now_ns) + packet.bytes * self.ps_per_byte / 1_000;
        sender.idle_at_ns = leaves_ns;
        sender.sent[packet.traffic as usize] += packet.bytes;

        let arrival = self.travel(from, to, leaves_ns)?;
        self.interfaces[to].received[packet.traffic as usize] += packet.bytes;
        Some(arrival)
    }

    /// When a packet that leaves at `at` arrives. It bypasses the upload queue, and is not counted.
    pub(crate) fn hop(&mut self, from: usize, to: usize, at: Ms) -> Option<Ms> {
        self.travel(from, to, u64::from(at) * NS_PER_MS)
    }

    /// Counts bytes that every node both receives and sends.
    pub(crate) fn charge_everyone(&mut self, traffic: Traffic, bytes: u64) {
        for interface in &mut self.interfaces {
            interface.sent[traffic as usize] += bytes;
            interface.received[traffic as usize] += bytes;
        }
    }

    pub(crate) fn one_way_ms(&self, from: usize, to: usize) -> Ms {
        (self.delay_ns(from, to) / NS_PER_MS) as Ms
    }

    fn delay_ns(&self, from: usize, to: usize) -> u64 {
        self.one_way_ns[self.interfaces[from].region][self.interfaces[to].region]
    }

    #[inline(always)]
    fn travel(&mut self, from: usize, to: usize, leaves_ns: u64) -> Option<Ms> {
        if !self.interfaces[to].online || self.loss > 0 && self.rng.next_u32() < self.loss {
            return None;
        }
        let jitter_ns = if self.jitter_ns > 0 {
            (u64::from(self.rng.next_u32()) * self.jitter_ns) >> 32
        } else {
            0
        };
        // Rounding to the nearest millisecond keeps the error from adding up over several hops.
        Some(((leaves_ns + self.delay_ns(from, to) + jitter_ns + NS_PER_MS / 2) / NS_PER_MS) as Ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mainnet;

    #[test]
    fn packets_take_half_a_round_trip_after_their_turn_and_a_full_queue_drops_them() {
        let cluster = Cluster::new(mainnet::validators(2), mainnet::uniform_geography(60.0));
        let mut links = Links::new(
            &Plan {
                bandwidth_mbps: 1,
                ..Plan::default()
            },
            &cluster,
        );
        let ten_ms = Packet::new(Traffic::Turbine, 1_222);
        let arrivals: Vec<Ms> = (0..103).filter_map(|_| links.send(0, 1, ten_ms)).collect();

        assert_eq!(arrivals, Vec::from_iter((40..=1_030).step_by(10)));
        assert_eq!((links.overflows, links.interfaces[1].received), (3, [125_000, 0, 0]));
    }
}
