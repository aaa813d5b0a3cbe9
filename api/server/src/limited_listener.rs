//! A TCP listener with a capacity. It limits how many connections there are at a time, and closes those that are silent
//! for too long or read their responses too slowly.
//!
//! Every connection is a file descriptor, and a process that has none left cannot write its ledger. At capacity, a new
//! connection evicts the one that has been idle longest. If none is idle, the new client is told to try again.

use crate::connection_limit::{ConnectionLimit, ConnectionPermit};
use socket2::{SockRef, TcpKeepalive};
use std::{
    io::{self, IoSlice},
    net::SocketAddr,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
    time::Duration,
};
use sundog_net::traffic::{Refused, Traffic};
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, ReadBuf},
    net::{TcpListener, TcpStream},
    sync::{OwnedSemaphorePermit, Semaphore},
    time::{Instant, Sleep, sleep, timeout},
};

/// The pause after a failed `accept`, so that running out of file descriptors causes no busy loop.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);
/// How many connections may be closing at a time, beyond the capacity.
const LINGERING_MAX: usize = 64;
/// How long a closing connection is still read. TCP resets a closed connection that receives more bytes, and the
/// reset may overtake our last response.
const LINGER_TIMEOUT: Duration = Duration::from_secs(1);
/// A client whose socket buffer is full must read [`WRITE_BYTES_MIN`] within this time.
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);
/// What the slowest client must read in [`WRITE_TIMEOUT`]: 25 KB a second, as a phone with poor reception does.
const WRITE_BYTES_MIN: usize = 256 << 10;
/// How long a connection may be silent before TCP sends the first keep-alive probe.
const KEEP_ALIVE_TIME: Duration = Duration::from_secs(60);
/// The time between further keep-alive probes.
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(15);
/// The response to a new client when every connection is busy. Stock clients try again.
const TRY_AGAIN: &[u8] = b"HTTP/1.1 429 Too Many Requests\r\nretry-after: 1\r\naccess-control-allow-origin: *\r\n\
    content-length: 0\r\nconnection: close\r\n\r\n";

/// A listener with a capacity.
pub struct LimitedListener {
    listener: TcpListener,
    limit: Arc<ConnectionLimit>,
    lingering: Arc<Semaphore>,
    idle_timeout: Duration,
    write_timeout: Duration,
    traffic: Arc<Traffic>,
}

impl LimitedListener {
    /// At most `connections` at a time; one that is silent for `idle_timeout` is closed unless it is busy.
    pub fn new(listener: TcpListener, connections: usize, idle_timeout: Duration, traffic: Arc<Traffic>) -> Self {
        let lingering = Arc::new(Semaphore::new(LINGERING_MAX));
        let limit = ConnectionLimit::new(connections);
        Self {
            listener,
            limit,
            lingering,
            idle_timeout,
            write_timeout: WRITE_TIMEOUT,
            traffic,
        }
    }

    /// The address on which it listens.
    ///
    /// # Errors
    /// If the OS cannot report it.
    pub fn address(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }

    /// Its connection limit, which also closes its connections at shutdown.
    pub fn connection_limit(&self) -> Arc<ConnectionLimit> {
        Arc::clone(&self.limit)
    }

    /// The next connection, and where it comes from.
    pub async fn accept(&mut self) -> (Connection, SocketAddr) {
        loop {
            let Ok((stream, from)) = self.listener.accept().await else {
                sleep(ACCEPT_BACKOFF).await;
                continue;
            };
            // Otherwise a notification that follows another waits up to 40 ms for the client's delayed ACK.
            let _ = stream.set_nodelay(true);

            let Some(permit) = self.limit.acquire_or_evict().await else {
                self.traffic.refuse(Refused::Connection);
                // While this waits, further clients stay in the listen backlog.
                if let Ok(linger_permit) = Arc::clone(&self.lingering).acquire_owned().await {
                    tokio::spawn(refuse(stream, linger_permit));
                }
                continue;
            };

            // Without keep-alives, a connection whose client has vanished would keep its permit for longer.
            let keep_alive = TcpKeepalive::new()
                .with_time(KEEP_ALIVE_TIME)
                .with_interval(KEEP_ALIVE_INTERVAL);
            let _ = SockRef::from(&stream).set_tcp_keepalive(&keep_alive);

            let connection = Connection {
                stream,
                permit: Arc::new(permit),
                idle_timeout: self.idle_timeout,
                idle_deadline: Box::pin(sleep(self.idle_timeout)),
                write_timeout: self.write_timeout,
                slow: None,
                shutdown: Shutdown::NotStarted(Arc::clone(&self.lingering)),
            };
            return (connection, from);
        }
    }
}

