//! The console's side of the operator port. Its calls block.

use super::{ALPN, Accepted, REQUEST_BYTES_MAX, Refusal, Request, Response};
use rustls::{ClientConfig, ClientConnection, StreamOwned, pki_types::ServerName};
use solana_keypair::Keypair;
use std::{
    io::{self, BufRead as _, BufReader, Read, Write},
    net::{SocketAddr, TcpStream},
    sync::Arc,
    time::{Duration, Instant},
};
use sundog_net::tls::{Credentials, TlsError, tcp_identity};
use sundog_types::Pubkey;
use sundog_types::quote::quote;

/// How long a request may take from start to finish: three round trips between continents, and a lost packet.
const EXCHANGE_TIMEOUT: Duration = Duration::from_secs(3);
const RESPONSE_BYTES_MAX: u64 = 4_096;

/// Why a request failed. Each message is a sentence without its subject, which is the node's name.
#[derive(Debug, thiserror::Error)]
pub enum OrderError {
    /// The connection failed. The node may or may not have received the request.
    #[error("does not respond on its operator port {address} ({source}); allow TCP from the console to that port")]
    Unreachable { address: SocketAddr, source: io::Error },
    /// Another node has taken that address.
    #[error("is no longer at {0}; repeat the command once `sundog status` shows it again")]
    OtherIdentity(SocketAddr),
    /// The node refused it.
    #[error("{explanation}")]
    Refused { reason: String, explanation: String },
}

/// Sends requests that are authenticated with an operator's key.
#[derive(Clone)]
pub struct Operator(Arc<ClientConfig>);

impl Operator {
    /// An operator with this key.
    ///
    /// # Errors
    /// If the key cannot be used.
    pub fn new(key: &Keypair) -> Result<Self, TlsError> {
        Ok(Self(Credentials::new(key)?.tls_client(ALPN)?))
    }

    /// Sends a request to the node at `address`, once that has proved to have this `identity`.
    ///
    /// # Errors
    /// If the node cannot be reached, is another one, or refuses.
    pub fn send(&self, address: SocketAddr, identity: &Pubkey, request: &Request) -> Result<Accepted, OrderError> {
        let mut line = serde_json::to_vec(request).expect("a request serializes");
        line.push(b'\n');
        if line.len() >= REQUEST_BYTES_MAX {
            return into_result(Response::from(Err(Refusal::Oversized)));
        }
        self.send_line(address, identity, &line)
    }

    /// Sends a request that is already encoded, without checking it.
    ///
    /// # Errors
    /// If the node cannot be reached, has another identity, or refuses the request.
    pub fn send_line(&self, address: SocketAddr, identity: &Pubkey, line: &[u8]) -> Result<Accepted, OrderError> {
        let unreachable = |source| OrderError::Unreachable { address, source };
        let stream = self.connect(address).map_err(unreachable)?;
        if tcp_identity(&stream.conn, ALPN) != Some(*identity) {
            return Err(OrderError::OtherIdentity(address));
        }
        into_result(exchange(stream, line).map_err(unreachable)?)
    }

    fn connect(&self, address: SocketAddr) -> io::Result<StreamOwned<ClientConnection, TimedSocket>> {
        let deadline = Instant::now() + EXCHANGE_TIMEOUT;
        let mut socket = TimedSocket {
            stream: TcpStream::connect_timeout(&address, EXCHANGE_TIMEOUT)?,
            deadline,
        };
        socket.stream.set_nodelay(true)?;

        let name = ServerName::from(address.ip());
        let mut connection = ClientConnection::new(Arc::clone(&self.0), name).map_err(io::Error::other)?;
        while connection.is_handshaking() {
            connection.complete_io(&mut socket)?;
        }
        Ok(StreamOwned::new(connection, socket))
    }
}

/// A socket with one deadline. A timeout for each read would let a peer that trickles its bytes hold the console.
struct TimedSocket {
    stream: TcpStream,
    deadline: Instant,
}

impl TimedSocket {
    fn time_left(&self) -> io::Result<Duration> {
        let left = self.deadline.saturating_duration_since(Instant::now());
        if left.is_zero() {
            Err(io::ErrorKind::TimedOut.into())
        } else {
            Ok(left)
        }
    }
}

impl Read for TimedSocket {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.stream.set_read_timeout(Some(self.time_left()?))?;
        self.stream.read(buffer).map_err(as_timeout)
    }
}

impl Write for TimedSocket {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.stream.set_write_timeout(Some(self.time_left()?))?;
        self.stream.write(bytes).map_err(as_timeout)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.stream.flush()
    }
}

/// Unix reports a socket's timeout as `WouldBlock`.
fn as_timeout(error: io::Error) -> io::Error {
    if error.kind() == io::ErrorKind::WouldBlock {
        io::ErrorKind::TimedOut.into()
    } else {
        error
    }
}

fn exchange(mut stream: StreamOwned<ClientConnection, TimedSocket>, request: &[u8]) -> io::Result<Response> {
    stream.write_all(request)?;
    stream.flush()?;

    let mut response = String::new();
    BufReader::new(stream.take(RESPONSE_BYTES_MAX)).read_line(&mut response)?;
    Ok(serde_json::from_str(&response)?)
}

fn into_result(response: Response) -> Result<Accepted, OrderError> {
    match response {
        Response::Accepted(accepted) => Ok(accepted),
        Response::Refused { reason, explanation } => Err(OrderError::Refused {
            reason,
            explanation: quote(&explanation),
        }),
    }
}
