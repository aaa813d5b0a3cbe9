//! Connections to peers: opened before they are needed, and opened again when they end. The node never waits for them.

use super::{
    Closing, Port, Protocol,
    connection_cache::{ConnectionCache, Dial, Key, Sending},
    mtu,
    transport::SEND_BUFFER_BYTES,
};
use crate::{
    registry::Lease,
    tls,
    traffic::{Ended, TrafficKind, Unsent},
};
use bytes::Bytes;
use futures_util::FutureExt as _;
use quinn::{Connection, ConnectionError};
use std::{
    collections::HashMap,
    net::SocketAddr,
    sync::{Arc, Mutex, Weak},
    time::{Duration, Instant},
};
use sundog_platform::lock;
use sundog_types::{Pubkey, peer::Peer};
use tokio::sync::Semaphore;

/// How long a handshake may take (protocol/transport.md#transactions).
const HANDSHAKE: Duration = Duration::from_secs(2);
/// Transactions that may wait for their peers to allow another stream: 20 MB, over all connections.
const STREAMS_WAITING_MAX: usize = 16_384;

/// Sends to peers over connections that it keeps.
///
/// Sending never waits. A message whose connection is being opened is kept for it, in bounded numbers. A message for
/// a connection whose send buffer is full is dropped: what waits there is older, and repair brings what is lost. A
/// peer that leaves its buffer full for long is disconnected.
pub struct Dialer {
    port: Port,
    cache: Mutex<ConnectionCache<Connection>>,
    streams: Arc<Semaphore>,
    /// For each connection on which transactions wait, the turn to send. So there are no more than these.
    turns: Mutex<HashMap<usize, Arc<Semaphore>>>,
    runtime: tokio::runtime::Handle,
}

impl Dialer {
    /// A dialer with no connections. It must be made inside a Tokio runtime.
    #[must_use]
    pub fn new(port: Port) -> Arc<Self> {
        let (cache, streams) =
            (Mutex::new(ConnectionCache::new(port.limits)), Arc::new(Semaphore::new(STREAMS_WAITING_MAX)));
        Arc::new(Self { port, cache, streams, turns: Mutex::default(), runtime: tokio::runtime::Handle::current() })
    }

    /// Links of every state: open, being opened, and failed ones that are remembered for their back-off.
    #[must_use]
    pub fn links_kept(&self) -> usize {
        lock(&self.cache).len()
    }

    /// Keeps connections to those of these peers that have the most stake, but not to `myself`, and closes connections
    /// that nobody needed for a minute. The others are opened when something is sent to them.
    pub fn keep_warm(self: &Arc<Self>, peers: &[Peer], myself: &Pubkey) {
        let place = |peer: &Peer| match self.port.protocol {
            Protocol::Turbine => peer.addresses.tvu_quic,
            Protocol::Tpu | Protocol::Votes => None,
        };
        let may_dial = |peer: &Peer| self.port.turbine_registry().is_none_or(|of| of.may_dial(&peer.identity));
        let others = peers.iter().filter(|peer| peer.identity != *myself && may_dial(peer));
        let mut chosen: Vec<_> =
            others.filter_map(|peer| Some((std::cmp::Reverse(peer.stake), peer.identity, place(peer)?))).collect();
        let most = self.port.limits.warm_max;
        if chosen.len() > most {
            chosen.select_nth_unstable(most);
            chosen.truncate(most);
        }
        let chosen: HashMap<_, _> = chosen.into_iter().map(|(_, identity, to)| (identity, to)).collect();
        let warming = lock(&self.cache).warm(Instant::now(), &chosen);
        self.port.traffic.lose(Unsent::Unreachable, warming.lost);
        for connection in warming.pruned {
            self.prune(&connection);
        }
        for dial in warming.dials {
            self.start(dial);
        }
    }

    /// An identity connected to this node: if the connection to it was down, it is tried again at once.
    pub fn alive(self: &Arc<Self>, identity: &Pubkey) {
        let dials = lock(&self.cache).alive(Instant::now(), identity);
        for dial in dials {
            self.start(dial);
        }
    }

    /// Sends to a peer: at once if the connection is open, or as soon as it is. Otherwise the message is dropped. Never
    /// waits.
    pub fn send(self: &Arc<Self>, to: SocketAddr, expect: Option<Pubkey>, bytes: Bytes) {
        if let Err(why) = self.offer(Key { to, expect }, bytes, true) {
            self.port.traffic.lose(why, 1);
        }
    }

