//! Sends datagrams on the caller's thread, and chooses between QUIC and UDP for each shred.

use super::{DATAGRAM_BYTES_MAX, Endpoint, ShredFeed};
use crate::{
    faults::Delivery,
    quic::Dialer,
    traffic::{SendFailure, TrafficKind},
};
use bytes::Bytes;
use std::{
    net::{SocketAddr, UdpSocket},
    sync::Arc,
};
use sundog_faults::Flow;
use sundog_turbine::{MirrorKind, Route, backlog::Priority};
use sundog_types::{Pubkey, peer::Socket};

/// A shred for one peer.
pub struct OutgoingShred {
    pub to: Pubkey,
    pub route: Route,
    pub bytes: Bytes,
    pub priority: Priority,
}

/// The sockets that the node sends from. Sending never blocks: a full socket buffer drops the datagram.
#[derive(Clone)]
pub struct Outgoing<E> {
    /// Gossip messages.
    pub gossip: Arc<UdpSocket>,
    /// Repair requests.
    pub repair: Arc<UdpSocket>,
    /// Repair responses.
    pub serve_repair: Arc<UdpSocket>,
    /// Votes, and also shreds and transactions for peers without a QUIC connection.
    pub votes: Arc<UdpSocket>,
    /// `None` if no receiver gets copies of shreds.
    pub shred_feed: Option<ShredFeed>,
    /// Whether shreds use UDP even if a QUIC connection is open.
    pub shreds_over_udp: bool,
    /// Counts what is sent, and injects faults.
    pub shell: E,
}

impl<E: Endpoint> Outgoing<E> {
    /// Sends a datagram from one of the node's two-way sockets.
    pub fn send(&self, socket: Socket, to: SocketAddr, bytes: &[u8]) {
        match socket {
            Socket::Gossip => self.send_and_count(&self.gossip, TrafficKind::GossipUdpOut, to, bytes),
            Socket::Repair => self.send_and_count(&self.repair, TrafficKind::RepairUdpOut, to, bytes),
            Socket::ServeRepair => self.send_and_count(&self.serve_repair, TrafficKind::ServeRepairUdpOut, to, bytes),
            Socket::TpuVote => self.send_and_count(&self.votes, TrafficKind::VoteUdpOut, to, bytes),
        }
    }

    /// Sends a shred to a peer: as a QUIC datagram if the connection is open, and otherwise over UDP.
    pub fn send_shred(&self, turbine: &Arc<Dialer>, shred: OutgoingShred) {
        let OutgoingShred {
            to,
            route,
            bytes: shred,
            priority,
        } = shred;
        let Some(udp_address) = route.tvu else {
            // Without a UDP address to fall back on, the shred waits for the handshake.
            if let Some(quic_address) = route.tvu_quic {
                turbine.send(quic_address, Some(to), shred);
            }
            return;
        };

        // A peer may advertise a QUIC address that we cannot reach. Only an open connection proves that it works.
        if !self.shreds_over_udp
            && let Some(quic_address) = route.tvu_quic
            && turbine.send_if_open(quic_address, Some(to), shred.clone(), priority)
        {
            return;
        }

        self.send_and_count(&self.votes, TrafficKind::TurbineUdpOut, udp_address, &shred);
    }

    /// Copies a shred to the receivers of its feed.
    pub fn mirror_shred(&self, kind: MirrorKind, shred: &[u8]) {
        let Some(feed) = &self.shred_feed else { return };
        for to in feed.receivers.of(kind) {
            let delivery = self.shell.faults().feed_delivery(shred.len());
            match self.deliver(delivery, &feed.socket, *to, shred) {
                Ok(()) => self.shell.traffic().count(TrafficKind::FeedUdpOut, shred.len()),
                Err(why) => self.shell.traffic().lose(why, 1),
            }
        }
    }

    /// Sends transactions to a UDP TPU port. Returns those that are too large for a datagram, and need QUIC.
    #[must_use]
    pub fn send_transactions(&self, to: SocketAddr, transactions: Vec<Bytes>) -> Vec<Bytes> {
        let mut for_quic = Vec::new();
        for bytes in transactions {
            if bytes.len() > DATAGRAM_BYTES_MAX {
                for_quic.push(bytes);
                continue;
            }

            match self.transmit(&self.votes, Flow::Transactions, to, &bytes) {
                Ok(()) => self.shell.traffic().count(TrafficKind::TpuUdpOut, bytes.len()),
                Err(why) => self.shell.traffic().lose(why, 1),
            }
        }
        for_quic
    }

    fn send_and_count(&self, socket: &Arc<UdpSocket>, kind: TrafficKind, to: SocketAddr, bytes: &[u8]) {
        match self.transmit(socket, kind.flow(), to, bytes) {
            Ok(()) => self.shell.traffic().count(kind, bytes.len()),
            Err(why) => self.shell.traffic().lose(why, 1),
        }
    }

    /// Writes a datagram to the socket, unless an injected fault drops or delays it. A delayed one counts as sent.
    fn transmit(&self, socket: &Arc<UdpSocket>, flow: Flow, to: SocketAddr, bytes: &[u8]) -> Result<(), SendFailure> {
        let delivery = self.shell.faults().delivery(flow, to, bytes.len());
        self.deliver(delivery, socket, to, bytes)
    }

    fn deliver(
        &self,
        delivery: Delivery,
        socket: &Arc<UdpSocket>,
        to: SocketAddr,
        bytes: &[u8],
    ) -> Result<(), SendFailure> {
        let faults = self.shell.faults();
        match delivery {
            Delivery::Now => {
                socket.send_to(bytes, to).map_err(|_| SendFailure::Socket)?;
            }
            Delivery::Never => return Err(SendFailure::Fault),
            Delivery::Later(delay, duplicate_delay) => {
                faults.send_later(delay, socket, to, bytes);
                if let Some(delay) = duplicate_delay {
                    faults.send_later(delay, socket, to, bytes);
                }
            }
        }
        Ok(())
    }
}
