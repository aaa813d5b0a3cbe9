//! Connects the sockets and servers of [`sundog_net`] to a node.

use crate::{
    config::Settings,
    run::{
        api::{
            chain,
            feed::{Feed, News},
        },
        process::shell::Shell,
        threads::lanes::Lane,
    },
};
use bytes::Bytes;
use std::net::SocketAddr;
use sundog_gulfstream::Source;
use sundog_net::{
    faults::Faults,
    sockets::Ports,
    traffic::Traffic,
    udp::{Arrival, Endpoint},
    websocket::{Notice, Publisher},
};
use sundog_node::{Input, Socket};
use sundog_rpc::ChainEvent;
use sundog_turbine::Sender;
use sundog_types::Now;
use tokio::sync::broadcast;

impl Endpoint for Shell {
    fn now(&self) -> Now {
        self.clock.now()
    }

    fn traffic(&self) -> &Traffic {
        &self.traffic
    }

    fn faults(&self) -> &Faults {
        &self.faults
    }

    fn deliver(&self, arrival: Arrival, from: SocketAddr, bytes: Bytes) {
        let (lane, input) = match arrival {
            Arrival::Node(Socket::Gossip) => (Lane::Gossip, Input::Gossip { from, bytes }),
            Arrival::Node(Socket::Repair) => (Lane::Shreds, Input::RepairResponse { from, bytes }),
            Arrival::Node(Socket::ServeRepair) => (Lane::Shreds, Input::RepairRequest { from, bytes }),
            Arrival::Node(Socket::TpuVote) => {
                (Lane::Votes, Input::Transactions { source: Source::Vote, packets: vec![bytes] })
            }
            Arrival::Tpu => {
                (Lane::Transactions, Input::Transactions { source: Source::Client(None), packets: vec![bytes] })
            }
            Arrival::Tvu => (Lane::Shreds, Input::Shred { from: Sender::Address(from), bytes }),
        };
        self.lanes.offer(lane, input);
    }
}

impl Publisher for Feed {
    type News = News;

    fn subscribe(&self) -> broadcast::Receiver<News> {
        Feed::subscribe(self)
    }
}

impl From<News> for Notice {
    fn from(news: News) -> Self {
        match news {
            News::Event(event) => Self::Events(chain::events(event)),
            News::Moved => Self::Events(vec![ChainEvent::Moved]),
            News::HangUp => Self::HangUp,
        }
    }
}

impl From<&Settings> for Ports {
    fn from(settings: &Settings) -> Self {
        Self {
            gossip: settings.gossip_port,
            serve_repair: settings.serve_repair_port,
            tvu: settings.tvu_port,
            tvu_quic: settings.tvu_quic_port,
            tpu: settings.tpu_port,
            tpu_quic: settings.tpu_quic_port,
            tpu_vote: settings.tpu_vote_port,
            repair: settings.repair_port,
            rpc: settings.rpc_port,
            websocket: settings.websocket_port,
            metrics: settings.metrics_port,
            grpc: settings.grpc_port,
        }
    }
}
