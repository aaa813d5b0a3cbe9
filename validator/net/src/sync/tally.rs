//! The counters of the bulk sync transport: open links, queued bytes, and failures by reason.

use std::sync::{
    Arc,
    atomic::{AtomicU64, AtomicUsize, Ordering},
};

sundog_types::reasons! {
    /// Why a connection was not made, or a link was ended by this side.
    pub enum Fault {
        /// Too many connections from one address.
        AddressFull = "address_full",
        /// Too many connections in all.
        LinksFull = "links_full",
        /// The TLS handshake failed: another protocol, no certificate, or too slow.
        Handshake = "handshake",
        /// The peer does not speak bulk sync, or has no Ed25519 identity.
        NotIdentified = "not_identified",
        /// Another identity answers at the peer's address.
        OtherIdentity = "other_identity",
        /// Nobody answers at the peer's address.
        Unreachable = "unreachable",
        /// A frame is larger than frames may be.
        Oversized = "oversized",
        /// Nothing was heard for too long.
        Silent = "silent",
        /// A frame took too long to arrive.
        Stalled = "stalled",
        /// The peer is too slow to read what is sent to it.
        Slow = "slow",
        /// The connection broke off.
        Lost = "lost",
        /// Fault injection cut it.
        Cut = "cut",
    }
}

/// The counters of the bulk sync transport.
#[derive(Debug, Default)]
pub struct SyncCounters {
    accepted: AtomicUsize,
    dialed: AtomicUsize,
    pub(super) queued: Arc<AtomicUsize>,
    faults: [AtomicU64; Fault::COUNT],
}

impl SyncCounters {
    /// Links that peers opened and that are still open.
    #[must_use]
    pub fn accepted(&self) -> usize {
        self.accepted.load(Ordering::Relaxed)
    }

    /// Links that this node opened and that are still open.
    #[must_use]
    pub fn dialed(&self) -> usize {
        self.dialed.load(Ordering::Relaxed)
    }

    /// Bytes of frames that wait to be written.
    #[must_use]
    pub fn queued(&self) -> usize {
        self.queued.load(Ordering::Relaxed)
    }

    /// How often this fault happened.
    #[must_use]
    pub fn faults(&self, fault: Fault) -> u64 {
        self.faults[fault as usize].load(Ordering::Relaxed)
    }

    pub(super) fn count(&self, fault: Fault) {
        self.faults[fault as usize].fetch_add(1, Ordering::Relaxed);
    }

    /// Counts a link as open for as long as the returned value lives.
    pub(super) fn open(&self, dialed: bool) -> OpenLinkGuard<'_> {
        let open = if dialed { &self.dialed } else { &self.accepted };
        open.fetch_add(1, Ordering::Relaxed);
        OpenLinkGuard(open)
    }
}

/// Counts a link as open until it is dropped.
pub(super) struct OpenLinkGuard<'a>(&'a AtomicUsize);

impl Drop for OpenLinkGuard<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}
