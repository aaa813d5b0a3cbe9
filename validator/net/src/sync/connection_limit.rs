//! Limits how many connections peers may have, in total and from one address. Checked before a byte is read.

use super::Fault;
use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv6Addr},
    sync::{Arc, Mutex},
};
use sundog_types::lock;

/// How many connections over an address's limit are accepted to be sent a refusal. A single peer learns the reason, and a
/// flood does not.
const REFUSALS_PER_ADDRESS_MAX: usize = 1;
/// How many connections over the total limit are accepted to be sent a refusal.
const REFUSALS_MAX: usize = 8;

/// Issues a permit for each accepted connection.
pub(crate) struct ConnectionLimit {
    total_max: usize,
    per_address_max: usize,
    counts: Mutex<Counts>,
}

#[derive(Default)]
struct Counts {
    total: usize,
    by_address: BTreeMap<IpAddr, usize>,
}

impl ConnectionLimit {
    /// Allows this many connections, and a few more that are accepted only to be told why they are refused.
    pub(crate) fn new(total_max: usize, per_address_max: usize) -> Arc<Self> {
        Arc::new(Self {
            total_max: total_max + REFUSALS_MAX,
            per_address_max: per_address_max + REFUSALS_PER_ADDRESS_MAX,
            counts: Mutex::default(),
        })
    }

    /// Gets a permit for a connection from this address.
    ///
    /// # Errors
    /// The limit that was reached.
    pub(crate) fn try_acquire(self: &Arc<Self>, address: IpAddr) -> Result<ConnectionPermit, Fault> {
        let address = network(address);
        let mut counts = lock(&self.counts);
        if counts.total >= self.total_max {
            return Err(Fault::LinksFull);
        }
        let from_address = counts.by_address.entry(address).or_insert(0);
        if *from_address >= self.per_address_max {
            return Err(Fault::AddressFull);
        }

        *from_address += 1;
        counts.total += 1;
        Ok(ConnectionPermit {
            limit: Arc::clone(self),
            address,
        })
    }
}

/// A connection's share of the limit. Dropping it releases the share.
pub(crate) struct ConnectionPermit {
    limit: Arc<ConnectionLimit>,
    address: IpAddr,
}

impl Drop for ConnectionPermit {
    fn drop(&mut self) {
        let mut counts = lock(&self.limit.counts);
        counts.total -= 1;
        if let Some(from_address) = counts.by_address.get_mut(&self.address) {
            *from_address -= 1;
            if *from_address == 0 {
                counts.by_address.remove(&self.address);
            }
        }
    }
}

/// The key of the per-address limit. An IPv6 host usually controls a whole /64, so that prefix counts as one address.
fn network(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(v6) => IpAddr::V6(Ipv6Addr::from_bits(v6.to_bits() >> 64 << 64)),
        v4 => v4,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ip(text: &str) -> IpAddr {
        text.parse().expect("an address")
    }

    #[test]
    fn the_per_address_limit_counts_only_live_permits() {
        let limit = ConnectionLimit::new(100, 3);
        let permits: Vec<ConnectionPermit> = (0..4)
            .map(|_| limit.try_acquire(ip("10.0.0.1")).expect("a permit"))
            .collect();
        assert_eq!(limit.try_acquire(ip("10.0.0.1")).err(), Some(Fault::AddressFull));
        assert_eq!(
            limit.try_acquire(ip("::ffff:10.0.0.1")).err(),
            Some(Fault::AddressFull),
            "the same address"
        );
        assert!(limit.try_acquire(ip("10.0.0.2")).is_ok());
        drop(permits);
        assert!(limit.try_acquire(ip("10.0.0.1")).is_ok());
        assert!(
            lock(&limit.counts).by_address.is_empty(),
            "nothing is remembered of addresses without connections"
        );
    }

    #[test]
    fn all_addresses_share_a_limit() {
        let limit = ConnectionLimit::new(2, 3);
        let addresses = (0..10u8).map(|n| IpAddr::from([10, 0, 0, n]));
        let _permits: Vec<ConnectionPermit> = addresses
            .map(|address| limit.try_acquire(address).expect("a permit"))
            .collect();
        assert_eq!(limit.try_acquire(ip("10.0.1.1")).err(), Some(Fault::LinksFull));
    }

    #[test]
    fn an_ipv6_64_prefix_counts_as_one_address() {
        let limit = ConnectionLimit::new(100, 0);
        let _permits = limit.try_acquire(ip("2001:db8::1")).expect("a permit");
        assert_eq!(limit.try_acquire(ip("2001:db8::2")).err(), Some(Fault::AddressFull));
        assert!(limit.try_acquire(ip("2001:db8:0:1::1")).is_ok());
    }
}
