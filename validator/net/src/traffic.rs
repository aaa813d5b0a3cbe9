//! The sockets' counters: messages and bytes by protocol, transport and direction.

use std::sync::atomic::{AtomicU64, Ordering};
use sundog_faults::Flow;

sundog_types::reasons! {
    /// A protocol on a transport, in one direction.
    pub enum TrafficKind {
        /// Gossip datagrams received.
        GossipUdpIn = "gossip udp in",
        /// Gossip datagrams sent.
        GossipUdpOut = "gossip udp out",
        /// Shreds received in QUIC datagrams.
        TurbineQuicIn = "turbine quic in",
        /// Shreds sent in QUIC datagrams.
        TurbineQuicOut = "turbine quic out",
        /// Shreds received over UDP.
        TurbineUdpIn = "turbine udp in",
        /// Shreds sent over UDP.
        TurbineUdpOut = "turbine udp out",
        /// Repair datagrams received, in response to this node's requests.
        RepairUdpIn = "repair udp in",
        /// Repair requests sent.
        RepairUdpOut = "repair udp out",
        /// Repair requests received.
        ServeRepairUdpIn = "serve_repair udp in",
        /// Repair responses sent.
        ServeRepairUdpOut = "serve_repair udp out",
        /// Transactions received over UDP.
        TpuUdpIn = "tpu udp in",
        /// Transactions sent over UDP.
        TpuUdpOut = "tpu udp out",
        /// Transactions received on QUIC streams.
        TpuQuicIn = "tpu quic in",
        /// Transactions sent on QUIC streams.
        TpuQuicOut = "tpu quic out",
        /// Votes received over UDP.
        VoteUdpIn = "tpu_vote udp in",
        /// Votes sent over UDP.
        VoteUdpOut = "tpu_vote udp out",
        /// Frames of bulk sync received, with their lengths.
        SyncTcpIn = "sync tcp in",
        /// Frames of bulk sync sent, with their lengths.
        SyncTcpOut = "sync tcp out",
        /// Alpenglow votes and certificates received.
        AlpenglowQuicIn = "alpenglow quic in",
        /// Alpenglow votes and certificates sent.
        AlpenglowQuicOut = "alpenglow quic out",
        /// Copies of shreds sent to the receivers of a shred feed.
        FeedUdpOut = "shred_feed udp out",
    }
}

impl TrafficKind {
    /// Protocol, transport and direction, as metric labels.
    #[must_use]
    pub const fn labels(self) -> [&'static str; 3] {
        const fn split_word(text: &str) -> (&str, &str) {
            let mut end = 0;
            while text.as_bytes()[end] != b' ' {
                end += 1;
            }
            (text.split_at(end).0, text.split_at(end + 1).1)
        }

        let (protocol, rest) = split_word(self.name());
        let (transport, direction) = split_word(rest);
        [protocol, transport, direction]
    }

    /// The protocol that fault rules know it by.
    #[must_use]
    pub(crate) const fn flow(self) -> Flow {
        match self {
            Self::GossipUdpIn | Self::GossipUdpOut => Flow::Gossip,
            Self::TurbineQuicIn
            | Self::TurbineQuicOut
            | Self::TurbineUdpIn
            | Self::TurbineUdpOut
            | Self::FeedUdpOut => Flow::Turbine,
            Self::RepairUdpIn | Self::RepairUdpOut | Self::ServeRepairUdpIn | Self::ServeRepairUdpOut => Flow::Repair,
            Self::TpuUdpIn | Self::TpuUdpOut | Self::TpuQuicIn | Self::TpuQuicOut => Flow::Transactions,
            Self::VoteUdpIn | Self::VoteUdpOut | Self::AlpenglowQuicIn | Self::AlpenglowQuicOut => Flow::Votes,
            Self::SyncTcpIn | Self::SyncTcpOut => Flow::Sync,
        }
    }
}

sundog_types::reasons! {
    /// Why an incoming connection or message was refused.
    pub enum Refused {
        /// A connection beyond the capacity of its server.
        Connection = "connection",
        /// A connection beyond those that one IP address may have.
        ConnectionOfAddress = "connection_of_address",
        /// A connection beyond those that one identity may have.
        ConnectionOfIdentity = "connection_of_identity",
        /// A connection to the TPU from an IP address that connects too often, under Agave's rules.
        ConnectionRate = "connection_rate",
        /// A connection without stake, to a TPU port that takes none.
        Unstaked = "unstaked",
        /// A connection whose handshake failed or took too long.
        Handshake = "handshake",
        /// A connection whose certificate names no identity.
        Identity = "identity",
        /// A stream that broke off, took too long or carried nothing that could be a transaction.
        Stream = "stream",
        /// A shred beyond the rate of its peer.
        DatagramRate = "datagram_rate",
        /// A UDP datagram beyond the rate of its address.
        UdpRate = "udp_rate",
        /// A transaction sent over RPC, because the node already holds as many as can land in time.
        Submission = "submission",
        /// A transaction or bundle on the TPU, because a fork could not fetch its accounts.
        NotFetched = "not_fetched",
    }
}

