//! The options of `restart` and `add` that give a node its own build and settings.

use crate::node_settings::{self, Origin};
use clap::Args;
use std::path::PathBuf;
use sundog_console::{
    Layout,
    cluster::{
        Cluster,
        setup::{NodeSetup, SetupChange},
    },
};
use sundog_localnet::directory::setups::binary_path;
use sundog_scenario::key_and_value;

// A doc comment here would replace the help of the commands that take these options.
#[derive(Args, Clone, Default, PartialEq, Eq)]
pub(crate) struct SetupArgs {
    /// Run the node with this `sundog` binary, until it is given another. A resume keeps it.
    #[arg(long, value_name = "FILE")]
    binary: Option<PathBuf>,
    /// Give the node a setting of `sundog validator`, such as ledger-slots=512. A resume keeps it. Can be repeated.
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = key_and_value)]
    settings: Vec<(String, String)>,
}

impl SetupArgs {
    /// What the options ask of the localnet in a directory. `resets` is `--defaults`.
    pub(super) fn change(&self, layout: &Layout, resets: bool) -> anyhow::Result<SetupChange> {
        let builds = Cluster::read(&layout.cluster()).unwrap_or_default().builds;
        let has_other_build = builds.iter().any(|build| build.setup.binary.is_some()) && !resets;
        let origin = if self.binary.is_some() || has_other_build {
            Origin::CommandForOtherBuild
        } else {
            Origin::Command
        };
        let settings = node_settings::resolve(self.settings.iter().map(|(key, value)| (&**key, &**value)), origin)?;
        let binary = self.binary.as_deref().map(binary_path).transpose()?;

        Ok(SetupChange {
            resets,
            new: NodeSetup { binary, settings },
        })
    }
}
