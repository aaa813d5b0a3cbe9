//! Asks a running localnet how it is, and warns before a command that can halt it.

use super::{Cluster, Layout, control, page::ASK_EVERY};
use sundog_faults::Verb;
use sundog_watch::Diagnosis;

/// The diagnosis of the localnet in a directory. `None` if it is suspended, or was started by an older version.
pub fn fetch(layout: &Layout) -> Option<Diagnosis> {
    let remote = control::answers(layout).then(|| control::page(layout))?.ok()?;
    // A localnet that nobody watches polls its nodes rarely. The first request makes it catch up.
    remote.diagnosis().ok()?;
    std::thread::sleep(ASK_EVERY);
    remote.diagnosis().ok()
}

/// The warning to print before `verb` is carried out.
pub fn warning(layout: &Layout, verb: &Verb) -> Option<String> {
    let cluster = Cluster::read(&layout.cluster()).ok()?;
    let nodes = cluster.nodes.iter().enumerate();
    let stakes: Vec<_> = nodes.map(|(index, node)| (node.stake, cluster.awake(index).is_some())).collect();
    let risk = cluster.network.halt_risk(verb, &stakes)?;
    Some(format!("warning: {risk}. If it does, `sundog localnet status` names the fix."))
}
