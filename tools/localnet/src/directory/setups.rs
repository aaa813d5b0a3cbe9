//! The build and the settings that single nodes have of their own. A resume keeps them, and a reset forgets them.

use anyhow::{Context as _, ensure};
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};
use sundog_console::{
    Layout,
    cluster::setup::{NodeSetup, SetupChange},
};
use sundog_storage::files;
use sundog_terminal::invocation::meant;

pub(crate) const FILE: &str = "node-setups.json";
/// The variable that starts all nodes with another `sundog`.
pub(crate) const BINARY_VARIABLE: &str = "SUNDOG_NODE_BINARY";
const FILE_BYTES_MAX: u64 = 1 << 20;
/// More than a validator has. A change that would exceed it is refused.
const SETTINGS_MAX: usize = 128;

/// What a localnet decides for each node, beside its ports: who it is, where its files are, and how it reaches the others.
const OWNED_SETTINGS: [&str; 19] = [
    "identity",
    "vote-account",
    "ledger",
    "log",
    "config",
    "genesis",
    "faucet",
    "fork-source",
    "faults",
    "entrypoint",
    "bind-address",
    "public-address",
    "port-check",
    "fanout",
    "hard-fork",
    "vote-without-tower",
    "wait-for-supermajority",
    "expected-bank-hash",
    "expected-genesis-hash",
];

/// The setups of a localnet, by node. A node that has not been added yet may have one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Setups(BTreeMap<usize, NodeSetup>);

/// Refuses a setting that a localnet must decide itself.
pub fn check_is_free(setting: &str) -> anyhow::Result<()> {
    let is_owned = OWNED_SETTINGS.contains(&setting) || setting.ends_with("-port") && setting != "operator-port";
    ensure!(
        !is_owned,
        "a localnet sets `{setting}` for its nodes itself; see `sundog localnet --help` for its options"
    );
    Ok(())
}

/// The absolute path of a binary that the user has named. Links stay, so that a restart follows one that was changed.
pub fn binary_path(given: &Path) -> anyhow::Result<PathBuf> {
    let path = std::path::absolute(meant(given))?;
    ensure!(
        path.is_file(),
        "{} is not a file; give the path of a `sundog` binary",
        given.display()
    );
    ensure!(
        path.to_str().is_some(),
        "the path of {} is not UTF-8; move the file",
        given.display()
    );
    Ok(path)
}

/// A setup after a change.
pub(crate) fn changed(old: &NodeSetup, change: &SetupChange) -> anyhow::Result<NodeSetup> {
    change
        .new
        .settings
        .keys()
        .try_for_each(|setting| check_is_free(setting))?;

    let mut setup = if change.resets {
        NodeSetup::default()
    } else {
        old.clone()
    };
    setup.binary = change.new.binary.clone().or(setup.binary);
    setup.settings.extend(change.new.settings.clone());
    ensure!(
        setup.settings.len() <= SETTINGS_MAX,
        "a node can have {SETTINGS_MAX} settings; add --defaults"
    );
    Ok(setup)
}

/// A setup's settings as flags of `sundog validator`.
pub(crate) fn flags(setup: &NodeSetup) -> impl Iterator<Item = String> {
    setup.settings.iter().map(|(name, value)| format!("--{name}={value}"))
}

impl Setups {
    pub fn read(layout: &Layout) -> anyhow::Result<Self> {
        let path = layout.dir.join(FILE);
        let Some(bytes) = files::read_if_there(&path, FILE_BYTES_MAX)? else {
            return Ok(Self::default());
        };
        serde_json::from_slice(&bytes).with_context(|| {
            format!(
                "{} is damaged; delete it, and every node runs this build without settings",
                path.display()
            )
        })
    }

    pub fn write(&self, layout: &Layout) -> anyhow::Result<()> {
        Ok(files::write_json(&layout.dir.join(FILE), self)?)
    }

    pub fn of(&self, node: usize) -> NodeSetup {
        self.0.get(&node).cloned().unwrap_or_default()
    }

    pub fn set(&mut self, node: usize, setup: NodeSetup) {
        self.0.insert(node, setup);
        self.0.retain(|_, setup| *setup != NodeSetup::default());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn change(resets: bool, binary: Option<&str>, settings: &[(&str, &str)]) -> SetupChange {
        let settings = settings
            .iter()
            .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
            .collect();
        SetupChange {
            resets,
            new: NodeSetup {
                binary: binary.map(PathBuf::from),
                settings,
            },
        }
    }

    #[test]
    fn a_change_keeps_what_it_does_not_name_unless_it_resets() {
        let first = change(false, Some("/old"), &[("workers", "1"), ("ledger-slots", "600")]).new;
        let second = changed(&first, &change(false, None, &[("workers", "2")])).unwrap();
        assert_eq!(
            second,
            change(false, Some("/old"), &[("workers", "2"), ("ledger-slots", "600")]).new
        );
        assert_eq!(Vec::from_iter(flags(&second)), ["--ledger-slots=600", "--workers=2"]);

        let reset = change(true, None, &[("workers", "3")]);
        assert_eq!(changed(&second, &reset).unwrap(), reset.new);
    }

    #[test]
    fn settings_of_the_localnet_itself_and_too_many_settings_are_refused() {
        for setting in ["identity", "rpc-port", "fanout"] {
            let refused = changed(&NodeSetup::default(), &change(false, None, &[(setting, "1")])).unwrap_err();
            assert!(refused.to_string().contains(&format!("sets `{setting}`")), "{refused}");
        }

        let settings = (0..SETTINGS_MAX)
            .map(|number| (number.to_string(), String::new()))
            .collect();
        let full = NodeSetup { binary: None, settings };
        assert!(changed(&full, &change(false, None, &[("one-more", "1")])).is_err());
        assert!(changed(&full, &change(true, None, &[("one-more", "1")])).is_ok());
    }

    #[test]
    fn setups_survive_their_file_and_a_damaged_one_names_its_remedy() {
        let directory = tempfile::tempdir().unwrap();
        let layout = Layout::new(directory.path());
        let mut setups = Setups::read(&layout).unwrap();
        setups.set(2, change(false, Some("/old"), &[("workers", "1")]).new);
        setups.write(&layout).unwrap();
        assert_eq!(Setups::read(&layout).unwrap(), setups);

        setups.set(2, NodeSetup::default());
        assert_eq!(setups, Setups::default());
        std::fs::write(directory.path().join(FILE), "{").unwrap();
        assert!(Setups::read(&layout).unwrap_err().to_string().contains("delete it"));
    }
}