/// Responds with 429 to the first request of a client that got no permit.
async fn refuse(mut stream: TcpStream, _permit: OwnedSemaphorePermit) {
    let mut request = [0; 1_024];
    let _ = timeout(LINGER_TIMEOUT, stream.read(&mut request)).await;
    let _ = timeout(LINGER_TIMEOUT, stream.write_all(TRY_AGAIN)).await;
    let _ = stream.shutdown().await;

    // Closing with unread input would reset the connection, and the client could lose the response.
    let drain = async { while stream.read(&mut request).await.is_ok_and(|read| read > 0) {} };
    let _ = timeout(LINGER_TIMEOUT, drain).await;
}

/// Whether a connection is closing.
enum Shutdown {
    /// Holds the listener's permits for lingering connections.
    NotStarted(Arc<Semaphore>),
    /// Everything has been sent, and what still arrives is ignored.
    Lingering {
        until: Pin<Box<Sleep>>,
        _permit: Option<OwnedSemaphorePermit>,
    },
}

/// A client whose socket buffer is full.
struct SlowReader {
    /// When the connection ends, unless the client has caught up.
    until: Pin<Box<Sleep>>,
    /// The bytes written since the buffer first filled up.
    written: usize,
}

/// A connection that holds one of its listener's permits until it ends.
pub struct Connection {
    stream: TcpStream,
    permit: Arc<ConnectionPermit>,
    idle_timeout: Duration,
    idle_deadline: Pin<Box<Sleep>>,
    write_timeout: Duration,
    slow: Option<SlowReader>,
    shutdown: Shutdown,
}

impl Connection {
    /// Its permit from the listener's connection limit.
    pub(crate) fn permit(&self) -> Arc<ConnectionPermit> {
        Arc::clone(&self.permit)
    }

    fn reset_idle_deadline(&mut self) {
        let next = Instant::now() + self.idle_timeout;
        self.idle_deadline.as_mut().reset(next);
    }

    /// Passes on the result of writing `offered` bytes, or a timeout if the client has read too little for too long.
    fn track_write(
        &mut self,
        context: &mut Context<'_>,
        offered: usize,
        progress: Poll<io::Result<usize>>,
    ) -> Poll<io::Result<usize>> {
        match progress {
            Poll::Ready(Ok(written)) => {
                self.reset_idle_deadline();
                if let Some(slow) = &mut self.slow {
                    slow.written += written;
                    if written >= offered || slow.written >= WRITE_BYTES_MIN {
                        self.slow = None;
                    }
                }
                progress
            }
            Poll::Ready(Err(_)) => progress,
            Poll::Pending => {
                let wait = self.write_timeout;
                let slow = self.slow.get_or_insert_with(|| SlowReader {
                    until: Box::pin(sleep(wait)),
                    written: 0,
                });
                ready!(slow.until.as_mut().poll(context));
                Poll::Ready(Err(io::ErrorKind::TimedOut.into()))
            }
        }
    }
}

impl AsyncRead for Connection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let progress = Pin::new(&mut self.stream).poll_read(context, buffer);
        if progress.is_ready() {
            self.reset_idle_deadline();
            return progress;
        }

        // A client that waits for a response or a notification is silent, but not idle.
        if self.permit.is_busy() {
            return Poll::Pending;
        }
        ready!(self.idle_deadline.as_mut().poll(context));
        Poll::Ready(Err(io::ErrorKind::TimedOut.into()))
    }
}

