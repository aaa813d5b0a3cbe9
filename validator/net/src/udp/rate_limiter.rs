//! Limits the datagram rate of each host, so that no single sender can fill a socket's input queue.

use super::Arrival;
use std::net::SocketAddr;
use sundog_types::{
    Now,
    peer::Socket,
    rate::{Buckets, Host, Rate},
};

/// The rate limits of one socket.
#[derive(Clone, Copy)]
struct Limits {
    per_host: Rate,
    /// The rate shared by all hosts that do not fit into the table.
    overflow: Rate,
    /// The capacity of the table.
    hosts_max: usize,
}

/// Enough for a full block of today's size, in bursts of up to a quarter of the input queue. The table has an entry for
/// each node of a large cluster, and takes less than a megabyte.
const SHRED_LIMITS: Limits = Limits {
    per_host: Rate::new(20_000, 4_096),
    overflow: Rate::new(20_000, 4_096),
    hosts_max: 8_192,
};

/// As much as gossip itself allows a verified peer (`sundog_gossip::PacketLimits`). Gossip is stricter with other peers.
/// The table is large enough for a cluster of 10,000 nodes.
const GOSSIP_LIMITS: Limits = Limits {
    per_host: Rate::new(4_096, 1_024),
    overflow: Rate::new(8_192, 2_048),
    hosts_max: 16_384,
};

/// As many transactions as a busy leader executes. Gulf Stream applies its own limit to unstaked senders after this one.
const TPU_LIMITS: Limits = Limits {
    per_host: Rate::new(4_096, 1_024),
    overflow: Rate::new(8_192, 2_048),
    hosts_max: 4_096,
};

/// A token bucket for each host that sends to one socket.
pub(super) struct RateLimiter {
    limits: Limits,
    buckets: Buckets<Host>,
}

impl RateLimiter {
    /// The limiter for a socket. The vote socket has none.
    pub(crate) const fn for_socket(arrival: Arrival) -> Option<Self> {
        let limits = match arrival {
            Arrival::Tvu | Arrival::Node(Socket::Repair | Socket::ServeRepair) => SHRED_LIMITS,
            Arrival::Node(Socket::Gossip) => GOSSIP_LIMITS,
            Arrival::Tpu => TPU_LIMITS,
            Arrival::Node(Socket::TpuVote) => return None,
        };
        Some(Self {
            limits,
            buckets: Buckets::new(limits.hosts_max),
        })
    }

    /// Takes a token for a datagram. Returns false if its sender is over its rate.
    pub(crate) fn admit(&mut self, now: Now, from: SocketAddr) -> bool {
        self.buckets
            .take_or_share(now, Host::of(&from), self.limits.per_host, self.limits.overflow)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Now = Now { mono_us: 1, unix_ms: 0 };

    fn limiter() -> RateLimiter {
        RateLimiter::for_socket(Arrival::Node(Socket::Gossip)).expect("gossip has limits")
    }

    fn address(number: u8, port: u16) -> SocketAddr {
        SocketAddr::from(([10, 0, 0, number], port))
    }

    #[test]
    fn a_flood_from_many_ports_of_one_host_does_not_limit_other_hosts() {
        let mut limiter = limiter();
        assert!((0..10_000).filter(|port| limiter.admit(NOW, address(1, *port))).count() < 5_000);
        assert!(limiter.admit(NOW, address(2, 1)));
        let mapped = SocketAddr::new("::ffff:10.0.0.1".parse().expect("an address"), 9);
        assert!(!limiter.admit(NOW, mapped), "the same host, as an IPv4-mapped address");
    }

    #[test]
    fn one_host_fills_at_most_a_quarter_of_the_gossip_queue() {
        let mut limiter = limiter();
        assert_eq!(
            (0..100_000).filter(|_| limiter.admit(NOW, address(1, 9))).count(),
            1_024
        );
        assert!(limiter.admit(NOW, address(2, 9)));
    }

    #[test]
    fn loopback_senders_are_rate_limited_per_port() {
        let mut limiter = limiter();
        let mut admitted = |port| {
            (0..2_000)
                .filter(|_| limiter.admit(NOW, ([127, 0, 0, 1], port).into()))
                .count()
        };
        assert_eq!([1, 2].map(&mut admitted), [1_024; 2]);
    }
}
