//! The sockets over which a node talks to its peers.

use crate::run::peers::{peer_stake, registry};
use solana_keypair::Keypair;
use std::{io, net::UdpSocket, sync::Arc};
use sundog_backend::handles::shell::Shell;
use sundog_faults::Flow;
use sundog_net::{
    faults::QuicSocket,
    inbox::PeerStakeOf,
    quic::{Acceptor, Dialer, Port, Protocol, QuicLimits},
    registry::PeerRegistry,
    sockets::Sockets,
    sync::{SyncLimits, SyncNet},
    tls::Credentials,
    udp::{Arrival, Outgoing, ShredFeed, ShredReceivers, receive},
};
use sundog_startup::config::tpu::TpuSettings;
use sundog_storage::stake_overrides::StakeOverrides;
use sundog_types::peer::Socket;

/// The sending side of a node's sockets. Received packets go straight into its input queues.
pub(crate) struct Transports {
    pub udp: Outgoing<Shell>,
    pub turbine: Arc<Dialer>,
    pub tpu: Arc<Dialer>,
    pub votes: Option<Arc<Dialer>>,
    pub sync: Arc<SyncNet>,
    /// The QUIC ports, which are closed at shutdown.
    pub quic: Vec<Port>,
}

/// The limits on a node's connections.
pub(crate) struct Limits {
    pub sync: SyncLimits,
    /// Enforces `max-peers`.
    pub registry: Arc<PeerRegistry>,
    pub shreds_over_udp: bool,
    pub tpu: TpuSettings,
    pub shred_receivers: ShredReceivers,
}

impl Transports {
    /// Starts receiving. With `direct_votes`, the port for vote transactions carries consensus messages over QUIC.
    pub(crate) fn open(
        shell: &Shell,
        identity: &Keypair,
        sockets: &Sockets,
        direct_votes: bool,
        limits: Limits,
    ) -> anyhow::Result<Self> {
        let Limits {
            sync: sync_limits,
            registry,
            shreds_over_udp,
            tpu: tpu_settings,
            shred_receivers,
        } = limits;
        tokio::spawn(registry::follow(Arc::clone(&registry), Arc::clone(&shell.view)));

        let credentials = Credentials::new(identity)?;
        let mut quic = Vec::new();
        let mut open_quic = |socket: &UdpSocket, protocol, flow, limits| -> anyhow::Result<Port> {
            let socket = QuicSocket::new(socket.try_clone()?, &shell.faults, flow);
            let port = Port::open(protocol, &credentials, socket, Arc::clone(&shell.traffic), limits)?;
            let port = port.with_registry(Arc::clone(&registry));
            quic.push(port.clone());
            Ok(port)
        };

        // The overrides give stake only to senders of transactions.
        let sender_stakes = peer_stake::lookup(Arc::clone(&shell.view), tpu_settings.overrides.clone());
        let port = open_quic(
            &sockets.tpu_quic,
            Protocol::Tpu,
            Flow::Transactions,
            tpu_settings.limits,
        )?;
        let tpu = accept(port, &sender_stakes, shell);
        if let Some(limits) = tpu_settings.forwards_limits {
            let port = open_quic(&sockets.tpu, Protocol::Tpu, Flow::Transactions, limits)?;
            accept(port.for_forwards(), &sender_stakes, shell);
        } else {
            listen(&sockets.tpu, Arrival::Tpu, shell)?;
        }

        let node_stakes = peer_stake::lookup(Arc::clone(&shell.view), StakeOverrides::new());
        let port = open_quic(&sockets.tvu_quic, Protocol::Turbine, Flow::Turbine, QuicLimits::DEFAULT)?;
        let turbine = accept(port, &node_stakes, shell);
        let votes = if direct_votes {
            let port = open_quic(&sockets.tpu_vote, Protocol::Votes, Flow::Votes, QuicLimits::VOTES)?;
            Some(accept(port, &node_stakes, shell))
        } else {
            listen(&sockets.tpu_vote, Arrival::Node(Socket::TpuVote), shell)?;
            None
        };

        listen(&sockets.gossip, Arrival::Node(Socket::Gossip), shell)?;
        listen(&sockets.repair, Arrival::Node(Socket::Repair), shell)?;
        listen(&sockets.serve_repair, Arrival::Node(Socket::ServeRepair), shell)?;
        listen(&sockets.tvu, Arrival::Tvu, shell)?;

        let udp = Outgoing {
            gossip: Arc::new(sockets.gossip.try_clone()?),
            repair: Arc::new(sockets.repair.try_clone()?),
            serve_repair: Arc::new(sockets.serve_repair.try_clone()?),
            votes: Arc::new(sockets.tpu_vote.try_clone()?),
            shred_feed: ShredFeed::open(shred_receivers)?,
            shreds_over_udp,
            shell: shell.clone(),
        };
        let sync = SyncNet::start(sockets.sync.try_clone()?, &credentials, shell.owner(), sync_limits)?;
        Ok(Self {
            udp,
            turbine,
            tpu,
            votes,
            sync,
            quic,
        })
    }
}

/// Starts the task that receives a socket's datagrams.
fn listen(socket: &UdpSocket, arrival: Arrival, shell: &Shell) -> io::Result<()> {
    let socket = Arc::new(tokio::net::UdpSocket::from_std(socket.try_clone()?)?);
    tokio::spawn(receive(socket, arrival, shell.clone()));
    Ok(())
}

/// Accepts connections on a port, and returns the dialer for its outbound connections.
fn accept(port: Port, stake_of: &Arc<PeerStakeOf>, shell: &Shell) -> Arc<Dialer> {
    let dialer = Dialer::new(port.clone());
    let acceptor = Acceptor::new(
        port,
        Arc::new(shell.lanes.clone()),
        Arc::clone(stake_of),
        Arc::clone(&dialer),
    );
    tokio::spawn(acceptor.run());
    dialer
}
