//! Receives transactions, one on each unidirectional stream (protocol/gulfstream.md#tpu).
//!
//! Messages about bundles arrive on the same streams. They are told apart here by their prefix, and reach the node as
//! inputs of their own.

use super::{
    CloseReason, Protocol,
    connection_table::Activity,
    inbound::Inbound,
    quota::{self, Allowance, Quotas},
    throttle::Throttle,
    transport::{STREAMS_MAX, TRANSACTION_BYTES_MAX},
};
use crate::{
    inbox::PeerStake,
    traffic::{Refused, TrafficKind},
};
use bytes::Bytes;
use futures_util::{FutureExt as _, StreamExt as _, future::BoxFuture, stream::FuturesUnordered};
use quinn::{Connection, ReadError, RecvStream, VarInt};
use std::{sync::Mutex, time::Duration};
use sundog_gulfstream::{Source, bundles};
use sundog_os::clock::Clock;
use sundog_types::lock;
use tokio::time::timeout;

/// The most streams of one peer that are read into one batch.
const BATCH_MAX: u32 = 64;
/// How long the rest of a stream may take to arrive.
const STREAM_TIMEOUT: Duration = Duration::from_secs(2);
/// A stream stays open for a round trip, so a peer gets [`STREAMS_MAX`] more of them for each step of this length.
const RTT_STEP: Duration = Duration::from_millis(25);
const RTT_STEPS_MAX: u32 = 16;
/// The bytes that a connection may have in flight under Agave's rules.
const AGAVE_RECEIVE_WINDOW: u32 = 8 << 20;

/// What slows the senders of a port down. While we do not read, flow control holds a sender back.
pub(super) struct Pacing<'a> {
    pub throttle: &'a Throttle,
    pub quotas: Option<&'a Mutex<Quotas>>,
    pub clock: &'a Clock,
}

impl Pacing<'_> {
    /// Waits until a sender's quota allows another stream, and returns how many may be read into one batch.
    async fn wait_for_quota(&self, inbound: &Inbound<'_>, stake: PeerStake) -> u32 {
        let Some(quotas) = self.quotas else { return BATCH_MAX };
        loop {
            let allowance = lock(quotas).allowance(self.clock.now(), inbound.key, stake);
            match allowance {
                Allowance::Streams(streams) => return streams.min(BATCH_MAX.into()) as u32,
                Allowance::Wait(time) => tokio::time::sleep(time).await,
            }
        }
    }

    /// Counts the streams of a batch. An unstaked sender then waits until the node has room for more.
    async fn count(&self, inbound: &Inbound<'_>, stake: PeerStake, streams: u32) {
        if let Some(quotas) = self.quotas {
            lock(quotas).count_streams(self.clock.now(), inbound.key, stake, streams.into());
        }
        if stake.stake == 0 {
            self.throttle.consume(streams, || inbound.inbox.client_interval()).await;
        }
    }
}

/// Delivers transactions to the node until the connection ends, or until the peer violates the protocol.
pub(super) async fn receive(inbound: &Inbound<'_>, pacing: &Pacing<'_>) {
    let connection = inbound.connection;
    let mut streams = Streams::new(connection);
    // Agave sets a connection's limit once, from the round trip of its handshake.
    if pacing.quotas.is_some() {
        streams.set_limit(quota::concurrent_streams(inbound.stake(), connection.rtt()));
        connection.set_receive_window(VarInt::from_u32(AGAVE_RECEIVE_WINDOW));
    }

    loop {
        if pacing.quotas.is_none() {
            streams.set_limit(streams_for(connection.rtt()));
        }
        let Some(first) = streams.next().await else { return };

        inbound.set_activity(Activity::Busy);
        let stake = inbound.stake();
        let streams_max = pacing.wait_for_quota(inbound, stake).await;
        let mut batch = Batch {
            inbound,
            stake,
            transactions: Vec::new(),
            bundle_messages: Vec::new(),
        };
        let result = batch.fill(first, &mut streams, streams_max);
        batch.deliver();

        let Ok(count) = result else {
            inbound.port.traffic.refuse(Refused::Stream);
            CloseReason::Stream.close(Protocol::Tpu, connection);
            return;
        };
        inbound.set_activity(Activity::Idle);
        pacing.count(inbound, stake, count).await;
    }
}

