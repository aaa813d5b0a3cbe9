//! Every socket of a validator, bound before anything starts.

use crate::bound::Bound;
use anyhow::bail;
use std::{
    net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener, TcpStream, UdpSocket},
    sync::Once,
    time::Duration,
};

/// The buffers that each UDP socket asks for, so that a burst of shreds survives a busy moment.
const BUFFER_BYTES: usize = 4 << 20;
/// The setting that caps them.
const BUFFER_SYSCTL: &str = if cfg!(target_os = "macos") { "kern.ipc.maxsockbuf" } else { "net.core.rmem_max" };
/// How many UDP ports offered by the system are tried for TCP, too.
const TWINS_TRIED: usize = 64;
/// How long a local server may take to accept a connection, when a port is checked.
const PROBE_TIMEOUT: Duration = Duration::from_millis(200);

/// The ports to bind. The system picks a free one for `None`, except that gRPC is then off.
#[derive(Clone, Copy, Debug, Default)]
pub struct Ports {
    pub gossip: Option<u16>,
    pub serve_repair: Option<u16>,
    pub tvu: Option<u16>,
    pub tvu_quic: Option<u16>,
    pub tpu: Option<u16>,
    pub tpu_quic: Option<u16>,
    pub tpu_vote: Option<u16>,
    pub repair: Option<u16>,
    pub rpc: Option<u16>,
    pub websocket: Option<u16>,
    pub metrics: Option<u16>,
    pub grpc: Option<u16>,
}

/// Every socket of a validator.
pub struct Sockets {
    pub gossip: UdpSocket,
    /// IP echo, TCP: the same port number as `gossip`, so that peers find it.
    pub ip_echo: TcpListener,
    /// Shreds, UDP.
    pub tvu: UdpSocket,
    /// Shreds, QUIC.
    pub tvu_quic: UdpSocket,
    /// Transactions, UDP.
    pub tpu: UdpSocket,
    /// Transactions, QUIC.
    pub tpu_quic: UdpSocket,
    /// Votes, UDP.
    pub tpu_vote: UdpSocket,
    /// This node's repair requests are sent from here.
    pub repair: UdpSocket,
    /// Other nodes' repair requests arrive here.
    pub serve_repair: UdpSocket,
    /// Bulk sync, TCP: the same port number as `serve_repair`, so that peers find it.
    pub sync: TcpListener,
    /// JSON-RPC.
    pub rpc: TcpListener,
    /// JSON-RPC over WebSocket.
    pub websocket: TcpListener,
    pub metrics: TcpListener,
    pub grpc: Option<TcpListener>,
}

impl Sockets {
    /// Binds all of them.
    ///
    /// # Errors
    /// If a port is taken or not allowed; the error says which, and what to do.
    pub fn bind(ports: impl Into<Ports>, ip: IpAddr) -> anyhow::Result<Self> {
        let ports: Ports = ports.into();
        let at = |port: Option<u16>| SocketAddr::new(ip, port.unwrap_or(0));
        let (gossip, ip_echo) = twins(at(ports.gossip), "gossip-port")?;
        let (serve_repair, sync) = twins(at(ports.serve_repair), "serve-repair-port")?;
        Ok(Self {
            gossip,
            ip_echo,
            tvu: udp(at(ports.tvu), "tvu-port")?,
            tvu_quic: udp(at(ports.tvu_quic), "tvu-quic-port")?,
            tpu: udp(at(ports.tpu), "tpu-port")?,
            tpu_quic: udp(at(ports.tpu_quic), "tpu-quic-port")?,
            tpu_vote: udp(at(ports.tpu_vote), "tpu-vote-port")?,
            repair: udp(at(ports.repair), "repair-port")?,
            serve_repair,
            sync,
            rpc: tcp(at(ports.rpc), "rpc-port")?,
            websocket: tcp(at(ports.websocket), "websocket-port")?,
            metrics: tcp(at(ports.metrics), "metrics-port")?,
            grpc: ports.grpc.map(|port| tcp(at(Some(port)), "grpc-port")).transpose()?,
        })
    }

    /// The addresses that they are bound to.
    ///
    /// # Errors
    /// If the system does not say.
    pub fn bound(&self) -> std::io::Result<Bound> {
        Ok(Bound {
            gossip: self.gossip.local_addr()?,
            tvu: self.tvu.local_addr()?,
            tvu_quic: self.tvu_quic.local_addr()?,
            tpu: self.tpu.local_addr()?,
            tpu_quic: self.tpu_quic.local_addr()?,
            tpu_vote: self.tpu_vote.local_addr()?,
            repair: self.repair.local_addr()?,
            serve_repair: self.serve_repair.local_addr()?,
            rpc: self.rpc.local_addr()?,
            websocket: self.websocket.local_addr()?,
            metrics: self.metrics.local_addr()?,
            grpc: self.grpc.as_ref().map(TcpListener::local_addr).transpose()?,
        })
    }
}

/// What the system's refusal to bind means, and what to do.
fn refused(error: std::io::Error, at: SocketAddr, key: &str) -> anyhow::Error {
    let (ip, port) = (at.ip(), at.port());
    let message = match error.kind() {
        std::io::ErrorKind::AddrNotAvailable => {
            format!("{ip} is not an address of this machine; set --bind-address to a local address")
        }
        _ => {
            format!("port {port} is in use or not permitted; stop the program using it, or choose a different --{key}")
        }
    };
    anyhow::Error::new(error).context(message)
}

