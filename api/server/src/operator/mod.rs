//! A node's operator port. [`sundog_client::operator`] describes the protocol.

mod lease;
#[cfg(test)]
mod tests;

use crate::limited_listener::{Connection, LimitedListener};
use arc_swap::ArcSwap;
use lease::Lease;
use std::{
    net::SocketAddr,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};
use sundog_client::operator::{ALPN, Accepted, REQUEST_BYTES_MAX, Request, Response};
use sundog_net::{
    faults::Faults,
    tls::{Credentials, TlsError, tcp_identity},
    traffic::{OperatorRefusal as Refusal, Traffic},
};
use sundog_types::{Pubkey, lock};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader},
    net::TcpListener,
    time::timeout,
};
use tokio_rustls::{TlsAcceptor, server::TlsStream};

/// A console opens one connection at a time. At the limit, an idle connection is evicted or the new one is refused.
const CONNECTIONS_MAX: usize = 16;
/// How long a connection may take from its handshake to its response.
const EXCHANGE_TIMEOUT: Duration = Duration::from_secs(5);
/// How often the lease is checked.
const EXPIRY_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Accepts requests from the operators. All clones share it.
#[derive(Clone)]
pub struct OperatorPort(Arc<Shared>);

struct Shared {
    operators: Vec<Pubkey>,
    tls: ArcSwap<rustls::ServerConfig>,
    lease: Mutex<Lease>,
    traffic: Arc<Traffic>,
}

impl OperatorPort {
    /// A port that presents the node's `credentials`, and obeys these `operators`.
    ///
    /// # Errors
    /// If TLS refuses the certificate.
    pub fn new(
        credentials: &Credentials,
        operators: Vec<Pubkey>,
        faults: Faults,
        traffic: Arc<Traffic>,
    ) -> Result<Self, TlsError> {
        let tls = ArcSwap::new(credentials.tls_server(ALPN)?);
        Ok(Self(Arc::new(Shared {
            operators,
            tls,
            lease: Mutex::new(Lease::new(faults)),
            traffic,
        })))
    }

    /// Presents another identity on later connections.
    ///
    /// # Errors
    /// If TLS refuses the certificate.
    pub fn set_identity(&self, credentials: &Credentials) -> Result<(), TlsError> {
        self.0.tls.store(credentials.tls_server(ALPN)?);
        Ok(())
    }

    /// Serves requests, and ends the faults whose lease is over, until the runtime ends.
    pub async fn serve(self, listener: TcpListener) {
        let mut listener =
            LimitedListener::new(listener, CONNECTIONS_MAX, EXCHANGE_TIMEOUT, Arc::clone(&self.0.traffic));
        let accepting = async {
            loop {
                let (connection, from) = listener.accept().await;
                tokio::spawn(Arc::clone(&self.0).serve_one(connection, from));
            }
        };
        let expiring = async {
            loop {
                tokio::time::sleep(EXPIRY_CHECK_INTERVAL).await;
                lock(&self.0.lease).expire(Instant::now());
            }
        };
        tokio::join!(accepting, expiring);
    }
}

impl Shared {
    async fn serve_one(self: Arc<Self>, connection: Connection, from: SocketAddr) {
        let accept = TlsAcceptor::from(self.tls.load_full()).accept(connection);
        let Ok(Ok(mut stream)) = timeout(EXCHANGE_TIMEOUT, accept).await else {
            self.count(Refusal::Handshake, from);
            return;
        };

        let outcome = timeout(EXCHANGE_TIMEOUT, self.handle_request(&mut stream))
            .await
            .unwrap_or(Err(Refusal::Handshake));
        if let Err(refusal) = outcome {
            self.count(refusal, from);
        }

        let mut line = serde_json::to_vec(&Response::from(outcome)).expect("a response serializes");
        line.push(b'\n');
        let respond = async {
            stream.write_all(&line).await?;
            stream.shutdown().await?;
            // Closing a socket with unread bytes resets it, and the client would lose the reason for a refusal.
            tokio::io::copy(&mut stream.take(REQUEST_BYTES_MAX as u64), &mut tokio::io::sink()).await
        };
        let _ = timeout(EXCHANGE_TIMEOUT, respond).await;
    }

    /// Parses nothing until the client has proved that it is an operator.
    async fn handle_request(&self, stream: &mut TlsStream<Connection>) -> Result<Accepted, Refusal> {
        let client = tcp_identity(stream.get_ref().1, ALPN);
        if !client.is_some_and(|client| self.operators.contains(&client)) {
            return Err(Refusal::NotOperator);
        }

        let mut line = Vec::new();
        let mut reader = BufReader::new(stream.take(REQUEST_BYTES_MAX as u64));
        reader
            .read_until(b'\n', &mut line)
            .await
            .map_err(|_| Refusal::Handshake)?;
        let request = decode(&line)?;
        lock(&self.lease).handle(Instant::now(), &request)
    }

    fn count(&self, refusal: Refusal, from: SocketAddr) {
        self.traffic.refuse_operator(refusal);
        tracing::debug!(%from, why = refusal.name(), "refused an operator request");
    }
}

/// Parses a request from at most [`REQUEST_BYTES_MAX`] bytes.
fn decode(line: &[u8]) -> Result<Request, Refusal> {
    if line.len() >= REQUEST_BYTES_MAX {
        return Err(Refusal::Oversized);
    }
    serde_json::from_slice(line).map_err(|_| Refusal::Invalid)
}
