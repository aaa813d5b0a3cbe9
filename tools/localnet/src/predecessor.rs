//! Lets a start follow the end of the last localnet at once.
//!
//! A script signals the owner of the RPC port, and starts the next validator in its next line. Agave's one process is gone
//! by then, but our nodes are still flushing their ledgers.

use crate::{StartArgs, spec};
use std::time::{Duration, Instant};
use sundog_client::Client;
use sundog_console::{Interrupt, Layout, cluster::Cluster, control};

/// How long a signal may take to close a port. A start beside a localnet that goes on is refused this much later.
const SIGNAL_WAIT: Duration = Duration::from_secs(2);
/// How long node 0 may take to exit after it has closed its port.
const EXIT_WAIT: Duration = Duration::from_secs(15);
const POLL_EVERY: Duration = Duration::from_millis(20);

/// Waits briefly if the directory or a named port is in use. The start itself reports what is still taken afterwards.
pub fn await_end(args: &StartArgs, interrupt: &Interrupt) {
    let Ok(ports) = spec::ports::resolve(args, false, &mut Vec::new()) else {
        return;
    };
    if !ports.is_known_by_port {
        return;
    }

    let (layout, started) = (args.layout(), Instant::now());
    while !interrupt.is_asked() && started.elapsed() < EXIT_WAIT {
        let is_running = control::answers(&layout);
        if !is_running && ports.are_named_free() {
            return;
        }
        if started.elapsed() > SIGNAL_WAIT && !(is_running && is_exiting(&layout)) {
            return;
        }
        std::thread::sleep(POLL_EVERY);
    }
}

/// The same for a start that reuses a running localnet. It waits only for one that is on its way out.
pub fn await_if_ending(args: &StartArgs, interrupt: &Interrupt) {
    let layout = args.layout();
    if control::answers(&layout) && is_exiting(&layout) {
        await_end(args, interrupt);
    }
}

/// Whether node 0 has stopped serving although its supervisor still lists it as running.
fn is_exiting(layout: &Layout) -> bool {
    let Ok(cluster) = Cluster::read(&layout.cluster()) else {
        return false;
    };
    cluster
        .awake(0)
        .is_some_and(|node| Client::with_timeout(&node.rpc, SIGNAL_WAIT).identity().is_err())
}
