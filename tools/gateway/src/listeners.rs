//! The gateway's ports. They can outlive a gateway, or close before it ends.

use anyhow::Context as _;
use axum::{
    Extension, Router,
    body::{Body, Bytes},
    extract::Request,
    middleware::{self, Next},
    response::Response,
};
use std::{
    collections::BTreeSet,
    io::{self, ErrorKind},
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener},
    os::fd::OwnedFd,
    panic::RefUnwindSafe,
    sync::Arc,
    time::Duration,
};
use sundog_net::{port_claim::PortClaim, sockets::bind_exclusively};
use sundog_server::{http_server, limited_listener::LimitedListener};

/// Connections on each port. When it is full, the longest idle one is closed, or the newcomer gets a 429.
const CONNECTIONS_MAX: usize = 1_024;
/// How long an HTTP connection may be silent.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
/// How often a port checks whether it must close.
const CLOSE_POLL: Duration = Duration::from_millis(20);

type Condition = Arc<dyn Fn() -> bool + Send + Sync + RefUnwindSafe>;

/// The gateway's ports. Two serve HTTP and WebSocket, but clients look for the WebSocket on the second. A free one
/// on loopback serves gRPC.
pub struct Listeners {
    listeners: Vec<TcpListener>,
    /// The RPC and WebSocket addresses that clients connect to.
    addresses: [SocketAddr; 2],
    pub(crate) grpc: TcpListener,
    grpc_address: SocketAddr,
    /// Reserves the ports, if they were picked as free ones.
    claim: Option<Arc<PortClaim>>,
    /// Set by [`Self::closed_when`].
    is_closed: Option<Condition>,
}

impl Listeners {
    /// Binds a port and the one above it, or `websocket`. Port 0 picks free ones.
    pub fn bind(ip: IpAddr, port: u16, websocket: Option<u16>) -> anyhow::Result<Self> {
        let claim = if port == 0 {
            Some(PortClaim::take(std::process::id() as u16)?)
        } else {
            None
        };
        let port = claim.as_ref().map_or(port, |claim| claim.port(0));
        let websocket = websocket
            .or(port.checked_add(1))
            .context("the WebSocket needs the port above --rpc-port")?;

        let client_ip = if ip.is_unspecified() {
            Ipv4Addr::LOCALHOST.into()
        } else {
            ip
        };
        let addresses = [port, websocket].map(|port| SocketAddr::new(client_ip, port));

        let bind = |port| bind_exclusively(SocketAddr::new(ip, port)).with_context(|| port_in_use(port));
        let listeners = vec![bind(port)?, bind(websocket)?];
        let grpc = bind_exclusively((Ipv4Addr::LOCALHOST, 0).into()).context("there is no free port for gRPC")?;
        let grpc_address = grpc.local_addr()?;
        Ok(Self {
            listeners,
            addresses,
            grpc,
            grpc_address,
            claim: claim.map(Arc::new),
            is_closed: None,
        })
    }

    pub fn rpc_url(&self) -> String {
        format!("http://{}", self.addresses[0])
    }

    pub fn websocket_url(&self) -> String {
        format!("ws://{}", self.addresses[1])
    }

    pub fn grpc_url(&self) -> String {
        format!("http://{}", self.grpc_address)
    }

    /// The ports that serve HTTP and WebSocket.
    pub fn ports(&self) -> Vec<u16> {
        let ports: BTreeSet<u16> = self.bound().map(|address| address.port()).collect();
        ports.into_iter().collect()
    }

    /// Another handle to the same sockets. A port stays bound until its last handle is dropped.
    pub fn try_clone(&self) -> io::Result<Self> {
        let listeners = self
            .listeners
            .iter()
            .map(TcpListener::try_clone)
            .collect::<io::Result<_>>()?;
        Ok(Self {
            listeners,
            grpc: self.grpc.try_clone()?,
            claim: self.claim.clone(),
            is_closed: self.is_closed.clone(),
            ..*self
        })
    }

