//! Serves the requests of other nodes. Nothing is sent anywhere but to the client's own address, which its TCP
//! connection proves.

use super::{HEADER, IpEchoResponse, PORTS_MAX, REQUEST_BYTES, Request, TIMEOUT};
use crate::traffic::{Refused, Traffic};
use std::{
    collections::BTreeSet,
    io,
    net::{IpAddr, SocketAddr},
    sync::{Arc, Mutex},
    time::Duration,
};
use sundog_types::lock;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpListener, TcpStream, UdpSocket},
    sync::Semaphore,
};

/// Requests served at a time, over all clients, as in Agave. Further connections are closed at once.
pub(crate) const CONNECTIONS_MAX: usize = 2_048;

/// The pause after a failed `accept`, so that running out of file descriptors causes no busy loop.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);

/// How many bytes are read from a web client before its connection is closed.
const WEB_BYTES_MAX: u64 = 8_192;

/// The response to clients that mistake this for a web server.
const NO_WEB_SERVER: &[u8] = b"HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\nContent-Length: 93\r\nConnection: close\r\n\r\nThis is the IP echo of a Solana gossip port, no web server; JSON-RPC listens on its own port\n";

/// Addresses that have a request open. Each may have one, except this machine's own, where many nodes may run.
#[derive(Clone, Default)]
struct ActiveAddresses(Arc<Mutex<BTreeSet<IpAddr>>>);

/// The open request of an address, which may send another once this is dropped.
struct AddressPermit {
    active: ActiveAddresses,
    ip: IpAddr,
}

impl ActiveAddresses {
    /// At most [`CONNECTIONS_MAX`] addresses are listed: each has a connection.
    fn try_acquire(&self, ip: IpAddr, local_ip: Option<IpAddr>) -> Option<AddressPermit> {
        let is_own = ip.is_loopback() || local_ip == Some(ip);
        if !is_own && !lock(&self.0).insert(ip) {
            return None;
        }
        Some(AddressPermit {
            active: self.clone(),
            ip,
        })
    }
}

impl Drop for AddressPermit {
    fn drop(&mut self) {
        lock(&self.active.0).remove(&self.ip);
    }
}

/// Serves requests until the runtime ends.
pub async fn serve(listener: TcpListener, shred_version: u16, traffic: Arc<Traffic>) -> io::Result<()> {
    serve_at_most(CONNECTIONS_MAX, listener, shred_version, traffic).await
}

async fn serve_at_most(
    connections: usize,
    listener: TcpListener,
    shred_version: u16,
    traffic: Arc<Traffic>,
) -> io::Result<()> {
    let permits = Arc::new(Semaphore::new(connections));
    let active = ActiveAddresses::default();
    loop {
        let Ok((stream, from)) = listener.accept().await else {
            tokio::time::sleep(ACCEPT_BACKOFF).await;
            continue;
        };
        let Ok(permit) = Arc::clone(&permits).try_acquire_owned() else {
            traffic.refuse(Refused::Connection);
            continue;
        };
        let local_ip = stream.local_addr().ok().map(|local| local.ip().to_canonical());
        let Some(address_permit) = active.try_acquire(from.ip().to_canonical(), local_ip) else {
            traffic.refuse(Refused::ConnectionOfAddress);
            continue;
        };

        let traffic = Arc::clone(&traffic);
        tokio::spawn(async move {
            let result = tokio::time::timeout(TIMEOUT, respond(stream, from, shred_version)).await;
            if !matches!(result, Ok(Ok(()))) {
                traffic.refuse(Refused::Stream);
            }
            drop(permit);
            drop(address_permit);
        });
    }
}

async fn respond(mut stream: TcpStream, from: SocketAddr, shred_version: u16) -> io::Result<()> {
    let mut bytes = [0; REQUEST_BYTES];
    stream.read_exact(&mut bytes[..HEADER.len()]).await?;
    if matches!(&bytes[..HEADER.len()], b"GET " | b"POST" | b"HEAD") {
        stream.write_all(NO_WEB_SERVER).await?;
        stream.shutdown().await?;
        // Closing with unread bytes would reset the connection, and the text could be lost.
        tokio::io::copy(&mut stream.take(WEB_BYTES_MAX), &mut tokio::io::sink()).await?;
        return Ok(());
    }

    stream.read_exact(&mut bytes[HEADER.len()..]).await?;
    let request = Request::decode(&bytes).ok_or(io::ErrorKind::InvalidData)?;
    let ip = from.ip();
    probe_udp(stream.local_addr()?.ip(), ip, &request.udp).await?;
    probe_tcp(ip, &request.tcp).await?;

    let response = IpEchoResponse {
        public_ip: ip.to_canonical(),
        shred_version: Some(shred_version),
    };
    // Write it all at once, because Agave's client reads only once.
    stream.write_all(&response.encode()).await?;
    stream.shutdown().await
}

/// Sends one byte to each port.
async fn probe_udp(local_ip: IpAddr, ip: IpAddr, ports: &[u16; PORTS_MAX]) -> io::Result<()> {
    let ports: Vec<u16> = ports.iter().copied().filter(|port| *port != 0).collect();
    if ports.is_empty() {
        return Ok(());
    }
    let socket = UdpSocket::bind((local_ip, 0)).await?;
    for port in ports {
        // The client sees for itself whether it arrives.
        let _ = socket.send_to(&[0], (ip, port)).await;
    }
    Ok(())
}

