//! A small TCP server on a thread of its own, and the address at which this machine reaches a server.

use std::{
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener},
    time::Duration,
};
use tokio::{net::TcpStream, task::JoinSet};

/// The pause after a failed accept, which usually means that the process is out of file descriptors.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(50);

/// Serves connections until `end` completes. Its output is dropped after the port and all connections are closed.
///
/// A connection beyond `connections_max` is closed at once.
pub fn spawn<F: Future<Output = io::Result<()>> + Send + 'static>(
    listener: TcpListener,
    connections_max: usize,
    serve: impl Fn(TcpStream) -> F + Send + 'static,
    end: impl Future + Send + 'static,
) -> io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    listener.set_nonblocking(true)?;
    let listener = runtime.block_on(async { tokio::net::TcpListener::from_std(listener) })?;

    let accept = async move {
        let mut connections = JoinSet::new();
        loop {
            let accepted = listener.accept().await;
            while connections.try_join_next().is_some() {}
            match accepted {
                Ok((stream, _)) if connections.len() < connections_max => drop(connections.spawn(serve(stream))),
                Ok(_) => {}
                Err(_) => tokio::time::sleep(ACCEPT_BACKOFF).await,
            }
        }
    };
    let run = move || {
        let _output = runtime.block_on(async {
            tokio::select! { output = end => output, never = accept => never }
        });
        drop(runtime);
    };
    std::thread::Builder::new().name("server".into()).spawn(run).map(drop)
}

/// Where this machine reaches a server, which may listen on all of its addresses.
pub fn reached(address: SocketAddr) -> SocketAddr {
    match address.ip() {
        IpAddr::V4(Ipv4Addr::UNSPECIFIED) => (Ipv4Addr::LOCALHOST, address.port()).into(),
        IpAddr::V6(Ipv6Addr::UNSPECIFIED) => (Ipv6Addr::LOCALHOST, address.port()).into(),
        _ => address,
    }
}
