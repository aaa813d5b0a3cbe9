//! Lets only one localnet or console run in a directory, and removes its run files, `cluster.json` and `control.json`.

use crate::{
    Interrupt, Layout,
    cluster::Cluster,
    control,
    events::{Code, Problem},
};
use anyhow::{Context as _, bail};
use std::{
    fs::{self, File, TryLockError},
    path::Path,
    time::{Duration, Instant},
};
use sundog_storage::files;

/// How long the nodes of a killed localnet may take to notice that and end.
const LEAVE_WAIT: Duration = Duration::from_secs(35);
/// How often to check for that.
const LOOK_EVERY: Duration = Duration::from_millis(50);

/// Tells whether a localnet was created in a directory. Its run files may then be replaced even if they are damaged.
pub type IsLocalnet = fn(&Layout) -> bool;

/// The right to run a localnet or a console in a directory. When it is dropped, the files that say one runs there are removed.
pub struct Claim<'a> {
    pub layout: &'a Layout,
    /// Stays locked while this process, or a node with a share of it, is alive.
    lock: File,
    is_localnet: IsLocalnet,
}

impl<'a> Claim<'a> {
    /// Takes the claim, and creates the directory if needed. Waits for the nodes of a localnet that was killed a moment
    /// ago.
    pub fn take(layout: &'a Layout, interrupt: &Interrupt, is_localnet: IsLocalnet) -> anyhow::Result<Self> {
        files::make_directory(&layout.dir)?;
        check_run_files(layout, is_localnet)?;
        let place = layout.dir.display();
        let lock = File::options().create(true).append(true).open(layout.lock());
        let lock = lock.with_context(|| format!("cannot write to {place}; check its permissions"))?;
        let deadline = Instant::now() + LEAVE_WAIT;
        // Where files cannot be locked, a running localnet is found because it answers.
        while !control::answers(layout) {
            if !matches!(lock.try_lock(), Err(TryLockError::WouldBlock)) {
                // After a kill or a power cut, these files name processes and ports that are no longer ours.
                forget(layout, is_localnet);
                return Ok(Self {
                    layout,
                    lock,
                    is_localnet,
                });
            }
            if interrupt.is_asked() || Instant::now() > deadline {
                break;
            }
            std::thread::sleep(LOOK_EVERY);
        }
        bail!(taken(layout));
    }

    /// A share of the claim for a node: nobody else can run a localnet there until that node has ended too.
    pub fn share(&self) -> std::io::Result<File> {
        self.lock.try_clone()
    }
}

impl Drop for Claim<'_> {
    fn drop(&mut self) {
        forget(self.layout, self.is_localnet);
    }
}

/// What to tell somebody who wants to start a localnet where one runs.
pub fn taken(layout: &Layout) -> Problem {
    if control::is_console(layout) {
        let cause = format!(
            "a console is already running in {}; stop it with Ctrl-C",
            layout.shown()
        );
        return or_another_directory(Problem::new(Code::AlreadyRunning).text(cause));
    }
    let cause = format!("a localnet is already running in {}; stop it with ", layout.shown());
    or_another_directory(Problem::new(Code::AlreadyRunning).text(cause).stop_command().fixes_it())
}

/// Appends the advice to use another directory.
pub fn or_another_directory(problem: Problem) -> Problem {
    problem.text(", or use another ").flag("--dir")
}

/// Removes the files that say that a localnet runs in this directory.
pub fn forget(layout: &Layout, is_localnet: IsLocalnet) {
    for path in [layout.cluster(), layout.control()] {
        if is_own_run_file(layout, &path, is_localnet) {
            let _ = fs::remove_file(path);
        }
    }
}

/// Refuses a directory in which a localnet or a console would replace somebody's file just by running.
pub fn check_run_files(layout: &Layout, is_localnet: IsLocalnet) -> Result<(), Problem> {
    let foreign = [layout.cluster(), layout.control()]
        .into_iter()
        .find(|path| !is_own_run_file(layout, path, is_localnet));
    foreign.map_or(Ok(()), |path| Err(in_the_way(&path)))
}

/// Whether `cluster.json` or `control.json` may be removed. A console has no plan, so its files are known by content.
fn is_own_run_file(layout: &Layout, path: &Path, is_localnet: IsLocalnet) -> bool {
    let is_readable = || {
        if path == layout.control() {
            control::has_file(layout)
        } else {
            Cluster::is_at(path)
        }
    };
    !files::has_content(path) || is_localnet(layout) || is_readable()
}

/// The error for somebody's file that a localnet would replace.
pub fn in_the_way(path: &Path) -> Problem {
    let cause = format!(
        "{} was not created by a localnet, which would replace it; move it away",
        path.display()
    );
    Problem::new(Code::InvalidArgument)
        .text(cause)
        .text(", or use another ")
        .flag("--dir")
        .fixes_it()
}
