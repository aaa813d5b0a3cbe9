//! A node's sockets, and the ports that they usually have.

use crate::flags::Flag;

/// Node 0's JSON-RPC port, unless another is named.
pub const RPC_PORT: u16 = 8_899;
/// Node 0's gossip port beside that one.
const GOSSIP_PORT: u16 = 8_000;
/// How far a node's usual ports are above those of the node before it.
const PORTS_PER_NODE: usize = 10;

/// What a node listens for, in the order of its ports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Service {
    Gossip,
    Tvu,
    Repair,
    TpuQuic,
    ServeRepair,
    TvuQuic,
    TpuVote,
    Tpu,
    Rpc,
    Websocket,
    Metrics,
    Grpc,
}

impl Service {
    /// Each service with its flag of `sundog validator`.
    pub(crate) const ALL: [(Self, &str); 12] = [
        (Self::Gossip, "--gossip-port"),
        (Self::Tvu, "--tvu-port"),
        (Self::Repair, "--repair-port"),
        (Self::TpuQuic, "--tpu-quic-port"),
        (Self::ServeRepair, "--serve-repair-port"),
        (Self::TvuQuic, "--tvu-quic-port"),
        (Self::TpuVote, "--tpu-vote-port"),
        (Self::Tpu, "--tpu-port"),
        (Self::Rpc, "--rpc-port"),
        (Self::Websocket, "--websocket-port"),
        (Self::Metrics, "--metrics-port"),
        (Self::Grpc, "--grpc-port"),
    ];

    /// The localnet's option that names this port for node 0.
    pub(crate) fn option(self) -> Option<Flag> {
        if self == Self::Grpc {
            Some(Flag::GeyserPluginConfig)
        } else {
            Flag::named(Self::ALL[self as usize].1)
        }
    }

    pub(crate) fn is_for_clients(self) -> bool {
        self >= Self::Rpc
    }

    pub(crate) fn uses_tcp(self) -> bool {
        self.is_for_clients() || matches!(self, Self::Gossip | Self::ServeRepair)
    }

    /// A node's port by convention, if node 0 serves JSON-RPC on `rpc`.
    pub(crate) fn usual_port(self, node: usize, rpc: u16) -> Option<u16> {
        let (base, above) = match self {
            Self::Rpc => (rpc, 0),
            Self::Websocket => (rpc, 1),
            Self::Metrics => (rpc, 3),
            Self::Grpc => (rpc, 4),
            between_nodes => (GOSSIP_PORT, between_nodes as usize),
        };
        (usize::from(base) + above + node * PORTS_PER_NODE).try_into().ok()
    }
}
