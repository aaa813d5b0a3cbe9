//! Keeps the ports above a named `--rpc-port` working, without holding them against other localnets.
//!
//! Clients find metrics 3 above that port, gRPC 4 above, and each further node 10 higher. A test harness gives
//! the same numbers to its other validators, and a running node cannot move. So the nodes listen on free ports, and the
//! supervisor forwards the conventional ones until another localnet asks for them.
//!
//! Among localnets, a TCP port belongs to the holder of the loopback UDP port with the same number.

use super::{PortSpec, RPC_PORT, Service};
use std::{
    collections::BTreeMap,
    io::{self, ErrorKind},
    net::{Ipv4Addr, SocketAddr, UdpSocket},
    time::Duration,
};
use sundog_console::server::{self, reached};
use sundog_net::sockets::bind_exclusively;
use tokio::{net::TcpStream, sync::watch};

/// The datagram that ends a forwarder.
const RELEASE: &[u8] = b"sundog: release this port";
/// How often, and how many times, the holder of a port is asked. A busy machine may take seconds to respond.
const ASK_EVERY: Duration = Duration::from_millis(20);
const ASKS_MAX: usize = 250;
/// As many connections as a node accepts.
const CONNECTIONS_MAX: usize = 2_048;

/// Keeps other localnets away from a fixed port, also while its node is down.
pub(crate) struct Reservation {
    _socket: UdpSocket,
}

impl Reservation {
    /// Takes the port from a forwarder if one has it. `None` if its holder keeps it.
    pub(crate) fn take(port: u16) -> Option<Self> {
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, Some(port).filter(|port| *port != 0)?));
        let asker = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).ok()?;
        asker
            .connect(address)
            .and_then(|()| asker.set_read_timeout(Some(ASK_EVERY)))
            .ok()?;

        let mut refusals = 0;
        for _ in 0..ASKS_MAX {
            if let Ok(socket) = UdpSocket::bind(address) {
                // The system refuses strangers' datagrams for a connected socket, so nobody waits for this port.
                return socket.connect(address).ok().map(|()| Self { _socket: socket });
            }
            // A single refusal may only mean that the holder has just left.
            let response = asker.send(RELEASE).and_then(|_| asker.recv(&mut [0]));
            refusals += usize::from(response.is_err_and(|error| error.kind() == ErrorKind::ConnectionRefused));
            if refusals > 2 {
                break;
            }
        }
        None
    }
}

/// The target of each forwarded port: four for a node. Dropping this ends the forwarders.
#[derive(Default)]
pub(crate) struct Forwarders(BTreeMap<u16, watch::Sender<SocketAddr>>);

impl Forwarders {
    /// Points those of a node's conventional ports that are free at its assigned ones.
    pub(crate) fn update(&mut self, spec: &PortSpec, node: usize, assigned: &BTreeMap<(usize, Service), u16>) {
        if spec.has_gateway || [0, RPC_PORT].contains(&spec.rpc()) {
            return;
        }
        let first = if node == 0 { Service::Metrics } else { Service::Rpc };
        for (&(_, service), &target) in assigned.range((node, first)..=(node, Service::Grpc)) {
            let Some(port) = service.usual_port(node, spec.rpc()) else {
                continue;
            };
            let target = reached((spec.ip, target).into());
            if let Some(forwarder) = self.0.get(&port) {
                forwarder.send_replace(target);
            } else if spec.is_spare(port)
                && !assigned.values().any(|own| *own == port)
                && let Ok(forwarder) = forward((spec.ip, port).into(), target)
            {
                self.0.insert(port, forwarder);
            }
        }
    }
}

fn forward(from: SocketAddr, to: SocketAddr) -> io::Result<watch::Sender<SocketAddr>> {
    let requests = UdpSocket::bind((Ipv4Addr::LOCALHOST, from.port()))?;
    requests.set_nonblocking(true)?;
    let (sender, target) = watch::channel(to);

    let end = until_released(requests, target.clone());
    server::spawn(
        bind_exclusively(from)?,
        CONNECTIONS_MAX,
        move |client| relay(client, *target.borrow()),
        end,
    )?;
    Ok(sender)
}

/// Returns the UDP socket, so that it outlives the TCP port that it stands for.
async fn until_released(requests: UdpSocket, mut target: watch::Receiver<SocketAddr>) -> io::Result<UdpSocket> {
    let requests = tokio::net::UdpSocket::from_std(requests)?;
    let mut datagram = [0; RELEASE.len()];
    while datagram != RELEASE {
        tokio::select! {
            received = requests.recv(&mut datagram) => received?,
            _ = target.wait_for(|_| false) => break,
        };
    }
    requests.into_std()
}

async fn relay(mut client: TcpStream, target: SocketAddr) -> io::Result<()> {
    let mut node = TcpStream::connect(target).await?;
    client.set_nodelay(true).and(node.set_nodelay(true))?;
    tokio::io::copy_bidirectional(&mut client, &mut node).await.map(drop)
}
