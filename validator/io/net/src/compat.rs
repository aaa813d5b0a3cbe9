//! Released items that Sundog itself no longer uses.

use crate::{
    capped::{Capped, Connection},
    quic::Port,
};
use std::{io, net::SocketAddr, time::Duration};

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