/// Connects to each port and closes again.
async fn probe_tcp(ip: IpAddr, ports: &[u16; PORTS_MAX]) -> io::Result<()> {
    for port in ports.iter().filter(|port| **port != 0) {
        TcpStream::connect((ip, *port)).await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ip_echo::{EchoError, ask};

    async fn server() -> (SocketAddr, Arc<Traffic>) {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let address = listener.local_addr().expect("bound");
        let traffic = Arc::new(Traffic::default());
        tokio::spawn(serve(listener, 1_337, Arc::clone(&traffic)));
        (address, traffic)
    }

    async fn ask_async(address: SocketAddr, tcp: &[u16], udp: &[u16]) -> Result<IpEchoResponse, EchoError> {
        let tcp = tcp.to_vec();
        let udp = udp.to_vec();
        tokio::task::spawn_blocking(move || ask(address, &tcp, &udp))
            .await
            .expect("no panic")
    }

    #[tokio::test]
    async fn ip_echo_returns_the_address_and_shred_version_and_probes_the_ports() {
        let (address, _) = server().await;
        let udp = UdpSocket::bind("127.0.0.1:0").await.expect("a free port");
        let tcp = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let tcp_port = tcp.local_addr().expect("bound").port();
        let udp_port = udp.local_addr().expect("bound").port();

        let response = ask_async(address, &[tcp_port], &[udp_port]).await.expect("an answer");
        assert_eq!(
            response,
            IpEchoResponse {
                public_ip: [127, 0, 0, 1].into(),
                shred_version: Some(1_337)
            }
        );
        let mut byte = [9; 2];
        let (length, _) = udp.recv_from(&mut byte).await.expect("a byte");
        assert_eq!((length, byte[0]), (1, 0));
        tcp.accept().await.expect("a connection");
    }

    #[tokio::test]
    async fn an_unreachable_tcp_port_suppresses_the_response() {
        let (address, traffic) = server().await;
        let free = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let port = free.local_addr().expect("bound").port();
        drop(free);
        let error = ask_async(address, &[port], &[]).await.unwrap_err();
        assert!(
            matches!(&error, EchoError::NoAnswer { tcp, .. } if *tcp == [port]),
            "{error}"
        );
        while traffic.refused(Refused::Stream) == 0 {
            tokio::task::yield_now().await;
        }
    }

    #[tokio::test]
    async fn an_http_client_gets_an_explanatory_400() {
        let (address, _) = server().await;
        let mut stream = TcpStream::connect(address).await.expect("connects");
        stream.write_all(b"GET / HTTP/1.1\r\n").await.expect("written");
        let mut text = Vec::new();
        // A reset after the text is fine: not all of the request was read.
        let _ = stream.read_to_end(&mut text).await;
        let text = String::from_utf8(text).expect("text");
        let (head, body) = text.split_once("\r\n\r\n").expect("a head and a body");
        assert!(head.starts_with("HTTP/1.1 400 "), "{head}");
        assert!(
            head.contains(&format!("Content-Length: {}\r\n", body.len())),
            "{head} of {}",
            body.len()
        );
    }

    #[tokio::test]
    async fn a_malformed_request_closes_the_connection() {
        let (address, traffic) = server().await;
        let mut stream = TcpStream::connect(address).await.expect("connects");
        stream.write_all(&[7; REQUEST_BYTES]).await.expect("written");
        assert_eq!(stream.read(&mut [0; 1]).await.unwrap_or(0), 0);
        while traffic.refused(Refused::Stream) == 0 {
            tokio::task::yield_now().await;
        }
    }

    #[tokio::test]
    async fn connections_over_the_limit_are_closed_until_a_permit_is_released() {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let address = listener.local_addr().expect("bound");
        let traffic = Arc::new(Traffic::default());
        tokio::spawn(serve_at_most(1, listener, 1, Arc::clone(&traffic)));
        let first = TcpStream::connect(address).await.expect("connects");
        let mut second = TcpStream::connect(address).await.expect("connects");
        assert_eq!(second.read(&mut [0; 1]).await.unwrap_or(0), 0);
        assert_eq!(traffic.refused(Refused::Connection), 1);
        drop(first);
        while ask_async(address, &[], &[]).await.is_err() {
            tokio::task::yield_now().await;
        }
    }

    #[test]
    fn each_address_except_this_machines_has_one_request_at_a_time() {
        let active = ActiveAddresses::default();
        let far = IpAddr::from([203, 0, 113, 9]);
        let address_permit = active.try_acquire(far, None).expect("the first");
        assert!(active.try_acquire(far, None).is_none());
        assert!(active.try_acquire([203, 0, 113, 8].into(), None).is_some());
        drop(address_permit);
        assert!(active.try_acquire(far, None).is_some());
        let own = [(); 2].map(|()| active.try_acquire(far, Some(far)));
        assert!(own.iter().all(Option::is_some));
        let here = IpAddr::from([127, 0, 0, 1]);
        let permits: Vec<_> = (0..CONNECTIONS_MAX + 1)
            .filter_map(|_| active.try_acquire(here, None))
            .collect();
        assert_eq!(
            permits.len(),
            CONNECTIONS_MAX + 1,
            "the capacity of all is the semaphore's"
        );
    }
}
