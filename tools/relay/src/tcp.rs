//! Relays TCP connections, with the delays that a link's faults would cause them.
//!
//! TCP loses and reorders nothing. A *segment*, which here is what one read returns, that the link loses is sent again
//! after a timeout, and holds up those behind it.

use crate::{
    route::{Route, Service},
    rpc::Rewriter,
};
use std::{io, sync::Arc, time::Duration};
use sundog_net::faults::{ClientLink, Delivery};
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _},
    net::{TcpListener, TcpStream},
    sync::{Semaphore, mpsc},
    time::{Instant, sleep, sleep_until},
};

/// The connections of one port. Further ones wait to be accepted.
pub(crate) const CONNECTIONS_MAX: usize = 256;
const SEGMENT_BYTES_MAX: usize = 16 << 10;
/// The segments in flight in one direction of a connection. Further bytes wait in their socket.
const SEGMENTS_MAX: usize = 256;

/// What Linux adds to the round trip before it sends a segment again.
const RETRANSMIT_AFTER: Duration = Duration::from_millis(200);
/// A connection whose link delivers nothing for this long is closed.
const GIVE_UP_AFTER: Duration = Duration::from_secs(60);
/// The pause after a failure to accept, so that a shortage of file handles causes no busy loop.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// What is at the node's end of the link.
#[derive(Clone)]
pub(crate) enum Upstream {
    Node(Service),
    Rewriter(Arc<Rewriter>),
}

/// Relays a port's connections until the runtime ends.
pub(crate) fn serve(listener: std::net::TcpListener, route: &Arc<Route>, upstream: Upstream) -> io::Result<()> {
    listener.set_nonblocking(true)?;
    let listener = TcpListener::from_std(listener)?;
    let route = Arc::clone(route);
    let permits = Arc::new(Semaphore::new(CONNECTIONS_MAX));

    tokio::spawn(async move {
        while let Ok(permit) = Arc::clone(&permits).acquire_owned().await {
            let Ok((client, _)) = listener.accept().await else {
                sleep(ACCEPT_PAUSE).await;
                continue;
            };
            let connection = relay(client, Arc::clone(&route), upstream.clone());
            tokio::spawn(async move {
                // The client learns of a failure when its connection closes.
                let _ = connection.await;
                drop(permit);
            });
        }
    });
    Ok(())
}

async fn relay(client: TcpStream, route: Arc<Route>, upstream: Upstream) -> io::Result<()> {
    client.set_nodelay(true)?;
    // The handshake takes a round trip.
    for link in [&route.to_node, &route.from_node] {
        sleep_until(arrival(link, 0).await?).await;
    }

    match upstream {
        Upstream::Node(service) => {
            let node = TcpStream::connect(route.target(service).ok_or(io::ErrorKind::NotConnected)?).await?;
            node.set_nodelay(true)?;
            join(client, node, &route).await
        }
        Upstream::Rewriter(rewriter) => {
            let (near_end, far_end) = tokio::io::duplex(SEGMENT_BYTES_MAX);
            tokio::spawn(rewriter.serve(far_end));
            join(client, near_end, &route).await
        }
    }
}

/// Carries bytes both ways until both ends have closed, or one fails.
async fn join(client: TcpStream, node: impl AsyncRead + AsyncWrite, route: &Route) -> io::Result<()> {
    let (from_client, to_client) = client.into_split();
    let (from_node, to_node) = tokio::io::split(node);
    tokio::try_join!(
        carry(from_client, &route.to_node, to_node),
        carry(from_node, &route.from_node, to_client)
    )?;
    Ok(())
}

/// Carries one direction of a connection over a link.
async fn carry(mut from: impl AsyncRead + Unpin, link: &ClientLink, mut to: impl AsyncWrite + Unpin) -> io::Result<()> {
    let (sender, mut in_flight) = mpsc::channel(SEGMENTS_MAX);
    let send = async move {
        loop {
            let mut segment = Vec::with_capacity(SEGMENT_BYTES_MAX);
            if from.read_buf(&mut segment).await? == 0 {
                return Ok::<(), io::Error>(());
            }
            let due = arrival(link, segment.len()).await?;
            sender.send((due, segment)).await.map_err(io::Error::other)?;
        }
    };
    let receive = async move {
        while let Some((due, segment)) = in_flight.recv().await {
            // A timer would round a link without delay up to a millisecond.
            if due > Instant::now() {
                sleep_until(due).await;
            }
            to.write_all(&segment).await?;
        }
        to.shutdown().await
    };

    tokio::try_join!(send, receive)?;
    Ok(())
}

/// Sends a segment until the link takes it, and returns when it will arrive.
async fn arrival(link: &ClientLink, bytes: usize) -> io::Result<Instant> {
    let started = Instant::now();
    while started.elapsed() < GIVE_UP_AFTER {
        match link.delivery(bytes) {
            Delivery::Now => return Ok(Instant::now()),
            Delivery::Later(delay, _) => return Ok(Instant::now() + delay),
            Delivery::Never => sleep(RETRANSMIT_AFTER + 2 * Duration::from_millis(link.faults().delay_ms.into())).await,
        }
    }
    Err(io::ErrorKind::TimedOut.into())
}
