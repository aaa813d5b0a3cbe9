//! quinn's settings for each protocol: packet sizes, timeouts, buffers and flow control.

use super::{Protocol, QuicError, QuicLimits, congestion::WindowFactory, stateless_reset};
use crate::{faults::QuicSocket, tls::Credentials};
use quinn::{ClientConfig, Endpoint, IdleTimeout, ServerConfig, TransportConfig, VarInt};
use std::{sync::Arc, time::Duration};

/// How long a peer may take to answer our handshake (protocol/gulfstream.md#tpu).
pub(super) const DIAL_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a peer may take to finish its handshake. It counts as connected on its side before that, so giving up early
/// would lose what it sends. Across the world, resending its last packet twice takes three seconds.
pub(super) const ACCEPT_TIMEOUT: Duration = Duration::from_secs(4);
/// The round-trip time that is assumed until it is measured. A lost first packet is resent after three times this.
const INITIAL_RTT: Duration = Duration::from_millis(100);

/// How many packets may overtake one before it counts as lost. A little jitter reorders a whole burst, and with quinn's
/// three, most of that would look like loss from a full link. Time reveals a loss just as soon.
const REORDERED_PACKETS_MAX: u32 = 8_192;
/// After how many round trips a datagram counts as lost. It is never sent again, and a late one must count as delivered.
const DATAGRAM_LOSS_RTTS: f32 = 2.0;

/// The UDP payload of Turbine's packets. A 1,228-byte shred fits into one datagram from the first packet on. Path MTU
/// discovery is off, because its black-hole detection could shrink the size (protocol/turbine.md#datagrams).
const TURBINE_PACKET_BYTES: u16 = 1_280;
/// The UDP payload for transactions and votes, which have no other transport. It is QUIC's minimum, so VPNs carry it.
const PACKET_BYTES: u16 = 1_200;

/// The datagram send buffer of a connection: ten shreds, which quinn sends with one system call. A shred in it can no
/// longer be overtaken or dropped.
const SEND_BUFFER_BYTES: usize = 13_000;
/// The datagram receive buffer of a connection. The receiver empties it as soon as it can.
const RECEIVE_BUFFER_BYTES: usize = 2 << 20;
/// How soon the node notices that a peer's machine or network is gone. A peer that has only restarted responds to the
/// next packet with a reset. Repair recovers the shreds that were sent in the meantime.
const DATAGRAM_IDLE_TIMEOUT: Duration = Duration::from_secs(4);
/// How often an idle connection sends a keep-alive, which also reveals a peer's restart.
const DATAGRAM_KEEP_ALIVE: Duration = Duration::from_secs(1);

/// The largest transaction (protocol/banks.md#size).
pub(super) const TRANSACTION_BYTES_MAX: usize = sundog_types::transaction::V1_BYTES_MAX;
/// The most open streams on an incoming connection from a nearby peer (protocol/gulfstream.md#tpu).
pub(super) const STREAMS_MAX: u32 = 128;
/// A node that forwards transactions must notice soon that a leader is gone.
const TPU_CLIENT_IDLE_TIMEOUT: Duration = Duration::from_secs(6);
const TPU_CLIENT_KEEP_ALIVE: Duration = Duration::from_secs(2);

/// This node's side of a connection.
#[derive(Clone, Copy)]
enum Side {
    Client,
    /// With the time for which a TPU client may be silent.
    Server(Duration),
}

/// An endpoint that accepts and opens the connections of a protocol.
pub(super) fn endpoint(
    protocol: Protocol,
    credentials: &Credentials,
    socket: QuicSocket,
    limits: &QuicLimits,
) -> Result<Endpoint, QuicError> {
    let server = server_config(protocol, credentials, limits)?;
    let config = stateless_reset::endpoint_config(protocol, credentials);
    Ok(Endpoint::new_with_abstract_socket(
        config,
        Some(server),
        socket.open()?,
        Arc::new(quinn::TokioRuntime),
    )?)
}

pub(super) fn server_config(
    protocol: Protocol,
    credentials: &Credentials,
    limits: &QuicLimits,
) -> Result<ServerConfig, QuicError> {
    let mut server = ServerConfig::with_crypto(credentials.server(protocol.alpn())?);
    server
        .transport_config(transport_config(protocol, Side::Server(limits.client_idle_timeout)))
        .max_incoming(limits.connections_max)
        .migration(false);
    Ok(server)
}

pub(super) fn client_config(protocol: Protocol, credentials: &Credentials) -> Result<ClientConfig, QuicError> {
    let mut client = ClientConfig::new(credentials.client(protocol.alpn())?);
    client.transport_config(transport_config(protocol, Side::Client));
    Ok(client)
}

/// The fixed size of a protocol's UDP payloads, in bytes.
pub(super) const fn packet_bytes(protocol: Protocol) -> u16 {
    match protocol {
        Protocol::Turbine => TURBINE_PACKET_BYTES,
        Protocol::Tpu | Protocol::Votes => PACKET_BYTES,
    }
}

fn transport_config(protocol: Protocol, side: Side) -> Arc<TransportConfig> {
    let mut config = TransportConfig::default();
    let mtu = packet_bytes(protocol);
    config
        .initial_mtu(mtu)
        .min_mtu(mtu)
        .mtu_discovery_config(None)
        .initial_rtt(INITIAL_RTT);
    config
        .congestion_controller_factory(Arc::new(WindowFactory))
        .packet_threshold(REORDERED_PACKETS_MAX);

    match protocol {
        Protocol::Turbine | Protocol::Votes => allow_only_datagrams(&mut config),
        Protocol::Tpu => allow_only_streams(&mut config, side),
    }
    Arc::new(config)
}

fn allow_only_datagrams(config: &mut TransportConfig) {
    config
        .time_threshold(DATAGRAM_LOSS_RTTS)
        .keep_alive_interval(Some(DATAGRAM_KEEP_ALIVE))
        .max_idle_timeout(IdleTimeout::try_from(DATAGRAM_IDLE_TIMEOUT).ok())
        .max_concurrent_uni_streams(VarInt::from_u32(0))
        .max_concurrent_bidi_streams(VarInt::from_u32(0))
        .datagram_receive_buffer_size(Some(RECEIVE_BUFFER_BYTES))
        .datagram_send_buffer_size(SEND_BUFFER_BYTES);
}

fn allow_only_streams(config: &mut TransportConfig, side: Side) {
    let idle_timeout = match side {
        Side::Client => TPU_CLIENT_IDLE_TIMEOUT,
        Side::Server(idle_timeout) => idle_timeout,
    };
    let keep_alive = match side {
        Side::Client => Some(TPU_CLIENT_KEEP_ALIVE),
        Side::Server(_) => None,
    };

    config
        .keep_alive_interval(keep_alive)
        .max_idle_timeout(IdleTimeout::try_from(idle_timeout).ok())
        .max_concurrent_uni_streams(VarInt::from_u32(STREAMS_MAX))
        .max_concurrent_bidi_streams(VarInt::from_u32(0))
        .stream_receive_window(VarInt::from_u32(TRANSACTION_BYTES_MAX as u32))
        .receive_window(VarInt::from_u32(STREAMS_MAX * TRANSACTION_BYTES_MAX as u32))
        .datagram_receive_buffer_size(None)
        .send_fairness(false);
}
