//! The TCP transport of bulk sync. A link is an authenticated connection that carries frames in both directions. The
//! state machine in `sundog_turbine::sync` interprets the frames.
//!
//! ```text
//!                permit      TLS 1.3, both sides     frame: u32 LE length, body
//!  TCP accept ---> cap ---> identity ---> Opened       |
//!  dial(peer) -------------> the peer's? -> Opened     v
//!                                         reader --- Frame, Oversized ---> Lane::Sync ---> node
//!                                         writer <--- queue (bounded) <--- send, close --- node
//! ```
//!
//! - A link is reported once with `Opened` and once with `Closed`. Its frames come between the two, whole and in order.
//!   A dial ends with `Opened` or with `DialFailed`.
//! - A full input queue makes the reader wait, and TCP makes the peer wait. Nothing is dropped.
//! - If a peer does not read what it asked for, its link is cut, so that the queue does not grow.
//! - Memory grows with the bytes received and queued, within fixed bounds, and never with a length that a peer claims.

mod connection_limit;
mod frames;
mod link;
pub(crate) mod tally;

pub use tally::{Fault, SyncCounters};

use crate::{
    faults::Faults,
    inbox::Inbox,
    tls::{self, Credentials, TlsError},
    traffic::Traffic,
};
use bytes::Bytes;
use connection_limit::{ConnectionLimit, ConnectionPermit};
use link::{Ended, Handle, Link};
use std::{
    collections::BTreeMap,
    net::SocketAddr,
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};
use sundog_faults::Flow;
use sundog_turbine::sync::{Input, LinkId};
use sundog_types::{Pubkey, lock};
use tokio::{
    net::{TcpListener, TcpStream},
    sync::{OwnedSemaphorePermit, Semaphore},
    time::timeout,
};
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream, rustls::pki_types::ServerName};

/// The ALPN of bulk sync.
pub const ALPN_SYNC: &[u8] = b"sundog-sync";
/// How long the TCP and TLS handshakes may take together.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// The pause after a failed `accept`, so that running out of file descriptors causes no busy loop.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);
/// Bytes that all links together may have queued for sending: four links' worth. Beyond it, the link with the most
/// queued bytes is cut.
const QUEUED_BYTES_MAX: usize = 256 << 20;
/// Links that this node has opened or is opening: twice as many as the state machine keeps. Each may have a large
/// frame arriving.
const DIALED_MAX: usize = 16;

/// The limits of the bulk sync transport.
#[derive(Clone, Copy, Debug)]
pub struct SyncLimits {
    /// The largest body of a frame, in bytes.
    pub frame_bytes_max: usize,
    /// Connections accepted from one address (IPv6: from one /64 network). One more is let in, so that the state machine
    /// can tell it why it is refused; further ones are closed before TLS.
    pub per_address_max: usize,
    /// Connections accepted at a time. A few more are let in to be told why they are refused, as above.
    pub links_max: usize,
}

impl Default for SyncLimits {
    fn default() -> Self {
        Self {
            frame_bytes_max: 10_000_000,
            per_address_max: 3,
            links_max: 64,
        }
    }
}

