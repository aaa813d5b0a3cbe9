//! Runs quinn's state machines with Turbine's settings over a simulated link, in virtual time.

use super::*;
use crate::{
    quic::{Protocol, QuicLimits, transport},
    tls::Credentials,
};
use bytes::{Bytes, BytesMut};
use quinn_proto::{Connection, DatagramEvent, Endpoint, EndpointConfig};
use rand::{Rng as _, SeedableRng as _, rngs::StdRng};
use solana_keypair::Keypair;
use std::{collections::BTreeMap, net::SocketAddr};
use sundog_turbine::backlog::{Backlog, Priority, STALE_AFTER};
use sundog_types::Now;

const SHRED_BYTES: usize = 1_228;
const SENDER: usize = 0;
const RECEIVER: usize = 1;

const fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

/// Both directions have the delay and the loss. Only the sender's has the rate.
#[derive(Clone, Copy, Default)]
struct Link {
    delay: Duration,
    jitter: Duration,
    loss: f64,
    /// The time for one packet, and the longest wait in the router's buffer.
    bottleneck: Option<(Duration, Duration)>,
}

/// What happened to the shreds of a stretch of time.
#[derive(Default)]
struct Outcome {
    sent: usize,
    /// How long each shred that arrived took, in ascending order.
    times: Vec<Duration>,
    /// For each millisecond, how long a vote would have waited in the router, in ascending order.
    router_queues: Vec<Duration>,
    overflows: usize,
}

impl Outcome {
    fn slowest(&self) -> Duration {
        self.times[self.times.len() - 1]
    }
}

struct World {
    link: Link,
    rng: StdRng,
    start: Instant,
    now: Instant,
    endpoints: [Endpoint; 2],
    connections: [Option<Connection>; 2],
    backlog: Backlog,
    /// The shred that has left the backlog, and waits for room in quinn's buffer.
    next: Option<Bytes>,
    /// By arrival and number: the side that gets the packet, and its bytes.
    in_flight: BTreeMap<(Instant, usize), (usize, BytesMut)>,
    packets: usize,
    router_free_at: Instant,
    outcome: Outcome,
}

fn address(side: usize) -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], 1 + side as u16))
}

impl World {
    /// A connection whose handshake has just ended.
    fn new(link: Link, seed: u64) -> Self {
        let credentials = Credentials::new(&Keypair::new_from_array([1; 32])).unwrap();
        let server = transport::server_config(Protocol::Turbine, &credentials, &QuicLimits::DEFAULT).unwrap();
        let client = transport::client_config(Protocol::Turbine, &credentials).unwrap();
        let endpoint = |server| Endpoint::new(Arc::new(EndpointConfig::default()), server, false, Some([7; 32]));
        let now = Instant::now();
        let mut endpoints = [endpoint(None), endpoint(Some(Arc::new(server)))];
        let (_, dialed) = endpoints[SENDER]
            .connect(now, client, address(RECEIVER), "localhost")
            .unwrap();

        let mut world = Self {
            link: Link { loss: 0.0, ..link },
            rng: StdRng::seed_from_u64(seed),
            start: now,
            now,
            endpoints,
            connections: [Some(dialed), None],
            backlog: Backlog::new(STALE_AFTER),
            next: None,
            in_flight: BTreeMap::new(),
            packets: 0,
            router_free_at: now,
            outcome: Outcome::default(),
        };
        while world.connections[SENDER].as_ref().unwrap().is_handshaking() {
            world.step();
        }
        world.link = link;
        world
    }

    /// Sends a burst of shreds at every interval, and then lets the last ones arrive.
    fn run(&mut self, burst: usize, interval_ms: u64, total_ms: u64) -> Outcome {
        self.outcome = Outcome::default();
        self.send(burst, interval_ms, total_ms);
        let queues = std::mem::take(&mut self.outcome.router_queues);
        for _ in 0..1_500 {
            self.step();
        }

        let mut outcome = Outcome {
            router_queues: queues,
            ..std::mem::take(&mut self.outcome)
        };
        outcome.times.sort();
        outcome.router_queues.sort();
        outcome
    }

