//! Starts a user's command so that no process of it outlives this one.

use anyhow::Context as _;
use std::{
    hash::{BuildHasher as _, RandomState},
    io::Write as _,
    os::unix::process::CommandExt as _,
    path::Path,
    process::{Child, Command, Stdio},
};
use sundog_terminal::invocation::meant;

/// Marks the processes of one run, so that those which start a group of their own are found too.
pub const MARKER: &str = "_SUNDOG_RUN";

/// Lets a guard survive a signal that is sent to a whole process tree.
pub const IGNORE_SIGNALS: &str = "trap '' HUP INT QUIT TERM USR1 USR2 ALRM PIPE";

/// Kills every process whose environment has the script's argument. It does nothing without `/proc`.
pub const KILL_MARKED: &str = r#"
    for file in $(grep -lsxzF "$1" /proc/[0-9]*/environ); do
        process=${file%/environ}
        kill -s KILL "${process#/proc/}"
    done
"#;

/// The script of a group's leader. Its argument is the run's marker.
const GUARD: [&str; 4] = [
    IGNORE_SIGNALS,
    r#"while read -r line && [ "$line" != end ]; do kill -s "$line" 0; done"#,
    KILL_MARKED,
    "kill -s KILL 0",
];

/// A process group that is killed when this is dropped, or when this process dies in any way.
///
/// Its leader is a shell that reads a pipe: a signal's name sends that to the group, and `end` or a closed pipe kills it.
/// The command itself never passes through that shell.
pub struct ProcessGroup(Child);

impl ProcessGroup {
    /// Starts a command in a new group, in the user's working directory and without input.
    pub fn spawn(command: &mut Command) -> anyhow::Result<(Self, Child)> {
        let run_id = format!("{:016x}", RandomState::new().hash_one(std::process::id()));
        let mut shell = Command::new("/bin/sh");
        shell
            .args(["-c", &GUARD.join("\n"), "sh", &format!("{MARKER}={run_id}")])
            .process_group(0);
        shell.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
        let group = Self(shell.spawn().context("cannot start /bin/sh")?);

        // If this process itself runs inside a test, the command must not take itself for a part of that test.
        command
            .env_remove("NODE_TEST_CONTEXT")
            .env_remove("_SUNDOG_RUNNING")
            .env_remove("_SUNDOG_VITEST_WORKER");
        command.env(MARKER, run_id).process_group(i32::try_from(group.0.id())?);
        let child = command.current_dir(meant(Path::new("."))).stdin(Stdio::null()).spawn();
        let program = command.get_program().display();
        Ok((
            group,
            child.with_context(|| format!("cannot run `{program}`; check the command after `--`"))?,
        ))
    }

    /// Does what Ctrl-C does in a terminal.
    pub fn interrupt(&mut self) {
        self.signal("INT");
    }

    /// Does what a service manager does to stop a service.
    pub(crate) fn terminate(&mut self) {
        self.signal("TERM");
    }

    fn signal(&mut self, name: &str) {
        if let Some(pipe) = &mut self.0.stdin {
            // If this fails, the group is killed a little later anyway.
            let _ = writeln!(pipe, "{name}");
        }
    }
}

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        end_guard(&mut self.0);
    }
}

/// Tells a guard to clean up, and waits until it has. Closing its pipe is not enough: on macOS, a process that another
/// thread starts can inherit the pipe.
pub fn end_guard(guard: &mut Child) {
    if let Some(pipe) = &mut guard.stdin {
        let _ = pipe.write_all(b"end\n");
    }
    let _ = guard.wait();
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::{fd::AsFd as _, unix::process::ExitStatusExt as _};

    #[test]
    fn a_group_ends_even_if_another_process_has_inherited_its_pipe() {
        let (group, mut member) = ProcessGroup::spawn(Command::new("sleep").arg("600")).unwrap();
        let _inherited = group.0.stdin.as_ref().unwrap().as_fd().try_clone_to_owned().unwrap();

        drop(group);
        assert_eq!(member.wait().unwrap().signal(), Some(9));
    }
}