    /// Sends transactions like [`Self::send`], but together, so that they share packets.
    pub fn send_all(self: &Arc<Self>, to: SocketAddr, expect: Option<Pubkey>, transactions: Vec<Bytes>) {
        let mut rest = transactions.into_iter();
        while let Some(bytes) = rest.next() {
            let sending = lock(&self.cache).send(Instant::now(), Key { to, expect }, (bytes, true));
            if let Sending::Now { connection, bytes, .. } = sending {
                return self.put_streams(&connection, std::iter::once(bytes).chain(rest).collect());
            }
            if let Err(why) = self.carry_out(sending, true) {
                self.port.traffic.lose(why, 1);
            }
        }
    }

    /// Transactions that wait for their peers to allow more streams.
    #[must_use]
    pub fn waiting(&self) -> usize {
        STREAMS_WAITING_MAX - self.streams.available_permits()
    }

    /// Sends to a peer that can also be reached another way, but only if the connection is open; otherwise it is opened
    /// for later messages. Returns whether the message was sent.
    pub fn send_if_open(self: &Arc<Self>, to: SocketAddr, expect: Option<Pubkey>, bytes: Bytes) -> bool {
        self.offer(Key { to, expect }, bytes, false).is_ok()
    }

    fn offer(self: &Arc<Self>, key: Key, bytes: Bytes, waits: bool) -> Result<(), Unsent> {
        if let (Some(registry), Some(peer)) = (self.port.turbine_registry(), &key.expect)
            && !registry.try_send(peer)
        {
            return Err(Unsent::LinksFull);
        }

        let sending = lock(&self.cache).send(Instant::now(), key, (bytes, waits));
        self.carry_out(sending, waits)
    }

    fn carry_out(self: &Arc<Self>, sending: Sending<Connection>, waits: bool) -> Result<(), Unsent> {
        match sending {
            Sending::Now { connection, dial, bytes, was_full } => {
                if was_full && connection.datagram_send_buffer_space() >= SEND_BUFFER_BYTES / 2 {
                    lock(&self.cache).drained(&dial);
                }
                self.put(&connection, &dial, bytes);
            }
            Sending::Waits => {}
            Sending::Dial { dial, pruned } => {
                pruned.iter().for_each(|connection| self.prune(connection));
                self.start(dial);
                return if waits { Ok(()) } else { Err(Unsent::Waiting) };
            }
            Sending::Lost(why) => return Err(why),
        }
        Ok(())
    }

    fn prune(&self, connection: &Connection) {
        self.port.traffic.end(Ended::Pruned);
        Closing::Pruned.close(self.port.protocol, connection);
    }

    fn start(self: &Arc<Self>, dial: Dial) {
        let dialer = Arc::downgrade(self);
        let port = self.port.clone();
        self.runtime.spawn(async move {
            let mut identity = port.client.subscribe();
            let (connected, lease) = connect(&port, &dial.key).await.unzip();
            let Some((connection, lease)) = Self::settle(&dialer, &dial, connected).zip(lease) else { return };
            tokio::select! {
                _ = connection.closed() => {}
                _ = identity.changed() => Closing::Shutdown.close(port.protocol, &connection),
                () = lease.revoked() => {
                    port.traffic.end(Ended::Pruned);
                    Closing::Pruned.close(port.protocol, &connection);
                }
            }
            let why = connection.closed().await;
            if let Some(dialer) = dialer.upgrade() {
                dialer.ended(&dial, &why);
            }
        });
    }

    /// Records the outcome of an attempt. Returns the connection if it is open and still wanted.
    fn settle(dialer: &Weak<Self>, dial: &Dial, connected: Option<Connection>) -> Option<Connection> {
        let dialer = dialer.upgrade()?;
        let now = Instant::now();
        let Some(connection) = connected else {
            let lost = lock(&dialer.cache).failed(now, dial);
            dialer.port.traffic.lose(Unsent::Unreachable, lost);
            return None;
        };
        let waited = lock(&dialer.cache).opened(now, dial, connection.clone());
        let Some(waited) = waited else {
            dialer.prune(&connection);
            return None;
        };
        waited.into_iter().for_each(|bytes| dialer.put(&connection, dial, bytes));
        Some(connection)
    }

