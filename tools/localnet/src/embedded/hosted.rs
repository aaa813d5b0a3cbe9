//! A localnet behind a gateway of `sundog test`. A search starts dozens, so it starts and ends quickly.

use super::{stand_in::Spawn, temporary::await_ready};
use crate::{
    FlagLine, directory,
    flags::{conceal, persona::PROGRAM_VARIABLE, test_validator},
};
use anyhow::{Context as _, bail, ensure};
use std::{
    env,
    fs::{self, File},
    os::unix::process::CommandExt as _,
    process::{Child, Command, Stdio},
    time::Duration,
};
use sundog_console::{
    Interrupt, Layout,
    cluster::Cluster,
    control::{self, Request},
};
use sundog_os::kernel::{
    parent::{self, Watchdog},
    process::{Signal, signal},
};

/// How many unstaked nodes start together with the validators, which is faster than adding them.
const UNSTAKED: &str = "_SUNDOG_UNSTAKED";

pub(crate) fn unstaked_nodes() -> usize {
    env::var(UNSTAKED)
        .ok()
        .and_then(|count| count.parse().ok())
        .unwrap_or(0)
}

/// The files that suites read in the test validator's ledger directory.
pub fn ledger_files() -> impl Iterator<Item = &'static str> {
    test_validator::LINKS.into_iter().map(|(name, _)| name)
}

/// Does to an existing ledger what `--reset` does.
pub fn erase_ledger(layout: &Layout) -> anyhow::Result<()> {
    let _claim = directory::claim(layout, &Interrupt::default())?;
    if test_validator::has_agave_ledger(layout) {
        test_validator::remove_agave_files(layout);
    }
    directory::reset(layout)?;
    for (name, target) in test_validator::LINKS {
        if fs::read_link(layout.dir.join(name)).is_ok_and(|existing| existing.as_os_str() == target) {
            fs::remove_file(layout.dir.join(name))?;
        }
    }
    Ok(())
}

/// Dropping it kills its processes.
pub struct HostedLocalnet {
    pub layout: Layout,
    child: Child,
    _watchdog: Option<Watchdog>,
}

impl HostedLocalnet {
    /// The command for [`Self::start`], with the directory and environment of the suite's process if there is one.
    pub fn command(flags: &FlagLine, unstaked: usize, spawn: Option<&Spawn>) -> anyhow::Result<Command> {
        let mut command = Command::new(env::current_exe().context("cannot locate this executable")?);
        if let Some(spawn) = spawn {
            command.env_clear().envs(spawn.environment.iter().cloned());
            command
                .env(PROGRAM_VARIABLE, &spawn.program)
                .current_dir(&spawn.directory);
        }
        command
            .args(["localnet", "--rpc-port=0", "--faults", "--quiet"])
            .env(UNSTAKED, unstaked.to_string());
        conceal::pass(&mut command, flags.words().into_iter().map(Into::into));
        Ok(command)
    }

    /// Starts it, and waits until it is ready. It ends with the calling thread at the latest.
    pub fn start(mut command: Command, layout: Layout, is_canceled: &dyn Fn() -> bool) -> anyhow::Result<Self> {
        directory::forget(&layout);
        let log = File::create(layout.log()).context("cannot create a temporary file; is the disk full?")?;
        command
            .arg("--dir")
            .arg(&layout.dir)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(log);
        // After Ctrl-C, the app may need the cluster to clean up.
        command.process_group(0);
        parent::end_with_parent(&mut command);
        let child = command.spawn().context("the localnet cannot be started")?;
        let mut localnet = Self {
            layout: layout.clone(),
            _watchdog: Watchdog::guard(&child)?,
            child,
        };

        await_ready(&layout, || {
            ensure!(!is_canceled(), "interrupted");
            localnet.check()
        })?;
        Ok(localnet)
    }

    /// The warnings and errors that it has printed.
    pub fn output(&self) -> String {
        fs::read_to_string(self.layout.log()).unwrap_or_default()
    }

    pub fn slot_time(&self) -> Option<Duration> {
        directory::kept_plan(&self.layout).map(|plan| Duration::from_millis(plan.slot_ms))
    }

    /// Fails if it or one of its nodes has exited.
    pub fn check(&mut self) -> anyhow::Result<()> {
        if let Some(status) = self.child.try_wait()? {
            match format!("\n{}", self.output()).split_once("\nerror: ") {
                Some((_, why)) => bail!("{}", why.trim_end()),
                None => bail!("the localnet exited unexpectedly ({status})"),
            }
        }
        for node in self.cluster().nodes {
            if let Some(why) = node.ended {
                bail!("{} exited during the run: {why}", node.name);
            }
        }
        Ok(())
    }

    /// Stops it in good order, so that its ledger can resume.
    pub fn close(mut self) {
        if control::ask(&self.layout, &Request::Down).is_ok() {
            let _ = self.child.wait();
        }
    }

    /// Empty while it starts. [`Cluster::read`] would then wait for the localnet to explain why.
    fn cluster(&self) -> Cluster {
        serde_json::from_slice(&fs::read(self.layout.cluster()).unwrap_or_default()).unwrap_or_default()
    }
}

impl Drop for HostedLocalnet {
    fn drop(&mut self) {
        // The ids in `cluster.json` are current only while the localnet runs. Unlisted nodes exit when it does.
        if matches!(self.child.try_wait(), Ok(None)) {
            for pid in self.cluster().nodes.iter().filter_map(|node| node.pid) {
                let _ = signal(pid, Signal::KILL);
            }
        }
        let _ = self.child.kill();
        let _ = self.child.wait();

        // Each node holds this lock until it has exited.
        let _ = directory::claim(&self.layout, &Interrupt::default());
    }
}
