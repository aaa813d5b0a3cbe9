//! The handles that the shell's threads and sockets share, and the routing of UDP packets into the node's input queues.

use crate::handles::{
    lanes::{Lane, Lanes},
    notes::Notes,
};
use arc_swap::ArcSwapOption;
use bytes::Bytes;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use sundog_gulfstream::Source;
use sundog_net::udp::{Arrival, Endpoint};
use sundog_net::{faults::Faults, inbox::Inbox as _, sync::Owner, traffic::Traffic};
use sundog_node::{Input, View};
use sundog_os::clock::Clock;
use sundog_storage::queued::Queued;
use sundog_turbine::Sender;
use sundog_types::{Now, peer::Socket, sign::Verifier};

/// The handles of one running node. Clones refer to the same node.
#[derive(Clone)]
pub struct Shell {
    /// The clock that the node's time comes from.
    pub clock: Clock,
    /// The node's input queues.
    pub lanes: Lanes,
    /// The node's newest view; `None` until it publishes the first.
    pub view: Arc<ArcSwapOption<View>>,
    /// The sockets' counters.
    pub traffic: Arc<Traffic>,
    /// The injected faults.
    pub faults: Faults,
    /// The ledger writes that the storage thread has yet to finish.
    pub queued: Arc<Queued>,
    /// Verifies signatures, and caches the valid ones.
    pub verifier: Arc<Verifier>,
    /// Recent events and transaction steps, for the dashboard.
    pub notes: Arc<Mutex<Notes>>,
}

impl Shell {
    /// The shell of a node that has not published a view yet.
    #[must_use]
    pub fn new(clock: Clock, lanes: Lanes, faults: Faults) -> Self {
        let (view, traffic, queued, verifier, notes) = Default::default();
        Self {
            clock,
            lanes,
            view,
            traffic,
            faults,
            queued,
            verifier,
            notes,
        }
    }

    /// The handles that bulk sync's connections need.
    #[must_use]
    pub fn owner(&self) -> Owner {
        Owner {
            inbox: Arc::new(self.lanes.clone()),
            traffic: Arc::clone(&self.traffic),
            faults: self.faults.clone(),
        }
    }
}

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
            Arrival::Node(Socket::TpuVote) => (
                Lane::Votes,
                Input::Transactions {
                    source: Source::Vote,
                    packets: vec![bytes],
                },
            ),
            Arrival::Tpu => return self.lanes.transactions(Source::Client(None), vec![bytes]),
            Arrival::Tvu => (
                Lane::Shreds,
                Input::Shred {
                    from: Sender::Address(from),
                    bytes,
                },
            ),
        };
        self.lanes.offer(lane, input);
    }
}