impl AsyncWrite for Connection {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let progress = Pin::new(&mut self.stream).poll_write(context, bytes);
        self.track_write(context, bytes.len(), progress)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        pieces: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let progress = Pin::new(&mut self.stream).poll_write_vectored(context, pieces);
        self.track_write(context, pieces.iter().map(|piece| piece.len()).sum(), progress)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    /// Closes the sending side, and then reads until the other end has closed its own or the time is up.
    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let this = &mut *self;
        if let Shutdown::NotStarted(lingering) = &this.shutdown {
            ready!(Pin::new(&mut this.stream).poll_shutdown(context))?;

            // A lingering connection frees its permit for a new client, unless too many linger already.
            let linger_permit = Arc::clone(lingering).try_acquire_owned().ok();
            if linger_permit.is_some() {
                this.permit.release();
            }
            this.shutdown = Shutdown::Lingering {
                until: Box::pin(sleep(LINGER_TIMEOUT)),
                _permit: linger_permit,
            };
        }

        let Shutdown::Lingering { until, .. } = &mut this.shutdown else {
            return Poll::Ready(Ok(()));
        };
        loop {
            let mut unread = [0; 1_024];
            let mut unread = ReadBuf::new(&mut unread);
            match Pin::new(&mut this.stream).poll_read(context, &mut unread) {
                Poll::Ready(Ok(())) if !unread.filled().is_empty() => {}
                Poll::Ready(_) => return Poll::Ready(Ok(())),
                Poll::Pending => return until.as_mut().poll(context).map(Ok),
            }
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// A listener on a free port, with this capacity.
    pub(crate) async fn listen(capacity: usize) -> (LimitedListener, SocketAddr) {
        let listener = TcpListener::bind(("127.0.0.1", 0)).await.expect("a free port");
        let address = listener.local_addr().expect("bound");
        (
            LimitedListener::new(listener, capacity, Duration::from_secs(60), Arc::default()),
            address,
        )
    }

    async fn limited(idle_timeout: Duration, write_timeout: Duration) -> (Connection, TcpStream) {
        let (limited, address) = listen(1).await;
        let mut limited = LimitedListener {
            idle_timeout,
            write_timeout,
            ..limited
        };
        let client = TcpStream::connect(address).await.expect("connects");
        (limited.accept().await.0, client)
    }

    #[tokio::test]
    async fn a_silent_connection_times_out_unless_it_is_busy() {
        let (mut served, _silent) = limited(Duration::from_millis(20), WRITE_TIMEOUT).await;
        let busy = served.permit().mark_busy();
        let waits = timeout(Duration::from_millis(100), served.read(&mut [0; 1])).await;
        assert!(waits.is_err(), "it waits for an answer");
        drop(busy);
        let error = served.read(&mut [0; 1]).await.expect_err("nothing was said");
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
    }

    #[tokio::test]
    async fn a_write_times_out_only_if_the_client_stops_reading() {
        let (mut served, mut client) = limited(WRITE_TIMEOUT, WRITE_TIMEOUT).await;
        let large_response = vec![7; 32 << 20];
        let reads = tokio::spawn(async move {
            let mut buffer = vec![0; 1 << 20];
            let mut left = 32 << 20;
            while left > 0 {
                left -= client.read(&mut buffer).await.expect("served");
            }
            client
        });
        served.write_all(&large_response).await.expect("it is read");
        let _client = reads.await.expect("all came");
        // Shortened only now, because a busy machine can stall a client that does read for longer than this.
        served.write_timeout = Duration::from_millis(50);
        // The system's buffers may have grown to hold a whole response.
        let error = loop {
            if let Err(error) = served.write_all(&large_response).await {
                break error;
            }
        };
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
    }

    #[tokio::test]
    async fn the_last_response_arrives_despite_unread_input() {
        let (mut served, mut client) = limited(WRITE_TIMEOUT, WRITE_TIMEOUT).await;
        let sends = tokio::spawn(async move {
            client
                .write_all(&vec![1; 8 << 20])
                .await
                .expect("nobody resets the connection");
            let mut answer = Vec::new();
            client
                .read_to_end(&mut answer)
                .await
                .expect("nobody resets the connection");
            answer
        });
        served.read_exact(&mut [0; 10]).await.expect("it begins");
        served.write_all(b"too long").await.expect("written");
        served.shutdown().await.expect("nothing follows");
        drop(served);
        assert_eq!(sends.await.expect("no panic"), b"too long");
    }
}
