//! The names of a localnet's nodes, for the log of one of them.

use std::{
    fs,
    path::PathBuf,
    sync::Mutex,
    time::{Duration, Instant},
};
use sundog_console::cluster::Cluster;
use sundog_shell::log_names::NameLookup;
use sundog_types::lock;

/// How long the names are trusted. Adding a node or moving an identity changes them.
const READ_EVERY: Duration = Duration::from_secs(5);

/// Looks identities up in a `cluster.json`.
pub(super) fn lookup(file: PathBuf) -> NameLookup {
    let known: Mutex<Option<(Instant, Cluster)>> = Mutex::default();
    Box::new(move |identity| {
        let mut known = lock(&known);
        if known.as_ref().is_none_or(|(read_at, _)| read_at.elapsed() > READ_EVERY) {
            // `Cluster::read` would wait for a localnet that is still starting.
            let cluster = serde_json::from_slice(&fs::read(&file).ok()?).ok()?;
            *known = Some((Instant::now(), cluster));
        }

        let (_, cluster) = known.as_ref()?;
        let node = cluster.nodes.iter().find(|node| node.identity == identity)?;
        Some(node.name.clone())
    })
}
