//! QUIC: shreds and Alpenglow's votes as datagrams between identities, transactions on streams.
//!
//! ```text
//!            +-- Port: endpoint, limits, counters --+
//!  node ---> | Dialer    links, warm and on demand  | ---> peers
//!            |    ^ "it is alive"                   |
//!  lanes <-- | Acceptor  guests, rates              | <--- peers
//!            +--------------------------------------+
//! ```

mod acceptor;
mod connection_cache;
mod connection_table;
mod dialer;
mod limits;
mod mtu;
mod throttle;
mod transport;

pub use acceptor::Acceptor;
pub use dialer::Dialer;
pub use limits::QuicLimits;
pub use transport::Closing;

use crate::{
    faults::QuicSocket,
    registry::{Lease, PeerRegistry},
    tls::{Credentials, TlsError},
    traffic::{Refused, Traffic},
};
use quinn::{Connection, Endpoint};
use std::{
    sync::{Arc, Once},
    time::Duration,
};
use sundog_types::Pubkey;
use tokio::sync::watch;

/// The protocol of shred datagrams (protocol/transport.md#shreds).
pub const ALPN_TURBINE: &[u8] = b"solana-turbine";
/// The protocol of transaction streams (protocol/transport.md#transactions).
pub const ALPN_TPU: &[u8] = b"solana-tpu";
/// The ALPN of Alpenglow's transport.
pub const ALPN_VOTES: &[u8] = b"alpenglow-v1";

/// Which protocol an endpoint speaks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    /// Shreds.
    Turbine,
    /// Transactions.
    Tpu,
    /// Alpenglow's votes and certificates, as datagrams.
    Votes,
}

impl Protocol {
    const fn alpn(self) -> &'static [u8] {
        match self {
            Self::Turbine => ALPN_TURBINE,
            Self::Tpu => ALPN_TPU,
            Self::Votes => ALPN_VOTES,
        }
    }
}

/// What went wrong with an endpoint.
#[derive(Debug, thiserror::Error)]
pub enum QuicError {
    /// The identity's certificate was refused.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// The socket was refused.
    #[error("QUIC cannot use its socket: {0}")]
    Socket(#[from] std::io::Error),
}

/// An endpoint that accepts and opens connections of a protocol, with the limits and counters that they share.
#[derive(Clone)]
pub struct Port {
    protocol: Protocol,
    endpoint: Endpoint,
    /// Changes with the identity. Every connection watches it, and closes then.
    client: watch::Sender<quinn::ClientConfig>,
    limits: QuicLimits,
    traffic: Arc<Traffic>,
    mtu_warning: Arc<Once>,
    registry: Option<Arc<PeerRegistry>>,
}

impl Port {
    /// Opens an endpoint on a bound, non-blocking socket. Must be called inside a Tokio runtime.
    ///
    /// # Errors
    /// If the certificate or the socket is refused.
    pub fn open(
        protocol: Protocol,
        credentials: &Credentials,
        socket: impl Into<QuicSocket>,
        traffic: Arc<Traffic>,
        limits: QuicLimits,
    ) -> Result<Self, QuicError> {
        let endpoint = transport::endpoint(protocol, credentials, socket.into(), &limits)?;
        let client = watch::Sender::new(transport::client_config(protocol, credentials)?);
        Ok(Self { protocol, endpoint, client, limits, traffic, mtu_warning: Arc::new(Once::new()), registry: None })
    }

    /// Reports connections to a registry, and obeys its limit. Call it before the port is cloned.
    #[must_use]
    pub fn with_registry(self, registry: Arc<PeerRegistry>) -> Self {
        Self { registry: Some(registry), ..self }
    }

    /// The registry, if this is Turbine's port. Its connections decide which peers count as connected.
    fn turbine_registry(&self) -> Option<&PeerRegistry> {
        self.registry.as_deref().filter(|_| self.protocol == Protocol::Turbine)
    }

    /// Gets a lease for a new connection, or closes the connection if the limit leaves no room for its peer.
    fn lease(&self, peer: &Pubkey, connection: &Connection) -> Option<Lease> {
        let lease = match (&self.registry, self.protocol) {
            (Some(registry), Protocol::Turbine) => registry.admit(registry.now(), peer),
            (Some(registry), Protocol::Tpu) => Some(registry.follow(peer)),
            // Alpenglow's votes must reach every validator, and have no other transport.
            (_, Protocol::Votes) | (None, _) => Some(Lease::default()),
        };
        if lease.is_none() {
            self.traffic.refuse(Refused::Connection);
            Closing::TooMany.close(self.protocol, connection);
        }
        lease
    }

    /// Uses another identity from now on, and closes the connections of the old one.
    ///
    /// # Errors
    /// If the certificate is refused.
    pub fn set_identity(&self, credentials: &Credentials) -> Result<(), QuicError> {
        self.endpoint.set_server_config(Some(transport::server_config(self.protocol, credentials, &self.limits)?));
        self.client.send_replace(transport::client_config(self.protocol, credentials)?);
        Ok(())
    }

    /// Closes all connections with [`Closing::Shutdown`], so that peers know at once, and accepts no more.
    pub fn close(&self) {
        Closing::Shutdown.close_all(self.protocol, &self.endpoint);
    }

    /// Waits until the peers have been told that the connections are closed, for at most this long.
    pub async fn closed(&self, at_most: Duration) {
        let _ = tokio::time::timeout(at_most, self.endpoint.wait_idle()).await;
    }
}
