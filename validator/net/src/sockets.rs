//! Every socket of a validator, bound before anything starts.

use crate::bound::Bound;
use anyhow::bail;
use std::{
    net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener, TcpStream, UdpSocket},
    ops::Range,
    sync::Once,
    time::Duration,
};

/// The buffers that each UDP socket asks for, so that a burst of shreds survives a busy moment.
const BUFFER_BYTES: usize = 4 << 20;
/// How many buffer sizes are tried, each half of the one before.
const BUFFER_ATTEMPTS_MAX: u32 = 6;
/// The system setting that caps the buffers.
const BUFFER_SYSCTL: &str = if cfg!(target_os = "macos") {
    "kern.ipc.maxsockbuf"
} else {
    "net.core.rmem_max"
};
/// How many ephemeral UDP ports are tried, in search of one whose number is also free for TCP.
const PORT_ATTEMPTS_MAX: usize = 64;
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

/// Exceptions to the rule that all sockets share one address, and that the system replaces a busy port.
#[derive(Clone, Debug, Default)]
pub struct Placement {
    /// The address of JSON-RPC and WebSockets, and by default of gRPC.
    pub rpc_address: Option<IpAddr>,
    pub grpc_address: Option<IpAddr>,
    /// The address of the metrics port.
    pub metrics_address: Option<IpAddr>,
    /// Sockets without a fixed port get the first free one in this range, whatever they prefer.
    pub port_range: Option<Range<u16>>,
    /// Without `port_range`, a socket whose preferred port is busy gets the first free one in this range.
    pub fallback_range: Option<Range<u16>>,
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
    /// Binds all of them to `ip`, with the exceptions of a [`Placement`]. A socket without a fixed port gets its preferred
    /// one if that is free.
    ///
    /// # Errors
    /// If fixed ports are taken or not allowed, with a line for each, or if the range has too few free ports.
    pub fn bind(fixed: Ports, preferred: Ports, ip: IpAddr, placement: &Placement) -> anyhow::Result<Self> {
        let mut services = Service::all(fixed);
        let [.., rpc, websocket, metrics, grpc] = &mut services;
        metrics.own_address = placement.metrics_address;
        grpc.own_address = placement.grpc_address.or(placement.rpc_address);
        for service in [rpc, websocket] {
            service.own_address = placement.rpc_address;
        }

        // Fixed ports come first, so that no other socket takes one of them.
        let mut errors = Vec::new();
        for service in &mut services {
            if let Some(port) = service.port
                && port != 0
                && let Err(error) = service.bind(ip, port)
            {
                errors.push(error);
            }
        }
        report_together(errors)?;

        // Preferred ports come next, unless a port range overrides them. A busy one is not an error.
        if placement.port_range.is_none() {
            for (service, preferred) in services.iter_mut().zip(Service::all(preferred)) {
                if service.port.is_none()
                    && let Some(port) = preferred.port
                    && service.bind(ip, port).is_err()
                {
                    service.busy_port = Some(port);
                }
            }
        }

        // The remaining services take any free port. Only gRPC is optional: it stays off without a port setting.
        let [required @ .., grpc] = &mut services;
        let grpc = if grpc.port.is_some() { Some(grpc) } else { None };
        for service in required.iter_mut().chain(grpc) {
            if service.is_bound() {
                continue;
            }

            let port = match placement.port_range.as_ref().or(placement.fallback_range.as_ref()) {
                Some(range) if service.port.is_none() => service.bind_within(ip, range)?,
                _ => service.bind(ip, 0)?,
            };
            if let Some(busy) = service.busy_port {
                tracing::warn!("port {busy} is taken, so --{} is {port}", service.key);
            }
        }

        Ok(Self::from_services(services).expect("every required service is bound"))
    }

