//! The settings of a scenario that decide how it runs.

use crate::Protocol;
use std::collections::BTreeMap;

/// The settings of `sundog validator` that single nodes have: by node, each key with its value.
pub type NodeSettings = BTreeMap<usize, BTreeMap<String, String>>;

/// A scenario's typed settings. [`crate::Scenario`] and [`crate::Rules`] cannot gain fields, so new settings go here.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Settings {
    /// Whether the run may end with a halted cluster.
    pub allow_halt: bool,
    /// The only protocol that the scenario applies to.
    pub protocol: Option<Protocol>,
    /// Whether leaders end their blocks early while transactions await finality, as with `localnet --instant`.
    pub instant: bool,
}
