//! Connections from peers: who may connect, how much they may send, and where it goes.

use super::{
    Closing, Dialer, Port, Protocol,
    connection_table::{ConnectionTable, Evicted, OverLimit, SharedBucket},
    throttle::Throttle,
    transport::TRANSACTION_BYTES_MAX,
};
use crate::{
    inbox::{Inbox, PeerStakeOf},
    tls,
    traffic::{Refused, TrafficKind},
};
use bytes::Bytes;
use futures_util::FutureExt as _;
use quinn::{Connection, Incoming, RecvStream};
use std::{
    pin::pin,
    sync::{Arc, Mutex},
    time::Duration,
};
use sundog_gulfstream::{Source, bundles};
use sundog_platform::{clock::Clock, lock};
use sundog_types::Pubkey;

/// How long a handshake or a stream may take (protocol/transport.md#transactions).
const HANDSHAKE: Duration = Duration::from_secs(2);
/// The most transactions of one peer that are handed to the node together.
const TOGETHER_MAX: u32 = 64;
/// The most shreds of one peer that are handed to the node together: two FEC sets.
const SHREDS_TOGETHER_MAX: usize = 128;
/// How often a connection's rate is adjusted to the stake.
const RATE_EVERY: Duration = Duration::from_secs(1);

/// Accepts connections and hands what they carry to the node.
pub struct Acceptor {
    port: Port,
    clock: Clock,
    inbox: Arc<dyn Inbox>,
    stake_of: Arc<PeerStakeOf>,
    dialer: Arc<Dialer>,
    table: Mutex<ConnectionTable<Connection>>,
    clients: Throttle,
}

impl Acceptor {
    /// An acceptor with no connections. It tells the dialer of the same port which peers are alive.
    #[must_use]
    pub fn new(port: Port, inbox: Arc<dyn Inbox>, stake_of: Arc<PeerStakeOf>, dialer: Arc<Dialer>) -> Arc<Self> {
        let over_limit = match port.protocol {
            Protocol::Turbine | Protocol::Votes => OverLimit::Replace,
            Protocol::Tpu => OverLimit::Refuse,
        };
        let table = Mutex::new(ConnectionTable::new(port.limits, over_limit));
        Arc::new(Self { port, clock: Clock::start(), inbox, stake_of, dialer, table, clients: Throttle::new() })
    }

    /// Accepts until the endpoint is closed.
    pub async fn run(self: Arc<Self>) {
        let handshakes = Arc::new(());
        while let Some(incoming) = self.port.endpoint.accept().await {
            let under_way = Arc::strong_count(&handshakes) - 1;
            let Some((incoming, number)) = self.greet(incoming, under_way) else { continue };
            let (acceptor, handshake) = (Arc::clone(&self), Arc::clone(&handshakes));
            let mut identity = self.port.client.subscribe();
            tokio::spawn(async move {
                let shaken = tokio::time::timeout(HANDSHAKE, incoming).await;
                drop(handshake);
                match shaken {
                    Ok(Ok(connection)) => tokio::select! {
                        () = acceptor.admit(&connection, number) => {}
                        _ = identity.changed() => Closing::Shutdown.close(acceptor.port.protocol, &connection),
                    },
                    _ => acceptor.port.traffic.refuse(Refused::Handshake),
                }
                lock(&acceptor.table).leave(number);
            });
        }
    }

    /// Checks the cheap limits before any cryptography.
    fn greet(&self, incoming: Incoming, under_way: usize) -> Option<(Incoming, u64)> {
        let (limits, traffic) = (&self.port.limits, &self.port.traffic);
        // In a flood of handshakes, made-up addresses cost the sender nothing. Proving an address costs a round trip.
        if under_way >= limits.unproven_handshakes_max && !incoming.remote_address_validated() {
            let _ = incoming.retry();
            return None;
        }
        let address = incoming.remote_address().ip().to_canonical();
        let greeted = lock(&self.table).greet(address);
        match greeted {
            Ok((number, leaves)) => {
                self.dismiss(leaves);
                Some((incoming, number))
            }
            Err(why) => {
                traffic.refuse(why);
                incoming.refuse();
                None
            }
        }
    }

    /// Closes the connection that gives way.
    fn dismiss(&self, leaves: Option<Evicted<Connection>>) {
        if let Some(Evicted { connection, why }) = leaves {
            self.port.traffic.refuse(why);
            let closing = if why == Refused::ConnectionOfIdentity { Closing::Replaced } else { Closing::Pruned };
            closing.close(self.port.protocol, &connection);
        }
    }

    async fn admit(&self, connection: &Connection, number: u64) {
        let protocol = self.port.protocol;
        let Some(peer) = tls::peer_identity(connection) else {
            self.port.traffic.refuse(Refused::Identity);
            Closing::Identity.close(protocol, connection);
            return;
        };
        let staked = (self.stake_of)(&peer).stake > 0;
        let entered = lock(&self.table).enter(number, peer, staked, connection.clone());
        let bucket = match entered {
            Ok((bucket, leaves)) => {
                self.dismiss(leaves);
                bucket
            }
            Err(why) => {
                self.port.traffic.refuse(why);
                Closing::TooMany.close(protocol, connection);
                return;
            }
        };
        let Some(lease) = self.port.lease(&peer, connection) else { return };
        self.dialer.alive(&peer);

        let receive = async {
            match protocol {
                Protocol::Turbine | Protocol::Votes => self.datagrams(connection, peer, number, &bucket).await,
                Protocol::Tpu => self.streams(connection, peer, number).await,
            }
        };
        tokio::select! {
            biased;
            () = receive => {}
            () = lease.revoked() => Closing::Pruned.close(protocol, connection),
        }
    }

