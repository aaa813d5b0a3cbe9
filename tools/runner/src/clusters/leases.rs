//! Decides which cluster of a run may use a port or a ledger.
//!
//! A *lease* is a cluster's exclusive claim to its ports and its ledger directory. The cluster runs until its lease is
//! over. The *default cluster* is the one that the runner starts for every suite that does not start its own validator.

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

/// The most clusters that run at once. A further one fails to start.
const CLUSTERS_MAX: usize = 32;
/// How long a new validator waits for a conflicting lease to end. The suite may have killed that lease's validator just
/// before it started the new one.
const HANDOVER_WAIT: Duration = Duration::from_secs(2);

/// What a cluster uses, and for how long.
#[derive(Default)]
pub(super) struct Lease {
    pub is_default_cluster: bool,
    /// Whether the cluster serves the ports in the app's environment. The default cluster does, and so does a validator
    /// that replaces it.
    pub has_main_ports: bool,
    /// The RPC and WebSocket ports that the suite asked for.
    pub ports: Vec<u16>,
    /// The ledger directory that the suite named.
    pub ledger: Option<PathBuf>,
    /// A nonblocking connection to the stand-in, which is the process that the suite takes for its validator and kills
    /// to stop it. `None` for the default cluster and for a daemon.
    pub stand_in: Option<UnixStream>,
    /// The processes that listen on the cluster's ports. The suite may kill one of those instead.
    pub relays: Mutex<Vec<Arc<Relay>>>,
    /// Set to make the cluster stop.
    pub end: Interrupt,
}

impl Lease {
    /// Whether the cluster must stop, because it was told to or because the suite has killed one of its processes.
    pub(crate) fn is_over(&self) -> bool {
        let has_lost_port = lock(&self.relays).iter().any(|relay| relay.has_ended());
        self.end.is_asked() || has_lost_port || self.has_stand_in_exited()
    }

    fn has_stand_in_exited(&self) -> bool {
        let Some(mut stream) = self.stand_in.as_ref() else {
            return false;
        };
        // The read would block for as long as the other process keeps its end open.
        let is_open = stream
            .read(&mut [0])
            .is_err_and(|error| error.kind() == ErrorKind::WouldBlock);
        !is_open
    }

    /// Ends the lease and closes its ports, so that the next validator can have them while this chain is still being
    /// read.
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
        if self.has_main_ports && other.has_main_ports {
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
    /// Acquires a lease, after waiting for conflicting clusters that are about to end. The default cluster always
    /// yields: it is stopped for a suite's validator, and never waits for one.
    pub(crate) fn take(&self, lease: Lease) -> anyhow::Result<LeaseGuard<'_>> {
        let lease = Arc::new(lease);
        let deadline = Instant::now() + HANDOVER_WAIT;
        loop {
            let mut held = lock(&self.0);
            let Some((other, resource)) = held.iter().find_map(|other| Some((other, lease.conflict(other)?))) else {
                ensure!(
                    held.len() < CLUSTERS_MAX,
                    "{CLUSTERS_MAX} validators are running; run fewer tests at once"
                );
                held.push(Arc::clone(&lease));
                return Ok(LeaseGuard { lease, leases: self });
            };

            if other.is_default_cluster && !lease.is_default_cluster {
                other.end.ask();
            }
            // A lease that is over will be released soon, so the deadline does not apply to it.
            if lease.is_default_cluster || (!other.is_over() && Instant::now() > deadline) {
                bail!("another validator of this suite is using {resource}; stop that one first");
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
