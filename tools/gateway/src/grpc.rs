//! Relays Yellowstone gRPC connections to a node as plain TCP, and drops them.

use crate::{
    fault::{GRPC, Kind},
    journal::{Event, Traffic},
    selector::Target,
    shared::Shared,
};
use std::{
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};
use sundog_types::lock;
use tokio::{
    net::{TcpListener, TcpStream},
    sync::Semaphore,
};

/// Connections that are relayed at once. Further ones are closed.
pub(crate) const CONNECTIONS_MAX: usize = 64;
/// How long a connection works before it drops, in blocks. An app can only miss updates after it has had some.
const WORKING_BLOCKS: u32 = 16;
/// How long new connections wait after a drop, in blocks, so that even an instant reconnect leaves a gap.
const OUTAGE_BLOCKS: u32 = 8;

pub(crate) async fn serve(shared: Arc<Shared>, listener: TcpListener, node: Option<SocketAddr>) {
    let streams = Arc::new(Streams {
        shared,
        node,
        reopen_height: AtomicU64::new(0),
    });
    let permits = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    loop {
        let Ok((app, _)) = listener.accept().await else {
            // A shortage of file handles must not cause a busy loop.
            tokio::time::sleep(crate::clock::POLL_INTERVAL).await;
            continue;
        };
        let Ok(permit) = Arc::clone(&permits).try_acquire_owned() else {
            continue;
        };
        let streams = Arc::clone(&streams);
        tokio::spawn(async move {
            streams.serve(app).await;
            drop(permit);
        });
    }
}

struct Streams {
    shared: Arc<Shared>,
    node: Option<SocketAddr>,
    /// The block height until which new connections wait.
    reopen_height: AtomicU64,
}

impl Streams {
    /// Relays one connection and records it. The app's connection closes when this returns.
    async fn serve(&self, mut app: TcpStream) {
        let Shared {
            clock,
            journal,
            plan,
            positions,
            selector,
            ..
        } = &*self.shared;
        let began = clock.stamp();
        // A plan names this connection by its position among the run's requests. Only a malformed request has none.
        let Some(position) = lock(positions).next_in_run(GRPC) else {
            return;
        };
        let fault = lock(selector).select(plan, &position, &Target::default());
        let mut event = Box::new(Event {
            began,
            ended: began,
            method: GRPC.to_owned(),
            response: "connected".to_owned(),
            position: Some(position),
            ..Event::default()
        });

        clock.reach(self.reopen_height.load(Ordering::Relaxed)).await;
        let fault = fault.filter(|fault| fault.kind == Kind::StreamDrop);
        let Some((fault, _permit)) = fault.zip(self.shared.try_fault_permit()) else {
            journal.add(Traffic::Grpc(event)).await;
            self.relay(&mut app).await;
            return;
        };

        // We drop the connection by cancelling the relay at the deadline. The fault does not count if the connection
        // closes first, or if the app ends, which cuts every wait short.
        let is_dropped = tokio::select! {
            () = clock.reach(clock.deadline(WORKING_BLOCKS)) => !clock.has_app_ended(),
            _ = self.relay(&mut app) => false,
        };
        if is_dropped {
            self.reopen_height
                .store(clock.deadline(OUTAGE_BLOCKS), Ordering::Relaxed);
            event.fault = Some(fault);
            event.ended = clock.stamp();
        }
        journal.add(Traffic::Grpc(event)).await;
    }

    /// Copies bytes until both ends have closed.
    async fn relay(&self, app: &mut TcpStream) -> Option<()> {
        let mut node = TcpStream::connect(self.node?).await.ok()?;
        app.set_nodelay(true).and(node.set_nodelay(true)).ok()?;
        tokio::io::copy_bidirectional(app, &mut node).await.ok()?;
        Some(())
    }
}
