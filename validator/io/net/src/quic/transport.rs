//! How connections behave: packet sizes, timeouts, buffers, resets, and the reasons for closing them.

use super::{Protocol, QuicError, QuicLimits};
use crate::{
    faults::QuicSocket,
    tls::{self, Credentials},
};
use quinn::{
    ConnectionId, ConnectionIdGenerator, Endpoint, EndpointConfig, IdleTimeout, TransportConfig, VarInt,
    crypto::HmacKey,
};
use std::{sync::Arc, time::Duration};

/// The largest transaction (protocol/transactions.md#size).
pub(super) const TRANSACTION_BYTES_MAX: usize = sundog_types::transaction::V1_BYTES_MAX;
/// The UDP payload of Turbine's packets. A 1,228-byte shred fits into one datagram from the first packet on. Path MTU
/// discovery is off, because its black-hole detection could shrink the size (protocol/transport.md#datagrams).
const TURBINE_PACKET_BYTES: u16 = 1_280;
/// The UDP payload for transactions and votes, which have no other transport. It is QUIC's minimum, so VPNs carry it.
const PACKET_BYTES: u16 = 1_200;
/// Streams that an incoming connection may have open (protocol/transport.md#transactions).
const STREAMS_MAX: u32 = 128;
/// Bytes of shreds that may wait in a connection to be sent: some 1,700 shreds, more than one child is sent of a large
/// block in the time of a round trip around the world. A peer that takes longer is slow.
pub(super) const SEND_BUFFER_BYTES: usize = 2 << 20;
/// Bytes of shreds that arrived on a connection and have not been read yet. They are read at once.
const RECEIVE_BUFFER_BYTES: usize = 2 << 20;
/// How soon the node notices that a peer's machine or network is gone. A peer that was only restarted answers the next
/// packet with a reset. Shreds that are sent until then come by repair.
const TURBINE_IDLE: Duration = Duration::from_secs(4);
/// How often a connection without traffic sends a keep-alive, which also shows whether its peer was restarted.
const TURBINE_KEEP_ALIVE: Duration = Duration::from_secs(1);
/// The round-trip time that is assumed until it is measured. A lost first packet is sent again after three times this.
const INITIAL_ROUND_TRIP: Duration = Duration::from_millis(100);
/// The minimum time between two resets. A reset is shorter than the packet that it answers, so there can be many: all
/// peers of a restarted node need one.
const RESET_EVERY: Duration = Duration::from_millis(1);

/// Which side of a connection an endpoint is on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Side {
    Accepts,
    Dials,
}

impl Side {
    /// Clients may be silent for a minute (protocol/transport.md#transactions). A node that forwards transactions must
    /// notice soon that a leader is gone.
    const fn tpu_idle(self) -> Duration {
        match self {
            Self::Accepts => Duration::from_secs(60),
            Self::Dials => Duration::from_secs(6),
        }
    }
}

pub(super) const fn packet_bytes(protocol: Protocol) -> u16 {
    match protocol {
        Protocol::Turbine => TURBINE_PACKET_BYTES,
        Protocol::Tpu | Protocol::Votes => PACKET_BYTES,
    }
}

fn transport(protocol: Protocol, side: Side) -> Arc<TransportConfig> {
    let mut transport = TransportConfig::default();
    let bytes = packet_bytes(protocol);
    transport.initial_mtu(bytes).min_mtu(bytes).mtu_discovery_config(None).initial_rtt(INITIAL_ROUND_TRIP);
    match protocol {
        Protocol::Turbine | Protocol::Votes => {
            transport
                .keep_alive_interval(Some(TURBINE_KEEP_ALIVE))
                .max_idle_timeout(IdleTimeout::try_from(TURBINE_IDLE).ok())
                .max_concurrent_uni_streams(VarInt::from_u32(0))
                .max_concurrent_bidi_streams(VarInt::from_u32(0))
                .datagram_receive_buffer_size(Some(RECEIVE_BUFFER_BYTES))
                .datagram_send_buffer_size(SEND_BUFFER_BYTES);
        }
        Protocol::Tpu => {
            transport
                .keep_alive_interval((side == Side::Dials).then_some(Duration::from_secs(2)))
                .max_idle_timeout(IdleTimeout::try_from(side.tpu_idle()).ok())
                .max_concurrent_uni_streams(VarInt::from_u32(STREAMS_MAX))
                .max_concurrent_bidi_streams(VarInt::from_u32(0))
                .stream_receive_window(VarInt::from_u32(TRANSACTION_BYTES_MAX as u32))
                .receive_window(VarInt::from_u32(STREAMS_MAX * TRANSACTION_BYTES_MAX as u32))
                .datagram_receive_buffer_size(None)
                .send_fairness(false);
        }
    }
    Arc::new(transport)
}

/// An endpoint that accepts and opens connections of a protocol.
pub(super) fn endpoint(
    protocol: Protocol,
    credentials: &Credentials,
    socket: QuicSocket,
    limits: &QuicLimits,
) -> Result<Endpoint, QuicError> {
    let server = server_config(protocol, credentials, limits)?;
    let config = same_after_restart(protocol, credentials);
    Ok(Endpoint::new_with_abstract_socket(config, Some(server), socket.open()?, Arc::new(quinn::TokioRuntime))?)
}