/// How a stream ended.
enum Read {
    Complete(Vec<u8>),
    /// It broke off or timed out.
    Broken,
}

/// The streams of one connection, in the order in which they end. One whose packet was lost delays no other.
struct Streams<'a> {
    connection: &'a Connection,
    /// The streams that lack some bytes. `limit` bounds their number.
    unfinished: FuturesUnordered<BoxFuture<'static, Read>>,
    limit: u32,
}

impl<'a> Streams<'a> {
    fn new(connection: &'a Connection) -> Self {
        Self {
            connection,
            unfinished: FuturesUnordered::new(),
            limit: STREAMS_MAX,
        }
    }

    /// Sets how many streams the peer may have open. The connection's receive window still bounds their bytes.
    fn set_limit(&mut self, limit: u32) {
        if limit != self.limit {
            self.limit = limit;
            self.connection.set_max_concurrent_uni_streams(VarInt::from_u32(limit));
        }
    }

    /// Waits for the next stream to end. `None` once the connection has ended. It is safe to cancel.
    async fn next(&mut self) -> Option<Read> {
        loop {
            let mut stream = tokio::select! {
                biased;
                Some(read) = self.unfinished.next() => return Some(read),
                accepted = self.connection.accept_uni() => accepted.ok()?,
            };

            // Nearly every stream arrives whole, and needs no timer.
            let mut bytes = Vec::new();
            if let Some(result) = read_to_end(&mut stream, &mut bytes).now_or_never() {
                return Some(if result.is_ok() {
                    Read::Complete(bytes)
                } else {
                    Read::Broken
                });
            }
            self.unfinished.push(Box::pin(async move {
                match timeout(STREAM_TIMEOUT, read_to_end(&mut stream, &mut bytes)).await {
                    Ok(Ok(())) => Read::Complete(bytes),
                    Ok(Err(_)) | Err(_) => Read::Broken,
                }
            }));
        }
    }
}

/// How many streams a peer with this round trip may have open. A distant one can then send as fast as a nearby one.
fn streams_for(rtt: Duration) -> u32 {
    let steps = rtt.as_micros().div_ceil(RTT_STEP.as_micros());
    STREAMS_MAX * steps.clamp(1, RTT_STEPS_MAX.into()) as u32
}

/// A stream that is empty, or longer than its peer may send.
struct InvalidStream;

/// The streams of one peer that are delivered together. A packet may hold several, and a busy client's queue up.
struct Batch<'a> {
    inbound: &'a Inbound<'a>,
    stake: PeerStake,
    transactions: Vec<Bytes>,
    bundle_messages: Vec<Bytes>,
}

impl Batch<'_> {
    /// Adds `first` and the streams that have already arrived behind it. Returns the number of streams.
    fn fill(&mut self, first: Read, streams: &mut Streams<'_>, streams_max: u32) -> Result<u32, InvalidStream> {
        self.add(first)?;

        let mut count = 1;
        while count < streams_max
            && let Some(Some(read)) = streams.next().now_or_never()
        {
            self.add(read)?;
            count += 1;
        }
        Ok(count)
    }

    /// Adds a stream's transaction or bundle message to the batch. A broken stream is counted and skipped.
    fn add(&mut self, read: Read) -> Result<(), InvalidStream> {
        let Read::Complete(bytes) = read else {
            self.inbound.port.traffic.refuse(Refused::Stream);
            return Ok(());
        };

        let content = Content::of(&bytes);
        if bytes.is_empty() || bytes.len() > content.size_limit() {
            return Err(InvalidStream);
        }
        // Only a bundle can be this long, and only nodes send bundles.
        if bytes.len() > TRANSACTION_BYTES_MAX && !self.stake.known {
            return Err(InvalidStream);
        }

        match content {
            Content::Transaction => self.transactions.push(Bytes::from(bytes)),
            Content::BundleMessage => self.bundle_messages.push(Bytes::from(bytes)),
        }
        Ok(())
    }

    /// Moves the batch into the node's inbox.
    fn deliver(self) {
        let Inbound { peer, port, inbox, .. } = *self.inbound;
        for bytes in self.transactions.iter().chain(&self.bundle_messages) {
            port.traffic.count(TrafficKind::TpuQuicIn, bytes.len());
        }

        let source = self.source();
        if !self.transactions.is_empty() {
            inbox.transactions(source, self.transactions);
        }
        if !self.bundle_messages.is_empty() {
            let source = if self.stake.known {
                Source::Forwarded(peer)
            } else {
                source
            };
            inbox.bundle_messages(source, self.bundle_messages);
        }
    }

    /// A client may use a node's key, so only the port tells the node itself apart. NAT may have changed its IP address.
    fn source(&self) -> Source {
        let Inbound {
            connection, peer, port, ..
        } = *self.inbound;
        if self.stake.tpu_port == Some(connection.remote_address().port()) {
            Source::Forwarded(peer)
        } else if self.stake.stake > 0 {
            Source::Staked {
                identity: peer,
                port: port.tpu_port,
            }
        } else {
            Source::Client(Some(peer))
        }
    }
}

