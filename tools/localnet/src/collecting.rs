//! Feeds what a localnet's nodes execute to a [`Collector`], for `sundog coverage` and `SBF_TRACE_DIR`.

use anyhow::Context as _;
use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex,
        mpsc::{RecvTimeoutError, SyncSender, sync_channel},
    },
    thread::JoinHandle,
    time::Duration,
};
use sundog_console::{
    Layout,
    cluster::{Cluster, ClusterNode},
    nodes::Server,
};
use sundog_debug::coverage::Collector;
use sundog_terminal::invocation::meant;
use sundog_types::lock;

/// The variable that asks for register traces, as it does in LiteSVM and Mollusk.
pub const TRACE_VARIABLE: &str = "SBF_TRACE_DIR";
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Enough pages for all that a node retains. A client that keeps sending must not keep the localnet from stopping.
const LAST_ROUNDS_MAX: usize = 10;

/// Creates the directory that [`TRACE_VARIABLE`] names, if it is set.
pub fn trace_dir() -> anyhow::Result<Option<PathBuf>> {
    let Some(path) = std::env::var_os(TRACE_VARIABLE).filter(|path| !path.is_empty()) else {
        return Ok(None);
    };
    let path = meant(Path::new(&path));
    sundog_storage::files::make_directory(&path).context(TRACE_VARIABLE)?;
    Ok(Some(path))
}

/// A thread that polls the nodes. Drop it while they still run: it then waits until it has traced the rest.
pub struct Collecting {
    stop: SyncSender<()>,
    thread: Option<JoinHandle<()>>,
}

impl Collecting {
    /// `notify` hears of each warning that the collector gains.
    pub fn start(
        layout: &Layout,
        collector: Arc<Mutex<Collector>>,
        notify: impl Fn(String) + Send + 'static,
    ) -> std::io::Result<Self> {
        let (stop, stopped) = sync_channel(1);
        let mut poller = Poller {
            layout: layout.clone(),
            collector,
            cursors: BTreeMap::new(),
        };
        let thread = std::thread::Builder::new().name("collect".into()).spawn(move || {
            while stopped.recv_timeout(POLL_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                poller.round(false, &notify);
            }
            for _ in 0..LAST_ROUNDS_MAX {
                if !poller.round(true, &notify) {
                    break;
                }
            }
        })?;
        Ok(Self {
            stop,
            thread: Some(thread),
        })
    }
}

impl Drop for Collecting {
    fn drop(&mut self) {
        let _ = self.stop.send(());
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

struct Poller {
    layout: Layout,
    collector: Arc<Mutex<Collector>>,
    /// One for each node, by name.
    cursors: BTreeMap<String, Cursor>,
}

/// How far the executions of one process have been read.
struct Cursor {
    pid: Option<u32>,
    server: Server,
    next: u64,
}

impl Cursor {
    fn new(node: &ClusterNode) -> Self {
        Self {
            pid: node.pid,
            server: Server::of(node),
            next: 0,
        }
    }
}

impl Poller {
    /// Reads a page from every node, since only the node that was asked has a simulation. Returns whether any had news.
    fn round(&mut self, is_last: bool, notify: &dyn Fn(String)) -> bool {
        // `Cluster::read` would ask the supervisor about a missing file, and that may be waiting for this thread.
        let bytes = std::fs::read(self.layout.cluster()).unwrap_or_default();
        let cluster: Cluster = serde_json::from_slice(&bytes).unwrap_or_default();
        let mut collector = lock(&self.collector);
        let known_warnings = collector.warnings().len();

        let mut has_news = false;
        for node in cluster.own_awake() {
            let cursor = self
                .cursors
                .entry(node.name.clone())
                .or_insert_with(|| Cursor::new(node));
            if cursor.pid != node.pid {
                *cursor = Cursor::new(node);
            }
            match collector.read_page(&cursor.server, cursor.next) {
                Ok(next) => has_news |= std::mem::replace(&mut cursor.next, next) != next,
                Err(silence) if is_last => collector.warn(format!("transactions may be missing: {silence}")),
                // The next round asks again.
                Err(_) => {}
            }
        }

        for warning in &collector.warnings()[known_warnings..] {
            notify(format!("warning: {warning}"));
        }
        has_news
    }
}
