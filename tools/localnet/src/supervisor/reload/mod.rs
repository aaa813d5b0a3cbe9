//! `--watch`: replaces a program and its IDL when a build has changed their files.
//!
//! Files are polled, because change events do not cross a container's mounts and end with `cargo clean`.

mod deploy;

use super::terminal::Terminal;
use crate::genesis::builds::{Build, Builds};
use deploy::{Deployer, Failure, ResetProbe};
use solana_address::Address;
use std::{
    collections::BTreeMap,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel},
    time::Duration,
};
use sundog_client::Client;
use sundog_console::{Layout, cluster::Cluster};
use sundog_types::quote::scrub;

/// A file is read once it has stayed the same for this long.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Lines that wait to be printed. The thread waits while there are this many.
const LINES_MAX: usize = 64;

enum Line {
    News(String),
    Warning(String),
    /// Every build has been tried once.
    Synced(FirstLoad),
}

/// What became of the builds that existed when watching began.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum FirstLoad {
    Complete,
    Refused,
}

/// The supervisor's end of the thread that reloads. The thread ends when this is dropped.
pub(super) struct Reloads {
    lines: Receiver<Line>,
    first_load: Option<FirstLoad>,
    _alive: SyncSender<()>,
}

impl Reloads {
    /// Starts watching on behalf of a localnet that is ready.
    pub(crate) fn start(builds: &Builds, layout: &Layout) -> anyhow::Result<Self> {
        let (sender, lines) = sync_channel(LINES_MAX);
        let (_alive, dropped) = sync_channel(0);
        let reloader = Reloader {
            builds: builds.clone(),
            layout: layout.clone(),
            deployer: Deployer::new(layout)?,
            handled: BTreeMap::new(),
            notices: builds.programs().1,
            failed_attempts: 0,
            lines: sender,
        };
        std::thread::Builder::new()
            .name("reload".into())
            .spawn(move || reloader.run(&dropped))?;
        Ok(Self {
            lines,
            first_load: None,
            _alive,
        })
    }

    /// Prints what has happened since the last call, and returns the result of the first load once there is one.
    pub(crate) fn report(&mut self, terminal: &Terminal) -> Option<FirstLoad> {
        for line in self.lines.try_iter() {
            match line {
                Line::News(text) => terminal.say(text),
                // A loader's error can quote the file.
                Line::Warning(text) => terminal.warn(&format!("warning: {}", scrub(&text.replace('\n', " ")))),
                Line::Synced(result) => self.first_load = self.first_load.or(Some(result)),
            }
        }
        self.first_load
    }
}

/// Tells versions of a file apart. It has the time of the last status change, which `cp -p` cannot preserve.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Stamp {
    inode: u64,
    length: u64,
    changed: (i64, i64),
}

impl Stamp {
    fn of(path: &Path) -> Option<Self> {
        let file = path.metadata().ok().filter(std::fs::Metadata::is_file)?;
        Some(Self {
            inode: file.ino(),
            length: file.len(),
            changed: (file.ctime(), file.ctime_nsec()),
        })
    }
}

type Stamps = BTreeMap<PathBuf, Stamp>;

/// The versions of a program's files that were deployed or refused.
#[derive(Default)]
struct Handled {
    program: Option<Stamp>,
    is_refused: bool,
    reset_probe: Option<ResetProbe>,
    idl: Option<Stamp>,
}

struct Reloader {
    builds: Builds,
    layout: Layout,
    deployer: Deployer,
    /// One entry for each current program.
    handled: BTreeMap<Address, Handled>,
    /// The notices of the last scan, which are not repeated.
    notices: Vec<String>,
    /// Attempts in a row that the cluster did not confirm. Each goes to the next node.
    failed_attempts: usize,
    lines: SyncSender<Line>,
}

impl Reloader {
    fn run(mut self, dropped: &Receiver<()>) {
        let (mut previous, mut synced) = (self.stamps(), None);
        while dropped.recv_timeout(POLL_INTERVAL) == Err(RecvTimeoutError::Timeout) {
            let current = self.stamps();
            let mut settled = std::mem::replace(&mut previous, current);
            settled.retain(|path, stamp| previous.get(path) == Some(stamp));
            if self.was_reset() {
                self.forget_builds();
                synced = None;
            }
            if synced.as_ref() == Some(&settled) && self.failed_attempts == 0 {
                continue;
            }

            match self.sync(&settled) {
                Ok(()) => {
                    (synced, self.failed_attempts) = (Some(settled), 0);
                    let is_refused = self.handled.values().any(|handled| handled.is_refused);
                    self.print(Line::Synced(if is_refused {
                        FirstLoad::Refused
                    } else {
                        FirstLoad::Complete
                    }));
                }
                Err(why) => {
                    if self.failed_attempts == 0 {
                        self.print(Line::Warning(format!("a new build is waiting for the cluster ({why})")));
                    }
                    self.failed_attempts += 1;
                }
            }
        }
    }

