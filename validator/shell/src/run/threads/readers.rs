//! Starts the servers for clients: JSON-RPC, WebSocket, gRPC and metrics. They share the `readers` threads, which
//! normally run at a lower priority than the node's.

use crate::run::process::watch::spawn_server;
use crate::run::telemetry::{metrics, pages};
use socket2::SockRef;
use std::{io, net::TcpListener, path::PathBuf, sync::Arc, time::Duration};
use sundog_backend::{
    NodeChain,
    chain::streams,
    explorer::{Explorer, failures},
    handles::{feed::Feed, policies::Policies},
};
use sundog_client::node_report::NodeReport;
use sundog_net::traffic::Traffic;
use sundog_os::{
    cores::Cores,
    kernel::{handles, priority},
};
use sundog_rpc::{Budget, Chain, Rpc};
use sundog_server::{
    connection_limit::ConnectionLimit, http, limited_listener::LimitedListener, served::Served, websocket,
};
use sundog_startup::config::Settings;
use tokio::{
    runtime::{Builder, Handle, Runtime},
    sync::{mpsc, watch},
};

/// File handles that are reserved for the node's sockets and the ledger.
const RESERVED_HANDLES: usize = 256;
/// Connections that may wait to be accepted.
const LISTEN_BACKLOG: i32 = 4_096;
/// Connections to the metrics and the dashboard.
const METRICS_CONNECTIONS_MAX: usize = 32;
/// gRPC connections when file handles are scarce: one for each stream, and some for other calls.
const GRPC_CONNECTIONS_MIN: usize = 80;
/// How long an HTTP connection may be silent.
const HTTP_IDLE_MAX: Duration = Duration::from_secs(60);
/// How long a WebSocket or a gRPC connection without subscriptions may be silent.
const WEBSOCKET_IDLE_MAX: Duration = Duration::from_secs(3_600);
/// How long a shutdown waits for clients to take their last responses.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);
/// How often a starting localnet's node checks whether it may serve apps.
const STARTING_POLL: Duration = Duration::from_millis(5);

/// Starts the threads that serve clients under a chain's policies.
pub(crate) fn runtime(policies: Policies) -> io::Result<Runtime> {
    let cores = Cores::detect();
    Builder::new_multi_thread()
        .worker_threads(cores.rpc_io_threads())
        // One for each call that runs, as many for the metrics, streams and downloads, and one for snapshots.
        .max_blocking_threads(2 * cores.rpc_calls() + 1)
        .thread_name("readers")
        .on_thread_start(move || {
            if policies.lowers_rpc_priority {
                priority::give_way();
            }
        })
        .enable_all()
        .build()
}

/// The state from which clients are served.
pub(crate) struct ClientServers {
    /// The node as the RPC sees it.
    pub chain: Arc<NodeChain>,
    /// What other nodes fetch when they join.
    pub files: Arc<Served>,
    pub grpc: Option<TcpListener>,
    pub feed: Feed,
    pub sources: metrics::Sources,
}

/// The ports on which clients are served, apart from gRPC's.
pub(crate) struct Listeners {
    pub rpc: TcpListener,
    pub websocket: TcpListener,
    pub metrics: TcpListener,
    /// Whether the metrics port also serves JSON-RPC, for a localnet's supervisor.
    pub has_supervisor_rpc: bool,
    /// JSON-RPC holds the requests of apps while this file exists.
    pub starting_file: Option<PathBuf>,
    /// The report that the metrics port serves to a console.
    pub report: Option<NodeReport>,
}