/// Why the listener could not be started or reconfigured.
#[derive(Debug, thiserror::Error)]
pub enum SyncNetError {
    /// The identity's certificate was refused.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// The socket was refused.
    #[error("bulk sync cannot use its socket: {0}")]
    Socket(#[from] std::io::Error),
}

/// The parts of the node that links need.
pub struct Owner {
    pub inbox: Arc<dyn Inbox>,
    pub traffic: Arc<Traffic>,
    pub faults: Faults,
}

/// The bulk sync listener, and all open links.
pub struct SyncNet {
    acceptor: Mutex<TlsAcceptor>,
    connector: Mutex<TlsConnector>,
    links: Mutex<BTreeMap<LinkId, Handle>>,
    next_link_id: AtomicU64,
    connection_limit: Arc<ConnectionLimit>,
    /// One permit for each link that this node may dial.
    dials: Arc<Semaphore>,
    /// The memory budget for large frames that arrive on accepted links.
    frame_memory: Arc<Semaphore>,
    owner: Owner,
    limits: SyncLimits,
    runtime: tokio::runtime::Handle,
}

impl SyncNet {
    /// Starts to accept on a non-blocking listener. Must be called inside a Tokio runtime.
    ///
    /// # Errors
    /// If the certificate or the socket is refused.
    pub fn start(
        listener: std::net::TcpListener,
        credentials: &Credentials,
        owner: Owner,
        limits: SyncLimits,
    ) -> Result<Arc<Self>, SyncNetError> {
        let net = Arc::new(Self {
            acceptor: Mutex::new(credentials.tls_server(ALPN_SYNC)?.into()),
            connector: Mutex::new(credentials.tls_client(ALPN_SYNC)?.into()),
            links: Mutex::default(),
            next_link_id: AtomicU64::new(1),
            connection_limit: ConnectionLimit::new(limits.links_max, limits.per_address_max),
            dials: Arc::new(Semaphore::new(DIALED_MAX)),
            frame_memory: Arc::new(Semaphore::new(frames::SHARED_STEPS_MAX)),
            owner,
            limits,
            runtime: tokio::runtime::Handle::current(),
        });
        let listener = TcpListener::from_std(listener)?;
        tokio::spawn(Arc::clone(&net).accept(listener));
        Ok(net)
    }

    /// Uses another identity from now on, and cuts the links of the old one.
    ///
    /// # Errors
    /// If the certificate is refused.
    pub fn set_identity(&self, credentials: &Credentials) -> Result<(), SyncNetError> {
        *lock(&self.acceptor) = credentials.tls_server(ALPN_SYNC)?.into();
        *lock(&self.connector) = credentials.tls_client(ALPN_SYNC)?.into();
        for handle in std::mem::take(&mut *lock(&self.links)).into_values() {
            handle.abort();
        }
        Ok(())
    }

    /// Opens a link to a peer. The inbox gets `Opened` or `DialFailed`.
    pub fn dial(self: &Arc<Self>, peer: Pubkey, address: SocketAddr) {
        let net = Arc::clone(self);
        self.runtime.spawn(async move {
            match net.connect(peer, address).await {
                Ok((stream, _permit)) => net.run_link(stream, peer, Origin { address, dialed: true }).await,
                Err(fault) => {
                    net.owner.traffic.sync.count(fault);
                    net.owner.inbox.sync(Input::DialFailed { peer, address }).await;
                }
            }
        });
    }

    /// Queues a frame's body for a link. If the link has ended, the frame is dropped. If the link's queue is full, its
    /// peer reads too slowly, and the link is cut.
    pub fn send(&self, link: LinkId, frame: Bytes) {
        let mut links = lock(&self.links);
        let Some(handle) = links.get(&link) else { return };
        let counters = &self.owner.traffic.sync;

        let (victim, fault) = if frame.len() > self.limits.frame_bytes_max {
            tracing::error!(bytes = frame.len(), "a bulk sync frame exceeds the size limit");
            (link, Fault::Oversized)
        } else if !handle.try_queue(frame, &counters.queued) {
            (link, Fault::Slow)
        } else if counters.queued() > QUEUED_BYTES_MAX
            && let Some((most_queued, _)) = links.iter().max_by_key(|(_, handle)| handle.queued())
        {
            // The total is over its limit, which need not be this link's fault.
            (*most_queued, Fault::Slow)
        } else {
            return;
        };

        counters.count(fault);
        if let Some(handle) = links.remove(&victim) {
            handle.abort();
        }
    }

    /// Closes a link once its queue is written. Its `Closed` is still reported.
    pub fn close(&self, link: LinkId) {
        lock(&self.links).remove(&link);
    }

    async fn accept(self: Arc<Self>, listener: TcpListener) {
        loop {
            let Ok((stream, address)) = listener.accept().await else {
                tokio::time::sleep(ACCEPT_BACKOFF).await;
                continue;
            };
            match self.connection_limit.try_acquire(address.ip()) {
                Ok(permit) => {
                    tokio::spawn(Arc::clone(&self).run_accepted(stream, address, permit));
                }
                Err(fault) => self.owner.traffic.sync.count(fault),
            }
        }
    }

