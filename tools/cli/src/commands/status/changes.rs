//! What an upgrade has changed in a cluster: the builds of its nodes, and its feature gates.

use sundog_localnet::{
    Cluster,
    directory::{builds::NodeBuild, overview::Overview},
    nodes::Nodes,
};
use sundog_queries::{features::FeatureReport, query};

/// The gates of a chain on which cheats can request them. `None` also if no node reports them, which the table explains.
pub(super) fn features(cluster: &Cluster) -> Option<FeatureReport> {
    if !cluster.chain.has("cheatcodes") {
        return None;
    }
    let replies = query::features().ask(&Nodes::of(cluster).ok()?).ok()?;
    replies.into_iter().map(|reply| reply.facts).max_by_key(|report| report.slot)
}

/// A gate may have shortened the slots since the genesis.
pub(super) fn with_slot_time(chain: Overview, features: Option<&FeatureReport>) -> Overview {
    Overview { slot_ms: features.map_or(chain.slot_ms, |report| report.slot_ms), ..chain }
}

/// The builds and settings that differ between nodes, and the gates that are still to take effect.
pub(super) fn lines(cluster: &Cluster, features: Option<&FeatureReport>) -> Vec<String> {
    let mut lines = NodeBuild::differences(&cluster.builds);
    let coming = features.into_iter().flat_map(FeatureReport::changes).filter(|gate| !gate.is_in_effect());
    lines.extend(coming.map(|gate| format!("feature gate {}", gate.sentence())));
    lines
}
