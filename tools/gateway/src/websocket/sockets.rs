//! Tells the open WebSockets when a fault breaks them, and keeps new ones waiting during the outage.
//!
//! A WebSocket is *exposed* while a fault may break it: the code under test uses it, and it is not silent yet.

use crate::{clock::Clock, fault::Kind};
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::sync::watch;

/// The open WebSockets.
#[derive(Default)]
pub(crate) struct Sockets {
    /// The latest `disconnect` or `silence`. Every WebSocket that is exposed to faults watches it.
    breakage: watch::Sender<Option<Kind>>,
    /// The block height until which new WebSockets wait.
    reopen_height: AtomicU64,
    /// How many have been opened, which gives each its number.
    pub(super) opened: AtomicU64,
}

impl Sockets {
    /// Whether any WebSocket is exposed.
    pub(crate) fn has_exposed(&self) -> bool {
        !self.breakage.is_closed()
    }

    /// Disconnects or silences the exposed WebSockets. Returns whether there was one.
    pub(crate) fn break_all(&self, kind: Kind, reopen_height: u64) -> bool {
        if self.has_exposed() {
            self.reopen_height.fetch_max(reopen_height, Ordering::Relaxed);
        }
        self.breakage.send(Some(kind)).is_ok()
    }

    /// Waits for the end of an outage, and then exposes a WebSocket to faults.
    pub(super) async fn expose_after_outage(&self, clock: &Clock) -> watch::Receiver<Option<Kind>> {
        clock.reach(self.reopen_height.load(Ordering::Relaxed)).await;
        self.breakage.subscribe()
    }
}
