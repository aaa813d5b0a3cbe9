//! The reasons for closing a connection, and their application error codes.

use super::Protocol;
use quinn::{Endpoint, VarInt};

/// Why this node closes a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CloseReason {
    /// The node is shutting down, or has changed its identity.
    Shutdown,
    /// The certificate has no identity, or not the expected one.
    Identity,
    /// A newer connection of the same identity replaces it.
    Replaced,
    /// It was evicted, or is no longer needed.
    Pruned,
    /// A connection limit refused it.
    TooMany,
    /// The port takes no unstaked peers, or the peer's address connects too often.
    Disallowed,
    /// The peer sent a stream that cannot be a transaction.
    Stream,
}

impl CloseReason {
    /// The code on the wire, for Turbine and for transactions (protocol/turbine.md#connections).
    #[must_use]
    pub(crate) const fn code(self, protocol: Protocol) -> u32 {
        match (protocol, self) {
            (Protocol::Turbine | Protocol::Votes, Self::Shutdown) => 1,
            (Protocol::Turbine | Protocol::Votes, Self::TooMany | Self::Disallowed | Self::Stream) => 2,
            (Protocol::Turbine | Protocol::Votes, Self::Identity) => 3,
            (Protocol::Turbine | Protocol::Votes, Self::Replaced) => 4,
            (Protocol::Turbine | Protocol::Votes, Self::Pruned) => 5,
            (Protocol::Tpu, Self::Shutdown | Self::Replaced | Self::Pruned) => 1,
            (Protocol::Tpu, Self::Identity | Self::Disallowed) => 2,
            (Protocol::Tpu, Self::TooMany) => 4,
            (Protocol::Tpu, Self::Stream) => 5,
        }
    }

    const fn reason(self) -> &'static [u8] {
        match self {
            Self::Shutdown => b"shutdown",
            Self::Identity => b"invalid identity",
            Self::Replaced => b"replaced",
            Self::Pruned => b"pruned",
            Self::TooMany => b"too many",
            Self::Disallowed => b"disallowed",
            Self::Stream => b"invalid stream",
        }
    }

    /// Closes a connection.
    pub(crate) fn close(self, protocol: Protocol, connection: &quinn::Connection) {
        connection.close(VarInt::from_u32(self.code(protocol)), self.reason());
    }

    /// Closes all connections of an endpoint.
    pub(super) fn close_all(self, protocol: Protocol, endpoint: &Endpoint) {
        endpoint.close(VarInt::from_u32(self.code(protocol)), self.reason());
    }
}
