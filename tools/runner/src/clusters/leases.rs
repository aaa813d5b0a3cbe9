//! Decides which cluster of a run may use a port or a ledger.

use super::{POLL_INTERVAL, ports::Relay};
use anyhow::{bail, ensure};
use std::{
    io::{ErrorKind, Read as _},
    os::unix::net::UnixStream,
    path::PathBuf,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};
use sundog_console::Interrupt;
use sundog_types::lock;

/// Clusters that run at once. A further one fails to start.
const CLUSTERS_MAX: usize = 32;
/// How long a signal may take to reach a validator whose successor has already started.
const HANDOVER_WAIT: Duration = Duration::from_secs(2);

/// What a cluster uses, and for how long.
#[derive(Default)]
pub(super) struct Lease {
    pub is_default: bool,
    /// Whether it serves the ports in the app's environment.
    pub is_main: bool,
    pub ports: Vec<u16>,
    pub ledger: Option<PathBuf>,
    /// A nonblocking connection to the process that the suite will kill.
    pub owner: Option<UnixStream>,
    /// The processes that own its ports. The suite may kill one of those instead.
    pub relays: Mutex<Vec<Arc<Relay>>>,
    pub end: Interrupt,
}

impl Lease {
    pub(crate) fn is_over(&self) -> bool {
        // The read would block for as long as the other process keeps its end open.
        let is_open = |mut owner: &UnixStream| {
            owner
                .read(&mut [0])
                .is_err_and(|error| error.kind() == ErrorKind::WouldBlock)
        };
        let has_lost_port = lock(&self.relays).iter().any(|relay| relay.has_ended());
        self.end.is_asked() || has_lost_port || !self.owner.as_ref().is_none_or(is_open)
    }

    /// Closes its ports, so that the next validator can have them while this chain is still being read.
    pub(crate) fn close_ports(&self) {
        self.end.ask();
        lock(&self.relays).clear();
    }

    /// Names a port or ledger that both leases need.
    fn conflict(&self, other: &Self) -> Option<String> {
        if let Some(port) = self.ports.iter().find(|port| other.ports.contains(port)) {
            return Some(format!("port {port}"));
        }
        if self.ledger.is_some() && self.ledger == other.ledger {
            return self.ledger.as_ref().map(|ledger| ledger.display().to_string());
        }
        if self.is_main && other.is_main {
            return Some("the default RPC or WebSocket port".to_owned());
        }
        None
    }
}

/// The leases of the clusters that have not ended.
#[derive(Default)]
pub(super) struct Leases(Mutex<Vec<Arc<Lease>>>);

/// Releases a lease when it is dropped.
pub(super) struct LeaseGuard<'a> {
    pub lease: Arc<Lease>,
    leases: &'a Leases,
}

impl Leases {
    /// Waits for conflicting clusters that are about to end. The default cluster is stopped for any other.
    pub(crate) fn take(&self, lease: Lease) -> anyhow::Result<LeaseGuard<'_>> {
        let lease = Arc::new(lease);
        let deadline = Instant::now() + HANDOVER_WAIT;
        loop {
            let mut held = lock(&self.0);
            let Some((other, what)) = held.iter().find_map(|other| Some((other, lease.conflict(other)?))) else {
                ensure!(
                    held.len() < CLUSTERS_MAX,
                    "{CLUSTERS_MAX} validators are running; run fewer tests at once"
                );
                held.push(Arc::clone(&lease));
                return Ok(LeaseGuard { lease, leases: self });
            };

            if other.is_default && !lease.is_default {
                other.end.ask();
            }
            if lease.is_default || (!other.is_over() && Instant::now() > deadline) {
                bail!("another validator of this suite is using {what}; stop that one first");
            }
            drop(held);
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    pub(crate) fn any(&self, matches: impl Fn(&Lease) -> bool) -> bool {
        lock(&self.0).iter().any(|lease| matches(lease))
    }

    /// Ends the matching clusters, and waits for them. Returns whether there were any.
    pub(crate) fn end(&self, matches: impl Fn(&Lease) -> bool) -> bool {
        let mut has_matched = false;
        for lease in lock(&self.0).iter() {
            if matches(lease) {
                lease.end.ask();
                has_matched = true;
            }
        }

        while self.any(|lease| matches(lease) && lease.is_over()) {
            std::thread::sleep(POLL_INTERVAL);
        }
        has_matched
    }
}

impl Drop for LeaseGuard<'_> {
    fn drop(&mut self) {
        lock(&self.leases.0).retain(|lease| !Arc::ptr_eq(lease, &self.lease));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cluster_beyond_the_limit_is_refused_until_another_ends() {
        let leases = Leases::default();
        let mut held: Vec<_> = (0..CLUSTERS_MAX)
            .map(|_| leases.take(Lease::default()).expect("room"))
            .collect();
        assert!(leases.take(Lease::default()).is_err());
        held.pop();
        assert!(leases.take(Lease::default()).is_ok());
    }
}
