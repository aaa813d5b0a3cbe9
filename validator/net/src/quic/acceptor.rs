//! Accepts connections: checks the limits, completes the handshake, and starts the protocol's receiver.

use super::{
    CloseReason, Dialer, Port, Protocol,
    connection_table::{Admitted, ConnectionTable, EntryId, Evicted, IdentityPolicy, PeerType, SharedBucket},
    datagram_receiver,
    inbound::Inbound,
    peer_key::PeerKey,
    quota::Quotas,
    stream_receiver::{self, Pacing},
    throttle::Throttle,
    transport::ACCEPT_TIMEOUT,
};
use crate::{
    inbox::{Inbox, PeerStakeOf},
    tls,
    traffic::Refused,
};
use quinn::{ClientConfig, Connection, Incoming};
use std::sync::{Arc, Mutex};
use sundog_os::clock::Clock;
use sundog_types::{Pubkey, lock};
use tokio::{sync::watch, time::timeout};

/// Accepts connections, and delivers what they carry to the node.
pub struct Acceptor {
    port: Port,
    clock: Clock,
    inbox: Arc<dyn Inbox>,
    stake_of: Arc<PeerStakeOf>,
    dialer: Arc<Dialer>,
    table: Mutex<ConnectionTable<Connection>>,
    /// Paces the transactions of all unstaked senders together.
    throttle: Throttle,
    /// Set on a TPU port that follows Agave's rules.
    quotas: Option<Mutex<Quotas>>,
}

/// A connection attempt that has passed the limits on its address.
struct Handshake {
    incoming: Incoming,
    id: EntryId,
    /// Counts the attempt as pending until it is dropped.
    pending: Arc<()>,
    identity_change: watch::Receiver<ClientConfig>,
}

impl Acceptor {
    /// An acceptor with no connections. It tells `dialer`, which must use the same port, which peers are alive.
    #[must_use]
    pub fn new(port: Port, inbox: Arc<dyn Inbox>, stake_of: Arc<PeerStakeOf>, dialer: Arc<Dialer>) -> Arc<Self> {
        let policy = match port.protocol {
            Protocol::Turbine | Protocol::Votes => IdentityPolicy::EvictOldest,
            Protocol::Tpu if port.limits.capacity.is_some() => IdentityPolicy::Refuse,
            Protocol::Tpu => IdentityPolicy::EvictIdle,
        };
        let quotas = port.limits.capacity.map(|capacity| Mutex::new(Quotas::new(capacity)));
        let table = Mutex::new(ConnectionTable::new(port.limits, policy));
        Arc::new(Self {
            port,
            clock: Clock::start(),
            inbox,
            stake_of,
            dialer,
            table,
            throttle: Throttle::new(),
            quotas,
        })
    }

    /// Accepts connections until the endpoint is closed.
    pub async fn run(self: Arc<Self>) {
        // Each pending handshake holds one more reference to this.
        let pending = Arc::new(());
        while let Some(incoming) = self.port.endpoint.accept().await {
            // Spoofed addresses make a flood of handshakes free for its sender. A Retry costs a real peer one round trip.
            let handshakes = Arc::strong_count(&pending) - 1;
            if handshakes >= self.port.limits.unproven_handshakes_max && !incoming.remote_address_validated() {
                let _ = incoming.retry();
                continue;
            }

            // Check the cheap limits before any cryptography. Agave does not answer a host that connects too often.
            if let Some(quotas) = &self.quotas
                && !lock(quotas).may_connect(self.clock.now(), &self.port.host_of(incoming.remote_address()))
            {
                self.port.traffic.refuse(Refused::ConnectionRate);
                incoming.ignore();
                continue;
            }
            let Some(id) = self.reserve(&incoming) else {
                incoming.refuse();
                continue;
            };

            let identity_change = self.port.client_config.subscribe();
            let handshake = Handshake {
                incoming,
                id,
                pending: Arc::clone(&pending),
                identity_change,
            };
            tokio::spawn(Arc::clone(&self).run_connection(handshake));
        }
    }

    /// Reserves an entry in the table for a handshake, or counts the refusal.
    fn reserve(&self, incoming: &Incoming) -> Option<EntryId> {
        let address = incoming.remote_address().ip().to_canonical();
        let result = lock(&self.table).reserve(address);
        match result {
            Ok(reserved) => {
                self.close_evicted(reserved.evicted);
                Some(reserved.id)
            }
            Err(why) => {
                self.port.traffic.refuse(why);
                None
            }
        }
    }