pub(super) fn server_config(
    protocol: Protocol,
    credentials: &Credentials,
    limits: &QuicLimits,
) -> Result<quinn::ServerConfig, QuicError> {
    let mut server = quinn::ServerConfig::with_crypto(credentials.server(protocol.alpn())?);
    server.transport_config(transport(protocol, Side::Accepts)).max_incoming(limits.connections_max).migration(false);
    Ok(server)
}

pub(super) fn client_config(protocol: Protocol, credentials: &Credentials) -> Result<quinn::ClientConfig, QuicError> {
    let mut client = quinn::ClientConfig::new(credentials.client(protocol.alpn())?);
    client.transport_config(transport(protocol, Side::Dials));
    Ok(client)
}

/// Reset tokens (RFC 9000, 10.3) are derived from the identity's key, so that a restarted process can reset the
/// connections of its former run, and peers accept that. Each protocol has its own key, so that one port does not
/// reveal the tokens of another.
fn same_after_restart(protocol: Protocol, credentials: &Credentials) -> EndpointConfig {
    let key = credentials.secret(&[protocol.alpn(), b" resets"].concat());
    let mut config = EndpointConfig::new(Arc::new(ResetKey(key)));
    config.cid_generator(|| Box::new(Identifiers)).min_reset_interval(RESET_EVERY);
    config
}

/// Random connection identifiers. The library marks its own ones with a key that each process draws anew, and does not
/// answer packets without the mark with a reset, so connections of a former run would time out.
struct Identifiers;

/// The length of an identifier, bytes.
const IDENTIFIER_BYTES: usize = 8;

impl ConnectionIdGenerator for Identifiers {
    fn generate_cid(&mut self) -> ConnectionId {
        ConnectionId::new(&rand::random::<[u8; IDENTIFIER_BYTES]>())
    }

    fn cid_len(&self) -> usize {
        IDENTIFIER_BYTES
    }

    fn cid_lifetime(&self) -> Option<Duration> {
        None
    }
}

/// Signs reset tokens.
struct ResetKey([u8; 32]);

impl HmacKey for ResetKey {
    fn sign(&self, data: &[u8], signature_out: &mut [u8]) {
        signature_out.copy_from_slice(&tls::hmac_sha256(&self.0, data));
    }

    fn signature_len(&self) -> usize {
        32
    }

    fn verify(&self, data: &[u8], signature: &[u8]) -> Result<(), quinn::crypto::CryptoError> {
        // Tokens are only made with this key. A peer that receives one compares it with the token from the handshake.
        if tls::hmac_sha256(&self.0, data) == signature { Ok(()) } else { Err(quinn::crypto::CryptoError) }
    }
}

/// Why this node closes a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Closing {
    /// The process ends normally.
    Shutdown,
    /// The peer is too slow.
    Slow,
    /// The certificate has no identity, or another one than expected.
    Identity,
    /// A newer connection of the same identity takes its place.
    Replaced,
    /// Another connection needs its place.
    Pruned,
    /// Too many connections.
    TooMany,
    /// A stream that cannot be a transaction.
    Stream,
}

impl Closing {
    /// The code on the wire, for Turbine (protocol/transport.md#shreds) and for transactions
    /// (protocol/transport.md#transactions).
    #[must_use]
    pub const fn code(self, protocol: Protocol) -> u32 {
        match (protocol, self) {
            (Protocol::Turbine | Protocol::Votes, Self::Shutdown) => 1,
            (Protocol::Turbine | Protocol::Votes, Self::Slow | Self::TooMany | Self::Stream) => 2,
            (Protocol::Turbine | Protocol::Votes, Self::Identity) => 3,
            (Protocol::Turbine | Protocol::Votes, Self::Replaced) => 4,
            (Protocol::Turbine | Protocol::Votes, Self::Pruned) => 5,
            (Protocol::Tpu, Self::Shutdown | Self::Slow | Self::Replaced | Self::Pruned) => 1,
            (Protocol::Tpu, Self::Identity) => 2,
            (Protocol::Tpu, Self::TooMany) => 4,
            (Protocol::Tpu, Self::Stream) => 5,
        }
    }

    const fn reason(self) -> &'static [u8] {
        match self {
            Self::Shutdown => b"shutdown",
            Self::Slow => b"too slow",
            Self::Identity => b"invalid identity",
            Self::Replaced => b"replaced",
            Self::Pruned => b"pruned",
            Self::TooMany => b"too many",
            Self::Stream => b"invalid stream",
        }
    }

    /// Closes a connection.
    pub fn close(self, protocol: Protocol, connection: &quinn::Connection) {
        connection.close(VarInt::from_u32(self.code(protocol)), self.reason());
    }

    /// Closes all connections of an endpoint.
    pub(super) fn close_all(self, protocol: Protocol, endpoint: &Endpoint) {
        endpoint.close(VarInt::from_u32(self.code(protocol)), self.reason());
    }
}