    async fn datagrams(&self, connection: &Connection, peer: Pubkey, number: u64, bucket: &SharedBucket) {
        let mut stake = (self.stake_of)(&peer);
        let mut rate = self.port.limits.rate(stake);
        let mut since = self.clock.now();
        let is_votes = self.port.protocol == Protocol::Votes;
        let kind = if is_votes { TrafficKind::AlpenglowQuicIn } else { TrafficKind::TurbineQuicIn };
        let mut admitted = Vec::new();
        while let Ok(first) = connection.read_datagram().await {
            let now = self.clock.now();
            let is_due = now.since(since) >= RATE_EVERY;
            // A validator often connects before gossip has told us who it is, and must not lose its first blocks.
            if is_due || stake.stake == 0 {
                stake = (self.stake_of)(&peer);
                rate = self.port.limits.rate(stake);
            }
            if is_due {
                since = now;
                lock(&self.table).sends(number, false);
                if let Some(registry) = self.port.turbine_registry() {
                    registry.mark_heard(registry.now(), &peer);
                }
            }
            // Datagrams that have already arrived go to the node together, which wakes it once.
            let more = std::iter::from_fn(|| connection.read_datagram().now_or_never()?.ok());
            for datagram in std::iter::once(first).chain(more).take(SHREDS_TOGETHER_MAX) {
                self.port.traffic.count(kind, datagram.len());
                if lock(bucket).take(now, rate) {
                    // The datagram is a slice of a receive buffer fifty times as large, which it would keep in memory.
                    admitted.push(Bytes::copy_from_slice(&datagram));
                } else {
                    self.port.traffic.refuse(Refused::DatagramRate);
                }
            }
            if is_votes {
                admitted.drain(..).for_each(|vote| self.inbox.vote(peer, vote));
            } else if stake.stake == 0 {
                // Anybody can send these, so they must pass the node's cheap checks before they are hashed.
                admitted.drain(..).for_each(|shred| self.inbox.shred(peer, shred));
            } else {
                self.inbox.shreds(peer, std::mem::take(&mut admitted));
            }
        }
    }

    /// Reads one transaction from each stream. Those that have already arrived go to the node together: a datagram may
    /// hold several, and those of a busy client queue up.
    async fn streams(&self, connection: &Connection, peer: Pubkey, number: u64) {
        let mut packets = Vec::new();
        while let Ok(stream) = connection.accept_uni().await {
            lock(&self.table).sends(number, true);
            let (mut next, mut read) = (Some(stream), 0);
            while let Some(stream) = next {
                if !self.read_in(stream, peer, &mut packets).await {
                    self.hand_in(peer, &mut packets);
                    self.port.traffic.refuse(Refused::Stream);
                    Closing::Stream.close(Protocol::Tpu, connection);
                    return;
                }
                read += 1;
                let more = read < TOGETHER_MAX;
                next = more.then(|| connection.accept_uni().now_or_never()).flatten().and_then(Result::ok);
            }
            self.hand_in(peer, &mut packets);
            lock(&self.table).sends(number, false);
            if !(self.stake_of)(&peer).known {
                self.clients.pay(read, || self.inbox.client_interval()).await;
            }
        }
    }

    /// Reads a stream to its end. Transactions that were read before do not wait for it. False if the peer breaks the
    /// protocol.
    async fn read_in(&self, mut stream: RecvStream, peer: Pubkey, packets: &mut Vec<Bytes>) -> bool {
        let mut reading = pin!(read_transaction(&mut stream));
        let read = match reading.as_mut().now_or_never() {
            Some(read) => Ok(read),
            None => {
                self.hand_in(peer, packets);
                tokio::time::timeout(HANDSHAKE, reading).await
            }
        };
        match read {
            Ok(Ok(bytes)) if bytes.is_empty() || bytes.len() > size_limit(&bytes) => return false,
            // Only nodes send bundles.
            Ok(Ok(bytes)) if bytes.len() > TRANSACTION_BYTES_MAX && !(self.stake_of)(&peer).known => return false,
            Ok(Ok(bytes)) => packets.push(Bytes::from(bytes)),
            Ok(Err(_)) | Err(_) => self.port.traffic.refuse(Refused::Stream),
        }
        true
    }

    fn hand_in(&self, peer: Pubkey, packets: &mut Vec<Bytes>) {
        if packets.is_empty() {
            return;
        }
        let packets = std::mem::take(packets);
        packets.iter().for_each(|packet| self.port.traffic.count(TrafficKind::TpuQuicIn, packet.len()));
        // A peer that gossip knows as a node forwards transactions; everybody else is a client.
        let source = match (self.stake_of)(&peer).known {
            true => Source::Forwarded(peer),
            false => Source::Client(Some(peer)),
        };
        self.inbox.transactions(source, packets);
    }
}

/// The most bytes in a stream that starts with these.
fn size_limit(bytes: &[u8]) -> usize {
    if bundles::is_message(bytes) { bundles::MESSAGE_BYTES_MAX } else { TRANSACTION_BYTES_MAX }
}

/// Reads a stream to its end, or until it is too long for a transaction. Reading in order is cheaper than the library's
/// `read_to_end`, which sorts the chunks although there is usually just one.
async fn read_transaction(stream: &mut RecvStream) -> Result<Vec<u8>, quinn::ReadError> {
    let mut bytes = Vec::new();
    while bytes.len() <= size_limit(&bytes)
        && let Some(chunk) = stream.read_chunk(TRANSACTION_BYTES_MAX + 1, true).await?
    {
        bytes.reserve_exact(chunk.bytes.len());
        bytes.extend_from_slice(&chunk.bytes);
    }
    Ok(bytes)
}
