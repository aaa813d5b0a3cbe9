//! Serves HTTP on a listener with a capacity, with one task for each connection. A connection with a request in flight
//! is not evicted.

use crate::{
    connection_limit::{BusyGuard, ConnectionPermit},
    half_close::HalfClosable,
    limited_listener::{Connection, LimitedListener},
};
use axum::{Router, body::Bytes, response::Response};
use hyper::{
    Request,
    body::{Body, Frame, Incoming, SizeHint},
    server::conn::http1,
    service::{Service as _, service_fn},
};
use hyper_util::{rt::TokioIo, service::TowerToHyperService};
use std::{
    net::SocketAddr,
    pin::{Pin, pin},
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

/// The size of a connection's buffer, which also limits a request's headers.
const BUFFER_BYTES_MAX: usize = 64 << 10;
/// How long an evicted connection is still polled, so that a request that the kernel has already received is served.
const IN_FLIGHT_GRACE: Duration = Duration::from_millis(5);
/// How long an evicted connection may take to finish sending a request.
const LAST_REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a request may go without a response after its client has stopped sending, before it is canceled.
const HALF_CLOSE_GRACE: Duration = Duration::from_secs(2);

/// Serves requests until the runtime ends. `router` makes each connection's router from its remote address and its
/// permit.
pub async fn serve(
    mut listener: LimitedListener,
    router: impl Fn(SocketAddr, &Arc<ConnectionPermit>) -> Router + Send,
) -> std::io::Result<()> {
    loop {
        let (connection, from) = listener.accept().await;
        let router = router(from, &connection.permit());
        tokio::spawn(serve_connection(connection, router, HALF_CLOSE_GRACE));
    }
}

/// Serves one connection. It counts as busy from the arrival of a request until its response is written.
async fn serve_connection(connection: Connection, router: Router, half_close_grace: Duration) {
    let permit = connection.permit();
    let router = TowerToHyperService::new(router);
    let requests = Arc::new(());
    let connection = HalfClosable::new(connection, Arc::downgrade(&requests), half_close_grace);

    let service = service_fn(|request: Request<Incoming>| {
        let in_flight = InFlight {
            _busy: permit.mark_busy(),
            _request: Arc::clone(&requests),
        };
        let response = router.call(request);
        async move {
            response.await.map(|response: Response| {
                response.map(|body| GuardedBody {
                    body,
                    _in_flight: in_flight,
                })
            })
        }
    });

    // `Connection` enforces the timeouts.
    let mut http = http1::Builder::new();
    http.header_read_timeout(None).max_buf_size(BUFFER_BYTES_MAX);
    let mut serving = pin!(http.serve_connection(TokioIo::new(connection), service).with_upgrades());
    tokio::select! {
        _ = serving.as_mut() => return,
        () = permit.evicted() => {}
    }

    if tokio::time::timeout(IN_FLIGHT_GRACE, serving.as_mut()).await.is_ok() {
        return;
    }
    serving.as_mut().graceful_shutdown();

    // Wait as long as a request is being served, but not for a client that is slow to send one.
    loop {
        let is_closed = tokio::time::timeout(LAST_REQUEST_TIMEOUT, serving.as_mut())
            .await
            .is_ok();
        if is_closed || !permit.is_busy() {
            return;
        }
    }
}

/// Marks a request as in flight until it is dropped.
struct InFlight {
    /// Protects the connection from eviction.
    _busy: BusyGuard,
    /// Tells [`HalfClosable`] that a response is outstanding.
    _request: Arc<()>,
}

/// A response body that keeps its request in flight until it has been sent.
struct GuardedBody<B> {
    body: B,
    _in_flight: InFlight,
}

impl<B: Body<Data = Bytes> + Unpin> Body for GuardedBody<B> {
    type Data = Bytes;
    type Error = B::Error;

    fn poll_frame(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, B::Error>>> {
        Pin::new(&mut self.body).poll_frame(context)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limited_listener::tests::listen;
    use axum::routing::get;
    use sundog_net::traffic::{Refused, Traffic};
    use tokio::{
        io::{AsyncReadExt as _, AsyncWriteExt as _},
        net::{TcpListener, TcpStream},
        sync::{Semaphore, mpsc, oneshot},
    };

    /// A server with this capacity: `/` responds at once, `/slow` once there is a permit.
    struct Server {
        address: SocketAddr,
        permits: Arc<Semaphore>,
        traffic: Arc<Traffic>,
    }

    impl Server {
        async fn start(capacity: usize) -> Self {
            let listener = TcpListener::bind(("127.0.0.1", 0)).await.expect("a free port");
            let address = listener.local_addr().expect("bound");
            let traffic = Arc::<Traffic>::default();
            let permits = Arc::new(Semaphore::new(0));
            let limited = LimitedListener::new(listener, capacity, Duration::from_secs(60), Arc::clone(&traffic));
            let waits = Arc::clone(&permits);
            let slow = move || async move {
                waits.acquire().await.expect("open").forget();
                "done"
            };
            let router = Router::new()
                .route("/", get(|| async { "hello" }))
                .route("/slow", get(slow));
            tokio::spawn(serve(limited, move |_, _| router.clone()));
            Self {
                address,
                permits,
                traffic,
            }
        }

        async fn connect(&self) -> TcpStream {
            TcpStream::connect(self.address).await.expect("connects")
        }
    }

    async fn send_get(stream: &mut TcpStream, path: &str) {
        let request = format!("GET {path} HTTP/1.1\r\nhost: localhost\r\n\r\n");
        stream.write_all(request.as_bytes()).await.expect("asked");
    }

    /// The status and the last word of a response.
    async fn read_response(stream: &mut TcpStream) -> (u16, String) {
        let mut text = String::new();
        while !text.ends_with("hello") && !text.ends_with("done") && !text.ends_with("close\r\n\r\n") {
            let mut buffer = [0; 1_024];
            let read = stream.read(&mut buffer).await.expect("no reset");
            assert!(read > 0, "closed after {text:?}");
            text.push_str(std::str::from_utf8(&buffer[..read]).expect("text"));
        }
        let status = text
            .split(' ')
            .nth(1)
            .and_then(|status| status.parse().ok())
            .expect("a status");
        (
            status,
            text.split_whitespace().next_back().unwrap_or_default().to_owned(),
        )
    }

    #[tokio::test]
    async fn idle_http_connections_are_evicted_for_new_clients() {
        let server = Server::start(3).await;
        let mut idle_clients = Vec::new();
        for _ in 0..3 {
            idle_clients.push(server.connect().await);
        }
        let mut clients = Vec::new();
        for idle_client in &mut idle_clients[..2] {
            let mut client = server.connect().await;
            send_get(&mut client, "/").await;
            assert_eq!(read_response(&mut client).await, (200, "hello".into()));
            assert_eq!(
                idle_client.read(&mut [0; 1]).await.expect("no reset"),
                0,
                "the oldest one has gone"
            );
            send_get(&mut client, "/").await;
            assert_eq!(
                read_response(&mut client).await,
                (200, "hello".into()),
                "the connection is kept"
            );
            clients.push(client);
        }
        send_get(&mut idle_clients[2], "/").await;
        assert_eq!(
            read_response(&mut idle_clients[2]).await,
            (200, "hello".into()),
            "the youngest is still there"
        );
        assert_eq!(server.traffic.refused(Refused::Connection), 0);
    }

    #[tokio::test]
    async fn a_full_server_finishes_its_requests_and_sends_429_to_new_clients() {
        let server = Server::start(2).await;
        let mut busy = [server.connect().await, server.connect().await];
        for client in &mut busy {
            send_get(client, "/slow").await;
        }
        // Once both are being served, a third gets no permit.
        let mut refused = loop {
            let mut third = server.connect().await;
            send_get(&mut third, "/").await;
            match read_response(&mut third).await {
                (429, _) => break third,
                (status, _) => assert_eq!(status, 200),
            }
        };
        assert_eq!(refused.read(&mut [0; 1]).await.expect("no reset"), 0);
        assert!(server.traffic.refused(Refused::Connection) > 0);
        server.permits.add_permits(2);
        for client in &mut busy {
            assert_eq!(read_response(client).await, (200, "done".into()));
        }
    }

    /// A client that has sent a request, and the channel that supplies the response once the handler has started.
    async fn pending_request(grace: Duration) -> (TcpStream, oneshot::Sender<Vec<u8>>, LimitedListener) {
        let (mut listener, address) = listen(1).await;
        let (started, mut handlers) = mpsc::channel(1);
        let handler = move || async move {
            let (respond, response) = oneshot::channel::<Vec<u8>>();
            started.send(respond).await.expect("the test waits");
            response.await.expect("the test responds")
        };
        let mut client = TcpStream::connect(address).await.expect("connects");
        tokio::spawn(serve_connection(
            listener.accept().await.0,
            Router::new().route("/", get(handler)),
            grace,
        ));
        send_get(&mut client, "/").await;
        (client, handlers.recv().await.expect("the handler starts"), listener)
    }

    async fn read_to_end(mut client: TcpStream) -> String {
        let mut response = String::new();
        client.read_to_string(&mut response).await.expect("no reset");
        response
    }

    #[tokio::test]
    async fn a_half_closed_client_gets_the_whole_response() {
        for bytes in [0, 5, 16 << 20] {
            let (mut client, respond, _listener) = pending_request(Duration::from_secs(3_600)).await;
            client.shutdown().await.expect("it is open");
            // The server sees the end of the input before it has a response.
            tokio::task::yield_now().await;
            tokio::task::yield_now().await;
            respond.send(vec![b'a'; bytes]).expect("the request was not canceled");
            let response = read_to_end(client).await;
            assert_eq!(response.split_once("\r\n\r\n").expect("a head").1.len(), bytes);
        }
    }

    #[tokio::test]
    async fn a_disconnect_cancels_the_request_and_releases_the_permit() {
        let (client, mut respond, listener) = pending_request(Duration::from_millis(1)).await;
        drop(client);
        respond.closed().await;
        listener.connection_limit().drained().await;
    }

    #[tokio::test]
    async fn a_request_in_flight_at_shutdown_is_answered_before_its_connection_closes() {
        let (client, respond, listener) = pending_request(HALF_CLOSE_GRACE).await;
        listener.connection_limit().close();
        respond.send(b"done".to_vec()).expect("the request was not canceled");
        assert!(read_to_end(client).await.ends_with("done"));
        listener.connection_limit().drained().await;
    }
}
