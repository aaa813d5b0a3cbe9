//! One direction of the link between a node and a client, for a relay that stands between the two.

use super::{
    Delivery,
    delay_queue::{self, DelayedPacket, Egress},
    link::FaultyLink,
};
use arc_swap::ArcSwap;
use bytes::Bytes;
use std::{
    net::{SocketAddr, UdpSocket},
    sync::Arc,
    time::{Duration, Instant},
};
use sundog_faults::LinkFaults;
use tokio::sync::mpsc;

/// A link whose faults may change while it carries packets. It starts without any.
pub struct ClientLink {
    link: ArcSwap<FaultyLink>,
    delay_queue: mpsc::Sender<DelayedPacket>,
}

impl ClientLink {
    /// Must be called inside a Tokio runtime.
    #[must_use]
    pub fn start() -> Self {
        Self {
            link: ArcSwap::from_pointee(FaultyLink::new(LinkFaults::default())),
            delay_queue: delay_queue::start(|| ()),
        }
    }

    /// The faults in force.
    #[must_use]
    pub fn faults(&self) -> LinkFaults {
        self.link.load().faults
    }

    /// Replaces the faults.
    pub fn set(&self, faults: LinkFaults) {
        if faults != self.faults() {
            self.link.store(Arc::new(FaultyLink::new(faults)));
        }
    }

    /// Decides the delivery of a packet of this size.
    #[must_use]
    pub fn delivery(&self, bytes: usize) -> Delivery {
        self.link.load().delivery(bytes, Instant::now()).0
    }

    /// Sends a datagram over the link. A full socket buffer or delay queue drops it, as a network may.
    pub fn send(&self, socket: &Arc<UdpSocket>, to: SocketAddr, bytes: &[u8]) {
        match self.delivery(bytes.len()) {
            Delivery::Now => drop(socket.send_to(bytes, to)),
            Delivery::Never => {}
            Delivery::Later(delay, duplicate_delay) => {
                for delay in [Some(delay), duplicate_delay].into_iter().flatten() {
                    self.send_later(delay, socket, to, bytes);
                }
            }
        }
    }

    fn send_later(&self, delay: Duration, socket: &Arc<UdpSocket>, to: SocketAddr, bytes: &[u8]) {
        let _ = self.delay_queue.try_send(DelayedPacket {
            due: Instant::now() + delay,
            to,
            bytes: Bytes::copy_from_slice(bytes),
            egress: Egress::Udp(Arc::clone(socket)),
        });
    }
}
