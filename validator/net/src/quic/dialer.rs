//! Opens connections to peers, and sends over them.
//!
//! A shred goes from [`Dialer::send`] or [`Dialer::send_if_open`] through the connection cache to
//! `DatagramSender::send_datagram`.
//!
//! A *warm* peer is one whose connection is opened before it is needed, and kept open. Each connection holds a *lease*
//! from the peer registry, which is its permission to stay open under the `max-peers` limit.

use super::{
    CloseReason, Port, Protocol,
    connection_cache::{CloseCause, ConnectionCache, Dial, IfNotOpen, LinkKey, SendAction},
    datagram_sender::DatagramSender,
    mtu,
    stream_sender::StreamSender,
    transport::DIAL_TIMEOUT,
};
use crate::{
    registry::Lease,
    tls,
    traffic::{Ended, SendFailure},
};
use bytes::Bytes;
use quinn::{Connection, ConnectionError};
use std::{
    cmp::Reverse,
    collections::HashMap,
    iter,
    net::SocketAddr,
    sync::{Arc, Mutex, Weak},
    time::Instant,
};
use sundog_turbine::backlog::Priority;
use sundog_types::{Pubkey, lock, peer::Peer};
use tokio::{runtime::Handle, time::timeout};

/// Sends to peers over cached connections, which it opens ahead of time or on demand.
///
/// Sending never blocks. While a connection is being opened, a bounded number of messages wait for it. When its link is
/// full, datagrams wait in a backlog, which drops the stale ones.
pub struct Dialer {
    port: Port,
    cache: Mutex<ConnectionCache<Arc<DatagramSender>>>,
    streams: StreamSender,
    runtime: Handle,
}

/// A peer that could be kept warm. Candidates sort by descending stake.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct WarmCandidate {
    stake: Reverse<u64>,
    identity: Pubkey,
    address: SocketAddr,
}

/// A connection to the expected peer, which the peer limit allows.
struct Connected {
    connection: Connection,
    lease: Lease,
}

// Sending.
impl Dialer {
    /// A dialer with no connections. Must be called inside a Tokio runtime.
    #[must_use]
    pub fn new(port: Port) -> Arc<Self> {
        let runtime = Handle::current();
        let cache = Mutex::new(ConnectionCache::new(port.limits));
        let streams = StreamSender::new(&port, runtime.clone());
        Arc::new(Self {
            port,
            cache,
            streams,
            runtime,
        })
    }

    /// Sends a message now if the connection is open, or else as soon as it is. A message that cannot wait is dropped.
    ///
    /// If `expect` names an identity, a peer that presents another one gets nothing.
    pub fn send(self: &Arc<Self>, to: SocketAddr, expect: Option<Pubkey>, bytes: Bytes) {
        let key = LinkKey {
            address: to,
            identity: expect,
        };
        if let Err(why) = self.try_send(key, bytes, IfNotOpen::Queue, Priority::Normal) {
            self.port.traffic.lose(why, 1);
        }
    }

    /// Sends a message only if the connection is open, and otherwise opens it for later ones. Returns false if the
    /// caller should use another transport.
    pub(crate) fn send_if_open(
        self: &Arc<Self>,
        to: SocketAddr,
        expect: Option<Pubkey>,
        bytes: Bytes,
        priority: Priority,
    ) -> bool {
        let key = LinkKey {
            address: to,
            identity: expect,
        };
        self.try_send(key, bytes, IfNotOpen::Drop, priority).is_ok()
    }

    /// Sends transactions like [`Self::send`], but as one batch, so that they share packets.
    pub fn send_all(self: &Arc<Self>, to: SocketAddr, expect: Option<Pubkey>, transactions: Vec<Bytes>) {
        let key = LinkKey {
            address: to,
            identity: expect,
        };

        // Transactions go through the cache one by one until it finds an open connection, which takes all the rest.
        let mut rest = transactions.into_iter();
        while let Some(bytes) = rest.next() {
            let action = lock(&self.cache).send(Instant::now(), key, bytes, IfNotOpen::Queue);
            if let SendAction::Transmit {
                connection: sender,
                bytes,
            } = action
            {
                self.streams
                    .send(&sender.connection, iter::once(bytes).chain(rest).collect());
                return;
            }

            if let Err(why) = self.perform(action, IfNotOpen::Queue, Priority::Normal) {
                self.port.traffic.lose(why, 1);
            }
        }
    }

