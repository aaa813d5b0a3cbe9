//! The endpoint that a dialer and an acceptor share.

use super::{CloseReason, Protocol, QuicError, QuicLimits, peer_key::PeerKey, transport};
use crate::{
    faults::QuicSocket,
    registry::{Lease, PeerRegistry},
    tls::Credentials,
    traffic::{Refused, Traffic},
};
use quinn::{ClientConfig, Connection, Endpoint};
use std::{
    net::SocketAddr,
    sync::{Arc, Once},
    time::Duration,
};
use sundog_types::Pubkey;
use tokio::sync::watch;

/// An endpoint that accepts and opens the connections of one protocol, with the limits and counters that they share.
#[derive(Clone)]
pub struct Port {
    pub(super) protocol: Protocol,
    pub(super) endpoint: Endpoint,
    /// Replaced when the node's identity changes. Every connection watches it, and closes when that happens.
    pub(super) client_config: watch::Sender<ClientConfig>,
    pub(super) limits: QuicLimits,
    pub(super) traffic: Arc<Traffic>,
    pub(super) mtu_warning: Arc<Once>,
    registry: Option<Arc<PeerRegistry>>,
    /// Which of a validator's ports it is, if it takes transactions.
    pub(super) tpu_port: sundog_gulfstream::Port,
}

impl Port {
    /// Opens an endpoint on a bound, non-blocking socket. Must be called inside a Tokio runtime.
    ///
    /// # Errors
    /// If the certificate or the socket cannot be used.
    pub fn open(
        protocol: Protocol,
        credentials: &Credentials,
        socket: impl Into<QuicSocket>,
        traffic: Arc<Traffic>,
        limits: QuicLimits,
    ) -> Result<Self, QuicError> {
        let endpoint = transport::endpoint(protocol, credentials, socket.into(), &limits)?;
        let client_config = watch::Sender::new(transport::client_config(protocol, credentials)?);
        let mtu_warning = Arc::new(Once::new());
        Ok(Self {
            protocol,
            endpoint,
            client_config,
            limits,
            traffic,
            mtu_warning,
            registry: None,
            tpu_port: sundog_gulfstream::Port::Tpu,
        })
    }

    /// Reports connections to a registry, and obeys its peer limit. Call it before the port is cloned.
    #[must_use]
    pub fn with_registry(self, registry: Arc<PeerRegistry>) -> Self {
        Self {
            registry: Some(registry),
            ..self
        }
    }

    /// Makes it the port for transactions that have already been forwarded. Call it before the port is cloned.
    #[must_use]
    pub fn for_forwards(self) -> Self {
        Self {
            tpu_port: sundog_gulfstream::Port::TpuForwards,
            ..self
        }
    }

    /// Switches to another identity, and closes the connections of the old one.
    ///
    /// # Errors
    /// If the certificate cannot be used.
    pub fn set_identity(&self, credentials: &Credentials) -> Result<(), QuicError> {
        let server_config = transport::server_config(self.protocol, credentials, &self.limits)?;
        self.endpoint.set_server_config(Some(server_config));

        let client_config = transport::client_config(self.protocol, credentials)?;
        self.client_config.send_replace(client_config);
        Ok(())
    }

    /// Closes all connections with `CloseReason::Shutdown`, so that peers need not wait for a timeout, and accepts no
    /// more.
    pub fn close(&self) {
        CloseReason::Shutdown.close_all(self.protocol, &self.endpoint);
    }

    /// Waits until the peers have been notified of [`Self::close`], or until the timeout.
    pub async fn closed(&self, timeout: Duration) {
        let _ = tokio::time::timeout(timeout, self.endpoint.wait_idle()).await;
    }

    /// The registry, if this is Turbine's port. Only Turbine connections decide which peers count as connected.
    pub(super) fn turbine_registry(&self) -> Option<&PeerRegistry> {
        if self.protocol != Protocol::Turbine {
            return None;
        }
        self.registry.as_deref()
    }

    /// The host that an address counts as under Agave's rules: its IP address. Only the Sundog nodes on this machine are
    /// told apart by their ports, so that they do not use up the limits of each other and of the clients.
    pub(super) fn host_of(&self, address: SocketAddr) -> PeerKey {
        let ip = address.ip().to_canonical();
        let is_local_node = ip.is_loopback()
            && self
                .registry
                .as_ref()
                .is_some_and(|registry| registry.has_tpu_at(address));
        PeerKey::Host(SocketAddr::new(ip, if is_local_node { address.port() } else { 0 }))
    }

    /// Gets a new connection's lease, which is its permission to stay open. Closes the connection instead if the peer
    /// limit excludes its peer.
    pub(super) fn lease_or_close(&self, peer: &Pubkey, connection: &Connection) -> Option<Lease> {
        let lease = self.lease(peer);
        if lease.is_none() {
            self.traffic.refuse(Refused::Connection);
            CloseReason::TooMany.close(self.protocol, connection);
        }
        lease
    }

    fn lease(&self, peer: &Pubkey) -> Option<Lease> {
        let Some(registry) = &self.registry else {
            return Some(Lease::default());
        };
        match self.protocol {
            Protocol::Turbine => registry.admit(registry.now(), peer),
            Protocol::Tpu => Some(registry.tpu_lease(peer)),
            // Alpenglow's votes must reach every validator, and have no other transport.
            Protocol::Votes => Some(Lease::default()),
        }
    }
}