    /// Runs one connection from its handshake to its end.
    async fn run_connection(self: Arc<Self>, handshake: Handshake) {
        let Handshake {
            incoming,
            id,
            pending,
            mut identity_change,
        } = handshake;
        let result = timeout(ACCEPT_TIMEOUT, incoming).await;
        drop(pending);

        if let Ok(Ok(connection)) = result {
            tokio::select! {
                () = self.serve(&connection, id) => {}
                _ = identity_change.changed() => CloseReason::Shutdown.close(self.port.protocol, &connection),
            }
        } else {
            self.port.traffic.refuse(Refused::Handshake);
        }

        lock(&self.table).remove(id);
    }

    /// Checks the limits on the peer's identity, and then receives until the connection ends.
    async fn serve(&self, connection: &Connection, id: EntryId) {
        let protocol = self.port.protocol;
        let Some(peer) = tls::peer_identity(connection) else {
            self.port.traffic.refuse(Refused::Identity);
            CloseReason::Identity.close(protocol, connection);
            return;
        };
        let key = match self.key_of(connection, peer) {
            Ok(key) => key,
            Err(why) => {
                self.port.traffic.refuse(why);
                CloseReason::Disallowed.close(protocol, connection);
                return;
            }
        };
        let Some(bucket) = self.admit_or_close(connection, id, key, self.type_of(&peer)) else {
            return;
        };
        // The registry revokes the lease when the `max-peers` limit evicts this peer.
        let Some(lease) = self.port.lease_or_close(&peer, connection) else {
            return;
        };
        self.dialer.alive(&peer);

        let inbound = Inbound {
            connection,
            peer,
            key,
            id,
            port: &self.port,
            inbox: &*self.inbox,
            stake_of: &*self.stake_of,
            table: &self.table,
        };
        let pacing = Pacing {
            throttle: &self.throttle,
            quotas: self.quotas.as_ref(),
            clock: &self.clock,
        };
        let receive = async {
            match protocol {
                Protocol::Turbine | Protocol::Votes => datagram_receiver::receive(&inbound, &bucket, &self.clock).await,
                Protocol::Tpu => stream_receiver::receive(&inbound, &pacing).await,
            }
        };
        tokio::select! {
            biased;
            () = receive => {}
            () = lease.revoked() => CloseReason::Pruned.close(protocol, connection),
        }
    }

    fn type_of(&self, peer: &Pubkey) -> PeerType {
        match self.port.limits.counted_stake((self.stake_of)(peer)).stake {
            0 => PeerType::Unstaked,
            stake => PeerType::Staked(stake),
        }
    }

    /// What the limits count a new connection as, or why Agave's rules do not allow it.
    fn key_of(&self, connection: &Connection, peer: Pubkey) -> Result<PeerKey, Refused> {
        let Some(quotas) = &self.quotas else {
            return Ok(PeerKey::Identity(peer));
        };

        let host = self.port.host_of(connection.remote_address());
        if !lock(quotas).count_connection(self.clock.now(), host) {
            return Err(Refused::ConnectionRate);
        }
        if self.port.limits.unstaked_connections_max == 0 && self.type_of(&peer) == PeerType::Unstaked {
            return Err(Refused::Unstaked);
        }

        // Even a stake that is too small to count gives its identity limits of its own.
        let has_stake = (self.stake_of)(&peer).stake > 0;
        Ok(if has_stake { PeerKey::Identity(peer) } else { host })
    }

    /// Enters a connection in the table and returns its peer's token bucket, or closes it if a limit is reached.
    fn admit_or_close(
        &self,
        connection: &Connection,
        id: EntryId,
        key: PeerKey,
        peer_type: PeerType,
    ) -> Option<SharedBucket> {
        let result = lock(&self.table).admit(id, key, peer_type, connection.clone());
        match result {
            Ok(Admitted { bucket, evicted }) => {
                self.close_evicted(evicted);
                Some(bucket)
            }
            Err(why) => {
                self.port.traffic.refuse(why);
                CloseReason::TooMany.close(self.port.protocol, connection);
                None
            }
        }
    }

    fn close_evicted(&self, evicted: Option<Evicted<Connection>>) {
        let Some(Evicted { connection, why }) = evicted else {
            return;
        };
        self.port.traffic.refuse(why);
        let closing = if why == Refused::ConnectionOfIdentity {
            CloseReason::Replaced
        } else {
            CloseReason::Pruned
        };
        closing.close(self.port.protocol, &connection);
    }
}