    /// Another handle that has these ports too. They also get `::1`, to which Node may resolve `localhost`.
    pub fn with_ports(&self, ip: IpAddr, ports: &[u16]) -> anyhow::Result<Self> {
        let serves_localhost = ip == Ipv4Addr::LOCALHOST || ip == Ipv4Addr::UNSPECIFIED;
        let mut extended = self.try_clone()?;
        for &port in ports {
            if !extended.ports().contains(&port) {
                let listener = bind_exclusively(SocketAddr::new(ip, port)).with_context(|| port_in_use(port))?;
                extended.listeners.push(listener);
            }

            let ipv6 = SocketAddr::from((Ipv6Addr::LOCALHOST, port));
            if serves_localhost && !extended.bound().any(|bound| bound == ipv6) {
                match bind_exclusively(ipv6) {
                    Ok(listener) => extended.listeners.push(listener),
                    Err(error) if error.kind() == ErrorKind::AddrInUse => return Err(error).context(port_in_use(port)),
                    // The machine may have no IPv6.
                    Err(_) => {}
                }
            }
        }
        Ok(extended)
    }

    /// Makes the gateway look dead to HTTP clients once a condition holds, while it still follows the chain.
    pub fn closed_when(self, is_closed: impl Fn() -> bool + Send + Sync + RefUnwindSafe + 'static) -> Self {
        Self {
            is_closed: Some(Arc::new(is_closed)),
            ..self
        }
    }

    /// Whether a connection is waiting for a gateway to accept it.
    pub fn has_client(&self) -> io::Result<bool> {
        tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()?
            .block_on(async {
                let mut sockets = Vec::new();
                for socket in self.sockets() {
                    socket.set_nonblocking(true)?;
                    // Tokio's listener cannot report readiness without accepting, but its stream can.
                    let stream = OwnedFd::from(socket.try_clone()?).into();
                    sockets.push(tokio::net::TcpStream::from_std(stream)?);
                }
                let any = futures_util::future::select_all(sockets.iter().map(|socket| Box::pin(socket.readable())));
                Ok(tokio::time::timeout(Duration::from_millis(1), any).await.is_ok())
            })
    }

    /// Closes the connections that are waiting.
    pub fn drop_clients(&self) {
        for socket in self.sockets() {
            while socket.set_nonblocking(true).and_then(|()| socket.accept()).is_ok() {}
        }
    }

    /// Hands the HTTP ports to tasks of the current runtime.
    pub(crate) fn serve(&mut self, router: &Router) -> io::Result<()> {
        let mut router = router.clone();
        if let Some(is_closed) = self.is_closed.clone() {
            // A client that polls for the next validator must not get a response from this one.
            router = router.layer(middleware::from_fn(move |request: Request, next: Next| {
                let is_closed = is_closed();
                async move { if is_closed { hang_up() } else { next.run(request).await } }
            }));
        }

        for listener in self.listeners.drain(..) {
            listener.set_nonblocking(true)?;
            let listener = tokio::net::TcpListener::from_std(listener)?;
            let limited = LimitedListener::new(listener, CONNECTIONS_MAX, IDLE_TIMEOUT, Arc::default());
            let router = router.clone();
            let task = tokio::spawn(http_server::serve(limited, move |_, permit| {
                router.clone().layer(Extension(Arc::clone(permit)))
            }));
            if let Some(is_closed) = self.is_closed.clone() {
                tokio::spawn(async move {
                    while !is_closed() {
                        tokio::time::sleep(CLOSE_POLL).await;
                    }
                    task.abort();
                });
            }
        }
        Ok(())
    }

    fn sockets(&self) -> impl Iterator<Item = &TcpListener> {
        self.listeners.iter().chain([&self.grpc])
    }

    fn bound(&self) -> impl Iterator<Item = SocketAddr> {
        self.listeners.iter().flat_map(TcpListener::local_addr)
    }
}

/// A response that closes the connection instead.
fn hang_up() -> Response {
    let failing = futures_util::stream::iter([Err::<Bytes, _>(io::Error::other("closed"))]);
    Response::new(Body::from_stream(failing))
}

fn port_in_use(port: u16) -> String {
    format!("cannot listen on port {port}; stop what uses it, or change --rpc-port")
}
