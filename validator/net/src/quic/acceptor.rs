//! Accepts connections: checks the limits, completes the handshake, and starts the protocol's receiver.

use super::{
    CloseReason, Dialer, Port, Protocol,
    connection_table::{Admitted, ConnectionTable, EntryId, Evicted, IdentityPolicy, PeerType, SharedBucket},
    datagram_receiver,
    inbound::Inbound,
    stream_receiver,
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
    /// Paces the transactions of all clients together.
    throttle: Throttle,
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
            Protocol::Tpu => IdentityPolicy::EvictIdle,
        };
        let table = Mutex::new(ConnectionTable::new(port.limits, policy));
        Arc::new(Self {
            port,
            clock: Clock::start(),
            inbox,
            stake_of,
            dialer,
            table,
            throttle: Throttle::new(),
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

            // Check the cheap limits before any cryptography.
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
        let Some(bucket) = self.admit_or_close(connection, id, peer) else {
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
            id,
            port: &self.port,
            inbox: &*self.inbox,
            stake_of: &*self.stake_of,
            table: &self.table,
        };
        let receive = async {
            match protocol {
                Protocol::Turbine | Protocol::Votes => datagram_receiver::receive(&inbound, &bucket, &self.clock).await,
                Protocol::Tpu => stream_receiver::receive(&inbound, &self.throttle).await,
            }
        };
        tokio::select! {
            biased;
            () = receive => {}
            () = lease.revoked() => CloseReason::Pruned.close(protocol, connection),
        }
    }

    /// Enters a connection in the table and returns its peer's token bucket, or closes it if a limit is reached.
    fn admit_or_close(&self, connection: &Connection, id: EntryId, peer: Pubkey) -> Option<SharedBucket> {
        let peer_type = if (self.stake_of)(&peer).stake > 0 {
            PeerType::Staked
        } else {
            PeerType::Unstaked
        };
        let result = lock(&self.table).admit(id, peer, peer_type, connection.clone());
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