    fn send(&mut self, burst: usize, interval_ms: u64, total_ms: u64) {
        for elapsed in 0..total_ms {
            let shreds = if elapsed % interval_ms == 0 { burst } else { 0 };
            for _ in 0..shreds {
                let mut shred = vec![0; SHRED_BYTES];
                shred[..8].copy_from_slice(&self.clock().mono_us.to_le_bytes());
                self.backlog.push(self.clock(), shred.into(), Priority::Normal);
                self.outcome.sent += 1;
            }
            self.step();
        }
    }

    fn clock(&self) -> Now {
        Now::default().after(self.now - self.start)
    }

    /// Runs one millisecond.
    fn step(&mut self) {
        while let Some(packet) = self.in_flight.first_entry().filter(|packet| packet.key().0 <= self.now) {
            let (side, bytes) = packet.remove();
            self.receive(side, bytes);
        }
        while self.transmit(SENDER) || self.transmit(RECEIVER) {}

        self.outcome
            .router_queues
            .push(self.router_free_at.saturating_duration_since(self.now));
        self.now += ms(1);
    }

    fn receive(&mut self, side: usize, bytes: BytesMut) {
        let now = self.now;
        let clock = self.clock();
        let buffer = &mut Vec::new();
        match self.endpoints[side].handle(now, address(1 - side), None, None, bytes, buffer) {
            Some(DatagramEvent::NewConnection(incoming)) => {
                self.connections[side] = Some(self.endpoints[side].accept(incoming, now, buffer, None).unwrap().1);
            }
            Some(DatagramEvent::ConnectionEvent(_, event)) => {
                let connection = self.connections[side].as_mut().unwrap();
                connection.handle_event(event);
                while let Some(shred) = connection.datagrams().recv() {
                    let sent_us = u64::from_le_bytes(shred[..8].try_into().unwrap());
                    self.outcome.times.push(Duration::from_micros(clock.mono_us - sent_us));
                }
            }
            Some(DatagramEvent::Response(_)) | None => {}
        }
    }

    /// Returns whether the side had a packet to send.
    fn transmit(&mut self, side: usize) -> bool {
        let now = self.now;
        let clock = self.clock();
        let Some(connection) = &mut self.connections[side] else {
            return false;
        };
        assert!(!connection.is_closed());
        connection.handle_timeout(now);

        self.backlog.drop_stale(clock);
        while side == SENDER
            && self.next.is_none()
            && let Some(shred) = self.backlog.pop()
        {
            if connection.datagrams().send(shred.clone(), false).is_err() {
                self.next = Some(shred);
            }
        }
        if side == SENDER
            && let Some(shred) = &self.next
            && connection.datagrams().send(shred.clone(), false).is_ok()
        {
            self.next = None;
        }

        let mut packet = Vec::new();
        let is_sent = connection.poll_transmit(now, 1, &mut packet).is_some();
        if is_sent {
            self.carry(side, &packet);
        }
        is_sent
    }

