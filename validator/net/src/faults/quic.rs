//! Injects faults below QUIC, by wrapping quinn's socket.

use super::{Delivery, Faults, delay_queue::Egress};
use bytes::Bytes;
use quinn::{
    AsyncUdpSocket, Runtime as _, UdpPoller,
    udp::{RecvMeta, Transmit},
};
use std::{
    io::{self, IoSliceMut},
    net::{SocketAddr, UdpSocket},
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
};
use sundog_faults::Flow;

/// A bound socket for QUIC, and the faults that apply to its packets.
pub struct QuicSocket {
    socket: UdpSocket,
    faults: Faults,
    flow: Flow,
}

impl From<UdpSocket> for QuicSocket {
    fn from(socket: UdpSocket) -> Self {
        Self {
            socket,
            faults: Faults::off(),
            flow: Flow::Turbine,
        }
    }
}

impl QuicSocket {
    /// A socket whose packets belong to this protocol.
    #[must_use]
    pub fn new(socket: UdpSocket, faults: &Faults, flow: Flow) -> Self {
        Self {
            socket,
            faults: faults.clone(),
            flow,
        }
    }

    /// Converts it to a socket for quinn, with no wrapper if faults are off. Must be called inside a Tokio runtime.
    ///
    /// # Errors
    /// If the socket is refused.
    pub fn open(self) -> io::Result<Arc<dyn AsyncUdpSocket>> {
        let inner = quinn::TokioRuntime.wrap_udp_socket(self.socket)?;
        match self.faults.order() {
            None => Ok(inner),
            Some(_) => Ok(Arc::new(FaultySocket {
                inner,
                faults: self.faults,
                flow: self.flow,
            })),
        }
    }
}

#[derive(Debug)]
struct FaultySocket {
    inner: Arc<dyn AsyncUdpSocket>,
    faults: Faults,
    flow: Flow,
}

impl AsyncUdpSocket for FaultySocket {
    fn create_io_poller(self: Arc<Self>) -> Pin<Box<dyn UdpPoller>> {
        Arc::clone(&self.inner).create_io_poller()
    }

    fn try_send(&self, transmit: &Transmit<'_>) -> io::Result<()> {
        let bytes = transmit.contents.len();
        match self.faults.delivery(self.flow, transmit.destination, bytes) {
            Delivery::Now => self.inner.try_send(transmit),
            // To QUIC, the packet was sent and then lost by the network.
            Delivery::Never => Ok(()),
            Delivery::Later(delay, duplicate_delay) => {
                let bytes = Bytes::copy_from_slice(transmit.contents);
                for after in [Some(delay), duplicate_delay].into_iter().flatten() {
                    let egress = Egress::Quic {
                        socket: Arc::clone(&self.inner),
                        ecn: transmit.ecn,
                        source: transmit.src_ip,
                    };
                    self.faults
                        .enqueue_delayed(after, transmit.destination, bytes.clone(), egress);
                }
                Ok(())
            }
        }
    }

    fn poll_recv(
        &self,
        cx: &mut Context<'_>,
        bufs: &mut [IoSliceMut<'_>],
        meta: &mut [RecvMeta],
    ) -> Poll<io::Result<usize>> {
        let received = ready!(self.inner.poll_recv(cx, bufs, meta))?;
        for meta in &mut meta[..received] {
            if !self.faults.allows_inbound(self.flow, meta.addr) {
                // quinn treats an empty buffer as no packet at all.
                meta.len = 0;
            }
        }
        Poll::Ready(Ok(received))
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.inner.local_addr()
    }

    /// One, so that the delivery of each packet is decided separately.
    fn max_transmit_segments(&self) -> usize {
        1
    }

    fn max_receive_segments(&self) -> usize {
        self.inner.max_receive_segments()
    }

    fn may_fragment(&self) -> bool {
        self.inner.may_fragment()
    }
}
