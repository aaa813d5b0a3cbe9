//! A localnet that runs only for one measurement or scenario.

use crate::{continues, directory::setups::BINARY_VARIABLE};
use anyhow::{Context as _, bail};
use solana_signer::Signer as _;
use std::{
    path::PathBuf,
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};
use sundog_client::Client;
use sundog_console::{Layout, cluster::Cluster};
use sundog_os::kernel::parent::{self, Watchdog};
use sundog_storage::files;

/// How long it may take to start: on a busy machine, processes wait for their turn.
const START_WAIT: Duration = Duration::from_secs(180);

/// A localnet in its own directory.
pub struct OwnLocalnet {
    pub layout: Layout,
    /// 0 for free ports.
    pub rpc_port: u16,
    /// The `sundog` binary that runs it, if that is not this one.
    pub binary: Option<PathBuf>,
    /// The build that its nodes start with, instead of this one.
    pub node_binary: Option<PathBuf>,
    child: Option<Child>,
    watchdog: Option<Watchdog>,
    _temporary: Option<tempfile::TempDir>,
}

impl OwnLocalnet {
    /// One that does not run yet: in a directory that stays, or else in a temporary one.
    pub fn new(directory: Option<&std::path::Path>) -> anyhow::Result<Self> {
        let temporary = directory
            .is_none()
            .then(|| tempfile::TempDir::with_prefix("sundog-"))
            .transpose()?;
        let layout = Layout::new(
            directory
                .or(temporary.as_ref().map(tempfile::TempDir::path))
                .expect("one of the two"),
        );
        if sundog_console::control::answers(&layout) {
            bail!(
                "a localnet is already running in {}; use another directory",
                layout.shown()
            );
        }
        Ok(Self {
            layout,
            rpc_port: 0,
            binary: None,
            node_binary: None,
            child: None,
            watchdog: None,
            _temporary: temporary,
        })
    }

    /// Starts it with these flags, and waits until every node is ready by the localnet's own criterion.
    pub fn start(&mut self, flags: &[&str]) -> anyhow::Result<Cluster> {
        let mut command = self.command();
        parent::end_with_parent(&mut command);
        if let Some(binary) = &self.node_binary {
            command.env(BINARY_VARIABLE, binary);
        }
        let child = command.arg(format!("--rpc-port={}", self.rpc_port)).args(flags).spawn();
        let child = self.child.insert(child.context("the localnet cannot be started")?);
        self.watchdog = Watchdog::guard(child)?;
        await_ready(&self.layout, || match child.try_wait()? {
            Some(status) => bail!("the localnet exited before it was ready ({status}); see its output above"),
            None => Ok(()),
        })
    }

    /// Stops it. Its directory stays.
    pub fn stop(&mut self) {
        let Some(mut child) = self.child.take() else { return };
        // One that does not answer may be ending already, as after Ctrl-C.
        if sundog_console::control::ask(&self.layout, &sundog_console::control::Request::Down).is_err() {
            let _ = child.kill();
        }
        let _ = child.wait();
        self.watchdog = None;
    }

    /// Gives it an order in the words of `sundog localnet`, and waits until that is done.
    pub fn order(&self, words: &[&str]) -> anyhow::Result<()> {
        anyhow::ensure!(
            self.command().args(words).status()?.success(),
            "`{}` failed; see above",
            words.join(" ")
        );
        Ok(())
    }

    /// The process of its supervisor, while it runs.
    pub fn pid(&self) -> Option<u32> {
        self.child.as_ref().map(Child::id)
    }

    /// Its binary, without arguments.
    pub fn program(&self) -> Command {
        let this = || std::env::current_exe().unwrap_or_default();
        Command::new(self.binary.clone().unwrap_or_else(this))
    }

    fn command(&self) -> Command {
        let mut command = self.program();
        command
            .args(["localnet", "--dir"])
            .arg(&self.layout.dir)
            .stdout(Stdio::null());
        command
    }
}

/// Waits until every node of a starting localnet is ready, or `check` fails.
pub(super) fn await_ready(layout: &Layout, mut check: impl FnMut() -> anyhow::Result<()>) -> anyhow::Result<Cluster> {
    let deadline = Instant::now() + START_WAIT;
    while Instant::now() < deadline {
        if continues(layout)
            && let Ok(cluster) = Cluster::read(&layout.cluster())
        {
            let payer = files::read_keypair(&layout.dir.join(&cluster.faucet))?
                .pubkey()
                .to_string();
            if cluster.nodes.iter().all(|node| Client::new(&node.rpc).is_ready(&payer)) {
                return Ok(cluster);
            }
        }
        check()?;
        std::thread::sleep(Duration::from_millis(20));
    }
    bail!(
        "the localnet was not ready within {} s; is the machine overloaded?",
        START_WAIT.as_secs()
    )
}

impl Drop for OwnLocalnet {
    fn drop(&mut self) {
        self.stop();
    }
}
