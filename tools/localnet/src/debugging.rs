//! Traces a transaction with the symbols of the workspace that the command runs in.

pub use crate::compat::report;
use crate::genesis::workspace;
use std::path::Path;
use sundog_debug::{Report, Workspace};
use sundog_platform::kernel::priority;
use sundog_queries::Source;
use sundog_types::{RpcSlot, Signature};

/// Traces a transaction, in the block of `slot` if that is given.
///
/// The calling thread keeps a lower priority afterwards, since the nodes usually share its machine.
#[must_use]
pub fn trace(nodes: &dyn Source, signature: &Signature, slot: Option<RpcSlot>) -> Report {
    priority::give_way();
    sundog_debug::trace(nodes, &builds(), signature, slot)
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
