//! What a start takes from outside its command line.

use super::{StartArgs, table::Flag};
use crate::hosted;
use anyhow::{Context as _, ensure};
use std::{
    collections::BTreeMap,
    env,
    path::{Path, PathBuf},
};
use sundog_console::events::Problem;
use sundog_storage::files;
use sundog_terminal::{invocation::parse, live};

const PREFIX: &str = "SUNDOG_";

/// The surroundings of a start, as a value.
#[derive(Clone, Default)]
pub struct Environment {
    /// Sundog's variables, without the empty ones.
    pub variables: BTreeMap<String, String>,
    pub home: Option<PathBuf>,
    pub can_show_live_view: bool,
    pub is_container: bool,
    /// How many unstaked nodes `sundog test` wants beside the validators.
    pub unstaked_nodes: usize,
}

impl Environment {
    /// Reads the surroundings of this process.
    pub fn of_this_process() -> Self {
        let mut variables = BTreeMap::new();
        for (name, value) in env::vars_os() {
            variables.insert(name.display().to_string(), value.to_string_lossy().trim().to_owned());
        }
        let is_container = ["/.dockerenv", "/run/.containerenv"]
            .iter()
            .any(|marker| Path::new(marker).exists())
            || variables.contains_key("KUBERNETES_SERVICE_HOST");
        variables.retain(|name, value| name.starts_with(PREFIX) && !value.is_empty());

        Self {
            variables,
            home: env::home_dir(),
            can_show_live_view: live::is_possible(),
            is_container,
            unstaked_nodes: hosted::unstaked_nodes(),
        }
    }

    /// Adds the options that the command line leaves open: from their variables, or else from the nodes' settings file.
    pub(crate) fn complete(&self, mut args: StartArgs) -> anyhow::Result<StartArgs> {
        for flag in args.given.flags() {
            let name = flag.row().name;
            ensure!(
                args.keeps(flag),
                "{flag} conflicts with --forget {name}; pass only one of the two"
            );
        }

        let file = self.settings_file().unwrap_or_default();
        for flag in Flag::all() {
            let Some(variable) = flag.row().variable.filter(|_| !args.given.sets(flag)) else {
                continue;
            };
            let key = variable[PREFIX.len()..].to_lowercase().replace('_', "-");
            let (source, value) = match (self.variables.get(variable), file.get(&key)) {
                (Some(value), _) => (variable, value.clone()),
                (None, Some(value)) => (
                    "SUNDOG_CONFIG",
                    value.as_str().map_or_else(|| value.to_string(), str::to_owned),
                ),
                (None, None) => continue,
            };
            let parsed = parse([format!("{flag}={value}")]).map_err(Problem::of_arguments);
            args.fill_from(parsed.with_context(|| format!("{source} is invalid"))?);
        }
        Ok(args)
    }

    /// The nodes report a file that they cannot read.
    fn settings_file(&self) -> Option<toml::Table> {
        files::read_text(Path::new(self.variables.get("SUNDOG_CONFIG")?))
            .ok()?
            .text
            .parse()
            .ok()
    }
}

/// The variable that sets the same as a flag of `sundog validator`.
pub(crate) fn variable_of(node_flag: &str) -> String {
    format!(
        "{PREFIX}{}",
        node_flag.trim_start_matches('-').to_uppercase().replace('-', "_")
    )
}
