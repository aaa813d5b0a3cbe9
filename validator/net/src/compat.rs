//! Released items that Sundog itself no longer uses.

use crate::{
    bound::Bound,
    capped::{Capped, Connection},
    quic::Port,
};
use std::{
    io,
    net::{IpAddr, SocketAddr},
    time::Duration,
};

#[doc(hidden)]
impl Bound {
    /// The same ports at another IP address.
    pub fn at(&self, ip: IpAddr) -> Self {
        let at = |bound: SocketAddr| SocketAddr::new(ip, bound.port());
        Self {
            gossip: at(self.gossip),
            tvu: at(self.tvu),
            tvu_quic: at(self.tvu_quic),
            tpu: at(self.tpu),
            tpu_quic: at(self.tpu_quic),
            tpu_vote: at(self.tpu_vote),
            repair: at(self.repair),
            serve_repair: at(self.serve_repair),
            rpc: at(self.rpc),
            websocket: at(self.websocket),
            metrics: at(self.metrics),
            grpc: self.grpc.map(at),
        }
    }
}

#[doc(hidden)]
impl Port {
    /// The earlier name of `closed`.
    pub async fn told(&self, at_most: Duration) {
        self.closed(at_most).await;
    }
}

impl axum::serve::Listener for Capped {
    type Io = Connection;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Connection, SocketAddr) {
        Self::accept(self).await
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.address()
    }
}