    /// Whether `surfnet_resetNetwork` has undone a build. Tests would run the old code from then on.
    fn was_reset(&self) -> bool {
        for (address, handled) in &self.handled {
            if let Some(probe) = &handled.reset_probe
                && let Ok(client) = self.node()
                && let Ok(true) = probe.finds_reset(&client, address)
            {
                return true;
            }
        }
        false
    }

    /// Has every build loaded again after a reset. One whose file has since become invalid is lost.
    fn forget_builds(&mut self) {
        for (address, handled) in std::mem::take(&mut self.handled) {
            if handled.is_refused && handled.reset_probe.is_some() {
                self.print(Line::Warning(format!(
                    "the reset undid the last valid build of program {address}; fix the build to load it again"
                )));
            }
        }
    }

    fn stamps(&self) -> Stamps {
        self.builds
            .files()
            .into_iter()
            .filter_map(|path| Stamp::of(&path).map(|stamp| (path, stamp)))
            .collect()
    }

    /// Deploys what has changed among the files that nobody is writing. It fails if it must be called again.
    fn sync(&mut self, settled: &Stamps) -> Result<(), String> {
        let (programs, notices) = self.builds.programs();
        for notice in notices.iter().filter(|notice| !self.notices.contains(notice)) {
            self.print(Line::Warning(notice.clone()));
        }
        self.notices = notices;
        self.handled.retain(|address, _| programs.contains_key(address));

        for (address, build) in programs {
            let mut handled = self.handled.remove(&address).unwrap_or_default();
            let synced = self.sync_program(&address, &build, settled, &mut handled);
            self.handled.insert(address, handled);
            synced?;
        }
        Ok(())
    }

    fn sync_program(
        &self,
        address: &Address,
        build: &Build,
        settled: &Stamps,
        handled: &mut Handled,
    ) -> Result<(), String> {
        // An earlier program may have taken seconds, so the file is checked again.
        let stamp_of = |path: &Path| Stamp::of(path).filter(|stamp| settled.get(path) == Some(stamp));
        let name = build.file.file_stem().unwrap_or_default().display();

        let Some(stamp) = stamp_of(&build.file) else {
            return Ok(());
        };
        if handled.program != Some(stamp) {
            // An attempt that timed out may have landed since.
            let result = self.deployer.program(&self.node()?, address, build);
            let result = result.map(|has_changed| has_changed || self.failed_attempts > 0);
            handled.is_refused = result.is_err();
            self.announce(&format!("program {name} ({address})"), result)?;
            handled.program = Some(stamp);
            // After a refusal the last good build is still running, and a reset can still undo it.
            if !handled.is_refused {
                handled.reset_probe = self.deployer.reset_probe(address, build);
            }
        }

        // The IDL of a refused build would misread the old program's accounts.
        let file = self.builds.idl_of(build);
        let Some(stamp) = stamp_of(&file).filter(|_| !handled.is_refused) else {
            return Ok(());
        };
        if handled.idl != Some(stamp) {
            self.announce(
                &format!("the IDL of {name}"),
                deploy::idl(&self.node()?, address, &file),
            )?;
            handled.idl = Some(stamp);
        }
        Ok(())
    }

    /// The node to try next.
    fn node(&self) -> Result<Client, String> {
        let cluster = Cluster::read(&self.layout.cluster()).map_err(|error| error.to_string())?;
        let nodes = Vec::from_iter(cluster.own_awake());
        let index = self
            .failed_attempts
            .checked_rem(nodes.len())
            .ok_or("no node is running")?;
        Ok(Client::with_timeout(&nodes[index].supervisor_rpc(), deploy::TIMEOUT).as_app())
    }

    fn announce(&self, subject: &str, result: Result<bool, Failure>) -> Result<(), String> {
        match result {
            Ok(true) => self.print(Line::News(format!("loaded {subject}"))),
            Ok(false) => {}
            Err(Failure::Invalid(why)) => self.print(Line::Warning(format!("{subject} stays as it was: {why:#}"))),
            Err(Failure::Unconfirmed(why)) => return Err(why),
        }
        Ok(())
    }

    fn print(&self, line: Line) {
        // It fails only once the localnet is stopping.
        let _ = self.lines.send(line);
    }
}