    fn ended(self: &Arc<Self>, dial: &Dial, why: &ConnectionError) {
        let counted = match why {
            ConnectionError::Reset => Some(Ended::Reset),
            ConnectionError::TimedOut => Some(Ended::Silence),
            // This node closed it, and counted that.
            ConnectionError::LocallyClosed => None,
            _ => Some(Ended::Peer),
        };
        if let Some(why) = counted {
            self.port.traffic.end(why);
        }
        let again = lock(&self.cache).ended(Instant::now(), dial, *why == ConnectionError::Reset);
        if let Some(dial) = again {
            self.start(dial);
        }
    }

    fn put(&self, connection: &Connection, dial: &Dial, bytes: Bytes) {
        match self.port.protocol {
            Protocol::Turbine | Protocol::Votes => self.put_datagram(connection, dial, bytes),
            Protocol::Tpu => self.put_streams(connection, vec![bytes]),
        }
    }

    fn put_datagram(&self, connection: &Connection, dial: &Dial, bytes: Bytes) {
        let len = bytes.len();
        let is_votes = self.port.protocol == Protocol::Votes;
        let kind = if is_votes { TrafficKind::AlpenglowQuicOut } else { TrafficKind::TurbineQuicOut };
        // Polled once: the datagram is sent, or refused because the buffer is full. The call that does not wait would
        // drop older datagrams instead.
        match connection.send_datagram_wait(bytes).now_or_never() {
            Some(Ok(())) => self.port.traffic.count(kind, len),
            Some(Err(_)) => self.port.traffic.lose(Unsent::Unreachable, 1),
            None => {
                self.port.traffic.lose(Unsent::SlowPeer, 1);
                if lock(&self.cache).full(Instant::now(), dial) {
                    self.port.traffic.end(Ended::SlowPeer);
                    Closing::Slow.close(self.port.protocol, connection);
                }
            }
        }
    }

    /// Batches take turns. If they raced for streams, one could lose until it is given up.
    fn turn_on(&self, connection: &Connection) -> Arc<Semaphore> {
        let mut turns = lock(&self.turns);
        turns.retain(|_, turn| Arc::strong_count(turn) > 1);
        Arc::clone(turns.entry(connection.stable_id()).or_insert_with(|| Arc::new(Semaphore::new(1))))
    }

    fn put_streams(&self, connection: &Connection, transactions: Vec<Bytes>) {
        let mut unsent = transactions.len();
        let Ok(places) = Arc::clone(&self.streams).try_acquire_many_owned(unsent.try_into().unwrap_or(u32::MAX)) else {
            self.port.traffic.lose(Unsent::SlowPeer, unsent);
            return;
        };
        let (turn, connection) = (self.turn_on(connection), connection.clone());
        let (traffic, wait) = (Arc::clone(&self.port.traffic), self.port.limits.stream_wait);
        self.runtime.spawn(async move {
            let send = async {
                let _turn = turn.acquire().await;
                for bytes in transactions {
                    let (len, mut stream) = (bytes.len(), connection.open_uni().await.ok()?);
                    stream.write_chunk(bytes).await.ok()?;
                    stream.finish().ok()?;
                    traffic.count(TrafficKind::TpuQuicOut, len);
                    unsent -= 1;
                }
                Some(())
            };
            let _ = tokio::time::timeout(wait, send).await;
            traffic.lose(Unsent::Unreachable, unsent);
            drop(places);
        });
    }
}

impl Drop for Dialer {
    fn drop(&mut self) {
        let protocol = self.port.protocol;
        for connection in lock(&self.cache).connections() {
            Closing::Shutdown.close(protocol, connection);
        }
    }
}

async fn connect(port: &Port, key: &Key) -> Option<(Connection, Lease)> {
    let config = port.client.borrow().clone();
    let connecting = port.endpoint.connect_with(config, key.to, "localhost").ok()?;
    let connection =
        tokio::time::timeout(HANDSHAKE, connecting).await.inspect_err(|_| mtu::check(port, key.to)).ok()?.ok()?;
    let peer = tls::peer_identity(&connection);
    if peer.is_none() || key.expect.is_some_and(|expected| Some(expected) != peer) {
        tracing::warn!(to = %key.to, ?peer, "unexpected identity at a peer's address");
        port.traffic.end(Ended::Identity);
        Closing::Identity.close(port.protocol, &connection);
        return None;
    }
    let lease = port.lease(&peer?, &connection)?;
    Some((connection, lease))
}