impl ClientServers {
    /// Serves JSON-RPC, subscriptions and metrics, each with a connection limit, on the threads of `runtime`.
    /// Returns the connections that are to be closed at shutdown.
    pub(crate) fn start(
        self,
        settings: &Settings,
        listeners: Listeners,
        runtime: &Handle,
        fail: &mpsc::Sender<anyhow::Error>,
    ) -> io::Result<ClientConnections> {
        let _runtime_context = runtime.enter();
        let locked = sundog_rpc::LockedMethods::parse(&settings.lock_cheatcodes()).map_err(io::Error::other)?;

        // Clients must not use up the file handles, or the ledger could not be written. WebSocket and JSON-RPC each get
        // at most half of those that are not reserved.
        let handles_per_server = handles::raise().saturating_sub(RESERVED_HANDLES) / 2;
        let websockets_max = settings.websockets_max().min(handles_per_server);
        let rpc_connections_max = settings.rpc_connections_max().min(handles_per_server);

        let Self {
            chain,
            files,
            grpc,
            feed,
            sources,
        } = self;
        let Listeners {
            rpc,
            websocket,
            metrics,
            has_supervisor_rpc,
            starting_file,
            report,
        } = listeners;
        chain.set_dashboard(metrics.local_addr()?.port(), failures::rejection);

        let mut limits = Vec::new();
        if let Some(grpc) = grpc {
            let spare_handles = 2 * handles_per_server - websockets_max - rpc_connections_max;
            let grpc_connections_max = rpc_connections_max.min(spare_handles).max(GRPC_CONNECTIONS_MIN);
            let grpc = limited_listener(grpc, grpc_connections_max, WEBSOCKET_IDLE_MAX, &sources.traffic)?;
            limits.push(grpc.connection_limit());
            spawn_server(
                fail,
                "gRPC",
                streams::serve(grpc, Arc::clone(&chain), Arc::clone(&sources.budget)),
            );
        }
        // So far, `limits` holds only gRPC's limit, and only if gRPC is on.
        let grpc_clients = limits.first().cloned();
        tokio::spawn(streams::journal_feed(Arc::clone(&chain), grpc_clients));

        let explorer = Arc::new(Explorer::new(Arc::new(sources.clone()), Arc::clone(&chain)));
        let chain: Arc<dyn Chain> = Arc::new(chain.for_apps(feed.clone()));

        let rpc = limited_listener(rpc, rpc_connections_max, HTTP_IDLE_MAX, &sources.traffic)?;
        let websocket = limited_listener(websocket, websockets_max, WEBSOCKET_IDLE_MAX, &sources.traffic)?;
        let metrics = limited_listener(metrics, METRICS_CONNECTIONS_MAX, HTTP_IDLE_MAX, &sources.traffic)?;
        limits.extend([rpc.connection_limit(), websocket.connection_limit()]);

        let budget: Arc<Budget> = Arc::clone(&sources.budget);
        let routes = http::Routes::new(Arc::new(Rpc::locking(locked)), Arc::clone(&chain), files, &budget);
        // The supervisor's copy is never held, because the supervisor is the one that removes the starting file.
        let supervisor_rpc = if has_supervisor_rpc { Some(routes.clone()) } else { None };
        let routes = match starting_file {
            Some(file) if file.exists() => routes.held_until(watch_removal(file)),
            _ => routes,
        };

        let serving = routes.serve(rpc);
        let closing = feed.clone().closing();
        spawn_server(fail, "JSON-RPC", async {
            // The port closes first. A test runner that starts the next localnet at once would take a response of this
            // node for a sign that the new one is ready.
            tokio::select! {
                ended = serving => ended,
                () = closing => std::future::pending().await,
            }
        });
        spawn_server(
            fail,
            "WebSocket",
            websocket::serve(websocket, chain, budget, feed, websockets_max),
        );
        spawn_server(
            fail,
            "metrics",
            pages::serve(metrics, sources, explorer, supervisor_rpc, report),
        );
        Ok(ClientConnections(limits))
    }
}

/// Turns true once a file is gone.
fn watch_removal(file: PathBuf) -> watch::Receiver<bool> {
    let (sender, is_removed) = watch::channel(false);
    tokio::spawn(async move {
        while file.exists() {
            tokio::time::sleep(STARTING_POLL).await;
        }
        sender.send_replace(true);
    });
    is_removed
}

/// The JSON-RPC, WebSocket and gRPC connections of a node.
pub(crate) struct ClientConnections(Vec<Arc<ConnectionLimit>>);

impl ClientConnections {
    /// Tells every client that the node is shutting down. Requests in flight are still answered.
    pub(crate) fn close(&self) {
        for limit in &self.0 {
            limit.close();
        }
    }

    /// Waits briefly for the connections to close.
    pub(crate) async fn closed(&self) {
        let drained = async {
            for limit in &self.0 {
                limit.drained().await;
            }
        };
        let _ = tokio::time::timeout(DRAIN_TIMEOUT, drained).await;
    }
}

/// A listener that limits its connections, and closes those that stay silent.
fn limited_listener(
    listener: TcpListener,
    connections: usize,
    idle_max: Duration,
    traffic: &Arc<Traffic>,
) -> io::Result<LimitedListener> {
    // The standard library sets a backlog of 128, and a client beyond it waits a second before it tries again.
    SockRef::from(&listener).listen(LISTEN_BACKLOG)?;
    Ok(LimitedListener::new(
        tokio::net::TcpListener::from_std(listener)?,
        connections,
        idle_max,
        Arc::clone(traffic),
    ))
}
