//! Released items that Sundog itself no longer uses.

pub mod host;
pub mod places;

use crate::{
    capped::{Capped, Connection},
    quic::Port,
};
use places::{Places, Seat};
use std::{io, net::SocketAddr, sync::Arc, time::Duration};

#[doc(hidden)]
impl Port {
    /// The earlier name of `closed`.
    pub async fn told(&self, at_most: Duration) {
        self.closed(at_most).await;
    }
}

#[doc(hidden)]
impl Capped {
    /// The earlier name of `connection_limit`.
    pub fn places(&self) -> Arc<Places> {
        Arc::new(Places { limit: self.connection_limit() })
    }
}

#[doc(hidden)]
impl Connection {
    /// The earlier name of `permit`.
    pub fn seat(&self) -> Arc<Seat> {
        Arc::new(Seat { permit: self.permit() })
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
