//! Traces a transaction with the symbols of the workspace that the command runs in.

use crate::genesis::workspace;
use std::path::Path;
use sundog_debug::{Report, Workspace};
use sundog_net::page::Lookup;
use sundog_platform::kernel::priority;
use sundog_types::Signature;
use sundog_watch::Answer;

/// Traces a transaction, in the block of `slot` if that is given. `ask` sends a lookup to every node.
///
/// The calling thread keeps a lower priority afterwards, since the nodes usually share its machine.
#[must_use]
pub fn report(ask: &dyn Fn(&Lookup) -> Vec<Answer>, signature: &Signature, slot: Option<u64>) -> Report {
    priority::give_way();
    sundog_debug::explain(&|path| explore(ask, path), &builds(), signature, slot)
}

/// Adapts `ask` to [`sundog_debug::Explore`].
pub(crate) fn explore(ask: &dyn Fn(&Lookup) -> Vec<Answer>, path: &str) -> Vec<(u64, serde_json::Value)> {
    let answers = path.parse().map(|lookup| ask(&lookup)).unwrap_or_default();
    answers.into_iter().map(|answer| (answer.node.0, answer.facts)).collect()
}

/// The nearest Anchor workspace, or else the nearest Cargo workspace that has been built.
#[must_use]
pub fn builds() -> Workspace {
    let start = workspace::root();
    let is_root = |directory: &&Path| {
        [workspace::MANIFEST, "Cargo.lock", "target"].iter().any(|name| directory.join(name).exists())
    };
    let root = start.ancestors().find(is_root).unwrap_or(&start);
    Workspace::new(root).with_target(workspace::cargo_target_dir(root, workspace::moved_target().as_deref()))
}
