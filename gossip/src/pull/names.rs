//! Decides when to resolve the entrypoints' host names again (protocol/gossip.md#entrypoints).
//!
//! A name may get other addresses at any time, as it does when a pod restarts. The caller does the lookups, and passes
//! the resulting addresses to [`Gossip::set_entrypoints`](crate::Gossip::set_entrypoints).
//!
//! A name is *silent* if it has no address, or has one at which no peer was recently seen.

use super::entrypoints::SILENT_AFTER;
use std::{net::SocketAddr, time::Duration};
use sundog_types::{Now, compact::CompactSort, peer::Peer};

/// The most addresses that are used of one name. The lowest are kept, so that all nodes choose the same ones.
pub(crate) const ADDRESSES_MAX: usize = 32;

/// The wait between lookups of a silent name starts here, and doubles up to [`RETRY_MAX`].
const RETRY_MIN: Duration = Duration::from_secs(1);
const RETRY_MAX: Duration = Duration::from_secs(8);
/// A name whose addresses all respond is still resolved this often. It may have gained an address, or another node may
/// have taken over its old one, and either can hide half of the cluster.
const REFRESH_INTERVAL: Duration = Duration::from_secs(30);

/// A node's entrypoints as the operator gave them, with the current addresses of those that are host names.
#[derive(Clone, Debug, Default)]
pub struct EntrypointNames {
    /// The entrypoints that were given as IP addresses.
    fixed: Vec<SocketAddr>,
    names: Vec<Name>,
}

#[derive(Clone, Debug)]
struct Name {
    /// `HOST:PORT`.
    text: String,
    /// The result of the last lookup that had any.
    addresses: Vec<SocketAddr>,
    lookup: Lookup,
    /// The wait before the next lookup, if the name is silent.
    backoff: Duration,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Lookup {
    Due,
    Running,
    EndedAt(Now),
}

impl EntrypointNames {
    /// Each name is `HOST:PORT`. All of them are due at once.
    #[must_use]
    pub fn new(fixed: Vec<SocketAddr>, mut names: Vec<String>) -> Self {
        names.compact_sort();
        names.dedup();
        let name = |text| Name {
            text,
            addresses: Vec::new(),
            lookup: Lookup::Due,
            backoff: RETRY_MIN,
        };
        Self {
            fixed,
            names: names.into_iter().map(name).collect(),
        }
    }

    /// Whether any entrypoint can change its address.
    #[must_use]
    pub fn has_names(&self) -> bool {
        !self.names.is_empty()
    }

    /// The current addresses of all entrypoints, each once.
    #[must_use]
    pub fn addresses(&self) -> Vec<SocketAddr> {
        let resolved = self.names.iter().flat_map(|name| &name.addresses);
        let mut addresses = Vec::new();
        for address in self.fixed.iter().chain(resolved) {
            if !addresses.contains(address) {
                addresses.push(*address);
            }
        }
        addresses
    }

    /// Makes every name due at once. They keep their addresses meanwhile.
    pub fn expire(&mut self) {
        for name in &mut self.names {
            name.lookup = Lookup::Due;
        }
    }

    /// The names to look up now, given the peers in gossip. A name is not due again until [`Self::set_result`] has been
    /// called for it, so a slow resolver has at most one lookup of each.
    pub fn take_due(&mut self, now: Now, peers: &[Peer]) -> Vec<String> {
        let mut due = Vec::new();
        for name in &mut self.names {
            if name.is_due(now, peers) {
                name.lookup = Lookup::Running;
                due.push(name.text.clone());
            }
        }
        due
    }