    fn from_services(services: [Service; 12]) -> Option<Self> {
        let [
            gossip,
            serve_repair,
            tvu,
            tvu_quic,
            tpu,
            tpu_quic,
            tpu_vote,
            repair,
            rpc,
            websocket,
            metrics,
            grpc,
        ] = services;
        Some(Self {
            gossip: gossip.udp?,
            ip_echo: gossip.tcp?,
            tvu: tvu.udp?,
            tvu_quic: tvu_quic.udp?,
            tpu: tpu.udp?,
            tpu_quic: tpu_quic.udp?,
            tpu_vote: tpu_vote.udp?,
            repair: repair.udp?,
            serve_repair: serve_repair.udp?,
            sync: serve_repair.tcp?,
            rpc: rpc.tcp?,
            websocket: websocket.tcp?,
            metrics: metrics.tcp?,
            grpc: grpc.tcp,
        })
    }

    /// The addresses that they are bound to.
    ///
    /// # Errors
    /// If the OS cannot report a socket's address.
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

#[derive(Clone, Copy)]
enum Transport {
    Udp,
    Tcp,
    Both,
}

/// One port setting, with its sockets once they are bound.
struct Service {
    /// The name of its command-line flag.
    key: &'static str,
    transport: Transport,
    /// The configured port. 0 asks the OS for any free one.
    port: Option<u16>,
    /// Its address, if that is not the node's.
    own_address: Option<IpAddr>,
    /// The preferred port, if it was taken.
    busy_port: Option<u16>,
    udp: Option<UdpSocket>,
    tcp: Option<TcpListener>,
}

impl Service {
    fn all(ports: Ports) -> [Self; 12] {
        let rows = [
            ("gossip-port", Transport::Both, ports.gossip),
            ("serve-repair-port", Transport::Both, ports.serve_repair),
            ("tvu-port", Transport::Udp, ports.tvu),
            ("tvu-quic-port", Transport::Udp, ports.tvu_quic),
            ("tpu-port", Transport::Udp, ports.tpu),
            ("tpu-quic-port", Transport::Udp, ports.tpu_quic),
            ("tpu-vote-port", Transport::Udp, ports.tpu_vote),
            ("repair-port", Transport::Udp, ports.repair),
            ("rpc-port", Transport::Tcp, ports.rpc),
            ("websocket-port", Transport::Tcp, ports.websocket),
            ("metrics-port", Transport::Tcp, ports.metrics),
            ("grpc-port", Transport::Tcp, ports.grpc),
        ];
        rows.map(|(key, transport, port)| Self {
            key,
            transport,
            port,
            own_address: None,
            busy_port: None,
            udp: None,
            tcp: None,
        })
    }

    const fn is_bound(&self) -> bool {
        self.udp.is_some() || self.tcp.is_some()
    }

    /// Binds the first free port in a range, and returns it. Binding is the only test for a free port that cannot race
    /// with another node in the same range.
    fn bind_within(&mut self, ip: IpAddr, range: &Range<u16>) -> anyhow::Result<u16> {
        for port in range.clone() {
            match self.bind(ip, port) {
                Err(error) if error.is::<PortTaken>() => {}
                bound => return bound,
            }
        }
        bail!(
            "no port in the range {}-{} is free for --{}; choose a wider range",
            range.start,
            range.end,
            self.key
        )
    }

