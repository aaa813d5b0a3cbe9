//! Checks that a node's ports are reachable from outside, by asking another node to probe them.

use super::{EchoError, PORTS_MAX, ask, client::pause};
use std::{
    fmt, io,
    net::{SocketAddr, UdpSocket},
    time::{Duration, Instant},
};

/// How often a port is tried, since a datagram may get lost.
const TRIES: usize = 3;
/// How often a TCP probe may end at once without a response. A busy node looks the same as a refused connection.
const REFUSALS_MAX: usize = 12;
/// How long after the TCP response a UDP probe may still arrive.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(1);
/// How often a socket is checked.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Ports whose reachability is checked, each with the setting that chooses it.
#[derive(Debug)]
pub struct Ports<'a> {
    /// TCP ports that this process listens on.
    pub tcp: &'a [(&'static str, u16)],
    /// UDP sockets that nobody else reads in the meantime. They must be non-blocking.
    pub udp: &'a [(&'static str, &'a UdpSocket)],
}

/// A port that another node cannot reach.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UnreachablePort {
    /// "UDP" or "TCP".
    pub protocol: &'static str,
    pub port: u16,
    /// The setting that chooses it.
    pub key: &'static str,
}

impl fmt::Display for UnreachablePort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} port {} (--{})", self.protocol, self.port, self.key)
    }
}

/// The ports that the node at `address` cannot reach. Blocks for some seconds if there are any.
///
/// # Errors
/// If that node does not respond at all.
pub fn unreachable(address: SocketAddr, ports: &Ports<'_>) -> Result<Vec<UnreachablePort>, EchoError> {
    // Ask without ports first. If even that fails, a later failure would say nothing about our ports.
    ask(address, &[], &[])?;

    // We can see which UDP probes arrive, so one request covers several ports.
    let mut unreached = Vec::new();
    for group in ports.udp.chunks(PORTS_MAX) {
        unreached.extend(unreachable_udp(address, group)?);
    }

    // One unreachable TCP port suppresses the whole response, so each needs its own request.
    for (key, port) in ports.tcp {
        if !is_reachable_tcp(address, *port)? {
            unreached.push(UnreachablePort {
                protocol: "TCP",
                port: *port,
                key,
            });
        }
    }
    Ok(unreached)
}

/// Whether the node can connect to a port. Each try follows a response without ports, so a busy node uses up none of them.
fn is_reachable_tcp(address: SocketAddr, port: u16) -> Result<bool, EchoError> {
    let mut timeouts = 0;
    for _ in 0..REFUSALS_MAX {
        let asked = Instant::now();
        if ask(address, &[port], &[]).is_ok() {
            return Ok(true);
        }

        // A firewall that drops packets makes each try last, and a busy node never does.
        timeouts += usize::from(asked.elapsed() > DELIVERY_TIMEOUT);
        if timeouts == TRIES {
            break;
        }
        pause();
        ask(address, &[], &[])?;
    }
    Ok(false)
}

/// Has up to [`PORTS_MAX`] sockets probed, and returns those that received nothing.
fn unreachable_udp(
    address: SocketAddr,
    sockets: &[(&'static str, &UdpSocket)],
) -> Result<Vec<UnreachablePort>, EchoError> {
    let port = |socket: &UdpSocket| socket.local_addr().map_or(0, |bound| bound.port());
    let mut waiting: Vec<_> = sockets.to_vec();
    for _ in 0..TRIES {
        let ports: Vec<u16> = waiting.iter().map(|(_, socket)| port(socket)).collect();
        ask(address, &[], &ports)?;

        let deadline = Instant::now() + DELIVERY_TIMEOUT;
        while !waiting.is_empty() && Instant::now() < deadline {
            waiting.retain(|(_, socket)| !received_probe(socket, address));
            std::thread::sleep(POLL_INTERVAL);
        }
        if waiting.is_empty() {
            break;
        }
    }
    Ok(waiting
        .into_iter()
        .map(|(key, socket)| UnreachablePort {
            protocol: "UDP",
            port: port(socket),
            key,
        })
        .collect())
}

/// Whether the probe has arrived. Any other datagram is dropped, because this node does not know its senders yet.
fn received_probe(socket: &UdpSocket, from: SocketAddr) -> bool {
    let mut bytes = [0; 2];
    loop {
        match socket.recv_from(&mut bytes) {
            Ok((1, sender)) if bytes[0] == 0 && sender.ip() == from.ip() => return true,
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => return false,
            Ok(_) => {}
            // Any other error counts as no probe yet, and the caller polls again.
            Err(_) => return false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{ip_echo::serve, traffic::Traffic};
    use std::sync::Arc;

    fn bind() -> UdpSocket {
        let socket = UdpSocket::bind("127.0.0.1:0").expect("a free port");
        socket.set_nonblocking(true).expect("a setting");
        socket
    }

    #[test]
    fn a_node_that_is_busy_for_most_requests_is_not_taken_for_a_closed_port() {
        use std::io::{Read as _, Write as _};
        let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("a free port");
        let address = listener.local_addr().expect("bound");
        let response = crate::ip_echo::IpEchoResponse {
            public_ip: address.ip(),
            shred_version: None,
        };

        // It closes the first four connections, and the first four that name a port.
        let server = std::thread::spawn(move || {
            let mut refusals = [4, 4];
            loop {
                let mut stream = listener.accept().expect("a client").0;
                let mut request = [0; 21];
                stream.read_exact(&mut request).expect("a request");
                let has_port = request[4..6] != [0, 0];
                if refusals[usize::from(has_port)] > 0 {
                    refusals[usize::from(has_port)] -= 1;
                    continue;
                }
                stream.write_all(&response.encode()).expect("written");
                if has_port {
                    return;
                }
            }
        });

        let tcp = [("open", 7)];
        assert_eq!(
            unreachable(address, &Ports { tcp: &tcp, udp: &[] }).expect("an answer"),
            []
        );
        server.join().expect("no panic");
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn only_unreachable_ports_are_reported() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let address = listener.local_addr().expect("bound");
        tokio::spawn(serve(listener, 1, Arc::new(Traffic::default())));
        let open: Vec<UdpSocket> = (0..5).map(|_| bind()).collect();
        // A socket that hears only from an unrelated address, as behind a firewall.
        let walled = bind();
        walled.connect("127.0.0.1:9").expect("a filter");
        let listening = std::net::TcpListener::bind("127.0.0.1:0").expect("a free port");
        let closed = std::net::TcpListener::bind("127.0.0.1:0")
            .and_then(|free| free.local_addr())
            .expect("a free port");
        let walled_port = walled.local_addr().expect("bound").port();
        let tcp = [
            ("open", listening.local_addr().expect("bound").port()),
            ("closed", closed.port()),
        ];
        let unreached = tokio::task::spawn_blocking(move || {
            let open = open.iter().map(|socket| ("open", socket));
            let udp: Vec<_> = open.chain([("walled", &walled)]).collect();
            unreachable(address, &Ports { tcp: &tcp, udp: &udp })
        });
        let unreached = unreached.await.expect("no panic").expect("an answer");
        let named: Vec<String> = unreached.iter().map(UnreachablePort::to_string).collect();
        let expected = [
            format!("UDP port {walled_port} (--walled)"),
            format!("TCP port {} (--closed)", closed.port()),
        ];
        assert_eq!(named, expected);
    }
}