    /// Ends a lookup, and returns whether the name's addresses changed. If nothing was `found`, the name keeps its
    /// addresses, so that an outage of DNS separates no nodes.
    pub fn set_result(&mut self, now: Now, text: &str, found: &[SocketAddr]) -> bool {
        let Some(name) = self.names.iter_mut().find(|name| name.text == text) else {
            return false;
        };
        name.lookup = Lookup::EndedAt(now);

        let addresses = usable(found);
        if addresses.is_empty() || addresses == name.addresses {
            return false;
        }
        name.addresses = addresses;
        name.backoff = RETRY_MIN;
        true
    }
}

impl Name {
    /// Whether to look this name up now. This also resets the backoff if all its addresses respond, and otherwise
    /// doubles it with each lookup.
    fn is_due(&mut self, now: Now, peers: &[Peer]) -> bool {
        let Lookup::EndedAt(ended) = self.lookup else {
            return self.lookup == Lookup::Due;
        };

        if !self.addresses.is_empty() && self.addresses.iter().all(|address| responds(now, *address, peers)) {
            self.backoff = RETRY_MIN;
            return now.since(ended) >= REFRESH_INTERVAL;
        }
        if now.since(ended) < self.backoff {
            return false;
        }
        self.backoff = (self.backoff * 2).min(RETRY_MAX);
        true
    }
}

fn responds(now: Now, address: SocketAddr, peers: &[Peer]) -> bool {
    peers
        .iter()
        .any(|peer| peer.addresses.gossip == Some(address) && now.since(peer.last_seen) < SILENT_AFTER)
}

/// A node's sockets have one address family, so IPv6 is used only if the name has no IPv4 address.
fn usable(found: &[SocketAddr]) -> Vec<SocketAddr> {
    let has_ipv4 = found.iter().any(SocketAddr::is_ipv4);
    let mut addresses: Vec<_> = found
        .iter()
        .copied()
        .filter(|address| address.is_ipv4() == has_ipv4)
        .collect();
    addresses.compact_sort();
    addresses.dedup();
    addresses.truncate(ADDRESSES_MAX);
    addresses
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_types::{
        Pubkey, Slot,
        peer::{Addresses, Version},
    };

    const NAME: &str = "seed:8000";

    fn at(host: u8) -> SocketAddr {
        SocketAddr::from(([10, 0, 0, host], 8_000))
    }

    fn second(second: u64) -> Now {
        Now::default().after(Duration::from_secs(second))
    }

    fn peer(host: u8, last_seen: Now) -> Peer {
        Peer {
            identity: Pubkey::new_from_array([host; 32]),
            addresses: Addresses {
                gossip: Some(at(host)),
                ..Addresses::default()
            },
            stake: 1,
            last_seen,
            shred_version: 1,
            version: Version::default(),
            outset_us: 0,
            lowest_slot: Slot::ZERO,
        }
    }

    /// The seconds at which a name with these addresses is looked up, if `peers` lists who is in gossip at each.
    fn lookups(found: &[SocketAddr], peers: impl Fn(u64) -> Vec<Peer>) -> Vec<u64> {
        let mut names = EntrypointNames::new(Vec::new(), vec![NAME.to_owned()]);
        let mut times = Vec::new();
        for time in 0..=62 {
            for name in names.take_due(second(time), &peers(time)) {
                names.set_result(second(time), &name, found);
                times.push(time);
            }
        }
        times
    }

    #[test]
    fn a_name_that_is_unresolved_or_has_a_silent_address_is_looked_up_with_backoff() {
        let backoff = [0, 1, 3, 7, 15, 23, 31, 39, 47, 55];
        assert_eq!(lookups(&[], |_| Vec::new()), backoff);
        assert_eq!(lookups(&[at(1), at(2)], |time| vec![peer(1, second(time))]), backoff);
    }

    #[test]
    fn a_responding_name_is_refreshed_slowly_until_its_node_goes_silent() {
        assert_eq!(lookups(&[at(1)], |time| vec![peer(1, second(time))]), [0, 30, 60]);
        assert_eq!(
            lookups(&[at(1)], |time| vec![peer(1, second(time.min(25)))]),
            [0, 30, 45, 47, 51, 59]
        );
    }

    #[test]
    fn a_lookup_that_hangs_is_not_repeated_and_holds_up_no_other_name() {
        let mut names = EntrypointNames::new(Vec::new(), ["b:1", "a:1", "b:1"].map(str::to_owned).to_vec());
        assert_eq!(names.take_due(second(0), &[]), ["a:1", "b:1"]);
        names.set_result(second(0), "b:1", &[]);
        assert_eq!(names.take_due(second(600), &[]), ["b:1"]);
    }

    #[test]
    fn new_addresses_replace_the_old_ones_but_a_failed_lookup_keeps_them() {
        let mut names = EntrypointNames::new(vec![at(9)], vec![NAME.to_owned()]);
        assert!(names.set_result(second(0), NAME, &[at(2), at(9), at(1)]));
        assert!(
            !names.set_result(second(1), NAME, &[at(1), at(2), at(9)]),
            "DNS rotates the order"
        );
        assert!(!names.set_result(second(2), NAME, &[]));
        assert_eq!(names.addresses(), [at(9), at(1), at(2)]);

        assert!(names.set_result(second(3), NAME, &[at(3)]));
        assert_eq!(names.addresses(), [at(9), at(3)]);
    }

    #[test]
    fn a_name_keeps_its_lowest_addresses_and_prefers_ipv4() {
        let ipv6: SocketAddr = "[::1]:8000".parse().unwrap();
        let many: Vec<_> = (1..=200).rev().map(at).chain([ipv6]).collect();
        let lowest: Vec<_> = (1..=ADDRESSES_MAX as u8).map(at).collect();
        assert_eq!(usable(&many), lowest);
        assert_eq!(usable(&[ipv6]), [ipv6]);
    }
}
