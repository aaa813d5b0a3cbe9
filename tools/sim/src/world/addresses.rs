//! Where each host listens, and the DNS through which nodes find their entrypoints.

use crate::Port;
use std::{collections::BTreeMap, net::SocketAddr, time::Duration};
use sundog_gossip::EntrypointNames;
use sundog_types::{Now, peer::Peer};

/// The hosts' locations. A location is the number from which [`Port::address`] makes addresses, and begins as the
/// host's index.
#[derive(Default)]
pub(crate) struct Locations {
    /// Only the hosts that have moved.
    moved: BTreeMap<usize, usize>,
}

impl Locations {
    pub(crate) fn of(&self, host: usize) -> usize {
        self.moved.get(&host).copied().unwrap_or(host)
    }

    pub(crate) fn address(&self, host: usize, port: Port) -> SocketAddr {
        port.address(self.of(host))
    }

    /// The host at a location, among so many `hosts`.
    pub(crate) fn host_at(&self, location: usize, hosts: usize) -> Option<usize> {
        let newcomer = self
            .moved
            .iter()
            .find(|(_, at)| **at == location)
            .map(|(host, _)| *host);
        newcomer.or((location < hosts && !self.moved.contains_key(&location)).then_some(location))
    }

    pub(crate) fn set(&mut self, host: usize, location: usize) {
        self.moved.insert(host, location);
    }
}

/// Names for groups of hosts, behind one cache that all hosts share, as in Kubernetes.
#[derive(Default)]
pub(crate) struct Dns {
    /// The hosts that each name stands for while they are up.
    records: BTreeMap<String, Vec<usize>>,
    /// Each name's last response, even an empty one, and when it expires.
    cache: BTreeMap<String, (Vec<SocketAddr>, Now)>,
    cache_lifetime: Duration,
    /// What each node has resolved since it started.
    clients: BTreeMap<usize, EntrypointNames>,
}

impl Dns {
    pub(crate) fn new(groups: &[&[usize]], cache_lifetime: Duration) -> Self {
        let name = |(index, hosts): (usize, &&[usize])| (format!("entrypoint-{index}:8000"), hosts.to_vec());
        Self {
            records: groups.iter().enumerate().map(name).collect(),
            cache_lifetime,
            ..Self::default()
        }
    }

    pub(crate) fn is_in_use(&self) -> bool {
        !self.records.is_empty()
    }

    /// Forgets what a host's earlier process had resolved.
    pub(crate) fn restart_client(&mut self, host: usize) {
        self.clients.insert(
            host,
            EntrypointNames::new(Vec::new(), self.records.keys().cloned().collect()),
        );
    }

    /// Does the lookups of a node that are due, as the shell does. Returns its entrypoints if they have changed.
    pub(crate) fn poll(
        &mut self,
        client: Client<'_>,
        now: Now,
        listening: &[Option<SocketAddr>],
    ) -> Option<Vec<SocketAddr>> {
        let names = self.clients.get_mut(&client.host)?;
        let mut has_changed = false;
        for name in names.take_due(client.now, client.peers) {
            if self.cache.get(&name).is_none_or(|(_, expiry)| now.reached(*expiry)) {
                let addresses = self.records[&name].iter().filter_map(|host| listening[*host]).collect();
                self.cache
                    .insert(name.clone(), (addresses, now.after(self.cache_lifetime)));
            }
            has_changed |= names.set_result(client.now, &name, &self.cache[&name].0);
        }
        has_changed.then(|| names.addresses())
    }
}

/// A node that uses the DNS.
#[derive(Clone, Copy)]
pub(crate) struct Client<'a> {
    pub(crate) host: usize,
    /// The time on its own clock.
    pub(crate) now: Now,
    pub(crate) peers: &'a [Peer],
}