sundog_types::reasons! {
    /// Why a message was not sent.
    pub enum SendFailure {
        /// Its peer did not answer, or its connection ended.
        Unreachable = "unreachable",
        /// Its peer failed recently, and the backoff is not over.
        BackingOff = "backing_off",
        /// As many messages as allowed already wait for connections that are being opened.
        Waiting = "waiting",
        /// Its link or its peer is slow: it waited too long, or too much else waits.
        SlowPeer = "slow_peer",
        /// The limit on outgoing connections has been reached.
        LinksFull = "links_full",
        /// The system refused it.
        Socket = "socket",
        /// Fault injection blocked or lost it.
        Fault = "fault",
    }
}

sundog_types::reasons! {
    /// Why a connection that this node opened ended.
    pub enum Ended {
        /// The peer is a new process that does not know the connection.
        Reset = "reset",
        /// The peer closed it.
        Peer = "peer",
        /// The peer was silent for too long.
        Silence = "silence",
        /// It was evicted for another connection, or was unused for a while.
        Pruned = "pruned",
        /// The peer presented an unexpected identity.
        Identity = "identity",
    }
}

sundog_types::reasons! {
    /// Why the operator port refused a connection or a request.
    pub enum OperatorRefusal {
        /// The TLS handshake failed, or the request did not arrive in time.
        Handshake = "handshake",
        /// The client's key is not an operator's.
        NotOperator = "not_operator",
        /// The request is longer than any valid one.
        Oversized = "oversized",
        /// The request cannot be read, or its rules are out of range.
        Invalid = "invalid",
        /// The node was started without faults.
        FaultsOff = "faults_off",
        /// The rules are not newer than those in force.
        Replayed = "replayed",
        /// Another console's rules are in force.
        Held = "held",
    }
}

/// The sockets' counters.
#[derive(Debug, Default)]
pub struct Traffic {
    messages: [AtomicU64; TrafficKind::COUNT],
    bytes: [AtomicU64; TrafficKind::COUNT],
    refused: [AtomicU64; Refused::COUNT],
    operator_refusals: [AtomicU64; OperatorRefusal::COUNT],
    unsent: [AtomicU64; SendFailure::COUNT],
    ended: [AtomicU64; Ended::COUNT],
    /// Links of bulk sync, and what was refused there.
    pub sync: super::sync::tally::SyncCounters,
}

impl Traffic {
    /// Counts a message.
    pub fn count(&self, kind: TrafficKind, bytes: usize) {
        self.messages[kind as usize].fetch_add(1, Ordering::Relaxed);
        self.bytes[kind as usize].fetch_add(bytes as u64, Ordering::Relaxed);
    }

    /// Messages and bytes so far.
    #[must_use]
    pub fn counted(&self, kind: TrafficKind) -> (u64, u64) {
        let load = |counters: &[AtomicU64; TrafficKind::COUNT]| counters[kind as usize].load(Ordering::Relaxed);
        (load(&self.messages), load(&self.bytes))
    }

    /// Counts an incoming connection or message that was refused.
    pub fn refuse(&self, why: Refused) {
        self.refused[why as usize].fetch_add(1, Ordering::Relaxed);
    }

    /// How much was refused so far for a reason.
    #[must_use]
    pub fn refused(&self, why: Refused) -> u64 {
        self.refused[why as usize].load(Ordering::Relaxed)
    }

    pub fn refuse_operator(&self, why: OperatorRefusal) {
        self.operator_refusals[why as usize].fetch_add(1, Ordering::Relaxed);
    }

    /// How much the operator port has refused so far for a reason.
    #[must_use]
    pub fn operator_refusals(&self, why: OperatorRefusal) -> u64 {
        self.operator_refusals[why as usize].load(Ordering::Relaxed)
    }

    /// Counts messages that were not sent.
    pub fn lose(&self, why: SendFailure, messages: usize) {
        self.unsent[why as usize].fetch_add(messages as u64, Ordering::Relaxed);
    }

    /// Messages not sent so far for a reason.
    #[must_use]
    pub fn unsent(&self, why: SendFailure) -> u64 {
        self.unsent[why as usize].load(Ordering::Relaxed)
    }

    /// Counts a connection that ended.
    pub fn end(&self, why: Ended) {
        self.ended[why as usize].fetch_add(1, Ordering::Relaxed);
    }

    /// Connections that ended so far for a reason.
    #[must_use]
    pub fn ended(&self, why: Ended) -> u64 {
        self.ended[why as usize].load(Ordering::Relaxed)
    }
}