    /// Authenticates an incoming connection, and runs its link.
    async fn run_accepted(self: Arc<Self>, stream: TcpStream, address: SocketAddr, _permit: ConnectionPermit) {
        let _ = stream.set_nodelay(true);
        let handshake = lock(&self.acceptor).accept(stream);
        let Ok(Ok(stream)) = timeout(HANDSHAKE_TIMEOUT, handshake).await else {
            self.owner.traffic.sync.count(Fault::Handshake);
            return;
        };

        let Some(peer) = tls::tcp_identity(stream.get_ref().1, ALPN_SYNC) else {
            self.owner.traffic.sync.count(Fault::NotIdentified);
            return;
        };
        if self.owner.faults.refuses_identity(Flow::Sync, &peer) {
            self.owner.traffic.sync.count(Fault::Cut);
            return;
        }

        self.run_link(stream.into(), peer, Origin { address, dialed: false })
            .await;
    }

    /// Dials a peer and authenticates it. The permit counts the link toward [`DIALED_MAX`] until it is dropped.
    async fn connect(
        &self,
        expect: Pubkey,
        address: SocketAddr,
    ) -> Result<(TlsStream<TcpStream>, OwnedSemaphorePermit), Fault> {
        if self.owner.faults.refuses_identity(Flow::Sync, &expect)
            || self.owner.faults.refuses_address(Flow::Sync, address)
        {
            return Err(Fault::Cut);
        }
        let permit = Arc::clone(&self.dials)
            .try_acquire_owned()
            .map_err(|_| Fault::LinksFull)?;

        // TLS needs a server name, but our verifier ignores it and reads the certificate's key.
        let name = ServerName::try_from("localhost").expect("a host's name");
        let connecting = async {
            let stream = TcpStream::connect(address).await.map_err(|_| Fault::Unreachable)?;
            let _ = stream.set_nodelay(true);
            let handshake = lock(&self.connector).connect(name, stream);
            handshake.await.map_err(|_| Fault::Handshake)
        };
        let stream = timeout(HANDSHAKE_TIMEOUT, connecting)
            .await
            .map_err(|_| Fault::Unreachable)??;

        match tls::tcp_identity(stream.get_ref().1, ALPN_SYNC) {
            Some(peer) if peer == expect => Ok((stream.into(), permit)),
            Some(peer) => {
                tracing::warn!(%address, %peer, %expect, "unexpected identity at a peer's address");
                Err(Fault::OtherIdentity)
            }
            None => Err(Fault::NotIdentified),
        }
    }

    /// Runs a link whose peer is authenticated, until it ends.
    async fn run_link(&self, stream: TlsStream<TcpStream>, peer: Pubkey, origin: Origin) {
        let id = LinkId::new(self.next_link_id.fetch_add(1, Ordering::Relaxed));
        let (handle, commands) = link::channel();
        let Origin { address, dialed } = origin;
        lock(&self.links).insert(id, handle);
        let _open = self.owner.traffic.sync.open(dialed);

        let opened = Input::Opened {
            link: id,
            peer,
            address,
            dialed,
        };
        let is_node_running = self.owner.inbox.sync(opened).await;
        if is_node_running {
            // `DIALED_MAX` already bounds the memory of the links that we dial.
            let frame_memory = if dialed { None } else { Some(&self.frame_memory) };
            let link = Link {
                id,
                owner: &self.owner,
                frame_bytes_max: self.limits.frame_bytes_max,
                frame_memory,
            };
            let ended = tokio::select! {
                ended = link.run(stream, commands) => ended,
                () = self.owner.faults.cut(Flow::Sync, &peer) => Ended::Fault(Fault::Cut),
            };

            if let Ended::Fault(fault) = ended {
                self.owner.traffic.sync.count(fault);
            }
            self.owner.inbox.sync(Input::Closed { link: id }).await;
        }

        lock(&self.links).remove(&id);
    }
}

/// The peer's address, and whether this node opened the link.
struct Origin {
    address: SocketAddr,
    dialed: bool,
}
