//! `sundog scenario`.

mod cluster;
mod compare;
mod library;
mod report_files;
mod run;
mod story;

use clap::Subcommand;
use library::{Found, find, resolve_settings};
use serde_json::json;
use sundog_reports::queries::text::counted;
use sundog_terminal::{say, say_json};
use sundog_types::quote::printable;

pub(crate) const EXAMPLES: &str = "Specify scenarios by file, directory or built-in name.
`apps`, `outages`, `agave`, `faults`, `halts` and `all` select groups.

Examples:
  sundog scenario list
  sundog scenario run rpc-node-behind --on localnet
  sundog scenario run sent-twice --on cluster
  sundog scenario run faults/power-cuts --compare
  sundog scenario run upgrade.toml -- node service.mjs
  sundog scenario run rolling.toml --binary old=./sundog-old
  sundog scenario show fee-spike > mine.toml
  sundog scenario run mine.toml --seed 7 --report reports";

/// The order of the list: what app developers look for comes first.
const GROUPS: [&str; 5] = ["apps/", "outages/", "faults/", "halts/", "agave/"];

/// The subcommands of `sundog scenario`.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// List the built-in scenarios.
    List {
        /// The scenarios to list.
        #[arg(default_value = "all")]
        scenarios: Vec<String>,
        /// Print JSON.
        #[arg(long)]
        json: bool,
    },
    /// Print a scenario's file, to read it or use it as a template.
    Show {
        /// The scenario to print.
        scenario: String,
    },
    /// Validate scenarios without running them.
    Check {
        /// The scenarios to validate.
        #[arg(required = true)]
        scenarios: Vec<String>,
    },
    /// Run scenarios. The exit code is 1 if a rule is violated, or if the cluster halts and the file does not allow it.
    #[command(after_help = EXAMPLES)]
    Run(run::RunArgs),
}

pub(crate) fn run(command: &Command) -> anyhow::Result<()> {
    match command {
        Command::Run(args) => return run::run(args),
        Command::List { scenarios, json: true } => {
            let row = |Found { name, scenario, .. }| json!({"name": name, "title": scenario.title, "about": scenario.about, "localnet": scenario.simulated().is_none(), "protocol": scenario.only_under()});
            say_json(&find(scenarios)?.into_iter().map(row).collect::<Vec<_>>());
        }
        Command::List { scenarios, .. } => {
            let mut found = find(scenarios)?;
            found.sort_by_key(|one| GROUPS.iter().position(|group| one.name.starts_with(group)));
            for Found { name, scenario, .. } in found {
                let only = scenario
                    .only_under()
                    .map(|protocol| format!(" ({protocol} only)"))
                    .unwrap_or_default();
                say(format_args!("{name}\n    {}{only}", printable(&scenario.title)));
            }
        }
        Command::Show { scenario } => find(std::slice::from_ref(scenario))?
            .iter()
            .for_each(|one| say(one.text.trim_end())),
        Command::Check { scenarios } => {
            for Found { name, mut scenario, .. } in find(scenarios)? {
                resolve_settings(&mut scenario).map_err(|error| error.context(name.clone()))?;
                let on = match (scenario.simulated(), scenario.needs_processes()) {
                    (Some(what), _) => format!("only in the simulator, because of {what}"),
                    (None, Some(what)) => format!("only on a localnet, because the simulator cannot {what}"),
                    (None, None) => "in the simulator and on a localnet".to_owned(),
                };
                let nodes = counted(scenario.nodes(), "node");
                say(format_args!(
                    "{name}: {nodes}, {}; it runs {on}",
                    counted(scenario.steps.len(), "step")
                ));
            }
        }
    }
    Ok(())
}