    /// The number of transactions that wait for their peers to allow more streams.
    #[must_use]
    pub fn waiting(&self) -> usize {
        self.streams.queued()
    }

    fn try_send(
        self: &Arc<Self>,
        key: LinkKey,
        bytes: Bytes,
        if_not_open: IfNotOpen,
        priority: Priority,
    ) -> Result<(), SendFailure> {
        // Under a peer limit, only admitted peers get shreds over QUIC.
        if let Some(registry) = self.port.turbine_registry()
            && let Some(peer) = &key.identity
            && !registry.try_send(peer)
        {
            return Err(SendFailure::LinksFull);
        }

        let action = lock(&self.cache).send(Instant::now(), key, bytes, if_not_open);
        self.perform(action, if_not_open, priority)
    }

    /// Does what the cache has decided. The cache must be unlocked.
    fn perform(
        self: &Arc<Self>,
        action: SendAction<Arc<DatagramSender>>,
        if_not_open: IfNotOpen,
        priority: Priority,
    ) -> Result<(), SendFailure> {
        match action {
            SendAction::Transmit {
                connection: sender,
                bytes,
            } => {
                self.transmit(&sender, bytes, priority);
                Ok(())
            }
            SendAction::Queued => Ok(()),
            SendAction::Dial { dial, evicted } => {
                if let Some(sender) = &evicted {
                    self.prune(&sender.connection);
                }
                self.spawn_connection(dial);
                match if_not_open {
                    IfNotOpen::Queue => Ok(()),
                    IfNotOpen::Drop => Err(SendFailure::Waiting),
                }
            }
            SendAction::Dropped(why) => Err(why),
        }
    }

    fn transmit(&self, sender: &DatagramSender, bytes: Bytes, priority: Priority) {
        match self.port.protocol {
            Protocol::Turbine | Protocol::Votes => sender.send_datagram(bytes, priority),
            Protocol::Tpu => self.streams.send(&sender.connection, vec![bytes]),
        }
    }
}

// Opening and closing connections.
impl Dialer {
    /// Keeps connections open to the `peers` with the most stake, except `myself`, and closes other connections that have
    /// been unused for a minute. The remaining peers are dialed on demand.
    pub fn keep_warm(self: &Arc<Self>, peers: &[Peer], myself: &Pubkey) {
        let warm_peers = self.choose_warm_peers(peers, myself);
        let update = lock(&self.cache).set_warm_peers(Instant::now(), &warm_peers);

        self.port
            .traffic
            .lose(SendFailure::Unreachable, update.dropped_messages);
        for sender in update.evicted {
            self.prune(&sender.connection);
        }
        for dial in update.dials {
            self.spawn_connection(dial);
        }
    }

    /// Reports that a peer has connected to this node. If our connection to it has failed, it is redialed early.
    pub fn alive(self: &Arc<Self>, identity: &Pubkey) {
        let dials = lock(&self.cache).on_peer_alive(Instant::now(), identity);
        for dial in dials {
            self.spawn_connection(dial);
        }
    }

    /// The number of links in the cache: open, connecting, or failed and remembered for their backoff.
    #[must_use]
    pub fn cached_links(&self) -> usize {
        lock(&self.cache).len()
    }

    fn choose_warm_peers(&self, peers: &[Peer], myself: &Pubkey) -> HashMap<Pubkey, SocketAddr> {
        let registry = self.port.turbine_registry();
        let mut candidates = Vec::new();
        for peer in peers {
            if peer.identity == *myself || registry.is_some_and(|registry| !registry.may_dial(&peer.identity)) {
                continue;
            }
            // Only Turbine's connections are opened ahead of time.
            if self.port.protocol == Protocol::Turbine
                && let Some(address) = peer.addresses.tvu_quic
            {
                candidates.push(WarmCandidate {
                    stake: Reverse(peer.stake),
                    identity: peer.identity,
                    address,
                });
            }
        }

        let warm_max = self.port.limits.warm_max;
        if candidates.len() > warm_max {
            candidates.select_nth_unstable(warm_max);
            candidates.truncate(warm_max);
        }
        candidates
            .into_iter()
            .map(|candidate| (candidate.identity, candidate.address))
            .collect()
    }

