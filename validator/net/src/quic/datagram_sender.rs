//! Sends shreds and Alpenglow's votes, one in each datagram.
//!
//! quinn's own send buffer is small. What the congestion window holds back waits in a [`Backlog`] instead, which can
//! reorder it, and drop what has become stale.

use super::{Port, Protocol};
use crate::traffic::{SendFailure, Traffic, TrafficKind};
use bytes::Bytes;
use futures_util::FutureExt as _;
use quinn::{Connection, SendDatagramError};
use std::sync::{Arc, Mutex};
use sundog_turbine::backlog::{Backlog, Priority};
use sundog_types::{Now, lock};
use tokio::{sync::Notify, time::Instant};

/// The sending side of one connection.
pub(super) struct DatagramSender {
    pub connection: Connection,
    backlog: Mutex<Backlog>,
    has_backlog: Notify,
    opened: Instant,
    traffic: Arc<Traffic>,
    kind: TrafficKind,
}

impl DatagramSender {
    pub(super) fn new(port: &Port, connection: Connection) -> Self {
        let is_votes = port.protocol == Protocol::Votes;
        Self {
            connection,
            backlog: Mutex::new(Backlog::new(port.limits.stale_after)),
            has_backlog: Notify::new(),
            opened: Instant::now(),
            traffic: Arc::clone(&port.traffic),
            kind: if is_votes {
                TrafficKind::AlpenglowQuicOut
            } else {
                TrafficKind::TurbineQuicOut
            },
        }
    }

    /// Sends a shred or a vote as one QUIC datagram, now or as soon as the link has room. Never blocks.
    pub(super) fn send_datagram(&self, bytes: Bytes, priority: Priority) {
        let mut backlog = lock(&self.backlog);

        // Poll only once. quinn's `send_datagram` would make room by dropping others, whatever they are.
        if backlog.is_empty()
            && let Some(result) = self.connection.send_datagram_wait(bytes.clone()).now_or_never()
        {
            self.count(result, bytes.len());
            return;
        }

        let dropped = backlog.push(self.now(), bytes, priority);
        self.traffic.lose(SendFailure::SlowPeer, dropped);
        self.has_backlog.notify_one();
    }

    /// Moves the backlog into the connection whenever that has room. Never returns.
    pub(super) async fn drain(&self) {
        loop {
            self.has_backlog.notified().await;
            while let Some(bytes) = self.next() {
                let len = bytes.len();
                let result = self.connection.send_datagram_wait(bytes).await;
                self.count(result, len);
            }
        }
    }

    /// Counts the backlog as lost, once the connection has ended.
    pub(super) fn abandon(&self) {
        while self.next().is_some() {
            self.traffic.lose(SendFailure::Unreachable, 1);
        }
    }

    /// Drops the stale datagrams from the backlog, and takes the next one to send.
    fn next(&self) -> Option<Bytes> {
        let mut backlog = lock(&self.backlog);
        self.traffic.lose(SendFailure::SlowPeer, backlog.drop_stale(self.now()));
        backlog.pop()
    }

    /// The backlog's clock, which starts when the connection opens.
    fn now(&self) -> Now {
        Now::default().after(self.opened.elapsed())
    }

    fn count(&self, result: Result<(), SendDatagramError>, len: usize) {
        match result {
            Ok(()) => self.traffic.count(self.kind, len),
            Err(_) => self.traffic.lose(SendFailure::Unreachable, 1),
        }
    }
}