/// Reads a stream to its end, or until it exceeds its size limit. Reading in order is cheaper than quinn's
/// `read_to_end`, which sorts the chunks although there is usually just one.
async fn read_to_end(stream: &mut RecvStream, bytes: &mut Vec<u8>) -> Result<(), ReadError> {
    while bytes.len() <= Content::of(bytes).size_limit()
        && let Some(chunk) = stream.read_chunk(TRANSACTION_BYTES_MAX + 1, true).await?
    {
        bytes.reserve_exact(chunk.bytes.len());
        bytes.extend_from_slice(&chunk.bytes);
    }
    Ok(())
}

/// What a stream carries.
#[derive(Clone, Copy)]
enum Content {
    Transaction,
    BundleMessage,
}

impl Content {
    /// The content of a stream that starts with `prefix`.
    fn of(prefix: &[u8]) -> Self {
        if bundles::is_message(prefix) {
            Self::BundleMessage
        } else {
            Self::Transaction
        }
    }

    /// The stream's size limit, in bytes.
    const fn size_limit(self) -> usize {
        match self {
            Self::Transaction => TRANSACTION_BYTES_MAX,
            Self::BundleMessage => bundles::MESSAGE_BYTES_MAX,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        quic::{Port, QuicLimits},
        tls::Credentials,
    };
    use solana_keypair::Keypair;
    use std::{net::UdpSocket, sync::Arc};

    /// Both ends of a connection on loopback: the client's, and the server's.
    async fn connection() -> (Connection, Connection) {
        let open = || {
            let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
            socket.set_nonblocking(true).unwrap();
            let credentials = Credentials::new(&Keypair::new()).unwrap();
            Port::open(Protocol::Tpu, &credentials, socket, Arc::default(), QuicLimits::TPU).unwrap()
        };
        let client = open();
        let server = open();
        let config = client.client_config.borrow().clone();
        let dialing = client
            .endpoint
            .connect_with(config, server.endpoint.local_addr().unwrap(), "localhost");
        let (dialed, accepted) = tokio::join!(dialing.unwrap(), async {
            server.endpoint.accept().await.unwrap().await
        });
        (dialed.unwrap(), accepted.unwrap())
    }

    #[tokio::test]
    async fn an_incomplete_stream_does_not_delay_later_ones() {
        let (client, server) = connection().await;
        let mut streams = Streams::new(&server);
        let mut first = client.open_uni().await.unwrap();
        let mut second = client.open_uni().await.unwrap();
        first.write_all(b"fir").await.unwrap();
        second.write_all(b"second").await.unwrap();
        second.finish().unwrap();
        assert!(matches!(streams.next().await, Some(Read::Complete(bytes)) if bytes == b"second"));

        first.write_all(b"st").await.unwrap();
        first.finish().unwrap();
        assert!(matches!(streams.next().await, Some(Read::Complete(bytes)) if bytes == b"first"));
    }

    #[test]
    fn a_distant_peer_may_open_more_streams_up_to_a_limit() {
        let streams = [0, 25, 26, 300, 60_000].map(|ms| streams_for(Duration::from_millis(ms)));
        assert_eq!(streams, [128, 128, 256, 1_536, 2_048]);
    }
}
