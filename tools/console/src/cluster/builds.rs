//! `builds` in `cluster.json`: what each node was last started from.

use super::setup::NodeSetup;
use crate::Layout;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// One node's build.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeBuild {
    /// What its binary printed for `--version`. `None` for Agave, and before the node's first start.
    pub version: Option<String>,
    #[serde(flatten)]
    pub setup: NodeSetup,
}

impl NodeBuild {
    /// Its version, and its file unless that is the supervisor's.
    pub fn name(&self) -> Option<String> {
        let version = self.version.as_ref()?;
        Some(
            self.setup
                .binary
                .as_ref()
                .map_or(version.clone(), |file| format!("{version} from {}", file.display())),
        )
    }

    /// A line for each build, if the nodes have several or one that is not the supervisor's, and one for each node that
    /// has settings.
    pub fn differences(builds: &[Self]) -> Vec<String> {
        let mut nodes_by_build = BTreeMap::<String, Vec<String>>::new();
        for (node, build) in builds.iter().enumerate() {
            if let Some(name) = build.name() {
                nodes_by_build.entry(name).or_default().push(Layout::node_name(node));
            }
        }

        let mut lines = Vec::new();
        if nodes_by_build.len() > 1 || builds.iter().any(|build| build.setup.binary.is_some()) {
            lines.extend(
                nodes_by_build
                    .iter()
                    .map(|(name, nodes)| format!("build of {}: {name}", nodes.join(", "))),
            );
            lines.sort();
        }
        for (node, build) in builds
            .iter()
            .enumerate()
            .filter(|(_, build)| !build.setup.settings.is_empty())
        {
            let settings = Vec::from_iter(
                build
                    .setup
                    .settings
                    .iter()
                    .map(|(name, value)| format!("{name}={value}")),
            );
            lines.push(format!("settings of node-{node}: {}", settings.join(", ")));
        }
        lines
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn builds_are_listed_only_when_they_differ_or_are_not_the_supervisors() {
        let build = |version: &str| NodeBuild {
            version: Some(version.to_owned()),
            ..NodeBuild::default()
        };
        let mut builds = vec![build("new"), build("new"), build("new"), NodeBuild::default()];
        assert!(NodeBuild::differences(&builds).is_empty());

        builds[1] = build("old");
        builds[1].setup.binary = Some("/bin/old".into());
        builds[2].setup.settings.insert("workers".to_owned(), "1".to_owned());
        let lines = [
            "build of node-0, node-2: new",
            "build of node-1: old from /bin/old",
            "settings of node-2: workers=1",
        ];
        assert_eq!(NodeBuild::differences(&builds), lines);
        assert_eq!(
            NodeBuild::differences(&builds[1..2]),
            ["build of node-0: old from /bin/old"]
        );
    }
}
