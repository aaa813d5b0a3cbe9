//! Carries out a scenario's step by running the `sundog localnet` command of the same name.

use super::supplies::Files;
use anyhow::{Context as _, ensure};
use solana_signer::Signer as _;
use std::{
    os::unix::process::CommandExt as _,
    path::Path,
    process::{Command, Stdio},
};
use sundog_console::{Layout, cluster::Cluster};
use sundog_scenario::{Identity, Operation, Reference};
use sundog_terminal::invocation::quoted;

/// Runs the command on the cluster in `layout`, and returns the lines that it printed.
pub(super) fn run(operation: &Operation, layout: &Layout, files: &Files) -> anyhow::Result<Vec<String>> {
    if let Operation::SetIdentity {
        node,
        identity: identity @ Identity::Of(_),
        ..
    } = operation
    {
        check_is_free(&files.path_of(Reference::Identity(*identity), layout)?, *node, layout)?;
    }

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

/// Refuses an identity that another running node has. The command would too, but its remedy needs a keypair file.
fn check_is_free(keypair: &Path, node: usize, layout: &Layout) -> anyhow::Result<()> {
    let identity = sundog_storage::files::read_keypair(keypair)?.pubkey().to_string();
    for (holder, listed) in Cluster::read(&layout.cluster())?.nodes.iter().enumerate() {
        ensure!(
            holder == node || listed.identity != identity || !listed.is_running(),
            "node-{holder} is running with that identity; add a `set-identity {holder} unstaked` step before this one"
        );
    }
    Ok(())
}
