//! The console's side of the operator port. Its calls block.

use super::{ALPN, Accepted, REQUEST_BYTES_MAX, Refusal, Request, Response};
use crate::tls::{Credentials, TlsError, tcp_identity};
use rustls::{ClientConfig, ClientConnection, StreamOwned, pki_types::ServerName};
use solana_keypair::Keypair;
use std::{
    io::{self, BufRead as _, BufReader, Read as _, Write as _},
    net::{SocketAddr, TcpStream},
    sync::Arc,
    time::Duration,
};
use sundog_types::Pubkey;

/// How long each step may take: several round trips between continents.
const STEP_TIMEOUT: Duration = Duration::from_secs(3);
const RESPONSE_BYTES_MAX: u64 = 4_096;

/// Why an order had no effect. The text follows the node's name.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum OrderError {
    /// The connection failed. The node may or may not have the order.
    #[error("does not respond on its operator port {address} ({source}); allow TCP from the console to that port")]
    Unreachable { address: SocketAddr, source: io::Error },
    /// Another node has taken that address.
    #[error("is no longer at {0}; repeat the command once `sundog status` shows it again")]
    OtherIdentity(SocketAddr),
    /// The node refused it.
    #[error("{explanation}")]
    Refused { reason: String, explanation: String },
}

/// Sends orders under an operator's key.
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
            return outcome(Response::from(Err(Refusal::Oversized)));
        }
        self.send_line(address, identity, &line)
    }

    pub(super) fn send_line(
        &self,
        address: SocketAddr,
        identity: &Pubkey,
        line: &[u8],
    ) -> Result<Accepted, OrderError> {
        let unreachable = |source| OrderError::Unreachable { address, source };
        let stream = self.connect(address).map_err(unreachable)?;
        if tcp_identity(&stream.conn, ALPN) != Some(*identity) {
            return Err(OrderError::OtherIdentity(address));
        }
        outcome(exchange(stream, line).map_err(unreachable)?)
    }

    fn connect(&self, address: SocketAddr) -> io::Result<StreamOwned<ClientConnection, TcpStream>> {
        let mut socket = TcpStream::connect_timeout(&address, STEP_TIMEOUT)?;
        socket.set_nodelay(true)?;
        socket.set_read_timeout(Some(STEP_TIMEOUT))?;
        socket.set_write_timeout(Some(STEP_TIMEOUT))?;

        let name = ServerName::from(address.ip());
        let mut connection = ClientConnection::new(Arc::clone(&self.0), name).map_err(io::Error::other)?;
        while connection.is_handshaking() {
            connection.complete_io(&mut socket)?;
        }
        Ok(StreamOwned::new(connection, socket))
    }
}

fn exchange(mut stream: StreamOwned<ClientConnection, TcpStream>, request: &[u8]) -> io::Result<Response> {
    stream.write_all(request)?;
    stream.flush()?;

    let mut response = String::new();
    BufReader::new(stream.take(RESPONSE_BYTES_MAX)).read_line(&mut response)?;
    Ok(serde_json::from_str(&response)?)
}

fn outcome(response: Response) -> Result<Accepted, OrderError> {
    match response {
        Response::Accepted(accepted) => Ok(accepted),
        Response::Refused { reason, explanation } => {
            Err(OrderError::Refused { reason, explanation: explanation.replace(char::is_control, " ") })
        }
    }
}
