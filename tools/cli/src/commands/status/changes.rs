//! What an upgrade has changed in a cluster: the builds of its nodes, and its feature gates.

use sundog_console::cluster::{Cluster, builds::NodeBuild, overview::Overview};
use sundog_reports::queries::features::FeatureReport;

/// A gate may have shortened the slots since the genesis.
pub(super) fn with_slot_time(chain: Overview, features: Option<&FeatureReport>) -> Overview {
    Overview {
        slot_ms: features.map_or(chain.slot_ms, |report| report.slot_ms),
        ..chain
    }
}

/// The builds and settings that differ between nodes, and the gates that are still to take effect.
pub(super) fn lines(cluster: &Cluster, features: Option<&FeatureReport>) -> Vec<String> {
    let mut lines = NodeBuild::differences(&cluster.builds);
    let coming = features
        .into_iter()
        .flat_map(FeatureReport::changes)
        .filter(|gate| !gate.is_in_effect());
    lines.extend(coming.map(|gate| format!("feature gate {}", gate.sentence())));
    lines
}