    /// Binds `port`, or any free port if that is 0, and returns the port that it got.
    fn bind(&mut self, ip: IpAddr, port: u16) -> anyhow::Result<u16> {
        let at = SocketAddr::new(self.own_address.unwrap_or(ip), port);
        let bound = match self.transport {
            Transport::Udp => self.udp.insert(bind_udp(at, self.key)?).local_addr(),
            Transport::Tcp => self.tcp.insert(bind_tcp(at, self.key)?).local_addr(),
            Transport::Both => {
                let (socket, listener) = bind_udp_and_tcp(at, self.key)?;
                self.tcp = Some(listener);
                self.udp.insert(socket).local_addr()
            }
        };
        Ok(bound?.port())
    }
}

/// A failure to bind that would not happen on another port.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct PortTaken(String);

/// Combines the errors into one, so that the user can fix all ports at once.
fn report_together(mut errors: Vec<anyhow::Error>) -> anyhow::Result<()> {
    // A wrong address gives every port the same error.
    errors.dedup_by_key(|error| error.to_string());

    if errors.len() > 1 {
        let lines: Vec<String> = errors.iter().map(|error| format!("{error:#}")).collect();
        if errors.iter().any(anyhow::Error::is::<PortTaken>) {
            bail!(PortTaken(lines.join("\n")));
        }
        bail!(lines.join("\n"));
    }

    match errors.pop() {
        Some(error) => Err(error),
        None => Ok(()),
    }
}

/// Adds the likely cause and the remedy to the OS's error.
fn explain_bind_error(error: std::io::Error, at: SocketAddr, key: &str) -> anyhow::Error {
    let ip = at.ip();
    let port = at.port();
    if error.kind() == std::io::ErrorKind::AddrNotAvailable {
        let message = format!("{ip} is not an address of this machine; set --bind-address to a local address");
        return anyhow::Error::new(error).context(message);
    }
    let message =
        format!("port {port} is in use or not permitted; stop the program using it, or choose a different --{key}");
    anyhow::Error::new(error).context(PortTaken(message))
}

/// Gives a socket the largest buffers that the system allows, and returns the size of its receive buffer.
///
/// # Errors
/// If the system does not report the size.
pub fn enlarge_buffers(socket: &UdpSocket) -> std::io::Result<usize> {
    let socket = socket2::SockRef::from(socket);
    // Linux clamps a request that is too large. macOS refuses it, and its default send buffer holds seven shreds.
    let sizes = || (0..BUFFER_ATTEMPTS_MAX).map(|halvings| BUFFER_BYTES >> halvings);
    let _ = sizes().any(|bytes| socket.set_recv_buffer_size(bytes).is_ok());
    let _ = sizes().any(|bytes| socket.set_send_buffer_size(bytes).is_ok());
    socket.recv_buffer_size()
}

fn bind_udp(at: SocketAddr, key: &str) -> anyhow::Result<UdpSocket> {
    let socket = UdpSocket::bind(at).map_err(|error| explain_bind_error(error, at, key))?;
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

fn bind_tcp(at: SocketAddr, key: &str) -> anyhow::Result<TcpListener> {
    let listener = bind_exclusively(at).map_err(|error| explain_bind_error(error, at, key))?;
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
    is_own_address(at.ip()) && TcpStream::connect_timeout(&at, PROBE_TIMEOUT).is_ok()
}

/// Whether an address is one of this machine's. Only those can be bound.
#[must_use]
pub fn is_own_address(ip: IpAddr) -> bool {
    let ip = ip.to_canonical();
    ip.is_loopback() || ip.is_unspecified() || UdpSocket::bind((ip, 0)).is_ok()
}

/// A UDP socket and a TCP listener with the same port number.
fn bind_udp_and_tcp(at: SocketAddr, key: &str) -> anyhow::Result<(UdpSocket, TcpListener)> {
    if at.port() != 0 {
        return Ok((bind_udp(at, key)?, bind_tcp(at, key)?));
    }

    // The OS picks a free port for one protocol at a time, so the TCP port of that number may be taken.
    for _ in 0..PORT_ATTEMPTS_MAX {
        let chosen = bind_udp(at, key)?;
        if let Ok(listener) = bind_tcp(chosen.local_addr()?, key) {
            return Ok((chosen, listener));
        }
    }
    bail!("the OS found no port that is free for both UDP and TCP; choose a free one with --{key}")
}

#[cfg(test)]
mod tests {
    use super::*;

    const IP: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

    fn bind(fixed: Ports, preferred: Ports, ip: IpAddr) -> anyhow::Result<Sockets> {
        Sockets::bind(fixed, preferred, ip, &Placement::default())
    }

    #[test]
    fn both_buffers_of_a_socket_grow() {
        let socket = UdpSocket::bind((IP, 0)).expect("a free port");
        let sizes = socket2::SockRef::from(&socket);
        sizes
            .set_recv_buffer_size(4_096)
            .and_then(|()| sizes.set_send_buffer_size(4_096))
            .expect("allowed");
        assert!(enlarge_buffers(&socket).expect("a size") >= 128 << 10);
        assert!(sizes.send_buffer_size().expect("a size") >= 128 << 10);
    }

    #[test]
    fn tcp_listeners_share_the_port_numbers_of_gossip_and_serve_repair() {
        let sockets = bind(Ports::default(), Ports::default(), IP).expect("free ports");
        let bound = sockets.bound().expect("bound");
        assert_eq!(sockets.sync.local_addr().expect("bound"), bound.serve_repair);
        assert_eq!(sockets.ip_echo.local_addr().expect("bound"), bound.gossip);
    }

    #[test]
    fn a_bind_error_for_a_foreign_address_blames_the_address_not_the_port() {
        let elsewhere = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));
        let error = bind(Ports::default(), Ports::default(), elsewhere)
            .err()
            .expect("not of this machine")
            .to_string();
        assert!(
            error.contains("192.0.2.1") && error.contains("--bind-address"),
            "{error}"
        );
    }

