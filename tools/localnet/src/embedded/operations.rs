//! Carries out a scenario's step by running the `sundog localnet` command of the same name.

use super::supplies::Files;
use anyhow::{Context as _, ensure};
use std::{
    os::unix::process::CommandExt as _,
    process::{Command, Stdio},
};
use sundog_console::Layout;
use sundog_scenario::Operation;
use sundog_terminal::invocation::quoted;

/// Runs the command on the cluster in `layout`, and returns the lines that it printed.
pub(super) fn run(operation: &Operation, layout: &Layout, files: &Files) -> anyhow::Result<Vec<String>> {
    let arguments = operation.arguments(|reference| {
        let path = files.path_of(reference, layout)?;
        let text = path.to_str().map(str::to_owned);
        text.with_context(|| format!("{} is not UTF-8; rename it", path.display()))
    })?;
    let mut command = Command::new(std::env::current_exe()?);
    command.arg0("sundog").args(["localnet", "--dir"]).arg(&layout.dir);
    let output = command.args(arguments).stdin(Stdio::null()).output()?;

    // The directory may end with the scenario. Without it, a command that the output suggests can be copied into a step.
    let directory = format!(" --dir {}", quoted(&layout.dir.to_string_lossy()));
    let [said, told] =
        [output.stdout, output.stderr].map(|text| String::from_utf8_lossy(&text).replace(&directory, ""));
    ensure!(output.status.success(), "{}", told.trim().trim_start_matches("error: "));
    Ok(told.lines().chain(said.lines()).map(str::to_owned).collect())
}