    fn carry(&mut self, from: usize, packet: &[u8]) {
        let mut leaves = self.now;
        if from == SENDER
            && let Some((packet_time, buffer)) = self.link.bottleneck
        {
            if self.router_free_at > self.now + buffer {
                self.outcome.overflows += 1;
                return;
            }
            leaves = self.router_free_at.max(self.now) + packet_time * packet.len() as u32 / PACKET_BYTES as u32;
            self.router_free_at = leaves;
        }

        if !self.rng.gen_bool(self.link.loss) {
            let arrives = leaves + self.link.delay + self.link.jitter.mul_f64(self.rng.r#gen());
            self.packets += 1;
            self.in_flight
                .insert((arrives, self.packets), (1 - from, packet.into()));
        }
    }
}

#[test]
fn random_loss_delays_no_shred() {
    for (seed, (delay, loss)) in (0..).zip([(0, 0.15), (40, 0.08), (80, 0.01), (150, 0.15), (150, 0.25)]) {
        let mut world = World::new(
            Link {
                delay: ms(delay),
                ..Link::default()
            },
            seed,
        );
        world.send(0, 1, 500);
        world.link.loss = loss;
        let outcome = world.run(64, 100, 6_000);
        assert!(
            outcome.slowest() <= ms(delay + 5),
            "{delay} ms, {loss}: {:?}",
            outcome.slowest()
        );
        assert!(outcome.times.len() as f64 > outcome.sent as f64 * (0.97 - loss));
    }
}

#[test]
fn random_loss_in_bursts_followed_by_light_traffic_delays_no_shred() {
    for seed in 0..4 {
        let mut world = World::new(
            Link {
                delay: ms(150),
                ..Link::default()
            },
            seed,
        );
        world.send(0, 1, 500);
        world.link.loss = 0.15;
        for _ in 0..4 {
            world.send(64, 40, 1_600);
            world.send(12, 50, 1_600);
        }
        assert!(world.outcome.times.iter().all(|time| *time <= ms(155)), "seed {seed}");
    }
}

#[test]
fn a_new_or_idle_connection_sends_a_whole_block_at_once() {
    let mut world = World::new(
        Link {
            delay: ms(150),
            ..Link::default()
        },
        0,
    );
    for _ in 0..2 {
        let outcome = world.run(2_000, 1, 1);
        assert_eq!(outcome.times.len(), 2_000);
        // A slow start would take eight round trips.
        assert!(outcome.slowest() < ms(300), "{:?}", outcome.slowest());
        world.send(0, 1, 10_000);
    }
}

#[test]
fn a_longer_route_is_not_taken_for_a_queue() {
    for seed in 0..6 {
        let mut world = World::new(Link::default(), seed);
        world.send(32, 100, 1_000);
        world.link = Link {
            delay: ms(150),
            jitter: ms(seed * 4),
            loss: 0.05,
            bottleneck: None,
        };
        let outcome = world.run(32, 100, 4_000);
        assert!(
            outcome.slowest() <= ms(155 + seed * 4),
            "seed {seed}: {:?}",
            outcome.slowest()
        );
    }
}

#[test]
fn a_full_link_stays_busy_with_fresh_shreds_and_a_short_queue() {
    for (delay, loss) in [(1, 0.0), (40, 0.0), (40, 0.1), (150, 0.0)] {
        // It carries 400 packets a second, and is offered 960.
        let bottleneck = Some((ms(5) / 2, ms(1_000)));
        let mut world = World::new(
            Link {
                delay: ms(delay),
                loss,
                bottleneck,
                ..Link::default()
            },
            1,
        );
        world.send(96, 100, 4_000);
        let outcome = world.run(96, 100, 10_000);

        let context = format!("{delay} ms, {loss}");
        let queue = outcome.router_queues[outcome.router_queues.len() * 9 / 10];
        assert!(queue < ms(150), "{context}: {queue:?}");
        assert_eq!(outcome.overflows, 0, "{context}");
        assert!(
            outcome.times.len() as f64 > 4_000.0 * (0.9 - loss),
            "{context}: {}",
            outcome.times.len()
        );
        assert!(
            outcome.times[outcome.times.len() * 9 / 10] < STALE_AFTER + ms(delay + 250),
            "{context}"
        );
    }
}

#[test]
fn a_full_link_without_a_buffer_is_not_flooded() {
    let bottleneck = Some((ms(5) / 2, ms(20)));
    let mut world = World::new(
        Link {
            delay: ms(20),
            bottleneck,
            ..Link::default()
        },
        0,
    );
    world.send(16, 10, 2_000);
    let outcome = world.run(16, 10, 10_000);
    // The link could carry 4,000.
    assert!(outcome.times.len() > 3_000, "{}", outcome.times.len());
    // Without congestion control, it would drop 12,000.
    assert!(outcome.overflows < outcome.times.len(), "{}", outcome.overflows);
}

#[test]
fn the_window_opens_again_after_a_full_link_and_after_an_outage() {
    let free = Link {
        delay: ms(80),
        ..Link::default()
    };
    for trouble in [
        Link {
            bottleneck: Some((ms(10), ms(500))),
            ..free
        },
        Link { loss: 1.0, ..free },
    ] {
        let mut world = World::new(free, 0);
        world.send(64, 100, 1_000);
        world.link = trouble;
        world.send(64, 100, 2_500);
        world.link = free;
        world.send(64, 100, 3_000);

        let outcome = world.run(64, 100, 2_000);
        // The window has grown as far as this load needs, and quinn spreads a burst over a few milliseconds of it.
        assert!(
            outcome.times.len() >= outcome.sent && outcome.slowest() <= ms(100),
            "{:?}",
            outcome.slowest()
        );
    }
}
