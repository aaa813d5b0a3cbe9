//! What happens to a process when its parent ends.

use super::{Backend as _, System};
use std::{
    io,
    os::unix::process::CommandExt as _,
    process::{Child, Command, Stdio},
};

/// Has the kernel kill the command's process when the thread that starts it ends. Only Linux can do it, so
/// also keep a [`Watchdog`] for the child.
pub fn end_with_parent(command: &mut Command) {
    System::end_with_parent(command);
}

/// Resumes this process if it is stopped when its parent ends, because a stopped process cannot notice the end of its
/// input. Unix does that by itself, except when a process of the same session adopts the orphan, as in a container.
pub fn continue_without_parent() {
    System::continue_without_parent();
}

/// Kills a child if this process dies first, on systems without a parent-death signal. Dropping it disarms it.
///
/// It is a shell that waits for the end of a pipe, which the kernel closes however this process ends.
pub struct Watchdog(Child);

impl Watchdog {
    /// Guards a child that was started with [`end_with_parent`]. Returns `None` where the kernel already does.
    ///
    /// # Errors
    /// If the shell cannot be started.
    pub fn guard(child: &Child) -> io::Result<Option<Self>> {
        (!System::SIGNALS_PARENT_DEATH).then(|| Self::start(child)).transpose()
    }

    fn start(child: &Child) -> io::Result<Self> {
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", "read -r _; kill -s KILL \"$0\"", &child.id().to_string()]);
        // In a group of its own, it survives the Ctrl-C that ends this process.
        shell
            .process_group(0)
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        shell.spawn().map(Self)
    }
}

impl Drop for Watchdog {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kernel::process::{self, Signal};
    use std::os::unix::process::ExitStatusExt as _;

    fn sleeper() -> Child {
        Command::new("sleep").arg("600").spawn().expect("there is `sleep`")
    }

    #[test]
    fn a_watchdog_kills_the_child_when_its_pipe_closes() {
        let mut child = sleeper();
        let mut watchdog = Watchdog::start(&child).expect("a shell");
        drop(watchdog.0.stdin.take());
        assert_eq!(child.wait().expect("it is ours").signal(), Some(Signal::KILL.as_raw()));
    }

    #[test]
    fn a_dropped_watchdog_leaves_the_child_alone() {
        let mut child = sleeper();
        drop(Watchdog::start(&child).expect("a shell"));
        process::signal(child.id(), Signal::TERM).expect("it runs");
        assert_eq!(child.wait().expect("it is ours").signal(), Some(Signal::TERM.as_raw()));
    }
}
