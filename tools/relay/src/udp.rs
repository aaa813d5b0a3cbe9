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
const FLOWS_MAX: usize = 128;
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
            if let Ok(to_node) = self.use_flow(client, number) {
                self.route.to_node.send(&to_node, node, &buffer[..length]);
            }
        }
    }

    /// The socket that stands for a client, whose datagram has this number.
    fn use_flow(&mut self, client: SocketAddr, number: u64) -> io::Result<Arc<UdpSocket>> {
        let mut flow = match self.flows.remove(&client) {
            Some(flow) => flow,
            None => self.open_flow(client)?,
        };
        flow.last_used = number;

        let to_node = Arc::clone(&flow.to_node);
        self.flows.insert(client, flow);
        Ok(to_node)
    }

    fn open_flow(&mut self, client: SocketAddr) -> io::Result<Flow> {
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

        Ok(Flow {
            to_node: writer,
            responses: responses.abort_handle(),
            last_used: 0,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::Ipv4Addr;

    #[tokio::test]
    async fn a_port_with_too_many_flows_closes_the_one_that_was_silent_for_longest() {
        let client = |number: usize| SocketAddr::from((Ipv4Addr::LOCALHOST, number as u16));
        let mut port = Port {
            socket: Socket::new(UdpSocket::bind(client(0)).unwrap()).unwrap(),
            route: Arc::new(Route::new([client(0); _])),
            service: Service::TpuQuic,
            source_ip: Ipv4Addr::LOCALHOST.into(),
            flows: HashMap::new(),
        };

        // The first client speaks again before the port overflows, which leaves the second as the longest silent.
        let mut sockets = Vec::new();
        for (number, sender) in (0..).zip((0..FLOWS_MAX).chain([0])) {
            sockets.push(Arc::downgrade(&port.use_flow(client(sender), number).unwrap()));
        }
        let reader = port.flows[&client(1)].responses.clone();
        port.use_flow(client(FLOWS_MAX), u64::MAX).unwrap();

        assert!(sockets[0].ptr_eq(&sockets[FLOWS_MAX]));
        let closed = (0..FLOWS_MAX).filter(|sender| sockets[*sender].upgrade().is_none());
        assert_eq!((Vec::from_iter(closed), port.flows.len()), (vec![1], FLOWS_MAX));

        // This runtime has one thread, and each turn polls at least one of its tasks.
        for _ in 0..=FLOWS_MAX {
            tokio::task::yield_now().await;
        }
        assert!(reader.is_finished());
    }
}