    #[test]
    fn a_tcp_port_that_is_taken_is_named() {
        let (udp, tcp) = bind_udp_and_tcp((IP, 0).into(), "serve-repair-port").expect("a free port");
        let port = tcp.local_addr().expect("bound").port();
        drop(udp);
        let ports = Ports {
            serve_repair: Some(port),
            ..Ports::default()
        };
        let error = bind(ports, Ports::default(), IP)
            .err()
            .expect("the TCP port is taken")
            .to_string();
        assert!(
            error.contains(&port.to_string()) && error.contains("--serve-repair-port"),
            "{error}"
        );
    }

    #[test]
    fn a_port_of_a_wildcard_listener_is_not_taken_over_on_loopback() {
        let other = TcpListener::bind((Ipv4Addr::UNSPECIFIED, 0)).expect("a free port");
        let at = SocketAddr::new(IP, other.local_addr().expect("bound").port());
        assert!(is_served(at));
        assert_eq!(
            bind_exclusively(at).expect_err("it is taken").kind(),
            std::io::ErrorKind::AddrInUse
        );
    }

    #[test]
    fn busy_ports_are_reported_together_if_fixed_and_replaced_if_preferred() {
        let first = bind(Ports::default(), Ports::default(), IP).expect("free ports");
        let taken = first.bound().expect("bound");
        let [gossip, tvu, metrics] = [taken.gossip, taken.tvu, taken.metrics].map(|at| Some(at.port()));
        let busy = Ports {
            gossip,
            tvu,
            metrics,
            ..Ports::default()
        };

        let error = bind(busy, Ports::default(), IP)
            .err()
            .expect("they are taken")
            .to_string();
        assert!(
            ["--gossip-port", "--tvu-port", "--metrics-port"]
                .iter()
                .all(|flag| error.contains(flag)),
            "{error}"
        );
        bind(Ports::default(), busy, IP).expect("others are free");
    }

    #[test]
    fn a_range_holds_every_port_that_is_not_fixed_or_is_reported_as_too_small() {
        let claim = crate::port_claim::PortClaim::take(700).expect("free ports");
        let range = claim.port(0)..claim.port(11);
        let placement = Placement {
            port_range: Some(range.clone()),
            ..Placement::default()
        };
        let fixed = Ports {
            tvu: Some(claim.port(0)),
            ..Ports::default()
        };
        let sockets = Sockets::bind(fixed, Ports::default(), IP, &placement).expect("there is room");
        let bound = sockets.bound().expect("bound");
        assert!(
            bound.between_nodes().iter().all(|at| range.contains(&at.port())),
            "{bound:?}"
        );
        assert_eq!(bound.tvu.port(), claim.port(0));

        let full = Sockets::bind(Ports::default(), Ports::default(), IP, &placement)
            .err()
            .expect("it is full");
        assert!(full.to_string().contains("a wider range"), "{full}");
    }

    #[test]
    fn a_free_preferred_port_is_used_unless_another_service_names_it() {
        let claim = crate::port_claim::PortClaim::take(500).expect("free ports");
        let preferred = Ports {
            gossip: Some(claim.port(0)),
            tvu: Some(claim.port(1)),
            ..Ports::default()
        };
        let fixed = Ports {
            rpc: preferred.gossip,
            ..Ports::default()
        };
        let bound = bind(fixed, preferred, IP).expect("no conflict").bound().expect("bound");
        assert_eq!([bound.rpc.port(), bound.tvu.port()], [claim.port(0), claim.port(1)]);
    }
}