    fn spawn_connection(self: &Arc<Self>, dial: Dial) {
        self.runtime
            .spawn(run_connection(Arc::downgrade(self), self.port.clone(), dial));
    }

    /// Caches a new connection and sends the messages that waited for it. Closes it and returns false if the cache no
    /// longer wants it.
    fn adopt(&self, dial: &Dial, sender: &Arc<DatagramSender>) -> bool {
        let now = Instant::now();
        let queued = lock(&self.cache).on_connected(now, dial, Arc::clone(sender));
        let Some(queued) = queued else {
            self.prune(&sender.connection);
            return false;
        };

        for bytes in queued {
            self.transmit(sender, bytes, Priority::Normal);
        }
        true
    }

    fn on_dial_failed(&self, dial: &Dial) {
        let now = Instant::now();
        let dropped_messages = lock(&self.cache).on_dial_failed(now, dial);
        self.port.traffic.lose(SendFailure::Unreachable, dropped_messages);
    }

    fn on_closed(self: &Arc<Self>, dial: &Dial, error: &ConnectionError) {
        match error {
            ConnectionError::Reset => self.port.traffic.end(Ended::Reset),
            ConnectionError::TimedOut => self.port.traffic.end(Ended::Silence),
            // The code that closed it knows the reason, and does the counting.
            ConnectionError::LocallyClosed => {}
            _ => self.port.traffic.end(Ended::Peer),
        }

        let cause = if *error == ConnectionError::Reset {
            CloseCause::StatelessReset
        } else {
            CloseCause::Other
        };
        let redial = lock(&self.cache).on_closed(Instant::now(), dial, cause);
        if let Some(dial) = redial {
            self.spawn_connection(dial);
        }
    }

    /// Closes a connection that the cache has evicted or no longer wants.
    fn prune(&self, connection: &Connection) {
        self.port.traffic.end(Ended::Pruned);
        CloseReason::Pruned.close(self.port.protocol, connection);
    }
}

impl Drop for Dialer {
    fn drop(&mut self) {
        let protocol = self.port.protocol;
        for sender in lock(&self.cache).connections() {
            CloseReason::Shutdown.close(protocol, &sender.connection);
        }
    }
}

/// Runs one connection from its handshake to its end. The reference is weak, so that open connections do not keep the
/// dialer alive.
async fn run_connection(dialer: Weak<Dialer>, port: Port, dial: Dial) {
    let mut identity_change = port.client_config.subscribe();
    let Some(Connected { connection, lease }) = connect(&port, &dial.key).await else {
        if let Some(dialer) = dialer.upgrade() {
            dialer.on_dial_failed(&dial);
        }
        return;
    };
    let sender = Arc::new(DatagramSender::new(&port, connection.clone()));
    let is_adopted = dialer.upgrade().is_some_and(|dialer| dialer.adopt(&dial, &sender));
    if !is_adopted {
        return;
    }

    tokio::select! {
        _ = connection.closed() => {}
        () = sender.drain() => {}
        _ = identity_change.changed() => CloseReason::Shutdown.close(port.protocol, &connection),
        () = lease.revoked() => {
            port.traffic.end(Ended::Pruned);
            CloseReason::Pruned.close(port.protocol, &connection);
        }
    }

    let error = connection.closed().await;
    sender.abandon();
    if let Some(dialer) = dialer.upgrade() {
        dialer.on_closed(&dial, &error);
    }
}

/// Completes a handshake, and checks the peer's identity and the peer limit.
async fn connect(port: &Port, key: &LinkKey) -> Option<Connected> {
    let config = port.client_config.borrow().clone();
    let connecting = port.endpoint.connect_with(config, key.address, "localhost").ok()?;
    let Ok(result) = timeout(DIAL_TIMEOUT, connecting).await else {
        mtu::check(port, key.address);
        return None;
    };
    let connection = result.ok()?;

    let peer = tls::peer_identity(&connection);
    let is_expected = |peer: &Pubkey| key.identity.is_none_or(|expected| expected == *peer);
    let Some(peer) = peer.filter(is_expected) else {
        tracing::warn!(to = %key.address, ?peer, "unexpected identity at a peer's address");
        port.traffic.end(Ended::Identity);
        CloseReason::Identity.close(port.protocol, &connection);
        return None;
    };

    let lease = port.lease_or_close(&peer, &connection)?;
    Some(Connected { connection, lease })
}
