//! `sundog validator exit`, with Agave's flags.

use super::restart_window::RestartWindowArgs;
use anyhow::{Context as _, ensure};
use clap::Args;
use std::{
    path::Path,
    time::{Duration, Instant},
};
use sundog_client::admin::{AdminClient, RpcService};
use sundog_console::{
    Layout,
    control::{self, Request},
};
use sundog_os::kernel::process::{self, Signal};
use sundog_terminal::say;

/// How long a validator may take to flush its ledger.
const EXIT_WAIT: Duration = Duration::from_secs(120);
const POLL_EVERY: Duration = Duration::from_millis(20);

#[derive(Args)]
pub(super) struct ExitArgs {
    /// Exit now, without waiting for a restart window.
    #[arg(long, short)]
    force: bool,
    /// Return without waiting until the process has ended. A localnet is always waited for.
    #[arg(long)]
    no_wait_for_exit: bool,
    /// Older versions of Agave needed this to wait.
    #[arg(long, hide = true, conflicts_with = "no_wait_for_exit")]
    wait_for_exit: bool,
    #[command(flatten)]
    window: RestartWindowArgs,
}

impl ExitArgs {
    /// Stops the validator or the localnet that runs in this directory.
    pub(super) fn run(self, ledger: &Path, service: impl FnOnce() -> anyhow::Result<RpcService>) -> anyhow::Result<()> {
        if !self.force {
            self.window.wait(service()?)?;
        }

        let localnet = Layout::new(ledger);
        if control::answers(&localnet) {
            return control::ask(&localnet, &Request::Down).map(say);
        }

        // The handshake proves that the node is alive, so its id cannot belong to another process.
        let pid = AdminClient::connect(ledger)?.pid;
        process::signal(pid, Signal::TERM)
            .with_context(|| format!("cannot signal process {pid}; run this command as the validator's user"))?;
        say("Exit request sent");
        if self.no_wait_for_exit {
            return Ok(());
        }

        let asked = Instant::now();
        while process::is_running(pid) {
            ensure!(
                asked.elapsed() < EXIT_WAIT,
                "process {pid} is still running; see its log, or `kill -9 {pid}`"
            );
            std::thread::sleep(POLL_EVERY);
        }
        say(format_args!("Done, agave-validator process {pid} has terminated"));
        Ok(())
    }
}
