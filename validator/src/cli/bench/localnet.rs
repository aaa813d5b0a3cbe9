//! A localnet that runs only for one measurement.

use anyhow::{Context as _, bail};
use solana_signer::Signer as _;
use std::{
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};
use sundog_cluster::{Cluster, Layout, continues};
use sundog_os::{disk::files, net::client::Client};

/// How long it may take to start: on a busy machine, processes wait for their turn.
const START_WAIT: Duration = Duration::from_secs(180);

/// A localnet in its own directory.
pub(super) struct OwnLocalnet {
    pub layout: Layout,
    child: Option<Child>,
}

impl OwnLocalnet {
    /// One that has never run.
    pub(super) fn new() -> Self {
        let directory = std::env::temp_dir().join(format!("sundog-bench-{}", std::process::id()));
        let _ = std::fs::remove_dir_all(&directory);
        Self { layout: Layout::new(&directory), child: None }
    }

    /// Starts it with these flags, and waits until every node is ready by the localnet's own criterion.
    pub(super) fn start(&mut self, flags: &[&str]) -> anyhow::Result<Cluster> {
        let child = self.command().args(["--rpc-port", "0"]).args(flags).spawn();
        let child = self.child.insert(child.context("the localnet cannot be started")?);
        let deadline = Instant::now() + START_WAIT;
        while Instant::now() < deadline {
            if let Ok(cluster) = Cluster::read(&self.layout.cluster()) {
                let payer = files::read_keypair(&self.layout.dir.join(&cluster.faucet))?.pubkey().to_string();
                if continues(&self.layout) && cluster.nodes.iter().all(|node| Client::new(&node.rpc).is_ready(&payer)) {
                    return Ok(cluster);
                }
            }
            if let Some(status) = child.try_wait()? {
                bail!("the localnet ended before it was ready ({status}); what it says is above");
            }
            std::thread::sleep(Duration::from_millis(50));
        }
        bail!("the localnet was not ready within {} s; is the machine busy with something else?", START_WAIT.as_secs())
    }

    /// Stops it. Its directory stays.
    pub(super) fn stop(&mut self) {
        let Some(mut child) = self.child.take() else { return };
        if !self.command().arg("down").status().is_ok_and(|status| status.success()) {
            let _ = child.kill();
        }
        let _ = child.wait();
    }

    fn command(&self) -> Command {
        let mut command = Command::new(std::env::current_exe().unwrap_or_default());
        command.args(["localnet", "--dir"]).arg(&self.layout.dir).stdout(Stdio::null());
        command
    }
}

impl Drop for OwnLocalnet {
    fn drop(&mut self) {
        self.stop();
        let _ = std::fs::remove_dir_all(&self.layout.dir);
    }
}
