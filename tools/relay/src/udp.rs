//! Relays the datagrams of a TPU port, as a NAT router would.
//!
//! A *flow* is one source address of the client. Each gets a socket of its own toward the node, so that the node's
//! responses find their way back.

use crate::route::{Route, Service};
use std::{
    collections::HashMap,
    io,
    net::{IpAddr, SocketAddr, UdpSocket},
    sync::Arc,
};
use sundog_net::sockets::enlarge_buffers;
use tokio::task::AbortHandle;

/// The flows of one port. When it is full, the one that has been silent for longest is closed.
pub(crate) const FLOWS_MAX: usize = 128;
/// More than the largest datagram that a TPU takes.
const DATAGRAM_BYTES_MAX: usize = 2_048;

/// A socket that a task reads, and that a link writes to, perhaps much later.
struct Socket {
    reader: tokio::net::UdpSocket,
    writer: Arc<UdpSocket>,
}

impl Socket {
    fn new(socket: UdpSocket) -> io::Result<Self> {
        socket.set_nonblocking(true)?;
        enlarge_buffers(&socket)?;
        Ok(Self {
            reader: tokio::net::UdpSocket::from_std(socket.try_clone()?)?,
            writer: Arc::new(socket),
        })
    }
}

struct Flow {
    to_node: Arc<UdpSocket>,
    /// The task that relays the node's responses.
    responses: AbortHandle,
    /// The number of its last datagram, among those of its port.
    last_used: u64,
}

impl Drop for Flow {
    fn drop(&mut self) {
        self.responses.abort();
    }
}

/// One of the client's UDP ports.
struct Port {
    socket: Socket,
    route: Arc<Route>,
    service: Service,
    source_ip: IpAddr,
    flows: HashMap<SocketAddr, Flow>,
}

/// Relays a port's datagrams until the runtime ends.
pub(crate) fn serve(socket: UdpSocket, route: &Arc<Route>, service: Service, source_ip: IpAddr) -> io::Result<()> {
    let port = Port {
        socket: Socket::new(socket)?,
        route: Arc::clone(route),
        service,
        source_ip,
        flows: HashMap::new(),
    };
    tokio::spawn(port.run());
    Ok(())
}

impl Port {
    async fn run(mut self) {
        let mut buffer = [0; DATAGRAM_BYTES_MAX];
        for number in 0..u64::MAX {
            let Ok((length, client)) = self.socket.reader.recv_from(&mut buffer).await else {
                continue;
            };
            let Some(node) = self.route.target(self.service) else {
                continue;
            };

            // Without a socket for a new flow, the datagram is lost, and QUIC sends it again.
            if !self.flows.contains_key(&client) && self.open_flow(client).is_err() {
                continue;
            }
            if let Some(flow) = self.flows.get_mut(&client) {
                flow.last_used = number;
                self.route.to_node.send(&flow.to_node, node, &buffer[..length]);
            }
        }
    }

    fn open_flow(&mut self, client: SocketAddr) -> io::Result<()> {
        if self.flows.len() >= FLOWS_MAX
            && let Some(oldest) = self
                .flows
                .iter()
                .min_by_key(|(_, flow)| flow.last_used)
                .map(|(client, _)| *client)
        {
            self.flows.remove(&oldest);
        }

        let Socket { reader, writer } = Socket::new(UdpSocket::bind((self.source_ip, 0))?)?;
        let route = Arc::clone(&self.route);
        let to_client = Arc::clone(&self.socket.writer);
        let responses = tokio::spawn(async move {
            let mut buffer = [0; DATAGRAM_BYTES_MAX];
            loop {
                if let Ok(length) = reader.recv(&mut buffer).await {
                    route.from_node.send(&to_client, client, &buffer[..length]);
                }
            }
        });

        let flow = Flow {
            to_node: writer,
            responses: responses.abort_handle(),
            last_used: 0,
        };
        self.flows.insert(client, flow);
        Ok(())
    }
}
