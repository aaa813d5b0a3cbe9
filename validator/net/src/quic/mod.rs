//! QUIC, on quinn. Shreds and Alpenglow's votes travel as datagrams, and each transaction on a stream of its own.
//!
//! ```text
//!               +------------ Port: one endpoint for each protocol -------------+
//!  node ------> | Dialer --> connection cache --> datagrams or streams          | --> peers
//!               |   ^ redials a peer that has just connected to us              |
//!  Inbox <----- | datagram or stream receiver <-- connection table <-- Acceptor | <-- peers
//!               +---------------------------------------------------------------+
//! ```
//!
//! | to see how | read |
//! |---|---|
//! | a shred is sent | `dialer.rs`, from [`Dialer::send`] on, and `datagram_sender.rs` |
//! | a shred is received | `datagram_receiver.rs` |
//! | a transaction is sent, and received | `stream_sender.rs`, `stream_receiver.rs` |
//! | a peer connects | `acceptor.rs` |
//! | incoming connections are limited | `connection_table.rs`, with the numbers in `limits.rs` |
//! | senders are limited under Agave's rules | `quota.rs` |
//! | outgoing connections are limited and retried | `connection_cache.rs` |
//! | a full link is told from a lossy one | `congestion/mod.rs` |
//! | quinn is configured | `transport.rs` |
//!
//! Each connection carries data in one direction, from the side that dialed it.
//! [`Outgoing::send_shred`](crate::udp::Outgoing::send_shred) chooses between QUIC and UDP for a shred.

mod acceptor;
mod closing;
mod congestion;
mod connection_cache;
mod connection_table;
mod datagram_receiver;
mod datagram_sender;
mod dialer;
mod inbound;
mod limits;
mod mtu;
mod peer_key;
mod port;
mod quota;
mod stateless_reset;
mod stream_receiver;
mod stream_sender;
mod throttle;
mod transport;

pub use acceptor::Acceptor;
pub(crate) use closing::CloseReason;
pub use dialer::Dialer;
pub use limits::QuicLimits;
pub use port::Port;
pub use quota::TpuCapacity;

use crate::tls::TlsError;

/// The ALPN of shred datagrams (protocol/turbine.md#transport).
pub(crate) const ALPN_TURBINE: &[u8] = b"solana-turbine";
/// The ALPN of transaction streams (protocol/gulfstream.md#tpu).
pub(crate) const ALPN_TPU: &[u8] = b"solana-tpu";
/// The ALPN of Alpenglow's transport.
pub(crate) const ALPN_VOTES: &[u8] = b"alpenglow-v1";

/// Which protocol an endpoint speaks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    /// Shreds, as datagrams.
    Turbine,
    /// Transactions, on unidirectional streams.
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

/// Why an endpoint could not be opened or reconfigured.
#[derive(Debug, thiserror::Error)]
pub enum QuicError {
    /// TLS refused the identity's certificate.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// The socket cannot be used.
    #[error("QUIC cannot use its socket: {0}")]
    Socket(#[from] std::io::Error),
}
