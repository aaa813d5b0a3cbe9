//! A node's own build and settings, as `cluster.json` lists them and as a request changes them.

use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, path::PathBuf};

/// Validator settings by the name of their flag, without its dashes.
pub type Settings = BTreeMap<String, String>;

/// How one node differs from the others.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct NodeSetup {
    /// The `sundog` that it runs instead of the supervisor's, as an absolute path.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub binary: Option<PathBuf>,
    #[serde(skip_serializing_if = "Settings::is_empty")]
    pub settings: Settings,
}

/// What `restart` or `add` changes in a node's setup. What it does not name stays.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SetupChange {
    /// Whether the node first returns to the supervisor's build, without settings.
    pub resets: bool,
    pub new: NodeSetup,
}

impl SetupChange {
    /// Whether it asks for nothing.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}