/// Gives a socket the largest buffers that the system allows, and returns the size of its receive buffer.
///
/// # Errors
/// If the system does not report the size.
pub fn enlarge_buffers(socket: &UdpSocket) -> std::io::Result<usize> {
    let socket = socket2::SockRef::from(socket);
    // Linux clamps a request that is too large. macOS refuses it, and its default send buffer holds seven shreds.
    let sizes = || (0..6).map(|halvings| BUFFER_BYTES >> halvings);
    let _ = sizes().any(|bytes| socket.set_recv_buffer_size(bytes).is_ok());
    let _ = sizes().any(|bytes| socket.set_send_buffer_size(bytes).is_ok());
    socket.recv_buffer_size()
}

fn udp(at: SocketAddr, key: &str) -> anyhow::Result<UdpSocket> {
    let socket = UdpSocket::bind(at).map_err(|error| refused(error, at, key))?;
    let bytes = enlarge_buffers(&socket)?;
    if bytes < BUFFER_BYTES {
        static LOGGED: Once = Once::new();
        LOGGED.call_once(|| {
            tracing::info!(
                bytes,
                "UDP receive buffers are small; if shreds are lost under load, raise {BUFFER_SYSCTL} to {}",
                2 * BUFFER_BYTES
            );
        });
    }
    socket.set_nonblocking(true)?;
    Ok(socket)
}

fn tcp(at: SocketAddr, key: &str) -> anyhow::Result<TcpListener> {
    let listener = bind_exclusively(at).map_err(|error| refused(error, at, key))?;
    listener.set_nonblocking(true)?;
    Ok(listener)
}

/// Binds a TCP port on which no other server accepts connections.
///
/// The standard library sets `SO_REUSEADDR`, so that a restarted node gets its port back at once. On macOS that also
/// lets a loopback listener coexist with a wildcard one, and take its clients.
///
/// # Errors
/// If the port is in use or not permitted.
pub fn bind_exclusively(at: SocketAddr) -> std::io::Result<TcpListener> {
    if cfg!(target_os = "macos") && at.port() != 0 && is_served(at) {
        return Err(std::io::ErrorKind::AddrInUse.into());
    }
    TcpListener::bind(at)
}

/// Whether a server on this machine accepts connections to an address. An address of another machine is never dialed.
fn is_served(mut at: SocketAddr) -> bool {
    if at.ip().is_unspecified() {
        at.set_ip(Ipv4Addr::LOCALHOST.into());
    }
    let is_local = UdpSocket::bind((at.ip(), 0)).is_ok();
    is_local && TcpStream::connect_timeout(&at, PROBE_TIMEOUT).is_ok()
}

/// A UDP socket and a TCP listener with the same port number.
fn twins(at: SocketAddr, key: &str) -> anyhow::Result<(UdpSocket, TcpListener)> {
    if at.port() != 0 {
        return Ok((udp(at, key)?, tcp(at, key)?));
    }
    for _ in 0..TWINS_TRIED {
        let chosen = udp(at, key)?;
        if let Ok(twin) = tcp(chosen.local_addr()?, key) {
            return Ok((chosen, twin));
        }
    }
    bail!("the OS found no port that is free for both UDP and TCP; choose a free one with --{key}")
}

#[cfg(test)]
mod tests {
    use super::*;

    const IP: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

    #[test]
    fn both_buffers_of_a_socket_grow() {
        let socket = UdpSocket::bind((IP, 0)).expect("a free port");
        let sizes = socket2::SockRef::from(&socket);
        sizes.set_recv_buffer_size(4_096).and_then(|()| sizes.set_send_buffer_size(4_096)).expect("allowed");
        assert!(enlarge_buffers(&socket).expect("a size") >= 128 << 10);
        assert!(sizes.send_buffer_size().expect("a size") >= 128 << 10);
    }

    #[test]
    fn tcp_twins_have_the_port_numbers_of_gossip_and_serve_repair() {
        let sockets = Sockets::bind(Ports::default(), IP).expect("free ports");
        let bound = sockets.bound().expect("bound");
        assert_eq!(sockets.sync.local_addr().expect("bound"), bound.serve_repair);
        assert_eq!(sockets.ip_echo.local_addr().expect("bound"), bound.gossip);
    }

    #[test]
    fn an_address_of_another_machine_is_named_and_not_the_port() {
        let elsewhere = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));
        let error = Sockets::bind(Ports::default(), elsewhere).err().expect("not of this machine").to_string();
        assert!(error.contains("192.0.2.1") && error.contains("--bind-address"), "{error}");
    }

    #[test]
    fn a_tcp_port_that_is_taken_is_named() {
        let (udp, tcp) = twins((IP, 0).into(), "serve-repair-port").expect("a free port");
        let port = tcp.local_addr().expect("bound").port();
        drop(udp);
        let ports = Ports { serve_repair: Some(port), ..Ports::default() };
        let error = Sockets::bind(ports, IP).err().expect("the TCP port is taken").to_string();
        assert!(error.contains(&port.to_string()) && error.contains("--serve-repair-port"), "{error}");
    }

    #[test]
    fn a_port_of_a_wildcard_listener_is_not_taken_over_on_loopback() {
        let other = TcpListener::bind((Ipv4Addr::UNSPECIFIED, 0)).expect("a free port");
        let at = SocketAddr::new(IP, other.local_addr().expect("bound").port());
        assert!(is_served(at));
        assert_eq!(bind_exclusively(at).expect_err("it is taken").kind(), std::io::ErrorKind::AddrInUse);
    }
}
