//! The tables `[cluster.settings.node-N]`. A file gives numbers and switches unquoted, and a validator takes text.

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::BTreeMap;
use sundog_faults::notation;

/// The settings of `sundog validator` that single nodes have: by node, each key with its value.
pub(crate) type NodeSettings = BTreeMap<usize, BTreeMap<String, String>>;

type Tables = BTreeMap<NodeKey, BTreeMap<String, SettingValue>>;

pub(super) fn serialize<S: Serializer>(settings: &NodeSettings, serializer: S) -> Result<S::Ok, S::Error> {
    let mut tables = Tables::new();
    for (node, own) in settings.clone() {
        tables.insert(
            NodeKey(node),
            own.into_iter()
                .map(|(key, text)| (key, SettingValue::of(text)))
                .collect(),
        );
    }
    tables.serialize(serializer)
}

pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<NodeSettings, D::Error> {
    let mut settings = NodeSettings::new();
    for (NodeKey(node), own) in Tables::deserialize(deserializer)? {
        settings.insert(
            node,
            own.into_iter().map(|(key, value)| (key, value.into_text())).collect(),
        );
    }
    Ok(settings)
}

/// A node as the name of a table: `node-2`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
struct NodeKey(usize);

impl TryFrom<String> for NodeKey {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        notation::node(&text).map(Self)
    }
}

impl From<NodeKey> for String {
    fn from(NodeKey(node): NodeKey) -> Self {
        format!("node-{node}")
    }
}

#[derive(Serialize, Deserialize)]
#[serde(untagged, expecting = "a setting must be a whole number, true, false or a text")]
enum SettingValue {
    Number(u64),
    Switch(bool),
    Text(String),
}

impl SettingValue {
    fn of(text: String) -> Self {
        text.parse()
            .map(Self::Number)
            .or_else(|_| text.parse().map(Self::Switch))
            .unwrap_or(Self::Text(text))
    }

    fn into_text(self) -> String {
        match self {
            Self::Number(number) => number.to_string(),
            Self::Switch(switch) => switch.to_string(),
            Self::Text(text) => text,
        }
    }
}
