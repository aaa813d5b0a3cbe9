//! The addresses on which a node listens.

use serde::{Deserialize, Serialize};
use std::net::{IpAddr, SocketAddr};
use sundog_gulfstream::TpuRules;
use sundog_types::peer::Addresses;

/// Where a validator listens: written to `addresses.json` beside its ledger once every socket is bound.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Bound {
    /// Gossip, UDP.
    pub gossip: SocketAddr,
    /// Shreds, UDP.
    pub tvu: SocketAddr,
    /// Shreds, QUIC.
    pub tvu_quic: SocketAddr,
    /// Transactions, UDP. Under Agave's rules: forwarded transactions, QUIC.
    pub tpu: SocketAddr,
    /// Transactions, QUIC.
    pub tpu_quic: SocketAddr,
    /// Votes, UDP.
    pub tpu_vote: SocketAddr,
    /// Where this node's repair requests are sent from.
    pub repair: SocketAddr,
    /// Where other nodes' repair requests arrive over UDP, and bulk sync over TCP.
    pub serve_repair: SocketAddr,
    /// JSON-RPC.
    pub rpc: SocketAddr,
    /// JSON-RPC over WebSocket.
    pub websocket: SocketAddr,
    pub metrics: SocketAddr,
    /// Yellowstone gRPC, if it is served.
    pub grpc: Option<SocketAddr>,
}

impl Bound {
    /// The addresses that packets between nodes leave from and arrive at.
    #[must_use]
    pub fn between_nodes(&self) -> [SocketAddr; 8] {
        [
            self.gossip,
            self.tvu,
            self.tvu_quic,
            self.tpu,
            self.tpu_quic,
            self.tpu_vote,
            self.repair,
            self.serve_repair,
        ]
    }

    /// The same ports at another IP address.
    pub fn at(&self, ip: IpAddr) -> Self {
        let at = |bound: SocketAddr| SocketAddr::new(ip, bound.port());
        Self {
            gossip: at(self.gossip),
            tvu: at(self.tvu),
            tvu_quic: at(self.tvu_quic),
            tpu: at(self.tpu),
            tpu_quic: at(self.tpu_quic),
            tpu_vote: at(self.tpu_vote),
            repair: at(self.repair),
            serve_repair: at(self.serve_repair),
            rpc: at(self.rpc),
            websocket: at(self.websocket),
            metrics: at(self.metrics),
            grpc: self.grpc.map(at),
        }
    }

    /// What a validator advertises: everything that it binds, at the address where others reach it.
    #[must_use]
    pub fn advertised(&self, ip: IpAddr, rules: TpuRules) -> Addresses {
        let at = |bound: SocketAddr| Some(SocketAddr::new(ip, bound.port()));
        let open = Addresses {
            gossip: at(self.gossip),
            tvu: at(self.tvu),
            tvu_quic: at(self.tvu_quic),
            tpu: at(self.tpu),
            tpu_quic: at(self.tpu_quic),
            tpu_forwards: at(self.tpu),
            tpu_forwards_quic: at(self.tpu_quic),
            tpu_vote: at(self.tpu_vote),
            // The same endpoint takes votes, too.
            tpu_vote_quic: at(self.tpu_quic),
            serve_repair: at(self.serve_repair),
            serve_repair_quic: at(self.tvu_quic),
            rpc: at(self.rpc),
            rpc_pubsub: at(self.websocket),
        };

        match rules {
            TpuRules::Open => open,
            TpuRules::Agave { .. } => Addresses {
                tpu: None,
                tpu_forwards: None,
                tpu_forwards_quic: at(self.tpu),
                ..open
            },
        }
    }
}
